//! The words for each kind of plan.

use super::sentences::listed;
use regraft_model::Remedy;
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, Adjustment, Plan};
use regraft_model::text::quoted;
use serde_json::Value;

/// What a plan does, to follow "to" and to follow "regraft": `roll back shop`, `rolled back shop`.
pub(super) fn deed(plan: &Plan) -> (String, String) {
    let ((to_do, done), object) = match &plan.action {
        Action::TakeBack(back) => match back.remedy {
            Remedy::CordonNode | Remedy::DrainAndCordon => (("uncordon", "uncordoned"), ""),
            Remedy::EnableCircuitBreaker => (("remove", "removed"), " the circuit breaker of"),
            Remedy::IsolateWorkload => (("end", "ended"), " the isolation of"),
            Remedy::RestartPod | Remedy::EvictLowPriority => {
                (("remove", "removed"), " a finished operation of")
            }
            _ => (("take back", "took back"), " the repair of"),
        },
        action => action
            .remedy()
            .map_or((("scale down", "scaled down"), ""), verbs),
    };
    let node = plan.action.subject().filter(|it| it.kind == "Node");
    let name = node.map_or_else(
        || plan.application.to_string(),
        |it| format!("node {}", it.name),
    );
    (
        format!("{to_do}{object} {name}"),
        format!("{done}{object} {name}"),
    )
}

const fn verbs(remedy: Remedy) -> ((&'static str, &'static str), &'static str) {
    match remedy {
        Remedy::RollbackDeployment => (("roll back", "rolled back"), ""),
        Remedy::ScaleHorizontal => (("scale up", "scaled up"), ""),
        Remedy::RestartDeployment => (("restart", "restarted"), ""),
        Remedy::RestartPod => (("replace", "replaced"), " a pod of"),
        Remedy::IncreaseMemoryLimit => (("raise", "raised"), " the memory limit of"),
        Remedy::IncreaseCpuLimit => (("raise", "raised"), " the CPU limit of"),
        Remedy::EnableCircuitBreaker => (("add", "added"), " a circuit breaker to"),
        Remedy::NotifyOncall => (("page", "paged"), " a person for"),
        Remedy::CordonNode => (("cordon", "cordoned"), ""),
        Remedy::DrainAndCordon => (("drain", "drained"), ""),
        Remedy::EvictLowPriority => (("evict", "evicted"), " pods of low priority from"),
        Remedy::AddNodeCapacity => (("add", "added"), " nodes through"),
        Remedy::IsolateWorkload => (("isolate", "isolated"), " a workload of"),
        Remedy::SetResources => (("set", "set"), " requests and limits for"),
        Remedy::GrowVolume => (("grow", "grew"), " a volume of"),
        Remedy::StabilizeAutoscaler => (("stabilise", "stabilised"), " an autoscaler of"),
    }
}

/// What it changes, to follow "The repair".
pub(super) fn change(plan: &Plan) -> String {
    let values = plan.action.adjustments();
    match (&plan.action, values.as_slice()) {
        (Action::Operate(operation), _) => task(operation),
        (Action::TakeBack(back), []) => {
            let (plan, remedy, subject) = (&back.plan, back.remedy, &back.subject);
            format!("removes the operation {plan} (`{remedy}` of {subject}) from Git")
        }
        (_, []) if plan.edits.iter().any(|edit| !edit.parts.is_empty()) => {
            let suspects = plan.undoes().suspects.iter();
            format!(
                "reverts changes of {}",
                listed(suspects.map(|suspect| suspect.short().to_owned()))
            )
        }
        (_, []) => format!("restores the files of {}", plan.undoes().restores.short()),
        (_, values) => format!("changes {}", listed(values.iter().map(value))),
    }
}

fn value(it: &Adjustment) -> String {
    let shown = |value: &Value| match value {
        Value::Null => "nothing".to_owned(),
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
        Task::Evict { node, pods } => {
            let pods = pods
                .iter()
                .map(|it| format!("{}/{}", it.namespace, it.name));
            format!("evicts {} from node {}", listed(pods), node.name)
        }
        Task::ReplacePod { workload, pod } => {
            format!("starts a new pod of {workload}, and then ends {}", pod.name)
        }
        Task::BreakCircuit { workload, object } => {
            format!(
                "sheds load of {workload} with the DestinationRule {}",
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
    let severity = severity.map(|(is, least)| format!("severity {is} (at least {least}), "));
    format!(
        "`{}` for `{}`: {}confidence {} (at least {})",
        rule.action,
        rule.issue,
        severity.unwrap_or_default(),
        choice.confidence,
        rule.confidence
    )
}
