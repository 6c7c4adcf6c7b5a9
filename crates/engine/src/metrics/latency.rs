//! High latency that no release explains, with the clues to its cause.
//!
//! A step in latency at the usual load has no cause here. A database that regraft cannot see looks just like that, and
//! restarting its callers helps nobody.

use super::breaker;
use super::strain::{WorkloadContext, running};
use regraft_model::figures::{figure, percent, with_unit};
use regraft_model::measure::{Metric, SCRAPES};
use regraft_model::{Cause, Clue, Object, Observation, Seconds, Signal, SignalClass, Timestamp};
use regraft_remedy::{Graph, Slow};
use regraft_signals::monitor::{IoAnomaly, Slowness};
use std::collections::BTreeSet;

/// Multiples of the baseline from which a figure is higher, and much higher.
const HIGHER: f32 = 1.2;
const MUCH_HIGHER: f32 = 1.5;
/// Pods that use fewer CPUs than this are idle, whatever their baseline is.
const IDLE_CPU: f32 = 0.05;
/// Pods are throttled from this share of the time, if that exceeds the baseline by `MORE_THROTTLED`.
const THROTTLED: f32 = 0.25;
const MORE_THROTTLED: f32 = 0.05;
/// The range of the factor by which high latency scales the replicas.
const MORE_PODS: (f32, f32) = (1.5, 4.0);

/// The running pods with high latency, and those with the usual latency.
struct PodsByLatency<'a> {
    slow: Vec<&'a Object>,
    fast: Vec<&'a Object>,
}

/// Whether latency is high, and that is not confirmed yet.
pub(super) fn is_unconfirmed(context: &WorkloadContext<'_>) -> bool {
    context.strain.slowness.is_some() && signal(context).is_none()
}

pub(super) fn signal(context: &WorkloadContext<'_>) -> Option<Signal> {
    let slow = context.strain.slowness?;
    let known = context.known(&[SignalClass::Slow, SignalClass::Throttled]);
    let split = PodsByLatency::of(context, slow);
    if known.is_none() && !is_confirmed(context, slow, &split) {
        return None;
    }
    let Slowness { now, baseline, .. } = slow;
    let times = f64::from(now.latency_s / baseline.latency_s);
    let mut clues = explain(context, slow, &split);
    let has_more_load = now.requests_each >= HIGHER * baseline.requests_each;
    let is_throttled = now.throttling >= THROTTLED.max(baseline.throttling + MORE_THROTTLED);
    // The class stays while latency is high: a higher limit that only ends the throttling did not help.
    let class = match known {
        Some(known) => known.class,
        None if is_throttled && !has_more_load => SignalClass::Throttled,
        None => SignalClass::Slow,
    };
    let evidence = format!(
        "the 95th percentile of latency is {}, {times:.1} times its baseline of {}",
        with_unit(Metric::Latency, now.latency_s.into()),
        with_unit(Metric::Latency, baseline.latency_s.into()),
    );
    let mut signal = Signal::new(context.key, class, slow.since, evidence);
    if class == SignalClass::Throttled {
        let text = format!(
            "the CPU limit throttles the pods {} of the time",
            percent(now.throttling.into())
        );
        signal.evidence = format!("{}; {text}", signal.evidence);
        signal.severity = Some(f64::from(now.throttling).into());
        signal.container = most_throttled(context).unwrap_or_default();
        clues.extend(is_throttled.then(|| Observation::Throttled.clue(Cause::CpuLimit, "", text)));
    } else {
        signal.severity = Some(
            times
                .max(slow.slow_from_s / f64::from(baseline.latency_s))
                .into(),
        );
        clues.extend(load_clues(slow));
        clues.extend(process_clues(slow, &split));
        breaker::describe(context, slow, &mut signal);
    }
    clues.extend(io_clues(context, &split));
    clues.truncate(Clue::MAX_EACH);
    let busier = (now.requests_each / baseline.requests_each).max(now.cpu_each / baseline.cpu_each);
    context.ask_for_pods(&mut signal, busier.max(MORE_PODS.0).min(MORE_PODS.1).into());
    Some(Signal { clues, ..signal })
}

fn explain(context: &WorkloadContext<'_>, slow: &Slowness, split: &PodsByLatency<'_>) -> Vec<Clue> {
    let target = context.target;
    let slow = Slow {
        workload: context.key,
        since: slow.since,
        interval: context.interval,
        came_with_rollout: slow.came_with_rollout,
        others: &context.measured.monitor.others().troubled,
        unready_callee: unready_callee(context),
        neighbour: neighbour(context, split),
    };
    slow.clues(&Graph::of(target.state.statuses_in(&target.key.cluster)))
}

fn unready_callee(context: &WorkloadContext<'_>) -> Option<String> {
    let (census, caller) = (&context.observed.census, context.key.qualified_name());
    let service = context.target.reported()?.traffic.service(context.key)?;
    let addresses = service.calls.iter().filter_map(|name| name.split_once('/'));
    let mut outages = addresses
        .filter_map(|(namespace, name)| census.outage(namespace, name, &caller, context.now));
    Some(
        outages
            .find(|outage| !outage.is_over && outage.since.is_some())?
            .callee,
    )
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

/// Rates still show a spike for [`SCRAPES`] intervals after its end. Samples of single pods do not, and save that time.
/// They never overtake the third slow reading, because the clues to the cause come from its rates.
fn is_confirmed(context: &WorkloadContext<'_>, slow: &Slowness, split: &PodsByLatency<'_>) -> bool {
    let (confirm_for, interval) = (context.policy().confirm_for, context.interval);
    let after = |seconds| slow.since.plus(Seconds(seconds));
    let pods_agree = context.strain.close.is_some_and(|close| {
        let most_are_slow = !split.slow.is_empty() && split.slow.len() >= split.fast.len();
        most_are_slow && close.at >= after(confirm_for.0.max(2 * interval.0))
    });
    // Half an interval allows for readings that are not evenly spaced.
    let has_third_reading = slow.at > after(3 * interval.0 / 2);
    (pods_agree && has_third_reading) || slow.at >= after(confirm_for.0 + SCRAPES * interval.0)
}

fn load_clues(slow: &Slowness) -> Vec<Clue> {
    let Slowness { now, baseline, .. } = slow;
    let mut clues = Vec::new();
    if now.cpu_each < IDLE_CPU {
        // Idle pods wait for something else, and more of them would wait too.
        return clues;
    }
    if now.requests_each >= HIGHER * baseline.requests_each {
        let (each, most) = (
            figure(now.requests_each.into()),
            figure(baseline.requests_each.into()),
        );
        clues.push(Observation::MoreRequestsEach.clue(
            Cause::Load,
            "",
            format!("each pod gets {each} requests a second, up from at most {most}"),
        ));
    }
    if now.cpu_each >= HIGHER * baseline.cpu_each {
        let (each, most) = (
            figure(now.cpu_each.into()),
            figure(baseline.cpu_each.into()),
        );
        clues.push(Observation::MoreCpuEach.clue(
            Cause::Load,
            "",
            format!("each pod uses {each} CPU cores, up from at most {most}"),
        ));
    }
    if now.requests >= HIGHER * baseline.requests {
        clues.push(Observation::MoreRequests.about(Cause::Load));
    }
    clues
}

fn process_clues(slow: &Slowness, split: &PodsByLatency<'_>) -> Vec<Clue> {
    let Slowness { now, baseline, .. } = slow;
    let mut clues = Vec::new();
    let started = |pod: &&Object| Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
    let ages = split
        .slow
        .iter()
        .filter_map(started)
        .max()
        .zip(split.fast.iter().filter_map(started).min());
    // Under more load, the oldest pods are slow because they still work off their queues.
    if now.requests < HIGHER * baseline.requests {
        if ages.is_some_and(|(youngest_slow, oldest_fast)| youngest_slow < oldest_fast) {
            clues.push(Observation::OldestPodsSlow.about(Cause::Process));
        }
        if now.cpu_each >= IDLE_CPU && now.cpu >= MUCH_HIGHER * baseline.cpu {
            clues.push(Observation::CpuWithoutLoad.about(Cause::Process));
        } else if slow.creeps {
            clues.push(Observation::LatencyCreeps.about(Cause::Process));
        }
    }
    clues
}

/// Disks and the network. The node is named if all slow pods share one.
fn io_clues(context: &WorkloadContext<'_>, split: &PodsByLatency<'_>) -> Vec<Clue> {
    let nodes = BTreeSet::from_iter(split.slow.iter().map(|pod| pod.text("/spec/nodeName")));
    let node = nodes.first().copied().filter(|_| nodes.len() == 1);
    let (monitor, patience) = (&context.measured.monitor, context.target.patience());
    let (mut clues, mut is_held_up) = (Vec::new(), false);
    for IoAnomaly { metric, evidence } in monitor.io_anomalies(context.key, context.now, patience) {
        let (observation, cause) = match metric {
            Metric::DiskIo => (Observation::BusyDisk, Cause::Volume),
            Metric::DiskPressure => (Observation::WaitsForDisk, Cause::Volume),
            Metric::NodeDiskIo => (Observation::BusyDisk, Cause::Node),
            Metric::NodeDiskPressure => (Observation::WaitsForDisk, Cause::Node),
            _ => (Observation::LosesPackets, Cause::Node),
        };
        is_held_up |= observation != Observation::BusyDisk;
        let subject = node.filter(|_| cause == Cause::Node);
        clues.push(observation.clue(cause, subject.unwrap_or_default(), evidence));
    }
    let doubt = is_held_up.then(|| Observation::MayBeDiskOrNetwork.about(Cause::Process));
    doubt.into_iter().chain(clues).collect()
}

fn most_throttled(context: &WorkloadContext<'_>) -> Option<String> {
    let throttled = context
        .pod_samples()
        .filter_map(|(_, sample)| sample.throttled.as_ref());
    let (container, _) = throttled.max_by(|one, other| one.1.total_cmp(&other.1))?;
    Some(container.clone())
}

impl<'a> PodsByLatency<'a> {
    fn of(context: &WorkloadContext<'a>, slow: &Slowness) -> Self {
        let with = |holds: &dyn Fn(f64) -> bool| {
            let pods = context
                .pod_samples()
                .filter(|(_, sample)| sample.latency_s.is_some_and(holds));
            pods.map(|(pod, _)| pod).collect()
        };
        Self {
            slow: with(&|latency| latency >= slow.slow_from_s),
            fast: with(&|latency| latency <= f64::from(HIGHER * slow.baseline.latency_s)),
        }
    }
}
