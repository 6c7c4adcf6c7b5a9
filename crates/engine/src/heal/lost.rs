//! Pushes whose answers were lost, and that a person reverted before any member recorded them (I9).
//!
//! Guarantees: an incident plans nothing until Git has told whether such a push of its application landed. A rollback needs none
//! of this: its own history shows the commit and the revert.

use super::Step;
use super::operation::{Unrelated, operation_of, removals};
use crate::Engine;
use regraft_model::Timestamp;
use regraft_model::incident::{Incident, Phase};
use regraft_model::plan::Plan;
use regraft_remedy::{PLAN_TRAILER, identity};

impl Engine {
    /// Looks in Git for such a push, and records the veto. While this is true, the incident must plan nothing.
    pub(super) fn settles_lost_push(&mut self, step: &mut Step<'_>) -> bool {
        let Some((pusher, plan)) = self.lost_push(step.now, step.incident) else {
            return false;
        };
        let from = pusher.seen_at.clone();
        let history = match operation_of(&plan) {
            Some(_) => self.history_of_operations(step, from),
            None => self.related_history(step, from),
        };
        let is_pushed = match history {
            Ok(None) => return true,
            Ok(Some(history)) => {
                let mut commits = history.commits.iter();
                commits.any(|it| it.trailer(PLAN_TRAILER) == Some(plan.id.as_str()))
            }
            Err(Unrelated) => false,
        };
        if let (true, Some(head)) = (is_pushed, self.head_of(&pusher)) {
            self.record_veto(step.now, &pusher, &plan, head, step.effects);
        }
        let memory = self.cases.entry(step.incident.id.clone()).or_default();
        // A decision needs the history of the application, which may have the same ends.
        (memory.history, memory.asked) = (None, None);
        if !is_pushed {
            memory.never_pushed.insert((plan.id, plan.parent));
        }
        true
    }

    /// A plan of the same application that had its lock, has no recorded commit, and is not what a later head has.
    fn lost_push(&self, now: Timestamp, incident: &Incident) -> Option<(Incident, Plan)> {
        let plans_next = matches!(incident.phase, Phase::Open | Phase::Proposed);
        let head = self.head_of(incident).filter(|_| plans_next)?;
        let never_pushed = &self.cases.get(&incident.id)?.never_pushed;
        let mut all = self.view.incidents.values();
        all.find_map(|other| {
            let is_settled =
                other.committed.is_some() || (other.is_open() && other.id != incident.id);
            let plan = other.plan.as_ref().filter(|_| !is_settled)?;
            let is_lost = other.application == incident.application
                && had_lock(other)
                && head != plan.parent
                && !never_pushed.contains(&(plan.id.clone(), plan.parent.clone()))
                && !self.view.vetoes.contains_key(&identity(plan))
                && self.lacks_effect(now, other, plan);
            is_lost.then(|| (other.clone(), plan.clone()))
        })
    }

    /// Whether the head lacks the effect of a plan, and no other plan of regraft explains that.
    fn lacks_effect(&self, now: Timestamp, pusher: &Incident, plan: &Plan) -> bool {
        if let Some(name) = operation_of(plan) {
            let mut removed = self.view.incidents.values().flat_map(removals);
            return self.is_at_head(plan) == Some(false)
                && !(plan.action.operation().is_some() && removed.any(|it| it == name));
        }
        // An open incident finds its own commit when it decides.
        let (Some(change), Some(ended_at)) = (plan.action.adjustment(), pusher.ended_at) else {
            return false;
        };
        let application = self.application(&pusher.application);
        let tree = application.and_then(|it| self.head_tree(it));
        let rendered = self.rendered.get(&pusher.application);
        let current = rendered.filter(|it| tree.as_ref() == Some(&it.tree));
        current.is_some_and(|it| self.is_taken_back(now, ended_at, &change, it))
    }
}

pub(super) fn had_lock(incident: &Incident) -> bool {
    incident.steps.iter().any(|it| it.reason == "LockGranted")
}
