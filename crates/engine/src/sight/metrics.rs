//! Which workloads of a target have had request metrics, and whether regraft still gets them.
//!
//! | The source | Is a blind spot for |
//! |---|---|
//! | fails, or does not answer | every workload that has had metrics |
//! | has only old samples, or has stopped scraping | the workloads with those samples |
//! | lacks some series | the busy workloads with running pods that no measured caller shows |
//! | has lost everything | the idle workloads too |
//!
//! A target without metrics of its own is judged by those of its callers. While those are lost, its changes wait too.
//!
//! Guarantees: a target that waits for a verdict is blind from the first reading that fails or lacks it. One at rest has the
//! patience of every other reader, so that one failed query does not rewrite all statuses of a cluster.

use super::{Loss, is_retired};
use crate::Target;
use crate::metrics::{Measured, RequestSeries, workloads};
use regraft_detect::is_ready;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::history::ReleaseVerdict;
use regraft_model::measure::SCRAPES;
use regraft_model::sight::{
    BlindSpot, EvidenceSource, MetricsGap, RequestLoad, SightRecord, SourceFault,
};
use regraft_model::{ObjectKey, Seconds, Timestamp};

/// One target and the readings of its cluster.
struct MetricsScene<'a> {
    target: Target<'a>,
    status: &'a TargetStatus,
    measured: &'a Measured,
    /// The blind spot of its last report.
    known: Option<&'a BlindSpot>,
    /// Whether a verdict, or the end of a blind spot, depends on the newest reading.
    is_strict: bool,
    /// How long a reading counts.
    tolerance: Seconds,
    /// The time that one rate covers.
    window: Seconds,
}

/// A loss with the time of the last evidence.
type DatedLoss = (Loss, Timestamp);

/// Updates what a target remembers of its metrics, and returns their blind spot. `known` is that of the last report.
pub(super) fn blind_spot(
    target: Target<'_>,
    status: &TargetStatus,
    known: Option<&BlindSpot>,
    record: &mut SightRecord,
) -> Option<BlindSpot> {
    let Some(rendered) = target.base().filter(|_| status.is_seen()) else {
        return known.filter(|spot| !retire(target, spot, record)).cloned();
    };
    let all = Vec::from_iter(workloads(rendered));
    let names = Vec::from_iter(all.iter().map(ToString::to_string));
    record.measured.retain(|name, _| names.contains(name));
    let is_configured = is_configured(target);
    if record.is_configured && !is_configured {
        record.measured.clear();
    }
    let spot = match target.measured {
        Some(measured) => MetricsScene::new(target, status, measured, known).judge(&all, record),
        // This member asks for them at its next resync, if it has any workload in the cluster.
        None if !record.measured.is_empty() => known.cloned().or_else(|| {
            let (loss, since) = (no_answer(target), target.now);
            awaits_verdict(target, status)
                .then(|| loss.into_blind_spot(EvidenceSource::Metrics, since))
        }),
        None => blind_spot_of_callers(target).filter(|spot| depends_on_callers(status, spot.since)),
    };
    let spot = spot.map(|spot| BlindSpot {
        since: known
            .map_or(spot.since, |known| known.since)
            .min(target.now),
        ..spot
    });
    if let (Some(known), None) = (known, &spot) {
        note_return(target, known, &all, record);
    }
    let spot = spot.filter(|spot| !retire(target, spot, record));
    record.is_configured = is_configured && !record.measured.is_empty();
    spot
}

impl<'a> MetricsScene<'a> {
    fn new(
        target: Target<'a>,
        status: &'a TargetStatus,
        measured: &'a Measured,
        known: Option<&'a BlindSpot>,
    ) -> Self {
        let (interval, is_strict) = (
            target.interval().0,
            known.is_some() || awaits_verdict(target, status),
        );
        Self {
            target,
            status,
            measured,
            known,
            is_strict,
            tolerance: if is_strict {
                // One reading may be late. Readings are never exactly an interval apart.
                Seconds(interval.saturating_mul(2).saturating_add(interval / 6 + 1))
            } else {
                target.patience()
            },
            window: window(target),
        }
    }

    /// Records the workloads that are measured now, and returns the blind spot of the others.
    fn judge(&self, all: &[&ObjectKey], record: &mut SightRecord) -> Option<BlindSpot> {
        let (mut lost, mut sees_any) = (Vec::new(), false);
        for &key in all {
            if let Some(series) = self.current_series(key) {
                record.measured.insert(key.to_string(), series.load);
                sees_any = true;
            } else if let Some(load) = record.measured.get_mut(&key.to_string()) {
                if self.is_scaled_to_zero(key) {
                    // Its next pods may get no request, and so export no counter.
                    *load = RequestLoad::Idle;
                } else {
                    lost.push((key, *load));
                }
            }
        }
        let whole = |(loss, since): DatedLoss| loss.into_blind_spot(EvidenceSource::Metrics, since);
        let own = match self.source_loss() {
            _ if lost.is_empty() => None,
            Some(_) if self.awaits_first_answer() && self.known.is_some() => self.known.cloned(),
            Some(loss) => Some(whole(loss)),
            None => self.blind_spot_of(&lost),
        };
        if own.is_some() || sees_any || record.has_busy_workload() {
            return own;
        }
        let state = self.target.state;
        let mut statuses = state.measured_in(&self.target.key.cluster);
        self.source_loss()
            .filter(|_| statuses.any(TargetStatus::has_had_metrics))
            .map(whole)
            .or_else(|| blind_spot_of_callers(self.target))
            .filter(|spot| depends_on_callers(self.status, spot.since))
    }

    /// The request rate of a workload, if it shows the present.
    fn current_series(&self, workload: &ObjectKey) -> Option<&'a RequestSeries> {
        let readings = &self.measured.readings;
        let series = readings.series(workload)?;
        let is_in_newest = self.measured.problem.is_empty() && readings.is_newest(series.read_at);
        let is_current = self.target.now <= series.read_at.plus(self.tolerance)
            && (is_in_newest || !self.is_strict)
            && self.stale_since(workload, series).is_none();
        is_current.then_some(series)
    }

    /// The last real sample of a series that the source goes on returning.
    fn stale_since(&self, workload: &ObjectKey, series: &RequestSeries) -> Option<Timestamp> {
        if series.read_at > series.sampled_at.plus(self.target.patience()) {
            return Some(series.sampled_at);
        }
        // Only a new sample ends staleness, whichever sign has shown it.
        let known = self.known.filter(|known| known.hides(workload));
        if let Some(known) = known.filter(|known| known.fault == SourceFault::Stale)
            && series.sampled_at <= known.since.plus(self.window)
        {
            return Some(known.since);
        }
        // A rate has the time of its query, and outlasts its last scrape by a window. Only the raw counts show that scrape.
        let counters = &self.measured.counters;
        let scraped_at = counters.unscraped_since(workload, self.tolerance)?;
        let explains_rate = series.sampled_at <= scraped_at.plus(self.window);
        (series.load == RequestLoad::Busy && explains_rate).then_some(scraped_at)
    }

    /// Why the source gives no reading at all.
    fn source_loss(&self) -> Option<DatedLoss> {
        let Measured {
            readings, problem, ..
        } = self.measured;
        let since = readings.answered_at().unwrap_or(self.measured.since);
        let is_overdue = self.target.now > since.plus(self.tolerance);
        if !problem.is_empty() && (is_overdue || self.is_strict) {
            let cluster = &self.target.key.cluster;
            let message = format!("regraft cannot read the metrics of {cluster}: {problem}");
            return Some((Loss::new(SourceFault::Failing, &message), since));
        }
        (is_overdue || (self.is_strict && self.awaits_first_answer()))
            .then(|| (no_answer(self.target), since))
    }

    fn awaits_first_answer(&self) -> bool {
        self.measured.readings.answered_at().is_none() && self.measured.problem.is_empty()
    }

    /// The blind spot of the workloads that a source which answers does not show.
    fn blind_spot_of(&self, lost: &[(&ObjectKey, RequestLoad)]) -> Option<BlindSpot> {
        let losses = lost
            .iter()
            .filter_map(|&(key, load)| Some((key, self.workload_loss(key, load)?)));
        let losses = Vec::from_iter(losses);
        let (_, (loss, since)) = losses.iter().min_by_key(|(_, (_, since))| *since)?;
        Some(BlindSpot {
            workloads: losses.iter().map(|&(key, _)| key.clone()).collect(),
            ..loss
                .clone()
                .into_blind_spot(EvidenceSource::Metrics, *since)
        })
    }

    fn workload_loss(&self, workload: &ObjectKey, load: RequestLoad) -> Option<DatedLoss> {
        let (target, readings) = (self.target, &self.measured.readings);
        let (cluster, name) = (&target.key.cluster, workload.qualified_name());
        let series = readings.series(workload);
        let stale_since = series.and_then(|series| {
            let has_stopped = readings.ends_at(series.sampled_at);
            self.stale_since(workload, series)
                .or(has_stopped.then_some(series.sampled_at))
        });
        let read_at = series.map_or(self.measured.since, |series| series.read_at);
        let known = self.known.filter(|known| known.hides(workload));
        // Pods that do not run have no metrics, and their failure is in plain sight.
        if (known.is_none() && self.is_down(workload))
            || (!self.is_strict
                && stale_since.is_none()
                && target.now <= read_at.plus(self.tolerance))
        {
            return None;
        }
        let is_missed = match load {
            RequestLoad::Busy => readings.is_empty() || !self.has_measured_caller(workload),
            RequestLoad::Idle => {
                let was_empty = known.is_some_and(|known| known.fault == SourceFault::Empty);
                let is_returned = series.is_some_and(|series| readings.is_newest(series.read_at));
                is_returned || readings.has_lost_everything() || (was_empty && readings.is_empty())
            }
        };
        is_missed.then(|| match stale_since {
            Some(since) => {
                let message = format!("the metrics of {cluster} have no new samples of {name}");
                (Loss::new(SourceFault::Stale, &message), since)
            }
            None => {
                let message =
                    format!("the metrics of {cluster} no longer include the requests to {name}");
                // Pods that have only just recovered have not been missed for long.
                let since = read_at.max(self.status.health_since);
                (Loss::new(SourceFault::Empty, &message), since)
            }
        })
    }

    /// Whether the errors of a workload would show in the metrics of a service that calls it.
    fn has_measured_caller(&self, workload: &ObjectKey) -> bool {
        let readings = &self.measured.readings;
        let service = self.status.traffic.service(workload);
        let mut addresses = service.into_iter().flat_map(|service| &service.addresses);
        readings.has_measured_caller(&workload.qualified_name())
            || addresses.any(|address| readings.has_measured_caller(address))
    }

    fn is_scaled_to_zero(&self, workload: &ObjectKey) -> bool {
        let observed = self.target.observed;
        let live = observed.and_then(|observed| observed.live.get(workload));
        live.is_some_and(|live| live.number(live.workload_kind().replicas) == Some(0))
    }

    /// A pod that crashes in a loop is ready for moments, which are too short for a rate.
    fn is_down(&self, workload: &ObjectKey) -> bool {
        let has_ready_pod = self.target.observed.is_some_and(|observed| {
            let live = observed.live.get(workload);
            live.is_some_and(|live| observed.view_of(live).pods.into_iter().any(is_ready))
        });
        let is_unsteady = self
            .status
            .is_well_since()
            .is_none_or(|since| self.target.now < since.plus(self.window));
        !has_ready_pod || (is_unsteady && self.status.troubles.contains_key(&workload.to_string()))
    }
}

/// The time that one rate covers.
pub(super) fn window(target: Target<'_>) -> Seconds {
    Seconds(target.interval().0.saturating_mul(SCRAPES))
}

fn no_answer(target: Target<'_>) -> Loss {
    let cluster = &target.key.cluster;
    let message = format!("regraft's queries for the metrics of {cluster} get no response");
    Loss::new(SourceFault::Failing, &message)
}

fn is_configured(target: Target<'_>) -> bool {
    let spec = target.sources.metrics_of(&target.key.cluster);
    !spec.url.is_empty() || !spec.credentials.is_empty()
}

/// Whether a revision, a release or a repair of the target is still to be judged.
fn awaits_verdict(target: Target<'_>, status: &TargetStatus) -> bool {
    let release = status.release.as_ref();
    status.verified != status.applied
        || release.is_some_and(|release| release.result == ReleaseVerdict::Pending)
        || target.open_incidents().next().is_some()
}

/// Whether a target has something to verify that only the metrics of others could speak against, after their last evidence.
fn depends_on_callers(status: &TargetStatus, since: Timestamp) -> bool {
    let is_installing = status.verified.is_none() && status.workloads > 0;
    let mut changes = status.traffic.changes.iter();
    is_installing
        || changes.any(|change| {
            let verification = change.verification.as_ref();
            verification.is_none_or(|verification| verification.at > since)
        })
}

/// The blind spot of the cluster's busy targets, if each of them has one. Other members may read their metrics.
fn blind_spot_of_callers(target: Target<'_>) -> Option<BlindSpot> {
    let is_busy = |status: &&TargetStatus| {
        let record = status.sight_record.as_ref();
        record.is_some_and(|record| record.has_busy_workload())
            && status.sync.state != SyncState::Suspended
    };
    let busy = target
        .state
        .measured_in(&target.key.cluster)
        .filter(is_busy);
    let spots: Option<Vec<&BlindSpot>> = busy
        .map(|status| status.blind_spot(EvidenceSource::Metrics))
        .collect();
    let oldest = spots?.into_iter().min_by_key(|spot| spot.since)?;
    // The other's message may name a workload of another team.
    let cluster = &target.key.cluster;
    let message = format!("the metrics of {cluster} no longer show the requests of any service");
    Some(Loss::new(oldest.fault, &message).into_blind_spot(EvidenceSource::Metrics, oldest.since))
}

/// Forgets the workloads of a blind spot if an operator has retired its source. They count again once they have metrics.
fn retire(target: Target<'_>, spot: &BlindSpot, record: &mut SightRecord) -> bool {
    if !is_retired(target, spot) {
        return false;
    }
    if spot.workloads.is_empty() {
        record.measured.clear();
    }
    for workload in &spot.workloads {
        record.measured.remove(&workload.to_string());
    }
    true
}

/// Records the end of a blind spot, and the part of it for which the source has no history.
fn note_return(
    target: Target<'_>,
    known: &BlindSpot,
    all: &[&ObjectKey],
    record: &mut SightRecord,
) {
    let readings = target.measured.map(|measured| &measured.readings);
    let returned = all
        .iter()
        .filter(|key| known.hides(key))
        .filter_map(|key| readings?.series(key))
        .filter(|series| series.sampled_at > known.since);
    let until = returned.map(|series| series.unbroken_since).max();
    let until = until.unwrap_or(target.now).min(target.now);
    record.back_at = Some(target.now);
    // The first rate covers the window before it.
    if until > known.since.plus(window(target)) {
        record.gap = Some(MetricsGap {
            since: known.since,
            until,
        });
    }
}
