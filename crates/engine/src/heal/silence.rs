//! How an Alertmanager silence holds an incident.
//!
//! Expected flow: step `Silenced`, no plan and no deadline while it lasts, step `Unsilenced`, a new decision.
//! Guarantees: the deadline follows from the replicated steps, so it holds on a member that takes over. It is paused only while
//! people have silenced every failing cluster, and for a week at most (I8). Any other hold keeps a repair back, but
//! delays no page.

use super::{Step, waiting_step};
use crate::alerts::{Alertmanager, Hold, HoldKind, repair_hold};
use regraft_model::StepReason::{Silenced, Unsilenced};
use regraft_model::details::Detail;
use regraft_model::plan::Answer;
use regraft_model::waiting::{MAX_HOLD, deadline, is_silenced, was_silenced};
use regraft_model::{Guard, GuardResult, Plan, Timestamp};
use regraft_remedy::Decision;
use regraft_remedy::Wait;
use regraft_state::command::Transition;
use std::ops::ControlFlow;

impl Step<'_> {
    /// Why the Alertmanagers hold an incident's repair now.
    pub(super) fn alert_hold(&self, plan: Option<&Plan>) -> Option<Hold> {
        let (alertmanagers, view) = (&self.alertmanagers, self.state);
        // A silence holds regraft back, not a person who asks for a rollback.
        repair_hold(alertmanagers, self.now, view, self.incident, plan)
            .filter(|_| self.incident.request.is_none())
    }

    /// Breaks with the transition that replaces a decision during a hold.
    pub(super) fn hold_back(&mut self, decision: &Decision) -> ControlFlow<Option<Transition>> {
        let plan = match decision {
            // A silence does not change what has happened in Git.
            Decision::AlreadyCommitted { .. } | Decision::Superseded { .. } => {
                return ControlFlow::Continue(());
            }
            Decision::Act(plan) => Some(&**plan),
            Decision::Try(_) | Decision::Wait { .. } | Decision::Escalate { .. } => None,
        };
        self.apply_holds(plan)
    }

    /// Without a history there is no decision. The deadline must still start again when the silence ends.
    pub(super) fn follow_silence(&mut self) -> Option<Transition> {
        if !is_silenced(self.incident) {
            return None;
        }
        self.apply_holds(None).break_value().flatten()
    }

    fn apply_holds(&mut self, plan: Option<&Plan>) -> ControlFlow<Option<Transition>> {
        let (incident, was_silenced) = (self.incident, was_silenced(self.incident));
        let deadline = deadline(incident, &self.application.policy);
        ControlFlow::Break(match self.alert_hold(plan) {
            Some(hold) if hold.kind == HoldKind::Silenced => {
                self.detail = Some(Detail::SilencedIn(hold.alertmanager.clone()));
                let latest = incident.opened_at.plus(MAX_HOLD);
                let wait = self
                    .wait_for_hold(&hold)
                    .until(hold.until.unwrap_or(latest).min(latest));
                (!was_silenced || !self.shows(&wait))
                    .then(|| waiting_step(Silenced, wait, vec![guard(hold, deadline)]))
            }
            Some(hold) if hold.kind == HoldKind::Starting && was_silenced => None,
            _ if self.may_be_silenced() => None,
            _ if was_silenced => {
                let guard = GuardResult {
                    guard: Guard::Suspended,
                    answer: Answer::Passed,
                    message: "the silence no longer covers the failure".to_owned(),
                };
                let wait = self.wait_for_decision(&guard.message);
                Some(waiting_step(Unsilenced, wait, vec![guard]))
            }
            Some(hold) if plan.is_some() => {
                self.report(self.wait_for_hold(&hold), vec![guard(hold, deadline)])
            }
            _ => return ControlFlow::Continue(()),
        })
    }

    /// Whether the incident records an unexpired silence, and Alertmanager has not answered this member since. A member that
    /// starts while Alertmanager is down knows the silence only from the incident.
    fn may_be_silenced(&self) -> bool {
        let silenced = self.incident.newest_step(Silenced);
        let Some(silenced) = silenced.filter(|_| is_silenced(self.incident)) else {
            return false;
        };
        let lasts =
            |result: &GuardResult| matches!(result.answer, Answer::Wait(until) if self.now < until);
        let is_unreachable = |alertmanager: &Alertmanager| {
            self.incident.was_silenced_in(&alertmanager.name)
                && alertmanager.problem(self.now).is_some()
                && alertmanager.answer().at < silenced.at
        };
        self.incident.guards.iter().any(lasts) && self.alertmanagers.iter().any(is_unreachable)
    }

    fn wait_for_hold(&self, hold: &Hold) -> Wait {
        let (awaited, way_out) = match hold.kind {
            HoldKind::Silenced | HoldKind::PartlySilenced => {
                ("the end of a silence", "expire the silence")
            }
            HoldKind::Unknown => (
                "an answer",
                "restore regraft's connection to Alertmanager, or set `whenUnreachable: repair`",
            ),
            HoldKind::Starting => ("an answer", "check that Alertmanager is up"),
        };
        self.wait_for(awaited, &hold.message).way_out(way_out)
    }
}

fn guard(hold: Hold, deadline: Timestamp) -> GuardResult {
    GuardResult {
        guard: Guard::Suspended,
        answer: Answer::Wait(hold.until.unwrap_or(deadline)),
        message: hold.message,
    }
}
