//! The annotations of Argo CD and Helm that order the objects of an application.

use crate::stamp::hash;
use regraft_model::Object;
use regraft_model::object::RESTART_ANNOTATION;
use regraft_model::order::Occasion;
use serde_json::{Map, Value};
use std::fmt;

const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
const HELM_HOOK: &str = "helm.sh/hook";
const ARGO_WAVE: &str = "argocd.argoproj.io/sync-wave";
const HELM_WEIGHT: &str = "helm.sh/hook-weight";

/// The hooks that run, and the occasion that each is limited to.
const EVENTS: [(&str, Phase, Option<Occasion>); 8] = [
    ("PreSync", Phase::Before, None),
    ("Sync", Phase::Main, None),
    ("PostSync", Phase::After, None),
    ("crd-install", Phase::Before, None),
    ("pre-install", Phase::Before, Some(Occasion::Install)),
    ("pre-upgrade", Phase::Before, Some(Occasion::Upgrade)),
    ("post-install", Phase::After, Some(Occasion::Install)),
    ("post-upgrade", Phase::After, Some(Occasion::Upgrade)),
];

/// Objects that regraft applies together. Smaller waves come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Wave {
    phase: Phase,
    number: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Namespaces and kinds without a wave: even the first hook needs them.
    Ground,
    Before,
    Main,
    After,
}

impl Wave {
    pub(super) const FIRST: Self = Self {
        phase: Phase::Ground,
        number: 0,
    };
}

impl fmt::Display for Wave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = self.number;
        match self.phase {
            Phase::Ground => f.write_str("before all waves"),
            Phase::Before => write!(f, "PreSync wave {number}"),
            Phase::Main => write!(f, "wave {number}"),
            Phase::After => write!(f, "PostSync wave {number}"),
        }
    }
}

/// The part of an object in a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// regraft keeps it as Git describes it.
    Stays(Wave),
    /// It runs once for each release.
    Runs(Wave),
    /// It is a hook for something else than this sync.
    Skipped,
}

pub(super) fn role(object: &Object, occasion: Occasion) -> Role {
    let number = numbered(object).and_then(|(_, text)| text.trim().parse().ok());
    let wave = |phase| Wave {
        phase,
        number: number.unwrap_or(0),
    };
    let Some(events) = events(object) else {
        let is_ground = matches!(object.kind(), "Namespace" | "CustomResourceDefinition");
        return Role::Stays(match is_ground && number.is_none() {
            true => wave(Phase::Ground),
            false => wave(Phase::Main),
        });
    };
    let named = EVENTS.iter().filter(|(word, ..)| lists(events, word));
    let due = named
        .clone()
        .filter(|(.., only)| only.is_none_or(|it| it == occasion));
    let due = due.map(|(_, phase, _)| wave(*phase)).min();
    match (object.group(), object.kind()) {
        ("batch", "Job") | ("", "Pod") | ("argoproj.io", "Workflow") => {
            due.map_or(Role::Skipped, Role::Runs)
        }
        _ => {
            let first = named.map(|(_, phase, _)| wave(*phase)).min();
            due.or(first).map_or(Role::Skipped, Role::Stays)
        }
    }
}

/// Whether an object is a hook that runs and ends, or never runs: its absence is no drift.
#[must_use]
pub fn is_passing(object: &Object) -> bool {
    !matches!(role(object, Occasion::Upgrade), Role::Stays(_))
}

/// Whether an annotation makes its object a hook.
#[must_use]
pub fn is_hook_annotation(key: &str) -> bool {
    [ARGO_HOOK, HELM_HOOK].contains(&key)
}

/// An annotation that does not have the effect that its author expects: the fault, and the next action.
#[must_use]
pub fn misleading_mark(object: &Object) -> Option<(String, &'static str)> {
    if let Some((key, text)) = numbered(object)
        && text.trim().parse::<i64>().is_err()
    {
        return Some((
            format!("`{key}` is no whole number, and counts as 0"),
            "write one such as \"-1\"",
        ));
    }
    let events = events(object).filter(|events| !lists(events, "Skip"))?;
    let twice = [
        ["PreSync", "Sync"],
        ["PreSync", "PostSync"],
        ["Sync", "PostSync"],
        ["pre-install", "post-install"],
        ["pre-upgrade", "post-upgrade"],
    ];
    if is_passing(object)
        && twice
            .iter()
            .any(|pair| pair.iter().all(|word| lists(events, word)))
    {
        let fault = format!(
            "regraft runs the hook {} only in its first phase",
            object.key()
        );
        return Some((fault, "write one hook for each phase"));
    }
    EVENTS.iter().all(|(word, ..)| !lists(events, word)).then(|| {
        let action = "regraft runs PreSync, Sync and PostSync hooks, and Helm's for installs and upgrades";
        (format!("regraft never applies the hook {}", object.key()), action)
    })
}

/// Whether a hook asks to be deleted after it succeeded.
pub(super) fn leaves_after_success(object: &Object) -> bool {
    let says = |key, word| object.annotation(key).is_some_and(|it| lists(it, word));
    says("argocd.argoproj.io/hook-delete-policy", "HookSucceeded")
        || says("helm.sh/hook-delete-policy", "hook-succeeded")
}

/// The digest for which hooks run once; none if the objects have neither hooks nor waves. Scaling and restarts are no new
/// release. Secrets do not count either: everybody who reads a hook reads this digest.
#[must_use]
pub fn release(objects: &[Object]) -> Option<String> {
    let is_marked = |object: &Object| events(object).is_some() || numbered(object).is_some();
    if !objects.iter().any(is_marked) {
        return None;
    }
    let counted = objects.iter().filter(|it| {
        !matches!(
            it.kind(),
            "Secret" | "HorizontalPodAutoscaler" | "ScaledObject"
        )
    });
    let digests = counted.map(|it| (it.key().to_string(), hash(&released(it)).into()));
    Some(hash(&Value::Object(digests.collect())))
}

/// An object without the values that regraft adjusts.
fn released(object: &Object) -> Value {
    let mut value = object.0.clone();
    if object.group() != "apps" {
        return value;
    }
    remove(&mut value, "/spec", "replicas");
    let annotations = "/spec/template/metadata/annotations";
    remove(&mut value, annotations, RESTART_ANNOTATION);
    if value
        .pointer(annotations)
        .and_then(Value::as_object)
        .is_none_or(Map::is_empty)
    {
        remove(&mut value, "/spec/template/metadata", "annotations");
    }
    let containers = value.pointer_mut("/spec/template/spec/containers");
    for container in containers
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        remove(container, "", "resources");
    }
    value
}

pub(super) fn remove(value: &mut Value, pointer: &str, field: &str) {
    if let Some(Value::Object(fields)) = value.pointer_mut(pointer) {
        fields.remove(field);
    }
}

fn events(object: &Object) -> Option<&str> {
    let all = [ARGO_HOOK, HELM_HOOK].into_iter();
    all.filter_map(|key| object.annotation(key))
        .find(|it| !it.trim().is_empty())
}

/// The annotation with the number of the wave, and its text. Helm's weight counts only for hooks.
fn numbered(object: &Object) -> Option<(&'static str, &str)> {
    let read = |key| Some((key, object.annotation(key)?));
    read(ARGO_WAVE).or_else(|| events(object).and(read(HELM_WEIGHT)))
}

fn lists(words: &str, word: &str) -> bool {
    words
        .split(',')
        .any(|it| it.trim().eq_ignore_ascii_case(word))
}
