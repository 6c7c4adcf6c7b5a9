//! Hooks that run to completion: Jobs, Pods and Workflows. A name has one turn in each phase that its hooks name.
//!
//! Expected flow: delete the run of an earlier release, create the new one, wait, note its success in the inventory.
//! Guarantees: a successful run stays in the cluster until the inventory has noted it, so that no crash makes it run twice.
//! A failed run is repeated only after a commit, or after a person deleted it. regraft deletes no run with a running pod.

use super::annotations::{
    deletes_on_failure, deletes_on_success, due_waves, is_due, is_run, remove,
};
use super::{Need, Progress, Step, Wave, Waves};
use crate::prune::is_terminating;
use crate::stamp::mark;
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::order::Occasion;
use regraft_model::release::HOOK_RELEASE_ANNOTATION;
use regraft_model::workload::WorkloadKind;
use regraft_model::{Health, Object};

/// Annotation of a run: the inputs that it was created from.
const INPUTS_ANNOTATION: &str = "regraft.dev/inputs";
/// In a note, it separates the release from the number of a turn, or from the inputs that failed.
const DETAIL: char = '/';

#[derive(Clone, Copy, PartialEq, Eq)]
enum Run {
    /// None of its pods runs: it is starting, or stuck.
    Pending,
    Running,
    Succeeded,
    Failed,
    Terminating,
}

impl<'a> Waves<'a> {
    /// The turns of a name in this release, in their order.
    pub(super) fn turns(&self, hook: &'a Object) -> Vec<(Wave, &'a Object)> {
        let mut turns = Vec::new();
        if let Some(occasion) = self.progress.occasion {
            for hook in self.namesakes(hook).chain([hook]) {
                turns.extend(
                    due_waves(hook, occasion)
                        .into_iter()
                        .map(|wave| (wave, hook)),
                );
            }
        }
        turns.sort_by_key(|(wave, _)| *wave);
        if !self.order().are_followed() {
            turns.iter_mut().for_each(|(wave, _)| *wave = Wave::ONLY);
        }
        turns
    }

    pub(super) fn namesakes(&self, hook: &Object) -> impl Iterator<Item = &'a Object> + use<'a> {
        let key = hook.key();
        let all = self.progress.namesakes.iter();
        all.filter(move |other| other.key() == key)
    }

    /// The next step of a name; none if all of its turns are done.
    pub(super) fn step_of_run(&mut self, hook: &'a Object) -> Option<Step<'a>> {
        let (key, progress, turns) = (hook.key(), self.progress, self.turns(hook));
        let note_of = |turn: usize| match turns.len() - turn {
            1 => progress.release.to_owned(),
            _ => format!("{}{DETAIL}{turn}", progress.release),
        };
        let (live, noted) = (self.own(&key), self.inventory.notes.ran.get(&key));
        // A commit during the install repeats no install hook that has succeeded.
        let is_once = progress.is_retry
            && progress.occasion == Some(Occasion::Install)
            && turns
                .iter()
                .all(|(_, hook)| !is_due(hook, Occasion::Upgrade));
        let has_succeeded = noted.is_some_and(|note| !note.contains(DETAIL))
            || live.is_some_and(|live| turns.len() == 1 && run(live, progress) == Run::Succeeded);
        let last_done = (0..turns.len()).find(|turn| noted == Some(&note_of(*turn)));
        let turn = last_done.map_or(0, |turn| turn + 1);
        let Some(&(wave, due)) = turns.get(turn).filter(|_| !(is_once && has_succeeded)) else {
            let is_noted = noted.is_some_and(|note| note == progress.release);
            if is_noted && live.is_some_and(|live| is_left_over(live, progress)) {
                self.delete(hook);
            }
            self.changes.ran.insert(key, progress.release.to_owned());
            return None;
        };
        let note = note_of(turn);
        let failure = format!("{note}{DETAIL}failed on {}", progress.inputs.0);
        let mut next = self
            .need_of_foreign(&key)
            .unwrap_or_else(|| need(live, due, &note, progress));
        let has_failed = matches!(next, Need::Person(_))
            && live.is_some_and(|live| deletes_on_failure(live) && !live.is_kept());
        if next == Need::Nothing {
            self.changes.ran.insert(key, note);
            let &(wave, later) = turns.get(turn + 1)?;
            let waits = Need::Time("is being applied".to_owned());
            return Some(Step::of_hook(wave, later, waits, note_of(turn + 1)));
        } else if has_failed || noted == Some(&failure) {
            // The note comes first: a Job that is simply gone would run again.
            if noted == Some(&failure)
                && live.is_some_and(|live| run(live, progress) == Run::Failed)
            {
                self.delete(hook);
            }
            self.changes.ran.insert(key, failure);
            let state = "failed, and its delete policy removes it; the next commit to the application runs it again";
            next = Need::Person(state.to_owned());
        } else {
            self.keep_note(&key);
        }
        Some(Step::of_hook(wave, due, next, note))
    }

    /// Keeps a running hook that left Git: it may only have been renamed.
    pub(super) fn step_of_removed(&mut self, live: &'a Object) -> Option<Step<'a>> {
        let (progress, key) = (self.progress, live.key());
        live.annotation(HOOK_RELEASE_ANNOTATION)?;
        if !is_run(live) || run(live, progress) != Run::Running {
            return None;
        }
        self.changes.keys.insert(key.clone());
        self.changes
            .after
            .insert(key, live.api_version().to_owned());
        let need = need(Some(live), live, progress.release, progress);
        Some(Step::of_hook(Wave::FIRST, live, need, String::new()))
    }
}

/// The next step of a turn, whose run carries `note`.
fn need(live: Option<&Object>, due: &Object, note: &str, progress: &Progress<'_>) -> Need {
    let Some(live) = live else {
        return Need::Write;
    };
    let is_current = live.annotation(HOOK_RELEASE_ANNOTATION) == Some(note);
    let is_same = live.annotation(DIGEST_ANNOTATION) == due.annotation(DIGEST_ANNOTATION);
    let is_unchanged = live.annotation(INPUTS_ANNOTATION) == Some(&progress.inputs.0);
    let (kind, namespace, name) = (live.kind().to_lowercase(), live.namespace(), live.name());
    let delete = format!("`kubectl -n {namespace} delete {kind} {name}`");
    match (run(live, progress), is_current) {
        (Run::Terminating, _) => Need::Time("is being deleted".to_owned()),
        (Run::Succeeded, true) => Need::Nothing,
        // A repair has changed a hook that cannot start.
        (Run::Pending, true) if !is_same && !live.is_kept() => Need::Delete,
        (Run::Pending | Run::Running, true) => Need::Time("has not finished".to_owned()),
        (Run::Running, false) => Need::Time(format!(
            "is still running for an earlier commit; to stop it, run {delete}"
        )),
        (Run::Failed, true) if is_unchanged => Need::Person(format!(
            "failed; commit a fix, or run it again with {delete}"
        )),
        _ if live.is_kept() => Need::Person(format!(
            "has to run again, but an annotation forbids regraft to delete it; delete it yourself with {delete}"
        )),
        _ => Need::Delete,
    }
}

/// Whether to delete the run of a hook that the inventory has noted as done.
fn is_left_over(live: &Object, progress: &Progress<'_>) -> bool {
    let is_over = match run(live, progress) {
        Run::Succeeded => deletes_on_success(live),
        // Git has reverted its release.
        Run::Pending | Run::Failed => true,
        Run::Running | Run::Terminating => false,
    };
    is_over && live.annotation(HOOK_RELEASE_ANNOTATION).is_some() && !live.is_kept()
}

/// The object to create. A run must not delete itself: nobody would know how it ended.
pub(super) fn started(hook: &Object, note: &str, progress: &Progress<'_>) -> Object {
    let mut created = hook.clone();
    mark(&mut created, "annotations", HOOK_RELEASE_ANNOTATION, note);
    if is_run(hook) {
        remove(&mut created.0, "/spec", "ttlSecondsAfterFinished");
        remove(&mut created.0, "/spec", "ttlStrategy");
        let inputs = &progress.inputs.0;
        mark(&mut created, "annotations", INPUTS_ANNOTATION, inputs);
    }
    created
}

fn run(live: &Object, progress: &Progress<'_>) -> Run {
    if is_terminating(live) {
        return Run::Terminating;
    }
    let is_job = WorkloadKind::named(live.kind()).runs_once();
    match (live.text("/status/phase"), (progress.judge)(live)) {
        (_, Health::Healthy) if is_job => Run::Succeeded,
        ("Succeeded", _) => Run::Succeeded,
        (_, Health::Degraded) if is_job => Run::Failed,
        ("Failed" | "Error", _) => Run::Failed,
        _ if (progress.is_at_work)(live) => Run::Running,
        _ if is_job && live.number("/status/ready") > Some(0) => Run::Running,
        ("Running", health) if health != Health::Degraded => Run::Running,
        _ => Run::Pending,
    }
}
