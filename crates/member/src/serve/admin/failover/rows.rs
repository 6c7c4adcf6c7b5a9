//! The rows of the report, from the shared baselines and from the live objects of each remaining cluster.

use super::obstacles;
use regraft_api::{FailoverAnswer, FailoverDocument, FailoverPeak};
use regraft_detect::nodes::{Headroom, Roster};
use regraft_diff::scale_target;
use regraft_engine::baselines::own;
use regraft_model::overrides::bounds_of;
use regraft_model::plan::Bound;
use regraft_model::{ApplicationName, ClusterName, Object, ObjectKey, Seconds, Timestamp};
use regraft_signals::failover::Loss;
use regraft_signals::metrics::Summary;
use regraft_state::view::{Baselines, View};
use std::collections::{BTreeMap, BTreeSet};

const WEEK: Seconds = Seconds(7 * 24 * 3600);

/// One workload in all clusters that run it.
pub(super) struct Service {
    pub(super) workload: ObjectKey,
    pub(super) applications: BTreeMap<ClusterName, ApplicationName>,
    /// The clusters that a Policy's `failover` covers.
    covered: BTreeSet<ClusterName>,
    shared: BTreeMap<ClusterName, Summary>,
}

/// The objects of one cluster. An error says why regraft cannot read them.
pub(super) struct Live {
    pub(super) workloads: BTreeMap<ObjectKey, Object>,
    pub(super) autoscalers: Result<Vec<Object>, String>,
    pub(super) quotas: Result<Vec<Object>, String>,
    pub(super) nodes: Result<Roster, String>,
}

impl Service {
    /// The clusters that get the users of a lost one. Without a Policy that names some, all others do.
    fn remaining(&self, lost: &ClusterName) -> BTreeSet<ClusterName> {
        let is_covered = self.covered.contains(lost);
        let others = self.applications.keys().filter(|name| *name != lost);
        others
            .filter(|name| self.covered.contains(*name) == is_covered)
            .cloned()
            .collect()
    }
}

/// The workloads with replicas, ordered by their keys.
pub(super) fn services(
    view: &View,
    baselines: &BTreeMap<(ApplicationName, String), Baselines>,
) -> Vec<Service> {
    let mut services = BTreeMap::new();
    for status in view.statuses.values() {
        let (name, cluster) = (&status.key.application, &status.key.cluster);
        let Some(scaling) = view
            .application(name)
            .map(|application| &application.policy.scaling)
        else {
            continue;
        };
        let keys = status
            .verified_inputs
            .keys()
            .chain(&status.new_workloads)
            .filter_map(|key| ObjectKey::from_text(key));
        for key in keys.filter(|key| !bounds_of(key).is_empty()) {
            let shared = baselines.get(&(name.clone(), key.name.clone()));
            let service = services.entry(key.clone()).or_insert_with(|| Service {
                workload: key,
                applications: BTreeMap::new(),
                covered: BTreeSet::new(),
                shared: BTreeMap::new(),
            });
            service.applications.insert(cluster.clone(), name.clone());
            service
                .shared
                .extend(shared.map(|shared| (cluster.clone(), own(&shared.known, cluster).0)));
            let is_covered = scaling
                .failover
                .as_ref()
                .is_some_and(|failover| failover.includes(cluster));
            service.covered.extend(is_covered.then(|| cluster.clone()));
        }
    }
    services.into_values().collect()
}

/// The rows before any cluster is read, ordered by the lost cluster.
pub(super) fn blank(
    view: &View,
    services: &[Service],
    only: Option<&ClusterName>,
) -> Vec<FailoverDocument> {
    let clusters = BTreeSet::from_iter(view.assignments.keys().map(|target| &target.cluster));
    let mut rows = Vec::new();
    for lost in clusters
        .into_iter()
        .filter(|name| only.is_none_or(|only| only == *name))
    {
        for service in services
            .iter()
            .filter(|service| service.applications.contains_key(lost))
        {
            let row = |cluster: Option<ClusterName>| FailoverDocument {
                lost: lost.clone(),
                workload: service.workload.clone(),
                application: service.applications[cluster.as_ref().unwrap_or(lost)].clone(),
                has_failover: cluster.is_some() && service.covered.contains(lost),
                peak: None,
                pods: None,
                maximum: None,
                answer: FailoverAnswer::Unknown,
                obstacles: Vec::from_iter(
                    cluster
                        .is_none()
                        .then(|| "no other cluster takes its users".to_owned()),
                ),
                unknown: Vec::from_iter(
                    cluster
                        .is_some()
                        .then(|| "no member has read this cluster".to_owned()),
                ),
                notes: Vec::new(),
                cluster,
            };
            match service.remaining(lost) {
                none if none.is_empty() => rows.push(row(None)),
                remaining => rows.extend(remaining.into_iter().map(Some).map(row)),
            }
        }
    }
    rows
}

/// Completes the rows of one remaining cluster.
pub(super) fn fill(
    rows: &mut [FailoverDocument],
    (view, services): (&View, &[Service]),
    (cluster, live): (&ClusterName, &Result<Live, String>),
    now: Timestamp,
) {
    let (no_nodes, seen) = (Roster::default(), live.as_ref().ok());
    let nodes = seen
        .and_then(|live| live.nodes.as_ref().ok())
        .unwrap_or(&no_nodes);
    let quotas = seen
        .and_then(|live| live.quotas.as_deref().ok())
        .unwrap_or_default();
    let autoscalers = seen
        .iter()
        .flat_map(|live| live.autoscalers.iter().flatten());
    let autoscalers =
        BTreeMap::from_iter(autoscalers.filter_map(|it| Some((scale_target(it)?, it))));
    for of_loss in rows.chunk_by_mut(|one, other| one.lost == other.lost) {
        let mut room = Headroom::new(nodes, quotas);
        for row in of_loss
            .iter_mut()
            .filter(|row| row.cluster.as_ref() == Some(cluster))
        {
            let Ok(index) =
                services.binary_search_by(|service| service.workload.cmp(&row.workload))
            else {
                continue;
            };
            let workload = seen.and_then(|live| live.workloads.get(&row.workload));
            row.pods = workload.map(|workload| Bound::Most.of(workload));
            let autoscaler = autoscalers.get(&row.workload).copied();
            row.maximum = autoscaler.map(|autoscaler| Bound::Most.of(autoscaler));
            row.unknown.clear();
            forecast(row, &services[index], cluster, now);
            match (live, workload) {
                (Ok(live), Some(workload)) => {
                    obstacles::check_scaling(row, view, (workload, autoscaler));
                    obstacles::check_room(row, (live, workload), &mut room);
                }
                (Ok(_), None) => row
                    .unknown
                    .push(format!("{cluster} does not have this workload now")),
                (Err(why), _) => row
                    .unknown
                    .push(format!("regraft cannot read {cluster}: {why}")),
            }
        }
    }
}

fn forecast(row: &mut FailoverDocument, service: &Service, cluster: &ClusterName, now: Timestamp) {
    let (lost, remaining) = ([row.lost.clone()].into(), service.remaining(&row.lost));
    let loss = Loss {
        shared: &service.shared,
        lost: &lost,
        remaining: &remaining,
    };
    let need = loss.need(cluster, row.pods.unwrap_or(0), now, WEEK);
    row.peak = need.map(|need| FailoverPeak {
        at: need.at,
        own_requests: need.own,
        moved_requests: need.moved,
        requests_per_pod: need.per_pod,
        pods: need.pods,
    });
    let requests = |name| {
        service
            .shared
            .get(name)
            .filter(|summary| summary.usual_requests(now).is_some())
    };
    match requests(&row.lost) {
        None => row.unknown.push(format!(
            "{} has shared no baseline of its requests",
            row.lost
        )),
        Some(_) if need.is_none() => row
            .unknown
            .push("no cluster has shared the load of one pod; check that Prometheus has the kubelet's container metrics".to_owned()),
        Some(_) if requests(cluster).is_none() => {
            row.notes.push(format!(
                "{cluster} has shared no baseline of its requests, so its pods count as full"
            ));
        }
        Some(summary) if !summary.has_season() => {
            row.notes.push(format!(
                "regraft knows no daily pattern in {}, so the peak may be higher",
                row.lost
            ));
        }
        Some(_) => {}
    }
}
