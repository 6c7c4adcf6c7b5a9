//! Slow answers that no release explains, with the clues to their cause.
//!
//! A step in latency at the usual load has no cause here. A database that regraft cannot see looks just like that, and
//! restarting its callers helps nobody.

use super::strain::Scene;
use super::{breaker, others};
use regraft_model::measure::SCRAPES;
use regraft_model::{Cause, Clue, Object, Seconds, Signal, SignalClass, Timestamp};
use regraft_signals::metrics::figure;
use regraft_signals::monitor::Slowness;

/// A figure is higher than the baseline from this multiple on, and much higher from that.
const HIGHER: f32 = 1.2;
const MUCH_HIGHER: f32 = 1.5;
/// Pods below so many processors are idle, whatever their baseline is.
const IDLE_CPU: f32 = 0.05;
/// The CPU limit holds pods back from this share of the time on, if that is so much more than the baseline.
const THROTTLED: f32 = 0.25;
const MORE_THROTTLED: f32 = 0.05;
/// The range of times the pods that slow answers ask for.
const MORE_PODS: (f32, f32) = (1.5, 4.0);

/// The running pods that answer slowly, and those that answer as usual.
pub(super) struct Split<'a> {
    pub(super) slow: Vec<&'a Object>,
    pub(super) fast: Vec<&'a Object>,
}

/// Whether answers are slow, and that is not confirmed yet.
pub(super) fn is_in_doubt(scene: &Scene<'_>) -> bool {
    scene.strain.slowness.is_some() && signal(scene).is_none()
}

pub(super) fn signal(scene: &Scene<'_>) -> Option<Signal> {
    let slow = scene.strain.slowness?;
    let known = scene.known(&[SignalClass::Slow, SignalClass::Throttled]);
    let split = Split::of(scene, slow);
    if known.is_none() && !is_confirmed(scene, slow, &split) {
        return None;
    }
    let Slowness { now, baseline, .. } = slow;
    let times = f64::from(now.latency_s / baseline.latency_s);
    let mut clues = others::clues(scene, slow, &split);
    let has_more_load = now.requests_each >= HIGHER * baseline.requests_each;
    let is_throttled = now.throttling >= THROTTLED.max(baseline.throttling + MORE_THROTTLED);
    // The class stays while the answers are slow: a higher limit that only ends the throttling did not help.
    let class = match known {
        Some(known) => known.class,
        None if is_throttled && !has_more_load => SignalClass::Throttled,
        None => SignalClass::Slow,
    };
    let evidence = format!(
        "the 95th percentile of latency is {}s, {times:.1} times its baseline of {}s",
        figure(now.latency_s.into()),
        figure(baseline.latency_s.into()),
    );
    let mut signal = Signal::new(scene.key, class, slow.since, evidence);
    if class == SignalClass::Throttled {
        let text = format!(
            "the CPU limit holds the pods back {:.0}% of the time",
            100.0 * now.throttling
        );
        signal.evidence = format!("{}; {text}", signal.evidence);
        signal.severity = Some(f64::from(now.throttling).into());
        signal.container = most_throttled(scene).unwrap_or_default();
        clues.extend(is_throttled.then(|| Clue::of(Cause::CpuLimit, "", 88, text)));
    } else {
        signal.severity = Some(
            times
                .max(slow.slow_from_s / f64::from(baseline.latency_s))
                .into(),
        );
        clues.extend(of_load(slow).into_iter().chain(of_process(slow, &split)));
        breaker::describe(scene, slow, &mut signal);
    }
    let busier = (now.requests_each / baseline.requests_each).max(now.cpu_each / baseline.cpu_each);
    scene.ask_for_pods(&mut signal, busier.max(MORE_PODS.0).min(MORE_PODS.1).into());
    Some(Signal { clues, ..signal })
}

/// Rates still show a spike for [`SCRAPES`] intervals after its end. A close look does not, and saves that time.
fn is_confirmed(scene: &Scene<'_>, slow: &Slowness, split: &Split<'_>) -> bool {
    let (confirm_for, interval) = (scene.policy().confirm_for, scene.interval);
    let close = scene
        .strain
        .close
        .filter(|_| !split.slow.is_empty() && split.slow.len() >= split.fast.len());
    close.is_some_and(|it| it.at >= slow.since.plus(confirm_for.max(Seconds(2 * interval.0))))
        || slow.at
            >= slow
                .since
                .plus(Seconds(confirm_for.0 + SCRAPES * interval.0))
}

fn of_load(slow: &Slowness) -> Vec<Clue> {
    let Slowness { now, baseline, .. } = slow;
    let mut clues = Vec::new();
    if now.cpu_each < IDLE_CPU {
        // Idle pods wait for something else, and more of them would wait too.
        return clues;
    }
    let mut note = |percent, text: String| clues.push(Clue::of(Cause::Load, "", percent, text));
    if now.requests_each >= HIGHER * baseline.requests_each {
        let (each, most) = (
            figure(now.requests_each.into()),
            figure(baseline.requests_each.into()),
        );
        note(
            85,
            format!("each pod gets {each} requests a second, and got at most {most} before"),
        );
    }
    if now.cpu_each >= HIGHER * baseline.cpu_each {
        let (each, most) = (
            figure(now.cpu_each.into()),
            figure(baseline.cpu_each.into()),
        );
        note(
            72,
            format!("each pod uses {each} processors, and used at most {most} before"),
        );
    }
    if now.requests >= HIGHER * baseline.requests {
        note(60, "the workload gets more requests than before".to_owned());
    }
    clues
}

fn of_process(slow: &Slowness, split: &Split<'_>) -> Vec<Clue> {
    let Slowness { now, baseline, .. } = slow;
    let mut clues = Vec::new();
    let mut note = |percent, text: &str| clues.push(Clue::of(Cause::Process, "", percent, text));
    let started = |pod: &&Object| Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
    let ages = split
        .slow
        .iter()
        .filter_map(started)
        .max()
        .zip(split.fast.iter().filter_map(started).min());
    if ages.is_some_and(|(youngest_slow, oldest_fast)| youngest_slow < oldest_fast) {
        note(85, "only the oldest pods are slow");
    }
    if now.requests < HIGHER * baseline.requests {
        if now.cpu_each >= IDLE_CPU && now.cpu >= MUCH_HIGHER * baseline.cpu {
            note(80, "the pods use much more CPU for the usual requests");
        } else if slow.creeps {
            note(
                82,
                "latency has crept up with the age of the pods, at the usual load",
            );
        }
    }
    clues
}

fn most_throttled(scene: &Scene<'_>) -> Option<String> {
    let throttled = scene.looks().filter_map(|(_, it)| it.throttled.as_ref());
    let (container, _) = throttled.max_by(|one, other| one.1.total_cmp(&other.1))?;
    Some(container.clone())
}

impl<'a> Split<'a> {
    fn of(scene: &Scene<'a>, slow: &Slowness) -> Self {
        let with = |holds: &dyn Fn(f64) -> bool| {
            let pods = scene
                .looks()
                .filter(|(_, it)| it.latency_s.is_some_and(holds));
            pods.map(|(pod, _)| pod).collect()
        };
        Self {
            slow: with(&|latency| latency >= slow.slow_from_s),
            fast: with(&|latency| latency <= f64::from(HIGHER * slow.baseline.latency_s)),
        }
    }
}
