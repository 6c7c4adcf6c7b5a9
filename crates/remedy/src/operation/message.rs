//! The message of a commit that adds or removes an operation.

use super::file::{describe_task, describe_undo};
use crate::case::Case;
use crate::guards::signals_of;
use crate::message::{
    MAX_SUBJECT_CHARS, cut, finish, notes, quote, wrap, write_approval, write_signals,
    write_veto_hint,
};
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, TakeBack};
use regraft_model::text::{counted, one_line};
use regraft_model::{Plan, SignalClass, facts};

/// The whole message; none if the plan is about no operation.
pub(crate) fn write(case: &Case<'_>, plan: &Plan) -> Option<String> {
    let class = case.incident.class.signal();
    let (subject, body) = match &plan.action {
        Action::Operate(operation) => addition(case, class, operation),
        Action::TakeBack(back) => {
            removal(case, back, case.fleet.operations.get(back.plan.as_str())?)
        }
        _ => return None,
    };
    let subject = one_line(&format!("heal({}): {subject}", case.application.name));
    let mut text = format!("{}\n\n{body}", cut(&subject, MAX_SUBJECT_CHARS));
    if let Some(class) = class {
        notes::write(&mut text, case, class, plan);
    }
    write_approval(&mut text, case, plan);
    write_veto_hint(&mut text, case, plan);
    Some(finish(&text, plan))
}

fn addition(
    case: &Case<'_>,
    class: Option<SignalClass>,
    operation: &Operation,
) -> (String, String) {
    let task = &operation.task;
    let name = task.subject().name;
    let subject = match task {
        Task::Cordon { .. } => format!("cordon node {name}"),
        Task::Drain { .. } => format!("drain node {name}"),
        Task::ReplaceNode { .. } => format!("replace node {name}"),
        Task::Evict { pods, .. } => {
            format!("evict {} from node {name}", counted(pods.len(), "pod"))
        }
        Task::ReplacePod { pod, .. } => format!("replace pod {}", pod.name),
        Task::BreakCircuit { .. } => format!("add a circuit breaker for {name}"),
        Task::Isolate { .. } => format!("isolate {name}"),
        Task::Run { object, .. } => format!("start {} for {name}", object.name()),
    };
    let mut body = String::new();
    if let Some(class) = class {
        write_signals(&mut body, case, class, &task.subject());
    }
    for (cluster, blame) in case.incident.outages() {
        let (since, evidence) = (
            blame.impact.since.to_rfc3339(),
            quote(&blame.impact.evidence),
        );
        wrap(
            &mut body,
            "",
            &format!("{cluster}, since {since}: {evidence}."),
        );
    }
    if !body.is_empty() {
        body.push('\n');
    }
    let next = format!(
        "{} {} Reverting this commit {}.",
        describe_task(task),
        describe_end(case, class, task),
        describe_undo(task)
    );
    wrap(&mut body, "", &next);
    if let Some(caveats) = crate::actions::isolate::caveats(case, operation) {
        body.push('\n');
        wrap(&mut body, "", &caveats);
    }
    (subject, body)
}

/// Says when the file leaves Git again.
fn describe_end(case: &Case<'_>, class: Option<SignalClass>, task: &Task) -> String {
    let after = case.application.policy.scaling.back_after;
    match (task, class) {
        (
            Task::Cordon { .. } | Task::Drain { .. },
            Some(SignalClass::NodePressure | SignalClass::NodeNotReady),
        ) => {
            format!("regraft uncordons the node once it has been healthy for {after}.")
        }
        (Task::BreakCircuit { .. }, _) => {
            format!("regraft removes it once the workload has answered well for {after}.")
        }
        _ if task.stands() => "That lasts until a person removes the file.".to_owned(),
        _ => "After that the file has no effect.".to_owned(),
    }
}

fn removal(case: &Case<'_>, back: &TakeBack, operation: &Operation) -> (String, String) {
    let (name, task) = (&back.subject.name, &operation.task);
    let subject = match task {
        Task::Cordon { .. } | Task::Drain { .. } => format!("uncordon node {name}"),
        Task::BreakCircuit { .. } => format!("remove the circuit breaker of {name}"),
        Task::Evict { .. }
        | Task::ReplacePod { .. }
        | Task::Isolate { .. }
        | Task::Run { .. }
        | Task::ReplaceNode { .. } => {
            format!("remove operation {}", operation.name)
        }
    };
    let mut attempts = case.incident.attempts.iter();
    let failed = attempts
        .find(|attempt| attempt.plan.id == back.plan)
        .map(|attempt| &attempt.result);
    let mut over = signals_of(case, SignalClass::OperationOver);
    let over =
        over.find(|(_, signal)| facts::OPERATION.of(signal).as_ref() == Some(&operation.name));
    let over = over.map(|(cluster, signal)| format!("{cluster}: {}", signal.evidence));
    let mut body = String::new();
    if let Some(why) = failed.or(over.as_ref()) {
        wrap(&mut body, "", &format!("{}.", quote(why)));
        body.push('\n');
    }
    let effect = if task.stands() {
        format!(", and so {}", describe_undo(task))
    } else {
        String::new()
    };
    wrap(
        &mut body,
        "",
        &format!("This commit removes operation {}{effect}.", operation.name),
    );
    (subject, body)
}
