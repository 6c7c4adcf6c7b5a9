//! Trouble that no release explains: metrics show it, or nodes, events and security tools do. A signal is no finding: it never
//! makes an application Degraded, and fails no verification of a rollback.

use crate::diagnosis::Clue;
use crate::object::ObjectKey;
use crate::operation::Incarnation;
use crate::playbook::Issue;
use crate::ratio::Ratio;
use crate::time::{Seconds, Timestamp};
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An autoscaler thrashes if it reverses several times within this time.
pub const THRASH_WINDOW: Seconds = Seconds(1800);

words! {
    /// The kinds of signals.
    pub enum SignalClass {
        /// More requests reach each pod than any pod carried before.
        Surge => "Surge",
        /// The same, where an autoscaler would run more pods, but is at its maximum.
        AtMaximum => "AtMaximum",
        /// The load is gone that regraft scaled a workload for.
        SurgeOver => "SurgeOver",
        /// The load that comes needs more pods than a workload has at least.
        LoadAhead => "LoadAhead",
        /// A schedule asks for more pods than a workload has at least.
        Scheduled => "Scheduled",
        /// Nothing asks any more for the pods that a workload got ahead of its load.
        AheadOver => "AheadOver",
        /// Memory grows and grows, and reaches its limit soon.
        Leak => "Leak",
        /// Containers were killed for their memory, which does not leak.
        OutOfMemory => "OutOfMemory",
        /// The memory of a pod is near its limit now.
        HighMemory => "HighMemory",
        /// Answers are much slower than usual, and no release explains it.
        Slow => "Slow",
        /// The same, while the CPU limit holds the pods back.
        Throttled => "Throttled",
        /// A container has no requests or no memory limit, and its usage is known.
        MissingResources => "MissingResources",
        /// A volume is nearly full.
        VolumeFull => "VolumeFull",
        /// The clock of a node is wrong.
        ClockSkew => "ClockSkew",
        /// A node is short of memory, disk or process ids.
        NodePressure => "NodePressure",
        /// A node is not ready.
        NodeNotReady => "NodeNotReady",
        /// Pods of several workloads fail on one node only.
        BadNode => "BadNode",
        /// Pods find no node, or soon will not.
        NoCapacity => "NoCapacity",
        /// A security tool reports a workload.
        Security => "Security",
        /// An autoscaler goes up and down.
        AutoscalerThrash => "AutoscalerThrash",
        /// An autoscaler gets no metrics.
        MetricsMissing => "MetricsMissing",
        /// A workload lacks ready pods, and no commit changed it.
        Unavailable => "Unavailable",
        /// The kubelet evicts pods again and again.
        Evicted => "Evicted",
        /// A pod does not end.
        StuckTerminating => "StuckTerminating",
        /// A certificate expires soon, or has.
        CertificateExpiry => "CertificateExpiry",
        /// An operation has done its work, or its reason is gone: its file can leave Git.
        OperationOver => "OperationOver",
    }
}

/// One signal about one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Signal {
    /// The workload; for trouble of nodes, volumes and certificates, that object.
    pub workload: ObjectKey,
    /// Its autoscaler, where one decides how many pods it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscaler: Option<ObjectKey>,
    /// What it is.
    pub class: SignalClass,
    /// Since when it holds, without a break.
    pub since: Timestamp,
    /// The replicas that carry the load, by what pods of this workload carried before; 0 where it is not about load.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub replicas: u32,
    /// When a limit is reached, if it goes on like that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_at: Option<Timestamp>,
    /// When the version was rolled out that it came with; absent where it did not come with the newest one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolled_out_at: Option<Timestamp>,
    /// The container that it is about; empty where it is about the whole pod.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub container: String,
    /// What was measured, and what is usual, for people.
    pub evidence: String,
    /// How bad it is, in the unit of its [`Issue`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<Ratio>,
    /// Observations for and against possible causes, at most [`Clue::MAX_EACH`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clues: Vec<Clue>,
    /// The node that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Incarnation>,
    /// The pods that an action may replace or evict, the first choice first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<Incarnation>,
    /// Other facts that a plan needs. Read and write them through [`crate::facts`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub facts: BTreeMap<String, String>,
}

impl SignalClass {
    /// Whether only metrics show it. A status holds these in `signals`, and all others in `notices`.
    #[must_use]
    pub fn is_measured(self) -> bool {
        match self {
            Self::Surge
            | Self::AtMaximum
            | Self::SurgeOver
            | Self::LoadAhead
            | Self::Scheduled
            | Self::AheadOver
            | Self::Leak
            | Self::OutOfMemory
            | Self::HighMemory
            | Self::Slow
            | Self::Throttled
            | Self::MissingResources
            | Self::VolumeFull
            | Self::ClockSkew => true,
            Self::NodePressure
            | Self::NodeNotReady
            | Self::BadNode
            | Self::NoCapacity
            | Self::Security
            | Self::AutoscalerThrash
            | Self::MetricsMissing
            | Self::Unavailable
            | Self::Evicted
            | Self::StuckTerminating
            | Self::CertificateExpiry
            | Self::OperationOver => false,
        }
    }

    /// The playbook's word for it; none if no rule can answer it.
    #[must_use]
    pub const fn issue(self) -> Option<Issue> {
        Some(match self {
            Self::Surge | Self::AtMaximum => Issue::TrafficSurge,
            Self::Leak | Self::OutOfMemory | Self::HighMemory => Issue::HighMemoryUsage,
            Self::Slow => Issue::HighLatency,
            Self::Throttled => Issue::CpuThrottling,
            Self::MissingResources => Issue::MissingResources,
            Self::VolumeFull => Issue::VolumeFull,
            Self::NodePressure => Issue::NodePressure,
            Self::NodeNotReady => Issue::NodeNotReady,
            Self::BadNode => Issue::BadNode,
            Self::NoCapacity => Issue::PendingPods,
            Self::Security => Issue::SecurityEvent,
            Self::AutoscalerThrash => Issue::AutoscalerThrash,
            Self::SurgeOver
            | Self::LoadAhead
            | Self::Scheduled
            | Self::AheadOver
            | Self::ClockSkew
            | Self::MetricsMissing
            | Self::Unavailable
            | Self::Evicted
            | Self::StuckTerminating
            | Self::CertificateExpiry
            | Self::OperationOver => return None,
        })
    }

    /// Whether it has to end soon after a repair. If it does not, the repair did not help, and the next rung follows.
    #[must_use]
    pub const fn has_to_end(self) -> bool {
        matches!(
            self,
            Self::HighMemory | Self::Slow | Self::Throttled | Self::NodePressure
        )
    }

    /// Whether it is about pods that come before their load: nothing is wrong.
    #[must_use]
    pub const fn is_ahead(self) -> bool {
        matches!(self, Self::LoadAhead | Self::Scheduled | Self::AheadOver)
    }

    /// Whether a workload needs pods no more that regraft gave it.
    #[must_use]
    pub const fn is_over(self) -> bool {
        matches!(self, Self::SurgeOver | Self::AheadOver)
    }

    /// Whether it is planned work or a clean-up, and no fault.
    #[must_use]
    pub const fn is_routine(self) -> bool {
        self.is_ahead() || self.is_over() || matches!(self, Self::OperationOver)
    }

    /// Whether it can wait for the morning, even if it needs a person.
    #[must_use]
    pub const fn is_quiet(self) -> bool {
        matches!(self, Self::OperationOver | Self::MissingResources)
    }
}

impl Signal {
    /// One that says no more than this.
    #[must_use]
    pub fn new(
        workload: &ObjectKey,
        class: SignalClass,
        since: Timestamp,
        evidence: String,
    ) -> Self {
        Self {
            workload: workload.clone(),
            autoscaler: None,
            class,
            since,
            replicas: 0,
            limit_at: None,
            rolled_out_at: None,
            container: String::new(),
            evidence,
            severity: None,
            clues: Vec::new(),
            node: None,
            pods: Vec::new(),
            facts: BTreeMap::new(),
        }
    }

    /// One that is about the load of a workload, and how many replicas carry it.
    #[must_use]
    pub fn of_load(
        workload: &ObjectKey,
        autoscaler: Option<&ObjectKey>,
        class: SignalClass,
        since: Timestamp,
        replicas: u32,
        evidence: String,
    ) -> Self {
        Self {
            autoscaler: autoscaler.cloned(),
            replicas,
            ..Self::new(workload, class, since, evidence)
        }
    }

    /// Whether it speaks for what a signal of this class asks for. A workload without an autoscaler has one number of pods:
    /// one cluster may tell by its load that it needs fewer, and another one by the clock.
    #[must_use]
    pub fn says(&self, class: SignalClass) -> bool {
        let is_same = self.autoscaler.is_none() && self.class.is_over() && class.is_over();
        self.class == class || is_same
    }
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde asks for a reference"
)]
fn is_zero(replicas: &u32) -> bool {
    *replicas == 0
}
