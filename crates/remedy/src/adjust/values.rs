//! Repairs that set values: a CPU limit, missing resources, the size of a volume, an autoscaler's window.

use super::raised::raises;
use super::{Need, answered, restart};
use crate::case::{Case, Stop};
use regraft_model::field::Step;
use regraft_model::plan::{Action, Adjustment, Setting};
use regraft_model::{FieldPath, Object, ObjectKey, Remedy, Signal, facts, quantity};
use regraft_render::manifests;
use serde_json::Value;

const GIBIBYTE: f64 = 1024.0 * 1024.0 * 1024.0;
/// A CPU limit and a volume grow to this multiple.
const STEP: f64 = 1.5;
/// The stabilisation window that Kubernetes takes by default, the shortest that regraft sets, and the longest allowed.
const WINDOW_DEFAULT_S: u64 = 300;
const WINDOW_MIN_S: u64 = 900;
const WINDOW_MAX_S: u64 = 3600;

/// The next higher CPU limit of the throttled container, within the policy's cap.
pub(crate) fn cpu_limit(case: &Case<'_>, signal: &Signal) -> Need {
    let found = in_git(case, signal, &signal.workload)?;
    let containers = found.pod_list("containers").iter();
    let limited = containers.filter(|it| !it["resources"]["limits"]["cpu"].is_null());
    let names = limited.filter_map(|it| it["name"].as_str());
    let names: Vec<&str> = names
        .filter(|it| signal.container.is_empty() || *it == signal.container)
        .collect();
    let unknown = || {
        let message = format!(
            "{}; regraft finds no single CPU limit in Git that causes it: raise `resources.limits.cpu` by hand",
            signal.evidence
        );
        Stop::escalate("NotInFiles", message)
    };
    let [container] = names[..] else {
        return Err(unknown());
    };
    let field = resource(&found, container, "limits.cpu");
    let from = field.value_in(&found.0).cloned().unwrap_or_default();
    let now = quantity::of(&from).ok_or_else(unknown)?;
    let (incidents, policy) = (case.incidents.iter().copied(), &case.application.policy);
    let earlier = raises(
        incidents,
        &case.application.name,
        &signal.workload,
        &field,
        from,
    );
    let asked = earlier
        .last()
        .and_then(|it| quantity::of(&it.before))
        .unwrap_or(now);
    let millicores = (1000.0 * (now * STEP).min(asked * f64::from(policy.scaling.cpu))).round();
    if millicores <= (1000.0 * now).round() {
        let message = format!(
            "{}; scaleCpuLimit of policy {} allows no more than {} times the limit that a person asked for: raise the CPU limit of {}",
            signal.evidence, policy.name, policy.scaling.cpu, signal.workload
        );
        return Err(Stop::escalate("AtLimit", message));
    }
    let change = change(&found, field, format!("{millicores:.0}m").into());
    Ok((
        set(Remedy::IncreaseCpuLimit, signal, vec![change]),
        restart::interrupts(&found),
    ))
}

/// The requests and the limit that the signal names, as far as Git still lacks them.
pub(crate) fn resources(case: &Case<'_>, signal: &Signal) -> Need {
    let found = in_git(case, signal, &signal.workload)?;
    let wanted = facts::resources(signal).iter();
    let changes = wanted.map(|(path, value)| {
        change(
            &found,
            resource(&found, &signal.container, path),
            value.as_str().into(),
        )
    });
    let changes: Vec<Adjustment> = changes.filter(|it| it.from.is_null()).collect();
    if changes.is_empty() {
        return Err(answered(case, "Git has requests and limits for it now"));
    }
    let danger = "requests change where pods fit, and a memory limit can kill them; one day of usage may miss a peak";
    Ok((
        set(Remedy::SetResources, signal, changes),
        Some(danger.to_owned()),
    ))
}

/// A larger claim.
pub(crate) fn volume(case: &Case<'_>, signal: &Signal) -> Need {
    let found = in_git(case, signal, &signal.workload)?;
    let field = path(&["spec", "resources", "requests", "storage"]);
    let stop = |reason, next: &str| Stop::escalate(reason, format!("{}; {next}", signal.evidence));
    let asked = field.value_in(&found.0).and_then(quantity::of);
    let asked = asked.ok_or_else(|| {
        stop(
            "NotInFiles",
            "Git has no size for the claim: enlarge it by hand",
        )
    })?;
    let capacity = facts::CAPACITY
        .of(signal)
        .and_then(|size| quantity::parse(&size));
    if capacity.is_some_and(|it| it < asked) {
        return Err(stop(
            "NotApplicable",
            "Git already asks for more, and the volume has not grown: look at the claim's events",
        ));
    }
    let size = format!(
        "{:.0}Gi",
        (STEP * capacity.unwrap_or(asked) / GIBIBYTE).ceil()
    );
    let danger = "a volume costs money, and never shrinks again".to_owned();
    Ok((
        set(
            Remedy::GrowVolume,
            signal,
            vec![change(&found, field, size.into())],
        ),
        Some(danger),
    ))
}

/// A longer wait before an autoscaler scales down. Its bounds stay.
pub(crate) fn window(case: &Case<'_>, signal: &Signal) -> Need {
    let found = in_git(
        case,
        signal,
        signal.autoscaler.as_ref().unwrap_or(&signal.workload),
    )?;
    let stop = |reason, next: &str| Stop::escalate(reason, format!("{}; {next}", signal.evidence));
    let above: &[&str] = match (found.kind(), found.api_version()) {
        ("ScaledObject", _) => &["spec", "advanced", "horizontalPodAutoscalerConfig"],
        (_, "autoscaling/v2") => &["spec"],
        _ => {
            return Err(stop(
                "NotApplicable",
                "only `autoscaling/v2` has a stabilisation window: migrate the autoscaler",
            ));
        }
    };
    let field = path(
        &[
            above,
            &["behavior", "scaleDown", "stabilizationWindowSeconds"],
        ]
        .concat(),
    );
    let now = field
        .value_in(&found.0)
        .and_then(Value::as_u64)
        .unwrap_or(WINDOW_DEFAULT_S);
    if now >= WINDOW_MAX_S {
        return Err(stop(
            "AtLimit",
            "its stabilisation window is as long as Kubernetes allows: look at the metric that it follows",
        ));
    }
    let seconds = (2 * now).clamp(WINDOW_MIN_S, WINDOW_MAX_S);
    Ok((
        set(
            Remedy::StabilizeAutoscaler,
            signal,
            vec![change(&found, field, seconds.into())],
        ),
        None,
    ))
}

/// An object as Git has it now.
pub(super) fn in_git(case: &Case<'_>, signal: &Signal, key: &ObjectKey) -> Result<Object, Stop> {
    let mut objects = manifests(case.application, &case.history.tip)
        .objects
        .into_iter();
    objects
        .find(|it| it.object.key() == *key)
        .map(|it| it.object)
        .ok_or_else(|| {
            let message = format!(
                "{}; {key} is not in the application's files: change it where it is made",
                signal.evidence
            );
            Stop::escalate("NotInFiles", message)
        })
}

fn set(remedy: Remedy, signal: &Signal, values: Vec<Adjustment>) -> Action {
    Action::Set(Setting {
        remedy,
        subject: signal.workload.clone(),
        values,
    })
}

fn change(object: &Object, field: FieldPath, to: Value) -> Adjustment {
    Adjustment {
        object: object.key(),
        from: field.value_in(&object.0).cloned().unwrap_or_default(),
        field,
        to,
    }
}

/// A place below the `resources` of a container, such as `limits.cpu`.
fn resource(workload: &Object, container: &str, below: &str) -> FieldPath {
    let containers = workload
        .workload_kind()
        .template_path(&["spec", "containers"]);
    let mut steps = path(&containers).steps().to_vec();
    steps.push(Step::Element(vec![(
        "name".to_owned(),
        container.to_owned(),
    )]));
    steps.extend(
        ["resources"]
            .into_iter()
            .chain(below.split('.'))
            .map(|it| Step::Field(it.to_owned())),
    );
    FieldPath::new(steps)
}

fn path(names: &[&str]) -> FieldPath {
    FieldPath::new(
        names
            .iter()
            .map(|it| Step::Field((*it).to_owned()))
            .collect(),
    )
}
