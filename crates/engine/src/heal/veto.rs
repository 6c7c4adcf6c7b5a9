//! Decides whether a person undid a repair, and records that as a veto (I9).
//!
//! Guarantees: the answer reads what Git holds, never a commit's message, so any way of undoing counts. regraft's own take-back is no
//! veto, and neither is a configuration with errors. An operation's file that leaves Git is a veto even if no member ever saw it.
//! A bot that undoes a rollback makes no veto: see [`super::bots`].

use super::bots::{UndoneBy, supersede};
use super::operation::{is_at_head, operation_of};
use super::{Healer, Remediation, Step};
use crate::deployed::{VETO_WINDOW, value_of};
use crate::{Bug, Facts, Intent, MemberState, Outbox, Rendered, Sources};
use regraft_model::git::History;
use regraft_model::plan::{Action, Adjustment, Count, Delivery, Footprint};
use regraft_model::{
    ApplicationName, Commit, Incident, InvariantId, Plan, Revision, Seconds, Timestamp,
};
use regraft_remedy::operation::REVERTED_WITHIN;
use regraft_remedy::{PLAN_TRAILER, floor_of, identity, inputs_are_back, undone};
use regraft_state::command::Command;
use serde_json::Value;

/// The leader records the head of a fresh commit within this time.
const HEAD_LAG: Seconds = Seconds(10);

/// Git at the recorded heads, as far as this member has read it.
#[derive(Clone, Copy)]
pub(super) struct AtHead<'a> {
    now: Timestamp,
    state: &'a MemberState,
    sources: &'a Sources,
}

/// How a count of a plan stands at the head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CountState {
    /// As before the plan.
    Unchanged,
    /// As the plan sets it.
    Changed,
    Other,
}

/// Records a veto for each committed repair that a person has undone.
pub(super) fn detect_vetoes(healer: &mut Healer, facts: Facts<'_>, out: &mut Outbox) {
    let Facts {
        now,
        state,
        sources,
        ..
    } = facts;
    if state.is_planted(Bug::VetoForgotten) {
        return;
    }
    let at_head = AtHead {
        now,
        state,
        sources,
    };
    healer.drop_settled_searches(facts);
    let mut vetoed = Vec::new();
    for incident in state.incidents.values() {
        for repair in incident.repairs() {
            let plan = repair.plan;
            // Heads only advance, so any other head of the same branch comes after the plan's parent and its commit.
            let later = state.heads.get(&plan.repository).filter(|head| {
                head.branch == plan.branch
                    && head.revision != plan.parent
                    && head.revision != *repair.committed
                    && head.frozen.is_none()
            });
            let undone_at = later.map(|head| &head.revision).filter(|_| {
                at_head.has_undone(plan, repair.at) && !state.vetoes.contains_key(&identity(plan))
            });
            match healer.undone_by(facts, (incident, repair), undone_at, out) {
                Some(UndoneBy::Person(revision)) => vetoed.push((incident, plan, revision)),
                Some(UndoneBy::Bot(revision)) => supersede(facts, incident, plan, &revision, out),
                None => {}
            }
        }
    }
    // An incident records one veto at a time. Its manifests go before its operations.
    vetoed.sort_by_key(|(_, plan, _)| operation_of(plan).is_some());
    for (incident, plan, revision) in vetoed {
        record_veto(now, incident, plan, revision, out);
    }
}

impl<'a> AtHead<'a> {
    /// Whether somebody else has undone a plan whose commit the head descends from.
    pub(super) fn has_undone(self, plan: &Plan, committed_at: Timestamp) -> bool {
        match plan.action.footprint() {
            Footprint::Files(_) => {
                self.rendered(&plan.application).is_some_and(|rendered| {
                    undone(plan, &rendered.files) || inputs_are_back(plan, rendered.digests.iter())
                }) && !self.is_taken_back(plan)
            }
            Footprint::Value(change) => {
                self.now < committed_at.plus(VETO_WINDOW)
                    && self
                        .rendered(&plan.application)
                        .and_then(|rendered| value_of(rendered, &change))
                        .as_ref()
                        == Some(&change.from)
                    && !self.has_own_take_back(plan, committed_at, &change)
            }
            Footprint::Counts(counts) => {
                self.now < committed_at.plus(VETO_WINDOW)
                    && counts.iter().any(|count| {
                        self.state_of(count) == Some(CountState::Unchanged)
                            && !self.has_newer_plan(committed_at, |newer| {
                                newer.id != plan.id
                                    && newer
                                        .action
                                        .counts()
                                        .iter()
                                        .any(|other| other.is_same_place(count))
                            })
                    })
            }
            Footprint::Operation(name) => {
                // A person who deletes the old file of a one-time operation only tidies up.
                let runs_once = plan
                    .action
                    .operation()
                    .is_some_and(|operation| !operation.task.stands());
                let is_spent = runs_once && self.now >= committed_at.plus(REVERTED_WITHIN);
                !is_spent && self.lacks_operation(plan, name)
            }
        }
    }

    /// Whether the head lacks a plan's change to an operation's file, and regraft has not removed the file itself.
    pub(super) fn lacks_operation(self, plan: &Plan, name: &str) -> bool {
        let mut removed = self.state.incidents.values().flat_map(removals);
        is_at_head(self.state, self.sources, plan) == Some(false)
            && !(plan.action.operation().is_some() && removed.any(|removed| removed == name))
    }

    /// Whether regraft has taken a rollback back itself, or may have: the answer to a push can be lost.
    fn is_taken_back(self, plan: &Plan) -> bool {
        let incident = self.state.incidents.get(&plan.incident);
        incident
            .into_iter()
            .flat_map(pushed_plans)
            .any(|newer| matches!(&newer.action, Action::TakeBack(back) if back.plan == plan.id))
    }

    /// Whether a newer plan of regraft has restored the value from before a change.
    fn has_own_take_back(self, plan: &Plan, committed_at: Timestamp, change: &Adjustment) -> bool {
        let restores = |newer: &Plan| {
            let mut values = newer.action.adjustments().into_iter();
            values.any(|value| {
                (&value.object, &value.field, &value.to)
                    == (&change.object, &change.field, &change.from)
            })
        };
        self.has_newer_plan(committed_at, |newer| {
            newer.application == plan.application && restores(newer)
        })
    }

    fn has_newer_plan(self, committed_at: Timestamp, is_meant: impl Fn(&Plan) -> bool) -> bool {
        self.state.incidents.values().any(|incident| {
            // regraft may have pushed a commit that nobody has recorded yet.
            let is_pending = incident.committed_at.is_none() && incident.is_open();
            let pending = incident.plan.iter().filter(|_| is_pending);
            let newer = incident.repairs().filter(|repair| repair.at > committed_at);
            newer
                .map(|repair| repair.plan)
                .chain(pending)
                .any(&is_meant)
        })
    }

    /// How a count stands; none unless this member has read the place that holds it.
    pub(super) fn state_of(self, count: &Count) -> Option<CountState> {
        let application = self.sources.application(&count.target.application)?;
        let (value, [from, to]) = match count.floor {
            Some(floor) => {
                self.sources
                    .at_head(self.state, &application.repository)
                    .filter(|head| head.is_valid())?;
                (
                    floor_of(application, count).map(Value::from),
                    [floor.from, floor.to],
                )
            }
            None => {
                let value = value_of(self.rendered(&application.name)?, &count.adjustment());
                (value, [count.scale.from, count.scale.to].map(Some))
            }
        };
        Some(match value {
            value if value == to.map(Value::from) => CountState::Changed,
            value if value == from.map(Value::from) => CountState::Unchanged,
            _ => CountState::Other,
        })
    }

    /// The files of an application; none until this member has read those of the head.
    fn rendered(self, name: &ApplicationName) -> Option<&'a Rendered> {
        let application = self.sources.application(name)?;
        let tree = self.sources.head_tree(self.state, application)?;
        let rendered = self.sources.rendered.get(name)?;
        (rendered.tree == tree).then_some(rendered)
    }
}

impl Step<'_> {
    pub(super) fn at_head(&self) -> AtHead<'_> {
        AtHead {
            now: self.now,
            state: self.state,
            sources: self.sources,
        }
    }
}

impl Remediation {
    /// After a crash, the plan's parent may follow both its commit and a person's revert. The head then never advances.
    pub(super) fn undone_before_recorded(
        &mut self,
        step: &mut Step<'_>,
        plan: &Plan,
        committed: &Revision,
    ) {
        let incident = step.incident;
        if step.now >= incident.phase_since.plus(HEAD_LAG)
            && step.head().as_ref() == Some(&plan.parent)
            && let Ok(Some(history)) = self.history_of_operations(step, committed.clone())
        {
            record_veto(step.now, incident, plan, history.to, step.out);
        }
    }
}

/// Whether a history has the commit of a plan, and a person's revert of it. The head alone cannot tell that from a push that failed.
pub(super) fn is_reverted_in(history: &History, plan: &Plan) -> bool {
    let is_pushed = |commit: &&Commit| commit.trailer(PLAN_TRAILER) == Some(plan.id.as_str());
    let mut commits = history.commits.iter();
    let Some(pushed) = commits.find(is_pushed) else {
        return false;
    };
    match plan.action.footprint() {
        // The caller has seen that the head lacks its effect.
        Footprint::Operation(_) => true,
        // The history of one application does not show them.
        Footprint::Counts(_) => false,
        Footprint::Files(_) | Footprint::Value(_) => {
            let is_veto = |revert: &Commit| {
                revert.trailer(PLAN_TRAILER).is_none()
                    && revert.committed_at < pushed.committed_at.plus(VETO_WINDOW)
            };
            // An incident that plans again keeps the id, so the commit may be about other files.
            !undone(plan, &pushed.tree)
                && commits
                    .find(|commit| undone(plan, &commit.tree))
                    .is_some_and(is_veto)
        }
    }
}

pub(super) fn record_veto(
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

/// The operations that an incident has removed, or may have.
fn removals(incident: &Incident) -> impl Iterator<Item = &str> {
    pushed_plans(incident)
        .filter(|plan| plan.action.operation().is_none())
        .filter_map(operation_of)
}

/// The plans that an incident has pushed, or may have: the answer to a push can be lost.
fn pushed_plans(incident: &Incident) -> impl Iterator<Item = &Plan> {
    let may_be_pushed = move |plan: &&Plan| {
        plan.delivery != Delivery::Observe
            && (incident.is_open() || incident.committed.is_some() || incident.had_lock())
    };
    let earlier = incident.attempts.iter().map(|attempt| &attempt.plan);
    earlier.chain(incident.plan.iter().filter(may_be_pushed))
}
