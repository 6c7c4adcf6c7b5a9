//! Playbooks: rules that choose an action for each issue, by severity and confidence.

use crate::diagnosis::Cause;
use crate::ratio::Ratio;
use crate::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

words! {
    /// The kinds of symptom that a playbook has rules for.
    pub enum Issue {
        /// Memory is near its limit. The severity is the share of the limit.
        HighMemoryUsage => "high_memory_usage",
        /// Latency is high, and no release explains it. The severity is a multiple of the baseline.
        HighLatency => "high_latency",
        /// Containers crash repeatedly.
        CrashLoop => "crash_loop",
        /// A node is short of memory, disk or process ids.
        NodePressure => "node_pressure",
        /// A workload fails in any other way: its image, configuration, readiness, rollout or responses.
        BadRelease => "bad_release",
        /// More requests come than the pods can handle.
        TrafficSurge => "traffic_surge",
        /// A node is not ready.
        NodeNotReady => "node_not_ready",
        /// Pods of several workloads fail on one node only.
        BadNode => "bad_node",
        /// Pods find no node, or soon will not. The severity is the requested share of the nodes' capacity.
        PendingPods => "pending_pods",
        /// A security tool reports a workload. The severity grows with the report's priority, up to 1.
        SecurityEvent => "security_event",
        /// A container has no requests or no memory limit.
        MissingResources => "missing_resources",
        /// Latency is high while the pods are CPU-throttled. The severity is the throttled share.
        CpuThrottling => "cpu_throttling",
        /// A volume is nearly full. The severity is the used share.
        VolumeFull => "volume_full",
        /// An autoscaler flaps.
        AutoscalerThrash => "autoscaler_thrash",
        /// Users suffer, and no commit is to blame; since format 4.
        Outage => "outage",
        /// One weighted backend of a route fails, and another is well; since format 5.
        FailingBackend => "failing_backend",
    }
}

words! {
    /// The actions that a rule can name.
    pub enum Remedy {
        /// Replace the affected pods, by surge.
        RestartPod => "restart_pod",
        /// Replace all pods, by a rolling restart.
        RestartDeployment => "restart_deployment",
        /// Run more pods.
        ScaleHorizontal => "scale_horizontal",
        /// Raise a container's memory limit.
        IncreaseMemoryLimit => "increase_memory_limit",
        /// Raise a container's CPU limit.
        IncreaseCpuLimit => "increase_cpu_limit",
        /// Add an Istio DestinationRule that sheds load.
        EnableCircuitBreaker => "enable_circuit_breaker",
        /// Restore the last verified files.
        RollbackDeployment => "rollback_deployment",
        /// Page a person.
        NotifyOncall => "notify_oncall",
        /// Keep new pods off a node.
        CordonNode => "cordon_node",
        /// Cordon a node and evict its pods.
        DrainAndCordon => "drain_and_cordon",
        /// Evict the pods with the lowest priority.
        EvictLowPriority => "evict_low_priority",
        /// Propose more nodes.
        AddNodeCapacity => "add_node_capacity",
        /// Add a NetworkPolicy that cuts a workload off.
        IsolateWorkload => "isolate_workload",
        /// Propose requests and limits from the learned usage.
        SetResources => "set_resources",
        /// Enlarge a volume claim.
        GrowVolume => "grow_volume",
        /// Give an autoscaler a longer stabilisation window.
        StabilizeAutoscaler => "stabilize_autoscaler",
        /// Start a Runbook of the team's own, once; since format 4.
        RunRunbook => "run_runbook",
        /// Propose to move the weight of a route's failing backend; since format 5.
        ShiftTraffic => "shift_traffic",
        /// Propose to delete a node's machine, so that another takes its place; since format 5.
        ReplaceNode => "replace_node",
    }
}

words! {
    /// The rungs of the escalation ladder, mildest first.
    pub enum Rung {
        /// Gather more evidence.
        Observe => "observe",
        /// Add capacity, or contain the symptom.
        Mitigate => "mitigate",
        /// Restart, replace, or change limits.
        Remediate => "remediate",
        /// Restore the last verified files.
        RollBack => "roll back",
        /// Hand over to a person.
        Escalate => "escalate",
    }
}

impl Remedy {
    /// Its word in plans, trailers and metrics.
    pub(crate) const fn plan_word(self) -> &'static str {
        match self {
            Self::RestartPod => "replace pod",
            Self::RestartDeployment => "restart",
            Self::ScaleHorizontal => "scale up",
            Self::IncreaseMemoryLimit => "raise memory limit",
            Self::IncreaseCpuLimit => "raise CPU limit",
            Self::EnableCircuitBreaker => "break circuit",
            Self::RollbackDeployment => "rollback",
            Self::NotifyOncall => "page",
            Self::CordonNode => "cordon",
            Self::DrainAndCordon => "drain",
            Self::EvictLowPriority => "evict",
            Self::AddNodeCapacity => "add nodes",
            Self::IsolateWorkload => "isolate",
            Self::SetResources => "set resources",
            Self::GrowVolume => "grow volume",
            Self::StabilizeAutoscaler => "stabilise autoscaler",
            Self::RunRunbook => "runbook",
            Self::ShiftTraffic => "shift traffic",
            Self::ReplaceNode => "replace node",
        }
    }

    /// Its rung on the escalation ladder.
    #[must_use]
    pub const fn rung(self) -> Rung {
        match self {
            Self::ScaleHorizontal
            | Self::EnableCircuitBreaker
            | Self::CordonNode
            | Self::AddNodeCapacity
            | Self::IsolateWorkload
            | Self::ShiftTraffic
            | Self::GrowVolume => Rung::Mitigate,
            Self::RestartPod
            | Self::RestartDeployment
            | Self::IncreaseMemoryLimit
            | Self::IncreaseCpuLimit
            | Self::DrainAndCordon
            | Self::EvictLowPriority
            | Self::SetResources
            | Self::StabilizeAutoscaler
            | Self::ReplaceNode
            | Self::RunRunbook => Rung::Remediate,
            Self::RollbackDeployment => Rung::RollBack,
            Self::NotifyOncall => Rung::Escalate,
        }
    }

    /// Whether it only limits the harm. Its signal may go on although it worked.
    #[must_use]
    pub const fn only_contains(self) -> bool {
        match self {
            Self::CordonNode
            | Self::DrainAndCordon
            | Self::EnableCircuitBreaker
            | Self::ShiftTraffic
            | Self::IsolateWorkload => true,
            Self::RestartPod
            | Self::RestartDeployment
            | Self::ScaleHorizontal
            | Self::IncreaseMemoryLimit
            | Self::IncreaseCpuLimit
            | Self::RollbackDeployment
            | Self::NotifyOncall
            | Self::EvictLowPriority
            | Self::AddNodeCapacity
            | Self::SetResources
            | Self::GrowVolume
            | Self::StabilizeAutoscaler
            | Self::ReplaceNode
            | Self::RunRunbook => false,
        }
    }

    /// Whether it fits every cause. Only its authors know what a runbook treats, and a shift avoids any fault.
    #[must_use]
    pub const fn fits_any_cause(self) -> bool {
        matches!(
            self,
            Self::NotifyOncall | Self::RunRunbook | Self::ShiftTraffic
        )
    }
}

/// Fails the build unless each action for certain causes is among the `remedies` of one of these. No rule could ever choose it
/// otherwise.
macro_rules! assert_lists_every_action {
    ($type:ident) => {
        const _: () = {
            let mut listed = 1_u64 << Remedy::NotifyOncall as u32
                | 1 << Remedy::RunRunbook as u32
                | 1 << Remedy::ShiftTraffic as u32;
            let mut rest = $type::ALL;
            while let [first, others @ ..] = rest {
                let mut remedies = first.remedies();
                while let [remedy, more @ ..] = remedies {
                    listed |= 1 << *remedy as u32;
                    remedies = more;
                }
                rest = others;
            }
            assert!(
                listed.count_ones() as usize == Remedy::ALL.len(),
                concat!(stringify!($type), "::remedies lacks an action")
            );
        };
    };
}

assert_lists_every_action!(Issue);
assert_lists_every_action!(Cause);

impl Issue {
    /// The actions that its rules may name, besides [`Remedy::NotifyOncall`].
    #[must_use]
    pub const fn remedies(self) -> &'static [Remedy] {
        use Remedy as R;
        match self {
            Self::HighMemoryUsage => &[
                R::RestartPod,
                R::RestartDeployment,
                R::ScaleHorizontal,
                R::IncreaseMemoryLimit,
                R::RunRunbook,
            ],
            Self::HighLatency => &[
                R::ScaleHorizontal,
                R::RestartDeployment,
                R::EnableCircuitBreaker,
                R::RunRunbook,
            ],
            Self::CrashLoop | Self::BadRelease => &[R::RollbackDeployment],
            Self::NodePressure => &[R::DrainAndCordon, R::CordonNode, R::EvictLowPriority],
            Self::TrafficSurge => &[R::ScaleHorizontal, R::RunRunbook],
            Self::Outage => &[R::RunRunbook],
            Self::NodeNotReady | Self::BadNode => {
                &[R::CordonNode, R::DrainAndCordon, R::ReplaceNode]
            }
            Self::FailingBackend => &[R::ShiftTraffic],
            Self::PendingPods => &[R::AddNodeCapacity, R::EvictLowPriority],
            Self::SecurityEvent => &[R::IsolateWorkload],
            Self::MissingResources => &[R::SetResources],
            Self::CpuThrottling => &[R::IncreaseCpuLimit, R::ScaleHorizontal, R::RunRunbook],
            Self::VolumeFull => &[R::GrowVolume],
            Self::AutoscalerThrash => &[R::StabilizeAutoscaler],
        }
    }
}

/// One rule of a playbook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// The issue that it matches.
    pub issue: Issue,
    /// The action to take.
    pub action: Remedy,
    /// The lowest severity at which it fits; absent for any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold: Option<Ratio>,
    /// The lowest confidence in a cause that the action treats.
    pub confidence: Ratio,
}

const fn rule(issue: Issue, action: Remedy, threshold: u32, confidence: u32) -> Rule {
    Rule {
        issue,
        action,
        threshold: match threshold {
            0 => None,
            percent => Some(Ratio::percent(percent)),
        },
        confidence: Ratio::percent(confidence),
    }
}

/// The shipped rules. Thresholds and confidences are in percent; a threshold of 0 is none.
const SHIPPED: &[Rule] = &[
    rule(Issue::HighMemoryUsage, Remedy::RestartPod, 90, 80),
    rule(Issue::HighMemoryUsage, Remedy::ScaleHorizontal, 85, 70),
    rule(Issue::HighMemoryUsage, Remedy::IncreaseMemoryLimit, 95, 90),
    rule(Issue::HighLatency, Remedy::ScaleHorizontal, 200, 70),
    rule(Issue::HighLatency, Remedy::RestartDeployment, 500, 80),
    rule(Issue::HighLatency, Remedy::EnableCircuitBreaker, 1000, 60),
    rule(Issue::CrashLoop, Remedy::RollbackDeployment, 0, 90),
    rule(Issue::CrashLoop, Remedy::NotifyOncall, 0, 50),
    rule(Issue::NodePressure, Remedy::DrainAndCordon, 0, 85),
    rule(Issue::NodePressure, Remedy::EvictLowPriority, 0, 70),
    rule(Issue::BadRelease, Remedy::RollbackDeployment, 0, 90),
    rule(Issue::TrafficSurge, Remedy::ScaleHorizontal, 0, 70),
    rule(Issue::NodeNotReady, Remedy::CordonNode, 0, 80),
    rule(Issue::NodeNotReady, Remedy::ReplaceNode, 0, 80),
    rule(Issue::BadNode, Remedy::CordonNode, 0, 80),
    rule(Issue::BadNode, Remedy::ReplaceNode, 0, 80),
    rule(Issue::PendingPods, Remedy::AddNodeCapacity, 0, 70),
    rule(Issue::PendingPods, Remedy::EvictLowPriority, 100, 80),
    rule(Issue::SecurityEvent, Remedy::IsolateWorkload, 70, 60),
    rule(Issue::MissingResources, Remedy::SetResources, 0, 70),
    rule(Issue::CpuThrottling, Remedy::IncreaseCpuLimit, 25, 80),
    rule(Issue::VolumeFull, Remedy::GrowVolume, 85, 80),
    rule(Issue::AutoscalerThrash, Remedy::StabilizeAutoscaler, 0, 80),
    rule(Issue::Outage, Remedy::NotifyOncall, 0, 0),
    rule(Issue::FailingBackend, Remedy::ShiftTraffic, 0, 70),
];

/// Ordered rules. The first that fits wins; without one, regraft pages a person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Playbook {
    /// Its name; `default` for the shipped one.
    pub name: String,
    /// Custom rules. They replace the shipped rules of each issue that they name.
    pub rules: Vec<Rule>,
    /// The Runbook that the rule `run_runbook` of an issue names; recorded since format 4.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub runbooks: BTreeMap<Issue, String>,
}

impl Playbook {
    /// Most rules in one playbook: each application's copy is replicated.
    pub const MAX_RULES: usize = 64;

    /// The rules for an issue, in order.
    pub fn rules_for(&self, issue: Issue) -> impl Iterator<Item = &Rule> {
        let is_about = move |rule: &&Rule| rule.issue == issue;
        let rules = if self.rules.iter().any(|rule| is_about(&rule)) {
            self.rules.as_slice()
        } else {
            SHIPPED
        };
        rules.iter().filter(is_about)
    }

    /// Whether it is the shipped one.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for Playbook {
    fn default() -> Self {
        Self {
            name: "default".to_owned(),
            rules: Vec::new(),
            runbooks: BTreeMap::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_issue_has_shipped_rules_with_actions_that_it_allows() {
        for &issue in Issue::ALL {
            let shipped = Playbook::default();
            let actions: Vec<Remedy> = shipped.rules_for(issue).map(|rule| rule.action).collect();
            let is_allowed =
                |action| issue.remedies().contains(action) || *action == Remedy::NotifyOncall;
            assert!(!actions.is_empty(), "{issue}");
            assert!(actions.iter().all(is_allowed), "{issue}");
        }
    }

    #[test]
    fn own_rules_replace_those_of_their_issue_only() {
        let own = rule(Issue::HighLatency, Remedy::NotifyOncall, 0, 0);
        let playbook = Playbook {
            name: "careful".to_owned(),
            rules: vec![own],
            ..Playbook::default()
        };
        let rules = |issue| playbook.rules_for(issue).copied().collect::<Vec<_>>();
        assert_eq!(rules(Issue::HighLatency), [own]);
        assert_eq!(rules(Issue::CrashLoop), SHIPPED[6..8]);
    }
}
