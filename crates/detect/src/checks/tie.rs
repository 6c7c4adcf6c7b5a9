//! Finds the workloads that a check calls, among the Services and routes that the targets of a cluster report.
//!
//! Guarantees: an ambiguous name ties nothing, because a wrong tie could revert a good release.

use regraft_model::checks::{Check, CheckTarget};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Entrance, Route};
use std::collections::{BTreeMap, BTreeSet};

/// Workloads, as `namespace/name`.
pub(super) type Workloads = BTreeSet<String>;

/// The workloads of a cluster, by each name under which a check may know them.
#[derive(Default)]
pub(super) struct Directory<'a> {
    workloads: Workloads,
    services: BTreeMap<&'a str, Workloads>,
    /// The Services and workloads with each name.
    namesakes: BTreeMap<&'a str, BTreeSet<String>>,
    hosts: BTreeMap<&'a str, Vec<&'a Entrance>>,
    ingresses: BTreeMap<String, &'a Route>,
    /// How many checks have each name. Those of staging and production often share one.
    checks_named: BTreeMap<&'a str, usize>,
}

impl<'a> Directory<'a> {
    pub(super) fn new(
        statuses: &[&'a TargetStatus],
        checks: impl Iterator<Item = &'a Check>,
    ) -> Self {
        let mut directory = Self::default();
        for &status in statuses {
            directory.add(status);
        }
        for target in checks.flat_map(|check| &check.targets) {
            if let CheckTarget::Name(name) = target {
                *directory.checks_named.entry(name.as_str()).or_default() += 1;
            }
        }
        directory
    }

    /// The workloads behind the first target of a check that the cluster has.
    pub(super) fn tie(&self, check: &Check) -> Workloads {
        let mut tied = check
            .targets
            .iter()
            .filter_map(|target| self.resolve(target));
        tied.next().unwrap_or_default()
    }

    fn add(&mut self, status: &'a TargetStatus) {
        for service in &status.traffic.services {
            let workload = service.workload.qualified_name();
            for address in &service.addresses {
                let behind = self.services.entry(address.as_str()).or_default();
                behind.insert(workload.clone());
                if let Some((_, name)) = address.split_once('/') {
                    self.namesakes
                        .entry(name)
                        .or_default()
                        .insert(address.clone());
                }
            }
            let namesakes = self.namesakes.entry(service.workload.name.as_str());
            namesakes.or_default().insert(workload.clone());
            self.workloads.insert(workload);
        }
        for route in &status.traffic.routes {
            for entrance in route.entrances.iter().flatten() {
                self.hosts
                    .entry(entrance.host.as_str())
                    .or_default()
                    .push(entrance);
            }
            if route.object.kind == "Ingress" {
                self.ingresses.insert(route.object.qualified_name(), route);
            }
        }
    }

    /// None if the cluster does not have the target. A route to an unknown Service is known, and has no workloads.
    fn resolve(&self, target: &CheckTarget) -> Option<Workloads> {
        match target {
            // A workload without a Service may not be reported yet.
            CheckTarget::Specified(name) => {
                Some(self.behind(name).unwrap_or_else(|| [name.clone()].into()))
            }
            CheckTarget::Url { host, path } => {
                let entrances = self.hosts.get(host.as_str())?.iter();
                let serving = entrances.filter(|entrance| entrance.serves(path));
                let rank = |entrance: &Entrance| (entrance.is_exact, entrance.path.len());
                let best = serving.clone().map(|entrance| rank(entrance)).max()?;
                let chosen = serving.filter(|entrance| rank(entrance) == best);
                Some(self.behind_all(chosen.flat_map(|entrance| &entrance.services)))
            }
            CheckTarget::Service(name) => self.behind(name),
            CheckTarget::Ingress(name) => {
                let route = self.ingresses.get(name)?;
                Some(self.behind_all(route.backends.values().flatten()))
            }
            CheckTarget::Name(name) => {
                let namesakes = self.namesakes.get(name.as_str())?;
                let is_unique =
                    namesakes.len() == 1 && self.checks_named.get(name.as_str()) == Some(&1);
                is_unique.then(|| self.behind_all(namesakes.iter()))
            }
        }
    }

    fn behind(&self, name: &str) -> Option<Workloads> {
        let behind_service = self.services.get(name).cloned();
        behind_service.or_else(|| Some([self.workloads.get(name)?.clone()].into()))
    }

    fn behind_all<'n>(&self, names: impl Iterator<Item = &'n String>) -> Workloads {
        names
            .filter_map(|name| self.behind(name))
            .flatten()
            .collect()
    }
}
