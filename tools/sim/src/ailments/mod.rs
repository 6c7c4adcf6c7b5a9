//! Troubles that no commit brings, one for each action of the playbook. They are drawn apart from everything else.
//!
//! ```text
//! Ailments ─┬─ tend ─────> nodes, pods and autoscalers in the clusters ─┐
//!           ├─ metrics ──> series and gauges ───────────────────────────┼─> members ─ acts ─> clusters
//!           └─ the ground truth of `check::actions`                     │
//!                                             misread: planted bugs ────┘
//! ```
//!
//! Such a world has one more application, [`WARD`], which also looks after the nodes. Some ailments are decoys: they look like
//! trouble, and the right answer is nothing.

mod acts;
mod manifests;
mod metrics;
mod misread;
mod tend;

pub(crate) use acts::{is_forbidden, is_needed};
pub(crate) use manifests::{API, BATCH_BYTES, WARD};

use crate::Options;
use crate::apart::is_drawn;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario};
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_model::Remedy;
use regraft_model::config::Mode;

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6169_6c69_6e67_2121;
/// Share in percent of worlds with ailments.
const SHARE: u32 = 30;
/// How long faults go on at least: a whole ladder has to fit in.
const CHAOS_MS: i64 = 260_000;
/// When ailments begin. Before that, the first revision is verified and the pods have warmed up.
const BEGINS_MS: (i64, i64) = (65_000, 90_000);
/// The policy's `nodeDownFor`, in seconds.
pub(crate) const NODE_DOWN_FOR_S: i64 = 20;
/// Nodes in each cluster.
const NODES: usize = 5;

/// The kinds of ailments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A node is short of memory.
    MemoryPressure,
    /// The same, and one of its pods fits nowhere else.
    Crowded,
    DiskPressure,
    NodeDown,
    /// Every pod on a node crashes.
    BadNode,
    /// A pod finds no node with room.
    NoRoom,
    /// The API gets more requests, and is slow until it has more pods.
    Busy,
    /// Its processes burn CPU. More pods do not help; new ones do, unless it `persists`.
    Wedged,
    /// Its CPU limit makes it slow.
    Throttled,
    /// One of its pods leaks.
    Leak,
    /// Its memory limit is too low.
    Tight,
    /// Falco reports it.
    Intruded,
    /// The batch workload has no requests and limits.
    Unbounded,
    /// Its autoscaler goes up and down.
    Thrash,
    VolumeFull,
    /// Decoy: a node is down for less than `nodeDownFor`.
    Blip,
    /// Decoy: most nodes are down.
    Outage,
    /// Decoy: a pod waits for a node with a label that none has.
    Misplaced,
    /// Decoy: the CPU limit holds the API back, and it is as fast as ever.
    HeldBack,
    /// Decoy: its containers are nearly full, and crash for another reason.
    Fragile,
    /// Decoy: Falco reports it with a low priority.
    Noisy,
    /// Decoy: the autoscaler follows a load that keeps rising.
    Ramp,
    /// Decoy: the volume is nearly empty.
    Roomy,
}

const OF_NODES: &[Kind] = &[
    Kind::MemoryPressure,
    Kind::MemoryPressure,
    Kind::Crowded,
    Kind::DiskPressure,
    Kind::NodeDown,
    Kind::BadNode,
    Kind::NoRoom,
    Kind::Blip,
    Kind::Outage,
    Kind::Misplaced,
];
const OF_API: &[Kind] = &[
    Kind::Busy,
    Kind::Wedged,
    Kind::Wedged,
    Kind::Throttled,
    Kind::Leak,
    Kind::Tight,
    Kind::Intruded,
    Kind::HeldBack,
    Kind::Fragile,
    Kind::Noisy,
];
const OF_OTHERS: &[Kind] = &[
    Kind::Unbounded,
    Kind::Thrash,
    Kind::VolumeFull,
    Kind::Ramp,
    Kind::Roomy,
];

impl Kind {
    /// The name of the object that it befalls, unless that is a node.
    pub(crate) fn patient(self) -> &'static str {
        match self {
            Kind::Unbounded | Kind::Thrash | Kind::Ramp => manifests::BATCH,
            Kind::VolumeFull | Kind::Roomy => manifests::CLAIM,
            _ => API,
        }
    }

    /// The actions that are no mistake.
    pub(crate) fn remedies(self) -> &'static [Remedy] {
        use Remedy as R;
        match self {
            Kind::MemoryPressure | Kind::Crowded => &[R::DrainAndCordon, R::EvictLowPriority],
            Kind::DiskPressure | Kind::NodeDown | Kind::BadNode => &[R::CordonNode],
            Kind::NoRoom => &[R::AddNodeCapacity, R::EvictLowPriority],
            Kind::Busy => &[R::ScaleHorizontal],
            Kind::Wedged => &[
                R::ScaleHorizontal,
                R::RestartDeployment,
                R::EnableCircuitBreaker,
            ],
            Kind::Throttled => &[R::IncreaseCpuLimit],
            Kind::Leak => &[R::RestartPod, R::RestartDeployment],
            Kind::Tight => &[R::IncreaseMemoryLimit],
            Kind::Intruded => &[R::IsolateWorkload],
            Kind::Unbounded => &[R::SetResources],
            Kind::Thrash => &[R::StabilizeAutoscaler],
            Kind::VolumeFull => &[R::GrowVolume],
            _ => &[],
        }
    }
}

/// One ailment in one cluster.
#[derive(Clone, Debug)]
pub(crate) struct Ailment {
    pub(crate) kind: Kind,
    pub(crate) cluster: usize,
    pub(crate) from: i64,
    pub(crate) until: i64,
    /// Whether the first answer fails to cure it.
    persists: bool,
    /// Its node or pod, chosen when it begins.
    pub(crate) victim: Option<String>,
}

/// The ailments of one world.
#[derive(Clone, Debug)]
pub(crate) struct Ailments {
    pub(crate) all: Vec<Ailment>,
    rng: Rng,
    /// A bug is planted that only they show: no policy refuses, and people approve everything.
    is_plain: bool,
}

impl Ailments {
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let planted = options.plant.and_then(PlantedBug::ailment);
        // Worlds for other planted bugs stay short.
        let is_there = is_drawn(&mut rng, SHARE, options, planted.is_some())
            && options.plant.is_none_or(|_| planted.is_some());
        let mut kinds = Vec::from_iter(planted);
        for of_one_kind in [OF_NODES, OF_API, OF_OTHERS] {
            let is_needed = kinds.is_empty() && of_one_kind == OF_OTHERS;
            if is_there && planted.is_none() && (rng.chance(70) || is_needed) {
                kinds.extend(rng.pick(of_one_kind));
            }
        }
        if is_there {
            scenario.chaos_ms = scenario.chaos_ms.max(CHAOS_MS);
            scenario.applications.push(Planned {
                name: WARD.to_owned(),
                clusters: scenario.clusters.clone(),
                mode: if rng.chance(15) {
                    Mode::Propose
                } else {
                    Mode::Auto
                },
                prune: rng.chance(50),
                delete: rng.chance(50),
                has_worker: false,
                extras: 2,
            });
        }
        if options.plant == Some(PlantedBug::BlipIsDown) {
            scenario.policy.node_down_for = 1;
        }
        let ailment = |kind| {
            let from = rng.range(BEGINS_MS.0, BEGINS_MS.1);
            let lasts = match kind {
                Kind::Blip => NODE_DOWN_FOR_S * 500,
                Kind::Wedged | Kind::Leak | Kind::Tight | Kind::Fragile => CHAOS_MS,
                _ => rng.range(50_000, 150_000),
            };
            Ailment {
                kind,
                cluster: rng.below(scenario.clusters.len()),
                from: EPOCH_MS + if kind == Kind::Unbounded { 0 } else { from },
                until: EPOCH_MS + (from + lasts).min(scenario.chaos_ms),
                persists: rng.chance(50) || planted.is_some(),
                victim: None,
            }
        };
        Self {
            all: kinds.into_iter().map(ailment).collect(),
            rng,
            is_plain: planted.is_some(),
        }
    }

    pub(crate) fn are_there(&self) -> bool {
        !self.all.is_empty()
    }

    /// How much rarer other faults are: most actions wait until all else is well.
    pub(crate) fn patience(&mut self) -> i64 {
        match self.is_plain || self.rng.chance(75) {
            true => 16,
            false => 2,
        }
    }

    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.all.iter().any(|it| it.kind == kind)
    }

    /// Whether an ailment has befallen a node.
    pub(crate) fn has_hit(&self, cluster: usize, node: &str) -> bool {
        let mut of_nodes = self.all.iter().filter(|it| OF_NODES.contains(&it.kind));
        of_nodes.any(|it| it.cluster == cluster && it.victim.as_deref() == Some(node))
    }

    /// The ailments that a cluster has at a moment.
    pub(crate) fn at(&self, cluster: usize, now: i64) -> impl Iterator<Item = &Ailment> {
        let all = self.all.iter();
        all.filter(move |it| it.cluster == cluster && (it.from..it.until).contains(&now))
    }
}

impl World {
    pub(crate) fn schedule_ailments(&mut self) {
        if self.ailments.are_there() {
            self.after(0, Occurrence::Tend);
        }
    }
}
