//! Finds the fields that controllers wrote into an object.
//!
//! A controller is every field manager but regraft, another GitOps tool, a person's client and a script.

use crate::managed::Entry;
use crate::{adopt, classify};
use regraft_model::field::{FieldPath, Step};
use regraft_model::object::FIELD_MANAGER;
use regraft_model::ownership::ControllerField;
use serde::Deserialize as _;
use serde_json::{Map, Value};

/// Most fields of controllers that are read of one object. Few objects have more than ten.
const MAX_FIELDS: usize = 1000;

/// How the names of HTTP libraries and of tools for people begin. Unlike those of `adopt`, their added fields stay.
const SCRIPTS: &[&str] = &[
    "kubectl",
    "go-http-client",
    "python-",
    "openapi-generator",
    "swagger-codegen",
    "node-fetch",
    "terraform",
    "hashicorp",
    "pulumi-kubernetes",
    "dashboard",
    "headlamp",
];

/// Which fields of controllers are wanted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    NotSharedWithUs,
}

/// The entries of `metadata.managedFields`, with the fields of every manager.
pub(crate) fn entries(managed_fields: &Value) -> Vec<Entry> {
    let all = managed_fields.as_array().into_iter().flatten();
    all.filter_map(|whole| {
        let mut entry = Entry::deserialize(whole).ok()?;
        if entry.fields.is_null() && entry.subresource != "status" {
            entry.fields = whole["fieldsV1"].clone();
        }
        Some(entry)
    })
    .collect()
}

/// The fields that controllers own. None in an object that only controllers wrote: one of them created it.
pub(crate) fn controller_fields(entries: &[Entry], scope: Scope) -> Vec<ControllerField> {
    let mut fields = Vec::new();
    if entries.iter().all(|entry| is_controller(&entry.manager)) {
        return fields;
    }
    let ours = entries.iter().find(|entry| entry.is_ours());
    let ours = ours.filter(|_| scope == Scope::NotSharedWithUs);
    let all: Vec<&Value> = entries.iter().map(|entry| &entry.fields).collect();
    let controllers = entries.iter().filter(|entry| is_controller(&entry.manager));
    for entry in controllers.filter(|entry| entry.subresource != "status") {
        let alone = ours.map(|ours| adopt::minus(&entry.fields, &ours.fields));
        let owned = alone.as_ref().unwrap_or(&entry.fields);
        let mut paths = Vec::new();
        leaves(owned, &all, &mut Vec::new(), &mut paths);
        fields.extend(paths.into_iter().map(|path| ControllerField {
            manager: entry.manager.clone(),
            path,
        }));
    }
    fields.truncate(MAX_FIELDS);
    fields
}

fn is_controller(manager: &str) -> bool {
    let lower = manager.to_ascii_lowercase();
    !(manager.is_empty()
        || manager == FIELD_MANAGER
        || adopt::is_client(manager)
        || classify::is_gitops_tool(manager)
        || SCRIPTS.iter().any(|name| lower.starts_with(name)))
}

/// The fields that are owned as a whole. An empty map is none, once any manager in `all` owns something in it.
fn leaves(owned: &Value, all: &[&Value], at: &mut Vec<Step>, paths: &mut Vec<FieldPath>) {
    let is_leaf = |fields: &Value| fields.as_object().is_none_or(Map::is_empty);
    for (name, within) in owned.as_object().into_iter().flatten() {
        let Some(step) = adopt::step(name).filter(|_| !(at.is_empty() && name == "f:status"))
        else {
            continue;
        };
        let all: Vec<&Value> = all.iter().filter_map(|fields| fields.get(name)).collect();
        at.push(step);
        if all.iter().copied().all(is_leaf) {
            paths.push(FieldPath::new(at.clone()));
        } else {
            leaves(within, &all, at, paths);
        }
        at.pop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn found(managers: &[(&str, &str, Value)], scope: Scope) -> Vec<String> {
        let managed = managers.iter().map(|(manager, operation, spec)| {
            json!({"manager": manager, "operation": operation, "fieldsV1": {"f:spec": spec}})
        });
        let fields = controller_fields(&entries(&managed.collect()), scope).into_iter();
        let fields = fields.map(|field| format!("{} {}", field.manager, field.path));
        fields.collect()
    }

    #[test]
    fn people_scripts_and_gitops_tools_are_no_controllers() {
        let replicas = json!({"f:replicas": {}});
        let ours = (FIELD_MANAGER, "Apply", json!({}));
        let owned_by = |manager| [ours.clone(), (manager, "Update", replicas.clone())];
        for manager in [
            "kubectl-label",
            "helm",
            "Python-urllib",
            "argocd-controller",
        ] {
            assert_eq!(found(&owned_by(manager), Scope::All), [""; 0], "{manager}");
        }
        let fields = found(&owned_by("unheard-of"), Scope::All);
        assert_eq!(fields, ["unheard-of .spec.replicas"]);
    }

    #[test]
    fn the_creator_of_an_object_and_the_owner_of_an_empty_map_keep_nothing() {
        let creator = ("operator", "Update", json!({"f:a": {}, "f:b": {}}));
        assert_eq!(found(std::slice::from_ref(&creator), Scope::All), [""; 0]);
        let ours = (
            FIELD_MANAGER,
            "Apply",
            json!({"f:a": {"f:c": {}}, "f:b": {}}),
        );
        let both = [ours, creator];
        assert_eq!(found(&both, Scope::All), ["operator .spec.b"]);
        assert_eq!(found(&both, Scope::NotSharedWithUs), [""; 0]);
    }
}
