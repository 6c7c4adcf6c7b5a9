//! What is asked before acting. Each guard is a pure function of the case and the draft; each answers with its figures.

mod approval;
mod boundaries;
mod dangerous;
mod evidence;
mod hands_off;
mod metadata;
mod metrics;
mod partial;
mod playbook;
mod rates;
mod shared;
mod standing;
mod veto;

pub(crate) use approval::{is_approved, needs_person};
pub(crate) use boundaries::within_caps;
pub(crate) use dangerous::dangers;
pub(crate) use evidence::{clusters, for_clusters, is_seen, status};
pub(crate) use metrics::{memory_first, metrics, sight, signals_of};
pub(crate) use shared::{also_restored, is_below};
pub use veto::{is_unwanted, unwanted_since};

use crate::case::Case;
use crate::line::Line;
use crate::pipeline::Change;
use regraft_model::plan::{Answer, Choice};
use regraft_model::{Guard, GuardResult, Seconds, SignalClass, Timestamp};

/// How soon to ask again where no better moment is known.
const ASK_AGAIN: Seconds = Seconds(10);

/// Asked before anything else: did a person, or the history, take healing away?
pub(crate) fn before_blame(case: &Case<'_>) -> Vec<GuardResult> {
    let suspended = standing::suspended(case);
    let isolated =
        crate::actions::isolate::holds_back(case).filter(|_| suspended.answer == Answer::Passed);
    vec![isolated.unwrap_or(suspended), standing::frozen(case)]
}

/// Asked once a commit may be to blame.
pub(crate) fn before_plan(case: &Case<'_>, line: &Line<'_>) -> Vec<GuardResult> {
    let suspects = line.suspects().into_iter();
    let suspects: Vec<_> = suspects
        .filter_map(|index| line.after[index].commit)
        .collect();
    vec![
        evidence::evidence(case, line),
        standing::storm(case, &suspects),
    ]
}

/// The guards of every change, in the order in which a refusal is reported.
pub(crate) fn of_change(case: &Case<'_>, change: &Change<'_>) -> Vec<GuardResult> {
    let (action, edits) = (&change.action, &change.edits);
    let signal = case.incident.class.signal();
    let mut results = Vec::new();
    let [partial, veto, ineffective] = match change.revert {
        Some((line, revert)) => [
            match signal {
                Some(_) => passed(Guard::PartialFailure, "memory leaks in every cluster"),
                None => partial::partial_failure(case, line, revert),
            },
            veto::of_revert(case, line, revert),
            standing::ineffective(case),
        ],
        None => {
            if signal == Some(SignalClass::Leak) {
                results.extend(metrics::restart_of_unverified(case));
            }
            [
                passed(Guard::PartialFailure, "no release is blamed"),
                veto::of_adjustment(case, action),
                passed(Guard::Ineffective, "no release is blamed"),
            ]
        }
    };
    results.extend([
        standing::mode(case),
        partial,
        dangerous::of_change(case, change),
        shared::shared_files(case, edits),
        standing::other_installation(case),
        veto,
        ineffective,
        rates::concurrent_repairs(case),
        rates::action_rate(case, action),
        rates::same_action(case, action),
        rates::cooldown(case, action),
    ]);
    results.extend(hands_off::ask(case, action));
    let newer = [
        boundaries::boundaries(case, action, edits),
        crate::admission::guard(case, edits),
        // For a signal, the ladder has asked the playbook already.
        signal.is_none().then(|| playbook::allows_rollback(case)),
    ];
    let newer = newer.into_iter().flatten();
    results.extend(newer.filter_map(|result| for_all_members(case, result)));
    results
}

/// Waits for what other clusters tell of a version.
pub(crate) fn wait_for_others(case: &Case<'_>, reason: String) -> GuardResult {
    let until = case.rollout_deadline();
    wait(Guard::PartialFailure, case.now, until, reason)
}

/// The answer of a guard that members of before format 3 do not know. While there are some, it speaks only if it objects, and
/// then in the name of guard Mode.
fn for_all_members(case: &Case<'_>, result: GuardResult) -> Option<GuardResult> {
    match (case.knows_troubles, result.answer) {
        (true, _) => Some(result),
        (false, Answer::Passed) => None,
        (false, _) => Some(GuardResult {
            guard: Guard::Mode,
            ..result
        }),
    }
}

/// The rule of the playbook that fits.
pub(crate) fn chosen(case: &Case<'_>, choice: &Choice) -> GuardResult {
    let (rule, name) = (choice.rule, &case.application.policy.playbook.name);
    let severity = choice.severity.zip(rule.threshold);
    let severity =
        severity.map(|(is, needed)| format!("the severity is {is} (needs {needed}), and "));
    let message = format!(
        "playbook {name} answers {} with {}: {}the confidence is {} (needs {})",
        rule.issue,
        rule.action,
        severity.unwrap_or_default(),
        choice.confidence,
        rule.confidence
    );
    passed(Guard::Playbook, message)
}

/// Whether too much is wrong at once.
pub(crate) fn storm(case: &Case<'_>) -> GuardResult {
    standing::storm(case, &[])
}

/// Repairs elsewhere hold up a push. They hold up no proposal: it changes nothing.
pub(crate) fn count_no_proposal(results: &mut [GuardResult]) {
    for result in results {
        let counts = matches!(result.guard, Guard::ConcurrentRepairs | Guard::ActionRate);
        if counts && matches!(result.answer, Answer::Wait(_)) {
            result.answer = Answer::Passed;
            result.message.push_str("; no proposal waits for that");
        }
    }
}

/// Whether every answer lets the repair go on, if only to a person.
pub(crate) fn all_pass(results: &[GuardResult]) -> bool {
    results
        .iter()
        .all(|result| matches!(result.answer, Answer::Passed | Answer::Propose))
}

fn passed(guard: Guard, message: impl Into<String>) -> GuardResult {
    result(guard, Answer::Passed, message)
}

fn propose(guard: Guard, message: impl Into<String>) -> GuardResult {
    result(guard, Answer::Propose, message)
}

fn refused(guard: Guard, message: impl Into<String>) -> GuardResult {
    result(guard, Answer::Refused, message)
}

/// Waits until a moment, which always is later than now.
fn wait(guard: Guard, now: Timestamp, until: Timestamp, message: impl Into<String>) -> GuardResult {
    let until = if until > now {
        until
    } else {
        now.plus(ASK_AGAIN)
    };
    result(guard, Answer::Wait(until), message)
}

pub(crate) fn result(guard: Guard, answer: Answer, message: impl Into<String>) -> GuardResult {
    GuardResult {
        guard,
        answer,
        message: message.into(),
    }
}
