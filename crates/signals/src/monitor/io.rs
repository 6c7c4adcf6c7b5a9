//! Disks and the network, of a workload's pods and of their nodes.
//!
//! They have a watch of their own: a nightly backup explains slow answers, but is no reason for an alarm.

use super::recent::Recent;
use super::rows::Row;
use super::{Monitor, is_fresh};
use crate::Error;
use crate::metrics::{Band, Learning, Settings, Verdict, Watch, against_usual};
use regraft_model::ObjectKey;
use regraft_model::measure::Metric;
use regraft_model::time::{Seconds, Timestamp};

/// A value is far above its normal range from this multiple of the upper end.
const FAR_ABOVE: f64 = 2.0;
/// Less than this slows no service down, however rare it is: bytes a second, a share of the time, and packets a second.
const MIN_DISK_IO: f64 = 10.0 * 1024.0 * 1024.0;
const MIN_DISK_PRESSURE: f64 = 0.1;
const MIN_LOST_PACKETS: f64 = 1.0;

/// The metrics of [`Metric::IO`] of one workload.
#[derive(Clone, Debug)]
pub(super) struct Io {
    pub(super) watch: Watch,
    pub(super) recent: Recent,
    /// The restored watch has learned the samples up to this time.
    restored_until: Option<Timestamp>,
}

/// A metric that is far above its normal range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IoAnomaly {
    /// The metric.
    pub metric: Metric,
    /// Its value and its normal range, for people.
    pub evidence: String,
}

impl Monitor {
    /// The current anomalies of a workload's disks and network.
    #[must_use]
    pub fn io_anomalies(
        &self,
        workload: &ObjectKey,
        now: Timestamp,
        patience: Seconds,
    ) -> Vec<IoAnomaly> {
        let reading = self.reading(workload);
        let reading = reading.filter(|reading| is_fresh(reading.at, now, patience));
        let metrics = reading.into_iter().flat_map(|reading| reading.metrics);
        let anomalies = metrics.filter_map(|(metric, value, usual)| {
            let usual = usual?;
            (value >= harmful_from(metric)?.max(FAR_ABOVE * usual.high)).then(|| IoAnomaly {
                metric,
                evidence: against_usual(metric.as_str(), value, usual),
            })
        });
        anomalies.collect()
    }
}

impl Io {
    /// None while a row has none of these metrics: most stores lack some, and senders bring none.
    pub(super) fn for_row(row: &Row) -> Option<Box<Self>> {
        Metric::IO.iter().find_map(|metric| row.number(*metric))?;
        let names = Metric::IO.map(|metric| metric.as_str().to_owned());
        Watch::new(Settings::default(), names.into())
            .ok()
            .map(Self::with)
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Result<Box<Self>, Error> {
        Watch::from_bytes(bytes).map(Self::with)
    }

    fn with(watch: Watch) -> Box<Self> {
        Box::new(Self {
            restored_until: watch.last(),
            watch,
            recent: Recent::of(Metric::IO),
        })
    }

    /// `verdict` is that of the workload's other metrics. Plots mark its alarms.
    pub(super) fn take(&mut self, at: Timestamp, row: &Row, learning: Learning, verdict: &Verdict) {
        if Some(at) > self.restored_until {
            let values = Metric::IO.map(|metric| row.number(metric).unwrap_or(f64::NAN));
            self.watch.observe(at, &values, learning);
        }
        self.recent.take(at, row, verdict);
    }
}

/// The values that a row has of a watch's metrics, each with its normal range.
pub(super) fn with_bands<'a>(
    metrics: &'a [Metric],
    watch: &'a Watch,
    (at, row): (Timestamp, &'a Row),
) -> impl Iterator<Item = (Metric, f64, Option<Band>)> + 'a {
    let all = metrics.iter().enumerate();
    all.filter_map(move |(index, metric)| {
        Some((*metric, row.number(*metric)?, watch.band(index, at)))
    })
}

fn harmful_from(metric: Metric) -> Option<f64> {
    match metric {
        Metric::DiskIo | Metric::NodeDiskIo => Some(MIN_DISK_IO),
        Metric::DiskPressure | Metric::NodeDiskPressure => Some(MIN_DISK_PRESSURE),
        Metric::LostPackets | Metric::NodeLostPackets => Some(MIN_LOST_PACKETS),
        _ => None,
    }
}
