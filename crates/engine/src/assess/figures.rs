//! Measures one workload for the verdict on a release.

use crate::Target;
use regraft_detect::logs::{Verdict, compare_versions};
use regraft_detect::{is_live, is_ready};
use regraft_model::history::Figures;
use regraft_model::measure::Metric;
use regraft_model::{Object, ObjectKey, Timestamp};

/// The figures from `since` up to the target's time. Counts cover all of that, and rates its last minutes.
pub(super) fn figures(target: Target<'_>, key: &ObjectKey, since: Timestamp) -> Figures {
    // The newest rates may be a moment younger than the arrival of a release.
    let fresh = since..target.now.plus(target.interval());
    let value = |metric| target.measured?.monitor.value(key, metric, &fresh);
    let answers = super::users::answers(target, key, since);
    let per_request =
        |all: Option<f64>| Some(all? / value(Metric::Requests).filter(|rate| *rate > 0.0)?);
    let (micros, kib) = (
        |seconds: f64| (seconds * 1e6).round() as u32,
        |bytes: f64| (bytes / 1024.0).round() as u32,
    );
    let view = target
        .observed
        .and_then(|observed| Some((observed, observed.view_of(observed.live.get(key)?))));
    // The metrics count a replaced pod for minutes.
    let all_memory = value(Metric::Memory)
        .zip(view.as_ref())
        .map(|(bytes, (_, view))| {
            let serving = view.pods.iter().filter(|pod| is_live(pod) && is_ready(pod));
            bytes * serving.count().max(1) as f64
        });
    let lines = view.as_ref().and_then(|(observed, view)| {
        match compare_versions(
            view,
            &observed.census.logs,
            target.application()?.policy.confirm_for,
            target.now,
        ) {
            Verdict::Unknown => None,
            Verdict::Clean => Some(0),
            Verdict::Errors(errors) => Some(errors.lines),
        }
    });
    Figures {
        requests: answers.map(|(all, _)| all.round() as u64),
        successes: answers.map(|(_, good)| good.round() as u64),
        latency_us: value(Metric::Latency).map(micros),
        cpu_per_request_us: per_request(value(Metric::Cpu)).map(micros),
        memory_kib: value(Metric::Memory).map(kib),
        memory_per_request_kib: per_request(all_memory).map(kib),
        restarts: view.map(|(_, view)| {
            view.pods
                .iter()
                .map(|pod| restarts(pod, since, target.now))
                .fold(0, u32::saturating_add)
        }),
        new_error_lines: lines,
    }
}

/// A pod that is older than the period shows only the last restart of each container.
fn restarts(pod: &Object, since: Timestamp, until: Timestamp) -> u32 {
    // Kubernetes gives whole seconds.
    let is_within = |text: &str| {
        Timestamp::parse_rfc3339(text).is_some_and(|at| (since.0 - 2000..=until.0).contains(&at.0))
    };
    let is_new = is_within(pod.text("/metadata/creationTimestamp"));
    let containers = pod
        .list("/status/containerStatuses")
        .iter()
        .chain(pod.list("/status/initContainerStatuses"));
    let restarted = containers.filter(|container| {
        container["lastState"]["terminated"]["finishedAt"]
            .as_str()
            .is_some_and(is_within)
    });
    let counts =
        restarted.filter_map(|container| u32::try_from(container["restartCount"].as_u64()?).ok());
    counts
        .map(|count| if is_new { count } else { count.min(1) })
        .fold(0, u32::saturating_add)
}
