//! Applications that left Git: their objects are orphaned or deleted, then nothing is left of them.

use super::Syncer;
use super::apply::Work;
use super::compare::{confirmed_token, judge_comparison};
use crate::cache::Connection;
use crate::deployed::SyncResult;
use crate::{Intent, ObservedCluster, Outbox, Target};
use regraft_diff::{ClusterState, Retired, retire};
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::config::DeletionPolicy;
use regraft_model::finding::SyncState;
use regraft_model::{ClusterName, Revision, TargetKey};
use regraft_state::command::Command;

impl Syncer {
    /// Releases the objects of a target that left Git. Returns none if there is no status to report.
    pub(crate) fn retire(&mut self, target: Target<'_>, out: &mut Outbox) -> Option<SyncResult> {
        let retiring = target.state.retiring.get(&target.key.application)?;
        // The newest commit may have brought it back.
        let read = target.read_head(&retiring.application.repository)?;
        let revision = read.revision()?.clone();
        let suspended = target.state.why_suspended(&target.key.application);
        let observed = cluster_to_leave(target);
        let elsewhere = other_name(target, observed).is_some();
        if (observed.is_none() || elsewhere)
            && !target.state.clusters.contains_key(&target.key.cluster)
        {
            // A cluster is registered before anything is applied to it: nothing of ours is there, or it is another
            // target's now.
            report_retired(target, out);
            return None;
        }
        let waits = suspended
            .or_else(|| target.sources.ambiguous_cluster(&target.key.cluster))
            .or_else(|| renamed(target, observed));
        let (Some(observed), None) = (observed, &waits) else {
            let waits = waits.unwrap_or_else(|| not_seen_to_leave(target));
            let message = format!("its objects are released when that is over: {waits}");
            return Some(SyncResult::of(SyncState::Unknown, "Retiring", message));
        };
        let inventory = target.inventory_or_empty();
        if target.state.installation.as_deref() != Some(inventory.installation.as_str()) {
            // Another installation reconciles it there: nothing of it is ours to let go.
            report_retired(target, out);
            return None;
        }
        if target.state.has_operations(target.key) {
            let message = "regraft first undoes its operations; see `regraft get operations`";
            return Some(SyncResult::of(SyncState::Unknown, "Retiring", message));
        }
        let compared = ClusterState {
            live: &observed.live,
            unseen: &|key| observed.is_unseen(key),
            scaled: &observed.scaled,
            known_equal: &self.known_equal,
            ceded: self.rivals.ceded(),
        };
        let deletion = retiring.application.deletion;
        if deletion == DeletionPolicy::Delete
            && target
                .sources
                .is_configuration_broken(&retiring.application.repository)
        {
            // It may only seem to have left: nothing is pruned until the configuration can be read (I5).
            return None;
        }
        let occasion = retiring.since.0.to_string();
        let token = confirmed_token(target, &occasion);
        let retired = Retired {
            target: target.key,
            revision: &revision,
            deletion,
            neighbours: &target.sources.others(target.state, target.key),
        };
        let comparison = retire(&retired, &compared, &inventory, token);
        let mut result = judge_comparison(&comparison, &occasion);
        if comparison.waits_for_neighbours {
            target
                .sources
                .read_neighbours(target.state, target.now, target.key, out);
        }
        let request = match comparison.request {
            Some(request) => Some(request),
            None if !inventory.entries.is_empty() => None,
            None if self.released => {
                report_retired(target, out);
                return None;
            }
            // An inventory that cannot be read is not told, and is not empty: the edge says which of the two it is.
            None => Some(nothing_left(target.key, revision, &inventory)),
        };
        if let Some(request) = request {
            let status = self.apply(target, false, Work::new(request, vec![]), out);
            if comparison.blocked.is_empty() {
                result.sync = status;
            }
        } else if result.sync.state == SyncState::Synced {
            // It is not what Git says before nothing is left.
            result.sync.state = SyncState::OutOfSync;
        }
        Some(result)
    }
}

/// The cluster of a target when it is the one that is registered, if any is, and all that is ours in it is seen.
fn cluster_to_leave(target: Target<'_>) -> Option<&ObservedCluster> {
    let observed = target.observed?;
    let Connection::Up { uid } = &observed.connection else {
        return None;
    };
    let registered = target.state.clusters.get(&target.key.cluster);
    let hidden = || observed.hidden(&target.inventory_kinds().collect());
    (registered.is_none_or(|known| known.uid == *uid) && hidden().is_none()).then_some(observed)
}

/// Why what an application leaves behind cannot be seen.
fn not_seen_to_leave(target: Target<'_>) -> String {
    let connected = target
        .observed
        .filter(|it| matches!(it.connection, Connection::Up { .. }));
    let kinds = || target.inventory_kinds().collect();
    let hidden = connected.and_then(|it| it.hidden(&kinds()));
    hidden.map_or_else(|| gone_for_good(&target.key.cluster), |it| it.message)
}

/// What is to be known or said before an application leaves a cluster that it may still be for under another name.
fn renamed(target: Target<'_>, observed: Option<&ObservedCluster>) -> Option<String> {
    let cluster = &target.key.cluster;
    if let Some(other) = other_name(target, observed) {
        return Some(format!(
            "{cluster} and {other} are the same cluster; `regraft forget-cluster {cluster}` leaves all to {other}"
        ));
    }
    let application = target.application()?;
    let mut clusters = application.clusters.iter();
    let unknown = clusters.find(|other| !target.state.clusters.contains_key(*other))?;
    Some(format!(
        "{unknown} may be the same cluster: that is known when it is connected"
    ))
}

/// The other name under which the application is for the very cluster that it leaves.
fn other_name<'a>(
    target: Target<'a>,
    observed: Option<&ObservedCluster>,
) -> Option<&'a ClusterName> {
    let Connection::Up { uid } = &observed?.connection else {
        return None;
    };
    let application = target.application()?;
    let is_same = |other: &&ClusterName| {
        let known = target.state.clusters.get(*other);
        known.is_some_and(|known| known.uid == *uid)
    };
    application.clusters.iter().find(is_same)
}

/// Nothing of it is left, or ever was.
fn report_retired(target: Target<'_>, out: &mut Outbox) {
    let command = Command::Retired {
        target: target.key.clone(),
    };
    out.propose(target.now, Intent::Retired(target.key.clone()), command);
}

fn gone_for_good(cluster: &ClusterName) -> String {
    format!("{cluster} cannot be seen; if it is gone for good, `regraft forget-cluster {cluster}`")
}

fn nothing_left(target: &TargetKey, revision: Revision, inventory: &Inventory) -> ApplyRequest {
    ApplyRequest {
        target: target.clone(),
        revision,
        inventory: inventory.clone(),
        inventory_before: inventory.clone(),
        ..ApplyRequest::default()
    }
}
