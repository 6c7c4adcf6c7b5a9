//! Finds a failure of a release that began and ended while regraft had no metrics.
//!
//! With metrics, the release would have been reverted. Now there is nothing left to repair, and no proof of the cause. So people
//! are warned, and the release waits long enough for them to look.

use super::users::counted;
use crate::Target;
use crate::metrics::workloads;
use regraft_model::figures::percent;
use regraft_model::finding::TargetStatus;
use regraft_model::history::Figures;
use regraft_model::{ObjectKey, Seconds, Timestamp};

/// How long after the return of the metrics such a release stays unverified. The counts reach back no further.
const HOLD_FOR: Seconds = Seconds(3600);
/// The share of requests that must have failed, beyond the share before the release.
const MIN_EXTRA_SHARE: f64 = 0.05;

/// Records a missed failure of the applied revision, and returns until when it holds the verification up.
pub(super) fn hold(target: Target<'_>, status: &mut TargetStatus) -> Option<Timestamp> {
    let back_at = status.sight_record.as_ref()?.back_at?;
    let (applied_at, until) = (status.applied.as_ref()?.at, back_at.plus(HOLD_FOR));
    let failure = if applied_at <= back_at && target.now < until {
        status.missed_failure().map(str::to_owned).or_else(|| {
            let mut all = workloads(target.rendered()?);
            all.find_map(|key| failure(target, status, key, (applied_at, back_at)))
        })
    } else {
        None
    };
    let is_held = failure.is_some();
    status.sight_record.as_mut()?.missed_failure = failure;
    is_held.then_some(until)
}

fn failure(
    target: Target<'_>,
    status: &TargetStatus,
    workload: &ObjectKey,
    (applied_at, back_at): (Timestamp, Timestamp),
) -> Option<String> {
    let then = Target {
        now: back_at,
        ..target
    };
    let (all, successes) = counted(then, workload, applied_at)?;
    let (failed, name) = (all - successes, workload.qualified_name());
    let mut figures = status.release.iter().flat_map(|release| &release.figures);
    let before = figures.find(|figures| figures.workload == name);
    let usual = before.and_then(|figures| failed_share(&figures.before));
    let is_failure = failed >= Figures::MIN_REQUESTS as f64
        && failed / all >= usual.unwrap_or_default() + MIN_EXTRA_SHARE;
    is_failure.then(|| {
        let share = percent(failed / all);
        format!("{share} of the requests to {name} failed between the release and the return of the metrics")
    })
}

fn failed_share(figures: &Figures) -> Option<f64> {
    let requests = figures.requests.filter(|requests| *requests > 0)?;
    Some(1.0 - figures.successes? as f64 / requests as f64)
}
