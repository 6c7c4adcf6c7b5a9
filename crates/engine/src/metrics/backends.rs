//! The workload behind each Service and each rule of an HTTPRoute. A proxy names those in its metrics, and knows no pods.

use regraft_model::finding::TargetStatus;
use regraft_model::measure::{SERVICE_PREFIX, Series};
use regraft_model::{Object, ObjectKey};
use regraft_render::selects;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Names of workloads, by the namespace and the name that a proxy uses.
#[derive(Debug, Default)]
pub(crate) struct Backends(BTreeMap<(String, String), String>);

impl Backends {
    /// Adds the Services and routes of one application that lead to exactly one of its workloads.
    pub(crate) fn add(&mut self, objects: &[Object]) {
        let of_kind = |kind| objects.iter().filter(move |object| object.kind() == kind);
        let is_workload = |object: &&Object| object.key().workload_kind().is_long_running();
        let workloads = Vec::from_iter(objects.iter().filter(is_workload));
        for service in of_kind("Service") {
            let selected = workloads
                .iter()
                .filter(|workload| selects(service, workload));
            if let [workload] = Vec::from_iter(selected)[..] {
                self.0
                    .insert(key(service, service.name()), workload.name().to_owned());
            }
        }
        for canary in of_kind("Canary") {
            if let Some([apex, primary]) = canary.primary_services() {
                let target = canary.text("/spec/targetRef/name");
                // Flagger's HTTPRoute has the name of the first Service.
                let names = [
                    format!("{apex}/rule/0"),
                    format!("{apex}-canary"),
                    apex,
                    primary,
                ];
                self.0
                    .extend(names.map(|name| (key(canary, &name), target.to_owned())));
            }
        }
        for route in of_kind("HTTPRoute") {
            for (index, rule) in route.list("/spec/rules").iter().enumerate() {
                if let Some(workload) = self.only_workload(route, rule) {
                    self.0.insert(
                        key(route, &format!("{}/rule/{index}", route.name())),
                        workload,
                    );
                }
            }
        }
    }

    /// Adds the Services and routes that the targets of a cluster report. A route may lead to another application. Returns the
    /// workloads that share a Service or a rule with another one.
    pub(crate) fn add_reported<'a>(
        &mut self,
        statuses: &[&'a TargetStatus],
    ) -> BTreeSet<&'a ObjectKey> {
        let mut shared = BTreeSet::new();
        let mut behind: BTreeMap<&String, BTreeSet<&ObjectKey>> = BTreeMap::new();
        for service in statuses.iter().flat_map(|status| &status.traffic.services) {
            for address in &service.addresses {
                behind.entry(address).or_default().insert(&service.workload);
            }
        }
        // A new workload may have got behind a Service by mistake. The baseline of its requests is with the older one.
        let changes = statuses
            .iter()
            .flat_map(|status| status.traffic.unverified());
        let new = BTreeSet::from_iter(
            changes
                .filter(|change| change.before.is_empty())
                .map(|change| &change.object),
        );
        for workloads in behind
            .values_mut()
            .filter(|workloads| !workloads.is_subset(&new))
        {
            workloads.retain(|workload| !new.contains(workload));
        }
        let services = behind
            .iter()
            .filter_map(|(address, workloads)| Some((address.split_once('/')?, workloads.clone())));
        let routes = statuses.iter().flat_map(|status| &status.traffic.routes);
        let rules = routes.flat_map(|route| {
            route.backends.iter().map(|(rule, services)| {
                let workloads = services
                    .iter()
                    .filter_map(|name| behind.get(name))
                    .flatten();
                (
                    (route.object.namespace.as_str(), rule.as_str()),
                    workloads.copied().collect(),
                )
            })
        });
        for ((namespace, name), workloads) in services.chain(rules) {
            let (is_whole, name) = (name.ends_with("/rule"), name.trim_end_matches("/rule"));
            if let [workload] = Vec::from_iter(&workloads)[..]
                && workload.namespace == namespace
            {
                self.0
                    .entry((namespace.to_owned(), name.to_owned()))
                    .or_insert_with(|| workload.name.clone());
            } else if !is_whole {
                shared.extend(workloads);
            }
        }
        shared
    }

    /// The workload of a rule, if all its backends lead to the same one in the route's namespace.
    fn only_workload(&self, route: &Object, rule: &Value) -> Option<String> {
        let mut workloads = rule["backendRefs"].as_array()?.iter().map(|backend| {
            let namespace = backend["namespace"].as_str();
            let is_local = namespace.is_none_or(|other| other == route.namespace());
            let name = backend["name"].as_str().filter(|_| is_local)?;
            self.0.get(&key(route, name))
        });
        let first = workloads.next()??;
        workloads
            .all(|other| other == Some(first))
            .then(|| first.clone())
    }

    /// Names the workload in each series of a Service or a route. Any other name may already be a workload's.
    pub(crate) fn rename<M>(&self, series: &mut [Series<M>]) {
        for one in series {
            let key = one
                .service()
                .map(|name| (one.namespace.clone(), name.to_owned()));
            if let Some(workload) = key.and_then(|key| self.0.get(&key)) {
                one.controller = format!("{SERVICE_PREFIX}{workload}");
            }
        }
    }
}

fn key(object: &Object, name: &str) -> (String, String) {
    (object.namespace().to_owned(), name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::impact::{ObjectChange, ServiceStatus};
    use regraft_model::workload::DEPLOYMENT;
    use serde_json::json;

    #[test]
    fn a_service_keeps_its_workload_until_a_new_one_behind_it_is_verified() {
        let mut status = TargetStatus::default();
        status
            .traffic
            .services
            .extend(["web", "admin"].map(|name| ServiceStatus {
                workload: DEPLOYMENT.key("shop", name),
                addresses: ["shop/site".to_owned()].into(),
                ..ServiceStatus::default()
            }));
        let mut backends = Backends::default();
        assert_eq!(backends.add_reported(&[&status]).len(), 2);
        status.traffic.changes.push(ObjectChange {
            object: DEPLOYMENT.key("shop", "admin"),
            before: String::new(),
            revision: "new".into(),
            at: Default::default(),
            cuts_off: false,
            verification: None,
            in_effect: None,
            previous: None,
        });
        assert!(backends.add_reported(&[&status]).is_empty());
        assert_eq!(Vec::from_iter(backends.0.values()), ["web"]);
    }

    #[test]
    fn the_services_and_routes_of_a_canary_lead_to_its_workload() {
        let object = |version: &str, kind: &str, name: &str, spec: Value| {
            Object(
                json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}),
            )
        };
        let selector = json!({"selector": {"app": "web", "rollouts-pod-template-hash": "a"}});
        let template = json!({"template": {"metadata": {"labels": {"app": "web"}}}});
        let rules = ["next", "pay-primary"]
            .map(|other| json!({"backendRefs": [{"name": "stable"}, {"name": other}]}));
        let mut backends = Backends::default();
        backends.add(&[
            object("argoproj.io/v1alpha1", "Rollout", "web", template),
            object("v1", "Service", "stable", selector.clone()),
            object("v1", "Service", "next", selector),
            object(
                "flagger.app/v1beta1",
                "Canary",
                "any",
                json!({"targetRef": {"name": "pay"}}),
            ),
            object(
                "gateway.networking.k8s.io/v1",
                "HTTPRoute",
                "site",
                json!({"rules": rules}),
            ),
        ]);
        for (name, expected) in [
            ("stable", Some("web")),
            ("pay-primary", Some("pay")),
            ("site/rule/0", Some("web")),
            ("site/rule/1", None),
        ] {
            let found = backends.0.get(&(String::new(), name.to_owned()));
            assert_eq!(found.map(String::as_str), expected, "{name}");
        }
    }
}
