//! What is asked before acting. Each guard is a pure function of the case and the draft; each answers with its figures.

mod approval;
mod boundaries;
mod dangerous;
mod evidence;
mod hands_off;
mod metadata;
mod metrics;
mod partial;
mod rates;
mod shared;
mod standing;

pub(crate) use approval::{is_approved, needs_person};
pub(crate) use boundaries::within_caps;
pub(crate) use dangerous::dangers;
pub(crate) use evidence::{clusters, for_clusters, is_seen, status};
pub(crate) use metrics::{memory_first, metrics, restart_of_unverified, sight, signals_of};
pub(crate) use shared::{also_restored, is_below};

use crate::adjust;
use crate::case::Case;
use crate::draft::Draft;
use crate::line::Line;
use regraft_model::plan::{Action, Answer, Choice, Rollback};
use regraft_model::{Edit, Guard, GuardResult, Seconds, Timestamp};

/// How soon to ask again where no better moment is known.
const ASK_AGAIN: Seconds = Seconds(10);

/// Asked before anything else: did a person, or the history, take healing away?
pub(crate) fn before_blame(case: &Case<'_>) -> Vec<GuardResult> {
    let suspended = standing::suspended(case);
    let isolated = crate::isolate::holds_back(case).filter(|_| suspended.answer == Answer::Passed);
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

/// Asked of the drafted repair.
pub(crate) fn of_draft(case: &Case<'_>, line: &Line<'_>, draft: &Draft<'_>) -> Vec<GuardResult> {
    let partial = partial::partial_failure(case, line, draft);
    let mut asked = of_rollback(case, line, draft, partial);
    let action = Action::Rollback(Rollback::default());
    asked.extend(of_any_plan(case, &action, &draft.edits));
    asked
}

/// Asked of the drafted repair of a leak, which every cluster shows. Its pods still work: `danger` is why replacing them needs a
/// person.
pub(crate) fn of_leak(
    case: &Case<'_>,
    line: &Line<'_>,
    draft: &Draft<'_>,
    danger: Option<&str>,
) -> Vec<GuardResult> {
    let everywhere = passed(Guard::PartialFailure, "memory leaks in every cluster");
    let mut asked = of_rollback(case, line, draft, everywhere);
    let action = Action::Rollback(Rollback::default());
    asked.extend(of_any_plan(case, &action, &draft.edits));
    let mut dangers = asked.iter_mut();
    let dangers = dangers.find(|it| it.guard == Guard::DangerousObjects);
    if let (Some(asked), Some(danger)) = (dangers, danger)
        && asked.answer == Answer::Passed
    {
        *asked = propose(Guard::DangerousObjects, danger);
    }
    asked
}

/// Waits for what other clusters tell of a version.
pub(crate) fn wait_for_others(case: &Case<'_>, reason: String) -> GuardResult {
    let until = case.rollout_deadline();
    wait(Guard::PartialFailure, case.now, until, reason)
}

fn of_rollback(
    case: &Case<'_>,
    line: &Line<'_>,
    draft: &Draft<'_>,
    partial: GuardResult,
) -> Vec<GuardResult> {
    let action = Action::Rollback(Rollback::default());
    vec![
        standing::mode(case),
        partial,
        dangerous::dangerous_objects(case, draft),
        shared::shared_files(case, &draft.edits),
        standing::other_installation(case),
        standing::veto(case, line, draft),
        standing::ineffective(case),
        rates::concurrent_repairs(case),
        rates::action_rate(case, &action),
        rates::same_action(case, &action),
        rates::cooldown(case, &action),
    ]
    .into_iter()
    .chain(hands_off::ask(case, &action))
    .collect()
}

/// Asked of every plan: the boundaries that people set, and the admission of the clusters.
pub(crate) fn of_any_plan(case: &Case<'_>, action: &Action, edits: &[Edit]) -> Vec<GuardResult> {
    let asked = [
        boundaries::boundaries(case, action, edits),
        crate::admission::guard(case, edits),
    ];
    let asked = asked.into_iter().flatten();
    asked.filter_map(|it| for_all_members(case, it)).collect()
}

/// The answer of a guard that members of before format 3 do not know. While there are some, it speaks only if it objects, and
/// then in the name of guard Mode.
pub(crate) fn for_all_members(case: &Case<'_>, result: GuardResult) -> Option<GuardResult> {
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

/// Asked of a change of one value. What is about commits that broke something has nothing to say to it.
pub(crate) fn of_adjustment(case: &Case<'_>, draft: &adjust::Draft) -> Vec<GuardResult> {
    let (action, edits) = (&draft.action, &draft.edits);
    vec![
        standing::mode(case),
        passed(Guard::PartialFailure, "no release is blamed"),
        dangerous::of_adjustment(draft),
        shared::shared_files(case, edits),
        standing::other_installation(case),
        standing::veto_of_adjustment(case, action),
        passed(Guard::Ineffective, "no release is blamed"),
        rates::concurrent_repairs(case),
        rates::action_rate(case, action),
        rates::same_action(case, action),
        rates::cooldown(case, action),
    ]
    .into_iter()
    .chain(hands_off::ask(case, action))
    .collect()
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
pub(crate) fn let_on(results: &[GuardResult]) -> bool {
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
