//! The checks before a repair. Each guard is a pure function of the case and the change, and reports its figures.

mod approval;
mod boundaries;
mod dangerous;
mod deployer;
mod evidence;
mod hands_off;
mod metadata;
mod metrics;
mod partial;
mod playbook;
mod preconditions;
mod rates;
mod shared;
mod veto;

pub(crate) use approval::{has_rights, is_approved, needs_person};
pub(crate) use boundaries::{NO_BOUNDARY, also_changed, is_protected, within_caps};
pub use boundaries::{boundaries_around, boundary_against};
pub use dangerous::dangers;
pub use deployer::{CHANGED_OUTSIDE_GIT, HOOK_FAILED};
pub(crate) use deployer::{cannot_edit, outside_git, reported as deployer_status};
pub(crate) use evidence::{
    away, clusters, is_away, is_seen, missing_evidence, sight, status, still_fails,
    wait_for_clusters,
};
pub(crate) use metrics::{clusters_reachable, memory_first, metrics, signals_of};
pub use rates::limit_ends_at;
pub(crate) use rates::{lift_limits, propose_instead_of_waiting};
pub(crate) use shared::{also_restored, is_below, is_included};
pub use veto::{is_unwanted, unwanted_since};

use crate::case::Case;
use crate::disposition::{Disposition, Suspect};
use crate::edit::diff_hash;
use crate::history::InputHistory;
use crate::pipeline::Change;
use crate::reasons::PageReason;
use regraft_model::plan::{Answer, Choice};
use regraft_model::{Guard, GuardResult, Seconds, SignalClass, Timestamp};

/// How soon a guard is retried if it names no later time.
const RETRY_AFTER: Seconds = Seconds(10);

/// The first guards: is healing suspended or frozen?
pub(crate) fn before_blame(case: &Case<'_>) -> Vec<GuardResult> {
    let suspended = preconditions::suspended(case);
    let isolated = crate::actions::isolate::suspends_repair(case)
        .filter(|_| suspended.answer == Answer::Passed);
    vec![isolated.unwrap_or(suspended), preconditions::frozen(case)]
}

/// The guards that run once a commit is the suspect. The first one reports the disposition.
pub(crate) fn before_plan(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    suspect: &Suspect,
    disposition: &Disposition,
) -> Vec<GuardResult> {
    let reported = match disposition {
        Disposition::Wait(pending) => Some(pending.guard_result()),
        Disposition::Page(PageReason::NoRule) => {
            for_older_members(case, playbook::allows_rollback(case))
        }
        Disposition::Page(reason) => Some(refused(Guard::Evidence, reason.to_string())),
        Disposition::Propose(Some(doubt)) => Some(propose(Guard::Evidence, &doubt.text)),
        // The guard Playbook reports a lack of confidence.
        Disposition::Revert | Disposition::Propose(None) | Disposition::Superseded(_) => {
            Some(passed(Guard::Evidence, &suspect.evidence))
        }
    };
    let storm = preconditions::storm(case, &states.suspect_commits());
    reported.into_iter().chain([storm]).collect()
}

/// The guards of every change, in the order in which a refusal is reported.
pub(crate) fn of_change(case: &Case<'_>, change: &Change<'_>) -> Vec<GuardResult> {
    let (action, edits) = (&change.action, &change.edits);
    let commit_edits = change.commit_edits(case);
    let signal = case.incident.class.signal();
    let mut results = Vec::new();
    let [partial, veto, ineffective] = match change.revert {
        Some((states, revert)) => [
            match signal {
                Some(_) => passed(Guard::PartialFailure, "memory leaks in every cluster"),
                None => partial::partial_failure(case, states, revert),
            },
            veto::with_way_back(
                case,
                veto::of_revert(case, states, revert, action.bot_release()),
            ),
            preconditions::ineffective(case),
        ],
        None => {
            if signal == Some(SignalClass::Leak) {
                results.extend(metrics::restart_of_unverified(case));
            }
            [
                passed(Guard::PartialFailure, "this check applies only to reverts"),
                veto::of_adjustment(case, action),
                passed(Guard::Ineffective, "this check applies only to reverts"),
            ]
        }
    };
    let third = (change.revert).and_then(|(states, revert)| {
        veto::third_revert(case, states, revert, action.bot_release())
    });
    results.extend([
        preconditions::mode(case),
        partial,
        dangerous::of_change(case, change),
        shared::shared_files(case, edits, &diff_hash(&commit_edits)),
        preconditions::other_installation(case),
        veto,
        ineffective,
        rates::concurrent_repairs(case, action),
        rates::action_rate(case, action),
        third.unwrap_or_else(|| rates::same_action(case, action)),
        rates::cooldown(case, action),
    ]);
    results.extend(hands_off::check(case, action));
    results.extend(deployer::check(case, change));
    let newer = [
        boundaries::boundaries(case, action, edits),
        crate::admission::guard(case, &commit_edits),
        // For a signal, the ladder has checked the playbook already. A take-back needs no rule.
        change
            .revert
            .filter(|_| signal.is_none())
            .map(|_| playbook::allows_rollback(case)),
    ];
    let newer = newer.into_iter().flatten();
    results.extend(newer.filter_map(|result| for_older_members(case, result)));
    results
}

/// Waits for other clusters to report on a version.
pub(crate) fn wait_for_others(case: &Case<'_>, reason: String) -> GuardResult {
    let until = case.rollout_deadline();
    wait(Guard::PartialFailure, case.now, until, reason)
}

/// Adapts the result of a guard that members before format 3 do not know. While such members exist, it reports only objections,
/// as guard Mode.
fn for_older_members(case: &Case<'_>, result: GuardResult) -> Option<GuardResult> {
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
    let measure = crate::ladder::measure(rule.issue);
    let severity =
        severity.map(|(is, needed)| format!("{measure} is {is} (minimum {needed}), and "));
    let message = format!(
        "playbook {name} chooses {} for {}, because {}regraft's confidence in the cause is {} (minimum {})",
        rule.action,
        rule.issue,
        severity.unwrap_or_default(),
        choice.confidence.as_percent(),
        rule.confidence.as_percent()
    );
    passed(Guard::Playbook, message)
}

/// The guard Storm, without suspect commits.
pub(crate) fn storm(case: &Case<'_>) -> GuardResult {
    preconditions::storm(case, &[])
}

/// Whether every guard allows the repair, at least as a proposal.
pub(crate) fn all_pass(results: &[GuardResult]) -> bool {
    results
        .iter()
        .all(|result| matches!(result.answer, Answer::Passed | Answer::Propose))
}

/// Whether a guard has no objection at all.
pub(crate) fn passes(result: &GuardResult) -> bool {
    result.answer == Answer::Passed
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

/// A wait, which always ends in the future.
fn wait(guard: Guard, now: Timestamp, until: Timestamp, message: impl Into<String>) -> GuardResult {
    let until = if until > now {
        until
    } else {
        now.plus(RETRY_AFTER)
    };
    result(guard, Answer::Wait(until), message)
}

/// The guard Evidence waits until a deadline, and then refuses.
fn wait_or_refuse(case: &Case<'_>, deadline: Timestamp, reason: String) -> GuardResult {
    if case.now < deadline {
        wait(Guard::Evidence, case.now, deadline, reason)
    } else {
        refused(Guard::Evidence, reason)
    }
}

pub(crate) fn result(guard: Guard, answer: Answer, message: impl Into<String>) -> GuardResult {
    GuardResult {
        guard,
        answer,
        message: message.into(),
    }
}
