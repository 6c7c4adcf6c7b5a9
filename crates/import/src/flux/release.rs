//! The Application for a HelmRelease.

use super::cluster::Cluster;
use super::kustomization::shared_fields;
use super::references::{note_access, source_ref};
use crate::Notes;
use crate::checkout::{Found, KUSTOMIZATIONS, normal};
use crate::fields::{chart_at, is_set, list, only, push, set, text, text_or};
use crate::names::shortened;
use serde_json::{Value, json};

/// Fields that are taken over, and fields that change no object.
const KNOWN: &str = "chart chartRef releaseName targetNamespace values valuesFrom postRenderers commonMetadata suspend \
    dependsOn serviceAccountName driftDetection install upgrade storageNamespace interval timeout maxHistory \
    persistentClient test rollback uninstall waitStrategy healthCheckExprs";
/// The same for `install` and `upgrade`.
const ACTION_FIELDS: &str = "crds skipCRDs createNamespace force timeout remediation strategy replace cleanupOnFail \
    disableWait disableWaitForJobs disableOpenAPIValidation disableSchemaValidation disableTakeOwnership \
    serverSideApply chartNameChangeStrategy";
/// The same for a HelmRepository and an OCIRepository.
const REPOSITORY_FIELDS: &str = "url type ref layerSelector verify suspend provider secretRef certSecretRef \
    proxySecretRef serviceAccountName passCredentials insecure interval timeout accessFrom";
/// Helm's limit.
const MAX_RELEASE_CHARS: usize = 53;
const OTHER_VERSION: &str = "Flux appends a digest to the chart's version, and regraft does not: \
    pods restart once if the chart puts its version into the pod template";

pub(super) fn spec(
    cluster: &Cluster<'_>,
    found: &Found,
    notes: &mut Notes,
) -> Result<Value, String> {
    let theirs = found.spec();
    only(theirs, "spec", KNOWN)?;
    only(&theirs["install"], "spec.install", ACTION_FIELDS)?;
    only(&theirs["upgrade"], "spec.upgrade", ACTION_FIELDS)?;
    let mut spec = match text(&source_ref(found)["kind"]) {
        "" => return Err("it specifies no source".to_owned()),
        "OCIRepository" => artifact(cluster.source(found)?.spec(), notes)?,
        "HelmChart" => cluster
            .source(found)
            .and_then(|it| chart(cluster, it, it.spec(), notes))?,
        _ => chart(cluster, found, &theirs["chart"]["spec"], notes)?,
    };
    let usual = match text(&theirs["targetNamespace"]) {
        "" => found.name().to_owned(),
        namespace => format!("{namespace}-{}", found.name()),
    };
    let release = shortened(text_or(&theirs["releaseName"], &usual), MAX_RELEASE_CHARS);
    let install = &theirs["install"];
    for (ours, value) in [
        (
            "namespace",
            &json!(text_or(&theirs["targetNamespace"], found.namespace())),
        ),
        // Helm deletes the objects that leave a chart.
        ("prune", &json!(true)),
        ("helm.releaseName", &json!(release)),
        ("helm.values", &theirs["values"]),
        (
            "helm.valuesFrom",
            &cluster.data(found, &theirs["valuesFrom"], notes)?,
        ),
        (
            "helm.skipCRDs",
            &json!(install["crds"] == "Skip" || install["skipCRDs"] == true),
        ),
    ] {
        set(&mut spec, ours, value);
    }
    post_renderers(&theirs["postRenderers"], &mut spec)?;
    set(&mut spec, "createNamespace", &install["createNamespace"]);
    note_crds(theirs, &spec, notes);
    drift(&theirs["driftDetection"], &mut spec)?;
    shared_fields(found, &mut spec, notes);
    Ok(spec)
}

/// regraft runs kustomize once: all patches, and then all images.
fn post_renderers(renderers: &Value, spec: &mut Value) -> Result<(), String> {
    for renderer in list(renderers) {
        only(renderer, "spec.postRenderers[]", "kustomize")?;
        let renderer = &renderer["kustomize"];
        only(renderer, "spec.postRenderers[].kustomize", "patches images")?;
        if is_set(&spec["kustomize"]["images"]) && renderer.to_string().contains("image") {
            return Err("one of its `postRenderers` may change the images that an earlier one sets; merge them into one".to_owned());
        }
        for field in ["patches", "images"] {
            for item in list(&renderer[field]) {
                push(spec, &format!("kustomize.{field}"), item.clone());
            }
        }
    }
    Ok(())
}

/// Flux has one policy for installs and one for upgrades. regraft applies `crds/` always or never.
fn note_crds(theirs: &Value, spec: &Value, notes: &mut Notes) {
    let policy = text_or(&theirs["upgrade"]["crds"], "Skip");
    let note = match (is_set(&spec["helm"]["skipCRDs"]), policy) {
        (true, "Skip") | (false, "CreateReplace") => return,
        (true, _) => {
            "Flux applies the chart's `crds/` at upgrades, and regraft does not; remove `helm.skipCRDs` to apply them"
        }
        (false, _) => {
            "unlike Flux, regraft upgrades the chart's CRDs; to skip them, set `helm.skipCRDs`"
        }
    };
    notes.insert(note.to_owned());
}

/// From `spec.chart.spec` of a HelmRelease, or the `spec` of a HelmChart.
fn chart(
    cluster: &Cluster<'_>,
    from: &Found,
    chart: &Value,
    notes: &mut Notes,
) -> Result<Value, String> {
    only(
        chart,
        "spec.chart.spec",
        "chart version sourceRef valuesFiles interval reconcileStrategy verify",
    )?;
    note_access(chart, notes);
    let mut spec = match text(&source_ref(from)["kind"]) {
        "HelmRepository" => {
            let repository = cluster.source(from)?.spec();
            only(repository, "HelmRepository.spec", REPOSITORY_FIELDS)?;
            note_access(repository, notes);
            let url = format!(
                "{}/{}",
                text(&repository["url"]).trim_end_matches('/'),
                text(&chart["chart"])
            );
            chart_at(&url, &chart["version"])
        }
        _ => cluster.folder(from, text(&chart["chart"]), notes)?,
    };
    let files: Vec<String> = list(&chart["valuesFiles"])
        .iter()
        .map(|it| normal(text(it)))
        .collect();
    let is_folder = is_set(&spec["path"]);
    if is_folder
        && !is_set(&spec["source"])
        && cluster.copy.has(text(&spec["path"]), &KUSTOMIZATIONS)
    {
        return Err("its chart has a kustomization, which regraft would build instead".to_owned());
    }
    if !files.is_empty() || (is_folder && chart["reconcileStrategy"] == "Revision") {
        notes.insert(OTHER_VERSION.to_owned());
    }
    if !files.is_empty()
        && !files.contains(&normal(&format!("{}/values.yaml", text(&spec["path"]))))
    {
        return Err(
            "its `valuesFiles` replace the chart's values.yaml, but regraft can only merge values files on top of values.yaml"
                .to_owned(),
        );
    }
    // Flux names them from the root of the source.
    let root = match (is_folder, is_set(&spec["source"])) {
        (false, _) => "",
        (true, true) => "$source/",
        (true, false) => "/",
    };
    for file in files {
        push(
            &mut spec,
            "helm.valuesFiles",
            json!(format!("{root}{file}")),
        );
    }
    Ok(spec)
}

/// From the `spec` of an OCIRepository.
fn artifact(repository: &Value, notes: &mut Notes) -> Result<Value, String> {
    only(repository, "OCIRepository.spec", REPOSITORY_FIELDS)?;
    only(&repository["ref"], "spec.ref", "digest semver tag")?;
    note_access(repository, notes);
    notes.insert(OTHER_VERSION.to_owned());
    let given = ["digest", "semver", "tag"].map(|it| &repository["ref"][it]);
    let (version, latest) = (given.into_iter().find(|it| is_set(it)), json!("latest"));
    Ok(chart_at(
        text(&repository["url"]),
        version.unwrap_or(&latest),
    ))
}

fn drift(detection: &Value, spec: &mut Value) -> Result<(), String> {
    only(detection, "spec.driftDetection", "mode ignore")?;
    if detection["mode"] == "warn" {
        spec["drift"] = json!("Warn");
    }
    for rule in list(&detection["ignore"]) {
        only(
            &rule["target"],
            "spec.driftDetection.ignore[].target",
            "group version kind name namespace",
        )?;
        let mut ours = json!({"jsonPointers": rule["paths"]});
        for field in ["group", "kind", "name"] {
            if text(&rule["target"][field]).contains(['*', '|', '(', '[']) {
                return Err(
                    "regraft's `ignoreDifferences` does not support patterns, and this HelmRelease's `driftDetection` uses a pattern"
                        .to_owned(),
                );
            }
            set(&mut ours, field, &rule["target"][field]);
        }
        push(spec, "ignoreDifferences", ours);
    }
    Ok(())
}
