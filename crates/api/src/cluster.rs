//! Clusters, as the answering member sees them.

use crate::application::ApplicationDocument;
use crate::incident::ListedIncident;
use crate::state::{TargetState, TargetStates};
use crate::status::StatusDocument;
use crate::targets::target_names;
use regraft_model::SyncReason;
use regraft_model::id::{ClusterName, MemberId, TargetKey};
use regraft_model::time::Timestamp;
use regraft_model::words;
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One cluster, as the answering member sees it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterDocument {
    /// Its name in `.regraft/`.
    pub name: ClusterName,
    /// Of its namespace kube-system, by which it is known again.
    pub uid: Option<String>,
    /// When it was reached first.
    pub known_since: Option<Timestamp>,
    /// Whether the answering member reaches it.
    pub connection: ConnectionState,
    /// Why it is lost.
    pub message: String,
    /// Of its API server.
    pub version: String,
    /// Whether Git pauses it.
    pub suspend: bool,
    /// Where the answering member reads the metrics of its workloads; absent while it reads none.
    pub metrics: Option<MetricsSource>,
    /// How many are in it.
    pub applications: usize,
    /// How many of them are in each state that occurs.
    #[serde(default)]
    pub states: BTreeMap<TargetState, usize>,
    /// The answering member.
    pub member: MemberId,
}

/// Where the metrics of a cluster come from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetricsSource {
    /// The service, for people; empty while none is known.
    pub source: String,
    /// When it gave some last.
    pub at: Option<Timestamp>,
    /// Why it gives none now; empty when it does.
    pub message: String,
}

words! {
    /// Whether a member has a cluster's ear.
    #[derive(Default)]
    pub enum ConnectionState {
        /// Nothing was heard yet, or it is not needed here.
        #[default]
        Unknown => "Unknown",
        /// It answers.
        Ready => "Ready",
        /// It does not.
        Lost => "Lost",
    }
}

/// One cluster and what is in it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStory {
    /// The cluster.
    pub cluster: ClusterDocument,
    /// The applications in it.
    pub targets: Vec<ApplicationDocument>,
    /// Newest first.
    pub incidents: Vec<ListedIncident>,
}

/// What a member knows of its connection to a cluster.
#[derive(Clone, Debug, Default)]
pub struct Standing {
    /// Whether there is one.
    pub state: ConnectionState,
    /// Why it is lost, or what of it cannot be seen.
    pub message: String,
    /// Of the API server.
    pub version: String,
    /// Where the metrics of its workloads come from.
    pub metrics: Option<MetricsSource>,
}

impl ClusterStory {
    /// What a member's status says about a cluster; `None` when there is none of that name.
    #[must_use]
    pub fn of(name: &str, status: StatusDocument) -> Option<Self> {
        let cluster = status
            .clusters
            .into_iter()
            .find(|cluster| cluster.name.as_str() == name)?;
        let incidents = status
            .incidents
            .into_iter()
            .filter(|incident| incident.targets.contains_key(&cluster.name))
            .collect();
        let targets = status.applications.into_iter();
        Some(Self {
            targets: targets.filter(|row| row.cluster == cluster.name).collect(),
            cluster,
            incidents,
        })
    }
}

/// Every cluster that is configured, known or connected, by the connections of the answering member.
#[must_use]
pub fn clusters(
    view: &View,
    answering: MemberId,
    standings: &BTreeMap<ClusterName, Standing>,
) -> Vec<ClusterDocument> {
    let configured = view
        .configurations
        .values()
        .flat_map(|it| &it.fleet.clusters);
    let suspended: BTreeMap<&ClusterName, bool> = configured
        .map(|(name, spec)| (name, spec.suspend))
        .collect();
    let mut names: Vec<&ClusterName> = suspended
        .keys()
        .copied()
        .chain(view.clusters.keys())
        .chain(standings.keys().filter(|_| !view.is_restricted))
        .collect();
    names.sort();
    names.dedup();
    let target_states = TargetStates::new(view);
    let mut counts: BTreeMap<&ClusterName, BTreeMap<TargetState, usize>> = BTreeMap::new();
    let mut changed: BTreeMap<&ClusterName, &String> = BTreeMap::new();
    for (application, cluster) in target_names(view) {
        let key = TargetKey::new(application, cluster);
        let in_cluster = counts.entry(cluster).or_default();
        *in_cluster.entry(target_states.of(&key).state).or_default() += 1;
        let status = view.statuses.get(&key);
        if let Some(status) = status.filter(|status| status.sync.is(SyncReason::ClusterChanged)) {
            changed.entry(cluster).or_insert(&status.sync.message);
        }
    }
    names
        .into_iter()
        .map(|name| {
            let standing = standings.get(name).cloned().unwrap_or_default();
            let identity = view.clusters.get(name);
            let states = counts.get(name).cloned().unwrap_or_default();
            ClusterDocument {
                name: name.clone(),
                uid: identity.map(|it| it.uid.clone()),
                known_since: identity.map(|it| it.since),
                connection: standing.state,
                message: match (standing.state, changed.get(name)) {
                    (ConnectionState::Unknown, _) => {
                        "this member is still connecting, or manages no application in this cluster"
                            .to_owned()
                    }
                    (ConnectionState::Ready, Some(message)) => (*message).clone(),
                    _ => standing.message,
                },
                version: standing.version,
                metrics: standing.metrics,
                suspend: suspended.get(name).copied().unwrap_or_default(),
                applications: states.values().sum(),
                states,
                member: answering,
            }
        })
        .collect()
}
