//! Metrics that senders bring, instead of a service that is asked.
//!
//! ```text
//! bytes ─ unpack ─> Message (remote write, OTLP) ─ names and labels of Prometheus ─> kind: of use?
//!    ─> a track of the newest samples for each series ─ read(now) ─> rates, sums, quantiles by controller ─> series
//! ```
//!
//! Expected flow: [`Received::look_after`] says whose metrics count; [`Received::take`] whenever a message comes;
//! [`Received::read`] now and then. Guarantees: the same samples give what the queries of this crate would; only series of
//! those namespaces are kept, without their labels, and at most [`MAX_SERIES`]; where a part is missing there is no value, not
//! a smaller one. Assumptions: whoever calls this knows the cluster of a sender, and bounds the messages. Errors: [`Error`],
//! while what is there says nothing.

mod distribution;
mod exponential;
mod growth;
mod kind;
mod labels;
mod message;
mod native;
mod otlp;
mod quantile;
mod sums;
mod track;
mod unpack;
mod write;

#[cfg(test)]
mod tests;

pub use message::{Contents, Format, Message, Unreadable};
pub use unpack::{MAX_UNPACKED_BYTES, Packing, unpack, unpack_at_most};

use crate::error::Error;
use crate::family::REPLICA_LABELS;
use crate::names::{CLUSTER_LABELS, MAX_NAMED};
use crate::range::Range;
use exponential::Exponential;
use kind::Place;
use labels::Labels;
use regraft_model::hash::hash_of;
use regraft_model::measure::{SCRAPES, Series};
use regraft_model::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use sums::{Sums, Told};
use track::{DELAY_MS, Form, Track, Value, Window};

/// Most series of one cluster that are kept. An exponential histogram counts as [`kind::HISTOGRAM`].
pub const MAX_SERIES: usize = 300_000;
/// Longest name of a pod or container.
const MAX_NAME_BYTES: usize = 253;
/// A quarter of the time between two reads is left to senders, to collect and send.
const SETTLING: i64 = 4;

/// The metrics of one cluster, as its senders bring them.
#[derive(Debug, Default)]
pub struct Received {
    asked: Asked,
    /// Since when something is.
    asked_at: Timestamp,
    namespaces: BTreeMap<String, Namespace>,
    series: usize,
    /// When each sender was heard last.
    heard: BTreeMap<usize, Timestamp>,
    /// When a series found no room, when none had a pod that is known, and when one came too late to be of use.
    full_at: Option<Timestamp>,
    nameless_at: Option<Timestamp>,
    late_at: Option<Timestamp>,
    /// Values of the labels that tell clusters apart, with the time they were seen last.
    clusters: BTreeMap<(&'static str, String), Timestamp>,
}

/// What is looked after.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Asked {
    namespaces: BTreeSet<String>,
    labels: BTreeMap<String, String>,
    interval: Seconds,
}

/// The metrics of one namespace.
#[derive(Debug, Default)]
struct Namespace {
    tellers: BTreeMap<u64, Teller>,
    pods: BTreeMap<String, Pod>,
}

/// Somebody who tells the whole of something.
#[derive(Debug, Default)]
struct Teller {
    /// Since when nothing is missing: counters that ran before would seem to rise slower than they do.
    whole_since: Timestamp,
    newest: Timestamp,
}

/// All series of one pod.
type Pod = BTreeMap<u64, Told>;

/// Samples of one series, as one message has them.
struct Found<'a> {
    name: &'a str,
    labels: &'a Labels<'a>,
    form: Form,
    samples: &'a [(Timestamp, Value)],
    /// How the values are spread that the only sample counts.
    exponential: Option<&'a Exponential>,
}

impl Received {
    /// Keeps the metrics of exactly these namespaces from now on, as far as they have these labels. They are to be read once an
    /// interval.
    pub fn look_after(
        &mut self,
        namespaces: BTreeSet<String>,
        labels: &BTreeMap<String, String>,
        interval: Seconds,
        now: Timestamp,
    ) {
        let asked = Asked {
            namespaces,
            labels: labels.clone(),
            interval: Seconds(interval.0.max(1)),
        };
        if self.asked.labels != asked.labels || self.asked.interval != asked.interval {
            self.namespaces.clear();
        }
        if self.asked.namespaces.is_empty() {
            self.asked_at = now;
        }
        self.namespaces
            .retain(|it, _| asked.namespaces.contains(it));
        self.asked = asked;
        self.count();
    }

    /// Takes in what a sender says, and gives how many samples found no room.
    pub fn take(&mut self, sender: usize, message: &Message, now: Timestamp) -> usize {
        self.heard.insert(sender, now);
        if self.asked.namespaces.is_empty() {
            return 0;
        }
        let mut refused = 0;
        message.each(&mut |found: &Found| {
            if !self.keep(sender, found, now) {
                refused += found.samples.len();
            }
        });
        refused
    }

    /// When any sender was last heard.
    #[must_use]
    pub fn heard_at(&self) -> Option<Timestamp> {
        self.heard.values().max().copied()
    }

    /// How many senders were heard lately.
    #[must_use]
    pub fn senders(&self, now: Timestamp) -> usize {
        let patience = self.keep_ms();
        let heard = self.heard.values();
        heard
            .filter(|at| now.millis_since(**at) <= patience)
            .count()
    }

    /// All metrics of the workloads that are looked after, at the last moment of which everything may have come: a series for
    /// each controller and metric.
    ///
    /// # Errors
    /// Why what came says nothing: see [`Error`].
    pub fn read(&mut self, now: Timestamp) -> Result<Vec<Series>, Error> {
        let since = Timestamp(now.0 - self.keep_ms());
        self.forget(since);
        self.check(since)?;
        let interval = self.asked.interval;
        let newest = self
            .newest()
            .min(Timestamp(now.0 - interval.as_millis() / SETTLING));
        let range = Range {
            start: newest,
            end: newest,
            step: interval,
            window: self.window(),
        };
        let window = Window {
            at: range.aligned().end,
            length_ms: range.window.as_millis(),
        };
        let mut series = Vec::new();
        for (name, namespace) in &self.namespaces {
            namespace.read(name, window, &mut series);
        }
        match series.is_empty() && self.is_sparse(window) {
            true => Err(Error::Sparse { interval }),
            false => Ok(series),
        }
    }

    /// Keeps the samples of a series if it is looked after. False where there is no room for it.
    fn keep(&mut self, sender: usize, found: &Found, now: Timestamp) -> bool {
        let labels = found.labels;
        let Some((place, kind)) = kind::of(found.name, labels) else {
            if labels.first(&kind::POD).is_empty() {
                self.nameless_at = Some(now);
            }
            return true;
        };
        let mut wanted = self.asked.labels.iter();
        let is_asked = self.asked.namespaces.contains(place.namespace)
            && wanted.all(|(name, value)| labels.get(name) == value);
        let form = match (kind.is_counter(), found.form) {
            (true, form) => form,
            (false, Form::Delta) => return true,
            (false, _) => Form::Gauge,
        };
        if !is_asked || place.pod.len().max(place.container.len()) > MAX_NAME_BYTES {
            return true;
        }
        self.note_cluster(labels, now);
        let key = hash_of((sender, found.name, labels.digest()));
        if self.series >= MAX_SERIES && !self.knows(place, key) {
            self.full_at = Some(now);
            return false;
        }
        let (since, until) = (now.0 - self.keep_ms(), now.0 + self.keep_ms());
        let span = Timestamp(since)..=Timestamp(until);
        let replica = REPLICA_LABELS.map(|label| labels.get(label));
        let teller = hash_of((sender, replica));
        let namespace = known(&mut self.namespaces, place.namespace);
        let pod = known(&mut namespace.pods, place.pod);
        let told = pod.entry(key).or_insert_with(|| {
            self.series += kind.room();
            Told::new(kind, place.container, teller, form)
        });
        told.take(found, &span, self.asked.interval);
        let teller = namespace.tellers.entry(teller).or_default();
        for (at, _) in found.samples {
            match span.contains(at) {
                true => teller.hear((*at).min(now), self.asked.interval),
                false => self.late_at = Some(now),
            }
        }
        true
    }

    fn knows(&self, place: Place, key: u64) -> bool {
        let namespace = self.namespaces.get(place.namespace);
        let pod = namespace.and_then(|it| it.pods.get(place.pod));
        pod.is_some_and(|pod| pod.contains_key(&key))
    }

    /// Evidence that could be wrong is none.
    fn check(&self, since: Timestamp) -> Result<(), Error> {
        let is_recent = |at: Option<Timestamp>| at.is_some_and(|at| at >= since);
        let heard = self.heard.values().max().copied();
        let Some(heard) = heard else {
            return Err(Error::Unheard);
        };
        if heard < since {
            return Err(Error::Silent { since: heard });
        }
        if is_recent(self.full_at) {
            return Err(Error::TooManySeries);
        }
        for label in CLUSTER_LABELS {
            let clusters = self.clusters.keys().filter(|(known, _)| *known == label);
            let clusters: Vec<&str> = clusters.map(|(_, name)| name.as_str()).collect();
            if clusters.len() > 1 {
                return Err(Error::SeveralClusters {
                    place: "its sender".to_owned(),
                    clusters: clusters.join(", "),
                    label,
                });
            }
        }
        match self.series {
            // Senders are given time for their first samples.
            0 if self.asked_at >= since => Ok(()),
            0 if is_recent(self.late_at) => Err(Error::Late),
            0 if is_recent(self.nameless_at) => Err(Error::Nameless),
            0 => Err(Error::NothingOfUse),
            _ => Ok(()),
        }
    }

    fn note_cluster(&mut self, labels: &Labels, now: Timestamp) {
        for label in CLUSTER_LABELS {
            let value = labels.get(label);
            if value.is_empty() || value.len() > MAX_NAME_BYTES {
                continue;
            }
            let known = self.clusters.iter_mut();
            let mut known = known.filter(|((name, _), _)| *name == label);
            if let Some((_, at)) = known.find(|((_, known), _)| known == value) {
                *at = now;
            } else if self.clusters.len() < CLUSTER_LABELS.len() * MAX_NAMED {
                self.clusters.insert((label, value.to_owned()), now);
            }
        }
    }

    fn forget(&mut self, since: Timestamp) {
        self.clusters.retain(|_, at| *at >= since);
        for namespace in self.namespaces.values_mut() {
            namespace.tellers.retain(|_, it| it.newest >= since);
            namespace.pods.retain(|_, pod| {
                sums::end_buckets(pod);
                pod.retain(|_, told| told.track.forget(since));
                !pod.is_empty()
            });
        }
        self.count();
    }

    fn count(&mut self) {
        let pods = self.namespaces.values().flat_map(|it| it.pods.values());
        let told = pods.flat_map(BTreeMap::values);
        self.series = told.map(|it| it.kind.room()).sum();
    }

    /// Whether no series has two samples in most windows.
    fn is_sparse(&self, window: Window) -> bool {
        let pods = self.namespaces.values().flat_map(|it| it.pods.values());
        let tracks = pods.flat_map(BTreeMap::values).map(|it| &it.track);
        let nearest = tracks.filter_map(Track::apart_ms).min();
        nearest.is_some_and(|apart_ms| 2 * apart_ms > window.length_ms)
    }

    fn newest(&self) -> Timestamp {
        let tellers = self.namespaces.values().flat_map(|it| it.tellers.values());
        let newest = tellers.map(|it| it.newest);
        newest.max().unwrap_or_default()
    }

    /// Time over which rates are taken.
    fn window(&self) -> Seconds {
        Seconds(self.asked.interval.0.saturating_mul(SCRAPES))
    }

    /// For how long samples are kept: a window that ended two intervals ago needs them.
    fn keep_ms(&self) -> i64 {
        self.window().as_millis() + 2 * self.asked.interval.as_millis()
    }
}

impl Namespace {
    fn read(&self, name: &str, window: Window, series: &mut Vec<Series>) {
        let begin = Timestamp(window.at.0 - window.length_ms);
        let whole = |teller: u64| {
            let teller = self.tellers.get(&teller);
            teller.is_some_and(|it| it.whole_since <= begin)
        };
        let mut controllers: BTreeMap<&str, Sums> = BTreeMap::new();
        for (pod, told) in &self.pods {
            // A pod that nobody controls belongs to no workload.
            if let Some((controller, _)) = pod.rsplit_once('-') {
                let sums = controllers.entry(controller).or_default();
                sums.add(told.values(), window, whole);
            }
        }
        for (controller, sums) in controllers {
            series.extend(sums.metrics().map(|(metric, value)| Series {
                namespace: name.to_owned(),
                controller: controller.to_owned(),
                metric,
                values: vec![(window.at, value)],
            }));
        }
    }
}

impl Teller {
    fn hear(&mut self, at: Timestamp, interval: Seconds) {
        let interval_ms = interval.as_millis();
        if at.millis_since(self.newest) > interval_ms + interval_ms / 10 + DELAY_MS {
            self.whole_since = at;
        }
        self.newest = self.newest.max(at);
    }
}

/// An entry of a map. Most are there already, so that no name is copied for them.
fn known<'m, T: Default>(map: &'m mut BTreeMap<String, T>, name: &str) -> &'m mut T {
    if !map.contains_key(name) {
        map.insert(name.to_owned(), T::default());
    }
    map.get_mut(name).expect("it was put in before")
}
