//! Forecasts hours and days ahead, from the recent level and the season, if there is one.

use super::blend::{Blend, EXPERTS, Prediction};
use super::history::{History, Space};
use super::near::{NEAR_STEPS, Near};
use super::pending::Pending;
use super::season::Season;
use super::types::LEVELS;

/// Each horizon and its forecast interval, both in hours, and the checks needed before its band is used. A step between two
/// horizons uses the longer one's band. Far horizons are forecast rarely, to bound the pending forecasts. Their intervals are
/// coprime with 24, so they cover every time of day. They are checked for at least a week, as weekends differ.
const HORIZONS: [(usize, usize, u64); 8] = [
    (2, 1, 24),
    (4, 1, 24),
    (8, 1, 48),
    (12, 1, 48),
    (24, 1, 72),
    (48, 5, 34),
    (96, 5, 34),
    (168, 7, 24),
];

/// A deviation from a day or a week ago halves in four hours, a sixth of a day.
const HALVES_A_DAY: f64 = 6.0;

/// Forecasts beyond the near ones.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Far {
    horizons: Vec<Horizon>,
}

/// The forecasts for one horizon.
#[derive(Clone, Debug, PartialEq)]
struct Horizon {
    /// Slots ahead.
    ahead: usize,
    /// Forecasts checked before its band is shown.
    scored_min: u64,
    blend: Blend,
    pending: Pending,
}

impl Far {
    pub(super) fn new(day: usize) -> Self {
        let horizon = |(ahead, every, scored_min)| Horizon {
            ahead,
            scored_min,
            blend: Blend::new(),
            pending: Pending::new(ahead, every),
        };
        Self {
            horizons: horizons(day).map(horizon).collect(),
        }
    }

    /// The longest horizon whose band was checked, ignoring the near steps.
    pub(super) fn ready(&self) -> usize {
        self.horizons
            .iter()
            .take_while(|horizon| horizon.blend.scored() >= horizon.scored_min)
            .last()
            .map_or(0, |horizon| horizon.ahead)
    }

    /// Learns from the newest value.
    pub(super) fn learn(&mut self, history: &History) {
        let slot = history.last();
        for horizon in &mut self.horizons {
            if let Some(prediction) = horizon.pending.take(slot - horizon.ahead as i64) {
                horizon.blend.learn(&prediction, history.value(slot));
            }
        }
    }

    /// Makes the forecasts that are due.
    pub(super) fn predict(&mut self, history: &History, season: Season, near: &Near) {
        let slot = history.last();
        if !self
            .horizons
            .iter()
            .any(|horizon| horizon.pending.is_due(slot))
        {
            return;
        }
        let view = View::new(history, season, near);
        for horizon in &mut self.horizons {
            if horizon.pending.is_due(slot) {
                let prediction = view.predict(&horizon.blend, near, horizon.ahead);
                horizon.pending.put(slot, &prediction);
            }
        }
    }

    /// Point and bounds so many steps after the newest value.
    pub(super) fn ahead(
        &self,
        view: &View<'_>,
        near: &Near,
        ahead: usize,
    ) -> Option<(f64, [f64; LEVELS.len()])> {
        let horizon = self
            .horizons
            .iter()
            .find(|horizon| horizon.ahead >= ahead)?;
        let prediction = view.predict(&horizon.blend, near, ahead);
        Some((prediction.point, horizon.blend.bounds(&prediction)))
    }
}

/// The inputs that all steps from one origin share.
pub(super) struct View<'a> {
    history: &'a History,
    season: Season,
    /// Point of the furthest near step.
    furthest: f64,
    /// Mean of the last day.
    level: f64,
    /// That, less the mean of the same day a week ago.
    above_week: f64,
}

impl<'a> View<'a> {
    pub(super) fn new(history: &'a History, season: Season, near: &Near) -> Self {
        let day = history.day();
        let mean = |slot| history.mean(Space::Plain, slot, day);
        let level = mean(history.last());
        let week_ago = history.last() - history.week() as i64;
        Self {
            history,
            season,
            furthest: near.furthest(history),
            level,
            above_week: level - mean(week_ago),
        }
    }

    fn predict(&self, blend: &Blend, near: &Near, ahead: usize) -> Prediction {
        let then = self.history.last() + ahead as i64;
        let seasonal_error = if self.season == Season::None {
            None
        } else {
            near.error_ratio(self.history, then)
                .map(|share| share * blend.usual_error())
        };
        blend.predict(self.experts(then), seasonal_error)
    }

    /// The experts: the furthest near forecast; the last day's mean; the same time of the last day; that plus the decayed
    /// current deviation; the same two for a week ago; and a week ago at the last day's level.
    fn experts(&self, then: i64) -> [f64; EXPERTS] {
        let history = self.history;
        let (now, level) = (self.furthest, self.level);
        // Without a season, neither expert has a majority, so the more accurate one wins.
        let mut experts = [now, level, now, level, now, level, (now + level) / 2.0];
        if self.season != Season::None {
            let day = history.day() as i64;
            let half = day as f64 / HALVES_A_DAY;
            let keep = half / (half + (then - history.last()) as f64);
            let hour = history.last() + NEAR_STEPS as i64;
            let days = (then - history.last() - 1).div_euclid(day) + 1;
            experts[2] = history.value(then - days * day);
            experts[3] = experts[2] + keep * (self.furthest - history.value(hour - day));
            experts[4] = experts[2];
            experts[5] = experts[3];
            experts[6] = experts[2];
            if history.has_value(history.last(), history.week()) {
                let week = history.week() as i64;
                experts[4] = history.value(then - week);
                experts[5] = experts[4] + keep * (self.furthest - history.value(hour - week));
                experts[6] = experts[4] + self.above_week;
            }
        }
        experts.map(|expert| history.clamp_sign(expert))
    }
}

/// The horizons beyond the near steps: slots ahead, slots between two forecasts, and the checks needed.
fn horizons(day: usize) -> impl Iterator<Item = (usize, usize, u64)> {
    let hour = day / 24;
    HORIZONS
        .into_iter()
        .map(move |(ahead, every, scored_min)| (ahead * hour, every * hour, scored_min))
        .filter(|&(ahead, _, _)| ahead > NEAR_STEPS)
}
