//! How long a proposal and its approval last.
//!
//! Guarantees: no guard ends an approved proposal. It waits, says for what, and pages once; only the end of the failure, a
//! commit, a veto or a second `approvalTimeout` ends it. `onApprovalTimeout: Proceed` settles only the mode `propose`. The plan is
//! then decided again on fresh evidence, and passes every guard like one in the mode `auto`. A proposal with a pull request
//! proceeds only once the forge has shown, after the deadline, that no person closed it.

use super::commit::{refusal_of, replan};
use super::page::MAX_IDLE;
use super::{Step, count_guards, end, waiting_step};
use crate::{Feature, MemberState, Sources};
use regraft_model::boundary::OnTimeout;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Answer;
use regraft_model::waiting::{PUSH_DEADLINE, is_approval_blocked, is_approval_pending};
use regraft_model::{
    Guard, GuardResult, Incident, Mode, Phase, Plan, Seconds, StepReason, Timestamp,
};
use regraft_state::command::{Note, Transition};

/// How long after its deadline a proposal waits for the forge. A closing may take five minutes to become a veto.
pub(super) const FORGE_WAIT: Seconds = Seconds(600);

impl Step<'_> {
    /// Handles the deadline of a proposal; none for all other deadlines.
    pub(super) fn review_timed_out(&self) -> Option<Transition> {
        let (incident, policy) = (self.incident, &self.application.policy);
        let is_unanswered = incident.phase == Phase::Proposed
            && !incident.is_approved()
            && !incident.has_timed_out();
        let plan = incident.plan.as_ref().filter(|_| is_unanswered)?;
        let unconfirmed = self.unconfirmed_pull_request();
        if proceeds_on_timeout(self.state, self.sources, incident, plan) && unconfirmed.is_none() {
            let diff_hash = plan.diff_hash.clone();
            return Some(Transition::Note(Note::ReviewTimedOut { diff_hash }));
        }
        let mut message = format!(
            "nobody approved the proposal in time (approvalTimeout of policy {})",
            policy.name
        );
        if policy.review.on_timeout == OnTimeout::Proceed
            && let Some(why) = needs_person(incident, plan).or(unconfirmed)
        {
            message = format!("{message}, and it cannot proceed without approval: {why}");
        }
        Some(end(OutcomeKind::Escalated, message, incident.blamed()))
    }

    /// Whether a proposal outlasts its deadline, because a person may have closed its pull request.
    pub(super) fn awaits_forge(&self) -> bool {
        self.now <= self.incident.deadline.plus(FORGE_WAIT)
            && self.unconfirmed_pull_request().is_some()
    }

    /// Why a proposal that would proceed by now has to wait for the forge.
    pub(super) fn unconfirmed_pull_request(&self) -> Option<String> {
        let (incident, plan) = (self.incident, self.incident.plan.as_ref()?);
        // Before this format, the leader may be a member that confirms nothing.
        let is_due = self.state.supports(Feature::ForgeConfirmation)
            && incident.phase == Phase::Proposed
            && self.now > incident.deadline
            && !incident.is_approved()
            && proceeds_on_timeout(self.state, self.sources, incident, plan);
        let pull = self.state.pull_requests.of(&plan.id).filter(|_| is_due)?;
        (pull.unanswered_at < Some(incident.deadline)).then(|| {
            format!(
                "the Git host has not confirmed that pull request {} is still open",
                pull.number
            )
        })
    }
}

/// Until when a new proposal waits for a person.
pub(super) fn review_deadline(sources: &Sources, now: Timestamp, incident: &Incident) -> Timestamp {
    let application = sources.application(&incident.application);
    let review = application.map(|application| application.policy.review.clone());
    now.plus(review.unwrap_or_default().timeout)
}

/// Whether regraft commits a proposal that nobody answers.
pub(super) fn proceeds_on_timeout(
    state: &MemberState,
    sources: &Sources,
    incident: &Incident,
    plan: &Plan,
) -> bool {
    let scaled = plan
        .action
        .counts()
        .iter()
        .map(|count| &count.target.application);
    let mut applications = scaled
        .chain([&incident.application])
        .map(|name| sources.application(name));
    applications.all(|application| {
        application
            .is_some_and(|application| application.policy.review.on_timeout == OnTimeout::Proceed)
    }) && state.supports(Feature::Reviews)
        && needs_person(incident, plan).is_none()
}

/// Waits instead of escalating, because an escalation would remove the approved proposal.
pub(super) fn keep_approval(
    step: &mut Step<'_>,
    obstacle: &str,
    guards: Vec<GuardResult>,
) -> Option<Transition> {
    let incident = step.incident;
    let branch = incident.proposal_branch(&incident.plan.as_ref()?.id);
    let wait = step.wait_for(
        "the guards to allow the approved repair",
        format!("a guard blocks it ({obstacle})"),
    );
    let wait = wait.way_out(format!("merge {branch}"));
    if step.shows(&wait) {
        return None;
    }
    count_guards(&guards, step.out);
    Some(waiting_step(StepReason::ApprovalBlocked, wait, guards))
}

/// The step for an approval that is not carried out. The approver believes that the repair is under way, and other repairs may
/// need the lock.
pub(super) fn approval_overdue(step: &Step<'_>) -> Option<Transition> {
    let (now, incident) = (step.now, step.incident);
    let approved_at = incident.approval.as_ref()?.at;
    if !is_approval_pending(incident)
        || now <= approved_at.plus(MAX_IDLE)
        || step.awaits_checks(approved_at)
    {
        return None;
    }
    if !is_approval_blocked(incident) {
        let message = match incident.waits_for.as_str() {
            "" => step
                .wait_for(
                    "the commit of the approved repair",
                    "the push has not succeeded yet",
                )
                .to_string(),
            waits_for => waits_for.to_owned(),
        };
        return Some(waiting_step(StepReason::ApprovalBlocked, message, vec![]));
    }
    let is_stuck = matches!(incident.phase, Phase::Planned | Phase::Locked)
        && now > incident.phase_since.plus(PUSH_DEADLINE);
    is_stuck.then(|| replan("the approved repair was not pushed in time"))
}

/// Why a timeout cannot approve this plan.
fn needs_person(incident: &Incident, plan: &Plan) -> Option<String> {
    if incident.consent.is_some() && (incident.carries_out_request() || plan.mode == Mode::Observe)
    {
        return Some(
            "another team must approve the repair, and a timeout cannot replace that approval"
                .to_owned(),
        );
    }
    let mut guards = plan.guards.iter();
    if let Some(result) =
        guards.find(|result| result.answer == Answer::Propose && result.guard != Guard::Mode)
    {
        return Some(result.message.clone());
    }
    match plan.action.remedy() {
        Some(remedy) if !regraft_remedy::spec(remedy).timeout_may_approve => {
            Some(format!("a timeout never approves {remedy}"))
        }
        _ => refusal_of(incident).map(|refusal| refusal.message.clone()),
    }
}
