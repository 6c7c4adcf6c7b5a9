//! Mistakes between the objects of a cluster that Git alone shows, across all of its applications.
//!
//! Guarantees: every problem is a warning, because Git does not show the whole cluster. A webhook may add a container with the
//! port, a container may listen without declaring it, and an operator may create the object. A name that Git never had is no
//! problem. The time grows with the number of objects in all targets.

use crate::fields::excerpt;
use crate::manifests::{NOT_CHECKED, Rendered, RenderedObject};
use crate::services::{selects, unmatched_ports};
use regraft_model::config::Application;
use regraft_model::references::references;
use regraft_model::{ApplicationName, ClusterName, Location, Object, ObjectKey, Problem, Severity};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const SERVICE: &str = "Service";
const CONFIG_MAP: &str = "ConfigMap";
/// Where a custom resource names what its operator creates: SealedSecret, ExternalSecret, Certificate and their like.
const CREATED_NAMES: [&str; 4] = [
    "/metadata/name",
    "/spec/target/name",
    "/spec/secretName",
    "/spec/destination/name",
];
/// Most declared ports that a message lists.
const MAX_LISTED_PORTS: usize = 8;

/// The part of an application's objects that ties them to others.
#[derive(Clone, Debug)]
pub struct Wiring {
    application: ApplicationName,
    clusters: Vec<ClusterName>,
    /// False if a file with errors may hide objects.
    is_complete: bool,
    workloads: Vec<RenderedObject>,
    services: Vec<RenderedObject>,
    /// Its Services, ConfigMaps and Secrets, each with the Services that its data names.
    named: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
    /// The namespaces and names of the objects that operators may create for it.
    operated: BTreeSet<(String, String)>,
}

impl Wiring {
    /// The wiring of one rendered application.
    #[must_use]
    pub fn of(application: &Application, rendered: &Rendered) -> Self {
        let hides = |problem: &Problem| {
            problem.severity == Severity::Error || problem.reason == NOT_CHECKED
        };
        let mut wiring = Self {
            application: application.name.clone(),
            clusters: application.clusters.clone(),
            is_complete: !rendered.problems.iter().any(hides),
            workloads: Vec::new(),
            services: Vec::new(),
            named: BTreeMap::new(),
            operated: BTreeSet::new(),
        };
        rendered.objects.iter().for_each(|found| wiring.add(found));
        wiring
    }

    /// About the bytes that it takes in memory.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let objects = self.workloads.iter().chain(&self.services);
        let hosts: usize = self.named.values().map(BTreeSet::len).sum();
        let names = self.named.len() + hosts + self.operated.len();
        let bytes = objects.map(|found| crate::memory_bytes(&found.object.0));
        bytes.sum::<usize>() + names * size_of::<ObjectKey>()
    }

    fn add(&mut self, found: &RenderedObject) {
        let object = &found.object;
        match (object.group(), object.kind()) {
            ("", CONFIG_MAP) => {
                let data = object.0["data"].as_object().into_iter().flatten();
                let texts = data.filter_map(|(_, value)| value.as_str());
                let hosts = texts.flat_map(|text| hosts_in(text, object.namespace()));
                self.named.insert(object.key(), hosts.collect());
            }
            ("", kind @ (SERVICE | "Secret")) => {
                self.named.insert(object.key(), BTreeSet::new());
                self.services
                    .extend((kind == SERVICE).then(|| found.clone()));
            }
            _ if !object.pod_list("containers").is_empty() => self.workloads.push(found.clone()),
            (group, _) if is_operated(group) => {
                let names = CREATED_NAMES.map(|pointer| object.text(pointer).to_owned());
                let namespace = object.namespace();
                self.operated
                    .extend(names.map(|name| (namespace.to_owned(), name)));
            }
            _ => {}
        }
    }
}

/// Whether the objects of a group may make an operator create others. Routes and monitors often share the name of their Service.
fn is_operated(group: &str) -> bool {
    const PASSIVE: [&str; 5] = [
        ".k8s.io",
        ".istio.io",
        "monitoring.coreos.com",
        "route.openshift.io",
        "traefik.io",
    ];
    group.contains('.') && !PASSIVE.iter().any(|passive| group.ends_with(passive))
}

/// The target ports that no selected container declares, and the objects of `before` that are gone and still named.
#[must_use]
pub fn wiring_problems(before: &[Wiring], now: &[Wiring]) -> Vec<Problem> {
    let before = by_cluster(before);
    let mut problems = BTreeSet::new();
    for (cluster, applications) in by_cluster(now) {
        problems.extend(ports(&applications));
        if let Some(before) = before.get(cluster) {
            problems.extend(removals(before, &applications));
        }
    }
    problems.into_iter().collect()
}

fn by_cluster(all: &[Wiring]) -> BTreeMap<&ClusterName, Vec<&Wiring>> {
    let mut clusters: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for wiring in all {
        for cluster in &wiring.clusters {
            clusters.entry(cluster).or_default().push(wiring);
        }
    }
    clusters
}

fn ports(applications: &[&Wiring]) -> Vec<Problem> {
    let mut by_label: BTreeMap<_, Vec<&Object>> = BTreeMap::new();
    for found in applications.iter().flat_map(|wiring| &wiring.workloads) {
        let workload = &found.object;
        for label in labels(workload, &workload.pod_template()["metadata"]["labels"]) {
            by_label.entry(label).or_default().push(workload);
        }
    }
    let mut problems = Vec::new();
    for found in applications.iter().flat_map(|wiring| &wiring.services) {
        let service = &found.object;
        // Each selected workload has the rarest label of the selector.
        let candidates = labels(service, &service.0["spec"]["selector"])
            .map(|label| by_label.get(&label).map_or(&[][..], Vec::as_slice))
            .min_by_key(|workloads| workloads.len())
            .unwrap_or_default();
        let unmatched = unmatched_ports(service, candidates).into_iter();
        problems.extend(unmatched.map(|port| unmatched_port(found, port, candidates)));
    }
    problems
}

/// Each label as namespace, key and value.
fn labels<'a>(
    object: &'a Object,
    labels: &'a Value,
) -> impl Iterator<Item = (&'a str, &'a str, &'a str)> {
    let all = labels.as_object().into_iter().flatten();
    all.filter_map(|(key, value)| Some((object.namespace(), key.as_str(), value.as_str()?)))
}

fn unmatched_port(service: &RenderedObject, port: &Value, candidates: &[&Object]) -> Problem {
    let field = if port.is_string() {
        "name"
    } else {
        "containerPort"
    };
    let selected = candidates
        .iter()
        .filter(|workload| selects(&service.object, workload));
    let containers = selected.flat_map(|workload| workload.pod_list("containers"));
    let declared = containers.flat_map(|container| items(&container["ports"]));
    let declared = BTreeSet::from_iter(declared.filter_map(|port| port.get(field)).map(quoted));
    let declared = Vec::from_iter(declared.into_iter().take(MAX_LISTED_PORTS));
    let action = if declared.is_empty() {
        "give the container's port this name, or set `targetPort` to its number".to_owned()
    } else {
        let declared = declared.join(" or ");
        format!("set `targetPort` to {declared}, or add the port to the container")
    };
    let message = format!(
        "{} sends requests to the port {}, which no selected container declares",
        service.object.key(),
        quoted(port)
    );
    warning(&service.location, "UnmatchedTargetPort", message, action)
}

fn quoted(port: &Value) -> String {
    match port {
        Value::String(name) => format!("`{}`", excerpt(name)),
        number => number.to_string(),
    }
}

fn removals(before: &[&Wiring], now: &[&Wiring]) -> Vec<Problem> {
    let named = BTreeMap::from_iter(now.iter().flat_map(|wiring| &wiring.named));
    let operated = BTreeSet::from_iter(now.iter().flat_map(|wiring| &wiring.operated));
    let incomplete = now.iter().filter(|wiring| !wiring.is_complete);
    let incomplete = BTreeSet::from_iter(incomplete.map(|wiring| &wiring.application));
    let mut removed = BTreeMap::new();
    for wiring in before {
        let gone = wiring.named.keys().filter(|key| {
            !named.contains_key(key)
                && !operated.contains(&(key.namespace.clone(), key.name.clone()))
                && !incomplete.contains(&wiring.application)
        });
        removed.extend(gone.map(|key| (key, &wiring.application)));
    }
    let mut problems = Vec::new();
    let workloads = now.iter().flat_map(|wiring| &wiring.workloads);
    for found in workloads.take_while(|_| !removed.is_empty()) {
        let workload = found.object.key();
        for key in needs(&found.object, &named) {
            problems.extend(removed.get(&key).map(|application| {
                let message = format!(
                    "{workload} refers to {key}, which the application `{application}` no longer has"
                );
                let action = format!("restore the {}, or remove the reference", key.kind);
                warning(&found.location, "RemovedButNamed", message, action)
            }));
        }
    }
    problems
}

/// The objects that the pods of a workload cannot start without, and the Services that its settings name.
fn needs(
    workload: &Object,
    named: &BTreeMap<&ObjectKey, &BTreeSet<ObjectKey>>,
) -> BTreeSet<ObjectKey> {
    let namespace = workload.namespace();
    let mut found = BTreeSet::new();
    for reference in references(workload) {
        let key = core_key(reference.kind, namespace, reference.name);
        found.extend(named.get(&key).into_iter().copied().flatten().cloned());
        found.extend((!reference.is_optional).then_some(key));
    }
    let lists = ["initContainers", "containers"].map(|list| workload.pod_list(list));
    for container in lists.into_iter().flatten() {
        let values = items(&container["env"]).map(|variable| &variable["value"]);
        let all = values
            .chain(items(&container["command"]))
            .chain(items(&container["args"]));
        // A workload's own name is also the name of its traces and logs.
        let texts = all
            .filter_map(Value::as_str)
            .filter(|text| *text != workload.name());
        found.extend(texts.flat_map(|text| hosts_in(text, namespace)));
    }
    found.insert(core_key(
        SERVICE,
        namespace,
        workload.text("/spec/serviceName"),
    ));
    found
}

/// The Services that a text may name. A single word counts only as the whole text, before a port, or in a URL.
fn hosts_in<'a>(text: &'a str, own: &'a str) -> impl Iterator<Item = ObjectKey> {
    let is_in_address = |c: char| c.is_ascii_alphanumeric() || "-._:/@".contains(c);
    let words = text.split(move |c| !is_in_address(c));
    words.flat_map(move |word| {
        if let Some(name) = word.strip_suffix("_SERVICE_HOST") {
            return vec![core_key(
                SERVICE,
                own,
                &name.to_lowercase().replace('_', "-"),
            )];
        }
        let address = word.split_once("://").map_or(word, |(_, rest)| rest);
        let address = address.rsplit('@').next().unwrap_or_default();
        let is_url = address != word;
        let authority = address.trim_start_matches('/').split('/').next();
        let authority = authority.filter(|_| is_url || !word.starts_with('/'));
        let authority = authority.unwrap_or_default();
        let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
        let is_host = is_url || host == text || port.parse::<u16>().is_ok();
        let service = |namespace, name| core_key(SERVICE, namespace, name);
        match Vec::from_iter(host.split('.'))[..] {
            // The second is one pod of a StatefulSet.
            [name, namespace, "svc", ..] | [_, name, namespace, "svc", ..] => {
                vec![service(namespace, name)]
            }
            [name] if is_host => vec![service(own, name)],
            [first, second] if is_host => vec![service(second, first), service(own, second)],
            _ => Vec::new(),
        }
    })
}

fn core_key(kind: &str, namespace: &str, name: &str) -> ObjectKey {
    ObjectKey {
        group: String::new(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn warning(location: &Location, reason: &str, message: String, action: String) -> Problem {
    Problem {
        location: location.clone(),
        severity: Severity::Warning,
        reason: reason.to_owned(),
        message,
        action,
    }
}
