//! Whether a person made the change that a plan proposed.

use crate::history;
use regraft_model::git::History;
use regraft_model::plan::{Action, Adjustment, Rollback};
use regraft_model::{Application, Fleet, Plan, quantity};
use regraft_render::manifests;
use serde_json::Value;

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
    is_done.then(|| format!("a person committed the same action ({})", plan.action))
}

fn reverted(rollback: &Rollback, application: &Application, history: &History) -> Option<String> {
    for suspect in &rollback.suspects {
        let marker = format!("This reverts commit {suspect}");
        let mut commits = history.commits.iter();
        if let Some(commit) = commits.find(|commit| commit.message.contains(&marker)) {
            let (by, suspect) = (commit.revision.short(), suspect.short());
            return Some(format!("a person reverted the suspect {suspect} with {by}"));
        }
    }
    let restored = &rollback.restored_inputs;
    let rendered = manifests(application, &history.tip);
    let keys = history::objects_of(&rendered).map(|object| object.key());
    let keys = keys.filter(|key| restored.contains_key(&key.to_string()));
    let is_restored = history::digests(&history::inputs(&rendered, &keys.collect())) == *restored;
    (is_restored && !restored.is_empty()).then(|| {
        let restores = rollback.restores.short();
        format!("a person gave the failing workloads their inputs of {restores} back")
    })
}

/// Whether a value has moved the way that a plan would have moved it. People pick their own amounts.
fn follows(change: &Adjustment, now: &Value) -> bool {
    match [&change.from, &change.to, now].map(quantity::of) {
        [Some(from), Some(to), Some(now)] => to.total_cmp(&from) == now.total_cmp(&from),
        _ => *now != change.from && !now.is_null(),
    }
}
