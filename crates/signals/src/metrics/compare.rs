//! Tests whether a metric differs between two groups, such as the pods of a new and an old ReplicaSet, or canary and stable.
//!
//! Guarantees: the false positive rate is at most [`Limits::level`], over all metrics of one call. A negligible difference is
//! never reported, however significant. The same samples give the same result on every platform. Values that are not finite are
//! ignored.
//!
//! Assumptions: the values of a group are in time order. Both groups are stationary; autocorrelation is corrected for.

use super::ranks::{Ranks, inflation};

/// The fewest values of a group. With fewer, even groups that do not overlap could be chance.
pub const VALUES_MIN: usize = 8;
/// The newest values used of a group: eight hours at ten seconds. More do not improve the verdict.
pub const VALUES_MAX: usize = 2880;

/// The thresholds for a difference.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limits {
    /// The significance level: the chance of a false positive, between 0 and 1.
    pub level: f64,
    /// Smallest effect, between 0 and 1: see [`Difference::effect`].
    pub effect_min: f64,
    /// Smallest difference of quartiles, as a share of the largest quartile by size.
    pub shift_min: f64,
}

impl Default for Limits {
    /// One false positive in a hundred comparisons; an effect of 0.33 (Romano et al. 2006 call less than that small); a shift
    /// of 5 %, below which a watch ignores differences too.
    fn default() -> Self {
        Self {
            level: 0.01,
            effect_min: 0.33,
            shift_min: 0.05,
        }
    }
}

/// How two groups differ.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// Cliff's delta (1993), from -1 to 1: by how much more often a new value is above an old one than below it.
    pub effect: f64,
    /// The p-value, corrected for the number of metrics.
    pub probability: f64,
    /// Medians of the old and the new group, in the metric's unit.
    pub medians: [f64; 2],
}

/// The result for two groups.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Comparison {
    /// One group is too small.
    TooLittleData {
        /// Values of the old and the new group.
        have: [usize; 2],
        /// Values that each of them needs.
        need: usize,
    },
    /// The difference is insignificant or negligible.
    NoDifference(Difference),
    /// They differ.
    Different(Difference),
}

/// Values of one metric in two groups, each in the order of time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Groups<'a> {
    /// Values of the old group.
    pub old: &'a [f64],
    /// Values of the new group.
    pub new: &'a [f64],
}

/// Compares one metric by the test of Mann and Whitney (1947), in its normal approximation with corrections for ties and
/// continuity.
#[must_use]
pub fn one(groups: Groups<'_>, limits: &Limits) -> Comparison {
    match RankTest::new(groups) {
        Ok(tested) => tested.judge(tested.probability, limits),
        Err(too_little) => too_little,
    }
}

/// Compares several metrics with Holm's correction (1979). The results are in the order of the metrics.
#[must_use]
pub fn several(metrics: &[Groups<'_>], limits: &Limits) -> Vec<Comparison> {
    let tested: Vec<_> = metrics
        .iter()
        .map(|groups| RankTest::new(*groups))
        .collect();
    let mut by_probability: Vec<(usize, f64)> = tested
        .iter()
        .enumerate()
        .filter_map(|(index, tested)| Some((index, tested.as_ref().ok()?.probability)))
        .collect();
    by_probability.sort_by(|one, other| one.1.total_cmp(&other.1));
    let count = by_probability.len();
    let mut adjusted = vec![1.0; metrics.len()];
    let mut largest = 0.0_f64;
    for (before, (index, probability)) in by_probability.into_iter().enumerate() {
        largest = largest.max((count - before) as f64 * probability).min(1.0);
        adjusted[index] = largest;
    }
    let judge = |(tested, probability): (Result<RankTest, Comparison>, f64)| match tested {
        Ok(tested) => tested.judge(probability, limits),
        Err(too_little) => too_little,
    };
    tested.into_iter().zip(adjusted).map(judge).collect()
}

impl Comparison {
    /// The difference that matters, if there is one.
    #[must_use]
    pub fn different(&self) -> Option<&Difference> {
        match self {
            Self::Different(difference) => Some(difference),
            Self::TooLittleData { .. } | Self::NoDifference(_) => None,
        }
    }
}

/// The Mann–Whitney test of two groups.
pub(super) struct RankTest {
    pub(super) effect: f64,
    probability: f64,
    quartiles: [[f64; 3]; 2],
}

impl RankTest {
    fn new(groups: Groups<'_>) -> Result<Self, Comparison> {
        let newest = |values: &[f64]| {
            let mut newest: Vec<f64> = values
                .iter()
                .rev()
                .copied()
                .filter(|value| value.is_finite())
                .take(VALUES_MAX)
                .collect();
            newest.reverse();
            newest
        };
        let (old, new) = (newest(groups.old), newest(groups.new));
        let have = [old.len(), new.len()];
        if have.into_iter().any(|have| have < VALUES_MIN) {
            let need = VALUES_MIN;
            return Err(Comparison::TooLittleData { have, need });
        }
        Ok(Self::of(old, new))
    }

    /// Both groups must hold only finite values.
    pub(super) fn of(mut old: Vec<f64>, mut new: Vec<f64>) -> Self {
        let (olds, news) = (old.len() as f64, new.len() as f64);
        let both = olds + news;
        let joined: Vec<f64> = old.iter().chain(&new).copied().collect();
        let ranks = Ranks::new(&joined);
        let (old_ranks, new_ranks) = ranks.of.split_at(old.len());
        // Pairs in which the new value is above, where equal ones are a half: Mann and Whitney's U.
        let above = new_ranks.iter().sum::<f64>() - news * (news + 1.0) / 2.0;
        let pairs = olds * news;
        let distance = ((above - pairs / 2.0).abs() - 0.5).max(0.0);
        let variance = pairs / 12.0 * (both + 1.0 - ranks.ties / (both * (both - 1.0)));
        let variance = variance * inflation([old_ranks, new_ranks]);
        let probability = if variance > 0.0 {
            libm::erfc(distance / variance.sqrt() / std::f64::consts::SQRT_2)
        } else {
            1.0
        };
        Self {
            effect: 2.0 * above / pairs - 1.0,
            probability: probability.min(1.0),
            quartiles: [quartiles(&mut old), quartiles(&mut new)],
        }
    }

    /// Decides with the corrected p-value.
    pub(super) fn judge(&self, probability: f64, limits: &Limits) -> Comparison {
        let difference = Difference {
            effect: self.effect,
            probability,
            medians: self.quartiles.map(|quartiles| quartiles[1]),
        };
        let matters = self.effect.abs() >= limits.effect_min && self.shift() >= limits.shift_min;
        if probability <= limits.level && matters {
            Comparison::Different(difference)
        } else {
            Comparison::NoDifference(difference)
        }
    }

    /// The largest difference of a quartile, as a share of the largest quartile. Medians would miss a metric that is mostly 0,
    /// such as errors.
    fn shift(&self) -> f64 {
        let [old, new] = self.quartiles;
        let size = old
            .iter()
            .chain(&new)
            .fold(0.0, |size, quartile| quartile.abs().max(size));
        // Each divided first: the difference of two large numbers may be infinite.
        let share = |value: f64| value / f64::max(size, f64::MIN_POSITIVE);
        let shifts = old
            .iter()
            .zip(new)
            .map(|(old, new)| (share(new) - share(*old)).abs());
        shifts.fold(0.0, f64::max)
    }
}

/// The quartiles, interpolated between neighbours; of at least one value.
pub(super) fn quartiles(values: &mut [f64]) -> [f64; 3] {
    values.sort_unstable_by(f64::total_cmp);
    let last = values.len().saturating_sub(1);
    [1, 2, 3].map(|quarter| {
        let (below, part) = (last * quarter / 4, (last * quarter % 4) as f64 / 4.0);
        values[below] * (1.0 - part) + values[(below + 1).min(last)] * part
    })
}
