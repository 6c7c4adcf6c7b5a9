//! Whether the requests that fail at a proxy ever reach the pods. A proxy that keeps the address of an old pod counts its 502s for
//! the service, exactly as if the new pods had sent them.

use super::compare::{LEFT, RECENT_S, answers_to_users};
use super::points::{Point, earlier, newest};
use super::{CountContext, Track};
use regraft_model::Seconds;
use regraft_model::impact::Impact;

/// New pods are found and scraped within this time. Without counts by then, they have had no request to count.
const FIRST_SCRAPE: Seconds = Seconds(90);
/// Fewer failures than this may all be in the next scrape of the pods.
const MIN_MISSING: f64 = 10.0;

/// Whether pods that used to count requests have answered hardly any, while these failures went on at their proxy.
pub(super) fn are_pods_unreached(
    pods: &Track,
    proxy: &Track,
    impact: &Impact,
    context: &CountContext<'_>,
) -> bool {
    let recent_from = earlier(proxy.read_until, RECENT_S);
    let is_recent = |point: &Point| point.began() >= impact.since && point.at > recent_from;
    let answers = |points: &[Point]| answers_to_users(points, context.probes);
    let [at_pods, at_proxy] = [pods, proxy].map(|track| {
        let start = track.points.iter().position(is_recent);
        &track.points[start.unwrap_or(track.points.len())..]
    });
    if at_pods.is_empty() && proxy.read_until < impact.since.plus(FIRST_SCRAPE) {
        return false;
    }
    let (sent, succeeded) = answers(at_proxy);
    let mut missing = sent - succeeded;
    // The counts from before the onset expire, and a member that takes over lacks them.
    if !context.blamed.is_some_and(|blamed| blamed.is_unreached) {
        let before = pods
            .points
            .partition_point(|point| point.at <= impact.since);
        missing = missing.min(answers(newest(&pods.points[..before], RECENT_S)).0);
    }
    missing >= MIN_MISSING && answers(at_pods).0 < LEFT * missing
}
