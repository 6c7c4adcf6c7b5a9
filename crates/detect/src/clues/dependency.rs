//! Clues about the dependencies of running containers: other services, name resolution, certificates and disk space.

use super::outside_error::{
    LAST_LINES, Message, OutsideError, checksum_name, last_words, outside_error_of, parse_error,
    server,
};
use super::{Scene, Suspect, callees, contains_any, unless_commit};
use crate::census::Downtime;
use crate::container::{ContainerStatus, is_start_error, time};
use crate::view::Age;
use regraft_model::{Cause, Clue, Object, Observation, Seconds, Timestamp};
use serde_json::Value;
use std::collections::BTreeSet;

/// An outage that began longer before a failure explains it only if a container's message names it.
const RECENT_OUTAGE: Seconds = Seconds(3600);
/// A pod that ran this long before the failure began has worked with its settings.
const PROVEN_RUN: Seconds = Seconds(60);
/// Most failing pods whose messages are read; their siblings say the same.
const MAX_PODS: usize = 8;
/// A message with any of these may be about another service.
const ABOUT_OTHERS: &[&str] = &[
    "connect",
    "refused",
    "dial ",
    "lookup ",
    "resolv",
    "timeout",
    "timed out",
    "deadline",
    "unavailable",
    "unreachable",
    "database",
    "eof",
];

/// The last words and errors of a workload's failing pods.
struct Messages<'a> {
    lines: Vec<Message<'a>>,
    /// When a container ended last; now, if none crashes.
    at: Timestamp,
}

pub(super) fn clues(scene: &Scene<'_>, pods: &[&Object]) -> Vec<Clue> {
    // Without failing pods, only metrics show the failure, unless the workload lacks pods.
    let serves = pods.is_empty() && super::refused_creation(scene.view).is_none();
    if !serves && !pods.iter().any(|pod| has_run(pod)) {
        return Vec::new();
    }
    let sampled = pods.iter().take(MAX_PODS);
    let lines = sampled.flat_map(|pod| {
        last_words(pod, &scene.census.logs, scene.now).chain(errors_while_unready(scene, pod))
    });
    let messages = Messages {
        lines: lines.collect(),
        at: last_crash(scene, pods).unwrap_or(scene.now),
    };
    let mut clues = outages(scene, &messages);
    clues.sort_by_key(|clue| std::cmp::Reverse(clue.weight));
    let mut lines = messages.lines.iter();
    let reported = lines.find_map(|message| Some((parse_error(message.line)?, *message)));
    if let Some((error, message)) = reported.or_else(|| probe_error(scene, pods)) {
        let mut clue = clue_of_error(scene, pods, &error, message);
        // A headless Service without ready pods has no name, and a resolver without an upstream then answers SERVFAIL.
        let is_callee_down = clues.first().is_some_and(|first| {
            first.cause == Cause::Dependency && first.weight > Observation::Coincidence.share()
        });
        if is_callee_down && contains_any(message.line, &["server misbehaving"]) {
            clue.weight = Observation::Coincidence.share();
        }
        // An outage names the culprit better than an address does.
        let mut known = clues
            .iter()
            .filter(|clue| clue.weight > Observation::Coincidence.share());
        if let Some(known) = known.find(|other| other.cause == clue.cause) {
            clue.subject.clone_from(&known.subject);
        }
        clues.push(clue);
    }
    clues
}

/// The newest errors of containers that run and are not ready. Such a container logs much else, so only errors about others count.
fn errors_while_unready<'a>(scene: &Scene<'a>, pod: &Object) -> Vec<Message<'a>> {
    let (logs, workload) = (&scene.census.logs, scene.view.workload.key());
    let unready = ContainerStatus::of(pod)
        .filter(|container| container.is_running() && container.status["ready"] != true);
    let errors = unready.flat_map(|container| {
        let recent = logs.recent_errors(&workload, (pod, container.name()), scene.now);
        recent.into_iter().take(LAST_LINES)
    });
    let lines = errors.map(|errors| errors.message.as_str());
    let lines =
        lines.filter(|line| parse_error(line).is_some() || contains_any(line, ABOUT_OTHERS));
    lines
        .map(|line| Message {
            line,
            is_from_log: true,
        })
        .collect()
}

/// Whether a container of a pod has started, and so may have called a dependency. Running out of memory is its own cause.
fn has_run(pod: &Object) -> bool {
    ContainerStatus::of(pod).any(|container| match container.last_end() {
        Some(end) if container.status["ready"] != true => {
            let is_own = end["reason"] == "OOMKilled" || is_start_error(end);
            let is_init_done = container.list == "initContainerStatuses" && end["exitCode"] == 0;
            !is_own && !is_init_done
        }
        _ => container.is_running() || container.waiting_reason() == Some("CrashLoopBackOff"),
    }) && !ContainerStatus::of(pod).any(|container| container.cannot_start())
}

/// The newest end of a container in a crash loop.
fn last_crash(scene: &Scene<'_>, pods: &[&Object]) -> Option<Timestamp> {
    let of_pod = |pod: &&Object| {
        let looping = ContainerStatus::of(pod)
            .filter(|container| scene.view.failure(pod, *container, scene.now).is_some());
        looping
            .filter_map(|container| time(&container.last_end()?["finishedAt"]))
            .max()
    };
    pods.iter().filter_map(of_pod).max()
}

fn outages(scene: &Scene<'_>, messages: &Messages<'_>) -> Vec<Clue> {
    let (census, caller) = (scene.census, scene.workload());
    let mut clues = Vec::new();
    let mut note = |cause: Cause, outage: Downtime, is_named: bool, text: String| {
        let observation = match cause {
            _ if !explains(scene, messages, &outage, is_named) => Observation::Coincidence,
            Cause::Dns => Observation::DnsDown,
            _ => Observation::CalleeDown,
        };
        clues.push(observation.clue(cause, &outage.callee, text));
        if outage.is_over {
            let text = format!("{} has ready pods again", outage.callee);
            clues.push(Observation::JustEnded.clue(cause, &outage.callee, text));
        }
    };
    if let Some(outage) = census.dns_outage(&caller, messages.at) {
        let text = "the cluster's DNS servers lost their ready pods".to_owned();
        note(Cause::Dns, outage, false, text);
    }
    let named = callees::in_texts(scene, messages.lines.iter().map(|message| message.line));
    for callee in named.union(&callees::in_settings(scene)) {
        let (namespace, name) = callee;
        if let Some(outage) = census.outage(namespace, name, &caller, messages.at) {
            let state = if outage.is_over { "had" } else { "has" };
            let text =
                format!("{caller} calls Service {namespace}/{name}, which {state} no ready pods");
            note(Cause::Dependency, outage, named.contains(callee), text);
        }
    }
    clues
}

/// `is_named`: a message names the Service.
fn explains(scene: &Scene<'_>, messages: &Messages<'_>, outage: &Downtime, is_named: bool) -> bool {
    let lines = &messages.lines;
    let may_be_meant = lines.is_empty()
        || lines
            .iter()
            .any(|message| contains_any(message.line, ABOUT_OTHERS));
    match outage.since {
        Some(since) => is_named || (may_be_meant && scene.since < since.plus(RECENT_OUTAGE)),
        // A commit may have chosen a Service that never worked.
        None => match scene.suspect {
            Suspect::Unverified => false,
            Suspect::Recent => is_named,
            Suspect::Nobody => is_named || may_be_meant,
        },
    }
}

/// The output of a probe that runs a command. A connection that the kubelet could not make says nothing of others.
fn probe_error<'a>(scene: &Scene<'a>, pods: &[&Object]) -> Option<(OutsideError, Message<'a>)> {
    let sampled = pods.iter().take(MAX_PODS);
    let mut events = sampled.flat_map(|pod| scene.view.events_of(pod, "Unhealthy"));
    events.find_map(|event| {
        let line = event.text("/message");
        let error =
            parse_error(line).filter(|error| !matches!(error, OutsideError::Unreachable(_)))?;
        let is_from_log = false;
        Some((error, Message { line, is_from_log }))
    })
}

fn clue_of_error(
    scene: &Scene<'_>,
    pods: &[&Object],
    error: &OutsideError,
    message: Message<'_>,
) -> Clue {
    let Message { line, is_from_log } = message;
    let subject = |host: &str| {
        if is_from_log {
            alias(scene, host)
        } else {
            host.to_owned()
        }
    };
    let text = if is_from_log {
        format!("its pods log that {}", paraphrase(error, subject))
    } else {
        format!("its pods say: {line}")
    };
    let changed = |part: fn(&Value) -> Vec<Value>| scene.commit_changed(part) == Some(true);
    match error {
        OutsideError::Resolver => {
            let dns = |spec: &Value| {
                ["dnsPolicy", "dnsConfig", "hostNetwork"]
                    .map(|field| spec[field].clone())
                    .to_vec()
            };
            let may_be_commit = changed(dns) || is_misspelt(scene, line);
            unless_commit(Observation::LookupsFail, may_be_commit).clue(Cause::Dns, "", text)
        }
        OutsideError::Certificate => {
            let observation = unless_commit(
                Observation::CertificateRefused,
                changed(|spec| vec![spec["volumes"].clone()]),
            );
            observation.clue(
                Cause::Certificate,
                &server(line).map_or_else(|| scene.workload(), |host| subject(&host)),
                text,
            )
        }
        OutsideError::DiskFull => {
            let observation =
                unless_commit(Observation::DiskFull, scene.suspect == Suspect::Unverified);
            observation.clue(Cause::Volume, &scene.workload(), text)
        }
        OutsideError::UnknownHost(name)
        | OutsideError::Unreachable(name)
        | OutsideError::Registry(name) => {
            let observation = unless_commit(
                Observation::HostUnreachable,
                !worked_before(scene, pods, error),
            );
            observation.clue(Cause::Dependency, &subject(name), text)
        }
    }
}

/// An error in regraft's own words.
fn paraphrase(error: &OutsideError, subject: impl Fn(&str) -> String) -> String {
    match error {
        OutsideError::Resolver => "DNS lookups fail".to_owned(),
        OutsideError::Certificate => "a certificate has expired".to_owned(),
        OutsideError::DiskFull => "a disk is full".to_owned(),
        OutsideError::UnknownHost(host) => {
            format!("the name of {} does not resolve", subject(host))
        }
        OutsideError::Unreachable(host) | OutsideError::Registry(host) => {
            format!("they cannot reach {}", subject(host))
        }
    }
}

/// A name for a host in a log that may be replicated: its Service, or else a checksum. Callers of one host share it, and so a page.
fn alias(scene: &Scene<'_>, host: &str) -> String {
    let own = scene.view.workload.namespace();
    let services = callees::known_callees(scene.census, own, &BTreeSet::new(), host);
    services
        .into_iter()
        .next()
        .unwrap_or_else(|| checksum_name(host))
}

/// Whether a release asks for a Service that does not exist. CoreDNS passes such a name on, and answers SERVFAIL if it has no
/// upstream.
fn is_misspelt(scene: &Scene<'_>, line: &str) -> bool {
    let (census, namespace) = (scene.census, scene.view.workload.namespace());
    let name = line
        .split_once("lookup ")
        .and_then(|(_, rest)| rest.split(' ').next());
    scene.suspect == Suspect::Unverified
        && line.contains("server misbehaving")
        && name.is_some_and(|name| !name.contains('.') && !census.has_service(namespace, name))
        && !census.is_shared(&OutsideError::Resolver, &scene.workload())
}

/// Whether the address in an error has worked before, and so is no mistake of a commit.
fn worked_before(scene: &Scene<'_>, pods: &[&Object], error: &OutsideError) -> bool {
    let view = scene.view;
    match scene.suspect {
        Suspect::Nobody => true,
        Suspect::Recent => pods.iter().any(|pod| {
            let started = time(&pod.0["status"]["startTime"]);
            started.is_some_and(|started| started.plus(PROVEN_RUN) <= scene.since)
        }),
        // Older pods read a changed ConfigMap too.
        Suspect::Unverified
            if scene
                .config_maps
                .iter()
                .any(|map| map.kind() == "ConfigMap") =>
        {
            false
        }
        Suspect::Unverified => {
            let mut older = view.live_pods().filter(|pod| view.age(pod) == Age::Older);
            older.any(|pod| {
                outside_error_of(pod, &scene.census.logs, scene.now).as_ref() == Some(error)
            })
        }
    }
}
