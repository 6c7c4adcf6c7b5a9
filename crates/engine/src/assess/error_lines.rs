//! What logs add to the status of a service: the callees that its errors name, errors that only its new pods print, and its migrations.
//!
//! Guarantees: nothing here holds the text of a log. Request metrics know better than logs whether users suffer.

use super::traffic::lag;
use crate::cache::clue_scene;
use crate::logs::is_worker;
use crate::{Feature, Target};
use regraft_detect::clues::Suspect;
use regraft_detect::logs::{
    Activity, NewErrors, Verdict, compare_versions, failing_callees, has_new_errors,
};
use regraft_model::impact::{
    Contrast, Impact, ImpactKind, ImpactStage, ObjectChange, ServiceStatus,
};
use regraft_model::{Seconds, Timestamp};

/// A member reads the first line of a steady error within this time.
const NOTICED_WITHIN: Seconds = Seconds(30);
/// By default, an old pod may go on working for so long after its successor is ready.
const GRACE_PERIOD: Seconds = Seconds(30);

/// Reads what the other sources have seen, so it comes last.
pub(super) fn observe(target: Target<'_>, service: &mut ServiceStatus) {
    let (Some(observed), Some(application)) = (target.observed, target.application()) else {
        return;
    };
    let (census, key) = (&observed.census, &service.workload);
    if target.state.supports(Feature::OldPods) {
        service.migrated_at = service.migrated_at.max(census.logs.migrated_at(key));
    }
    let has_logs = census.logs.has(key) || !census.has_only_ready_pods(key);
    let Some(workload) = has_logs.then(|| observed.live.get(key)).flatten() else {
        return;
    };
    let view = observed.view_of(workload);
    let verdict = compare_versions(
        &view,
        &census.logs,
        application.policy.confirm_for,
        target.now,
    );
    if verdict != Verdict::Unknown {
        service.watched.insert(ImpactKind::ErrorLines);
    }
    if let Verdict::Errors(errors) = verdict
        && !service.watched.contains(&ImpactKind::Errors)
    {
        let mut impact = impact(errors);
        impact
            .not_before
            .take_if(|_| !target.state.supports(Feature::Onsets));
        service.add_impact(impact);
    }
    if is_worker(target, service)
        && target.state.supports(Feature::Onsets)
        && let Some(rendered) = target.rendered()
        && let scene = clue_scene(
            (observed, rendered),
            &view,
            Suspect::Nobody,
            target.now,
            target.now,
        )
        && let Some(activity) = census.logs.activity(&scene)
    {
        observe_work(target, activity, application.policy.confirm_for, service);
    }
    if let Some(impact) = service
        .impact
        .as_mut()
        .filter(|impact| impact.kind == ImpactKind::Errors)
        && let Some(not_before) = impact.not_before
        && let Some(first) = census.logs.first_error(&view, not_before..=impact.since)
    {
        impact.since = first;
    }
    if let Some(impact) = &mut service.impact
        && let (ImpactKind::StalledWork, Some(not_before)) = (impact.kind, impact.not_before)
        && target.state.supports(Feature::Intent)
    {
        // A worker that has refused its first jobs may fall silent afterwards.
        let known = target
            .reported()
            .and_then(|status| status.traffic.service(&service.workload));
        let known = known.and_then(|known| known.impact.as_ref());
        impact.has_error_lines = known.is_some_and(|known| known.has_error_lines)
            || has_new_errors(&view, census, not_before, target.now);
    }
    let since = fails_since(target, service).map(|since| errors_since(target, since));
    for callee in failing_callees(&view, census, &service.calls, since, target.now) {
        service.add_failing_call(callee);
    }
    super::outside_hosts::observe(target, &view, census, service);
}

/// A worker may run out of jobs at any time. That counts only if it comes with a change.
fn observe_work(
    target: Target<'_>,
    activity: Activity,
    confirm_for: Seconds,
    service: &mut ServiceStatus,
) {
    service.watched.insert(ImpactKind::StalledWork);
    let (Activity::Stopped { last, due }, Some(reported)) = (activity, target.reported()) else {
        return;
    };
    let stage = if target.now >= due.plus(confirm_for) {
        ImpactStage::Confirmed
    } else {
        ImpactStage::Beginning
    };
    let evidence = "its usual log lines have stopped".to_owned();
    let impact = Impact {
        not_before: Some(Timestamp(last.0 - GRACE_PERIOD.as_millis())),
        ..Impact::new(ImpactKind::StalledWork, stage, due, evidence)
    };
    let nearby = target
        .measured
        .iter()
        .flat_map(|measured| measured.nearby.changes(&service.workload.namespace));
    let mut changes = nearby
        .map(|near| &near.change)
        .chain(&reported.traffic.changes);
    let known = reported
        .traffic
        .service(&service.workload)
        .and_then(|known| known.impact.as_ref());
    let counts = known.is_some_and(|known| known.kind == impact.kind)
        || changes.any(|change| change.coincides_with(&impact));
    let blamed = target.state.blamed_impacts(&target.key.cluster);
    if counts
        && (target.now < due.plus(ObjectChange::MAX_AGE) || blamed.contains_key(&service.workload))
    {
        service.add_impact(impact);
    }
}

/// When the errors behind a failure began at the earliest. Its source may have taken a while to see it.
pub(crate) fn errors_since(target: Target<'_>, seen: Timestamp) -> Timestamp {
    let lag = target
        .application()
        .map(|application| lag(&application.policy, target.interval()));
    Timestamp(seen.0 - lag.unwrap_or_default().as_millis())
}

/// When the impact on a service was first seen, or else the trouble of its pods.
fn fails_since(target: Target<'_>, service: &ServiceStatus) -> Option<Timestamp> {
    let reported = target.reported();
    let Some(impact) = &service.impact else {
        return Some(reported?.troubles.get(&service.workload.to_string())?.since);
    };
    // A member that takes over has not seen the beginning.
    let earlier =
        reported.and_then(|status| status.traffic.service(&service.workload)?.impact.as_ref());
    Some(earlier.map_or(impact.since, |earlier| earlier.since.min(impact.since)))
}

pub(super) fn impact(errors: NewErrors) -> Impact {
    let stage = if errors.is_confirmed {
        ImpactStage::Confirmed
    } else {
        ImpactStage::Beginning
    };
    let evidence = format!(
        "its new pods log an error that the old pods did not, {} times in one pod",
        errors.lines
    );
    Impact {
        contrast: Contrast::NewPods,
        not_before: Some(Timestamp(errors.since.0 - NOTICED_WITHIN.as_millis())),
        ..Impact::new(ImpactKind::ErrorLines, stage, errors.since, evidence)
    }
}
