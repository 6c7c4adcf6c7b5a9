//! Questions about single pods, volumes and clocks, in PromQL. Each answer has one series for each of them.

use crate::attribution::{Attributed, Scope, TARGET_INFO};
use crate::query::{self, HELD, LIMITS, MEMORY, PERIODS, THROTTLED};
use crate::source::{SOURCES, Unit};
use regraft_model::measure::Gauge;
use regraft_model::{ObjectKey, Seconds};
use std::collections::BTreeSet;

/// Bytes of a workload's name that the names of its pods surely begin with. Kubernetes cuts long ones.
const PREFIX_BYTES: usize = 46;
/// A volume's pace is that of so many hours, and it is followed for so many days. The Kubernetes mixin uses the same.
const PACE_HOURS: u64 = 6;
const AHEAD_DAYS: u64 = 4;

/// The questions about the pods of some workloads. `irate` takes the last two scrapes, so a short spike is soon over.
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
    let prefix = |key: &ObjectKey| {
        format!("{}-", key.name)
            .chars()
            .take(PREFIX_BYTES)
            .collect::<String>()
    };
    let pods = format!("({}).*", named().map(prefix).collect::<Vec<_>>().join("|"));
    let namespaces = named()
        .map(|it| it.namespace.as_str())
        .collect::<Vec<_>>()
        .join("|");
    let (window, has) = (window.0, |name: &str| names.contains(name));
    let mut queries = Vec::new();
    let scope = Scope {
        labels,
        namespaces: &namespaces,
        pods: Some(&pods),
        has_target_info: has(TARGET_INFO),
    };
    for source in SOURCES.iter().filter(|it| has(it.latency)) {
        let rate = |selector: &str| format!("irate({}{{{selector}}}[{window}s])", source.latency);
        let unit = match source.unit {
            Unit::Seconds => "",
            Unit::Milliseconds => "/1000",
        };
        for Attributed {
            series,
            namespace,
            pod,
        } in scope.attribute(source, rate)
        {
            let buckets = format!("sum by({namespace},{pod},le)({series})");
            let query = (
                Gauge::Latency,
                format!("histogram_quantile(0.95,{buckets}){unit}"),
            );
            // Two sources may share a histogram.
            if !queries.contains(&query) {
                queries.push(query);
            }
        }
    }
    let own = format!(
        "{labels}namespace=~\"{namespaces}\",pod=~\"{pods}\",container!=\"\",container!=\"POD\""
    );
    let each = |values: String| format!("max by(namespace,pod,container)({values})");
    if let Some((limit, only)) = LIMITS.iter().find(|(name, _)| has(name) && has(MEMORY)) {
        let held = if has(HELD) { HELD } else { MEMORY };
        let (used, limit) = (
            format!("{held}{{{own}}}"),
            format!("{limit}{{{only}{own}}}>0"),
        );
        queries.push((
            Gauge::MemoryShare,
            format!("{}/{}", each(used), each(limit)),
        ));
    }
    if has(PERIODS) && has(THROTTLED) {
        let rate = |counter| each(format!("rate({counter}{{{own}}}[{window}s])"));
        queries.push((
            Gauge::Throttling,
            format!("{}/{}", rate(THROTTLED), rate(PERIODS)),
        ));
    }
    queries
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
