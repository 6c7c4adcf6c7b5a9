//! Signs in Git that the author of a commit meant its effect: it switches something off, sets a rate limit, or says so.
//!
//! Guarantees: regraft pushes no revert of such a commit by itself, whichever symptom points to it.

use crate::case::Case;
use crate::history::InputHistory;
use crate::revert::{Changes, Revert, touched_objects};
use regex::Regex;
use regraft_model::git::INTENDED_TRAILER;
use regraft_model::workload::Pods;
use regraft_model::{Commit, Object, ObjectKey, Policy, Seconds};
use regraft_render::manifests;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// How long a mark without a duration keeps pages back.
const DEFAULT_SPAN: Seconds = Seconds(3600);
/// The longest time that a mark can ask for. A typing error must not hide an outage for weeks.
const MAX_SPAN: Seconds = Seconds(24 * 3600);

/// The fields with which operators count their pods, beside the replicas of the known kinds.
const POD_COUNTS: [&str; 4] = [
    "/spec/replicas",
    "/spec/nodeSets/0/count",
    "/spec/instances",
    "/spec/numberOfInstances",
];
/// The fields that limit the pods of a Job, an autoscaler or a namespace.
const POD_LIMITS: [&str; 4] = [
    "/spec/parallelism",
    "/spec/maxReplicaCount",
    "/spec/hard/pods",
    "/metadata/annotations/autoscaling.keda.sh~1paused-replicas",
];
/// The fields that stop an object, each with the value that does.
const STOP_SWITCHES: [(&str, &str); 8] = [
    ("/spec/suspend", "true"),
    ("/spec/state", "stopped"),
    ("/spec/state", "paused"),
    ("/spec/shutdown", "true"),
    ("/spec/pause", "true"),
    ("/spec/running", "false"),
    ("/spec/runStrategy", "Halted"),
    ("/metadata/annotations/cnpg.io~1hibernation", "on"),
];
/// ingress-nginx answers 503 at these limits by default, so their statuses look like a server's failure.
const RATE_LIMITS: [&str; 3] = [
    "nginx.ingress.kubernetes.io/limit-rps",
    "nginx.ingress.kubernetes.io/limit-rpm",
    "nginx.ingress.kubernetes.io/limit-connections",
];
/// So does nginx itself, wherever its settings are.
static NGINX_LIMIT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\blimit_(req|conn)(_zone)?\s[^;]*;").expect("the pattern is valid")
});
/// One part of a duration as people type it: `2h`, `1.5 hours`, `and 30min`.
static SPAN_PART: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\s*(?:and |for )?([0-9]+(?:\.[0-9]+)?) ?(days?|d|hours?|hrs?|h|minutes?|mins?|m|seconds?|secs?|s)").expect("the pattern is valid")
});

/// The beginnings of words with which a commit's message announces that a route goes.
const REMOVAL_WORDS: [&str; 22] = [
    "block",
    "clos",
    "decommission",
    "delet",
    "deprecat",
    "disabl",
    "down",
    "drop",
    "expos",
    "hide",
    "internal",
    "maintenance",
    "offline",
    "privat",
    "public",
    "remov",
    "retir",
    "shut",
    "stop",
    "sunset",
    "unexpos",
    "unpublish",
];

/// For how long the author of a commit expects its effect, if the message has the mark. Any line after the subject counts, because
/// a squash leaves trailers in the middle. A merge has the mark of the commits that it brings.
#[must_use]
pub fn intended_for(commit: &Commit) -> Option<Seconds> {
    let mut lines = commit.message.lines().skip(1);
    let value = lines.find_map(|line| {
        let (key, value) = line.trim_start().split_once(':')?;
        key.eq_ignore_ascii_case(INTENDED_TRAILER).then_some(value)
    });
    let value = value.or(commit.trailer(INTENDED_TRAILER))?.to_lowercase();
    if matches!(value.trim(), "no" | "false") {
        return None;
    }
    Some(leading_span(&value).unwrap_or(DEFAULT_SPAN).min(MAX_SPAN))
}

/// The duration with which a text in lower case begins.
fn leading_span(mut text: &str) -> Option<Seconds> {
    let mut total_s = None;
    while let Some(part) = SPAN_PART.captures(text) {
        text = &text[part[0].len()..];
        if text.starts_with(char::is_alphabetic) {
            break;
        }
        let unit = Seconds::parse(&format!("1{}", &part[2][..1]))?;
        *total_s.get_or_insert(0.0) += part[1].parse::<f64>().ok()? * unit.0 as f64;
    }
    total_s.map(|seconds: f64| Seconds(seconds as u64))
}

/// What a release does that looks intended, as a clause that follows "it". `revert` has each object with the release, and without.
#[must_use]
pub fn intended_effect(revert: &Changes, policy: &Policy) -> Option<String> {
    let mut keys = revert.keys();
    let effect = keys.find_map(|key| switch_off(revert, key));
    effect.or_else(|| rate_limit(revert, policy))
}

/// Why a person has to approve a revert that may go against the author of a suspect.
pub(crate) fn objection(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    revert: &Revert<'_>,
) -> Option<String> {
    if case.incident.request.is_some() {
        return None;
    }
    let mut suspects = revert.suspects.iter();
    if let Some(marked) = suspects.find(|commit| intended_for(commit).is_some()) {
        let commit = marked.revision.short();
        return Some(format!(
            "the author of commit {commit} marked it as intended ({INTENDED_TRAILER})"
        ));
    }
    lasting_switch_off(case, states).or_else(|| {
        let effect = rate_limit(&revert.objects, &case.application.policy)?;
        Some(format!("the release {effect}, which looks intended"))
    })
}

/// A suspect that has switched something off which is still off. Its other changes may belong to that, as a maintenance page does.
fn lasting_switch_off(case: &Case<'_>, states: &InputHistory<'_>) -> Option<String> {
    let tip = manifests(case.application, &case.history.tip);
    states.suspects().into_iter().find_map(|index| {
        let suspect = states.after[index].commit?;
        let commit = suspect.revision.short();
        let [before, after] = [states.before(index), &states.after[index]]
            .map(|state| manifests(case.application, state.files));
        let own = touched_objects(&after, &before);
        let lasting = touched_objects(&tip, &before);
        let effect = |changes: &Changes, key: &ObjectKey| {
            switch_off(changes, key).or_else(|| announced_removal(suspect, changes, key))
        };
        let mut switched = own.keys().filter(|key| effect(&own, key).is_some());
        let effect = switched.find_map(|key| effect(&lasting, key))?;
        Some(format!("commit {commit} {effect}, which looks intended"))
    })
}

fn switch_off(revert: &Changes, key: &ObjectKey) -> Option<String> {
    let (now, before) = revert.get(key)?;
    let before = before.as_ref()?;
    let Some(now) = now else {
        return runs_something(before).then(|| format!("removes {key}"));
    };
    let becomes = |field: &str, value: &str| has(now, field, value) && !has(before, field, value);
    let mut counts = POD_COUNTS
        .into_iter()
        .chain(POD_LIMITS)
        .chain([key.workload_kind().replicas]);
    if counts.any(|field| becomes(field, "0")) {
        return Some(format!("scales {key} to zero"));
    }
    // A DaemonSet has no replicas, so people stop it with a selector that no node matches.
    let mut selected = now.pod_spec()["nodeSelector"]
        .as_object()
        .into_iter()
        .flatten();
    if key.workload_kind().pods == Pods::OnePerNode
        && selected.any(|(label, _)| before.pod_spec()["nodeSelector"].get(label).is_none())
    {
        return Some(format!("takes {key} off nodes"));
    }
    let mut switches = STOP_SWITCHES.into_iter();
    switches
        .any(|(field, value)| becomes(field, value))
        .then(|| format!("suspends {key}"))
}

/// A route can get lost by mistake, so its removal looks intended only if the commit's message speaks of one.
fn announced_removal(commit: &Commit, revert: &Changes, key: &ObjectKey) -> Option<String> {
    let is_removed = key.is_route() && matches!(revert.get(key)?, (None, Some(_)));
    let message = commit.message.to_lowercase();
    let mut words = message.split(|c: char| !c.is_alphabetic());
    let is_announced = words.any(|word| REMOVAL_WORDS.iter().any(|stem| word.starts_with(stem)));
    (is_removed && is_announced).then(|| format!("removes {key}"))
}

/// Whether a field has a value. Annotations and quantities write numbers as text.
fn has(object: &Object, field: &str, value: &str) -> bool {
    match object.0.pointer(field) {
        Some(Value::String(text)) => text == value,
        Some(Value::Bool(flag)) => value.parse::<bool>() == Ok(*flag),
        Some(Value::Number(number)) => number
            .as_i64()
            .is_some_and(|is| value.parse::<i64>() == Ok(is)),
        _ => false,
    }
}

/// Whether it is a workload, or an application of Flux or Argo CD. Jobs come and go with their releases.
fn runs_something(object: &Object) -> bool {
    let kind = object.workload_kind();
    let is_application = matches!(
        (object.group(), object.kind()),
        ("argoproj.io", "Application" | "ApplicationSet")
            | ("helm.toolkit.fluxcd.io", "HelmRelease")
            | ("kustomize.toolkit.fluxcd.io", "Kustomization")
            | ("fluxcd.controlplane.io", "ResourceSet")
    );
    let mut counts = POD_COUNTS.into_iter();
    let counts_pods = counts.any(|field| object.number(field).is_some());
    kind.is_long_running() || kind.is_scheduled() || is_application || counts_pods
}

fn rate_limit(revert: &Changes, policy: &Policy) -> Option<String> {
    if !policy.denials.need_review() {
        return None;
    }
    // A generated ConfigMap gets a new name with each change.
    let earlier = revert.values().filter_map(|(_, before)| before.as_ref());
    let known: BTreeSet<String> = earlier.flat_map(nginx_limits).collect();
    revert.iter().find_map(|(key, (now, before))| {
        let now = now.as_ref()?;
        let is_set = |name: &str| {
            let value = now.annotation(name);
            value.is_some()
                && before
                    .as_ref()
                    .is_some_and(|it| it.annotation(name) != value)
        };
        let is_limited =
            RATE_LIMITS.into_iter().any(is_set) || !nginx_limits(now).is_subset(&known);
        is_limited.then(|| format!("sets a rate limit on {key}"))
    })
}

fn nginx_limits(object: &Object) -> BTreeSet<String> {
    let text = object.0.to_string().replace("\\n", " ").replace("\\t", " ");
    let found = NGINX_LIMIT.find_iter(&text);
    found.map(|limit| limit.as_str().to_owned()).collect()
}
