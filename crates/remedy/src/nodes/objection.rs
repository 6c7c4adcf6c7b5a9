//! What stands in the way of an action in a cluster: another controller, or a node that the cluster cannot spare.
//!
//! The guards HandsOff and Nodes ask here when regraft plans, and the engine asks again right before the commit.

use crate::case::Case;
use regraft_model::boundary::Claim;
use regraft_model::finding::TargetStatus;
use regraft_model::node::OUTAGE;
use regraft_model::operation::{Incarnation, Operation, Stage, Task};
use regraft_model::plan::Action;
use regraft_model::{
    ClusterName, Fleet, Incident, ObjectKey, Phase, SignalClass, TargetKey, facts,
};
use std::collections::BTreeMap;

/// The part of the replicated state that these guards read.
#[derive(Clone, Copy, Debug)]
pub struct Standing<'a> {
    /// The incident that wants to act.
    pub incident: &'a Incident,
    /// All incidents.
    pub incidents: &'a [&'a Incident],
    /// The configuration of its repository.
    pub fleet: &'a Fleet,
    /// The statuses of all targets.
    pub statuses: &'a BTreeMap<TargetKey, TargetStatus>,
}

/// A reason not to act.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Objection {
    /// Whether waiting is of no use.
    pub is_lasting: bool,
    /// For people.
    pub message: String,
}

impl<'a> Standing<'a> {
    pub(crate) fn of(case: &Case<'a>) -> Self {
        Self {
            incident: case.incident,
            incidents: case.incidents,
            fleet: case.fleet,
            statuses: case.statuses,
        }
    }

    /// The claim of another controller that bars an action; a lasting one comes first.
    #[must_use]
    pub fn claim(&self, action: &Action) -> Option<Objection> {
        let findings = self.incident.targets.values().flatten();
        let failing = findings.map(|it| it.symptom.workload.clone());
        let signals = self.incident.signals.values().flatten();
        let objects: Vec<ObjectKey> = match action.subject() {
            Some(subject) => vec![subject],
            None => failing
                .chain(signals.map(|it| it.workload.clone()))
                .collect(),
        };
        // An autoscaler's bounds are for Git to set.
        let is_bound = action.scale().is_some_and(|it| it.autoscaler.is_some());
        let remedy = action.remedy().filter(|_| !is_bound);
        let bars = |claim: &Claim| {
            claim.by != OUTAGE
                && objects.contains(&claim.object)
                && (claim.bars.is_empty() || remedy.is_some_and(|it| claim.bars.contains(&it)))
        };
        let reaches = |cluster: &ClusterName| match action {
            Action::Operate(operation) => operation.clusters.contains(cluster),
            Action::TakeBack(back) => {
                let operation = self.fleet.operations.get(back.plan.as_str());
                operation.is_none_or(|it| it.clusters.contains(cluster))
            }
            _ => true,
        };
        let claims = self.own_statuses().filter(|it| reaches(&it.key.cluster));
        let claims = claims.flat_map(|status| {
            status
                .claims
                .iter()
                .map(move |it| (&status.key.cluster, it))
        });
        let (cluster, claim) = claims
            .filter(|(_, it)| bars(it))
            .min_by_key(|(_, it)| !it.is_lasting)?;
        let Claim {
            object,
            by,
            evidence,
            ..
        } = claim;
        Some(Objection {
            is_lasting: claim.is_lasting,
            message: format!("{by} is at work on {object} in {cluster}: {evidence}"),
        })
    }

    /// Why a cluster cannot spare the node of an operation now.
    #[must_use]
    pub fn node_objection(&self, operation: &Operation) -> Option<Objection> {
        let (node, cluster) = (node_of(&operation.task)?, operation.clusters.first()?);
        let class = self.incident.class.signal()?;
        let objection = |is_lasting, why: &str| Objection {
            is_lasting,
            message: format!(
                "regraft leaves node {} in {cluster} alone: {why}",
                node.name
            ),
        };
        let mut signals = self
            .status(cluster)
            .and_then(|it| it.signals_of(class))
            .into_iter()
            .flatten();
        let Some(signal) = signals.find(|it| it.node.as_ref() == Some(node)) else {
            return Some(objection(false, "its trouble does not show any more"));
        };
        let hindrance = match &operation.task {
            Task::Drain { .. } => facts::NO_DRAIN.of(signal).or(facts::CORDON_ONLY.of(signal)),
            Task::Evict { pods, .. } if *pods != signal.pods => {
                return Some(objection(false, "its pods have changed"));
            }
            _ => None,
        };
        let lasting = facts::OUTAGE.of(signal).or(facts::INDISPENSABLE.of(signal));
        if let Some(why) = lasting.or(hindrance) {
            return Some(objection(true, &why));
        }
        // An eviction that makes room takes no node out of service.
        if class == SignalClass::NoCapacity {
            return None;
        }
        let mut others = self.operations_in(cluster).filter(|it| it.task.stands());
        let other = others.find_map(|it| node_of(&it.task).filter(|it| *it != node));
        let other = other.map(|it| format!("regraft has cordoned node {}", it.name));
        let why = other.or(facts::BUSY.of(signal))?;
        Some(objection(
            false,
            &format!("{why}, and only one node leaves service at a time"),
        ))
    }

    /// The operations for a cluster that are in Git or on their way there, without those that came to nothing.
    pub(super) fn operations_in(
        &self,
        cluster: &'a ClusterName,
    ) -> impl Iterator<Item = &'a Operation> + '_ {
        let others = self.incidents.iter().filter(|it| {
            it.id != self.incident.id && matches!(it.phase, Phase::Locked | Phase::Committed)
        });
        let coming = others.filter_map(|it| it.plan.as_ref()?.action.operation());
        let all = self.fleet.operations.values().chain(coming);
        all.filter(move |operation| {
            let status = self
                .statuses
                .get(&TargetKey::new(&operation.application, cluster));
            let stage = status
                .and_then(|it| it.operations.get(&operation.name))
                .map(|it| it.stage);
            operation.clusters.contains(cluster)
                && !matches!(stage, Some(Stage::Failed | Stage::Expired | Stage::Undone))
        })
    }

    fn status(&self, cluster: &ClusterName) -> Option<&'a TargetStatus> {
        self.statuses
            .get(&TargetKey::new(&self.incident.application, cluster))
    }

    fn own_statuses(&self) -> impl Iterator<Item = &'a TargetStatus> + '_ {
        let application = self.fleet.applications.get(&self.incident.application);
        let clusters = application
            .into_iter()
            .flat_map(|it| self.fleet.active_clusters(it));
        clusters.filter_map(|it| self.status(it))
    }
}

fn node_of(task: &Task) -> Option<&Incarnation> {
    match task {
        Task::Cordon { node } | Task::Drain { node } | Task::Evict { node, .. } => Some(node),
        _ => None,
    }
}
