//! The hooks and Jobs that ran for a release. A rollback restores manifests: it cannot undo a migration, and says so.

use crate::case::Case;
use crate::guards::{clusters, status};
use crate::history::{InputHistory, find_object, objects_of};
use crate::message::{in_words, notes, quote, wrap};
use crate::revert::{Changes, Revert};
use regraft_diff::waves::{is_hook_annotation, is_passing};
use regraft_model::text::counted;
use regraft_model::workload::{JOB, WorkloadKind};
use regraft_model::{Application, Object, ObjectKey, Plan};
use regraft_render::{Rendered, manifests};
use std::collections::{BTreeMap, BTreeSet};

const HEADING: &str = "\nNot undone:\n\n";
const INDENT: &str = "    ";
/// Most hooks named, and most clusters named for each.
const MAX_NAMED: usize = 3;
/// The events of an upgrade whose hooks have finished before regraft applies any workload.
const EARLY_EVENTS: [&str; 2] = ["PreSync", "pre-upgrade"];
/// Its other events. An unfinished release may not have reached their hooks.
const LATE_EVENTS: [&str; 3] = ["Sync", "PostSync", "post-upgrade"];

/// The events of a first sync.
const INSTALL_EVENTS: [&str; 3] = ["crd-install", "pre-install", "post-install"];

/// Whether a hook ran, according to a cluster's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HookRun {
    Ran,
    Failed,
    MayHaveRun,
}

/// A hook or Job that a release started.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Task {
    /// Hooks whose names the history does not show.
    UpgradeHooks,
    Hook(ObjectKey),
    /// A Job that is no hook.
    Job(ObjectKey),
}

/// The clusters of each task.
pub(crate) type HookRuns = BTreeMap<(HookRun, Task), BTreeSet<String>>;

/// The sentences of a rollback's message on the hooks that it does not undo; none if no hook ran.
#[must_use]
pub fn hooks_not_undone(plan: &Plan) -> Option<String> {
    notes::section(plan, HEADING)
}

/// Leaves out the hooks: a repair neither applies them nor takes their work back.
pub(crate) fn without_hooks(application: &Application, mut changes: Changes) -> Changes {
    if application.hands_off.waves_and_hooks.are_followed() {
        changes.retain(|_, (before, after)| !before.iter().chain(&*after).all(is_run_once));
    }
    changes
}

/// The hooks of the suspects' releases, in the clusters that have applied one.
pub(crate) fn runs(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    failing: &BTreeSet<ObjectKey>,
) -> HookRuns {
    let application = case.application;
    let first = states.suspects().first().copied();
    let first = first.unwrap_or(states.after.len());
    let mut runs = HookRuns::new();
    for state in &states.after[first..] {
        let statuses: Vec<_> = clusters(case)
            .filter_map(|cluster| status(case, cluster))
            .filter(|status| {
                status
                    .applied
                    .as_ref()
                    .is_some_and(|applied| applied.tree == state.files.id)
            })
            .collect();
        if statuses.is_empty() {
            continue;
        }
        let rendered = manifests(application, state.files);
        let objects = objects_of(&rendered);
        let hooks: Vec<&Object> = objects.filter(|object| is_run_once(object)).collect();
        if state.files.reads.release && !hooks.iter().any(|hook| runs_at_upgrade(hook)) {
            // The history holds installs. A hook that only an upgrade has shows in the status, and has no name here.
            let ordered = statuses.iter();
            for status in
                ordered.filter(|status| status.unfinished.is_some() || !status.releases.is_empty())
            {
                let unnamed = runs.entry((HookRun::MayHaveRun, Task::UpgradeHooks));
                unnamed.or_default().insert(status.key.cluster.to_string());
            }
        }
        let has_failed_hook = hooks.iter().any(|hook| failing.contains(&hook.key()));
        for (hook, status) in hooks
            .iter()
            .flat_map(|hook| statuses.iter().map(move |status| (hook, status)))
        {
            let is_early = has_event(hook, &EARLY_EVENTS);
            let is_failing = case.incident.targets.contains_key(&status.key.cluster);
            let run = match status.unfinished {
                _ if !is_early && !has_event(hook, &LATE_EVENTS) => continue,
                _ if is_failing && failing.contains(&hook.key()) => HookRun::Failed,
                None => HookRun::Ran,
                Some(_) if is_early && is_failing && !has_failed_hook => HookRun::Ran,
                // Hooks after the sync wait for the workload that fails.
                Some(_) if !is_early && is_failing && !has_event(hook, &["Sync"]) => continue,
                Some(_) => HookRun::MayHaveRun,
            };
            let clusters = runs.entry((run, Task::Hook(hook.key()))).or_default();
            clusters.insert(status.key.cluster.to_string());
        }
    }
    runs
}

/// The plain Jobs that a revert removes or changes, in the clusters that have applied the failing release.
pub(crate) fn job_runs(
    case: &Case<'_>,
    changes: &Changes,
    failing: &BTreeSet<ObjectKey>,
) -> HookRuns {
    let mut runs = HookRuns::new();
    let jobs = changes
        .iter()
        .filter(|(key, (tip, _))| key.workload_kind().runs_once() && tip.is_some());
    for (job, _) in jobs {
        for status in clusters(case).filter_map(|cluster| status(case, cluster)) {
            let is_failing = case.incident.targets.contains_key(&status.key.cluster);
            let applied = status.applied.as_ref().map(|applied| &applied.tree);
            let run = match applied {
                _ if is_failing && failing.contains(job) => HookRun::Failed,
                Some(tree) if *tree == case.history.tip.id && status.unfinished.is_none() => {
                    HookRun::Ran
                }
                Some(tree) if *tree != case.history.base.id => HookRun::MayHaveRun,
                _ => continue,
            };
            let clusters = runs.entry((run, Task::Job(job.clone()))).or_default();
            clusters.insert(status.key.cluster.to_string());
        }
    }
    runs
}

/// Adds the paragraph to a commit message.
pub(crate) fn write(text: &mut String, revert: &Revert<'_>) {
    if revert.hook_runs.is_empty() {
        return;
    }
    text.push_str(HEADING);
    for ((run, task), clusters) in revert.hook_runs.iter().take(MAX_NAMED) {
        let verb = match run {
            HookRun::Ran => "ran",
            HookRun::Failed => "failed",
            HookRun::MayHaveRun => "may have run",
        };
        let clusters = match clusters.len() {
            0..=MAX_NAMED => in_words(&Vec::from_iter(clusters)),
            count => counted(count, "cluster"),
        };
        let sentence = match task {
            Task::UpgradeHooks => format!("Hooks of the upgrade {verb} in {clusters}."),
            Task::Hook(hook) => format!("Hook {} {} {verb} in {clusters}.", hook.kind, hook.name),
            Task::Job(job) => format!("Job {} {verb} in {clusters}.", job.name),
        };
        wrap(text, INDENT, &quote(&sentence));
    }
    let mut tasks = revert.hook_runs.keys();
    let has_job = tasks.any(|(_, task)| matches!(task, Task::Job(_)));
    let noun = if has_job { JOB.kind } else { "hook" };
    let more = revert.hook_runs.len().saturating_sub(MAX_NAMED);
    if more > 0 {
        wrap(
            text,
            INDENT,
            &format!("{} may have run.", counted(more, &format!("more {noun}"))),
        );
    }
    wrap(
        text,
        INDENT,
        &format!("A rollback does not undo a {noun}: any migration that ran stays in place."),
    );
}

/// Whether the failing release may have reached a hook in any cluster.
pub(crate) fn has_started(runs: &HookRuns, hook: &ObjectKey) -> bool {
    let task = Task::Hook(hook.clone());
    runs.keys().any(|(_, found)| *found == task)
}

/// Whether the failure of an object keeps the workloads of its release from being applied. The history lacks the hooks that a
/// chart renders only at an upgrade, and those count as early ones.
pub(crate) fn stops_release(tip: &Rendered, failing: &ObjectKey) -> bool {
    match find_object(tip, failing) {
        Some(hook) => is_run_once(hook) && has_event(hook, &EARLY_EVENTS),
        None => WorkloadKind::named(&failing.kind).runs_once(),
    }
}

/// Whether an upgrade runs a hook.
pub(crate) fn runs_at_upgrade(hook: &Object) -> bool {
    has_event(hook, &EARLY_EVENTS) || has_event(hook, &LATE_EVENTS)
}

/// Whether an object is a hook of no sync, such as the test of a chart. It orders no release.
pub(crate) fn never_runs(object: &Object) -> bool {
    let events: [&[&str]; 3] = [&EARLY_EVENTS, &LATE_EVENTS, &INSTALL_EVENTS];
    is_passing(object) && !events.iter().any(|events| has_event(object, events))
}

/// Whether an object is a hook that runs, and is not kept in sync.
pub(crate) fn is_run_once(object: &Object) -> bool {
    let kind = object.kind();
    (WorkloadKind::named(kind).runs_once() || matches!(kind, "Pod" | "Workflow"))
        && is_passing(object)
}

fn has_event(hook: &Object, wanted: &[&str]) -> bool {
    let annotations = hook.0["metadata"]["annotations"]
        .as_object()
        .into_iter()
        .flatten();
    annotations
        .filter(|(key, _)| is_hook_annotation(key))
        .filter_map(|(_, events)| events.as_str())
        .flat_map(|events| events.split(','))
        .any(|event| {
            wanted
                .iter()
                .any(|word| word.eq_ignore_ascii_case(event.trim()))
        })
}
