//! Change point detection: finds when a metric moved to another level.
//!
//! Guarantees: it reports only the clearest change. The false positive rate is at most [`Limits::level`]. [`WINDOW_MAX`] bounds
//! time and memory. Values that are not finite are ignored.
//!
//! Assumptions: samples are in time order. The series has no trend: a slow rise would be reported as a change at its middle.

use super::compare::{Comparison, Difference, Limits, RankTest, quartiles};
use super::ranks::{Ranks, inflation};
use regraft_model::Timestamp;

/// The newest samples searched: more than eight hours at one a minute.
pub const WINDOW_MAX: usize = 512;
/// Values on each side of a change: fewer are an episode, not a level.
pub const SIDE_MIN: usize = 8;

/// The result for a window.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shift {
    /// There are too few values.
    TooLittleData {
        /// Values in the window.
        have: usize,
        /// Values needed.
        need: usize,
    },
    /// No significant change.
    None,
    /// Two levels.
    Shifted(ChangePoint),
}

/// When the level changed, and how.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ChangePoint {
    /// The input index of the first value of the new level.
    pub index: usize,
    /// Time of the last value of the old level.
    pub not_yet: Timestamp,
    /// Time of the first value of the new level: it changed between the two.
    pub since: Timestamp,
    /// How the values after it differ from those before.
    pub difference: Difference,
}

/// Searches the newest [`WINDOW_MAX`] samples for the one moment at which the level changed.
///
/// It uses two rank tests. Pettitt's (1979) is strong in the middle of the window. Mann–Whitney at every split, with
/// Bonferroni's correction, is strong at the ends, where recent changes lie. The smaller p-value counts, doubled. Both are
/// upper bounds, corrected for ties and autocorrelation.
#[must_use]
pub fn find(samples: &[(Timestamp, f64)], limits: &Limits) -> Shift {
    let skipped = samples.len().saturating_sub(WINDOW_MAX);
    let window: Vec<(usize, f64)> = samples
        .iter()
        .enumerate()
        .skip(skipped)
        .filter(|(_, sample)| sample.1.is_finite())
        .map(|(index, sample)| (index, sample.1))
        .collect();
    let (have, need) = (window.len(), 2 * SIDE_MIN);
    if have < need {
        return Shift::TooLittleData { have, need };
    }
    let values: Vec<f64> = window.iter().map(|sample| sample.1).collect();
    let ranks = Ranks::new(&values);
    let peak = Peak::new(&ranks.of);
    let (before, after) = ranks.of.split_at(peak.place);
    let count = have as f64;
    let untied = 1.0 - ranks.ties / (count * count * count - count);
    let variance = untied * inflation([before, after]);
    if variance <= 0.0 {
        return Shift::None;
    }
    let probability = peak.probability(count, variance);
    let place = refine(&values, peak.place);
    let (before, after) = values.split_at(place);
    let tested = RankTest::of(before.to_vec(), after.to_vec());
    match tested.judge(probability, limits) {
        Comparison::Different(difference) => {
            let (index, last) = (window[place].0, window[place - 1].0);
            Shift::Shifted(ChangePoint {
                index,
                not_yet: samples[last].0,
                since: samples[index].0,
                difference,
            })
        }
        Comparison::NoDifference(_) | Comparison::TooLittleData { .. } => Shift::None,
    }
}

/// Moves the split to where values become nearer to the later median than to the earlier one. Ranks ignore distances, so a few
/// high values before a rise can misplace it.
fn refine(values: &[f64], place: usize) -> usize {
    let (before, after) = values.split_at(place);
    let (from, to) = (
        quartiles(&mut before.to_vec())[1],
        quartiles(&mut after.to_vec())[1],
    );
    // Scaled down, so that the difference stays finite.
    let (middle, reach) = (from / 4.0 + to / 4.0, to / 4.0 - from / 4.0);
    if reach == 0.0 {
        return place;
    }
    let (mut sum, mut least, mut settled) = (0.0, f64::INFINITY, place);
    for (index, value) in values.iter().enumerate() {
        sum += ((value / 2.0 - middle) / reach).clamp(-1.0, 1.0);
        let place = index + 1;
        if (SIDE_MIN..=values.len() - SIDE_MIN).contains(&place) && sum < least {
            (settled, least) = (place, sum);
        }
    }
    settled
}

/// The candidate change point and its test statistics.
struct Peak {
    /// Values before the change: the split with the largest standardized rank-sum difference. The largest raw difference is
    /// biased towards the middle.
    place: usize,
    /// The largest raw difference.
    height: f64,
    /// The squared difference at the split, divided by the sizes of both sides.
    standardized: f64,
}

impl Peak {
    fn new(ranks: &[f64]) -> Self {
        let count = ranks.len() as f64;
        let (mut sum, mut peak) = (
            0.0,
            Self {
                place: SIDE_MIN,
                height: 0.0,
                standardized: 0.0,
            },
        );
        for (index, rank) in ranks.iter().enumerate() {
            sum += rank;
            let place = index + 1;
            if !(SIDE_MIN..=ranks.len() - SIDE_MIN).contains(&place) {
                continue;
            }
            let before = place as f64;
            let height = f64::abs(2.0 * sum - before * (count + 1.0));
            let standardized = height * height / (before * (count - before));
            if standardized > peak.standardized {
                (peak.place, peak.standardized) = (place, standardized);
            }
            peak.height = peak.height.max(height);
        }
        peak
    }

    /// An upper bound for the p-value of this peak. `variance` is that of the ranks: 1 if they are independent and have no
    /// ties.
    fn probability(&self, count: f64, variance: f64) -> f64 {
        let square = self.height * self.height / variance;
        let pettitt = 2.0 * libm::exp(-6.0 * square / (count * count * (count + 1.0)));
        let places = count - 2.0 * SIDE_MIN as f64 + 1.0;
        let deviations = (3.0 * self.standardized / (count + 1.0) / variance).sqrt();
        let everywhere = places * libm::erfc(deviations / std::f64::consts::SQRT_2);
        (2.0 * pettitt.min(everywhere)).min(1.0)
    }
}
