//! What follows from a gap in the metrics of a target.
//!
//! Guarantees: no verdict stands that was given after the last evidence. A failure that shows as soon as the metrics are back is
//! not dated to their return.

use super::metrics::window;
use crate::Target;
use crate::metrics::workloads;
use regraft_model::ObjectKey;
use regraft_model::finding::TargetStatus;
use regraft_model::history::ReleaseVerdict;
use regraft_model::impact::{ImpactKind, VerifiedBy};
use regraft_model::sight::{EvidenceSource, MetricsGap, RequestLoad, SightRecord};

/// What the last report remembers of the target's sources.
pub(super) fn recall(target: Target<'_>, before: &TargetStatus) -> SightRecord {
    let Some(mut record) = before.sight_record.as_deref().cloned() else {
        return from_older_format(target, before);
    };
    // A clock that was ahead must not hold a verification until this one has caught up.
    record.back_at = record.back_at.map(|at| at.min(target.now));
    if let Some(gap) = &mut record.gap {
        gap.until = gap.until.min(target.now);
    }
    record
}

/// An older status shows request metrics by what it watches. If they were already lost, the last verification shows them.
fn from_older_format(target: Target<'_>, before: &TargetStatus) -> SightRecord {
    let load_of = |key: &ObjectKey| {
        let watches = |kind: ImpactKind| {
            let service = before.traffic.service(key);
            service.is_some_and(|service| service.watched.contains(&kind))
        };
        let mut figures = before.release.iter().flat_map(|release| &release.figures);
        let own = figures.find(|figures| figures.workload == key.qualified_name());
        let requests = own.and_then(|own| own.after.requests.max(own.before.requests));
        let was_good =
            before.release.as_ref().map(|release| release.result) == Some(ReleaseVerdict::Good);
        if watches(ImpactKind::LostTraffic) {
            Some(RequestLoad::Busy)
        } else if watches(ImpactKind::Errors) {
            Some(RequestLoad::Idle)
        } else if was_good && requests > Some(0) {
            Some(RequestLoad::Busy)
        } else {
            (before.verified_by == Some(VerifiedBy::Requests)).then_some(RequestLoad::Idle)
        }
    };
    // A member that has just started may not have read the files yet.
    let services = before.traffic.services.iter();
    let keys = services.map(|service| &service.workload);
    let keys = keys.chain(target.base().into_iter().flat_map(workloads));
    SightRecord {
        measured: keys
            .filter_map(|key| Some((key.to_string(), load_of(key)?)))
            .collect(),
        ..SightRecord::default()
    }
}

/// Takes back a verification that came after the last evidence. regraft notices the end of metrics only at a later reading.
pub(super) fn withdraw_verdict(status: &mut TargetStatus) {
    let Some(since) = status
        .blind_spot(EvidenceSource::Metrics)
        .map(|spot| spot.since)
    else {
        return;
    };
    let mut replaced = None;
    for change in &mut status.traffic.changes {
        let Some(unseen) = change.verification.take_if(|known| known.at > since) else {
            continue;
        };
        let name = change.object.to_string();
        if change.before.is_empty() {
            status.verified_inputs.remove(&name);
        }
        replaced.get_or_insert(unseen.replaced);
    }
    let record = status.sight_record.as_mut();
    let unseen = record.and_then(|record| record.verified_at.take_if(|at| *at > since));
    // A repair is no suspect, so it has no changes. It keeps its files as verified, and only its gate waits again.
    if replaced.is_some() || unseen.is_some() {
        withdraw_release(status);
    }
    let Some(replaced) = replaced else {
        return;
    };
    for (name, earlier) in std::mem::take(&mut status.earlier) {
        if earlier.verified.at >= replaced.at {
            status.verified_inputs.insert(name, earlier.inputs);
        } else {
            status.earlier.insert(name, earlier);
        }
    }
    status.verified = Some(replaced);
}

/// Makes the release of the verified revision pending again.
fn withdraw_release(status: &mut TargetStatus) {
    if let Some((release, verified)) = status.release.as_mut().zip(status.verified.as_ref())
        && release.tree == verified.tree
        && release.result.is_verified()
    {
        (release.result, release.is_withdrawn) = (ReleaseVerdict::Pending, true);
    }
}

/// Marks the impacts that may have begun at any time in a gap.
pub(super) fn mark_onsets(target: Target<'_>, status: &mut TargetStatus) {
    let lost_since = status
        .blind_spot(EvidenceSource::Metrics)
        .map(|spot| spot.since);
    let last_gap = status.metrics_gap();
    if lost_since.is_none() && last_gap.is_none() {
        return;
    }
    let window = window(target);
    for service in &mut status.traffic.services {
        // One workload may be back while the blind spot goes on for another.
        let open_gap = lost_since.and_then(|since| {
            let series = target.measured?.readings.series(&service.workload)?;
            let until = series.unbroken_since;
            (until > since.plus(window)).then_some(MetricsGap { since, until })
        });
        if let Some((impact, gap)) = service.impact.as_mut().zip(open_gap.or(last_gap))
            && impact.kind.needs_metrics()
        {
            let last_well = impact.not_before.unwrap_or(impact.since);
            if gap.since < impact.since && last_well <= gap.until.plus(window) {
                impact.unseen_since.get_or_insert(gap.since);
            }
        }
    }
}
