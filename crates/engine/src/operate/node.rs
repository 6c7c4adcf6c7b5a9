//! Cordons and drains.
//!
//! Guarantees: an operation cordons its node once. The marks on the node remember that, so a person's `kubectl uncordon` holds
//! even after the state was restored from a backup. One drain at a time evicts in a cluster.

use super::evict;
use super::scene::{Scene, Work};
use regraft_model::apply::Act;
use regraft_model::operation::{CORDONED_AT, Incarnation, Progress, Stage, Task, cordoned_for};
use regraft_model::{Seconds, TargetKey, Timestamp};

/// How long the watch of pods may lag behind the watch of nodes. A pod may have reached the node just before its cordon.
const SETTLES: Seconds = Seconds(2);

pub(super) fn work(scene: &Scene<'_>, node: &Incarnation) -> Work {
    let (site, name) = (scene.site, &node.name);
    let Some(live) = site.live(node) else {
        return Work::Failed(missing(scene, node));
    };
    if !scene.has_marked(live) {
        let (node, at) = (node.clone(), site.now);
        return Work::Going(
            vec![Act::Cordon { node, at }],
            format!("regraft cordons node {name}"),
        );
    }
    if is_lifted(scene, node) {
        return Work::Lifted;
    }
    if !evicts(scene.progress) {
        return Work::Done(format!("node {name} is cordoned"));
    }
    if let Some(message) = other_drain(scene) {
        return Work::Going(Vec::new(), message);
    }
    let cordoned_at = live
        .annotation(CORDONED_AT)
        .and_then(Timestamp::parse_rfc3339);
    let cordoned_at = cordoned_at.unwrap_or(scene.progress.since);
    match evict::all(scene, node, cordoned_at) {
        Work::Done(_) if site.now < cordoned_at.plus(SETTLES) => {
            Work::Going(Vec::new(), format!("regraft drains node {name}"))
        }
        work => work,
    }
}

/// Why an operation finds no node.
pub(super) fn missing(scene: &Scene<'_>, node: &Incarnation) -> String {
    match scene.site.observed.live.get(&node.key()) {
        Some(other) => format!(
            "node {} has the UID {}, not {}; regraft leaves it alone",
            node.name,
            other.uid(),
            node.uid
        ),
        None => format!("there is no node {}", node.name),
    }
}

/// Whether the operation has cordoned the node, and a person has lifted that cordon.
pub(super) fn is_lifted(scene: &Scene<'_>, node: &Incarnation) -> bool {
    let live = scene.site.live(node);
    live.is_some_and(|it| scene.has_marked(it) && cordoned_for(it).next().is_none())
}

/// Keeps regraft from taking the person's next cordon for its own.
pub(super) fn concession(scene: &Scene<'_>, node: &Incarnation) -> Option<Act> {
    let is_noted = scene.site.live(node)?.annotation(CORDONED_AT).is_none();
    (!is_noted).then(|| Act::Concede(node.clone()))
}

/// The drain that goes first in this cluster, whichever application has it.
pub(super) fn other_drain(scene: &Scene<'_>) -> Option<String> {
    let (site, own) = (scene.site, scene.progress);
    if !evicts(own) {
        return None;
    }
    let operations = site
        .target
        .sources
        .fleets()
        .flat_map(|it| it.operations.values());
    let recorded = operations.filter_map(|it| {
        let target = TargetKey::new(&it.application, &site.status.key.cluster);
        site.target
            .state
            .statuses
            .get(&target)?
            .operations
            .get(&it.name)
    });
    // Two drains may begin in the same moment. Then both members agree on this order.
    let place = |it: &Progress| {
        (
            it.since,
            it.operation.application.clone(),
            it.operation.name.clone(),
        )
    };
    let first = recorded
        // The target of a drain may be suspended, and so never record its end.
        .filter(|it| it.stage == Stage::Begun && evicts(it) && site.now < it.deadline())
        .filter(|it| own.stage != Stage::Begun || place(it) < place(own))
        .min_by_key(|it| place(it))?;
    Some(format!(
        "it waits for operation {}: regraft drains one node at a time",
        first.operation.name
    ))
}

fn evicts(progress: &Progress) -> bool {
    matches!(progress.operation.task, Task::Drain { .. }) && !progress.is_resumed
}
