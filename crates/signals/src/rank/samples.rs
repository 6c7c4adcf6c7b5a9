//! Which samples of the anomalous window carry the incident.
//!
//! Assumptions: a fault may show in few samples only, one in twenty or all; between them all is as usual, so a median over the
//! window would be the one of a healthy service. What the failure was noticed by shows it in the same samples as the
//! cause does. How much it shows says little: one request in a hundred that fails at the front door may be all that is
//! left of a service that fails for everybody who asks it.

use super::input::Input;
use super::kind::Kind;
use super::report::Reading;
use super::shift::{Series, Usual, bounded, count, median, present};

/// The share of normal samples whose distance from the median is usual for a symptom.
const USUAL_SHARE: f64 = 0.9;
/// So many times what is usual, and a sample of the symptom shows the incident.
const BEYOND_USUAL: f64 = 1.25;
/// Least distance that counts, as a share of the median: what rounding leaves.
const ROUNDING: f64 = 1e-6;
/// Samples in which the symptom shows less than this part of what it mostly shows are taken for its own unrest.
const PART_OF_MOST: f64 = 0.5;

/// A shift of a single sample up to this happens again and again to most metrics.
const FREQUENT_SHIFT: f64 = 2.0;
/// A shift beyond so many times that counts no more.
const FULL_TIMES: f64 = 30.0;
/// What must remain of the logarithms of a metric's shifts without the largest, and without what remained of the worst
/// stretch of as many normal samples: two more samples with a shift of three times [`FREQUENT_SHIFT`] each.
const REPEATED: f64 = 2.0;
/// Fewest stretches of normal samples that tell how a metric is without an incident.
const STRETCHES: usize = 3;
/// Samples with less than this part of the logarithm of the largest shift are not of the incident.
const PART_OF_LARGEST: f64 = 1.0 / 3.0;

/// Those in which the symptom is beyond what is usual for it; none when nobody told a symptom, or it shows nothing. One
/// sample that is far worse than all others does not decide which these are.
pub(super) fn told(input: &Input, all: &[Series]) -> Option<Vec<bool>> {
    let symptom = input.symptom.as_ref()?;
    let of = all.iter().find(|one| {
        let service = input.services.get(one.service);
        one.metric == symptom.metric
            && one.reading != Reading::PerReceived
            && service.is_some_and(|service| service.name == symptom.service)
    })?;
    let median = median(present(&of.normal))?;
    let far = |samples: &[f64]| -> Vec<f64> {
        let samples = samples.iter();
        samples.map(|sample| (sample - median).abs()).collect()
    };
    let usual = at_share(present(&far(&of.normal)), USUAL_SHARE)?;
    let least = BEYOND_USUAL * usual.max(ROUNDING * median.abs());
    let distances = far(&of.anomalous);
    let beyond = distances.iter().copied().filter(|far| *far > least);
    let mostly = at_share(beyond.collect(), 0.5)?;
    let least = least.max(PART_OF_MOST * mostly);
    Some(distances.iter().map(|far| *far >= least).collect())
}

/// Those in which the metric moved that did so most often, and far more often than in any earlier stretch; none when no metric did so
/// repeatedly. A single wild sample is no sign of an incident: one of some hundred metrics has one in every window.
pub(super) fn repeated(all: &[Series], usual: &[Option<Usual>]) -> Option<Vec<bool>> {
    let mut most = (REPEATED, None);
    for (one, usual) in all.iter().zip(usual) {
        let (Some(usual), true) = (usual, tells_incidents(one.kind)) else {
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
            let during = now.iter().map(|it| *it > PART_OF_LARGEST * largest);
            most = (repeated, Some(during.collect()));
        }
    }
    most.1
}

fn without_largest(samples: &[f64]) -> f64 {
    samples.iter().sum::<f64>() - samples.iter().copied().fold(0.0, f64::max)
}

/// Whether more of it is a fault that others notice.
fn tells_incidents(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Latency | Kind::ClientLatency | Kind::Failure | Kind::Cpu
    )
}

/// The sample that this share of the others does not exceed.
fn at_share(mut samples: Vec<f64>, share: f64) -> Option<f64> {
    samples.sort_by(f64::total_cmp);
    let place = share * count(samples.len().checked_sub(1)?);
    samples.get(libm::ceil(place) as usize).copied()
}
