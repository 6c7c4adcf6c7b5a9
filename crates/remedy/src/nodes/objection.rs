//! Objections to an action in a cluster: another controller, or a node that the cluster cannot spare.
//!
//! The guards HandsOff and Nodes check this when regraft plans, and the engine checks again right before the commit.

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
    /// Whether it is permanent, so that waiting cannot help.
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
        let failing = findings.map(|finding| finding.symptom.workload.clone());
        let signals = self.incident.signals.values().flatten();
        let objects: Vec<ObjectKey> = match action.subject() {
            _ if action.is_failover() => action
                .scales()
                .map(|scale| scale.workload.clone())
                .collect(),
            Some(subject) => vec![subject],
            None => failing
                .chain(signals.map(|signal| signal.workload.clone()))
                .collect(),
        };
        // An autoscaler's bounds are for Git to set.
        let is_bound = action
            .scale()
            .is_some_and(|scale| scale.autoscaler.is_some());
        let remedy = action.remedy().filter(|_| !is_bound);
        let bars = |claim: &Claim| {
            claim.by != OUTAGE
                && objects.contains(&claim.object)
                && (claim.bars.is_empty()
                    || remedy.is_some_and(|remedy| claim.bars.contains(&remedy)))
        };
        let reaches = |cluster: &ClusterName| match action {
            Action::Operate(operation) => operation.clusters.contains(cluster),
            Action::TakeBack(back) => {
                let operation = self.fleet.operations.get(back.plan.as_str());
                operation.is_none_or(|operation| operation.clusters.contains(cluster))
            }
            Action::Rescale(rescale) => rescale
                .counts
                .iter()
                .any(|count| count.target.cluster == *cluster),
            _ => true,
        };
        let claims = self
            .own_statuses()
            .filter(|status| reaches(&status.key.cluster));
        let claims = claims.flat_map(|status| {
            status
                .claims
                .iter()
                .map(move |claim| (&status.key.cluster, claim))
        });
        let (cluster, claim) = claims
            .filter(|(_, claim)| bars(claim))
            .min_by_key(|(_, claim)| !claim.is_lasting)?;
        let Claim {
            object,
            by,
            evidence,
            ..
        } = claim;
        Some(Objection {
            is_lasting: claim.is_lasting,
            message: format!("{by} is already working on {object} in {cluster}: {evidence}"),
        })
    }

    /// Why a cluster cannot spare the node of an operation now.
    #[must_use]
    pub fn node_objection(&self, operation: &Operation) -> Option<Objection> {
        let (node, cluster) = (operation.task.node()?, operation.clusters.first()?);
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
            .and_then(|status| status.signals_of(class))
            .into_iter()
            .flatten();
        let Some(signal) = signals.find(|signal| signal.node.as_ref() == Some(node)) else {
            return Some(objection(false, "its symptom is gone"));
        };
        let blocker = match &operation.task {
            Task::Drain { .. } => facts::NO_DRAIN.of(signal).or(facts::CORDON_ONLY.of(signal)),
            Task::ReplaceNode { .. } => facts::NO_DRAIN.of(signal),
            Task::Evict { pods, .. } if *pods != signal.pods => {
                return Some(objection(false, "its pods have changed"));
            }
            _ => None,
        };
        let lasting = facts::OUTAGE.of(signal).or(facts::INDISPENSABLE.of(signal));
        if let Some(why) = lasting.or(blocker) {
            return Some(objection(true, &why));
        }
        // An eviction that makes room takes no node out of service.
        if class == SignalClass::NoCapacity {
            return None;
        }
        let mut others = self
            .operations_in(cluster)
            .filter(|other| other.task.stands());
        let is_out = |other: &&Incarnation| *other != node && !self.is_back_or_gone(cluster, other);
        let other = others.find_map(|other| other.task.node().filter(is_out));
        let other = other.map(|other| format!("regraft has cordoned node {}", other.name));
        let why = other.or(facts::BUSY.of(signal))?;
        Some(objection(
            false,
            &format!("{why}, and only one node leaves service at a time"),
        ))
    }

    /// A cordon stays in Git for a while after a person has lifted it, or after its node was replaced.
    fn is_back_or_gone(&self, cluster: &ClusterName, node: &Incarnation) -> bool {
        let statuses = self.statuses.values();
        let mut all = statuses
            .filter(|status| status.key.cluster == *cluster)
            .flat_map(|status| status.operations.values());
        all.any(|progress| {
            let task = &progress.operation.task;
            let is_gone = progress.stage == Stage::Done && matches!(task, Task::ReplaceNode { .. });
            task.node() == Some(node) && (is_gone || progress.stage == Stage::Lifted)
        })
    }

    /// The operations for a cluster that are in Git or about to be, except those that failed, expired or were undone.
    pub(super) fn operations_in(
        &self,
        cluster: &'a ClusterName,
    ) -> impl Iterator<Item = &'a Operation> + '_ {
        let others = self.incidents.iter().filter(|other| {
            other.id != self.incident.id && matches!(other.phase, Phase::Locked | Phase::Committed)
        });
        let coming = others.filter_map(|other| other.plan.as_ref()?.action.operation());
        let all = self.fleet.operations.values().chain(coming);
        all.filter(move |operation| {
            let status = self
                .statuses
                .get(&TargetKey::new(&operation.application, cluster));
            let stage = status
                .and_then(|status| status.operations.get(&operation.name))
                .map(|progress| progress.stage);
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
            .flat_map(|application| self.fleet.active_clusters(application));
        clusters.filter_map(|cluster| self.status(cluster))
    }
}
