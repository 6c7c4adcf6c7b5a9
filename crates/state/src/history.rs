//! The releases of each target, with their verdicts.
//!
//! Expected flow: a target reports its newest release in its status, and the state copies it here. An incident adds its blame.
//! Guarantees: a target keeps at most [`MAX_RELEASES`]. No [`crate::view::View`] holds them: a member reads them from its disk.

use crate::bad_versions;
use crate::machine::Halt;
use crate::store::{Read, ReadError, Walk};
use crate::table;
use crate::transaction::Transaction;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::history::{Release, ReleaseBlame, ReleaseVerdict};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Answer;
use regraft_model::{Finding, Guard, Incident, TargetKey};

/// Most releases of one target.
pub const MAX_RELEASES: u64 = 30;
/// The targets of a large fleet share this many, because each snapshot carries them.
pub const MAX_FLEET_RELEASES: u64 = 60_000;
/// A good release, a bad one, and its revert.
pub const MIN_RELEASES: u64 = 3;

/// The releases of a target, newest first. Errors: the store, or a record, cannot be read.
pub fn releases(read: &dyn Read, target: &TargetKey) -> Result<Vec<Release>, ReadError> {
    let mut found = Vec::new();
    read.scan(table::releases(target).as_bytes(), &mut |_, value| {
        found.push(serde_json::from_slice(value));
        Walk::Continue
    })?;
    let found: Result<_, _> = found.into_iter().rev().collect();
    found.map_err(|error| ReadError(format!("a release of {target} cannot be read: {error}")))
}

/// Copies the release of a status.
pub(crate) fn record(transaction: &mut Transaction<'_>, status: &TargetStatus) -> Result<(), Halt> {
    let Some(reported) = status.release.as_deref() else {
        return Ok(());
    };
    let key = table::release(&status.key, reported.number);
    let known: Option<Release> = transaction.get(&key)?;
    if known.is_none() {
        make_room(transaction, &status.key, reported.number)?;
    }
    let has_passed = reported.result.is_verified()
        && !known
            .as_ref()
            .is_some_and(|known| known.result.is_verified());
    let mut blame = known.as_ref().and_then(|known| known.blame.clone());
    if let Some(ReleaseBlame { incident, .. }) = blame.as_ref().filter(|_| has_passed)
        && !transaction
            .get::<Incident>(&table::incident(table::prefix::INCIDENTS, incident))?
            .is_some_and(|incident| incident.is_open())
    {
        // A release that passes after its incident was not the cause.
        blame = None;
    }
    if has_passed && blame.is_none() && reported.result == ReleaseVerdict::Good {
        bad_versions::weaken(transaction, reported)?;
    }
    let was_good = known
        .as_ref()
        .is_some_and(|known| known.result == ReleaseVerdict::Good);
    if was_good && reported.is_withdrawn {
        bad_versions::restore(transaction, reported)?;
    }
    if has_passed && blame.is_none() {
        bad_versions::mark_reverted_by_people(transaction, &status.key, reported)?;
    }
    let release = Release {
        blame,
        versions: Vec::new(),
        ..reported.clone()
    };
    if known.as_ref() == Some(&release) {
        return Ok(());
    }
    transaction.put(key, &release)
}

/// Blames the releases that an incident suspects now, and clears those that it suspected before.
pub(crate) fn blame(transaction: &mut Transaction<'_>, incident: &Incident) -> Result<(), Halt> {
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    // A failure outside Git often has a doubtful suspect. Its author must not hear that the release failed.
    let is_proven = incident
        .guards
        .iter()
        .any(|result| (result.guard, result.answer) == (Guard::Evidence, Answer::Passed));
    let is_doubtful = match incident.planned_suspects() {
        _ if is_cleared(incident) => false,
        [] => outcome == Some(OutcomeKind::Superseded),
        _ => !is_proven && incident.committed.is_none(),
    };
    // An ended incident is saved again when somebody acknowledges it.
    let has_no_news = incident.ended_at.map_or(
        incident.plan.is_none() && incident.attempts.is_empty(),
        |at| at < transaction.now,
    );
    // A revert that made things worse says nothing about the release.
    if incident.details.is_none() || has_no_news || incident.was_made_worse() || is_doubtful {
        return Ok(());
    }
    for (cluster, findings) in &incident.targets {
        let target = TargetKey::new(&incident.application, cluster);
        let all = transaction.all::<Release>(&table::releases(&target))?;
        let blamed = blamed(
            incident,
            findings,
            &Vec::from_iter(all.iter().map(|(_, release)| release)),
        );
        for (key, mut release) in all {
            let blame = match &release.blame {
                // A measured failure says more than the rollback that a person asks for.
                Some(known) if incident.request.is_some() && known.incident != incident.id => {
                    continue;
                }
                _ if blamed.contains(&release.number) => Some(ReleaseBlame {
                    incident: incident.id.clone(),
                    symptom: symptom(incident, findings),
                    commit: (incident.planned_suspects().last().cloned())
                        .filter(|_| !incident.planned_suspects().contains(&release.revision)),
                }),
                other => other.clone().filter(|blame| blame.incident != incident.id),
            };
            if std::mem::replace(&mut release.blame, blame) != release.blame {
                transaction.put(key, &release)?;
            }
        }
    }
    Ok(())
}

/// A veto clears the releases of an incident, also after its end.
pub(crate) fn clear_all_of(
    transaction: &mut Transaction<'_>,
    incident: &Incident,
) -> Result<(), Halt> {
    for cluster in incident.targets.keys() {
        let prefix = table::releases(&TargetKey::new(&incident.application, cluster));
        for (key, mut release) in transaction.all::<Release>(&prefix)? {
            if release
                .blame
                .take_if(|blame| blame.incident == incident.id)
                .is_some()
            {
                transaction.put(key, &release)?;
            }
        }
    }
    Ok(())
}

pub(crate) fn forget_target(
    transaction: &mut Transaction<'_>,
    target: &TargetKey,
) -> Result<(), Halt> {
    let keys = transaction.keys(table::releases(target).as_bytes())?;
    if !keys.is_empty() {
        let targets: u64 = transaction.get(table::HISTORY_COUNT)?.unwrap_or_default();
        transaction.put(table::HISTORY_COUNT.to_owned(), &targets.saturating_sub(1))?;
    }
    keys.into_iter().for_each(|key| transaction.delete(key));
    Ok(())
}

/// How a release failed, without any name.
pub(crate) fn symptom(incident: &Incident, findings: &[Finding]) -> String {
    let impact = findings
        .iter()
        .find_map(|finding| Some(&finding.outage.as_ref()?.impact));
    match impact.filter(|impact| impact.size.0 > 0) {
        Some(impact) => impact.evidence.clone(),
        None if incident.request.is_some() => "a person asked for its rollback".to_owned(),
        None => incident.class.to_string(),
    }
}

/// Whether the failure ended by itself, or a person rejected the revert.
fn is_cleared(incident: &Incident) -> bool {
    incident
        .outcome
        .as_ref()
        .is_some_and(|outcome| matches!(outcome.kind, OutcomeKind::Recovered | OutcomeKind::Vetoed))
}

/// The numbers of the suspects among these releases, which are oldest first.
fn blamed(incident: &Incident, findings: &[Finding], releases: &[&Release]) -> Vec<u64> {
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    let suspects = incident.planned_suspects();
    if is_cleared(incident) {
        return Vec::new();
    }
    let named = releases
        .iter()
        .filter(|release| suspects.contains(&release.revision));
    let named = Vec::from_iter(named.map(|release| release.number));
    if !named.is_empty() {
        return named;
    }
    // A poll may bring several commits, and a first release has nothing to go back to.
    let is_own_failure = |finding: &Finding| {
        finding.outage.is_none()
            && finding.outside.is_empty()
            && finding.change != Change::Unchanged
    };
    let has_paged = outcome == Some(OutcomeKind::Escalated)
        && incident.attempts.is_empty()
        && findings.iter().any(is_own_failure);
    let ran = releases
        .iter()
        .rfind(|release| release.tree == incident.suspect_tree && release.at <= incident.opened_at);
    let ran =
        ran.filter(|release| !suspects.is_empty() || (has_paged && !release.result.is_verified()));
    Vec::from_iter(ran.map(|release| release.number))
}

/// Closes the release before a new one, and drops the oldest.
fn make_room(
    transaction: &mut Transaction<'_>,
    target: &TargetKey,
    number: u64,
) -> Result<(), Halt> {
    let targets: u64 = transaction.get(table::HISTORY_COUNT)?.unwrap_or_default();
    let key = table::release(target, number.saturating_sub(1));
    let Some(mut previous) = transaction.get::<Release>(&key)? else {
        return transaction.put(table::HISTORY_COUNT.to_owned(), &(targets + 1));
    };
    if previous.result == ReleaseVerdict::Pending {
        previous.result = ReleaseVerdict::Replaced;
        transaction.put(key, &previous)?;
    }
    let kept = (MAX_FLEET_RELEASES / targets.max(1)).clamp(MIN_RELEASES, MAX_RELEASES);
    for old in (1..=number.saturating_sub(kept)).rev() {
        let key = table::release(target, old);
        if !transaction.has(key.as_bytes())? {
            break;
        }
        transaction.delete(key);
    }
    Ok(())
}
