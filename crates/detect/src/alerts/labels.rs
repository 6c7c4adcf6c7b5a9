//! The labels that name workloads, as kube-state-metrics, the kubelet and common alert rules write them.

use regraft_model::object::ObjectKey;
use regraft_model::workload::{KINDS, Owns, Pods, WorkloadKind};
use std::collections::BTreeSet;

pub(super) const ALERT_NAME: &str = "alertname";
pub(super) const APPLICATION: &str = "application";
pub(super) const INCIDENT: &str = "incident";
pub(super) const NAMESPACE: &str = "namespace";
pub(super) const POD: &str = "pod";
pub(super) const SEVERITY: &str = "severity";
pub(super) const SOURCE: &str = "source";
/// Prometheus puts this before a label that the scraped target has too.
pub(super) const EXPORTED: &str = "exported_";
/// The `source` of regraft's own alerts, and the start of their names.
pub(super) const OWN_SOURCE: &str = "regraft";
pub(super) const OWN_NAMES: &str = "Regraft";
/// Names the cluster in regraft's own alerts, whatever label other alerts use.
pub(super) const OWN_CLUSTER: &str = "cluster";

/// Labels that name a workload of any kind.
const ANY_KIND: [&str; 4] = ["workload", "horizontalpodautoscaler", POD, "service"];

/// Kubernetes writes hashes and random suffixes without vowels, and without digits that look like them.
const GENERATED: &str = "bcdfghjklmnpqrstvwxz2456789";
const SUFFIX_CHARS: usize = 5;
/// The hash of a template is a number of 32 bits, with one character for each decimal digit.
const HASH_CHARS_MAX: usize = 10;
/// One hash in 400,000 is shorter. A shorter word is part of another workload's name, as in `web-db-x2x4z`.
const HASH_CHARS_MIN: usize = 5;
/// The Job of a CronJob ends with the minutes since 1970.
const SCHEDULE_DIGITS: usize = 8;
/// Kubernetes cuts the start of a generated name to this.
const BASE_CHARS_MAX: usize = 58;

/// How a controller names its pods.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PodNames {
    /// `<name>-<number>`.
    Ordinal,
    /// `<name>-<suffix>`.
    Plain,
    /// The same, or `<name>-<index>-<suffix>`.
    MaybeIndexed,
    /// `<name>-<time>-<suffix>`.
    Scheduled,
    /// `<name>-<hash>-<suffix>`.
    Hashed,
}

impl PodNames {
    fn of(workload: &ObjectKey) -> Self {
        let kind = WorkloadKind::named(&workload.kind);
        match (kind.owns, kind.pods) {
            (Owns::Jobs, _) => Self::Scheduled,
            (Owns::Pods, Pods::Ordinal) => Self::Ordinal,
            (Owns::Pods, Pods::RunToCompletion) => Self::MaybeIndexed,
            (Owns::Pods, _) if kind.is_healed => Self::Plain,
            // A Service, for example, most often has the name of its Deployment.
            _ => Self::Hashed,
        }
    }
}

/// Labels that name a workload. The first one of an alert decides, because its `pod` and `service` may be those of the exporter.
pub(super) fn owners() -> impl Iterator<Item = &'static str> {
    KINDS
        .iter()
        .filter_map(|kind| kind.alert_label)
        .chain(ANY_KIND)
}

/// Whether a label gives the name of this workload.
pub(super) fn is_name_of(label: &str, workload: &ObjectKey) -> bool {
    let own = WorkloadKind::named(&workload.kind).alert_label;
    label != POD && (own == Some(label) || ANY_KIND.contains(&label))
}

/// Whether a label with this value names a workload, or one of its pods.
pub(super) fn names(label: &str, value: &str, workload: &ObjectKey) -> bool {
    match label {
        POD => is_pod_of(value, workload),
        _ => value == workload.name && is_name_of(label, workload),
    }
}

/// A workload, and Flagger's primary if one of the workload's pods belongs to that.
pub(super) fn parts(workload: &ObjectKey, pods: &BTreeSet<String>) -> Vec<ObjectKey> {
    let mut primary = workload.clone();
    primary.name.push_str("-primary");
    let exists = pods.iter().any(|pod| is_pod_of(pod, &primary));
    Vec::from_iter(
        exists
            .then_some(primary)
            .into_iter()
            .chain([workload.clone()]),
    )
}

/// A name that a pod of a workload could have.
pub(super) fn some_pod(workload: &ObjectKey) -> String {
    let ending = match PodNames::of(workload) {
        PodNames::Ordinal => "0",
        PodNames::Plain | PodNames::MaybeIndexed => "x2x4z",
        PodNames::Scheduled => "29000000-x2x4z",
        PodNames::Hashed => "5d8c7b9f64-x2x4z",
    };
    format!("{}-{ending}", workload.name)
}

/// Whether the controller of a workload gives pods such names.
#[must_use]
pub fn is_pod_of(pod: &str, workload: &ObjectKey) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_generated = |text: &str| text.chars().all(|letter| GENERATED.contains(letter));
    let start = format!("{}-", workload.name);
    let names = PodNames::of(workload);
    if names == PodNames::Ordinal {
        return pod.strip_prefix(&start).is_some_and(is_number);
    }
    let split = pod.split_at_checked(pod.len().saturating_sub(SUFFIX_CHARS));
    let Some((base, _)) = split.filter(|(_, suffix)| is_generated(suffix)) else {
        return false;
    };
    let is_cut = base.len() == BASE_CHARS_MAX;
    let Some(rest) = base.strip_prefix(&start) else {
        return is_cut && start.starts_with(base);
    };
    let middle = rest.strip_suffix('-').or(is_cut.then_some(rest));
    let is_whole = |word: &str, length: usize| is_cut || word.len() >= length;
    match names {
        PodNames::Plain => rest.is_empty(),
        PodNames::MaybeIndexed => rest.is_empty() || middle.is_some_and(is_number),
        PodNames::Scheduled => {
            middle.is_some_and(|time| is_number(time) && is_whole(time, SCHEDULE_DIGITS))
        }
        _ => middle.is_some_and(|hash| {
            is_generated(hash) && hash.len() <= HASH_CHARS_MAX && is_whole(hash, HASH_CHARS_MIN)
        }),
    }
}
