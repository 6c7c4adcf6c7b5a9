//! What is read from Git: asked for as heads move on, and taken in.

use crate::effect::Effect;
use crate::planted::Bug;
use crate::renderings::Asked;
use crate::source::{Rendered, Tracked};
use crate::{Engine, READ_AGAIN_MS, TrackedRepository};
use regraft_model::config::Application;
use regraft_model::git::Snapshot;
use regraft_model::id::{ApplicationName, RepositoryName, TargetKey};
use regraft_model::source::{Revision, SourceTree, TreeId};
use regraft_model::time::Timestamp;
use std::collections::BTreeSet;

/// Pause before the files of another member's application are read again that could not be read.
const READ_NEIGHBOUR_AGAIN_MS: i64 = 60_000;

impl Engine {
    /// Brings what is read from Git up to the recorded heads.
    pub(crate) fn refresh(&mut self, now: Timestamp, effects: &mut Vec<Effect>) {
        // What may be asked again needs no record: applications come and go.
        self.asked.retain(|_, until| *until > now);
        for TrackedRepository {
            name: repository, ..
        } in self.settings.repositories.clone()
        {
            let head = self.view.heads.get(&repository);
            let Some(head) = head.filter(|head| !head.restored) else {
                continue;
            };
            let revision = head.revision.clone();
            let read = self.tracked.get(&repository).and_then(Tracked::revision);
            if read != Some(&revision) && self.may_ask(now, format!("load/{repository}")) {
                let recorded = self.view.configurations.get(&repository);
                let recorded = recorded.map(|it| it.fleet.applications.values().cloned());
                effects.push(Effect::Load {
                    repository: repository.clone(),
                    revision,
                    recorded: recorded.into_iter().flatten().collect(),
                });
            }
        }
        for (repository, tracked) in &self.tracked {
            let recorded = self.view.configurations.get(repository);
            let basis = (
                tracked.revision().cloned(),
                recorded.map(|recorded| recorded.revision.clone()),
            );
            if self
                .effective
                .get(repository)
                .is_some_and(|known| known.basis == basis)
            {
                continue;
            }
            let effective = tracked.effective(recorded, basis);
            let known = self.effective.get(repository);
            if known.is_none_or(|it| it.fleet != effective.fleet || it.kept != effective.kept) {
                let all = self.view.assignments.keys().cloned();
                self.dirty.targets.extend(all);
            }
            self.effective.insert(repository.clone(), effective);
        }
        let mine: BTreeSet<_> = self
            .my_targets()
            .map(|target| target.application.clone())
            .collect();
        let effective = &self.effective;
        let is_configured = |name: &ApplicationName| {
            let mut fleets = effective.values().map(|it| &it.fleet);
            fleets.any(|fleet| fleet.applications.contains_key(name))
        };
        self.rendered.keep_only(&mine, is_configured);
        self.unreadable_files.retain(|name, _| mine.contains(name));
        // Somebody waits for what these ask for.
        let failed: Vec<_> = self.rendered.failed.keys().cloned().collect();
        for name in mine.into_iter().chain(failed) {
            self.read_source(now, &name, effects);
        }
    }

    /// What is read of a repository, once that is its recorded head.
    pub(crate) fn read_head(&self, repository: &RepositoryName) -> Option<&Tracked> {
        let head = self.view.heads.get(repository)?;
        let tracked = self.tracked.get(repository)?;
        (tracked.revision() == Some(&head.revision)).then_some(tracked)
    }

    /// Reads an application's files when their tree, or how they are rendered, changed.
    fn read_source(&mut self, now: Timestamp, name: &ApplicationName, effects: &mut Vec<Effect>) {
        let Some(application) = self.application(name) else {
            return;
        };
        let Some(tracked) = self.tracked.get(&application.repository) else {
            return;
        };
        let Some(revision) = tracked.revision().cloned() else {
            return;
        };
        let current = self.rendered.get(name).is_some_and(|rendered| {
            Some(&rendered.tree) == tracked.tree(application)
                && *rendered.application == *application
                && Some(&rendered.installation) == self.view.installation.as_ref()
        });
        if current {
            // Whatever could not be read was another tree.
            self.unreadable_files.remove(name);
            return;
        }
        self.ask_for_files(now, name, revision, effects);
    }

    fn ask_for_files(
        &mut self,
        now: Timestamp,
        name: &ApplicationName,
        revision: Revision,
        effects: &mut Vec<Effect>,
    ) {
        let Some(application) = self.application(name) else {
            return;
        };
        let application = Box::new(application.clone());
        if self.may_ask(now, format!("read/{name}")) {
            effects.push(Effect::Read {
                application,
                revision,
            });
        }
    }

    /// Reads what other applications ask for in a cluster, as far as it is not known: a target waits for it.
    pub(crate) fn read_neighbours(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        effects: &mut Vec<Effect>,
    ) {
        let missing: Vec<_> = self
            .neighbours_of(target)
            .filter_map(|application| {
                let tracked = self.read_head(&application.repository)?;
                let tree = tracked.tree(application)?;
                let known = self.rendered.known(application, tree);
                let revision = tracked.revision()?.clone();
                known
                    .is_none()
                    .then(|| (application.name.clone(), revision))
            })
            .collect();
        self.rendered.waiting.insert(target.clone());
        for (name, revision) in missing {
            self.ask_for_files(now, &name, revision, effects);
            self.rendered.reading.insert(name);
        }
    }

    /// A build may read more at one time than at another, as when a machine was too slow: the newest counts.
    fn note_built(
        &mut self,
        application: &Application,
        revision: &Revision,
        tree: &TreeId,
        files: &SourceTree,
    ) {
        let tracked = self.tracked.get_mut(&application.repository);
        let snapshot = tracked.and_then(|it| it.snapshot.as_mut());
        let snapshot = snapshot.filter(|it| it.revision == *revision);
        if let (Some(snapshot), Some(_)) = (snapshot, &files.built) {
            let name = application.name.clone();
            snapshot.built.insert(name, tree.clone());
        }
    }

    /// Whether this member works on an application.
    fn is_mine(&self, name: &ApplicationName) -> bool {
        self.my_targets_of(name).next().is_some()
    }

    /// Looks again at who waited for the files of others, once all of them have answered.
    fn answer_neighbours(&mut self, name: &ApplicationName) {
        let was_last = self.rendered.reading.remove(name) && self.rendered.reading.is_empty();
        if was_last {
            let waited = std::mem::take(&mut self.rendered.waiting);
            self.dirty.targets.extend(waited);
        }
    }

    pub(crate) fn loaded(
        &mut self,
        now: Timestamp,
        repository: &RepositoryName,
        revision: &Revision,
        outcome: Result<Snapshot, String>,
    ) {
        let Some(tracked) = self.tracked.get_mut(repository) else {
            return;
        };
        let question = format!("load/{repository}");
        match outcome {
            Ok(snapshot) => {
                self.asked.remove(&question);
                let was_valid = tracked.is_valid();
                tracked.take(repository, snapshot);
                if was_valid && tracked.is_valid() {
                    return self.touch_changed();
                }
            }
            Err(reason) => {
                tracked.unreadable = Some(format!("{} cannot be read: {reason}", revision.short()));
                self.asked
                    .insert(question, Timestamp(now.0 + READ_AGAIN_MS));
            }
        }
        self.touch_all();
    }

    /// Looks again at the targets that a new head may concern: their files changed, or they wait for something.
    fn touch_changed(&mut self) {
        let is_untouched = |target: &TargetKey| {
            let rendered = self.rendered.get(&target.application)?;
            let tracked = self.read_head(&rendered.application.repository)?;
            let is_same = *tracked.tree(&rendered.application)? == rendered.tree;
            Some(is_same && self.targets.get(target)?.is_at_rest)
        };
        let touched = self
            .my_targets()
            .filter(|it| is_untouched(it) != Some(true));
        let touched: Vec<TargetKey> = touched.cloned().collect();
        self.dirty.targets.extend(touched);
        self.dirty.everything = true;
    }

    /// Whether the files of an application are read at the head, and its clusters watch all of its kinds.
    fn is_read_and_watched(&self, application: &Application) -> bool {
        let Some(rendered) = self.rendered.get(&application.name) else {
            return false;
        };
        let tracked = self.read_head(&application.repository);
        tracked.and_then(|it| it.tree(application)) == Some(&rendered.tree)
            && self.my_targets_of(&application.name).all(|target| {
                let observed = self.observed.get(&target.cluster);
                let watched = observed.and_then(|it| it.watched.as_ref());
                watched.is_some_and(|(_, kinds)| kinds.is_superset(&rendered.kinds))
            })
    }

    pub(crate) fn source_read(
        &mut self,
        now: Timestamp,
        name: &ApplicationName,
        revision: Revision,
        outcome: Result<(TreeId, SourceTree), String>,
    ) {
        let question = format!("read/{name}");
        let Some(application) = self.application(name).cloned() else {
            self.asked.remove(&question);
            return;
        };
        match outcome {
            Ok((tree, files)) => {
                self.asked.remove(&question);
                self.unreadable_files.remove(name);
                self.rendered.failed.remove(name);
                self.note_built(&application, &revision, &tree, &files);
                if self.is_mine(name) {
                    let installation = self.view.installation.clone().unwrap_or_default();
                    let mut rendered = Rendered::new(&application, &installation, tree, files);
                    if self.is_planted(Bug::UnreadIsGone) {
                        rendered.doubts.clear();
                    }
                    self.rendered.insert(name.clone(), rendered);
                } else {
                    let asked = Asked::new(&application, tree, &files);
                    self.rendered.note(name.clone(), asked);
                }
            }
            Err(reason) => {
                let failure = (revision, reason);
                let pause_ms = if self.is_mine(name) {
                    self.unreadable_files.insert(name.clone(), failure);
                    READ_AGAIN_MS
                } else {
                    self.rendered.failed.insert(name.clone(), failure);
                    READ_NEIGHBOUR_AGAIN_MS
                };
                self.asked.insert(question, Timestamp(now.0 + pause_ms));
            }
        }
        self.answer_neighbours(name);
        self.touch_application(name);
        self.dirty.incidents = true;
        self.dirty.soon = true;
        self.dirty.everything |= !self.is_read_and_watched(&application);
    }
}
