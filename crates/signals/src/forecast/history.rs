//! The history of a series: a little more than a week of values, and its daily profile.

use super::VALUE_LIMIT;

/// Days of a week.
pub(super) const WEEK_DAYS: usize = 7;
/// Slots kept beyond a week and four hours, for lookups around the value of a week ago.
const MARGIN: usize = 16;
/// The smoothing rate of the daily profile: about five days.
const PROFILE_RATE: f64 = 0.2;
/// Below this share of the usual value, ratios become differences. A rate near zero that doubles means nothing.
const UNIT_SHARE: f64 = 0.05;
/// A new value is capped at this multiple of the week's largest. Real growth beyond it is followed over the next steps.
const OUTLIER_RATIO: f64 = 4.0;
/// The largest exponent when converting back from ratios; beyond it an `f64` overflows.
const EXPONENT_MAX: f64 = 700.0;

/// How values are compared: additively or multiplicatively.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Space {
    /// Differences.
    Plain,
    /// Ratios: a logarithm that is linear around zero and odd.
    Ratio,
}

/// Values by slot (time divided by the step). Missing values are imputed, so there are no holes.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct History {
    /// Slots of a day.
    day: usize,
    /// The newest slot.
    last: i64,
    /// Slots since the beginning.
    count: u64,
    /// By slot modulo its length.
    values: Vec<f64>,
    /// Size of a value at which ratios begin to count.
    unit: f64,
    /// Usual value by time of day.
    plain: Vec<f64>,
    /// The same as ratio.
    ratio: Vec<f64>,
    /// When a value was last below zero.
    negative: Option<i64>,
}

impl History {
    /// Begins with one value.
    pub(super) fn new(day: usize, slot: i64, value: f64) -> Self {
        let mut history = Self {
            day,
            last: slot,
            count: 1,
            values: vec![value; capacity(day)],
            unit: 1.0,
            plain: vec![value; day],
            ratio: vec![0.0; day],
            negative: (value < 0.0).then_some(slot),
        };
        history.update_unit();
        let ratio = history.to(Space::Ratio, value);
        history.ratio.fill(ratio);
        history
    }

    /// Slots of a day.
    pub(super) fn day(&self) -> usize {
        self.day
    }

    /// Slots of a week.
    pub(super) fn week(&self) -> usize {
        self.day * WEEK_DAYS
    }

    /// Slots of three hours: what counts as recent.
    pub(super) fn recent(&self) -> usize {
        self.day / 8
    }

    /// The newest slot.
    pub(super) fn last(&self) -> i64 {
        self.last
    }

    /// Takes the value of the next slot.
    pub(super) fn push(&mut self, value: f64) {
        self.last += 1;
        self.count = self.count.saturating_add(1);
        let place = self.place(self.last);
        self.values[place] = value;
        if value < 0.0 {
            self.negative = Some(self.last);
        }
    }

    /// Updates the daily profile with the newest value.
    pub(super) fn learn_day(&mut self) {
        let value = self.value(self.last);
        let time = self.time_of_day(self.last);
        let ratio = self.to(Space::Ratio, value);
        let rate = if self.has_value(self.last, self.day) {
            PROFILE_RATE
        } else {
            1.0
        };
        self.plain[time] += rate * (value - self.plain[time]);
        self.ratio[time] += rate * (ratio - self.ratio[time]);
        let first_day = !self.has_value(self.last, self.day);
        if time == 0 || (first_day && time.is_multiple_of(self.recent())) {
            self.update_unit();
        }
    }

    /// Whether there is a value so many slots before this one.
    pub(super) fn has_value(&self, slot: i64, back: usize) -> bool {
        slot - back as i64 >= self.oldest()
    }

    /// Value of a slot; before the beginning, the first one.
    pub(super) fn value(&self, slot: i64) -> f64 {
        self.values[self.place(slot.clamp(self.oldest(), self.last))]
    }

    /// Value of a slot in a space.
    pub(super) fn level(&self, space: Space, slot: i64) -> f64 {
        self.to(space, self.value(slot))
    }

    /// Mean over the slots that end with this one.
    pub(super) fn mean(&self, space: Space, slot: i64, slots: usize) -> f64 {
        let sum: f64 = (0..slots as i64)
            .map(|back| self.level(space, slot - back))
            .sum();
        sum / slots as f64
    }

    /// Usual value at the time of day of a slot.
    pub(super) fn usual(&self, space: Space, slot: i64) -> f64 {
        let time = self.time_of_day(slot);
        match space {
            Space::Plain => self.plain[time],
            Space::Ratio => self.ratio[time],
        }
    }

    /// Into a space.
    pub(super) fn to(&self, space: Space, value: f64) -> f64 {
        match space {
            Space::Plain => value,
            Space::Ratio => {
                let units = (value.abs() / self.unit).min(f64::MAX);
                libm::copysign(libm::log1p(units), value)
            }
        }
    }

    /// Back from a space.
    pub(super) fn back(&self, space: Space, level: f64) -> f64 {
        match space {
            Space::Plain => level,
            Space::Ratio => libm::copysign(
                libm::expm1(level.abs().min(EXPONENT_MAX)) * self.unit,
                level,
            ),
        }
    }

    /// Clamps a forecast to zero or more, unless the last week had a negative value.
    pub(super) fn clamp_sign(&self, value: f64) -> f64 {
        let signed = self
            .negative
            .is_some_and(|slot| self.last.saturating_sub(slot) <= self.week() as i64);
        if signed { value } else { value.max(0.0) }
    }

    /// Caps a value at a few times the week's largest magnitude. A glitch then costs little, and a lasting jump is followed a
    /// few steps later. There is no cap in the first hours, or after only zeros.
    pub(super) fn cap_outlier(&self, value: f64) -> f64 {
        if !self.has_value(self.last, self.recent()) {
            return value;
        }
        let largest = self
            .values
            .iter()
            .fold(0.0_f64, |most, value| most.max(value.abs()));
        if largest == 0.0 {
            return value;
        }
        value.clamp(-OUTLIER_RATIO * largest, OUTLIER_RATIO * largest)
    }

    /// The substitute for a missing next value: that of a day ago, shifted to the level of the last hours.
    pub(super) fn imputed(&self) -> f64 {
        let (next, day, recent) = (self.last + 1, self.day as i64, self.recent());
        if !self.has_value(next, self.day + recent) {
            return self.value(self.last);
        }
        let shift = self.mean(Space::Plain, self.last, recent)
            - self.mean(Space::Plain, self.last - day, recent);
        let imputed = self.value(next - day) + shift;
        self.clamp_sign(imputed.clamp(-VALUE_LIMIT, VALUE_LIMIT))
    }

    /// Time of day of a slot, in slots.
    pub(super) fn time_of_day(&self, slot: i64) -> usize {
        slot.rem_euclid(self.day as i64) as usize
    }

    /// Recomputes the unit of ratios from the last day, and converts the daily profile to it.
    fn update_unit(&mut self) {
        let slots = self.count.min(self.day as u64) as i64;
        let mut sizes: Vec<f64> = (0..slots)
            .map(|back| self.value(self.last - back).abs())
            .collect();
        sizes.sort_by(f64::total_cmp);
        let median = sizes[sizes.len() / 2];
        let mean: f64 = sizes.iter().map(|size| size / slots as f64).sum();
        let size = if median > 0.0 { median } else { mean };
        // Far below any rate, and far above where dividing by it would overflow.
        let unit = if size > f64::MIN_POSITIVE / f64::EPSILON {
            size * UNIT_SHARE
        } else {
            1.0
        };
        let usual: Vec<f64> = self
            .ratio
            .iter()
            .map(|&ratio| self.back(Space::Ratio, ratio))
            .collect();
        self.unit = unit;
        self.ratio = usual
            .into_iter()
            .map(|value| self.to(Space::Ratio, value))
            .collect();
    }

    fn oldest(&self) -> i64 {
        self.last + 1 - self.count.min(self.values.len() as u64) as i64
    }

    fn place(&self, slot: i64) -> usize {
        slot.rem_euclid(self.values.len() as i64) as usize
    }
}

/// A week, four hours for the season's test, and the margin.
fn capacity(day: usize) -> usize {
    day * WEEK_DAYS + day / 6 + MARGIN
}
