//! Compares one target with Git, and decides what to write.

use super::Syncer;
use super::apply::Work;
use super::conflicts::is_drift;
use super::counts::{has_new_count, with_counts};
use super::release::{record, release_not_ready};
use super::waves::{between_waves, has_running_container};
use crate::deployed::SyncResult;
use crate::preconditions::check_preconditions;
use crate::{Bug, Effect, Level, Outbox, Rendered, Target};
use regraft_diff::health::Profile;
use regraft_diff::waves::{Progress, Unfinished, compare_in_waves};
use regraft_diff::{
    Claim, ClusterState, Comparison, Complete, Desired, Neighbours as _, Notice, STILL_IN_USE,
    compare,
};
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::config::Drift;
use regraft_model::finding::{PendingDeletion, SyncState};
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION};
use regraft_model::text::{SubjectError, without_repeats};
use regraft_model::{
    InvariantId, Object, ObjectKey, Seconds, Severity, SyncReason, TargetKey, TreeId,
};
use std::collections::BTreeSet;

/// Characters of a tree's id that a confirmation of deletions carries.
const OCCASION_CHARS: usize = 12;
/// Interval at which a deletion checks whether the pods that read the object are gone.
const CHECK_READERS: Seconds = Seconds(5);

impl Syncer {
    /// Counts, once for each tree, that errors in the files prevented pruning (I5).
    fn note_skipped_prune(&mut self, rendered: &Rendered, inventory: &Inventory, out: &mut Outbox) {
        if self.prune_skipped_for.as_ref() == Some(&rendered.tree) {
            return;
        }
        let named: BTreeSet<_> = rendered.objects.iter().map(|object| object.key()).collect();
        if inventory.entries.keys().any(|key| !named.contains(key)) {
            self.prune_skipped_for = Some(rendered.tree.clone());
            out.prevented(InvariantId::I5);
        }
    }

    /// Remembers the paths that differ only in notation, so that they do not count as drift when another path does.
    fn note_equal(&mut self, comparison: &mut Comparison) {
        for (key, paths) in comparison.written_otherwise.drain(..) {
            if let Some(known) = self.known_equal.get_mut(&key) {
                known.written_otherwise = paths;
            }
        }
    }

    pub(crate) fn sync(&mut self, target: Target<'_>, out: &mut Outbox) -> SyncResult {
        if let Some(status) = check_preconditions(target, out) {
            return status.into();
        }
        if let Some(result) = self.release.prepare_release(target, out) {
            return result;
        }
        if let Some(rendered) = target.rendered() {
            self.note_inputs(rendered);
        }
        let Some((rendered, inventory, mut comparison, unfinished)) = self.compared(target) else {
            return SyncResult::of(
                SyncState::Unknown,
                SyncReason::NotReadYet,
                "regraft has not read its files yet",
            );
        };
        self.note_equal(&mut comparison);
        if completeness(target, rendered) == Complete::WithProblems {
            self.note_skipped_prune(rendered, &inventory, out);
        }
        if (unfinished.is_some() || changes_something(&comparison))
            && let Some(held) = self.held(target, rendered, out)
        {
            self.release.note_held();
            self.held_counts.write(target, out);
            return render_errors(rendered).unwrap_or(held);
        }
        if self.release.forget_stale_inspection() {
            out.queue.add_at(target.key, target.now);
            return release_not_ready();
        }
        let (shared, is_known) = shared_objects(target, rendered);
        comparison.notices.extend(shared);
        comparison.notices.extend(rendered.unset_variables());
        if let Some(request) = &mut comparison.request {
            request
                .seeded_chart
                .clone_from(&rendered.files.seeded_chart);
        }
        let mut notices = comparison.notices.iter();
        if notices.any(|notice| notice.reason == STILL_IN_USE) {
            // No event wakes the target for the pods of a deleted workload, or of another application.
            out.queue.add_at(target.key, target.now.plus(CHECK_READERS));
        }
        let waits = comparison.waits_for_neighbours || !is_known;
        let mut result = sync_result(rendered, &comparison);
        if let Some(unfinished) = &unfinished {
            between_waves(target, self.release.occasion(), unfinished, &mut result);
        }
        self.unsent = unfinished
            .map(|unfinished| unfinished.later)
            .unwrap_or_default();
        if rendered.has_errors() && (rendered.release.is_some() || self.release.is_known()) {
            // The file with the error may hold an earlier wave.
            return result;
        }
        if waits {
            target
                .sources
                .read_neighbours(target.state, target.key, out);
        }
        self.write(target, comparison, result, out)
    }

    /// Sends the request of a comparison, if it has one.
    fn write(
        &mut self,
        target: Target<'_>,
        comparison: Comparison,
        mut result: SyncResult,
        out: &mut Outbox,
    ) -> SyncResult {
        let Some(request) = comparison.request else {
            if result.in_sync_with.is_some() {
                self.failed.clear();
                self.conflicts.forget_ceded();
            }
            return result;
        };
        let rendered = target.rendered();
        let was_synced = rendered.is_some_and(|rendered| {
            (has_applied(target, &rendered.tree) && self.release.occasion().is_none())
                || repeats_waves(target, &request, &rendered.tree)
        });
        let has_errors = rendered.is_some_and(Rendered::has_errors);
        // Only a changed object is drift. A removed one is handed over or pruned.
        let is_drift = was_synced
            && comparison
                .out_of_sync
                .iter()
                .any(|(_, paths)| is_drift(paths))
            && !comparison
                .out_of_sync
                .iter()
                .any(|(key, paths)| has_new_count(key, paths));
        let is_template = |path: &String| path.trim_start_matches('.').starts_with("spec.template");
        let mut drifted = comparison.out_of_sync.iter();
        let undoes_rollout = drifted.any(|(_, paths)| paths.iter().any(is_template));
        let work = Work::new(request, comparison.out_of_sync);
        if is_drift && self.leaves_drift(target) {
            result.sync = work.drift_warning();
            return result;
        }
        let before = out.effects.len();
        let mut status = self.apply(target, is_drift, work, out);
        if is_drift && status.is(SyncReason::Applying) {
            status.reason = SyncReason::CorrectingDrift.to_string();
            if undoes_rollout {
                status.message = format!(
                    "{}; regraft would overwrite `kubectl rollout undo`, so roll back with `regraft rollback {}`",
                    status.message, target.key.application
                );
            }
        }
        let is_sent = |effect: &Effect| matches!(effect, Effect::Apply(_));
        if out.effects[before..].iter().any(is_sent) {
            // No later comparison repeats these notices.
            let notices = comparison.notices.into_iter();
            for notice in notices.filter(|notice| notice.is_final) {
                let subject = target.key.to_string();
                out.log(Level::Warning, &subject, notice.message);
            }
        }
        if !has_errors {
            result.sync = status;
        }
        result
    }

    /// Whether drift stays until a person requests a sync.
    fn leaves_drift(&self, target: Target<'_>) -> bool {
        let application = target.application();
        let request = target.state.syncs.get(&target.key.application);
        application.is_some_and(|application| application.hands_off.drift == Drift::Warn)
            && request.is_none_or(|request| request.fence.0 <= self.last_sync_request)
    }

    /// A target's desired objects, its inventory, and their comparison with the cluster; none until its files are read.
    fn compared<'a>(
        &self,
        target: Target<'a>,
    ) -> Option<(&'a Rendered, Inventory, Comparison, Option<Unfinished>)> {
        let application = target.application()?;
        let rendered = target.rendered()?;
        let observed = target.observed?;
        let inventory = target.inventory_or_empty();
        let desired = Desired {
            target: target.key,
            revision: &rendered.revision,
            application,
            installation: &rendered.installation,
            objects: &with_counts(
                observed.placed(&rendered.objects),
                (application, &target.key.cluster),
                Some(&rendered.installation),
            ),
            complete: completeness(target, rendered),
            sources: &rendered.sources,
            doubts: &rendered.doubts,
            neighbours: &target.sources.others(target.state, target.key),
        };
        let cluster = ClusterState {
            live: observed,
            unseen: &|key| observed.is_unseen(key),
            scaled: &observed.scaled,
            known_equal: &self.known_equal,
            ceded: self.conflicts.ceded(),
        };
        let token = confirmed_token(target, &occasion_of(rendered));
        let mut release = self.release.desired.clone();
        let ordered = release.as_ref().filter(|_| rendered.release.is_some());
        let (mut comparison, unfinished) = match ordered {
            None => (compare(&desired, &cluster, &inventory, token), None),
            Some(release) => {
                let rules = target.sources.rules(&application.repository);
                let progress = Progress {
                    release: &release.id,
                    namesakes: &observed.placed(&rendered.namesakes),
                    is_retry: release.number > 1,
                    inputs: &rendered.tree,
                    occasion: release.due(),
                    is_at_work: &|hook| has_running_container(observed, hook),
                    judge: &|live| rules.judge(live, Profile::Regraft, target.now).health,
                };
                compare_in_waves(&desired, &cluster, &inventory, token, &progress)
            }
        };
        let is_ours = inventory.installation == rendered.installation;
        // An object that another application holds does not keep an install open for ever.
        if let Some(release) = release.as_mut().filter(|_| is_ours) {
            release.is_finished |=
                unfinished.is_none() && !rendered.has_errors() && !comparison.waits_for_neighbours;
        }
        record(&mut comparison, release, target.key, rendered, &inventory);
        Some((rendered, inventory, comparison, unfinished))
    }
}

/// Whether a request only repeats writes of earlier waves of these files.
fn repeats_waves(target: Target<'_>, request: &ApplyRequest, tree: &TreeId) -> bool {
    let status = target.reported();
    let mut written = request.stages.iter().flat_map(|stage| &stage.objects);
    status
        .and_then(|status| status.applied.as_ref())
        .is_some_and(|applied| applied.tree == *tree)
        && written.all(|staged| {
            let live = target
                .observed
                .and_then(|observed| observed.live.get(&staged.object.key()));
            live.and_then(|object| object.annotation(DIGEST_ANNOTATION))
                == staged.object.annotation(DIGEST_ANNOTATION)
        })
}

/// Notices for this target's objects that another application also declares, and whether all those applications are read. A
/// live object stays with its owner until a person decides; both applications report it.
fn shared_objects(target: Target<'_>, rendered: &Rendered) -> (Vec<Notice>, bool) {
    let is_contender = |key: &&TargetKey| key.cluster == target.key.cluster && *key != target.key;
    let mut contenders = target
        .state
        .contesting
        .iter()
        .filter(is_contender)
        .peekable();
    let live = target.observed.map(|observed| &observed.live);
    let (Some(live), true) = (live, contenders.peek().is_some()) else {
        return (Vec::new(), true);
    };
    let (mut notices, mut is_known) = (Vec::new(), true);
    let others = target.sources.others(target.state, target.key);
    let held = rendered.objects.iter().map(Object::key).filter(|key| {
        let label = live
            .get(key)
            .and_then(|object| object.label(APPLICATION_LABEL));
        label == Some(target.key.application.as_str())
    });
    let held: Vec<ObjectKey> = held.collect();
    for contender in contenders {
        let name = &contender.application;
        for key in &held {
            match others.asks(name.as_str(), key) {
                Claim::By(_) => notices.push(Notice {
                    reason: "SharedObject",
                    message: format!(
                        "the application `{name}` also defines {key}; remove it from one of the two"
                    ),
                    is_final: false,
                }),
                Claim::NotRead => is_known = false,
                Claim::Nobody | Claim::Maybe { .. } => {}
            }
        }
    }
    (notices, is_known)
}

/// Whether a tree was in sync when the target was last reported.
pub(super) fn has_applied(target: Target<'_>, tree: &TreeId) -> bool {
    let status = target.reported();
    let status = status.filter(|status| status.unfinished.is_none());
    let applied = status.and_then(|status| status.applied.as_ref());
    applied.is_some_and(|applied| applied.tree == *tree)
}

/// Whether the desired objects are complete. Errors in the configuration may hide that an object moved, and errors in a
/// manifest may hide the object.
fn completeness(target: Target<'_>, rendered: &Rendered) -> Complete {
    let repository = &rendered.application.repository;
    let broken = rendered.has_errors() || target.sources.is_configuration_broken(repository);
    if broken && !target.state.is_planted(Bug::PruneAfterProblems) {
        Complete::WithProblems
    } else {
        Complete::Yes
    }
}

/// The sync result, from the errors in the files and from the comparison.
fn sync_result(rendered: &Rendered, comparison: &Comparison) -> SyncResult {
    let mut result = judge_comparison(comparison, &occasion_of(rendered));
    if let Some(errors) = render_errors(rendered) {
        result.sync = errors.sync;
    } else if comparison.request.is_none() && is_applied(&result, comparison) {
        result.in_sync_with = Some((rendered.revision.clone(), rendered.tree.clone()));
    }
    result
}

/// The errors in the files of a target, if there are any.
fn render_errors(rendered: &Rendered) -> Option<SyncResult> {
    let errors = rendered.problems.iter();
    let errors = errors.filter(|problem| problem.severity == Severity::Error);
    let errors =
        without_repeats(errors.map(|problem| SubjectError::new(&problem.location, problem)));
    (!errors.is_empty())
        .then(|| SyncResult::of(SyncState::Blocked, "RenderProblems", errors.join("; ")))
}

/// Whether a commit changes objects of the cluster, now or after a confirmation.
fn changes_something(comparison: &Comparison) -> bool {
    let request = comparison.request.as_ref();
    request.is_some_and(|request| !request.stages.is_empty() || !request.prune.is_empty())
        || !comparison.blocked.is_empty()
        || comparison.waits_for_neighbours
}

/// Whether all desired objects are applied. A deletion may wait days for its confirmation; assessing and healing go on
/// meanwhile.
fn is_applied(result: &SyncResult, comparison: &Comparison) -> bool {
    let mut blocked = comparison.blocked.iter();
    let only_leaving =
        !comparison.waits_for_neighbours && blocked.all(|blocked| blocked.token.is_some());
    result.sync.state == SyncState::Synced || only_leaving
}

/// Ties a confirmation of deletions to the files: the same list with other files needs a new confirmation.
fn occasion_of(rendered: &Rendered) -> String {
    rendered.tree.0.chars().take(OCCASION_CHARS).collect()
}

/// The sync result of a comparison. The token of a pending deletion includes `occasion`.
pub(super) fn judge_comparison(comparison: &Comparison, occasion: &str) -> SyncResult {
    let Some(blocked) = comparison.blocked.first() else {
        if comparison.waits_for_neighbours {
            let message =
                "regraft is still reading which objects the cluster's other applications define";
            return SyncResult::of(SyncState::OutOfSync, "ReadingOthers", message);
        }
        let notices = comparison.notices.iter();
        let reason = notices
            .clone()
            .next()
            .map_or("Synced", |notice| notice.reason);
        let status: Vec<_> = notices.map(|notice| notice.message.as_str()).collect();
        return SyncResult::of(SyncState::Synced, reason, status.join("; "));
    };
    let messages = without_repeats(comparison.blocked.iter().map(|blocked| {
        let object = blocked.objects.first().map(ToString::to_string);
        SubjectError::new(object.unwrap_or_default(), &blocked.message)
    }));
    let mut result = SyncResult::of(SyncState::Blocked, &blocked.reason, messages.join("; "));
    let all = comparison.blocked.iter();
    result.held_by = all
        .filter_map(|blocked| blocked.installation.clone())
        .collect();
    result.pending_deletion = comparison.blocked.iter().find_map(|blocked| {
        let token = blocked.token.as_ref()?;
        Some(PendingDeletion {
            token: format!("{token}-{occasion}"),
            objects: blocked.objects.clone(),
        })
    });
    result
}

/// The token of the deletions that a person confirmed for this `occasion`.
pub(crate) fn confirmed_token<'a>(target: Target<'a>, occasion: &str) -> Option<&'a str> {
    let confirmation = target.state.confirmations.get(target.key)?;
    let token = confirmation.token.strip_suffix(occasion)?;
    token.strip_suffix('-')
}
