//! Clues that put the cause of slow answers elsewhere: in a callee, a neighbour on the node, or the newest release.

use super::slow::Split;
use super::strain::{Scene, running};
use crate::cache::clue_scene;
use regraft_detect::clues::Suspect;
use regraft_model::{Cause, Clue, Object, ObjectKey, Seconds, Timestamp};
use regraft_signals::monitor::Slowness;
use std::collections::BTreeSet;

/// Trouble that began longer before is no reason for this.
const RECENT: Seconds = Seconds(600);
/// The causes that regraft would treat in the slow workload itself.
const OWN: [Cause; 3] = [Cause::Load, Cause::Process, Cause::CpuLimit];

pub(super) fn clues(scene: &Scene<'_>, slow: &Slowness, split: &Split<'_>) -> Vec<Clue> {
    let found = callee(scene, slow).or_else(|| neighbour(scene, split));
    let text = "its answers have been slow since its newest rollout";
    let found = found.or_else(|| {
        slow.came_with_rollout
            .then(|| Clue::of(Cause::Change, "", 70, text))
    });
    let Some(clue) = found else {
        return coincidence(scene, slow);
    };
    let against = OWN.map(|cause| Clue::against(cause, 90, &clue.text));
    std::iter::once(clue).chain(against).collect()
}

/// A Service that the workload names, and whose pods are gone, slow or failing.
fn callee(scene: &Scene<'_>, slow: &Slowness) -> Option<Clue> {
    let (census, caller) = (&scene.observed.census, named(scene.key));
    let callees = callees(scene, scene.view.workload);
    let mut outages = callees
        .iter()
        .filter_map(|(namespace, name)| census.outage(namespace, name, &caller, scene.now));
    if let Some(outage) = outages.find(|it| !it.is_over && it.since.is_some()) {
        let text = format!("it calls {}, which has no ready pods", outage.callee);
        return Some(Clue::of(Cause::Dependency, &outage.callee, 90, text));
    }
    // Both may first show in the same reading, or the callee in the next one.
    let mut troubled =
        troubled(scene).filter(|(since, _)| *since <= slow.since.plus(scene.interval));
    let (_, key) = troubled.find(|(_, key)| callees.iter().any(|it| is_behind(scene, it, key)))?;
    let text = format!(
        "it calls {}, which got slow, busy or failing first",
        named(key)
    );
    Some(Clue::of(Cause::Dependency, &named(key), 90, text))
}

/// Trouble that began just before in a workload that is no known caller. Settings do not name every callee.
fn coincidence(scene: &Scene<'_>, slow: &Slowness) -> Vec<Clue> {
    let is_caller = |key: &ObjectKey| {
        let callees = scene.observed.live.get(key).map(|it| callees(scene, it));
        callees
            .iter()
            .flatten()
            .any(|it| is_behind(scene, it, scene.key))
    };
    let mut earlier = troubled(scene)
        .filter(|(since, _)| *since <= slow.since && slow.since <= since.plus(RECENT));
    let Some((_, key)) = earlier.find(|(_, key)| !is_caller(key)) else {
        return Vec::new();
    };
    let text = format!("{} got slow, busy or failing no later", named(key));
    vec![
        Clue::of(Cause::Dependency, &named(key), 40, &text),
        Clue::against(Cause::Process, 50, &text),
        Clue::against(Cause::Load, 10, text),
    ]
}

/// A busy workload on the one node whose pods are slow.
fn neighbour(scene: &Scene<'_>, split: &Split<'_>) -> Option<Clue> {
    let node = split.slow.first()?.text("/spec/nodeName");
    let is_there = |pod: &Object| pod.text("/spec/nodeName") == node;
    let is_local =
        split.slow.iter().all(|it| is_there(it)) && !split.fast.iter().any(|it| is_there(it));
    if node.is_empty() || !is_local || split.fast.is_empty() {
        return None;
    }
    let mut busy = scene
        .measured
        .monitor
        .others()
        .busy
        .iter()
        .filter(|it| *it != scene.key);
    let key = busy.find(|key| {
        let view = scene
            .observed
            .live
            .get(key)
            .map(|it| scene.observed.view_of(it));
        view.is_some_and(|it| running(&it).any(is_there))
    })?;
    let text = format!(
        "only its pods on node {node} are slow, and {} uses far more CPU there than usual",
        named(key)
    );
    Some(Clue::of(Cause::Neighbour, &named(key), 80, text))
}

fn troubled<'a>(scene: &Scene<'a>) -> impl Iterator<Item = &'a (Timestamp, ObjectKey)> {
    let own = scene.key;
    scene
        .measured
        .monitor
        .others()
        .troubled
        .iter()
        .filter(move |(_, key)| key != own)
}

/// The Services that a workload's settings name, as namespace and name.
fn callees(scene: &Scene<'_>, workload: &Object) -> BTreeSet<(String, String)> {
    let view = scene.observed.view_of(workload);
    clue_scene(scene.observed, &view, Suspect::Nobody, scene.now, scene.now).callees()
}

/// Whether a Service leads to a workload: it selects its pods, or has its name.
fn is_behind(
    scene: &Scene<'_>,
    (namespace, name): &(String, String),
    workload: &ObjectKey,
) -> bool {
    let service = ObjectKey {
        group: String::new(),
        kind: "Service".to_owned(),
        namespace: namespace.clone(),
        name: name.clone(),
    };
    let live = &scene.observed.live;
    workload.namespace == *namespace
        && match (live.get(&service), live.get(workload)) {
            (Some(service), Some(workload)) => selects(service, workload),
            _ => workload.name == *name,
        }
}

/// Whether a Service selects the pods of a workload.
pub(super) fn selects(service: &Object, workload: &Object) -> bool {
    let labels = &workload.pod_template()["metadata"]["labels"];
    let selector = service.0["spec"]["selector"]
        .as_object()
        .filter(|it| !it.is_empty());
    service.namespace() == workload.namespace()
        && selector.is_some_and(|it| it.iter().all(|(key, value)| labels[key] == *value))
}

fn named(key: &ObjectKey) -> String {
    format!("{}/{}", key.namespace, key.name)
}
