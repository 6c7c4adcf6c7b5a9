//! Argo CD's Applications and ApplicationSets, also those that another Application builds.

mod application;
mod differences;
mod embedded;
mod generators;
pub(super) mod live;
mod source;
mod template;
mod walk;

pub(super) use self::generators::OWN_SERVER;

use self::walk::{Followed, Verdict, Walk};
use super::checkout::{Checkout, Found};
use super::fields::{is_set, listed};
use super::roots::{self, Reach, Root};
use super::{Draft, Import};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// One Argo CD.
#[derive(Clone, Copy)]
struct Installation<'a> {
    copy: &'a Checkout<'a>,
    /// The AppProjects, cluster Secrets and ImageUpdaters of the repository.
    settings: &'a [Found],
    /// The cluster that it runs in.
    home: &'a str,
}

pub(super) fn take(copy: &Checkout<'_>, default_cluster: &str, import: &mut Import) {
    let settings = settings(copy);
    let walk = |root: &Root| {
        let home = root.cluster().unwrap_or_else(|| default_cluster.to_owned());
        Walk::of(
            Installation {
                copy,
                settings: &settings,
                home: &home,
            },
            root,
        )
    };
    let (mut candidates, loose) = roots::candidates(copy, copy.deployers());
    candidates.extend(
        loose
            .into_iter()
            .map(|found| Root::loose(&found.file, vec![found.clone()])),
    );
    for root in &mut candidates {
        root.reach = walk(root).reach;
    }
    let mut selected = roots::select(copy, &candidates, import);
    for root in selected
        .iter_mut()
        .filter(|root| root.build_error.is_some())
    {
        let file = &root.file;
        root.notes.insert(format!(
            "the import cannot build {file}; it imported the Applications as written, because no patch targets them"
        ));
    }
    let walks: Vec<Walk> = selected.iter().map(walk).collect();
    let followed: Vec<&Followed> = walks.iter().flat_map(|walk| &walk.followed).collect();
    add_drafts(&followed, import);

    let reached: BTreeSet<String> = followed.iter().map(|it| it.found.file.clone()).collect();
    let why =
        "the Application that deploys its folder either excludes this file or cannot be built";
    let is_followed = |found: &Found| followed.iter().any(|it| it.found == *found);
    let reach = Reach {
        folders: candidates
            .iter()
            .flat_map(|it| it.reach.folders.clone())
            .collect(),
        files: walks.iter().flat_map(|it| it.built_files.clone()).collect(),
    };
    let unfollowed = copy.deployers().filter(|found| !is_followed(found));
    roots::leave_unreached(copy, unfollowed, &reach, why, import);
    for file in copy.templates.iter().filter(|it| !reached.contains(*it)) {
        import.left.insert(format!(
            "{file}: not read: the import reads a chart's templates only if an Argo CD Application builds that chart"
        ));
    }
    embedded::leave_unrendered(copy, &walks, import);
}

/// Argo CD's configuration, as its overlays give it.
fn settings(copy: &Checkout<'_>) -> Vec<Found> {
    let is_setting = |found: &&Found| {
        let is_kind = match found.kind() {
            "AppProject" | "ImageUpdater" => true,
            _ => found.object["metadata"]["labels"]["argocd.argoproj.io/secret-type"] == "cluster",
        };
        is_kind && !copy.patches.contains(&found.file) && !roots::is_switched_off(copy, found)
    };
    let mut all = Vec::new();
    for written in copy.written.iter().filter(is_setting) {
        let mut overlays = copy.overlays_of(written);
        // A build hides what SOPS left readable.
        overlays.retain(|_| !is_set(&written.object["sops"]));
        all.extend(overlays.is_empty().then(|| written.clone()));
        for overlay in overlays {
            let built = copy.objects(&json!({"path": overlay.folder()}));
            let objects = built.unwrap_or_else(|_| vec![written.clone()]).into_iter();
            let own = objects.filter(|it| it.file == written.file && it.kind() == written.kind());
            for Found { object, .. } in own {
                let found = Found {
                    file: overlay.file.clone(),
                    object,
                };
                if !all.contains(&found) {
                    all.push(found);
                }
            }
        }
    }
    all
}

fn add_drafts(followed: &[&Followed], import: &mut Import) {
    let conflicts = conflicts(followed);
    let mut versions: BTreeMap<_, Vec<(&Found, &Vec<Draft>)>> = BTreeMap::new();
    let mut folders: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for next in followed {
        match &next.verdict {
            Verdict::Expanded => {}
            Verdict::Stays(why) => import.leave(&next.found, why),
            Verdict::Parent(others) => add_parent(&next.found, others, import),
            Verdict::Drafts(drafts) => {
                let cluster = drafts.first().map(|draft| &draft.cluster);
                // An Application that names its cluster is right in whichever Argo CD it is.
                if cluster == Some(&super::names::label(&next.home)) {
                    if let Some(conflict) = conflicts.iter().find(|it| it.affects(next)) {
                        import.leave(&next.found, &conflict.why);
                        continue;
                    }
                    folders
                        .entry(&next.home)
                        .or_default()
                        .insert(&next.root_folder);
                }
                let key = (next.found.name(), cluster);
                versions.entry(key).or_default().push((&next.found, drafts));
            }
        }
    }
    for same in versions.into_values() {
        let specs = |drafts: &[Draft]| drafts.iter().map(|it| it.spec.clone()).collect::<Vec<_>>();
        if same
            .iter()
            .all(|(_, drafts)| specs(drafts) == specs(same[0].1))
        {
            import.drafts.extend_from_slice(same[0].1);
            continue;
        }
        for (found, _) in same {
            import.leave(
                found,
                "the repository has several versions of it for one cluster",
            );
        }
    }
    for (cluster, folders) in folders {
        roots::note_shared_cluster(cluster, &folders, import);
    }
}

/// A parent needs no Application, unless it applies more than Argo CD's own objects.
fn add_parent(found: &Found, others: &[Found], import: &mut Import) {
    let mut why = "it only creates other Argo CD objects, which the import reads too".to_owned();
    if !others.is_empty() {
        let names = others
            .iter()
            .map(|it| format!("{} `{}`", it.kind(), it.name()));
        why += &format!(
            "; the import writes no Application for its {}",
            listed(names)
        );
    }
    let is_for_argo_cd = |other: &Found| {
        other.kind() == "AppProject"
            || is_set(&other.object["metadata"]["labels"]["argocd.argoproj.io/secret-type"])
    };
    if others.iter().all(is_for_argo_cd) {
        import.mention(found, &why);
    } else {
        import.leave(found, &why);
    }
}

/// Different versions of one object in one Argo CD. They show that the import has mixed up installations.
struct Conflict<'a> {
    home: &'a str,
    id: &'a str,
    /// The folders of the roots that give the versions.
    folders: BTreeSet<&'a str>,
    why: String,
}

impl Conflict<'_> {
    fn affects(&self, other: &Followed) -> bool {
        let is_beside = self.folders.len() > 1 && self.folders.contains(other.root_folder.as_str());
        other.home == self.home && (is_beside || other.lineage.iter().any(|id| id == self.id))
    }
}

fn conflicts<'a>(followed: &[&'a Followed]) -> Vec<Conflict<'a>> {
    let mut versions: BTreeMap<(&str, &str), Vec<&Followed>> = BTreeMap::new();
    for next in followed.iter().copied() {
        let id = next.lineage.last().map_or("", String::as_str);
        versions
            .entry((next.home.as_str(), id))
            .or_default()
            .push(next);
    }
    // Applications of one name for different clusters are imported each for its own.
    let is_rival = |one: &Followed, other: &Followed| {
        let [one, other] = [one, other].map(|it| it.found.spec());
        one != other
            && one["destination"]["name"] == other["destination"]["name"]
            && one["destination"]["server"] == other["destination"]["server"]
    };
    versions.retain(|_, same| same.iter().any(|other| is_rival(same[0], other)));
    let conflicts = versions.into_iter().map(|((home, id), same)| {
        let folders: BTreeSet<&str> = same
            .iter()
            .copied()
            .map(|it| it.root_folder.as_str())
            .collect();
        let why = roots::conflict(&same[0].found, &folders);
        Conflict {
            home,
            id,
            folders,
            why,
        }
    });
    conflicts.collect()
}

/// Whether a text matches a pattern in which `*` also matches `/`.
fn matches(pattern: &str, text: &str) -> bool {
    globset::Glob::new(pattern).is_ok_and(|it| it.compile_matcher().is_match(text))
}
