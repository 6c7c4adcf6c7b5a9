//! What counts as a leak. The same thresholds hold for all series; moving one by 30 % changes little.

/// Hours of the trend's window. Each half is longer than a day, so it covers a whole daily cycle.
pub(super) const WINDOW_HOURS: u32 = 56;
/// Hours of the window that must hold samples: three quarters.
pub(super) const HOURS_MIN: u32 = 42;
/// The least Kendall's tau. Chance reaches it once in a hundred thousand windows of independent hours.
pub(super) const TAU: f64 = 0.4;
/// The least growth over the window, as a multiple of the noise around the line.
pub(super) const GROWTH_TO_NOISE: f64 = 2.5;
/// Each half and the newest day grow at this share of the whole pace or more, and the newest day at this share of the
/// fastest day. A leak is over when the newest day grows at less than half of that.
pub(super) const EVENNESS: f64 = 0.7;
/// A leak is this many times faster than nine in ten earlier trends of the series.
pub(super) const TIMES_USUAL: f64 = 1.4;
/// The least growth a day, as a share of the level. Slower growth takes more than three months to double it.
pub(super) const GROWTH_PER_DAY: f64 = 0.01;
/// All conditions hold for this many hours in a row.
pub(super) const LASTING_HOURS: u8 = 4;
/// Growth that reaches the limit within this many hours need not be unusual or higher than ever, and may be a few steps.
pub(super) const NEAR_HOURS: f64 = 72.0;
