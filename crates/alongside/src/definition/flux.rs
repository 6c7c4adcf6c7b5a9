//! The builds of a Kustomization and of a HelmRelease.

use super::{Definition, Part, UNKNOWN, fill_unknown, is_named, without_empty};
use crate::artifacts::{OVERLAYS, Overlays};
use crate::kinds::{GIT_REPOSITORY, HELM_CHART, HELM_REPOSITORY, INPUT_PROVIDER, OCI_REPOSITORY};
use crate::places::followed_by;
use crate::{Origin, digest, first_of, items, resolved, text, typed};
use regraft_model::Object;
use regraft_model::sources::GitRef;
use serde_json::{Value, json};

/// Flux shortens the name of a release beyond this.
const MAX_RELEASE_BYTES: usize = 53;

impl Definition<'_> {
    pub(super) fn kustomization(&self) -> Result<Part, String> {
        let spec = &self.object.0["spec"];
        let mut part = self.part();
        self.enter(
            &mut part,
            &self.source(&spec["sourceRef"])?,
            text(&spec["path"]),
        )?;
        part.options.kustomize = typed(spec);
        let (variables, mut lacks_variables) = (&mut part.options.variables.values, false);
        for reference in items(&spec["postBuild"]["substituteFrom"]) {
            let data = self.settings(reference);
            lacks_variables |= data.is_none();
            variables.append(&mut data.map(typed).unwrap_or_default());
        }
        variables.append(&mut typed(&spec["postBuild"]["substitute"]));
        part.is_partial |= lacks_variables;
        part.add(json!({
            "lacksVariables": lacks_variables || spec["postBuild"]["substituteStrategy"] == "Always",
            "ignoresMissing": spec["ignoreMissingComponents"],
            "mergesImages": !items(&spec["images"]).is_empty(),
            "kustomization": without_empty(json!({"namePrefix": spec["namePrefix"], "nameSuffix": spec["nameSuffix"]})),
        }));
        Ok(part)
    }

    pub(super) fn release(&self) -> Result<Part, String> {
        let spec = &self.object.0["spec"];
        let chart = match spec.get("chartRef") {
            Some(reference) if reference["kind"] == HELM_CHART.kind => {
                self.source(reference)?.0["spec"].take()
            }
            Some(reference) => json!({"sourceRef": reference}),
            None => spec["chart"]["spec"].clone(),
        };
        let (mut part, source) = (self.part(), self.source(&chart["sourceRef"])?);
        let (url, name) = (source.text("/spec/url"), text(&chart["chart"]));
        let root = if source.kind() == HELM_REPOSITORY.kind {
            part.mount_chart(
                &format!("{}/{name}", url.trim_end_matches('/')),
                text(&chart["version"]),
            )?
        } else if source.kind() == OCI_REPOSITORY.kind && self.link.paths.is_empty() {
            let [digest, range, tag] =
                ["digest", "semver", "tag"].map(|field| text(&source.0["spec"]["ref"][field]));
            part.mount_chart(url, first_of([digest, range, tag, "latest"]))?
        } else {
            self.enter(&mut part, &source, name)?
        };
        let (helm, files) = (&mut part.options.helm, items(&chart["valuesFiles"]));
        helm.release = self.release_name();
        let overlays: Overlays = typed(&source.0[OVERLAYS]);
        let listed = files.iter().map(|file| resolved(&root, text(file)));
        helm.values_files = overlays
            .values_files
            .into_iter()
            .chain(listed)
            .map(|file| format!("/{file}"))
            .collect();
        helm.values = typed(&spec["values"]);
        // By default, an upgrade leaves them alone.
        helm.skip_crds = !text(&spec["upgrade"]["crds"]).starts_with("Create");
        part.is_partial |= spec["upgrade"]["preserveValues"] == true;
        part.add(json!({
            "replacesDefaults": !files.is_empty() || overlays.replaces_defaults,
            "ignoresMissing": chart["ignoreMissingValuesFiles"],
            "skipsSchema": spec["upgrade"]["disableSchemaValidation"],
            "postRenderers": Vec::from_iter(items(&spec["postRenderers"]).iter().map(|renderer| &renderer["kustomize"])),
        }));
        self.add_values_from(&mut part);
        Ok(part)
    }

    /// Whether no commit to a live source gives other files.
    pub(super) fn is_fixed(&self, source: &Object) -> bool {
        source.kind() == HELM_REPOSITORY.kind
            || (source.kind() != INPUT_PROVIDER.kind && !self.link.paths.is_empty())
    }

    fn part(&self) -> Part {
        let namespace = first_of([
            self.object.text("/spec/targetNamespace"),
            self.object.namespace(),
        ]);
        Part {
            namespace: namespace.to_owned(),
            ..Part::default()
        }
    }

    fn source(&self, reference: &Value) -> Result<Object, String> {
        let live = self
            .live_sources
            .iter()
            .find(|source| is_named(reference, source));
        let mut source = self.in_git(reference).or(live).cloned().ok_or_else(|| {
            format!(
                "regraft cannot see the {} {}",
                text(&reference["kind"]),
                text(&reference["name"])
            )
        })?;
        fill_unknown(&mut source.0, live.map_or(&Value::Null, |live| &live.0));
        Ok(source)
    }

    /// Builds a folder of a repository or of an artifact. Returns the root of their files.
    fn enter(&self, part: &mut Part, source: &Object, folder: &str) -> Result<String, String> {
        if typed::<Overlays>(&source.0[OVERLAYS]).is_composed {
            return Err("its ArtifactGenerator puts it together from several paths".to_owned());
        }
        if source.kind() != GIT_REPOSITORY.kind {
            // A pipeline may have changed the files on their way into the artifact.
            (part.path, part.is_partial) = (
                self.link
                    .paths
                    .first()
                    .ok_or("its source is an artifact, not a Git repository")?
                    .clone(),
                true,
            );
            return Ok(String::new());
        }
        let spec = &source.0["spec"];
        part.options.sources.submodules = spec["recurseSubmodules"] == true;
        part.is_partial = spec["include"].is_array();
        let followed = followed_by(source).map(|(origin, _)| origin);
        if followed
            .as_ref()
            .is_some_and(|origin| origin.is_same(&self.origin))
        {
            part.path = resolved("", folder);
            return Ok(String::new());
        }
        let names = ["commit", "name", "semver", "tag"].map(|field| text(&spec["ref"][field]));
        let origin = followed.unwrap_or_else(|| Origin::new(text(&spec["url"]), first_of(names)));
        let at = match names.iter().position(|name| !name.is_empty()) {
            Some(index) => [GitRef::Commit, GitRef::Name, GitRef::Semver, GitRef::Tag][index],
            None => GitRef::Branch,
        };
        Ok(part.mount(self.git(&origin, at(origin.reference.clone()))?, folder))
    }

    /// The data of a ConfigMap in Git. A build gets no value of a Secret.
    fn settings(&self, reference: &Value) -> Option<&Value> {
        Some(
            &self
                .in_git(reference)
                .filter(|holder| holder.kind() == "ConfigMap")?
                .0["data"],
        )
    }

    fn add_values_from(&self, part: &mut Part) {
        let (mut values, mut parameters) = (Vec::new(), Vec::new());
        for reference in self.object.list("/spec/valuesFrom") {
            let key = first_of([text(&reference["valuesKey"]), "values.yaml"]);
            let held = self.settings(reference).map(|data| text(&data[key]));
            part.is_partial |= held.is_none();
            let (flag, value) = match held {
                None => ("set-literal", UNKNOWN),
                Some(value) if reference["literal"] == true => ("set-literal", value),
                Some(value) if value.starts_with(['"', '\'']) => {
                    ("set-string", value.trim_matches(['"', '\'']))
                }
                Some(value) => ("set", value),
            };
            match text(&reference["targetPath"]) {
                "" => values.extend(held),
                name => parameters.push(json!({"flag": flag, "name": name, "value": value})),
            }
        }
        part.add(json!({"values": values, "parameters": parameters}));
    }

    fn release_name(&self) -> String {
        let prefixed = format!(
            "{}-{}",
            self.object.text("/spec/targetNamespace"),
            self.object.name()
        );
        match first_of([
            self.object.text("/spec/releaseName"),
            prefixed.trim_start_matches('-'),
        ]) {
            name if name.len() > MAX_RELEASE_BYTES => format!("{name:.40}-{:.12}", digest(name)),
            name => name.to_owned(),
        }
    }
}
