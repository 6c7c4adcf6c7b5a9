//! Is another controller at work on the same objects, and can the cluster spare the node?

use super::{for_older_members, passed, refused, wait};
use crate::case::Case;
use crate::nodes::{Objection, Standing};
use regraft_model::plan::Action;
use regraft_model::{Guard, GuardResult};

/// The results of the guards HandsOff and, for an operation on a node, Nodes.
pub(super) fn check(case: &Case<'_>, action: &Action) -> impl Iterator<Item = GuardResult> + use<> {
    let context = Standing::of(case);
    let free = "no other controller is changing the same objects";
    let hands_off = to_result(case, Guard::HandsOff, context.claim(action), free);
    let nodes = action
        .operation()
        .filter(|operation| operation.task.node().is_some())
        .map(|operation| {
            let free = "there is no widespread node failure, and the cluster can spare the node";
            to_result(case, Guard::Nodes, context.node_objection(operation), free)
        });
    for_older_members(case, hands_off).into_iter().chain(nodes)
}

/// A temporary objection waits for `rolloutWait`. An approval restarts that time.
fn to_result(
    case: &Case<'_>,
    guard: Guard,
    objection: Option<Objection>,
    free: &str,
) -> GuardResult {
    let timeout = case.application.policy.rollout_wait;
    let approved = case
        .incident
        .approval
        .as_ref()
        .map(|approval| approval.at.plus(timeout));
    let deadline = case.rollout_deadline().max(approved.unwrap_or_default());
    match objection {
        None => passed(guard, free),
        Some(objection) if objection.is_lasting || case.now >= deadline => {
            refused(guard, objection.message)
        }
        Some(objection) => wait(guard, case.now, deadline, objection.message),
    }
}
