//! How a release replaces pods, and when it arrived.

use regraft_model::impact::InEffect;
use regraft_model::workload::Owns;
use regraft_model::{Object, ObjectKey, Seconds, Timestamp};

/// Without new pods, a release counts as arrived within this time: Argo CD's poll, and the kubelet's update of a mount.
pub(crate) const ASSUMED_WITHIN: Seconds = Seconds(270);
/// The default progress deadline of a Deployment.
pub(crate) const MAX_ROLLOUT: Seconds = Seconds(600);

/// How a release changes one workload.
pub(crate) struct Rollout {
    pub(crate) workload: ObjectKey,
    pub(crate) has_new_template: bool,
    /// Whether the old pods serve until a new one is ready.
    pub(crate) is_rolling: bool,
    pub(crate) probe_delay: Seconds,
    pub(crate) probe_period: Seconds,
    pub(crate) containers: usize,
    /// Its first new pod, once that is known.
    pub(crate) first: Option<Start>,
    /// Whether that pod also brought an earlier commit.
    pub(crate) is_shared: bool,
}

/// When a release reached the cluster.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) at: Timestamp,
    /// None if its containers never started.
    pub(crate) in_effect: Option<InEffect>,
}

/// The start of a pod or a container.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Start {
    pub(crate) at: Timestamp,
    pub(crate) pod: String,
    /// Empty for the pod itself.
    pub(crate) container: String,
}

impl Rollout {
    pub(crate) fn of(old: Option<&Object>, new: &Object) -> Self {
        let containers = new.pod_spec()["containers"]
            .as_array()
            .into_iter()
            .flatten();
        let probes = containers
            .clone()
            .flat_map(|container| {
                ["startupProbe", "readinessProbe"].map(|probe| container.get(probe))
            })
            .flatten();
        let longest = |field: &str, default| {
            let all = probes
                .clone()
                .map(|probe| probe[field].as_u64().unwrap_or(default));
            Seconds(all.max().unwrap_or(0)).min(MAX_ROLLOUT)
        };
        Self {
            workload: new.key(),
            first: None,
            is_shared: false,
            has_new_template: old.is_none_or(|old| old.pod_template() != new.pod_template()),
            is_rolling: new.workload_kind().owns == Owns::ReplicaSets
                && new.text("/spec/strategy/type") != "Recreate",
            probe_delay: longest("initialDelaySeconds", 0),
            probe_period: longest("periodSeconds", 10),
            containers: containers.count(),
        }
    }
}

impl Arrival {
    pub(crate) fn assumed(at: Timestamp) -> Self {
        Self {
            at,
            in_effect: Some(InEffect {
                from: at,
                until: at.plus(ASSUMED_WITHIN),
                is_in_place: true,
            }),
        }
    }

    pub(crate) fn is_assumed(self) -> bool {
        self.in_effect.is_some_and(|effect| effect.is_in_place)
    }

    pub(crate) fn join(self, other: Self) -> Self {
        let both = self.in_effect.zip(other.in_effect);
        Self {
            at: self.at.min(other.at),
            in_effect: both.map(|(one, other)| InEffect {
                from: one.from.min(other.from),
                until: one.until.max(other.until),
                ..one
            }),
        }
    }
}
