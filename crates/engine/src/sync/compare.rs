//! What one target lacks to be what Git says.

use super::Syncer;
use super::apply::{APPLYING, Work};
use super::release::{being_prepared, record};
use super::rivals::is_drift;
use super::waves::{between_waves, is_at_work};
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
use regraft_model::finding::{CORRECTING_DRIFT, PendingDeletion, SyncState};
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION};
use regraft_model::{InvariantId, Object, ObjectKey, Seconds, Severity, TargetKey, TreeId};
use std::collections::BTreeSet;

/// Characters of a tree's id that a confirmation of deletions carries.
const OCCASION_CHARS: usize = 12;
/// Interval at which a deletion checks whether the pods that read the object are gone.
const CHECK_READERS: Seconds = Seconds(5);

impl Syncer {
    /// What Git does not name any more stays, as long as not all of Git could be read (I5).
    fn note_kept(&mut self, rendered: &Rendered, inventory: &Inventory, out: &mut Outbox) {
        if self.kept_for.as_ref() == Some(&rendered.tree) {
            return;
        }
        let named: BTreeSet<_> = rendered.objects.iter().map(|object| object.key()).collect();
        if inventory.entries.keys().any(|key| !named.contains(key)) {
            self.kept_for = Some(rendered.tree.clone());
            out.prevented(InvariantId::I5);
        }
    }

    /// Keeps which paths differ only in how they are written: they are no drift when another one is.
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
            self.read_anew(rendered);
        }
        let Some((rendered, inventory, mut comparison, unfinished)) = self.compared(target) else {
            return SyncResult::of(
                SyncState::Unknown,
                "NotReadYet",
                "its files are not read yet",
            );
        };
        self.note_equal(&mut comparison);
        if completeness(target, rendered) == Complete::WithProblems {
            self.note_kept(rendered, &inventory, out);
        }
        if (unfinished.is_some() || changes_something(&comparison))
            && let Some(held) = self.held(target, rendered, out)
        {
            self.release.note_held();
            return unrendered(rendered).unwrap_or(held);
        }
        if self.release.forget_stale_inspection() {
            out.queue.add_at(target.key, target.now);
            return being_prepared();
        }
        let (shared, is_known) = shared(target, rendered);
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
        let mut result = judge(rendered, &comparison);
        if let Some(unfinished) = &unfinished {
            between_waves(target, self.release.occasion(), unfinished, &mut result);
        }
        self.unsent = unfinished.map(|it| it.later).unwrap_or_default();
        if rendered.has_errors() && (rendered.release.is_some() || self.release.is_known()) {
            // The file with the mistake may hold an earlier wave.
            return result;
        }
        if waits {
            target
                .sources
                .read_neighbours(target.state, target.now, target.key, out);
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
                self.rivals.forget_ceded();
            }
            return result;
        };
        let rendered = target.rendered();
        let was_synced = rendered.is_some_and(|it| {
            (has_applied(target, &it.tree) && self.release.occasion().is_none())
                || repeats_waves(target, &request, &it.tree)
        });
        let has_errors = rendered.is_some_and(Rendered::has_errors);
        // Only an object that is not what it was is drift; what leaves is handed over or ends in its own time.
        let is_drift = was_synced
            && comparison
                .out_of_sync
                .iter()
                .any(|(_, paths)| is_drift(paths));
        let work = Work::new(request, comparison.out_of_sync);
        if is_drift && self.leaves_drift(target) {
            result.sync = work.left_alone();
            return result;
        }
        let before = out.effects.len();
        let mut status = self.apply(target, is_drift, work, out);
        if is_drift && status.reason == APPLYING {
            status.reason = CORRECTING_DRIFT.to_owned();
        }
        let is_sent = |effect: &Effect| matches!(effect, Effect::Apply(_));
        if out.effects[before..].iter().any(is_sent) {
            // Nothing is left to tell it by afterwards.
            let let_go = comparison.notices.into_iter();
            for notice in let_go.filter(|notice| notice.is_final) {
                let subject = target.key.to_string();
                out.log(Level::Warning, &subject, notice.message);
            }
        }
        if !has_errors {
            result.sync = status;
        }
        result
    }

    /// Whether changes that nobody committed stay until a person asks for a sync.
    fn leaves_drift(&self, target: Target<'_>) -> bool {
        let application = target.application();
        let asked = target.state.syncs.get(&target.key.application);
        application.is_some_and(|it| it.hands_off.drift == Drift::Warn)
            && asked.is_none_or(|asked| asked.fence.0 <= self.tried_for)
    }

    /// What Git says of a target, its inventory, and how the cluster differs from both; none when its files are not
    /// read.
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
            objects: &observed.placed(&rendered.objects),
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
            ceded: self.rivals.ceded(),
        };
        let token = confirmed_token(target, &occasion_of(rendered));
        let mut release = self.release.wanted.clone();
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
                    is_at_work: &|hook| is_at_work(observed, hook),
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

/// Whether a request only writes again what earlier waves of these files have written.
fn repeats_waves(target: Target<'_>, request: &ApplyRequest, tree: &TreeId) -> bool {
    let status = target.reported();
    let mut written = request.stages.iter().flat_map(|stage| &stage.objects);
    status
        .and_then(|it| it.applied.as_ref())
        .is_some_and(|it| it.tree == *tree)
        && written.all(|staged| {
            let live = target
                .observed
                .and_then(|it| it.live.get(&staged.object.key()));
            live.and_then(|it| it.annotation(DIGEST_ANNOTATION))
                == staged.object.annotation(DIGEST_ANNOTATION)
        })
}

/// Objects of this target that another application waits for, and whether all that ask are known. What is live stays
/// with who has it until a person says whose it is; both report it.
fn shared(target: Target<'_>, rendered: &Rendered) -> (Vec<Notice>, bool) {
    let is_rival = |it: &&TargetKey| it.cluster == target.key.cluster && *it != target.key;
    let mut rivals = target.state.contesting.iter().filter(is_rival).peekable();
    let live = target.observed.map(|it| &it.live);
    let (Some(live), true) = (live, rivals.peek().is_some()) else {
        return (Vec::new(), true);
    };
    let (mut notices, mut is_known) = (Vec::new(), true);
    let others = target.sources.others(target.state, target.key);
    let held = rendered.objects.iter().map(Object::key).filter(|key| {
        let label = live.get(key).and_then(|it| it.label(APPLICATION_LABEL));
        label == Some(target.key.application.as_str())
    });
    let held: Vec<ObjectKey> = held.collect();
    for rival in rivals {
        let name = &rival.application;
        for key in &held {
            match others.asks(name.as_str(), key) {
                Claim::By(_) => notices.push(Notice {
                    reason: "SharedObject",
                    message: format!(
                        "the application `{name}` asks for {key} as well; remove it from one of the two"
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

/// Whether what Git says of an application is all of it. A configuration with errors may hide where an object went,
/// just as a manifest with errors may hide the object.
fn completeness(target: Target<'_>, rendered: &Rendered) -> Complete {
    let repository = &rendered.application.repository;
    let broken = rendered.has_errors() || target.sources.is_configuration_broken(repository);
    match broken && !target.state.is_planted(Bug::PruneAfterProblems) {
        true => Complete::WithProblems,
        false => Complete::Yes,
    }
}

/// How a target stands, by what is wrong with its files and by what differs.
fn judge(rendered: &Rendered, comparison: &Comparison) -> SyncResult {
    let mut result = judge_comparison(comparison, &occasion_of(rendered));
    if let Some(unrendered) = unrendered(rendered) {
        result.sync = unrendered.sync;
    } else if comparison.request.is_none() && is_applied(&result, comparison) {
        result.in_sync_with = Some((rendered.revision.clone(), rendered.tree.clone()));
    }
    result
}

/// The mistakes in the files of a target, if there are any.
fn unrendered(rendered: &Rendered) -> Option<SyncResult> {
    let errors = rendered.problems.iter();
    let errors = errors.filter(|problem| problem.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    (!errors.is_empty())
        .then(|| SyncResult::of(SyncState::Blocked, "RenderProblems", errors.join("; ")))
}

/// Whether a commit changes objects of the cluster, now or after a question.
fn changes_something(comparison: &Comparison) -> bool {
    let request = comparison.request.as_ref();
    request.is_some_and(|it| !it.stages.is_empty() || !it.prune.is_empty())
        || !comparison.blocked.is_empty()
        || comparison.waits_for_neighbours
}

/// Whether all that Git says is in the cluster. What left Git and waits for a person may stay for days: what is applied
/// beside it is judged and healed like any other.
fn is_applied(result: &SyncResult, comparison: &Comparison) -> bool {
    let mut blocked = comparison.blocked.iter();
    let only_leaving = !comparison.waits_for_neighbours && blocked.all(|it| it.token.is_some());
    result.sync.state == SyncState::Synced || only_leaving
}

/// What a confirmation of deletions is given for besides their list: the same list at other files is another question.
fn occasion_of(rendered: &Rendered) -> String {
    rendered.tree.0.chars().take(OCCASION_CHARS).collect()
}

/// How a target stands by what differs. What waits for a person is told with the `occasion` that the answer is good
/// for.
pub(super) fn judge_comparison(comparison: &Comparison, occasion: &str) -> SyncResult {
    let Some(blocked) = comparison.blocked.first() else {
        if comparison.waits_for_neighbours {
            let message = "what other applications ask for in the cluster is being read";
            return SyncResult::of(SyncState::OutOfSync, "ReadingOthers", message);
        }
        let notices = comparison.notices.iter();
        let reason = notices.clone().next().map_or("Synced", |it| it.reason);
        let status: Vec<_> = notices.map(|notice| notice.message.as_str()).collect();
        return SyncResult::of(SyncState::Synced, reason, status.join("; "));
    };
    let messages: Vec<_> = comparison
        .blocked
        .iter()
        .map(|it| it.message.as_str())
        .collect();
    let mut result = SyncResult::of(SyncState::Blocked, &blocked.reason, messages.join("; "));
    result.pending_deletion = comparison.blocked.iter().find_map(|it| {
        let token = it.token.as_ref()?;
        Some(PendingDeletion {
            token: format!("{token}-{occasion}"),
            objects: it.objects.clone(),
        })
    });
    result
}

/// The list of deletions that a person confirmed for what Git says now.
pub(crate) fn confirmed_token<'a>(target: Target<'a>, occasion: &str) -> Option<&'a str> {
    let confirmation = target.state.confirmations.get(target.key)?;
    let token = confirmation.token.strip_suffix(occasion)?;
    token.strip_suffix('-')
}
