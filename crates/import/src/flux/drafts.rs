//! Turns the Kustomizations and HelmReleases of one cluster into drafts, with their order.

use super::cluster::Cluster;
use super::notes::note_flux_objects;
use super::{FLUX_SYSTEM, is_kustomization, is_release, path_of};
use crate::checkout::Found;
use crate::fields::{is_set, list, listed, push, text, text_or};
use crate::{Draft, Import, Notes};
use regraft_model::source::links::is_within;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The patch that leaves out a replaced object.
pub(crate) const DELETE: &str = "{$patch: delete, kind: Any, metadata: {name: any}}";
/// Annotations that make Flux leave an object, or the fields of others in it, alone.
const HANDS_OFF: [(&str, &str); 4] = [
    ("ssa", "Merge"),
    ("ssa", "IfNotPresent"),
    ("ssa", "Ignore"),
    ("reconcile", "disabled"),
];

/// The objects that no longer need Flux, by their places, with the place of a draft if they got one.
type Replaced = BTreeMap<usize, Option<usize>>;

pub(super) fn add(cluster: &Cluster<'_>, name: &str, import: &mut Import) {
    let mut replaced = Replaced::new();
    let staying = cluster.taken.iter().filter(|(at, taken)| {
        taken.is_err() || applies_itself(cluster, **at) || obstacle(cluster, **at).is_some()
    });
    let source_of = |at: &usize| cluster.source_place(&cluster.objects[*at].found);
    let mut needed: BTreeSet<usize> = staying.filter_map(|(at, _)| source_of(at)).collect();
    // A HelmChart has a source of its own.
    needed.extend(needed.clone().iter().filter_map(source_of));
    let used = cluster.taken.keys().filter_map(source_of);
    replaced.extend(used.filter(|at| !needed.contains(at)).map(|at| (at, None)));
    // Children come first: a parent goes on applying those that stay.
    for (at, taken) in cluster.taken.iter().rev() {
        let found = &cluster.objects[*at].found;
        if taken.is_ok() && applies_itself(cluster, *at) {
            let why = "it applies Flux itself";
            match unimported(cluster, cluster.children(*at), import).as_slice() {
                [] => import.mention(found, why),
                others => {
                    let names = listed(
                        others
                            .iter()
                            .map(|it| format!("{} `{}`", it.kind(), it.name())),
                    );
                    import.leave(
                        found,
                        &format!("{why}, and the import writes no Application for its {names}"),
                    );
                }
            }
            continue;
        }
        let draft = taken.clone().and_then(|(spec, mut notes)| {
            cluster.note_differences(*at, &mut notes);
            let spec = remainder(cluster, *at, spec, &replaced, &mut notes)?;
            Ok(spec.map(|spec| Draft::new(found, name, spec, notes)))
        });
        match draft {
            Ok(mut draft) => {
                let has_namesake = cluster
                    .children(*at)
                    .any(|it| is_release(it) && it.name() == found.name());
                if let Some(draft) = draft.as_mut().filter(|_| has_namesake) {
                    draft.name += "-resources";
                }
                replaced.insert(*at, draft.as_ref().map(|_| import.drafts.len()));
                import.drafts.extend(draft);
            }
            Err(why) => import.leave(found, &why),
        }
    }
    for (at, draft) in replaced
        .iter()
        .filter_map(|(at, draft)| Some((*at, (*draft)?)))
    {
        order(cluster, at, &replaced, &mut import.drafts[draft]);
        import.drafts[draft].depends_on.remove(&draft);
    }
    let all = cluster.objects.iter().map(|it| &it.found);
    for found in unimported(
        cluster,
        all.filter(|it| cluster.applier(it).is_none()),
        import,
    ) {
        import.leave(
            found,
            "it is in a Flux bootstrap folder; move it to a folder that a Kustomization refers to",
        );
    }
}

fn applies_itself(cluster: &Cluster<'_>, at: usize) -> bool {
    let own = &cluster.objects[at].found;
    // The import sees no children on another branch.
    let is_installation = own.name() == FLUX_SYSTEM && is_within(&own.file, &path_of(own));
    let mut children = cluster.children(at);
    is_kustomization(own)
        && (is_installation || children.any(|child| cluster.first(child) == Some(at)))
}

/// Of objects that no Application applies, those that a cluster still needs without Flux. It mentions the ConfigMaps and
/// Secrets that Applications read from Git instead.
fn unimported<'a>(
    cluster: &Cluster<'_>,
    objects: impl Iterator<Item = &'a Found>,
    import: &mut Import,
) -> Vec<&'a Found> {
    let readers = cluster.taken.keys().map(|at| &cluster.objects[*at].found);
    let data: BTreeSet<usize> = readers
        .flat_map(|found| cluster.data_places(found))
        .collect();
    let is_object =
        |found: &&Found| is_set(&found.object["apiVersion"]) && !found.name().is_empty();
    let (read, others): (Vec<&Found>, Vec<&Found>) = objects
        .filter(|found| is_object(found) && !is_part_of_flux(found))
        .partition(|found| cluster.first(found).is_some_and(|at| data.contains(&at)));
    for found in read {
        import.mention(found, "other Applications only read values from it");
    }
    others
}

fn is_part_of_flux(found: &Found) -> bool {
    let file = found.file.rsplit('/').next().unwrap_or_default();
    is_kustomization(found)
        || is_release(found)
        || (found.group().starts_with("source.") && found.group().ends_with("fluxcd.io"))
        || found.kind() == "FluxInstance"
        || (found.kind(), found.name()) == ("Namespace", FLUX_SYSTEM)
        || file.starts_with("gotk-")
        || found.object["metadata"]["labels"]["app.kubernetes.io/part-of"] == "flux"
}

/// Why a Kustomization stays although it builds.
fn obstacle(cluster: &Cluster<'_>, at: usize) -> Option<String> {
    hands_off(cluster.children(at))
}

/// Names the first object that Flux leaves alone, and regraft would not.
pub(super) fn hands_off<'a>(mut objects: impl Iterator<Item = &'a Found>) -> Option<String> {
    objects.find_map(|child| {
        HANDS_OFF.iter().find_map(|(key, value)| {
            let key = format!("kustomize.toolkit.fluxcd.io/{key}");
            let marks =
                ["annotations", "labels"].map(|it| text(&child.object["metadata"][it][&key]));
            let is_marked = marks.iter().any(|it| it.eq_ignore_ascii_case(value));
            is_marked.then(|| {
                format!(
                    "regraft does not support `{key}: {value}` in {}",
                    child.file
                )
            })
        })
    })
}

/// Adds patches that leave out the replaced objects, so that regraft does not hand them back to Flux. Gives no spec if
/// nothing else is in the folder.
fn remainder(
    cluster: &Cluster<'_>,
    at: usize,
    mut spec: Value,
    replaced: &Replaced,
    notes: &mut Notes,
) -> Result<Option<Value>, String> {
    obstacle(cluster, at).map_or(Ok(()), Err)?;
    let is_replaced = |it: &&Found| {
        cluster
            .first(it)
            .is_some_and(|at| replaced.contains_key(&at))
    };
    let (gone, kept): (Vec<&Found>, Vec<&Found>) = cluster.children(at).partition(is_replaced);
    note_flux_objects(kept.iter().copied(), notes);
    if gone.is_empty() || kept.is_empty() {
        return Ok(gone.is_empty().then_some(spec));
    }
    let mut targets = Vec::new();
    for found in gone {
        let mut target = json!({"group": found.group(), "kind": found.kind()});
        if kept.iter().any(|it| it.kind() == found.kind()) {
            target["name"] = json!(found.name());
        }
        if kept
            .iter()
            .any(|it| (it.kind(), it.name()) == (found.kind(), found.name()))
        {
            target["namespace"] = json!(found.namespace());
        }
        if !targets.contains(&target) {
            push(
                &mut spec,
                "kustomize.patches",
                json!({"patch": DELETE, "target": target}),
            );
            targets.push(target);
        }
    }
    match cluster.copy.objects(&spec)?.len() == kept.len() {
        true => Ok(Some(spec)),
        false => Err(
            "its folder mixes objects to import with other objects, and the import cannot write a patch that separates them; move one group to another folder"
                .to_owned(),
        ),
    }
}

/// An object waits for its own dependencies, and for those of the Kustomizations above it.
fn order(cluster: &Cluster<'_>, at: usize, replaced: &Replaced, draft: &mut Draft) {
    let above = std::iter::successors(Some(at), |it| cluster.objects[*it].parent);
    for found in above.map(|it| &cluster.objects[it].found) {
        if found.spec()["suspend"] == true {
            // The cluster may lack what Git says below a suspended Kustomization.
            draft.spec["suspend"] = json!(true);
        }
        for to in list(&found.spec()["dependsOn"]) {
            let (kind, name) = (found.kind(), text(&to["name"]));
            let other = cluster.place(kind, text_or(&to["namespace"], found.namespace()), name);
            match other.filter(|it| replaced.contains_key(it)) {
                Some(other) => draft.depends_on.extend(
                    awaited(cluster, other)
                        .iter()
                        .filter_map(|it| *replaced.get(it)?),
                ),
                None => drop(draft.notes.insert(format!(
                    "regraft does not wait for {kind} {name}, which is not imported"
                ))),
            }
        }
    }
}

/// An object, and the objects that Flux waits for before it calls that one ready.
fn awaited(cluster: &Cluster<'_>, first: usize) -> BTreeSet<usize> {
    let (mut all, mut waiting) = (BTreeSet::from([first]), vec![first]);
    while let Some(at) = waiting.pop() {
        let spec = cluster.objects[at].found.spec();
        let waits = is_set(&spec["wait"]) || is_set(&spec["healthChecks"]);
        let children = cluster
            .children(at)
            .filter(|it| waits && (is_release(it) || is_kustomization(it)));
        waiting.extend(
            children
                .filter_map(|it| cluster.first(it))
                .filter(|it| all.insert(*it)),
        );
    }
    all
}
