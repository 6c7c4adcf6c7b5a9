//! The baselines of a service in one cluster, encoded so that another cluster can start from them.
//!
//! Metrics are in units of their own magnitude, so they fit a cluster of another size. The peak load per pod is the same
//! everywhere. There is one entry per metric, one for the service, and one for the peak load, each at most [`ENTRY_BYTES_MAX`]:
//!
//! ```text
//! format, kind | samples, ln magnitude, changes, level, its spread | 4 x scale | day? | week? | FNV-1a   a metric
//! format, kind | samples | shares of the bins of the anomaly score                            | FNV-1a   the service
//! format, kind | samples | days x (number, requests, processors)                              | FNV-1a   its pods
//! ```
//!
//! Numbers are little-endian. Decoding and encoding again gives the same bytes.

use super::baseline::FEATURES;
use super::period::{DAY_MS, WEEK_MS, bucket};
use super::tail::BINS;
use crate::{Error, Stored};
use regraft_model::Timestamp;
use regraft_model::measure::Metric;
use std::collections::BTreeMap;

/// Newest format of an entry that this version writes and reads.
pub const SUMMARY_FORMAT: u8 = 1;
/// Most bytes of one entry.
pub const ENTRY_BYTES_MAX: usize = 4096;
/// Name of the entry of the service as a whole; a metric of this name is not shared.
pub const SERVICE_ENTRY: &str = "*";
/// Name of the entry for the peak load per pod; a metric of this name is not shared.
pub const CARRIED_ENTRY: &str = "*carried";
/// The most days in the peak load entry: two weeks and today.
pub(crate) const CARRIED_DAYS_MAX: usize = 15;

const METRIC: u8 = 1;
const SERVICE: u8 = 2;
const CARRIED: u8 = 3;
/// The largest valid load of one pod, in requests a second or CPU cores.
const CARRIED_MAX: f32 = 1e9;
/// The largest valid relative size. A metric's residuals are about as large as the metric, rarely ten times larger.
const RELATIVE_MAX: f32 = 1000.0;
/// The largest valid logarithm of a magnitude: values are at most 1e150.
const LOG_MAGNITUDE_MAX: f32 = 746.0;
/// Marks a bucket without data.
const UNKNOWN: i16 = i16::MIN;
/// By how much the shares of the bins may miss 1, for rounding.
const SHARES_SLACK: f32 = 0.01;

/// The baselines of a service in one cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    pub(super) tail: Option<TailShape>,
    pub(super) metrics: BTreeMap<String, Shape>,
    /// The peak load per pod. The monitor adds it; a watch does not know it.
    pub(crate) carried: Option<CarriedShape>,
}

/// The baseline of a metric, in units of its magnitude.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Shape {
    /// Its local samples. An adopted prior does not count.
    pub(super) samples: u32,
    pub(super) log_magnitude: f32,
    /// Share of samples that differ from the one before.
    pub(super) changes: f32,
    pub(super) level: f32,
    pub(super) level_spread: f32,
    /// All scales, including those that no prior uses: a later version may need them.
    pub(super) scales: [ScaleShape; FEATURES.len()],
    pub(super) day: Option<ProfileShape>,
    pub(super) week: Option<ProfileShape>,
}

/// How large residuals of a feature are; all zero where none was ever seen.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct ScaleShape {
    pub(super) spread: f32,
    pub(super) root: f32,
    pub(super) high: f32,
}

/// What a period adds to the level.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ProfileShape {
    /// Mean size of residuals without and with it.
    pub(super) without: f32,
    pub(super) with: f32,
    unit: f32,
    steps: Vec<i16>,
}

/// The histogram of the service's anomaly score.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct TailShape {
    pub(super) samples: u32,
    /// Of each bin; they sum up to 1.
    pub(super) shares: Vec<f32>,
}

/// The daily peak load per pod.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CarriedShape {
    /// Samples behind it.
    pub(crate) samples: u32,
    /// The last ones, in their order.
    pub(crate) days: Vec<CarriedDay>,
}

/// The peak load per pod on one day.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct CarriedDay {
    /// Days since 1970.
    pub(crate) number: i32,
    /// Requests a second.
    pub(crate) requests: f32,
    /// CPU cores; 0 if not measured.
    pub(crate) cpu: f32,
}

/// Whether a name is reserved for an entry that is no metric.
pub(super) fn is_reserved(name: &str) -> bool {
    [SERVICE_ENTRY, CARRIED_ENTRY].contains(&name)
}

#[cfg(test)]
impl Summary {
    /// The baselines of a load that never changes.
    pub(crate) fn steady(requests: f32, per_pod: f32) -> Self {
        let shape = Shape {
            samples: 200,
            log_magnitude: 0.0,
            changes: 0.0,
            level: requests,
            level_spread: 0.0,
            scales: Default::default(),
            day: None,
            week: None,
        };
        let days = vec![CarriedDay {
            number: 0,
            requests: per_pod,
            cpu: 0.0,
        }];
        Self {
            tail: None,
            metrics: [(Metric::Requests.as_str().to_owned(), shape)].into(),
            carried: Some(CarriedShape { samples: 200, days }),
        }
    }
}

impl Summary {
    /// Adds the metrics of another watch of the same service.
    pub(crate) fn add_metrics(&mut self, other: Self) {
        self.metrics.extend(other.metrics);
    }

    /// Its metrics alone. The anomaly score belongs to the watch that made it.
    pub(crate) fn only_metrics(&self) -> Self {
        Self {
            metrics: self.metrics.clone(),
            ..Self::default()
        }
    }

    /// Its entries by name, as bytes to be stored. None when too little is known.
    #[must_use]
    pub fn entries(&self) -> Vec<(&str, Vec<u8>)> {
        let tail = self.tail.iter().map(|tail| (SERVICE_ENTRY, tail.encode()));
        let carried = self
            .carried
            .iter()
            .map(|carried| (CARRIED_ENTRY, carried.encode()));
        let metrics = self.metrics.iter();
        tail.chain(carried)
            .chain(metrics.map(|(name, shape)| (name.as_str(), shape.encode())))
            .collect()
    }

    /// How many samples are behind an entry; none of an entry that it does not have.
    #[must_use]
    pub fn samples(&self, name: &str) -> Option<u32> {
        match name {
            SERVICE_ENTRY => self.tail.as_ref().map(|tail| tail.samples),
            CARRIED_ENTRY => self.carried.as_ref().map(|carried| carried.samples),
            _ => self.metrics.get(name).map(|shape| shape.samples),
        }
    }

    /// The requests a second that the service usually gets at this time. Without a season, it is the level plus its spread.
    #[must_use]
    pub fn usual_requests(&self, at: Timestamp) -> Option<f64> {
        let shape = self.metrics.get(Metric::Requests.as_str())?;
        let seasons = [(&shape.day, DAY_MS), (&shape.week, WEEK_MS)].into_iter();
        let added =
            seasons.filter_map(|(profile, period_ms)| profile.as_ref()?.added(at, period_ms));
        let added = added.reduce(|day, week| day + week);
        let relative = shape.level + added.unwrap_or(shape.level_spread);
        Some(libm::exp(shape.log_magnitude.into()) * f64::from(relative.max(0.0)))
    }

    /// Whether [`Self::usual_requests`] depends on the time.
    #[must_use]
    pub fn has_season(&self) -> bool {
        let shape = self.metrics.get(Metric::Requests.as_str());
        shape.is_some_and(|shape| shape.day.is_some() || shape.week.is_some())
    }

    /// The most requests a second that one pod has carried.
    #[must_use]
    pub fn peak_per_pod(&self) -> Option<f64> {
        let days = self.carried.as_ref()?.days.iter();
        let peak = days.map(|day| f64::from(day.requests)).reduce(f64::max);
        peak.filter(|peak| *peak > 0.0)
    }

    /// Decodes entries. An invalid entry is skipped and returned with its error.
    #[must_use]
    pub fn read<'a>(
        entries: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    ) -> (Self, Vec<(String, Error)>) {
        let (mut summary, mut problems) = (Self::default(), Vec::new());
        for (name, bytes) in entries {
            let taken = match name {
                SERVICE_ENTRY => TailShape::decode(bytes).map(|tail| summary.tail = Some(tail)),
                CARRIED_ENTRY => {
                    CarriedShape::decode(bytes).map(|carried| summary.carried = Some(carried))
                }
                _ => Shape::decode(bytes).map(|shape| {
                    summary.metrics.insert(name.to_owned(), shape);
                }),
            };
            if let Err(problem) = taken {
                problems.push((name.to_owned(), problem));
            }
        }
        (summary, problems)
    }
}

impl Shape {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![SUMMARY_FORMAT, METRIC];
        bytes.extend(self.samples.to_le_bytes());
        let head = [
            self.log_magnitude,
            self.changes,
            self.level,
            self.level_spread,
        ];
        let scales = self.scales.iter();
        let scales = scales.flat_map(|scale| [scale.spread, scale.root, scale.high]);
        for number in head.into_iter().chain(scales) {
            bytes.extend(number.to_le_bytes());
        }
        for profile in [&self.day, &self.week] {
            bytes.push(u8::from(profile.is_some()));
            if let Some(profile) = profile {
                profile.encode(&mut bytes);
            }
        }
        with_checksum(bytes)
    }

    fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut reader = Reader::open(bytes, METRIC)?;
        let shape = Self {
            samples: reader.u32()?,
            log_magnitude: reader.f32()?,
            changes: reader.f32()?,
            level: reader.f32()?,
            level_spread: reader.f32()?,
            scales: {
                let mut scales = [ScaleShape::default(); FEATURES.len()];
                for scale in &mut scales {
                    *scale = ScaleShape {
                        spread: reader.f32()?,
                        root: reader.f32()?,
                        high: reader.f32()?,
                    };
                }
                scales
            },
            day: ProfileShape::decode(&mut reader, super::season::DAY_BUCKETS)?,
            week: ProfileShape::decode(&mut reader, super::season::WEEK_BUCKETS)?,
        };
        reader.close()?;
        if shape.is_valid() {
            Ok(shape)
        } else {
            Err(Stored::Summary.broken("it contains an impossible value"))
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        let scales = self.scales.iter();
        let mut sizes = scales.flat_map(|scale| [scale.spread, scale.root, scale.high]);
        self.log_magnitude.abs() <= LOG_MAGNITUDE_MAX
            && (0.0..=1.0).contains(&self.changes)
            && self.level.abs() <= RELATIVE_MAX
            && is_relative_size(self.level_spread)
            && sizes.all(is_relative_size)
            && [&self.day, &self.week]
                .into_iter()
                .flatten()
                .all(ProfileShape::is_valid)
    }
}

impl ProfileShape {
    /// From what each bucket adds to the level; none where nothing is known.
    pub(super) fn new(without: f32, with: f32, buckets: &[Option<f32>]) -> Self {
        let sizes = buckets.iter().flatten().map(|bucket| bucket.abs());
        let unit = sizes.fold(0.0, f32::max) / f32::from(i16::MAX);
        let step = |bucket: f32| {
            let steps = if unit > 0.0 { bucket / unit } else { 0.0 };
            let steps = steps.round() as i16;
            steps.max(-i16::MAX)
        };
        let steps = buckets
            .iter()
            .map(|bucket| bucket.map_or(UNKNOWN, step))
            .collect();
        Self {
            without,
            with,
            unit,
            steps,
        }
    }

    /// What each bucket adds to the level.
    pub(super) fn buckets(&self) -> impl Iterator<Item = Option<f32>> {
        let steps = self.steps.iter();
        steps.map(|step| (*step != UNKNOWN).then(|| f32::from(*step) * self.unit))
    }

    fn added(&self, at: Timestamp, period_ms: i64) -> Option<f32> {
        let step = self.steps[bucket(at.0, period_ms, self.steps.len())];
        (step != UNKNOWN).then(|| f32::from(step) * self.unit)
    }

    fn encode(&self, bytes: &mut Vec<u8>) {
        for number in [self.without, self.with, self.unit] {
            bytes.extend(number.to_le_bytes());
        }
        for step in &self.steps {
            bytes.extend(step.to_le_bytes());
        }
    }

    fn decode(reader: &mut Reader<'_>, buckets: usize) -> Result<Option<Self>, Error> {
        match reader.u8()? {
            0 => return Ok(None),
            1 => {}
            _ => return Err(Stored::Summary.broken("its seasonality flag is invalid")),
        }
        let (without, with, unit) = (reader.f32()?, reader.f32()?, reader.f32()?);
        let steps: Result<_, _> = (0..buckets).map(|_| reader.i16()).collect();
        Ok(Some(Self {
            without,
            with,
            unit,
            steps: steps?,
        }))
    }

    fn is_valid(&self) -> bool {
        [self.without, self.with, self.unit * f32::from(i16::MAX)]
            .into_iter()
            .all(is_relative_size)
    }
}

impl TailShape {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![SUMMARY_FORMAT, SERVICE];
        bytes.extend(self.samples.to_le_bytes());
        for share in &self.shares {
            bytes.extend(share.to_le_bytes());
        }
        with_checksum(bytes)
    }

    fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut reader = Reader::open(bytes, SERVICE)?;
        let samples = reader.u32()?;
        let shares: Result<Vec<_>, _> = (0..BINS).map(|_| reader.f32()).collect();
        let shares = shares?;
        reader.close()?;
        let is_share = shares.iter().all(|share| (0.0..=1.0).contains(share));
        let sum: f32 = shares.iter().sum();
        if is_share && (sum - 1.0).abs() <= SHARES_SLACK {
            Ok(Self { samples, shares })
        } else {
            Err(Stored::Summary.broken("its shares do not add up to 1"))
        }
    }
}

impl CarriedShape {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![SUMMARY_FORMAT, CARRIED];
        bytes.extend(self.samples.to_le_bytes());
        for day in self.days.iter().take(CARRIED_DAYS_MAX) {
            bytes.extend(day.number.to_le_bytes());
            bytes.extend(day.requests.to_le_bytes());
            bytes.extend(day.cpu.to_le_bytes());
        }
        with_checksum(bytes)
    }

    fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut reader = Reader::open(bytes, CARRIED)?;
        let samples = reader.u32()?;
        let mut days = Vec::new();
        while !reader.0.is_empty() && days.len() < CARRIED_DAYS_MAX {
            days.push(CarriedDay {
                number: reader.take().map(i32::from_le_bytes)?,
                requests: reader.f32()?,
                cpu: reader.f32()?,
            });
        }
        reader.close()?;
        let in_order = days.windows(2).all(|pair| pair[0].number < pair[1].number);
        let mut loads = days.iter().flat_map(|day| [day.requests, day.cpu]);
        if in_order && loads.all(|load| (0.0..=CARRIED_MAX).contains(&load)) {
            Ok(Self { samples, days })
        } else {
            Err(Stored::Summary.broken("its daily peak loads are invalid"))
        }
    }
}

/// Reads the fields of an entry.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// Checks the format first: a newer one may have any layout.
    fn open(bytes: &'a [u8], kind: u8) -> Result<Self, Error> {
        let format = bytes.first().ok_or(Stored::Summary.broken("it is empty"))?;
        Stored::Summary.check_format(u32::from(*format), u32::from(SUMMARY_FORMAT))?;
        if bytes.len() > ENTRY_BYTES_MAX {
            return Err(Stored::Summary.broken("the entry is too large"));
        }
        let (content, checksum) = bytes
            .split_last_chunk()
            .ok_or(Stored::Summary.broken("it is truncated"))?;
        if fnv(content) != u64::from_le_bytes(*checksum) {
            return Err(Stored::Summary.broken("its checksum does not match"));
        }
        match content.get(1) {
            Some(found) if *found == kind => Ok(Self(&content[2..])),
            _ => Err(Stored::Summary.broken("the entry is of a different kind")),
        }
    }

    fn take<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], Error> {
        let (taken, rest) = self
            .0
            .split_first_chunk()
            .ok_or(Stored::Summary.broken("it is truncated"))?;
        self.0 = rest;
        Ok(*taken)
    }

    fn u8(&mut self) -> Result<u8, Error> {
        self.take().map(|[byte]| byte)
    }

    fn i16(&mut self) -> Result<i16, Error> {
        self.take().map(i16::from_le_bytes)
    }

    fn u32(&mut self) -> Result<u32, Error> {
        self.take().map(u32::from_le_bytes)
    }

    fn f32(&mut self) -> Result<f32, Error> {
        self.take().map(f32::from_le_bytes)
    }

    fn close(self) -> Result<(), Error> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(Stored::Summary.broken("it has extra bytes at the end"))
        }
    }
}

fn is_relative_size(number: f32) -> bool {
    (0.0..=RELATIVE_MAX).contains(&number)
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let checksum = fnv(&bytes);
    bytes.extend(checksum.to_le_bytes());
    bytes
}

/// FNV-1a (Fowler, Noll, Vo). It detects every change of one byte, which is enough here.
fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
