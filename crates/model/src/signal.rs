//! Problems that no release explains, from metrics, nodes, events or security tools. Unlike a finding, a signal never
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
        /// A surge while the workload's autoscaler is at its maximum.
        AtMaximum => "AtMaximum",
        /// The load that regraft scaled a workload for has ended.
        SurgeOver => "SurgeOver",
        /// Forecast load needs more pods than the workload's minimum.
        LoadAhead => "LoadAhead",
        /// A schedule asks for more pods than the workload's minimum.
        Scheduled => "Scheduled",
        /// No forecast or schedule needs the extra pods any more.
        AheadOver => "AheadOver",
        /// Memory grows steadily, and will reach its limit soon.
        Leak => "Leak",
        /// Containers were OOM-killed, without a leak.
        OutOfMemory => "OutOfMemory",
        /// The memory of a pod is near its limit now.
        HighMemory => "HighMemory",
        /// Latency is far above the baseline, and no release explains it.
        Slow => "Slow",
        /// Latency is high while the pods are CPU-throttled.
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
        /// An autoscaler flaps.
        AutoscalerThrash => "AutoscalerThrash",
        /// An autoscaler gets no metrics.
        MetricsMissing => "MetricsMissing",
        /// A workload lacks ready pods, and no commit changed it.
        Unavailable => "Unavailable",
        /// The kubelet evicts pods repeatedly.
        Evicted => "Evicted",
        /// A pod is stuck terminating.
        StuckTerminating => "StuckTerminating",
        /// A certificate expires soon, or has.
        CertificateExpiry => "CertificateExpiry",
        /// An operation has done its work, or its reason is gone: its file can leave Git.
        OperationOver => "OperationOver",
        /// One weighted backend of a route fails, and another is well; since format 5.
        FailingBackend => "FailingBackend",
        /// A backend whose weight regraft has moved is well again; since format 5.
        BackendRecovered => "BackendRecovered",
        /// Another cluster is lost, and its users need more pods in this one; since format 6, as the next.
        Failover => "Failover",
        /// That cluster is back, or its users never came.
        FailoverOver => "FailoverOver",
    }
}

/// One signal about one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Signal {
    /// The workload; for symptoms of nodes, volumes, routes and certificates, that object.
    pub workload: ObjectKey,
    /// The workload's autoscaler, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscaler: Option<ObjectKey>,
    /// The kind of signal.
    pub class: SignalClass,
    /// Since when it holds, without a break.
    pub since: Timestamp,
    /// The replicas that the load needs, by the past load per pod; 0 if the signal is not about load.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub replicas: u32,
    /// When the current trend reaches the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_at: Option<Timestamp>,
    /// The rollout time of the newest version, if the signal began with that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolled_out_at: Option<Timestamp>,
    /// The container that it is about; empty where it is about the whole pod.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub container: String,
    /// The measured and the normal values, in human-readable form.
    pub evidence: String,
    /// Its severity, in the unit of its [`Issue`].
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
    /// The names of the alerts in its evidence. Only the signals of incidents have some, since format 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<String>,
}

impl SignalClass {
    /// Whether only the application with the duty `nodes` reports it.
    #[must_use]
    pub const fn is_about_nodes(self) -> bool {
        matches!(
            self,
            Self::NodePressure | Self::NodeNotReady | Self::BadNode | Self::NoCapacity
        )
    }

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
            | Self::FailingBackend
            | Self::BackendRecovered
            | Self::Failover
            | Self::FailoverOver
            | Self::OperationOver => false,
        }
    }

    /// Its issue in the playbook; `None` if no rule can match it.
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
            Self::FailingBackend => Issue::FailingBackend,
            Self::SurgeOver
            | Self::BackendRecovered
            | Self::LoadAhead
            | Self::Scheduled
            | Self::AheadOver
            | Self::ClockSkew
            | Self::MetricsMissing
            | Self::Unavailable
            | Self::Evicted
            | Self::StuckTerminating
            | Self::CertificateExpiry
            | Self::Failover
            | Self::FailoverOver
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

    /// Whether it is about expected load, and not about a fault of its workload.
    #[must_use]
    pub const fn is_ahead(self) -> bool {
        matches!(self, Self::LoadAhead | Self::Scheduled | Self::AheadOver) || self.is_failover()
    }

    /// Whether it is about the loss of another cluster. One incident then covers many applications.
    #[must_use]
    pub const fn is_failover(self) -> bool {
        matches!(self, Self::Failover | Self::FailoverOver)
    }

    /// Whether the pods that regraft added are no longer needed.
    #[must_use]
    pub const fn is_over(self) -> bool {
        matches!(self, Self::SurgeOver | Self::AheadOver)
    }

    /// Whether it is planned work or a clean-up, and no fault.
    #[must_use]
    pub const fn is_routine(self) -> bool {
        self.is_ahead()
            || self.is_over()
            || matches!(self, Self::OperationOver | Self::BackendRecovered)
    }

    /// Whether its notifications are only information. A failover is routine, but it is the first news of a lost cluster.
    #[must_use]
    pub const fn is_informational(self) -> bool {
        self.is_routine() && !matches!(self, Self::Failover)
    }

    /// Whether it never pages, even if it needs a person.
    #[must_use]
    pub const fn is_quiet(self) -> bool {
        matches!(self, Self::OperationOver | Self::MissingResources)
    }
}

impl Signal {
    /// Creates a signal with all optional fields empty.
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
            alerts: Vec::new(),
        }
    }

    /// Creates a signal about load, with the replicas that the load needs.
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

    /// Whether it calls for the same action as `class`. A workload without an autoscaler has one replica count, so
    /// `SurgeOver` in one cluster and `AheadOver` in another agree.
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
