//! Ranks and the autocorrelation correction, shared by the rank tests.

/// The cap on the autocorrelation. Beyond it there is hardly one independent sample.
const CORRELATION_MAX: f64 = 0.95;

/// Ranks from 1 on; equal values share the mean of theirs.
pub(super) struct Ranks {
    pub(super) of: Vec<f64>,
    /// Sum of t³ - t over the groups of t equal values.
    pub(super) ties: f64,
}

impl Ranks {
    /// The values must be finite.
    pub(super) fn new(values: &[f64]) -> Self {
        let mut order: Vec<usize> = (0..values.len()).collect();
        // Not by total_cmp: -0 and 0 are equal.
        order.sort_by(|one, other| {
            let by_value = values[*one].partial_cmp(&values[*other]);
            by_value.unwrap_or(std::cmp::Ordering::Equal)
        });
        let (mut of, mut ties) = (vec![0.0; values.len()], 0.0);
        let mut first = 0;
        while first < order.len() {
            let value = values[order[first]];
            let equal = order[first..]
                .iter()
                .take_while(|index| values[**index] == value);
            let equal = equal.count().max(1);
            let group = &order[first..first + equal];
            let rank = first as f64 + (equal as f64 + 1.0) / 2.0;
            group.iter().for_each(|index| of[*index] = rank);
            let equal_values = equal as f64;
            ties += equal_values * equal_values * equal_values - equal_values;
            first += equal;
        }
        Self { of, ties }
    }
}

/// The variance inflation of a rank sum: (1 + r) / (1 - r) for the lag-1 autocorrelation r within each part (Bartlett 1935). It
/// is 1 unless r is significant.
pub(super) fn inflation(parts: [&[f64]; 2]) -> f64 {
    let (mut covariance, mut variance) = (0.0, 0.0);
    let mut count = 0.0;
    for part in parts {
        let mean = part.iter().sum::<f64>() / (part.len() as f64).max(1.0);
        let deviations: Vec<f64> = part.iter().map(|rank| rank - mean).collect();
        covariance += deviations
            .windows(2)
            .map(|pair| pair[0] * pair[1])
            .sum::<f64>();
        variance += deviations
            .iter()
            .map(|deviation| deviation * deviation)
            .sum::<f64>();
        count += part.len() as f64;
    }
    if variance <= 0.0 {
        return 1.0;
    }
    let correlation = covariance / variance;
    if correlation <= 2.0 / f64::max(count, 1.0).sqrt() {
        return 1.0;
    }
    // Small samples underestimate it (Marriott and Pope 1954).
    let each = count / parts.len() as f64;
    let correlation = (correlation + (1.0 + 4.0 * correlation) / each).min(CORRELATION_MAX);
    (1.0 + correlation) / (1.0 - correlation)
}
