//! What an action reaches, in the terms of a boundary.

use crate::admission::signal_of;
use crate::case::Case;
use crate::trial::affected;
use regraft_model::access::ANY;
use regraft_model::boundary::Boundary;
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::Action;
use regraft_model::{
    Application, ApplicationName, ClusterName, Edit, Incident, ObjectKey, Plan, facts,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// The things that an action changes in one application.
pub(super) struct Reach<'a> {
    application: &'a ApplicationName,
    clusters: &'a [ClusterName],
    things: Vec<Thing>,
}

#[derive(Clone)]
enum Thing {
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
            && clusters.any(|it| names(named(), it.as_str()))
            && self.things.iter().any(|it| it.is_within(boundary))
    }
}

impl Thing {
    fn is_within(&self, boundary: &Boundary) -> bool {
        let workloads = || boundary.workloads.iter().map(String::as_str);
        let has = |namespace| names(boundary.namespaces.iter().map(String::as_str), namespace);
        match self {
            Self::Object(key) => has(&key.namespace) && names(workloads(), &key.name),
            Self::Pod { namespace, name } => {
                let mut owners = name.match_indices('-').map(|(end, _)| &name[..end]);
                let is_named = |it: &str| names(workloads(), it);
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
        || list.any(|it| match it.strip_suffix(ANY) {
            Some(prefix) => name.starts_with(prefix),
            None => it == name,
        })
}

/// The reach of a drafted action. Without edits it is only what the action names.
pub(super) fn reach_of<'a>(case: &Case<'a>, action: &'a Action, edits: &[Edit]) -> Vec<Reach<'a>> {
    let application = case.application;
    if let Action::Operate(operation) = action {
        let namespaces = signal_of(case, operation).and_then(|signal| facts::NAMESPACES.of(signal));
        return of_operation(case, operation, namespaces);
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

/// The reach of a committed plan, as far as its incident tells.
pub(super) fn reach_of_repair<'a>(
    case: &Case<'a>,
    incident: &Incident,
    plan: &'a Plan,
) -> Vec<Reach<'a>> {
    if let Action::Operate(operation) = &plan.action {
        let mut signals = incident.signals.values().flatten();
        let signal = signals.find(|it| it.workload == operation.task.subject());
        let namespaces = signal.and_then(|signal| facts::NAMESPACES.of(signal));
        return of_operation(case, operation, namespaces);
    }
    let application = case.fleet.applications.get(&plan.application);
    let reach = application.map(|it| of_keys(it, named(incident, &plan.action)));
    reach.into_iter().collect()
}

/// The objects that an action is about.
fn named(incident: &Incident, action: &Action) -> BTreeSet<ObjectKey> {
    let Some(subject) = action.subject() else {
        let findings = incident.targets.values().flatten();
        let failing = findings.map(|it| it.symptom.workload.clone());
        let leaking = incident.signals.values().flatten();
        return failing
            .chain(leaking.map(|it| it.workload.clone()))
            .collect();
    };
    let changed = action.adjustments().into_iter().map(|it| it.object);
    changed.chain([subject]).collect()
}

/// A manifest reaches every cluster of its application, a paused one later.
fn of_keys(application: &Application, keys: BTreeSet<ObjectKey>) -> Reach<'_> {
    Reach {
        application: &application.name,
        clusters: &application.clusters,
        things: keys.into_iter().map(Thing::Object).collect(),
    }
}

/// An eviction also reaches the applications that live in the pod's namespace.
fn of_operation<'a>(
    case: &Case<'a>,
    operation: &'a Operation,
    namespaces: Option<Vec<String>>,
) -> Vec<Reach<'a>> {
    let mut things: Vec<Thing> = match (&operation.task, namespaces) {
        (Task::Drain { .. }, None) => vec![Thing::Anything],
        (Task::Drain { .. }, Some(listed)) => listed.into_iter().map(Thing::Namespace).collect(),
        (Task::Evict { pods, .. }, _) => pods
            .iter()
            .map(|pod| Thing::Pod {
                namespace: pod.namespace.clone(),
                name: pod.name.clone(),
            })
            .collect(),
        _ => Vec::new(),
    };
    let mut reach = Vec::new();
    for other in case.fleet.applications.values() {
        let own = things.iter().filter(|it| it.may_be_in(&other.namespace));
        let own: Vec<Thing> = own.cloned().collect();
        let is_there = || {
            other
                .clusters
                .iter()
                .any(|it| operation.clusters.contains(it))
        };
        if !own.is_empty() && is_there() {
            reach.push(Reach {
                application: &other.name,
                clusters: &operation.clusters,
                things: own,
            });
        }
    }
    things.push(Thing::Object(operation.task.subject()));
    reach.push(Reach {
        application: &operation.application,
        clusters: &operation.clusters,
        things,
    });
    reach
}
