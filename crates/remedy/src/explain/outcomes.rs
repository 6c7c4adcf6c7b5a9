//! Lowers the rank of a suspect whose revert has failed the same service before.
//!
//! Assumptions: workloads with the same kind, namespace and name are one service, in any cluster and application.

use super::Outage;
use crate::ladder::outcomes::COUNTS_FOR;
use regraft_model::incident::OutcomeKind;
use regraft_model::{Incident, ObjectKey, Plan};

/// The objects that a plan reverts, by the text of their keys.
pub(super) fn reverted_by(plan: &Plan) -> impl Iterator<Item = &String> {
    let rollback = plan.undoes();
    let suspects = rollback.suspect_inputs.keys();
    suspects.chain(rollback.restored_inputs.keys())
}

/// Why the revert of an object ranks lower; none unless regraft took back its newest revert for this origin.
pub(super) fn demotion(
    outage: &Outage,
    object: &ObjectKey,
    incidents: &[&Incident],
) -> Option<String> {
    let (origin, name) = (&outage.origin, object.to_string());
    let since = origin.impact.since;
    let about_origin = incidents.iter().filter_map(|incident| {
        let mut outages = incident.outages();
        let (cluster, _) = outages.find(|(_, blame)| blame.origin == origin.workload)?;
        Some((*incident, cluster))
    });
    let verdicts = about_origin.flat_map(|(incident, cluster)| {
        let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
        let repairs = incident.repairs().enumerate();
        repairs.filter_map(move |(index, repair)| {
            let has_failed = index < incident.attempts.len();
            (has_failed || outcome == Some(OutcomeKind::Verified))
                .then_some((repair, has_failed, incident, cluster))
        })
    });
    let (_, has_failed, incident, cluster) = verdicts
        .filter(|(repair, ..)| repair.at < since && since < repair.at.plus(COUNTS_FOR))
        .filter(|(repair, ..)| reverted_by(repair.plan).any(|reverted| *reverted == name))
        .max_by_key(|(repair, ..)| repair.at)?;
    has_failed.then(|| {
        format!(
            "a revert of {object} ranks lower: the last one did not help {} in {cluster} (incident {})",
            origin.workload.qualified_name(),
            incident.id
        )
    })
}
