//! People who arrange files otherwise: links and submodules take the place of files and folders, manifests move from one
//! application to another and come back. No commit here takes an object away on purpose.

use super::Deed;
use crate::Options;
use crate::apart::is_drawn;
use crate::content::Content;
use crate::git::{Tree, entries};
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_model::source::BlobId;

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6172_7261_6e67_6521;
/// Share in percent of worlds in which people do this.
const SHARE: u32 = 25;
/// The first seconds belong to the first sync.
const START_MS: i64 = 24_000;

/// One commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrangement {
    /// Some settings go into a folder of their own.
    Sort,
    /// A file goes elsewhere, and a link takes its place.
    LinkFile,
    /// A folder does.
    LinkFolder,
    /// A link that leads nowhere takes the place of a file or a folder.
    LinkNowhere,
    /// A folder becomes a submodule.
    Detach,
    /// A manifest goes to another application.
    Move,
    /// An application becomes a part of another one.
    Absorb,
    /// What moved comes back, with its application where that is gone.
    Return,
    /// Some links and submodules become files again.
    Straighten,
}

/// Whether people do this in a world.
pub(crate) fn has_arrangements(seed: u64, options: &Options) -> bool {
    let is_planted = options.plant.is_some_and(PlantedBug::is_about_arrangements);
    is_drawn(&mut Rng::new(seed ^ SALT), SHARE, options, is_planted)
}

impl World {
    pub(crate) fn schedule_arrangements(&mut self, seed: u64, options: &Options) {
        if !has_arrangements(seed, options) {
            return;
        }
        let all = [
            Arrangement::Sort,
            Arrangement::LinkFile,
            Arrangement::LinkFile,
            Arrangement::LinkFolder,
            Arrangement::LinkNowhere,
            Arrangement::Detach,
            Arrangement::Detach,
            Arrangement::Move,
            Arrangement::Move,
            Arrangement::Move,
            Arrangement::Absorb,
        ];
        let end = self.scenario.chaos_ms;
        let mut at = START_MS;
        while at < end {
            let how = self.rng.pick(&all).copied();
            let names = self.application_names();
            let application = self.rng.pick(&names).cloned().unwrap_or_default();
            self.arrange_at(at, application, how.unwrap_or(Arrangement::Move));
            at += self.rng.range(8_000, 35_000);
        }
    }

    fn arrange_at(&mut self, delay: i64, application: String, how: Arrangement) {
        let deed = Deed::Arrange { application, how };
        self.at(EPOCH_MS + delay, Occurrence::Do(deed));
    }

    pub(super) fn arrange(&mut self, application: &str, how: Arrangement) {
        let files = self.remote.tip_files();
        match how {
            Arrangement::Sort => self.sort(&files, application),
            Arrangement::LinkFile => self.link_file(&files, application),
            Arrangement::LinkFolder => self.link_folder(&files, application),
            Arrangement::LinkNowhere => self.link_nowhere(&files, application),
            Arrangement::Detach => self.detach(&files, application),
            Arrangement::Move => self.move_away(&files, application),
            Arrangement::Absorb => self.absorb(&files, application),
            Arrangement::Return => self.bring_home(|_| true),
            Arrangement::Straighten => self.straighten(60),
        }
        let now = self.now - EPOCH_MS;
        let back = match how {
            Arrangement::Move | Arrangement::Absorb => Arrangement::Return,
            Arrangement::LinkNowhere | Arrangement::Detach => Arrangement::Straighten,
            _ => return,
        };
        let later = now + self.rng.range(4_000, 40_000);
        self.arrange_at(later, application.to_owned(), back);
    }

    fn sort(&mut self, files: &Tree, application: &str) {
        let folder = format!("apps/{application}");
        let is_settings = |blob: &BlobId| {
            matches!(
                self.remote.store.content(blob),
                Some(Content::ConfigMap { .. })
            )
        };
        let own = direct(files, &folder).filter(|(_, blob)| is_settings(blob));
        let own: Vec<_> = own.collect();
        let most = 1 + self.rng.below(2);
        let mut edits = Vec::new();
        for (name, blob) in own.into_iter().take(most) {
            edits.push((format!("{folder}/{name}"), None));
            edits.push((format!("{folder}/settings/{name}"), Some(blob.clone())));
        }
        self.change(&format!("Sort the settings of {application}"), edits);
    }

    fn link_file(&mut self, files: &Tree, application: &str) {
        let folder = format!("apps/{application}");
        let is_link =
            |blob: &BlobId| matches!(self.remote.store.content(blob), Some(Content::Link { .. }));
        let own = entries(files, &folder).filter(|(path, blob)| **path != folder && !is_link(blob));
        let own: Vec<_> = own.collect();
        let Some((path, blob)) = self.rng.pick(&own).copied() else {
            return;
        };
        let name = path.rsplit('/').next().unwrap_or_default();
        let to = format!("files/{}-{name}", self.rng.below(1_000));
        let link = self.link(path, &to);
        self.change(
            &format!("Share {path}"),
            [(to, Some(blob.clone())), (path.clone(), Some(link))],
        );
    }

    fn link_folder(&mut self, files: &Tree, application: &str) {
        let Some(folder) = self.some_folder(files, application) else {
            return;
        };
        let to = format!("folders/{application}-{}", self.rng.below(1_000));
        let mut edits = Vec::new();
        for (path, blob) in entries(files, &folder) {
            let there = format!("{to}{}", &path[folder.len()..]);
            edits.extend([(path.clone(), None), (there, Some(blob.clone()))]);
        }
        let link = self.link(&folder, &to);
        edits.push((folder.clone(), Some(link)));
        self.change(&format!("Share {folder}"), edits);
    }

    fn link_nowhere(&mut self, files: &Tree, application: &str) {
        let folder = format!("apps/{application}");
        let own: Vec<_> = entries(files, &folder)
            .map(|(path, _)| path.clone())
            .collect();
        let place = match self.rng.chance(60) {
            true => self.rng.pick(&own).cloned(),
            false => self.some_folder(files, application),
        };
        let Some(place) = place else {
            return;
        };
        let link = match self.rng.chance(70) {
            true => self.link(&place, "files/nothing.yaml"),
            false => self.remote.store.blob(Content::Link {
                to: "/srv/nothing.yaml".to_owned(),
            }),
        };
        self.replace(files, &place, link, "Link");
    }

    fn detach(&mut self, files: &Tree, application: &str) {
        let Some(folder) = self.some_folder(files, application) else {
            return;
        };
        if folder.ends_with(application) && self.rng.chance(75) {
            // There has to be a folder in it first.
            self.sort(files, application);
            let later = self.now - EPOCH_MS + self.rng.range(500, 12_000);
            return self.arrange_at(later, application.to_owned(), Arrangement::Detach);
        }
        let commit = self.rng.next();
        let module = self.remote.store.blob(Content::Submodule { commit });
        self.replace(files, &folder, module, "Detach");
    }

    fn absorb(&mut self, files: &Tree, application: &str) {
        let Some(other) = self.another(application) else {
            return;
        };
        let folder = format!("apps/{application}");
        let mut edits = vec![(format!(".regraft/{application}.yaml"), None)];
        for (name, blob) in direct(files, &folder).filter(|(name, _)| home_of(name).is_none()) {
            let to = format!("apps/{other}/from-{application}-{name}");
            if self.remote.store.written_at(files, &to).as_ref() != Some(&to) {
                return;
            }
            edits.extend([(format!("{folder}/{name}"), None), (to, Some(blob.clone()))]);
        }
        self.change(&format!("Make {application} a part of {other}"), edits);
    }

    fn another(&mut self, than: &str) -> Option<String> {
        let mut names = self.application_names();
        names.retain(|name| name != than);
        self.rng.pick(&names).cloned()
    }

    fn move_away(&mut self, files: &Tree, application: &str) {
        let other = self.another(application);
        let folder = format!("apps/{application}");
        let own = direct(files, &folder).filter(|(name, _)| home_of(name).is_none());
        let own: Vec<_> = own.collect();
        let (Some(other), Some((name, blob))) = (other, self.rng.pick(&own).copied()) else {
            return;
        };
        let to = format!("apps/{other}/from-{application}-{name}");
        if self.remote.store.written_at(files, &to).as_ref() == Some(&to) {
            let from = format!("{folder}/{name}");
            let message = format!("Move {from} to {other}");
            self.change(&message, [(from, None), (to, Some(blob.clone()))]);
        }
    }

    /// Whatever is at a place gives way to one entry.
    fn replace(&mut self, files: &Tree, place: &str, by: BlobId, verb: &str) {
        let gone = entries(files, place).map(|(path, _)| (path.clone(), None));
        let mut edits: Vec<_> = gone.collect();
        edits.push((place.to_owned(), Some(by)));
        self.change(&format!("{verb} {place}"), edits);
    }

    /// A folder of an application, most often one in it.
    fn some_folder(&mut self, files: &Tree, application: &str) -> Option<String> {
        let whole = format!("apps/{application}");
        let inner = format!("{whole}/settings");
        let is_folder =
            |path: &String| !files.contains_key(path) && entries(files, path).next().is_some();
        let wants_inner = self.rng.chance(80);
        let inner = Some(inner).filter(|inner| wants_inner && is_folder(inner));
        inner.or(Some(whole).filter(is_folder))
    }

    /// A link that stands at a path.
    fn link(&mut self, at: &str, to: &str) -> BlobId {
        let up = "../".repeat(at.matches('/').count());
        let to = format!("{up}{to}");
        self.remote.store.blob(Content::Link { to })
    }
}

/// What is in a folder, and in none below it, by its name.
fn direct<'a>(files: &'a Tree, folder: &'a str) -> impl Iterator<Item = (&'a str, &'a BlobId)> {
    let names = entries(files, folder).filter_map(move |(path, blob)| {
        let name = path.strip_prefix(folder)?.strip_prefix('/')?;
        Some((name, blob))
    });
    names.filter(|(name, _)| !name.contains('/'))
}

/// Where a manifest that moved came from: its application, and its name there.
pub(super) fn home_of(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix("from-")?.split_once('-')
}
