//! The roots of a working copy: the objects that a person applies by hand, and from which the other tool reaches the rest.
//!
//! No file says which these are. Each outermost kustomization and each loose object is a candidate. The tool's module follows
//! the builds of each candidate, and [`select`] drops the candidates that belong to another one.

use super::checkout::{Checkout, Found, cluster_of, folder_of, is_kustomization_file, normal};
use super::fields::{entries, is_set, list, listed, place, text};
use super::{Import, Notes};
use regraft_model::source::links::is_within;
use regraft_render::values_of;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Fields of a kustomization that leave the name and the `spec` of custom objects alone, and fields that the import checks.
const HARMLESS_FIELDS: &str = "apiVersion kind metadata resources bases namespace images labels commonLabels \
    commonAnnotations configMapGenerator secretGenerator generatorOptions helmCharts helmGlobals replicas sortOptions \
    buildMetadata patches patchesStrategicMerge patchesJson6902";

#[derive(Clone, Default)]
pub(super) struct Root {
    /// Its kustomization, or the file of its first object.
    pub(super) file: String,
    pub(super) objects: Vec<Found>,
    /// Why the import cannot build its kustomization. `objects` are then as they are written.
    pub(super) build_error: Option<String>,
    /// Whether that kustomization may change the tool's objects.
    is_uncertain: bool,
    pub(super) notes: Notes,
    pub(super) reach: Reach,
}

/// What the other tool applies when it starts from a root.
#[derive(Clone, Default)]
pub(super) struct Reach {
    /// The folders that it builds, also those that the import cannot build.
    pub(super) folders: BTreeSet<String>,
    /// The files of the tool's own objects that those builds give.
    pub(super) files: BTreeSet<String>,
}

/// How strongly one root decides whether another one is applied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Claim {
    None,
    /// Its kustomization lists objects from around the other one, and not the other one.
    Omits,
    /// Its builds give the other one's objects, through another overlay.
    Shares,
    /// The tool builds the other one's folder.
    Builds,
}

impl Claim {
    /// A higher rank is stronger.
    const fn rank(&self) -> u8 {
        match self {
            Self::None => 0,
            Self::Omits => 1,
            Self::Shares => 2,
            Self::Builds => 3,
        }
    }
}

impl Root {
    /// The built result of a kustomization.
    pub(super) fn overlay(copy: &Checkout<'_>, kustomization: &Found) -> Self {
        let mut root = Self {
            file: kustomization.file.clone(),
            ..Self::default()
        };
        match copy.objects(&json!({"path": kustomization.folder()})) {
            Ok(objects) => root.objects = objects,
            Err(why) => {
                root.objects = root.without_build(copy, kustomization, &mut BTreeSet::new());
                root.build_error = Some(why);
            }
        }
        root
    }

    pub(super) fn loose(file: &str, objects: Vec<Found>) -> Self {
        Self {
            file: file.to_owned(),
            objects,
            ..Self::default()
        }
    }

    pub(super) fn folder(&self) -> &str {
        folder_of(&self.file)
    }

    pub(super) fn cluster(&self) -> Option<String> {
        cluster_of(&self.file)
    }

    fn is_overlay(&self) -> bool {
        is_kustomization_file(&self.file)
    }

    /// The tool's objects that a kustomization lists. Overlays that install the tool itself often have a remote base, and
    /// patch only the objects of that base.
    fn without_build(
        &mut self,
        copy: &Checkout<'_>,
        kustomization: &Found,
        seen: &mut BTreeSet<String>,
    ) -> Vec<Found> {
        let mut objects = Vec::new();
        let names = ["resources", "bases", "components"].map(|it| list(&kustomization.object[it]));
        for name in names.into_iter().flatten() {
            let path = normal(&format!("{}/{}", kustomization.folder(), text(name)));
            if !seen.insert(path.clone()) {
                continue;
            }
            match copy.kustomization_in(&path) {
                Some(inner) => objects.extend(self.without_build(copy, inner, seen)),
                None => {
                    let written = copy.written.iter().filter(|it| it.file == path);
                    let own = written.filter(|it| it.group().ends_with(copy.tool.group()));
                    objects.extend(own.cloned());
                }
            }
        }
        self.is_uncertain |= !objects.is_empty() && may_change(copy, kustomization, &objects);
        let namespace = &kustomization.object["namespace"];
        for found in objects.iter_mut().filter(|_| is_set(namespace)) {
            *place(&mut found.object, ["metadata", "namespace"].into_iter()) = namespace.clone();
        }
        objects
    }

    fn deployer_files(&self, copy: &Checkout<'_>) -> BTreeSet<&String> {
        let deployers = self.objects.iter().filter(|it| copy.tool.deploys(it));
        deployers.map(|it| &it.file).collect()
    }

    fn builds(&self, other: &Self) -> bool {
        let mut folders = self.reach.folders.iter();
        folders.any(|folder| is_within(&other.file, folder))
    }
}

/// A candidate with the facts that [`select`] compares.
struct Candidate<'a> {
    root: &'a Root,
    cluster: Option<String>,
    /// The files of its Applications or Kustomizations.
    files: BTreeSet<&'a String>,
    /// The folders outside of its own from which its kustomization lists such files.
    libraries: BTreeSet<&'a str>,
    applies_itself: bool,
}

impl<'a> Candidate<'a> {
    fn of(copy: &Checkout<'_>, root: &'a Root) -> Self {
        let files = root.deployer_files(copy);
        let library = |file: &&'a String| {
            let file: &'a str = file.as_str();
            let mut folders = file.match_indices('/').map(|(end, _)| &file[..end]);
            folders.find(|folder| !is_within(root.folder(), folder))
        };
        Self {
            root,
            cluster: root.cluster(),
            libraries: files.iter().filter_map(library).collect(),
            applies_itself: root.builds(root)
                && files.iter().any(|file| root.reach.files.contains(*file)),
            files,
        }
    }

    fn gives(&self, other: &Self) -> bool {
        let mut files = other.files.iter();
        !other.files.is_empty() && files.all(|file| self.root.reach.files.contains(*file))
    }

    fn claim(&self, other: &Self) -> Claim {
        let is_inside = |folder: &str| is_within(&other.root.file, folder);
        if self.root.builds(other.root) {
            Claim::Builds
        } else if !other.applies_itself && other.cluster.is_none() && self.gives(other) {
            Claim::Shares
        } else if (self.root.is_overlay() && is_inside(self.root.folder()))
            || (!other.applies_itself && self.libraries.iter().copied().any(is_inside))
        {
            Claim::Omits
        } else {
            Claim::None
        }
    }

    /// Its claim on the other one, if that is the stronger one. Of two that apply each other, the one in a cluster's folder
    /// stays a root.
    fn overrules(&self, other: &Self) -> Option<Claim> {
        let (ours, theirs) = (self.claim(other), other.claim(self));
        let wins_tie = self.cluster.is_some() && other.cluster.is_none() && self.gives(other);
        (ours.rank() > theirs.rank() || (ours == Claim::Builds && wins_tie)).then_some(ours)
    }
}

/// The outermost kustomizations that include these objects, and the objects that no kustomization includes.
pub(super) fn candidates<'a>(
    copy: &'a Checkout<'_>,
    objects: impl Iterator<Item = &'a Found>,
) -> (Vec<Root>, Vec<&'a Found>) {
    let (mut overlays, mut loose) = (BTreeMap::new(), Vec::new());
    for found in objects {
        let including = copy.overlays_of(found);
        if including.is_empty() {
            loose.push(found);
        }
        overlays.extend(including.into_iter().map(|it| (&it.file, it)));
    }
    // Nobody can apply a component alone.
    overlays.retain(|_, overlay| overlay.kind() != "Component");
    let built = overlays.into_values().map(|it| Root::overlay(copy, it));
    (built.collect(), loose)
}

/// The candidates that a person applies. [`leave_unreached`] names the objects of the others.
pub(super) fn select(copy: &Checkout<'_>, roots: &[Root], import: &mut Import) -> Vec<Root> {
    let all: Vec<Candidate<'_>> = roots.iter().map(|it| Candidate::of(copy, it)).collect();
    let mut selected = Vec::new();
    for candidate in &all {
        let (root, file) = (candidate.root, &candidate.root.file);
        let claims = all.iter().filter_map(|other| other.overrules(candidate));
        match claims.max_by_key(Claim::rank) {
            Some(Claim::Shares) if root.is_overlay() => {
                import.left.insert(format!(
                    "{file}: not imported: nothing applies this overlay; if it is for another cluster, move it to `clusters/NAME/`"
                ));
                continue;
            }
            Some(_) => continue,
            None => {}
        }
        let mut root = root.clone();
        if let Some(above) = copy.omitted_by(file) {
            // People apply a parent by hand, but hardly a single application below a kustomization.
            let is_parent = !root.reach.files.is_empty();
            if is_commented_out(copy, above, file) || !(is_parent || root.builds(&root)) {
                continue;
            }
            if !root.builds(&root) {
                root.notes.insert(format!(
                    "{} does not list {file}; the import assumes that somebody applies it by hand",
                    above.file
                ));
            }
        }
        match &root.build_error {
            Some(why) if root.is_uncertain => {
                let why = format!(
                    "{file} may patch this object, and the import cannot build that file: {why}"
                );
                let deployers = root.objects.iter().filter(|it| copy.tool.deploys(it));
                deployers.for_each(|found| import.leave(found, &why));
            }
            _ => selected.push(root),
        }
    }
    selected
}

/// Leaves out the tool's objects in all files that no root gave. `why` is the reason if no kustomization is to blame.
pub(super) fn leave_unreached<'a>(
    copy: &Checkout<'_>,
    objects: impl Iterator<Item = &'a Found>,
    reach: &Reach,
    why: &str,
    import: &mut Import,
) {
    for found in objects.filter(|it| !reach.files.contains(&it.file)) {
        let prefix = super::line(found, "stays", "");
        let mut later = import.left.range(prefix.clone()..);
        if later.next().is_some_and(|line| line.starts_with(&prefix)) {
            continue;
        }
        // A kustomization need not list a folder that the tool builds by itself.
        let is_built_apart = |above: &Found| {
            let mut folders = reach.folders.iter();
            folders.any(|it| is_within(&found.file, it) && !is_within(above.folder(), it))
        };
        match omitting(copy, found).filter(|(above, _)| !is_built_apart(above)) {
            Some((above, file)) => {
                let path = file.trim_end_matches("/kustomization.yaml");
                import.leave(found, &format!("{} does not list {path}", above.file));
            }
            None => import.leave(found, why),
        }
    }
}

/// Whether a comment has switched an object off.
pub(super) fn is_switched_off(copy: &Checkout<'_>, found: &Found) -> bool {
    omitting(copy, found).is_some_and(|(above, file)| is_commented_out(copy, above, &file))
}

/// The kustomization that omits an object or its only overlay, and the omitted file.
fn omitting<'a>(copy: &'a Checkout<'_>, found: &Found) -> Option<(&'a Found, String)> {
    let file = match copy.overlays_of(found).as_slice() {
        [] => found.file.clone(),
        [overlay] if is_within(&found.file, overlay.folder()) && overlay.kind() != "Component" => {
            overlay.file.clone()
        }
        _ => return None,
    };
    Some((copy.omitted_by(&file)?, file))
}

fn is_commented_out(copy: &Checkout<'_>, kustomization: &Found, file: &str) -> bool {
    let lines = copy.texts.get(&kustomization.file).into_iter();
    let mut names = lines.flat_map(|text| text.lines()).filter_map(|line| {
        let comment = line.trim_start().strip_prefix('#')?;
        let item = comment.trim_start_matches(['#', ' ']).strip_prefix('-')?;
        Some(item.split_whitespace().next()?.trim_matches(['"', '\'']))
    });
    names.any(|name| is_within(file, &normal(&format!("{}/{name}", kustomization.folder()))))
}

/// Whether a kustomization has a field or a patch that may change one of these objects.
fn may_change(copy: &Checkout<'_>, kustomization: &Found, objects: &[Found]) -> bool {
    let is_harmless = |name: &str| HARMLESS_FIELDS.split_whitespace().any(|it| it == name);
    if entries(&kustomization.object).any(|(name, value)| is_set(value) && !is_harmless(name)) {
        return true;
    }
    // A kind in a target is a pattern.
    let is_other_kind = |kind: &str| {
        !kind.is_empty()
            && kind.chars().all(char::is_alphanumeric)
            && objects.iter().all(|found| found.kind() != kind)
    };
    let is_for_others = |patch: &Value| {
        if is_set(&patch["target"]) {
            return is_other_kind(text(&patch["target"]["kind"]));
        }
        let given = [&patch["path"], &patch["patch"], patch].map(text).concat();
        let file = normal(&format!("{}/{given}", kustomization.folder()));
        let content = copy.texts.get(&file).unwrap_or(&given);
        let (documents, problems) = values_of("patch.yaml", content.as_bytes());
        problems.is_empty() && documents.iter().all(|it| is_other_kind(text(&it["kind"])))
    };
    let patches = ["patches", "patchesStrategicMerge", "patchesJson6902"];
    let mut patches = patches
        .iter()
        .flat_map(|it| list(&kustomization.object[it]));
    !patches.all(is_for_others)
}

/// Why the import refuses all roots with different versions of one object.
pub(super) fn conflict(found: &Found, folders: &BTreeSet<&str>) -> String {
    let (kind, namespace, name) = (found.kind(), found.namespace(), found.name());
    format!(
        "two different {kind}s named {namespace}/{name} cannot be in one cluster (from {}); remove one, \
         or give each installation a folder `clusters/NAME/`",
        listed(folders.iter().map(|folder| format!("`{folder}/`")))
    )
}

/// Says so if roots from unrelated folders share a cluster: they may be for different ones.
pub(super) fn note_shared_cluster(cluster: &str, folders: &BTreeSet<&str>, import: &mut Import) {
    let is_inner = |folder: &&str| {
        folders
            .iter()
            .any(|it| it != folder && is_within(folder, it))
    };
    let outer: Vec<&str> = folders.iter().copied().filter(|it| !is_inner(it)).collect();
    if outer.len() > 1 {
        import.remarks.insert(format!(
            "note: the import assumes that these folders are all for the cluster `{cluster}`: {}",
            listed(outer.into_iter().map(str::to_owned))
        ));
    }
}
