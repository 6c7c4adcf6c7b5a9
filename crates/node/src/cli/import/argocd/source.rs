//! One source of an Application: where its files are, and how they are built.

use crate::cli::import::checkout::{Checkout, KUSTOMIZATIONS, normal};
use crate::cli::import::fields::{chart_at, is_set, list, only, place, push, set, text, text_or};
use regraft_model::sources::is_commit_id;
use regraft_render::values_of;
use serde_json::{Map, Value, json};

const HELM_FIELDS: &str = "releaseName valueFiles ignoreMissingValueFiles values valuesObject parameters skipCrds \
    kubeVersion apiVersions skipTests version passCredentials";

/// `name` is the Application's, and `all` are its sources.
pub(super) fn spec(
    copy: &Checkout<'_>,
    name: &str,
    given: &Value,
    all: &[Value],
) -> Result<Value, String> {
    only(
        given,
        "spec.source",
        "repoURL targetRevision path chart helm kustomize directory ref name",
    )?;
    if given["plugin"].is_object() || given.to_string().contains("$ARGOCD_") {
        return Err("it uses a plugin or the build environment of Argo CD".to_owned());
    }
    let (url, version) = (
        text(&given["repoURL"]).trim_end_matches('/'),
        &given["targetRevision"],
    );
    let path = normal(text(&given["path"]));
    let mut spec = match text(&given["chart"]) {
        _ if url.starts_with("oci://") => chart_at(url, version),
        "" => {
            let mut spec = json!({"path": text_or(&json!(path), ".")});
            set(&mut spec, "source", &repository(copy, given, &path));
            spec
        }
        chart if url.contains("://") => chart_at(&format!("{url}/{chart}"), version),
        chart => chart_at(&format!("oci://{url}/{chart}"), version),
    };
    let is_here = !is_set(&spec["source"]);
    if is_set(&spec["path"]) && copy.is_this(url, &path) {
        refuse_overrides(copy, &path, name)?;
    }
    let is_chart = !is_set(&spec["path"])
        || is_set(&given["helm"])
        || (is_here && copy.has(&path, &["Chart.yaml"]));
    let is_kustomization =
        is_set(&given["kustomize"]) || (is_here && copy.has(&path, &KUSTOMIZATIONS));
    // A folder of another repository may be a chart, whose objects are named after the release.
    if is_chart || !(is_here || is_kustomization || is_set(&given["directory"])) {
        set(
            &mut spec,
            "helm.releaseName",
            &json!(text_or(&given["helm"]["releaseName"], name)),
        );
    }
    match (is_chart, is_kustomization) {
        (true, _) => helm(copy, &given["helm"], all, &mut spec)?,
        (_, true) => kustomize(&given["kustomize"], &mut spec)?,
        _ if is_here && has_jsonnet(copy, &path) => {
            return Err("regraft does not run Jsonnet".to_owned());
        }
        _ => directory(&given["directory"], &mut spec)?,
    }
    Ok(spec)
}

/// Argo CD lets these files override the source. Its Image Updater writes the running tags there.
fn refuse_overrides(copy: &Checkout<'_>, path: &str, name: &str) -> Result<(), String> {
    let entries = copy
        .sources
        .root()
        .join(path)
        .read_dir()
        .into_iter()
        .flatten()
        .flatten();
    let files = entries.map(|it| it.file_name().to_string_lossy().into_owned());
    let overrides = files.filter(|file| {
        // Outside of Argo CD's namespace, an Application is called `NAMESPACE_NAME`.
        let owner = file
            .strip_prefix(".argocd-source-")
            .and_then(|it| it.strip_suffix(".yaml")?.rsplit('_').next());
        file == ".argocd-source.yaml" || owner == Some(name)
    });
    overrides.min().map_or(Ok(()), |file| {
        Err(format!(
            "`{file}` overrides its source; move those settings into the Application"
        ))
    })
}

/// Our source for a Git repository; null for the tracked branch. `path` is something in it.
pub(super) fn repository(copy: &Checkout<'_>, given: &Value, path: &str) -> Value {
    let (url, revision) = (text(&given["repoURL"]), &given["targetRevision"]);
    let field = match text(revision) {
        _ if revision.is_number() => "ref",
        name if copy.is_this(url, path) && copy.is_tracked(name) => return Value::Null,
        "" | "HEAD" => return json!({"url": url}),
        name if is_commit_id(name) => "commit",
        name if name.contains(['*', '^', '~', '<', '>', ' ']) => "semver",
        _ => "ref",
    };
    json!({"url": url, field: revision})
}

fn helm(copy: &Checkout<'_>, helm: &Value, all: &[Value], spec: &mut Value) -> Result<(), String> {
    only(helm, "spec.source.helm", HELM_FIELDS)?;
    for file in list(&helm["valueFiles"]) {
        let file = values_file(copy, text(file), all, spec)?;
        let is_missing = match file.strip_prefix('/') {
            Some(file) => !copy.has("", &[file]),
            None => {
                !file.starts_with('$')
                    && !is_set(&spec["source"])
                    && !copy.has(text(&spec["path"]), &[&file])
            }
        };
        if !(is_missing && is_set(&helm["ignoreMissingValueFiles"])) {
            push(spec, "helm.valuesFiles", json!(file));
        }
    }
    let mut values = helm["valuesObject"].clone();
    if values.is_null() {
        let (mut documents, problems) = values_of("values.yaml", text(&helm["values"]).as_bytes());
        if !problems.is_empty() || documents.len() > 1 || helm["values"].is_object() {
            return Err(
                "its `spec.source.helm.values` is not the text of one YAML document".to_owned(),
            );
        }
        values = documents.pop().unwrap_or_default();
    }
    for given in list(&helm["parameters"]) {
        parameter(given, &mut values)?;
    }
    set(spec, "helm.values", &values);
    set(spec, "helm.skipCRDs", &helm["skipCrds"]);
    set(spec, "helm.kubeVersion", &helm["kubeVersion"]);
    set(spec, "helm.apiVersions", &helm["apiVersions"]);
    Ok(())
}

/// Our name for a values file. Adds the source that it is in.
fn values_file(
    copy: &Checkout<'_>,
    file: &str,
    all: &[Value],
    spec: &mut Value,
) -> Result<String, String> {
    if file.contains("://") || file.contains(['*', '?', '[']) {
        return Err("one of its `valueFiles` is a URL or a pattern".to_owned());
    }
    let Some((name, path)) = file.strip_prefix('$').and_then(|it| it.split_once('/')) else {
        return Ok(
            match (
                file.strip_prefix('/'),
                is_set(&spec["source"]),
                is_set(&spec["path"]),
            ) {
                (Some(path), true, true) => format!("$source/{path}"),
                (Some(path), true, false) => path.to_owned(),
                _ => file.to_owned(),
            },
        );
    };
    let named = all.iter().find(|it| it["ref"] == name);
    let named = named.ok_or_else(|| format!("none of its sources has `ref: {name}`"))?;
    Ok(match repository(copy, named, path) {
        Value::Null => format!("/{path}"),
        source => {
            spec["extraSources"][name] = source;
            file.to_owned()
        }
    })
}

/// Acts as `helm --set` for one value in maps.
fn parameter(given: &Value, values: &mut Value) -> Result<(), String> {
    let (name, value) = (text(&given["name"]), text(&given["value"]));
    let is_text = given["value"].is_string() || given["value"].is_null();
    if !is_text || name.contains('[') || value.starts_with('{') || value.contains(['\\', '$']) {
        return Err(format!(
            "its parameter `{name}` is more than one plain value; move it to `valuesObject`"
        ));
    }
    let number = value
        .parse::<i64>()
        .ok()
        .filter(|_| value == "0" || !value.starts_with('0'));
    let value = match value.to_ascii_lowercase().as_str() {
        _ if is_set(&given["forceString"]) => json!(value),
        "true" => json!(true),
        "false" => json!(false),
        "null" => Value::Null,
        _ => number.map_or_else(|| json!(value), Value::from),
    };
    let keys: Vec<String> = name
        .replace("\\.", "\0")
        .split('.')
        .map(|it| it.replace('\0', "."))
        .collect();
    *place(values, keys.iter().map(String::as_str)) = value;
    Ok(())
}

fn kustomize(given: &Value, spec: &mut Value) -> Result<(), String> {
    only(
        given,
        "spec.source.kustomize",
        "images patches components namespace",
    )?;
    for field in ["patches", "components", "namespace"] {
        set(spec, &format!("kustomize.{field}"), &given[field]);
    }
    for it in list(&given["images"]) {
        push(spec, "kustomize.images", image(text(it)));
    }
    Ok(())
}

fn has_jsonnet(copy: &Checkout<'_>, path: &str) -> bool {
    let folders = copy
        .sources
        .folders(path)
        .flat_map(|it| copy.sources.root().join(it).read_dir());
    folders
        .flatten()
        .flatten()
        .any(|it| it.path().extension().is_some_and(|it| it == "jsonnet"))
}

fn directory(given: &Value, spec: &mut Value) -> Result<(), String> {
    only(given, "spec.source.directory", "recurse")?;
    if given["recurse"] != true {
        // Argo CD looks into no folder below unless it is told to.
        spec["exclude"] = json!(["*/**"]);
    }
    Ok(())
}

/// `name`, `name:tag`, `name@digest`, each also as `old=new...`.
fn image(text: &str) -> Value {
    let (name, new) = text.split_once('=').unwrap_or(("", text));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    // A port has a slash behind it, a tag has none.
    let (new, tag) = match new.rsplit_once(':') {
        Some((new, tag)) if !tag.contains('/') => (new, tag),
        _ => (new, ""),
    };
    let mut image = Map::new();
    let name = match name {
        "" => new,
        name => {
            image.insert("newName".to_owned(), json!(new));
            name
        }
    };
    image.insert("name".to_owned(), json!(name));
    for (field, value) in [("newTag", tag), ("digest", digest)] {
        if !value.is_empty() {
            image.insert(field.to_owned(), json!(value));
        }
    }
    Value::Object(image)
}
