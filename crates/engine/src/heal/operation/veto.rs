//! Vetoes of operations, and of their removals (I9).
//!
//! Guarantees: a file that leaves Git is a veto, unless regraft itself planned the removal. That holds even if no member ever saw
//! the file at a head. A configuration with errors is no veto.

use super::{Step, operation_of};
use crate::Engine;
use crate::effect::{Effect, prevented};
use crate::heal::lost::had_lock;
use crate::intent::Intent;
use regraft_model::incident::{Incident, Repair};
use regraft_model::plan::{Delivery, Plan};
use regraft_model::{InvariantId, Revision, Seconds, Timestamp};
use regraft_remedy::identity;
use regraft_remedy::operation::REVERTED_WITHIN;
use regraft_state::command::Command;
use std::collections::BTreeSet;

/// The leader records the head of a fresh commit within this time.
const HEAD_FOLLOWS: Seconds = Seconds(10);

impl Engine {
    /// After a crash, the parent of a plan may come after both its commit and a person's revert. Then the head never moves on.
    pub(super) fn undone_before_recorded(
        &mut self,
        step: &mut Step<'_>,
        plan: &Plan,
        committed: &Revision,
    ) {
        let incident = step.incident;
        if step.now >= incident.phase_since.plus(HEAD_FOLLOWS)
            && self.head_of(incident).as_ref() == Some(&plan.parent)
            && let Ok(Some(history)) = self.history_of_operations(step, committed.clone())
        {
            self.record_veto(step.now, incident, plan, history.to, step.effects);
        }
    }

    /// Finds operations, and removals of operations, that a person undid (I9).
    pub(in crate::heal) fn look_for_undone_operations(
        &mut self,
        now: Timestamp,
        effects: &mut Vec<Effect>,
    ) {
        let incidents = self.view.incidents.values();
        let removed: BTreeSet<&str> = incidents.clone().flat_map(removals).collect();
        let repairs = incidents.flat_map(|it| it.repairs().map(move |repair| (it, repair)));
        let mut found = Vec::new();
        for (incident, repair) in repairs {
            let plan = repair.plan;
            let is_ours = plan
                .action
                .operation()
                .is_some_and(|it| removed.contains(it.name.as_str()));
            if !is_ours
                && let Some(revision) = self.undone_at(now, &repair)
                && !self.view.vetoes.contains_key(&identity(plan))
            {
                found.push((incident.clone(), plan.clone(), revision));
            }
        }
        for (incident, plan, revision) in found {
            self.record_veto(now, &incident, &plan, revision, effects);
        }
    }

    /// The head, if it has undone a commit.
    fn undone_at(&self, now: Timestamp, repair: &Repair<'_>) -> Option<Revision> {
        let plan = repair.plan;
        let head = self
            .view
            .heads
            .get(&plan.repository)
            .filter(|_| self.is_at_head(plan) == Some(false))?;
        // Later, a person who deletes a file without an effect only tidies up.
        let is_spent = plan.action.operation().is_some_and(|it| !it.task.stands())
            && now >= repair.at.plus(REVERTED_WITHIN);
        // Heads only move on: any head but the plan's parent has the commit in its history.
        let is_later =
            head.branch == plan.branch && head.revision != plan.parent && head.frozen.is_none();
        (is_later && !is_spent).then(|| head.revision.clone())
    }

    pub(in crate::heal) fn record_veto(
        &mut self,
        now: Timestamp,
        incident: &Incident,
        plan: &Plan,
        revision: Revision,
        effects: &mut Vec<Effect>,
    ) {
        let intent = Intent::Veto(incident.id.clone());
        if !self.proposals.is_pending(now, &intent) {
            effects.push(prevented(InvariantId::I9));
        }
        let command = Command::RecordVeto {
            incident: incident.id.clone(),
            fingerprint: identity(plan),
            revision,
        };
        self.propose(now, intent, command, effects);
    }
}

/// The operations that an incident has removed, or may have: the answer to a push can be lost.
pub(in crate::heal) fn removals(incident: &Incident) -> impl Iterator<Item = &str> {
    let may_be_pushed = |plan: &&Plan| {
        plan.delivery != Delivery::Observe
            && (incident.is_open() || incident.committed.is_some() || had_lock(incident))
    };
    let earlier = incident.attempts.iter().map(|it| &it.plan);
    let plans = earlier.chain(incident.plan.iter().filter(may_be_pushed));
    plans
        .filter(|it| it.action.operation().is_none())
        .filter_map(operation_of)
}
