//! Assesses a cluster's past from its manifests and its raw counts, for a backtest.
//!
//! Expected flow: [`Rerun::add`] each application, then [`Rerun::apply`] and [`Rerun::count`] in the order of time.
//! Guarantees: changes, impacts and suspects come from the code that a member runs. No pod, alert or rate takes part.

use super::changes::{has_wrong_port, record};
use super::routes::with_earlier;
use super::traffic::{continue_from, lag};
use crate::metrics::{Backends, Nearby};
use regraft_detect::clues::{Scene, Suspect};
use regraft_detect::logs::NewErrors;
use regraft_detect::{Census, WorkloadView};
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::impact::{
    ImpactKind, InEffect, ObjectChange, Route, ServiceStatus, Verification,
};
use regraft_model::measure::{Counts, SCRAPES};
use regraft_model::{Object, ObjectKey, Policy, Revision, Seconds, TargetKey, Timestamp};
use regraft_remedy::{Outage, outages};
use regraft_render::{references, route_of, selects};
use regraft_signals::monitor::{CountContext, Counters};
use std::collections::{BTreeMap, BTreeSet};

/// One application's part of the service graph at one commit.
#[derive(Debug, Default)]
pub struct Outline {
    /// The digests of all its objects.
    pub digests: BTreeMap<ObjectKey, String>,
    services: Vec<ServiceStatus>,
    routes: Vec<Route>,
    wrong_ports: BTreeSet<ObjectKey>,
}

/// The targets of one cluster during a stretch of the past.
pub struct Rerun<'a> {
    interval: Seconds,
    running: BTreeMap<TargetKey, (&'a Policy, &'a Outline)>,
    statuses: BTreeMap<TargetKey, TargetStatus>,
    counters: Counters,
}

impl Outline {
    /// Whether [`Self::connect`] reads an object.
    #[must_use]
    pub fn needs(key: &ObjectKey) -> bool {
        key.reaches_pods() || key.is_route() || super::is_service(key)
    }

    /// Adds the workloads and routes. `census` has the Services of the whole cluster.
    pub fn connect(&mut self, objects: &[Object], census: &Census) {
        for object in objects {
            let key = object.key();
            if key.workload_kind().is_long_running() {
                self.services.push(service_of(object, objects, census));
            } else if key.is_route() {
                self.routes.push(route_of(object));
            } else if super::is_service(&key) && has_wrong_port(objects, &key) {
                self.wrong_ports.insert(key);
            }
        }
    }

    /// Its long-running workloads.
    pub fn workloads(&self) -> impl Iterator<Item = &ObjectKey> {
        self.services.iter().map(|service| &service.workload)
    }
}

impl<'a> Rerun<'a> {
    /// For a cluster with this interval of its metrics.
    #[must_use]
    pub fn new(interval: Seconds) -> Self {
        Self {
            interval,
            running: BTreeMap::new(),
            statuses: BTreeMap::new(),
            counters: Counters::default(),
        }
    }

    /// Adds a target as it ran at the start.
    pub fn add(&mut self, key: &TargetKey, policy: &'a Policy, outline: &'a Outline) {
        let status = self.statuses.entry(key.clone()).or_default();
        status.key.clone_from(key);
        status.traffic.services.clone_from(&outline.services);
        status.traffic.routes.clone_from(&outline.routes);
        self.running.insert(key.clone(), (policy, outline));
    }

    /// Applies a release. The edges that it removes stay in the graph, because their removal may be the fault.
    pub fn apply(
        &mut self,
        key: &TargetKey,
        outline: &'a Outline,
        applied: (&Revision, Timestamp),
        in_effect: Option<InEffect>,
    ) {
        let Some(((_, running), status)) =
            self.running.get_mut(key).zip(self.statuses.get_mut(key))
        else {
            return;
        };
        let (old, traffic) = (std::mem::replace(running, outline), &mut status.traffic);
        let admit = |change: &mut ObjectChange| {
            change.cuts_off |= outline.wrong_ports.contains(&change.object);
            change.in_effect = in_effect;
            true
        };
        record(
            &mut traffic.changes,
            (&old.digests, &outline.digests),
            applied,
            admit,
        );
        traffic.routes = with_earlier(outline.routes.clone(), traffic.routes.iter());
        for new in &outline.services {
            let Some(known) = traffic
                .services
                .iter_mut()
                .find(|known| known.workload == new.workload)
            else {
                traffic.services.push(new.clone());
                continue;
            };
            known.addresses.extend(new.addresses.iter().cloned());
            known.calls.extend(new.calls.iter().cloned());
            known.reads.clone_from(&new.reads);
        }
        status.well_since = in_effect
            .filter(|effect| !effect.is_in_place)
            .map(|effect| effect.until);
    }

    /// Whether a recent change may reach one of these namespaces.
    #[must_use]
    pub fn reaches(
        &self,
        namespaces: &BTreeSet<String>,
        proxies: &BTreeSet<String>,
        now: Timestamp,
    ) -> bool {
        let nearby = Nearby::of(&Vec::from_iter(self.statuses.values()), proxies, now);
        namespaces
            .iter()
            .any(|namespace| !nearby.changes(namespace).is_empty())
    }

    /// Takes the newest counts, and returns the outages at their end.
    pub fn count(&mut self, counts: Counts) -> Vec<Outage> {
        let now = counts.until;
        self.compare(counts);
        for (status, (policy, _)) in self.statuses.values_mut().zip(self.running.values()) {
            for service in &mut status.traffic.services {
                let report = self.counters.impact(
                    &service.workload,
                    now,
                    Seconds(SCRAPES * self.interval.0),
                );
                let earlier = service.impact.take();
                service.watched = report.watched.into_iter().collect();
                report
                    .impacts
                    .into_iter()
                    .for_each(|impact| service.add_impact(impact));
                if let Some(impact) = &mut service.impact {
                    continue_from(impact, earlier.as_ref(), lag(policy, self.interval));
                }
            }
        }
        let found = outages(&self.statuses, std::iter::empty());
        self.verify(&found, now);
        found
    }

    /// Takes the errors that only the new pods of a workload log, and returns the outages with them.
    pub fn log(&mut self, key: &TargetKey, workload: &ObjectKey, errors: NewErrors) -> Vec<Outage> {
        if let Some(((policy, _), status)) = self.running.get(key).zip(self.statuses.get_mut(key)) {
            let mut impact = super::error_lines::impact(errors);
            continue_from(&mut impact, None, lag(policy, self.interval));
            let mut services = status.traffic.services.iter_mut();
            if let Some(service) = services.find(|service| service.workload == *workload) {
                service.add_impact(impact);
            }
        }
        outages(&self.statuses, std::iter::empty())
    }

    fn compare(&mut self, mut counts: Counts) {
        let (statuses, mut backends) =
            (Vec::from_iter(self.statuses.values()), Backends::default());
        let shared = backends.add_reported(&statuses);
        backends.rename_counts(&mut counts);
        let nearby = Nearby::of(&statuses, self.counters.proxies(), counts.until);
        let mut workloads = BTreeMap::new();
        for (status, (policy, _)) in statuses.iter().zip(self.running.values()) {
            for ServiceStatus {
                workload, impact, ..
            } in &status.traffic.services
            {
                let context = CountContext {
                    namespace: &workload.namespace,
                    confirm_for: policy.confirm_for,
                    releases: nearby.changes(&workload.namespace),
                    is_failing: impact
                        .iter()
                        .any(|impact| impact.kind == ImpactKind::Errors),
                    blamed: None,
                    shares_address: shared.contains(workload),
                    probes: Default::default(),
                };
                workloads.insert(workload, context);
            }
        }
        self.counters.take(&counts, &workloads);
    }

    fn verify(&mut self, outages: &[Outage], now: Timestamp) {
        for (status, (policy, _)) in self.statuses.values_mut().zip(self.running.values()) {
            if outages
                .iter()
                .any(|outage| outage.casts_doubt_on(&status.key.application))
            {
                continue;
            }
            let window = policy.verify_for.max(lag(policy, self.interval));
            for change in &mut status.traffic.changes {
                let due = change.in_effect.map(|effect| effect.until.plus(window));
                change.verification = due.filter(|at| *at <= now).map(|at| Verification {
                    at,
                    replaced: AppliedInputs {
                        revision: Revision::default(),
                        tree: Default::default(),
                        at: change.at,
                    },
                });
            }
        }
    }
}

fn service_of(workload: &Object, objects: &[Object], census: &Census) -> ServiceStatus {
    let beside = objects
        .iter()
        .filter(|object| object.namespace() == workload.namespace());
    let addresses = beside
        .clone()
        .filter(|object| object.kind() == "Service" && selects(object, workload));
    let reads = references(workload)
        .into_iter()
        .map(|(kind, name)| format!("{kind}/{name}"));
    let mut service = ServiceStatus {
        workload: workload.key(),
        addresses: addresses
            .map(|object| object.key().qualified_name())
            .collect(),
        reads: reads.collect(),
        ..ServiceStatus::default()
    };
    let is_read = |object: &&Object| {
        service
            .reads
            .contains(&format!("{}/{}", object.kind(), object.name()))
    };
    let scene = Scene {
        view: &WorkloadView {
            workload,
            replica_sets: Vec::new(),
            pods: Vec::new(),
            events: Vec::new(),
        },
        census,
        config_maps: beside.filter(is_read).collect(),
        suspect: Suspect::Nobody,
        since: Timestamp::default(),
        now: Timestamp::default(),
    };
    for (namespace, name) in scene.callees() {
        let callee = format!("{namespace}/{name}");
        if !service.addresses.contains(&callee) {
            service.add_call(callee);
        }
    }
    service
}
