//! Why something fails: clues for and against each possible cause, and their sum.

use crate::playbook::Remedy;
use crate::ratio::Ratio;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

words! {
    /// The layers that a diagnosis examines, in order.
    pub enum Layer {
        /// The workload as a whole.
        Workload => "workload",
        /// Its pods.
        Pods => "pods",
        /// The nodes under them.
        Node => "node",
        /// Everything else that they need.
        Dependency => "dependency",
        /// Commits.
        Change => "change",
    }
}

words! {
    /// A possible cause of a symptom. Of two with the same confidence, the earlier one is the likeliest.
    #[derive(Default)]
    pub enum Cause {
        /// More work than the pods can handle.
        Load => "load",
        /// An autoscaler that flaps, or has no metrics.
        Autoscaler => "autoscaler",
        /// Requests or limits that are missing or too small.
        Resources => "resources",
        /// An attack, or a broken security policy.
        Security => "security",
        /// Memory that grows with the age of a pod.
        Leak => "leak",
        /// A memory limit below the steady need.
        MemoryLimit => "memory limit",
        /// A CPU limit that throttles the pods.
        CpuLimit => "CPU limit",
        /// State inside the processes, such as an exhausted pool.
        Process => "process",
        /// A liveness probe that kills working containers.
        Probe => "probe",
        /// A finalizer that keeps a pod from ending.
        Finalizer => "finalizer",
        /// One node.
        Node => "node",
        /// Another pod on the same node.
        Neighbour => "neighbour",
        /// Many nodes at once.
        Zone => "zone",
        /// No room on the nodes.
        Capacity => "capacity",
        /// Taints or cordons on all nodes; since format 4.
        Taint => "taint",
        /// The clock of a node.
        Clock => "clock",
        /// Another service.
        Dependency => "dependency",
        /// The image registry.
        Registry => "registry",
        /// Name resolution.
        Dns => "DNS",
        /// A ResourceQuota.
        Quota => "quota",
        /// A certificate that has expired, or soon will.
        Certificate => "certificate",
        /// A volume that is full or cannot be mounted.
        Volume => "volume",
        /// The metrics pipeline.
        Metrics => "metrics",
        /// A commit.
        Change => "change",
        /// No cause has enough evidence.
        #[default]
        Unknown => "unknown",
    }
}

impl Cause {
    /// Its layer; `None` for an unknown cause.
    #[must_use]
    pub const fn layer(self) -> Option<Layer> {
        Some(match self {
            Self::Load | Self::Autoscaler | Self::Resources | Self::Security => Layer::Workload,
            Self::Leak
            | Self::MemoryLimit
            | Self::CpuLimit
            | Self::Process
            | Self::Probe
            | Self::Finalizer => Layer::Pods,
            Self::Node
            | Self::Neighbour
            | Self::Zone
            | Self::Capacity
            | Self::Taint
            | Self::Clock => Layer::Node,
            Self::Dependency
            | Self::Registry
            | Self::Dns
            | Self::Quota
            | Self::Certificate
            | Self::Volume
            | Self::Metrics => Layer::Dependency,
            Self::Change => Layer::Change,
            Self::Unknown => return None,
        })
    }

    /// The actions that treat it. If there are none, regraft reports the cause and pages.
    #[must_use]
    pub const fn remedies(self) -> &'static [Remedy] {
        use Remedy as R;
        match self {
            Self::Load => &[R::ScaleHorizontal, R::EnableCircuitBreaker],
            Self::Autoscaler => &[R::StabilizeAutoscaler],
            Self::Resources => &[R::SetResources],
            Self::Security => &[R::IsolateWorkload],
            Self::Leak => &[R::RestartPod, R::RestartDeployment],
            Self::MemoryLimit => &[R::IncreaseMemoryLimit],
            Self::CpuLimit => &[R::IncreaseCpuLimit, R::ScaleHorizontal],
            Self::Process => &[R::RestartPod, R::RestartDeployment, R::EnableCircuitBreaker],
            Self::Node => &[
                R::CordonNode,
                R::DrainAndCordon,
                R::EvictLowPriority,
                R::ReplaceNode,
            ],
            Self::Neighbour => &[R::EvictLowPriority],
            Self::Capacity => &[R::AddNodeCapacity, R::EvictLowPriority],
            Self::Volume => &[R::GrowVolume],
            Self::Change => &[R::RollbackDeployment],
            Self::Probe
            | Self::Finalizer
            | Self::Zone
            | Self::Taint
            | Self::Clock
            | Self::Dependency
            | Self::Registry
            | Self::Dns
            | Self::Quota
            | Self::Certificate
            | Self::Metrics
            | Self::Unknown => &[],
        }
    }
}

/// One observation for or against a cause. It is replicated, so its text is short and free of secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Clue {
    /// The cause.
    pub cause: Cause,
    /// The node, service, registry or commit that it names. An empty one is about the cause as a whole.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// Whether it is evidence against the cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub against: bool,
    /// The confidence that it adds or removes on its own; at most 1.
    pub weight: Ratio,
    /// The human-readable observation.
    pub text: String,
}

impl Clue {
    /// Most clues of one finding or signal.
    pub const MAX_EACH: usize = 8;

    /// Evidence for a cause, with a weight in percent.
    pub fn of(cause: Cause, subject: &str, percent: u32, text: impl Into<String>) -> Self {
        Self {
            cause,
            subject: subject.to_owned(),
            against: false,
            weight: Ratio::percent(percent),
            text: text.into(),
        }
    }

    /// Evidence against a cause, with a weight in percent.
    pub fn against(cause: Cause, percent: u32, text: impl Into<String>) -> Self {
        Self {
            against: true,
            ..Self::of(cause, "", percent, text)
        }
    }
}

/// One possible cause with its evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hypothesis {
    /// The cause.
    pub cause: Cause,
    /// The node, service, registry or commit; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// From 0 to 1.
    pub confidence: Ratio,
    /// The observations for it.
    pub evidence_for: Vec<String>,
    /// The observations against it.
    pub evidence_against: Vec<String>,
}

/// The possible causes of an incident.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    /// The likeliest cause, or unknown.
    pub cause: Cause,
    /// All that have evidence, the likeliest first, at most [`Diagnosis::MAX_HYPOTHESES`].
    pub hypotheses: Vec<Hypothesis>,
    /// The commits that changed the failing workloads, oldest first, if a change is the likeliest cause; since format 4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suspects: Vec<crate::Revision>,
}

impl Diagnosis {
    /// Most hypotheses kept.
    pub const MAX_HYPOTHESES: usize = 8;
    /// Most suspects kept: the newest ones.
    pub const MAX_SUSPECTS: usize = 20;

    /// The hypothesis of its cause; none if that is unknown.
    #[must_use]
    pub fn likeliest(&self) -> Option<&Hypothesis> {
        let first = self.hypotheses.first();
        first.filter(|hypothesis| hypothesis.cause == self.cause)
    }

    /// The confidence in the likeliest cause that an action treats. Paging applies to every cause.
    #[must_use]
    pub fn confidence_in(&self, remedy: Remedy) -> Ratio {
        let is_treated = |hypothesis: &&Hypothesis| {
            remedy.fits_any_cause() || hypothesis.cause.remedies().contains(&remedy)
        };
        let treated = self.hypotheses.iter().filter(is_treated);
        let confidences = treated.map(|hypothesis| hypothesis.confidence);
        confidences.max().unwrap_or_default()
    }
}
