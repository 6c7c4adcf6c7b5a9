//! Follows the metrics of all workloads in one cluster.
//!
//! ```text
//! series, by controller of the pods ── rows ──> one row for each workload and moment
//!   ──> metrics::Watch   what is usual
//!   ──> Carried          how many requests a pod can take
//!   ──> Load             ──> signals: Surge, AtMaximum, SurgeOver
//!   ──> Ahead            ──> signals: LoadAhead, AheadOver
//!   ──> Answers          ──> Worse: what a new version does to errors and latency
//!   ──> Memory           ──> signal: Leak
//!   ──> Strained         ──> Strain: slow answers, full memory, usage
//! ```
//!
//! Expected flow: history first, then what is new, both with [`Monitor::take`]; [`Moment::Early`] if the history is late.
//! Now and then others are told what
//! [`Monitor::summary`] makes of it; while [`Monitor::wants_peers`], what they told goes to [`Monitor::start_from`].
//! Guarantees: nothing is said about a workload whose metrics are old. Nothing is said of its load or of a new version without
//! requests, nor before two days of them are known, here or elsewhere. Assumptions: series of one answer have the same moments.

mod ahead;
mod answers;
mod around;
mod carried;
mod closely;
mod day;
mod filling;
mod kept;
mod load;
mod memory;
mod newest;
mod own;
mod recent;
mod rows;
mod service;
mod slow;
mod strain;
mod trail;
mod versions;
mod workload;

#[cfg(test)]
mod tests;

use crate::metrics::{Anomaly, Band, Grade, Summary, Verdict};
pub use ahead::Floor;
pub use answers::Worse;
pub use closely::{CloseLook, PodLook};
pub use day::{Figures, Usage};
pub use filling::Fullness;
pub use own::OwnReading;
pub use recent::Point;
use regraft_model::measure::{Metric, Series};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Signal};
pub use rows::TOLD_APART;
use rows::{by_workload, rows};
use service::Service;
pub use slow::Slowness;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
pub use strain::{Others, Strain, Thresholds};
pub use trail::Rise;
pub use workload::{Scaler, Workload};

/// What a watch follows: all but the number of pods, which people and autoscalers choose.
const WATCHED: [Metric; 6] = [
    Metric::Requests,
    Metric::Errors,
    Metric::Latency,
    Metric::Cpu,
    Metric::Memory,
    Metric::Throttling,
];

/// A workload without metrics for longer than this is taken for one that has none.
const LOST_FOR: Seconds = Seconds(3600);

/// When values are from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Long ago: they are learned, and nothing is said about them.
    Past,
    /// Now, while the history is still incomplete. The monitor judges with what it knows so far, and goes on learning the
    /// history. The first values of [`Self::Now`] put that history to use.
    Early,
    /// Now.
    Now,
}

/// The metrics of the workloads in one cluster.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    services: BTreeMap<ObjectKey, Service>,
    /// For each workload that went live early, a copy that learns only the history. A service takes values only in order.
    backfills: BTreeMap<ObjectKey, Service>,
    others: Others,
}

/// What is known of a workload's metrics.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// When they were measured last.
    pub at: Timestamp,
    /// Each with its value, and where that would be no news, once enough is known of it.
    pub metrics: Vec<(Metric, f64, Option<Band>)>,
    /// What is said of all of them together.
    pub verdict: Verdict,
    /// Whose experience says what is usual.
    pub experience: Experience,
}

/// Whose experience says what is usual for a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Experience {
    /// That of its own cluster.
    Own,
    /// Mostly that of other clusters: it is new here.
    Peers,
}

impl Monitor {
    /// Learns and judges values. Those of other workloads than these are left out, and what was known of others is
    /// forgotten. Nothing lasts over a gap longer than `patience`.
    pub fn take(
        &mut self,
        series: &[Series],
        moment: Moment,
        patience: Seconds,
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) {
        self.services.retain(|key, _| workloads.contains_key(key));
        self.backfills.retain(|key, _| workloads.contains_key(key));
        for (key, series) in by_workload(series, workloads.keys()) {
            let Some(workload) = workloads.get(key) else {
                continue;
            };
            let service = self.service_for(key, moment);
            for (at, pods) in rows(&series) {
                if moment != Moment::Past {
                    service.go_live(at, patience);
                }
                service.take(key, at, &pods, moment, workload);
            }
        }
        self.look_around(patience);
    }

    /// The service that takes a workload's values of this moment.
    fn service_for(&mut self, key: &ObjectKey, moment: Moment) -> &mut Service {
        let service = self
            .services
            .entry(key.clone())
            .or_insert_with(Service::new);
        match (moment, self.backfills.entry(key.clone())) {
            (Moment::Past, Entry::Occupied(backfill)) => return backfill.into_mut(),
            (Moment::Early, Entry::Vacant(free)) if !service.is_live => {
                free.insert(service.clone());
            }
            (Moment::Now, Entry::Occupied(backfill)) => *service = backfill.remove(),
            _ => {}
        }
        service
    }

    /// What the metrics of a workload say, with the moment of the newest ones; none where nobody can tell, as without new ones
    /// for so long.
    #[must_use]
    pub fn signals(
        &self,
        workload: &ObjectKey,
        now: Timestamp,
        patience: Seconds,
    ) -> Option<(Timestamp, Vec<&Signal>)> {
        let service = self.services.get(workload)?;
        let (at, row, _) = service.last.as_ref()?;
        let is_known = row.number(Metric::Requests).is_some() && service.carried.most().is_some();
        let is_new = service.is_live && is_fresh(*at, now, patience);
        let leak = service.memory.leak(now, patience);
        let load = service.load.signals().chain(service.ahead.signals());
        let all = || load.chain(leak).collect();
        (is_new && (is_known || leak.is_some())).then(|| (*at, all()))
    }

    /// How a workload answers worse since a new version came, whether that is still seen or not; nothing where it does not.
    #[must_use]
    pub fn worse(&self, workload: &ObjectKey) -> Option<&Worse> {
        let service = self.services.get(workload).filter(|it| it.is_live)?;
        service.answers.worse()
    }

    /// Whether a workload whose containers are killed for their memory needs more of it, and does not leak. One that is killed
    /// soon after its start needs it for its load; of others, only memory that is the same at all hours says so.
    #[must_use]
    pub fn needs_memory(
        &self,
        workload: &ObjectKey,
        is_soon: bool,
        now: Timestamp,
        patience: Seconds,
    ) -> bool {
        let service = self.services.get(workload).filter(|it| it.is_live);
        service.is_some_and(|it| match is_soon {
            true => it.memory.is_calm(now, patience),
            false => it.memory.is_flat(now, patience),
        })
    }

    /// Whether a workload's memory is measured now.
    #[must_use]
    pub fn knows_memory(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> bool {
        let service = self.services.get(workload).filter(|it| it.is_live);
        service.is_some_and(|it| it.memory.is_known(now, patience))
    }

    /// Whether nobody can tell any more what a workload's metrics say, though somebody could a while ago.
    #[must_use]
    pub fn has_lost(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> bool {
        let told_at = self.services.get(workload).and_then(|it| it.told_at);
        told_at.is_some_and(|at| !is_fresh(at, now, patience) && is_fresh(at, now, LOST_FOR))
    }

    /// What was measured last of a workload, and what is usual.
    #[must_use]
    pub fn reading(&self, workload: &ObjectKey) -> Option<Reading> {
        let service = self.services.get(workload)?;
        let (at, row, verdict) = service.last.as_ref()?;
        let bands = WATCHED.iter().enumerate();
        let metrics = bands.filter_map(|(index, metric)| {
            Some((
                *metric,
                row.number(*metric)?,
                service.watch.band(index, *at),
            ))
        });
        Some(Reading {
            at: *at,
            metrics: metrics.collect(),
            verdict: verdict.clone(),
            experience: match service.has_peers && service.watch.leans_on_peers() {
                true => Experience::Peers,
                false => Experience::Own,
            },
        })
    }

    /// The workloads whose metrics are so rare that somebody should look, with what is said of them.
    pub fn alarms(&self) -> impl Iterator<Item = (&ObjectKey, &Anomaly)> {
        let live = self.services.iter().filter(|(_, service)| service.is_live);
        live.filter_map(|(key, service)| match &service.last {
            Some((_, _, Verdict::Strange(anomaly))) if anomaly.grade == Grade::Alarm => {
                Some((key, &**anomaly))
            }
            _ => None,
        })
    }

    /// Why regraft would notice no surge of a workload, though something of it is measured.
    #[must_use]
    pub fn misses_surges(&self, workload: &ObjectKey) -> Option<&'static str> {
        let service = self.services.get(workload)?;
        let (_, row, _) = service.last.as_ref()?;
        match (row.number(Metric::Requests), service.carried.most()) {
            (None, _) => Some("nobody measures its requests"),
            (Some(_), None) => Some("its requests are known for too few days"),
            (Some(_), Some(_)) => None,
        }
    }

    /// Each metric of a workload over the last hours, and what is expected of it in the next ones.
    #[must_use]
    pub fn course(&self, workload: &ObjectKey) -> Vec<(Metric, Vec<Point>)> {
        let Some(service) = self.services.get(workload) else {
            return Vec::new();
        };
        let mut course = service.recent.course(&service.watch);
        let requests = course.iter_mut().find(|(it, _)| *it == Metric::Requests);
        if let Some((_, points)) = requests {
            service.ahead.foretell(points);
        }
        course
    }

    /// What others can start from, with the time of the newest sample behind it; none before enough is known, and while
    /// history is read.
    #[must_use]
    pub fn summary(&self, workload: &ObjectKey) -> Option<(Timestamp, Summary)> {
        let service = self.services.get(workload).filter(|it| it.is_live)?;
        let mut summary = service.watch.summary();
        if summary == Summary::default() {
            return None;
        }
        summary.carried = service.carried.shape();
        Some((service.watch.learned_until()?, summary))
    }

    /// Whether a workload is so new here that what others know helps.
    #[must_use]
    pub fn wants_peers(&self, workload: &ObjectKey) -> bool {
        let service = self.services.get(workload).filter(|it| it.is_live);
        service.is_some_and(|it| it.watch.wants_peers() || it.carried.wants_peers())
    }

    /// Whether anything is known of a workload.
    #[must_use]
    pub fn knows(&self, workload: &ObjectKey) -> bool {
        self.services.contains_key(workload)
    }

    /// Starts from what this cluster told before, and where that says nothing, from what others did.
    pub fn start_from(&mut self, workload: &ObjectKey, own: &Summary, peers: &[Summary]) {
        let Some(service) = self.services.get_mut(workload) else {
            return;
        };
        service.watch.start_from(std::slice::from_ref(own));
        own.carried
            .iter()
            .for_each(|told| service.carried.restore(told));
        service.has_peers |= service.watch.start_from(peers) > 0;
        let carried = peers.iter().filter_map(|it| it.carried.as_ref());
        service.carried.start_from(carried);
    }
}

/// Whether a moment is near another one. What a clock says that was set since is as far away as what is old.
fn is_fresh(at: Timestamp, now: Timestamp, patience: Seconds) -> bool {
    now.0.abs_diff(at.0) <= patience.0.saturating_mul(1000)
}

/// Whether somebody should look.
fn is_strange(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Strange(anomaly) if anomaly.grade == Grade::Alarm)
}
