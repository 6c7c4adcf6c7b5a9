//! Clues that put the cause of high latency elsewhere: in a callee, a neighbour on the node, or the newest release.

use super::latency::PodsByLatency;
use super::strain::{WorkloadContext, running};
use regraft_model::{Cause, Clue, Object, ObjectKey, Observation, Seconds, Timestamp};
use regraft_remedy::Graph;
use regraft_signals::monitor::Slowness;

/// Older trouble of another workload explains nothing.
const RECENT: Seconds = Seconds(600);
/// The causes that regraft would treat in the slow workload itself.
const OWN_CAUSES: [Cause; 3] = [Cause::Load, Cause::Process, Cause::CpuLimit];

pub(super) fn clues(
    context: &WorkloadContext<'_>,
    slow: &Slowness,
    split: &PodsByLatency<'_>,
) -> Vec<Clue> {
    let target = context.target;
    let graph = Graph::of(target.state.statuses_in(&target.key.cluster));
    let found = callee(context, &graph, slow).or_else(|| neighbour(context, split));
    let found = found.or_else(|| {
        slow.came_with_rollout
            .then(|| Observation::SlowSinceRollout.about(Cause::Change))
    });
    let Some(clue) = found else {
        return coincidence(context, &graph, slow);
    };
    let against = OWN_CAUSES.map(|cause| Observation::OtherCause.clue(cause, "", &clue.text));
    std::iter::once(clue).chain(against).collect()
}

/// A Service that the workload calls, and whose pods are gone, slow or failing.
fn callee(context: &WorkloadContext<'_>, graph: &Graph<'_>, slow: &Slowness) -> Option<Clue> {
    let (census, caller) = (&context.observed.census, context.key.qualified_name());
    let service = context.target.reported()?.traffic.service(context.key)?;
    let addresses = service.calls.iter().filter_map(|name| name.split_once('/'));
    let mut outages = addresses
        .filter_map(|(namespace, name)| census.outage(namespace, name, &caller, context.now));
    if let Some(outage) = outages.find(|outage| !outage.is_over && outage.since.is_some()) {
        let text = format!("it calls {}, which has no ready pods", outage.callee);
        return Some(Observation::CalleeFirst.clue(Cause::Dependency, &outage.callee, text));
    }
    // Both may first show in the same reading, or the callee in the next one.
    let mut troubled =
        troubled(context).filter(|(since, _)| *since <= slow.since.plus(context.interval));
    let callees = graph.callees(&caller);
    let (_, key) = troubled.find(|(_, key)| callees.contains(&key.qualified_name()))?;
    Some(Observation::CalleeFirst.naming(Cause::Dependency, &key.qualified_name()))
}

/// Trouble that began just before in a workload that is no known caller. Settings do not name every callee.
fn coincidence(context: &WorkloadContext<'_>, graph: &Graph<'_>, slow: &Slowness) -> Vec<Clue> {
    let own = context.key.qualified_name();
    let is_caller = |key: &ObjectKey| graph.callees(&key.qualified_name()).contains(&own);
    let mut earlier = troubled(context)
        .filter(|(since, _)| *since <= slow.since && slow.since <= since.plus(RECENT));
    let Some((_, key)) = earlier.find(|(_, key)| !is_caller(key)) else {
        return Vec::new();
    };
    let text = format!(
        "{} got slow, busy or failing no later",
        key.qualified_name()
    );
    vec![
        Observation::Coincidence.clue(Cause::Dependency, &key.qualified_name(), &text),
        Observation::MayNotBeProcess.clue(Cause::Process, "", &text),
        Observation::MayNotBeLoad.clue(Cause::Load, "", text),
    ]
}

/// A busy workload on the one node whose pods are slow.
fn neighbour(context: &WorkloadContext<'_>, split: &PodsByLatency<'_>) -> Option<Clue> {
    let node = split.slow.first()?.text("/spec/nodeName");
    let is_on_node = |pod: &Object| pod.text("/spec/nodeName") == node;
    let is_local = split.slow.iter().all(|pod| is_on_node(pod))
        && !split.fast.iter().any(|pod| is_on_node(pod));
    if node.is_empty() || !is_local || split.fast.is_empty() {
        return None;
    }
    let mut busy = context
        .measured
        .monitor
        .others()
        .busy
        .iter()
        .filter(|key| *key != context.key);
    let key = busy.find(|key| {
        let view = context
            .observed
            .live
            .get(key)
            .map(|workload| context.observed.view_of(workload));
        view.is_some_and(|view| running(&view).any(is_on_node))
    })?;
    let text = format!(
        "only its pods on node {node} are slow, and {} uses far more CPU there than usual",
        key.qualified_name()
    );
    Some(Observation::BusyNeighbour.clue(Cause::Neighbour, &key.qualified_name(), text))
}

fn troubled<'a>(context: &WorkloadContext<'a>) -> impl Iterator<Item = &'a (Timestamp, ObjectKey)> {
    let own = context.key;
    context
        .measured
        .monitor
        .others()
        .troubled
        .iter()
        .filter(move |(_, key)| key != own)
}
