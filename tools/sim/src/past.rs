//! Worlds with a past: versions that leak have run for days. Drawn apart from everything else.
//!
//! A leak takes days, and a world lasts minutes. So such a world begins days earlier: people release a version, every member is
//! switched off, and days pass in which only the clusters run. Members that start then read the metrics of these days.

use crate::Options;
use crate::apart::is_drawn;
use crate::content::{Content, Flavour};
use crate::faults::Fault;
use crate::kube::Cluster;
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::traffic::KNOWN_FOR_MS;
use crate::world::{EPOCH_MS, MEMBERS, Occurrence, World};
use regraft_model::Timestamp;
use regraft_model::object::{Object, ObjectKey};
use std::collections::BTreeMap;

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7061_7374_2121_2121;
/// Share in percent of worlds with a past.
const SHARE: u32 = 20;
const HOUR_MS: i64 = 3_600_000;
/// How long regraft is away.
const AWAY_HOURS: i64 = 64;
/// When people release what leaks, and when regraft is switched off, after the beginning.
const RELEASE_MS: i64 = 40_000;
const OFF_MS: i64 = 110_000;
/// How often, and how many times, it is looked for memory that is full.
const LOOK_MS: i64 = 10_000;
const LOOKS: i64 = 12;
/// Share of the limit that pods hold when they have started.
const START: f64 = 0.3;
/// Hours before memory is full in which something may be done about it, with what a measured pace may be off.
const NEAR_HOURS: f64 = 7.0;
/// From this share of the limit on, the shipped playbook replaces pods whatever the pace.
const NEAR_SHARE: f64 = 0.9;

/// The ways in which memory is nearly full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Near {
    /// It is full within hours.
    InTime,
    /// Little of it is left.
    InShare,
}

impl Near {
    fn holds(self, left: f64, pace: f64) -> bool {
        match self {
            Self::InTime => left / pace <= NEAR_HOURS,
            Self::InShare => left <= 1.0 - NEAR_SHARE,
        }
    }
}

/// What leaks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Past {
    /// Share of the limit an hour by which the memory of leaky versions grows, by workload; nothing in a world without a past.
    paces: BTreeMap<String, f64>,
    /// Whether people change settings as well before they go.
    has_more: bool,
    /// When the memory of a workload was nearly full last.
    near: BTreeMap<(String, Near), i64>,
}

/// The time for which a version of a workload ran, or runs.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    pub(crate) set: ObjectKey,
    pub(crate) since: i64,
    /// Its pods; 0 where it is over.
    pub(crate) pods: usize,
    pub(crate) flavour: Flavour,
}

impl Past {
    pub(crate) fn drawn(seed: u64, options: &Options) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let is_planted = options.plant == Some(PlantedBug::GrowthIsFull);
        let mut past = Self::default();
        if !is_drawn(&mut rng, SHARE, options, is_planted) {
            return past;
        }
        let names = ["shop", "cart", "shop-worker", "cart-worker"];
        for _ in 0..=rng.below(2) {
            let name = rng.pick(&names).copied().unwrap_or_default();
            let until_full = match rng.below(10) {
                0..3 => rng.range(20_000, 90_000),
                3..7 => rng.range(2, 5) * HOUR_MS,
                _ => rng.range(9, 40) * HOUR_MS,
            };
            #[expect(clippy::cast_precision_loss, reason = "a few days in milliseconds")]
            let hours = (AWAY_HOURS * HOUR_MS + until_full) as f64 / HOUR_MS as f64;
            past.paces.insert(name.to_owned(), (1.0 - START) / hours);
        }
        past.has_more = rng.chance(40);
        past
    }

    pub(crate) fn is_there(&self) -> bool {
        !self.paces.is_empty()
    }

    /// When the world begins.
    pub(crate) fn begins_at(&self) -> i64 {
        match self.is_there() {
            true => EPOCH_MS - AWAY_HOURS * HOUR_MS - OFF_MS,
            false => EPOCH_MS,
        }
    }

    /// Share of its limit that the fullest pod of a run holds.
    #[expect(clippy::cast_precision_loss, reason = "a few days in milliseconds")]
    pub(crate) fn share(&self, workload: &str, run: &Run, at: i64) -> f64 {
        let hours = (at - run.since).max(0) as f64 / HOUR_MS as f64;
        let noise = (at / 60_000 * 37 % 11) as f64 / 5_000.0;
        (START + noise + hours * self.pace(workload, run)).min(1.0)
    }

    fn pace(&self, workload: &str, run: &Run) -> f64 {
        let pace = self.paces.get(workload).copied();
        pace.filter(|_| run.flavour == Flavour::Leaky)
            .unwrap_or_default()
    }
}

impl World {
    /// What people do before regraft is switched off.
    pub(crate) fn schedule_past(&mut self) {
        if !self.past.is_there() {
            return;
        }
        let mut delay = RELEASE_MS;
        for workload in self.past.paces.keys().cloned().collect::<Vec<_>>() {
            let release = Deed::ReleaseLeaky {
                workload: workload.clone(),
            };
            self.after(delay, Occurrence::Do(release));
            delay += 1_500;
            if self.past.has_more {
                let application = application_of(&workload).to_owned();
                self.after(delay, Occurrence::Do(Deed::AddExtra { application }));
            }
        }
        self.after(OFF_MS, Occurrence::Away);
    }

    /// Every member is switched off, and started again days later.
    pub(crate) fn be_away(&mut self) {
        for member in 0..MEMBERS {
            self.crash(member);
        }
        self.raft.leader = None;
        self.now = EPOCH_MS;
        self.note(format!("{AWAY_HOURS} hours later"));
        for member in 0..MEMBERS {
            self.restart(member);
        }
        for look in 1..=LOOKS {
            self.after(look * LOOK_MS, Occurrence::Begin(Fault::MemoryFull));
        }
    }

    /// The kernel kills containers that reach their limit.
    pub(crate) fn kill_what_is_full(&mut self) {
        for number in 0..self.clusters.len() {
            let cluster = &self.clusters[number];
            let workloads = cluster.objects.values();
            let mut full = Vec::new();
            for workload in workloads.filter(|it| it.kind() == "Deployment") {
                let runs = runs(cluster, workload).into_iter();
                let is_full = |run: &Run| self.past.share(workload.name(), run, self.now) >= 1.0;
                let sets = runs.filter(|run| run.pods > 0 && is_full(run));
                let sets = sets.filter_map(|run| cluster.objects.get(&run.set));
                full.extend(sets.flat_map(|set| cluster.owned_by("Pod", set.uid())));
            }
            for pod in full {
                self.note(format!("the memory of {pod} is full"));
                self.checks.tally.killed += 1;
                self.clusters[number].run_out_of_memory(&pod, self.now);
                self.wake_controllers(number, self.now + 1);
            }
        }
    }

    pub(crate) fn release_leaky(&mut self, workload: &str) {
        let application = application_of(workload);
        let files = self.tip_contents(application).into_iter();
        let found = files.into_iter().find_map(|(path, content)| match content {
            Content::Deployment(found) if found.name == workload => Some((path, found)),
            _ => None,
        });
        let Some((path, mut deployment)) = found else {
            return;
        };
        deployment.image.version += 1;
        deployment.image.flavour = Flavour::Leaky;
        let blob = self.remote.store.blob(Content::Deployment(deployment));
        self.change(&format!("Deploy {workload}"), [(path, Some(blob))]);
    }

    /// Takes down which workloads are nearly full, as somebody reads their metrics.
    pub(crate) fn note_full(&mut self) {
        for name in self.past.paces.keys().cloned().collect::<Vec<_>>() {
            for near in [Near::InTime, Near::InShare] {
                if self.is_nearly_full(&name, near) {
                    self.past.near.insert((name.clone(), near), self.now);
                }
            }
        }
    }

    /// Whether the memory of a workload is nearly full in any cluster, or was a moment ago.
    pub(crate) fn was_nearly_full(&self, workload: &str, near: Near) -> bool {
        let last = self.past.near.get(&(workload.to_owned(), near));
        last.is_some_and(|at| self.now < at + KNOWN_FOR_MS) || self.is_nearly_full(workload, near)
    }

    fn is_nearly_full(&self, workload: &str, near: Near) -> bool {
        let full = |cluster: &Cluster| {
            let mut objects = cluster.objects.values();
            let found = objects.find(|it| it.kind() == "Deployment" && it.name() == workload);
            let runs = found.map(|found| runs(cluster, found)).unwrap_or_default();
            runs.iter().filter(|run| run.pods > 0).any(|run| {
                let left = 1.0 - self.past.share(workload, run, self.now);
                let pace = self.past.pace(workload, run);
                pace > 0.0 && near.holds(left, pace)
            })
        };
        self.clusters.iter().any(full)
    }
}

fn application_of(workload: &str) -> &str {
    workload.strip_suffix("-worker").unwrap_or(workload)
}

/// Which versions of a workload ran, oldest first: each until the next one.
pub(crate) fn runs(cluster: &Cluster, workload: &Object) -> Vec<Run> {
    let mut runs = Vec::new();
    for set in cluster.owned_by("ReplicaSet", workload.uid()) {
        let Some(object) = cluster.objects.get(&set) else {
            continue;
        };
        let image = object.text("/spec/template/spec/containers/0/image");
        let pods = cluster.owned_by("Pod", object.uid());
        let oldest = pods.iter().filter_map(|pod| cluster.started(pod)).min();
        let run = |since: i64, pods: usize| Run {
            set: set.clone(),
            since,
            pods,
            flavour: Flavour::of_tag(image),
        };
        let made = Timestamp::parse_rfc3339(object.text("/metadata/creationTimestamp"));
        runs.push(run(made.unwrap_or_default().0, 0));
        // A version that came back has new pods, and containers start again.
        runs.extend(oldest.map(|since| run(since, pods.len())));
    }
    runs.sort_by_key(|run| (run.since, run.pods));
    runs
}
