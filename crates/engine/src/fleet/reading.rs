//! Requests snapshots and files from Git as heads move, and stores the results.

use super::Sources;
use super::renderings::Claimed;
use super::source::{Rendered, TrackedBranch};
use crate::queue::answer_wait_ms;
use crate::{Bug, Effect, MemberState, Outbox, READ_RETRY_MS, REQUEST_TIMEOUT_MS};
use regraft_model::git::{ReadError, Snapshot};
use regraft_model::{
    Application, ApplicationName, RepositoryName, Revision, Seconds, SourceTree, TargetKey,
    Timestamp, TreeId,
};
use std::collections::BTreeSet;

/// Pause before unreadable files of another member's application are read again.
const NEIGHBOUR_RETRY_MS: i64 = 60_000;

/// A build shows in the status after this time. In a large fleet, it may wait for many quick ones first.
const SLOW_BUILD_MS: i64 = 2_000;

/// Most reads of applications that are under way. The edge queues 1,024 requests for a repository, and refuses more.
const MAX_READS: usize = 768;
/// The slowest expected pace of reads. A read's timeout grows with the queue before it, because repeats would fill that queue.
const READS_A_SECOND: usize = 10;

impl Sources {
    /// Requests the snapshots of the recorded heads, and puts their configurations into effect. Returns whether one has changed.
    pub(crate) fn follow_heads(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        out: &mut Outbox,
    ) -> bool {
        for repository in self.repositories.iter().map(|tracked| &tracked.name) {
            let head = state.heads.get(repository);
            let Some(head) = head.filter(|head| !head.restored) else {
                continue;
            };
            // A new head does not wait for the slow builds of an older one.
            let is_overtaking = self.tracked.get(repository).is_some_and(|tracked| {
                !tracked.is_whole() && tracked.revision().is_some_and(|old| *old != head.revision)
            });
            let request = if is_overtaking {
                format!("load/{repository}/{}", head.revision)
            } else {
                format!("load/{repository}")
            };
            if self.read_head(state, repository).is_none() && out.may_request(now, request) {
                let recorded = state.configurations.get(repository);
                let recorded =
                    recorded.map(|recorded| recorded.fleet.applications.values().cloned());
                let followed = self
                    .discovered_in(repository)
                    .filter(|found| found.recipe().is_some());
                out.push(Effect::Load {
                    repository: repository.clone(),
                    revision: head.revision.clone(),
                    recorded: recorded
                        .into_iter()
                        .flatten()
                        .chain(followed.cloned())
                        .collect(),
                });
            }
        }
        self.update_effective(state, out)
    }

    /// Brings snapshots and rendered files up to the recorded heads.
    pub(crate) fn refresh(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        // Drops expired requests: applications come and go.
        out.in_flight.retain(|_, until| *until > now);
        self.reading
            .retain(|name| out.in_flight.contains_key(&format!("read/{name}")));
        self.follow_heads(state, now, out);
        for tracked in self.tracked.values_mut() {
            if tracked.slow_at.take_if(|at| *at <= now).is_some() {
                for name in tracked.snapshot.iter().flat_map(|it| &it.unbuilt) {
                    out.queue.add_application(state, name);
                }
            }
        }

        let mine = BTreeSet::from_iter(state.my_targets().map(|target| &target.application));
        let effective = &self.effective;
        let is_configured = |name: &ApplicationName| {
            let mut fleets = effective.values().map(|effective| &effective.fleet);
            fleets.any(|fleet| fleet.applications.contains_key(name))
        };
        out.queue.neighbours.retain(is_configured);
        self.rendered.keep_only(&mine, is_configured);
        self.unreadable_files.retain(|name, _| mine.contains(name));
        // A target waits for the claims of these applications.
        let others = self.rendered.failed.keys().chain(&out.queue.neighbours);
        let others = Vec::from_iter(others.cloned());
        self.unread.clear();
        for name in mine.into_iter().chain(&others) {
            self.read_if_outdated(state, name);
        }
        self.request_reads(state, now, out);
    }

    /// Queues the read of an application, if its files or its configuration have changed. Returns whether they have.
    pub(crate) fn read_if_outdated(&mut self, state: &MemberState, name: &ApplicationName) -> bool {
        let is_outdated = self.outdated_at(state, name).is_some();
        if is_outdated {
            self.unread.insert((self.is_unreadable(name), name.clone()));
        }
        is_outdated
    }

    /// Requests as many of the queued reads as the edge has room for.
    pub(crate) fn request_reads(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        let neighbours = std::mem::take(&mut out.queue.unread_neighbours);
        self.unread
            .extend(neighbours.into_iter().map(|name| (false, name)));
        while self.reading.len() < MAX_READS
            && let Some((_, name)) = self.unread.pop_first()
        {
            if let Some(revision) = self.outdated_at(state, &name) {
                self.request_files(now, name, revision, out);
            }
        }
    }

    /// Derives the configuration of each repository again, if Git or discovery has changed it. Returns whether one differs.
    fn update_effective(&mut self, state: &MemberState, out: &mut Outbox) -> bool {
        let mut has_changed = false;
        let is_outdated = std::mem::take(&mut self.has_new_applications);
        // Applications without a repository share the empty name.
        let (nowhere, untracked) = (RepositoryName::default(), TrackedBranch::default());
        let without_git = (!self.discovered.is_empty()).then_some((&nowhere, &untracked));
        self.effective.retain(|name, _| {
            self.tracked.contains_key(name) || (*name == nowhere && without_git.is_some())
        });
        for (repository, tracked) in self.tracked.iter().chain(without_git) {
            let recorded = state.configurations.get(repository);
            let basis = (
                tracked.revision().cloned(),
                recorded.map(|recorded| recorded.revision.clone()),
            );
            if self
                .effective
                .get(repository)
                .is_some_and(|known| known.basis == basis && !is_outdated)
            {
                continue;
            }
            let effective =
                self.with_discovered(state, repository, tracked.effective(recorded, basis));
            let known = self.effective.get(repository);
            if known
                .is_none_or(|known| known.fleet != effective.fleet || known.kept != effective.kept)
            {
                has_changed = true;
                // Another tool's application does not depend on those of other repositories.
                let is_affected = |target: &&TargetKey| {
                    let followed = state.discovered.applications.get(&target.application);
                    followed.is_none_or(|followed| followed.repository == *repository)
                        || known
                            .is_none_or(|known| known.fleet.clusters != effective.fleet.clusters)
                };
                out.queue
                    .targets
                    .extend(state.assignments.keys().filter(is_affected).cloned());
            }
            self.effective.insert(repository.clone(), effective);
        }
        has_changed
    }

    /// A tracked branch, once its recorded head is read and all of its applications are built.
    pub(crate) fn read_head(
        &self,
        state: &MemberState,
        repository: &RepositoryName,
    ) -> Option<&TrackedBranch> {
        self.at_head(state, repository)
            .filter(|tracked| tracked.is_whole())
    }

    /// The same while builds still run. Deletions do not use it: an object may have moved to another application.
    pub(crate) fn at_head(
        &self,
        state: &MemberState,
        repository: &RepositoryName,
    ) -> Option<&TrackedBranch> {
        let head = state.heads.get(repository)?;
        let tracked = self.tracked.get(repository)?;
        (tracked.revision() == Some(&head.revision)).then_some(tracked)
    }

    /// The revision at which to read an application, if its tree, or how it is rendered, changed.
    fn outdated_at(&mut self, state: &MemberState, name: &ApplicationName) -> Option<Revision> {
        let application = self.application(name)?;
        let tracked = self.tracked.get(&application.repository)?;
        let revision = tracked.revision().filter(|_| !tracked.is_building(name))?;
        let current = self.rendered.get(name).is_some_and(|rendered| {
            Some(&rendered.tree) == tracked.tree(application)
                && *rendered.application == *application
                && Some(&rendered.installation) == state.installation.as_ref()
        });
        if current {
            // Any read error was about another tree.
            self.unreadable_files.remove(name);
            return None;
        }
        Some(revision.clone())
    }

    fn is_unreadable(&self, name: &ApplicationName) -> bool {
        self.unreadable_files.contains_key(name) || self.rendered.failed.contains_key(name)
    }

    fn request_files(
        &mut self,
        now: Timestamp,
        name: ApplicationName,
        revision: Revision,
        out: &mut Outbox,
    ) {
        let Some(application) = self.application(&name) else {
            return;
        };
        if application.deployer.is_some() && application.recipe().is_none() {
            return;
        }
        let request = format!("read/{name}");
        if out.may_request(now, request.clone()) {
            out.push(Effect::Read {
                application: Box::new(application.clone()),
                revision,
            });
            let wait = Seconds((self.reading.len() / READS_A_SECOND) as u64);
            let timeout = Timestamp(now.0 + REQUEST_TIMEOUT_MS).plus(wait);
            out.in_flight.insert(request, timeout);
            self.reading.insert(name);
        }
    }

    /// Reads the missing files of the cluster's other applications, and requeues the target afterwards.
    pub(crate) fn read_neighbours(
        &self,
        state: &MemberState,
        target: &TargetKey,
        out: &mut Outbox,
    ) {
        out.queue.waiting.insert(target.clone());
        if !out.queue.searched.insert(target.cluster.clone()) {
            return;
        }
        let missing = self.uncertain_neighbours(state, target).filter(|other| {
            let tracked = self.read_head(state, &other.repository);
            let tree = tracked.and_then(|tracked| tracked.tree(other));
            tree.is_some_and(|tree| self.rendered.known(other, tree).is_none())
        });
        for other in missing {
            if out.queue.neighbours.insert(other.name.clone()) {
                out.queue.unread_neighbours.push(other.name.clone());
            }
        }
    }

    /// Two builds of a revision may read different files, for example on a slow machine. The newest counts.
    fn note_built(
        &mut self,
        application: &Application,
        revision: &Revision,
        tree: &TreeId,
        files: &SourceTree,
    ) {
        let tracked = self.tracked.get_mut(&application.repository);
        let snapshot = tracked.and_then(|tracked| tracked.snapshot.as_mut());
        let snapshot = snapshot.filter(|snapshot| snapshot.revision == *revision);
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
        let request = format!("load/{repository}");
        match outcome {
            Ok(snapshot) => {
                if snapshot.unbuilt.is_empty() {
                    out.in_flight.remove(&request);
                } else if tracked.is_whole() && tracked.revision() == Some(revision) {
                    return true;
                } else {
                    // The same load sends more.
                    out.in_flight
                        .insert(request, Timestamp(now.0 + REQUEST_TIMEOUT_MS));
                }
                if tracked.revision() != Some(revision) {
                    let pause_ms = SLOW_BUILD_MS.max(3 * answer_wait_ms(state.assignments.len()));
                    tracked.slow_at.get_or_insert(Timestamp(now.0 + pause_ms));
                }
                tracked.slow_at.take_if(|_| snapshot.unbuilt.is_empty());
                let was_valid = tracked.is_valid();
                tracked.take(repository, snapshot);
                if was_valid && tracked.is_valid() {
                    return true;
                }
            }
            Err(reason) => {
                tracked.unreadable = Some(format!("{} cannot be read: {reason}", revision.short()));
                out.in_flight
                    .insert(request, Timestamp(now.0 + READ_RETRY_MS));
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
        outcome: Result<(TreeId, SourceTree), ReadError>,
        out: &mut Outbox,
    ) {
        self.reading.remove(name);
        let request = format!("read/{name}");
        let Some(application) = self.application(name).cloned() else {
            out.in_flight.remove(&request);
            return;
        };
        match outcome {
            Ok((tree, files)) => {
                out.in_flight.remove(&request);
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
                    let claims = Claimed::new(&application, tree, &files);
                    self.rendered.note(name.clone(), claims);
                }
            }
            Err(error) => {
                let pause_ms = if state.is_mine(name) {
                    self.unreadable_files
                        .insert(name.clone(), (revision, error));
                    READ_RETRY_MS
                } else {
                    let failure = (revision, error.message().to_owned());
                    self.rendered.failed.insert(name.clone(), failure);
                    NEIGHBOUR_RETRY_MS
                };
                out.in_flight.insert(request, Timestamp(now.0 + pause_ms));
            }
        }
        out.queue.neighbour_read(name);
        out.queue.add_application(state, name);
        out.queue.incidents = true;
        out.queue.resync_soon = true;
    }
}
