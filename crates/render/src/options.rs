//! An Application's options for its kustomization or chart.

use crate::fields::{Fields, Reader};
use crate::sources::sources;
use crate::spec;
use crate::yaml::Content;
use regraft_model::build_options::{
    Helm, Image, Kustomize, Options, Patch, Reference, Target, Variables,
};
use std::collections::BTreeMap;

pub(crate) fn options(reader: &mut Reader<'_>, fields: Fields<'_>) -> Options {
    Options {
        deployer: None,
        helm: helm(reader, fields).unwrap_or_default(),
        kustomize: kustomize(reader, fields).unwrap_or_default(),
        variables: variables(reader, fields).unwrap_or_default(),
        sources: sources(reader, fields),
        existing: None,
    }
}

fn helm(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<Helm> {
    let fields = reader.fields(fields.get("helm")?, "spec.helm", spec::Helm::NAMES)?;
    let values = fields.get("values").and_then(|node| {
        let values = node.clone().into_value();
        if !values.is_object() {
            reader.wrong_type(node, "spec.helm.values", "a map");
        }
        values.as_object().cloned()
    });
    Some(Helm {
        release: text(reader, fields, "releaseName"),
        values_files: texts(reader, fields, "valuesFiles"),
        values: values.unwrap_or_default(),
        skip_crds: reader.flag(fields, "skipCRDs").unwrap_or_default(),
        values_from: references(
            reader,
            fields,
            "spec.helm.valuesFrom[]",
            spec::ValuesFrom::NAMES,
        ),
        kube_version: text(reader, fields, "kubeVersion"),
        api_versions: texts(reader, fields, "apiVersions"),
        seed_file: text(reader, fields, "seedFile"),
        context: None,
        ..Helm::default()
    })
}

fn kustomize(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<Kustomize> {
    let known = spec::Kustomize::NAMES;
    let fields = reader.fields(fields.get("kustomize")?, "spec.kustomize", known)?;
    let images = maps(
        reader,
        fields,
        "spec.kustomize.images[]",
        spec::Image::NAMES,
    );
    let images = images.into_iter().map(|image| {
        reader.required(image, "name");
        Image {
            name: text(reader, image, "name"),
            new_name: text(reader, image, "newName"),
            new_tag: text(reader, image, "newTag"),
            digest: text(reader, image, "digest"),
        }
    });
    let images = images.collect();
    let patches = maps(
        reader,
        fields,
        "spec.kustomize.patches[]",
        spec::Patch::NAMES,
    );
    let patches = patches.into_iter().map(|patch| {
        reader.required(patch, "patch");
        Patch {
            patch: text(reader, patch, "patch"),
            target: target(reader, patch),
        }
    });
    let patches = patches.collect();
    Some(Kustomize {
        target_namespace: text(reader, fields, "namespace"),
        images,
        components: texts(reader, fields, "components"),
        patches,
        ..Kustomize::default()
    })
}

fn target(reader: &mut Reader<'_>, patch: Fields<'_>) -> Option<Target> {
    let place = "spec.kustomize.patches[].target";
    let fields = reader.fields(patch.get("target")?, place, spec::PatchTarget::NAMES)?;
    Some(Target {
        group: text(reader, fields, "group"),
        version: text(reader, fields, "version"),
        kind: text(reader, fields, "kind"),
        name: text(reader, fields, "name"),
        namespace: text(reader, fields, "namespace"),
        label_selector: text(reader, fields, "labelSelector"),
        annotation_selector: text(reader, fields, "annotationSelector"),
    })
}

fn variables(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<Variables> {
    let known = spec::PostBuild::NAMES;
    let fields = reader.fields(fields.get("postBuild")?, "spec.postBuild", known)?;
    let mut values = BTreeMap::new();
    if let Some(node) = fields.get("substitute") {
        let Content::Map(entries) = &node.content else {
            reader.wrong_type(node, "spec.postBuild.substitute", "a map");
            return None;
        };
        for (key, value) in entries {
            match value.text() {
                Some(text) => {
                    values.insert(key.text.clone(), text.to_owned());
                }
                None => {
                    let place = format!("spec.postBuild.substitute.{}", key.text);
                    reader.wrong_type(value, &place, "text");
                }
            }
        }
    }
    Some(Variables {
        values,
        from: references(
            reader,
            fields,
            "spec.postBuild.substituteFrom[]",
            spec::SubstituteFrom::NAMES,
        ),
        is_strict: reader.flag(fields, "strict").unwrap_or_default(),
    })
}

fn references<'n>(
    reader: &mut Reader<'_>,
    fields: Fields<'n>,
    place: &'n str,
    known: &[&str],
) -> Vec<Reference> {
    let maps = maps(reader, fields, place, known);
    maps.into_iter().map(|map| reference(reader, map)).collect()
}

fn reference(reader: &mut Reader<'_>, fields: Fields<'_>) -> Reference {
    if fields.get("kind").is_none() {
        reader.missing(fields, "kind");
    }
    let kind = reader.word(fields, "kind");
    let name = reader.required(fields, "name").map_or("", |(name, _)| name);
    let path = text(reader, fields, "path");
    if path.is_empty() {
        reader.fail(
            fields.at(),
            "MissingField",
            "`path` is missing: regraft reads values from Git, not from the cluster",
            "set `path` to the file or folder that contains the object, relative to the root of the repository",
        );
    }
    Reference {
        kind: kind.map_or("", |spec::ValuesKind(kind)| kind).to_owned(),
        name: name.to_owned(),
        namespace: text(reader, fields, "namespace"),
        path,
        values_key: text(reader, fields, "valuesKey"),
        target_path: text(reader, fields, "targetPath"),
        is_optional: reader.flag(fields, "optional").unwrap_or_default(),
    }
}

/// The maps in a list. `place` names an item: `spec.kustomize.images[]`.
fn maps<'n>(
    reader: &mut Reader<'_>,
    fields: Fields<'n>,
    place: &'n str,
    known: &[&str],
) -> Vec<Fields<'n>> {
    let list = place.trim_end_matches("[]");
    let name = list.rsplit('.').next().unwrap_or(list);
    let Some(node) = fields.get(name) else {
        return Vec::new();
    };
    let Content::List(items) = &node.content else {
        reader.wrong_type(node, list, "a list of maps");
        return Vec::new();
    };
    let items = items.iter();
    let maps = items.filter_map(|item| reader.fields(item, place, known));
    maps.collect()
}

fn text(reader: &mut Reader<'_>, fields: Fields<'_>, name: &str) -> String {
    let text = reader.text(fields, name);
    text.map_or_else(String::new, |(text, _)| text.to_owned())
}

fn texts(reader: &mut Reader<'_>, fields: Fields<'_>, name: &str) -> Vec<String> {
    let texts = reader.texts(fields, name).unwrap_or_default();
    texts.into_iter().map(|(text, _)| text.to_owned()).collect()
}
