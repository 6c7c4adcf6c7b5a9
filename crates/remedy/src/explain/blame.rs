//! Finds the failing workloads that a commit may have broken.

use super::{current, external_cause};
use crate::actions::restart::most_urgent_leak;
use crate::case::{Basis, Case};
use crate::guards::status;
use crate::reasons::PageReason;
use crate::storm::failing_since;
use regraft_model::finding::Change;
use regraft_model::{ClusterName, Finding, ObjectKey, Seconds, Trouble};
use std::collections::BTreeSet;

/// The failing workloads whose inputs commits changed, or why no commit is to blame.
pub(super) fn failing_workloads(case: &Case<'_>) -> Result<BTreeSet<ObjectKey>, PageReason> {
    let blamed = repaired(case);
    if blamed.is_empty() {
        return Err(no_commit_to_blame(case));
    }
    Ok(blamed)
}

/// The workloads whose inputs a rollback has to restore.
pub(crate) fn repaired(case: &Case<'_>) -> BTreeSet<ObjectKey> {
    match case.incident.class.signal() {
        None if case.incident.request.is_some() => crate::requested::changed_objects(case),
        None => blamed(case)
            .flat_map(|(_, finding)| suspect_objects(finding))
            .collect(),
        Some(_) => most_urgent_leak(case)
            .map(|signal| signal.workload.clone())
            .into_iter()
            .collect(),
    }
}

/// The objects whose changes a finding blames.
pub(crate) fn suspect_objects(finding: &Finding) -> BTreeSet<ObjectKey> {
    match &finding.outage {
        Some(blame) if !blame.objects.is_empty() => blame.objects.clone(),
        _ => BTreeSet::from([finding.symptom.workload.clone()]),
    }
}

/// The findings that commits of the history may have caused.
pub(crate) fn blamed<'a>(
    case: &Case<'a>,
) -> impl Iterator<Item = (&'a ClusterName, &'a Finding)> + use<'a> {
    let wanted = match case.basis {
        Basis::Verified => Change::Changed,
        Basis::Earlier => Change::Unchanged,
    };
    let case = case.clone();
    findings(&case).filter(move |(cluster, finding)| {
        finding.change == wanted
            && external_cause(&case, current(&case, cluster, finding)).is_none()
    })
}

/// The troubles of the workloads that commits may have broken.
pub(crate) fn troubles<'a>(case: &Case<'a>) -> Vec<(&'a ObjectKey, &'a Trouble)> {
    blamed(case)
        .filter_map(|(_, finding)| Some((&finding.symptom.workload, finding.trouble.as_ref()?)))
        .collect()
}

/// All findings of the incident with their clusters.
pub(crate) fn findings<'a>(
    case: &Case<'a>,
) -> impl Iterator<Item = (&'a ClusterName, &'a Finding)> + use<'a> {
    let incident = case.incident;
    incident
        .targets
        .iter()
        .flat_map(|(cluster, findings)| findings.iter().map(move |finding| (cluster, finding)))
}

/// Whether a failure began together with the blamed ones, so that they may share a cause.
pub(crate) fn began_with_blamed(case: &Case<'_>, finding: &Finding, window: Seconds) -> bool {
    let window_ms = window.as_millis();
    let apart_ms = |other| failing_since(finding).0.abs_diff(failing_since(other).0);
    blamed(case).any(|(_, other)| apart_ms(other) <= window_ms.unsigned_abs())
}

fn no_commit_to_blame(case: &Case<'_>) -> PageReason {
    let unknown = findings(case).find(|(_, finding)| finding.change == Change::Unknown);
    if let Some((cluster, finding)) = unknown {
        let workload = &finding.symptom.workload;
        let status = status(case, cluster);
        let name = workload.to_string();
        if status.is_some_and(|status| {
            status.unsettled.unverified.contains(&name)
                || (status.verified.is_some() && status.untried.contains_key(&name))
        }) {
            let message = format!(
                "{workload} was never verified in {cluster}, so it has no revision to roll back to; fix it with a commit"
            );
            return PageReason::NoVerifiedRevision(message);
        }
        return PageReason::NoVerifiedRevision(format!(
            "no revision of {} was ever verified in {cluster}, so there is none to roll back to for {}; fix it with a \
                 commit",
            case.application.name, finding.symptom.workload
        ));
    }
    let since = case.history.from.short();
    let later = case.history.commits.len();
    let stay = match later {
        0 => String::new(),
        _ => "; commits made after the failure began stay in place".to_owned(),
    };
    PageReason::NoCommitToBlame(format!(
        "no commit since {since} changed the failing workloads before they began to fail; check their dependencies{stay}"
    ))
}
