//! Opens an incident for each confirmed failure, and advances the incidents that this member executes.
//!
//! Expected flow: OpenIncident -> History -> remedy decides -> Plan -> Acquire -> Commit -> verification -> End.
//! Guarantees: every step follows from the replicated incident, so another member can take over at any point (I11). The executor
//! requests a commit only in phase Locked, under a live lock (I2), on the plan's parent (I3). Every phase has a deadline (I8).
//! The executor retries a commit until it has landed (the key is found) or lost the race (the tip moved). Only then does it plan
//! again.
//! Assumptions: the runner checks the fence and the edge checks key and tip.

mod admission;
mod advance;
mod alerts;
mod bots;
mod clusters;
mod commit;
mod decide;
mod deployer;
mod failover;
mod history;
mod intended;
mod ladder;
mod lost_push;
mod merge;
mod nodes;
mod open;
mod operation;
mod outage;
mod page;
mod propose;
mod protected;
mod queued;
mod reconsider;
mod request;
mod review;
mod score;
mod signals;
mod silence;
mod stand_in;
mod storm;
mod trial;
mod verify;
mod veto;
mod wait;

use crate::alerts::Alertmanager;
use crate::experiments::experiment_of;
use crate::{Cache, Facts, Feature, Intent, MemberState, Outbox, Sources};
use advance::advance;
use regraft_model::details::Detail;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Answer;
use regraft_model::waiting::open_timeout;
use regraft_model::{
    Application, ApplicationName, ClusterName, Fleet, Guard, GuardResult, Incident, IncidentId,
    InvariantId, Phase, Revision, SourceFile, StepReason, TargetKey, Timestamp, TreeId,
};
use regraft_state::command::{Rejection, RejectionReason, Transition};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use veto::detect_vetoes;

/// Pause before retrying a request that was refused, or whose outcome is unknown.
const RETRY_MS: i64 = 1000;
/// A commit request times out after this.
const COMMIT_TIMEOUT_MS: i64 = crate::REQUEST_TIMEOUT_MS * 4;
/// Pause before a waiting decision is retried although nothing changed.
const DECIDE_AGAIN_MS: i64 = 5000;

/// Opens incidents, and advances those that this member executes.
#[derive(Debug, Default)]
pub(crate) struct Healer {
    remediations: BTreeMap<IncidentId, Remediation>,
    author_searches: BTreeMap<regraft_model::PlanId, bots::AuthorSearch>,
    alertmanagers: Vec<Alertmanager>,
    stand_ins: stand_in::StandIns,
    /// When a policy report may next open an incident.
    next_reported_at: Timestamp,
}

/// The executor's in-memory state for one incident. Losing it is safe.
#[derive(Debug, Default)]
pub(crate) struct Remediation {
    phase: PhaseState,
    /// When the incident entered that phase.
    phase_since: Timestamp,
    reader: history::HistoryReader,
    decisions: decide::Decisions,
    trial_builds: trial::TrialBuilds,
    dry_runs: admission::DryRuns,
    parts: failover::Parts,
    lease: commit::Lease,
    pushes: commit::Pushes,
    /// When the signal stopped firing.
    resolved_since: Option<Timestamp>,
    /// Since when a confirmed failure has no committed repair.
    idle_since: Option<Timestamp>,
}

/// The incident's phase, with what the executor has learned in it.
#[derive(Debug, Default)]
enum PhaseState {
    #[default]
    Open,
    Proposed(propose::LastLook),
    Planned,
    Locked,
    Committed(verify::Verification),
}

/// The inputs and the outbox for one step of an incident.
struct Step<'a> {
    now: Timestamp,
    incident: &'a Incident,
    application: &'a Application,
    state: &'a MemberState,
    sources: &'a Sources,
    cache: &'a Cache,
    alertmanagers: &'a [Alertmanager],
    /// Goes to the state with this step's transition.
    detail: Option<Detail>,
    out: &'a mut Outbox,
}

impl Healer {
    /// Advances every incident that this member executes.
    pub(crate) fn heal(&mut self, facts: Facts<'_>, out: &mut Outbox) {
        let me = facts.state.member;
        let incidents = facts.state.incidents.values();
        let mine = Vec::from_iter(
            incidents.filter(|incident| incident.is_open() && incident.executor == me),
        );
        self.remediations
            .retain(|id, _| mine.iter().any(|incident| incident.id == *id));
        for incident in mine {
            self.step_incident(facts, incident, out);
        }
        self.stand_ins.follow(facts);
        detect_vetoes(self, facts, out);
    }

    pub(crate) fn remediation(&mut self, id: &IncidentId) -> Option<&mut Remediation> {
        match failover::part_of(id) {
            Some((incident, application)) => {
                self.remediations.get_mut(&incident)?.part(&application)
            }
            None => self.remediations.get_mut(id),
        }
    }

    /// Forgets all pauses and deadlines, after the clock has jumped.
    pub(crate) fn reset(&mut self) {
        self.remediations.clear();
        self.stand_ins = stand_in::StandIns::default();
    }

    fn step_incident(&mut self, facts: Facts<'_>, incident: &Incident, out: &mut Outbox) {
        let remediation = self.remediations.entry(incident.id.clone()).or_default();
        if out.proposals.is_pending(facts.now, &intent(incident)) {
            return;
        }
        let Some(application) = facts.sources.application(&incident.application) else {
            let message = "the application is no longer configured".to_owned();
            return advance(
                facts,
                incident,
                end(OutcomeKind::Superseded, message, vec![]),
                None,
                out,
            );
        };
        let step = &mut Step {
            now: facts.now,
            incident,
            application,
            state: facts.state,
            sources: facts.sources,
            cache: facts.cache,
            alertmanagers: &self.alertmanagers,
            detail: None,
            out,
        };
        if let Some(transition) = remediation.step(step) {
            let transition = remediation.record_outcome(step, transition);
            let transition = bots::page_for_bot(step, transition);
            advance(facts, incident, transition, step.detail.take(), step.out);
        }
    }
}

impl Remediation {
    /// Records a rejected command for the next step.
    pub(crate) fn record_rejection(&mut self, now: Timestamp, rejection: &Rejection) {
        self.decisions.next_at = Timestamp(now.0 + RETRY_MS);
        if rejection.reason == RejectionReason::Busy {
            self.lease.refused = Some(rejection.clone());
        }
    }

    /// The incident's next transition; none while it waits.
    fn step(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let (now, incident, application) = (step.now, step.incident, step.application);
        if application.repository != incident.repository {
            let message = format!(
                "the application is now configured in the repository {}",
                application.repository
            );
            return Some(end(OutcomeKind::Superseded, message, vec![]));
        }

        if now > step.deadline() && !step.awaits_forge() && !step.awaits_other_repair() {
            let next = verify::Verifier::new(step).and_then(|verifier| verifier.timed_out());
            let next = next.or_else(|| step.review_timed_out());
            return Some(next.unwrap_or_else(|| time_out(incident)));
        }
        if let Some(page) = self.due_page(step) {
            return Some(page);
        }
        if self.is_checking_lost_push(step) {
            return None;
        }
        if let ControlFlow::Break(found) = self.adopt_operation(step) {
            return found;
        }
        if let Some(adopted) = Self::adopt_counts(step) {
            return Some(adopted);
        }
        if let Some(tag) = experiment_of(step.state, now, incident) {
            return Some(tag);
        }
        // A proposal for a signal is obsolete once the signal has ended.
        let can_resolve = match incident.phase {
            Phase::Open | Phase::Planned => true,
            Phase::Proposed => incident.class.signal().is_some(),
            Phase::Locked | Phase::Committed | Phase::Ended => false,
        };
        if can_resolve && let Some(resolved) = self.resolved_without_repair(step) {
            return self.unless_pushed(step, resolved);
        }
        if let ControlFlow::Break(transition) = step.release_after_storm() {
            return transition;
        }
        if let Some(transition) = review::approval_overdue(step) {
            return Some(transition);
        }
        let mut phase = self.take_phase(incident);
        let next = match &mut phase {
            // The signal has ended. After a long wait, a decision would page for its lack of evidence.
            PhaseState::Open if self.resolved_since.is_some() => None,
            PhaseState::Open => self.step_open(step),
            PhaseState::Proposed(last_look) => self.step_proposed(step, last_look),
            PhaseState::Planned => self.step_planned(step),
            PhaseState::Locked => self.step_locked(step),
            PhaseState::Committed(verification) => self.step_committed(step, verification),
        };
        self.phase = phase;
        next
    }

    /// The state of the incident's phase. Nothing of an earlier phase or attempt lasts into it.
    fn take_phase(&mut self, incident: &Incident) -> PhaseState {
        let is_same =
            std::mem::replace(&mut self.phase_since, incident.phase_since) == incident.phase_since;
        match (incident.phase, std::mem::take(&mut self.phase)) {
            (Phase::Proposed, known @ PhaseState::Proposed(_))
            | (Phase::Committed, known @ PhaseState::Committed(_))
                if is_same =>
            {
                known
            }
            (Phase::Open | Phase::Ended, _) => PhaseState::Open,
            (Phase::Proposed, _) => PhaseState::Proposed(None),
            (Phase::Planned, _) => PhaseState::Planned,
            (Phase::Locked, _) => PhaseState::Locked,
            (Phase::Committed, _) => PhaseState::Committed(verify::Verification::default()),
        }
    }

    /// The end of an incident that has resolved without a repair.
    fn resolved_without_repair(&mut self, step: &Step<'_>) -> Option<Transition> {
        match step.incident.class.signal() {
            // A failed rung is reverted even if the symptom has ended since.
            _ if regraft_remedy::owed(step.incident).is_some() => {
                self.resolved_since = None;
                None
            }
            Some(class) => self.signal_resolved(step, class),
            None => step.recovered(),
        }
    }

    pub(crate) fn take_refusal(&mut self) -> Option<Rejection> {
        self.lease.refused.take()
    }
}

impl Step<'_> {
    pub(crate) fn head(&self) -> Option<Revision> {
        self.state
            .heads
            .get(&self.incident.repository)
            .map(|head| head.revision.clone())
    }
}

pub(crate) fn verify_deadline(
    sources: &Sources,
    now: Timestamp,
    application: &ApplicationName,
) -> Timestamp {
    let policy = sources
        .application(application)
        .map(|application| application.policy.clone())
        .unwrap_or_default();
    now.plus(policy.verify_for).plus(policy.verify_deadline)
}

/// The end of an incident whose deadline passed.
fn time_out(incident: &Incident) -> Transition {
    let message = match incident.waits_for.as_str() {
        "" => format!("the incident's deadline passed in phase {}", incident.phase),
        waits_for => format!("the incident's deadline passed; it waited for {waits_for}"),
    };
    let outcome = if incident.is_observed() && !incident.is_asked_for() {
        OutcomeKind::Expired
    } else {
        OutcomeKind::Escalated
    };
    end(outcome, message, incident.blamed())
}

/// An `End` transition without guard results.
pub(crate) fn end(outcome: OutcomeKind, message: String, closed: Vec<TreeId>) -> Transition {
    Transition::End {
        outcome,
        message,
        closed,
        guards: vec![],
        rejected: vec![],
    }
}

/// A timeline entry that leaves the phase unchanged.
fn waiting_step(
    reason: StepReason,
    message: impl ToString,
    guards: Vec<GuardResult>,
) -> Transition {
    Transition::Wait {
        reason: reason.to_string(),
        message: message.to_string(),
        plan: None,
        guards,
        rejected: vec![],
    }
}

/// Counts the invariants whose guards hold a repair back.
pub(crate) fn count_guards(guards: &[GuardResult], out: &mut Outbox) {
    let blocks = |result: &&GuardResult| matches!(result.answer, Answer::Wait(_) | Answer::Refused);
    for result in guards.iter().filter(blocks) {
        let invariant = match result.guard {
            Guard::Evidence => InvariantId::I7,
            Guard::ConcurrentRepairs
            | Guard::ActionRate
            | Guard::SameAction
            | Guard::Cooldown
            | Guard::Ineffective => InvariantId::I8,
            Guard::Veto => InvariantId::I9,
            Guard::Storm => InvariantId::I10,
            Guard::Mode
            | Guard::Suspended
            | Guard::Frozen
            | Guard::PartialFailure
            | Guard::DangerousObjects
            | Guard::SharedFiles
            | Guard::OtherInstallation
            | Guard::Playbook
            | Guard::Boundaries
            | Guard::HandsOff
            | Guard::Nodes
            | Guard::Admission
            | Guard::Deployer => continue,
        };
        out.prevented(invariant);
    }
}

fn intent(incident: &Incident) -> Intent {
    Intent::Incident(incident.id.clone())
}

impl<'a> Step<'a> {
    /// The configuration of the application's repository.
    fn fleet(&self) -> Option<&Fleet> {
        let effective = self.sources.effective.get(&self.application.repository)?;
        Some(&effective.fleet)
    }

    /// The file of an Application at the head, if a repair may scale single clusters in it.
    fn definition_of(&self, application: &Application) -> Option<&'a SourceFile> {
        let class = self.incident.class;
        let may_scale =
            class.is_failover() || (class.signal().is_some() && application.scales_each_cluster());
        let head = self.sources.at_head(self.state, &application.repository)?;
        let snapshot = head.snapshot.as_ref()?;
        let is_in_git = application.deployer.is_none() && !snapshot.has_default_config;
        let file = snapshot.config.files.get(&application.location.file);
        file.filter(|_| may_scale && is_in_git && self.state.supports(Feature::Failover))
    }

    fn head_tree(&self) -> Option<TreeId> {
        self.sources.head_tree(self.state, self.application)
    }

    /// The status of the application in a cluster.
    fn status_in(&self, cluster: &ClusterName) -> Option<&TargetStatus> {
        let key = TargetKey::new(&self.incident.application, cluster);
        self.state.statuses.get(&key)
    }

    /// Adopts an unrecorded commit as the incident's repair.
    fn adopt(&self, revision: Revision) -> Transition {
        let deadline = verify_deadline(self.sources, self.now, &self.incident.application);
        Transition::Adopt { revision, deadline }
    }
}
