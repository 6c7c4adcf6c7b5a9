//! The fleet's memory of the versions whose revert helped.
//!
//! Guarantees: only a measured failure marks a version, so no team can mark one by asking for a rollback. `regraft veto`
//! removes the marks of its incident.

use crate::command::{RejectionReason, Response};
use crate::machine::{Halt, rejected};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use crate::{audit, history};
use regraft_model::history::Release;
use regraft_model::version::{BadVersion, FailedIn, Version, VersionChange};
use regraft_model::{Incident, IncidentId, TargetKey};

/// Marks the versions that a verified repair has reverted.
pub(crate) fn mark(transaction: &mut Transaction<'_>, incident: &Incident) -> Result<(), Halt> {
    let reverted = incident
        .plan
        .iter()
        .flat_map(|plan| &plan.undoes().versions);
    mark_all(transaction, incident, reverted)
}

/// Marks the versions of a bad release that people have replaced with the earlier ones, now that those have `passed`.
pub(crate) fn mark_reverted_by_people(
    transaction: &mut Transaction<'_>,
    target: &TargetKey,
    passed: &Release,
) -> Result<(), Halt> {
    let key = table::release(target, passed.number.saturating_sub(1));
    let Some(Release {
        blame: Some(blame),
        changes,
        ..
    }) = transaction.get(&key)?
    else {
        return Ok(());
    };
    let incident =
        transaction.get::<Incident>(&table::incident(prefix::INCIDENTS, &blame.incident))?;
    // regraft's own revert has its own verification.
    let Some(incident) = incident.filter(|incident| incident.repairs().next().is_none()) else {
        return Ok(());
    };
    let is_reverted = |bad: &&VersionChange| {
        let mut planned = incident.plan.iter().map(|plan| &plan.undoes().versions);
        passed.changes.iter().any(|new| new.undoes(bad))
            && planned.all(|versions| versions.iter().any(|change| change.to == bad.to))
    };
    mark_all(transaction, &incident, changes.iter().filter(is_reverted))
}

fn mark_all<'a>(
    transaction: &mut Transaction<'_>,
    incident: &Incident,
    reverted: impl Iterator<Item = &'a VersionChange>,
) -> Result<(), Halt> {
    let (Some((cluster, findings)), None) = (incident.targets.first_key_value(), &incident.request)
    else {
        return Ok(());
    };
    for change in reverted {
        // The first team keeps its say over the mark.
        if transaction
            .get::<BadVersion>(&table::bad_version(&change.to))?
            .is_some_and(|known| !known.is_weakened)
        {
            continue;
        }
        let mark = BadVersion {
            version: change.to.clone(),
            symptom: history::symptom(incident, findings),
            at: transaction.now,
            origin: Some(FailedIn {
                application: incident.application.clone(),
                repository: incident.repository.clone(),
                cluster: cluster.clone(),
                incident: incident.id.clone(),
            }),
            is_weakened: false,
        };
        transaction.put(table::bad_version(&mark.version), &mark)?;
        let all = transaction.all::<BadVersion>(prefix::BAD_VERSIONS)?;
        if all.len() > BadVersion::MAX
            && let Some((key, _)) = all.into_iter().min_by_key(|(_, mark)| mark.at)
        {
            transaction.delete(key);
        }
    }
    Ok(())
}

/// Weakens the marks of the versions that a good release has brought, and that have run.
pub(crate) fn weaken(transaction: &mut Transaction<'_>, release: &Release) -> Result<(), Halt> {
    set_weakened(transaction, release, true)
}

/// Gives those marks their force back, because regraft has withdrawn the verdict.
pub(crate) fn restore(transaction: &mut Transaction<'_>, release: &Release) -> Result<(), Halt> {
    set_weakened(transaction, release, false)
}

fn set_weakened(
    transaction: &mut Transaction<'_>,
    release: &Release,
    is_weakened: bool,
) -> Result<(), Halt> {
    let changes = release.changes.iter();
    for change in changes.filter(|change| !release.untried.contains(&change.to)) {
        let key = table::bad_version(&change.to);
        if let Some(mark) = transaction.get::<BadVersion>(&key)? {
            transaction.put(
                key,
                &BadVersion {
                    is_weakened,
                    ..mark
                },
            )?;
        }
    }
    Ok(())
}

pub(crate) fn clear(
    transaction: &mut Transaction<'_>,
    version: &Version,
    reason: &str,
) -> Result<Response, Halt> {
    let key = table::bad_version(version);
    let Some(origin) = transaction
        .get::<BadVersion>(&key)?
        .and_then(|mark| mark.origin)
    else {
        return Ok(rejected(
            RejectionReason::NotFound,
            format!("{version} is not marked as bad"),
        ));
    };
    transaction.delete(key);
    audit::append(
        transaction,
        "VersionCleared",
        origin.incident.as_str(),
        format!("{version}: {reason}"),
    )?;
    Ok(Response::Done)
}

pub(crate) fn clear_all_of(
    transaction: &mut Transaction<'_>,
    incident: &IncidentId,
) -> Result<(), Halt> {
    for (key, mark) in transaction.all::<BadVersion>(prefix::BAD_VERSIONS)? {
        if mark
            .origin
            .is_some_and(|origin| origin.incident == *incident)
        {
            transaction.delete(key);
        }
    }
    Ok(())
}
