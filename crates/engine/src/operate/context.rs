//! The facts that decide the next step of an operation.

use super::sending::OperationRunner;
use crate::cache::CacheGap;
use crate::{ObservedCluster, Target};
use regraft_model::apply::{Act, ApplyFailure, KindVersion};
use regraft_model::finding::TargetStatus;
use regraft_model::incident::Repair;
use regraft_model::operation::{Incarnation, Operation, Progress, marked_for};
use regraft_model::plan::Delivery;
use regraft_model::{Application, Incident, Object, SignalClass, Timestamp};
use std::collections::BTreeSet;

/// One target at one moment.
pub(super) struct TargetContext<'a> {
    pub(super) target: Target<'a>,
    pub(super) now: Timestamp,
    /// The status that this reconcile has derived so far.
    pub(super) status: &'a TargetStatus,
    pub(super) application: &'a Application,
    pub(super) observed: &'a ObservedCluster,
    pub(super) runner: &'a OperationRunner,
}

/// One operation in that target.
pub(super) struct OperationContext<'a> {
    pub(super) site: &'a TargetContext<'a>,
    pub(super) progress: &'a Progress,
}

/// The state of the work of an operation that has begun.
pub(super) enum Work {
    /// These acts come next; none while it waits for the cluster.
    InProgress(Vec<Act>, String),
    Done(String),
    Failed(String),
    /// A person has uncordoned its node.
    Lifted,
}

impl<'a> TargetContext<'a> {
    /// The node or pod, unless it is gone or has a successor of the same name.
    pub(super) fn live(&self, wanted: &Incarnation) -> Option<&'a Object> {
        let live = self.observed.live.get(&wanted.key());
        live.filter(|live| live.uid() == wanted.uid)
    }

    /// Why regraft cannot see all objects that an operation is about.
    pub(super) fn cache_gap(&self, operation: &Operation) -> Option<CacheGap> {
        let kind = match (operation.task.node(), operation.task.object()) {
            (Some(_), _) => KindVersion::new("v1", "Node"),
            (_, Some(object)) => return self.unseen(KindVersion::of(object)),
            _ => operation.task.subject().workload_kind().kind_version(),
        };
        self.observed.pod_cache_gap().or_else(|| self.unseen(kind))
    }

    fn unseen(&self, kind: KindVersion) -> Option<CacheGap> {
        self.observed.cache_gap(&BTreeSet::from([kind]))
    }

    /// The incident that pushed an operation and has ended since, with or without an answer to that push.
    pub(super) fn abandoned_by(&self, operation: &Operation) -> Option<&'a Incident> {
        let incident = self.target.state.incidents.get(&operation.incident()?)?;
        let mut plans = incident.plan.iter();
        let is_pushed =
            plans.any(|plan| plan.id.as_str() == operation.name && plan.delivery == Delivery::Push);
        (!incident.is_open() && (is_pushed || self.origin(operation).is_some())).then_some(incident)
    }

    /// The signal that an operation answers. Its incident may not have seen its merge.
    pub(super) fn cause(&self, operation: &Operation) -> Option<SignalClass> {
        let incident = self.target.state.incidents.get(&operation.incident()?)?;
        incident.class.signal()
    }

    /// The incident that committed an operation, with its commit.
    pub(super) fn origin(&self, operation: &Operation) -> Option<(&'a Incident, Repair<'a>)> {
        let incident = self.target.state.incidents.get(&operation.incident()?)?;
        let mut repairs = incident.repairs();
        let repair = repairs.find(|repair| repair.plan.id.as_str() == operation.name)?;
        Some((incident, repair))
    }
}

impl OperationContext<'_> {
    pub(super) fn operation(&self) -> &Operation {
        &self.progress.operation
    }

    /// Whether an object carries the mark of this operation.
    pub(super) fn has_marked(&self, object: &Object) -> bool {
        marked_for(object).any(|name| name == self.operation().name)
    }

    /// Why the last try of an act failed.
    pub(super) fn failure(&self, act: &Act) -> Option<&ApplyFailure> {
        self.site.runner.result(&self.operation().name, act)?.err()
    }
}

pub(super) fn is_terminating(object: &Object) -> bool {
    !object.text("/metadata/deletionTimestamp").is_empty()
}

/// Whether a node or a pod has a condition with the status `True`.
pub(super) fn has_condition(object: &Object, kind: &str) -> bool {
    let mut conditions = object.list("/status/conditions").iter();
    conditions.any(|condition| condition["type"] == kind && condition["status"] == "True")
}
