//! Custom metrics from the user's queries. They have their own watch, and count only in the harmful direction.

use super::rows::by_workload;
use super::{Monitor, Service, Workload, is_fresh};
use crate::Error;
use crate::metrics::{Band, Learning, Settings, Verdict, Watch};
use regraft_model::ObjectKey;
use regraft_model::config::{Hurts, OwnQuery};
use regraft_model::measure::Series;
use regraft_model::time::{Seconds, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The custom metrics of one workload.
#[derive(Clone, Debug)]
pub(super) struct CustomMetrics {
    queries: Vec<OwnQuery>,
    watch: Watch,
    last: Option<(Timestamp, Vec<f64>)>,
    is_anomalous: bool,
}

/// The state to persist: it takes hours to learn.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredCustomMetrics {
    queries: Vec<OwnQuery>,
    watch: Vec<u8>,
}

/// The newest value of a custom metric.
#[derive(Clone, Debug, PartialEq)]
pub struct OwnReading {
    /// Its name.
    pub name: String,
    /// The value of the worst pod.
    pub value: f64,
    /// The normal range; none while too little is known.
    pub usual: Option<Band>,
    /// Whether it is anomalous in the harmful direction.
    pub hurts: bool,
}

impl Monitor {
    /// Learns and judges the results of these queries. Ignores workloads that the monitor does not follow.
    pub fn take_own(
        &mut self,
        queries: &[OwnQuery],
        series: &[Series<String>],
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) {
        for (key, series) in by_workload(series, workloads.keys()) {
            let Some((workload, service)) = workloads.get(key).zip(self.services.get_mut(key))
            else {
                continue;
            };
            // Another query under the same name is another metric.
            let known = service.own.take().filter(|own| own.queries == queries);
            let Some(mut own) = known.or_else(|| CustomMetrics::new(queries)) else {
                continue;
            };
            own.take(&series, workload.learning);
            service.own = Some(own);
        }
    }

    /// The current custom metrics of a workload.
    #[must_use]
    pub fn own(&self, workload: &ObjectKey, now: Timestamp, patience: Seconds) -> Vec<OwnReading> {
        let service: Option<&Service> = self.services.get(workload);
        let own = service.and_then(|service| service.own.as_deref());
        let last = own.and_then(|own| own.last.as_ref());
        let is_new = last.is_some_and(|(at, _)| is_fresh(*at, now, patience));
        own.filter(|_| is_new)
            .map(CustomMetrics::readings)
            .unwrap_or_default()
    }
}

impl CustomMetrics {
    fn new(queries: &[OwnQuery]) -> Option<Box<Self>> {
        let names = queries.iter().map(|query| query.name.clone());
        let watch = Watch::new(Settings::default(), names.collect()).ok()?;
        Some(Box::new(Self {
            queries: queries.to_vec(),
            watch,
            last: None,
            is_anomalous: false,
        }))
    }

    pub(super) fn to_stored(&self) -> StoredCustomMetrics {
        StoredCustomMetrics {
            queries: self.queries.clone(),
            watch: self.watch.to_bytes(),
        }
    }

    pub(super) fn from_stored(kept: StoredCustomMetrics) -> Result<Self, Error> {
        Ok(Self {
            queries: kept.queries,
            watch: Watch::from_bytes(&kept.watch)?,
            last: None,
            is_anomalous: false,
        })
    }

    fn take(&mut self, series: &[&Series<String>], learning: Learning) {
        let mut rows: BTreeMap<Timestamp, Vec<f64>> = BTreeMap::new();
        for one in series {
            let mut queries = self.queries.iter();
            let Some(index) = queries.position(|query| query.name == one.metric) else {
                continue;
            };
            let worse = match self.queries[index].hurts {
                Hurts::High => f64::max,
                Hurts::Low => f64::min,
            };
            for (at, value) in &one.values {
                let row = rows.entry(*at);
                let row = row.or_insert_with(|| vec![f64::NAN; self.queries.len()]);
                // `max` and `min` ignore NaN.
                row[index] = worse(row[index], *value);
            }
        }
        for (at, row) in rows {
            if self.last.as_ref().is_none_or(|(last, _)| at > *last) {
                let verdict = self.watch.observe(at, &row, learning);
                self.is_anomalous = matches!(verdict, Verdict::Strange(_));
                self.last = Some((at, row));
            }
        }
    }

    fn readings(&self) -> Vec<OwnReading> {
        let Some((at, row)) = &self.last else {
            return Vec::new();
        };
        let values = self.queries.iter().zip(row).enumerate();
        let measured = values.filter(|(_, (_, value))| value.is_finite());
        let reading = |(index, (query, value)): (usize, (&OwnQuery, &f64))| {
            let usual = self.watch.band(index, *at);
            let is_beyond = usual.is_some_and(|band| match query.hurts {
                Hurts::High => *value > band.high,
                Hurts::Low => *value < band.low,
            });
            OwnReading {
                name: query.name.clone(),
                value: *value,
                usual,
                hurts: self.is_anomalous && is_beyond,
            }
        };
        measured.map(reading).collect()
    }
}
