//! Loads a revision: its configuration, its folders, and the id of each build.
//!
//! Expected flow: snapshot -> builds, changed folders first -> `Loaded`. While slow builds run, the engine gets snapshots that
//! name them as unbuilt, and applies the other applications.
//! Guarantees: the last snapshot of a load is whole. A commit costs no parsing of an unchanged configuration, and no look into an
//! unchanged folder of plain manifests.

use super::reload::Incomplete;
use super::{Loaded, Reader, Worker};
use regraft_build::Limits;
use regraft_engine::Event;
use regraft_manifests::Builds;
use regraft_model::config::{Application, Fleet};
use regraft_model::git::Snapshot;
use regraft_model::id::RepositoryName;
use regraft_model::problem::Problem;
use regraft_model::source::{Revision, SourceTree, TreeId};
use regraft_model::sources::is_unavailable;
use regraft_process::clock;
use regraft_render::configuration;
use regraft_repo::Error;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// First and longest pause between two snapshots of one load. Each costs the engine a look at all targets.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

/// The previous load.
pub(super) struct Previous {
    /// Without the files of its configuration.
    snapshot: Snapshot,
    fleet: Fleet,
    problems: Vec<Problem>,
}

/// The inputs of a built application.
struct Build {
    id: TreeId,
    lacks_source: bool,
}

impl Previous {
    /// Keeps the previous load while the configuration is the same.
    fn or_parse(known: Option<Self>, repository: &RepositoryName, config: &SourceTree) -> Self {
        let is_same = |known: &Self| {
            let before = &known.snapshot.config;
            (&before.id, &before.unread) == (&config.id, &config.unread)
        };
        known.filter(is_same).unwrap_or_else(|| {
            let (fleet, problems) = configuration(repository, config);
            Self {
                snapshot: Snapshot::default(),
                fleet,
                problems,
            }
        })
    }

    fn has_same_folder(&self, snapshot: &Snapshot, application: &Application) -> bool {
        let before = self.snapshot.trees.get(&application.path);
        before.is_some() && before == snapshot.trees.get(&application.path)
    }

    /// Without options, only its own folder decides whether an application is built.
    fn is_still_plain(&self, snapshot: &Snapshot, application: &Application) -> bool {
        application.build.is_nothing()
            && !self.snapshot.built.contains_key(&application.name)
            && self.has_same_folder(snapshot, application)
    }

    fn follow(&mut self, snapshot: &Snapshot) {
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
        let mut snapshot = self.repository.snapshot(revision)?;
        if self.trusted == super::Trusted::Nothing {
            snapshot.config = SourceTree::default();
        }
        let kept = self.previous.lock();
        let kept = kept.unwrap_or_else(PoisonError::into_inner).take();
        let mut previous = Previous::or_parse(kept, &self.name, &snapshot.config);
        let fleet = &previous.fleet;
        recorded.retain(|kept| !fleet.applications.contains_key(&kept.name));
        let configured = fleet.applications.values();
        let configured = configured.filter(|one| !previous.is_still_plain(&snapshot, one));
        let mut applications = Vec::from_iter(configured.chain(&recorded));
        // Plain manifests must not wait behind slow builds.
        Builds::remove_plain(self.repository.tree(revision)?, &mut applications);
        applications.sort_by_cached_key(|one| previous.has_same_folder(&snapshot, one));

        self.note_head(revision);
        let progress = self.builds.fetcher.progress();
        let lacks_source = self.build_all(&applications, &mut snapshot);
        *self.incomplete() = lacks_source.then(|| Incomplete {
            revision: revision.clone(),
            recorded,
            progress,
        });
        if let Some(last) = &self.loaded {
            let loaded = Arc::new(Loaded::of(&snapshot, fleet, &previous.problems));
            *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(loaded);
        }
        previous.follow(&snapshot);
        *self.previous.lock().unwrap_or_else(PoisonError::into_inner) = Some(previous);
        Ok(snapshot)
    }

    /// Fills in the builds, on one thread for each helper. Returns whether one of them lacks a source.
    fn build_all(&self, applications: &[&Application], snapshot: &mut Snapshot) -> bool {
        let (reader, revision) = (self.reader(), snapshot.revision.clone());
        snapshot.unbuilt = applications.iter().map(|one| one.name.clone()).collect();
        let (next, (sender, results)) = (AtomicUsize::new(0), mpsc::channel());
        let work = |sender: mpsc::Sender<_>| {
            while let Some(application) = applications.get(next.fetch_add(1, Ordering::Relaxed)) {
                // The receiver outlives the threads.
                let _ = sender.send((&application.name, reader.inputs(&revision, application)));
            }
        };
        std::thread::scope(|scope| {
            for sender in std::iter::repeat_n(sender, Limits::default().processes) {
                scope.spawn(|| work(sender));
            }
            let (mut lacks_source, mut announced) = (false, None);
            let (mut pause, mut due) = (FIRST_PAUSE, clock::instant() + FIRST_PAUSE);
            loop {
                match results.recv_timeout(due.saturating_duration_since(clock::instant())) {
                    Ok((name, build)) => {
                        snapshot.unbuilt.remove(name);
                        if let Some(build) = build {
                            snapshot.built.insert(name.clone(), build.id);
                            lacks_source |= build.lacks_source;
                        }
                    }
                    Err(RecvTimeoutError::Disconnected) => return lacks_source,
                    Err(RecvTimeoutError::Timeout) => {}
                }
                if clock::instant() >= due {
                    let left = snapshot.unbuilt.len();
                    if left > 0 && announced.replace(left) != Some(left) {
                        self.announce(snapshot);
                    }
                    pause = LONGEST_PAUSE.min(pause * 2);
                    due = clock::instant() + pause;
                }
            }
        })
    }

    fn announce(&self, snapshot: &Snapshot) {
        self.engine.tell_blocking(Event::Loaded {
            repository: self.name.clone(),
            revision: snapshot.revision.clone(),
            outcome: Ok(snapshot.clone()),
        });
    }
}

impl Reader<'_> {
    /// None for plain manifests.
    fn inputs(&self, revision: &Revision, application: &Application) -> Option<Build> {
        let (id, lacks_source) = if application.deployer.is_some() {
            (self.source(revision, application).ok()?.0, false)
        } else {
            match self.build(revision, application).transpose()? {
                Ok(made) => (made.id, made.built.problems.iter().any(is_unavailable)),
                // Its readers get the reason; the others go on.
                Err(_) => (TreeId(revision.0.clone()), false),
            }
        };
        Some(Build { id, lacks_source })
    }
}
