//! How the number of requests has changed since an onset. Failures may replace successes, or come on top of them.

use super::compare::Decline;
use super::points::{Point, Sum, baseline};
use regraft_model::impact::Trend;

/// With fewer requests on either side of the onset, chance hides the difference.
const MIN_REQUESTS: f64 = 120.0;

pub(super) fn since(points: &[Point], decline: &Decline) -> Option<Trend> {
    let before = baseline(&points[..points.partition_point(|it| it.at <= decline.not_before)])?;
    let after = &points[points.partition_point(|it| it.began() < decline.since)..];
    let [before, after] =
        [before, after].map(|points| Sum::of(points, |it| it.failed + it.rejected + it.redirected));
    let all = |sum: Sum| sum.good + sum.bad;
    (before.good >= MIN_REQUESTS && all(after) >= MIN_REQUESTS).then(|| Trend {
        requests: (all(after) / after.seconds / (all(before) / before.seconds)).into(),
        successes: (after.good_rate() / before.good_rate()).into(),
    })
}
