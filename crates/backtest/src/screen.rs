//! Finds the times that deserve a close look. Reading each scrape of two weeks would take hours.
//!
//! It decides nothing, so its thresholds are below those of a member.

use regraft_model::measure::{Count, Counted, Series};
use regraft_model::{ObjectKey, Seconds, Timestamp};
use regraft_signals::monitor::split_hash;
use regraft_telemetry::Range;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const STEP: Seconds = Seconds(300);
/// A disturbance is followed for this long.
pub(crate) const MAX_LENGTH: Seconds = Seconds(24 * 3600);
/// A step is worse if it differs by so many answers and standard deviations, and by one of these shares.
const MIN_ANSWERS: f64 = 4.0;
const DEVIATIONS: f64 = 3.0;
const MIN_FAILED: f64 = 0.002;
const MIN_TURNED_AWAY: f64 = 0.02;
const MIN_LOST: f64 = 0.15;

/// The coarse counts of one cluster.
#[derive(Default)]
pub(crate) struct Screen {
    until: Timestamp,
    /// By namespace, and by the name of a workload or a Service.
    tracks: BTreeMap<(String, String), Track>,
    /// As `namespace/name`.
    pub(crate) proxies: BTreeSet<String>,
    /// The ends of the steps in which each namespace has counts.
    counted: BTreeMap<String, Vec<std::ops::RangeInclusive<Timestamp>>>,
}

#[derive(Default)]
struct Track {
    /// The last two steps. A failure may have begun in the newer one.
    recent: [Option<Sums>; 2],
    disturbances: Vec<Disturbance>,
}

struct Disturbance {
    usual: Sums,
    /// Whether more requests failed. Otherwise they were only fewer, turned away or waiting.
    has_failures: bool,
    /// The end of the first step that is worse, and that of the first one that is well again.
    at: Timestamp,
    ended_at: Option<Timestamp>,
}

#[derive(Clone, Copy, Default)]
struct Sums {
    succeeded: f64,
    failed: f64,
    turned_away: f64,
    waiting: f64,
}

impl Screen {
    pub(crate) fn new(until: Timestamp) -> Self {
        Self {
            until,
            ..Self::default()
        }
    }

    pub(crate) fn take(&mut self, counts: &[Series<Counted>], range: Range) {
        let mut all: BTreeMap<(String, String), BTreeMap<Timestamp, Sums>> = BTreeMap::new();
        for series in counts {
            let name =
                split_hash(&series.controller).map_or(series.controller.as_str(), |(name, _)| name);
            if matches!(
                series.metric.count,
                Count::Unrouted
                    | Count::Blocked
                    | Count::Unserved
                    | Count::DeniedByProxy
                    | Count::ClientErrorByProxy
            ) {
                self.proxies.insert(format!("{}/{name}", series.namespace));
            }
            let key = (series.namespace.clone(), name.to_owned());
            self.tracks.entry(key.clone()).or_default();
            let steps = all.entry(key).or_default();
            for (at, value) in &series.values {
                steps
                    .entry(*at)
                    .or_default()
                    .add(series.metric.count, *value);
            }
        }
        let times = std::iter::successors(Some(range.start), |at| Some(at.plus(STEP)));
        for at in times.take_while(|at| *at <= range.end) {
            let covered = 1.0 - at.millis_since(self.until).max(0) as f64 / STEP.as_millis() as f64;
            for (key, track) in &mut self.tracks {
                let sums = all.get(key).and_then(|steps| steps.get(&at)).copied();
                track.take(at, sums, covered);
                if sums.is_some() {
                    let spans = self.counted.entry(key.0.clone()).or_default();
                    let open = spans.pop_if(|span| at <= span.end().plus(STEP));
                    spans.push(open.map_or(at, |span| *span.start())..=at);
                }
            }
        }
    }

    /// The namespaces that got worse in each step.
    pub(crate) fn disturbed(&self) -> BTreeMap<Timestamp, BTreeSet<String>> {
        let mut all: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for ((namespace, _), track) in &self.tracks {
            for disturbance in &track.disturbances {
                all.entry(disturbance.at)
                    .or_default()
                    .insert(namespace.clone());
            }
        }
        all
    }

    /// The namespaces in which requests began to fail at about this time.
    pub(crate) fn failing_with(&self, since: Timestamp) -> BTreeSet<&String> {
        let steps = since..=since.plus(STEP).plus(STEP);
        let fails = |known: &Disturbance| known.has_failures && steps.contains(&known.at);
        let failing = self
            .tracks
            .iter()
            .filter(|(_, track)| track.disturbances.iter().any(fails));
        failing.map(|((namespace, _), _)| namespace).collect()
    }

    /// By when a failure had ended. A proxy may have another name for the workload; then its whole namespace counts.
    pub(crate) fn end_of(&self, workload: &ObjectKey, since: Timestamp) -> Option<Timestamp> {
        let tracks = self
            .tracks
            .iter()
            .filter(|((namespace, _), _)| *namespace == workload.namespace);
        let ends = tracks.filter_map(|((_, name), track)| {
            let disturbance = track
                .disturbances
                .iter()
                .rfind(|known| known.at <= since.plus(STEP).plus(STEP))?;
            let end = disturbance.ended_at;
            end.is_none_or(|end| end > since).then(|| {
                (
                    name.rsplit('/').next() == Some(&workload.name),
                    end.is_none(),
                    end,
                )
            })
        });
        ends.max()?.2
    }

    pub(crate) fn has_counts(&self, namespace: &str, at: Timestamp) -> bool {
        self.counted
            .get(namespace)
            .into_iter()
            .flatten()
            .any(|span| span.contains(&at))
    }
}

impl Track {
    /// `covered` is the share of the step that has passed.
    fn take(&mut self, at: Timestamp, sums: Option<Sums>, covered: f64) {
        let is_worse = |usual: &Sums| sums.unwrap_or_default().is_worse_than(usual, covered);
        let followed = self
            .disturbances
            .iter_mut()
            .rev()
            .take_while(|known| at < known.at.plus(MAX_LENGTH));
        for known in followed.filter(|known| covered >= 1.0 && !is_worse(&known.usual)) {
            known.ended_at.get_or_insert(at);
        }
        let is_known = self
            .disturbances
            .last()
            .is_some_and(|known| at <= known.at.plus(STEP));
        if let Some(usual) = self
            .recent
            .into_iter()
            .flatten()
            .find(is_worse)
            .filter(|_| !is_known)
        {
            self.disturbances.push(Disturbance {
                has_failures: sums.unwrap_or_default().fails_more_than(&usual),
                usual,
                at,
                ended_at: None,
            });
        }
        self.recent = [self.recent[1], sums];
    }
}

impl Sums {
    fn add(&mut self, count: Count, value: f64) {
        *match count {
            Count::Succeeded => &mut self.succeeded,
            Count::Failed
            | Count::Refused
            | Count::Abandoned
            | Count::Denied
            | Count::Blocked
            | Count::DeniedByProxy
            | Count::ClientErrorByProxy
            | Count::Unserved => &mut self.failed,
            Count::Rejected | Count::ClientError | Count::Redirected | Count::Unrouted => {
                &mut self.turned_away
            }
            Count::Waiting => &mut self.waiting,
            // The services behind the proxy have counted them.
            Count::Passed => return,
        } += value;
    }

    fn growth(&self, usual: &Self) -> f64 {
        (self.succeeded + 1.0) / (usual.succeeded + 1.0)
    }

    fn fails_more_than(&self, usual: &Self) -> bool {
        exceeds(
            self.failed,
            usual.failed * self.growth(usual),
            MIN_FAILED * self.succeeded,
        )
    }

    fn is_worse_than(&self, usual: &Self, covered: f64) -> bool {
        self.fails_more_than(usual)
            || exceeds(
                self.turned_away,
                usual.turned_away * self.growth(usual),
                MIN_TURNED_AWAY * self.succeeded,
            )
            || exceeds(
                usual.succeeded * covered,
                self.succeeded,
                MIN_LOST * usual.succeeded,
            )
            || self.waiting >= 2.0 * usual.waiting + MIN_ANSWERS
    }
}

fn exceeds(more: f64, less: f64, least: f64) -> bool {
    more - less
        >= (DEVIATIONS * (more + less).sqrt())
            .max(least)
            .max(MIN_ANSWERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_failures_at_that_time_count_as_failing_with_a_release() {
        let (mut screen, step) = (Screen::default(), |index| {
            Timestamp(index * STEP.as_millis())
        });
        for (namespace, at, failed) in [("fails", 2, 400.0), ("quiet", 2, 0.0), ("later", 9, 400.0)]
        {
            let track = screen
                .tracks
                .entry((namespace.to_owned(), "web".to_owned()))
                .or_default();
            let sums = |succeeded, failed| {
                Some(Sums {
                    succeeded,
                    failed,
                    ..Sums::default()
                })
            };
            track.take(step(at - 1), sums(1000.0, 0.0), 1.0);
            track.take(step(at), sums(600.0, failed), 1.0);
        }
        assert_eq!(Vec::from_iter(screen.failing_with(step(1))), ["fails"]);
    }
}
