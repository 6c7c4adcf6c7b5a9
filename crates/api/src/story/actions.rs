//! The words for each kind of plan.

use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, Adjustment, Plan};
use regraft_model::text::quoted;
use regraft_remedy::account::listed;
use regraft_remedy::{Verb, spec, version_changes};
use serde_json::Value;

/// What a plan does, to follow "to" and to follow "regraft": `roll back shop`, `rolled back shop`.
pub(super) fn deed(plan: &Plan) -> (String, String) {
    let Verb {
        infinitive,
        past,
        object,
    } = match &plan.action {
        Action::TakeBack(back) => spec(back.remedy).take_back.unwrap_or(Verb::TAKE_BACK),
        action => action
            .remedy()
            .map_or(Verb::SCALE_DOWN, |remedy| spec(remedy).verb),
    };
    let node = plan.action.subject().filter(|it| it.kind == "Node");
    let name = match (node, &plan.action) {
        (Some(node), _) => format!("node {}", node.name),
        (None, Action::Rescale(rescale)) => {
            listed(rescale.applications().into_iter().map(ToString::to_string))
        }
        (None, _) => plan.application.to_string(),
    };
    (
        format!("{infinitive}{object} {name}"),
        format!("{past}{object} {name}"),
    )
}

/// What it changes, to follow "The repair".
pub(super) fn change(plan: &Plan) -> String {
    let values = plan.action.adjustments();
    let versions = version_changes(plan);
    match (&plan.action, values.as_slice()) {
        (Action::Rollback(_), _) if !versions.is_empty() => {
            format!("rolls back {}", quoted(&listed(versions.into_iter())))
        }
        (Action::Restart(restart), _) => format!("restarts all pods of {}", restart.workload.name),
        (Action::Scale(scale), _) if scale.autoscaler.is_none() => {
            let (name, from, to) = (&scale.workload.name, scale.from, scale.in_words(scale.to));
            format!("scales {name} from {from} to {to}")
        }
        (Action::Rescale(rescale), _) => {
            format!(
                "scales {}",
                listed(rescale.counts.iter().map(|count| count.in_words()))
            )
        }
        (Action::MemoryLimit(limit), _) => format!(
            "raises the memory limit of {} (container {}) from {} to {}",
            limit.workload.name,
            limit.container,
            quoted(&limit.from),
            quoted(&limit.to)
        ),
        (Action::Operate(operation), _) => task(operation),
        (Action::TakeBack(back), []) if !back.removes_operation() => {
            format!("undoes rollback {}, which did not help", back.plan)
        }
        (Action::TakeBack(back), []) => {
            let (plan, remedy, subject) = (&back.plan, back.remedy, &back.subject);
            format!("removes the operation {plan} (`{remedy}` of {subject}) from Git")
        }
        (_, []) if plan.edits.iter().any(|edit| !edit.parts.is_empty()) => {
            let suspects = plan.undoes().suspects.iter();
            format!(
                "reverts the changes of {}",
                listed(suspects.map(|suspect| suspect.short().to_owned()))
            )
        }
        (_, []) => {
            let files = match plan.edits.len() {
                0 => "the changed files to their".to_owned(),
                1 => "1 file to its".to_owned(),
                count => format!("{count} files to their"),
            };
            format!(
                "restores {files} state at commit {}",
                plan.undoes().restores.short()
            )
        }
        (_, values) => format!("changes {}", listed(values.iter().map(value))),
    }
}

fn value(it: &Adjustment) -> String {
    let shown = |value: &Value| match value {
        Value::Null => "unset".to_owned(),
        Value::String(text) if !text.is_empty() => quoted(text),
        value => quoted(&value.to_string()),
    };
    let field = it.field.to_string();
    let field = field.trim_start_matches(".spec.");
    let (object, from, to) = (&it.object, shown(&it.from), shown(&it.to));
    format!("`{field}` of {object} from {from} to {to}")
}

fn task(operation: &Operation) -> String {
    match &operation.task {
        Task::Cordon { node } => format!("keeps new pods off node {}", node.name),
        Task::Drain { node } => format!("cordons node {}, and evicts its pods", node.name),
        Task::ReplaceNode { node } => format!("deletes the machine of node {}", node.name),
        Task::Evict { node, pods } => {
            let pods = pods
                .iter()
                .map(|it| format!("{}/{}", it.namespace, it.name));
            format!("evicts {} from node {}", listed(pods), node.name)
        }
        Task::ReplacePod { workload, pod } => {
            format!(
                "starts a new pod of {workload}, and then evicts {}",
                pod.name
            )
        }
        Task::BreakCircuit { workload, object } => {
            format!(
                "sheds load of {workload} with the DestinationRule {}",
                object.name()
            )
        }
        Task::Run { workload, object } => {
            format!(
                "starts the {} {} for {workload}",
                object.kind(),
                object.name()
            )
        }
        Task::Isolate { workload, object } => {
            format!(
                "cuts {workload} off with the NetworkPolicy {}",
                object.name()
            )
        }
    }
}

/// The rule that chose it, with the figures that made it fit; empty if none did.
pub(super) fn rule(plan: &Plan) -> String {
    let Some(choice) = &plan.choice else {
        return String::new();
    };
    let rule = &choice.rule;
    let severity = choice.severity.zip(rule.threshold);
    let severity = severity.map(|(is, least)| format!("severity {is} (needs {least}) and "));
    format!(
        "`{}` for `{}`, with {}{} confidence (needs {})",
        rule.action,
        rule.issue,
        severity.unwrap_or_default(),
        choice.confidence.as_percent(),
        rule.confidence.as_percent()
    )
}
