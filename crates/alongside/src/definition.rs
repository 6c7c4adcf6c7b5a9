//! A unit as Git defines it at one revision: among the objects that its parent builds.

use crate::kinds::{APPLICATION, APPLICATION_SET, HELM_RELEASE};
use crate::values::{merge, merge_yaml, set_value};
use crate::{Unit, argocd, first_of, text, typed};
use regraft_model::build_options::Options;
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};

/// The ConfigMaps and Secrets that hold the values of a HelmRelease.
pub fn values_objects(definition: &Object) -> impl Iterator<Item = ObjectKey> {
    let references = definition.list("/spec/valuesFrom").iter();
    references
        .filter(|_| definition.kind() == HELM_RELEASE.kind)
        .map(|reference| ObjectKey {
            group: String::new(),
            kind: text(&reference["kind"]).to_owned(),
            namespace: definition.namespace().to_owned(),
            name: text(&reference["name"]).to_owned(),
        })
}

/// The build options of a definition, with the values of the ConfigMaps among `others`.
///
/// # Errors
/// Why regraft cannot build with them.
pub fn options(definition: &Object, others: &[Object]) -> Result<Option<Box<Options>>, String> {
    let folder = Unit::of(definition)
        .ok_or("an ApplicationSet sets its values")?
        .spec
        .folder;
    folder.unbuildable.map_or(Ok(()), Err)?;
    let Some(mut options) = folder.options else {
        return Ok(None);
    };
    let (mut values, mut single) = (Value::Null, Vec::new());
    for reference in definition.list("/spec/valuesFrom") {
        let is_named = |other: &&Object| {
            reference["kind"] == other.kind() && reference["name"] == other.name()
        };
        let Some(holder) = others.iter().find(is_named) else {
            continue;
        };
        if holder.kind() == "Secret" {
            return Err("a Secret holds some of its values".to_owned());
        }
        let held = &holder.0["data"][first_of([text(&reference["valuesKey"]), "values.yaml"])];
        match text(&reference["targetPath"]) {
            "" => merge_yaml(&mut values, text(held))?,
            path => single.push((path, held)),
        }
    }
    merge(&mut values, std::mem::take(&mut options.helm.values).into());
    for (path, value) in single {
        set_value(&mut values, path, value.clone())?;
    }
    options.helm.values = typed(&values);
    Ok(Some(options))
}

/// The part of a defining object that can change the objects of the unit with this name.
#[must_use]
pub fn inputs(object: &Object, unit: &str) -> Value {
    let (key, spec) = (object.key(), &object.0["spec"]);
    if APPLICATION.has(&key) {
        return argocd::sources(spec).into();
    }
    if APPLICATION_SET.has(&key) {
        let lists = generators(spec, "list").into_iter().map(|list| {
            let elements = crate::items(&list["elements"]).iter();
            closest(unit, elements.map(|element| (element, element.to_string())))
        });
        return json!([
            argocd::sources(&spec["template"]["spec"]),
            spec["templatePatch"],
            Vec::from_iter(lists)
        ]);
    }
    json!([
        spec.get("ref").unwrap_or(spec),
        object.0["data"],
        object.0["stringData"]
    ])
}

/// The elements or files of a generator that made a unit: those whose text has most of its name.
pub fn closest<T>(unit: &str, candidates: impl Iterator<Item = (T, String)>) -> Vec<T> {
    let is_separator = |c: char| !c.is_alphanumeric();
    let score = |text: &str| {
        let shared = unit
            .split(is_separator)
            .filter(|part| text.split(is_separator).any(|word| word == *part));
        let is_whole = text
            .split(|c| is_separator(c) && c != '-')
            .any(|word| word == unit);
        (is_whole, shared.count())
    };
    let scored = Vec::from_iter(candidates.map(|(candidate, text)| (score(&text), candidate)));
    let best = scored.iter().map(|(score, _)| *score).max();
    let best = scored.into_iter().filter(|(score, _)| Some(*score) == best);
    best.map(|(_, candidate)| candidate).collect()
}

/// The generators of one type, also those within `matrix` and `merge`.
pub(crate) fn generators<'a>(holder: &'a Value, name: &str) -> Vec<&'a Value> {
    let all = crate::items(&holder["generators"]).iter();
    all.flat_map(|generator| {
        let nested = ["matrix", "merge"].map(|field| generators(&generator[field], name));
        nested.into_iter().flatten().chain(generator.get(name))
    })
    .collect()
}
