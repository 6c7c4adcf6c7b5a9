//! Why regraft must leave a target alone: it is misconfigured or suspended, or Git or the cluster is not seen whole.

use crate::cache::Connection;
use crate::deployed::sync_status;
use crate::fleet::TrackedBranch;
use crate::{Intent, ObservedCluster, Outbox, Target};
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::sources::FETCHING;
use regraft_model::{Application, ClusterName, Revision};
use regraft_state::command::Command;
use regraft_state::record::ClusterIdentity;

/// Reason of what is Blocked because another cluster answers under its name.
pub(crate) const CLUSTER_CHANGED: &str = "ClusterChanged";

/// Why a target must be left alone now.
pub(crate) fn check_preconditions(target: Target<'_>, out: &mut Outbox) -> Option<SyncStatus> {
    let application = target.application()?;
    let misplaced = misplaced(target, application);
    if let Some(status) = misplaced.or_else(|| suspended(target, application)) {
        return Some(status);
    }
    let stranger = check_cluster_identity(target, out);
    let application = target.application()?;
    match stranger {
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
    let is_ours = inventory.is_none_or(|it| Some(&it.installation) == installation);
    (!is_paused && !is_ambiguous && is_known && is_ours).then_some(observed)
}

/// What is wrong in Git is told while the cluster is away, too: nobody has to wait for it to correct that.
fn with_missing_folder(
    target: Target<'_>,
    mut status: SyncStatus,
    application: &Application,
) -> SyncStatus {
    let head = target.state.heads.get(&application.repository);
    let tracked = target.sources.tracked.get(&application.repository);
    if let (Some(head), Some(tracked)) = (head, tracked)
        && tracked.revision() == Some(&head.revision)
        && tracked.tree(application).is_none()
    {
        let missing = path_missing(target, tracked, application);
        status.message = format!("{}; {missing}", status.message);
    }
    status
}

/// That an application has no folder at the head, and what to do about it: somebody may have moved it as well as
/// removed it.
fn path_missing(target: Target<'_>, tracked: &TrackedBranch, application: &Application) -> String {
    let path = &application.path;
    let revision = tracked.revision();
    let missing = || {
        let revision = revision.map_or("the head", Revision::short);
        format!("there is no folder `{path}` at {revision}")
    };
    // Something else may stand there. The reader's own advice is its last sentence.
    let reason = target.sources.unreadable_files.get(&application.name);
    let reason = reason.filter(|(at, _)| Some(at) == revision);
    let reason =
        reason.map(|(_, reason)| reason.rsplit_once(". ").map_or(&**reason, |(what, _)| what));
    let what = reason.map_or_else(missing, str::to_owned);
    let mut folders = tracked.snapshot.iter().flat_map(|it| it.trees.keys());
    let like = folders.find(|it| it.eq_ignore_ascii_case(path));
    let hint = like.map_or_else(String::new, |like| format!(" (there is `{like}`)"));
    format!(
        "{what}{hint}; nothing is deleted: correct `spec.path` in {}, or remove the Application there",
        application.location
    )
}

/// Why the configuration says nothing of a target that could be followed.
fn misplaced(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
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
            "{} is not for {} any more",
            target.key.application, target.key.cluster
        );
        return Some(sync_status(SyncState::Unknown, "Leaving", message));
    }
    target
        .sources
        .ambiguous_cluster(&target.key.cluster)
        .map(|message| sync_status(SyncState::Blocked, "AmbiguousCluster", message))
}

/// Who suspended a target: Git for the application or the cluster, or a person.
fn suspended(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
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
        return suspended("ClusterSuspended", "its Cluster has spec.suspend true");
    }
    let suspension = target.state.why_suspended(&target.key.application)?;
    suspended("Suspended", &suspension)
}

/// Why it is not sure that the cluster registered under this name answers. One seen for the first time is
/// registered.
fn check_cluster_identity(target: Target<'_>, out: &mut Outbox) -> Option<SyncStatus> {
    let unknown =
        |reason: &str, message: String| Some(sync_status(SyncState::Unknown, reason, message));
    let sight = target.observed.map(|observed| observed.connection.clone());
    let uid = match sight.unwrap_or_default() {
        Connection::Unknown => {
            return unknown("Connecting", format!("connecting {}", target.key.cluster));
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
                format!("{cluster} is seen for the first time"),
            )
        }
        Some(known) if known.uid == uid => {
            let other = same_cluster(target, known)?;
            let message = format!(
                "{} is the cluster that is registered as {other}: one cluster has one name; if it was renamed, \
                 `regraft forget-cluster {other}`",
                target.key.cluster
            );
            Some(sync_status(SyncState::Blocked, "SameCluster", message))
        }
        Some(known) => {
            let message = format!(
                "{} had kube-system UID {}, now it has {uid}: another cluster answers; if it was made \
                 anew, `regraft forget-cluster {}`",
                target.key.cluster, known.uid, target.key.cluster
            );
            Some(sync_status(SyncState::Blocked, CLUSTER_CHANGED, message))
        }
    }
}

/// The name under which a cluster was registered before it was under this one.
fn same_cluster<'a>(target: Target<'a>, known: &ClusterIdentity) -> Option<&'a ClusterName> {
    let order = |it: &ClusterIdentity| (it.since, it.cluster.clone());
    let mut all = target.state.clusters.values();
    let before = all.find(|it| it.uid == known.uid && order(it) < order(known))?;
    Some(&before.cluster)
}

/// Whether what runs in a target, and what should, can be seen now.
pub(crate) fn is_seen(target: Target<'_>) -> bool {
    let Some(application) = target.application() else {
        return false;
    };
    let known = target.state.clusters.get(&target.key.cluster);
    let sight = target.observed.map(|observed| &observed.connection);
    match (sight, known) {
        (Some(Connection::Up { uid }), Some(known)) if *uid == known.uid => {
            incomplete_view(target, application).is_none()
        }
        _ => false,
    }
}

/// Why what is known of Git or the cluster is not complete. Missing is never empty.
pub(crate) fn incomplete_view(target: Target<'_>, application: &Application) -> Option<SyncStatus> {
    let unknown =
        |reason: &str, message: String| Some(sync_status(SyncState::Unknown, reason, message));
    let head = target.state.heads.get(&application.repository);
    let tracked = target.sources.tracked.get(&application.repository);
    let (Some(head), Some(tracked)) = (head, tracked) else {
        return unknown(
            "RevisionNotRead",
            "no head of its branch is known".to_owned(),
        );
    };
    if tracked.revision() != Some(&head.revision) {
        let why = tracked
            .unreadable
            .clone()
            .unwrap_or_else(|| "it is being read".to_owned());
        return unknown(
            "RevisionNotRead",
            format!("{}: {why}", head.revision.short()),
        );
    }
    let Some(tree) = tracked.tree(application) else {
        let message = path_missing(target, tracked, application);
        return Some(sync_status(SyncState::Blocked, "PathMissing", message));
    };
    if let Some((revision, reason)) = target.sources.unreadable_files.get(&target.key.application) {
        let message = format!("{} at {}: {reason}", application.path, revision.short());
        // The reason is the text of the build's problems. A running download needs no person.
        if reason.contains(&format!(": {FETCHING}: ")) {
            return unknown("NotReadYet", message);
        }
        return Some(sync_status(SyncState::Blocked, "SourceUnreadable", message));
    }
    let (Some(rendered), Some(observed)) = (target.rendered(), target.observed) else {
        return unknown("NotReadYet", "its files are being read".to_owned());
    };
    if rendered.tree != *tree || *rendered.application != *application {
        return unknown("NotReadYet", "its files are being read".to_owned());
    }
    let mut kinds = rendered.kinds.clone();
    kinds.extend(target.inventory_kinds());
    let hidden = observed.hidden(&kinds)?;
    unknown(
        hidden.reason,
        format!("{}: {}", target.key.cluster, hidden.message),
    )
}
