//! Phase Proposed: a repair waits for a person on its own branch.
//!
//! Expected flow: after an approval, regraft plans and pushes the repair like any other. After a merge of its branch, regraft
//! verifies it like its own push.
//! Guarantees: a merge is recognised by its content ([`super::merge`]). Changes to other files end nothing. A conflicting
//! proposal is planned again on the new head.
//! Assumptions: before state format 3, some members cannot adopt a merge or plan a proposal again. Until then, any such commit
//! ends the proposal.

use super::commit::{refusal_of, replan};
use super::merge::{ProposalState, has_edits, last_change, proposal_state};
use super::operation::operation_of;
use super::review::FORGE_WAIT;
use super::{Remediation, Step, end};
use crate::{Bug, DRILL_TRAILER, Feature, Sources};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Answer, Delivery, Rejected};
use regraft_model::{BranchName, Incident, Plan, Revision, StepReason, Timestamp};
use regraft_remedy::Decision;
use regraft_remedy::account::utc;
use regraft_state::command::Transition;

/// The state of a proposal, after the head that it was computed for.
pub(super) type LastLook = Option<(Revision, ProposalState)>;

impl Remediation {
    pub(super) fn step_proposed(
        &mut self,
        step: &mut Step<'_>,
        last_look: &mut LastLook,
    ) -> Option<Transition> {
        let incident = step.incident;
        let plan = incident.plan.as_ref()?;
        let supports_reviews =
            step.state.supports(Feature::Reviews) && !step.state.is_planted(Bug::MergeUnseen);
        match self.proposal_state(step, last_look, plan)? {
            // A merge of the proposal would bring back the commits that a person has removed.
            ProposalState::Mergeable if supports_reviews && step.is_rewritten_in_phase() => {
                return Some(replan("the history of the branch was rewritten"));
            }
            ProposalState::Mergeable => {}
            ProposalState::Merged(revision)
                if supports_reviews && !self.is_drill_commit(&revision) =>
            {
                return Some(step.adopt(revision));
            }
            ProposalState::Conflicting(path) if supports_reviews => {
                let message = format!("{path} changed: the proposal cannot be merged any more");
                return Some(Transition::Replan { message });
            }
            ProposalState::Merged(_)
            | ProposalState::Conflicting(_)
            | ProposalState::Superseded => {
                let message = "a commit changed the manifests of the failing workloads".to_owned();
                return Some(end(OutcomeKind::Superseded, message, vec![]));
            }
        }
        // A head that this member has not read may be the merge.
        if step.head_tree().is_some()
            && let Some(resolved) = self.resolved_without_repair(step)
        {
            return Some(resolved);
        }
        let merge = format!("a person to merge {}", incident.proposal_branch(&plan.id));
        if let Some(refusal) = refusal_of(incident) {
            // The head may have gained a reader of the files, for which nobody has approved.
            if incident.is_approved() && step.head()? != plan.parent {
                let history = self.history(step)?;
                let decision = match incident.class.is_failover() {
                    true => self.decide_admitted(step, &history)?,
                    false => self.decide_case(step, &history),
                };
                match decision {
                    Decision::Try(edits) => return self.request_trial(step, edits),
                    Decision::Act(new) if new.also_changes != plan.also_changes => {
                        return Some(replan(
                            "the repair now affects a different set of applications",
                        ));
                    }
                    Decision::Act(_) if step.needs_rebuild(plan) => {
                        return Some(replan(format!(
                            "{} accepts only pull requests that are up to date, so regraft rebuilds the repair on its newest commit",
                            plan.branch
                        )));
                    }
                    _ => {}
                }
            }
            return step.await_merge(plan, &refusal.message);
        }
        if let Some(why) = step.unconfirmed_pull_request() {
            let wait = step
                .wait_for("the forge", why)
                .until(incident.deadline.plus(FORGE_WAIT));
            return step.report(wait.way_out("approve or veto the repair"), vec![]);
        }
        if !incident.is_approved() && !incident.has_timed_out() {
            if let Some(escalation) = step.further_node(plan) {
                return Some(escalation);
            }
            return self.reconsider(step, plan);
        }
        let history = self.history(step)?;
        match self.decide_admitted(step, &history)? {
            Decision::Act(new)
                if supports_reviews
                    && new.delivery == Delivery::Propose
                    && (new.diff_hash != plan.diff_hash
                        || new.also_changes != plan.also_changes) =>
            {
                let message = "a later commit changed the diff, which needs a new approval";
                Some(Transition::Replan {
                    message: message.to_owned(),
                })
            }
            Decision::Act(plan) if plan.delivery != Delivery::Push => {
                let settled = if incident.has_timed_out() {
                    "nobody answered in time"
                } else {
                    "it is approved"
                };
                let reason = format!(
                    "{settled}, but regraft has since decided to {} the diff {}",
                    plan.delivery, plan.diff_hash
                );
                step.report(
                    step.wait_for(merge, reason).way_out("merge or veto it"),
                    plan.guards,
                )
            }
            decision => self.follow(step, decision),
        }
    }

    /// The state of the proposal at the head; none while that is being read.
    fn proposal_state(
        &mut self,
        step: &mut Step<'_>,
        last_look: &mut LastLook,
        plan: &Plan,
    ) -> Option<ProposalState> {
        let incident = step.incident;
        let head = step.head()?;
        let tree = step.head_tree();
        // Reverting a rung restores the first tree too.
        let is_first = |tree| tree == incident.suspect_tree && incident.attempts.is_empty();
        // `adopt_operation` and `adopt_counts` see the merges of their plans.
        let is_adopted = operation_of(plan).is_some() || !plan.action.counts().is_empty();
        if head == plan.parent || tree.is_none_or(is_first) || is_adopted {
            return Some(ProposalState::Mergeable);
        }
        if let Some((at, state)) = last_look
            && *at == head
        {
            return Some(state.clone());
        }
        if self.reader.error.take().is_some() {
            // The head does not descend from the proposal's parent, or is too far from it.
            return Some(ProposalState::Superseded);
        }
        let history = self.history(step)?;
        let state = proposal_state(plan, step.application, &history);
        *last_look = Some((head, state.clone()));
        Some(state)
    }

    /// Adopts a proposal that somebody merged while the repair was planned again.
    pub(super) fn adopt_merge(&self, step: &Step<'_>) -> Option<Transition> {
        let incident = step.incident;
        let history = self.reader.history.as_ref()?;
        let is_merged = incident.newest_step(StepReason::Proposed).is_some()
            && has_edits(incident.plan.as_ref()?, &history.tip);
        let revision = last_change(history);
        (is_merged && !self.is_drill_commit(&revision)).then(|| step.adopt(revision))
    }

    /// The clean-up of a drill may make the same files as the repair. That is no approval.
    fn is_drill_commit(&self, revision: &Revision) -> bool {
        let mut commits = self
            .reader
            .history
            .iter()
            .flat_map(|history| &history.commits);
        commits
            .any(|commit| commit.revision == *revision && commit.trailer(DRILL_TRAILER).is_some())
    }
}

/// Turns a push into a proposal if the server has refused pushes to the tracked branch.
pub(super) fn propose_if_push_refused(incident: &Incident, mut plan: Box<Plan>) -> Box<Plan> {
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

/// The branch to push a proposal to. One that is planned again stays on its branch, and so keeps its pull request.
pub(super) fn branch_for(sources: &Sources, incident: &Incident, plan: &Plan) -> BranchName {
    incident.proposed_on(&plan.id).unwrap_or_else(|| {
        let template = sources.branch_template(&plan.repository);
        template.name(plan.id.as_str())
    })
}

/// The message that announces a proposal.
pub(super) fn announcement(
    incident: &Incident,
    plan: &Plan,
    pushed_to: &BranchName,
    deadline: Timestamp,
) -> String {
    let subject = plan.message.lines().next().unwrap_or_default();
    let mut summary = format!("Proposed: \"{subject}\" is on branch {pushed_to} for review");
    if let Some(limit) = incident
        .guards
        .iter()
        .find(|result| incident.is_queued() && result.answer == Answer::Propose)
    {
        summary += &format!(
            "; regraft will push the repair by itself, but not yet, because {}",
            limit.message
        );
    }
    let id = &incident.id;
    let approve = format!("`regraft approve {id} --diff {:.12}`", plan.diff_hash);
    let reject = format!(
        "To reject it, run `regraft veto {id} --reason WHY`. Decide before {}",
        utc(deadline)
    );
    match refusal_of(incident) {
        None => format!("{summary}. To accept it, run {approve}. {reject}"),
        Some(refusal) if incident.is_approved() => {
            format!(
                "{summary}: {}. The repair is approved, and waits to be merged",
                refusal.message
            )
        }
        Some(refusal) => format!(
            "{summary}: {}. Merge that branch, or let regraft try with {approve}. {reject}",
            refusal.message
        ),
    }
}
