//! Raises the memory limit of a container, within the policy's cap.

use super::raised::raises;
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::history::find_object;
use regraft_model::plan::Action;
use regraft_model::plan::MemoryLimit;
use regraft_model::{Incident, Object, ObjectKey, Remedy, Signal, SignalClass};
use regraft_render::{Rendered, manifests};

/// The advice after a repair of high memory.
pub(super) const CHECK_MEMORY: &str = "someone must find out what is using so much memory.";

const MEBIBYTE: f64 = 1024.0 * 1024.0;
/// The factor by which the limit grows.
const STEP: f64 = 1.5;
/// The multiplier of each Kubernetes unit.
const UNITS: [(&str, f64); 10] = [
    ("Ki", 1024.0),
    ("Mi", MEBIBYTE),
    ("Gi", 1024.0 * MEBIBYTE),
    ("Ti", MEBIBYTE * MEBIBYTE),
    ("k", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
    ("m", 1e-3),
    ("", 1.0),
];

pub(super) struct IncreaseMemoryLimit;

impl Repair for IncreaseMemoryLimit {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("raise", "raised", " the memory limit of"),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        if !matches!(
            signal.class,
            SignalClass::OutOfMemory | SignalClass::HighMemory
        ) {
            return Err(trigger.not_for(Remedy::IncreaseMemoryLimit));
        }
        let rendered = manifests(case.application, &case.history.tip);
        let limit = next_limit(case, signal, &rendered)?;
        Ok(Draft::new(Action::MemoryLimit(limit)))
    }

    fn advice(&self, _: &Incident) -> String {
        CHECK_MEMORY.to_owned()
    }
}

fn next_limit(case: &Case<'_>, signal: &Signal, rendered: &Rendered) -> Result<MemoryLimit, Stop> {
    let from = find_object(rendered, &signal.workload)
        .and_then(|found| limit_of(found, &signal.container));
    let unknown = || {
        let message = format!(
            "{}; Git sets no memory limit for the container that regraft can raise: set `resources.limits.memory` in the tool that creates it",
            signal.evidence
        );
        Stop::escalate("NotInFiles", message)
    };
    let from = from.ok_or_else(unknown)?;
    let current = bytes(&from).ok_or_else(unknown)?;
    let original = original_limit(case, &signal.workload, &signal.container, &from);
    let original = original.unwrap_or_else(|| from.clone());
    let factor = case.application.policy.scaling.memory;
    let max = f64::from(factor) * bytes(&original).unwrap_or(current);
    let wanted = (current * STEP).min(max);
    if wanted <= current {
        return Err(at_limit(case, signal, &from, &original));
    }
    Ok(MemoryLimit {
        workload: signal.workload.clone(),
        container: signal.container.clone(),
        from,
        to: format!("{:.0}Mi", (wanted / MEBIBYTE).ceil()),
    })
}

fn limit_of(workload: &Object, container: &str) -> Option<String> {
    let mut containers = workload.pod_list("containers").iter();
    let found = containers.find(|entry| entry["name"] == container)?;
    match &found["resources"]["limits"]["memory"] {
        serde_json::Value::String(text) => Some(text.clone()),
        serde_json::Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The limit that a person set, if regraft has raised it since.
fn original_limit(
    case: &Case<'_>,
    workload: &ObjectKey,
    container: &str,
    current: &str,
) -> Option<String> {
    let limit = Action::MemoryLimit(MemoryLimit {
        workload: workload.clone(),
        container: container.to_owned(),
        ..MemoryLimit::default()
    });
    let (incidents, name) = (case.incidents.iter().copied(), &case.application.name);
    let field = limit.adjustment()?.field;
    let earlier = raises(incidents, name, workload, &field, current.into());
    earlier.last()?.before.as_str().map(str::to_owned)
}

fn at_limit(case: &Case<'_>, signal: &Signal, from: &str, original: &str) -> Stop {
    let policy = &case.application.policy;
    Stop::escalate(
        "AtLimit",
        format!(
            "{}; regraft cannot raise its memory limit above {from}, because scaleMemoryLimit of policy {} allows at most {} times the original limit of {original}: raise the limit of {} yourself, or find out what uses so much memory",
            signal.evidence, policy.name, policy.scaling.memory, signal.workload
        ),
    )
}

/// A Kubernetes quantity in bytes.
fn bytes(quantity: &str) -> Option<f64> {
    let end = quantity.find(|c: char| c.is_ascii_alphabetic() && !matches!(c, 'e' | 'E'));
    let (number, unit) = quantity.split_at(end.unwrap_or(quantity.len()));
    let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit)?;
    let number: f64 = number.parse().ok()?;
    (number.is_finite() && number > 0.0).then_some(number * factor)
}

#[cfg(test)]
mod tests {
    use super::bytes;

    #[test]
    fn quantities_are_read_as_kubernetes_does() {
        for (text, expected) in [
            ("512Mi", Some(536_870_912.0)),
            ("1.5Gi", Some(1_610_612_736.0)),
            ("500M", Some(5e8)),
            ("128974848000m", Some(128_974_848.0)),
            ("129e6", Some(1.29e8)),
            ("1073741824", Some(1_073_741_824.0)),
            ("512MB", None),
            ("0", None),
            ("", None),
        ] {
            assert_eq!(bytes(text), expected, "{text}");
        }
    }
}
