//! Vetoes of operations, and of their removals (I9).
//!
//! Guarantees: a file that leaves Git is a veto, unless regraft itself planned the removal. That holds even if no member ever saw
//! the file at a head. A configuration with errors is no veto.

use super::{is_at_head, operation_of};
use crate::heal::{Remediation, Step};
use crate::{Facts, Intent, MemberState, Outbox, Sources};
use regraft_model::incident::Repair;
use regraft_model::plan::Delivery;
use regraft_model::{Incident, InvariantId, Plan, Revision, Seconds, Timestamp};
use regraft_remedy::identity;
use regraft_remedy::operation::REVERTED_WITHIN;
use regraft_state::command::Command;
use std::collections::BTreeSet;

/// The leader records the head of a fresh commit within this time.
const HEAD_FOLLOWS: Seconds = Seconds(10);

impl Remediation {
    /// After a crash, the parent of a plan may come after both its commit and a person's revert. Then the head never moves on.
    pub(super) fn undone_before_recorded(
        &mut self,
        step: &mut Step<'_>,
        plan: &Plan,
        committed: &Revision,
    ) {
        let incident = step.incident;
        if step.now >= incident.phase_since.plus(HEAD_FOLLOWS)
            && step.head().as_ref() == Some(&plan.parent)
            && let Ok(Some(history)) = self.history_of_operations(step, committed.clone())
        {
            record_veto(step.now, incident, plan, history.to, step.out);
        }
    }
}

/// Finds operations, and removals of operations, that a person undid (I9).
pub(crate) fn detect_undone_operations(facts: Facts<'_>, out: &mut Outbox) {
    let incidents = facts.state.incidents.values();
    let removed: BTreeSet<&str> = incidents.clone().flat_map(removals).collect();
    let repairs = incidents.flat_map(|it| it.repairs().map(move |repair| (it, repair)));

    for (incident, repair) in repairs {
        let plan = repair.plan;
        let is_ours = plan
            .action
            .operation()
            .is_some_and(|it| removed.contains(it.name.as_str()));
        if !is_ours
            && let Some(revision) = undone_at(facts.state, facts.sources, facts.now, &repair)
            && !facts.state.vetoes.contains_key(&identity(plan))
        {
            record_veto(facts.now, incident, plan, revision, out);
        }
    }
}

/// The head, if it has undone a commit.
fn undone_at(
    state: &MemberState,
    sources: &Sources,
    now: Timestamp,
    repair: &Repair<'_>,
) -> Option<Revision> {
    let plan = repair.plan;
    let head = state
        .heads
        .get(&plan.repository)
        .filter(|_| is_at_head(state, sources, plan) == Some(false))?;
    // Later, a person who deletes a file without an effect only tidies up.
    let is_spent = plan.action.operation().is_some_and(|it| !it.task.stands())
        && now >= repair.at.plus(REVERTED_WITHIN);
    // Heads only move on: any head but the plan's parent has the commit in its history.
    let is_later =
        head.branch == plan.branch && head.revision != plan.parent && head.frozen.is_none();
    (is_later && !is_spent).then(|| head.revision.clone())
}

pub(crate) fn record_veto(
    now: Timestamp,
    incident: &Incident,
    plan: &Plan,
    revision: Revision,
    out: &mut Outbox,
) {
    let intent = Intent::Veto(incident.id.clone());
    if !out.proposals.is_pending(now, &intent) {
        out.prevented(InvariantId::I9);
    }
    let command = Command::RecordVeto {
        incident: incident.id.clone(),
        fingerprint: identity(plan),
        revision,
    };
    out.propose(now, intent, command);
}

/// The operations that an incident has removed, or may have: the answer to a push can be lost.
pub(crate) fn removals(incident: &Incident) -> impl Iterator<Item = &str> {
    let may_be_pushed = |plan: &&Plan| {
        plan.delivery != Delivery::Observe
            && (incident.is_open() || incident.committed.is_some() || incident.had_lock())
    };
    let earlier = incident.attempts.iter().map(|it| &it.plan);
    let plans = earlier.chain(incident.plan.iter().filter(may_be_pushed));
    plans
        .filter(|it| it.action.operation().is_none())
        .filter_map(operation_of)
}
