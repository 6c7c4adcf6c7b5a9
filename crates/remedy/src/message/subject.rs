//! The subject of a repair's commit: `type(application): verb …`, with the old value before the new one.
//!
//! Push rules match the types, and [`crate::bots`] recognises a squashed rollback by `revert`.

use super::{MAX_SUBJECT_CHARS, cut, quote};
use crate::account::shortened;
use crate::case::Case;
use crate::change_title;
use crate::revert::Revert;
use regraft_model::operation::Task;
use regraft_model::plan::{Action, Scale, Setting, TakeBack};
use regraft_model::sources::is_commit_id;
use regraft_model::text::{counted, one_line, quoted};
use regraft_model::{Plan, Remedy, SignalClass};
use serde_json::Value;

/// The first description that fits. If none does, the application's name gives way to the last one.
pub(crate) fn subject(kind: &str, case: &Case<'_>, descriptions: &[String]) -> String {
    subject_in(kind, case.application.name.as_str(), descriptions)
}

/// The same with any word in the place of the application.
pub(super) fn subject_in(kind: &str, application: &str, descriptions: &[String]) -> String {
    let line =
        |scope: &str, description: &str| one_line(&format!("{kind}({scope}): {description}"));
    let mut lines = descriptions
        .iter()
        .map(|description| line(application, description));
    let fitting = lines.find(|line| line.chars().count() <= MAX_SUBJECT_CHARS);
    fitting.unwrap_or_else(|| {
        let shortest = descriptions.last().map_or("", String::as_str);
        let scope = cut(application, MAX_SUBJECT_CHARS / 3);
        cut(&line(&scope, shortest), MAX_SUBJECT_CHARS)
    })
}

/// Describes a rollback by its versions, or else by the title of its suspect, or else by its files.
pub(super) fn of_rollback(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> String {
    let mut descriptions = Vec::new();
    let versions = version_changes(plan);
    if let [first, others @ ..] = versions.as_slice() {
        descriptions.push(format!("roll back {}", versions.join(", ")));
        if !others.is_empty() {
            descriptions.push(format!("roll back {first}, and {} more", others.len()));
        }
    }
    if let [suspect] = revert.suspects.as_slice()
        && !suspect.subject().is_empty()
    {
        let frame = format!("revert({}): undo ''", case.application.name);
        let room = MAX_SUBJECT_CHARS.saturating_sub(frame.len());
        let title = quoted(&quote(&change_title(suspect)));
        let title = shortened(&title, room.max(MAX_SUBJECT_CHARS / 4));
        descriptions.push(format!("undo \"{title}\""));
    }
    let folder = format!("{}/", case.application.path);
    let named = match plan.edits.as_slice() {
        [edit] => Some(edit.path.strip_prefix(&folder).unwrap_or(&edit.path)),
        _ => revert.failing.first().map(|key| key.name.as_str()),
    };
    let undone = match revert.suspects.as_slice() {
        [suspect] => suspect.revision.short().to_owned(),
        suspects => counted(suspects.len(), "commit"),
    };
    let files = counted(plan.edits.len(), "file");
    for object in named.into_iter().chain([files.as_str()]) {
        descriptions.push(if revert.is_partial {
            format!("undo {undone} in {object}")
        } else {
            format!("roll back {object} to {}", plan.undoes().restores.short())
        });
    }
    subject("revert", case, &descriptions)
}

/// The versions that a rollback replaces: `payments from 1.8.0 to 1.7.0`.
#[must_use]
pub fn version_changes(plan: &Plan) -> Vec<String> {
    let short = |tag: &str| {
        if is_commit_id(tag) {
            format!("{tag:.8}")
        } else {
            tag.to_owned()
        }
    };
    // Each change is the bad release's, so the rollback goes from its `to` to its `from`.
    let changes = plan.undoes().versions.iter().filter_map(|change| {
        let (bad, good) = (short(&change.to.tag), short(change.from.as_ref()?));
        Some(format!("{} from {bad} to {good}", change.to.title()))
    });
    changes.collect()
}

/// Describes a change of values.
pub(super) fn of_values(
    case: &Case<'_>,
    class: SignalClass,
    action: &Action,
    name: &str,
) -> String {
    let (kind, descriptions) = match action {
        Action::Scale(scale) => ("scale", of_scale(scale, name)),
        Action::Rescale(rescale) => {
            let direction = if rescale.is_raise() { "up" } else { "down" };
            let descriptions = match rescale.counts.as_slice() {
                [count] => of_scale(&count.scale, &format!("{name} in {}", count.target.cluster)),
                all => vec![format!(
                    "scale {name} {direction} in {}",
                    counted(all.len(), "cluster")
                )],
            };
            ("scale", descriptions)
        }
        Action::Restart(_) => {
            let why = match class {
                SignalClass::Slow => "because it responds slowly",
                SignalClass::OutOfMemory => "because it runs out of memory",
                _ => "before it runs out of memory",
            };
            (
                "restart",
                vec![format!("restart {name} {why}"), format!("restart {name}")],
            )
        }
        Action::MemoryLimit(limit) => {
            let (from, to) = (&limit.from, &limit.to);
            let descriptions = vec![
                format!("raise the memory limit of {name} from {from} to {to}"),
                format!("raise the limit of {name} to {to}"),
            ];
            ("memory", descriptions)
        }
        Action::Set(setting) => ("heal", of_setting(setting, name)),
        Action::TakeBack(back) => ("heal", vec![format!("undo {}", undone_repair(back))]),
        Action::Rollback(_) | Action::Operate(_) => ("heal", vec![format!("repair {name}")]),
    };
    subject(kind, case, &descriptions)
}

fn of_scale(scale: &Scale, name: &str) -> Vec<String> {
    let (from, to) = (scale.from, scale.to);
    let (verb, direction) = if to > from {
        ("raise", "up")
    } else {
        ("lower", "down")
    };
    let full = match &scale.autoscaler {
        Some(autoscaler) => {
            let field = scale.bound.field(autoscaler);
            format!("{verb} {field} of {name} from {from} to {to}")
        }
        None => format!(
            "scale {name} {direction} from {from} to {}",
            scale.in_words(to)
        ),
    };
    vec![full, format!("scale {name} {direction} to {to}")]
}

fn of_setting(setting: &Setting, name: &str) -> Vec<String> {
    let edited = setting
        .values
        .first()
        .map_or(name, |change| &change.object.name);
    let description = match setting.remedy {
        Remedy::IncreaseCpuLimit => format!("raise the CPU limit of {name}"),
        Remedy::SetResources => format!("set requests and limits for {name}"),
        Remedy::GrowVolume => format!("grow volume {name}"),
        Remedy::AddNodeCapacity => format!("grow node pool {edited}"),
        Remedy::StabilizeAutoscaler => return vec![format!("stabilise the autoscaler of {name}")],
        Remedy::ShiftTraffic => return vec![format!("shift the traffic of route {name}")],
        _ => format!("change the settings of {name}"),
    };
    let values = match setting.values.as_slice() {
        [only] if !only.from.is_null() => Some((shown(&only.from), shown(&only.to))),
        _ => None,
    };
    let with_values = values.map(|(from, to)| format!("{description} from {from} to {to}"));
    with_values.into_iter().chain([description]).collect()
}

/// The repair that a commit undoes: `the scale-up of web`.
pub(super) fn undone_repair(back: &TakeBack) -> String {
    let repair = match back.remedy {
        Remedy::ScaleHorizontal => "scale-up",
        Remedy::IncreaseCpuLimit => "CPU limit increase",
        Remedy::IncreaseMemoryLimit => "memory limit increase",
        Remedy::SetResources => "new requests and limits",
        Remedy::ShiftTraffic => "traffic shift",
        _ => "repair",
    };
    format!("the {repair} of {}", back.subject.name)
}

/// Describes an operation.
pub(crate) fn of_task(task: &Task) -> String {
    let name = task.subject().name;
    match task {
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
    }
}

/// A value of a field, without JSON's quotation marks.
pub(super) fn shown(value: &Value) -> String {
    match value {
        Value::Null => "unset".to_owned(),
        Value::String(text) => one_line(text),
        other => other.to_string(),
    }
}
