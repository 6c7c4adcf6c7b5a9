//! What the users of an incident's services suffer now.

use super::Tense;
use super::figures::failed_share;
use crate::explain::{affected_by, has_current_errors};
use regraft_model::details::FailingRequests;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::ImpactKind;
use regraft_model::text::truncate;
use regraft_model::{Evidence, Finding, Incident, ObjectKey, Phase, TargetKey};
use std::collections::{BTreeMap, BTreeSet};

/// `62% of requests to web are failing`.
#[must_use]
pub fn failing_clause(failing: &FailingRequests, tense: Tense) -> String {
    let (name, are) = (&failing.workload.name, tense.are());
    match &failing.share {
        Some(share) => format!("{share} of requests to {name} {are} failing"),
        None => format!("Requests to {name} {are} failing"),
    }
}

/// The same as a sentence, with the cluster and the time.
#[must_use]
pub fn failing_sentence(failing: &FailingRequests, tense: Tense) -> String {
    let (clause, start) = (
        failing_clause(failing, tense),
        tense.starting(failing.since),
    );
    format!("{clause} in {}, {start}.", failing.cluster)
}

/// Brings a copy of an incident up to date for people. An incident about failing requests gets their newest figures. For any
/// other incident, this returns the failing requests that its own evidence lacks. No decision may read the copy.
#[must_use]
pub fn update(
    incident: &mut Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
) -> Option<FailingRequests> {
    if is_about_errors(incident) {
        update_figures(incident, statuses);
    }
    failing_requests(incident, statuses)
}

fn is_about_errors(incident: &Incident) -> bool {
    let mut outages = incident.outages();
    outages.any(|(_, blame)| blame.impact.kind == ImpactKind::Errors)
}

/// The requests that fail now, if another symptom opened the incident.
#[must_use]
pub fn failing_requests(
    incident: &Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
) -> Option<FailingRequests> {
    if is_about_errors(incident) {
        return None;
    }
    let clusters: BTreeSet<_> = incident
        .targets
        .keys()
        .chain(incident.signals.keys())
        .collect();
    let mut affected = Vec::new();
    for cluster in clusters {
        let findings = incident.targets.get(cluster).into_iter().flatten();
        let signals = incident.signals.get(cluster).into_iter().flatten();
        // Planned work and suggestions harm nobody.
        let signals =
            signals.filter(|signal| !signal.class.is_routine() && !signal.class.is_quiet());
        let workloads: Vec<_> = findings
            .map(Finding::failing)
            .chain(signals.map(|signal| &signal.workload))
            .collect();
        let found = affected_by(statuses, cluster, &workloads).into_iter();
        affected.extend(found.map(|failing| (cluster, failing)));
    }
    let (cluster, worst) = affected
        .into_iter()
        .max_by_key(|(_, failing)| (!failing.impact.is_uncertain, failing.impact.size))?;
    Some(FailingRequests {
        application: worst.application,
        cluster: cluster.clone(),
        share: failed_share(&worst.impact),
        size: worst.impact.size,
        since: worst.impact.since,
        workload: worst.workload,
    })
}

/// Gives the findings about failing requests their newest figures.
pub(crate) fn update_figures(
    incident: &mut Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
) {
    // While a repair takes effect, views describe the failure in the past tense. A falling rate would understate it.
    let is_recovering = incident.phase == Phase::Committed;
    for (cluster, findings) in &mut incident.targets {
        let current = |workload: &ObjectKey| {
            let mut targets = statuses
                .values()
                .filter(|status| status.key.cluster == *cluster);
            let service = targets.find_map(|status| status.traffic.service(workload))?;
            service
                .impact
                .as_ref()
                .filter(|impact| has_current_errors(impact))
        };
        for finding in findings {
            let Some(blame) = finding.outage.as_deref_mut() else {
                continue;
            };
            let (Some(newest), known) = (current(&blame.origin), &mut blame.impact) else {
                continue;
            };
            if known.kind != ImpactKind::Errors || (is_recovering && newest.size <= known.size) {
                continue;
            }
            (known.size, known.stage) = (newest.size, newest.stage);
            known.evidence.clone_from(&newest.evidence);
            let measured = finding.symptom.evidence.iter_mut();
            for evidence in measured.filter(|evidence| evidence.field == "metrics") {
                if let Some(impact) = current(&evidence.object) {
                    evidence.text = truncate(&impact.evidence, Evidence::MAX_TEXT_BYTES);
                }
            }
        }
    }
}
