//! One incident for all applications of a repository that a lost cluster concerns.
//!
//! The incident belongs to the application that reported first. Its executor decides about each application as if that had an
//! incident of its own, a **part**, and joins the results.
//!
//! Guarantees: applications in different modes never share an incident. A slow application does not hold the others up.

use super::{RETRY_MS, Remediation, Step};
use crate::{Facts, MemberState, Outbox};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::git::History;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Count;
use regraft_model::{
    Application, ApplicationName, Class, Incident, IncidentId, InvariantId, Plan, Seconds, Signal,
    SignalClass, Timestamp,
};
use regraft_remedy::{Decision, Part, has_considered, join};
use std::collections::BTreeMap;

/// All members report a loss within this time of each other. The targets of a member that has just died have moved by then.
const GATHER: Seconds = Seconds(8);
/// A target that has moved reports its need within this time of its first sight.
const SETTLE: Seconds = Seconds(2);
/// The longest wait for targets that move, after the time to gather.
const MAX_MOVE: Seconds = Seconds(15);
/// Loads end less evenly, and their pods can wait.
const GATHER_BACK: Seconds = Seconds(30);
/// After this time on one head, the commit goes without the applications whose builds or dry runs have not ended.
const SLOW_AFTER: Seconds = Seconds(25);
/// Separates the application from the incident in the id of a part. No name has it.
const SEPARATOR: char = '/';

/// The executor's memory of the parts of one incident.
#[derive(Debug, Default)]
pub(super) struct Parts {
    by_application: BTreeMap<ApplicationName, Remediation>,
    /// Since when some are undecided.
    waiting_since: Option<Timestamp>,
    /// When a target was last on its way to another member.
    moved_at: Timestamp,
}

/// Whether the notices of a target need a new incident. If another is about to decide, the target looks again.
pub(super) fn needs_incident(
    facts: Facts<'_>,
    (status, application): (&TargetStatus, &Application),
    (class, signals): (SignalClass, &[Signal]),
    out: &mut Outbox,
) -> bool {
    let (class, since) = (
        Class::Signal(class),
        signals.iter().map(|signal| signal.since).max(),
    );
    let all = facts.state.incidents.values();
    let alike = Vec::from_iter(
        all.filter(|other| other.class == class && other.repository == application.repository),
    );
    let covers = |other: &&Incident| {
        let mode = facts
            .sources
            .application(&other.application)
            .map(|other| other.mode);
        let was_dropped = other
            .outcome
            .as_ref()
            .is_some_and(|outcome| outcome.kind == OutcomeKind::Recovered);
        mode == Some(application.mode)
            && other.committed.is_none()
            && (other.is_open()
                || (other.ended_at >= since
                    && !was_dropped
                    && has_considered(other, &application.name)))
    };
    let is_covered = alike.iter().any(covers);
    if !is_covered || alike.iter().any(|other| other.is_open()) {
        out.queue.add_at(&status.key, facts.now.plus(GATHER));
    }
    !is_covered
        && !alike
            .iter()
            .any(|other| other.gathers(&application.repository, class, facts.now))
}

/// Whether any application of the incident's repository still has such a notice.
pub(super) fn is_needed(state: &MemberState, incident: &Incident, class: SignalClass) -> bool {
    state.statuses.values().any(|status| {
        let application = || state.application(&status.key.application);
        status.notices.iter().any(|notice| notice.class == class)
            && application()
                .is_some_and(|application| application.repository == incident.repository)
    })
}

impl Step<'_> {
    /// Why the plan of one part has to wait: a silence, or the suspension of an application that shares its files.
    fn hold_of(&self, plan: &Plan) -> Option<String> {
        let suspension = || {
            plan.also_changes
                .iter()
                .find_map(|name| self.state.why_suspended(name))
        };
        self.alert_hold(Some(plan))
            .map(|hold| hold.message)
            .or_else(suspension)
    }

    /// Why a planned failover must not be pushed any more. It rests on the targets that it scales, and not on the one that opened
    /// its incident.
    pub(super) fn why_failover_is_outdated(&mut self) -> Option<String> {
        let (state, plan) = (self.state, self.incident.plan.as_ref()?);
        let counts = plan.action.counts();
        let mut changed = counts
            .iter()
            .map(|count| &count.target.application)
            .chain(&plan.also_changes);
        if let Some(reason) = changed.find_map(|name| state.why_suspended(name)) {
            return Some(reason);
        }
        let class = self.incident.class.signal()?;
        let is_asked_for = |Count { target, scale, .. }: &Count| {
            let mut notices = state
                .statuses
                .get(target)
                .into_iter()
                .flat_map(|status| &status.notices);
            notices.any(|notice| notice.class == class && notice.workload == scale.workload)
        };
        let outdated = counts.iter().find(|count| !is_asked_for(count))?;
        self.out.prevented(InvariantId::I7);
        Some(format!(
            "{} no longer asks for these replicas",
            outdated.target
        ))
    }
}

/// Whether a person has vetoed the proposal for these notices of an application.
fn is_vetoed(state: &MemberState, application: &ApplicationName, signals: &[Signal]) -> bool {
    state.incidents.values().any(|other| {
        let mut counts = other.plan.iter().flat_map(|plan| plan.action.counts());
        other
            .outcome
            .as_ref()
            .is_some_and(|outcome| outcome.kind == OutcomeKind::Vetoed)
            && signals.iter().all(|signal| {
                other.class.signal() == Some(signal.class) && other.ended_at >= Some(signal.since)
            })
            && counts.any(|count| count.target.application == *application)
    })
}

/// The incident and the application of a part's id; none for the id of an incident.
pub(super) fn part_of(id: &IncidentId) -> Option<(IncidentId, ApplicationName)> {
    let (incident, application) = id.as_str().split_once(SEPARATOR)?;
    Some((IncidentId(incident.to_owned()), application.into()))
}

impl Remediation {
    /// The memory of a part that has got an answer. The incident then decides again.
    pub(super) fn part(&mut self, application: &ApplicationName) -> Option<&mut Self> {
        self.decisions.next_at = Timestamp::default();
        self.parts.by_application.get_mut(application)
    }

    /// The joined decision; none while applications are still reporting, or being built.
    pub(super) fn decide_parts(
        &mut self,
        step: &mut Step<'_>,
        history: &History,
        class: SignalClass,
    ) -> Option<Decision> {
        let incidents = parts_of(step, class);
        self.parts.by_application.retain(|name, _| {
            incidents
                .iter()
                .any(|(application, _)| application.name == *name)
        });
        let mut decided = Vec::new();
        for (application, incident) in &incidents {
            let part = self
                .parts
                .by_application
                .entry(application.name.clone())
                .or_default();
            let step = &mut Step {
                incident,
                application,
                detail: None,
                out: &mut *step.out,
                ..*step
            };
            decided.extend(
                part.decide_part(step)
                    .map(|(decision, history)| (*application, decision, history)),
            );
        }
        let waiting_since =
            (decided.len() < incidents.len()).then(|| self.parts.waiting_since.unwrap_or(step.now));
        self.parts.waiting_since = waiting_since;
        let gather = if class == SignalClass::Failover {
            GATHER
        } else {
            GATHER_BACK
        };
        let has_plan = decided
            .iter()
            .any(|(_, decision, _)| matches!(decision, Decision::Act(_)));
        let awaits_part =
            waiting_since.is_some_and(|since| !has_plan || step.now < since.plus(SLOW_AFTER));
        if is_target_moving(step) {
            self.parts.moved_at = step.now;
        }
        let gathered_at = step.incident.opened_at.plus(gather);
        let settled_at = self
            .parts
            .moved_at
            .plus(SETTLE)
            .clamp(gathered_at, gathered_at.plus(MAX_MOVE));
        if awaits_part || step.now < settled_at {
            return None;
        }
        let parts = decided.iter().map(|(application, decision, history)| Part {
            application: &application.name,
            decision: decision.clone(),
            files: &history.tip,
            definition: step.definition_of(application),
        });
        let parts = Vec::from_iter(parts);
        Some(self.with_case(step, history, |case| join(case, &parts)))
    }

    /// The decision about one application, and its files; none while it waits for an answer.
    fn decide_part(&mut self, step: &mut Step<'_>) -> Option<(Decision, History)> {
        let head = step.head()?;
        // After each commit, targets are unseen for a moment. Their need remains.
        let is_seen = |cluster| step.status_in(cluster).is_some_and(TargetStatus::is_seen);
        if !step.incident.signals.keys().any(is_seen) {
            return None;
        }
        let history = step
            .history_without_git()
            .or_else(|| self.history_since(step, head))?;
        let decision = match self.decide_alone(step, &history)? {
            Decision::Try(edits) => {
                self.request_trial(step, edits);
                return None;
            }
            Decision::Act(plan) => match step.hold_of(&plan) {
                Some(message) => Decision::Wait {
                    until: Timestamp(step.now.0 + RETRY_MS),
                    message,
                    guards: Vec::new(),
                },
                None => Decision::Act(plan),
            },
            decision => decision,
        };
        Some((decision, history))
    }
}

/// Whether a target that may need pods has no report from its present member yet.
fn is_target_moving(step: &Step<'_>) -> bool {
    let lost = step.state.lost_clusters();
    step.state.assignments.iter().any(|(key, assignment)| {
        let status = step.state.statuses.get(key);
        let may_need = |application: &Application| {
            application.repository == step.incident.repository
                && application.policy.scaling.failover.is_some()
        };
        status.is_some_and(|status| {
            status.fence != assignment.fence || status.sync.state == SyncState::Unknown
        }) && !lost.contains_key(&key.cluster)
            && step
                .sources
                .application(&key.application)
                .is_some_and(may_need)
    })
}

/// The applications that the incident covers now, each with the incident that it would have alone.
fn parts_of<'a>(step: &Step<'a>, class: SignalClass) -> Vec<(&'a Application, Incident)> {
    let mut parts: Vec<(&Application, Incident)> = Vec::new();
    for TargetStatus { key, notices, .. } in step.state.statuses.values() {
        let signals = Vec::from_iter(
            notices
                .iter()
                .filter(|signal| signal.class == class)
                .cloned(),
        );
        let application = (!signals.is_empty()
            && !is_vetoed(step.state, &key.application, &signals))
        .then(|| step.sources.application(&key.application))
        .flatten();
        let Some(application) = application.filter(|application| {
            (&application.repository, application.mode)
                == (&step.incident.repository, step.application.mode)
        }) else {
            continue;
        };
        if parts
            .last()
            .is_none_or(|(last, _)| last.name != application.name)
        {
            parts.push((application, incident_of(step.incident, &application.name)));
        }
        if let Some((_, incident)) = parts.last_mut() {
            incident.targets.insert(key.cluster.clone(), Vec::new());
            incident.signals.insert(key.cluster.clone(), signals);
        }
    }
    parts
}

/// An approval and a plan are about the joined commit, so no part has them.
fn incident_of(incident: &Incident, application: &ApplicationName) -> Incident {
    Incident {
        id: IncidentId(format!("{}{SEPARATOR}{application}", incident.id)),
        application: application.clone(),
        targets: BTreeMap::new(),
        signals: BTreeMap::new(),
        plan: None,
        approval: None,
        consent: None,
        ..incident.clone()
    }
}
