//! The message of a commit that changes values: replicas, limits, or the annotation that restarts pods.

use super::subject::{self, shown, undone_repair};
use super::{finish, list, notes, paragraph, result_of, write_cause, write_impact};
use crate::case::Case;
use crate::difference;
use crate::guards::signals_of;
use regraft_model::plan::{Action, Adjustment, Count, Scale};
use regraft_model::{Plan, SignalClass};

pub(crate) fn write(case: &Case<'_>, class: SignalClass, plan: &Plan) -> String {
    let Some(workload) = plan.action.subject() else {
        return String::new();
    };
    let mut body = String::new();
    write_impact(&mut body, case, Some(&workload));
    write_cause(&mut body, case, plan);
    paragraph(&mut body, &describe_change(case, class, &plan.action));
    // The rendered difference of a built application has the same values.
    if matches!(plan.action, Action::Set(_) | Action::TakeBack(_)) && !case.is_built() {
        list_values(&mut body, &plan.action.adjustments());
    }
    notes::write(&mut body, case, class, plan);
    if plan.action.counts().is_empty() {
        difference::write(&mut body, case, plan);
    }
    let subject = subject::of_values(case, class, &plan.action, &workload.name);
    finish(&subject, body, &[], case, plan)
}

/// Each field with its old and its new value.
fn list_values(text: &mut String, changes: &[Adjustment]) {
    for of_object in changes.chunk_by(|one, other| one.object == other.object) {
        let lines = of_object.iter().map(|change| {
            format!(
                "{} from {} to {}",
                change.field,
                shown(&change.from),
                shown(&change.to)
            )
        });
        let heading = format!("In {}, this commit changes:", of_object[0].object);
        list(text, &heading, &lines.collect::<Vec<_>>());
    }
}

/// Describes what the commit does, and what follows.
fn describe_change(case: &Case<'_>, class: SignalClass, action: &Action) -> String {
    match action {
        Action::Rollback(_) | Action::Set(_) | Action::Operate(_) => String::new(),
        Action::TakeBack(back) => {
            let mut attempts = case.incident.attempts.iter();
            let failed = attempts.find(|attempt| attempt.plan.id == back.plan);
            let why = failed.map(result_of).unwrap_or_default();
            format!("{why} regraft undoes {}.", undone_repair(back))
        }
        Action::Scale(scale) => {
            let (name, from, to) = (&scale.workload.name, scale.from, scale.in_words(scale.to));
            let change = match &scale.autoscaler {
                Some(autoscaler) => {
                    format!(
                        "This commit gives the {} of {name} {to}, instead of {from}.",
                        autoscaler.kind
                    )
                }
                None => format!("This commit scales {name} from {from} to {to}."),
            };
            let sentences = [
                Some(change),
                describe_limit(case, class, scale),
                describe_take_back(case, class),
            ];
            sentences
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(" ")
        }
        Action::Rescale(rescale) => {
            let counts = Vec::from_iter(rescale.counts.iter().map(Count::in_words));
            let change = format!(
                "This commit scales {}, and no other cluster.",
                counts.join(", and ")
            );
            let limit = action
                .scales()
                .find_map(|scale| describe_limit(case, class, scale));
            let back = describe_take_back(case, class).filter(|_| rescale.is_raise());
            Vec::from_iter([Some(change), limit, back].into_iter().flatten()).join(" ")
        }
        Action::Restart(restart) if class == SignalClass::Slow => format!(
            "This commit restarts all pods of {}. They may become slow again until the program is fixed.",
            restart.workload.name
        ),
        Action::Restart(restart) => format!(
            "This commit restarts all pods of {}, which only buys time. The new pods also run {}, and will leak \
             until the program is fixed.",
            restart.workload.name, restart.images
        ),
        Action::MemoryLimit(limit) => format!(
            "This commit raises the memory limit of container {} from {} to {}. regraft does not lower it again once \
             it has helped.",
            limit.container, limit.from, limit.to
        ),
    }
}

/// Why there are fewer pods than the forecast or the schedule asks for.
fn describe_limit(case: &Case<'_>, class: SignalClass, scale: &Scale) -> Option<String> {
    let signals = signals_of(case, class).filter(|(_, signal)| signal.workload == scale.workload);
    let wanted = signals.map(|(_, signal)| signal.replicas).max()?;
    let maximum = match scale.autoscaler {
        Some(_) => " and the autoscaler's maximum",
        None => "",
    };
    let policy = &case.application.policy.name;
    (scale.is_ahead() && scale.to > scale.from && wanted > scale.to).then(|| {
        format!("The workload needed {wanted} replicas, but regraft stayed within `scaleLimit` of policy `{policy}`{maximum}.")
    })
}

/// Says when regraft restores the count that a person set.
fn describe_take_back(case: &Case<'_>, class: SignalClass) -> Option<String> {
    let after = case.application.policy.scaling.back_after;
    match class {
        _ if class.is_over() => None,
        SignalClass::Scheduled => Some("regraft scales back when the schedule ends.".to_owned()),
        SignalClass::LoadAhead => Some(format!(
            "regraft scales back once the actual and the forecast load have been low for {after}."
        )),
        _ => Some(format!(
            "regraft scales back once the load has been low for {after}."
        )),
    }
}
