//! Incidents: opened where a failure is confirmed, carried through by their executor.
//!
//! Expected flow: OpenIncident -> History -> remedy decides -> Plan -> Acquire -> Commit -> verification -> End.
//! Guarantees: every step is taken from the replicated incident, so another member can take over at any point
//! (I11); a commit is asked for only in phase Locked, under a live lock (I2), on the plan's parent (I3); every
//! phase has a deadline (I8). A commit is asked for again until the branch has answered for certain: it was made
//! (the key is found) or it was lost (the tip moved). Only then is there another plan.
//! Assumptions: the runner checks the fence and the edge checks key and tip.

mod admission;
mod advance;
mod alerts;
mod commit;
mod decide;
mod ladder;
mod lost;
mod merge;
mod nodes;
mod open;
mod operation;
mod propose;
mod review;
mod score;
mod signals;
mod silence;
mod storm;
mod trial;
mod verify;
mod veto;

use crate::alerts::Alertmanager;
use crate::experiments::experiment_of;
use crate::{Cache, Facts, Intent, MemberState, Outbox, Sources};
use advance::advance;
use regraft_model::finding::TargetStatus;
use regraft_model::git::{History, HistoryError};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Answer, Delivery};
use regraft_model::waiting::{self, open_timeout};
use regraft_model::{
    Application, ApplicationName, ClusterName, Fleet, Guard, GuardResult, Incident, IncidentId,
    InvariantId, Phase, Revision, StepReason, TargetKey, Timestamp, TreeId,
};
use regraft_state::command::{Rejection, RejectionReason, Transition};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use veto::detect_vetoes;

/// Pause before something is tried again that was refused, or of whose outcome nothing certain is known.
const TRY_AGAIN_MS: i64 = 1000;
/// A commit that was asked for and is not answered is forgotten after this.
const COMMIT_FORGOTTEN_MS: i64 = crate::ASK_AGAIN_MS * 4;
/// Pause before a decision that waits is taken again although nothing changed.
const DECIDE_AGAIN_MS: i64 = 5000;

/// Opens incidents, and advances those that this member executes.
#[derive(Debug, Default)]
pub(crate) struct Healer {
    remediations: BTreeMap<IncidentId, Remediation>,
    alertmanagers: Vec<Alertmanager>,
}

/// What the executor remembers of an incident. All of it can be lost.
#[derive(Debug, Default)]
pub(crate) struct Remediation {
    history: Option<History>,
    asked: Option<(Revision, Revision)>,
    ask_again: Timestamp,
    decide_at: Timestamp,
    decided_for: Option<(Revision, u64)>,
    committing: Option<Timestamp>,
    commit_again: Timestamp,
    /// When a renewal of the lock was last asked for, by this member's clock, and until when the lock was held then.
    renewed: Option<(Timestamp, Timestamp)>,
    /// The lock was refused.
    refused: Option<Rejection>,
    /// Why the history can never be read: a person has to look.
    no_history: Option<String>,
    /// What brought a leak is too far away in the history.
    history_too_long: bool,
    /// The tree that our commit made of the application.
    repaired: Option<TreeId>,
    tried: trial::Tried,
    dry_runs: admission::DryRuns,
    pushes: commit::Pushes,
    /// The last step recorded a diagnosis, so the next one decides.
    has_noted: bool,
    /// Plans without a recorded commit, each with a head up to which nobody reverted one.
    not_reverted: std::collections::BTreeSet<(regraft_model::PlanId, Revision)>,
    /// Since when metrics say it no more.
    calm_since: Option<Timestamp>,
    /// Where the proposal on a parent stands, and at which head.
    standing: Option<(Revision, Revision, merge::Standing)>,
}

/// An incident that is to be carried one step further.
struct Step<'a> {
    now: Timestamp,
    incident: &'a Incident,
    application: &'a Application,
    state: &'a MemberState,
    sources: &'a Sources,
    cache: &'a Cache,
    alertmanagers: &'a [Alertmanager],
    out: &'a mut Outbox,
}

impl Healer {
    /// Carries on every incident this member executes.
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
        detect_vetoes(facts, out);
    }

    pub(crate) fn remediation(&mut self, id: &IncidentId) -> Option<&mut Remediation> {
        self.remediations.get_mut(id)
    }

    /// The clock was set: no pause or deadline in memory means anything.
    pub(crate) fn reset(&mut self) {
        self.remediations.clear();
    }

    fn step_incident(&mut self, facts: Facts<'_>, incident: &Incident, out: &mut Outbox) {
        let remediation = self.remediations.entry(incident.id.clone()).or_default();
        if out.proposals.is_pending(facts.now, &intent(incident)) {
            return;
        }
        let Some(application) = facts.sources.application(&incident.application) else {
            let message = "the application is not configured any more".to_owned();
            return advance(
                facts,
                incident,
                end(OutcomeKind::Superseded, message, vec![]),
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
            out,
        };
        if let Some(transition) = remediation.step(step) {
            let transition = remediation.record_outcome(step, transition);
            advance(facts, incident, transition, out);
        }
    }
}

impl Remediation {
    pub(crate) fn history_read(
        &mut self,
        now: Timestamp,
        from: &Revision,
        to: &Revision,
        outcome: Result<History, HistoryError>,
        out: &mut Outbox,
    ) {
        if self.asked.as_ref() != Some(&(from.clone(), to.clone())) {
            return;
        }
        match outcome {
            Ok(history) => {
                self.history = Some(history);
                self.decide_at = now;
            }
            Err(HistoryError::Unreadable(_)) => self.ask_again = Timestamp(now.0 + TRY_AGAIN_MS),
            Err(HistoryError::Rewritten) => {
                let message = format!("{} does not descend from {}", to.short(), from.short());
                self.no_history = Some(message);
            }
            Err(HistoryError::TooLong { limit }) => {
                let message = format!(
                    "more than {limit} commits changed it since {}",
                    from.short()
                );
                self.no_history = Some(message);
            }
        }
        out.queue.resync = true;
    }

    /// Remembers a refusal that a step has to react to.
    pub(crate) fn note_refusal(&mut self, now: Timestamp, rejection: &Rejection) {
        self.decide_at = Timestamp(now.0 + TRY_AGAIN_MS);
        if rejection.reason == RejectionReason::Busy {
            self.refused = Some(rejection.clone());
        }
    }

    /// What its phase asks for; none while it waits for what is under way.
    fn step(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let (now, incident, application) = (step.now, step.incident, step.application);
        if application.repository != incident.repository {
            let message = format!(
                "the repository {} configures it now",
                application.repository
            );
            return Some(end(OutcomeKind::Superseded, message, vec![]));
        }

        if now > waiting::deadline(incident, &application.policy) && !step.awaits_forge() {
            let next = step.rung_timed_out();
            let next = next.or_else(|| step.review_timed_out());
            return Some(next.unwrap_or_else(|| time_out(incident)));
        }
        if self.settles_lost_push(step) {
            return None;
        }
        if let std::ops::ControlFlow::Break(found) = self.found_operation(step) {
            return found;
        }
        if let Some(tag) = experiment_of(step.state, now, incident) {
            return Some(tag);
        }
        // Nobody merges more replicas for a load that is gone.
        let can_pass = match incident.phase {
            Phase::Open | Phase::Planned => true,
            Phase::Proposed => incident.class.signal().is_some(),
            Phase::Locked | Phase::Committed | Phase::Ended => false,
        };
        if can_pass && let Some(over) = self.resolved_without_repair(step) {
            return self.unless_pushed(step, over);
        }
        if let ControlFlow::Break(noted) = step.release_after_storm() {
            return noted;
        }
        if let Some(noted) = review::approval_overdue(step) {
            return Some(noted);
        }
        match incident.phase {
            Phase::Open => self.step_open(step),
            Phase::Planned => self.step_planned(step),
            Phase::Locked => self.step_locked(step),
            Phase::Committed => self.step_committed(step),
            Phase::Proposed => self.step_proposed(step),
            Phase::Ended => None,
        }
    }

    /// The end of an incident that has resolved without a repair.
    fn resolved_without_repair(&mut self, step: &Step<'_>) -> Option<Transition> {
        match step.incident.class.signal() {
            // A rung that did not help goes back, even if the signal has ended since.
            Some(_) if regraft_remedy::owed(step.incident).is_some() => None,
            Some(class) => self.passed(step, class),
            None => step.recovered(),
        }
    }

    pub(crate) fn take_refusal(&mut self) -> Option<Rejection> {
        self.refused.take()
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
        .map(|it| it.policy.clone())
        .unwrap_or_default();
    now.plus(policy.verify_for).plus(policy.verify_deadline)
}

/// The end of an incident whose deadline passed.
fn time_out(incident: &Incident) -> Transition {
    let message = match incident.waits_for.as_str() {
        "" => format!("its deadline in phase {} passed", incident.phase),
        waits_for => format!("its deadline passed; it waited: {waits_for}"),
    };
    let shadow = incident
        .plan
        .as_ref()
        .is_some_and(|plan| plan.delivery == Delivery::Observe);
    let outcome = match incident.phase == Phase::Open && shadow {
        true => OutcomeKind::Expired,
        false => OutcomeKind::Escalated,
    };
    end(outcome, message, incident.blamed())
}

/// An end that no decision came before.
pub(crate) fn end(outcome: OutcomeKind, message: String, closed: Vec<TreeId>) -> Transition {
    Transition::End {
        outcome,
        message,
        closed,
        guards: vec![],
        rejected: vec![],
    }
}

/// Says what an incident waits for, once.
fn wait(step: &mut Step<'_>, message: String, guards: Vec<GuardResult>) -> Option<Transition> {
    if step.incident.waits_for == message {
        return None;
    }
    count_guards(&guards, step.out);
    Some(waiting_step(StepReason::Waiting, message, guards))
}

/// A step of the timeline that moves the incident to no other phase.
fn waiting_step(reason: StepReason, message: String, guards: Vec<GuardResult>) -> Transition {
    Transition::Wait {
        reason: reason.to_string(),
        message,
        plan: None,
        guards,
        rejected: vec![],
    }
}

/// Counts the invariants whose guards hold a repair back.
pub(crate) fn count_guards(guards: &[GuardResult], out: &mut Outbox) {
    let held_back = |said: &&GuardResult| matches!(said.answer, Answer::Wait(_) | Answer::Refused);
    for said in guards.iter().filter(held_back) {
        let invariant = match said.guard {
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
            | Guard::Admission => continue,
        };
        out.prevented(invariant);
    }
}

fn intent(incident: &Incident) -> Intent {
    Intent::Incident(incident.id.clone())
}

impl Step<'_> {
    /// The configuration of the application's repository.
    fn fleet(&self) -> Option<&Fleet> {
        let effective = self.sources.effective.get(&self.application.repository)?;
        Some(&effective.fleet)
    }

    fn head_tree(&self) -> Option<TreeId> {
        self.sources.head_tree(self.state, self.application)
    }

    /// The status of the application in a cluster.
    fn status_in(&self, cluster: &ClusterName) -> Option<&TargetStatus> {
        let key = TargetKey::new(&self.incident.application, cluster);
        self.state.statuses.get(&key)
    }

    /// Takes a commit that nobody recorded as the incident's own.
    fn adopt(&self, revision: Revision) -> Transition {
        let deadline = verify_deadline(self.sources, self.now, &self.incident.application);
        Transition::Adopt { revision, deadline }
    }
}
