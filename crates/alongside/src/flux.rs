//! Flux's Kustomizations and HelmReleases, and Flux Operator's ResourceSets.

use crate::kinds::{self, FLUX_SOURCES, HELM_RELEASE, KUSTOMIZATION, RESOURCE_SET};
use crate::quote::quoted;
use crate::unit::{Hook, MAX_HISTORY, Phase, Source, Spec, Status, commit_in, named, obstacle};
use crate::{first_of, items, resolved, text};
use regraft_model::deployer::{Folder, Obstacle, ObstacleKind};
use regraft_model::{Object, ObjectKey, Seconds, Timestamp};
use serde_json::Value;

/// A Kustomization's timeout is its interval less this, and at least this.
const TIMEOUT_MARGIN: Seconds = Seconds(30);
/// The reasons of a unit that waits for another object.
const WAITS: [&str; 3] = ["DependencyNotReady", "SourceNotReady", "ArtifactFailed"];
/// The fields with which a Kustomization changes its build.
const OPTIONS: [&str; 7] = [
    "targetNamespace",
    "images",
    "components",
    "patches",
    "postBuild",
    "namePrefix",
    "nameSuffix",
];
/// The default timeout of a HelmRelease.
const HELM_TIMEOUT: Seconds = Seconds(300);

/// The unit of Flux that applied an object. Controllers copy these labels to their children.
#[must_use]
pub fn labelled_owner(object: &Object) -> Option<ObjectKey> {
    if object.controller().is_some() || object.annotation("helm.sh/hook").is_some() {
        return None;
    }
    [
        ("", HELM_RELEASE),
        ("resourceset.", RESOURCE_SET),
        ("", KUSTOMIZATION),
    ]
    .iter()
    .find_map(|(prefix, kind)| {
        let label = |name| object.label(&format!("{prefix}{}/{name}", kind.group));
        Some(kind.key(label("namespace")?, label("name")?))
    })
}

pub(crate) fn kustomization(object: &Object) -> (Spec, Status) {
    let spec = &object.0["spec"];
    let folder = Folder {
        paths: vec![resolved("", text(&spec["path"]))],
        namespace: first_of([text(&spec["targetNamespace"]), object.namespace()]).to_owned(),
        needs_new_version: false,
    };
    (
        spec_of(object, &spec["sourceRef"], folder),
        kustomization_status(object),
    )
}

/// `lastAppliedRevision` waits for the health checks, and `lastAttemptedRevision` comes before the build.
fn kustomization_status(object: &Object) -> Status {
    let (ready, healthy) = (condition(object, "Ready"), condition(object, "Healthy"));
    let attempted = object.text("/status/lastAttemptedRevision");
    let failed = || Phase::Failed(quoted(text(&ready["message"])));
    let is_checking = ready["status"] == "Unknown"
        && healthy["status"] == "Unknown"
        && text(&healthy["message"]).contains(attempted);
    let (phase, has_written) = match (text(&ready["status"]), text(&ready["reason"])) {
        _ if is_checking => (Phase::Applied, true),
        ("True", _) | (_, "HealthCheckFailed" | "HealthCheckCanceled") => (Phase::Applied, true),
        (_, "PruneFailed" | "ReconciliationFailed") => (failed(), true),
        (status, reason) if status.is_empty() || WAITS.contains(&reason) => (Phase::Pending, false),
        ("False", _) => (failed(), false),
        _ => (Phase::Applying, false),
    };
    let revision = if has_written {
        attempted
    } else {
        object.text("/status/lastAppliedRevision")
    };
    let interval = Seconds::parse(object.text("/spec/interval")).unwrap_or_default();
    let timeout = Seconds(interval.0.saturating_sub(TIMEOUT_MARGIN.0)).max(TIMEOUT_MARGIN);
    let timeout = Seconds::parse(object.text("/spec/timeout")).unwrap_or(timeout);
    let wait = is_checking.then(|| health_wait(object, healthy, timeout));
    Status {
        phase,
        revision: revision.to_owned(),
        is_outdated: !has_written,
        version: attempted
            .split_once('@')
            .map_or("", |(tag, _)| tag)
            .to_owned(),
        attempt: attempt(attempted, &[&ready["observedGeneration"]]),
        applied_at: applied_at(object, "firstReconciled"),
        delay: wait.or_else(|| dependency(object)),
        history: history(object),
        ..Status::default()
    }
}

pub(crate) fn release(object: &Object) -> (Spec, Status) {
    let spec = &object.0["spec"];
    let (chart, target) = (&spec["chart"]["spec"], text(&spec["targetNamespace"]));
    let files = items(&chart["valuesFiles"])
        .iter()
        .map(|file| resolved("", text(file)));
    let folder = Folder {
        paths: [resolved("", text(&chart["chart"]))]
            .into_iter()
            .chain(files)
            .collect(),
        namespace: first_of([target, object.namespace()]).to_owned(),
        needs_new_version: chart.is_object() && chart["reconcileStrategy"] != "Revision",
    };
    let source = spec.get("chartRef").unwrap_or(&chart["sourceRef"]);
    let (mut spec, status) = (spec_of(object, source, folder), release_status(object));
    let is_published = source["kind"] != kinds::GIT_REPOSITORY.kind;
    if is_published && !status.version.is_empty() && chart["version"] != status.version {
        // It has one chart, whose name may be in another object.
        spec.versions.push((String::new(), status.version.clone()));
    }
    (spec, status)
}

/// It has no source: its objects come from its own spec.
pub(crate) fn resource_set(object: &Object) -> (Spec, Status) {
    let folder = Folder {
        namespace: object.namespace().to_owned(),
        ..Folder::default()
    };
    let spec = Spec {
        source: Source::Pinned,
        providers: object.0["spec"]["inputsFrom"].clone(),
        is_suspended: object.annotation("fluxcd.controlplane.io/reconcile") == Some("disabled"),
        ..spec_of(object, &Value::Null, folder)
    };
    let ready = condition(object, "Ready");
    let phase = match text(&ready["status"]) {
        _ if ready["observedGeneration"] != object.0["metadata"]["generation"]
            || dependency(object).is_some() =>
        {
            Phase::Pending
        }
        "True" => Phase::Applied,
        "False" => Phase::Failed(quoted(text(&ready["message"]))),
        _ => Phase::Applying,
    };
    let status = Status {
        phase,
        // A provider changes its objects, but not its generation.
        attempt: attempt(
            object.text("/status/history/0/digest"),
            &[&ready["observedGeneration"]],
        ),
        applied_at: applied_at(object, "firstReconciled"),
        delay: dependency(object),
        ..Status::default()
    };
    (spec, status)
}

fn history(object: &Object) -> Vec<regraft_model::Revision> {
    let entries = object
        .list("/status/history")
        .iter()
        .map(|entry| &entry["metadata"]);
    let revisions =
        entries.map(|entry| first_of([text(&entry["originRevision"]), text(&entry["revision"])]));
    revisions
        .chain([object.text("/status/lastAppliedRevision")])
        .filter_map(commit_in)
        .take(MAX_HISTORY)
        .collect()
}

/// Helm names a failed hook only in its message.
fn failed_hook(object: &Object, phase: &Phase) -> Option<Box<Hook>> {
    let (Phase::Failed(message) | Phase::RolledBack(message)) = phase else {
        return None;
    };
    let phrases = [
        "hooks failed",
        "failed pre-install",
        "failed post-install",
        "Helm test failed",
    ];
    phrases
        .iter()
        .any(|phrase| message.contains(phrase))
        .then(|| {
            Box::new(Hook {
                key: object.key(),
                failure: Some(message.clone()),
                is_current: true,
                is_alone: true,
            })
        })
}

fn release_status(object: &Object) -> Status {
    let [ready, released, remediated] =
        ["Ready", "Released", "Remediated"].map(|name| condition(object, name));
    let is_current =
        |condition: &Value| condition["observedGeneration"] == object.0["metadata"]["generation"];
    let phase = match (text(&ready["status"]), text(&ready["reason"])) {
        (status, reason) if status.is_empty() || WAITS.contains(&reason) => Phase::Pending,
        _ if !is_current(ready) => Phase::Pending,
        ("True", _) => Phase::Applied,
        ("False", _) if remediated["status"] == "True" && is_current(remediated) => {
            let cause = if released["status"] == "False" {
                released
            } else {
                condition(object, "TestSuccess")
            };
            Phase::RolledBack(quoted(text(&cause["message"])))
        }
        ("False", _) => Phase::Failed(quoted(text(&ready["message"]))),
        _ => Phase::Applying,
    };
    let (status, version) = (
        &object.0["status"],
        object.text("/status/lastAttemptedRevision"),
    );
    let wait =
        (ready["status"] == "Unknown").then(|| health_wait(object, ready, helm_timeout(object)));
    Status {
        hook: failed_hook(object, &phase),
        phase,
        version: version.split('+').next().unwrap_or_default().to_owned(),
        attempt: attempt(
            version,
            &[
                &status["lastAttemptedGeneration"],
                &status["lastAttemptedConfigDigest"],
            ],
        ),
        applied_at: applied_at(object, "lastDeployed"),
        delay: wait.or_else(|| dependency(object)),
        ..Status::default()
    }
}

/// Older versions of Flux keep no history. There, each routine run moves the time.
fn applied_at(object: &Object, field: &str) -> Option<Timestamp> {
    let history = object.list("/status/history").iter();
    let newest = history
        .filter_map(|entry| Timestamp::parse_rfc3339(text(&entry[field])))
        .max();
    newest.or_else(|| {
        Timestamp::parse_rfc3339(text(&condition(object, "Ready")["lastTransitionTime"]))
    })
}

/// An install or an upgrade may have a timeout of its own.
fn helm_timeout(object: &Object) -> Seconds {
    let spec = &object.0["spec"];
    let action = if object.list("/status/history").is_empty() {
        "install"
    } else {
        "upgrade"
    };
    let timeout = first_of([text(&spec[action]["timeout"]), text(&spec["timeout"])]);
    Seconds::parse(timeout).unwrap_or(HELM_TIMEOUT)
}

fn attempt(revision: &str, details: &[&Value]) -> String {
    match revision {
        "" => String::new(),
        _ => serde_json::json!([revision, details]).to_string(),
    }
}

fn spec_of(object: &Object, source: &Value, folder: Folder) -> Spec {
    let remote = first_of(
        ["secretRef", "configMapRef"]
            .map(|field| text(&object.0["spec"]["kubeConfig"][field]["name"])),
    );
    let entries = object.list("/status/inventory/entries").iter();
    let inventory = entries.filter_map(|entry| inventory_key(text(&entry["id"])));
    let (children, mut inventory): (Vec<_>, Vec<_>) =
        inventory.partition(|key| kinds::contains(&key.group, &key.kind));
    let custom = inventory
        .iter()
        .filter(|key| kinds::is_custom(key))
        .cloned()
        .collect();
    let is_kustomization = object.kind() == KUSTOMIZATION.kind;
    // A Job may delete itself. Its labels find it while it exists.
    inventory.retain(|key| kinds::is_deployed(key) && !key.workload_kind().runs_once());
    inventory.shrink_to_fit();
    Spec {
        destination: match remote {
            "" => String::new(),
            name => format!("{}/{name}", object.namespace()),
        },
        source: Source::Flux(source_key(source, object.namespace())),
        folder,
        owner: labelled_owner(object),
        text: crate::lineage::text_of(object),
        custom,
        has_values: !is_kustomization
            || OPTIONS
                .iter()
                .any(|field| !object.0["spec"][field].is_null()),
        prunes: !is_kustomization || object.0["spec"]["prune"] == true,
        is_suspended: object.0["spec"]["suspend"] == true,
        inventory,
        children,
        ..Spec::default()
    }
}

pub(crate) fn source_key(reference: &Value, namespace: &str) -> ObjectKey {
    ObjectKey {
        group: FLUX_SOURCES.to_owned(),
        kind: text(&reference["kind"]).to_owned(),
        namespace: first_of([text(&reference["namespace"]), namespace]).to_owned(),
        name: text(&reference["name"]).to_owned(),
    }
}

/// Reads `NAMESPACE_NAME_GROUP_KIND`.
fn inventory_key(id: &str) -> Option<ObjectKey> {
    let mut parts = id.splitn(4, '_').map(str::to_owned);
    Some(ObjectKey {
        namespace: parts.next()?,
        name: parts.next()?,
        group: parts.next()?,
        kind: parts.next()?,
    })
}

pub(crate) fn condition<'a>(object: &'a Object, name: &str) -> &'a Value {
    let mut all = object.list("/status/conditions").iter();
    all.find(|condition| condition["type"] == name)
        .unwrap_or(&Value::Null)
}

fn health_wait(object: &Object, began: &Value, timeout: Seconds) -> Obstacle {
    let began = Timestamp::parse_rfc3339(text(&began["lastTransitionTime"]));
    // An older controller exits if it gets an unknown gate.
    let needs = if object.kind() == HELM_RELEASE.kind {
        "helm-controller 1.5"
    } else {
        "kustomize-controller 1.7"
    };
    Obstacle {
        kind: ObstacleKind::Delay,
        message: format!(
            "{} waits up to {timeout} for healthy pods before it applies a newer commit; to end such waits, enable Flux's feature gate CancelHealthCheckOnNewRevision ({needs} or later)",
            named(&object.key())
        ),
        until: began.map(|began| began.plus(timeout)),
    }
}

fn dependency(object: &Object) -> Option<Obstacle> {
    let ready =
        Some(condition(object, "Ready")).filter(|ready| WAITS.contains(&text(&ready["reason"])))?;
    let message = format!(
        "{}: {}",
        named(&object.key()),
        quoted(text(&ready["message"]))
    );
    Some(obstacle(ObstacleKind::Delay, message))
}
