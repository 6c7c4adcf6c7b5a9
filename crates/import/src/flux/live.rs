//! The Kustomizations and HelmReleases in a cluster. Builds of the working copy only show where their files are.

use super::cluster::{Cluster, Converted};
use super::secrecy::{may_hold_secrets, unexplained_field};
use super::{drafts, is_kustomization, path_of};
use crate::checkout::{Checkout, Found, cluster_of};
use crate::fields::{is_set, list, merge, set, text, text_or};
use crate::live::{LiveObjects, data_references, pin};
use crate::{Import, Notes, values};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Owners that are followed from one object. They may apply each other.
const MAX_OWNERS: usize = 16;

/// For the place of a live object, the same object in its Kustomization's build.
type Built = BTreeMap<usize, Found>;

pub(crate) fn take(copy: &Checkout<'_>, live: &LiveObjects, name: &str, import: &mut Import) {
    let mut objects: Vec<&Found> = live.objects.iter().collect();
    objects.sort_by_cached_key(|found| {
        owners(live, found)
            .filter(|owner| !std::ptr::eq(*owner, *found))
            .count()
    });
    let folder = objects
        .iter()
        .find_map(|found| cluster_of(&format!("{}/", path_of(found))));
    let mut cluster = Cluster::empty(copy, folder);
    cluster.is_live = true;
    let mut waiting = Vec::new();
    for found in objects {
        let owner = owners(live, found)
            .next()
            .filter(|owner| is_kustomization(owner));
        let parent = owner.and_then(|owner| cluster.first(owner));
        waiting.extend(cluster.add(vec![found.clone()], parent));
    }
    let mut built = Built::new();
    while let Some(at) = cluster.next_ready(&mut waiting) {
        let taken = convert(&cluster, live, at).map(|(spec, notes, objects)| {
            if is_kustomization(&cluster.objects[at].found) {
                add_built(&mut cluster, live, at, objects, &mut built);
            }
            (spec, notes)
        });
        cluster.taken.insert(at, taken);
    }
    refuse_secrets(&mut cluster, live, &built);
    drafts::add(&cluster, name, import);
}

/// The HelmRelease or Kustomization that applied an object, then the one that applied that, and so on.
pub(super) fn owners<'a>(
    live: &'a LiveObjects,
    found: &Found,
) -> impl Iterator<Item = &'a Found> + use<'a> {
    let owner = move |found: &Found| {
        let labels = &found.object["metadata"]["labels"];
        [("helm", "HelmRelease"), ("kustomize", "Kustomization")]
            .into_iter()
            .find_map(|(controller, kind)| {
                let label =
                    |name: &str| labels[format!("{controller}.toolkit.fluxcd.io/{name}")].as_str();
                let key = (label("name")?, label("namespace")?, kind);
                live.objects
                    .iter()
                    .find(|unit| (unit.name(), unit.namespace(), unit.kind()) == key)
            })
    };
    let next = move |found: &&'a Found| owner(found).filter(|owner| !std::ptr::eq(*owner, *found));
    std::iter::successors(owner(found), next).take(MAX_OWNERS)
}

fn convert(cluster: &Cluster<'_>, live: &LiveObjects, at: usize) -> Result<Converted, String> {
    let (mut found, mut own_notes) = (cluster.objects[at].found.clone(), Notes::new());
    let references = data_references(&found).cloned().collect();
    if cluster
        .data(&found, &references, &mut Notes::new())
        .is_err()
        && let Some(inlined) = with_config_maps(live, &found)
    {
        found = inlined;
        own_notes.insert(
            "the Application contains a copy of the current values of the cluster's ConfigMaps"
                .to_owned(),
        );
    }
    let (mut spec, mut notes, objects) = cluster.convert(&found)?;
    notes.extend(own_notes);
    if objects.is_empty() && cluster.children(at).next().is_some() {
        return Err("it applies Flux's objects from files that this working copy lacks; run the import in a clone of the repository that has those files".to_owned());
    }
    if is_set(&spec["source"]["chart"]) {
        let artifact = cluster
            .source(&found)
            .ok()
            .filter(|source| source.kind() == "OCIRepository");
        // A first install has no history until it ends.
        let status = &found.object["status"];
        let released = status
            .pointer("/history/0/chartVersion")
            .unwrap_or(&status["lastAttemptedRevision"]);
        let running = artifact.map_or(
            released,
            |source| &source.object["status"]["artifact"]["revision"],
        );
        let mut version = spec["source"]["version"].clone();
        pin(
            &mut version,
            text(running).split('@').next().unwrap_or_default(),
            &mut notes,
        );
        set(&mut spec, "source.version", &version);
    }
    Ok((spec, notes, objects))
}

/// The object with the data of its ConfigMaps in its spec; none if it also reads something that may be secret.
fn with_config_maps(live: &LiveObjects, found: &Found) -> Option<Found> {
    let (from, into) = if is_kustomization(found) {
        (
            "/spec/postBuild/substituteFrom",
            "spec.postBuild.substitute",
        )
    } else {
        ("/spec/valuesFrom", "spec.values")
    };
    let (mut inlined, mut all) = (found.clone(), json!({}));
    for reference in list(&inlined.object.pointer_mut(from)?.take()) {
        if reference["kind"] != "ConfigMap" || is_set(&reference["targetPath"]) {
            return None;
        }
        let key = (
            found.namespace().to_owned(),
            text(&reference["name"]).to_owned(),
        );
        let data = match live.config_maps.get(&key)? {
            None if is_set(&reference["optional"]) => continue,
            Some(map) if !may_hold_secrets(live, map) => &map.object["data"],
            _ => return None,
        };
        let documents = if is_kustomization(found) {
            vec![data.clone()]
        } else {
            let file = text_or(&reference["valuesKey"], "values.yaml");
            values::documents(file, data[file].as_str()?).ok()?
        };
        for document in documents.iter().filter(|document| document.is_object()) {
            merge(&mut all, document);
        }
    }
    let own: &Value = into
        .split('.')
        .fold(&found.object, |value, key| &value[key]);
    if own.is_object() {
        merge(&mut all, own);
    }
    set(&mut inlined.object, into, &all);
    Some(inlined)
}

/// Adds the build of a Kustomization. The live version of an object stands for the built one.
fn add_built(
    cluster: &mut Cluster<'_>,
    live: &LiveObjects,
    parent: usize,
    objects: Vec<Found>,
    built: &mut Built,
) {
    for found in objects {
        let Some(at) = cluster.first(&found).filter(|at| *at < live.objects.len()) else {
            cluster.add(vec![found], Some(parent));
            continue;
        };
        cluster.objects[at].found.file.clone_from(&found.file);
        if cluster.objects[at].parent != Some(parent) {
            cluster.add(vec![cluster.objects[at].found.clone()], Some(parent));
        }
        built.insert(at, found);
    }
    // An object keeps its labels after it has left the folder.
    for (at, applied) in cluster
        .objects
        .iter_mut()
        .enumerate()
        .take(live.objects.len())
    {
        applied
            .parent
            .take_if(|owner| *owner == parent && !built.contains_key(&at));
    }
}

/// Leaves out each object that would bring a decrypted value or a Secret's variable into Git.
fn refuse_secrets(cluster: &mut Cluster<'_>, live: &LiveObjects, built: &Built) {
    let mut refused = BTreeSet::new();
    // A parent comes before its children.
    for at in Vec::from_iter(cluster.taken.keys().copied()) {
        let inputs = std::iter::successors(Some(at), |at| {
            cluster.source_place(&cluster.objects[*at].found)
        });
        let doubt = inputs.take(MAX_OWNERS).find_map(|input| {
            let found = &cluster.objects[input].found;
            // The build of a refused parent may have passed its secret on.
            let is_clean = |owner: &Found| cluster.first(owner).is_some_and(|owner| !refused.contains(&owner));
            let built = built.get(&input).filter(|_| owners(live, found).all(is_clean));
            let field = may_hold_secrets(live, found).then(|| unexplained_field(cluster.copy, found, built))??;
            Some(format!("`spec.{field}` of {} has a value that is not in this working copy, and that may come from a Secret; run `git pull`, or move the value into a Secret and refer to it with `valuesFrom`", found.id()))
        });
        if let Some(why) = doubt {
            refused.insert(at);
            cluster.taken.insert(at, Err(why));
        }
    }
}
