//! A repair that waits for a person on a branch of its own: what phase Proposed does.
//!
//! Expected flow: a person approves it, and it is planned and pushed as any other; or merges its branch, and it is
//! verified as if we had pushed it.
//! Guarantees: a merge is known by its content ([`super::merge`]). What people do to other files ends nothing. A branch
//! that cannot be merged any more is planned again on the new head.
//! Assumptions: before state format 3 not every member knows how a proposal is merged or planned again: until then any
//! such commit ends it.

use super::commit::refusal_of;
use super::merge::{Standing, is_made, last_change, standing};
use super::operation::operation_of;
use super::{DECIDE_AGAIN_MS, Remediation, Step, end, wait};
use crate::{Bug, DRILL_TRAILER, Feature};
use regraft_model::git::PROPOSAL_BRANCHES;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Delivery, Rejected};
use regraft_model::text::counted;
use regraft_model::{BranchName, Incident, Plan, Revision, StepReason, Timestamp};
use regraft_remedy::Decision;
use regraft_state::command::Transition;

impl Remediation {
    pub(super) fn step_proposed(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let incident = step.incident;
        let plan = incident.plan.as_ref()?;
        let knows_reviews =
            step.state.supports(Feature::Reviews) && !step.state.is_planted(Bug::MergeUnseen);
        match self.standing(step, plan)? {
            Standing::Waits => {}
            Standing::Merged(revision) if knows_reviews && !self.is_of_drill(&revision) => {
                return Some(step.adopt(revision));
            }
            Standing::Outdated(path) if knows_reviews => {
                let message = format!("{path} changed: the proposal cannot be merged any more");
                return Some(Transition::Replan { message });
            }
            Standing::Merged(_) | Standing::Outdated(_) | Standing::Over => {
                let message = "a commit changed what the failing workloads run on".to_owned();
                return Some(end(OutcomeKind::Superseded, message, vec![]));
            }
        }
        if let Some(over) = self.resolved_without_repair(step) {
            return Some(over);
        }
        if let Some(refusal) = refusal_of(incident) {
            let message = format!(
                "a person to merge {}, or to allow the push and approve the repair: {}",
                proposal_branch(plan),
                refusal.message
            );
            return wait(step, message, vec![]);
        }
        if let Some(why) = step.unconfirmed_pull_request() {
            return wait(step, why, vec![]);
        }
        if !incident.is_approved() && !incident.has_timed_out() {
            return self.other_first(step, plan);
        }
        let history = self.history(step)?;
        match self.decide_admitted(step, &history)? {
            Decision::Act(new)
                if knows_reviews
                    && new.delivery == Delivery::Propose
                    && new.diff_hash != plan.diff_hash =>
            {
                let message = "a later commit changed the diff, which needs a new approval";
                Some(Transition::Replan {
                    message: message.to_owned(),
                })
            }
            Decision::Act(plan) if plan.delivery != Delivery::Push => {
                let settled = match incident.has_timed_out() {
                    true => "nobody answered in time",
                    false => "approved",
                };
                let message = format!(
                    "a person to merge {} or to veto it: {settled}, but the plan now is to {} the diff {}",
                    proposal_branch(&plan),
                    plan.delivery,
                    plan.diff_hash
                );
                wait(step, message, plan.guards)
            }
            decision => self.follow(step, decision),
        }
    }

    /// A proposal for one workload holds up no other. It ends, with its id and its branch, so that nobody's word about it can be
    /// taken for one about the other; an incident of its own proposes it again.
    fn other_first(&mut self, step: &mut Step<'_>, plan: &Plan) -> Option<Transition> {
        let (now, incident) = (step.now, step.incident);
        let proposed = plan.action.subject()?;
        if now < self.decide_at {
            return None;
        }
        self.decide_at = Timestamp(now.0 + DECIDE_AGAIN_MS);
        let history = self.history(step)?;
        let other = match self.decide_admitted(step, &history)? {
            Decision::Act(other) if step.alert_hold(Some(&other)).is_none() => other,
            Decision::Try(edits) => return self.try_out(step, edits),
            _ => return None,
        };
        let workload = other.action.subject().filter(|it| *it != proposed)?;
        let message = format!(
            "{workload} needs no person, and goes first; {proposed} is proposed again after it"
        );
        let other = as_allowed(incident, other);
        (other.delivery == Delivery::Push).then(|| end(OutcomeKind::Recovered, message, vec![]))
    }

    /// Where the proposal stands at the head; none while that is being read.
    fn standing(&mut self, step: &mut Step<'_>, plan: &Plan) -> Option<Standing> {
        let incident = step.incident;
        let head = step.head()?;
        let tree = step.head_tree();
        // A step back leads to the first tree again.
        let is_first = |tree| tree == incident.suspect_tree && incident.attempts.is_empty();
        // No other commit conflicts with the file of an operation, and `found_operation` sees its merge.
        if head == plan.parent || tree.is_none_or(is_first) || operation_of(plan).is_some() {
            return Some(Standing::Waits);
        }
        if let Some((parent, at, standing)) = &self.standing
            && (parent, at) == (&plan.parent, &head)
        {
            return Some(standing.clone());
        }
        if self.no_history.take().is_some() {
            // The head does not come from what the proposal was made on, or is far away from it.
            return Some(Standing::Over);
        }
        let history = self.history(step)?;
        let standing = standing(plan, step.application, &history);
        self.standing = Some((plan.parent.clone(), head, standing.clone()));
        Some(standing)
    }

    /// Takes what somebody merged while the repair was planned again for what it is; none when it is not on the branch.
    pub(super) fn merged_meanwhile(&self, step: &Step<'_>) -> Option<Transition> {
        let incident = step.incident;
        let history = self.history.as_ref()?;
        let is_merged = incident.newest_step(StepReason::Proposed).is_some()
            && is_made(incident.plan.as_ref()?, &history.tip);
        let revision = last_change(history);
        (is_merged && !self.is_of_drill(&revision)).then(|| step.adopt(revision))
    }

    /// The clean-up of a drill may make the same files as the repair. That is no approval.
    fn is_of_drill(&self, revision: &Revision) -> bool {
        let mut commits = self.history.iter().flat_map(|it| &it.commits);
        commits.any(|it| it.revision == *revision && it.trailer(DRILL_TRAILER).is_some())
    }
}

/// The plan as the server lets it be carried out: what the tracked branch does not take, a person merges.
pub(super) fn as_allowed(incident: &Incident, mut plan: Box<Plan>) -> Box<Plan> {
    if plan.delivery == Delivery::Push
        && let Some(refusal) = refusal_of(incident)
    {
        plan.delivery = Delivery::Propose;
        plan.rejected.push(Rejected {
            alternative: format!("push it to {}", plan.branch),
            message: refusal.message.clone(),
        });
    }
    plan
}

pub(super) fn proposal_branch(plan: &Plan) -> BranchName {
    BranchName(format!("{PROPOSAL_BRANCHES}{}", plan.id))
}

/// The message that announces a proposal.
pub(super) fn announcement(
    incident: &Incident,
    plan: &Plan,
    pushed_to: &BranchName,
    deadline: Timestamp,
) -> String {
    let what = format!(
        "Proposed: {} of {}, pushed to {pushed_to} for review",
        plan.action,
        counted(plan.edits.len(), "file")
    );
    let (id, hash) = (&incident.id, &plan.diff_hash);
    let veto = format!("`regraft veto {id} --reason ...`");
    match refusal_of(incident) {
        None => {
            format!("{what}; `regraft approve {id} --diff {hash}` or {veto}, before {deadline}")
        }
        Some(refusal) => format!(
            "{what}: {}. Merge that branch, or allow the push and run `regraft approve {id} --diff {hash}`; or {veto}; \
             before {deadline}",
            refusal.message
        ),
    }
}
