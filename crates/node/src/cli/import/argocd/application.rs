//! The drafts for one Application of Argo CD: one for each source that gives objects.

use super::generators::{IN_CLUSTER, clusters};
use super::{matches, source};
use crate::cli::import::checkout::{Checkout, Found};
use crate::cli::import::fields::{is_set, list, only, push, set, text, text_or};
use crate::cli::import::{Draft, NO_NAMESPACE, Notes};
use serde_json::{Value, json};

/// Fields that are taken over, and fields that change no object.
const KNOWN: &str =
    "project source sources destination syncPolicy ignoreDifferences revisionHistoryLimit info";

pub(super) fn drafts(
    copy: &Checkout<'_>,
    found: &Found,
    home: &str,
    mut notes: Notes,
) -> Result<Vec<Draft>, String> {
    let theirs = found.spec();
    only(theirs, "spec", KNOWN)?;
    let all = match list(&theirs["sources"]) {
        [] => std::slice::from_ref(&theirs["source"]),
        several => several,
    };
    let gives_objects = |it: &&Value| {
        is_set(&it["path"]) || is_set(&it["chart"]) || (is_set(it) && !is_set(&it["ref"]))
    };
    let giving: Vec<&Value> = all.iter().filter(gives_objects).collect();
    if giving.is_empty() || found.name().is_empty() {
        return Err("it has no source, or no name".to_owned());
    }
    if giving.len() > 1 {
        notes.insert(
            "each source became an Application; no two of them may give the same object".to_owned(),
        );
    }
    let destination = destination(copy, &theirs["destination"])?;
    let cluster = match text(&destination["name"]) {
        IN_CLUSTER => home,
        name => name,
    };
    let draft = |given: &&Value| {
        let mut notes = notes.clone();
        let mut spec = source::spec(copy, found.name(), given, all)?;
        policy(theirs, &mut spec, &mut notes)?;
        project(copy, found, &destination, &mut spec, &mut notes);
        let mut draft = Draft::new(found, cluster, spec, notes);
        let folder = text(&given["path"]).rsplit('/').next().unwrap_or_default();
        let part = text_or(&given["chart"], folder);
        if *given != giving[0] {
            draft.name = format!("{}-{part}", draft.name);
        }
        Ok(draft)
    };
    giving.iter().map(draft).collect()
}

/// `name` and `server` of the cluster. One that the repository does not name is called after its host.
fn destination(copy: &Checkout<'_>, given: &Value) -> Result<Value, String> {
    let is_meant = |it: &Value| it["name"] == given["name"] || it["server"] == given["server"];
    if let Some(known) = clusters(copy).into_iter().find(is_meant) {
        return Ok(known);
    }
    let host = text(&given["server"])
        .split_once("://")
        .map_or("", |(_, host)| host);
    match text_or(&given["name"], host) {
        "" => Err("it names no cluster".to_owned()),
        name => Ok(json!({"name": name, "server": given["server"]})),
    }
}

fn policy(theirs: &Value, spec: &mut Value, notes: &mut Notes) -> Result<(), String> {
    let automated = &theirs["syncPolicy"]["automated"];
    set(spec, "namespace", &theirs["destination"]["namespace"]);
    let mut options = list(&theirs["syncPolicy"]["syncOptions"]).iter().map(text);
    match options.find(|it| matches!(*it, "Prune=confirm" | "Prune=false")) {
        Some(option) => {
            notes.insert(format!("`prune` is off, because Argo CD has `{option}`"));
        }
        None => set(spec, "prune", &automated["prune"]),
    }
    if automated.is_null() || automated["enabled"] == false {
        spec["suspend"] = json!(true);
        notes.insert("suspended, because Argo CD syncs only on request".to_owned());
    }
    if list(&theirs["syncPolicy"]["syncOptions"]).contains(&json!("CreateNamespace=true")) {
        notes.insert(NO_NAMESPACE.to_owned());
    }
    for rule in list(&theirs["ignoreDifferences"]) {
        only(
            rule,
            "spec.ignoreDifferences[]",
            "group kind name namespace jsonPointers",
        )?;
        let mut ours = json!({});
        for field in ["group", "kind", "name", "jsonPointers"]
            .iter()
            .filter(|it| rule[it] != "*")
        {
            set(&mut ours, field, &rule[field]);
        }
        push(spec, "ignoreDifferences", ours);
    }
    Ok(())
}

/// Takes the windows of the AppProject that select the Application.
fn project(
    copy: &Checkout<'_>,
    found: &Found,
    cluster: &Value,
    spec: &mut Value,
    notes: &mut Notes,
) {
    let name = text_or(&found.spec()["project"], "default");
    if name != "default" {
        notes.insert(
            "regraft does not import the permissions of an AppProject; see docs/security.md"
                .to_owned(),
        );
    }
    let projects = copy
        .written
        .iter()
        .filter(|it| (it.kind(), it.name()) == ("AppProject", name));
    let projects = projects.filter(|it| it.cluster().is_none() || it.cluster() == found.cluster());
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
            push(spec, "syncWindows", ours);
        }
    }
}
