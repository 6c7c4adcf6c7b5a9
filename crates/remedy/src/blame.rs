//! Which failing workloads a commit can be to blame for.

use crate::actions::restart::first_full;
use crate::case::{Basis, Case, Stop};
use crate::diagnosis::{current, excuse};
use crate::storm::failing_since;
use regraft_model::finding::Change;
use regraft_model::{ClusterName, Finding, ObjectKey, Seconds, TargetKey, Trouble};
use std::collections::BTreeSet;

/// The failing workloads whose inputs commits changed, or why no commit is to blame.
pub(crate) fn failing_workloads(case: &Case<'_>) -> Result<BTreeSet<ObjectKey>, Stop> {
    let blamed = repaired(case);
    if blamed.is_empty() {
        return Err(no_commit_to_blame(case));
    }
    Ok(blamed)
}

/// The workloads that a rollback has to give back what they ran on.
pub(crate) fn repaired(case: &Case<'_>) -> BTreeSet<ObjectKey> {
    match case.incident.class.signal() {
        None => blamed(case)
            .map(|(_, finding)| finding.symptom.workload.clone())
            .collect(),
        Some(_) => first_full(case)
            .map(|signal| signal.workload.clone())
            .into_iter()
            .collect(),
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
        finding.change == wanted && excuse(&case, current(&case, cluster, finding)).is_none()
    })
}

/// How the troubles of workloads began that commits may have caused.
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

/// Whether a failure began together with those that a commit changed: then they may have one cause.
pub(crate) fn began_together(case: &Case<'_>, finding: &Finding, window: Seconds) -> bool {
    let window_ms = window.as_millis();
    let apart_ms = |other| failing_since(finding).0.abs_diff(failing_since(other).0);
    blamed(case).any(|(_, other)| apart_ms(other) <= window_ms.unsigned_abs())
}

fn no_commit_to_blame(case: &Case<'_>) -> Stop {
    let unknown = findings(case).find(|(_, finding)| finding.change == Change::Unknown);
    if let Some((cluster, finding)) = unknown {
        let workload = &finding.symptom.workload;
        let status = case
            .statuses
            .get(&TargetKey::new(&case.application.name, cluster));
        if status.is_some_and(|status| status.unsettled.unverified.contains(&workload.to_string()))
        {
            let message = format!(
                "{workload} was never verified in {cluster}, so it has no revision to go back to; fix it with a commit"
            );
            return Stop::escalate("NoVerifiedRevision", message);
        }
        return Stop::escalate(
            "NoVerifiedRevision",
            format!(
                "no revision of {} was ever verified in {cluster}, so there is none to go back to for {}; fix it with a \
                 commit",
                case.application.name, finding.symptom.workload
            ),
        );
    }
    let since = case.history.from.short();
    let later = case.history.commits.len();
    let stay = match later {
        0 => String::new(),
        _ => "; what was committed after it began to fail stays".to_owned(),
    };
    Stop::escalate(
        "NoCommitToBlame",
        format!(
            "no commit since {since} changed what the failing workloads ran on when they began to fail; look at what they \
             depend on{stay}"
        ),
    )
}
