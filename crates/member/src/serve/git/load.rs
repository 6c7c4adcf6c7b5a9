//! Loads a revision: its configuration, its folders, and the id of each build.
//!
//! Expected flow: snapshot -> builds, changed folders first -> `Loaded`. While slow builds run, the engine gets snapshots that
//! name them as unbuilt, and applies the other applications.
//! Guarantees: the last snapshot of a load is whole, unless a newer head waits. A commit costs no parsing of an unchanged
//! configuration, and no look into an unchanged folder of plain manifests, or of a build that reads nothing else.

mod queue;
#[cfg(test)]
mod tests;

use super::reload::Incomplete;
use super::{Loaded, Reader, Worker};
use crate::serve::set_aside::Part;
use queue::{Progress, Turns};
use regraft_engine::Event;
use regraft_manifests::Builds;
use regraft_model::config::{Application, Fleet};
use regraft_model::git::Snapshot;
use regraft_model::id::{ApplicationName, RepositoryName};
use regraft_model::problem::Problem;
use regraft_model::source::{Revision, SourceTree, TreeId};
use regraft_model::sources::is_unavailable;
use regraft_process::clock;
use regraft_render::configuration;
use regraft_repo::{Error, Repository};
use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, PoisonError};

/// The previous load.
pub(super) struct Previous {
    /// Without the files of its configuration.
    snapshot: Snapshot,
    fleet: Fleet,
    problems: Vec<Problem>,
    needs: BTreeMap<ApplicationName, Needs>,
    turns: Turns,
}

/// The inputs of a built application.
struct Build {
    id: TreeId,
    needs: Needs,
}

/// What the result of a build depends on, besides the configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needs {
    OwnFolder,
    /// Other files, or another try.
    More,
    /// A source that is not downloaded yet.
    Source,
}

impl Build {
    /// Its readers get the reason; the other applications go on.
    fn failed(revision: &Revision) -> Self {
        Self {
            id: TreeId(revision.0.clone()),
            needs: Needs::More,
        }
    }
}

impl Previous {
    /// Keeps the previous load while the configuration is the same.
    fn or_parse(mut known: Option<Self>, repository: &RepositoryName, config: &SourceTree) -> Self {
        let is_same = |known: &Self| {
            let before = &known.snapshot.config;
            (&before.id, &before.unread) == (&config.id, &config.unread)
        };
        known.take_if(|known| is_same(known)).unwrap_or_else(|| {
            let (fleet, problems) = configuration(repository, config);
            Self {
                snapshot: Snapshot::default(),
                fleet,
                problems,
                needs: BTreeMap::new(),
                turns: known.map(|known| known.turns).unwrap_or_default(),
            }
        })
    }

    /// Fills in the builds of a snapshot, and becomes its load. Returns whether a build lacks a source.
    fn complete(
        &mut self,
        snapshot: &mut Snapshot,
        recorded: &[Application],
        repository: &Repository,
        build: impl Fn(&Application) -> Option<Build> + Send + Sync + 'static,
        progress: Progress<'_>,
    ) -> Result<bool, Error> {
        let mut applications = Vec::new();
        for (name, application) in &self.fleet.applications {
            let is_same = self.has_same_folder(snapshot, application);
            match self.snapshot.built.get(name) {
                // Without options, only its own folder decides whether an application is built.
                None if is_same && application.build.is_nothing() => {}
                Some(id) if is_same && self.needs.get(name) == Some(&Needs::OwnFolder) => {
                    snapshot.built.insert(name.clone(), id.clone());
                }
                _ => applications.push(application),
            }
        }
        applications.extend(recorded);
        // Plain manifests must not wait behind slow builds.
        Builds::remove_plain(repository.tree(&snapshot.revision)?, &mut applications);
        applications.sort_by_cached_key(|one| self.has_same_folder(snapshot, one));

        let needs = self
            .turns
            .build_all(&applications, snapshot, build, progress);
        let unbuilt = applications
            .iter()
            .filter(|one| snapshot.unbuilt.contains(&one.name));
        let unbuilt = Vec::from_iter(unbuilt.map(|one| one.path.clone()));
        let lacks_source = needs.values().any(|needs| *needs == Needs::Source);
        self.needs.extend(needs);
        self.follow(snapshot);
        // The next load must not take them for plain manifests.
        self.snapshot
            .trees
            .retain(|path, _| !unbuilt.contains(path));
        Ok(lacks_source)
    }

    fn has_same_folder(&self, snapshot: &Snapshot, application: &Application) -> bool {
        let before = self.snapshot.trees.get(&application.path);
        before.is_some() && before == snapshot.trees.get(&application.path)
    }

    fn follow(&mut self, snapshot: &Snapshot) {
        self.needs
            .retain(|name, _| snapshot.built.contains_key(name));
        self.snapshot.trees.clone_from(&snapshot.trees);
        self.snapshot.built.clone_from(&snapshot.built);
        self.snapshot.config.id.clone_from(&snapshot.config.id);
        let unread = &snapshot.config.unread;
        self.snapshot.config.unread.clone_from(unread);
    }
}

impl Worker {
    pub(super) fn load(
        &mut self,
        revision: &Revision,
        mut recorded: Vec<Application>,
    ) -> Result<Snapshot, Error> {
        self.ensure(revision)?;
        let reading = self
            .set_aside
            .begin(self.input(revision, Part::Configuration));
        let mut snapshot = self.repository.snapshot(revision)?;
        if self.trusted == super::Trusted::Nothing {
            snapshot.config = SourceTree::default();
        }
        let kept = self.previous.lock();
        let kept = kept.unwrap_or_else(PoisonError::into_inner).take();
        let mut previous = Previous::or_parse(kept, &self.name, &snapshot.config);
        drop(reading);
        let fleet = &previous.fleet;
        recorded.retain(|kept| !fleet.applications.contains_key(&kept.name));

        self.note_head(revision);
        let (worker, own, progress) = (
            self.clone(),
            revision.clone(),
            self.builds.fetcher.progress(),
        );
        let lacks_source = previous.complete(
            &mut snapshot,
            &recorded,
            &self.repository,
            move |application| worker.build(&own, application),
            Progress {
                announce: &mut |partial| self.announce(partial),
                is_outdated: &|| {
                    self.wanted()
                        .as_ref()
                        .is_some_and(|wanted| wanted != revision)
                },
            },
        )?;
        *self.incomplete() = lacks_source.then(|| Incomplete {
            revision: revision.clone(),
            recorded,
            progress,
        });
        if let Some(last) = self.loaded.as_ref().filter(|_| snapshot.unbuilt.is_empty()) {
            let loaded = Arc::new(Loaded::of(&snapshot, &previous.fleet, &previous.problems));
            *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(loaded);
        }
        *self.previous.lock().unwrap_or_else(PoisonError::into_inner) = Some(previous);
        Ok(snapshot)
    }

    fn build(&self, revision: &Revision, application: &Application) -> Option<Build> {
        let input = self.input(revision, Part::Application(application.name.clone()));
        if self.set_aside.refusal(&input, clock::now()).is_some() {
            return Some(Build::failed(revision));
        }
        let _reading = self.set_aside.begin(input);
        let build = || inputs(&self.reader(), revision, application);
        self.slow.time(&application.name, build)
    }

    /// The revision of the newest request for a load.
    pub(super) fn wanted(&self) -> MutexGuard<'_, Option<Revision>> {
        self.wanted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn announce(&self, snapshot: &Snapshot) {
        self.engine.tell_blocking(Event::Loaded {
            repository: self.name.clone(),
            revision: snapshot.revision.clone(),
            outcome: Ok(snapshot.clone()),
        });
    }
}

/// None for plain manifests.
fn inputs(reader: &Reader<'_>, revision: &Revision, application: &Application) -> Option<Build> {
    if application.deployer.is_some() {
        let (id, tree) = reader.source(revision, application).ok()?;
        let mut problems = tree.built.iter().flat_map(|built| &built.problems);
        let lacks_source =
            problems.any(|problem| problem.reason == regraft_model::deployer::NOT_DOWNLOADED);
        let needs = if lacks_source {
            Needs::Source
        } else {
            Needs::More
        };
        return Some(Build { id, needs });
    }
    let Ok(made) = reader.build(revision, application).transpose()? else {
        return Some(Build::failed(revision));
    };
    let needs = if made.built.problems.iter().any(is_unavailable) {
        Needs::Source
    } else if made.is_self_contained(application) {
        Needs::OwnFolder
    } else {
        Needs::More
    };
    Some(Build { id: made.id, needs })
}
