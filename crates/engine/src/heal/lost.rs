//! Pushes whose answers were lost. They may have landed (I8), and a person may have reverted them since (I9).
//!
//! Guarantees: an incident plans nothing until Git has told whether such a push of its application landed. A rollback needs none
//! of this: its own history shows the commit and the revert.

use super::operation::{Unrelated, is_at_head, operation_of, record_veto, removals};
use super::signals::UNWANTED_WITHIN;
use super::{Remediation, Step};
use crate::{MemberState, Sources};
use regraft_model::git::History;
use regraft_model::{Commit, Incident, Phase, Plan, Revision};
use regraft_remedy::{PLAN_TRAILER, identity, undone};
use regraft_state::command::Transition;

impl Remediation {
    /// Looks in Git for such a push, and records the veto. While this is true, the incident must plan nothing.
    pub(super) fn settles_lost_push(&mut self, step: &mut Step<'_>) -> bool {
        let Some((pusher, plan, head)) = self.lost_push(step) else {
            return false;
        };
        let from = pusher.seen_at.clone();
        let history = match operation_of(&plan) {
            Some(_) => self.history_of_operations(step, from),
            None => self.related_history(step, from),
        };
        let is_undone = match history {
            Ok(None) => return true,
            Ok(Some(history)) => is_reverted(&plan, &history),
            Err(Unrelated) => false,
        };
        if is_undone {
            record_veto(step.now, &pusher, &plan, head.clone(), step.out);
        }
        // A decision needs the history of the application, which may have the same ends.
        (self.history, self.asked) = (None, None);
        if !is_undone {
            self.not_reverted.insert((plan.id, head));
        }
        true
    }

    /// The end of an incident whose trouble is over, unless its own push has landed unnoticed. That commit has to count towards
    /// the rates, and its replicas have to be given back.
    pub(super) fn unless_pushed(
        &mut self,
        step: &mut Step<'_>,
        over: Transition,
    ) -> Option<Transition> {
        let incident = step.incident;
        let may_have_landed = |plan: &&Plan| {
            incident.phase == Phase::Open
                && incident.had_lock()
                && plan.action.adjustment().is_some()
                && step.head().as_ref() != Some(&plan.parent)
        };
        let Some(plan) = incident.plan.as_ref().filter(may_have_landed) else {
            return Some(over);
        };
        let Ok(history) = self.related_history(step, incident.seen_at.clone()) else {
            return Some(over);
        };
        let mut commits = history?.commits.into_iter();
        let pushed = commits.find(|it| it.trailer(PLAN_TRAILER) == Some(plan.id.as_str()));
        Some(pushed.map_or(over, |it| step.adopt(it.revision)))
    }

    /// A plan of the same application that had its lock and has no recorded commit, with the head that may have undone it.
    fn lost_push(&self, step: &Step<'_>) -> Option<(Incident, Plan, Revision)> {
        let plans_next = matches!(step.incident.phase, Phase::Open | Phase::Proposed);
        let head = step.head().filter(|_| plans_next)?;
        let not_reverted = &self.not_reverted;
        let mut all = step.state.incidents.values();
        all.find_map(|other| {
            let is_settled =
                other.committed.is_some() || (other.is_open() && other.id != step.incident.id);
            let plan = other.plan.as_ref().filter(|_| !is_settled)?;
            let is_lost = other.application == step.incident.application
                && other.had_lock()
                && head != plan.parent
                && !not_reverted.contains(&(plan.id.clone(), head.clone()))
                && !step.state.vetoes.contains_key(&identity(plan))
                && may_be_reverted(step.state, step.sources, other, plan);
            is_lost.then(|| (other.clone(), plan.clone(), head.clone()))
        })
    }
}

fn may_be_reverted(state: &MemberState, sources: &Sources, pusher: &Incident, plan: &Plan) -> bool {
    let Some(name) = operation_of(plan) else {
        // An open incident finds its own commit when it decides.
        return plan.action.adjustment().is_some() && !pusher.is_open();
    };
    let mut removed = state.incidents.values().flat_map(removals);
    is_at_head(state, sources, plan) == Some(false)
        && !(plan.action.operation().is_some() && removed.any(|it| it == name))
}

/// Whether a history has the commit of a plan, and a person's revert of it.
fn is_reverted(plan: &Plan, history: &History) -> bool {
    let is_it = |it: &&Commit| it.trailer(PLAN_TRAILER) == Some(plan.id.as_str());
    let mut commits = history.commits.iter();
    let Some(pushed) = commits.find(is_it) else {
        return false;
    };
    if operation_of(plan).is_some() {
        // The head lacks its effect.
        return true;
    }
    // An incident that plans again keeps the id, so the commit may be about other files.
    let revert = commits.find(|it| undone(plan, &it.tree));
    !undone(plan, &pushed.tree)
        && revert.is_some_and(|it| {
            it.trailer(PLAN_TRAILER).is_none()
                && it.committed_at < pushed.committed_at.plus(UNWANTED_WITHIN)
        })
}
