//! Pushes whose answers were lost. They may have landed (I8), and a person may have reverted them since (I9).
//!
//! Guarantees: an incident plans nothing until Git shows whether such a push of its application landed. A rollback needs no
//! check: its own history shows the commit and the revert.

use super::operation::{Unrelated, operation_of};
use super::veto::{CountState, is_reverted_in, record_veto};
use super::{Remediation, Step};
use regraft_model::plan::Footprint;
use regraft_model::{Incident, Phase, Plan, Revision};
use regraft_remedy::{PLAN_TRAILER, identity};
use regraft_state::command::Transition;

impl Remediation {
    /// Searches Git for such a push, and records its veto. While this returns true, the incident must plan nothing.
    pub(super) fn is_checking_lost_push(&mut self, step: &mut Step<'_>) -> bool {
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
            Ok(Some(history)) => is_reverted_in(&history, &plan),
            Err(Unrelated) => false,
        };
        if is_undone {
            record_veto(step.now, &pusher, &plan, head.clone(), step.out);
        }
        // Clear the cache: a decision needs the application's history, which may span the same revisions.
        (self.reader.history, self.reader.request) = (None, None);
        if !is_undone {
            self.reader.not_reverted.insert((plan.id, head));
        }
        true
    }

    /// Returns `resolved`, unless the incident's own push has landed unnoticed. That commit must count towards the rate limits,
    /// and its replicas must be removed later.
    pub(super) fn unless_pushed(
        &mut self,
        step: &mut Step<'_>,
        resolved: Transition,
    ) -> Option<Transition> {
        let incident = step.incident;
        let may_have_landed = |plan: &&Plan| {
            incident.phase == Phase::Open
                && incident.had_lock()
                && plan.action.adjustment().is_some()
                && step.head().as_ref() != Some(&plan.parent)
        };
        let Some(plan) = incident.plan.as_ref().filter(may_have_landed) else {
            return Some(resolved);
        };
        let Ok(history) = self.related_history(step, incident.seen_at.clone()) else {
            return Some(resolved);
        };
        let mut commits = history?.commits.into_iter();
        let pushed = commits.find(|commit| commit.trailer(PLAN_TRAILER) == Some(plan.id.as_str()));
        Some(pushed.map_or(resolved, |commit| step.adopt(commit.revision)))
    }

    /// Records the commit of a plan whose counts the head has: a person has merged it, or the answer to its push was lost.
    /// The history of an application does not show a commit that changes only its Application.
    pub(super) fn adopt_counts(step: &Step<'_>) -> Option<Transition> {
        let (incident, head) = (step.incident, step.head()?);
        let may_have_landed = incident.phase == Phase::Proposed
            || (incident.phase == Phase::Open && incident.had_lock());
        let plan = incident
            .plan
            .as_ref()
            .filter(|plan| may_have_landed && head != plan.parent)?;
        let mut known = plan
            .action
            .counts()
            .iter()
            .filter_map(|count| step.at_head().state_of(count))
            .peekable();
        (known.peek().is_some() && known.all(|state| state == CountState::Changed))
            .then(|| step.adopt(head))
    }

    /// A plan of the same application that had its lock and has no recorded commit, with the head that may have undone it.
    fn lost_push(&self, step: &Step<'_>) -> Option<(Incident, Plan, Revision)> {
        let plans_next = matches!(step.incident.phase, Phase::Open | Phase::Proposed);
        let head = step.head().filter(|_| plans_next)?;
        let not_reverted = &self.reader.not_reverted;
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
                && may_be_reverted(step, other, plan);
            is_lost.then(|| (other.clone(), plan.clone(), head.clone()))
        })
    }
}

fn may_be_reverted(step: &Step<'_>, pusher: &Incident, plan: &Plan) -> bool {
    match plan.action.footprint() {
        Footprint::Files(_) | Footprint::Counts(_) => false,
        // An open incident finds its own commit when it decides.
        Footprint::Value(_) => !pusher.is_open(),
        Footprint::Operation(name) => step.at_head().lacks_operation(plan, name),
    }
}
