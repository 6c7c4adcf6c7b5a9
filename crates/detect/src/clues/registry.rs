//! Images that cannot be pulled: is the registry down, or is the name wrong?

use super::complaint::{Complaint, complaint};
use super::{POSSIBLE, Scene, Suspect, containers, says, weight};
use crate::container::ContainerStatus;
use crate::view::Age;
use regraft_model::{Cause, Clue, FailureClass, Object};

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
        .map(|it| it.text("/message"));
    let newest = || {
        events
            .filter(|it| it.contains("Failed to pull image"))
            .last()
    };
    let told = message(container)
        .filter(|it| it.contains(": "))
        .or_else(newest);
    let is_released = scene.suspect == Suspect::Unverified;
    let Some(said) = told.filter(|it| says(it, OUTAGE) || says(it, TROUBLE)) else {
        let text =
            format!("registry {registry} no longer serves {image}, or refuses the credentials");
        return (!is_released).then(|| Clue::of(Cause::Registry, registry, POSSIBLE, text));
    };
    let before = images_before(scene);
    let is_shared = scene
        .census
        .is_shared(&Complaint::Registry(registry.to_owned()), &scene.workload());
    let is_down = is_shared || !says(said, TROUBLE) || before.contains(&image);
    let is_known = before.iter().any(|it| registry_of(it) == registry);
    let cause = match complaint(said) {
        Some(Complaint::Certificate) => Cause::Certificate,
        _ => Cause::Registry,
    };
    // The runtime nests its errors, and the innermost comes last.
    let mut parts: Vec<&str> = said.rsplit(": ").take(2).collect();
    parts.reverse();
    let whom = if is_shared {
        " for other workloads too"
    } else {
        ""
    };
    let text = format!("registry {registry} fails{whom}: {}", parts.join(": "));
    let percent = weight(90, is_released && !(is_known && is_down));
    Some(Clue::of(cause, registry, percent, text))
}

/// The registry that a pod waits for, if its runtime speaks of trouble and not of a missing image.
pub(super) fn troubled(pod: &Object) -> Option<&str> {
    let container = pulling(pod)?;
    let said = message(container)?;
    let image = container.status["image"].as_str()?;
    (says(said, OUTAGE) || says(said, TROUBLE)).then(|| registry_of(image))
}

fn pulling(pod: &Object) -> Option<ContainerStatus<'_>> {
    ContainerStatus::of(pod).find(|it| it.waiting_failure() == Some(FailureClass::ImagePull))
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
    all.filter_map(|it| it["image"].as_str()).collect()
}

/// The host of an image's name, as container runtimes read it.
fn registry_of(image: &str) -> &str {
    match image.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        _ => "docker.io",
    }
}
