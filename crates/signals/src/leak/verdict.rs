//! What is said about a series.

use super::hours::HOUR_MS;
use regraft_model::Timestamp;

/// What is known after a sample, or at a moment.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Verdict {
    /// Too little of this life was seen, or too much of the window is missing. Nothing is said from it.
    TooLittleData {
        /// Hours of the window that hold samples.
        hours: u32,
        /// Hours that are needed.
        needed: u32,
    },
    /// The newest sample is too old to say anything.
    Stale {
        /// When the newest sample was taken.
        last: Timestamp,
    },
    /// Enough was seen, and no leak.
    Nothing,
    /// It leaks.
    Leak(Leak),
}

/// What grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sight {
    /// What is held in the middle of an hour.
    Middle,
    /// What remains when all that can be given back was given back: the floor of a garbage collector's sawtooth.
    Floor,
}

/// A leak, with its evidence. Values in the metric's unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Leak {
    /// It grows since then at the latest.
    pub since: Timestamp,
    /// What the figures below are about.
    pub sight: Sight,
    /// Growth an hour.
    pub slope: f64,
    /// 95 % interval of the growth an hour.
    pub slope_interval: (f64, f64),
    /// Where the line stands at the end of the last hour.
    pub level: f64,
    /// The newest sample.
    pub observed: f64,
    /// When the limit is reached; none without a limit.
    pub exhaustion: Option<Exhaustion>,
}

/// How long it takes to a limit, if it goes on like that.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Exhaustion {
    /// Hours from the last hour that was looked at; 0 when the line is over the limit already.
    pub hours: f64,
    /// The same at the lower end of the slope's interval; none when growth may also be over.
    pub latest_hours: Option<f64>,
}

/// The start of an hour.
pub(super) fn start_of(hour: i32) -> Timestamp {
    Timestamp(i64::from(hour).saturating_mul(HOUR_MS))
}
