//! Clues about the dependencies of running containers: other services, name resolution, certificates and disk space.

use super::outside_error::{
    OutsideError, is_in_name, outside_error_of, parse_error, termination_lines,
};
use super::{Scene, Suspect, callees, contains_any, weight};
use crate::census::Outage;
use crate::container::{ContainerStatus, is_start_error, time};
use crate::view::Age;
use regraft_model::text::redact;
use regraft_model::{Cause, Clue, Object, Ratio, Seconds, Timestamp};
use serde_json::Value;

/// An outage that began longer before a failure explains it only if a termination message names it.
const RECENT_OUTAGE: Seconds = Seconds(3600);
/// A pod that ran this long before the failure began has worked with its settings.
const PROVEN_RUN: Seconds = Seconds(60);
/// The weight of an outage that may have nothing to do with the failure.
const COINCIDENCE: u32 = 40;
/// Most failing pods whose termination messages are read; their siblings say the same.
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

/// The termination messages of a workload's failing pods.
struct TerminationMessages<'a> {
    lines: Vec<&'a str>,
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
    let messages = TerminationMessages {
        lines: sampled
            .flat_map(|pod| termination_lines(pod, scene.now))
            .collect(),
        at: last_crash(scene, pods).unwrap_or(scene.now),
    };
    let mut clues = outages(scene, &messages);
    clues.sort_by_key(|clue| std::cmp::Reverse(clue.weight));
    let mut lines = messages.lines.iter();
    let reported = lines.find_map(|line| Some((parse_error(line)?, *line)));
    if let Some((error, line)) = reported.or_else(|| probe_error(scene, pods)) {
        let mut clue = clue_of_error(scene, pods, &error, line);
        // A headless Service without ready pods has no name, and a resolver without an upstream then answers SERVFAIL.
        let is_callee_down = clues.first().is_some_and(|first| {
            first.cause == Cause::Dependency && first.weight > Ratio::percent(COINCIDENCE)
        });
        if is_callee_down && contains_any(line, &["server misbehaving"]) {
            clue.weight = Ratio::percent(COINCIDENCE);
        }
        // An outage names the culprit better than an address does.
        let mut known = clues
            .iter()
            .filter(|clue| clue.weight > Ratio::percent(COINCIDENCE));
        if let Some(known) = known.find(|other| other.cause == clue.cause) {
            clue.subject.clone_from(&known.subject);
        }
        clues.push(clue);
    }
    clues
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

fn outages(scene: &Scene<'_>, messages: &TerminationMessages<'_>) -> Vec<Clue> {
    let (census, caller) = (scene.census, scene.workload());
    let mut clues = Vec::new();
    let mut note = |cause: Cause, outage: Outage, is_named: bool, text: String| {
        let percent = outage_weight(scene, messages, &outage, is_named);
        let percent = if cause == Cause::Dns && percent > COINCIDENCE {
            94
        } else {
            percent
        };
        clues.push(Clue::of(cause, &outage.callee, percent, text));
        if outage.is_over {
            let text = format!("{} has ready pods again", outage.callee);
            clues.push(Clue {
                subject: outage.callee,
                ..Clue::against(cause, 10, text)
            });
        }
    };
    if let Some(outage) = census.dns_outage(&caller, messages.at) {
        let text = "the cluster's DNS servers lost their ready pods".to_owned();
        note(Cause::Dns, outage, false, text);
    }
    let named = callees::in_texts(scene, messages.lines.iter().copied());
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

/// `is_named`: a termination message names the Service.
fn outage_weight(
    scene: &Scene<'_>,
    messages: &TerminationMessages<'_>,
    outage: &Outage,
    is_named: bool,
) -> u32 {
    let lines = &messages.lines;
    let may_be_meant =
        lines.is_empty() || lines.iter().any(|line| contains_any(line, ABOUT_OTHERS));
    let explains = match outage.since {
        Some(since) => is_named || (may_be_meant && scene.since < since.plus(RECENT_OUTAGE)),
        // A commit may have chosen a Service that never worked.
        None => match scene.suspect {
            Suspect::Unverified => false,
            Suspect::Recent => is_named,
            Suspect::Nobody => is_named || may_be_meant,
        },
    };
    if explains { 88 } else { COINCIDENCE }
}

/// The output of a probe that runs a command. A connection that the kubelet could not make says nothing of others.
fn probe_error<'a>(scene: &Scene<'a>, pods: &[&Object]) -> Option<(OutsideError, &'a str)> {
    let sampled = pods.iter().take(MAX_PODS);
    let mut events = sampled.flat_map(|pod| scene.view.events_of(pod, "Unhealthy"));
    events.find_map(|event| {
        let line = event.text("/message");
        let error =
            parse_error(line).filter(|error| !matches!(error, OutsideError::Unreachable(_)))?;
        Some((error, line))
    })
}

fn clue_of_error(scene: &Scene<'_>, pods: &[&Object], error: &OutsideError, line: &str) -> Clue {
    let text = format!("its pods say: {line}");
    let changed = |part: fn(&Value) -> Vec<Value>| scene.commit_changed(part) == Some(true);
    match error {
        OutsideError::Resolver => {
            let dns = |spec: &Value| {
                ["dnsPolicy", "dnsConfig", "hostNetwork"]
                    .map(|field| spec[field].clone())
                    .to_vec()
            };
            let may_be_commit = changed(dns) || is_misspelt(scene, line);
            Clue::of(Cause::Dns, "", weight(92, may_be_commit), text)
        }
        OutsideError::Certificate => {
            let percent = weight(92, changed(|spec| vec![spec["volumes"].clone()]));
            Clue::of(
                Cause::Certificate,
                &server(line).unwrap_or_else(|| scene.workload()),
                percent,
                text,
            )
        }
        OutsideError::DiskFull => {
            let percent = weight(85, scene.suspect == Suspect::Unverified);
            Clue::of(Cause::Volume, &scene.workload(), percent, text)
        }
        OutsideError::UnknownHost(name)
        | OutsideError::Unreachable(name)
        | OutsideError::Registry(name) => {
            let percent = weight(80, !worked_before(scene, pods, error));
            Clue::of(Cause::Dependency, name, percent, text)
        }
    }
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
        Suspect::Unverified if !scene.config_maps.is_empty() => false,
        Suspect::Unverified => {
            let mut older = view.live_pods().filter(|pod| view.age(pod) == Age::Older);
            older.any(|pod| outside_error_of(pod, scene.now).as_ref() == Some(error))
        }
    }
}

/// The host of the first URL in a line.
fn server(line: &str) -> Option<String> {
    let line = redact(line);
    let (_, url) = line.split_once("://")?;
    let host = url.split(['/', ' ', '"']).next()?.rsplit('@').next()?;
    host.split(|c| !is_in_name(c))
        .next()
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
}
