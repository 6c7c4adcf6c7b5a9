//! The stages of an operation, whatever its task is.

use super::context::{OperationContext, TargetContext, Work};
use super::{evict, node, object, over, surge};
use crate::fleet::InGit;
use regraft_model::apply::{Act, ApplyFailure, NO_SUCH_KIND, NOT_OURS, Retry, WEBHOOK_DENIED};
use regraft_model::operation::{Operation, Progress, Stage, Task};
use regraft_model::text::{one_line, truncate};
use regraft_model::{Seconds, SyncReason, TargetKey};
use regraft_render::closed;

/// How long an operation waits for a kind that regraft may not list.
const UNSEEN_FOR: Seconds = Seconds(60);
/// Longest message in bytes: statuses are replicated.
const MAX_MESSAGE_BYTES: usize = 1024;

const EDITED: &str = "; the operation had already begun when its file was changed, so the change has no effect: to run it again, give it a new name";
const UNCLEAR: &str =
    "; it is paused until `regraft validate` accepts its file and the rest of `.regraft/`";
const LIFTED: &str = "a user has uncordoned the node, so regraft leaves it uncordoned";

/// The next progress of an operation, and the acts that its stage needs.
pub(super) fn next(
    site: &TargetContext<'_>,
    recorded: Option<&Progress>,
    in_git: InGit<'_>,
) -> Option<(Progress, Vec<Act>)> {
    let Some(recorded) = recorded else {
        let InGit::Yes(operation) = in_git else {
            return None;
        };
        return Some((first_progress(site, operation), Vec::new()));
    };
    let mut progress = recorded.clone();
    for note in [EDITED, UNCLEAR] {
        progress.message = progress.message.replace(note, "");
    }
    let context = &OperationContext {
        site,
        progress: &progress,
    };
    let (mut next, acts) = match (recorded.stage, in_git) {
        (Stage::Undone, InGit::Yes(operation)) => (restart(context, operation), Vec::new()),
        (Stage::Undone, _) => return Some((progress.clone(), leftovers(context))),
        (_, InGit::Unclear) => (progress.clone(), Vec::new()),
        (Stage::Waiting, InGit::Yes(operation)) => {
            progress.operation = operation.clone();
            (begin(site, progress), Vec::new())
        }
        (Stage::Waiting, InGit::No) => {
            let message = "it was removed from Git before it began";
            (enter(context, Stage::Undone, message), Vec::new())
        }
        (Stage::Begun, InGit::Yes(_)) => {
            let (mut next, acts) = work(context);
            next.has_started |=
                matches!(next.operation.task, Task::Run { .. }) && is_in_effect(context);
            (next, acts)
        }
        (_, InGit::Yes(_)) => maintain(context),
        (_, InGit::No) => undo(context),
    };
    next.message = truncate(&one_line(&next.message), MAX_MESSAGE_BYTES);
    match in_git {
        InGit::Yes(operation) if *operation != next.operation => next.message.push_str(EDITED),
        InGit::Unclear => next.message.push_str(UNCLEAR),
        InGit::Yes(_) | InGit::No => {}
    }
    Some((next, acts))
}

/// The first progress of an operation. If the state lacks its incident, a backup was restored, and it may have run already.
fn first_progress(site: &TargetContext<'_>, operation: &Operation) -> Progress {
    let incidents = &site.target.state.incidents;
    let is_forgotten = operation
        .incident()
        .is_some_and(|id| !incidents.contains_key(&id));
    let mut progress = new_progress(site, operation);
    progress.is_resumed = is_forgotten;
    if is_forgotten && !operation.task.stands() {
        progress.stage = Stage::Expired;
        progress.message =
            "regraft no longer has a record of its incident, so it may have run already".to_owned();
        return progress;
    }
    begin(site, progress)
}

fn new_progress(site: &TargetContext<'_>, operation: &Operation) -> Progress {
    Progress {
        operation: operation.clone(),
        stage: Stage::Waiting,
        since: site.now,
        message: String::new(),
        is_resumed: false,
        calm_since: None,
        has_started: false,
    }
}

/// The progress with a new stage and message. `since` changes only with the stage.
fn enter(context: &OperationContext<'_>, stage: Stage, message: impl Into<String>) -> Progress {
    let mut next = context.progress.clone();
    if next.stage != stage {
        (next.stage, next.since, next.calm_since) = (stage, context.site.now, None);
    }
    next.message = message.into();
    next
}

/// A file with the name of an undone operation is in Git.
fn restart(context: &OperationContext<'_>, operation: &Operation) -> Progress {
    let is_same = operation == context.operation();
    if is_same && !operation.task.stands() {
        let message = "its file is back in Git, but an operation runs only once";
        return enter(context, Stage::Expired, message);
    }
    let mut progress = new_progress(context.site, operation);
    progress.is_resumed = is_same;
    begin(context.site, progress)
}

fn begin(site: &TargetContext<'_>, progress: Progress) -> Progress {
    let context = &OperationContext {
        site,
        progress: &progress,
    };
    let operation = context.operation();
    if site.now >= operation.expires_at {
        let mut message = format!("it did not begin before {}", operation.expires_at);
        if !progress.message.is_empty() {
            message = format!("{message}: {}", progress.message);
        }
        return enter(context, Stage::Expired, message);
    }
    if let Some(incident) = site.abandoned_by(operation)
        && !progress.is_resumed
    {
        // Its evidence is old by now (I7).
        let message = format!("{} ended before the operation could begin", incident.id);
        return enter(context, Stage::Expired, message);
    }
    if let Some(gap) = site.cache_gap(operation) {
        let is_final = gap.reason == SyncReason::KindUnseen.as_str()
            && site.now >= progress.since.plus(UNSEEN_FOR);
        let stage = if is_final {
            Stage::Failed
        } else {
            Stage::Waiting
        };
        return enter(context, stage, gap.message);
    }
    let obstacle = window_hold(context).or_else(|| foreign_subject(context));
    match obstacle.or_else(|| node::other_drain(context)) {
        Some(message) => enter(context, Stage::Waiting, message),
        None => enter(context, Stage::Begun, "it is starting"),
    }
}

/// Sync windows hold a person's operation like any commit. They hold no repair.
fn window_hold(context: &OperationContext<'_>) -> Option<String> {
    let site = context.site;
    if context.operation().incident().is_some() {
        return None;
    }
    let windows = &site.application.order.windows;
    let until = closed(windows, &site.status.key.cluster, site.now)?.until;
    let until = until
        .map(|until| format!(" until {until}"))
        .unwrap_or_default();
    Some(format!("a sync window blocks it{until}"))
}

/// An application operates only on its own workloads.
fn foreign_subject(context: &OperationContext<'_>) -> Option<String> {
    let task = &context.operation().task;
    let TargetKey { application, .. } = &context.site.status.key;
    let inventory = context.site.observed.inventory(application);
    let subject = task.subject();
    let is_own = inventory.is_some_and(|inventory| inventory.entries.contains_key(&subject));
    (task.node().is_none() && !is_own)
        .then(|| format!("{subject} is not among the objects of application {application}"))
}

fn work(context: &OperationContext<'_>) -> (Progress, Vec<Act>) {
    let (site, operation) = (context.site, context.operation());
    let work = match (site.cache_gap(operation), &operation.task) {
        (Some(gap), _) => Work::InProgress(Vec::new(), gap.message),
        (_, Task::Cordon { node } | Task::Drain { node }) => node::work(context, node),
        (_, Task::ReplaceNode { node }) => node::replace(context, node),
        (_, Task::Evict { node, pods }) => evict::named(context, node, pods),
        (_, Task::ReplacePod { workload, pod }) => surge::work(context, workload, pod),
        (_, Task::BreakCircuit { object, .. } | Task::Isolate { object, .. }) => {
            object::work(context, object)
        }
        (_, Task::Run { object, .. }) => object::run(context, object),
    };
    let (stage, message) = match work {
        Work::Done(message) => (Stage::Done, message),
        Work::Failed(message) => (Stage::Failed, message),
        Work::Lifted => (Stage::Lifted, LIFTED.to_owned()),
        Work::InProgress(acts, message) => {
            let failed = acts
                .iter()
                .filter_map(|act| Some((act, context.failure(act)?)));
            let worst = failed.max_by_key(|(act, failure)| is_final(act, failure));
            let message = with_failure(message, worst.map(|(_, failure)| failure));
            match worst {
                Some((act, failure)) if is_final(act, failure) => (Stage::Failed, message),
                _ if site.now >= context.progress.deadline() => {
                    (Stage::Expired, format!("timed out: {message}"))
                }
                _ => return (enter(context, Stage::Begun, message), acts),
            }
        }
    };
    (enter(context, stage, message), Vec::new())
}

/// Whether a failure ends the operation. Operators of databases deny evictions by webhook until they have moved their primary.
fn is_final(act: &Act, failure: &ApplyFailure) -> bool {
    match (act, failure.reason.as_str()) {
        (Act::Evict(_), WEBHOOK_DENIED) => false,
        (_, NO_SUCH_KIND) => true,
        _ => failure.retry == Retry::Stalled,
    }
}

fn with_failure(message: String, failure: Option<&ApplyFailure>) -> String {
    match failure {
        Some(failure) if failure.reason == NOT_OURS => failure.message.clone(),
        Some(ApplyFailure {
            key: Some(key),
            message: why,
            ..
        }) => format!("{message}; the request for {key} failed: {why}"),
        Some(failure) => format!("{message}; {}", failure.message),
        None => message,
    }
}

/// An operation has ended, and its file is still in Git.
fn maintain(context: &OperationContext<'_>) -> (Progress, Vec<Act>) {
    let (operation, stage) = (context.operation(), context.progress.stage);
    let mut next = context.progress.clone();
    if context.site.cache_gap(operation).is_some() {
        next.calm_since = None;
        return (next, Vec::new());
    }
    let mut acts = Vec::new();
    match &operation.task {
        Task::Cordon { node } | Task::Drain { node } if node::is_lifted(context, node) => {
            next = enter(context, Stage::Lifted, LIFTED);
            acts.extend(node::concession(context, node));
        }
        Task::ReplacePod { .. } => acts = leftovers(context),
        Task::BreakCircuit { object, .. } | Task::Isolate { object, .. }
            if stage == Stage::Done =>
        {
            next.message = match object::work(context, object) {
                Work::InProgress(again, message) => {
                    acts = again;
                    with_failure(message, acts.iter().find_map(|act| context.failure(act)))
                }
                Work::Done(message) | Work::Failed(message) => message,
                Work::Lifted => next.message,
            };
        }
        _ => {}
    }
    let calm_since = next.calm_since.or(Some(context.site.now));
    next.calm_since = calm_since.filter(|_| over::is_calm(context));
    (next, acts)
}

/// An operation has left Git. The cluster has to confirm the undo: the watch may not show a write of a moment ago yet.
fn undo(context: &OperationContext<'_>) -> (Progress, Vec<Act>) {
    let (site, stage) = (context.site, context.progress.stage);
    let acts: Vec<Act> = undo_act(context).into_iter().collect();
    let may_be_refused = matches!(stage, Stage::Failed | Stage::Expired)
        || site.cache_gap(context.operation()).is_none();
    let is_answered = |act: &Act| match site.runner.result(&context.operation().name, act) {
        Some(Ok(())) => true,
        // Without the permission it could not have written either.
        Some(Err(failure)) => failure.retry == Retry::Stalled && may_be_refused,
        None => false,
    };
    if acts.iter().all(is_answered) && !is_in_effect(context) {
        let message = "it was removed from Git, and no longer has any effect";
        return (enter(context, Stage::Undone, message), Vec::new());
    }
    let failure = acts.iter().find_map(|act| context.failure(act));
    let message = with_failure(
        "it was removed from Git, so regraft is undoing it".to_owned(),
        failure,
    );
    (enter(context, stage, message), acts)
}

/// The undo of an effect that should be gone already.
fn leftovers(context: &OperationContext<'_>) -> Vec<Act> {
    let acts = undo_act(context).filter(|_| is_in_effect(context));
    acts.into_iter().collect()
}

fn undo_act(context: &OperationContext<'_>) -> Option<Act> {
    match &context.operation().task {
        Task::Cordon { node } | Task::Drain { node } => Some(Act::Uncordon(node.clone())),
        Task::Evict { .. } | Task::ReplaceNode { .. } => None,
        Task::ReplacePod { workload, pod } => Some(surge::undo_act(context, workload, pod)),
        Task::BreakCircuit { object, .. }
        | Task::Isolate { object, .. }
        | Task::Run { object, .. } => Some(Act::Delete(object.clone())),
    }
}

/// Whether the watch shows a mark of the operation.
pub(super) fn is_in_effect(context: &OperationContext<'_>) -> bool {
    match &context.operation().task {
        Task::Cordon { node } | Task::Drain { node } => context
            .site
            .live(node)
            .is_some_and(|live| context.has_marked(live)),
        Task::Evict { .. } | Task::ReplaceNode { .. } => false,
        Task::ReplacePod { pod, .. } => surge::released(context, pod).is_some(),
        Task::BreakCircuit { object, .. }
        | Task::Isolate { object, .. }
        | Task::Run { object, .. } => object::is_in_place(context, object),
    }
}
