//! Finds out whether a failure is the effect of a commit that its author has marked as intended.
//!
//! Guarantees: no wait outlasts the mark by more than [`LONGEST_BACK_OFF`]. The mark counts from the arrival of the commit, or from an
//! earlier start of the failure, and never by the committer's clock.

use super::suspects::SYNC;
use super::victims::is_callee;
use super::{diagnose, findings, outages};
use crate::case::Case;
use crate::disposition::{Culprit, Suspect};
use crate::guards::status;
use crate::history::InputHistory;
use crate::intent::intended_for;
use crate::later_commits::narrowed;
use crate::reasons::{Pending, WaitReason};
use crate::storm::failing_since;
use regraft_model::finding::Change;
use regraft_model::restart::LONGEST_BACK_OFF;
use regraft_model::waiting::{intended_until, was_intended};
use regraft_model::{Commit, Incident, Observation, Timestamp};

/// The wait for the end of a mark that covers the incident's failure.
pub(super) fn wait_for_mark(case: &Case<'_>, culprit: &Culprit) -> Option<Pending> {
    let pending = match culprit {
        Culprit::Commit(suspect) => of_suspect(case, suspect),
        // The evidence comes and goes during a long failure, and fades at its end.
        Culprit::Unclear(_) if has_suspect(case.incident) => intended_until(case.incident)
            .map(|until| Pending::until(until, WaitReason::Intended(None))),
        Culprit::Unclear(_) | Culprit::NoCommit(_) => wait_of_victim(case),
        Culprit::Intended(_) | Culprit::Replaced => None,
    };
    pending.filter(|pending| case.now < pending.until)
}

fn of_suspect(case: &Case<'_>, suspect: &Suspect) -> Option<Pending> {
    let is_marked = |commit: &Commit| intended_for(commit).is_some();
    if !case.history.commits.iter().any(is_marked) {
        return None;
    }
    // A later change of another field leaves the mark in force.
    let commits = narrowed(case, &InputHistory::of(case, &suspect.objects)).suspect_commits();
    let index = commits.iter().rposition(|commit| is_marked(commit))?;
    let marked = commits[index];
    let mut doubts = suspect.doubts.iter();
    let follows_failure = doubts.any(|doubt| doubt.observation == Observation::PossibleFix)
        || arrived_after_failure(case, marked);
    if follows_failure && !is_marked(commits[0]) {
        // A mark does not cover the failure of an earlier commit.
        return None;
    }
    let mut until = start_of_mark(case, marked)?.plus(intended_for(marked)?);
    if index + 1 < commits.len() {
        // A later commit either ends the intended failure, or is a suspect of its own.
        intended_until(case.incident)?;
        until = recovered_by(case).map_or(until, |recovered| recovered.min(until));
    }
    let reason = WaitReason::Intended(Some(marked.revision.clone()));
    Some(Pending::until(until, reason))
}

/// Whether any failure of the incident had begun when a commit reached its cluster.
fn arrived_after_failure(case: &Case<'_>, commit: &Commit) -> bool {
    findings(case).any(|(cluster, finding)| {
        let statuses = status(case, cluster).into_iter();
        let mut changes = statuses.flat_map(|status| &status.traffic.changes);
        changes.any(|change| {
            change.revision == commit.revision && change.at > failing_since(finding).plus(SYNC)
        })
    })
}

/// The earliest time that is known of a commit's arrival or of the failure.
fn start_of_mark(case: &Case<'_>, commit: &Commit) -> Option<Timestamp> {
    let mut times = Vec::new();
    for (cluster, finding) in findings(case) {
        times.push(finding.since);
        let trouble = finding.trouble.as_ref();
        times.extend(trouble.and_then(|trouble| Some(trouble.applied.as_ref()?.at)));
        let changes = status(case, cluster).into_iter();
        let changes = changes.flat_map(|status| &status.traffic.changes);
        let own = changes.filter(|change| change.revision == commit.revision);
        times.extend(own.map(|change| change.at));
    }
    times.into_iter().min()
}

/// When the newest commit has had its time to end the failure; none until every cluster of the incident runs it.
fn recovered_by(case: &Case<'_>) -> Option<Timestamp> {
    let mut latest = Timestamp::default();
    for cluster in case.incident.targets.keys() {
        let applied = status(case, cluster)?.applied.as_ref()?;
        if applied.tree != case.history.tip.id {
            return None;
        }
        latest = latest.max(applied.at);
    }
    Some(latest.plus(LONGEST_BACK_OFF))
}

/// The wait of an incident whose workloads fail because they call a service that another incident knows as stopped on purpose.
pub(super) fn wait_of_victim(case: &Case<'_>) -> Option<Pending> {
    case.incidents.iter().find_map(|other| {
        if other.id == case.incident.id || !was_intended(other) || !has_suspect(other) {
            return None;
        }
        let until = match other.ended_at {
            Some(at) => at.plus(LONGEST_BACK_OFF),
            None => intended_until(other)?,
        };
        (case.now < until && is_victim_of(case, other))
            .then(|| Pending::until(until, WaitReason::IntendedElsewhere(other.id.clone())))
    })
}

fn is_victim_of(case: &Case<'_>, other: &Incident) -> bool {
    let own = case.incident;
    let mut clusters = own.targets.keys().chain(own.signals.keys());
    if !clusters.all(|cluster| other.targets.contains_key(cluster)) {
        return false;
    }
    let diagnosis = diagnose(case);
    if let Some(cause) = diagnosis.likeliest().filter(|cause| is_callee(cause.cause)) {
        let mut stopped = other.targets.values().flatten();
        if stopped.any(|finding| finding.symptom.workload.qualified_name() == cause.subject) {
            return true;
        }
    }
    let all = outages(case.statuses, case.incidents.iter().copied());
    all.iter().any(|outage| {
        let began_before = outage.origin.impact.since <= other.opened_at;
        // An outage without a suspect is another fault, unless the intended change has just been undone.
        let is_effect = outage.accuses(&other.application) || (!other.is_open() && began_before);
        // Open connections can delay the effect for so long that the change is no likely suspect.
        let is_late_effect = began_before
            && outage.prime_suspect().is_none()
            && outage.suspects.iter().any(|suspect| {
                suspect.application == other.application && suspect.odds.is_at_silent_callee()
            });
        // An incident about another outage may share callers with this one.
        let is_own = own.outages().all(|(_, blame)| outage.has(&blame.origin));
        is_own && outage.concerns(own) && (is_late_effect || (is_effect && outage.concerns(other)))
    })
}

fn has_suspect(incident: &Incident) -> bool {
    let mut findings = incident.targets.values().flatten();
    findings.any(|finding| finding.change == Change::Changed)
}
