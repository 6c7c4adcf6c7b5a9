//! Bounds on numbers, so that no sum or square overflows.
//!
//! A value is within [`VALUE_MAX`], and levels are means of values. The season adds at most two `f32` to a level, which is
//! negligible. So a residual is the difference between a value and at most twice that bound.

/// Larger values count as missing: their squares would overflow.
pub(super) const VALUE_MAX: f64 = 1e150;
/// Largest level, with room for rounding.
pub(super) const LEVEL_MAX: f64 = 2.0 * VALUE_MAX;
/// Largest residual, and largest mean of residuals.
pub(super) const RESIDUAL_MAX: f64 = 4.0 * VALUE_MAX;
/// Largest mean of squared residuals.
pub(super) const SQUARE_MAX: f64 = RESIDUAL_MAX * RESIDUAL_MAX;
/// Largest high quantile: a step up is at most the root of [`SQUARE_MAX`], from below a residual.
pub(super) const HIGH_MAX: f64 = 2.0 * RESIDUAL_MAX;
/// Largest magnitude that adopts a prior. A prior is up to thousands of times the magnitude, and seasonal buckets are `f32`.
pub(super) const ADOPTED_MAGNITUDE_MAX: f64 = 1e30;

/// Narrows a number for storage.
pub(super) fn to_f32(number: f64) -> f32 {
    number as f32
}

/// Whether `size` is between 0 and `max`.
pub(super) fn is_within(size: f64, max: f64) -> bool {
    (0.0..=max).contains(&size)
}
