//! Clues from the pods: how their containers ended, and whether older ones work.

use super::{Scene, Suspect};
use crate::container::ContainerStatus;
use crate::view::{Age, is_ready};
use regraft_model::{Cause, Clue, FailureClass, Object, Observation};

pub(super) fn clues(scene: &Scene<'_>, pods: &[&Object]) -> Vec<Clue> {
    let ends = pods.iter().flat_map(|pod| {
        ContainerStatus::of(pod).filter_map(|container| end(scene, pod, container))
    });
    ends.chain(older_pods(scene)).collect()
}

fn end(scene: &Scene<'_>, pod: &Object, container: ContainerStatus<'_>) -> Option<Clue> {
    let view = scene.view;
    let crashes = view.failure(pod, container, scene.now) == Some(FailureClass::CrashLoopBackOff);
    let end = container.last_end().filter(|_| crashes)?;
    let name = container.name();
    // After a commit, these only say how the commit does its harm.
    let killed = |alone| {
        if scene.suspect == Suspect::Nobody {
            alone
        } else {
            Observation::KilledAfterCommit
        }
    };
    if end["reason"] == "OOMKilled" {
        let text = Observation::KilledForMemory.sentence(name);
        return Some(killed(Observation::KilledForMemory).clue(Cause::MemoryLimit, name, text));
    }
    let code = end["exitCode"].as_i64()?;
    let is_signal = matches!(code, 137 | 143);
    // Go ends with 2 after a panic, and after a SIGTERM that it does not handle.
    let panicked = end["message"]
        .as_str()
        .is_some_and(|message| message.contains("goroutine "));
    let last_words = scene.census.logs.last_words(pod, name);
    let panicked = panicked || last_words.is_some_and(|words| words.has_panicked);
    let (observation, text) = match view.failed_probe(pod) {
        Some(message) if is_signal || code == 0 || (code == 2 && !panicked) => (
            killed(Observation::KilledByProbe),
            format!("the kubelet kills container {name}: {message}"),
        ),
        None if is_signal => (
            Observation::EndedBySignal,
            Observation::EndedBySignal.sentence(name),
        ),
        _ => return None,
    };
    Some(observation.clue(Cause::Probe, name, text))
}

fn older_pods(scene: &Scene<'_>) -> Option<Clue> {
    let view = scene.view;
    let mut older = view
        .live_pods()
        .filter(|pod| view.age(pod) == Age::Older)
        .peekable();
    let work =
        scene.suspect == Suspect::Unverified && older.peek().is_some() && older.all(is_ready);
    work.then(|| Observation::OlderPodsReady.about(Cause::Change))
}
