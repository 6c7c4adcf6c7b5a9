//! One run of a hook.
//!
//! Expected flow: delete the run of an earlier release, create the new one, wait, note its success in the inventory.
//! Guarantees: a successful run stays in the cluster until the inventory has noted it, so that no crash makes it run twice. A
//! failed run is repeated only after a commit, or after a person deleted it. regraft deletes no run whose pod is at work.

use super::marks::{leaves_after_success, remove};
use super::{Need, Progress};
use crate::stamp::mark;
use regraft_model::{Health, Object};

/// Annotations of a run: its release, and the inputs that it was created from.
const RELEASE_ANNOTATION: &str = "regraft.dev/release";
const INPUTS_ANNOTATION: &str = "regraft.dev/inputs";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Run {
    /// No pod of it is at work: it starts, or is stuck.
    Pending,
    Working,
    Succeeded,
    Failed,
    Terminating,
}

/// The next step of a hook that has to run for this release.
pub(super) fn need(live: Option<&Object>, progress: &Progress<'_>) -> Need {
    let Some(live) = live else {
        return Need::Write;
    };
    let is_current = live.annotation(RELEASE_ANNOTATION) == Some(progress.release);
    let is_unchanged = live.annotation(INPUTS_ANNOTATION) == Some(&progress.inputs.0);
    let (kind, namespace, name) = (live.kind().to_lowercase(), live.namespace(), live.name());
    let delete = format!("`kubectl -n {namespace} delete {kind} {name}`");
    match (run(live, progress), is_current) {
        (Run::Terminating, _) => Need::Time("is being deleted".to_owned()),
        (Run::Succeeded, true) => Need::Nothing,
        (Run::Pending | Run::Working, true) => Need::Time("has not finished".to_owned()),
        (Run::Working, false) => Need::Time(format!(
            "still runs for an earlier commit; {delete} ends it"
        )),
        (Run::Failed, true) if is_unchanged => Need::Person(format!(
            "failed; commit a fix, or run it again with {delete}"
        )),
        _ if live.is_kept() => Need::Person(format!(
            "has to run again, and an annotation forbids deleting it; run {delete}"
        )),
        _ => Need::Delete,
    }
}

/// Whether to delete the run of a hook that the inventory has noted as done.
pub(super) fn is_left_over(live: &Object, progress: &Progress<'_>) -> bool {
    let is_over = match run(live, progress) {
        Run::Succeeded => leaves_after_success(live),
        // Git has taken its release back.
        Run::Pending | Run::Failed => true,
        Run::Working | Run::Terminating => false,
    };
    is_over && live.annotation(RELEASE_ANNOTATION).is_some() && !live.is_kept()
}

/// Whether an object is a run that regraft started, and is at work.
pub(super) fn is_working(live: &Object, progress: &Progress<'_>) -> bool {
    live.annotation(RELEASE_ANNOTATION).is_some() && run(live, progress) == Run::Working
}

/// The object to create. It must not delete itself: nobody would know how it ended.
pub(super) fn started(hook: &Object, progress: &Progress<'_>) -> Object {
    let mut run = hook.clone();
    remove(&mut run.0, "/spec", "ttlSecondsAfterFinished");
    remove(&mut run.0, "/spec", "ttlStrategy");
    mark(
        &mut run,
        "annotations",
        RELEASE_ANNOTATION,
        progress.release,
    );
    mark(
        &mut run,
        "annotations",
        INPUTS_ANNOTATION,
        &progress.inputs.0,
    );
    run
}

fn run(live: &Object, progress: &Progress<'_>) -> Run {
    if !live.text("/metadata/deletionTimestamp").is_empty() {
        return Run::Terminating;
    }
    match (
        live.kind(),
        live.text("/status/phase"),
        (progress.judge)(live),
    ) {
        ("Job", _, Health::Healthy) | (_, "Succeeded", _) => Run::Succeeded,
        ("Job", _, Health::Degraded) | (_, "Failed" | "Error", _) => Run::Failed,
        _ if (progress.is_at_work)(live) => Run::Working,
        ("Job", ..) if live.number("/status/ready") > Some(0) => Run::Working,
        (_, "Running", health) if health != Health::Degraded => Run::Working,
        _ => Run::Pending,
    }
}
