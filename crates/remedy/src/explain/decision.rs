//! The first step of a decision about an outage: does the evidence of this moment still ask this incident for a revert or a page?
//!
//! Guarantees: the incident's findings only say why it opened. Each decision finds the outage again in the newest statuses (I7).

use super::accusation::Accusation;
use super::{ALREADY_PAGED, Explained, Outage, outages, page_once};
use crate::actions::runbook;
use crate::case::{Basis, Case, Decision, Stop};
use crate::guards::{self, wait_for_clusters};
use crate::pipeline::{held_back, stopped};
use regraft_model::plan::Answer;
use regraft_model::{
    ApplicationName, ClusterName, Guard, GuardResult, Incident, Mode, ObjectKey, Phase, Ratio,
    Revision, TargetKey,
};
use std::cmp::Reverse;

/// From these odds on, a suspect explains the outage better than a commit that somebody has just reverted.
const STRONG: Ratio = Ratio::percent(2000);

/// The answer for an incident about an outage.
pub(super) enum Gate {
    /// Go on to a revert, with this result of the guard Evidence.
    Revert(GuardResult),
    /// The suspect is the last change of the failing workload itself, also if it was verified shortly before.
    OwnChange,
    /// No revert.
    Decided(Decision),
}

pub(super) fn gate(case: &Case<'_>, results: &[GuardResult]) -> Gate {
    let incident = case.incident;
    let all = outages(case.statuses, case.incidents.iter().copied());
    let own = Vec::from_iter(all.iter().filter(|outage| is_about(incident, outage)));
    let mut confirmed = own.iter().copied().filter(|outage| outage.is_confirmed());
    let accusing = confirmed
        .clone()
        .filter(|outage| outage.accuses(&incident.application))
        .min_by_key(|outage| Reverse(outage.prime_suspect().map(|suspect| suspect.odds.value())));
    if let Some(outage) = accusing {
        return with_suspect(case, outage, results);
    }
    let is_accused = own
        .iter()
        .any(|outage| outage.accuses(&incident.application));
    if !is_accused && is_fixed_by_person(case) {
        let stop = Stop::superseded(case, "a newer commit replaced the suspected change");
        return Gate::Decided(stopped(stop, results.to_vec()));
    }
    if let Some(outage) = confirmed.next() {
        return without_suspect(case, outage, results);
    }
    let reason = if own.is_empty() {
        "metrics show no failure right now"
    } else {
        "metrics have not yet confirmed that the failure continues"
    };
    let waiting = wait_for_clusters(case, reason.to_owned());
    Gate::Decided(held_back([results, &[waiting]].concat()))
}

/// The prime suspect is a change of the incident's application.
fn with_suspect(case: &Case<'_>, outage: &Outage, results: &[GuardResult]) -> Gate {
    if let Some(other) = handlers(case, outage).find(|other| other.is_open()) {
        return Gate::Decided(leave_to(case, other, results));
    }
    let fix = outage.pending_fix(case.now);
    if let Some(fix) = fix.or_else(|| possible_revert(case, outage)) {
        return Gate::Decided(wait(
            case,
            format!("metrics do not show yet whether {} is the fix", fix.short()),
            results,
        ));
    }
    // The verification compares with the recorded impact, and rates rise until it is confirmed.
    let mut findings = case.incident.targets.values().flatten();
    let is_followed =
        case.incident.phase == Phase::Open && findings.all(|finding| finding.outage.is_some());
    let is_recorded = |found: &Accusation<'_>| {
        // The playbook reads the recorded confidence.
        let mut clues = case
            .incident
            .targets
            .values()
            .flatten()
            .flat_map(|finding| &finding.clues);
        (!is_followed || clues.any(|clue| clue.weight == found.confidence()))
            && case.incident.outages().any(|(_, blame)| {
                (!is_followed || blame.impact.stage == outage.origin.impact.stage)
                    && blame.objects == found.objects
                    && blame.restores == found.suspect.restores
            })
    };
    let Some(found) = outage.accusation().filter(is_recorded) else {
        return Gate::Decided(wait(
            case,
            "regraft has found a new suspect commit, and is still adding it to the incident"
                .to_owned(),
            results,
        ));
    };
    let (suspect, evidence) = (found.suspect.named(), found.reasons);
    Gate::Revert(match found.odds.doubt() {
        Some(doubt) => guards::result(Guard::Evidence, Answer::Propose, doubt),
        None => guards::result(
            Guard::Evidence,
            Answer::Passed,
            format!("the prime suspect is {suspect}: {evidence}"),
        ),
    })
}

/// A person's commit to the origin that metrics cannot show yet, while the prime suspect is weak. If that commit has reverted the
/// cause, the cause is no suspect any more, and an innocent change has taken its place.
fn possible_revert<'a>(case: &Case<'a>, outage: &Outage) -> Option<&'a Revision> {
    let (origin, impact) = (&outage.origin, &outage.origin.impact);
    let key = TargetKey::new(&origin.application, &outage.cluster);
    let applied = case.statuses.get(&key)?.applied.as_ref()?;
    let mut repairs = case
        .incidents
        .iter()
        .flat_map(|incident| incident.repairs());
    let is_ours = repairs.any(|repair| *repair.committed == applied.revision);
    let is_due = applied.at.plus(impact.lag).min(case.rollout_deadline()) <= case.now;
    let is_weak = outage.prime_suspect()?.odds.value() < STRONG;
    (is_weak && applied.at > impact.since && !is_ours && !is_due).then_some(&applied.revision)
}

/// The prime suspect is another application's change, or there is none.
fn without_suspect(case: &Case<'_>, outage: &Outage, results: &[GuardResult]) -> Gate {
    let incident = case.incident;
    let goes_first = |other: &&Incident| {
        !other.is_outage() || !outage.is_handled_by(incident) || is_ahead(other, incident)
    };
    let decision = match handlers(case, outage).find(goes_first) {
        Some(other) if other.is_open() && other.is_outage() => {
            let message = format!("incident {} is handling the outage", other.id);
            Some(stopped(Stop::superseded(case, &message), results.to_vec()))
        }
        Some(other) => Some(leave_to(case, other, results)),
        None if outage.awaits_other_incident(case.now) => Some(wait(
            case,
            "failing pods or high load may still turn out to be the cause".to_owned(),
            results,
        )),
        None if outage.is_overdue(case.now)
            && case.incidents.iter().any(|other| {
                other.committed.is_none() && outage.has_just_ended(other, case.now)
            }) =>
        {
            Some(wait(
                case,
                "metrics do not show yet whether the last commit is the fix".to_owned(),
                results,
            ))
        }
        None => await_suspect(case, outage, results),
    };
    match decision {
        Some(decision) => Gate::Decided(decision),
        None if case.basis == Basis::Earlier && outage.broken_callees.is_empty() => Gate::OwnChange,
        None => Gate::Decided(page(case, outage, results)),
    }
}

/// The decision of an incident about failing pods that need not page, because they fail for an outage with its own incident.
pub(crate) fn leave_to_outage(case: &Case<'_>, results: &[GuardResult]) -> Option<Decision> {
    let incident = Some(case.incident).filter(|incident| !incident.is_outage())?;
    // A revert takes the suspect away before the pods are back.
    let repairs_ours =
        |other: &&&Incident| other.phase == Phase::Committed && is_repaired_by(incident, other);
    if let Some(other) = case.incidents.iter().find(repairs_ours) {
        return Some(leave_to(case, other, results));
    }
    let is_ours = |outage: &&Outage| subjects(incident, &outage.cluster).any(|key| outage.has(key));
    let all = outages(case.statuses, case.incidents.iter().copied());
    all.iter().filter(is_ours).find_map(|outage| {
        let mut others = handlers(case, outage).filter(|other| other.is_outage());
        match others.next() {
            // An undecided one without a suspect waits for this incident.
            Some(other) if other.phase != Phase::Open || outage.prime_suspect().is_some() => {
                Some(leave_to(case, other, results))
            }
            _ => await_suspect(case, outage, results),
        }
    })
}

/// Whether another incident is ahead of this one with one of its outages.
pub(crate) fn is_left_to_other(case: &Case<'_>) -> bool {
    let (own, all) = (
        case.incident,
        outages(case.statuses, case.incidents.iter().copied()),
    );
    let mut ours = all.iter().filter(|outage| outage.concerns(own));
    ours.any(|outage| {
        handlers(case, outage).any(|other| is_ahead(other, own) || !outage.is_handled_by(own))
    })
}

impl Outage {
    /// Whether an incident is about one of its failing services.
    #[must_use]
    pub fn concerns(&self, incident: &Incident) -> bool {
        is_about(incident, self)
            || self.is_handled_by(incident)
            || (incident.class.signal().is_none()
                && subjects(incident, &self.cluster).any(|key| self.has(key)))
    }
}

/// Whether the pods of an incident are the origin of an outage for which another one has committed a repair.
#[must_use]
pub fn is_repaired_by(incident: &Incident, other: &Incident) -> bool {
    let mut outages = other.outages();
    !incident.is_outage()
        && other.committed.is_some()
        && outages
            .any(|(cluster, blame)| subjects(incident, cluster).any(|key| *key == blame.origin))
}

/// The workloads that an incident is about in one cluster.
fn subjects<'a>(
    incident: &'a Incident,
    cluster: &ClusterName,
) -> impl Iterator<Item = &'a ObjectKey> {
    let findings = incident.targets.get(cluster).into_iter().flatten();
    let signals = incident.signals.get(cluster).into_iter().flatten();
    let failing = findings.map(|finding| &finding.symptom.workload);
    failing.chain(signals.map(|signal| &signal.workload))
}

/// The other incidents that deal with an outage, and page if this one would.
fn handlers<'a>(case: &'a Case<'_>, outage: &'a Outage) -> impl Iterator<Item = &'a Incident> {
    let others = case
        .incidents
        .iter()
        .copied()
        .filter(|other| other.id != case.incident.id && !other.is_retried());
    others.filter(|other| is_heard(case, &other.application) && outage.is_handled_by(other))
}

fn leave_to(case: &Case<'_>, other: &Incident, results: &[GuardResult]) -> Decision {
    if other.is_open() {
        return wait(
            case,
            format!("incident {} is handling the same failure", other.id),
            results,
        );
    }
    let message = format!(
        "incident {} has already paged for the same failure",
        other.id
    );
    stopped(Stop::escalate(ALREADY_PAGED, message), results.to_vec())
}

/// Waits while the application of the prime suspect should open its incident any moment.
fn await_suspect(case: &Case<'_>, outage: &Outage, results: &[GuardResult]) -> Option<Decision> {
    let (suspect, lag) = (outage.prime_suspect()?, outage.origin.impact.lag);
    let is_awaited = suspect.application != case.incident.application
        && is_heard(case, &suspect.application)
        && case.now < case.incident.phase_since.plus(lag).plus(lag);
    let message = format!(
        "regraft is about to repair {} of {}",
        suspect.named(),
        suspect.application
    );
    is_awaited.then(|| wait(case, message, results))
}

fn wait(case: &Case<'_>, message: String, results: &[GuardResult]) -> Decision {
    let passed = results
        .iter()
        .filter(|result| result.answer == Answer::Passed && result.guard != Guard::Evidence);
    let waiting = guards::result(
        Guard::Evidence,
        Answer::Wait(case.incident.deadline),
        message,
    );
    held_back(passed.cloned().chain([waiting]).collect())
}

/// Whether an outage is one that the incident opened for. Its origin may have become the victim of a deeper one since.
fn is_about(incident: &Incident, outage: &Outage) -> bool {
    let mut known = incident.outages();
    known.any(|(cluster, blame)| *cluster == outage.cluster && outage.has(&blame.origin))
}

/// Of two incidents about one outage, the one goes on that has acted or is older.
fn is_ahead(other: &Incident, own: &Incident) -> bool {
    let has_acted = other.phase != Phase::Open;
    has_acted || (other.opened_at, &other.id) < (own.opened_at, &own.id)
}

/// Whether another application's incident pages if this one would. That of another repository is taken to.
fn is_heard(case: &Case<'_>, name: &ApplicationName) -> bool {
    let other = case.fleet.applications.get(name);
    case.application.mode == Mode::Observe || other.is_none_or(|other| other.mode != Mode::Observe)
}

/// Whether somebody's commit has taken the suspect away. Metrics show the impact for a while after that.
fn is_fixed_by_person(case: &Case<'_>) -> bool {
    let incident = case.incident;
    let mut accused = incident
        .outages()
        .filter(|(_, blame)| !blame.objects.is_empty());
    incident.attempts.is_empty()
        && accused.any(|(cluster, _)| {
            let applied = guards::status(case, cluster).and_then(|status| status.applied.as_ref());
            applied.is_some_and(|applied| applied.tree != incident.suspect_tree)
        })
}

fn page(case: &Case<'_>, outage: &Outage, results: &[GuardResult]) -> Decision {
    let attempts = case.incident.attempts.iter();
    let tried = attempts.fold(outage.describe(), |text, attempt| {
        format!("{text}; {}", attempt.result)
    });
    let origin = &outage.origin.workload;
    // A known cause brings its own next action.
    let next = outage
        .broken_callees
        .is_empty()
        .then(|| format!("; start with the logs of {}", outage.first_to_check()));
    let reason = if case.incident.attempts.is_empty() {
        "NoCommitToBlame"
    } else {
        "NothingHelped"
    };
    let escalation = Decision::Escalate {
        reason: reason.to_owned(),
        message: tried + &next.unwrap_or_default(),
        guards: results.to_vec(),
        rejected: Vec::new(),
    };
    let mut page = page_once(case, escalation, Explained::Evidence);
    if let Decision::Escalate {
        reason, message, ..
    } = &mut page
        && reason != crate::ALREADY_PAGED
        && outage.origin.application == case.application.name
    {
        match runbook::for_outage(case, (&outage.cluster, origin), results.to_vec()) {
            Ok(decision) => return decision,
            Err(why) => {
                message.extend(why.map(|why| format!("; its runbook did not start: {why}")))
            }
        }
    }
    page
}
