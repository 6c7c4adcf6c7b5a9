//! What the users of an incident's services suffer now. An incident stores only the symptom that opened it.

use super::Tense;
use super::figures::failed_share;
use crate::explain::{affected_by, has_current_errors};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::ImpactKind;
use regraft_model::text::truncate;
use regraft_model::{
    ClusterName, Evidence, Finding, Incident, ObjectKey, Phase, TargetKey, Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The service with the largest share of failing requests, of those that an incident affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailingRequests {
    /// Its cluster.
    pub cluster: ClusterName,
    /// Its workload.
    pub workload: ObjectKey,
    /// The share for people, as `62%`; absent if its source measures none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<String>,
    /// When they began to fail.
    pub since: Timestamp,
}

impl FailingRequests {
    /// `62% of requests to web are failing`.
    #[must_use]
    pub fn clause(&self, tense: Tense) -> String {
        let (name, are) = (&self.workload.name, tense.are());
        match &self.share {
            Some(share) => format!("{share} of requests to {name} {are} failing"),
            None => format!("Requests to {name} {are} failing"),
        }
    }

    /// The same as a sentence, with the cluster and the time.
    #[must_use]
    pub fn describe(&self, tense: Tense) -> String {
        let (clause, start) = (self.clause(tense), tense.starting(self.since));
        format!("{clause} in {}, {start}.", self.cluster)
    }
}

/// Brings a copy of an incident up to date for people. An incident about failing requests gets their newest figures. For any
/// other incident, this returns the failing requests that its own evidence lacks. No decision may read the copy.
#[must_use]
pub fn update(
    incident: &mut Incident,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
) -> Option<FailingRequests> {
    let is_about_errors = incident
        .outages()
        .any(|(_, blame)| blame.impact.kind == ImpactKind::Errors);
    if is_about_errors {
        update_figures(incident, statuses);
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
        cluster: cluster.clone(),
        share: failed_share(&worst.impact),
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
