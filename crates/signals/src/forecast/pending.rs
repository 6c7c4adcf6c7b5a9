//! Forecasts that wait for their values.

use super::blend::Prediction;

/// A ring of forecasts, each with the slot of its origin. It holds one for every `every` slots, `ahead` slots far.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Pending {
    every: usize,
    forecasts: Vec<Option<(i64, Prediction)>>,
}

impl Pending {
    pub(super) fn new(ahead: usize, every: usize) -> Self {
        let forecasts = vec![None; ahead.div_ceil(every)];
        Self { every, forecasts }
    }

    /// Whether a forecast starts from this slot.
    pub(super) fn is_due(&self, slot: i64) -> bool {
        slot.rem_euclid(self.every as i64) == 0
    }

    pub(super) fn put(&mut self, origin: i64, prediction: &Prediction) {
        let place = self.place(origin);
        self.forecasts[place] = Some((origin, *prediction));
    }

    pub(super) fn get(&self, origin: i64) -> Option<Prediction> {
        let (stored_origin, prediction) = self.forecasts[self.place(origin)]?;
        (self.is_due(origin) && stored_origin == origin).then_some(prediction)
    }

    /// Removes and returns the forecast from this origin.
    pub(super) fn take(&mut self, origin: i64) -> Option<Prediction> {
        let prediction = self.get(origin)?;
        let place = self.place(origin);
        self.forecasts[place] = None;
        Some(prediction)
    }

    fn place(&self, origin: i64) -> usize {
        let turn = origin.div_euclid(self.every as i64);
        turn.rem_euclid(self.forecasts.len() as i64) as usize
    }
}
