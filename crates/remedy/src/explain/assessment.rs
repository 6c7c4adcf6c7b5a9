//! Gathers what regraft knows about failing pods or requests into an [`Assessment`]. It decides nothing.
//!
//! Guarantees: the incident's findings only say why it opened. Each assessment finds the failure again in the newest statuses (I7).

use super::accusation::Accusation;
use super::attempted_fix::{awaited_fix, inseparable_fix};
use super::blame::failing_workloads;
use super::doubts::{self, cause_elsewhere, coinciding_failure, unconfirmed_coinciding_failure};
use super::intended::wait_for_mark;
use super::own_change::{earlier_failure, owner_of_earlier_failure};
use super::ownership::{is_about, owner_of_outage};
use super::siblings::fails_with_sibling;
use super::{Outage, current, diagnose, external_cause, findings, outages};
use crate::case::{Basis, Case};
use crate::disposition::{Assessment, Culprit, Owner, Suspect};
use crate::guards::{self, wait_for_clusters};
use crate::history::InputHistory;
use crate::reasons::{PageReason, Pending, WaitReason};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::{Cause, Issue, ObjectKey, Phase, Ratio, Revision, TargetKey};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// From these odds on, a suspect explains the outage better than a commit that somebody has just reverted.
const STRONG: Ratio = Ratio::percent(2000);

/// Assesses an incident about a failure.
pub(crate) fn assess(case: &Case<'_>) -> Assessment {
    let mut assessment = if case.incident.is_outage() {
        assess_outage(case)
    } else {
        assess_pods(case)
    };
    if let Some(pending) = wait_for_mark(case, &assessment.culprit) {
        assessment.culprit = Culprit::Intended(pending);
    }
    assessment
}

fn assess_pods(case: &Case<'_>) -> Assessment {
    let culprit = culprit_of_pods(case);
    let is_contested = matches!(&culprit, Culprit::Commit(suspect) if suspect.is_contested);
    let owner = is_contested.then(|| owner_of_earlier_failure(case));
    Assessment {
        owner: owner.flatten().unwrap_or(Owner::This),
        culprit,
    }
}

fn culprit_of_pods(case: &Case<'_>) -> Culprit {
    if let Some(reason) = guards::outside_git(case).or_else(|| fails_with_sibling(case)) {
        return Culprit::NoCommit(reason);
    }
    if case.incident.attempts.is_empty() {
        return own_change(case);
    }
    let attempts = case.incident.attempts.iter();
    let results: Vec<&str> = attempts.map(|attempt| attempt.result.as_str()).collect();
    Culprit::NoCommit(PageReason::NothingHelped(results.join("; ")))
}

fn assess_outage(case: &Case<'_>) -> Assessment {
    let incident = case.incident;
    let mut own = outages(case.statuses, case.incidents.iter().copied());
    own.retain(|outage| is_about(incident, outage));
    let accuses_us = |outage: &&Outage| outage.accuses(&incident.application);
    let mut confirmed = own.iter().filter(|outage| outage.is_confirmed());
    let accusing = confirmed
        .clone()
        .filter(accuses_us)
        .min_by_key(|outage| Reverse(outage.prime_suspect().map(|suspect| suspect.odds.value())));
    let outage = accusing.or_else(|| confirmed.next());
    let is_accused = own.iter().any(|outage| accuses_us(&outage));
    let culprit = match outage {
        _ if !is_accused && is_fixed_by_person(case) => Culprit::Replaced,
        Some(outage) if let Some(service) = outage.restarting(case.now) => {
            let reason = WaitReason::Restart(service.to_owned());
            Culprit::Unclear(Pending::open_ended(case, reason))
        }
        Some(outage) if accusing.is_some() => accused_change(case, outage),
        Some(outage) => culprit_without_suspect(case, outage),
        None if own.is_empty() => Culprit::Unclear(wait_for_clusters(case, WaitReason::NoOutage)),
        None => Culprit::Unclear(wait_for_clusters(case, WaitReason::NotConfirmed)),
    };
    Assessment {
        owner: outage.map_or(Owner::This, |outage| owner_of_outage(case, outage)),
        culprit,
    }
}

/// The culprit of an outage whose prime suspect is a change of the incident's application.
fn accused_change(case: &Case<'_>, outage: &Outage) -> Culprit {
    let unclear = |reason| Culprit::Unclear(Pending::open_ended(case, reason));
    let fix = outage.pending_fix(case.now);
    if let Some(fix) = fix.or_else(|| possible_revert(case, outage)) {
        return unclear(WaitReason::PossibleFix(Some(fix.clone())));
    }
    if outage.awaits_evidence(case.now) {
        return unclear(WaitReason::NotConfirmed);
    }
    let accusation = outage.accusation();
    let Some(accusation) = accusation.filter(|found| is_recorded(case, outage, found)) else {
        return unclear(WaitReason::NewSuspect);
    };
    blame_commits(case, |suspect| {
        let (name, reasons) = (accusation.suspect.named(), &accusation.reasons);
        suspect.evidence = format!("the prime suspect is {name}: {reasons}");
        suspect
            .doubts
            .extend(outage.denial(&case.application.policy));
        suspect.doubts.extend(cause_elsewhere(case));
        suspect.doubts.extend(accusation.odds.doubts());
        let fix = inseparable_fix(case, outage, &suspect.objects);
        suspect.doubts.extend(fix);
    })
}

/// The culprit of an outage whose prime suspect is another application's change, or that has none.
fn culprit_without_suspect(case: &Case<'_>, outage: &Outage) -> Culprit {
    if case.basis == Basis::Earlier && outage.broken_callees.is_empty() {
        // The last change of the failing workload counts, although it was verified shortly before.
        let mut culprit = own_change(case);
        if let Culprit::Commit(suspect) = &mut culprit {
            suspect
                .doubts
                .extend(outage.denial(&case.application.policy));
        }
        return culprit;
    }
    let mut message = outage.describe();
    for attempt in &case.incident.attempts {
        message += &format!("; {}", attempt.result);
    }
    // A known cause brings its own next action.
    if outage.broken_callees.is_empty() {
        message += &format!("; start with the logs of {}", outage.first_to_check());
    }
    let is_ours = outage.origin.application == case.application.name;
    Culprit::NoCommit(PageReason::UnexplainedOutage {
        cluster: outage.cluster.clone(),
        origin: is_ours.then(|| Box::new(outage.origin.workload.clone())),
        message,
    })
}

/// The culprit of a failure that the workloads' own commits may have caused.
fn own_change(case: &Case<'_>) -> Culprit {
    blame_commits(case, |suspect| {
        let coinciding = coinciding_failure(case);
        let earlier = earlier_failure(case);
        suspect.evidence = format!("{}, and only the new pods are failing", guards::sight(case));
        let has_other_cause =
            earlier.is_some() || (coinciding.is_some() && case.basis == Basis::Earlier);
        suspect.is_contested = has_other_cause && !case.incident.is_approved();
        if suspect.missing_evidence.is_none() && !guards::still_fails(case) {
            suspect.missing_evidence = Some(wait_for_clusters(case, WaitReason::NoFailingPods));
        }
        if suspect.missing_evidence.is_none() && coinciding.is_none() {
            suspect.missing_evidence = unconfirmed_coinciding_failure(case);
        }
        let inputs = InputHistory::of(case, &suspect.objects);
        suspect.doubts.extend(earlier.into_iter().chain(coinciding));
        suspect.doubts.extend(doubts::of_own_change(case, &inputs));
        if suspect.missing_evidence.is_none() && doubts::possible_fix(case, &inputs).is_some() {
            suspect.missing_evidence = awaited_fix(case, &inputs);
        }
    })
}

/// Blames the commits that changed the failing objects, unless something rules them out. `weigh` adds the evidence about them.
fn blame_commits(case: &Case<'_>, weigh: impl FnOnce(&mut Suspect)) -> Culprit {
    if let Some(external) = external_culprit(case) {
        return external;
    }
    match guards::outside_git(case).map_or_else(|| failing_workloads(case), Err) {
        Ok(objects) => {
            let mut suspect = unweighed_suspect(case, objects);
            weigh(&mut suspect);
            Culprit::Commit(suspect)
        }
        Err(reason) => {
            guards::memory_first(case).map_or(Culprit::NoCommit(reason), Culprit::Unclear)
        }
    }
}

fn unweighed_suspect(case: &Case<'_>, objects: BTreeSet<ObjectKey>) -> Suspect {
    Suspect {
        objects,
        issue: case.incident.class.issue().unwrap_or(Issue::BadRelease),
        diagnosis: diagnose(case),
        evidence: String::new(),
        doubts: Vec::new(),
        is_contested: false,
        missing_evidence: guards::missing_evidence(case),
    }
}

/// A cause outside Git, if every finding has one.
fn external_culprit(case: &Case<'_>) -> Option<Culprit> {
    let causes = findings(case)
        .map(|(cluster, finding)| external_cause(case, current(case, cluster, finding)));
    let cause = causes.collect::<Option<Vec<_>>>()?.into_iter().next()?;
    let mut clusters = case.incident.targets.keys();
    let fails_now = clusters.any(|cluster| {
        guards::status(case, cluster).is_some_and(|status| !status.findings.is_empty())
    });
    Some(
        if !fails_now || diagnose(case).likeliest().is_none_or(may_recover) {
            Culprit::Unclear(wait_for_clusters(case, WaitReason::ExternalCause(cause)))
        } else {
            Culprit::NoCommit(PageReason::ExternalCause(cause))
        },
    )
}

/// Whether waiting can help: nodes and registries come back, autoscalers add nodes, and callers restart.
fn may_recover(cause: &Hypothesis) -> bool {
    // The only evidence against a decisive cause is that it has ended.
    let is_back = !cause.evidence_against.is_empty();
    is_back
        || matches!(
            cause.cause,
            Cause::Node | Cause::Zone | Cause::Capacity | Cause::Taint | Cause::Registry
        )
}

/// Whether the incident has recorded an accusation. The playbook reads the recorded confidence, and the verification compares
/// with the recorded impact, whose rates rise until it is confirmed.
fn is_recorded(case: &Case<'_>, outage: &Outage, accusation: &Accusation<'_>) -> bool {
    let incident = case.incident;
    let findings = || incident.targets.values().flatten();
    let follows_outage =
        incident.phase == Phase::Open && findings().all(|finding| finding.outage.is_some());
    let mut clues = findings().flat_map(|finding| &finding.clues);
    (!follows_outage || clues.any(|clue| clue.weight == accusation.confidence()))
        && incident.outages().any(|(_, blame)| {
            (!follows_outage || blame.impact.stage == outage.origin.impact.stage)
                && blame.objects == accusation.objects
                && blame.restores == accusation.suspect.restores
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
