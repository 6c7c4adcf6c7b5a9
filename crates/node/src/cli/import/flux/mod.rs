//! Flux's Kustomizations and HelmReleases.
//!
//! The import builds what Flux builds, from the topmost Kustomizations down. So it sees each HelmRelease with the patches
//! and variables of its cluster, and none that is switched off.

mod cluster;
mod drafts;
mod kustomization;
mod references;
mod release;

use self::cluster::Cluster;
use super::Import;
use super::checkout::{Checkout, Found, KUSTOMIZATIONS, normal};
use super::fields::{is_set, text};
use regraft_model::source::links::is_within;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const GROUP: &str = "fluxcd.io";

pub(super) fn take(copy: &Checkout<'_>, default_cluster: &str, import: &mut Import) {
    let mut starts = Vec::new();
    for top in topmost(copy) {
        match beside(copy, top) {
            Ok(objects) => starts.push((top, Cluster::walk(copy, top.cluster(), objects))),
            Err(why) => import.leave(top, &why),
        }
    }
    let mut by_cluster: BTreeMap<Option<String>, Vec<Found>> = BTreeMap::new();
    for (top, own) in &starts {
        let mut others = starts.iter();
        let is_base = others.any(|(other, theirs)| theirs.reaches(top) && !own.reaches(other));
        if !is_base {
            by_cluster
                .entry(top.cluster())
                .or_default()
                .extend(own.first_objects());
        }
    }
    let mut reached = BTreeSet::new();
    for (name, objects) in by_cluster {
        let cluster = Cluster::walk(copy, name.clone(), objects);
        drafts::add(&cluster, name.as_deref().unwrap_or(default_cluster), import);
        reached.extend(cluster.objects.into_iter().map(|it| it.found.file));
    }
    for found in copy
        .written
        .iter()
        .filter(|it| is_whole(it) && !reached.contains(&it.file))
    {
        import.leave(
            found,
            "no Kustomization that the import could build applies it",
        );
    }
}

fn is_kustomization(found: &Found) -> bool {
    (found.group(), found.kind()) == ("kustomize.toolkit.fluxcd.io", "Kustomization")
}

fn is_release(found: &Found) -> bool {
    (found.group(), found.kind()) == ("helm.toolkit.fluxcd.io", "HelmRelease")
}

/// Whether a document is a Kustomization or a HelmRelease, and more than a patch for one.
fn is_whole(found: &Found) -> bool {
    (is_kustomization(found) || is_release(found)) && is_set(references::source_ref(found))
}

/// One object of each folder that Flux starts from.
fn topmost<'a>(copy: &'a Checkout<'_>) -> Vec<&'a Found> {
    let all = |is_wanted: fn(&Found) -> bool| copy.written.iter().filter(move |it| is_wanted(it));
    let paths = all(is_kustomization).map(|it| (it, normal(text(&it.spec()["path"]))));
    let paths: Vec<_> = paths.filter(|(_, path)| !path.is_empty()).collect();
    let mut top: Vec<&Found> = all(is_kustomization).collect();
    if top.is_empty() {
        top.extend(all(is_release));
    }
    top.retain(|found| {
        let above: Vec<_> = paths
            .iter()
            .filter(|(_, path)| is_within(&found.file, path))
            .collect();
        above.is_empty() || above.iter().any(|(it, _)| it == found)
    });
    // Without a Kustomization that applies itself, somebody applies the first ones by hand.
    if !paths.iter().any(|(it, path)| is_within(&it.file, path)) {
        let overlaid = top.into_iter().flat_map(|found| {
            let mut overlays = copy.overlays_of(found);
            overlays.retain(|it| !paths.iter().any(|(_, path)| is_within(&it.file, path)));
            if overlays.is_empty() {
                vec![found]
            } else {
                overlays
            }
        });
        top = overlaid.collect();
    }
    if top.iter().any(|it| it.cluster().is_some()) {
        top.retain(|it| it.cluster().is_some());
    }
    let mut folders = BTreeSet::new();
    top.retain(|it| folders.insert(it.folder()));
    top
}

/// The objects of the folder that holds a topmost object.
fn beside(copy: &Checkout<'_>, top: &Found) -> Result<Vec<Found>, String> {
    if copy.has(top.folder(), &KUSTOMIZATIONS) {
        return copy.objects(&json!({"path": top.folder()}));
    }
    Ok(copy
        .written
        .iter()
        .filter(|it| it.folder() == top.folder())
        .cloned()
        .collect())
}
