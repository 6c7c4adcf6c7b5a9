//! What the pods of one controller have together: the same sums that queries ask a service for.
//!
//! A number that nobody can tell is no number (NaN), and makes every sum that it is in one. So nothing is too small because
//! a part of it is missing.

use super::Found;
use super::growth::Growth;
use super::kind::Kind;
use super::quantile::Latency;
use super::track::{Form, Track, Value, Window};
use crate::source::{Protocol, SOURCES};
use regraft_model::measure::Metric;
use regraft_model::probes::Requester;
use regraft_model::{Seconds, Timestamp};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Who tells the limit of a container.
const LIMITS: usize = 3;

/// One series of a pod.
#[derive(Debug)]
pub(super) struct Told {
    pub(super) kind: Kind,
    /// Empty for the pod as a whole.
    pub(super) container: Box<str>,
    /// Who told it. What several tell of the same pod is the same, and never added up.
    pub(super) teller: u64,
    pub(super) track: Track,
    /// Of an exponential histogram.
    growth: Option<Box<Growth>>,
}

/// What pods have together.
#[derive(Debug, Default)]
pub(super) struct Sums {
    requests: BTreeMap<usize, Requests>,
    latency: BTreeMap<usize, Latency>,
    throttling: Option<Throttling>,
    cpu: Option<f64>,
    memory: Option<f64>,
    pods: Option<f64>,
    memory_share: Option<f64>,
}

/// Requests a second.
#[derive(Clone, Debug, Default)]
struct Requests {
    all: f64,
    /// Those with an error; none where nobody tells how they ended.
    failed: Option<f64>,
    /// The others, by the metric of their sender.
    parts: BTreeMap<Metric, f64>,
}

/// Periods of the CPU limit a second.
#[derive(Clone, Copy, Debug, Default)]
struct Throttling {
    periods: f64,
    throttled: f64,
}

#[derive(Default)]
struct Container {
    cpu: Option<f64>,
    memory: Option<f64>,
    held: Option<f64>,
    limits: [Option<f64>; LIMITS],
}

impl Told {
    pub(super) fn new(kind: Kind, container: &str, teller: u64, form: Form) -> Self {
        Self {
            kind,
            container: container.into(),
            teller,
            track: Track::new(form),
            growth: None,
        }
    }

    /// Takes in samples, as far as they are of this time. Older ones are forgotten.
    pub(super) fn take(
        &mut self,
        found: &Found,
        span: &RangeInclusive<Timestamp>,
        interval: Seconds,
    ) {
        for (at, value) in found.samples {
            self.track.take(*at, *value, span);
            if let (Some(counts), Value::Number(_)) = (found.exponential, value) {
                let growth = self.growth.get_or_insert_default();
                growth.take(*at, counts, found.form, span, interval);
            }
        }
    }
}

/// Ends the buckets of histograms whose bounds their sender chose: where such a one ends, nobody tells the bounds.
pub(super) fn end_buckets(pod: &mut BTreeMap<u64, Told>) {
    let mut ended: BTreeMap<usize, Timestamp> = BTreeMap::new();
    for told in pod.values() {
        if let (Kind::Latency(source), Some(at)) = (told.kind, told.track.ended()) {
            let known = ended.entry(source).or_default();
            *known = at.max(*known);
        }
    }
    for told in pod.values_mut() {
        if let Kind::Bucket(source, _) = told.kind
            && let Some(at) = ended.get(&source)
        {
            told.track.end(*at);
        }
    }
}

impl Sums {
    /// Adds all that is told of one pod. `is_whole` says of whom nothing is missing in this window.
    pub(super) fn add<'a>(
        &mut self,
        pod: impl Iterator<Item = &'a Told> + Clone,
        window: Window,
        is_whole: impl Fn(u64) -> bool,
    ) {
        let mut requests: BTreeMap<(usize, u64), Requests> = BTreeMap::new();
        let mut latency: BTreeMap<(usize, u64), Latency> = BTreeMap::new();
        let mut throttling: BTreeMap<u64, Throttling> = BTreeMap::new();
        let mut containers: BTreeMap<&str, Container> = BTreeMap::new();
        // Of what comes as deltas, only all of a pod together can be missing.
        let counted = pod.clone();
        let counted = counted.filter_map(|it| it.track.counted_at(window.at));
        let counted = counted.max();
        let is_silent = counted.is_some_and(|at| 2 * window.at.millis_since(at) > window.length_ms);
        for told in pod {
            let teller = told.teller;
            let is_missing = is_silent && told.track.counted_at(window.at).is_some();
            let number = match told.kind.is_counter() {
                true if is_whole(teller) && !is_missing => told.track.rate(window),
                true => told.track.value(window).map(|_| f64::NAN),
                false => told.track.value(window),
            };
            let Some(number) = number else { continue };
            match told.kind {
                Kind::Requests(source, failed, requester) => {
                    requests
                        .entry((source, teller))
                        .or_default()
                        .add(number, failed, requester);
                }
                Kind::Bucket(source, until) => {
                    let known = latency.entry((source, teller)).or_default();
                    known.buckets.add(until, number);
                }
                Kind::Latency(source) => {
                    let known = latency.entry((source, teller)).or_default();
                    if let Some(growth) = &told.growth {
                        let spread = growth.within(window);
                        known.exponential.add_like(&spread, number);
                    }
                }
                Kind::Periods => throttling.entry(teller).or_default().periods += number,
                Kind::Throttled => throttling.entry(teller).or_default().throttled += number,
                Kind::Cpu | Kind::Memory | Kind::Held | Kind::Limit(_) => {
                    let container = containers.entry(&told.container).or_default();
                    container.take(told.kind, number);
                }
            }
        }
        for (source, told) in by_source(requests, |it| it.all) {
            self.requests.entry(source).or_default().merge(told);
        }
        for (source, told) in by_source(latency, Latency::all) {
            self.latency.entry(source).or_default().merge(&told);
        }
        if let Some(told) = largest(throttling.into_values(), |it| it.periods) {
            let sum = self.throttling.get_or_insert_default();
            sum.periods += told.periods;
            sum.throttled += told.throttled;
        }
        self.add_containers(containers);
    }

    fn add_containers(&mut self, mut containers: BTreeMap<&str, Container>) {
        // Whole pods count only where nobody tells of their containers.
        let whole = containers.remove("").unwrap_or_default();
        let sum = |of: fn(&Container) -> Option<f64>| {
            let told = containers.values().filter_map(of);
            told.reduce(|sum, it| sum + it).or_else(|| of(&whole))
        };
        if let Some(cores) = sum(|it| it.cpu) {
            *self.cpu.get_or_insert_default() += cores;
        }
        if let Some(bytes) = sum(|it| it.memory) {
            self.memory = Some(self.memory.map_or(bytes, |known| larger(known, bytes)));
            *self.pods.get_or_insert_default() += if bytes.is_nan() { bytes } else { 1.0 };
        }
        let shares = containers.values().filter_map(Container::memory_share);
        let known = self.memory_share.into_iter();
        self.memory_share = known.chain(shares).reduce(larger);
    }

    /// Everything that is known.
    pub(super) fn metrics(&self) -> impl Iterator<Item = (Metric, f64)> {
        let sum = |sum: f64, rate: f64| sum + rate;
        let requests = best(&self.requests, |_, rates| Some(rates.all), sum);
        let errors = best(&self.requests, |_, rates| rates.failed, sum);
        // Who has requests and no errors would be taken for somebody without errors.
        let requests = requests.filter(|_| errors.is_none_or(f64::is_finite));
        let throttling = self.throttling.map(|it| it.throttled / it.periods);
        let metrics = [
            (Metric::Requests, requests),
            (
                Metric::Errors,
                errors.filter(|_| requests.is_some_and(f64::is_finite)),
            ),
            (Metric::Latency, self.latency()),
            (Metric::Cpu, self.cpu),
            (Metric::Memory, self.memory),
            (Metric::Throttling, throttling),
            (Metric::Pods, self.pods),
            (Metric::MemoryShare, self.memory_share),
        ];
        let parts = self.parts_of_requests().into_iter();
        let has_requests = requests.is_some_and(f64::is_finite);
        let parts = parts.map(move |(metric, rate)| (metric, has_requests.then_some(rate)));
        let known = metrics.into_iter().chain(parts);
        known.filter_map(|(metric, number)| Some((metric, number.filter(|it| it.is_finite())?)))
    }

    /// The parts of the requests of the sources that count: the best one, and the best one for the other protocol.
    fn parts_of_requests(&self) -> BTreeMap<Metric, f64> {
        let mut sources = self.requests.iter();
        let Some((first, requests)) = sources.next() else {
            return BTreeMap::new();
        };
        let (mut all, protocol) = (requests.clone(), SOURCES[*first].protocol);
        if let Some((_, more)) =
            sources.find(|(other, _)| protocol.complements(SOURCES[**other].protocol))
        {
            all.merge(more.clone());
        }
        all.parts
    }

    /// Seconds, of the best source that had requests.
    fn latency(&self) -> Option<f64> {
        let seconds = |source: usize, latency: &Latency| {
            if latency.all().is_nan() {
                return Some(f64::NAN);
            }
            Some(latency.quantile()? / SOURCES[source].units_per_second())
        };
        best(&self.latency, seconds, larger)
    }
}

/// The value of the best source that has one. As in queries, the best ones for HTTP and for gRPC count together.
fn best<T>(
    sources: &BTreeMap<usize, T>,
    value: impl Fn(usize, &T) -> Option<f64>,
    together: impl Fn(f64, f64) -> f64,
) -> Option<f64> {
    let measured = |(source, counts): (&usize, &T)| -> Option<(Protocol, f64)> {
        Some((SOURCES[*source].protocol, value(*source, counts)?))
    };
    let mut values = sources.iter().filter_map(measured);
    let (protocol, first) = values.next()?;
    let other = values.find(|(other, _)| protocol.complements(*other));
    Some(other.map_or(first, |(_, second)| together(first, second)))
}

impl Requests {
    fn add(&mut self, rate: f64, failed: Option<bool>, requester: Requester) {
        let part = requester.metric().filter(|_| failed != Some(true));
        self.merge(Self {
            parts: part.map(|metric| (metric, rate)).into_iter().collect(),
            all: rate,
            failed: failed.map(|failed| if failed { rate } else { rate * 0.0 }),
        });
    }

    fn merge(&mut self, other: Self) {
        self.all += other.all;
        for (metric, rate) in other.parts {
            *self.parts.entry(metric).or_default() += rate;
        }
        self.failed = match (self.failed, other.failed) {
            (Some(known), Some(more)) => Some(known + more),
            (known, more) => known.or(more),
        };
    }
}

impl Container {
    /// Two may tell the same, and a container that was restarted has two rows for a while: the largest counts.
    fn take(&mut self, kind: Kind, number: f64) {
        let known = match kind {
            Kind::Cpu => &mut self.cpu,
            Kind::Memory => &mut self.memory,
            Kind::Held => &mut self.held,
            Kind::Limit(teller) => &mut self.limits[teller],
            Kind::Requests(..)
            | Kind::Bucket(..)
            | Kind::Latency(_)
            | Kind::Periods
            | Kind::Throttled => return,
        };
        // What one can tell is known, though another cannot.
        *known = Some(known.map_or(number, |known| known.max(number)));
    }

    /// Each container is killed at its own limit; one without any is left out.
    fn memory_share(&self) -> Option<f64> {
        let mut limits = self.limits.iter().flatten();
        let limit = limits.find(|limit| limit.is_nan() || **limit > 0.0)?;
        Some(self.held.or(self.memory)? / limit)
    }
}

/// What the best teller says, for each source.
fn by_source<T>(told: BTreeMap<(usize, u64), T>, size: impl Fn(&T) -> f64) -> BTreeMap<usize, T> {
    let mut best: BTreeMap<usize, T> = BTreeMap::new();
    for ((source, _), told) in told {
        let known = best.remove(&source).into_iter();
        let larger = largest(known.chain([told]), &size);
        best.extend(larger.map(|it| (source, it)));
    }
    best
}

/// The largest that is known; what nobody can tell only where there is nothing else.
fn largest<T>(told: impl Iterator<Item = T>, size: impl Fn(&T) -> f64) -> Option<T> {
    let rank = |it: &T| match size(it) {
        size if size.is_nan() => f64::NEG_INFINITY,
        size => size,
    };
    told.max_by(|a, b| rank(a).total_cmp(&rank(b)))
}

/// The larger one, if both are known.
pub(super) fn larger(a: f64, b: f64) -> f64 {
    match a.is_nan() || b.is_nan() {
        true => f64::NAN,
        false => a.max(b),
    }
}
