//! An accident that begins just as a good commit takes effect looks like that commit's fault, to any reader of the metrics.

use regraft_plays::{Kind, Recording, WatchEvent};
use serde_json::Value;

const SCRAPE_MS: i64 = 15_000;

/// Whether the play's accident began within one scrape of its commit taking effect.
///
/// A commit takes effect from the moment when an old pod stops or a new one serves, until a new one serves. Without a rollout, it
/// takes effect when it is pushed.
pub(crate) fn is_coincidence(recording: &Recording) -> bool {
    let truth = &recording.truth;
    let (Kind::Accident, [push]) = (truth.kind(), &truth.pushes[..]) else {
        return false;
    };
    // Such a play has two steps, and the other one is the commit.
    let times = truth.steps.iter().map(|(at_ms, _)| *at_ms);
    let Some(accident_ms) = times.max_by_key(|at_ms| at_ms.abs_diff(push.at_ms)) else {
        return false;
    };
    let pods = recording.objects.iter();
    let (before, after): (Vec<&WatchEvent>, Vec<&WatchEvent>) = pods
        .filter(|event| event.object["kind"] == "Pod")
        .partition(|event| event.at_ms < push.at_ms);
    let is_new = |pod: &Value| {
        let uid = &pod["metadata"]["uid"];
        !before
            .iter()
            .any(|old| old.object["metadata"]["uid"] == *uid)
    };
    let serves = after
        .iter()
        .find(|event| is_ready(&event.object) && is_new(&event.object));
    let until_ms = serves.map_or(push.at_ms, |event| event.at_ms);
    let stops = after
        .iter()
        .find(|event| !event.object["metadata"]["deletionTimestamp"].is_null());
    let from_ms = stops.map_or(until_ms, |event| event.at_ms.min(until_ms));
    (from_ms - SCRAPE_MS..=until_ms + SCRAPE_MS).contains(&accident_ms)
}

fn is_ready(pod: &Value) -> bool {
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}
