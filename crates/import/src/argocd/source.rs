//! One source of an Application: where its files are, and how they are built.

use super::application::sources;
use super::embedded::{SAVE_THEM, defined_in};
use crate::checkout::{Checkout, Found, KUSTOMIZATIONS, normal};
use crate::fields::{
    chart_at, entries, is_set, list, listed, only, place, push, set, text, text_or,
};
use crate::{Notes, values};
use regraft_model::source::links::is_within;
use regraft_model::sources::is_commit_id;
use serde_json::{Map, Value, json};

const HELM_FIELDS: &str = "releaseName valueFiles ignoreMissingValueFiles values valuesObject parameters skipCrds \
    kubeVersion apiVersions skipTests version passCredentials";

/// The spec that builds `given`, one source of the Application `found`.
pub(super) fn spec(
    copy: &Checkout<'_>,
    found: &Found,
    given: &Value,
    notes: &mut Notes,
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
    set(
        &mut spec,
        "namespace",
        &found.spec()["destination"]["namespace"],
    );
    let (name, is_here) = (found.name(), !is_set(&spec["source"]));
    if is_set(&spec["path"]) && copy.is_this(url, &path) {
        refuse_overrides(copy, &path, name)?;
        if !is_here && !path.is_empty() && copy.deployers().any(|it| is_within(&it.file, &path)) {
            return Err("it applies Argo CD's own objects from another revision; check out that revision, and import again".to_owned());
        }
    }
    if !is_here && is_set(&spec["path"]) {
        notes.insert(
            "the import did not read this application's folder; any Argo CD objects there still need Argo CD"
                .to_owned(),
        );
    }
    let method = method(copy, given, &spec)?;
    // A folder of another repository may be a chart, whose objects are named after the release.
    if method == Method::Helm
        || !(is_here || method == Method::Kustomize || is_set(&given["directory"]))
    {
        let release = text_or(&given["helm"]["releaseName"], name);
        set(&mut spec, "helm.releaseName", &json!(release));
    }
    match method {
        Method::Helm => {
            helm(copy, &given["helm"], sources(found), &mut spec)?;
            refuse_unseen_children(copy, &spec)?;
        }
        Method::Kustomize => kustomize(&given["kustomize"], &mut spec)?,
        Method::Directory => directory(copy, &given["directory"], &mut spec, notes)?,
    }
    Ok(spec)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    Helm,
    Kustomize,
    Directory,
}

/// How Argo CD builds a source. Its options win over the files in the folder; in regraft, the files decide.
fn method(copy: &Checkout<'_>, given: &Value, spec: &Value) -> Result<Method, String> {
    let has_options = |field: &str| entries(&given[field]).any(|(_, value)| is_set(value));
    let options = [
        ("helm", Method::Helm),
        ("kustomize", Method::Kustomize),
        ("directory", Method::Directory),
    ];
    let asked = options.into_iter().find(|(field, _)| has_options(field));
    let has = |names: &[&str]| !is_set(&spec["source"]) && copy.has(text(&spec["path"]), names);
    let detected = if has(&KUSTOMIZATIONS) {
        Some(Method::Kustomize)
    } else {
        (!is_set(&spec["path"]) || has(&["Chart.yaml"])).then_some(Method::Helm)
    };
    match (asked, detected) {
        (Some((field, asked)), Some(detected)) if asked != detected => Err(format!(
            "it has `{field}` options, but regraft would choose a different build tool for the files in its folder"
        )),
        (Some((_, method)), _) | (None, Some(method)) => Ok(method),
        (None, None) => Ok(Method::Directory),
    }
}

/// A chart that needs a download gives the import no objects. Its values show whether it makes Applications.
fn refuse_unseen_children(copy: &Checkout<'_>, spec: &Value) -> Result<(), String> {
    let path = text(&spec["path"]);
    let files = list(&spec["helm"]["valuesFiles"])
        .iter()
        .map(text)
        .chain(["values.yaml"]);
    let files = files.filter_map(|file| match file.strip_prefix('/') {
        Some(from_root) => Some(normal(from_root)),
        None => (!is_set(&spec["source"])).then(|| normal(&format!("{path}/{file}"))),
    });
    let mut children = defined_in(&spec["helm"]["values"]);
    for (file, text) in files.filter_map(|file| copy.texts.get_key_value(&file)) {
        let documents = values::documents(file, text).unwrap_or_default();
        children.extend(documents.iter().flat_map(defined_in));
    }
    if children.is_empty() || !copy.objects(spec)?.is_empty() {
        return Ok(());
    }
    let children = listed(children.into_iter());
    Err(format!(
        "its values define {children}, and the import downloads no chart; {SAVE_THEM}"
    ))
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
        let field = "spec.source.helm.values";
        let mut documents = values::documents(field, text(&helm["values"]))
            .map_err(|problem| format!("{}: {}", problem.location, problem.message))?;
        if documents.len() > 1 || helm["values"].is_object() {
            return Err(format!(
                "its `{field}` is not a string with exactly one YAML document"
            ));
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
    only(
        given,
        "spec.source.helm.parameters[]",
        "name value forceString",
    )?;
    let (name, value) = (text(&given["name"]), text(&given["value"]));
    let is_text = given["value"].is_string() || given["value"].is_null();
    if !is_text || name.contains('[') || value.starts_with('{') || value.contains(['\\', '$']) {
        return Err(format!(
            "its parameter `{name}` is not a single plain value; move it to `valuesObject`"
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

fn directory(
    copy: &Checkout<'_>,
    given: &Value,
    spec: &mut Value,
    notes: &mut Notes,
) -> Result<(), String> {
    only(given, "spec.source.directory", "recurse include exclude")?;
    let is_recursive = given["recurse"] == true;
    if !is_recursive {
        // Argo CD looks into no folder below unless it is told to.
        spec["exclude"] = json!(["*/**"]);
    }
    let (include, exclude) = (pattern(&given["include"])?, pattern(&given["exclude"])?);
    if is_set(&spec["source"]) {
        return match include.or(exclude) {
            Some(_) => {
                Err("its `directory` has `include` or `exclude` patterns, and the import cannot list the files of a remote source".to_owned())
            }
            None => Ok(()),
        };
    }
    let prefix = format!("{}/", text(&spec["path"]));
    let is_seen = |name: &&str| is_recursive || !name.contains('/');
    let is_wanted = |name: &str| {
        include.as_ref().is_none_or(|it| it.is_match(name))
            && !exclude.as_ref().is_some_and(|it| it.is_match(name))
    };
    let mut others = copy
        .other_files
        .iter()
        .filter_map(|file| file.strip_prefix(&prefix));
    if others.any(|name| name.ends_with(".jsonnet") && is_seen(&name) && is_wanted(name)) {
        return Err("regraft does not run Jsonnet".to_owned());
    }
    for (file, text) in copy.texts_below(prefix.trim_end_matches('/')) {
        let name = &file[prefix.len()..];
        if is_seen(&name) && (!is_wanted(name) || text.contains("+argocd:skip-file-rendering")) {
            push(
                spec,
                "exclude",
                json!(format!("/{}", globset::escape(name))),
            );
        }
    }
    if include.is_some() || exclude.is_some() {
        notes.insert(
            "the import turned the patterns of `directory` into a fixed `exclude` list, which does not cover files that you add later".to_owned(),
        );
    }
    Ok(())
}

/// A pattern of `directory`, in which `*` and `**` both match any text.
fn pattern(given: &Value) -> Result<Option<globset::GlobMatcher>, String> {
    let Some(pattern) = given.as_str().filter(|it| !it.is_empty()) else {
        return Ok(None);
    };
    let glob =
        globset::Glob::new(&pattern.replace("**", "*")).map_err(|error| error.to_string())?;
    Ok(Some(glob.compile_matcher()))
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
