//! Workloads that do not run their inputs. All of this is recorded since format 6.
//!
//! Kubernetes reports such a **parked** workload as healthy, whatever its inputs are. So the rest of its application is
//! verified as usual, and the workload's own inputs stay **untried** until they have run.

use crate::finding::EarlierInputs;
use crate::workload::Pods;
use crate::{Object, ObjectKey, Revision, Timestamp, words};
use serde::{Deserialize, Serialize};
use std::fmt;

words! {
    /// Why no pod runs the inputs of a workload.
    pub enum Parking {
        /// It has no replicas, by the wish of Git, an autoscaler or a person.
        ScaledToZero => "scaledToZero",
        /// A suspended Job or CronJob.
        Suspended => "suspended",
        /// Its rollout is paused. Some pods may have the newest template.
        Paused => "paused",
        /// It was paused before any pod got the newest template.
        PausedWithOldPods => "pausedWithOldPods",
        /// Its update strategy replaces no pod.
        KeepsOldPods => "keepsOldPods",
        /// A DaemonSet that fits no node.
        NoNodes => "noNodes",
        /// No run of a CronJob has succeeded with them.
        NotRunYet => "notRunYet",
    }
}

/// Inputs of a workload that were applied while it was parked, and that are not verified in action yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Untried {
    /// Their digest.
    pub inputs: String,
    /// The commit that brought them.
    pub revision: Revision,
    /// When they were applied, or when the workload last started with them.
    pub since: Timestamp,
    /// Absent while the workload runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parking: Option<Parking>,
    /// Whether the workload has been healthy with them. They then wait only for the verification of their revision.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_run: bool,
    /// The last verified inputs that did run, which a revert restores. Their digest is empty if the workload did not exist yet.
    /// Absent if regraft has never seen it run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_good: Option<EarlierInputs>,
}

/// A parked workload that keeps a part of a release from running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParkedWorkload {
    /// The workload.
    pub workload: ObjectKey,
    /// Why it does not run.
    pub parking: Parking,
}

impl Parking {
    /// How the spec of a workload parks it, if it does.
    #[must_use]
    pub fn in_spec(workload: &Object) -> Option<Self> {
        let (kind, spec) = (workload.workload_kind(), &workload.0["spec"]);
        if kind.pods == Pods::RunToCompletion {
            (spec["suspend"] == true).then_some(Self::Suspended)
        } else if workload.number(kind.replicas) == Some(0) {
            Some(Self::ScaledToZero)
        } else {
            (kind.is_long_running() && spec["paused"] == true).then_some(Self::Paused)
        }
    }
}

impl fmt::Display for ParkedWorkload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.parking {
            Parking::ScaledToZero => "is scaled to zero",
            Parking::Suspended => "is suspended",
            Parking::Paused | Parking::PausedWithOldPods => "is paused",
            Parking::KeepsOldPods => "keeps its old pods",
            Parking::NoNodes => "has no node to run on",
            Parking::NotRunYet => "has had no successful run",
        };
        write!(f, "{} {} {state}", self.workload.kind, self.workload.name)
    }
}
