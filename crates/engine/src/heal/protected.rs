//! A proposal for a branch that refuses regraft's pushes. After an approval, the leader merges its pull request.
//!
//! Guarantees: the step Merging permits that merge ([`Incident::commit_to_merge`]). Anything that would abort a push withdraws the
//! permission. An approval that needs a person pages once. If the branch takes only pull requests that are up to date, the repair is
//! planned again on the head. The approval is bound to the hash of the diff, so it lasts only if the diff stays the same.

use super::page::MAX_IDLE;
use super::{Step, waiting_step};
use regraft_model::waiting::{CHECKS_WAIT, is_approval_blocked};
use regraft_model::{Incident, Plan, Seconds, StepReason, Timestamp};
use regraft_state::command::Transition;

/// A proposal without a pull request after this time has no working forge.
const OPENING: Seconds = Seconds(10);
/// How long after its approval a repair is rebuilt. A branch that moves faster than its checks run would have it rebuilt for good.
const REBUILDING: Seconds = Seconds(3600);

impl Step<'_> {
    /// Whether the forge refuses the approved proposal only because the tracked branch has moved since its parent.
    pub(super) fn needs_rebuild(&self, plan: &Plan) -> bool {
        let incident = self.incident;
        let approved_at = incident.approval.as_ref().map(|approval| approval.at);
        let is_behind = self.state.pull_requests.of(&plan.id).is_some_and(|pull| {
            let refused_in = pull.merge_refusal.map(|(since, _)| since);
            pull.needs_rebuild && !pull.is_closed && refused_in == Some(incident.phase_since)
        });
        is_behind && approved_at.is_some_and(|at| self.now < at.plus(REBUILDING))
    }

    /// Whether only required checks or a rebuild delay the approved proposal, so that a person could not help yet. The time counts
    /// from the approval: a rebuild must not put the page off again.
    pub(super) fn awaits_checks(&self, approved_at: Timestamp) -> bool {
        let incident = self.incident;
        let plan = incident.plan.as_ref();
        let pull = plan.and_then(|plan| self.state.pull_requests.of(&plan.id));
        let is_under_way =
            incident.commit_to_merge().is_some() || self.now <= incident.phase_since.plus(MAX_IDLE);
        pull.is_some_and(|pull| pull.has_checks || pull.needs_rebuild)
            && is_under_way
            && self.now <= approved_at.plus(CHECKS_WAIT)
    }

    /// Records who merges the proposal. `refusal` says why regraft cannot push it.
    pub(super) fn await_merge(&mut self, plan: &Plan, refusal: &str) -> Option<Transition> {
        let incident = self.incident;
        let pull = self.state.pull_requests.of(&plan.id);
        let proposal = pull.as_ref().map_or_else(
            || incident.proposal_branch(&plan.id).0,
            |pull| pull.url.clone(),
        );
        let pull = pull.filter(|_| incident.proposed.is_some());
        let by_hand = format!(
            "ask someone with permission to merge it into {}",
            plan.branch
        );
        let mut wait = self
            .wait_for(format!("a person to merge {proposal}"), refusal)
            .way_out(by_hand);
        if !incident.is_approved() {
            wait.way_out += if pull.is_some() {
                ", or approve the repair"
            } else {
                ", or allow the push and approve the repair"
            };
            for name in incident.awaited_applications() {
                wait.reason += &format!(", and nobody has approved it for {name}");
            }
            return self.report(wait, vec![]);
        }
        if let Some(pull) = pull {
            if let Some(reason) = self.abort_reason() {
                wait.reason = format!("regraft is delaying its own merge ({reason})");
                return self.report(wait, vec![]);
            }
            let is_permitted = incident.commit_to_merge().is_some();
            // The forge knows of a newer head before regraft has fetched it.
            let awaits_head =
                self.needs_rebuild(plan) && self.head().as_ref() == Some(&plan.parent);
            let refused = pull.merge_refusal.filter(|(since, _)| {
                is_permitted && !awaits_head && *since == incident.phase_since
            });
            let Some((_, why)) = refused else {
                wait.awaited = format!("the Git host to merge {proposal}");
                wait.way_out = "merge it yourself".to_owned();
                return (!is_permitted).then(|| waiting_step(StepReason::Merging, wait, vec![]));
            };
            wait.reason = why;
        } else if self.now < first_proposed_at(incident).plus(OPENING) {
            return self.report(wait, vec![]);
        }
        let is_recorded = self.shows(&wait) && is_approval_blocked(incident);
        (!is_recorded).then(|| waiting_step(StepReason::ApprovalBlocked, wait, vec![]))
    }
}

fn first_proposed_at(incident: &Incident) -> Timestamp {
    let first = incident
        .steps
        .iter()
        .find(|step| step.is(StepReason::Proposed));
    first.map_or(incident.phase_since, |step| step.at)
}
