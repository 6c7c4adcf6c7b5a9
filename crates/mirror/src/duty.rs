//! Decides which member writes the mirror of a cluster. Every member gets the same answer from the same state.

use regraft_api::ApplicationDocument;
use regraft_model::finding::SyncState;
use regraft_model::id::{ClusterName, MemberId};
use regraft_state::record::ClusterIdentity;
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

/// The member that asks.
#[derive(Clone, Copy)]
pub struct Me {
    /// Its id.
    pub id: MemberId,
    /// Whether it is the leader.
    pub leads: bool,
}

/// The work for one entry of `clusters`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Duty {
    /// Show this cluster, if the server has its registered UID.
    Show { cluster: ClusterName, uid: String },
    /// No application uses these credentials. Delete the leftovers, unless the server has a UID that is in use.
    Clear { used: BTreeSet<String> },
}

impl Duty {
    /// Whether it may be done on the server with this UID.
    pub(super) fn fits(&self, server: &str) -> bool {
        match self {
            Self::Show { uid, .. } => uid == server,
            Self::Clear { used } => !used.contains(server),
        }
    }
}

/// This member's duties, by the name of the credentials.
///
/// The writer is the member with the lowest id among those that reach the cluster for one of its targets. The leader clears
/// a cluster without targets.
pub(super) fn duties(
    view: &View,
    targets: &[ApplicationDocument],
    me: Me,
    mirrored: &BTreeSet<ClusterName>,
) -> BTreeMap<ClusterName, Duty> {
    let mut writers: BTreeMap<&ClusterName, Option<MemberId>> = BTreeMap::new();
    for target in targets {
        let writer = writers.entry(&target.cluster).or_default();
        let reaches = target.sync != SyncState::Unreachable;
        let candidate = target.member.filter(|_| reaches);
        *writer = writer.iter().copied().chain(candidate).min();
    }
    let mut unused = mirrored.clone();
    let mut duties = BTreeMap::new();
    for (&cluster, writer) in &writers {
        let credentials = credentials(view, cluster);
        unused.remove(&credentials);
        if *writer == Some(me.id)
            && mirrored.contains(&credentials)
            && let Some(known) = view.clusters.get(cluster)
            && !is_second_name(view, known)
        {
            let (cluster, uid) = (cluster.clone(), known.uid.clone());
            duties.insert(credentials, Duty::Show { cluster, uid });
        }
    }
    if me.leads {
        let known = writers.keys().filter_map(|name| view.clusters.get(*name));
        let used: BTreeSet<String> = known.map(|it| it.uid.clone()).collect();
        let clear = Duty::Clear { used };
        duties.extend(unused.into_iter().map(|name| (name, clear.clone())));
    }
    duties
}

fn credentials(view: &View, cluster: &ClusterName) -> ClusterName {
    let mut fleets = view.configurations.values();
    match fleets.find_map(|it| it.fleet.clusters.get(cluster)) {
        Some(spec) if !spec.credentials.is_empty() => spec.credentials.as_str().into(),
        _ => cluster.clone(),
    }
}

/// The engine blocks such a cluster too (`SameCluster`). Two writers would delete each other's objects.
fn is_second_name(view: &View, known: &ClusterIdentity) -> bool {
    let mut all = view.clusters.values();
    all.any(|it| it.uid == known.uid && (it.since, &it.cluster) < (known.since, &known.cluster))
}
