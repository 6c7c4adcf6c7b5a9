//! A robust line through a window of hours, with its confidence interval.

/// A line that tolerates up to 29 % outliers (Theil 1950, Sen 1968).
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Trend {
    /// Median of the slopes between all pairs, per hour.
    pub(super) slope: f64,
    /// The lower end of the slope's 95 % interval, widened for autocorrelation.
    pub(super) slope_low: f64,
    /// The upper end.
    pub(super) slope_high: f64,
    /// Kendall's tau of value against time, -1 to 1.
    pub(super) tau: f64,
    /// Value of the line at the last hour.
    pub(super) level: f64,
    /// Growth along the line over the window.
    pub(super) rise: f64,
    /// 1.4826 times the median distance from the line: a standard deviation, if the noise is normal.
    pub(super) noise: f64,
    /// The lower slope of both halves, as a share of `slope`; or the newest day's growth as a share of the fastest day's, if
    /// that is less. A cache that fills grows ever more slowly.
    pub(super) evenness: f64,
    /// The slope of the second half, as a part of `slope`.
    pub(super) recent: f64,
    /// The newest day's growth, as a share of what `slope` predicts. It falls as soon as growth ends, while the halves may look
    /// alike for another day.
    pub(super) newest: f64,
    /// The slowest day's growth as a share of the fastest. After some days of a leak it is near 1, however much a season widens
    /// the slope's interval.
    pub(super) daily: f64,
}

/// Two-sided 95 % of the normal distribution.
const Z_95: f64 = 1.96;
/// Standard deviation of a normal distribution in units of its median absolute deviation.
const MAD_TO_SIGMA: f64 = 1.4826;
const DAY_HOURS: f64 = 24.0;
/// Day-over-day growth is the median of this many hours.
const DAY_GROWTH_HOURS: usize = 6;
/// Hours without growth that make a plateau.
const PLATEAU_HOURS: usize = 8;
/// The share of those hours' expected growth that must be missing. Noise hides some of it.
const PLATEAU_SHARE: f64 = 0.8;
/// Hours whose median is compared for it.
const PLATEAU_LEVEL_HOURS: usize = 3;
/// The cap on the autocorrelation. Beyond it the interval is useless.
const CORRELATION_MAX: f64 = 0.9;

impl Trend {
    /// Fits points in order of time, at least four; none for fewer.
    pub(super) fn fit(points: &[(f64, f64)]) -> Option<Self> {
        if points.len() < 4 {
            return None;
        }
        let mut slopes = pair_slopes(points);
        slopes.sort_unstable_by(f64::total_cmp);
        let slope = middle_of(&slopes);
        let mut residuals: Vec<f64> = points.iter().map(|(x, y)| y - slope * x).collect();
        let correlation = autocorrelation(&residuals);
        let offset = median(&mut residuals);
        for residual in &mut residuals {
            *residual = (*residual - offset).abs();
        }
        let noise = MAD_TO_SIGMA * median(&mut residuals);

        let rising = slopes.iter().filter(|slope| **slope > 0.0).count();
        let falling = slopes.iter().filter(|slope| **slope < 0.0).count();
        let pairs = slopes.len() as f64;
        let (slope_low, slope_high) = interval(&slopes, points.len(), correlation);
        let (first, last) = (points[0].0, points[points.len() - 1].0);
        let half = points.len() / 2;
        let part = |points| relative_slope(points, slope);
        let recent = part(&points[half..]);
        let day = DayGrowth::of(points);
        let undiminished = day.map_or(1.0, |day| relative(day.newest + noise, day.most));
        Some(Self {
            slope,
            slope_low,
            slope_high,
            tau: (rising as f64 - falling as f64) / pairs,
            level: offset + slope * last,
            rise: slope * (last - first),
            noise,
            evenness: part(&points[..half]).min(recent).min(undiminished),
            recent,
            newest: day.map_or(recent, |day| relative(day.newest, DAY_HOURS * slope)),
            daily: day.map_or(0.0, |day| relative(day.least, day.most)),
        })
    }

    /// Whether memory has stopped following this line. On a plateau, day-over-day growth falls by one hour's growth each hour,
    /// whatever the daily cycle.
    pub(super) fn has_plateaued(&self, points: &[(f64, f64)]) -> bool {
        let mut growth = day_over_day(points);
        let hours = PLATEAU_HOURS + PLATEAU_LEVEL_HOURS;
        let Some(first) = growth.len().checked_sub(hours) else {
            return false;
        };
        let newest = median(&mut growth[first + PLATEAU_HOURS..]);
        let before = median(&mut growth[first..first + PLATEAU_LEVEL_HOURS]);
        before - newest >= PLATEAU_SHARE * PLATEAU_HOURS as f64 * self.slope
    }
}

fn pair_slopes(points: &[(f64, f64)]) -> Vec<f64> {
    let mut slopes = Vec::with_capacity(points.len() * (points.len() - 1) / 2);
    for (index, (x, y)) in points.iter().enumerate() {
        for (later_x, later_y) in &points[index + 1..] {
            slopes.push((later_y - y) / (later_x - x));
        }
    }
    slopes
}

/// The slope of some of the points as a part of the slope of all; 0 when all do not rise.
fn relative_slope(points: &[(f64, f64)], slope: f64) -> f64 {
    if slope <= 0.0 {
        return 0.0;
    }
    relative(median(&mut pair_slopes(points)), slope)
}

/// `part / whole`; 0 unless `whole` is positive.
fn relative(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole } else { 0.0 }
}

/// Day-over-day growth, which cancels the daily cycle: medians over [`DAY_GROWTH_HOURS`].
#[derive(Clone, Copy)]
struct DayGrowth {
    newest: f64,
    least: f64,
    most: f64,
}

impl DayGrowth {
    /// None when the hours of the day before are missing.
    fn of(points: &[(f64, f64)]) -> Option<Self> {
        let mut growth = day_over_day(points);
        let medians: Vec<f64> = growth
            .rchunks_exact_mut(DAY_GROWTH_HOURS)
            .map(median)
            .collect();
        let newest = *medians.first()?;
        Some(Self {
            newest,
            least: medians.iter().copied().fold(newest, f64::min),
            most: medians.iter().copied().fold(newest, f64::max),
        })
    }
}

/// By how much each hour is above the same hour of the day before, where that is known.
fn day_over_day(points: &[(f64, f64)]) -> Vec<f64> {
    let mut before = points.iter().peekable();
    let mut growth: Vec<f64> = Vec::with_capacity(points.len());
    for (x, y) in points {
        let same = x - DAY_HOURS;
        while before.next_if(|(earlier, _)| *earlier < same).is_some() {}
        let earlier = before.peek().filter(|(earlier, _)| *earlier <= same);
        growth.extend(earlier.map(|(_, earlier)| y - earlier));
    }
    growth
}

/// Sen's confidence interval, from the variance of Kendall's S (Hollander, Wolfe 1999, 9.3). The variance is multiplied by
/// (1+r)/(1-r), as autocorrelation lowers the effective sample size (Bayley, Hammersley 1946).
fn interval(sorted: &[f64], points: usize, correlation: f64) -> (f64, f64) {
    let n = points as f64;
    let variance =
        n * (n - 1.0) * (2.0 * n + 5.0) / 18.0 * (1.0 + correlation) / (1.0 - correlation);
    let half_width = Z_95 * libm::sqrt(variance);
    let last = sorted.len() - 1;
    let place = |place: f64| place.clamp(0.0, last as f64) as usize;
    let pairs = sorted.len() as f64;
    (
        sorted[place((pairs - half_width) / 2.0)],
        sorted[place((pairs + half_width) / 2.0)],
    )
}

/// The lag-1 autocorrelation of the residuals, 0 to [`CORRELATION_MAX`].
fn autocorrelation(residuals: &[f64]) -> f64 {
    let mean = residuals.iter().sum::<f64>() / residuals.len() as f64;
    let variance: f64 = residuals.iter().map(|r| (r - mean) * (r - mean)).sum();
    let shared: f64 = residuals
        .iter()
        .zip(&residuals[1..])
        .map(|(a, b)| (a - mean) * (b - mean))
        .sum();
    if variance > 0.0 {
        (shared / variance).clamp(0.0, CORRELATION_MAX)
    } else {
        0.0
    }
}

/// The median; 0 without values. Sorts the values.
pub(super) fn median(values: &mut [f64]) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    middle_of(values)
}

fn middle_of(sorted: &[f64]) -> f64 {
    let half = sorted.len() / 2;
    match (sorted.len() % 2, sorted.get(half)) {
        (_, None) => 0.0,
        (1, Some(middle)) => *middle,
        (_, Some(upper)) => (sorted[half - 1] + upper) / 2.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(slope: f64, noise: impl Fn(usize) -> f64) -> Vec<(f64, f64)> {
        (0..60)
            .map(|hour| (hour as f64, 100.0 + slope * hour as f64 + noise(hour)))
            .collect()
    }

    #[test]
    fn a_straight_line_is_found_exactly() {
        let trend = Trend::fit(&line(2.0, |_| 0.0)).unwrap();
        assert_eq!((trend.slope, trend.tau), (2.0, 1.0));
        assert_eq!((trend.level, trend.rise), (218.0, 118.0));
        assert_eq!((trend.slope_low, trend.slope_high), (2.0, 2.0));
    }

    #[test]
    fn a_quarter_of_wild_points_does_not_move_the_line() {
        let wild = |hour: usize| if hour.is_multiple_of(4) { 1e6 } else { 0.0 };
        let trend = Trend::fit(&line(2.0, wild)).unwrap();
        assert!((trend.slope - 2.0).abs() < 0.01, "{trend:?}");
    }

    #[test]
    fn a_constant_has_no_trend() {
        let trend = Trend::fit(&line(0.0, |_| 0.0)).unwrap();
        assert_eq!((trend.slope, trend.tau, trend.evenness), (0.0, 0.0, 0.0));
    }

    #[test]
    fn noise_that_hangs_together_widens_the_interval() {
        let quick = Trend::fit(&line(1.0, |hour| f64::from(u8::from(hour % 2 == 0)))).unwrap();
        let slow = Trend::fit(&line(1.0, |hour| f64::from(u8::from(hour % 16 < 8)))).unwrap();
        let width = |trend: Trend| trend.slope_high - trend.slope_low;
        assert!(width(slow) > 2.0 * width(quick), "{slow:?} {quick:?}");
    }

    #[test]
    fn memory_stands_still_once_growth_was_over_for_some_hours() {
        let ended = |hours: usize| {
            let points = line(0.0, |hour| 2.0 * hour.min(59 - hours) as f64);
            Trend::fit(&points).unwrap().has_plateaued(&points)
        };
        assert_eq!([0, 4, 12].map(ended), [false, false, true]);
    }

    #[test]
    fn a_step_is_not_even() {
        let step = |hour: usize| if hour < 30 { 0.0 } else { 50.0 };
        let trend = Trend::fit(&line(0.1, step)).unwrap();
        assert!(trend.evenness < 0.6, "{trend:?}");
    }
}
