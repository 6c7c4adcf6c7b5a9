//! The baseline of one metric of one service, in bounded memory.

use super::bounds::{ADOPTED_MAGNITUDE_MAX, LEVEL_MAX, VALUE_MAX, is_within, to_f32};
use super::decay::{Decay, weight};
use super::level::Level;
use super::maturity::Maturity;
use super::prior::{LocalStats, Prior};
use super::scale::Scale;
use super::season::{self, Season};
use super::step_size::StepSize;
use super::summary::Shape;
use serde::{Deserialize, Serialize};

/// The windows of the two levels, in samples: an hour and most of a day, at one scrape a minute.
pub(super) const RECENT_SAMPLES: f64 = 60.0;
pub(super) const USUAL_SAMPLES: f64 = 1000.0;
/// Samples needed before a metric is scored.
pub(super) const SAMPLES_MIN: u32 = 100;
/// Local samples needed before a metric is compared with its peers.
const LOCAL_SAMPLES_MIN: u32 = 20;
/// Local samples needed before a metric is shared with other clusters.
const SHARED_SAMPLES_MIN: u32 = 200;
/// Lower bound for the seasonal level, as a share of the magnitude. Night samples say little about a service's size.
const SEASON_LEAVES_MIN: f64 = 0.2;
/// Differences below this share of the level do not matter.
const NEGLIGIBLE: f64 = 0.05;
/// A metric scores less if fewer than this share of its samples change. A nearly constant metric has no reliable scale.
const CHANGES_OFTEN: f64 = 0.003;
/// Below this share of changes, a metric is not scored.
const CHANGES_MIN: f64 = 0.000_2;
/// The cap on a scaled residual. A nearly constant metric that jumps can reach it.
const UNITS_MAX: f64 = 1e9;

/// The expectation that a sample is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Feature {
    /// Its difference from the level of the last 60 samples or so.
    Recent,
    /// Its difference from the level of the last 1000 samples or so.
    Usual,
    /// Its difference from the sample before.
    Change,
    /// Its difference from what is usual at this time of the day and the week.
    Season,
}

/// All of them, in the order of [`AnomalyScore::features`].
pub(super) const FEATURES: [Feature; 4] = [
    Feature::Recent,
    Feature::Usual,
    Feature::Change,
    Feature::Season,
];

/// The anomaly score of one sample of a metric, in units of its usual variation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct AnomalyScore {
    /// Mean of the features, less for metrics that hardly ever change.
    pub(super) size: f64,
    /// Each feature's residual divided by its unit, with its sign.
    pub(super) features: [Option<f64>; FEATURES.len()],
}

/// The normal range of a metric, in its unit.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Band {
    /// Its lower end: 99 of 100 values are between it and the upper one.
    pub low: f64,
    /// The expected value.
    pub middle: f64,
    /// Its upper end.
    pub high: f64,
}

/// Levels, season and scales of one metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Baseline {
    recent: Level,
    usual: Level,
    season: Season,
    scales: [Scale; FEATURES.len()],
    before: Option<f64>,
    magnitude: f64,
    changes: f64,
    grain: StepSize,
    count: u32,
}

/// Whether a value is finite and small enough for a metric.
pub(super) fn is_number(value: f64) -> bool {
    value.abs() <= VALUE_MAX
}

impl Baseline {
    /// Scores a value; none while too little is known.
    pub(super) fn judge(&self, at_ms: i64, value: f64) -> Option<AnomalyScore> {
        if self.count < SAMPLES_MIN || self.changes < CHANGES_MIN {
            return None;
        }
        let floor = self.floor();
        let residuals = self.residuals(at_ms, value);
        let (mut sum, mut present) = (0.0, 0.0);
        let mut features = [None; FEATURES.len()];
        for ((feature, residual), scale) in features.iter_mut().zip(residuals).zip(&self.scales) {
            let unit = scale.unit(floor);
            if let Some(residual) = residual.filter(|_| unit > 0.0) {
                let units = (residual / unit).clamp(-UNITS_MAX, UNITS_MAX);
                sum += units.abs();
                present += 1.0;
                *feature = Some(units);
            }
        }
        let often = (self.changes / CHANGES_OFTEN).min(1.0).sqrt();
        (present > 0.0).then(|| AnomalyScore {
            size: sum / present * often,
            features,
        })
    }

    /// Updates the baseline with a value.
    pub(super) fn learn(&mut self, at_ms: i64, value: f64, decay: &Decay) {
        self.count = self.count.saturating_add(1);
        self.magnitude += weight(self.count, decay.day) * (value.abs() - self.magnitude);
        if let Some(before) = self.before {
            self.grain.learn((value - before).abs());
        }
        let floor = self.floor();
        for (residual, scale) in self
            .residuals(at_ms, value)
            .into_iter()
            .zip(&mut self.scales)
        {
            if let Some(residual) = residual {
                scale.learn(residual.abs(), floor, decay);
            }
        }
        self.recent.learn(value, 1.0 / RECENT_SAMPLES, floor);
        self.usual.learn(value, 1.0 / USUAL_SAMPLES, floor);
        let left = self.scales[Feature::Season as usize].spread;
        self.season.learn(at_ms, value, left, floor, decay);
        let changed = f64::from(u8::from(self.before != Some(value)));
        self.changes += weight(self.count, decay.history) * (changed - self.changes);
        self.before = Some(value);
    }

    /// Records a gap: the next sample has no predecessor.
    pub(super) fn interrupt(&mut self) {
        self.before = None;
    }

    /// The normal range at this time: around the season if there is one, else around the recent level.
    pub(super) fn expects(&self, at_ms: i64) -> Band {
        let (middle, feature) = match self.season.expects(at_ms) {
            Some(middle) => (middle, Feature::Season),
            None => (self.recent.centre, Feature::Recent),
        };
        let scale = &self.scales[feature as usize];
        let half_width = scale.high.max(self.magnitude * NEGLIGIBLE);
        Band {
            low: middle - half_width,
            middle,
            high: middle + half_width,
        }
    }

    /// The value that the season expects at this time; none without a season.
    pub(super) fn seasonal(&self, at_ms: i64) -> Option<f64> {
        self.season.expects(at_ms)
    }

    /// The sample before; none after a gap.
    pub(super) fn before(&self) -> Option<f64> {
        self.before
    }

    /// Samples learned.
    pub(super) fn count(&self) -> u32 {
        self.count
    }

    /// Whether it has reached the samples for a comparison with peers, and those for sharing.
    pub(super) fn maturity(&self) -> Maturity {
        Maturity {
            comparable: usize::from(self.count >= LOCAL_SAMPLES_MIN),
            shareable: usize::from(self.local() >= SHARED_SAMPLES_MIN),
        }
    }

    /// The summary to share with other clusters; none with too few samples, or without a scale.
    pub(super) fn shape(&self) -> Option<Shape> {
        if self.local() < SHARED_SAMPLES_MIN || self.magnitude <= 0.0 || self.changes < CHANGES_MIN
        {
            return None;
        }
        let share = |number: f64| to_f32(number / self.magnitude);
        let [day, week] = self.season.shapes(self.magnitude);
        let level = self.season.level();
        let shape = Shape {
            samples: self.local(),
            log_magnitude: to_f32(libm::log(self.magnitude)),
            changes: to_f32(self.changes),
            level: share(level.centre),
            level_spread: share(level.spread),
            scales: self
                .scales
                .each_ref()
                .map(|scale| scale.shape(self.magnitude)),
            day,
            week,
        };
        shape.is_valid().then_some(shape)
    }

    /// The statistics to compare with peers. None with too few or enough samples, after adopting a prior, and beyond
    /// [`ADOPTED_MAGNITUDE_MAX`].
    pub(super) fn local_stats(&self) -> Option<LocalStats> {
        let few = LOCAL_SAMPLES_MIN..SAMPLES_MIN;
        let is_comparable = self.magnitude > 0.0 && self.magnitude <= ADOPTED_MAGNITUDE_MAX;
        let wants = few.contains(&self.count) && self.local() == self.count && is_comparable;
        wants.then(|| LocalStats {
            magnitude: self.magnitude,
            change: self.scales[Feature::Change as usize].spread,
        })
    }

    /// Adopts the peers' prior; local samples keep their weight. `at_ms` and `step_ms` give the times of those samples.
    pub(super) fn adopt(&mut self, prior: &Prior, at_ms: i64, step_ms: u32, decay: &Decay) {
        let before = |back: i64| at_ms.saturating_sub(back * i64::from(step_ms));
        let times = (0..i64::from(self.count)).map(before);
        let added: Vec<_> = times
            .filter_map(|at_ms| season::added(prior, at_ms))
            .collect();
        let added = if added.is_empty() {
            0.0
        } else {
            added.iter().sum::<f64>() / added.len() as f64
        };
        if added != 0.0 {
            self.magnitude /= (prior.level + added).abs().max(SEASON_LEAVES_MIN);
        }
        let magnitude = self.magnitude;
        let season_scale = &mut self.scales[Feature::Season as usize];
        let has_season = prior.day.is_some() || prior.week.is_some();
        if has_season && season_scale.count == 0 {
            *season_scale = Scale::of(&prior.season_scale, magnitude, prior.worth);
        }
        self.season
            .adopt(prior, magnitude, added * magnitude, 1.0 / decay.day);
        let share = f64::from(prior.worth) / f64::from(prior.worth.saturating_add(self.count));
        self.changes += share * (prior.changes - self.changes);
        self.count = self.count.saturating_add(prior.worth);
    }

    /// Whether the peers' prior outweighs the local samples.
    pub(super) fn leans_on_peers(&self) -> bool {
        self.count - self.local().min(self.count) > self.local()
    }

    /// Local samples, without the weight of the prior.
    fn local(&self) -> u32 {
        self.recent.count
    }

    /// The size of a negligible difference.
    fn floor(&self) -> f64 {
        NEGLIGIBLE * self.magnitude + self.grain.floor(self.changes)
    }

    /// Differences from what each feature expects, in the order of [`FEATURES`].
    fn residuals(&self, at_ms: i64, value: f64) -> [Option<f64>; FEATURES.len()] {
        let from = |level: &Level| (level.count > 2).then_some(value - level.centre);
        [
            from(&self.recent),
            from(&self.usual),
            self.before.map(|before| value - before),
            self.season.expects(at_ms).map(|expected| value - expected),
        ]
    }

    pub(super) fn is_valid(&self) -> bool {
        self.recent.is_valid()
            && self.usual.is_valid()
            && self.season.is_valid()
            && self.scales.iter().all(Scale::is_valid)
            && self.grain.is_valid()
            && self.before.is_none_or(is_number)
            && is_within(self.magnitude, LEVEL_MAX)
            && is_within(self.changes, 1.0)
    }

    /// Bytes on the heap.
    pub(super) fn heap_bytes(&self) -> usize {
        self.season.heap_bytes()
    }
}
