//! What is read from Git: asked for as heads move on, and taken in.

use super::Sources;
use super::renderings::Claimed;
use super::source::{Rendered, TrackedBranch};
use crate::{Bug, Effect, MemberState, Outbox, READ_AGAIN_MS, TrackedRepository};
use regraft_model::git::Snapshot;
use regraft_model::{
    Application, ApplicationName, RepositoryName, Revision, SourceTree, TargetKey, Timestamp,
    TreeId,
};
use std::collections::BTreeSet;

/// Pause before the files of another member's application are read again that could not be read.
const READ_NEIGHBOUR_AGAIN_MS: i64 = 60_000;

impl Sources {
    /// Brings what is read from Git up to the recorded heads.
    pub(crate) fn refresh(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        // What may be asked again needs no record: applications come and go.
        out.asked.retain(|_, until| *until > now);
        for TrackedRepository {
            name: repository, ..
        } in self.repositories.clone()
        {
            let head = state.heads.get(&repository);
            let Some(head) = head.filter(|head| !head.restored) else {
                continue;
            };
            let revision = head.revision.clone();
            let read = self
                .tracked
                .get(&repository)
                .and_then(TrackedBranch::revision);
            if read != Some(&revision) && out.may_request(now, format!("load/{repository}")) {
                let recorded = state.configurations.get(&repository);
                let recorded = recorded.map(|it| it.fleet.applications.values().cloned());
                out.push(Effect::Load {
                    repository: repository.clone(),
                    revision,
                    recorded: recorded.into_iter().flatten().collect(),
                });
            }
        }
        for (repository, tracked) in &self.tracked {
            let recorded = state.configurations.get(repository);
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
                let all = state.assignments.keys().cloned();
                out.queue.targets.extend(all);
            }
            self.effective.insert(repository.clone(), effective);
        }
        let mine: BTreeSet<_> = state
            .my_targets()
            .map(|target| target.application.clone())
            .collect();
        let effective = &self.effective;
        let is_configured = |name: &ApplicationName| {
            let mut fleets = effective.values().map(|it| &it.fleet);
            fleets.any(|fleet| fleet.applications.contains_key(name))
        };
        out.queue.neighbours.retain(is_configured);
        self.rendered.keep_only(&mine, is_configured);
        self.unreadable_files.retain(|name, _| mine.contains(name));
        // Somebody waits for what these ask for.
        let failed: Vec<_> = self.rendered.failed.keys().cloned().collect();
        for name in mine.into_iter().chain(failed) {
            self.read_source(state, now, &name, out);
        }
    }

    /// What is read of a repository, once that is its recorded head.
    pub(crate) fn read_head(
        &self,
        state: &MemberState,
        repository: &RepositoryName,
    ) -> Option<&TrackedBranch> {
        let head = state.heads.get(repository)?;
        let tracked = self.tracked.get(repository)?;
        (tracked.revision() == Some(&head.revision)).then_some(tracked)
    }

    /// Reads an application's files when their tree, or how they are rendered, changed.
    fn read_source(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        name: &ApplicationName,
        out: &mut Outbox,
    ) {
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
                && Some(&rendered.installation) == state.installation.as_ref()
        });
        if current {
            // Whatever could not be read was another tree.
            self.unreadable_files.remove(name);
            return;
        }
        self.ask_for_files(now, name, revision, out);
    }

    fn ask_for_files(
        &self,
        now: Timestamp,
        name: &ApplicationName,
        revision: Revision,
        out: &mut Outbox,
    ) {
        let Some(application) = self.application(name) else {
            return;
        };
        let application = Box::new(application.clone());
        if out.may_request(now, format!("read/{name}")) {
            out.push(Effect::Read {
                application,
                revision,
            });
        }
    }

    /// Reads what other applications ask for in a cluster, as far as it is not known: a target waits for it.
    pub(crate) fn read_neighbours(
        &self,
        state: &MemberState,
        now: Timestamp,
        target: &TargetKey,
        out: &mut Outbox,
    ) {
        let missing: Vec<_> = self
            .neighbours_of(target)
            .filter_map(|application| {
                let tracked = self.read_head(state, &application.repository)?;
                let tree = tracked.tree(application)?;
                let known = self.rendered.known(application, tree);
                let revision = tracked.revision()?.clone();
                known
                    .is_none()
                    .then(|| (application.name.clone(), revision))
            })
            .collect();
        out.queue.waiting.insert(target.clone());
        for (name, revision) in missing {
            self.ask_for_files(now, &name, revision, out);
            out.queue.neighbours.insert(name);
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

    /// Returns true if the caller may reconcile only the targets whose files changed. Otherwise all are queued.
    pub(crate) fn loaded(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        repository: &RepositoryName,
        revision: &Revision,
        outcome: Result<Snapshot, String>,
        out: &mut Outbox,
    ) -> bool {
        let Some(tracked) = self.tracked.get_mut(repository) else {
            return false;
        };
        let question = format!("load/{repository}");
        match outcome {
            Ok(snapshot) => {
                out.asked.remove(&question);
                let was_valid = tracked.is_valid();
                tracked.take(repository, snapshot);
                if was_valid && tracked.is_valid() {
                    return true;
                }
            }
            Err(reason) => {
                tracked.unreadable = Some(format!("{} cannot be read: {reason}", revision.short()));
                out.asked.insert(question, Timestamp(now.0 + READ_AGAIN_MS));
            }
        }
        out.queue.add_all(state);
        false
    }

    pub(crate) fn source_read(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        name: &ApplicationName,
        revision: Revision,
        outcome: Result<(TreeId, SourceTree), String>,
        out: &mut Outbox,
    ) {
        let question = format!("read/{name}");
        let Some(application) = self.application(name).cloned() else {
            out.asked.remove(&question);
            return;
        };
        match outcome {
            Ok((tree, files)) => {
                out.asked.remove(&question);
                self.unreadable_files.remove(name);
                self.rendered.failed.remove(name);
                self.note_built(&application, &revision, &tree, &files);
                if state.is_mine(name) {
                    let installation = state.installation.clone().unwrap_or_default();
                    let mut rendered = Rendered::new(&application, &installation, tree, files);
                    if state.is_planted(Bug::UnreadIsGone) {
                        rendered.doubts.clear();
                    }
                    self.rendered.insert(name.clone(), rendered);
                } else {
                    let asked = Claimed::new(&application, tree, &files);
                    self.rendered.note(name.clone(), asked);
                }
            }
            Err(reason) => {
                let failure = (revision, reason);
                let pause_ms = if state.is_mine(name) {
                    self.unreadable_files.insert(name.clone(), failure);
                    READ_AGAIN_MS
                } else {
                    self.rendered.failed.insert(name.clone(), failure);
                    READ_NEIGHBOUR_AGAIN_MS
                };
                out.asked.insert(question, Timestamp(now.0 + pause_ms));
            }
        }
        out.queue.neighbour_read(name);
        out.queue.add_application(state, name);
        out.queue.incidents = true;
        out.queue.resync_soon = true;
    }
}
