//! Requests and a memory limit for a container that has none, from its usage.

use super::strain::WorkloadContext;
use crate::{ObservedCluster, Rendered};
use regraft_model::boundary::Duty;
use regraft_model::{
    Cause, Object, ObjectKey, Observation, Seconds, Signal, SignalClass, facts, quantity,
};
use regraft_signals::monitor::Usage;
use serde_json::Value;
use std::collections::BTreeMap;

const MEBIBYTE: f64 = 1024.0 * 1024.0;
/// The request and the limit, as multiples of the most memory that a pod held. A day may have missed the weekly peak.
const REQUEST_TIMES: f64 = 1.15;
const LIMIT_TIMES: f64 = 2.0;
/// Values are rounded up to multiples of these millicores and mebibytes.
const CPU_STEP: f64 = 10.0;
const MEMORY_STEP: f64 = 16.0;

/// The duty asks for them, or a policy of the cluster does.
pub(super) fn are_wanted(
    rendered: &Rendered,
    observed: &ObservedCluster,
    workload: &ObjectKey,
) -> bool {
    let duties = &rendered.application.policy.duties;
    duties.contains(&Duty::Resources) || observed.is_reported_without_limits(workload)
}

/// Usage is known for whole pods, so only a workload with one container gets a signal. Its facts are the missing values. The
/// values of an `open` incident outlast a restart, because a person is reviewing them.
pub(super) fn signal(
    context: &WorkloadContext<'_>,
    open: Option<&Signal>,
    patience: Seconds,
) -> Option<Signal> {
    if !are_wanted(context.rendered, context.observed, context.key) || !context.strain.is_measured {
        return None;
    }
    let [container] = context.view.workload.pod_list("containers") else {
        return None;
    };
    let name = container["name"].as_str()?;
    // A LimitRange gives pods values that their template lacks.
    let of_pod = |pod: &Object| {
        pod.list("/spec/containers")
            .iter()
            .find(|container| container["name"] == name)
            .cloned()
    };
    let in_pod = context.running().find_map(of_pod).unwrap_or_default();
    let value_of = |kind: &str, resource: &str| {
        let whole_pod = context.view.workload.pod_spec();
        let values =
            [container, &in_pod, whole_pod].map(|owner| &owner["resources"][kind][resource]);
        values.into_iter().find(|value| !value.is_null())
    };
    let usage = context
        .measured
        .monitor
        .usage(context.key, context.now, patience);
    let values = missing(usage.unwrap_or_default(), value_of);
    let known = context.known(&[SignalClass::MissingResources]).or(open);
    if let Some(known) = known
        && known.container == name
        && facts::resources(known).keys().eq(values.keys())
    {
        return Some(known.clone());
    }
    let usage = usage.filter(|_| !values.is_empty())?;
    let lacks = values
        .keys()
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(", ");
    let evidence = format!(
        "container {name} has no {lacks}; over a day, a pod used about {:.0}m CPU and at most {:.0}Mi",
        1000.0 * usage.cpu,
        usage.memory_bytes / MEBIBYTE
    );
    let mut signal = Signal {
        container: name.to_owned(),
        clues: vec![Observation::Measured.clue(Cause::Resources, "", &evidence)],
        ..Signal::new(
            context.key,
            SignalClass::MissingResources,
            context.now,
            evidence,
        )
    };
    facts::set_resources(&mut signal, values);
    Some(signal)
}

/// The values by their path below `resources`. Kubernetes takes a limit for a missing request.
fn missing<'v>(
    usage: Usage,
    value_of: impl Fn(&str, &str) -> Option<&'v Value>,
) -> BTreeMap<String, String> {
    let rounded = |value: f64, step: f64| (value / step).ceil().max(1.0) * step;
    let memory = |bytes: f64| format!("{:.0}Mi", rounded(bytes / MEBIBYTE, MEMORY_STEP));
    let lacks_request = |resource| {
        value_of("requests", resource)
            .or(value_of("limits", resource))
            .is_none()
    };
    let requested = value_of("requests", "memory")
        .and_then(quantity::of)
        .unwrap_or_default();
    let values = [
        (
            "requests.cpu",
            lacks_request("cpu"),
            format!("{:.0}m", rounded(1000.0 * usage.cpu, CPU_STEP)),
        ),
        (
            "requests.memory",
            lacks_request("memory"),
            memory(REQUEST_TIMES * usage.memory_bytes),
        ),
        (
            "limits.memory",
            value_of("limits", "memory").is_none(),
            memory(requested.max(LIMIT_TIMES * usage.memory_bytes)),
        ),
    ];
    let lacking = values.into_iter().filter(|(_, lacks, _)| *lacks);
    lacking
        .map(|(path, _, value)| (path.to_owned(), value))
        .collect()
}
