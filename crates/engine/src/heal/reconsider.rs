//! Decides again about a proposal that nobody has answered.
//!
//! Guarantees: regraft pushes a proposal only if it lacked nothing but evidence or its turn, and if no person has closed its pull
//! request or committed to its branch. It withdraws one only on evidence against it that has lasted for `confirmFor`.

use super::commit::replan;
use super::propose::propose_if_push_refused;
use super::{DECIDE_AGAIN_MS, Remediation, Step, end};
use regraft_model::details::Detail;
use regraft_model::git::History;
use regraft_model::impact::ImpactKind;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Answer, Delivery};
use regraft_model::restart::LONGEST_BACK_OFF;
use regraft_model::{
    BranchName, Class, FailureClass, Guard, Incident, Plan, Remedy, Seconds, Timestamp,
};
use regraft_remedy::{Decision, evidence_against_proposal, owed};
use regraft_state::command::Transition;

/// Evidence that has sufficed for two scrapes and a read is no flicker.
const STEADY: Seconds = Seconds(45);

impl Remediation {
    pub(super) fn reconsider(&mut self, step: &mut Step<'_>, plan: &Plan) -> Option<Transition> {
        let incident = step.incident;
        let is_revert = matches!(incident.class, Class::Failure(_)) && owed(incident).is_none();
        let is_queued = incident.is_queued();
        let may_be_pushed = is_revert && lacks_only_evidence(step);
        let may_change = is_queued || may_be_pushed || plan.action.subject().is_some();
        if step.now < self.decisions.next_at || !(is_revert || may_change) {
            return None;
        }
        self.decisions.next_at = Timestamp(step.now.0 + DECIDE_AGAIN_MS);
        let history = self.history(step)?;
        if is_revert && let Some(withdrawal) = self.withdrawal(step, &history) {
            return Some(withdrawal);
        }
        if !may_change {
            return None;
        }
        let decision = self.decide_admitted(step, &history)?;
        let is_push = matches!(&decision, Decision::Act(newer) if newer.delivery == Delivery::Push);
        let pushable_since = &mut self.decisions.pushable_since;
        match decision {
            Decision::Try(_) => {}
            _ if is_push => *pushable_since = pushable_since.or(Some(step.now)),
            _ => *pushable_since = None,
        }
        let has_sufficed =
            pushable_since.is_some_and(|since| step.now >= since.plus(proof_time(step)));
        match decision {
            Decision::Try(edits) => self.request_trial(step, edits),
            Decision::Act(newer) if step.alert_hold(Some(&newer)).is_some() => None,
            decision if is_queued => self.step_queued(step, plan, decision),
            Decision::Act(newer) if may_be_pushed && has_sufficed => {
                self.push_proposal(step, plan, newer)
            }
            Decision::Act(newer) if moves_other_weights(plan, &newer) => {
                Some(replan("other backends of the route fail now"))
            }
            Decision::Act(newer) => yield_to(incident, plan, newer),
            _ => None,
        }
    }

    /// Takes the incident back to its decision, once the evidence against the proposal has lasted.
    fn withdrawal(&mut self, step: &mut Step<'_>, history: &History) -> Option<Transition> {
        let Some(against) = self.with_case(step, history, evidence_against_proposal) else {
            self.decisions.cleared_since = None;
            return None;
        };
        let since = *self.decisions.cleared_since.get_or_insert(step.now);
        if step.now < since.plus(step.application.policy.confirm_for) {
            return None;
        }
        self.decisions.cleared_since = None;
        step.detail = Some(Detail::Withdrawn);
        let message = format!("regraft withdraws its proposal, because {against}");
        Some(replan(message))
    }

    /// Pushes a proposal that needs no approval any more.
    pub(super) fn push_proposal(
        &mut self,
        step: &mut Step<'_>,
        proposal: &Plan,
        newer: Box<Plan>,
    ) -> Option<Transition> {
        // A closing becomes a veto only after some seconds.
        let pull = step.state.pull_requests.of(&proposal.id);
        if let Some(pull) = pull.filter(|pull| pull.is_closed && !pull.is_closed_by_bot) {
            let wait = step.wait_for("a person", format!("somebody has closed {}", pull.url));
            return step.report(
                wait.way_out("reopen the pull request, or approve the repair"),
                vec![],
            );
        }
        self.follow(step, Decision::Act(newer))
    }
}

/// The branch of the proposal that a push would settle without a person's answer.
pub(super) fn unanswered_branch(incident: &Incident, plan: &Plan) -> Option<BranchName> {
    if incident.is_approved() {
        return None;
    }
    incident.proposed_on(&plan.id)
}

/// Whether a proposal waits for a person only because the evidence did not suffice. Any other reason is one of safety.
fn lacks_only_evidence(step: &Step<'_>) -> bool {
    let (incident, application) = (step.incident, step.application);
    // A quiet minute hides the requests that still succeed beside the denied ones.
    let may_be_meant = application.policy.denials.need_review()
        && incident.outages().any(|(_, blame)| blame.impact.is_denial);
    // A cluster that was healthy with the release does not stop counting when regraft loses sight of it.
    let fails_everywhere = step.fleet().is_some_and(|fleet| {
        let mut clusters = fleet.active_clusters(application);
        clusters.all(|cluster| incident.targets.contains_key(cluster))
    });
    let objections = incident.guards.iter();
    let mut objections = objections
        .filter(|result| result.answer != Answer::Passed && !result.guard.is_limit())
        .peekable();
    !may_be_meant
        && objections.peek().is_some()
        && objections.all(|result| match result.guard {
            Guard::Evidence | Guard::Playbook => true,
            Guard::PartialFailure => fails_everywhere,
            _ => false,
        })
}

/// How long the evidence has to suffice before regraft pushes a proposal. A doubt also goes when somebody cures the real cause, and
/// the symptom outlasts that cure: rates lag, and crashed pods wait for their restart.
fn proof_time(step: &Step<'_>) -> Seconds {
    let incident = step.incident;
    // Git proves that cause, and only the harm was in doubt.
    if incident.class == FailureClass::NoEndpoints.into() {
        return Seconds(0);
    }
    let of_outages = incident.outages().map(|(cluster, blame)| {
        let (since, lag) = (blame.impact.since, blame.impact.lag);
        let mut applies = step
            .state
            .statuses_in(cluster)
            .filter_map(|status| Some(status.applied.as_ref()?.at));
        let may_be_cured = blame.impact.kind == ImpactKind::Pods
            || applies.any(|at| since < at && step.now < at.plus(lag));
        if may_be_cured { lag } else { STEADY }
    });
    of_outages.max().unwrap_or(LONGEST_BACK_OFF)
}

/// Whether a merge of the proposal could send requests to a backend that fails by now.
fn moves_other_weights(proposal: &Plan, newer: &Plan) -> bool {
    proposal.action.remedy() == Some(Remedy::ShiftTraffic)
        && newer.action.subject() == proposal.action.subject()
        && newer.diff_hash != proposal.diff_hash
}

/// Keeps a proposal for one workload from blocking the repair of another. The incident ends with its id and branch, so that an
/// approval or veto cannot reach the wrong repair.
fn yield_to(incident: &Incident, proposal: &Plan, other: Box<Plan>) -> Option<Transition> {
    let (proposed, workload) = (proposal.action.subject()?, other.action.subject()?);
    let goes_first =
        workload != proposed && propose_if_push_refused(incident, other).delivery == Delivery::Push;
    let message = format!(
        "regraft repairs {workload} first, which needs no approval; then it proposes the repair of {proposed} again"
    );
    goes_first.then(|| end(OutcomeKind::Recovered, message, vec![]))
}
