//! How far each metric moved between the windows, in units of its normal variation.

use super::input::{Input, Metric, Service};
use super::kind::{Kind, Meaning, meaning, received};
use super::report::Reading;
use super::samples;
use std::collections::BTreeMap;

/// The fewest normal samples for a baseline.
pub(super) const NORMAL_SAMPLES: usize = 5;
/// Beyond this a sample counts as missing: its square would not be finite.
const VALUE_MAX: f64 = 1e150;
/// The least unit of a shift, as a share of the normal value. Smaller changes do not matter.
const SCALE_SHARE_MIN: f64 = 0.05;
/// The least unit of a shift, as a share of this metric's value in other services. A nearly idle service has large relative
/// changes that mean nothing.
const TYPICAL_SHARE_MIN: f64 = 0.05;
/// Least unit of a shift of a share of failures: one in 500. People notice one in a hundred at the front door.
const FAILURE_SCALE_MIN: f64 = 0.002;
/// Least unit of a shift of whole numbers: one more or less happens to any count.
const QUANTUM: f64 = 1.0;
/// Least error of a mean of ratios, as a share of it.
const RATIO_ERROR_MIN: f64 = 0.01;
/// Shift for each unit of Student's t. With some six anomalous samples t = 3 is a shift of about 1.5.
const SHIFT_PER_T: f64 = 0.5;
/// The cap on a shift.
const SHIFT_MAX: f64 = 1e6;
/// The shortest span examined right before the incident, in steps.
const STEPS_BEFORE: f64 = 4.0;
/// The fewest samples right before the incident that show an earlier shift.
const SAMPLES_BEFORE: usize = 2;
/// The fewest services with a metric that show a common shift.
const PEERS: usize = 4;

/// One metric of one service.
#[derive(Clone, Debug)]
pub(super) struct Shift {
    /// Index in the input.
    pub(super) service: usize,
    pub(super) metric: String,
    pub(super) kind: Kind,
    pub(super) reading: Reading,
    /// Median of the normal window.
    pub(super) normal: f64,
    /// Median of the samples that carry the incident.
    pub(super) anomalous: f64,
    /// How many these are.
    pub(super) samples: usize,
    /// Against the normal window alone.
    pub(super) raw: f64,
    /// Without the shift right before the incident.
    pub(super) fresh: f64,
    /// Also without the shift that most services share.
    pub(super) own: f64,
}

pub(super) struct Series {
    pub(super) service: usize,
    pub(super) metric: String,
    pub(super) kind: Kind,
    pub(super) reading: Reading,
    pub(super) normal: Vec<f64>,
    pub(super) anomalous: Vec<f64>,
}

/// The statistics of a metric in the normal window.
pub(super) struct Usual {
    pub(super) median: f64,
    mean: f64,
    deviation: f64,
    samples: f64,
    /// The unit of its shifts.
    pub(super) scale: f64,
}

/// All metrics of an input, ready to be compared.
pub(super) struct Windows {
    series: Vec<Series>,
    /// For each of them; none with too few samples.
    usual: Vec<Option<Usual>>,
    /// Which normal samples were taken right before the incident.
    before: Vec<bool>,
    /// The most samples of an anomalous window.
    anomalous: usize,
}

impl Windows {
    pub(super) fn of(input: &Input) -> Self {
        let series = series(input);
        let typical = typical(&series);
        let anomalous = series.iter().map(|one| one.anomalous.len()).max();
        Self {
            usual: series.iter().map(|one| usual(one, &typical)).collect(),
            series,
            before: before(input),
            anomalous: anomalous.unwrap_or(0),
        }
    }

    /// The shifts of all metrics with enough samples, in the samples that the symptom selects, or else in all.
    pub(super) fn shifts(&self, input: &Input) -> Vec<Shift> {
        let during = samples::by_symptom(input, &self.series);
        self.during(during.unwrap_or_else(|| vec![true; self.anomalous]))
    }

    /// The same in samples in which something moved repeatedly; none when nothing did.
    pub(super) fn repeated_shifts(&self) -> Option<Vec<Shift>> {
        samples::repeated(&self.series, &self.usual).map(|during| self.during(during))
    }

    fn during(&self, mut during: Vec<bool>) -> Vec<Shift> {
        during.resize(self.anomalous, false);
        let all = self.series.iter().zip(&self.usual);
        let mut shifts: Vec<Shift> = all
            .filter_map(|(series, usual)| shift(series, usual.as_ref()?, &during, &self.before))
            .collect();
        subtract_common(&mut shifts);
        shifts
    }
}

fn series(input: &Input) -> Vec<Series> {
    let mut all = Vec::new();
    for (service, Service { metrics, .. }) in input.services.iter().enumerate() {
        for metric in metrics {
            let (kind, reading) = match meaning(&metric.name) {
                Meaning::Plain(kind) => (kind, Reading::Value),
                Meaning::Success => (Kind::Failure, Reading::FailingShare),
            };
            let mut one = Series {
                service,
                metric: metric.name.clone(),
                kind,
                reading,
                normal: clean(&metric.normal),
                anomalous: clean(&metric.anomalous),
            };
            if reading == Reading::FailingShare {
                failing(&mut one);
            }
            all.push(one);
            all.extend(packet_ratio(service, metric, metrics));
        }
    }
    all
}

fn clean(samples: &[f64]) -> Vec<f64> {
    samples
        .iter()
        .map(|&sample| {
            if sample.abs() <= VALUE_MAX {
                sample
            } else {
                f64::NAN
            }
        })
        .collect()
}

/// Turns a success rate into a failure rate: a fall from 100 % to 98 % is small, but a rise from 0 % to 2 % is not.
fn failing(series: &mut Series) {
    let both = || series.normal.iter().chain(&series.anomalous);
    let whole = if both().any(|&share| share > 1.5) {
        100.0
    } else {
        1.0
    };
    for share in series.normal.iter_mut().chain(&mut series.anomalous) {
        *share = (whole - *share) / whole;
    }
}

fn packet_ratio(service: usize, sent: &Metric, metrics: &[Metric]) -> Option<Series> {
    let name = received(&sent.name)?;
    let received = metrics.iter().find(|metric| metric.name == name)?;
    let ratio = |sent: &[f64], received: &[f64]| -> Vec<f64> {
        let pairs = clean(sent).into_iter().zip(clean(received));
        let ratios: Vec<f64> = pairs
            .map(|(sent, received)| {
                if received > 0.0 {
                    sent / received
                } else {
                    f64::NAN
                }
            })
            .collect();
        clean(&ratios)
    };
    Some(Series {
        service,
        metric: sent.name.clone(),
        kind: Kind::PacketRatio,
        reading: Reading::PerReceived,
        normal: ratio(&sent.normal, &received.normal),
        anomalous: ratio(&sent.anomalous, &received.anomalous),
    })
}

/// What is usual for a metric across services: the median of their medians.
fn typical(series: &[Series]) -> BTreeMap<(&str, Reading), f64> {
    let mut medians: BTreeMap<(&str, Reading), Vec<f64>> = BTreeMap::new();
    for one in series {
        let samples = present(&one.normal);
        if samples.len() >= NORMAL_SAMPLES
            && let Some(median) = median(samples)
        {
            medians
                .entry((&one.metric, one.reading))
                .or_default()
                .push(median.abs());
        }
    }
    medians
        .into_iter()
        .filter_map(|(metric, medians)| Some((metric, median(medians)?)))
        .collect()
}

fn usual(series: &Series, typical: &BTreeMap<(&str, Reading), f64>) -> Option<Usual> {
    let samples = present(&series.normal);
    if samples.len() < NORMAL_SAMPLES {
        return None;
    }
    let count = count(samples.len());
    let mean = samples.iter().map(|sample| sample / count).sum::<f64>();
    let variance = samples
        .iter()
        .map(|sample| (sample - mean) * (sample - mean) / count)
        .sum::<f64>();
    let deviation = variance.max(0.0).sqrt();
    let whole = samples.iter().all(|sample| sample.fract() == 0.0);
    let median = median(samples)?;
    let least = match series.reading {
        Reading::FailingShare => FAILURE_SCALE_MIN,
        Reading::Value | Reading::PerReceived => {
            let elsewhere = typical.get(&(series.metric.as_str(), series.reading));
            let quantum = if whole { QUANTUM } else { 0.0 };
            (SCALE_SHARE_MIN * median.abs())
                .max(TYPICAL_SHARE_MIN * elsewhere.copied().unwrap_or(0.0))
                .max(quantum)
        }
    };
    Some(Usual {
        median,
        mean,
        deviation,
        samples: count,
        scale: deviation.max(least).max(f64::MIN_POSITIVE),
    })
}

/// Which normal samples were taken right before the incident: for as long as the anomalous window, at least
/// [`STEPS_BEFORE`] steps.
fn before(input: &Input) -> Vec<bool> {
    let times = &input.anomalous_times_s;
    let (Some(&first), Some(&last)) = (times.first(), times.last()) else {
        return Vec::new();
    };
    if times.len() < 2 || last <= first {
        return Vec::new();
    }
    let step = last.saturating_sub(first) as f64 / count(times.len() - 1);
    let length = (STEPS_BEFORE.max(count(times.len())) + 0.5) * step;
    input
        .normal_times_s
        .iter()
        .map(|&time| time < first && first.saturating_sub(time) as f64 <= length)
        .collect()
}

fn shift(series: &Series, usual: &Usual, during: &[bool], before: &[bool]) -> Option<Shift> {
    let inside = present(&chosen(&series.anomalous, during));
    let anomalous = median(inside.clone())?;
    let raw = bounded((anomalous - usual.median) / usual.scale);
    let fresh = if series.reading == Reading::PerReceived {
        // This shift is slight but steady, so it takes the mean of all samples.
        let count = count(inside.len());
        let mean = inside.iter().map(|sample| sample / count).sum::<f64>();
        let error = usual.deviation * (1.0 / count + 1.0 / usual.samples).sqrt();
        let error = error.max(RATIO_ERROR_MIN * usual.mean.abs());
        bounded((mean - usual.mean) / error.max(f64::MIN_POSITIVE) * SHIFT_PER_T)
    } else {
        let mut earlier = present(&chosen(&series.normal, before));
        let onset = during.iter().position(|&inside| inside).unwrap_or_default();
        earlier.extend(present(series.anomalous.get(..onset).unwrap_or_default()));
        match median(earlier.clone()) {
            Some(level) if earlier.len() >= SAMPLES_BEFORE => {
                lesser(raw, bounded((anomalous - level) / usual.scale))
            }
            _ => raw,
        }
    };
    Some(Shift {
        service: series.service,
        metric: series.metric.clone(),
        kind: series.kind,
        reading: series.reading,
        normal: usual.median,
        anomalous,
        samples: inside.len(),
        raw,
        fresh,
        own: fresh,
    })
}

/// Subtracts a metric's median shift across services: a change of work in most services is load, not a cause. Latency and
/// failures stay, because they spread from one service to most, and the calls show from which.
fn subtract_common(shifts: &mut [Shift]) {
    let moves_with_load = |kind: Kind| kind.follows_load() || kind == Kind::Cpu;
    let mut of: BTreeMap<(&str, Reading), Vec<f64>> = BTreeMap::new();
    for shift in shifts.iter().filter(|one| moves_with_load(one.kind)) {
        of.entry((&shift.metric, shift.reading))
            .or_default()
            .push(shift.fresh);
    }
    let common: BTreeMap<(String, Reading), f64> = of
        .into_iter()
        .filter(|(_, shifts)| shifts.len() >= PEERS)
        .filter_map(|((metric, reading), shifts)| {
            Some(((metric.to_owned(), reading), median(shifts)?))
        })
        .collect();
    for shift in shifts {
        if let Some(&common) = common.get(&(shift.metric.clone(), shift.reading))
            && common * shift.fresh > 0.0
        {
            shift.own = lesser(shift.fresh, shift.fresh - common);
        }
    }
}

/// The one nearer to zero; zero if their signs differ.
fn lesser(one: f64, other: f64) -> f64 {
    if one * other <= 0.0 {
        0.0
    } else if one.abs() <= other.abs() {
        one
    } else {
        other
    }
}

pub(super) fn bounded(shift: f64) -> f64 {
    if shift.is_nan() {
        0.0
    } else {
        shift.clamp(-SHIFT_MAX, SHIFT_MAX)
    }
}

fn chosen(samples: &[f64], mask: &[bool]) -> Vec<f64> {
    let pairs = samples.iter().zip(mask);
    pairs
        .filter_map(|(sample, chosen)| chosen.then_some(*sample))
        .collect()
}

pub(super) fn present(samples: &[f64]) -> Vec<f64> {
    samples
        .iter()
        .copied()
        .filter(|sample| sample.is_finite())
        .collect()
}

pub(super) fn median(mut samples: Vec<f64>) -> Option<f64> {
    samples.sort_by(f64::total_cmp);
    let upper = *samples.get(samples.len() / 2)?;
    if samples.len() % 2 == 1 {
        return Some(upper);
    }
    let lower = *samples.get(samples.len() / 2 - 1)?;
    Some(lower / 2.0 + upper / 2.0)
}

pub(super) fn count(samples: usize) -> f64 {
    samples as f64
}
