//! The preconditions of a sync: the target is configured and not suspended, and Git and the cluster are fully read.

use crate::cache::Connection;
use crate::deployed::sync_status;
use crate::fleet::TrackedBranch;
use crate::{Intent, ObservedCluster, Outbox, Target};
use regraft_model::SyncReason::{ClusterChanged, NotReadYet, RevisionNotRead};
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::git::ReadError;
use regraft_model::{Application, ClusterName, Revision};
use regraft_state::command::Command;
use regraft_state::record::ClusterIdentity;

/// The status of a target that must not be synced now.
pub(crate) fn check_preconditions(target: Target<'_>, out: &mut Outbox) -> Option<SyncStatus> {
    let application = target.application()?;
    let misconfigured = misconfigured(target, application);
    if let Some(status) = misconfigured.or_else(|| suspended(target, application)) {
        return Some(status);
    }
    let unidentified = check_cluster_identity(target, out);
    let application = target.application()?;
    match unidentified {
        Some(status) => Some(with_missing_folder(target, status, application)),
        None => incomplete_view(target, application),
    }
}

/// The cluster of a target, if its operations may go on. They need none of the application's files.
pub(crate) fn operable(target: Target<'_>) -> Option<&ObservedCluster> {
    let is_paused = match target.application() {
        Some(application) => suspended(target, application).is_some(),
        None => target
            .state
            .why_suspended(&target.key.application)
            .is_some(),
    };
    let is_ambiguous = target.sources.configured_in(&target.key.application).len() > 1
        || target
            .sources
            .ambiguous_cluster(&target.key.cluster)
            .is_some();
    let observed = target.observed?;
    let known = target.state.clusters.get(&target.key.cluster)?;
    let is_known = matches!(&observed.connection, Connection::Up { uid } if *uid == known.uid)
        && same_cluster(target, known).is_none();
    let inventory = observed
        .inventories
        .as_ref()?
        .get(target.key.application.as_str());
    let installation = target.state.installation.as_ref();
    let is_ours = inventory.is_none_or(|inventory| Some(&inventory.installation) == installation);
    (!is_paused && !is_ambiguous && is_known && is_ours).then_some(observed)
}

/// Reports a missing folder even while the cluster is unreachable, so that people can fix it at once.
fn with_missing_folder(
    target: Target<'_>,
    mut status: SyncStatus,
    application: &Application,
) -> SyncStatus {
    if let Some(tracked) = target.read_head(&application.repository)
        && tracked.tree(application).is_none()
    {
        let missing = path_missing(target, tracked, application);
        status.message = format!("{}; {missing}", status.message);
    }
    status
}

/// The message about an application without a folder at the head. The folder may have been moved or removed.
fn path_missing(target: Target<'_>, tracked: &TrackedBranch, application: &Application) -> String {
    let path = &application.path;
    let revision = tracked.revision();
    let missing = || {
        let revision = revision.map_or("the head", Revision::short);
        format!("there is no folder `{path}` at {revision}")
    };
    // The path may be something other than a folder.
    let what = match target.sources.unreadable_files.get(&application.name) {
        Some((at, ReadError::NoFolder(what))) if Some(at) == revision => what.clone(),
        _ => missing(),
    };
    let mut folders = tracked
        .snapshot
        .iter()
        .flat_map(|snapshot| snapshot.trees.keys());
    let like = folders.find(|folder| folder.eq_ignore_ascii_case(path));
    let hint = like.map_or_else(String::new, |like| format!(" (there is `{like}`)"));
    format!(
        "{what}{hint}; regraft leaves the deployed objects in place: correct `spec.path` in {}, or remove the Application there",
        application.location
    )
}

/// The status of a target whose configuration is ambiguous, or no longer names it.
fn misconfigured(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
    let repositories = target.sources.configured_in(&target.key.application);
    if repositories.len() > 1 {
        let named: Vec<_> = repositories.iter().map(|name| name.as_str()).collect();
        let message = format!(
            "{} is configured in the repositories {}: give one of them another name",
            target.key.application,
            named.join(" and ")
        );
        return Some(sync_status(
            SyncState::Blocked,
            "AmbiguousApplication",
            message,
        ));
    }
    if !application.clusters.contains(&target.key.cluster) {
        let message = format!(
            "{} no longer lists the cluster {}",
            target.key.application, target.key.cluster
        );
        return Some(sync_status(SyncState::Unknown, "Leaving", message));
    }
    target
        .sources
        .ambiguous_cluster(&target.key.cluster)
        .map(|message| sync_status(SyncState::Blocked, "AmbiguousCluster", message))
}

/// The status of a target that its Application, its Cluster or a person has suspended.
pub(crate) fn suspended(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
    let suspended =
        |reason: &str, message: &str| Some(sync_status(SyncState::Suspended, reason, message));
    if application.suspend {
        return suspended("SuspendedInGit", "spec.suspend is true");
    }
    let cluster_paused = target.sources.fleets().any(|fleet| {
        fleet
            .clusters
            .get(&target.key.cluster)
            .is_some_and(|spec| spec.suspend)
    });
    if cluster_paused {
        return suspended("ClusterSuspended", "its Cluster has `spec.suspend: true`");
    }
    let suspension = target.state.why_suspended(&target.key.application)?;
    suspended("Suspended", &suspension)
}

/// Checks that the connected cluster is the one registered under this name, and registers a new one.
pub(crate) fn check_cluster_identity(target: Target<'_>, out: &mut Outbox) -> Option<SyncStatus> {
    let unknown =
        |reason: &str, message: String| Some(sync_status(SyncState::Unknown, reason, message));
    let connection = target.observed.map(|observed| observed.connection.clone());
    let uid = match connection.unwrap_or_default() {
        Connection::Unknown => {
            return unknown(
                "Connecting",
                format!("connecting to {}", target.key.cluster),
            );
        }
        Connection::Lost { reason } => {
            return Some(sync_status(SyncState::Unreachable, "Unreachable", reason));
        }
        Connection::Up { uid } => uid,
    };
    match target.state.clusters.get(&target.key.cluster) {
        None => {
            let cluster = target.key.cluster.clone();
            let command = Command::RegisterCluster {
                cluster: cluster.clone(),
                uid,
            };
            out.propose(target.now, Intent::Cluster(cluster.clone()), command);
            unknown(
                "Registering",
                format!("regraft is registering the new cluster {cluster}"),
            )
        }
        Some(known) if known.uid == uid => {
            let other = same_cluster(target, known)?;
            let message = format!(
                "{} is already registered under the name {other}, and a cluster can have only one name; if you \
                 renamed it, run `regraft forget-cluster {other}`",
                target.key.cluster
            );
            Some(sync_status(SyncState::Blocked, "SameCluster", message))
        }
        Some(known) => {
            let message = format!(
                "{} is a different cluster than before: the UID of kube-system changed from {} to {uid}; if \
                 you recreated it, run `regraft forget-cluster {}`",
                target.key.cluster, known.uid, target.key.cluster
            );
            Some(sync_status(SyncState::Blocked, ClusterChanged, message))
        }
    }
}

/// The first name under which the same cluster was registered, if that is another one.
fn same_cluster<'a>(target: Target<'a>, known: &ClusterIdentity) -> Option<&'a ClusterName> {
    let all = target.state.clusters.values();
    let first = all
        .filter(|identity| identity.uid == known.uid)
        .min_by_key(|identity| (identity.since, &identity.cluster))?;
    (first.cluster != known.cluster).then_some(&first.cluster)
}

/// Whether both the live and the desired state of a target are known.
pub(crate) fn is_seen(target: Target<'_>) -> bool {
    let Some(application) = target.application() else {
        return false;
    };
    let known = target.state.clusters.get(&target.key.cluster);
    let connection = target.observed.map(|observed| &observed.connection);
    match (connection, known) {
        (Some(Connection::Up { uid }), Some(known)) if *uid == known.uid => {
            application.deployer.is_some() || incomplete_view(target, application).is_none()
        }
        _ => false,
    }
}

/// Why Git or the cluster is not fully read. Missing is never empty.
pub(crate) fn incomplete_view(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
    let unknown =
        |reason: &str, message: String| Some(sync_status(SyncState::Unknown, reason, message));
    let head = target.state.heads.get(&application.repository);
    let tracked = target.sources.tracked.get(&application.repository);
    let (Some(head), Some(tracked)) = (head, tracked) else {
        return unknown(
            RevisionNotRead.as_str(),
            "regraft has not fetched its branch yet".to_owned(),
        );
    };
    if tracked.revision() != Some(&head.revision) || tracked.is_building(&application.name) {
        let is_read = tracked.revision() == Some(&head.revision);
        let doing = if is_read {
            "regraft is still building it"
        } else {
            "regraft is still reading it"
        };
        let why = tracked.unreadable.as_deref().unwrap_or(doing);
        return unknown(
            RevisionNotRead.as_str(),
            format!("{}: {why}", head.revision.short()),
        );
    }
    let Some(tree) = tracked.tree(application) else {
        let message = path_missing(target, tracked, application);
        return Some(sync_status(SyncState::Blocked, "PathMissing", message));
    };
    if let Some((revision, error)) = target.sources.unreadable_files.get(&target.key.application) {
        let (revision, reason) = (revision.short(), error.message());
        let message = format!("{} at {revision}: {reason}", application.path);
        if matches!(error, ReadError::Fetching(_)) {
            return unknown(NotReadYet.as_str(), message);
        }
        return Some(sync_status(SyncState::Blocked, "SourceUnreadable", message));
    }
    let (Some(rendered), Some(observed)) = (target.rendered(), target.observed) else {
        return unknown(
            NotReadYet.as_str(),
            "regraft is still reading its files".to_owned(),
        );
    };
    if rendered.tree != *tree || *rendered.application != *application {
        return unknown(
            NotReadYet.as_str(),
            "regraft is still reading its files".to_owned(),
        );
    }
    let mut kinds = rendered.kinds.clone();
    kinds.extend(target.inventory_kinds());
    let gap = observed.cache_gap(&kinds)?;
    unknown(
        gap.reason,
        format!("{}: {}", target.key.cluster, gap.message),
    )
}
