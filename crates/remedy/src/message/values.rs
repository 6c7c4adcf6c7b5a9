//! The message of a commit that changes one value: what was measured, when it is taken back, how to veto.

use crate::case::Case;
use crate::difference;
use crate::guards::signals_of;
use crate::message::{
    MAX_SUBJECT_CHARS, cut, finish, how_to_veto, what_is_measured, who_decides, wrap,
};
use regraft_model::plan::{Action, Adjustment, Scale};
use regraft_model::text::one_line;
use regraft_model::{Plan, SignalClass};
use serde_json::Value;

pub(crate) fn write(case: &Case<'_>, class: SignalClass, plan: &Plan) -> String {
    let Some(workload) = plan.action.subject() else {
        return String::new();
    };
    let (application, name) = (&case.application.name, &workload.name);
    let subject = match &plan.action {
        Action::Rollback(_) => return String::new(),
        Action::Scale(scale) => {
            let to = scale.in_words(scale.to);
            format!("scale({application}): {name} from {} to {to}", scale.from)
        }
        Action::Restart(_) if class == SignalClass::Slow => {
            format!("restart({application}): {name}, which answers slowly")
        }
        Action::Restart(_) => {
            format!("restart({application}): {name} before its memory is full")
        }
        Action::MemoryLimit(limit) => format!(
            "memory({application}): {name} from {} to {}",
            limit.from, limit.to
        ),
        Action::Set(_) => format!("heal({application}): {} for {name}", plan.action),
        Action::TakeBack(back) if !back.values.is_empty() => {
            format!("heal({application}): take back {} for {name}", back.remedy)
        }
        action => format!("heal({application}): {action} {name}"),
    };
    let mut text = cut(&one_line(&subject), MAX_SUBJECT_CHARS);
    text.push_str("\n\n");
    what_is_measured(&mut text, case, class, &workload);
    let next = what_next(case, class, &plan.action);
    if !next.is_empty() {
        text.push('\n');
        wrap(&mut text, "", &next);
    }
    if matches!(plan.action, Action::Set(_) | Action::TakeBack(_)) && !case.is_built() {
        list_values(&mut text, &plan.action.adjustments());
    }
    difference::write(&mut text, case, plan);
    who_decides(&mut text, case, plan);
    how_to_veto(&mut text, case, plan);
    finish(&text, plan)
}

/// Each field with its old and its new value.
fn list_values(text: &mut String, changes: &[Adjustment]) {
    let shown = |value: &Value| match value {
        Value::Null => "unset".to_owned(),
        Value::String(text) => one_line(text),
        other => other.to_string(),
    };
    let mut last = None;
    for Adjustment {
        object,
        field,
        from,
        to,
    } in changes
    {
        if last.replace(object) != Some(object) {
            text.push_str(&format!("\n{object}\n"));
        }
        text.push_str(&format!("    {field}: {} -> {}\n", shown(from), shown(to)));
    }
}

/// What else the commit does, and what follows it.
fn what_next(case: &Case<'_>, class: SignalClass, action: &Action) -> String {
    match action {
        Action::Rollback(_) | Action::Set(_) | Action::Operate(_) => String::new(),
        Action::TakeBack(back) => {
            let attempt = case
                .incident
                .attempts
                .iter()
                .find(|it| it.plan.id == back.plan);
            attempt
                .map(|it| format!("{}.", it.result))
                .unwrap_or_default()
        }
        Action::Scale(scale) => {
            let name = &scale.workload.name;
            let (from, to) = (scale.from, scale.in_words(scale.to));
            let autoscaler = scale.autoscaler.as_ref();
            let change =
                autoscaler.map(|it| format!("{name}'s {} goes from {from} to {to}.", it.kind));
            let all = [change, limited(case, class, scale), back(case, class)];
            all.into_iter().flatten().collect::<Vec<_>>().join(" ")
        }
        Action::Restart(_) if class == SignalClass::Slow => {
            "Kubernetes replaces all pods. The slowness may come back until you fix the program."
                .to_owned()
        }
        Action::Restart(restart) => format!(
            "Kubernetes replaces all pods. The new ones also run {}, and leak until you fix the program.",
            restart.images
        ),
        Action::MemoryLimit(limit) => format!(
            "The limit of container {} stays until a person changes it.",
            limit.container
        ),
    }
}

/// Why there are fewer pods than the load that comes, or a schedule, asks for.
fn limited(case: &Case<'_>, class: SignalClass, scale: &Scale) -> Option<String> {
    let told = signals_of(case, class).filter(|(_, it)| it.workload == scale.workload);
    let wanted = told.map(|(_, it)| it.replicas).max()?;
    let maximum = match scale.autoscaler {
        Some(_) => ", or the autoscaler's maximum,",
        None => "",
    };
    let policy = &case.application.policy.name;
    (scale.is_ahead() && scale.to > scale.from && wanted > scale.to).then(|| {
        format!(
            "It is less than {wanted}: `scaleLimit` of policy {policy}{maximum} allows no more."
        )
    })
}

/// When a person's number comes back.
fn back(case: &Case<'_>, class: SignalClass) -> Option<String> {
    let after = case.application.policy.scaling.back_after;
    match class {
        _ if class.is_over() => None,
        SignalClass::Scheduled => {
            Some("regraft takes this back when the schedule ends.".to_owned())
        }
        SignalClass::LoadAhead => Some(format!(
            "regraft takes this back once the load, and what is expected of it, has been low for {after}."
        )),
        _ => Some(format!(
            "regraft takes this back {after} after the load is gone."
        )),
    }
}
