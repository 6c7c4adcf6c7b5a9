//! The ladder: the playbook's rules for a signal, one after the other.
//!
//! ```text
//! signal ── diagnosis ──> first rule that fits ── offers ──> action ── edits, guards ──> Decision
//!                              ▲                                          │ refused
//!                              └────────── a rejected alternative ────────┘
//! ```
//!
//! Guarantees: an incident tries each action once, and takes one that did not help back before the next. A veto or a used-up
//! rate ends the ladder. Without a rule that fits, a person is paged.

mod back;
mod offers;
mod rollback;

pub(crate) use back::{is_kept, take_back};
pub use back::{left_standing, owed};
pub(crate) use rollback::allows_rollback;

use crate::adjust::{is_due, is_planned, weigh_one};
use crate::case::{Case, Decision};
use crate::diagnosis::{in_words, of_signal};
use crate::guards::{self, signals_of};
use regraft_model::plan::{Action, Answer, Choice, Rejected};
use regraft_model::playbook::Rule;
use regraft_model::{
    ClusterName, Diagnosis, Guard, GuardResult, Incident, Issue, Ratio, Remedy, Signal, SignalClass,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A signal, and the cluster that reports it.
pub(crate) type Told<'a> = (&'a ClusterName, &'a Signal);

/// A decision for each workload or node that has the signal, the most urgent first.
pub(crate) fn decisions(
    case: &Case<'_>,
    class: SignalClass,
    issue: Issue,
    asked: &[GuardResult],
) -> Vec<Decision> {
    let told = signals_of(case, class).filter(|(_, it)| is_due(case.now, it));
    let mut told: Vec<Told<'_>> = told.collect();
    told.sort_by_key(|(_, it)| {
        let need = Reverse((it.replicas, it.severity));
        (!is_planned(case, &it.workload), it.limit_at, need)
    });
    let mut known = BTreeSet::new();
    // Several clusters may report the same workload.
    told.retain(|(_, it)| known.insert((&it.workload, &it.node)));
    let told = told.into_iter();
    told.map(|it| walk(case, issue, it, asked)).collect()
}

fn walk(case: &Case<'_>, issue: Issue, told: Told<'_>, asked: &[GuardResult]) -> Decision {
    let (_, signal) = told;
    let diagnosis = of_signal(signal);
    let playbook = &case.application.policy.playbook;
    let mut rejected = Vec::new();
    let mut refusal = None;
    for rule in playbook.rules_for(issue) {
        let reject = |message| Rejected {
            alternative: rule.action.to_string(),
            message,
        };
        let choice = match fit(case, rule, signal, &diagnosis) {
            Ok(_) if rule.action == Remedy::NotifyOncall => break,
            Ok(choice) => choice,
            Err(why) => {
                rejected.push(reject(why));
                continue;
            }
        };
        let need = offers::need(case, told, rule.action);
        if need.as_ref().is_ok_and(|(it, _)| was_done(case, it)) {
            rejected.push(reject("the same change did not help".to_owned()));
            continue;
        }
        let mut asked = asked.to_vec();
        asked.push(guards::chosen(case, &choice));
        match weigh_one(case, signal.class, need, asked) {
            Decision::Act(mut plan) => {
                plan.choice = Some(choice);
                plan.rejected.splice(..0, rejected);
                return Decision::Act(plan);
            }
            Decision::Escalate {
                reason,
                message,
                guards,
                ..
            } => {
                let is_last = guards.iter().any(ends_ladder);
                rejected.push(reject(message.clone()));
                if is_last || refusal.is_none() {
                    refusal = Some((reason, message, guards));
                }
                if is_last {
                    break;
                }
            }
            other => return other,
        }
    }
    let (reason, message, guards) = refusal.unwrap_or_else(|| {
        let (reason, next) = match case.incident.attempts.is_empty() {
            true => ("NoRuleFits", "no rule"),
            false => ("NothingHelped", "no further rule"),
        };
        let told = described(told, &diagnosis);
        let message = format!("{told}; {next} of playbook {} acts on it", playbook.name);
        (reason.to_owned(), message, asked.to_vec())
    });
    Decision::Escalate {
        reason,
        message,
        guards,
        rejected,
    }
}

/// The page for a signal that no action can answer.
pub(crate) fn page(
    case: &Case<'_>,
    class: SignalClass,
    guards: Vec<GuardResult>,
) -> Option<Decision> {
    let told = signals_of(case, class).next()?;
    Some(Decision::Escalate {
        reason: "NeedsAPerson".to_owned(),
        message: described(told, &of_signal(told.1)),
        guards,
        rejected: vec![],
    })
}

fn described((cluster, signal): Told<'_>, diagnosis: &Diagnosis) -> String {
    let (subject, evidence) = (&signal.workload, &signal.evidence);
    format!(
        "{subject} in {cluster}: {evidence}; {}",
        in_words(diagnosis)
    )
}

/// The figures with which a rule fits, or why it does not.
fn fit(
    case: &Case<'_>,
    rule: &Rule,
    signal: &Signal,
    diagnosis: &Diagnosis,
) -> Result<Choice, String> {
    let attempts = &case.incident.attempts;
    let mut tried = attempts.iter().filter(|it| {
        it.plan
            .choice
            .is_some_and(|it| it.rule.action == rule.action)
            && it.plan.action.answers(signal)
    });
    if let Some(attempt) = tried.next() {
        return Err(attempt.result.clone());
    }
    // One for the action, and one to take it back.
    if attempts.len() + 2 > Incident::MAX_ATTEMPTS {
        return Err(format!(
            "the incident already has {} commits",
            attempts.len()
        ));
    }
    let severity = severity(signal);
    if let Some(threshold) = rule.threshold.filter(|it| severity < Some(*it)) {
        return Err(match severity {
            Some(severity) => {
                format!("the severity is {severity}, below the threshold of {threshold}")
            }
            None => format!("the signal has no severity, and the rule needs {threshold}"),
        });
    }
    let confidence = diagnosis.confidence_in(rule.action);
    if confidence < rule.confidence {
        return Err(format!(
            "the confidence in a cause that it treats is {confidence}, below {}",
            rule.confidence
        ));
    }
    Ok(Choice {
        rule: *rule,
        severity,
        confidence,
    })
}

/// Memory that was full, or soon will be, counts as full.
fn severity(signal: &Signal) -> Option<Ratio> {
    let is_full = matches!(signal.class, SignalClass::Leak | SignalClass::OutOfMemory);
    signal.severity.or(is_full.then_some(Ratio::ONE))
}

/// Whether an earlier attempt made this change under the name of another rule.
fn was_done(case: &Case<'_>, action: &Action) -> bool {
    let mut done = case.incident.attempts.iter().map(|it| &it.plan.action);
    done.any(|it| (it.remedy(), it.subject()) == (action.remedy(), action.subject()))
}

/// Whether a refusal holds for the following rules too. A person said no, or regraft has done enough for one day.
fn ends_ladder(result: &GuardResult) -> bool {
    result.answer == Answer::Refused && matches!(result.guard, Guard::Veto | Guard::SameAction)
}
