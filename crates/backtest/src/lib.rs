//! Finds the past releases that regraft would have reverted.
//!
//! ```text
//! Git ─> timeline ─┬─ pods: when each release arrived, and whether its pods ran ──────────────┐
//! Prometheus ──────┴─ screen: five-minute counts ─> episode: each scrape, by `engine::rerun` ─┴─> report
//! ```
//!
//! With a log store, `logs` also judges the releases that have no request counters.
//!
//! It reads only, with one query at a time. It holds the samples of one part or one episode, never those of the whole period.

mod episode;
mod findings;
mod logs;
mod pods;
mod report;
mod rollout;
mod screen;
#[cfg(test)]
mod tests;
mod timeline;

pub use timeline::Timelines;

use episode::Episode;
use findings::Findings;
use pods::Pods;
use regraft_api::backtest::ClusterBacktest;
use regraft_model::{ApplicationName, ClusterName, Seconds, Timestamp};
use regraft_telemetry::{Error, LogStore, LogStoreError, Prometheus, Range};
use screen::{STEP, Screen};
use std::collections::BTreeSet;
use timeline::Timeline;

/// One query covers this time.
const PART: Seconds = Seconds(6 * 3600);
/// Most readings that may fail.
const MAX_UNREAD: usize = 5;

/// The backtest of one cluster.
pub struct Backtest {
    /// The cluster.
    pub cluster: ClusterName,
    /// The interval of its metrics.
    pub interval: Seconds,
    /// The start of the period.
    pub since: Timestamp,
    /// Its end.
    pub until: Timestamp,
    /// The applications to report; all if empty. The others still count as suspects.
    pub applications: BTreeSet<ApplicationName>,
    /// Its log store.
    pub logs: Option<LogStore>,
}

/// The failed readings. One of them must not cost the whole result.
#[derive(Default)]
struct Unread {
    ranges: Vec<String>,
    has_read: bool,
}

impl Backtest {
    /// Judges the releases. `progress` gets the name of a stage, its finished steps, and all its steps.
    ///
    /// # Errors
    /// The first reading fails, or too many later ones.
    pub async fn run(
        &self,
        timelines: Timelines,
        service: &Prometheus,
        progress: impl Fn(&str, usize, usize),
    ) -> Result<ClusterBacktest, Error> {
        let mut timelines = timelines.connect();
        let workloads = BTreeSet::from_iter(timelines.iter().flat_map(Timeline::workloads));
        let namespaces = workloads.iter().map(|key| key.namespace.clone()).collect();
        let (mut screen, mut pods) = (Screen::new(self.until), Pods::of(&workloads));
        let (parts, mut unread) = (self.parts(), Unread::default());
        for (done, range) in parts.iter().enumerate() {
            progress("reading metrics", done, parts.len());
            let Some(part) = unread.skip(*range, service.past(&namespaces, *range).await)? else {
                continue;
            };
            screen.take(&part.counts, *range);
            pods.take(part);
        }
        let mut findings = Findings::default();
        for timeline in &mut timelines {
            pods.date(timeline);
            pods.find_failures(timeline, &mut findings);
        }
        let episodes = Episode::all(self, &timelines, &screen);
        for (done, episode) in episodes.iter().enumerate() {
            progress("examining failures", done, episodes.len());
            let counts = service
                .past_counts(&episode.namespaces, episode.range)
                .await;
            if let Some(counts) = unread.skip(episode.range, counts)? {
                episode.judge(&counts, &screen, &mut findings);
            }
        }
        if let Err(error) = self
            .read_logs(&timelines, &screen, &mut findings, &progress)
            .await
        {
            unread.ranges.push(format!("error lines: {error}"));
        }
        let mut report = report::of(self, &timelines, (&screen, &pods), findings);
        report.unseen.extend(unread.ranges);
        Ok(report)
    }

    /// Judges the releases without request counters by their error lines.
    async fn read_logs(
        &self,
        timelines: &[Timeline],
        screen: &Screen,
        findings: &mut Findings,
        progress: &impl Fn(&str, usize, usize),
    ) -> Result<(), LogStoreError> {
        let Some(store) = &self.logs else {
            return Ok(());
        };
        let mut releases = episode::arrivals(timelines);
        releases.retain(|(timeline, _)| self.reports(timeline));
        for (done, (timeline, release)) in releases.iter().enumerate() {
            progress("reading logs", done, releases.len());
            let (arrival, confirm_for) = (release.arrival, timeline.application.policy.confirm_for);
            for rollout in &release.rollouts {
                let workload = &rollout.workload;
                if let Some(effect) = arrival.in_effect
                    && !screen.has_counts(&workload.namespace, arrival.at)
                    && let Some(errors) =
                        logs::new_errors(store, rollout, effect.from, confirm_for).await?
                    && errors.1 <= self.until
                {
                    Episode::judge_errors(
                        (self, timelines, screen),
                        (timeline, workload),
                        errors,
                        findings,
                    );
                }
            }
        }
        Ok(())
    }

    fn reports(&self, timeline: &Timeline) -> bool {
        self.applications.is_empty() || self.applications.contains(&timeline.application.name)
    }

    /// They begin early enough for a baseline.
    fn parts(&self) -> Vec<Range> {
        let (step, part) = (STEP.as_millis(), PART.as_millis());
        let (first, last) = (
            (self.since.0 / step - 1) * step,
            (self.until.0 / step + 1) * step,
        );
        let starts = (0..=(last - first) / part).map(|index| first + index * part);
        let range = |start: i64| Range {
            start: Timestamp(start),
            end: Timestamp(last.min(start + part - step)),
            step: STEP,
            window: STEP,
        };
        starts.map(range).collect()
    }
}

impl Unread {
    fn skip<T>(&mut self, range: Range, read: Result<T, Error>) -> Result<Option<T>, Error> {
        match read {
            Err(error) if self.has_read && self.ranges.len() < MAX_UNREAD => {
                self.ranges
                    .push(format!("{} to {}: {error}", range.start, range.end));
                Ok(None)
            }
            read => {
                self.has_read = true;
                read.map(Some)
            }
        }
    }
}

fn before(at: Timestamp, span: Seconds) -> Timestamp {
    Timestamp(at.0.saturating_sub(span.as_millis()))
}
