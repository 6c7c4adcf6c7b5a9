//! Relief for a strained workload: more pods, one new pod, or a circuit breaker.

use super::raised::raised;
use super::values::in_git;
use super::{Need, restart, scale};
use crate::case::{Case, Stop};
use crate::ladder::Told;
use crate::operation;
use regraft_model::operation::Task;
use regraft_model::plan::{Action, Bound, Purpose, Scale};
use regraft_model::{Object, Signal, facts};
use serde_json::json;

/// More pods. An autoscaler below its maximum would remove them again, so its minimum rises.
pub(crate) fn more_pods(case: &Case<'_>, signal: &Signal) -> Need {
    let is_least = facts::BOUND.of(signal) == Some(Bound::Least);
    let Some(autoscaler) = signal.autoscaler.as_ref().filter(|_| is_least) else {
        return scale::need(case, signal);
    };
    let found = in_git(case, signal, autoscaler)?;
    let from = Bound::Least.of(&found);
    let incidents = case.incidents.iter().copied();
    let raise = raised(
        incidents,
        &case.application.name,
        autoscaler,
        Bound::Least,
        from,
    );
    let most = scale::most(
        case.application,
        &found,
        Bound::Least,
        raise.map_or(from, |it| it.from),
    );
    let pods = facts::PODS.of(signal).unwrap_or(from).max(from);
    let to = signal.replicas.min(most);
    if to <= pods {
        let message = format!(
            "{}; {pods} pods run, and scaleLimit of policy {} and the maximum of {autoscaler} allow a minimum of {most}: raise one of them",
            signal.evidence, case.application.policy.name
        );
        return Err(Stop::escalate("AtLimit", message));
    }
    let scale = Scale {
        workload: signal.workload.clone(),
        autoscaler: Some(autoscaler.clone()),
        bound: Bound::Least,
        purpose: Purpose::Load,
        from,
        to,
    };
    Ok((Action::Scale(scale), None))
}

/// A successor for the one affected pod of a Deployment that can surge; else a rolling restart.
pub(crate) fn new_pod(case: &Case<'_>, (cluster, signal): Told<'_>) -> Need {
    let found = in_git(case, signal, &signal.workload)?;
    let can_surge = found.can_surge() && !found.claims_volumes();
    let told = crate::guards::signals_of(case, signal.class);
    let clusters = told
        .filter(|(_, it)| it.workload == signal.workload)
        .count();
    match signal.pods.as_slice() {
        [pod] if can_surge && clusters == 1 && signal.class.has_to_end() => {
            let task = Task::ReplacePod {
                workload: signal.workload.clone(),
                pod: pod.clone(),
            };
            Ok((operation::new(case, vec![cluster.clone()], task), None))
        }
        _ => restart::need(case, signal),
    }
}

/// A DestinationRule that refuses requests beyond a limit in each proxy.
///
/// It has no `outlierDetection`. That would switch on Istio's locality failover, which starves the zones without callers. It
/// would also eject the pods that shed load.
pub(crate) fn circuit_breaker(case: &Case<'_>, (cluster, signal): Told<'_>) -> Need {
    let (Some(service), Some(at_once)) = (
        facts::SERVICE.of(signal),
        facts::REQUESTS_AT_ONCE.of(signal),
    ) else {
        let why = facts::NO_BREAKER.of(signal);
        let why = why.as_deref().unwrap_or("its Service is unknown");
        let message = format!("{}; it can get no circuit breaker: {why}", signal.evidence);
        return Err(Stop::escalate("NotApplicable", message));
    };
    let rule = json!({
        "apiVersion": "networking.istio.io/v1",
        "kind": "DestinationRule",
        "metadata": {"name": format!("regraft-{service}"), "namespace": signal.workload.namespace},
        "spec": {
            // Istio completes a short name with the rule's namespace and the cluster's domain.
            "host": service,
            "trafficPolicy": {
                "connectionPool": {
                    "tcp": {"maxConnections": at_once},
                    "http": {"http1MaxPendingRequests": at_once, "http2MaxRequests": at_once},
                },
            },
        },
    });
    let task = Task::BreakCircuit {
        workload: signal.workload.clone(),
        object: Object(rule),
    };
    Ok((operation::new(case, vec![cluster.clone()], task), None))
}
