//! A target's part of the service graph: who its workloads call, and what their users feel.
//!
//! Guarantees: a target that regraft cannot judge, or that a person suspended, reports no impact (I7). A workload keeps its known
//! callees until a commit changes it, so a deleted Service stays in the graph.

use super::changes::are_recorded;
use super::{alerts, calls, checks, regression, requests, users};
use crate::cache::clue_scene;
use crate::metrics::workloads;
use crate::{ObservedCluster, Rendered, Target};
use regraft_detect::clues::Suspect;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::measure::SCRAPES;
use regraft_model::{Object, ObjectKey, Policy, Ratio, Seconds, Timestamp, restart};
use regraft_render::{references, selects};
use std::collections::BTreeSet;

/// A source adds what it sees of one workload: the kinds that it watches, an impact, calls, failing calls.
type Source = fn(Target<'_>, &mut ServiceStatus);

const SOURCES: &[Source] = &[
    requests::observe,
    regression::observe,
    requests::observe_counts,
    users::observe,
    alerts::observe,
    checks::observe,
    calls::observe,
];

/// An impact is reported again once its size differs by this factor.
const REPORT_FACTOR: Ratio = Ratio::percent(120);

/// The services of a target. `before` is its last report.
pub(super) fn services(
    target: Target<'_>,
    before: &TargetStatus,
    status: &TargetStatus,
) -> Vec<ServiceStatus> {
    let is_seen = status.is_judged() && status.sync.state != SyncState::Suspended;
    let (Some(rendered), Some(observed)) = (target.rendered(), target.observed.filter(|_| is_seen))
    else {
        return before.traffic.services.iter().map(structure_of).collect();
    };
    let is_steady = status.verified.is_some() && status.verified == status.applied;
    let is_applied = are_recorded(status, rendered);
    let service = |key: &ObjectKey| {
        let known = before.traffic.service(key);
        let mut changes = status.traffic.changes.iter();
        let is_changed = changes
            .any(|change| change.object == *key && change.at == target.now && !change.cuts_off);
        let mut service = match known.filter(|_| !is_changed) {
            Some(known) => structure_of(known),
            None => ServiceStatus {
                workload: key.clone(),
                migrated_at: known.and_then(|known| known.migrated_at),
                ..ServiceStatus::default()
            },
        };
        observe(target, known, &mut service);
        let strain = target
            .measured
            .map(|measured| measured.monitor.strain(key, target.now, target.patience()));
        let is_troubled = service.impact.is_some()
            || strain.is_some_and(|strain| strain.slowness.is_some())
            || !observed.census.has_only_ready_pods(key);
        // Settings are long, and most targets are steady.
        if (!is_steady || is_troubled || known.is_none())
            && let Some(workload) = observed.live.get(key)
        {
            // A Service that a commit deleted or turned away is a suspect only while it leads here.
            let changed = status
                .traffic
                .changes
                .iter()
                .map(|change| change.object.qualified_name());
            service
                .addresses
                .retain(|address| !is_applied || changed.clone().any(|name| name == *address));
            describe(target, (observed, rendered), workload, &mut service);
        }
        service.settles_at = settles_at(target, known, service.is_unreachable);
        service
    };
    let says_something = |service: &ServiceStatus| {
        let ServiceStatus {
            addresses,
            reads,
            calls,
            watched,
            ..
        } = service;
        !(addresses.is_empty() && reads.is_empty() && calls.is_empty() && watched.is_empty())
            || service.migrated_at.is_some()
    };
    served(target, rendered, status)
        .into_iter()
        .map(service)
        .filter(says_something)
        .collect()
}

/// A workload that has lost its last ready pod gets time to start. Once it has one again, its callers get time to reconnect.
fn settles_at(
    target: Target<'_>,
    known: Option<&ServiceStatus>,
    is_unreachable: bool,
) -> Option<Timestamp> {
    let known = known.filter(|_| target.state.supports(crate::Feature::OldPods))?;
    let confirm_for = target.application()?.policy.confirm_for;
    match (known.is_unreachable, is_unreachable) {
        (false, true) => Some(target.now.plus(restart::start_time(confirm_for))),
        (true, false) => Some(target.now.plus(restart::reconnect_time(confirm_for))),
        _ => known.settles_at,
    }
}

/// The workloads in Git, and those that a commit has just removed while a proxy still counts their requests.
fn served<'a>(
    target: Target<'a>,
    rendered: &'a Rendered,
    status: &'a TargetStatus,
) -> BTreeSet<&'a ObjectKey> {
    let is_applied = are_recorded(status, rendered);
    let known = target
        .reported()
        .into_iter()
        .flat_map(|known| &known.traffic.services);
    let removed = known.map(|service| &service.workload).filter(|key| {
        (!is_applied
            || status
                .traffic
                .unverified()
                .any(|change| change.object == **key))
            && target.measured.is_some_and(|measured| {
                !measured
                    .counters
                    .impact(key, target.now, target.patience())
                    .watched
                    .is_empty()
            })
    });
    workloads(rendered).chain(removed).collect()
}

/// Whether the sources see something else than a target has reported.
pub(crate) fn has_news(target: Target<'_>) -> bool {
    let Some((reported, rendered)) = target.reported().zip(target.base()) else {
        return false;
    };
    served(target, rendered, reported).into_iter().any(|key| {
        let known = reported.traffic.service(key);
        let blank = ServiceStatus {
            workload: key.clone(),
            ..ServiceStatus::default()
        };
        let before = known.unwrap_or(&blank);
        let mut service = ServiceStatus {
            is_unreachable: before.is_unreachable,
            ..structure_of(before)
        };
        observe(target, known, &mut service);
        !is_equivalent(before, &service)
    })
}

/// Whether two reports of a service differ in nothing that a decision reads.
pub(super) fn is_equivalent(before: &ServiceStatus, now: &ServiceStatus) -> bool {
    let mut like_before = now.clone();
    if let Some((before, now)) = before.impact.as_ref().zip(like_before.impact.as_mut())
        && before.size.max(now.size) <= before.size.min(now.size).times(REPORT_FACTOR)
    {
        (now.size, now.peak) = (before.size, before.peak);
        now.evidence.clone_from(&before.evidence);
        now.trend = now.trend.and(before.trend).or(now.trend);
    }
    like_before == *before
}

/// How long metrics may take to confirm an impact, or to show its end. Scrapes and reads add an interval each.
pub(super) fn lag(policy: &Policy, interval: Seconds) -> Seconds {
    Seconds(SCRAPES * interval.0 + policy.confirm_for.0.max(2 * interval.0))
}

/// A report without what only holds for the moment.
fn structure_of(known: &ServiceStatus) -> ServiceStatus {
    ServiceStatus {
        workload: known.workload.clone(),
        addresses: known.addresses.clone(),
        headless: known.headless.clone(),
        reads: known.reads.clone(),
        calls: known.calls.clone(),
        migrated_at: known.migrated_at,
        settles_at: known.settles_at,
        ..ServiceStatus::default()
    }
}

fn observe(target: Target<'_>, known: Option<&ServiceStatus>, service: &mut ServiceStatus) {
    for source in SOURCES {
        source(target, service);
    }
    super::error_lines::observe(target, service);
    service.impact.take_if(|impact| {
        let statuses = || target.state.statuses_in(&target.key.cluster);
        impact.kind == ImpactKind::LostTraffic
            && (super::backends::is_drained(target, &service.workload)
                || super::routes::has_canary(statuses(), &service.addresses))
    });
    let Some((impact, application)) = service.impact.as_mut().zip(target.application()) else {
        return;
    };
    if !target.state.supports(crate::Feature::Intent) {
        (impact.rejection, impact.trend) = (None, None);
        // Older members know only this reason to propose the revert.
        impact.is_uncertain |=
            std::mem::take(&mut impact.is_denial) | std::mem::take(&mut impact.is_unreached);
    }
    let earlier = known.and_then(|known| known.impact.as_ref());
    continue_from(impact, earlier, lag(&application.policy, target.interval()));
}

/// Gives an impact its lag, and the onset and the peak of its last report.
pub(super) fn continue_from(impact: &mut Impact, earlier: Option<&Impact>, lag: Seconds) {
    impact.lag = impact.lag.max(lag);
    impact.peak = impact.peak.max(impact.size);
    // Rejections that began long after server errors, and have outlasted them, are a second fault.
    let is_same_fault = |earlier: &&Impact| {
        let has_turned = earlier.rejection.is_none() && impact.rejection.is_some();
        let is_later = impact.not_before > Some(earlier.since.plus(Impact::RESTART));
        earlier.kind == impact.kind && !(has_turned && is_later && earlier.has_dated_errors())
    };
    // A member that takes over has not seen the beginning.
    if let Some(earlier) = earlier.filter(is_same_fault) {
        match (earlier.not_before, impact.not_before) {
            (None, None) => impact.since = impact.since.min(earlier.since),
            // Decisions have begun to rest on that onset.
            (Some(_), _) if earlier.stage == ImpactStage::Confirmed && !earlier.is_uncertain => {
                (impact.since, impact.not_before) = (earlier.since, earlier.not_before)
            }
            // Each scrape moves the estimate a little, and reports are replicated.
            (Some(known), Some(new))
                if impact.stage == earlier.stage
                    && known <= impact.since
                    && new <= earlier.since =>
            {
                (impact.since, impact.not_before) = (earlier.since, earlier.not_before)
            }
            _ => {}
        }
        if (impact.since, impact.stage) == (earlier.since, earlier.stage) {
            impact.likely_since = earlier.likely_since;
        }
        impact.peak = impact.peak.max(earlier.peak);
        impact.unseen_since = earlier.unseen_since;
    }
}

/// Adds what the manifests and the cluster say about a workload.
fn describe(
    target: Target<'_>,
    (observed, rendered): (&ObservedCluster, &Rendered),
    workload: &Object,
    service: &mut ServiceStatus,
) {
    let keys = rendered.inputs.keys();
    let services =
        keys.filter(|key| super::health::is_service(key) && key.namespace == workload.namespace());
    let own = services.filter(|key| {
        observed
            .live
            .get(key)
            .is_some_and(|live| selects(live, workload))
    });
    service.addresses.extend(own.map(ObjectKey::qualified_name));
    if target.state.supports(crate::Feature::OldPods) {
        // Such a Service may belong to the application of a caller.
        let names = observed.census.headless_services(workload);
        service.headless = names
            .map(|name| format!("{}/{name}", workload.namespace()))
            .collect();
        service.addresses.extend(service.headless.iter().cloned());
    }
    let reads = references(workload).into_iter();
    service.reads = reads.map(|(kind, name)| format!("{kind}/{name}")).collect();
    let view = observed.view_of(workload);
    let links = view.replica_sets.iter();
    let generated = links.filter_map(|link| link.primary_services()).flatten();
    service
        .addresses
        .extend(generated.map(|name| format!("{}/{name}", workload.namespace())));
    for (namespace, name) in clue_scene(
        (observed, rendered),
        &view,
        Suspect::Nobody,
        target.now,
        target.now,
    )
    .callees()
    {
        let callee = format!("{namespace}/{name}");
        if !service.addresses.contains(&callee) {
            service.add_call(callee);
        }
    }
    service.is_unreachable = service.addresses.iter().any(|address| {
        let (namespace, name) = address.split_once('/').unwrap_or_default();
        let outage = observed.census.outage(namespace, name, "", target.now);
        outage.is_some_and(|outage| !outage.is_over && outage.since.is_some())
    });
}
