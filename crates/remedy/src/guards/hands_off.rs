//! Is another controller at work on the same objects, and can the cluster spare the node?

use super::{for_all_members, passed, refused, wait};
use crate::case::Case;
use crate::nodes::{Objection, Standing};
use regraft_model::plan::Action;
use regraft_model::{Guard, GuardResult};

/// The answers of the guards HandsOff and, for an operation on a node, Nodes.
pub(super) fn ask(case: &Case<'_>, action: &Action) -> impl Iterator<Item = GuardResult> + use<> {
    let standing = Standing::of(case);
    let free = "no other controller is at work on it";
    let hands_off = answer(case, Guard::HandsOff, standing.claim(action), free);
    let nodes = action
        .operation()
        .filter(|operation| operation.task.node().is_some())
        .map(|it| {
            let free = "there is no outage, and the cluster can spare the node";
            answer(case, Guard::Nodes, standing.node_objection(it), free)
        });
    for_all_members(case, hands_off).into_iter().chain(nodes)
}

/// An objection that may pass gets as long as a rollout, counted anew from an approval.
fn answer(case: &Case<'_>, guard: Guard, objection: Option<Objection>, free: &str) -> GuardResult {
    let patience = case.application.policy.rollout_wait;
    let approved = case
        .incident
        .approval
        .as_ref()
        .map(|it| it.at.plus(patience));
    let deadline = case.rollout_deadline().max(approved.unwrap_or_default());
    match objection {
        None => passed(guard, free),
        Some(it) if it.is_lasting || case.now >= deadline => refused(guard, it.message),
        Some(it) => wait(guard, case.now, deadline, it.message),
    }
}
