//! Which samples of the anomalous window carry the incident.
//!
//! Assumptions: a fault may show in any share of the samples, down to one in twenty. A median over the whole window would then
//! look healthy. The symptom shows the fault in the same samples as the cause does. Its size says little: 1 % of errors at the
//! front door may come from a service that fails every request.

use super::input::Input;
use super::kind::Kind;
use super::report::Reading;
use super::shift::{Series, Usual, bounded, count, median, present};

/// This quantile of the normal distances from the median is usual for a symptom.
const USUAL_SHARE: f64 = 0.9;
/// A sample of the symptom shows the incident from this multiple of the usual distance.
const BEYOND_USUAL: f64 = 1.25;
/// The least distance that counts, as a share of the median. It covers rounding.
const ROUNDING: f64 = 1e-6;
/// Samples below this share of the symptom's median distance in the incident count as noise.
const PART_OF_MOST: f64 = 0.5;

/// A shift of a single sample up to this happens again and again to most metrics.
const FREQUENT_SHIFT: f64 = 2.0;
/// A shift beyond so many times that counts no more.
const FULL_TIMES: f64 = 30.0;
/// The least score of a repeated shift: the sum of log shifts without the largest, minus that of the worst equally long normal
/// stretch. It takes two more samples with three times [`FREQUENT_SHIFT`] each.
const REPEATED: f64 = 2.0;
/// The fewest normal stretches needed for that comparison.
const STRETCHES: usize = 3;
/// Samples with less than this part of the logarithm of the largest shift are not of the incident.
const PART_OF_LARGEST: f64 = 1.0 / 3.0;

/// The samples in which the symptom leaves its usual range; none without a symptom, or if it shows nothing. One extreme sample
/// does not decide the selection.
pub(super) fn by_symptom(input: &Input, all: &[Series]) -> Option<Vec<bool>> {
    let symptom = input.symptom.as_ref()?;
    let of = all.iter().find(|one| {
        let service = input.services.get(one.service);
        one.metric == symptom.metric
            && one.reading != Reading::PerReceived
            && service.is_some_and(|service| service.name == symptom.service)
    })?;
    let median = median(present(&of.normal))?;
    let distance = |samples: &[f64]| -> Vec<f64> {
        let samples = samples.iter();
        samples.map(|sample| (sample - median).abs()).collect()
    };
    let usual = quantile(present(&distance(&of.normal)), USUAL_SHARE)?;
    let least = BEYOND_USUAL * usual.max(ROUNDING * median.abs());
    let distances = distance(&of.anomalous);
    let beyond = distances
        .iter()
        .copied()
        .filter(|distance| *distance > least);
    let typical = quantile(beyond.collect(), 0.5)?;
    let least = least.max(PART_OF_MOST * typical);
    Some(
        distances
            .iter()
            .map(|distance| *distance >= least)
            .collect(),
    )
}

/// The samples in which the metric with the most repeated shifts moved, far more than in any normal stretch; none if no metric
/// did. One outlier is no sign of an incident: among hundreds of metrics, every window has one.
pub(super) fn repeated(all: &[Series], usual: &[Option<Usual>]) -> Option<Vec<bool>> {
    let mut most = (REPEATED, None);
    for (one, usual) in all.iter().zip(usual) {
        let (Some(usual), true) = (usual, signals_faults(one.kind)) else {
            continue;
        };
        let risen = |samples: &[f64]| -> Vec<f64> {
            let samples = samples.iter();
            let shifts = samples.map(|sample| bounded((sample - usual.median) / usual.scale));
            let logarithm = |shift: f64| libm::log((shift / FREQUENT_SHIFT).clamp(1.0, FULL_TIMES));
            shifts.map(logarithm).collect()
        };
        let (before, now) = (risen(&one.normal), risen(&one.anomalous));
        if before.len() < STRETCHES * now.len() {
            continue;
        }
        let stretches = before.chunks(now.len().max(1));
        let expected = stretches.map(without_largest).fold(0.0, f64::max);
        let repeated = without_largest(&now) - expected;
        if repeated > most.0 {
            let largest = now.iter().copied().fold(0.0, f64::max);
            let during = now.iter().map(|rise| *rise > PART_OF_LARGEST * largest);
            most = (repeated, Some(during.collect()));
        }
    }
    most.1
}

fn without_largest(samples: &[f64]) -> f64 {
    samples.iter().sum::<f64>() - samples.iter().copied().fold(0.0, f64::max)
}

/// Whether a rise of this kind is a fault that callers notice.
fn signals_faults(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Latency | Kind::ClientLatency | Kind::Failure | Kind::Cpu
    )
}

/// The quantile at `share`, rounded up to a sample.
fn quantile(mut samples: Vec<f64>, share: f64) -> Option<f64> {
    samples.sort_by(f64::total_cmp);
    let place = share * count(samples.len().checked_sub(1)?);
    samples.get(libm::ceil(place) as usize).copied()
}
