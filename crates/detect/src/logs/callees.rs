//! The Services, and the hosts outside the cluster, that a failing workload's error lines name.

use super::history::Errors;
use super::line::Severity;
use crate::clues::{checksum_name, crashes, is_in_name, known_callees, unreachable_host};
use crate::container::ContainerStatus;
use crate::{Census, WorkloadView};
use regraft_model::{Object, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// Fewest lines of a template that name a failing call. Any call fails once in a while.
const MIN_LINES: u32 = 2;

/// The Services, as `namespace/name`, in the last words of crashing containers and in the errors that began at `since` or
/// later. `calls` are the callees that are known already.
#[must_use]
pub fn failing_callees(
    view: &WorkloadView<'_>,
    census: &Census,
    calls: &BTreeSet<String>,
    since: Option<Timestamp>,
    now: Timestamp,
) -> BTreeSet<String> {
    let logs = &census.logs;
    let last_words = view.live_pods().flat_map(|pod| {
        let crashed = ContainerStatus::of(pod).filter(move |container| crashes(container, now));
        crashed.filter_map(move |container| logs.last_words(pod, container.name()))
    });
    let mut lines = Vec::from_iter(last_words.flat_map(|words| words.errors()));
    if let Some(since) = since {
        let new = new_errors(view, census, since, now).into_iter();
        lines.extend(new.map(|errors| errors.message.as_str()));
    }
    let named = lines
        .into_iter()
        .flat_map(|line| known_callees(census, view.workload.namespace(), calls, line));
    named.collect()
}

/// The hosts outside the cluster that the errors from `since` on call unreachable, each with the time of its first line.
///
/// A log may hold a secret or a user's input in the place of a host. So a host keeps its name only if one of the `public`
/// manifests has that name too, and gets a checksum otherwise.
#[must_use]
pub fn failing_hosts(
    view: &WorkloadView<'_>,
    census: &Census,
    public: &[&Object],
    since: Timestamp,
    now: Timestamp,
) -> BTreeMap<String, Timestamp> {
    let mut hosts: BTreeMap<String, Timestamp> = BTreeMap::new();
    for errors in new_errors(view, census, since, now) {
        if let Some(host) = unreachable_host(&errors.message) {
            let from = errors.newest().from;
            let first = hosts.entry(host).or_insert(from);
            *first = from.min(*first);
        }
    }
    let namespace = view.workload.namespace();
    hosts.retain(|host, _| {
        let is_internal = host.split('.').any(|label| label == "svc")
            || host.ends_with(".cluster.local")
            || !known_callees(census, namespace, &BTreeSet::new(), host).is_empty();
        host.contains('.') && !is_internal
    });
    let named = hosts.into_iter().filter_map(|(host, first)| {
        if public.iter().any(|object| mentions(object, &host)) {
            return Some((host, first));
        }
        // Any other IP address may be that of a pod.
        let is_name = host.contains(|c: char| c.is_ascii_alphabetic());
        is_name.then(|| (checksum_name(&host), first))
    });
    named.collect()
}

/// Whether a workload logs errors that began at `since` or later. Warnings do not count.
#[must_use]
pub fn has_new_errors(
    view: &WorkloadView<'_>,
    census: &Census,
    since: Timestamp,
    now: Timestamp,
) -> bool {
    let mut all = new_errors(view, census, since, now).into_iter();
    all.any(|errors| errors.severity == Severity::Error)
}

fn mentions(object: &Object, host: &str) -> bool {
    let text = object.0.to_string().replace("\\n", " ");
    let mut words = text.split(|c| !is_in_name(c));
    words.any(|word| word.eq_ignore_ascii_case(host))
}

/// The errors that began at `since` or later, and go on.
fn new_errors<'a>(
    view: &WorkloadView<'_>,
    census: &'a Census,
    since: Timestamp,
    now: Timestamp,
) -> Vec<&'a Errors> {
    let Some(known) = census.logs.workloads.get(&view.workload.key()) else {
        return Vec::new();
    };
    let all = known.containers.values().flat_map(|log| &log.templates);
    let old = known.containers.values().flat_map(|log| {
        log.templates
            .iter()
            .filter(move |(_, errors)| log.printed_at(errors, since))
    });
    let old: BTreeSet<&String> = old.map(|(template, _)| template).collect();
    let new = all.filter(|(template, errors)| {
        let streak = errors.newest();
        streak.from >= since
            && streak.lines >= MIN_LINES
            && errors.is_recent(now)
            && !old.contains(template)
    });
    new.map(|(_, errors)| errors).collect()
}
