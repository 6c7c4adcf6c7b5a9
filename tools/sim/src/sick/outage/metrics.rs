//! The source of a cluster's metrics in a world with an outage. It records every interval, so that a member can read the history
//! of a gap, or that of a target which it takes over.

use super::{Defect, HIT, Source};
use crate::traffic::measured;
use crate::world::{EPOCH_MS, World};
use regraft_engine::{Event, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{DETAILED_INTERVALS, SCRAPES, Series};
use std::collections::BTreeMap;

/// The edge gives a query up after this time.
const QUERY_TIMEOUT_MS: i64 = 30_000;

/// What the sources have recorded, and what members have read.
#[derive(Debug, Default)]
pub(super) struct Recordings {
    /// By cluster and time.
    scrapes: BTreeMap<(usize, i64), Vec<Series>>,
    /// The time of the newest samples that a member has of a cluster.
    read_at: BTreeMap<(usize, usize), i64>,
}

impl Recordings {
    fn between(&self, cluster: usize, after: i64, before: i64) -> Vec<Vec<Series>> {
        let scrapes = self.scrapes.range((cluster, after + 1)..);
        let scrapes = scrapes.take_while(|(key, _)| **key < (cluster, before));
        scrapes.map(|(_, series)| series.clone()).collect()
    }
}

impl World {
    /// Each source that is at work records this moment.
    pub(super) fn scrape(&mut self) {
        for cluster in 0..self.clusters.len() {
            let (now, series) = (self.now, self.sample(cluster, self.now, Moment::Now));
            if let Some(outage) = &mut self.sick.outage {
                let is_hit = outage.case.source == Source::Metrics && cluster == HIT;
                if outage.keeps_history || !(is_hit && outage.is_on()) {
                    outage.recordings.scrapes.insert((cluster, now), series);
                }
            }
        }
    }

    /// A member reads a source that may be broken. Returns the moment of its next reading.
    pub(crate) fn read_recorded(
        &mut self,
        (member, cluster): (usize, usize),
        spec: &MetricsSpec,
        moment: Moment,
    ) -> Moment {
        let name = self.clusters[cluster].name.clone();
        let event = |moment, outcome| Event::Measured {
            cluster: name.as_str().into(),
            spec: spec.clone(),
            moment,
            outcome,
        };
        let defect = self.defect_of(Source::Metrics, member);
        let (delay_ms, outcome) = match defect.filter(|_| cluster == HIT) {
            Some(Defect::Fails) => (0, Err("connection refused".to_owned())),
            Some(Defect::Slow) => (QUERY_TIMEOUT_MS, Err("no response within 30s".to_owned())),
            Some(Defect::Empty) => (0, Ok(Vec::new())),
            Some(Defect::Stale) => (0, Ok(self.last_scrape_before_outage())),
            None => {
                let kind = match moment {
                    Moment::Past => Moment::Past,
                    Moment::Early | Moment::Now => Moment::Now,
                };
                for part in self.unread_history((member, cluster), spec, moment) {
                    self.feed(member, event(kind, Ok(part)));
                }
                let live = self.sample(cluster, self.clock(member).0, Moment::Now);
                self.feed(member, event(Moment::Now, Ok(live)));
                return Moment::Now;
            }
        };
        let life = self.members[member].life;
        self.deliver_after(delay_ms, member, life, event(Moment::Now, outcome));
        moment
    }

    /// All history for a first reading. After that, the edge reads only a gap that is longer than the window of a rate.
    fn unread_history(
        &mut self,
        (member, cluster): (usize, usize),
        spec: &MetricsSpec,
        moment: Moment,
    ) -> Vec<Vec<Series>> {
        let (now, step_ms) = (self.now, spec.interval.as_millis());
        let days = (moment == Moment::Past).then(|| self.sample(cluster, EPOCH_MS, Moment::Past));
        let Some(outage) = &mut self.sick.outage else {
            return Vec::new();
        };
        let last = outage.recordings.read_at.insert((member, cluster), now);
        let after = match last {
            Some(last) if days.is_none() && now <= last + step_ms * SCRAPES.cast_signed() => now,
            Some(last) if days.is_none() => last.max(now - DETAILED_INTERVALS * step_ms),
            _ => EPOCH_MS,
        };
        let recent = outage.recordings.between(cluster, after, now - step_ms / 2);
        days.into_iter().chain(recent).collect()
    }

    fn last_scrape_before_outage(&self) -> Vec<Series> {
        let scrape = self.sick.outage.as_ref().and_then(|outage| {
            let mut earlier = outage.recordings.scrapes.range(..(HIT, outage.begins_at?));
            Some(earlier.next_back()?.1.clone())
        });
        scrape.unwrap_or_default()
    }

    fn sample(&mut self, cluster: usize, at: i64, moment: Moment) -> Vec<Series> {
        let (shown, causes) = (&self.clusters[cluster], (&self.past, &self.ailments));
        measured(&mut self.traffic, causes, shown, at, moment)
    }
}
