//! The way of a request to a failing service: the route that lets it in, the callers that pass it on, and the service itself.
//!
//! Guarantees: it follows from the newest statuses, and nothing is stored. A resolved incident therefore shows today's routes and
//! callers, none of them as failing.

use crate::situation::Call;
use crate::spread::is_harm;
use crate::unresolved::unresolved;
use regraft_model::impact::{ServiceStatus, Traffic};
use regraft_model::{ClusterName, Incident, ObjectKey};
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;

/// Most calls in a graph: more cannot be read at a glance.
const MAX_CALLS: usize = 24;
/// Most routes in a graph, for the same reason.
const MAX_ROUTES: usize = 12;

/// The services around an incident, in the first cluster that it affects. A service is named `namespace/name`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailurePath {
    /// The cluster.
    pub cluster: ClusterName,
    /// The services in which the failure began.
    pub origins: Vec<String>,
    /// The calls that lead to them and away from them.
    pub calls: Vec<Call>,
    /// The routes that lead to them or to their callers.
    pub routes: Vec<Entrance>,
    /// Whether the incident is still open or unresolved.
    pub is_live: bool,
}

/// An Ingress or another route sends requests to a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct Entrance {
    /// The route.
    pub route: ObjectKey,
    /// The service.
    pub to: String,
}

impl FailurePath {
    /// None if the incident is not about a failing workload, such as one about a node or a planned scale-up.
    #[must_use]
    pub fn new(view: &View, incident: &Incident) -> Option<Self> {
        let findings = incident.targets.iter().flat_map(|(cluster, findings)| {
            findings
                .iter()
                .map(move |finding| (cluster, finding.failing()))
        });
        let signals = incident.signals.iter().flat_map(|(cluster, signals)| {
            signals
                .iter()
                .filter(|signal| is_harm(signal.class) && signal.workload.workload_kind().is_healed)
                .map(move |signal| (cluster, &signal.workload))
        });
        let failing: BTreeSet<(&ClusterName, &ObjectKey)> = findings.chain(signals).collect();
        let (cluster, _) = *failing.first()?;
        let origins: Vec<&ObjectKey> = failing
            .iter()
            .filter(|(other, _)| *other == cluster)
            .map(|(_, workload)| *workload)
            .collect();
        let is_live = incident.is_open() || unresolved(view, incident).is_some();
        let mut calls = calls(view, cluster, &origins);
        for call in &mut calls {
            call.is_failing &= is_live;
        }
        let origins: Vec<String> = origins.iter().map(|key| key.qualified_name()).collect();
        let callers = calls.iter().map(|call| &call.from);
        let routes = routes(view, cluster, &origins.iter().chain(callers).collect());
        Some(Self {
            cluster: cluster.clone(),
            origins,
            calls,
            routes,
            is_live,
        })
    }
}

/// The callees of the failing workloads, and their callers as far as those suffer too.
pub(crate) fn calls(view: &View, cluster: &ClusterName, origins: &[&ObjectKey]) -> Vec<Call> {
    let services = services_in(view, cluster);
    let is_origin = |service: &ServiceStatus| origins.contains(&&service.workload);
    let mut path = services.clone();
    path.retain(|service| is_origin(service));
    let mut calls = Vec::new();
    for origin in &path {
        calls.extend(origin.calls.union(&origin.failing_calls).map(|name| {
            let callee = services.iter().find(|callee| answers(callee, name));
            Call {
                from: origin.workload.qualified_name(),
                to: callee.map_or_else(|| name.clone(), |callee| callee.workload.qualified_name()),
                is_failing: origin.failing_calls.contains(name),
            }
        }));
    }
    let mut next = 0;
    while let Some(&callee) = path.get(next).filter(|_| calls.len() < MAX_CALLS) {
        next += 1;
        let callers = services.iter().filter(|caller| {
            !is_origin(caller) && caller.calls.iter().any(|name| answers(callee, name))
        });
        for &caller in callers {
            let is_failing = caller.impact.is_some()
                || caller
                    .failing_calls
                    .iter()
                    .any(|name| answers(callee, name));
            calls.push(Call {
                from: caller.workload.qualified_name(),
                to: callee.workload.qualified_name(),
                is_failing,
            });
            if is_failing && path.iter().all(|known| known.workload != caller.workload) {
                path.push(caller);
            }
        }
    }
    calls.sort_by_key(|call| !call.is_failing);
    calls.truncate(MAX_CALLS);
    calls
}

/// The routes that lead to one of the named services.
fn routes(view: &View, cluster: &ClusterName, names: &BTreeSet<&String>) -> Vec<Entrance> {
    let mut services = services_in(view, cluster);
    services.retain(|service| names.contains(&service.workload.qualified_name()));
    let mut entrances = BTreeSet::new();
    for route in traffic_in(view, cluster).flat_map(|traffic| &traffic.routes) {
        let reached = services.iter().filter(|service| {
            let mut backends = route.backends.values().flatten();
            backends.any(|backend| answers(service, backend))
        });
        entrances.extend(reached.map(|service| Entrance {
            route: route.object.clone(),
            to: service.workload.qualified_name(),
        }));
    }
    entrances.into_iter().take(MAX_ROUTES).collect()
}

fn traffic_in<'a>(view: &'a View, cluster: &'a ClusterName) -> impl Iterator<Item = &'a Traffic> {
    view.statuses
        .values()
        .filter(move |status| status.key.cluster == *cluster)
        .map(|status| &status.traffic)
}

fn services_in<'a>(view: &'a View, cluster: &'a ClusterName) -> Vec<&'a ServiceStatus> {
    traffic_in(view, cluster)
        .flat_map(|traffic| &traffic.services)
        .collect()
}

/// Callers and routes name a workload by one of its Services, or by its own name.
fn answers(service: &ServiceStatus, name: &str) -> bool {
    service.addresses.contains(name) || service.workload.qualified_name() == name
}
