//! What a series tells, by its name and labels: the same that is asked of services, and what the receivers of a collector of
//! OpenTelemetry call it.

use super::labels::Labels;
use crate::query::{CPU, HELD, LIMITS, MEMORY, PERIODS, THROTTLED};
use crate::source::{Naming, SOURCES, Source};
use crate::status::Statuses;
use regraft_model::probes::Requester;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// What one series tells.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    /// Counts requests, by their place among the sources, whether the server failed where that is told, and who may have sent them.
    Requests(usize, Option<bool>, Requester),
    /// Counts requests that took at most so long, in the unit of their source.
    Bucket(usize, f64),
    /// Counts requests by how long they took, in one exponential histogram.
    Latency(usize),
    /// Counts seconds of processors.
    Cpu,
    /// Bytes in use.
    Memory,
    /// Bytes that the kernel cannot take back.
    Held,
    /// Bytes that may be used, by who tells it.
    Limit(usize),
    /// Counts periods of the CPU limit.
    Periods,
    /// Counts those in which a container was held back.
    Throttled,
}

/// Whose series it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place<'a> {
    pub(super) namespace: &'a str,
    pub(super) pod: &'a str,
    /// Empty for the pod as a whole.
    pub(super) container: &'a str,
}

/// Metrics of containers under all their names.
const OF_CONTAINERS: [(&str, Kind); 11] = [
    (CPU, Kind::Cpu),
    (MEMORY, Kind::Memory),
    (HELD, Kind::Held),
    (PERIODS, Kind::Periods),
    (THROTTLED, Kind::Throttled),
    (LIMITS[0].0, Kind::Limit(0)),
    (LIMITS[1].0, Kind::Limit(1)),
    (LIMITS[2].0, Kind::Limit(1)),
    // From the receivers kubeletstats and k8s_cluster. The working set has the same name there.
    ("container_cpu_time_seconds_total", Kind::Cpu),
    ("container_memory_rss_bytes", Kind::Held),
    ("k8s_container_memory_limit_bytes", Kind::Limit(2)),
];
/// The same of whole pods, where nobody tells it of their containers.
const OF_PODS: [(&str, Kind); 2] = [
    ("k8s_pod_cpu_time_seconds_total", Kind::Cpu),
    ("k8s_pod_memory_working_set_bytes", Kind::Memory),
];
/// Labels with the names of a series' namespace, pod and container.
const NAMESPACE: [&str; 2] = ["namespace", "k8s_namespace_name"];
pub(super) const POD: [&str; 2] = ["pod", "k8s_pod_name"];
const CONTAINER: [&str; 2] = ["container", "k8s_container_name"];
/// An exponential histogram takes the room of so many counters, some 16 KiB.
pub(super) const HISTOGRAM: usize = 25;
/// The container that holds a pod's network.
const SANDBOX: &str = "POD";

/// All names.
static NAMES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let names_pods = |naming: &Naming| matches!(naming, Naming::Pod { .. });
    let sources = SOURCES
        .iter()
        .filter(|source| source.namings.iter().any(names_pods));
    let of_requests = sources.flat_map(|source| {
        [
            source.requests.to_owned(),
            format!("{}_bucket", source.histogram),
        ]
    });
    let of_others = OF_CONTAINERS.iter().chain(&OF_PODS);
    of_requests
        .chain(of_others.map(|(name, _)| (*name).to_owned()))
        .collect()
});

/// Whether metrics of this name are of any use.
pub(super) fn is_wanted(name: &str) -> bool {
    NAMES.contains(name)
}

impl Kind {
    /// Of how many series it takes the room.
    pub(super) fn room(self) -> usize {
        match self {
            Self::Latency(_) => HISTOGRAM,
            _ => 1,
        }
    }

    /// Whether only its rise says something.
    pub(super) fn is_counter(self) -> bool {
        !matches!(self, Self::Memory | Self::Held | Self::Limit(_))
    }
}

/// What a series tells, and of whom; none where it is of no use.
pub(super) fn of<'a>(name: &str, labels: &'a Labels<'_>) -> Option<(Place<'a>, Kind)> {
    let named = |known: &&(&str, Kind)| known.0 == name;
    let place = Place {
        namespace: labels.first(&NAMESPACE),
        pod: labels.first(&POD),
        container: labels.first(&CONTAINER),
    };
    let found = if let Some((_, kind)) = OF_CONTAINERS.iter().find(named) {
        let only = LIMITS.iter().find(|(limit, _)| *limit == name);
        let fits = only.is_none_or(|(_, only)| fits(only, labels));
        let is_container = !place.container.is_empty() && place.container != SANDBOX;
        (fits && is_container).then_some((place, *kind))
    } else if let Some((_, kind)) = OF_PODS.iter().find(named) {
        let container = "";
        Some((Place { container, ..place }, *kind))
    } else {
        of_requests(name, labels)
    };
    found.filter(|(place, _)| !place.namespace.is_empty() && !place.pod.is_empty())
}

fn of_requests<'a>(name: &str, labels: &'a Labels<'_>) -> Option<(Place<'a>, Kind)> {
    let mut sources = SOURCES.iter().enumerate();
    let (index, source, place) = sources.find_map(|(index, source)| {
        let is_named =
            source.requests == name || name.strip_suffix("_bucket") == Some(source.histogram);
        let mut namings = source
            .namings
            .iter()
            .filter(|_| is_named && fits(source.only, labels));
        Some((
            index,
            source,
            namings.find_map(|naming| pod_of(naming, labels))?,
        ))
    })?;
    let kind = match source.requests == name {
        true => Kind::Requests(index, outcome(source, labels), requester(source, labels)),
        false => match labels.get("le") {
            "" => Kind::Latency(index),
            until => Kind::Bucket(index, until.parse().ok().filter(|until| *until >= 0.0)?),
        },
    };
    Some((place, kind))
}

/// The pod that a series names in this way, or else by its resource attributes.
fn pod_of<'a>(naming: &Naming, labels: &'a Labels<'_>) -> Option<Place<'a>> {
    let Naming::Pod {
        only,
        namespace,
        name,
    } = *naming
    else {
        return None;
    };
    let place = Place {
        namespace: labels.first(&[namespace, NAMESPACE[1]]),
        pod: labels.first(&[name, POD[1]]),
        container: "",
    };
    (!place.pod.is_empty() && fits(only, labels)).then_some(place)
}

/// Whether the server failed, where that is told. As in a query, the last label that tells it counts.
fn outcome(source: &Source, labels: &Labels) -> Option<bool> {
    let told = |(label, statuses): &(&str, Statuses)| statuses.is_failure(labels.get(label));
    source.outcomes.iter().rev().find_map(told)
}

fn requester(source: &Source, labels: &Labels) -> Requester {
    let paths = Vec::from_iter(source.path_labels().iter().map(|label| labels.get(label)));
    let by_path = Requester::of_path(&paths.join(" "));
    source.sees.requester(source.protocol, by_path)
}

/// Whether labels are as a part of a query says: `name="value",other!="value",`.
fn fits(only: &str, labels: &Labels) -> bool {
    let wanted = only.split_terminator(',');
    let mut wanted = wanted.filter_map(|it| it.split_once('='));
    wanted.all(|(name, value)| {
        let is_equal = labels.get(name.trim_end_matches('!')) == value.trim_matches('"');
        is_equal != name.ends_with('!')
    })
}
