//! Blends several forecasts into a point and a band, by their past errors.

use super::types::LEVELS;

/// Forecasts that are blended.
pub(super) const EXPERTS: usize = 7;
/// The decay of an error per forecast: a half-life of 69 forecasts.
const DECAY: f64 = 0.99;
/// The smoothing rate of the recent error: about ten forecasts.
const FAST: f64 = 0.1;
/// Rate of the usual error: about two hundred forecasts.
const SLOW: f64 = 0.005;
/// Least scale of a band, as a share of the usual error.
const SCALE_SHARE_MIN: f64 = 0.1;
/// The learning rate of a bound, as a share of its distance from the point. Coverage converges at any rate (Angelopoulos,
/// Candès and Tibshirani 2023, quantile tracking); this one takes a few hundred forecasts.
const BOUND_RATE: f64 = 0.025;
/// The rate starts at [`BOUND_RATE_FIRST`], and halves after this many forecasts.
const BOUND_SLOWING: f64 = 100.0;
/// The initial rate.
const BOUND_RATE_FIRST: f64 = 0.2;
/// The least distance that the rate applies to, in scales.
const BOUND_MIN: f64 = 0.3;
/// The largest distance of a bound, in scales. Beyond it the scale is lagging, and will catch up.
const SCORE_MAX: f64 = 1e3;
/// Forecasts are clamped to this size, so that their sums stay finite.
const NUMBER_MAX: f64 = 1e110;
/// Bounds at the beginning, in mean absolute errors: those of normal errors (a standard deviation is 1.25 of them).
const FIRST_SCORES: [f64; LEVELS.len()] = [-2.9, -2.05, -1.6, -0.84, 0.0, 0.84, 1.6, 2.05, 2.9];

/// The weights and the band for one horizon.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Blend {
    /// The decaying absolute error of each expert.
    losses: Vec<f64>,
    /// The recent absolute error of the blend.
    fast: f64,
    /// The long-term absolute error of the blend.
    slow: f64,
    /// For each level, its distance from the point in scales.
    scores: Vec<f64>,
    /// Forecasts checked against their real value.
    scored: u64,
}

/// A forecast that waits for its value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Prediction {
    pub(super) experts: [f64; EXPERTS],
    pub(super) point: f64,
    pub(super) scale: f64,
}

impl Blend {
    pub(super) fn new() -> Self {
        Self {
            losses: vec![0.0; EXPERTS],
            fast: 0.0,
            slow: 0.0,
            scores: FIRST_SCORES.to_vec(),
            scored: 0,
        }
    }

    /// Forecasts checked against their real value.
    pub(super) fn scored(&self) -> u64 {
        self.scored
    }

    /// The usual absolute error.
    pub(super) fn usual_error(&self) -> f64 {
        self.slow
    }

    /// Blends the experts. `seasonal_error` is the usual error at the target's time of day, if known.
    pub(super) fn predict(
        &self,
        experts: [f64; EXPERTS],
        seasonal_error: Option<f64>,
    ) -> Prediction {
        let experts = experts.map(bounded);
        let seasonal_error = seasonal_error.map(bounded);
        let mut sorted = experts;
        sorted.sort_by(f64::total_cmp);
        let spread = sorted[EXPERTS * 3 / 4] - sorted[EXPERTS / 4];
        let scale = (self.fast + self.slow + seasonal_error.unwrap_or(self.slow) + spread) / 4.0;
        Prediction {
            experts,
            point: self.point(&experts),
            scale: scale.max(SCALE_SHARE_MIN * self.slow),
        }
    }

    /// Learns the real value, and returns the point's absolute error.
    pub(super) fn learn(&mut self, prediction: &Prediction, value: f64) -> f64 {
        for (loss, expert) in self.losses.iter_mut().zip(prediction.experts) {
            *loss = *loss * DECAY + (expert - value).abs();
        }
        let error = (value - prediction.point).abs();
        if self.scored == 0 {
            (self.fast, self.slow) = (error, error);
        }
        self.fast += FAST * (error - self.fast);
        self.slow += SLOW * (error - self.slow);
        self.scored = self.scored.saturating_add(1);
        let rate = BOUND_RATE_FIRST * BOUND_SLOWING / (BOUND_SLOWING + self.scored as f64);
        let rate = rate.max(BOUND_RATE);
        if prediction.scale > 0.0 {
            for (score, level) in self.scores.iter_mut().zip(LEVELS) {
                let below = if value < prediction.point + prediction.scale * *score {
                    1.0
                } else {
                    0.0
                };
                *score += rate * score.abs().max(BOUND_MIN) * (level - below);
                *score = score.clamp(-SCORE_MAX, SCORE_MAX);
            }
        }
        error
    }

    /// The quantile at each level, in ascending order. The middle one is the point.
    pub(super) fn bounds(&self, prediction: &Prediction) -> [f64; LEVELS.len()] {
        let middle = LEVELS.len() / 2;
        let mut bounds = [prediction.point; LEVELS.len()];
        for i in middle + 1..LEVELS.len() {
            bounds[i] = bounds[i - 1].max(prediction.point + prediction.scale * self.scores[i]);
        }
        for i in (0..middle).rev() {
            bounds[i] = bounds[i + 1].min(prediction.point + prediction.scale * self.scores[i]);
        }
        bounds
    }

    /// The weighted median. An expert with twice the error of the best has a quarter of its weight.
    fn point(&self, experts: &[f64; EXPERTS]) -> f64 {
        let best = self.losses.iter().copied().fold(f64::INFINITY, f64::min);
        let mut weighed = [(0.0, 0.0); EXPERTS];
        for (place, (&expert, &loss)) in weighed.iter_mut().zip(experts.iter().zip(&self.losses)) {
            let share = if loss > best { best / loss } else { 1.0 };
            *place = (expert, share * share);
        }
        weighed.sort_by(|a, b| a.0.total_cmp(&b.0));
        let half = weighed.iter().map(|(_, weight)| weight).sum::<f64>() / 2.0;
        let mut sum = 0.0;
        for (expert, weight) in weighed {
            sum += weight;
            if sum >= half {
                return expert;
            }
        }
        weighed[EXPERTS - 1].0
    }
}

fn bounded(number: f64) -> f64 {
    if number.is_nan() {
        0.0
    } else {
        number.clamp(-NUMBER_MAX, NUMBER_MAX)
    }
}
