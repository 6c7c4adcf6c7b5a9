//! Follows the hook that keeps a release from finishing. The old pods stay healthy, so nothing else shows that failure.

use super::scene::Scene;
use crate::deployed::{HookState, StuckHook};
use crate::fleet::Rendered;
use regraft_alongside::Phase;
use regraft_detect::is_live;
use regraft_model::deployer::Tool;
use regraft_model::{Object, ObjectKey, Timestamp};
use serde_json::Value;

/// A container that waits for one of these has not run.
const CANNOT_START: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "CreateContainerConfigError",
];

/// The hook that stops the files that run. A failure holds between the deployer's retries.
pub(super) fn follow(
    scene: &Scene<'_>,
    running: &Rendered,
    known: Option<StuckHook>,
) -> Option<StuckHook> {
    let reported = scene.unit.hook();
    let Some(now) = observe(scene, running) else {
        return known.filter(|known| {
            known.state != HookState::Running
                && (reported.is_some() || *scene.unit.phase() != Phase::Applied)
        });
    };
    let Some(known) = known.filter(|known| known.key == now.key) else {
        return Some(now);
    };
    let failed_at = known.failed_at.or(now.failed_at);
    let since = match (known.state, now.state) {
        (HookState::Failed, HookState::Running) if !is_at_work(scene, &now.live) => {
            return Some(known);
        }
        (HookState::Running, HookState::Running) => known.since,
        (_, HookState::Running) => now.since,
        _ => failed_at?,
    };
    Some(StuckHook {
        since,
        failed_at,
        ..now
    })
}

/// A hook that ran before this member followed its release.
pub(super) fn inherited(scene: &Scene<'_>, running: &Rendered) -> Option<StuckHook> {
    let hook = observe(scene, running)?;
    let live = scene
        .observed
        .live
        .get(&hook.live)
        .filter(|live| is_active(live))?;
    let since = Timestamp::parse_rfc3339(live.text("/metadata/creationTimestamp"))?;
    Some(StuckHook { since, ..hook })
}

fn is_active(hook: &Object) -> bool {
    hook.number("/status/active") > Some(0)
        || matches!(hook.text("/status/phase"), "Pending" | "Running")
}

/// Whether no hook of the sync has begun its work, so that ending the sync interrupts no migration.
pub(super) fn is_idle(scene: &Scene<'_>) -> bool {
    let hook = scene.unit.hook().filter(|hook| hook.is_alone);
    hook.and_then(|hook| trouble(scene, &hook.key))
        .is_some_and(|(state, _)| state == HookState::CannotStart)
}

fn observe(scene: &Scene<'_>, running: &Rendered) -> Option<StuckHook> {
    let reported = scene.unit.hook().filter(|hook| hook.is_current);
    let failure = reported.and_then(|hook| hook.failure.as_deref());
    let live = match (scene.unit.tool, failure) {
        (Tool::ArgoCd, _) => reported?.key.clone(),
        (Tool::Flux, Some(message)) => {
            let named = running
                .hooks()
                .filter(|hook| message.contains(hook.name()))
                .max_by_key(|hook| hook.name().len());
            named
                .map(Object::key)
                .or_else(|| unfinished(scene, running))
                .unwrap_or_else(|| scene.unit.key.clone())
        }
        (Tool::Flux, None) if *scene.unit.phase() == Phase::Applying => unfinished(scene, running)?,
        (Tool::Flux, None) => return None,
    };
    let (state, cause) = match failure {
        // Helm's timeout does not end a migration.
        Some(failure) if is_at_work(scene, &live) => (HookState::Running, failure.to_owned()),
        Some(failure) => (HookState::Failed, failure.to_owned()),
        None => trouble(scene, &live).unwrap_or((HookState::Running, String::new())),
    };
    // `generateName` gives each run a longer name.
    let built = running
        .hooks()
        .filter(|hook| hook.kind() == live.kind && live.name.starts_with(hook.name()));
    let key = built
        .max_by_key(|hook| hook.name().len())
        .map_or_else(|| live.clone(), Object::key);
    Some(StuckHook {
        key,
        live,
        state,
        cause,
        since: scene.target.now,
        failed_at: (state != HookState::Running).then_some(scene.target.now),
    })
}

/// A hook of a chart that is in the cluster, and has not ended.
fn unfinished(scene: &Scene<'_>, running: &Rendered) -> Option<ObjectKey> {
    running
        .hooks()
        .map(Object::key)
        .find(|key| scene.observed.live.get(key).is_some_and(is_active))
}

/// The statuses of a hook's containers.
fn containers<'a>(scene: &Scene<'a>, hook: &'a Object) -> Vec<&'a Value> {
    let pods = scene.observed.view_of(hook).pods.into_iter().chain([hook]);
    let lists = pods.filter(|pod| is_live(pod)).flat_map(|pod| {
        ["/status/initContainerStatuses", "/status/containerStatuses"].map(|list| pod.list(list))
    });
    lists.flatten().collect()
}

fn any_runs(containers: &[&Value]) -> bool {
    containers
        .iter()
        .any(|container| container["state"]["running"].is_object())
}

/// Whether a hook does its work, or has done it.
fn is_at_work(scene: &Scene<'_>, hook: &ObjectKey) -> bool {
    scene.observed.live.get(hook).is_some_and(|live| {
        live.number("/status/succeeded") > Some(0)
            || (any_runs(&containers(scene, live)) && trouble(scene, hook).is_none())
    })
}

/// Why the pods of a running hook do not get on.
fn trouble(scene: &Scene<'_>, hook: &ObjectKey) -> Option<(HookState, String)> {
    let containers = containers(scene, scene.observed.live.get(hook)?);
    containers.iter().find_map(|container| {
        let reason = container["state"]["waiting"]["reason"]
            .as_str()
            .filter(|reason| CANNOT_START.contains(reason))?;
        let state = if any_runs(&containers) {
            HookState::Failed
        } else {
            HookState::CannotStart
        };
        Some((
            state,
            format!(
                "{reason} for {}",
                container["image"].as_str().or(container["name"].as_str())?
            ),
        ))
    })
}
