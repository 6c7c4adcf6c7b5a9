//! From clues to a diagnosis.
//!
//! Guarantees: independent clues for one cause add up, and each clue against it takes its share away. Each finding is
//! weighed by itself, so many pods or clusters add no confidence. Without a likely cause, the diagnosis says "unknown".

use super::{Graph, current, findings, own_change, repaired};
use crate::account::cause_in_words;
use crate::case::Case;
use crate::guards::signals_of;
use crate::history::InputHistory;
use crate::revert::{check_base_build, resolved_version};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::{Cause, Clue, Diagnosis, Observation, Ratio, Revision, Signal, SignalClass};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Below this confidence a cause is a guess.
const LIKELY: Ratio = Ratio::percent(50);

/// The commits to blame for a diagnosis. People need them also when regraft makes no plan.
#[must_use]
pub fn suspects(case: &Case<'_>, diagnosis: &Diagnosis) -> Vec<Revision> {
    if diagnosis.cause != Cause::Change {
        return Vec::new();
    }
    let states = InputHistory::of(case, &repaired(case));
    // A range or a branch has moved, so the commits do not account for all that has changed.
    if resolved_version(case).is_some() && check_base_build(case, &states).is_err() {
        return Vec::new();
    }
    let commits = crate::later_commits::narrowed(case, &states).suspect_commits();
    let newest = &commits[commits.len().saturating_sub(Diagnosis::MAX_SUSPECTS)..];
    Vec::from_iter(newest.iter().map(|commit| commit.revision.clone()))
}

/// The possible causes of an incident.
pub fn diagnose(case: &Case<'_>) -> Diagnosis {
    if let Some(class) = case.incident.class.signal() {
        let signals = signals_of(case, class);
        return ranked(
            signals
                .flat_map(|(_, signal)| hypotheses(&clues_of(signal)))
                .collect(),
        );
    }
    let all =
        findings(case).map(|(cluster, finding)| (current(case, cluster, finding), finding.change));
    let graph = Graph::of_findings(case.statuses);
    let (victims, others): (Vec<_>, Vec<_>) =
        all.partition(|(finding, _)| graph.is_victim(finding));
    // If a commit broke a callee, its callers add no evidence.
    let relevant = if others.is_empty() { victims } else { others }.into_iter();
    ranked(
        relevant
            .flat_map(|(finding, change)| hypotheses(&own_change::clues(case, finding, change)))
            .collect(),
    )
}

/// The possible causes of one signal.
pub(crate) fn of_signal(signal: &Signal) -> Diagnosis {
    ranked(hypotheses(&clues_of(signal)))
}

/// The likeliest cause with its first evidence, for people.
pub(crate) fn in_words(diagnosis: &Diagnosis) -> String {
    let likeliest = diagnosis.likeliest();
    match likeliest.and_then(|cause| cause.evidence_for.first()) {
        Some(evidence) => format!("{}: {evidence}", named(diagnosis)),
        None => named(diagnosis),
    }
}

pub(super) fn named(diagnosis: &Diagnosis) -> String {
    let Some(likeliest) = diagnosis.likeliest() else {
        return "the cause is unknown".to_owned();
    };
    format!("the likely cause is {}", cause_in_words(likeliest))
}

/// Some classes name their cause, and need no clues.
fn clues_of(signal: &Signal) -> Vec<Clue> {
    let cause = match signal.class {
        _ if !signal.clues.is_empty() => return signal.clues.clone(),
        SignalClass::Surge | SignalClass::AtMaximum => Cause::Load,
        SignalClass::Leak => Cause::Leak,
        SignalClass::OutOfMemory => Cause::MemoryLimit,
        _ => return Vec::new(),
    };
    vec![Observation::Measured.clue(cause, "", &signal.evidence)]
}

/// Every cause with a clue for it. People also want to know why a commit is ruled out.
fn hypotheses(clues: &[Clue]) -> Vec<Hypothesis> {
    let named = clues
        .iter()
        .filter(|clue| !clue.against || clue.cause == Cause::Change);
    let named: BTreeSet<(Cause, &str)> = named.map(|clue| (clue.cause, &*clue.subject)).collect();
    named
        .into_iter()
        .map(|key| hypothesis(key, clues))
        .collect()
}

fn ranked(mut hypotheses: Vec<Hypothesis>) -> Diagnosis {
    hypotheses.sort_by_key(|hypothesis| Reverse(hypothesis.confidence));
    let mut known = BTreeSet::new();
    hypotheses.retain(|hypothesis| known.insert((hypothesis.cause, hypothesis.subject.clone())));
    hypotheses.truncate(Diagnosis::MAX_HYPOTHESES);
    let likeliest = hypotheses
        .first()
        .filter(|hypothesis| hypothesis.confidence >= LIKELY);
    Diagnosis {
        cause: likeliest.map_or(Cause::Unknown, |hypothesis| hypothesis.cause),
        hypotheses,
        suspects: Vec::new(),
    }
}

fn hypothesis((cause, subject): (Cause, &str), clues: &[Clue]) -> Hypothesis {
    let side = |against: bool| {
        let is_about =
            |clue: &&Clue| clue.subject == subject || (against && clue.subject.is_empty());
        let own = clues.iter().filter(is_about);
        let mut own: Vec<&Clue> = own
            .filter(|clue| clue.cause == cause && clue.against == against)
            .collect();
        own.sort_by_key(|clue| Reverse(clue.weight));
        // Equal weights come from the same kind of observation.
        own.dedup_by_key(|clue| clue.weight);
        own.truncate(Clue::MAX_EACH);
        let doubt = own.iter().map(|clue| clue.weight.rest());
        let texts: Vec<String> = own.iter().map(|clue| clue.text.clone()).collect();
        (doubt.fold(Ratio::ONE, Ratio::times), texts)
    };
    let ((doubt, evidence_for), (left, evidence_against)) = (side(false), side(true));
    Hypothesis {
        cause,
        subject: subject.to_owned(),
        confidence: doubt.rest().times(left),
        evidence_for,
        evidence_against,
    }
}
