//! Operations as files: the commit that adds one, and the commit that removes it.
//!
//! Guarantees: regraft commits only a file that its own parser accepts, and removes only a file that holds nothing else.

mod file;
pub(crate) mod message;

pub use file::text;

use crate::actions::Draft;
use crate::case::{Case, Stop};
use crate::edit::adjustment_identity;
use crate::guards::signals_of;
use crate::splice::blob_id;
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, MAX_NEW_BYTES, Part, TakeBack};
use regraft_model::source::FileMode;
use regraft_model::{ClusterName, Edit, Seconds, SignalClass, facts};

#[doc(hidden)]
pub use crate::released::OPERATION_FACT;

/// How long the file of a one-time operation stays in Git, so that a person can revert its commit.
pub const REVERTED_WITHIN: Seconds = Seconds(24 * 3600);

/// The action that commits a task for some clusters. It is the same for each decision on the same rung.
#[must_use]
pub fn new(case: &Case<'_>, clusters: Vec<ClusterName>, task: Task) -> Action {
    let plan = case.incident.plan.as_ref();
    let approved = plan.filter(|_| case.incident.is_approved());
    if let Some(approved) = approved.and_then(|plan| plan.action.operation())
        && approved.clusters == clusters
        && is_like(&approved.task, &task)
    {
        // The first choice of pods may have changed since. The person approved these.
        return Action::Operate(Box::new(approved.clone()));
    }
    let policy = &case.application.policy;
    let waits = case.rollout_deadline().plus(policy.review.timeout);
    Action::Operate(Box::new(Operation {
        name: case.plan_id().0,
        application: case.application.name.clone(),
        clusters,
        expires_at: waits.plus(policy.verify_deadline),
        timeout: Some(policy.verify_deadline),
        task,
    }))
}

/// The identity of an operation's removal, which a veto names.
#[must_use]
pub fn removal_identity(operation: &Operation) -> String {
    adjustment_identity(&operation.application, &take_back(operation))
}

/// The edit that adds an operation's file.
pub(crate) fn addition(case: &Case<'_>, operation: &Operation) -> Result<Edit, Stop> {
    if let Some(refusal) = operation.refusal(case.application) {
        return Err(Stop::escalate(refusal.reason, refusal.message));
    }
    let others = case.fleet.operations.values();
    let mut others = others.filter(|other| other.name != operation.name);
    if others.clone().count() >= Operation::MAX {
        let message = format!(
            "`.regraft/operations/` holds {} operations, which is the limit; delete the files of those that `regraft get operations` lists as ended",
            Operation::MAX
        );
        return Err(Stop::escalate("TooManyOperations", message));
    }
    let is_same = |other: &&Operation| {
        other.task.stands()
            && is_like(&other.task, &operation.task)
            && operation
                .clusters
                .iter()
                .all(|cluster| other.clusters.contains(cluster))
    };
    if let Some(other) = others.find(is_same) {
        let message = format!(
            "operation {} in Git does that already; see `regraft get operations`",
            other.name
        );
        return Err(Stop::escalate("AlreadyInGit", message));
    }
    let text = text(operation);
    if text.len() > MAX_NEW_BYTES {
        let message = format!("the operation's file would have more than {MAX_NEW_BYTES} bytes");
        return Err(Stop::escalate("CannotEdit", message));
    }
    Ok(Edit {
        path: Operation::path(&operation.name),
        before: None,
        after: Some(blob_id(text.as_bytes())),
        mode: FileMode::Regular,
        parts: vec![Part::New { text }],
    })
}

/// The edit that removes it again.
pub(crate) fn removal(case: &Case<'_>, back: &TakeBack) -> Result<Edit, Stop> {
    let name = back.plan.as_str();
    let path = Operation::path(name);
    match case.fleet.operation_files.get(name) {
        Some(blob) => Ok(Edit {
            path,
            before: Some(blob.clone()),
            after: None,
            mode: FileMode::Regular,
            parts: vec![],
        }),
        None if case.fleet.operations.contains_key(name) => Err(Stop::escalate(
            "CannotEdit",
            format!(
                "operation {name} now shares {path} with other content; remove the operation from that file by hand"
            ),
        )),
        None => Err(Stop::Superseded {
            by: case.history.to.clone(),
            message: format!("the configuration has no valid operation {name} any more"),
        }),
    }
}

/// The removals that the notices of an incident still ask for.
pub(crate) fn removals(case: &Case<'_>) -> Vec<Draft> {
    let opened_by = || case.incident.signals.values().flatten();
    let signals = signals_of(case, SignalClass::OperationOver).map(|(_, signal)| signal);
    signals
        .filter(|signal| opened_by().any(|first| first.workload == signal.workload))
        .filter_map(|signal| case.fleet.operations.get(&facts::OPERATION.of(signal)?))
        .map(|operation| Draft::new(take_back(operation)))
        .collect()
}

fn take_back(operation: &Operation) -> Action {
    Action::TakeBack(TakeBack {
        plan: operation.name.as_str().into(),
        remedy: operation.task.remedy(),
        subject: operation.task.subject(),
        values: Vec::new(),
        files: None,
    })
}

/// Whether two tasks do the same to the same node or workload.
fn is_like(one: &Task, other: &Task) -> bool {
    (one.remedy(), one.subject(), one.node()) == (other.remedy(), other.subject(), other.node())
}
