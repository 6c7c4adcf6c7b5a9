//! Flux's Kustomizations and HelmReleases.
//!
//! The import builds what Flux builds, from the roots down. So it sees each HelmRelease with the patches and variables of
//! its cluster, and none that is switched off.

mod cluster;
mod drafts;
mod ignore;
mod kustomization;
pub(super) mod live;
mod notes;
mod references;
mod release;
mod secrecy;

pub(super) use self::drafts::DELETE;
pub(super) use self::kustomization::always_built;

use self::cluster::Cluster;
use self::ignore::Ignored;
use super::Import;
use super::checkout::{Checkout, Found, normal};
use super::fields::{is_set, text};
use super::roots::{self, Reach, Root};
use regraft_model::source::links::is_within;
use std::collections::{BTreeMap, BTreeSet};

/// The name that Flux's installers give to its namespace, its GitRepository and its Kustomization.
const FLUX_SYSTEM: &str = "flux-system";

pub(super) fn take(copy: &Checkout<'_>, default_cluster: &str, import: &mut Import) {
    let mut candidates = candidates(copy);
    for root in &mut candidates {
        root.reach = Cluster::walk(copy, root.cluster(), root.objects.clone()).reach();
    }
    let mut selected = roots::select(copy, &candidates, import);
    if selected.iter().any(|root| root.cluster().is_some()) {
        selected.retain(|root| root.cluster().is_some());
    }
    let named = copy.deployers().filter(|found| is_kustomization(found));
    let mut reach = Reach {
        folders: named.map(path_of).collect(),
        files: BTreeSet::new(),
    };
    for (name, roots) in by_cluster(&selected) {
        let roots = without_conflicts(roots, import);
        let objects = roots.iter().flat_map(|root| root.objects.clone());
        let cluster = Cluster::walk(copy, name.clone(), objects.collect());
        let name = name.as_deref().unwrap_or(default_cluster);
        drafts::add(&cluster, name, import);
        roots::note_shared_cluster(name, &roots.iter().map(|it| it.folder()).collect(), import);
        for root in roots {
            let notes = root.notes.iter().map(|note| format!("note: {note}"));
            import.remarks.extend(notes);
            import.left.extend(root.build_error.iter().map(|why| {
                format!(
                    "{}: not built, so only Flux's objects in it are imported: {why}",
                    root.file
                )
            }));
        }
        reach
            .files
            .extend(cluster.objects.into_iter().map(|it| it.found.file));
    }
    let why = "the import found no Kustomization that applies it, among those that it could build";
    roots::leave_unreached(copy, resources(copy), &reach, why, import);
}

fn is_kustomization(found: &Found) -> bool {
    (found.group(), found.kind()) == ("kustomize.toolkit.fluxcd.io", "Kustomization")
}

fn is_release(found: &Found) -> bool {
    (found.group(), found.kind()) == ("helm.toolkit.fluxcd.io", "HelmRelease")
}

/// The folder that a Kustomization builds.
fn path_of(found: &Found) -> String {
    normal(text(&found.spec()["path"]))
}

/// The Kustomizations and HelmReleases in files. One without a source is a patch, unless an overlay may complete it.
fn resources<'a>(copy: &'a Checkout<'_>) -> impl Iterator<Item = &'a Found> {
    let is_whole = |found: &Found| is_set(references::source_ref(found));
    let all = copy.deployers();
    all.filter(move |found| is_whole(found) || !copy.overlays_of(found).is_empty())
}

/// The folders that Flux may start from, with their objects.
fn candidates(copy: &Checkout<'_>) -> Vec<Root> {
    let ignored = Ignored::read(copy, "");
    let mut starts: Vec<&Found> = resources(copy)
        .filter(|it| !ignored.has(&it.file))
        .collect();
    if starts.iter().any(|found| is_kustomization(found)) {
        starts.retain(|found| is_kustomization(found));
    }
    let (mut roots, loose) = roots::candidates(copy, starts.iter().copied());
    let mut folders = BTreeSet::new();
    for first in loose.into_iter().filter(|it| folders.insert(it.folder())) {
        let beside = copy.written.iter().filter(|found| {
            found.folder() == first.folder()
                && !found.is_kustomization_file()
                && !copy.patches.contains(&found.file)
                && !ignored.has(&found.file)
                && copy.overlays_of(found).is_empty()
        });
        roots.push(Root::loose(&first.file, beside.cloned().collect()));
    }
    // The overlay of one cluster may include the whole folder of another.
    for found in starts.iter().filter(|it| it.name() == FLUX_SYSTEM) {
        let path = path_of(found);
        let is_known = roots.iter().any(|root| is_within(&root.file, &path));
        if is_within(&found.file, &path) && !is_known {
            let own = copy
                .kustomization_in(&path)
                .or(copy.kustomization_in(found.folder()));
            roots.extend(own.map(|kustomization| Root::overlay(copy, kustomization)));
        }
    }
    // A folder that a Kustomization names is no root, even if the import cannot follow that one: it would lack its patches.
    let written = copy.written.iter().filter(|found| is_kustomization(found));
    let paths: BTreeSet<String> = written.map(path_of).collect();
    roots.retain(|root| {
        let mut own = root.objects.iter().filter(|found| is_kustomization(found));
        !paths.iter().any(|path| may_be_within(&root.file, path))
            || own.any(|found| may_be_within(&root.file, &path_of(found)))
    });
    roots
}

/// Whether a file is below a path in which a variable stands for any name.
fn may_be_within(file: &str, path: &str) -> bool {
    let mut names = file.split('/');
    let fits = |part: &str| {
        names
            .next()
            .is_some_and(|name| part == name || part.contains("${"))
    };
    !path.is_empty() && !path.starts_with("${") && path.split('/').all(fits)
}

/// The roots of each cluster. Each installation of Flux is a cluster of its own, wherever its folder is.
fn by_cluster(roots: &[Root]) -> BTreeMap<Option<String>, Vec<&Root>> {
    let mut installations: BTreeMap<Option<String>, BTreeSet<String>> = BTreeMap::new();
    for root in roots {
        let own = root
            .objects
            .iter()
            .filter(|it| is_kustomization(it) && it.name() == FLUX_SYSTEM);
        let paths = own
            .map(path_of)
            .filter(|path| !path.is_empty() && is_within(&root.file, path));
        installations
            .entry(root.cluster())
            .or_default()
            .extend(paths);
    }
    let mut clusters: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for root in roots {
        let paths = &installations[&root.cluster()];
        let own = paths.iter().rfind(|path| is_within(&root.file, path));
        let name = own.filter(|_| paths.len() > 1).map(|path| {
            let below = path
                .split_once("clusters/")
                .map_or(path.as_str(), |(_, below)| below);
            below.trim_end_matches("/flux-system").replace('/', "-")
        });
        clusters
            .entry(name.or_else(|| root.cluster()))
            .or_default()
            .push(root);
    }
    clusters
}

/// Leaves out the roots that give one cluster different versions of an object: they are for different clusters.
fn without_conflicts<'a>(mut roots: Vec<&'a Root>, import: &mut Import) -> Vec<&'a Root> {
    let deploys = |found: &&Found| is_kustomization(found) || is_release(found);
    let mut versions: BTreeMap<String, Vec<(&str, &Found)>> = BTreeMap::new();
    for root in roots.iter().copied() {
        for found in root.objects.iter().filter(deploys) {
            versions
                .entry(found.id())
                .or_default()
                .push((root.folder(), found));
        }
    }
    for same in versions.values() {
        let (_, first) = same[0];
        let folders: BTreeSet<&str> = same.iter().map(|(folder, _)| *folder).collect();
        if folders.len() > 1 && same.iter().any(|(_, found)| found.spec() != first.spec()) {
            let why = roots::conflict(first, &folders);
            for root in roots.extract_if(.., |root| folders.contains(root.folder())) {
                let own = root.objects.iter().filter(deploys);
                own.for_each(|found| import.leave(found, &why));
            }
        }
    }
    roots
}
