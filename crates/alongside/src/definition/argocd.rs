//! The builds of an Application.

use super::{Definition, Part, UNKNOWN, without_empty};
use crate::argocd::{OCI_MANIFESTS, sources};
use crate::{Origin, first_of, items, resolved, text, typed};
use regraft_model::build_options::Image;
use regraft_model::sources::{GitRef, Source, is_commit_id, is_plain_name};
use serde_json::{Value, json};

impl Definition<'_> {
    pub(super) fn application(
        &self,
        read: &dyn Fn(&str) -> Option<Value>,
    ) -> Result<Vec<Part>, String> {
        if self.live.0["status"]["hasOciManifests"] == true {
            return Err(OCI_MANIFESTS.to_owned());
        }
        let all = sources(&self.object.0["spec"]).iter();
        let built = all.filter(|source| source["ref"].is_null() || !source["path"].is_null());
        built
            .map(|source| self.of_source(source.clone(), read))
            .collect()
    }

    fn of_source(
        &self,
        mut source: Value,
        read: &dyn Fn(&str) -> Option<Value>,
    ) -> Result<Part, String> {
        let mut part = Part {
            path: resolved("", text(&source["path"])),
            namespace: first_of([self.object.text("/spec/destination/namespace"), "default"])
                .to_owned(),
            ..Part::default()
        };
        let (url, version) = (
            text(&source["repoURL"]).trim_end_matches('/'),
            text(&source["targetRevision"]),
        );
        let root = match text(&source["chart"]) {
            _ if url.starts_with("oci://") => part.mount_chart(url, version)?,
            "" => self
                .elsewhere(&source)?
                .map(|git| part.mount(git, text(&source["path"])))
                .unwrap_or_default(),
            chart if url.contains("://") => part.mount_chart(&format!("{url}/{chart}"), version)?,
            chart => part.mount_chart(&format!("oci://{url}/{chart}"), version)?,
        };
        // Image Updater writes these files.
        let (name, namespace) = (self.object.name(), self.object.namespace());
        for suffix in [
            String::new(),
            format!("-{name}"),
            format!("-{namespace}_{name}"),
        ] {
            let file = resolved(&part.path, &format!(".argocd-source{suffix}.yaml"));
            if let Some(overrides) = read(&file) {
                part.overrides.push(file);
                merge(&mut source, overrides);
            }
        }
        if !source["plugin"].is_null() || self.live.text("/status/sourceType") == "Plugin" {
            return Err("a plugin builds it".to_owned());
        }
        part.directory = Some(source["directory"].clone());
        part.options.sources.submodules = true;
        self.add_helm(&mut part, &source, &root)?;
        self.add_kustomize(&mut part, &source);
        Ok(part)
    }

    /// The repository of a source, unless it is the branch that regraft reads.
    fn elsewhere(&self, source: &Value) -> Result<Option<Source>, String> {
        let origin = Origin::new(text(&source["repoURL"]), text(&source["targetRevision"]));
        let at = match origin.reference.clone() {
            _ if origin.is_same(&self.origin) => return Ok(None),
            name if is_commit_id(&name) => GitRef::Commit(name),
            name if name.contains(['*', '^', '~', '<', '>', ' ']) => GitRef::Semver(name),
            name => GitRef::Name(name),
        };
        self.git(&origin, at).map(Some)
    }

    fn add_helm(&self, part: &mut Part, source: &Value, root: &str) -> Result<(), String> {
        let given = &source["helm"];
        let mut file = |path: &Value| self.file(part, root, &self.expand(source, text(path)));
        let files =
            Result::<Vec<_>, _>::from_iter(items(&given["valueFiles"]).iter().map(&mut file))?;
        let mut parameters = Vec::from_iter(items(&given["parameters"]).iter().map(|parameter| {
            let value = match self.expand(source, text(&parameter["value"])) {
                list if list.starts_with('{') && list.ends_with('}') => list,
                value => value.replace("\\,", ",").replace(',', "\\,"),
            };
            let flag = if parameter["forceString"] == true {
                "set-string"
            } else {
                "set"
            };
            json!({"flag": flag, "name": parameter["name"], "value": value})
        }));
        for parameter in items(&given["fileParameters"]) {
            parameters.push(json!({"flag": "set-file", "name": parameter["name"], "value": file(&parameter["path"])?}));
        }
        part.add(json!({
            "values": Vec::from_iter(given["values"].as_str().filter(|_| given["valuesObject"].is_null())),
            "parameters": parameters,
            "hasPatterns": !files.is_empty(),
            "ignoresMissing": given["ignoreMissingValueFiles"],
            "skipsSchema": given["skipSchemaValidation"],
        }));
        let helm = &mut part.options.helm;
        (helm.values_files, helm.values) = (files, typed(&given["valuesObject"]));
        (helm.release, helm.namespace) = (typed(&given["releaseName"]), typed(&given["namespace"]));
        (helm.kube_version, helm.api_versions) =
            (typed(&given["kubeVersion"]), typed(&given["apiVersions"]));
        helm.skip_crds = given["skipCrds"] == true;
        Ok(())
    }

    /// The path of a chart's input, with a slash before it. Mounts the source that holds it.
    fn file(&self, part: &mut Part, root: &str, file: &str) -> Result<String, String> {
        let named = file.strip_prefix('$').and_then(|file| file.split_once('/'));
        let path = match (named, file.strip_prefix('/')) {
            _ if file.contains("://") => return Err("one of its values files is a URL".to_owned()),
            (Some((name, path)), _) => {
                let mut all = sources(&self.object.0["spec"]).iter();
                let source = all.find(|source| source["ref"] == name && is_plain_name(name));
                match self.elsewhere(source.ok_or(
                    "a values file begins with `$NAME/`, but no source has a matching `ref`",
                )?)? {
                    Some(source) => {
                        part.options
                            .sources
                            .named
                            .insert(format!("ref-{name}"), source);
                        resolved(&format!("$ref-{name}"), path)
                    }
                    None => resolved("", path),
                }
            }
            (None, Some(path)) => resolved(root, path),
            (None, None) => resolved(&part.path, file),
        };
        Ok(format!("/{path}"))
    }

    fn add_kustomize(&self, part: &mut Part, source: &Value) {
        let (given, options) = (&source["kustomize"], &mut part.options.kustomize);
        (options.target_namespace, options.components) =
            (typed(&given["namespace"]), typed(&given["components"]));
        options.images = items(&given["images"])
            .iter()
            .map(|written| image(&self.expand(source, text(written))))
            .collect();
        let expanded = |map: &Value| {
            let entries = map.as_object()?.iter();
            Some(Value::from_iter(entries.map(|(name, value)| {
                (name, self.expand(source, text(value)))
            })))
        };
        let labels = expanded(&given["commonLabels"]).map(|pairs| {
            json!([{"pairs": pairs, "includeSelectors": given["labelWithoutSelector"] != true, "includeTemplates": given["labelIncludeTemplates"] == true}])
        });
        let annotations = expanded(&given["commonAnnotations"])
            .filter(|_| given["commonAnnotationsEnvsubst"] == true);
        let replicas = items(&given["replicas"]).iter().map(|entry| {
            json!({"name": entry["name"], "count": entry["count"].as_u64().or(text(&entry["count"]).parse().ok())})
        });
        let edits = json!({
            "namePrefix": given["namePrefix"],
            "nameSuffix": given["nameSuffix"],
            "labels": labels,
            "commonAnnotations": annotations.as_ref().unwrap_or(&given["commonAnnotations"]),
            "replicas": Vec::from_iter(replicas),
            "patches": given["patches"],
        });
        part.add(json!({"kustomization": without_empty(edits), "ignoresMissing": given["ignoreMissingComponents"]}));
    }

    /// Fills in Argo CD's build environment. The revision stays unknown: with it, each commit would change the application.
    fn expand(&self, source: &Value, written: &str) -> String {
        let variables = [
            ("NAMESPACE", self.object.text("/spec/destination/namespace")),
            ("NAME", self.object.name()),
            ("PROJECT_NAME", self.object.text("/spec/project")),
            ("SOURCE_PATH", text(&source["path"])),
            ("SOURCE_REPO_URL", text(&source["repoURL"])),
            ("SOURCE_TARGET_REVISION", text(&source["targetRevision"])),
            ("REVISION_SHORT_8", UNKNOWN),
            ("REVISION_SHORT", UNKNOWN),
            ("REVISION", UNKNOWN),
        ];
        let expand = |part: &str| {
            variables
                .iter()
                .fold(part.to_owned(), |part, (name, value)| {
                    part.replace(&format!("${{ARGOCD_APP_{name}}}"), value)
                        .replace(&format!("$ARGOCD_APP_{name}"), value)
                })
        };
        Vec::from_iter(written.split("$$").map(expand)).join("$")
    }
}

/// A JSON merge patch, whose nulls stay.
fn merge(value: &mut Value, later: Value) {
    match (value, later) {
        (Value::Object(fields), Value::Object(later)) => {
            for (name, value) in later {
                merge(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (value, later) => *value = later,
    }
}

/// Reads `[OLD=]NAME[:TAG][@DIGEST]`.
fn image(written: &str) -> Image {
    let (old, new) = written.split_once('=').unwrap_or(("", written));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (name, tag) = new
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
        .unwrap_or((new, ""));
    Image {
        name: first_of([old, name]).to_owned(),
        new_name: name.to_owned(),
        new_tag: tag.to_owned(),
        digest: digest.to_owned(),
    }
}
