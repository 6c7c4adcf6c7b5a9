//! The Applications of an ApplicationSet, as far as the repository tells.

use super::Installation;
use super::source::repository;
use super::template::{Syntax, flat, normalized};
use crate::checkout::{Found, folder_of};
use crate::fields::{entries, is_set, list, merge, only, set, text};
use crate::{MAX_FOLLOWED, Notes, values};
use data_encoding::BASE64;
use globset::GlobBuilder;
use serde_json::{Value, json};

/// Argo CD's name for the cluster that it runs in.
pub(super) const IN_CLUSTER: &str = "in-cluster";
pub(crate) const OWN_SERVER: &str = "https://kubernetes.default.svc";
const KNOWN: &str = "generators template goTemplate goTemplateOptions syncPolicy strategy preservedFields \
    ignoreApplicationDifferences applyNestedSelectors";

struct Generators<'a> {
    argo: Installation<'a>,
    syntax: Syntax,
    notes: &'a mut Notes,
}

pub(super) fn applications(
    argo: Installation<'_>,
    of: &Found,
    notes: &mut Notes,
) -> Result<Vec<Found>, String> {
    let spec = of.spec();
    only(spec, "spec", KNOWN)?;
    notes.insert(format!(
        "ApplicationSet {} became a fixed list of Applications; when you add a folder or a cluster, write its Application yourself",
        of.name()
    ));
    if spec["strategy"]["type"] == "RollingSync" {
        notes.insert("the import did not convert the steps of `RollingSync`; write them as `rollout` or `dependsOn`".to_owned());
    }
    let updates = text(&spec["syncPolicy"]["applicationsSync"]);
    if is_set(&spec["ignoreApplicationDifferences"])
        || matches!(updates, "create-only" | "create-delete")
    {
        notes.insert("the ApplicationSet lets its Applications differ from the template; compare them with the cluster".to_owned());
    }
    let syntax = match is_set(&spec["goTemplate"]) {
        true => Syntax::Go,
        false => Syntax::Plain,
    };
    // Labels and most annotations change no object, and may need functions that the import lacks.
    let (name, template) = (
        &spec["template"]["metadata"]["name"],
        &spec["template"]["spec"],
    );
    let template = json!({"kind": "Application", "metadata": {"name": name, "namespace": of.namespace()}, "spec": template});
    let (mut generators, mut all) = (
        Generators {
            argo,
            syntax,
            notes,
        },
        Vec::new(),
    );
    for generator in list(&spec["generators"]) {
        for parameters in generators.run(generator)? {
            let mut object = syntax.fill(&template, &parameters)?;
            let annotations = &spec["template"]["metadata"]["annotations"];
            object["metadata"]["annotations"] = syntax.fill_known(annotations, &parameters);
            all.push(Found {
                file: of.file.clone(),
                object,
            });
        }
    }
    match all.is_empty() {
        true => Err("its generators find nothing in this repository".to_owned()),
        false => Ok(all),
    }
}

/// The clusters whose Secrets are readable in the repository, and Argo CD's own.
pub(super) fn clusters(argo: Installation<'_>) -> Vec<Value> {
    let cluster = |secret: &Value| {
        let [name, server] = ["name", "server"].map(|key| {
            let decoded = || {
                String::from_utf8(
                    BASE64
                        .decode(secret["data"][key].as_str()?.as_bytes())
                        .ok()?,
                )
                .ok()
            };
            let value = secret["stringData"][key]
                .as_str()
                .map(str::to_owned)
                .or_else(decoded);
            value.filter(|it| !it.starts_with("ENC["))
        });
        Some(json!({"name": name?, "server": server?, "metadata": secret["metadata"]}))
    };
    let mut all: Vec<Value> = Vec::new();
    for secret in argo.settings.iter().filter(|it| it.kind() == "Secret") {
        // Each Argo CD has its own name for the cluster that it runs in.
        let is_elsewhere = secret.cluster().is_some_and(|name| name != argo.home);
        let is_known_here = |it: &Value| !(is_elsewhere && it["server"] == OWN_SERVER);
        all.extend(cluster(&secret.object).filter(is_known_here));
    }
    let mut own = all.iter().filter(|it| it["server"] == OWN_SERVER);
    if own
        .next()
        .is_some_and(|first| own.any(|it| it["name"] != first["name"]))
    {
        all.retain(|it| it["server"] != OWN_SERVER);
    }
    if !all.iter().any(|it| it["server"] == OWN_SERVER) {
        all.push(json!({"name": IN_CLUSTER, "server": OWN_SERVER}));
    }
    all
}

impl Generators<'_> {
    /// The parameters of each Application.
    fn run(&mut self, generator: &Value) -> Result<Vec<Value>, String> {
        let kinds: Vec<_> = entries(generator)
            .filter(|(kind, _)| *kind != "selector")
            .collect();
        let [(kind, given)] = kinds[..] else {
            return Err(
                "one of its generators is empty, or combines several generator types in one entry"
                    .to_owned(),
            );
        };
        let mut all = match kind.as_str() {
            "list" => only(given, kind, "elements").map(|()| list(&given["elements"]).to_vec())?,
            "git" => self.git(given)?,
            "clusters" => self.clusters(given)?,
            "matrix" => self.matrix(given)?,
            _ => return Err(format!("the import cannot run the generator `{kind}`")),
        };
        for parameters in &mut all {
            let values = self.syntax.fill(&given["values"], parameters)?;
            set(parameters, "values", &values);
        }
        all.retain(|it| selects(&generator["selector"], it));
        Ok(all)
    }

    fn clusters(&mut self, given: &Value) -> Result<Vec<Value>, String> {
        only(given, "clusters", "selector values")?;
        self.notes.insert(
            "the import knows only the clusters whose Secrets are in this repository".to_owned(),
        );
        let mut all = clusters(self.argo);
        // Any selector leaves out a cluster without a Secret.
        let selects_all = !entries(&given["selector"]).any(|(_, it)| is_set(it));
        all.retain(|it| {
            selects_all
                || (is_set(&it["metadata"])
                    && selects(&given["selector"], &it["metadata"]["labels"]))
        });
        for cluster in &mut all {
            cluster["nameNormalized"] = json!(normalized(text(&cluster["name"])));
        }
        Ok(all)
    }

    /// The second generator may use the parameters of the first, which win over its own.
    fn matrix(&mut self, given: &Value) -> Result<Vec<Value>, String> {
        only(given, "matrix", "generators")?;
        let [first, second] = list(&given["generators"]) else {
            return Err("its `matrix` generator needs exactly two generators".to_owned());
        };
        let mut all = Vec::new();
        for outer in self.run(first)? {
            for mut inner in self.run(&self.syntax.fill_known(second, &outer))? {
                merge(&mut inner, &outer);
                all.push(inner);
            }
            if all.len() > MAX_FOLLOWED {
                return Err(format!(
                    "it generates more than {MAX_FOLLOWED} Applications"
                ));
            }
        }
        Ok(all)
    }

    fn git(&self, given: &Value) -> Result<Vec<Value>, String> {
        only(
            given,
            "git",
            "repoURL revision directories files values pathParamPrefix requeueAfterSeconds",
        )?;
        let source = json!({"repoURL": given["repoURL"], "targetRevision": given["revision"]});
        let copy = self.argo.copy;
        if is_set(&repository(copy, &source, "")) {
            return Err("its generator reads another repository or branch".to_owned());
        }
        let (prefix, mut all) = (text(&given["pathParamPrefix"]), Vec::new());
        let is_wanted = patterns(given, "directories")?;
        let is_shown =
            |path: &str| !path.is_empty() && !path.split('/').any(|it| it.starts_with('.'));
        for folder in copy
            .sources
            .folders("")
            .filter(|it| is_shown(it) && is_wanted(it))
        {
            all.push(self.path(prefix, folder, ""));
        }
        let is_wanted = patterns(given, "files")?;
        if let Some(file) = copy.other_files.iter().find(|file| is_wanted(file)) {
            return Err(format!(
                "its generator reads {file}, and the import reads only YAML and JSON files"
            ));
        }
        for (file, text) in copy.texts.iter().filter(|(file, _)| is_wanted(file)) {
            let documents = values::documents(file, text).map_err(|problem| {
                format!(
                    "its generator reads {}: {}",
                    problem.location, problem.message
                )
            })?;
            // Argo CD reads the first document. An empty file gives an Application too.
            let several = match documents.into_iter().next() {
                Some(Value::Array(several)) => several,
                first => vec![first.unwrap_or_else(|| json!({}))],
            };
            let name = file.rsplit('/').next().unwrap_or_default();
            for mut parameters in several {
                merge(&mut parameters, &self.path(prefix, folder_of(file), name));
                all.push(parameters);
            }
        }
        Ok(all)
    }

    /// The parameters that describe a folder, or a file in it.
    fn path(&self, prefix: &str, folder: &str, file: &str) -> Value {
        let segments: Vec<&str> = folder.split('/').collect();
        let name = segments.last().copied().unwrap_or_default();
        let mut names = json!({"path": {
            "path": folder,
            "segments": segments,
            "basename": name,
            "basenameNormalized": normalized(name),
            "filename": file,
            "filenameNormalized": normalized(file),
        }});
        if self.syntax == Syntax::Plain {
            names = json!(flat(&names));
            names["path"] = json!(folder);
            for (number, segment) in segments.iter().enumerate() {
                names[format!("path[{number}]")] = json!(segment);
            }
        }
        match prefix {
            "" => names,
            prefix => json!({prefix: names}),
        }
    }
}

/// Tests a path against `directories` or `files`. An exclusion wins. For files, `*` also matches `/`, as by Argo CD's default.
fn patterns(given: &Value, field: &str) -> Result<impl Fn(&str) -> bool, String> {
    let mut all = Vec::new();
    for entry in list(&given[field]) {
        let glob = GlobBuilder::new(text(&entry["path"]))
            .literal_separator(field != "files")
            .build();
        all.push((
            glob.map_err(|error| error.to_string())?.compile_matcher(),
            is_set(&entry["exclude"]),
        ));
    }
    Ok(move |path: &str| {
        let matching = all.iter().filter(|(glob, _)| glob.is_match(path));
        matching.map(|(_, excludes)| *excludes).max() == Some(false)
    })
}

/// Evaluates a label selector of Kubernetes.
fn selects(selector: &Value, labels: &Value) -> bool {
    let labels = json!(flat(labels));
    let holds = |rule: &Value| {
        let value = &labels[text(&rule["key"])];
        match text(&rule["operator"]) {
            "In" => list(&rule["values"]).contains(value),
            "NotIn" => !list(&rule["values"]).contains(value),
            "Exists" => !value.is_null(),
            "DoesNotExist" => value.is_null(),
            _ => false,
        }
    };
    entries(&selector["matchLabels"]).all(|(key, value)| labels[key] == *value)
        && list(&selector["matchExpressions"]).iter().all(holds)
}
