//! Images that cannot be pulled: is the registry down, or is the name wrong?

use super::outside_error::{OutsideError, parse_error};
use super::{Scene, Suspect, containers, contains_any, unless_commit};
use crate::container::ContainerStatus;
use crate::view::Age;
use regraft_model::{Cause, Clue, FailureClass, Object, Observation};

/// The registry itself refuses or fails. No name of an image causes that.
const OUTAGE: &[&str] = &[
    "connection refused",
    "connection reset",
    "i/o timeout",
    "handshake timeout",
    "service unavailable",
    "bad gateway",
    "gateway time",
    "internal server error",
    "toomanyrequests",
    "too many requests",
    "certificate has expired",
];
/// A large image may cause these. So does any new image on a node that has only preloaded ones.
const TROUBLE: &[&str] = &[
    "deadline exceeded",
    "unexpected eof",
    "lookup ",
    "proxyconnect",
    "network is unreachable",
];

pub(super) fn clue(scene: &Scene<'_>, pod: &Object) -> Option<Clue> {
    let container = pulling(pod)?;
    let image = container.status["image"].as_str()?;
    let registry = registry_of(image);
    // While it backs off, an older kubelet keeps the runtime's error only in an event.
    let events = scene
        .view
        .events_of(pod, "Failed")
        .map(|event| event.text("/message"));
    let newest = || {
        events
            .filter(|message| message.contains("Failed to pull image"))
            .last()
    };
    let reported = message(container)
        .filter(|message| message.contains(": "))
        .or_else(newest);
    let is_released = scene.suspect == Suspect::Unverified;
    let Some(error) =
        reported.filter(|message| contains_any(message, OUTAGE) || contains_any(message, TROUBLE))
    else {
        let text =
            format!("registry {registry} no longer serves {image}, or refuses the credentials");
        return (!is_released)
            .then(|| Observation::FitsCommitToo.clue(Cause::Registry, registry, text));
    };
    let before = images_before(scene);
    let is_shared = scene.census.is_shared(
        &OutsideError::Registry(registry.to_owned()),
        &scene.workload(),
    );
    let is_down = is_shared || !contains_any(error, TROUBLE) || before.contains(&image);
    let is_known = before.iter().any(|older| registry_of(older) == registry);
    let cause = match parse_error(error) {
        Some(OutsideError::Certificate) => Cause::Certificate,
        _ => Cause::Registry,
    };
    // The runtime nests its errors, and the innermost comes last.
    let mut parts: Vec<&str> = error.rsplit(": ").take(2).collect();
    parts.reverse();
    let others = if is_shared {
        " for other workloads too"
    } else {
        ""
    };
    let text = format!("registry {registry} fails{others}: {}", parts.join(": "));
    let observation = unless_commit(
        Observation::RegistryFails,
        is_released && !(is_known && is_down),
    );
    Some(observation.clue(cause, registry, text))
}

/// The registry that a pod waits for, if its runtime reports an outage and not a missing image.
pub(super) fn troubled(pod: &Object) -> Option<&str> {
    let container = pulling(pod)?;
    let error = message(container)?;
    let image = container.status["image"].as_str()?;
    (contains_any(error, OUTAGE) || contains_any(error, TROUBLE)).then(|| registry_of(image))
}

fn pulling(pod: &Object) -> Option<ContainerStatus<'_>> {
    ContainerStatus::of(pod)
        .find(|container| container.waiting_failure() == Some(FailureClass::ImagePull))
}

fn message(container: ContainerStatus<'_>) -> Option<&str> {
    container.status["state"]["waiting"]["message"].as_str()
}

/// The images of older templates. A StatefulSet or DaemonSet shows them only in its older pods.
fn images_before<'a>(scene: &Scene<'a>) -> Vec<&'a str> {
    let view = scene.view;
    let sets = view.older_replica_sets().into_iter();
    let pods = view.live_pods().filter(|pod| view.age(pod) == Age::Older);
    let all = sets.chain(pods).map(Object::pod_spec).flat_map(containers);
    all.filter_map(|container| container["image"].as_str())
        .collect()
}

/// The host of an image's name, as container runtimes read it.
fn registry_of(image: &str) -> &str {
    match image.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        _ => "docker.io",
    }
}
