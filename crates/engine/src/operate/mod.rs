//! Carries out the operations of one target.
//!
//! ```text
//! Git ─> Waiting ─> Begun ─> Done, Failed, Expired or Lifted ─ leaves Git ─> Undone
//!                     └ acts ─> cluster ─ watch ─> next reconcile
//! ```
//!
//! Expected flow: a reconcile derives each stage from the replicated status, the head and the cluster, and reports it. A later one
//! finds that stage in the state and sends its acts.
//! Guarantees: a member acts only on a stage that the state holds under the member's own fence (I2), at the recorded head (I1),
//! and in a cluster that it sees (I7). An operation that has ended never evicts again. A configuration with errors removes no
//! operation.
//! Errors: the message of an operation says what it waits for, or why it failed.

mod context;
mod evict;
mod node;
mod object;
mod over;
mod sending;
mod stages;
mod surge;

pub(crate) use over::{is_only_tidying, operation_over};
pub(crate) use sending::OperationRunner;

use crate::fleet::{InGit, TrackedBranch};
use crate::preconditions::operable;
use crate::{Feature, Outbox, Target};
use context::TargetContext;
use regraft_model::finding::TargetStatus;
use regraft_model::operation::{Operation, Progress, Stage};
use regraft_model::{Application, Seconds, Timestamp};
use sending::request_for;
use std::collections::{BTreeMap, BTreeSet};

/// Pause between two reconciles while an operation is under way. Pods of other applications wake no target.
const REQUEUE_BUSY: Seconds = Seconds(1);
/// The same while a cordon or an object is in place.
const REQUEUE_STANDING: Seconds = Seconds(5);
/// How long a status shows an undone operation at least.
const SHOWN_UNDONE: Seconds = Seconds(3600);
/// Most undone operations in a status, which is replicated. The oldest go first.
const MAX_UNDONE: usize = 32;

impl OperationRunner {
    /// Advances the operations of a target, and records them in its status.
    pub(crate) fn operate(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &mut TargetStatus,
        out: &mut Outbox,
    ) {
        status.operations.clone_from(&before.operations);
        let Some((application, tracked)) = application_at_head(target) else {
            return;
        };
        let operations = tracked.parsed.operations.values();
        let wanted = operations.filter(|operation| is_for(target, operation));
        let known = before.operations.keys();
        let names = BTreeSet::from_iter(wanted.map(|operation| &operation.name).chain(known));
        self.track_stages(before, out);
        if names.is_empty() {
            return;
        }
        let Some(observed) = operable(target) else {
            // Without the cluster, regraft cannot tell whether the causes are still gone.
            let all = status.operations.values_mut();
            return all.for_each(|progress| progress.calm_since = None);
        };
        let site = TargetContext {
            target,
            now: target.now,
            status,
            application,
            observed,
            runner: self,
        };
        let mut operations = BTreeMap::new();
        let mut due = Vec::new();
        for name in names {
            let recorded = before.operations.get(name);
            let in_git = in_git(target, tracked, name);
            let Some((progress, acts)) = stages::next(&site, recorded, in_git) else {
                continue;
            };
            if let Some(pause) = requeue_after(&progress, in_git, !acts.is_empty()) {
                out.queue.add_at(target.key, target.now.plus(pause));
            }
            // Persist before sending: the state has to hold this very stage.
            if recorded.is_some_and(|recorded| recorded.stage == progress.stage) {
                due.push((name.clone(), progress.stage, acts));
            }
            operations.insert(name.clone(), progress);
        }
        forget_undone(target.now, &mut operations);
        let is_fenced = (before.member, before.fence) == (status.member, status.fence);
        let request = request_for(target, status, application, tracked);
        // The kinds to watch follow from the statuses.
        out.queue.resync_soon |= !before.operations.keys().eq(operations.keys());
        status.operations = operations;
        if is_fenced {
            self.send_acts(target, request, due, out);
        }
    }
}

/// The application of a target, also one that has left Git, and its repository at the recorded head.
fn application_at_head(target: Target<'_>) -> Option<(&Application, &TrackedBranch)> {
    let name = &target.key.application;
    let retiring = || Some(&target.state.retiring.get(name)?.application);
    let application = target.sources.application(name).or_else(retiring)?;
    let tracked = target.at_head(&application.repository)?;
    target
        .state
        .supports(Feature::Operations)
        .then_some((application, tracked))
}

fn is_for(target: Target<'_>, operation: &Operation) -> bool {
    operation.application == target.key.application
        && operation.clusters.contains(&target.key.cluster)
        && !target.is_retiring()
        && target.state.knows(operation.task.remedy())
}

fn in_git<'t>(target: Target<'_>, tracked: &'t TrackedBranch, name: &str) -> InGit<'t> {
    match tracked.operation(name) {
        InGit::Yes(operation) if is_for(target, operation) => InGit::Yes(operation),
        // A misspelt application is a mistake in the file, and no removal.
        InGit::Yes(Operation { application, .. })
            if !target.is_retiring() && !tracked.parsed.applications.contains_key(application) =>
        {
            InGit::Unclear
        }
        InGit::Yes(_) if tracked.is_valid() => InGit::No,
        InGit::Yes(_) => InGit::Unclear,
        other => other,
    }
}

/// When an operation needs the next reconcile at the latest.
fn requeue_after(progress: &Progress, in_git: InGit<'_>, has_acts: bool) -> Option<Seconds> {
    match (progress.stage, in_git) {
        _ if has_acts => Some(REQUEUE_BUSY),
        (Stage::Undone, _) | (_, InGit::Unclear) => None,
        (Stage::Waiting | Stage::Begun, _) | (_, InGit::No) => Some(REQUEUE_BUSY),
        _ => progress.operation.task.stands().then_some(REQUEUE_STANDING),
    }
}

/// Drops undone operations that cannot begin again.
fn forget_undone(now: Timestamp, operations: &mut BTreeMap<String, Progress>) {
    let is_undone = |progress: &Progress| progress.stage == Stage::Undone;
    operations.retain(|_, progress| {
        let shown_until = progress.since.plus(SHOWN_UNDONE);
        !is_undone(progress) || now < progress.operation.expires_at.max(shown_until)
    });
    let all = operations.iter();
    let undone = all.filter(|(_, progress)| is_undone(progress));
    let mut undone = Vec::from_iter(undone.map(|(name, progress)| (progress.since, name.clone())));
    undone.sort();
    for (_, name) in undone.iter().rev().skip(MAX_UNDONE) {
        operations.remove(name);
    }
}
