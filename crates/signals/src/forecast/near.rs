//! Forecasts the next twelve steps, each with its own models.

use super::blend::{Blend, EXPERTS};
use super::history::{History, Space};
use super::pending::Pending;
use super::regression::Regression;
use super::types::LEVELS;

/// The near steps: an hour at five minutes.
pub(super) const NEAR_STEPS: usize = 12;
/// Forecasts checked before a band is used. Fewer cannot estimate a decile.
pub(super) const SCORED_MIN: u64 = 72;
/// Columns that do not depend on the horizon.
const BASE: usize = 7;
/// All columns.
const COLUMNS: usize = BASE + 2;
const SPACES: [Space; 2] = [Space::Plain, Space::Ratio];
/// Numbers of a base in all spaces.
const ORIGIN: usize = BASE * SPACES.len();
/// The decay per step of the deviation from a week ago.
const WEEK_DECAY: f64 = 0.9;
/// The smoothing rate of the error at each time of day.
const SEASONAL_ERROR_RATE: f64 = 0.3;
/// Slots on each side that share a usual error.
const SEASONAL_ERROR_SLOTS: i64 = 4;

/// Forecasts of the next steps.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Near {
    /// The columns of the last origins, by slot.
    origins: Vec<f64>,
    steps: Vec<Step>,
    /// Absolute error of the furthest step by time of day; zero where none is known.
    seasonal_error: Vec<f64>,
}

/// The forecasts for one horizon.
#[derive(Clone, Debug, PartialEq)]
struct Step {
    models: Vec<Regression>,
    blend: Blend,
    pending: Pending,
}

impl Near {
    pub(super) fn new(day: usize) -> Self {
        let step = |ahead| Step {
            models: vec![Regression::new(COLUMNS); SPACES.len()],
            blend: Blend::new(),
            pending: Pending::new(ahead, 1),
        };
        Self {
            origins: vec![0.0; ORIGIN * NEAR_STEPS],
            steps: (1..=NEAR_STEPS).map(step).collect(),
            seasonal_error: vec![0.0; day],
        }
    }

    /// Steps ahead whose bands were checked.
    pub(super) fn ready(&self) -> usize {
        self.steps
            .iter()
            .take_while(|step| step.blend.scored() >= SCORED_MIN)
            .count()
    }

    /// Learns the newest value. Call it before the daily profile is updated: the columns must match those of the forecast.
    pub(super) fn learn(&mut self, history: &History) {
        let slot = history.last();
        let value = history.value(slot);
        for (step, ahead) in self.steps.iter_mut().zip(1_usize..) {
            let origin = slot - ahead as i64;
            let Some(prediction) = step.pending.take(origin) else {
                continue;
            };
            if history.has_value(origin, history.day()) {
                for (i, space) in SPACES.into_iter().enumerate() {
                    let base = &self.origins[place(origin) + i * BASE..][..BASE];
                    let row = row(history, space, base, origin, ahead);
                    let change = history.level(space, slot) - history.level(space, origin);
                    step.models[i].learn(&row, change);
                }
            }
            let error = step.blend.learn(&prediction, value);
            if ahead == NEAR_STEPS {
                let usual = &mut self.seasonal_error[history.time_of_day(slot)];
                *usual += if *usual > 0.0 {
                    SEASONAL_ERROR_RATE
                } else {
                    1.0
                } * (error - *usual);
            }
        }
    }

    /// Forecasts all steps after the newest value.
    pub(super) fn predict(&mut self, history: &History) {
        let slot = history.last();
        for (i, space) in SPACES.into_iter().enumerate() {
            let base = base(history, space, slot);
            self.origins[place(slot) + i * BASE..][..BASE].copy_from_slice(&base);
        }
        for ahead in 1..=NEAR_STEPS {
            let experts = self.experts(history, slot, ahead);
            let seasonal_error = self.seasonal_error(history, slot + ahead as i64, ahead);
            let step = &mut self.steps[ahead - 1];
            // Solving costs most; an hour-old solution is as good.
            if slot.rem_euclid(NEAR_STEPS as i64) == ahead as i64 - 1 {
                step.models.iter_mut().for_each(Regression::solve);
            }
            let prediction = step.blend.predict(experts, seasonal_error);
            step.pending.put(slot, &prediction);
        }
    }

    /// Point and bounds so many steps after the newest value.
    pub(super) fn ahead(
        &self,
        history: &History,
        ahead: usize,
    ) -> Option<(f64, [f64; LEVELS.len()])> {
        let step = &self.steps[ahead - 1];
        let prediction = step.pending.get(history.last())?;
        Some((prediction.point, step.blend.bounds(&prediction)))
    }

    /// Point of the furthest step after the newest value.
    pub(super) fn furthest(&self, history: &History) -> f64 {
        let slot = history.last();
        self.steps[NEAR_STEPS - 1]
            .pending
            .get(slot)
            .map_or_else(|| history.value(slot), |prediction| prediction.point)
    }

    /// The usual error around a slot's time of day, as a multiple of the overall one.
    pub(super) fn error_ratio(&self, history: &History, slot: i64) -> Option<f64> {
        let usual = self.steps[NEAR_STEPS - 1].blend.usual_error();
        let known = (-SEASONAL_ERROR_SLOTS..=SEASONAL_ERROR_SLOTS)
            .map(|side| self.seasonal_error[history.time_of_day(slot + side)])
            .filter(|&error| error > 0.0);
        let (sum, count) = known.fold((0.0, 0.0), |(sum, count), error| (sum + error, count + 1.0));
        (count > 0.0 && usual > 0.0).then(|| sum / count / usual)
    }

    fn seasonal_error(&self, history: &History, slot: i64, ahead: usize) -> Option<f64> {
        let share = self.error_ratio(history, slot)?;
        Some(share * self.steps[ahead - 1].blend.usual_error())
    }

    /// The experts: both regressions; the current value; a day ago; the change of a day ago; the change of a week ago; and a
    /// week ago.
    fn experts(&self, history: &History, slot: i64, ahead: usize) -> [f64; EXPERTS] {
        let now = history.value(slot);
        let then = slot + ahead as i64;
        let (day, week) = (history.day() as i64, history.week() as i64);
        let mut experts = [now; EXPERTS];
        if history.has_value(slot, history.day()) {
            for (i, space) in SPACES.into_iter().enumerate() {
                let base = &self.origins[place(slot) + i * BASE..][..BASE];
                let row = row(history, space, base, slot, ahead);
                let change = self.steps[ahead - 1].models[i].predict(&row);
                experts[i] = history.back(space, history.level(space, slot) + change);
            }
            experts[3] = history.value(then - day);
            experts[4] = experts[3] + now - history.value(slot - day);
            experts[5] = experts[4];
            experts[6] = experts[3];
        }
        if history.has_value(slot, history.week()) {
            let keep: f64 = (0..ahead).map(|_| WEEK_DECAY).product();
            experts[6] = history.value(then - week);
            experts[5] = experts[6] + (now - history.value(slot - week)) * keep;
        }
        experts.map(|expert| {
            if expert.is_finite() {
                history.clamp_sign(expert)
            } else {
                now
            }
        })
    }
}

/// Columns of an origin that hold for all steps: how the value differs from the last ones, from the recent mean, from
/// the usual one at its time, and the same against a day and a week ago. Zero where there is no such past.
fn base(history: &History, space: Space, slot: i64) -> [f64; BASE] {
    let level = |slot| history.level(space, slot);
    let now = level(slot);
    let recent = history.recent();
    let (day, week) = (history.day() as i64, history.week() as i64);
    let mean = history.mean(space, slot, recent);
    let mut base = [
        now - level(slot - 1),
        now - level(slot - 6),
        now - mean,
        0.0,
        0.0,
        0.0,
        0.0,
    ];
    if history.has_value(slot, history.day()) {
        base[3] = now - level(slot - day) - (mean - history.mean(space, slot - day, recent));
        base[4] = now - history.usual(space, slot);
    }
    if history.has_value(slot, history.week()) {
        base[5] = mean - history.mean(space, slot - week, recent);
        base[6] = now - level(slot - week);
    }
    base
}

/// All columns: those of the origin, and the change over this horizon in the daily profile and a week ago.
fn row(history: &History, space: Space, base: &[f64], origin: i64, ahead: usize) -> [f64; COLUMNS] {
    let mut row = [0.0; COLUMNS];
    row[..BASE].copy_from_slice(base);
    let then = origin + ahead as i64;
    if history.has_value(origin, history.day()) {
        row[BASE] = history.usual(space, then) - history.usual(space, origin);
    }
    if history.has_value(origin, history.week()) {
        let week = history.week() as i64;
        row[BASE + 1] = history.level(space, then - week) - history.level(space, origin - week);
    }
    row
}

/// Where the columns of an origin lie.
fn place(slot: i64) -> usize {
    slot.rem_euclid(NEAR_STEPS as i64) as usize * ORIGIN
}
