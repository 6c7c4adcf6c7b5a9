//! The verdict on a memory series.

use super::hours::HOUR_MS;
use regraft_model::Timestamp;

/// The verdict after a sample, or at a given time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Verdict {
    /// The container is too young, or too much of the window is missing.
    TooLittleData {
        /// Hours of the window that hold samples.
        hours: u32,
        /// Hours that are needed.
        needed: u32,
    },
    /// The newest sample is too old for a verdict.
    Stale {
        /// When the newest sample was taken.
        last: Timestamp,
    },
    /// There is enough data, and no leak.
    Nothing,
    /// It leaks.
    Leak(Leak),
}

/// The hourly series that grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sight {
    /// The hourly median.
    Middle,
    /// The memory left after garbage collection: the floor of the sawtooth.
    Floor,
}

/// A leak, with its evidence. Values in the metric's unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Leak {
    /// The growth began at this time or earlier.
    pub since: Timestamp,
    /// The series that the figures below describe.
    pub sight: Sight,
    /// Growth an hour.
    pub slope: f64,
    /// 95 % interval of the growth an hour.
    pub slope_interval: (f64, f64),
    /// The value of the line at the end of the last hour.
    pub level: f64,
    /// The newest sample.
    pub observed: f64,
    /// When the limit is reached; none without a limit.
    pub exhaustion: Option<Exhaustion>,
}

/// The time until the limit, if the trend continues.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Exhaustion {
    /// Hours from the last closed hour; 0 if the line is already over the limit.
    pub hours: f64,
    /// The same at the lower end of the slope's interval; none when growth may also be over.
    pub latest_hours: Option<f64>,
}

/// The start of an hour.
pub(super) fn start_of(hour: i32) -> Timestamp {
    Timestamp(i64::from(hour).saturating_mul(HOUR_MS))
}
