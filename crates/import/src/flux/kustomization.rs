//! The Application for a Kustomization.

use super::cluster::Cluster;
use crate::Notes;
use crate::checkout::{Found, KUSTOMIZATIONS};
use crate::fields::{is_set, only, push, set, text};
use serde_json::{Value, json};

/// Fields that are taken over, and fields that change no object.
const KNOWN: &str = "path sourceRef targetNamespace prune suspend images patches components postBuild commonMetadata \
    dependsOn serviceAccountName decryption interval retryInterval timeout wait force validation deletionPolicy \
    healthChecks healthCheckExprs";

pub(super) fn spec(
    cluster: &Cluster<'_>,
    found: &Found,
    notes: &mut Notes,
) -> Result<Value, String> {
    let (theirs, copy) = (found.spec(), cluster.copy);
    only(theirs, "spec", KNOWN)?;
    only(
        &theirs["postBuild"],
        "spec.postBuild",
        "substitute substituteFrom",
    )?;
    let mut spec = cluster.folder(found, text(&theirs["path"]), notes)?;
    for (ours, value) in [
        ("prune", &theirs["prune"]),
        ("namespace", &theirs["targetNamespace"]),
        ("kustomize.namespace", &theirs["targetNamespace"]),
        ("kustomize.images", &theirs["images"]),
        ("kustomize.patches", &theirs["patches"]),
        ("kustomize.components", &theirs["components"]),
        ("postBuild.substitute", &theirs["postBuild"]["substitute"]),
        (
            "postBuild.substituteFrom",
            &cluster.data(found, &theirs["postBuild"]["substituteFrom"], notes)?,
        ),
    ] {
        set(&mut spec, ours, value);
    }
    shared_fields(found, &mut spec, notes);
    if is_set(&theirs["decryption"]) {
        notes.insert(
            "add Flux's SOPS key under `decryption` in the regraft.yaml of every member".to_owned(),
        );
    }
    if is_set(&spec["source"]) || is_set(&spec["submodules"]) {
        notes.insert(
            "the import did not read this application's folder; any Flux objects there still need Flux"
                .to_owned(),
        );
        return Ok(spec);
    }
    let path = &text(&spec["path"]).to_owned();
    if !copy.has(path, &KUSTOMIZATIONS) {
        if copy.has(path, &["Chart.yaml"]) {
            return Err(
                "its folder has a Chart.yaml, so regraft would build it with Helm".to_owned(),
            );
        }
        let exclusions = cluster.ignored(found).exclusions(copy, path);
        if !exclusions.is_empty() {
            notes.insert("`exclude` lists the files that Flux ignores today; it does not cover files that you add later".to_owned());
            spec["exclude"] = json!(exclusions);
        }
    }
    let is_built =
        is_set(&spec["kustomize"]) || is_set(&spec["postBuild"]) || copy.has(path, &KUSTOMIZATIONS);
    if !is_built
        && copy
            .sources
            .folders(path)
            .any(|it| copy.has(it, &KUSTOMIZATIONS))
    {
        spec["postBuild"] = always_built();
    }
    Ok(spec)
}

/// Any option makes regraft generate a missing kustomization, as Flux does. This `postBuild` changes nothing else.
pub(crate) fn always_built() -> Value {
    json!({"strict": true})
}

/// The fields that Kustomizations and HelmReleases share.
pub(super) fn shared_fields(found: &Found, spec: &mut Value, notes: &mut Notes) {
    let theirs = found.spec();
    set(spec, "suspend", &theirs["suspend"]);
    if is_set(&theirs["serviceAccountName"]) {
        let account = format!(
            "{}/{}",
            found.namespace(),
            text(&theirs["serviceAccountName"])
        );
        spec["serviceAccountName"] = json!(account);
    }
    if is_set(&theirs["commonMetadata"]) {
        let mut patch = json!({"kind": "Any", "metadata": theirs["commonMetadata"]});
        set(&mut patch, "metadata.name", &json!("any"));
        push(
            spec,
            "kustomize.patches",
            json!({"patch": patch.to_string(), "target": {"name": ".*"}}),
        );
    }
    if is_set(&theirs["healthCheckExprs"]) {
        notes.insert("write `healthCheckExprs` as HealthCheck objects".to_owned());
    }
}
