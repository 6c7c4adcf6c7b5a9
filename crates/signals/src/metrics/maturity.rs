//! How far the metrics of a service have come in learning.

use std::iter::Sum;

/// Counts the metrics of a service that have enough samples for an exchange with other clusters.
///
/// The metrics of one service get there at different times, because a rate needs several scrapes for its first sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Maturity {
    /// The metrics that can be compared with their peers.
    pub comparable: usize,
    /// The metrics that can be shared.
    pub shareable: usize,
}

impl Sum for Maturity {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |total, part| Self {
            comparable: total.comparable + part.comparable,
            shareable: total.shareable + part.shareable,
        })
    }
}
