//! The tail probability of an anomaly score: a decaying histogram, extended by a power law.

use super::bounds::{is_within, to_f32};
use super::decay::Decay;
use super::summary::TailShape;
use serde::{Deserialize, Serialize};

/// Bins for each doubling: the error of a quantile is at most 6 %.
const BINS_PER_OCTAVE: f64 = 6.0;
/// The smallest score resolved: 2^-6 units.
const OCTAVE_MIN: f64 = -6.0;
pub(super) const BINS: usize = 96;
/// Share of the samples beyond which the histogram is too thin, and the power law begins.
const RARE: f64 = 0.07;
/// Where excesses are censored, in natural logarithms: anomalies that were learned must not make the tail heavy.
const CENSORED_FROM: f64 = 2.0;
/// The prior for the tail: its index, and its weight in samples.
const PRIOR: (f64, f64) = (3.0, 10.0);
const INDEX_RANGE: (f64, f64) = (0.5, 8.0);
/// Samples between two fits of the tail.
const REFRESHED_EVERY: u8 = 32;
/// Weights are rescaled at this size, before their sums lose precision.
const WEIGHT_MAX: f64 = 1e6;
/// An upper bound for the total weight: a whole history at one sample a millisecond.
const TOTAL_MAX: f64 = 1e18;
/// The factor by which the `f32` bins may exceed the `f64` total through rounding.
const ROUNDED: f64 = 4.0;
/// The smallest probability read from the histogram.
const BODY_MIN: f64 = 1e-6;

/// A histogram of scores in which newer ones weigh more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Tail {
    bins: Box<[f32]>,
    total: f64,
    weight: f64,
    until_refresh: u8,
    rare_bin: u8,
    rare_share: f64,
    index: f64,
}

impl Default for Tail {
    fn default() -> Self {
        Self {
            bins: vec![0.0; BINS].into_boxed_slice(),
            total: 0.0,
            weight: 1.0,
            until_refresh: 0,
            rare_bin: 0,
            rare_share: 1.0,
            index: PRIOR.0,
        }
    }
}

impl Tail {
    /// Minus the natural logarithm of the share of samples that are at least this large.
    ///
    /// Up to the rarest part it is read off the histogram; beyond it a power law is fitted to the excesses by Hill's
    /// estimator (1975), with large ones censored and a weak prior.
    pub(super) fn surprise(&mut self, size: f64) -> f64 {
        if self.until_refresh == 0 {
            self.refresh();
            self.until_refresh = REFRESHED_EVERY;
        }
        let place = place(size);
        let beyond = place - f64::from(self.rare_bin);
        if beyond < 0.0 {
            let bin = (place as usize).min(BINS - 1);
            let larger: f32 = self.bins[bin + 1..].iter().sum();
            let as_large = f64::from(self.bins[bin]) * (1.0 - (place - place.floor()));
            let share = (f64::from(larger) + as_large) / self.total.max(f64::MIN_POSITIVE);
            return -libm::log(share.clamp(BODY_MIN, 1.0));
        }
        let excess = beyond / BINS_PER_OCTAVE * std::f64::consts::LN_2;
        self.index * excess - libm::log(self.rare_share.max(BODY_MIN))
    }

    /// The increase in surprise when a score in the tail is multiplied by `times`.
    pub(super) fn surprise_of_times(&self, times: f64) -> f64 {
        self.index * libm::log(times)
    }

    /// Learns a score with the weight of `share` samples.
    pub(super) fn learn(&mut self, size: f64, share: f64, decay: &Decay) {
        self.weight *= decay.tail_growth;
        let bin = (place(size) as usize).min(BINS - 1);
        let added = to_f32(self.weight * share);
        self.bins[bin] += added;
        self.total += f64::from(added);
        self.until_refresh = self.until_refresh.saturating_sub(1);
        if self.weight > WEIGHT_MAX {
            let shrink = to_f32(1.0 / self.weight);
            self.bins.iter_mut().for_each(|bin| *bin *= shrink);
            self.total = self.bins.iter().map(|bin| f64::from(*bin)).sum();
            self.weight = 1.0;
        }
    }

    /// As shares; none while nothing was seen.
    pub(super) fn shape(&self, samples: u32) -> Option<TailShape> {
        // Through rounding, the only bin of a constant metric may exceed the total.
        let share = |bin: &f32| to_f32((f64::from(*bin) / self.total).min(1.0));
        (self.total > 0.0).then(|| TailShape {
            samples,
            shares: self.bins.iter().map(share).collect(),
        })
    }

    /// Adds the peers' histogram with the weight of `worth` samples.
    pub(super) fn adopt(&mut self, shares: &[f64], worth: f64) {
        for (bin, share) in self.bins.iter_mut().zip(shares) {
            let added = to_f32(share * worth * self.weight);
            *bin += added;
            self.total += f64::from(added);
        }
        self.until_refresh = 0;
    }

    /// Finds the rare part and fits its index.
    fn refresh(&mut self) {
        let mut rare = 0.0;
        let mut first = BINS;
        while first > 0 && rare < RARE * self.total {
            first -= 1;
            rare += f64::from(self.bins[first]);
        }
        let (mut excess_sum, mut excesses) = (0.0, 0.0);
        for (bins_beyond, bin) in self.bins[first..].iter().enumerate() {
            let samples = f64::from(*bin) / self.weight;
            let excess = (bins_beyond as f64 + 0.5) / BINS_PER_OCTAVE * std::f64::consts::LN_2;
            excess_sum += samples * excess.min(CENSORED_FROM);
            excesses += if excess < CENSORED_FROM { samples } else { 0.0 };
        }
        let (index, samples) = PRIOR;
        let index = (excesses + samples) / (excess_sum + samples / index);
        self.index = index.clamp(INDEX_RANGE.0, INDEX_RANGE.1);
        self.rare_bin = u8::try_from(first).unwrap_or(u8::MAX);
        self.rare_share = rare / self.total.max(f64::MIN_POSITIVE);
    }

    pub(super) fn is_valid(&self) -> bool {
        self.bins.len() == BINS
            && usize::from(self.rare_bin) <= BINS
            && self.until_refresh <= REFRESHED_EVERY
            && self
                .bins
                .iter()
                .all(|bin| is_within(f64::from(*bin), TOTAL_MAX))
            && is_within(self.total, TOTAL_MAX)
            && (1.0..=WEIGHT_MAX).contains(&self.weight)
            && self.bins.iter().map(|bin| f64::from(*bin)).sum::<f64>() <= ROUNDED * self.total
            && is_within(self.rare_share, ROUNDED)
            && (INDEX_RANGE.0..=INDEX_RANGE.1).contains(&self.index)
    }

    /// Bytes outside of this value itself.
    pub(super) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.bins)
    }
}

/// Where a size lies among the bins, from 0 on.
fn place(size: f64) -> f64 {
    let octave = libm::log2(size.max(f64::MIN_POSITIVE)) - OCTAVE_MIN;
    (octave * BINS_PER_OCTAVE).clamp(0.0, BINS as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_share_of_a_constant_score_exceeds_one() {
        let (mut tail, decay) = (Tail::default(), Decay::default());
        for samples in 1..5000 {
            tail.learn(0.0, 1.0, &decay);
            let shape = tail.shape(samples).unwrap();
            assert!(shape.shares.iter().all(|share| *share <= 1.0), "{samples}");
        }
    }
}
