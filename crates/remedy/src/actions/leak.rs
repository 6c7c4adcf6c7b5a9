//! Reverts the commit that introduced a memory leak, so that no further restarts are needed.
//!
//! A leak takes days to detect. By then its version is verified, and others may rely on it, so a revert can do more harm than a
//! restart. regraft reverts only if nothing is in doubt. Otherwise it restarts the pods, which buys as much time as the leak
//! takes, and the plan says why.

use super::restart::{is_due, most_urgent_leak};
use crate::case::{Case, Decision, Stop};
use crate::check::check;
use crate::guards::{self, clusters, status};
use crate::history::{InputHistory, InputState};
use crate::message::PLAN_TRAILER;
use crate::pipeline::{self, Change, held_back};
use crate::revert;
use regraft_model::finding::{EarlierInputs, TargetStatus};
use regraft_model::plan::{Action, Answer, Delivery, Rejected};
use regraft_model::text::counted;
use regraft_model::{
    GuardResult, Mode, Object, ObjectKey, Seconds, Signal, SignalClass, SourceTree, Timestamp,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// An older version is not reverted, because others may rely on it.
const AGE_MAX: Seconds = Seconds(7 * 24 * 3600);
/// Time from an apply to the first metrics of its pods: images are pulled, and history is read in steps.
const ROLLS_OUT_WITHIN: Seconds = Seconds(3600);
/// Allowed clock skew between members and metrics.
const MAX_CLOCK_SKEW: Seconds = Seconds(60);

/// The last inputs without the leak, for the workload that runs out of memory first. None unless the leak began with a rollout in
/// every cluster. `statuses` covers all clusters.
pub fn before_leak<'s>(
    now: Timestamp,
    statuses: impl Iterator<Item = Option<&'s TargetStatus>>,
) -> Option<EarlierInputs> {
    let statuses: Vec<&TargetStatus> = statuses.collect::<Option<_>>()?;
    let leaks = |status: &'s TargetStatus| {
        let signals = status.signals.iter().flatten();
        signals.filter(|signal| signal.class == SignalClass::Leak)
    };
    let due = statuses.iter().copied().flat_map(leaks);
    let due = due.filter(|signal| is_due(now, signal));
    let first = due.min_by_key(|signal| signal.limit_at)?;
    let before = statuses.iter().copied().map(|status| {
        let same = leaks(status).find(|signal| signal.workload == first.workload)?;
        let rolled_out_at = same.rolled_out_at?;
        let earlier = inputs_before(status, &first.workload, rolled_out_at)?;
        let began_with_rollout = earlier.until <= rolled_out_at.plus(MAX_CLOCK_SKEW)
            && rolled_out_at <= earlier.until.plus(ROLLS_OUT_WITHIN)
            && now <= rolled_out_at.plus(AGE_MAX);
        began_with_rollout.then_some(earlier)
    });
    let before: Vec<EarlierInputs> = before.collect::<Option<_>>()?;
    before.into_iter().min_by_key(|earlier| earlier.verified.at)
}

/// A workload's verified inputs before the given rollout. A fast leak shows before that rollout is verified.
fn inputs_before(
    status: &TargetStatus,
    workload: &ObjectKey,
    rolled_out_at: Timestamp,
) -> Option<EarlierInputs> {
    let key = workload.to_string();
    if let Some(untried) = status.untried.get(&key) {
        let good = untried.last_good.clone();
        return good
            .filter(|good| !good.inputs.is_empty() && good.inputs != untried.inputs)
            .map(|good| EarlierInputs {
                until: untried.since,
                ..good
            });
    }
    let (applied, verified) = (status.applied.as_ref()?, status.verified.as_ref()?);
    if applied.tree == verified.tree || rolled_out_at.plus(MAX_CLOCK_SKEW) < applied.at {
        return status.earlier.get(&key).cloned();
    }
    Some(EarlierInputs {
        inputs: status.verified_inputs.get(&key)?.clone(),
        verified: verified.clone(),
        until: applied.at,
    })
}

/// Whether a leak came with a release in every cluster. Its revert need not wait until that release is verified.
pub(crate) fn has_suspect(case: &Case<'_>) -> bool {
    before_leak(
        case.now,
        clusters(case).map(|cluster| status(case, cluster)),
    )
    .is_some()
}

/// Replaces a drafted restart with a revert of the commit that introduced the leak. The error says why not; it is empty if the
/// change is not the restart of the most urgent leak.
pub(super) fn revert_instead(
    case: &Case<'_>,
    restart: &Change<'_>,
    results: &[GuardResult],
) -> Result<Decision, Option<Rejected>> {
    let Action::Restart(action) = &restart.action else {
        return Err(None);
    };
    if most_urgent_leak(case).is_none_or(|first| first.workload != action.workload) {
        // Other workloads' leaks are traced when their turn comes.
        return Err(None);
    }
    let signals = guards::signals_of(case, SignalClass::Leak).map(|(_, signal)| signal);
    let signals: Vec<&Signal> = signals
        .filter(|signal| signal.workload == action.workload)
        .collect();
    let unread = clusters(case).find(|cluster| {
        let status = status(case, cluster);
        status.is_none_or(|status| status.signals.is_none())
    });
    if let Some(cluster) = unread
        && signals.iter().any(|signal| signal.rolled_out_at.is_some())
        && case.now < case.rollout_deadline()
    {
        let why = format!(
            "regraft does not know yet whether the workload also has a memory leak in {cluster}"
        );
        let mut results = results.to_vec();
        results.push(guards::wait_for_others(case, why));
        return Ok(held_back(results));
    }
    let plan = plan(case, &action.workload, restart.risk.as_deref(), results);
    plan.map_err(|message| {
        Some(Rejected {
            alternative: "revert the leaking version".to_owned(),
            message,
        })
    })
}

fn plan(
    case: &Case<'_>,
    workload: &ObjectKey,
    risk: Option<&str>,
    results: &[GuardResult],
) -> Result<Decision, String> {
    let statuses = clusters(case).map(|cluster| status(case, cluster));
    let before = before_leak(case.now, statuses)
        .ok_or("the leak does not show in every cluster that runs the newest version")?;
    if !case.history.starts_at(&before.verified) {
        return Err("the previous version is too far back in the Git history".to_owned());
    }
    let history = case.without_adjustments();
    let case = &Case {
        history: &history,
        ..case.clone()
    };
    let leaking = BTreeSet::from([workload.clone()]);
    let states = InputHistory::of(case, &leaking);
    if states.base.inputs.get(workload) != Some(&Some(before.inputs.clone())) {
        return Err("the workload's previous configuration is no longer in Git".to_owned());
    }
    let suspect = only_suspect(case, &states)?;
    let drafted = revert::draft(case, &states, leaking)
        .and_then(|revert| Ok((case.after(&revert.edits)?, revert)));
    let (after, revert) = match drafted {
        Ok(drafted) => drafted,
        Err(Stop::Try(edits)) => return Ok(Decision::Try(edits)),
        Err(Stop::Superseded { message, .. } | Stop::Escalate { message, .. }) => {
            return Err(message);
        }
    };
    if objects(case, &after) != objects(case, states.before(suspect).files) {
        return Err("the commit of the leaking version also changed other objects, which the revert would not restore".to_owned());
    }
    // The pods still work, so the risk of their restart is a risk of the revert too.
    let change = Change {
        risk: risk.map(str::to_owned),
        ..Change::of_revert(case, &states, &revert)
    };
    let results = pipeline::run_guards(case, &change, results.to_vec());
    // Prefer a restart that needs no approval: a proposal may not be reviewed in time.
    let can_restart = case.application.mode == Mode::Auto && risk.is_none();
    let plan = pipeline::plan(case, change, results);
    let is_held = |result: &&GuardResult| match result.answer {
        Answer::Passed => false,
        Answer::Wait(_) | Answer::Refused => true,
        Answer::Propose => plan.delivery == Delivery::Propose && can_restart,
    };
    if let Some(blocking) = plan.guards.iter().find(is_held) {
        return Err(blocking.message.clone());
    }
    match check(&plan, case).first() {
        Some(violation) => Err(violation.to_string()),
        None => Ok(Decision::Act(Box::new(plan))),
    }
}

/// The index of the only commit that changed anything since before the leak. It must be a person's.
fn only_suspect(case: &Case<'_>, states: &InputHistory<'_>) -> Result<usize, String> {
    let suspects = states.suspects();
    let [suspect] = suspects.as_slice() else {
        let commits = counted(suspects.len(), "commit");
        let since = case.history.from.short();
        return Err(format!("{commits} changed its manifests since {since}"));
    };
    let InputState { commit, files, .. } = &states.after[*suspect];
    if commit.is_some_and(|commit| commit.trailer(PLAN_TRAILER).is_some()) {
        return Err("regraft itself committed the workload's current manifests".to_owned());
    }
    if objects(case, files) == objects(case, &case.history.tip) {
        Ok(*suspect)
    } else {
        Err("later commits changed other objects, which may need the leaking version".to_owned())
    }
}

fn objects(case: &Case<'_>, files: &SourceTree) -> Vec<Object> {
    let rendered = manifests(case.application, files).objects.into_iter();
    rendered.map(|manifest| manifest.object).collect()
}
