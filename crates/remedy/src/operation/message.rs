//! The message of a commit that adds or removes an operation.

use super::file::{describe_task, describe_undo};
use crate::account::sentence;
use crate::case::Case;
use crate::guards::signals_of;
use crate::message::subject::{of_task, subject};
use crate::message::{finish, notes, paragraph, result_of, statement, write_cause, write_impact};
use regraft_model::operation::{Operation, Task};
use regraft_model::plan::{Action, TakeBack};
use regraft_model::{Plan, SignalClass, facts};

/// The whole message; none if the plan is about no operation.
pub(crate) fn write(case: &Case<'_>, plan: &Plan) -> Option<String> {
    let (description, mut body) = match &plan.action {
        Action::Operate(operation) => (of_task(&operation.task), addition(case, plan, operation)),
        Action::TakeBack(back) => {
            removal(case, back, case.fleet.operations.get(back.plan.as_str())?)
        }
        _ => return None,
    };
    if let Some(class) = case.incident.class.signal() {
        notes::write(&mut body, case, class, plan);
    }
    Some(finish(
        &subject("heal", case, &[description]),
        body,
        &[],
        case,
        plan,
    ))
}

fn addition(case: &Case<'_>, plan: &Plan, operation: &Operation) -> String {
    let task = &operation.task;
    let mut body = String::new();
    write_impact(&mut body, case, Some(&task.subject()));
    write_cause(&mut body, case, plan);
    let change = format!(
        "With this commit, {} {} Reverting this commit {}.",
        describe_task(task),
        describe_end(case, case.incident.class.signal(), task),
        describe_undo(task)
    );
    paragraph(&mut body, &change);
    if let Some(caveats) = crate::actions::isolate::caveats(case, operation) {
        paragraph(&mut body, &caveats);
    }
    body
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
            format!("regraft removes it once the workload has responded normally for {after}.")
        }
        _ if task.stands() => {
            "The operation stays in effect until someone deletes its file.".to_owned()
        }
        _ => "Once the operation has run, its file has no effect.".to_owned(),
    }
}

/// The description for the subject, and the body.
fn removal(case: &Case<'_>, back: &TakeBack, operation: &Operation) -> (String, String) {
    let (name, task) = (&back.subject.name, &operation.task);
    let description = match task {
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
    let failed = attempts.find(|attempt| attempt.plan.id == back.plan);
    let mut over = signals_of(case, SignalClass::OperationOver);
    let over =
        over.find(|(_, signal)| facts::OPERATION.of(signal).as_ref() == Some(&operation.name));
    let mut body = String::new();
    if let Some(attempt) = failed {
        write_impact(&mut body, case, Some(&back.subject));
        paragraph(&mut body, &result_of(attempt));
    } else if let Some((cluster, signal)) = over {
        let evidence = sentence(&statement(&signal.evidence));
        paragraph(
            &mut body,
            &format!("The operation was no longer needed in {cluster}. {evidence}"),
        );
    }
    let effect = if task.stands() {
        format!(", which {}", describe_undo(task))
    } else {
        String::new()
    };
    paragraph(
        &mut body,
        &format!("This commit removes operation {}{effect}.", operation.name),
    );
    (description, body)
}
