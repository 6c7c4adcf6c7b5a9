//! Whether the fault of an ended incident is still there. An incident ends when regraft stops working on it, not when the service
//! is well.
//!
//! Guarantees: every view and every notification uses this one definition. It follows from the incident and the newest statuses,
//! so nothing is stored. Missing evidence resolves nothing. A fault that began after the end never counts as the old one.

use regraft_model::finding::TargetStatus;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::impact::{Blame, Impact, ImpactStage};
use regraft_model::incident::{Class, Incident, OutcomeKind};
use regraft_model::{Health, SignalClass, Timestamp, words};
use regraft_remedy::{Recovery, is_due, recovery};
use regraft_state::view::View;

words! {
    /// Why an ended incident is not resolved, the worse last.
    pub enum Unresolved {
        /// regraft cannot tell that the service is well: it does not see it, or it is not steady yet.
        Unknown => "unknown",
        /// A fault from before the end goes on.
        Failing => "failing",
    }
}

/// Whether an ended incident still needs attention; none while it is open, and once its service is well.
#[must_use]
pub fn unresolved(view: &View, incident: &Incident) -> Option<Unresolved> {
    remaining_fault(view, incident).filter(|state| needs_attention(view, incident, *state))
}

/// The same for an alert, which stays until the service is well: also for planned work, and beside a newer incident.
#[must_use]
pub fn remaining_fault(view: &View, incident: &Incident) -> Option<Unresolved> {
    view.application(&incident.application)?;
    let statuses = statuses_of(view, &incident.application);
    statuses
        .filter_map(|status| in_target(view, incident, status))
        .max()
}

/// The statuses of an application's targets.
pub fn statuses_of<'a>(
    view: &'a View,
    application: &'a ApplicationName,
) -> impl Iterator<Item = &'a TargetStatus> + Clone {
    let first = TargetKey::new(application, &"".into());
    let statuses = view.statuses.range(first..).map(|(_, status)| status);
    statuses.take_while(move |status| status.key.application == *application)
}

/// The newest of an application's incidents that is unresolved in one target; one that still fails goes first.
pub(crate) fn newest_unresolved<'a>(
    view: &View,
    incidents: &[&'a Incident],
    status: &TargetStatus,
) -> Option<&'a Incident> {
    let found = incidents
        .iter()
        .filter_map(|&incident| Some((unresolved_in(view, incident, status)?, incident)));
    let newest = found.max_by_key(|(state, incident)| (*state, incident.opened_at));
    newest.map(|(_, incident)| incident)
}

/// Whether an ended incident still needs attention in one target of its application.
pub(crate) fn unresolved_in(
    view: &View,
    incident: &Incident,
    status: &TargetStatus,
) -> Option<Unresolved> {
    in_target(view, incident, status).filter(|state| needs_attention(view, incident, *state))
}

/// Whether the application has a later incident for the same cause.
fn has_successor(view: &View, incident: &Incident) -> bool {
    view.incidents.values().any(|other| {
        other.opened_at > incident.opened_at
            && other.application == incident.application
            && other.class.shares_cause(incident.class)
    })
}

/// Planned work and suggestions are no faults. Doubts belong to the newest incident alone.
fn needs_attention(view: &View, incident: &Incident, state: Unresolved) -> bool {
    let signal = incident.class.signal();
    let is_fault = !signal.is_some_and(|class| class.is_routine() || class.is_quiet());
    is_fault && (state == Unresolved::Failing || !has_successor(view, incident))
}

fn in_target(view: &View, incident: &Incident, status: &TargetStatus) -> Option<Unresolved> {
    let (outcome, ended_at) = (incident.outcome.as_ref()?.kind, incident.ended_at?);
    let cluster = &status.key.cluster;
    let is_own = incident.targets.contains_key(cluster) || incident.signals.contains_key(cluster);
    // The same files open no second incident in another cluster. Any other cluster may be lost for good.
    let was_well = matches!(outcome, OutcomeKind::Verified | OutcomeKind::Recovered);
    if !is_own && failing_since(status, was_well).is_none_or(|since| since > ended_at) {
        return None;
    }
    let workloads = of_workloads(status, ended_at, was_well);
    let (state, fixes_count_from) = match incident.class {
        Class::Failure(_) if incident.is_outage() => {
            let impact = of_impact(view, incident, cluster, ended_at);
            // A revision may be verified beside an impact, such as the revert that did not help. It proves no end.
            if !was_well && is_impact_reported(view, incident, cluster, ended_at) {
                return workloads.max(impact);
            }
            (workloads.max(impact), incident.opened_at)
        }
        Class::Failure(class) => {
            let lacks_metrics = class.is_measured() && status.signals.is_none();
            let doubt = lacks_metrics.then_some(Unresolved::Unknown);
            (workloads.max(doubt), incident.opened_at)
        }
        Class::Request(_) => (workloads, incident.opened_at),
        Class::Signal(class) => {
            // The repair of a signal may have broken its workload.
            let broken = workloads
                .filter(|state| *state == Unresolved::Failing && outcome == OutcomeKind::Escalated);
            (of_signal(status, class, ended_at).max(broken), ended_at)
        }
    };
    // A release may be verified beside a workload in trouble, or beside a notice, such as a node that is down.
    let may_go_on = failing_since(status, was_well).is_some_and(|since| since <= ended_at)
        || incident
            .class
            .signal()
            .is_some_and(|class| !class.is_measured() && status.signals_of(class).is_none());
    let verified = status.verified.as_ref().filter(|_| !may_go_on);
    let was_well_since = was_well || verified.is_some_and(|inputs| inputs.at > fixes_count_from);
    state.filter(|state| *state == Unresolved::Failing || !was_well_since)
}

fn of_workloads(status: &TargetStatus, ended_at: Timestamp, was_well: bool) -> Option<Unresolved> {
    // A target that waits for a load balancer is never Healthy.
    let is_well = status.health == Health::Healthy || status.well_since.is_some();
    let is_broken = !is_well && matches!(status.health, Health::Degraded | Health::Missing);
    // An object that was broken beside a service that was well is no part of its fault.
    let broken_since = (is_broken && !was_well).then_some(status.health_since);
    let began = failing_since(status, was_well);
    let began = began.into_iter().chain(broken_since).min();
    let fails_now = !status.findings.is_empty() || (!is_well && status.health != Health::Unknown);
    match began {
        Some(began) if fails_now && began <= ended_at => Some(Unresolved::Failing),
        None if is_well => None,
        _ => Some(Unresolved::Unknown),
    }
}

/// Troubles count, because a crashing pod is ready now and then. A service that was well beside an unsettled workload does not
/// inherit that workload's fault.
fn failing_since(status: &TargetStatus, was_well: bool) -> Option<Timestamp> {
    let findings = status.findings.iter();
    let findings = findings.map(|finding| (finding.symptom.workload.to_string(), finding.since));
    let troubles = status.troubles.iter();
    let troubles = troubles.map(|(workload, trouble)| (workload.clone(), trouble.since));
    findings
        .chain(troubles)
        .filter(|(workload, _)| !was_well || !status.unsettled.workloads.contains(workload))
        .map(|(_, since)| since)
        .min()
}

/// The newest impact on a blamed service.
fn impact_on<'a>(view: &'a View, cluster: &ClusterName, blame: &Blame) -> Option<&'a Impact> {
    let status = view
        .statuses
        .get(&TargetKey::new(&blame.application, cluster))?;
    status.traffic.service(&blame.origin)?.impact.as_ref()
}

/// Whether an impact may be the blamed one. A service reports one impact, so a blip of another kind can hide a dip of that one.
fn may_be_blamed(impact: &Impact, blame: &Blame, ended_at: Timestamp) -> bool {
    impact.since <= ended_at
        || (impact.kind != blame.impact.kind && impact.stage == ImpactStage::Beginning)
}

fn is_impact_reported(
    view: &View,
    incident: &Incident,
    cluster: &ClusterName,
    ended_at: Timestamp,
) -> bool {
    let mut here = incident.outages().filter(|(known, _)| *known == cluster);
    here.any(|(_, blame)| {
        impact_on(view, cluster, blame).is_some_and(|impact| impact.since <= ended_at)
    })
}

fn of_impact(
    view: &View,
    incident: &Incident,
    cluster: &ClusterName,
    ended_at: Timestamp,
) -> Option<Unresolved> {
    let here = incident.outages().filter(|(known, _)| *known == cluster);
    let states = here.filter_map(|(_, blame)| {
        let impact = impact_on(view, cluster, blame);
        match recovery(&view.statuses, cluster, blame) {
            _ if impact.is_some_and(|impact| !may_be_blamed(impact, blame, ended_at)) => None,
            Recovery::Over => None,
            Recovery::Unknown => Some(Unresolved::Unknown),
            Recovery::Partial(_) | Recovery::None(_) => Some(Unresolved::Failing),
        }
    });
    states.max()
}

fn of_signal(status: &TargetStatus, class: SignalClass, ended_at: Timestamp) -> Option<Unresolved> {
    let Some(signals) = status.signals_of(class) else {
        return (!class.is_routine()).then_some(Unresolved::Unknown);
    };
    let due = signals.filter(|signal| is_due(ended_at, signal));
    let began = due.map(|signal| signal.since).min()?;
    Some(if began <= ended_at {
        Unresolved::Failing
    } else {
        Unresolved::Unknown
    })
}
