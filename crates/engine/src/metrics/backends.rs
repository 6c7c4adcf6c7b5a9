//! The workload behind each Service, each rule of an HTTPRoute, and each service of traces. Their metrics know no pods.

use regraft_model::finding::TargetStatus;
use regraft_model::measure::{Counts, SERVICE_PREFIX, Series};
use regraft_model::{Object, ObjectKey};
use regraft_render::selects;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The variables, and the keys of labels or annotations, that give a pod's service its name in traces.
const SERVICE_VARIABLES: [&str; 2] = ["OTEL_SERVICE_NAME", "DD_SERVICE"];
const SERVICE_KEYS: [&str; 2] = [
    "tags.datadoghq.com/service",
    "resource.opentelemetry.io/service.name",
];

/// The workloads that the names in series stand for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Backends {
    /// Names of workloads, by the namespace and the name that a proxy uses.
    behind: BTreeMap<(String, String), String>,
    /// Namespaces and names of workloads, by the name that traces use.
    traced: BTreeMap<String, BTreeSet<(String, String)>>,
}

impl Backends {
    /// Adds the Services and routes of one application that lead to exactly one of its workloads.
    pub(crate) fn add(&mut self, objects: &[Object]) {
        let of_kind = |kind| objects.iter().filter(move |object| object.kind() == kind);
        let is_workload = |object: &&Object| object.key().workload_kind().is_long_running();
        let workloads = Vec::from_iter(objects.iter().filter(is_workload));
        for workload in &workloads {
            for name in traced_names(workload) {
                let alike = self.traced.entry(name.to_owned()).or_default();
                alike.insert(key(workload, workload.name()));
            }
        }
        for service in of_kind("Service") {
            let selected = workloads
                .iter()
                .filter(|workload| selects(service, workload));
            if let [workload] = Vec::from_iter(selected)[..] {
                self.behind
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
                self.behind
                    .extend(names.map(|name| (key(canary, &name), target.to_owned())));
            }
        }
        for route in of_kind("HTTPRoute") {
            for (index, rule) in route.list("/spec/rules").iter().enumerate() {
                if let Some(workload) = self.only_workload(route, rule) {
                    self.behind.insert(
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
            let ObjectKey {
                namespace, name, ..
            } = &service.workload;
            let alike = self.traced.entry(name.clone()).or_default();
            alike.insert((namespace.clone(), name.clone()));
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
                self.behind
                    .entry((namespace.to_owned(), name.to_owned()))
                    .or_insert_with(|| workload.name.clone());
            } else if !is_whole {
                shared.extend(workloads);
            }
        }
        shared
    }

    /// Only the names that pods give their service. No status reports those.
    pub(crate) fn aliases(&self) -> Self {
        let all = self.traced.iter();
        let given = all.filter(|(name, alike)| alike.iter().any(|(_, own)| own != *name));
        Self {
            behind: BTreeMap::new(),
            traced: given
                .map(|(name, alike)| (name.clone(), alike.clone()))
                .collect(),
        }
    }

    /// The workload of a rule, if all its backends lead to the same one in the route's namespace.
    fn only_workload(&self, route: &Object, rule: &Value) -> Option<String> {
        let mut workloads = rule["backendRefs"].as_array()?.iter().map(|backend| {
            let namespace = backend["namespace"].as_str();
            let is_local = namespace.is_none_or(|other| other == route.namespace());
            let name = backend["name"].as_str().filter(|_| is_local)?;
            self.behind.get(&key(route, name))
        });
        let first = workloads.next()??;
        workloads
            .all(|other| other == Some(first))
            .then(|| first.clone())
    }

    /// Names the workload in each series of a Service or a route. Any other name may already be a workload's.
    pub(crate) fn rename<M>(&self, series: &mut [Series<M>]) {
        for one in series {
            let Some(key) = one
                .service()
                .map(|name| (one.namespace.clone(), name.to_owned()))
            else {
                continue;
            };
            if let Some(workload) = self.behind.get(&key) {
                one.controller = format!("{SERVICE_PREFIX}{workload}");
            } else if let Some((namespace, workload)) = self.only_traced(&key) {
                one.namespace.clone_from(namespace);
                one.controller = format!("{SERVICE_PREFIX}{workload}");
            }
        }
    }

    /// The same for counts. A service without a namespace stays only if its workload is in one of theirs.
    pub(crate) fn rename_counts(&self, counts: &mut Counts) {
        counts.series.retain_mut(|one| {
            let may_be_anywhere = one.namespace.is_empty() && one.service().is_some();
            self.rename(std::slice::from_mut(one));
            !may_be_anywhere || counts.namespaces.contains(&one.namespace)
        });
    }

    /// The one workload with a name in traces. An empty namespace stands for any.
    fn only_traced(&self, (namespace, name): &(String, String)) -> Option<&(String, String)> {
        let all = self.traced.get(name)?.iter();
        let mut fitting = all.filter(|(other, _)| namespace.is_empty() || other == namespace);
        fitting.next().filter(|_| fitting.next().is_none())
    }
}

/// Its own name, and those that its pods give their service.
fn traced_names(workload: &Object) -> impl Iterator<Item = &str> {
    let metadata = &workload.pod_template()["metadata"];
    let marked = ["labels", "annotations"]
        .into_iter()
        .flat_map(move |marks| SERVICE_KEYS.map(|key| &metadata[marks][key]));
    let containers = workload.pod_spec()["containers"]
        .as_array()
        .into_iter()
        .flatten();
    let variables = containers
        .filter_map(|container| container["env"].as_array())
        .flatten();
    let set = variables
        .filter(|variable| {
            SERVICE_VARIABLES
                .iter()
                .any(|name| variable["name"] == *name)
        })
        .map(|variable| &variable["value"]);
    let given = marked.chain(set).filter_map(Value::as_str);
    given.chain([workload.name()])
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
            drops_port: false,
            has_new_settings: false,
            verification: None,
            in_effect: None,
            previous: None,
        });
        assert!(backends.add_reported(&[&status]).is_empty());
        assert_eq!(Vec::from_iter(backends.behind.values()), ["web"]);
    }

    #[test]
    fn a_service_of_traces_counts_for_the_only_workload_with_its_name() {
        let workload = |namespace: &str, name: &str, traced: &str| {
            let container = json!({"env": [{"name": "OTEL_SERVICE_NAME", "value": traced}]});
            Object(
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": namespace, "name": name},
                "spec": {"template": {"spec": {"containers": [container]}}}}),
            )
        };
        let mut backends = Backends::default();
        backends.add(&[
            workload("shop", "web", "storefront"),
            workload("shop", "db", "db"),
        ]);
        backends.add(&[workload("pay", "db", "db")]);
        assert_eq!(
            Vec::from_iter(backends.aliases().traced.into_keys()),
            ["storefront"]
        );
        for (given, expected) in [
            (["", "service/storefront"], ["shop", "service/web"]),
            (["", "service/web"], ["shop", "service/web"]),
            (["", "service/db"], ["", "service/db"]),
            (["pay", "service/storefront"], ["pay", "service/storefront"]),
        ] {
            let [namespace, controller] = given.map(str::to_owned);
            let mut series = [Series {
                namespace,
                controller,
                metric: (),
                values: Vec::new(),
            }];
            backends.rename(&mut series);
            assert_eq!([&series[0].namespace, &series[0].controller], expected);
        }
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
            let found = backends.behind.get(&(String::new(), name.to_owned()));
            assert_eq!(found.map(String::as_str), expected, "{name}");
        }
    }
}
