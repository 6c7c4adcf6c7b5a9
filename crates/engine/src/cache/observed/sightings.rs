//! The few objects of a cluster that report a security event or run an experiment, so that no target scans for them.
//!
//! Guarantees: an entry counts only while regraft can see its object (I7).

use super::ObservedCluster;
use regraft_detect::experiment::{CHAOS_MESH, Experiment, LITMUS};
use regraft_detect::security::{Report, SecurityEvent, Violation};
use regraft_model::drill::{ALLOWED, ChaosTool, DRILLS_LABEL, DrillGround};
use regraft_model::object::APPLICATION_LABEL;
use regraft_model::{Object, ObjectKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The groups and kinds of policy reports.
const REPORTS: [(&str, &str); 2] = [
    ("wgpolicyk8s.io", "PolicyReport"),
    ("openreports.io", "Report"),
];
/// Most experiments in a status, which is replicated.
const MAX_EXPERIMENTS: usize = 4;

/// Entries by the key of their object.
#[derive(Debug, Default)]
pub(super) struct Sightings {
    drills: BTreeMap<ObjectKey, Experiment>,
    chaos: BTreeMap<ObjectKey, Experiment>,
    /// By namespace first.
    events: BTreeMap<(String, ObjectKey), Vec<SecurityEvent>>,
    /// An object without limits, whatever its group, and the report that says so.
    without_limits: BTreeSet<(ObjectKey, ObjectKey)>,
}

impl Sightings {
    /// Indexes an object of an application; none if it was deleted.
    pub(super) fn index_own(&mut self, key: &ObjectKey, object: Option<&Object>) {
        let applied = object.filter(|object| object.label(APPLICATION_LABEL).is_some());
        put(
            &mut self.drills,
            key,
            applied.and_then(Experiment::of_drill),
        );
    }

    /// Indexes an object of another controller; none if it was deleted. `versions` has it before and after the change.
    pub(super) fn index_foreign(
        &mut self,
        key: &ObjectKey,
        object: Option<&Object>,
        versions: &[Object],
    ) {
        put(&mut self.chaos, key, object.and_then(Experiment::of_tool));
        if REPORTS.contains(&(&key.group, &key.kind)) {
            let events = object.map(|object| Report::of(object).events);
            let place = (key.namespace.clone(), key.clone());
            put(
                &mut self.events,
                &place,
                events.filter(|events| !events.is_empty()),
            );
            let entry =
                |(kind, name): (&str, &str)| (core_key(kind, &key.namespace, name), key.clone());
            for old in versions.iter().flat_map(Report::without_limits) {
                self.without_limits.remove(&entry(old));
            }
            let current = object.into_iter().flat_map(Report::without_limits);
            self.without_limits.extend(current.map(entry));
        }
    }
}

fn put<K: Ord + Clone, V>(entries: &mut BTreeMap<K, V>, key: &K, value: Option<V>) {
    match value {
        Some(value) => entries.insert(key.clone(), value),
        None => entries.remove(key),
    };
}

impl ObservedCluster {
    /// The names of the experiments under way in some namespaces, drills first.
    pub(crate) fn experiments(&self, now: Timestamp, namespaces: &BTreeSet<&str>) -> Vec<String> {
        let Sightings { drills, chaos, .. } = &self.sightings;
        let seen = chaos.iter().filter(|(key, _)| self.foreign.shows(key));
        let all = drills.iter().chain(seen).map(|(_, experiment)| experiment);
        let affecting = all.filter(|experiment| {
            namespaces
                .iter()
                .any(|namespace| experiment.affects(now, namespace))
        });
        affecting
            .take(MAX_EXPERIMENTS)
            .map(|experiment| experiment.name.clone())
            .collect()
    }

    /// The events that the policy reports of a namespace hold.
    pub(crate) fn reported_events<'a>(
        &'a self,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a SecurityEvent> {
        let range = self
            .sightings
            .events
            .range((namespace.to_owned(), ObjectKey::default())..);
        range
            .take_while(move |((own, _), _)| own == namespace)
            .filter(|((_, key), _)| self.foreign.shows(key))
            .flat_map(|(_, events)| events)
    }

    /// Whether a policy report finds a workload without limits.
    pub(crate) fn is_reported_without_limits(&self, workload: &ObjectKey) -> bool {
        let subject = core_key(&workload.kind, &workload.namespace, &workload.name);
        let first = (subject.clone(), ObjectKey::default());
        let entries = self.sightings.without_limits.range(first..);
        entries
            .take_while(|(other, _)| *other == subject)
            .any(|(_, report)| self.foreign.shows(report))
    }

    /// The audit findings of a namespace. It reads all of its reports.
    pub(crate) fn violations(&self, namespace: &str) -> Vec<Violation> {
        let kinds = REPORTS.iter();
        let reports = kinds.flat_map(|(group, kind)| self.foreign.within(group, kind, namespace));
        reports
            .flat_map(|report| Report::of(report).violations)
            .collect()
    }

    /// The NetworkPolicies of a namespace; none if regraft cannot list them.
    pub(crate) fn network_policies(&self, namespace: &str) -> Option<Vec<&Object>> {
        let (group, kind) = ("networking.k8s.io", "NetworkPolicy");
        let is_listed = self.foreign.is_listed(group, kind);
        is_listed.then(|| self.foreign.within(group, kind, namespace).collect())
    }

    /// All pods of a namespace.
    pub(crate) fn pods_in(&self, namespace: &str) -> Vec<&Object> {
        let keys = self.live.keys_like(core_key("Pod", namespace, ""));
        keys.filter_map(|key| self.live.get(key)).collect()
    }

    /// One pod, if it exists.
    pub(crate) fn pod(&self, namespace: &str, name: &str) -> Option<&Object> {
        self.live.get(&core_key("Pod", namespace, name))
    }

    /// The parts of this cluster that a drill in some namespaces may use.
    pub(crate) fn drill_ground(&self, now: Timestamp, namespaces: &BTreeSet<&str>) -> DrillGround {
        let allows = |object: &&Object| object.label(DRILLS_LABEL) == Some(ALLOWED);
        // A member that may not list all Namespaces still sees those that it applies.
        let applied = namespaces
            .iter()
            .filter_map(|name| self.live.get(&core_key("Namespace", "", name)));
        let all = self.foreign.of("", "Namespace").chain(applied);
        let own = all.filter(|object| namespaces.contains(object.name()));
        let nodes = self.live.keys_like(core_key("Node", "", ""));
        let ready = nodes.filter_map(|key| self.live.get(key)).filter(|node| {
            let mut conditions = node.list("/status/conditions").iter();
            conditions
                .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
        });
        let tools = [
            (ChaosTool::ChaosMesh, CHAOS_MESH, "StressChaos"),
            (ChaosTool::Litmus, LITMUS, "ChaosEngine"),
        ];
        let tools = tools
            .into_iter()
            .filter(|(_, group, kind)| self.foreign.is_listed(group, kind));
        DrillGround {
            namespaces: own
                .filter(allows)
                .map(|object| object.name().to_owned())
                .collect(),
            nodes: ready
                .filter(allows)
                .map(|node| node.name().to_owned())
                .collect(),
            tools: tools.map(|(tool, ..)| tool).collect(),
            experiments: self.experiments(now, namespaces),
            needs_signature: false,
        }
    }
}

fn core_key(kind: &str, namespace: &str, name: &str) -> ObjectKey {
    ObjectKey {
        group: String::new(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}
