//! A leak that came with a commit goes with it: then nobody has to restart anything again.
//!
//! A leak is known after days. By then its version was verified, and others may rely on it: a revert can do harm that a restart
//! cannot do. So a commit is reverted only where nothing is in doubt. Everywhere else the pods are restarted, which gives
//! people as much time as the leak takes, and the plan says why.

use super::restart::{first_full, is_due};
use crate::case::{Case, Decision, Stop};
use crate::check::check;
use crate::guards::{self, clusters};
use crate::line::{Line, Point};
use crate::message::PLAN_TRAILER;
use crate::pipeline::{self, Change, held_back};
use crate::revert;
use regraft_model::finding::{EarlierInputs, TargetStatus};
use regraft_model::plan::{Action, Answer, Delivery, Rejected};
use regraft_model::text::counted;
use regraft_model::{
    GuardResult, Mode, Object, ObjectKey, Seconds, Signal, SignalClass, SourceTree, TargetKey,
    Timestamp,
};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// What has run for longer is what others rely on.
const AGE_MAX: Seconds = Seconds(7 * 24 * 3600);
/// Time from an apply to the first metrics of its pods: images are pulled, and history is read in steps.
const ROLLS_OUT_WITHIN: Seconds = Seconds(3600);
/// How far the clocks of members and of metrics may be apart.
const CLOCKS_APART: Seconds = Seconds(60);

/// What the workload whose memory is full first ran on before it leaked, where it leaks in every cluster since Git asked for
/// something else. The statuses are those of all clusters.
pub fn before_leak<'s>(
    now: Timestamp,
    statuses: impl Iterator<Item = Option<&'s TargetStatus>>,
) -> Option<EarlierInputs> {
    let statuses: Vec<&TargetStatus> = statuses.collect::<Option<_>>()?;
    let leaks = |status: &'s TargetStatus| {
        let signals = status.signals.iter().flatten();
        signals.filter(|it| it.class == SignalClass::Leak)
    };
    let due = statuses.iter().copied().flat_map(leaks);
    let due = due.filter(|it| is_due(now, it));
    let first = due.min_by_key(|it| it.limit_at)?;
    let before = statuses.iter().copied().map(|status| {
        let same = leaks(status).find(|it| it.workload == first.workload)?;
        let came = same.rolled_out_at?;
        let earlier = inputs_before(status, &first.workload, came)?;
        let is_it = earlier.until <= came.plus(CLOCKS_APART)
            && came <= earlier.until.plus(ROLLS_OUT_WITHIN)
            && now <= came.plus(AGE_MAX);
        is_it.then_some(earlier)
    });
    let before: Vec<EarlierInputs> = before.collect::<Option<_>>()?;
    before.into_iter().min_by_key(|it| it.verified.at)
}

/// What a workload was verified with before the version that `came`. A fast leak shows before that version is verified.
fn inputs_before(
    status: &TargetStatus,
    workload: &ObjectKey,
    came: Timestamp,
) -> Option<EarlierInputs> {
    let key = workload.to_string();
    let (applied, verified) = (status.applied.as_ref()?, status.verified.as_ref()?);
    if applied.tree == verified.tree || came.plus(CLOCKS_APART) < applied.at {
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

/// The revert of the commit that brought a leak, in place of a drafted restart; or why there is none. Nothing where no restart
/// is drafted.
pub(super) fn revert_instead(
    case: &Case<'_>,
    restart: &Change<'_>,
    asked: &[GuardResult],
) -> Result<Decision, Option<Rejected>> {
    let Action::Restart(action) = &restart.action else {
        return Err(None);
    };
    if first_full(case).is_none_or(|first| first.workload != action.workload) {
        // What others leak with is looked for once they are next.
        return Err(None);
    }
    let told = guards::signals_of(case, SignalClass::Leak).map(|(_, signal)| signal);
    let told: Vec<&Signal> = told.filter(|it| it.workload == action.workload).collect();
    let unread = clusters(case).find(|cluster| {
        let status = status(case, cluster);
        status.is_none_or(|it| it.signals.is_none())
    });
    if let Some(cluster) = unread
        && told.iter().any(|it| it.rolled_out_at.is_some())
        && case.now < case.rollout_deadline()
    {
        let why = format!("whether memory leaks in {cluster} as well is not known yet");
        let mut asked = asked.to_vec();
        asked.push(guards::wait_for_others(case, why));
        return Ok(held_back(asked));
    }
    let plan = plan(case, &action.workload, restart.risk.as_deref(), asked);
    plan.map_err(|message| {
        Some(Rejected {
            alternative: "revert the version that it leaks with".to_owned(),
            message,
        })
    })
}

fn plan(
    case: &Case<'_>,
    workload: &ObjectKey,
    risk: Option<&str>,
    asked: &[GuardResult],
) -> Result<Decision, String> {
    let statuses = clusters(case).map(|cluster| status(case, cluster));
    let before = before_leak(case.now, statuses)
        .ok_or("it did not come to every cluster with the newest version")?;
    if before.verified.revision != case.history.from {
        return Err("what it ran on before is too far back in the history".to_owned());
    }
    let history = case.without_adjustments();
    let case = &Case {
        history: &history,
        ..case.clone()
    };
    let leaking = BTreeSet::from([workload.clone()]);
    let line = Line::of(case, &leaking);
    if line.base.inputs.get(workload) != Some(&Some(before.inputs.clone())) {
        return Err("what it ran on before is not in Git any more".to_owned());
    }
    let suspect = is_only_change(case, &line)?;
    let drafted =
        revert::draft(case, &line, leaking).and_then(|it| Ok((case.after(&it.edits)?, it)));
    let (after, draft) = match drafted {
        Ok(drafted) => drafted,
        Err(Stop::Try(edits)) => return Ok(Decision::Try(edits)),
        Err(Stop::Superseded { message, .. } | Stop::Escalate { message, .. }) => {
            return Err(message);
        }
    };
    if objects(case, &after) != objects(case, line.before(suspect).files) {
        return Err("its commit changed other objects as well, which would stay".to_owned());
    }
    // The pods still work, so the risk of their restart is a risk of the revert too.
    let change = Change {
        risk: risk.map(str::to_owned),
        ..Change::of_revert(case, &line, &draft)
    };
    let asked = pipeline::ask_guards(case, &change, asked.to_vec());
    // Where a restart needs no person, it comes first: nobody may look at a proposal in time.
    let can_restart = case.application.mode == Mode::Auto && risk.is_none();
    let plan = pipeline::plan(case, change, asked);
    let is_held = |one: &&GuardResult| match one.answer {
        Answer::Passed => false,
        Answer::Wait(_) | Answer::Refused => true,
        Answer::Propose => plan.delivery == Delivery::Propose && can_restart,
    };
    if let Some(no) = plan.guards.iter().find(is_held) {
        return Err(no.message.clone());
    }
    match check(&plan, case).first() {
        Some(violation) => Err(violation.to_string()),
        None => Ok(Decision::Act(Box::new(plan))),
    }
}

/// The one commit, by a person, that brought all that changed since the leak was not there.
fn is_only_change(case: &Case<'_>, line: &Line<'_>) -> Result<usize, String> {
    let suspects = line.suspects();
    let [suspect] = suspects.as_slice() else {
        let commits = counted(suspects.len(), "commit");
        let since = case.history.from.short();
        return Err(format!("{commits} changed what it runs on since {since}"));
    };
    let Point { commit, files, .. } = &line.after[*suspect];
    if commit.is_some_and(|commit| commit.trailer(PLAN_TRAILER).is_some()) {
        return Err("regraft itself committed what it runs on".to_owned());
    }
    match objects(case, files) == objects(case, &case.history.tip) {
        true => Ok(*suspect),
        false => Err("other objects were changed since, and may rely on that version".to_owned()),
    }
}

fn objects(case: &Case<'_>, files: &SourceTree) -> Vec<Object> {
    let rendered = manifests(case.application, files).objects.into_iter();
    rendered.map(|one| one.object).collect()
}

fn status<'a>(case: &Case<'a>, cluster: &regraft_model::ClusterName) -> Option<&'a TargetStatus> {
    let key = TargetKey::new(&case.application.name, cluster);
    case.statuses.get(&key)
}
