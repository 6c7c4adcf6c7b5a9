//! The ladder: the playbook's rules for a signal, one after the other.
//!
//! ```text
//! signal ── diagnosis ──> first rule that fits ── draft ───> action ── the pipeline  ──> Decision
//!                              ▲                                          │ refused
//!                              └────────── a rejected alternative ────────┘
//! ```
//!
//! Guarantees: an incident tries each action once, and takes a failed one back before the next. A veto or an exhausted rate limit
//! ends the ladder. If no rule fits, regraft pages. A workload gets no pods while its callee is the bottleneck.

pub(crate) mod outcomes;
mod take_back;

pub(crate) use take_back::take_back;
pub use take_back::{left_standing, owed};

use crate::actions::{Trigger, is_due, repair, scale, shift_traffic};
use crate::case::{Case, Decision, Stop};
use crate::explain::bottleneck::bottleneck;
use crate::explain::{self, Explained, in_words, of_signal, page_once};
use crate::guards::{self, signals_of};
use crate::operation;
use crate::pipeline::{held_back, run_draft, stopped};
use crate::reasons::PageReason;
use regraft_model::plan::{Action, Answer, Choice, Delivery, Rejected};
use regraft_model::playbook::Rule;
use regraft_model::{
    Diagnosis, Guard, GuardResult, Incident, Issue, ObjectKey, Ratio, Remedy, Signal, SignalClass,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Decides what to do about a signal.
pub(crate) fn decide(
    case: &Case<'_>,
    class: SignalClass,
    mut results: Vec<GuardResult>,
) -> Decision {
    if class.issue().is_none()
        && !class.is_routine()
        && let Some(page) = page(case, class, results.clone())
    {
        return page_once(case, page, Explained::Cause);
    }
    results.push(guards::metrics(case, class));
    results.push(guards::storm(case));
    if !guards::all_pass(&results) {
        return unless_outage_has_paged(case, class, without_alternatives(held_back(results)));
    }
    let run = |draft| without_alternatives(run_draft(case, draft, results.clone()));
    let decisions: Vec<Decision> = match class.issue() {
        Some(issue) => decisions(case, class, issue, &results),
        None if class == SignalClass::OperationOver => operation::removals(case)
            .into_iter()
            .map(Ok)
            .map(run)
            .collect(),
        None if class == SignalClass::BackendRecovered => shift_traffic::take_backs(case)
            .into_iter()
            .map(run)
            .collect(),
        None => scale::routine_drafts(case, class)
            .into_iter()
            .map(run)
            .collect(),
    };
    let nothing = || {
        stopped(
            Stop::superseded(case, "the metrics no longer call for a repair"),
            results,
        )
    };
    let decision = decisions
        .into_iter()
        .min_by_key(rank)
        .unwrap_or_else(nothing);
    unless_outage_has_paged(case, class, decision)
}

/// Slow answers during an outage are the same fault. regraft may still repair them, but does not page again.
fn unless_outage_has_paged(case: &Case<'_>, class: SignalClass, decision: Decision) -> Decision {
    if let Decision::Escalate { guards, .. } = &decision
        && class == SignalClass::Slow
        && let Some(other) = explain::page_for_same_outage(case)
    {
        let reason = PageReason::AlreadyPaged(other.id.clone());
        return without_alternatives(explain::page(case, &reason, guards.clone()));
    }
    decision
}

/// Drops the default alternatives, which apply only to a rollback.
pub(crate) fn without_alternatives(mut decision: Decision) -> Decision {
    if let Decision::Escalate { rejected, .. } = &mut decision {
        rejected.clear();
    }
    decision
}

/// The order of decisions. A workload that waits for a person, or is at a limit, must not block another.
fn rank(decision: &Decision) -> usize {
    match decision {
        Decision::Act(plan) if plan.delivery == Delivery::Propose => 2,
        Decision::Act(_) | Decision::Try(_) | Decision::AlreadyCommitted { .. } => 0,
        Decision::Wait { .. } => 1,
        Decision::Escalate { .. } => 3,
        Decision::Superseded { .. } => 4,
    }
}

/// Whether the incident's plan is for this workload. It is considered first, because an approval covers that one change.
pub(crate) fn is_planned(case: &Case<'_>, workload: &ObjectKey) -> bool {
    let plan = case.incident.plan.as_ref();
    plan.and_then(|plan| plan.action.subject()).as_ref() == Some(workload)
}

/// A decision for each workload or node that has the signal, the most urgent first.
fn decisions(
    case: &Case<'_>,
    class: SignalClass,
    issue: Issue,
    results: &[GuardResult],
) -> Vec<Decision> {
    let due = signals_of(case, class).filter(|(_, signal)| is_due(case.now, signal));
    let mut due: Vec<_> = due.collect();
    due.sort_by_key(|(_, signal)| {
        let need = Reverse((signal.replicas, signal.severity));
        (!is_planned(case, &signal.workload), signal.limit_at, need)
    });
    let mut waits = Vec::new();
    due.retain(|(cluster, signal)| {
        let callee = bottleneck(case.statuses, cluster, signal);
        waits.extend(callee.iter().map(|callee| {
            let (caller, callee) = (&signal.workload.name, callee.qualified_name());
            format!("{callee} slows down {caller} in {cluster}, so more pods there would not help")
        }));
        callee.is_none()
    });
    // A caller's wait must not hide its callee's proposal or page.
    if let Some(reason) = waits.into_iter().next().filter(|_| due.is_empty()) {
        let wait = guards::result(
            Guard::Evidence,
            Answer::Wait(case.incident.deadline),
            reason,
        );
        let others = results
            .iter()
            .filter(|result| result.guard != Guard::Evidence);
        return vec![held_back(others.cloned().chain([wait]).collect())];
    }
    let mut known = BTreeSet::new();
    // Several clusters may report the same workload.
    due.retain(|(_, signal)| known.insert((&signal.workload, &signal.node)));
    let walk = |(cluster, signal)| walk(case, issue, Trigger { cluster, signal }, results);
    due.into_iter().map(walk).collect()
}

fn walk(case: &Case<'_>, issue: Issue, trigger: Trigger<'_>, results: &[GuardResult]) -> Decision {
    let signal = trigger.signal;
    let diagnosis = of_signal(signal);
    let playbook = &case.application.policy.playbook;
    let mut rejected = Vec::new();
    let mut refusal = None;
    for rule in &outcomes::ranked(case, issue, &signal.workload) {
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
        let draft = repair(rule.action).draft(case, trigger);
        if draft
            .as_ref()
            .is_ok_and(|draft| was_done(case, &draft.action))
        {
            rejected.push(reject(
                "regraft has already tried the same change, and it did not help".to_owned(),
            ));
            continue;
        }
        let mut results = results.to_vec();
        results.push(guards::chosen(case, &choice));
        match run_draft(case, draft, results) {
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
        let (reason, next) = if case.incident.attempts.is_empty() {
            ("NoRuleFits", "no rule")
        } else {
            ("NothingHelped", "no further rule")
        };
        let trouble = described(trigger, &diagnosis);
        let message = format!(
            "{trouble}; {next} of playbook {} applies to this problem",
            playbook.name
        );
        (reason.to_owned(), message, results.to_vec())
    });
    Decision::Escalate {
        reason,
        message,
        guards,
        rejected,
        paged_in: None,
    }
}

/// The page for a signal that no action can treat.
fn page(case: &Case<'_>, class: SignalClass, guards: Vec<GuardResult>) -> Option<Decision> {
    let (cluster, signal) = signals_of(case, class).next()?;
    Some(Decision::Escalate {
        reason: "NeedsAPerson".to_owned(),
        message: described(Trigger { cluster, signal }, &of_signal(signal)),
        guards,
        rejected: vec![],
        paged_in: None,
    })
}

fn described(Trigger { cluster, signal }: Trigger<'_>, diagnosis: &Diagnosis) -> String {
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
    let mut tried = attempts.iter().filter(|attempt| {
        attempt
            .plan
            .choice
            .is_some_and(|choice| choice.rule.action == rule.action)
            && attempt.plan.action.answers(signal)
    });
    if let Some(attempt) = tried.next() {
        return Err(attempt.result.clone());
    }
    // One for the action, and one to take it back.
    if attempts.len() + 2 > Incident::MAX_ATTEMPTS {
        return Err(format!(
            "regraft has already made {} commits for this incident, and may not try another repair",
            attempts.len()
        ));
    }
    let severity = severity(signal);
    if let Some(threshold) = rule.threshold.filter(|min| severity < Some(*min)) {
        return Err(match severity {
            Some(severity) => {
                format!(
                    "{} is {severity}, and this rule applies only from {threshold}",
                    measure(rule.issue)
                )
            }
            None => format!(
                "the symptom has no measured value to compare with the rule's threshold of {threshold}"
            ),
        });
    }
    let confidence = diagnosis.confidence_in(rule.action);
    if confidence < rule.confidence {
        return Err(format!(
            "regraft is only {} sure that this action fixes the cause; the rule needs {}",
            confidence.as_percent(),
            rule.confidence.as_percent()
        ));
    }
    Ok(Choice {
        rule: *rule,
        severity,
        confidence,
    })
}

/// What the `threshold` of a rule for this issue measures.
pub(crate) const fn measure(issue: Issue) -> &'static str {
    match issue {
        Issue::HighMemoryUsage => "the used share of the memory limit",
        Issue::HighLatency => "the ratio of the latency to its usual value",
        Issue::CpuThrottling => "the share of the time in which the CPU is throttled",
        Issue::VolumeFull => "the used share of the volume",
        _ => "the severity, on a scale from 0 to 1,",
    }
}

/// Memory that was full, or soon will be, counts as full.
fn severity(signal: &Signal) -> Option<Ratio> {
    let is_full = matches!(signal.class, SignalClass::Leak | SignalClass::OutOfMemory);
    signal.severity.or(is_full.then_some(Ratio::ONE))
}

/// Whether an earlier attempt made this change under the name of another rule.
fn was_done(case: &Case<'_>, action: &Action) -> bool {
    let mut done = case
        .incident
        .attempts
        .iter()
        .map(|tried| &tried.plan.action);
    done.any(|earlier| (earlier.remedy(), earlier.subject()) == (action.remedy(), action.subject()))
}

/// Whether a refusal applies to the following rules too: a veto, or the daily limit.
fn ends_ladder(result: &GuardResult) -> bool {
    result.answer == Answer::Refused && matches!(result.guard, Guard::Veto | Guard::SameAction)
}
