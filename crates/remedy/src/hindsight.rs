//! How a plan turned out: its grade, and whether a person made the change that it proposed.

use crate::bots::BOT_REPEATS;
use crate::history;
use regraft_model::git::History;
use regraft_model::incident::{Grade, Hindsight, OutcomeKind};
use regraft_model::plan::{Action, Adjustment, Rollback};
use regraft_model::{Application, Fleet, Incident, Plan, Remedy, quantity};
use regraft_render::manifests;
use serde_json::Value;

/// How the newest plan of an incident turned out; none while the incident is open.
#[must_use]
pub fn grade(incident: &Incident) -> Option<Hindsight> {
    let outcome = incident.outcome.as_ref()?;
    let details = incident.details.as_ref();
    let failed_again_in = details.and_then(|details| details.failed_again_in.as_ref());
    if let (Some(later), OutcomeKind::Verified | OutcomeKind::Vetoed) =
        (failed_again_in, outcome.kind)
    {
        let message = format!("the reverted release came back, and failed again in {later}");
        return Some(judged(Grade::Right, &message));
    }
    let hindsight = match (&incident.committed, outcome.kind) {
        _ if has_veto(incident) => judged(Grade::Wrong, "a person vetoed it"),
        (Some(_), _) if is_verified(incident) => judged(Grade::Right, "regraft verified it"),
        (Some(_), OutcomeKind::Verified | OutcomeKind::Unverified) => {
            let unchecked = "regraft did not check whether the symptom ended";
            let noted = incident.hindsight.clone();
            noted.unwrap_or_else(|| judged(Grade::Unknown, unchecked))
        }
        (Some(_), OutcomeKind::Escalated) if incident.ended_for(BOT_REPEATS) => {
            let noted = incident.hindsight.clone();
            noted.unwrap_or_else(|| judged(Grade::Right, "regraft verified it"))
        }
        (Some(_), OutcomeKind::Escalated) => {
            let noted = incident.hindsight.clone();
            let unjudged = noted.filter(|noted| noted.grade == Grade::Unknown);
            unjudged.unwrap_or_else(|| {
                judged(
                    Grade::Wrong,
                    "regraft had to escalate the incident despite the repair",
                )
            })
        }
        (Some(_), _) => judged(
            Grade::Unknown,
            "another commit arrived before regraft could verify the repair",
        ),
        (_, OutcomeKind::Recovered | OutcomeKind::Superseded) => {
            let unknown = || {
                judged(
                    Grade::Unknown,
                    "the incident ended before the repair was committed, so regraft cannot tell whether it would have helped",
                )
            };
            incident.hindsight.clone().unwrap_or_else(unknown)
        }
        _ => judged(Grade::Unknown, "nobody acted before the incident ended"),
    };
    Some(hindsight)
}

/// Whether an incident ended as Verified, and regraft saw its symptom end. Before format 4 it checked that only for some signals;
/// since then a note records the check.
#[must_use]
pub fn is_verified(incident: &Incident) -> bool {
    let signal = incident.class.signal().filter(|class| !class.is_routine());
    let remedy = incident.plan.as_ref().and_then(|plan| plan.action.remedy());
    let was_always_checked = signal.zip(remedy).is_none_or(|(class, remedy)| {
        (class.has_to_end() || remedy == Remedy::EvictLowPriority) && !remedy.only_contains()
    });
    let noted = incident.hindsight.as_ref().map(|noted| noted.grade);
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    outcome == Some(OutcomeKind::Verified) && (was_always_checked || noted == Some(Grade::Right))
}

/// A veto after the end leaves the outcome as it is, and adds a step.
pub(crate) fn has_veto(incident: &Incident) -> bool {
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    outcome == Some(OutcomeKind::Vetoed) || incident.is_vetoed()
}

fn judged(grade: Grade, message: &str) -> Hindsight {
    Hindsight {
        grade,
        message: message.to_owned(),
    }
}

/// Describes a person's commit that replaced an uncommitted plan; none if Git has none. `history` ends at the head.
#[must_use]
pub fn done_by_hand(
    plan: &Plan,
    application: &Application,
    fleet: &Fleet,
    history: &History,
) -> Option<String> {
    let is_done = match &plan.action {
        Action::Rollback(rollback) => return reverted(rollback, application, history),
        Action::Operate(planned) => fleet.operations.values().any(|operation| {
            (operation.task.remedy(), operation.task.subject())
                == (planned.task.remedy(), planned.task.subject())
        }),
        action => {
            let (rendered, changes) = (manifests(application, &history.tip), action.adjustments());
            let is_followed = |change: &Adjustment| {
                let found = history::find_object(&rendered, &change.object);
                found.is_some_and(|object| follows(change, &change.value_in(object)))
            };
            changes.iter().any(is_followed)
        }
    };
    is_done.then(|| format!("someone committed the same repair ({})", plan.action))
}

fn reverted(rollback: &Rollback, application: &Application, history: &History) -> Option<String> {
    for suspect in &rollback.suspects {
        let marker = format!("This reverts commit {suspect}");
        let mut commits = history.commits.iter();
        if let Some(commit) = commits.find(|commit| commit.message.contains(&marker)) {
            let (by, suspect) = (commit.revision.short(), suspect.short());
            return Some(format!("someone reverted the suspect {suspect} with {by}"));
        }
    }
    let restored = &rollback.restored_inputs;
    let rendered = manifests(application, &history.tip);
    let keys = history::objects_of(&rendered).map(|object| object.key());
    let keys = keys.filter(|key| restored.contains_key(&key.to_string()));
    let is_restored = history::digests(&history::inputs(&rendered, &keys.collect())) == *restored;
    (is_restored && !restored.is_empty()).then(|| {
        let restores = rollback.restores.short();
        format!("someone restored the failing workloads to {restores}")
    })
}

/// Whether a value has moved the way that a plan would have moved it. People pick their own amounts.
fn follows(change: &Adjustment, now: &Value) -> bool {
    match [&change.from, &change.to, now].map(quantity::of) {
        [Some(from), Some(to), Some(now)] => to.total_cmp(&from) == now.total_cmp(&from),
        _ => *now != change.from && !now.is_null(),
    }
}
