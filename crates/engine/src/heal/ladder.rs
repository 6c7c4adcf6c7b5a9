//! Judges whether a repair ended its symptom, and climbs the ladder if a rung did not help.
//!
//! Guarantees: an incident ends as Verified only on fresh evidence that its signal is gone. The replicated incident holds every
//! attempt, so another member continues at the same rung. A value is reverted only on fresh evidence. A commit that reverts a
//! rung needs no verification: once it is applied, the next rung follows.

use super::{Step, end, open_timeout};
use crate::assess::well_since_for;
use crate::deployed::Deployed;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::{Grade, Hindsight, OutcomeKind};
use regraft_model::plan::Action;
use regraft_model::sight::{EvidenceSource, Sight};
use regraft_model::waiting::{PUSH_DEADLINE, awaits_effect};
use regraft_model::{Incident, Phase, Plan, Remedy, Signal, SignalClass, Timestamp};
use regraft_remedy::{IfSignalLasts, is_due, left_standing, spec};
use regraft_state::command::Transition;

const CANNOT_TELL: &str = "regraft cannot tell whether the symptom ended";

/// Whether a repair ended the symptom of its incident.
enum Worked {
    Yes,
    /// The cluster that still shows the signal, and its evidence.
    No(String),
    /// The signal is absent, but its detector could not show it again before this time.
    NotBefore(Timestamp),
    /// A cluster gives no fresh evidence.
    CannotTell,
}

impl Step<'_> {
    /// The next step after a repair that has been applied and healthy for `verifyFor`; none while more evidence may come.
    pub(super) fn after_repair(&self, plan: &Plan, applied: String) -> Option<Transition> {
        let incident = self.incident;
        let Some((remedy, worked)) = self.worked(plan) else {
            return Some(end(OutcomeKind::Verified, applied, vec![]));
        };
        let if_lasts = spec(remedy).if_signal_lasts;
        match &worked {
            Worked::Yes => Some(end(OutcomeKind::Verified, applied, vec![])),
            // Containment stays in place, whatever the signal does.
            _ if remedy.only_contains() => Some(unverified(&applied, remedy, &worked)),
            Worked::No(evidence)
                if has_next_rung(incident) || if_lasts == IfSignalLasts::NextRule =>
            {
                Some(climb(self, evidence))
            }
            Worked::No(_) if if_lasts == IfSignalLasts::Wait => None,
            Worked::NotBefore(time) if *time < incident.deadline => None,
            Worked::CannotTell => None,
            // A revert would make it worse. A lasting signal opens the next incident, which adds more or pages.
            Worked::No(_) | Worked::NotBefore(_) => Some(unverified(&applied, remedy, &worked)),
        }
    }

    /// Handles the deadline of a committed repair of a signal; none for all other deadlines.
    pub(super) fn rung_timed_out(&self) -> Option<Transition> {
        let incident = self.incident;
        let (plan, committed) = (incident.plan.as_ref()?, incident.committed.as_ref()?);
        // Long after the deadline, regraft itself was away, and the statuses are from before that (I7).
        let can_judge = !awaits_effect(incident) && self.now < self.deadline().plus(PUSH_DEADLINE);
        let (remedy, worked) = self.worked(plan).filter(|_| can_judge)?;
        let is_operation = plan.action.operation().is_some();
        if !has_next_rung(incident) {
            let applied = format!("{} is applied and healthy", committed.short());
            let lacks_only_proof = !is_operation && !matches!(worked, Worked::Yes);
            return (lacks_only_proof && self.is_head_healthy())
                .then(|| unverified(&applied, remedy, &worked));
        }
        if is_operation || !matches!(worked, Worked::CannotTell) {
            return Some(climb(
                self,
                "regraft could not verify the repair before the deadline",
            ));
        }
        // The service may depend on the new pods, so keep them.
        let message = format!(
            "regraft has no fresh metrics, and cannot tell whether {} ({}) helped; the commit stays",
            committed.short(),
            plan.action
        );
        Some(end(OutcomeKind::Escalated, message, vec![]))
    }

    /// The grade of a committed repair of a signal whose incident ends this way; none if the outcome alone gives it.
    pub(super) fn grade_repair(&self, outcome: OutcomeKind) -> Option<Hindsight> {
        let (remedy, worked) = self.worked(self.incident.plan.as_ref()?)?;
        let (grade, message) = match (outcome, worked) {
            (OutcomeKind::Verified, _) => (Grade::Right, "regraft verified it"),
            (OutcomeKind::Unverified, Worked::No(_)) if !remedy.only_contains() => {
                (Grade::Wrong, "the symptom continued after the repair")
            }
            (OutcomeKind::Unverified, _) => (Grade::Unknown, CANNOT_TELL),
            (OutcomeKind::Escalated, Worked::CannotTell) if self.is_head_healthy() => {
                (Grade::Unknown, CANNOT_TELL)
            }
            _ => return None,
        };
        let message = message.to_owned();
        Some(Hindsight { grade, message })
    }

    /// The action of a plan and its result; none if the plan does not treat a signal.
    fn worked(&self, plan: &Plan) -> Option<(Remedy, Worked)> {
        let incident = self.incident;
        let issue = incident.class.signal()?.issue()?;
        let remedy = plan.action.remedy()?;
        let is_repaired = |signal: &&Signal| {
            // A rollback has no subject: it covers every workload of its incident.
            let mut reported = incident.signals.values().flatten();
            let is_reverted = plan.action.subject().is_none()
                && reported.any(|known| known.workload == signal.workload);
            is_due(self.now, signal) && (plan.action.answers(signal) || is_reverted)
        };
        let mut is_known = true;
        for cluster in incident
            .signals
            .keys()
            .filter(|cluster| !self.skips(cluster))
        {
            let status = self.status_in(cluster);
            // A leak that has become an OOM kill is the same issue.
            let classes = SignalClass::ALL.iter();
            for &class in classes.filter(|class| class.issue() == Some(issue)) {
                let signals = status.and_then(|status| status.signals_of(class));
                is_known &=
                    signals.is_some() && status.is_some_and(|status| can_show(status, class));
                if let Some(signal) = signals.into_iter().flatten().find(is_repaired) {
                    let evidence = format!("{cluster}: {}", signal.evidence);
                    return Some((remedy, Worked::No(evidence)));
                }
            }
        }
        let provable_from = spec(remedy).provable_from;
        let worked = match provable_from.map(|time| time(incident, &self.application.policy)) {
            _ if !is_known => Worked::CannotTell,
            Some(time) if self.now < time => Worked::NotBefore(time),
            _ => Worked::Yes,
        };
        Some((remedy, worked))
    }

    /// Whether each cluster of an incident runs the head, and is healthy.
    fn is_head_healthy(&self) -> bool {
        let head = self.head_tree();
        let plan = self.incident.plan.as_ref();
        let is_healthy = |status: &TargetStatus| {
            let deployed = Deployed::of(status);
            deployed.is_complete()
                && plan.is_some_and(|plan| well_since_for(plan, status).is_some())
                && deployed.inputs.map(|applied| &applied.tree) == head.as_ref()
        };
        self.incident
            .signals
            .keys()
            .all(|cluster| self.skips(cluster) || self.status_in(cluster).is_some_and(is_healthy))
    }
}

/// Whether the absence of a signal is evidence. Metrics count for a few intervals after their source has ended.
fn can_show(status: &TargetStatus, class: SignalClass) -> bool {
    let source = if class.is_measured() {
        EvidenceSource::Metrics
    } else {
        EvidenceSource::Cluster
    };
    match status.sight_by(&[source], Some(status.health_since)) {
        Sight::Well(_) | Sight::Failing => true,
        Sight::NotSeen(_) => false,
    }
}

/// The end of an incident whose repair stays, although regraft did not see the symptom end.
fn unverified(applied: &str, remedy: Remedy, worked: &Worked) -> Transition {
    let why = match worked {
        _ if remedy.only_contains() => {
            format!("the repair only limits the harm, and {CANNOT_TELL}")
        }
        Worked::No(evidence) => format!("the symptom continues in {evidence}"),
        Worked::NotBefore(time) => {
            format!("{CANNOT_TELL}: the symptom would not show again before {time}")
        }
        Worked::Yes | Worked::CannotTell => format!("{CANNOT_TELL}: it has no fresh evidence"),
    };
    let message = format!("{applied}, but {why}");
    end(OutcomeKind::Unverified, message, vec![])
}

/// Whether a failure of the committed plan leads to the next rung instead of an escalation.
pub(super) fn has_next_rung(incident: &Incident) -> bool {
    let is_action = |plan: &Plan| plan.action.remedy().is_some();
    incident.phase == Phase::Committed
        && incident.class.signal().is_some_and(SignalClass::has_to_end)
        && incident.plan.as_ref().is_some_and(is_action)
}

/// Whether the committed plan reverts an earlier rung of the same incident.
pub(super) fn reverts_rung(incident: &Incident, plan: &Plan) -> bool {
    matches!(plan.action, Action::TakeBack(_)) && !incident.attempts.is_empty()
}

/// Describes a failed rung that is still in effect, for a page.
pub(super) fn unreverted_rung(incident: &Incident) -> Option<String> {
    let attempt = left_standing(incident)?;
    let action = &attempt.plan.action;
    let effect = match action.adjustment() {
        Some(change) => format!(
            "it set `{}` of {} from {} to {}",
            change.field, change.object, change.from, change.to
        ),
        None => {
            let operation = action
                .operation()
                .filter(|operation| operation.task.stands())?;
            format!("operation {} stays in Git", operation.name)
        }
    };
    let revision = attempt.committed.short();
    Some(format!(
        "{revision} ({action}) did not help, and regraft has not undone it: {effect}"
    ))
}

/// Moves on to the next rung. `why` is the evidence that the committed plan did not help; a revert needs none.
pub(super) fn climb(step: &Step<'_>, why: &str) -> Transition {
    let incident = step.incident;
    let revision = incident.committed.clone().unwrap_or_default();
    let result = match incident.plan.as_ref().map(|plan| &plan.action) {
        Some(Action::TakeBack(back)) if back.files.is_some() => {
            format!("{} undid the rollback", revision.short())
        }
        Some(Action::TakeBack(back)) => format!("{} undid {}", revision.short(), back.remedy),
        Some(action) if incident.was_made_worse() => {
            format!("{} ({action}) made it worse: {why}", revision.short())
        }
        Some(action) => format!("{} ({action}) did not help: {why}", revision.short()),
        None => why.to_owned(),
    };
    if incident.attempts.len() >= Incident::MAX_ATTEMPTS {
        return end(OutcomeKind::Escalated, result, vec![]);
    }
    Transition::Climb {
        revision,
        result,
        deadline: step.now.plus(open_timeout(&step.application.policy)),
    }
}
