//! Converts a load forecast to replicas.

use super::Forecast;
use regraft_model::Timestamp;

/// The cap on a hint. It is far above any real workload, and bounds a wild forecast.
pub const HINT_REPLICAS_MAX: u32 = 100_000;

/// The replicas needed for the forecast load.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScaleHint {
    /// Replicas, at most [`HINT_REPLICAS_MAX`].
    pub replicas: u32,
    /// The load they are for, in the unit of the series.
    pub load: f64,
    /// When that load is reached first.
    pub at: Timestamp,
}

/// The replicas for the highest load of the next steps, at the quantile `level`. With 0.9, each step's load is higher one time
/// in ten. `load_per_replica` is one replica's capacity, in the unit of the series. The caller applies limits and rate limits.
/// A load of zero needs no replica.
///
/// None if `steps` is 0, or `load_per_replica` is NaN or not positive.
///
/// ```
/// use regraft_signals::forecast::{Ahead, Forecast, scale_hint};
/// use regraft_model::Timestamp;
///
/// let (origin, at) = (Timestamp(0), Timestamp(300_000));
/// let busy = Ahead { at, point: 90.0, bounds: [60.0, 70.0, 75.0, 80.0, 90.0, 100.0, 125.0, 140.0, 200.0] };
/// let forecast = Forecast { origin, steps: vec![busy] };
/// let hint = scale_hint(&forecast, 1, 0.9, 50.0).expect("one step, and a replica that carries something");
/// assert_eq!((hint.replicas, hint.load), (3, 125.0));
/// ```
#[must_use]
pub fn scale_hint(
    forecast: &Forecast,
    steps: usize,
    level: f64,
    load_per_replica: f64,
) -> Option<ScaleHint> {
    if load_per_replica.is_nan() || load_per_replica <= 0.0 {
        return None;
    }
    let mut loads = forecast
        .steps
        .iter()
        .take(steps)
        .map(|ahead| (ahead.quantile(level), ahead.at));
    let first = loads.next()?;
    let (load, at) = loads.fold(
        first,
        |largest, next| {
            if next.0 > largest.0 { next } else { largest }
        },
    );
    let replicas = libm::ceil(load / load_per_replica).clamp(0.0, f64::from(HINT_REPLICAS_MAX));
    Some(ScaleHint {
        replicas: replicas as u32,
        load,
        at,
    })
}
