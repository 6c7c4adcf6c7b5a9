//! Argo CD's Applications.

mod folder;
mod hydrator;

pub use hydrator::Promotion;

use crate::kinds::{self, APPLICATION_SET, STAGE};
use crate::quote::quoted;
use crate::unit::{Hook, MAX_HISTORY, Origin, Phase, Source, Spec, Status, commit_in, obstacle};
use crate::{digest, first_of, items, text};
use hydrator::dry_revision;
use regraft_model::deployer::{Obstacle, ObstacleKind};
use regraft_model::sources::is_commit_id;
use regraft_model::{Object, ObjectKey, Timestamp};
use serde_json::Value;

/// The address and the name of the hub itself.
pub(crate) const IN_CLUSTER: [&str; 2] = ["https://kubernetes.default.svc", "in-cluster"];
/// Why regraft neither builds nor follows an Application with [`has_oci_manifests`].
pub(crate) const OCI_MANIFESTS: &str = "Argo CD reads its manifests from an OCI artifact that is not a Helm chart, and regraft cannot read such an artifact";

pub(crate) fn application(object: &Object) -> (Spec, Status) {
    let spec = &object.0["spec"];
    let sources = sources(spec);
    // Values change more often than the chart that reads them.
    let git = sources
        .iter()
        .enumerate()
        .filter_map(|(index, source)| Some((index, origin(source)?)));
    let main = git.min_by_key(|(index, _)| sources[*index]["ref"].is_null());
    let (index, origin) = main.unzip();
    let destination = first_of([
        object.text("/spec/destination/server"),
        object.text("/spec/destination/name"),
    ]);
    let resources = object.list("/status/resources").iter();
    // Without manifests to compare with, Argo CD marks every live object for pruning.
    let is_wanted = |resource: &Value| resource["requiresPruning"] != true || is_uncompared(object);
    let resources = resources
        .filter(|resource| resource["hook"] != true && is_wanted(resource))
        .map(key_of);
    let set = object
        .controller()
        .filter(|(kind, ..)| *kind == APPLICATION_SET.kind);
    let stage = object
        .annotation("kargo.akuity.io/authorized-stage")
        .and_then(|stage| stage.split_once(':'));
    let automated = &spec["syncPolicy"]["automated"];
    let (status, versions) = status(object, index.unwrap_or_default());
    let read = Spec {
        text: crate::lineage::text_of(object),
        versions,
        providers: Value::Null,
        destination: if IN_CLUSTER.contains(&destination) {
            ""
        } else {
            destination
        }
        .to_owned(),
        folder: folder::of(object, sources, origin.as_ref()),
        source: origin.map_or(Source::Pinned, Source::Git),
        owner: set
            .map(|(_, name, _)| APPLICATION_SET.key(object.namespace(), name))
            .or_else(|| crate::labelled_owner(object)),
        project: text(&spec["project"]).to_owned(),
        stage: stage.map(|(project, name)| STAGE.key(project, name)),
        is_suspended: object.annotation("argocd.argoproj.io/skip-reconcile") == Some("true"),
        is_manual: automated.is_null() || automated["enabled"] == false,
        prunes: automated["prune"] == true,
        is_hydrated: !spec["sourceHydrator"].is_null(),
        has_oci_manifests: has_oci_manifests(object),
        has_values: sources.iter().any(folder::has_values),
        inventory: resources.clone().filter(kinds::is_deployed).collect(),
        custom: resources.clone().filter(kinds::is_custom).collect(),
        children: resources
            .filter(|key| kinds::contains(&key.group, &key.kind))
            .collect(),
    };
    (read, status)
}

fn is_uncompared(object: &Object) -> bool {
    object.text("/status/sync/status") == "Unknown"
}

/// Whether an `oci://` source holds plain manifests or a kustomization. Only Argo CD's status tells them from a chart.
pub(crate) fn has_oci_manifests(object: &Object) -> bool {
    let status = &object.0["status"];
    let mut all = sources(&object.0["spec"]).iter().enumerate();
    all.any(|(index, source)| {
        let kind = first_of([
            text(&status["sourceTypes"][index]),
            text(&status["sourceType"]),
        ]);
        text(&source["repoURL"]).starts_with("oci://") && matches!(kind, "Directory" | "Kustomize")
    })
}

/// The sources of a spec, of a comparison or of a sync.
pub(crate) fn sources(holder: &Value) -> &[Value] {
    let one = holder
        .pointer("/sourceHydrator/drySource")
        .or(holder.get("source"));
    match items(&holder["sources"]) {
        [] => one.map_or(&[], std::slice::from_ref),
        several => several,
    }
}

/// The repository of a source that may follow a branch.
pub(crate) fn origin(source: &Value) -> Option<Origin> {
    let (url, revision) = (text(&source["repoURL"]), text(&source["targetRevision"]));
    let follows =
        text(&source["chart"]).is_empty() && !url.starts_with("oci://") && !is_commit_id(revision);
    follows.then(|| Origin::new(url, revision))
}

fn key_of(resource: &Value) -> ObjectKey {
    let [group, kind, namespace, name] =
        ["group", "kind", "namespace", "name"].map(|field| text(&resource[field]).to_owned());
    ObjectKey {
        group,
        kind,
        namespace,
        name,
    }
}

/// `status.sync.revision` is only what Argo CD compared with. Unless all is in sync, the last operation says what runs.
fn status(object: &Object, index: usize) -> (Status, Vec<(String, String)>) {
    let (sync, operation) = (
        &object.0["status"]["sync"],
        &object.0["status"]["operationState"],
    );
    let is_running = matches!(text(&operation["phase"]), "Running" | "Terminating");
    let resources = object.list("/status/resources").iter();
    let (unpruned, wanted): (Vec<_>, Vec<_>) =
        resources.partition(|resource| resource["requiresPruning"] == true);
    // Without pruning, Argo CD starts no sync for deletions alone.
    let is_done = sync["status"] == "OutOfSync"
        && object.0["spec"]["syncPolicy"]["automated"]["prune"] != true
        && unpruned.iter().any(|resource| resource["hook"] != true)
        && wanted
            .iter()
            .all(|resource| resource["status"] == "Synced" || resource["hook"] == true);
    let is_synced = (sync["status"] == "Synced" || is_done) && !is_running;
    let mut conditions = object.list("/status/conditions").iter();
    let error = conditions.find(|condition| {
        matches!(
            text(&condition["type"]),
            "ComparisonError" | "InvalidSpecError"
        )
    });
    let phase = match (text(&operation["phase"]), error) {
        _ if is_running => refusal(operation).map_or(Phase::Applying, Phase::Failed),
        _ if is_synced => Phase::Applied,
        (_, Some(error)) => Phase::Failed(quoted(text(&error["message"]))),
        ("Succeeded", _) => Phase::Applied,
        ("", _) => Phase::Pending,
        _ => Phase::Failed(quoted(text(&operation["message"]))),
    };
    let (applied, used) = if is_synced {
        (sync, sources(&sync["comparedTo"]))
    } else {
        (&operation["syncResult"], sources(&operation["syncResult"]))
    };
    let revision = revision_of(applied, index);
    let versions = used.iter().map(|source| text(&source["targetRevision"]));
    let hook = unfinished_hook(operation, applied, used);
    let running = hook
        .as_ref()
        .filter(|hook| hook.failure.is_none())
        .map(|hook| hook.key.name.clone());
    let history = object.list("/status/history").iter().rev();
    let status = Status {
        hook,
        history: history
            .filter_map(|entry| commit_in(dry_revision(object, revision_of(entry, index))))
            .take(MAX_HISTORY)
            .collect(),
        phase,
        revision: dry_revision(object, revision).to_owned(),
        promotion: Promotion::of(object, revision).map(Box::new),
        is_uncompared: is_uncompared(object),
        is_outdated: !is_synced && !items(&operation["operation"]["sync"]["resources"]).is_empty(),
        version: Vec::from_iter(versions).join(" "),
        attempt: if used.is_empty() {
            String::new()
        } else {
            digest(&Value::from(used).to_string())
        },
        applied_at: Timestamp::parse_rfc3339(text(&operation["finishedAt"])),
        delay: if is_running {
            Some(running_sync(operation, running.as_deref()))
        } else {
            stalled(object, operation)
        },
        unpruned: Some(unpruned.into_iter().map(key_of).collect()),
        // A sync without a revision has only just begun, and may be that of the repair.
        terminable: (operation["phase"] == "Running" && !revision.is_empty())
            .then(|| text(&operation["startedAt"]).to_owned()),
    };
    // A sync that has only just begun names no revision. Until it does, those of the last one run.
    let last = object.list("/status/history").last();
    let versions = match last.filter(|_| revision.is_empty()) {
        Some(last) => resolved_versions(last, sources(last), index),
        None => resolved_versions(applied, used, index),
    };
    (status, versions)
}

fn revision_of(holder: &Value, index: usize) -> &str {
    first_of([text(&holder["revisions"][index]), text(&holder["revision"])])
}

/// What the ranges and the other repositories' branches stood for in a sync. `main` is the source that regraft follows.
fn resolved_versions(applied: &Value, used: &[Value], main: usize) -> Vec<(String, String)> {
    let followed = used.get(main).and_then(origin);
    let resolve = |(index, source): (usize, &Value)| {
        let revision = revision_of(applied, index);
        let name = match origin(source) {
            Some(origin)
                if followed
                    .as_ref()
                    .is_some_and(|followed| followed.is_same(&origin)) =>
            {
                return None;
            }
            Some(origin) => origin.to_string(),
            None => source["chart"].as_str()?.rsplit('/').next()?.to_owned(),
        };
        (!revision.is_empty() && source["targetRevision"] != revision)
            .then(|| (name, revision.to_owned()))
    };
    used.iter().enumerate().filter_map(resolve).collect()
}

/// The API server's answer to a write that failed. Argo CD retries for minutes before it calls the sync failed.
fn refusal(operation: &Value) -> Option<String> {
    let mut resources = items(&operation["syncResult"]["resources"]).iter();
    let refused = resources.find(|resource| resource["status"] == "SyncFailed")?;
    Some(quoted(text(&refused["message"])))
}

/// The hook of the last sync that still runs, or else the one that failed.
fn unfinished_hook(operation: &Value, applied: &Value, used: &[Value]) -> Option<Box<Hook>> {
    let result = &operation["syncResult"];
    let hooks = items(&result["resources"])
        .iter()
        .filter(|resource| !resource["hookType"].is_null());
    let running = hooks
        .clone()
        .find(|hook| hook["hookPhase"] == "Running" && operation["phase"] == "Running");
    let hook = running.or_else(|| {
        hooks
            .clone()
            .find(|hook| matches!(text(&hook["hookPhase"]), "Failed" | "Error"))
    })?;
    // A person or regraft has ended such a sync, and its hooks with it.
    (operation["message"] != "Operation terminated").then(|| {
        Box::new(Hook {
            key: key_of(hook),
            is_alone: hooks.filter(|hook| hook["hookPhase"] == "Running").count() <= 1,
            failure: running.is_none().then(|| quoted(text(&hook["message"]))),
            is_current: sources(result) == used
                && (0..used.len())
                    .all(|index| revision_of(result, index) == revision_of(applied, index)),
        })
    })
}

fn running_sync(operation: &Value, hook: Option<&str>) -> Obstacle {
    let state = match hook {
        Some(hook) => format!("is still in the hook {hook} (perhaps a migration)"),
        None if operation["retryCount"].as_u64() > Some(0) => {
            "is being retried with its old revision".to_owned()
        }
        None => "has no timeout by default".to_owned(),
    };
    obstacle(
        ObstacleKind::Delay,
        format!(
            "newer commits are waiting for the running sync, which {state}; `argocd app terminate-op` ends it"
        ),
    )
}

fn stalled(object: &Object, operation: &Value) -> Option<Obstacle> {
    let message = match object.text("/spec/sourceHydrator/hydrateTo/targetBranch") {
        _ if !operation.is_null() && operation["syncResult"].is_null() => {
            "the last sync ended without a result; start one with `argocd app sync`".to_owned()
        }
        "" => return None,
        branch => format!(
            "Argo CD deploys the commit only after somebody merges the hydrated branch {branch}"
        ),
    };
    Some(obstacle(ObstacleKind::Delay, message))
}
