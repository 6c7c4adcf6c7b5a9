//! The guard Veto: regraft never repeats a repair that a person undid or forbade (I9).
//!
//! The engine records a veto when it sees a repair undone at the head. This guard refuses every change that such a record covers.
//! It also reads the history, because a member can die before it records its commit or the veto.
//! If only bots undid a rollback, the guard allows it once more.

use super::{passed, propose, refused, signals_of};
use crate::bots::{self, is_by_bot};
use crate::case::Case;
use crate::edit::{adjustment_identity, blob_at, fingerprint, identity, is_undone, kept_identity};
use crate::history::{InputHistory, digests, find_object, inputs};
use crate::ladder::left_standing;
use crate::message::{ACTION_TRAILER, PLAN_TRAILER, in_words, veto_duration};
use crate::revert::Revert;
use regraft_model::plan::{Action, Adjustment, Answer, BotRelease, Purpose, Scale};
use regraft_model::{
    ApplicationName, Commit, Edit, Guard, GuardResult, Incident, IncidentId, Seconds, SignalClass,
    Timestamp,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// How long regraft respects a person's revert of a scale-up ahead of load. It ends before the next day's peak.
const VETO_LASTS: Seconds = Seconds(20 * 3600);

pub(super) fn of_revert(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
    bot: Option<&BotRelease>,
) -> GuardResult {
    if case.vetoes.contains(&fingerprint(&revert.edits)) {
        let why = match undoing_commit(case, states, revert) {
            Some(commit) => format!(
                "{} undid exactly this repair in {}",
                bots::author_name(commit),
                commit.revision.short()
            ),
            None => "someone reverted or vetoed exactly this repair before".to_owned(),
        };
        return refused(Guard::Veto, why);
    }
    if let Some((incident, path)) = includes_vetoed_edit(case, states, revert) {
        return refused(
            Guard::Veto,
            format!(
                "it would repeat the vetoed repair of {incident} in {path}; fix the newest commit by \
                 hand"
            ),
        );
    }
    let repeated = bot.filter(|release| release.repeats.is_some());
    if let Some(why) = repeated.and_then(|release| why_not_again(case, states, revert, release)) {
        return refused(Guard::Veto, why);
    }
    if repeated.is_none()
        && let Some(incident) =
            earlier_repair_of_inputs(case, revert).or_else(|| undone_for_other_reader(case, revert))
    {
        return refused(
            Guard::Veto,
            format!(
                "someone reverted or vetoed the repair of the same manifests in {incident}; \
                 fix it with a commit"
            ),
        );
    }
    if let Some(incident) = takes_vetoed_inputs_back(case, revert) {
        return refused(
            Guard::Veto,
            format!(
                "it would repeat the vetoed repair of {incident}; fix the newest commit by hand"
            ),
        );
    }
    let undone = undone_since(case, revert).or_else(|| rolled_back_before(states, revert));
    match undone.filter(|_| repeated.is_none()) {
        Some((own_commit, path)) => {
            let mut attempts = case
                .incidents
                .iter()
                .flat_map(|incident| &incident.attempts);
            let why = match attempts.find(|attempt| attempt.committed == own_commit.revision) {
                Some(attempt) => {
                    format!("regraft tried exactly this before, and {}", attempt.result)
                }
                None => format!(
                    "{} by regraft changed {path} in exactly this way before, and someone reverted that",
                    own_commit.revision.short()
                ),
            };
            refused(Guard::Veto, why)
        }
        None => match brings_vetoed_value_back(case, revert) {
            Some((incident, Adjustment { field, object, .. })) => propose(
                Guard::Veto,
                format!(
                    "the repair sets `{field}` of {object} to the same value as the repair of {incident}, which someone reverted"
                ),
            ),
            None if repeated.is_some() => passed(
                Guard::Veto,
                "a bot undid this repair before, which does not count as a veto",
            ),
            None => passed(Guard::Veto, "nobody has reverted or vetoed this repair"),
        },
    }
}

/// Adds to a refusal that the release has failed before, and how the person on call can go back in spite of the veto.
pub(super) fn with_way_back(case: &Case<'_>, mut result: GuardResult) -> GuardResult {
    let incident = case.incident;
    let earlier = incident.earlier_revert(case.incidents.iter().copied());
    let Some(earlier) = earlier.filter(|_| result.answer == Answer::Refused) else {
        return result;
    };
    let changes = earlier.plan.iter().flat_map(|plan| &plan.undoes().versions);
    let versions: Vec<String> = changes.map(|change| change.to.to_string()).collect();
    let release = if versions.is_empty() {
        "the release".to_owned()
    } else {
        format!("the release of {}", in_words(&versions))
    };
    result.message = format!(
        "{release}, which regraft reverted in {}, fails again with {}; {}; to roll back anyway, run `regraft rollback {}`",
        earlier.id, incident.class, result.message, incident.application
    );
    result
}

/// The commits that made the workloads fail as now (true), or ended that (false), oldest first.
fn turns<'a>(
    states: &InputHistory<'a>,
    revert: &Revert<'_>,
) -> impl Iterator<Item = (&'a Commit, bool)> {
    let numbered = states.after.iter().enumerate();
    numbered.filter_map(move |(index, state)| {
        let [failed, fails] =
            [states.before(index), state].map(|state| state.inputs == revert.suspect_inputs);
        state.commit.filter(|_| failed != fails).zip(Some(fails))
    })
}

fn is_rollback((commit, fails): (&Commit, bool)) -> bool {
    !fails && commit.trailer(ACTION_TRAILER) == Some("rollback")
}

/// The commit by which a person undid exactly this revert; none if they used `regraft veto`.
fn undoing_commit<'a>(
    case: &Case<'_>,
    states: &InputHistory<'a>,
    revert: &Revert<'_>,
) -> Option<&'a Commit> {
    let mut incidents = case.incidents.iter();
    let repair = incidents.find_map(|incident| {
        let mut repairs = incident.repairs();
        repairs.find(|repair| repair.plan.edits == revert.edits)
    })?;
    let (newest, _) = turns(states, revert).filter(|(_, fails)| *fails).last()?;
    let is_release = repair.plan.undoes().suspects.contains(&newest.revision);
    (!is_release && !is_by_bot(newest, &case.application.policy)).then_some(newest)
}

/// Why regraft does not revert a release that a bot has pushed again.
fn why_not_again(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
    release: &BotRelease,
) -> Option<String> {
    let versions = bots::named(release);
    let earlier = bots::earlier_reverts(case, revert, &release.versions);
    // The history also shows the commits and the vetoes that nobody has recorded.
    let (mut is_rolled_back, mut is_vetoed) = (false, false);
    for (commit, fails) in turns(states, revert) {
        is_rolled_back |= is_rollback((commit, fails));
        let is_after_repair = is_rolled_back
            || earlier
                .iter()
                .all(|(_, plan)| !plan.undoes().suspects.contains(&commit.revision));
        is_vetoed |= fails && is_after_repair && !is_by_bot(commit, &case.application.policy);
    }
    if is_vetoed
        || earlier
            .iter()
            .any(|(_, plan)| case.vetoes.contains(&identity(plan)))
    {
        return Some(format!(
            "someone reverted or vetoed the revert of {versions}; fix it with a commit"
        ));
    }
    let committed = earlier
        .iter()
        .filter(|(incident, _)| incident.committed.is_some());
    let mut skips = committed
        .filter_map(|(_, plan)| plan.action.bot_release())
        .filter(|first| first.versions == release.versions && first.advice.is_none())
        .flat_map(|first| &first.edits);
    let skip = skips.find(|skip| release.edits.iter().any(|edit| edit.path == skip.path))?;
    Some(format!(
        "someone allowed {versions} again in {}; fix it with a commit",
        skip.path
    ))
}

/// Refuses a third revert of a bot's release. No person has objected, so the guard is SameAction.
pub(super) fn third_revert(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
    bot: Option<&BotRelease>,
) -> Option<GuardResult> {
    let release = bot.filter(|release| release.repeats.is_some())?;
    let earlier = bots::earlier_reverts(case, revert, &release.versions);
    let rollbacks = turns(states, revert).filter(|turn| is_rollback(*turn));
    let is_third = rollbacks.count() > 1
        || earlier.len() > 1
        || earlier
            .iter()
            .any(|(_, plan)| plan.action.repeats().is_some());
    let advice = release.advice.as_deref();
    let why = format!(
        "{} pushed {} again after two reverts, and regraft will not revert it a third time; {}, then revert it by hand",
        release.author,
        bots::named(release),
        advice.unwrap_or("check that the bot is configured to skip that version, and that it uses that configuration")
    );
    is_third.then(|| refused(Guard::SameAction, why))
}

/// A vetoed change of a value that the verified revision still has. A release can fail before the person's revert is verified.
fn brings_vetoed_value_back<'a>(
    case: &Case<'a>,
    revert: &Revert<'_>,
) -> Option<(&'a IncidentId, Adjustment)> {
    let repairs = case
        .incidents
        .iter()
        .flat_map(|incident| incident.repairs());
    let mut vetoed = repairs
        .map(|repair| repair.plan)
        .filter(|plan| {
            plan.application == case.application.name && case.vetoes.contains(&identity(plan))
        })
        .filter_map(|plan| Some((&plan.incident, plan.action.adjustment()?)))
        .peekable();
    vetoed.peek()?;
    let now = manifests(case.application, &case.history.tip);
    let after = manifests(case.application, &*case.after(&revert.edits).ok()?);
    vetoed.find(|(_, change)| {
        let value = |rendered| Some(change.value_in(find_object(rendered, &change.object)?));
        value(&now).as_ref() == Some(&change.from) && value(&after).as_ref() == Some(&change.to)
    })
}

/// The guard for a change of one value. A veto holds as long as Git has the same value.
pub(super) fn of_adjustment(case: &Case<'_>, action: &Action) -> GuardResult {
    let is_vetoed = match action.scale().filter(|scale| scale.is_ahead()) {
        // A vetoed failover opens no further incident during the same loss.
        _ if action.is_failover() => false,
        Some(_) => action.scales().any(|scale| is_left_to_people(case, scale)),
        None => {
            let identity = adjustment_identity(&case.application.name, action);
            let changes = action.adjustments();
            case.vetoes.contains(&identity)
                || (action.remedy().is_some() && changes.iter().any(|change| is_kept(case, change)))
        }
    };
    if is_vetoed {
        refused(
            Guard::Veto,
            format!(
                "someone reverted or vetoed this repair, so regraft does not repeat it {}",
                veto_duration(action)
            ),
        )
    } else {
        passed(Guard::Veto, "nobody has reverted or vetoed this repair")
    }
}

/// A vetoed repair that this one would include: it restores a file to the same bytes, over those that a person kept.
fn includes_vetoed_edit<'a>(
    case: &Case<'a>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
) -> Option<(&'a IncidentId, String)> {
    let stayed = |edit: &Edit| {
        let mut after = states.after.iter();
        after.any(|state| blob_at(state.files, &edit.path) == edit.before.as_ref())
    };
    let goes_back = |forbidden: &Edit| {
        let same = |edit: &Edit| edit.path == forbidden.path && edit.after == forbidden.after;
        revert.edits.iter().any(same) && stayed(forbidden)
    };
    let plans = case.incidents.iter();
    let plans = plans.filter_map(|incident| Some((&incident.id, incident.plan.as_ref()?)));
    plans
        .filter(|(_, plan)| {
            // A veto on a shared file applies to every application.
            plan.repository == case.application.repository
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .find_map(|(id, plan)| {
            let edit = plan.edits.iter().find(|edit| goes_back(edit))?;
            Some((id, edit.path.clone()))
        })
}

/// The same check by inputs, because a partial revert produces other bytes after each commit to its file.
fn takes_vetoed_inputs_back<'a>(case: &Case<'a>, revert: &Revert<'_>) -> Option<&'a IncidentId> {
    let plans = case
        .incidents
        .iter()
        .copied()
        .filter_map(|incident| incident.plan.as_ref());
    let mut vetoed = plans
        .filter(|plan| {
            plan.application == case.application.name
                && !plan.undoes().restored_inputs.is_empty()
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .peekable();
    vetoed.peek()?;
    let after = manifests(case.application, &*case.after(&revert.edits).ok()?);
    let repeated = vetoed.find(|plan| {
        let rollback = plan.undoes();
        let keys = after.objects.iter().map(|manifest| manifest.object.key());
        let workloads: BTreeSet<_> = keys
            .filter(|key| rollback.restored_inputs.contains_key(&key.to_string()))
            .collect();
        digests(&inputs(&after, &workloads)) == rollback.restored_inputs && {
            let states = InputHistory::of(case, &workloads);
            let mut suspects = states.suspects().into_iter();
            suspects.any(|index| digests(&states.after[index].inputs) == rollback.suspect_inputs)
        }
    });
    repeated.map(|plan| &plan.incident)
}

/// An earlier incident with the same inputs whose repair was committed or vetoed. Somebody wants these inputs, whatever else has
/// changed in the files.
fn earlier_repair_of_inputs<'a>(case: &Case<'a>, revert: &Revert<'_>) -> Option<&'a IncidentId> {
    let failing = digests(&revert.suspect_inputs);
    case.incidents.iter().find_map(|incident| {
        let plan = incident.plan.as_ref()?;
        let is_other = incident.id != case.incident.id && plan.application == case.application.name;
        let is_settled = (may_be_committed(incident) && plan.branch == case.incident.branch)
            || case.vetoes.contains(&fingerprint(&plan.edits));
        let is_same = !failing.is_empty() && plan.undoes().suspect_inputs == failing;
        (is_other && is_settled && is_same).then_some(&incident.id)
    })
}

/// Another application's rollback that made the same edit to a shared file. Nobody records its veto while that application's files
/// cannot be read.
fn undone_for_other_reader<'a>(case: &Case<'a>, revert: &Revert<'_>) -> Option<&'a IncidentId> {
    let is_repeated = |made: &Edit| {
        revert.edits.iter().any(|edit| {
            (&edit.path, &edit.before, &edit.after) == (&made.path, &made.before, &made.after)
        })
    };
    let committed = case
        .incidents
        .iter()
        .filter(|incident| incident.committed.is_some());
    let undone = committed.filter_map(|incident| incident.plan.as_ref()).find(|plan| {
        plan.application != case.application.name
            && (&plan.repository, &plan.branch) == (&case.application.repository, &case.incident.branch)
            && matches!(plan.action, Action::Rollback(_))
            // Heads only advance, so any other head comes after its commit.
            && plan.parent != case.history.to
            && plan.edits.iter().any(is_repeated)
    });
    undone.map(|plan| &plan.incident)
}

/// Whether an incident's repair is on the branch, or may be: the result of its push can be lost.
fn may_be_committed(incident: &Incident) -> bool {
    incident.committed.is_some() || incident.had_lock()
}

/// A commit by regraft that made the same change as this revert. Somebody has undone it since, even if a crash kept the commit or
/// the veto from being recorded.
fn undone_since<'a>(case: &Case<'a>, revert: &Revert<'a>) -> Option<(&'a Commit, String)> {
    let mut before = &case.history.base;
    for commit in &case.history.commits {
        if commit.trailer(PLAN_TRAILER).is_some() {
            let repeated = revert.edits.iter().find(|edit| {
                is_undone(edit, before) && blob_at(&commit.tree, &edit.path) == edit.after.as_ref()
            });
            if let Some(edit) = repeated {
                return Some((commit, edit.path.clone()));
            }
        }
        before = &commit.tree;
    }
    None
}

/// The same check by inputs, for a file that other commits have changed since.
fn rolled_back_before<'a>(
    states: &InputHistory<'a>,
    revert: &Revert<'_>,
) -> Option<(&'a Commit, String)> {
    let own_commit = states.after.iter().enumerate().find_map(|(index, state)| {
        state.commit.filter(|commit| {
            commit.trailer(ACTION_TRAILER) == Some("rollback")
                && states.before(index).inputs == revert.suspect_inputs
                && state.inputs == revert.restored_inputs
        })
    });
    Some((own_commit?, revert.edits.first()?.path.clone()))
}

/// Whether a person forbade or reverted the take-back of the value that a change starts from.
fn is_kept(case: &Case<'_>, change: &Adjustment) -> bool {
    let name = &case.application.name;
    let identity = kept_identity(name, change);
    // A veto that came before the plan of the take-back names only the failed rung.
    let vetoed = case.incidents.iter();
    let vetoed = vetoed.filter(|incident| incident.application == *name && incident.is_vetoed());
    let mut kept = vetoed.filter_map(|incident| left_standing(incident)?.plan.action.adjustment());
    case.vetoes.contains(&identity)
        || kept.any(|change| kept_identity(name, &change.reversed()) == identity)
}

/// Whether a person has reverted or vetoed a scale-up for the same purpose since a given time, and Git still has the same count.
pub fn is_unwanted<'a>(
    mut incidents: impl Iterator<Item = &'a Incident>,
    is_vetoed: impl Fn(&str) -> bool,
    application: &ApplicationName,
    scale: &Scale,
    since: Timestamp,
) -> bool {
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        let plan = plan.filter(|_| incident.application == *application);
        plan.is_some_and(|plan| {
            let is_same = plan.action.scales().any(|done| {
                done.object() == scale.object()
                    && (done.bound, done.purpose, done.from)
                        == (scale.bound, scale.purpose, scale.from)
                    && done.to > done.from
            });
            is_same
                && incident.committed_at.or(incident.ended_at) >= Some(since)
                && is_vetoed(&identity(plan))
        })
    })
}

/// The earliest veto that still applies to a scale-up for this purpose. For a schedule, that is its last start.
#[must_use]
pub fn unwanted_since(now: Timestamp, purpose: Purpose, began: Timestamp) -> Timestamp {
    match purpose {
        Purpose::Schedule => began,
        Purpose::Load | Purpose::Forecast | Purpose::Failover => {
            Timestamp(now.0 - VETO_LASTS.as_millis())
        }
    }
}

/// [`is_unwanted`] for a case.
fn is_left_to_people(case: &Case<'_>, scale: &Scale) -> bool {
    let signals = signals_of(case, SignalClass::Scheduled);
    let signals = signals.filter(|(_, signal)| signal.workload == scale.workload);
    let began = signals.map(|(_, signal)| signal.since).min();
    let since = unwanted_since(case.now, scale.purpose, began.unwrap_or_default());
    let incidents = case.incidents.iter().copied();
    let is_vetoed = |identity: &str| case.vetoes.contains(identity);
    scale.to > scale.from && is_unwanted(incidents, is_vetoed, &case.application.name, scale, since)
}
