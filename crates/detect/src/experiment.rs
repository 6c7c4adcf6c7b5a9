//! Recognises faults that people cause on purpose: drills, and the objects of Chaos Mesh and Litmus.

use regraft_model::drill::Drill;
use regraft_model::{Object, Seconds, Timestamp};
use serde_json::Value;
use std::collections::BTreeSet;

/// The API group of Chaos Mesh.
pub const CHAOS_MESH: &str = "chaos-mesh.org";
/// The API group of Litmus.
pub const LITMUS: &str = "litmuschaos.io";
/// How long a kill counts. Chaos Mesh kills once, and then shows the experiment as running for ever.
const KILL_LASTS: Seconds = Seconds(600);
/// The names of Litmus's experiments on nodes begin with one of these.
const ON_NODES: [&str; 3] = ["node-", "kubelet-", "docker-service-"];

/// An experiment that has begun.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Experiment {
    /// The tag for incidents.
    pub name: String,
    /// The namespaces that it targets; none if it targets a node, and so any namespace.
    namespaces: Option<BTreeSet<String>>,
    /// Its end, if the object will not show that.
    until: Option<Timestamp>,
}

impl Experiment {
    /// The experiment of a chaos tool's object; none before it begins, and after it ends.
    #[must_use]
    pub fn of_tool(object: &Object) -> Option<Self> {
        match object.group() {
            CHAOS_MESH => chaos_mesh(object),
            LITMUS => litmus(object),
            _ => None,
        }
    }

    /// The drill that an applied object is marked with.
    #[must_use]
    pub fn of_drill(object: &Object) -> Option<Self> {
        let drill = Drill::of(object)?;
        let own = BTreeSet::from([object.namespace().to_owned()]);
        Some(Self {
            name: drill.tag(),
            namespaces: (!drill.kind.is_about_a_node()).then_some(own),
            until: Some(drill.until),
        })
    }

    /// Whether it affects a namespace now.
    #[must_use]
    pub fn affects(&self, now: Timestamp, namespace: &str) -> bool {
        self.until.is_none_or(|until| now < until)
            && self
                .namespaces
                .as_ref()
                .is_none_or(|targets| targets.contains(namespace))
    }
}

fn chaos_mesh(object: &Object) -> Option<Experiment> {
    let mut conditions = object.list("/status/conditions").iter();
    let recovers = conditions
        .any(|condition| condition["type"] == "AllRecovered" && condition["status"] == "False");
    let has_targets = !object
        .list("/status/experiment/containerRecords")
        .is_empty();
    if !has_targets || !(object.text("/status/experiment/desiredPhase") == "Run" || recovers) {
        return None;
    }
    let until = match object.text("/spec/action") {
        "pod-kill" | "container-kill" => {
            let created = Timestamp::parse_rfc3339(object.text("/metadata/creationTimestamp"))?;
            Some(created.plus(KILL_LASTS))
        }
        _ => None,
    };
    let spec = &object.0["spec"];
    let selectors = [&spec["selector"], &spec["target"]["selector"]];
    let named = selectors.into_iter().flat_map(|selector| {
        let of_pods = selector["pods"].as_object().into_iter().flatten();
        let listed = items(&selector["namespaces"]).filter_map(Value::as_str);
        listed.chain(of_pods.map(|(namespace, _)| namespace.as_str()))
    });
    Some(Experiment {
        name: name("Chaos Mesh", object),
        namespaces: Some(or_own(object, named)),
        until,
    })
}

fn litmus(object: &Object) -> Option<Experiment> {
    let states = ["/spec/engineState", "/status/engineStatus"].map(|pointer| object.text(pointer));
    if states != ["active", "initialized"] {
        return None;
    }
    let spec = &object.0["spec"];
    let mut names =
        items(&spec["experiments"]).filter_map(|experiment| experiment["name"].as_str());
    let is_on_nodes = names.any(|name| ON_NODES.iter().any(|prefix| name.starts_with(prefix)));
    let selected = ["workloads", "pods"].into_iter();
    let selected = selected.flat_map(|field| items(&spec["selectors"][field]));
    let named = selected.map(|selector| &selector["namespace"]);
    let named = named.chain([&spec["appinfo"]["appns"]]);
    Some(Experiment {
        name: name("Litmus", object),
        namespaces: (!is_on_nodes).then(|| or_own(object, named.filter_map(Value::as_str))),
        until: None,
    })
}

fn name(tool: &str, object: &Object) -> String {
    let (kind, namespace, name) = (object.kind(), object.namespace(), object.name());
    format!("{tool} {kind} {namespace}/{name}")
}

/// An experiment that names no namespace targets its own.
fn or_own<'a>(object: &Object, named: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    let named = named
        .filter(|namespace| !namespace.is_empty())
        .map(str::to_owned);
    let mut all: BTreeSet<String> = named.collect();
    if all.is_empty() {
        all.insert(object.namespace().to_owned());
    }
    all
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
