//! Argo CD's Applications and ApplicationSets, also those that another Application builds.

mod application;
mod generators;
mod source;
mod template;

use super::checkout::{Checkout, Found, normal};
use super::fields::{list, text};
use super::{Draft, Import, MAX_FOLLOWED, Notes};
use regraft_model::source::links::is_within;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub(super) const GROUP: &str = "argoproj.io";

/// Everything that follows from one object in a file.
#[derive(Default)]
struct Walk {
    /// Each Application, and each ApplicationSet that stays.
    taken: Vec<(Found, Result<Vec<Draft>, String>)>,
    /// The files of the objects that builds gave.
    files: BTreeSet<String>,
    /// The folders of its Applications, also of those that stay.
    folders: BTreeSet<String>,
}

pub(super) fn take(copy: &Checkout<'_>, default_cluster: &str, import: &mut Import) {
    let written = copy.written.iter().filter(|it| is_application(it));
    let walks: Vec<_> = written
        .map(|it| (it, Walk::of(copy, it, default_cluster)))
        .collect();
    for file in copy
        .templates
        .iter()
        .filter(|it| !walks.iter().any(|(_, walk)| walk.files.contains(*it)))
    {
        import.left.insert(format!(
            "{file}: not read: the import needs an Application of Argo CD that builds this chart"
        ));
    }
    let mut versions: BTreeMap<_, Vec<(&Found, &Vec<Draft>)>> = BTreeMap::new();
    for (first, own) in &walks {
        // Its parent gives it with all patches, or has switched it off.
        let parents = walks
            .iter()
            .filter(|(other, theirs)| theirs.holds(first) && !own.holds(other));
        if let Some(is_built) = parents.map(|(_, it)| it.files.contains(&first.file)).max() {
            if !is_built {
                import.leave(
                    first,
                    "the Application of its folder leaves it out, or cannot be built",
                );
            }
            continue;
        }
        for (found, taken) in &own.taken {
            match taken {
                Ok(drafts) => {
                    let key = (found.name(), drafts.first().map(|it| &it.cluster));
                    versions.entry(key).or_default().push((found, drafts));
                }
                Err(why) => import.leave(found, why),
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
}

fn is_application(found: &Found) -> bool {
    found.group() == GROUP && matches!(found.kind(), "Application" | "ApplicationSet")
}

impl Walk {
    /// Starts from the object as its overlays give it.
    fn of(copy: &Checkout<'_>, written: &Found, default_cluster: &str) -> Self {
        let home = |found: &Found| {
            found
                .cluster()
                .unwrap_or_else(|| default_cluster.to_owned())
        };
        let (mut walk, overlays) = (Self::default(), copy.overlays_of(written));
        if overlays.is_empty() {
            walk.follow(copy, written, &home(written), Notes::new());
        }
        for overlay in overlays {
            // Overlays that install Argo CD itself often have a remote base.
            let Ok(objects) = copy.objects(&json!({"path": overlay.folder()})) else {
                let note = format!(
                    "the import cannot build {}, and lacks its patches",
                    overlay.file
                );
                walk.follow(copy, written, &home(overlay), [note].into());
                continue;
            };
            let own = objects
                .iter()
                .filter(|it| is_application(it) && it.file == written.file);
            own.for_each(|it| walk.follow(copy, it, &home(overlay), Notes::new()));
        }
        walk
    }

    /// `home` is the cluster that Argo CD runs in.
    fn follow(&mut self, copy: &Checkout<'_>, first: &Found, home: &str, notes: Notes) {
        let mut seen = BTreeSet::new();
        let mut waiting = VecDeque::from([(first.clone(), notes)]);
        while let Some((found, mut notes)) =
            waiting.pop_front().filter(|_| seen.len() < MAX_FOLLOWED)
        {
            if !seen.insert(found.object.to_string()) {
                continue;
            }
            if found.kind() == "ApplicationSet" {
                match generators::applications(copy, &found, &mut notes) {
                    Ok(all) => waiting.extend(all.into_iter().map(|it| (it, notes.clone()))),
                    Err(why) => self.taken.push((found, Err(why))),
                }
                continue;
            }
            for given in list(&found.spec()["sources"])
                .iter()
                .chain([&found.spec()["source"]])
            {
                let path = normal(text(&given["path"]));
                if !path.is_empty() && source::repository(copy, given, &path).is_null() {
                    self.folders.insert(path);
                }
            }
            let taken = application::drafts(copy, &found, home, notes).and_then(|drafts| {
                let children = self.children(copy, &drafts)?;
                if children.is_empty() {
                    return Ok(drafts);
                }
                waiting.extend(children.into_iter().map(|it| (it, Notes::new())));
                Err("it applies Argo CD's own objects; the import follows them".to_owned())
            });
            self.taken.push((found, taken));
        }
    }

    /// Builds the drafts, and gives the Applications and ApplicationSets among their objects.
    fn children(&mut self, copy: &Checkout<'_>, drafts: &[Draft]) -> Result<Vec<Found>, String> {
        let mut children = Vec::new();
        for Draft { spec, .. } in drafts {
            children.extend(copy.objects(spec)?.into_iter().filter(is_application));
        }
        self.files.extend(children.iter().map(|it| it.file.clone()));
        Ok(children)
    }

    fn holds(&self, found: &Found) -> bool {
        self.files.contains(&found.file) || self.folders.iter().any(|it| is_within(&found.file, it))
    }
}

/// Whether a text matches a pattern in which `*` also matches `/`.
fn matches(pattern: &str, text: &str) -> bool {
    globset::Glob::new(pattern).is_ok_and(|it| it.compile_matcher().is_match(text))
}
