//! The objects and pods that an action affects, for matching against boundaries.

use crate::admission::signal_of;
use crate::case::Case;
use crate::trial::affected;
use regraft_model::access::ANY;
use regraft_model::boundary::Boundary;
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, Count};
use regraft_model::{
    Application, ApplicationName, ClusterName, Edit, Incident, ObjectKey, Plan, facts,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// The resources that an action changes in one application.
pub(super) struct Reach<'a> {
    application: &'a ApplicationName,
    clusters: &'a [ClusterName],
    resources: Vec<Resource>,
}

#[derive(Clone)]
enum Resource {
    Object(ObjectKey),
    /// A pod. Its name begins with that of its workload.
    Pod {
        namespace: String,
        name: String,
    },
    /// Any pod of a namespace.
    Namespace(String),
    /// Any pod.
    Anything,
}

impl Reach<'_> {
    pub(super) fn is_within(&self, boundary: &Boundary) -> bool {
        let mut clusters = self.clusters.iter();
        let applications = boundary.applications.iter().map(ApplicationName::as_str);
        let named = || boundary.clusters.iter().map(ClusterName::as_str);
        names(applications, self.application.as_str())
            && clusters.any(|cluster| names(named(), cluster.as_str()))
            && self
                .resources
                .iter()
                .any(|resource| resource.is_within(boundary))
    }
}

impl Resource {
    fn is_within(&self, boundary: &Boundary) -> bool {
        let workloads = || boundary.workloads.iter().map(String::as_str);
        let has = |namespace| names(boundary.namespaces.iter().map(String::as_str), namespace);
        match self {
            Self::Object(key) => has(&key.namespace) && names(workloads(), &key.name),
            Self::Pod { namespace, name } => {
                let mut owners = name.match_indices('-').map(|(end, _)| &name[..end]);
                let is_named = |owner: &str| names(workloads(), owner);
                has(namespace) && (is_named(name) || owners.any(is_named))
            }
            Self::Namespace(namespace) => has(namespace),
            Self::Anything => true,
        }
    }

    fn may_be_in(&self, wanted: &str) -> bool {
        match self {
            Self::Object(_) => false,
            Self::Pod { namespace, .. } | Self::Namespace(namespace) => namespace == wanted,
            Self::Anything => true,
        }
    }
}

/// Whether a list of a boundary covers a name. An empty one covers all.
fn names<'a>(mut list: impl ExactSizeIterator<Item = &'a str>, name: &str) -> bool {
    list.len() == 0
        || list.any(|pattern| match pattern.strip_suffix(ANY) {
            Some(prefix) => name.starts_with(prefix),
            None => pattern == name,
        })
}

/// The reach of a drafted action. Without edits, it covers only the objects that the action names.
pub(super) fn reach_of<'a>(case: &Case<'a>, action: &'a Action, edits: &[Edit]) -> Vec<Reach<'a>> {
    let application = case.application;
    if let Action::Operate(operation) = action {
        let namespaces = signal_of(case, operation).and_then(|signal| facts::NAMESPACES.of(signal));
        return of_operation(case, operation, namespaces);
    }
    if action.counts().iter().any(|count| count.floor.is_some()) {
        return of_counts(action.counts());
    }
    let mut keys = named(case.incident, action);
    if edits.is_empty() {
        return vec![of_keys(application, keys)];
    }
    if let Ok(after) = case.after(edits) {
        let before = manifests(application, &case.history.tip);
        keys.extend(affected(&before, &manifests(application, &after)));
    }
    let readers = case.readers(edits);
    let others = readers.iter().filter_map(|reader| {
        let application = case.fleet.applications.get(&reader.name)?;
        Some(of_keys(application, reader.affected.clone()))
    });
    [of_keys(application, keys)]
        .into_iter()
        .chain(others)
        .collect()
}

/// The other applications that an action changes, or may change.
pub(crate) fn also_changed(
    case: &Case<'_>,
    action: &Action,
    edits: &[Edit],
) -> BTreeSet<ApplicationName> {
    let mut changed = BTreeSet::new();
    if matches!(action, Action::Operate(_)) {
        changed.extend(
            reach_of(case, action, edits)
                .iter()
                .map(|reach| reach.application.clone()),
        );
    } else {
        changed.extend(case.readers(edits).iter().map(|reader| reader.name.clone()));
        if let Ok(trial) = case.trial(edits) {
            changed.extend(trial.possible_readers.iter().cloned());
        }
    }
    changed.remove(&case.application.name);
    changed
}

/// The reach of a committed plan, as far as its incident records it.
pub(super) fn reach_of_repair<'a>(
    case: &Case<'a>,
    incident: &Incident,
    plan: &'a Plan,
) -> Vec<Reach<'a>> {
    if let Action::Operate(operation) = &plan.action {
        let mut signals = incident.signals.values().flatten();
        let signal = signals.find(|signal| signal.workload == operation.task.subject());
        let namespaces = signal.and_then(|signal| facts::NAMESPACES.of(signal));
        return of_operation(case, operation, namespaces);
    }
    if let Action::Rescale(rescale) = &plan.action {
        return of_counts(&rescale.counts);
    }
    let application = case.fleet.applications.get(&plan.application);
    let reach = application.map(|application| of_keys(application, named(incident, &plan.action)));
    reach.into_iter().collect()
}

pub(super) fn of_counts(counts: &[Count]) -> Vec<Reach<'_>> {
    let reach = counts.iter().map(|Count { target, scale, .. }| Reach {
        application: &target.application,
        clusters: std::slice::from_ref(&target.cluster),
        resources: [&scale.workload, scale.object()]
            .map(|key| Resource::Object(key.clone()))
            .into(),
    });
    reach.collect()
}

/// The objects that an action is about.
fn named(incident: &Incident, action: &Action) -> BTreeSet<ObjectKey> {
    let Some(subject) = action.subject() else {
        let findings = incident.targets.values().flatten();
        let failing = findings.map(|finding| finding.symptom.workload.clone());
        let leaking = incident.signals.values().flatten();
        return failing
            .chain(leaking.map(|signal| signal.workload.clone()))
            .collect();
    };
    let changed = action.adjustments().into_iter().map(|change| change.object);
    changed.chain([subject]).collect()
}

/// A manifest reaches every cluster of its application, a paused one later.
pub(super) fn of_keys(application: &Application, keys: BTreeSet<ObjectKey>) -> Reach<'_> {
    Reach {
        application: &application.name,
        clusters: &application.clusters,
        resources: keys.into_iter().map(Resource::Object).collect(),
    }
}

/// An eviction also reaches the applications that live in the pod's namespace.
fn of_operation<'a>(
    case: &Case<'a>,
    operation: &'a Operation,
    namespaces: Option<Vec<String>>,
) -> Vec<Reach<'a>> {
    let mut resources: Vec<Resource> = match (&operation.task, namespaces) {
        (Task::Drain { .. } | Task::ReplaceNode { .. }, None) => vec![Resource::Anything],
        (Task::Drain { .. } | Task::ReplaceNode { .. }, Some(listed)) => {
            listed.into_iter().map(Resource::Namespace).collect()
        }
        (Task::Evict { pods, .. }, _) => pods
            .iter()
            .map(|pod| Resource::Pod {
                namespace: pod.namespace.clone(),
                name: pod.name.clone(),
            })
            .collect(),
        _ => Vec::new(),
    };
    let mut reach = Vec::new();
    for other in case.fleet.applications.values() {
        let own = resources
            .iter()
            .filter(|resource| resource.may_be_in(&other.namespace));
        let own: Vec<Resource> = own.cloned().collect();
        let is_there = || {
            other
                .clusters
                .iter()
                .any(|cluster| operation.clusters.contains(cluster))
        };
        if !own.is_empty() && is_there() {
            reach.push(Reach {
                application: &other.name,
                clusters: &operation.clusters,
                resources: own,
            });
        }
    }
    resources.push(Resource::Object(operation.task.subject()));
    reach.push(Reach {
        application: &operation.application,
        clusters: &operation.clusters,
        resources,
    });
    reach
}
