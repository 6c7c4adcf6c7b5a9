//! The files of an Application.

use crate::unit::Origin;
use crate::{first_of, items, resolved, text};
use regraft_model::Object;
use regraft_model::deployer::Folder;
use serde_json::Value;

/// The part of the sources that is in one repository.
pub(super) fn of(object: &Object, sources: &[Value], origin: Option<&Origin>) -> Folder {
    let is_here = |source: &Value| {
        super::origin(source)
            .zip(origin)
            .is_some_and(|(one, other)| one.is_same(other))
    };
    let built = sources
        .iter()
        .filter(|source| source["ref"].is_null() || !source["path"].is_null());
    let built = Vec::from_iter(built);
    let values_file = |source: &Value, file: &str| match file
        .strip_prefix('$')
        .and_then(|file| file.split_once('/'))
    {
        Some((name, path)) => sources
            .iter()
            .any(|other| other["ref"] == name && is_here(other))
            .then(|| resolved("", path)),
        None => is_here(source).then(|| resolved(text(&source["path"]), file)),
    };
    let files = built.iter().flat_map(|source| {
        items(&source["helm"]["valueFiles"])
            .iter()
            .map(|file| values_file(source, text(file)))
    });
    let folders = built.iter().filter(|source| is_here(source));
    let folders = folders.map(|source| resolved("", text(&source["path"])));
    Folder {
        paths: folders
            .chain(files.flatten().map(|file| crate::before_wildcard(&file)))
            .collect(),
        namespace: first_of([object.text("/spec/destination/namespace"), "default"]).to_owned(),
        needs_new_version: false,
    }
}

/// Whether a source sets values or a version itself.
pub(super) fn has_values(source: &Value) -> bool {
    let fields = [
        "/helm/values",
        "/helm/valuesObject",
        "/helm/parameters",
        "/kustomize",
        "/plugin",
        "/directory/jsonnet/extVars",
        "/directory/jsonnet/tlas",
    ];
    super::origin(source).is_none() || fields.iter().any(|field| source.pointer(field).is_some())
}
