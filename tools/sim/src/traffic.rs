//! Requests that reach workloads, and what members measure of them: surges, and sources that fail for a while. Drawn apart
//! from everything else.
//!
//! Members read the metrics of a cluster every few seconds, as the edge does, once with the days before. Load is shared by
//! the pods that are there.

use crate::Options;
use crate::ailments::Ailments;
use crate::apart::is_drawn;
use crate::calls::Calls;
use crate::content::Flavour;
use crate::git::Push;
use crate::kube::Cluster;
use crate::past::{Past, runs};
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_engine::{Event, Moment};
use regraft_model::Timestamp;
use regraft_model::config::MetricsSpec;
use regraft_model::id::ClusterName;
use regraft_model::measure::{Metric, Series};
use regraft_model::object::{Object, ObjectKey};
use regraft_model::plan::Plan;
use std::collections::BTreeMap;

/// Promised beside the invariants.
const LOAD: &str =
    "load: replicas rise only under a surge, at most fourfold, and fall only after it";
/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6c6f_6164_2121_2121;
/// Share in percent of worlds with this trouble.
const SHARE: u32 = 30;
/// Seconds between two reads.
pub(crate) const INTERVAL_S: i64 = 5;
/// The first seconds belong to the first sync.
const START_MS: i64 = 25_000;
/// Requests a second that each pod is used to.
const USUAL: f64 = 20.0;
const TIMES: f64 = 4.0;
/// Three days before the world began, a value every half an hour.
const PAST_STEP_MS: i64 = 1_800_000;
const PAST_STEPS: i64 = 144;
/// Five days where versions have run for longer.
const PAST_STEPS_LONG: i64 = 240;
/// What a source has.
const MEASURED: [Metric; 5] = [
    Metric::Requests,
    Metric::Errors,
    Metric::Cpu,
    Metric::Pods,
    Metric::MemoryShare,
];
/// A surge shorter than this is none: the engine waits for two reads at least.
const REAL_MS: i64 = 5_000;
/// What a member sees, decides and pushes is so old at most.
pub(crate) const KNOWN_FOR_MS: i64 = 45_000;

/// A stretch of time in one cluster.
#[derive(Clone, Debug)]
struct Span {
    cluster: usize,
    /// Only this workload; all where it is empty.
    workload: String,
    from: i64,
    until: i64,
}

impl Span {
    fn holds(&self, cluster: usize, now: i64) -> bool {
        self.cluster == cluster && (self.from..self.until).contains(&now)
    }
}

/// A member that reads the metrics of a cluster.
#[derive(Clone, Debug)]
struct Meter {
    life: u64,
    number: u64,
    spec: MetricsSpec,
    /// Workloads whose history was read.
    known: usize,
}

/// The load of one world.
#[derive(Clone, Debug)]
pub(crate) struct Traffic {
    pub(crate) is_measured: bool,
    /// How much rarer other faults are: load is answered only where all is well besides.
    pub(crate) patience: i64,
    pub(crate) calls: Calls,
    /// Whether the load varies a little. No baseline is shared of a constant one.
    pub(crate) ripples: bool,
    /// The one of three clusters whose users the other two serve.
    pub(crate) deserted: Option<usize>,
    surges: Vec<Span>,
    silences: Vec<Span>,
    /// Requests a second that a workload is used to.
    usual: BTreeMap<(usize, ObjectKey), f64>,
    meters: BTreeMap<(usize, usize), Meter>,
    numbers: u64,
}

impl Traffic {
    fn none() -> Self {
        Self {
            is_measured: false,
            patience: 1,
            calls: Calls::default(),
            ripples: false,
            deserted: None,
            surges: Vec::new(),
            silences: Vec::new(),
            usual: BTreeMap::new(),
            meters: BTreeMap::new(),
            numbers: 0,
        }
    }

    pub(crate) fn drawn(seed: u64, options: &Options, clusters: usize, until: i64) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let is_planted = options.plant == Some(PlantedBug::OldMetricsCount);
        if !is_drawn(&mut rng, SHARE, options, is_planted) {
            return Self::none();
        }
        let mut traffic = Self {
            is_measured: true,
            patience: if rng.chance(75) { 8 } else { 1 },
            ..Self::none()
        };
        let names = ["shop", "cart", "mail", "shop-worker", "cart-worker"];
        let mut at = START_MS;
        while at < until {
            let workload = rng.pick(&names).copied().unwrap_or_default();
            let (cluster, from) = (rng.below(clusters), EPOCH_MS + at);
            let is_spike = rng.chance(30);
            let for_ms = match is_spike {
                true => REAL_MS - 1_000,
                false => rng.range(20_000, 40_000),
            };
            traffic.surges.push(Span {
                cluster,
                workload: workload.to_owned(),
                from,
                until: (from + for_ms).min(EPOCH_MS + until),
            });
            if rng.chance(if is_spike { 60 } else { 20 }) {
                // What was seen of a spike must not count for longer than it lasted.
                let from = match is_spike {
                    true => from + for_ms,
                    false => from + rng.range(-10_000, 15_000),
                };
                traffic.silences.push(Span {
                    cluster,
                    workload: String::new(),
                    from,
                    until: (from + rng.range(5_000, 30_000)).min(EPOCH_MS + until),
                });
            }
            at += rng.range(10_000, 40_000);
        }
        traffic
    }

    /// Requests a second that reach a workload.
    fn requests(&mut self, cluster: usize, workload: &Object, now: i64) -> f64 {
        if self.calls.is_cut_off(workload.name(), now) {
            return 0.0;
        }
        let key = workload.key();
        let is_surge = self.surges.iter();
        let mut is_surge = is_surge.filter(|it| it.workload == key.name && it.holds(cluster, now));
        let times = if is_surge.next().is_some() {
            TIMES
        } else {
            1.0
        };
        #[expect(clippy::cast_precision_loss, reason = "a few pods")]
        let replicas = workload.number("/spec/replicas").unwrap_or(1).max(1) as f64;
        let usual = self.usual.entry((cluster, key)).or_insert(USUAL * replicas);
        let takes_over = now > 0 && self.deserted.is_some_and(|other| other != cluster);
        times * *usual * if takes_over { 1.5 } else { 1.0 }
    }

    /// Whether there was a real surge not long ago, and whether one goes on, in any cluster.
    fn surges(&self, clusters: &[Cluster], workload: &ObjectKey, now: i64) -> (bool, bool) {
        let own = self.surges.iter().filter(|it| it.workload == workload.name);
        let real = own.filter(|it| it.until - it.from >= REAL_MS && it.from + REAL_MS <= now);
        let recent: Vec<&Span> = real.filter(|it| now < it.until + KNOWN_FOR_MS).collect();
        // A surge reaches nobody in a cluster that does not run the workload.
        let reaches = |it: &Span| clusters[it.cluster].objects.contains_key(workload);
        let goes_on = recent.iter().any(|it| now < it.until && reaches(it));
        (!recent.is_empty(), goes_on)
    }
}

impl World {
    /// A member wants the metrics of a cluster from now on.
    pub(crate) fn measure(&mut self, member: usize, cluster: &ClusterName, spec: MetricsSpec) {
        let Some(cluster) = self
            .cluster_number(cluster)
            .filter(|_| self.traffic.is_measured)
        else {
            return;
        };
        self.traffic.numbers += 1;
        let number = self.traffic.numbers;
        let life = self.members[member].life;
        let meter = Meter {
            life,
            number,
            spec,
            known: 0,
        };
        self.traffic.meters.insert((member, cluster), meter);
        let moment = Moment::Past;
        self.after(
            700,
            Occurrence::Measure {
                member,
                cluster,
                number,
                moment,
            },
        );
    }

    pub(crate) fn stop_measuring(&mut self, member: usize, cluster: &ClusterName) {
        if let Some(cluster) = self.cluster_number(cluster) {
            self.traffic.meters.remove(&(member, cluster));
        }
    }

    /// A member reads the metrics of a cluster.
    pub(crate) fn read_metrics(
        &mut self,
        member: usize,
        cluster: usize,
        number: u64,
        moment: Moment,
    ) {
        self.note_full();
        let life = self.members[member].life;
        let meter = self.traffic.meters.get_mut(&(member, cluster));
        let Some(meter) = meter.filter(|it| it.number == number && it.life == life) else {
            return;
        };
        let objects = self.clusters[cluster].objects.keys();
        let workloads = objects.filter(|key| key.kind == "Deployment").count();
        let moment = match workloads > meter.known {
            true => Moment::Past,
            false => moment,
        };
        meter.known = workloads;
        let spec = meter.spec.clone();
        if self.sick.outage.is_some() {
            let next = Occurrence::Measure {
                member,
                cluster,
                number,
                moment: self.read_recorded((member, cluster), &spec, moment),
            };
            return self.after(spec.interval.as_millis(), next);
        }
        let now = self.now;
        let mut silences = self.traffic.silences.iter();
        let is_silent = silences.any(|it| it.holds(cluster, now))
            || !self.clusters[cluster].up
            || self.lacks_metrics(member, cluster);
        let outcome = match is_silent {
            true => Err("no response within 30s".to_owned()),
            false => {
                let (now, shown) = (self.clock(member).0, &self.clusters[cluster]);
                Ok(measured(
                    &mut self.traffic,
                    (&self.past, &self.ailments),
                    shown,
                    now,
                    moment,
                ))
            }
        };
        // What was is read once, and again where that failed.
        let next = match (&outcome, moment) {
            (Err(_), moment) => moment,
            (Ok(_), _) => Moment::Now,
        };
        self.after(
            INTERVAL_S * 1000,
            Occurrence::Measure {
                member,
                cluster,
                number,
                moment: next,
            },
        );
        let event = Event::Measured {
            cluster: self.clusters[cluster].name.as_str().into(),
            spec: spec.clone(),
            moment,
            outcome,
        };
        self.feed(member, event);
        let (shown, at) = (&self.clusters[cluster], self.clock(member).0);
        let series = self.traffic.calls.measure(shown, at);
        if !series.is_empty() && !is_silent {
            let calls = Event::MeasuredCalls {
                cluster: shown.name.as_str().into(),
                spec: spec.clone(),
                series,
            };
            self.feed(member, calls);
        }
        if self.ailments.are_there() && !is_silent {
            let shown = &self.clusters[cluster];
            let (cluster, samples) = (
                ClusterName::from(shown.name.as_str()),
                self.ailments.survey(shown, now),
            );
            let close = Event::MeasuredClosely {
                cluster: cluster.clone(),
                spec: spec.clone(),
                samples: self.ailments.close_look(shown, now),
            };
            self.feed(member, close);
            self.feed(
                member,
                Event::Surveyed {
                    cluster,
                    spec,
                    samples,
                },
            );
        }
    }

    /// A commit that scales answers what is, or was a moment ago.
    pub(crate) fn check_load(&mut self, push: &Push, plan: &Plan) {
        let Some(scale) = plan.action.scale().filter(|_| !plan.action.is_failover()) else {
            return;
        };
        let (is_known, goes_on) = self
            .traffic
            .surges(&self.clusters, &scale.workload, self.now);
        let is_right = match scale.to > scale.from {
            true => {
                self.checks.tally.scaled_up += 1;
                is_known && scale.to <= 4 * scale.from
            }
            false => {
                self.checks.tally.scaled_down += 1;
                // A surge may begin while the network holds the push.
                let (_, had_begun) =
                    self.traffic
                        .surges(&self.clusters, &scale.workload, push.sent_at);
                !(had_begun && goes_on)
            }
        };
        if !is_right {
            let message = format!(
                "{} scales {} from {} to {}",
                push.request.key, scale.workload, scale.from, scale.to
            );
            self.fail_promise(None, LOAD, message);
        }
    }
}

/// What a source has of the workloads in a cluster.
pub(crate) fn measured(
    traffic: &mut Traffic,
    (past, ailments): (&Past, &Ailments),
    cluster: &Cluster,
    now: i64,
    moment: Moment,
) -> Vec<Series> {
    let workloads = cluster.objects.values();
    let workloads: Vec<&Object> = workloads.filter(|it| it.kind() == "Deployment").collect();
    let steps = if past.is_there() {
        PAST_STEPS_LONG
    } else {
        PAST_STEPS
    };
    let mut all = Vec::new();
    for workload in workloads {
        // No surge is older than a world.
        let at = if moment == Moment::Past { 0 } else { now };
        let requests = traffic.requests(cluster.number, workload, at);
        let runs = runs(cluster, workload);
        #[expect(clippy::cast_precision_loss, reason = "a few pods")]
        let pods = runs.iter().map(|run| run.pods).sum::<usize>() as f64;
        if pods == 0.0 {
            continue;
        }
        let for_callee = match moment {
            Moment::Past => 0.0,
            Moment::Early | Moment::Now => {
                traffic.calls.failing_share(cluster, workload.name(), now)
            }
        };
        for (index, run) in runs.iter().enumerate() {
            #[expect(clippy::cast_precision_loss, reason = "a few pods")]
            let (own, times) = match moment {
                Moment::Early | Moment::Now if run.pods == 0 => continue,
                Moment::Early | Moment::Now => (run.pods as f64, vec![now]),
                Moment::Past => {
                    let from = if index == 0 { i64::MIN } else { run.since };
                    let until = runs.get(index + 1).map_or(i64::MAX, |next| next.since);
                    let times = (1..=steps).rev().map(|step| now - step * PAST_STEP_MS);
                    let times = times.filter(|at| (from..until).contains(at));
                    (pods, times.collect())
                }
            };
            let share = requests * own / pods;
            let errors = if run.flavour == Flavour::Faulty {
                for_callee.max(0.3)
            } else {
                for_callee
            };
            for &metric in MEASURED.iter().chain(ailments.metrics_of(workload.name())) {
                let usual = |at: i64| match metric {
                    Metric::Requests if traffic.ripples && (at / 1000) % 7 < 3 => 0.98 * share,
                    Metric::Requests => share,
                    Metric::Errors => share * errors,
                    Metric::Cpu => share / 100.0,
                    Metric::Pods => own,
                    _ => past.share(workload.name(), run, at),
                };
                let value =
                    |at: i64| ailments.value(cluster, workload.name(), metric, at, usual(at));
                all.push(Series {
                    namespace: workload.namespace().to_owned(),
                    controller: run.set.name.clone(),
                    metric,
                    values: times
                        .iter()
                        .map(|at| (Timestamp(*at), value(*at)))
                        .collect(),
                });
            }
        }
    }
    all
}
