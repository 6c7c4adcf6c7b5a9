//! The drafts for one Application of Argo CD: one for each source that gives objects.

use super::generators::{IN_CLUSTER, clusters};
use super::{Installation, differences, matches, source};
use crate::checkout::{Checkout, Found};
use crate::fields::{entries, is_set, list, only, push, set, text, text_or};
use crate::{Draft, Notes};
use regraft_manifests::of_spec;
use serde_json::{Value, json};

/// Fields that are taken over, and fields that change no object.
const KNOWN: &str =
    "project source sources destination syncPolicy ignoreDifferences revisionHistoryLimit info";
/// Sync options that are taken over, and options that change no object.
const KNOWN_OPTIONS: &str = "CreateNamespace Prune Delete PruneLast PrunePropagationPolicy ServerSideApply Validate \
    SkipDryRunOnMissingResource ApplyOutOfSyncOnly RespectIgnoreDifferences FailOnSharedResource \
    ClientSideApplyMigration";
/// The start of the annotations of Argo CD Image Updater.
const IMAGE_UPDATER: &str = "argocd-image-updater.argoproj.io";

pub(super) fn sources(found: &Found) -> &[Value] {
    match list(&found.spec()["sources"]) {
        [] => std::slice::from_ref(&found.spec()["source"]),
        several => several,
    }
}

/// The sources that are more than a `ref` for values files.
fn sources_with_objects(found: &Found) -> Vec<&Value> {
    let gives_objects = |it: &&Value| {
        is_set(&it["path"]) || is_set(&it["chart"]) || (is_set(it) && !is_set(&it["ref"]))
    };
    sources(found).iter().filter(gives_objects).collect()
}

/// For each source, a spec that builds its objects and says nothing else.
pub(super) fn builds(copy: &Checkout<'_>, found: &Found) -> Vec<Result<Value, String>> {
    let giving = sources_with_objects(found).into_iter();
    giving
        .map(|given| source::spec(copy, found, given, &mut Notes::new()))
        .collect()
}

/// `objects` are those of its builds.
pub(super) fn drafts(
    argo: Installation<'_>,
    found: &Found,
    objects: &[Found],
    mut notes: Notes,
) -> Result<Vec<Draft>, String> {
    only(found.spec(), "spec", KNOWN)?;
    let giving = sources_with_objects(found);
    if giving.is_empty() || found.name().is_empty() {
        return Err("it has no source, or no name".to_owned());
    }
    if giving.len() > 1 {
        notes.insert(
            "each source became its own Application; check that no object is in two of them"
                .to_owned(),
        );
    }
    check_image_updater(argo, found, &mut notes)?;
    note_annotations(objects.iter(), &mut notes);
    let destination = destination(argo, found)?;
    let draft = |given: &&Value| {
        let mut notes = notes.clone();
        let mut spec = source::spec(argo.copy, found, given, &mut notes)?;
        note_annotations(argo.copy.unbuilt_objects(&spec).into_iter(), &mut notes);
        policy(found, &mut spec, &mut notes)?;
        differences::add(&found.spec()["ignoreDifferences"], &mut spec, &mut notes)?;
        project(argo, found, &destination, &mut spec, &mut notes);
        of_spec(&spec).map_err(|problem| problem.message)?;
        let mut draft = Draft::new(found, cluster_name(argo, &destination), spec, notes);
        let folder = text(&given["path"]).rsplit('/').next().unwrap_or_default();
        let part = text_or(&given["chart"], folder);
        if *given != giving[0] {
            draft.name = format!("{}-{part}", draft.name);
            draft.origin = format!("{} ({part})", draft.origin);
        }
        Ok(draft)
    };
    giving.iter().map(draft).collect()
}

/// `name` and `server` of the cluster. One that the repository does not name is called after its host.
pub(super) fn destination(argo: Installation<'_>, found: &Found) -> Result<Value, String> {
    let given = &found.spec()["destination"];
    only(given, "spec.destination", "name server namespace")?;
    let is_meant = |it: &Value| it["name"] == given["name"] || it["server"] == given["server"];
    if let Some(known) = clusters(argo).into_iter().find(is_meant) {
        return Ok(known);
    }
    let host = text(&given["server"])
        .split_once("://")
        .map_or("", |(_, host)| host);
    match text_or(&given["name"], host) {
        "" => Err("it specifies no cluster".to_owned()),
        name if name.contains(['$', '{', '<']) => {
            Err(format!("its cluster `{name}` is a placeholder"))
        }
        name => Ok(json!({"name": name, "server": given["server"]})),
    }
}

pub(super) fn cluster_name<'a>(argo: Installation<'a>, destination: &'a Value) -> &'a str {
    match text(&destination["name"]) {
        "" | IN_CLUSTER => argo.home,
        name => name,
    }
}

pub(super) fn is_automated(found: &Found) -> bool {
    let automated = &found.spec()["syncPolicy"]["automated"];
    let is_skipped =
        found.object["metadata"]["annotations"]["argocd.argoproj.io/skip-reconcile"] == "true";
    !(automated.is_null() || automated["enabled"] == false || is_skipped)
}

fn policy(found: &Found, spec: &mut Value, notes: &mut Notes) -> Result<(), String> {
    let policy = &found.spec()["syncPolicy"];
    let automated = &policy["automated"];
    only(
        policy,
        "spec.syncPolicy",
        "automated syncOptions retry managedNamespaceMetadata",
    )?;
    only(
        automated,
        "spec.syncPolicy.automated",
        "enabled prune selfHeal allowEmpty",
    )?;
    let options: Vec<&str> = list(&policy["syncOptions"]).iter().map(text).collect();
    match options
        .iter()
        .find(|it| matches!(**it, "Prune=confirm" | "Prune=false"))
    {
        Some(option) => {
            notes.insert(format!(
                "`prune` is off, because the Argo CD Application has the sync option `{option}`"
            ));
        }
        None => set(spec, "prune", &automated["prune"]),
    }
    if !is_automated(found) {
        spec["suspend"] = json!(true);
        notes.insert("imported as suspended, because automatic sync was off in Argo CD".to_owned());
    } else if !is_set(&automated["selfHeal"]) {
        notes.insert(
            "regraft will undo manual changes, which Argo CD did not do here; to only report them, set `drift: Warn`".to_owned(),
        );
    }
    if options.contains(&"CreateNamespace=true") {
        spec["createNamespace"] = json!(true);
    }
    if is_set(&policy["managedNamespaceMetadata"]) {
        notes.insert(
            "regraft does not apply `managedNamespaceMetadata`; commit a Namespace manifest with those labels and annotations"
                .to_owned(),
        );
    }
    note_options(options.into_iter(), notes);
    Ok(())
}

fn note_options<'a>(options: impl Iterator<Item = &'a str>, notes: &mut Notes) {
    for option in options
        .map(str::trim)
        .filter(|it| !it.is_empty() && !it.ends_with("=false"))
    {
        let name = option.split('=').next().unwrap_or_default();
        if !KNOWN_OPTIONS.split_whitespace().any(|known| known == name) {
            notes.insert(format!(
                "regraft does not support the sync option `{option}`"
            ));
        }
    }
}

/// Notes the annotations of objects that only Argo CD follows.
fn note_annotations<'a>(objects: impl Iterator<Item = &'a Found>, notes: &mut Notes) {
    for annotations in objects.map(|it| &it.object["metadata"]["annotations"]) {
        note_options(
            text(&annotations["argocd.argoproj.io/sync-options"]).split(','),
            notes,
        );
        let hooks = text(&annotations["argocd.argoproj.io/hook"])
            .split(',')
            .map(str::trim);
        for hook in hooks.filter(|it| matches!(*it, "SyncFail" | "PreDelete" | "PostDelete")) {
            notes.insert(format!("regraft does not run `{hook}` hooks"));
        }
    }
}

/// By default, Image Updater keeps the running tags in the cluster. An Application from Git would roll them back.
fn check_image_updater(
    argo: Installation<'_>,
    found: &Found,
    notes: &mut Notes,
) -> Result<(), String> {
    let annotations = &found.object["metadata"]["annotations"];
    let mut methods = Vec::new();
    if entries(annotations).any(|(key, _)| key.starts_with(IMAGE_UPDATER)) {
        methods.push(text(
            &annotations[format!("{IMAGE_UPDATER}/write-back-method")],
        ));
    }
    for updater in argo
        .settings
        .iter()
        .filter(|it| it.kind() == "ImageUpdater")
    {
        let usual = text(&updater.spec()["writeBackConfig"]["method"]);
        let references = list(&updater.spec()["applicationRefs"]).iter();
        let own = references.filter(|it| matches(text(&it["namePattern"]), found.name()));
        methods.extend(own.map(|it| text_or(&it["writeBackConfig"]["method"], usual)));
    }
    if methods.iter().any(|method| !method.starts_with("git")) {
        return Err(
            "Image Updater keeps the running image tags outside Git; commit those tags, and turn Image Updater off"
                .to_owned(),
        );
    }
    if !methods.is_empty() {
        notes.insert("Image Updater depends on Argo CD's Application, and stops working when you remove that Application".to_owned());
    }
    Ok(())
}

/// Takes the windows of the AppProject that select the Application.
fn project(
    argo: Installation<'_>,
    found: &Found,
    cluster: &Value,
    spec: &mut Value,
    notes: &mut Notes,
) {
    let name = text_or(&found.spec()["project"], "default");
    if name != "default" {
        notes.insert(
            "regraft does not import the permissions of an AppProject; see docs/run/security.md"
                .to_owned(),
        );
    }
    let projects = argo
        .settings
        .iter()
        .filter(|it| (it.kind(), it.name()) == ("AppProject", name));
    let projects = projects.filter(|it| {
        it.cluster().is_none_or(|name| name == argo.home) || it.cluster() == found.cluster()
    });
    for window in projects.flat_map(|it| list(&it.spec()["syncWindows"])) {
        let selectors = [
            ("applications", vec![found.name()]),
            (
                "namespaces",
                vec![text(&found.spec()["destination"]["namespace"])],
            ),
            (
                "clusters",
                vec![text(&cluster["name"]), text(&cluster["server"])],
            ),
        ];
        let given = selectors.iter().filter(|(field, _)| is_set(&window[field]));
        let fits = given.map(|(field, names)| {
            list(&window[field])
                .iter()
                .any(|pattern| names.iter().any(|it| matches(text(pattern), it)))
        });
        let selects = match is_set(&window["andOperator"]) {
            true => fits.min(),
            false => fits.max(),
        };
        if selects == Some(true) {
            let mut ours = json!({});
            for field in ["kind", "schedule", "duration", "timeZone", "manualSync"] {
                set(&mut ours, field, &window[field]);
            }
            if !list(&spec["syncWindows"]).contains(&ours) {
                push(spec, "syncWindows", ours);
            }
        }
    }
}
