//! Follows the references of Flux's objects: to sources, ConfigMaps and Secrets.

use super::cluster::Cluster;
use super::kustomization::always_built;
use super::notes::taken_from_file;
use super::{FLUX_SYSTEM, is_kustomization, path_of};
use crate::Notes;
use crate::checkout::{Found, KUSTOMIZATIONS, normal};
use crate::fields::{entries, is_set, list, only, set, text, text_or};
use regraft_model::source::links::is_within;
use serde_json::{Value, json};

/// The fields of a GitRepository's `ref` and ours, the strongest first.
const GIT_REFS: [(&str, &str); 5] = [
    ("commit", "commit"),
    ("name", "ref"),
    ("semver", "semver"),
    ("tag", "tag"),
    ("branch", "branch"),
];

/// Fields of a GitRepository that are taken over, and fields that change no file.
const GIT_FIELDS: &str = "url ref ignore verify recurseSubmodules suspend secretRef proxySecretRef serviceAccountName \
    provider interval timeout sparseCheckout gitImplementation accessFrom";

/// The reference to the source of an object.
pub(super) fn source_ref(found: &Found) -> &Value {
    let spec = found.spec();
    let given = [&spec["chartRef"], &spec["chart"]["spec"]["sourceRef"]];
    given
        .into_iter()
        .find(|it| is_set(it))
        .unwrap_or(&spec["sourceRef"])
}

impl Cluster<'_> {
    pub(super) fn source_place(&self, from: &Found) -> Option<usize> {
        let to = source_ref(from);
        self.place(
            text(&to["kind"]),
            text_or(&to["namespace"], from.namespace()),
            text(&to["name"]),
        )
    }

    /// The object that a reference names, and its Kustomization. People apply some objects by hand, so a file counts too
    /// if it is the only one.
    fn find(&self, from: &Found, to: &Value) -> Result<(&Found, Option<usize>), String> {
        let (kind, name) = (text(&to["kind"]), text(&to["name"]));
        let namespace = text_or(&to["namespace"], from.namespace());
        if let Some(at) = self.place(kind, namespace, name) {
            return Ok((&self.objects[at].found, self.objects[at].parent));
        }
        let mut written = self.copy.written.iter().filter(|it| {
            (it.kind(), it.name()) == (kind, name)
                && !self.copy.patches.contains(&it.file)
                && text_or(&it.object["metadata"]["namespace"], namespace) == namespace
                && (it.cluster().is_none() || it.cluster() == self.name)
        });
        match written.next() {
            Some(first) if written.all(|it| it.object == first.object) => Ok((first, None)),
            Some(_) => Err(format!("several files define its {kind} `{name}`")),
            None => Err(format!("its {kind} `{name}` is not in this repository")),
        }
    }

    pub(super) fn source(&self, from: &Found) -> Result<&Found, String> {
        self.find(from, source_ref(from)).map(|(found, _)| found)
    }

    /// `path`, and `source` if the folder is not on the tracked branch.
    pub(super) fn folder(
        &self,
        from: &Found,
        path: &str,
        notes: &mut Notes,
    ) -> Result<Value, String> {
        let (to, path) = (source_ref(from), normal(path));
        match text(&to["kind"]) {
            "GitRepository" => self.git_folder(from, to, &path, notes),
            "ExternalArtifact" => {
                let copied = self.copied_from(text(&to["name"]), &path);
                let (from, to, path) =
                    copied.ok_or("no ArtifactGenerator copies its folder from Git")?;
                self.git_folder(from, to, &path, notes)
            }
            kind => Err(format!(
                "regraft cannot read manifests from a source of kind `{kind}`"
            )),
        }
    }

    fn git_folder(
        &self,
        from: &Found,
        to: &Value,
        path: &str,
        notes: &mut Notes,
    ) -> Result<Value, String> {
        let mut spec = json!({"path": if path.is_empty() { "." } else { path }});
        // Flux's installers create this one for the repository itself.
        let is_own = to["name"] == FLUX_SYSTEM && !self.is_live;
        let theirs = match self.find(from, to) {
            Err(_) if is_own => return Ok(spec),
            found => found?.0.spec(),
        };
        only(theirs, "GitRepository.spec", GIT_FIELDS)?;
        let mut refs = GIT_REFS
            .iter()
            .map(|(field, ours)| (*ours, text(&theirs["ref"][field])));
        let (field, name) = refs
            .find(|(_, name)| !name.is_empty())
            .unwrap_or(("branch", "master"));
        let is_here = (is_own || self.copy.is_this(text(&theirs["url"]), path))
            && matches!(field, "branch" | "ref")
            && self.copy.is_tracked(name);
        if !is_here {
            if is_set(&theirs["ignore"]) {
                notes.insert("regraft does not support `ignore` of the GitRepository; use `exclude` to leave out files".to_owned());
            }
            spec["source"] = json!({"url": theirs["url"], field: name});
            note_access(theirs, notes);
        } else if is_set(&theirs["verify"]) {
            notes.insert("Flux verifies the signatures of commits; set `verify` for this repository in regraft.yaml".to_owned());
        }
        if !is_here || self.copy.has("", &[".gitmodules"]) {
            set(&mut spec, "submodules", &theirs["recurseSubmodules"]);
        }
        Ok(spec)
    }

    /// The ArtifactGenerator, its reference to a repository, and the folder that it copies to a path of an artifact.
    fn copied_from(&self, artifact: &str, path: &str) -> Option<(&Found, &Value, String)> {
        let all = self.objects.iter().map(|it| &it.found);
        all.filter(|it| it.kind() == "ArtifactGenerator")
            .find_map(|generator| {
                let spec = generator.spec();
                let own = list(&spec["artifacts"])
                    .iter()
                    .find(|it| it["name"] == artifact)?;
                list(&own["copy"]).iter().find_map(|copy| {
                    // `@repository/apps/**` to `@artifact/`.
                    let (alias, from) = text(&copy["from"]).strip_prefix('@')?.split_once('/')?;
                    let to = normal(text(&copy["to"]).strip_prefix("@artifact")?);
                    let rest = is_within(path, &to).then(|| &path[to.len()..])?;
                    let mut sources = list(&spec["sources"]).iter();
                    let source =
                        sources.find(|it| it["alias"] == alias && it["kind"] == "GitRepository")?;
                    Some((
                        generator,
                        source,
                        normal(&format!("{}/{rest}", from.strip_suffix("**")?)),
                    ))
                })
            })
    }

    /// The entries of `valuesFrom` or `substituteFrom`, each with the `path` of its object in Git.
    pub(super) fn data(
        &self,
        from: &Found,
        references: &Value,
        notes: &mut Notes,
    ) -> Result<Value, String> {
        let located = list(references).iter().map(|to| {
            only(
                to,
                "spec.valuesFrom[]",
                "kind name valuesKey targetPath optional",
            )?;
            let (found, parent) = self.find(from, to)?;
            self.check_origin(found, notes)?;
            let mut ours = self.locate(found, parent).ok_or_else(|| {
                format!(
                    "it reads the {} `{}`, which a Kustomization may change with variables or patches",
                    found.kind(),
                    found.name()
                )
            })?;
            let fills_variables = |at: usize| is_set(&self.objects[at].found.spec()["postBuild"]);
            if parent.is_some_and(fills_variables) && self.may_be_encrypted(found) {
                let (kind, name) = (found.kind(), found.name());
                notes.insert(format!(
                    "regraft does not substitute `postBuild` variables in {kind} `{name}`; \
                     replace any `${{VAR}}` in its encrypted values"
                ));
            }
            for field in ["kind", "valuesKey", "targetPath", "optional"] {
                set(&mut ours, field, &to[field]);
            }
            Ok(ours)
        });
        located.collect()
    }

    /// A ConfigMap or Secret that no Kustomization applies may be a template, which a script fills in before it applies it.
    fn check_origin(&self, found: &Found, notes: &mut Notes) -> Result<(), String> {
        let is_in_cluster_folder =
            found.cluster().is_some() && self.copy.omitted_by(&found.file).is_none();
        let is_in_root = self.first(found).is_some();
        if self.applier(found).is_some() || (is_in_root && found.cluster().is_some()) {
            return Ok(());
        }
        // A Kustomization may read an object that it applies itself.
        let mut unbuilt = self.objects.iter().enumerate().filter(|(at, applied)| {
            is_kustomization(&applied.found) && !self.taken.contains_key(at)
        });
        let is_applied_later =
            unbuilt.any(|(_, applied)| is_within(&found.file, &path_of(&applied.found)));
        if !(is_in_root || is_in_cluster_folder || is_applied_later || self.is_encrypted(found)) {
            return Err(format!(
                "no Kustomization applies its {} `{}`, so the values in the cluster may differ from those in {}",
                found.kind(),
                found.name(),
                found.file
            ));
        }
        notes.insert(taken_from_file(found));
        Ok(())
    }

    /// Whether SOPS encrypted an object, or a patch for it.
    pub(super) fn is_encrypted(&self, found: &Found) -> bool {
        let mut encrypted = self
            .copy
            .written
            .iter()
            .filter(|it| is_set(&it.object["sops"]));
        encrypted.any(|it| {
            it.kind() == found.kind() && (it.name() == found.name() || it.file == found.file)
        })
    }

    /// The same, or a generator makes the Secret from files that may be encrypted.
    fn may_be_encrypted(&self, found: &Found) -> bool {
        let is_generated = KUSTOMIZATIONS.iter().any(|it| found.file.ends_with(it));
        self.is_encrypted(found) || found.kind() == "Secret" && is_generated
    }

    /// The variables of a Kustomization that come from a Secret or an encrypted ConfigMap.
    pub(super) fn encrypted_variables(&self, from: &Found) -> Vec<&str> {
        let build = &from.spec()["postBuild"];
        let all = list(&build["substituteFrom"])
            .iter()
            .filter_map(|to| Some(self.find(from, to).ok()?.0));
        let secret = all.filter(|it| it.kind() == "Secret" || self.is_encrypted(it));
        let names = secret
            .flat_map(|it| entries(&it.object["data"]).chain(entries(&it.object["stringData"])));
        names
            .map(|(name, _)| name.as_str())
            .filter(|it| build["substitute"][it].is_null())
            .collect()
    }

    /// The file, or else the folder, that gives the same data without Flux.
    fn locate(&self, found: &Found, parent: Option<usize>) -> Option<Value> {
        let is_named = |it: &Found| (it.kind(), it.name()) == (found.kind(), found.name());
        let is_same = |it: &Found| {
            ["data", "stringData"]
                .iter()
                .all(|field| it.object[field] == found.object[field])
        };
        let mut written = self
            .copy
            .written
            .iter()
            .filter(|it| it.file == found.file && is_named(it));
        // All encrypted values give one placeholder, so no comparison shows an encrypted patch.
        let theirs = parent.map_or(&Value::Null, |it| self.objects[it].found.spec());
        if is_set(&theirs["components"]) && self.may_be_encrypted(found) {
            return None;
        }
        let is_unpatched = !is_set(&theirs["patches"]) && self.copy.overlays_of(found).is_empty();
        if written.any(|it| match is_set(&it.object["sops"]) {
            true => is_unpatched,
            false => is_same(it),
        }) {
            return Some(json!({"name": found.name(), "path": found.file}));
        }
        // A topmost object has no parent, but the Kustomization of its folder may apply it too.
        let mut copies = self.objects.iter().filter(|it| it.found == *found);
        let Some(parent) = parent else {
            return self.locate(found, Some(copies.find_map(|it| it.parent)?));
        };
        let (spec, _) = self.taken.get(&parent)?.as_ref().ok()?;
        let folder = json!({"path": spec["path"], "postBuild": always_built()});
        let built = self.copy.objects(&folder).ok()?;
        built.iter().find(|it| is_named(it) && is_same(it))?;
        // A generator appends a hash, which changes with the data.
        let generators = self.copy.written.iter().filter(|it| it.file == found.file);
        let mut generated = generators
            .flat_map(|it| {
                ["configMapGenerator", "secretGenerator"].map(|field| list(&it.object[field]))
            })
            .flatten();
        let stem = found.name().rsplit_once('-').filter(|(stem, hash)| {
            hash.len() == 10 && generated.any(|it| stem.contains(text(&it["name"])))
        });
        Some(json!({"name": stem.map_or(found.name(), |(stem, _)| stem), "path": spec["path"]}))
    }
}

/// Notes what a source needs in `regraft.yaml`, and the checks that end with Flux.
pub(super) fn note_access(source: &Value, notes: &mut Notes) {
    let fields = [
        "secretRef",
        "certSecretRef",
        "serviceAccountName",
        "insecure",
    ];
    if fields.iter().any(|it| is_set(&source[it]))
        || text_or(&source["provider"], "generic") != "generic"
    {
        notes.insert(format!(
            "add {} to `sources` in regraft.yaml",
            text(&source["url"])
        ));
    }
    if is_set(&source["verify"]) {
        let is_git = is_set(&source["url"]) && !text(&source["url"]).starts_with("oci://");
        let note = match is_git {
            true => {
                "Flux verifies the signatures of the source; set `verify` under `sources` in regraft.yaml"
            }
            false => "regraft pins the content of the source, and does not verify its signature",
        };
        notes.insert(note.to_owned());
    }
}
