//! A change of several replica counts in one commit, each for one cluster.

use super::{Adjustment, Purpose, Scale};
use crate::id::{ApplicationName, ClusterName, LockScope, RepositoryName, TargetKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Replica counts that change together. All of them rise, or all fall.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rescale {
    /// The counts; at least one.
    pub counts: Vec<Count>,
    /// The lost clusters whose load the added pods are for.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<ClusterName>,
}

/// The change of one count in one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Count {
    /// The application and the cluster.
    pub target: TargetKey,
    /// The change, in the counts that the cluster gets.
    pub scale: Scale,
    /// The edit of the Application's `overrides`; absent if the commit edits the manifests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub floor: Option<FloorChange>,
}

/// An entry of `atLeast` before and after a commit; absent where there is no entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FloorChange {
    /// Before it.
    pub from: Option<u32>,
    /// After it.
    pub to: Option<u32>,
}

impl Rescale {
    /// Whether it adds pods.
    #[must_use]
    pub fn is_raise(&self) -> bool {
        self.counts.iter().any(|count| count.scale.is_raise())
    }

    /// Whether it answers the loss of a cluster, or takes such an answer back.
    #[must_use]
    pub fn is_failover(&self) -> bool {
        let mut scales = self.counts.iter().map(|count| &count.scale);
        scales.any(|scale| scale.purpose == Purpose::Failover)
    }

    /// The applications that it changes.
    #[must_use]
    pub fn applications(&self) -> BTreeSet<&ApplicationName> {
        let targets = self.counts.iter().map(|count| &count.target);
        targets.map(|target| &target.application).collect()
    }

    /// The scope that a failover locks. It is not that of its applications, whose reverts keep their locks for minutes.
    /// Towards the locks of clients, it stands for those applications.
    #[must_use]
    pub fn failover_scope(repository: &RepositoryName) -> LockScope {
        LockScope::Named(format!("regraft-failover-{repository}"))
    }
}

impl Count {
    /// The field that changes in the cluster.
    #[must_use]
    pub fn adjustment(&self) -> Adjustment {
        self.scale.adjustment()
    }

    /// Whether both change the same count.
    #[must_use]
    pub fn is_same_place(&self, other: &Self) -> bool {
        (&self.target, self.scale.object(), self.scale.bound)
            == (&other.target, other.scale.object(), other.scale.bound)
    }

    /// Describes it: `web in us-east from 3 to 5 replicas`.
    #[must_use]
    pub fn in_words(&self) -> String {
        let Self { target, scale, .. } = self;
        let (name, to) = (&scale.workload.name, scale.in_words(scale.to));
        format!("{name} in {} from {} to {to}", target.cluster, scale.from)
    }
}
