//! Questions about single pods, volumes and clocks, in PromQL. Each answer has one series for each of them.

use crate::attribution::{NAMESPACE, POD, Scope};
use crate::family::Family;
use crate::query::{self, PERIODS, THROTTLED};
use regraft_model::measure::Gauge;
use regraft_model::{ObjectKey, Seconds};
use std::collections::BTreeSet;

/// Bytes of a workload's name that the names of its pods surely begin with. Kubernetes cuts long ones.
const PREFIX_BYTES: usize = 46;
/// A volume's pace is that of so many hours, and it is followed for so many days. The Kubernetes mixin uses the same.
const PACE_HOURS: u64 = 6;
const AHEAD_DAYS: u64 = 4;

/// The questions about the pods of some workloads.
pub(crate) fn of_pods(
    names: &BTreeSet<String>,
    labels: &str,
    workloads: &BTreeSet<ObjectKey>,
    window: Seconds,
) -> Vec<(Gauge, String)> {
    let is_letter =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
    let named = || {
        workloads
            .iter()
            .filter(|it| it.name.bytes().chain(it.namespace.bytes()).all(is_letter))
    };
    let pods = format!(
        "({}).*",
        named().map(pod_prefix).collect::<Vec<_>>().join("|")
    );
    let namespaces = named()
        .map(|it| it.namespace.as_str())
        .collect::<Vec<_>>()
        .join("|");
    let scope = Scope {
        names,
        labels,
        namespaces: &namespaces,
        pods: Some(&pods),
        counts_raw: false,
        window,
    };
    let mut queries = Vec::new();
    let by_pod = format!("{NAMESPACE},{POD}");
    for latency in Family::of_servers(names).flat_map(|family| family.latencies(&scope, &by_pod)) {
        let query = (Gauge::Latency, latency);
        // Two sources may share a histogram.
        if !queries.contains(&query) {
            queries.push(query);
        }
    }
    queries.extend(
        scope
            .memory_shares()
            .map(|shares| (Gauge::MemoryShare, shares)),
    );
    if scope.has(PERIODS) && scope.has(THROTTLED) {
        let rate = |counter| format!("max by(namespace,pod,container)({})", scope.rate(counter));
        queries.push((
            Gauge::Throttling,
            format!("{}/{}", rate(THROTTLED), rate(PERIODS)),
        ));
    }
    queries
}

/// The start of the names of a workload's pods.
pub(crate) fn pod_prefix(workload: &ObjectKey) -> String {
    let start = format!("{}-", workload.name);
    start.chars().take(PREFIX_BYTES).collect()
}

/// The questions about the volumes in some namespaces, and about the clocks of all nodes.
pub(crate) fn of_cluster(labels: &str, namespaces: &BTreeSet<String>) -> Vec<(Gauge, String)> {
    let mut queries = Vec::new();
    for namespaces in query::groups(namespaces) {
        let of = |figure: &str| {
            format!("kubelet_volume_stats_{figure}_bytes{{{labels}namespace=~\"{namespaces}\"}}")
        };
        let (free, size) = (of("available"), of("capacity"));
        let share =
            |free: &str| format!("max by(namespace,persistentvolumeclaim)(1-{free}/({size}>0))");
        let later = format!(
            "predict_linear({free}[{PACE_HOURS}h],{})",
            AHEAD_DAYS * 24 * 3600
        );
        queries.extend([
            (Gauge::VolumeUsed, share(&free)),
            (Gauge::VolumeExpected, share(&later)),
        ]);
    }
    let offsets = format!("max by(node,instance)(abs(node_timex_offset_seconds{{{labels}}}))");
    queries.push((Gauge::ClockOffset, offsets));
    queries
}
