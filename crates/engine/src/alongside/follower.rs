//! Takes the place of a sync for a target that another tool deploys.

use super::nudges::Nudger;
use super::other_side::OtherSide;
use super::past;
use super::previous::PreviousSearch;
use super::promotion::DryCommit;
use super::release::{Progress, Release};
use super::rendering::{of_cluster, of_files};
use super::reports;
use super::revision::{Reading, RevisionReader, at_head, has_had_time};
use super::scene::Scene;
use super::settling::{Disagreement, Settling};
use super::stuck_pods::unblock;
use super::templates::{Cause, Templates, Unexplained};
use super::values::{hash, mismatch};
use super::verified_files::VerifiedFiles;
use crate::deployed::{Observed, Rollout, SyncResult};
use crate::fleet::Rendered;
use crate::preconditions::{check_cluster_identity, suspended};
use crate::{BuildRequest, Facts, FileRequest, Outbox, Target};
use regraft_alongside::{Phase, Running, url};
use regraft_model::deployer::{DeployerStatus, ObstacleKind, Recipe, Tool};
use regraft_model::finding::SyncState;
use regraft_model::{
    ObjectKey, RepositoryName, Revision, Seconds, SourceTree, SyncReason, Timestamp,
};

/// How often a target that waits is looked at.
const RECHECK_AFTER: Seconds = Seconds(1);

/// Follows one target. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct Follower {
    /// The repository that `revision` and `other_side` are about; absent before the first reconcile.
    repository: Option<RepositoryName>,
    revision: RevisionReader,
    dry_commit: DryCommit,
    templates: Templates,
    other_side: OtherSide,
    verified_files: VerifiedFiles,
    nudger: Nudger,
    /// The earliest time for the next deletion of a pod.
    delete_at: Timestamp,
    settling: Settling,
    previous: PreviousSearch,
    /// The version from a range with which the deployer last changed a workload.
    chosen_version: String,
    /// The hash of the spec that a person had written by then.
    edited_spec: Option<u64>,
    release: Release,
}

/// The result of one step.
#[derive(Default)]
pub(crate) struct Followed {
    /// None while the target is unsettled.
    pub(crate) result: Option<SyncResult>,
    /// Replaces the target's objects.
    pub(crate) rendering: Option<Box<Rendered>>,
    /// The workloads that have a new template.
    pub(crate) written: Vec<ObjectKey>,
}

impl Follower {
    pub(crate) fn follow(
        &mut self,
        facts: Facts<'_>,
        target: Target<'_>,
        out: &mut Outbox,
    ) -> Option<Followed> {
        let application = target.application()?;
        let deployer = application.deployer.as_deref()?;
        let scene = Scene::of(facts, target, application, deployer);
        let mut scene = match check_cluster_identity(target, out).map_or(scene, Err) {
            Ok(scene) => scene,
            Err(status) => {
                let result = SyncResult {
                    deployer_loss: reports::unreadable(facts, deployer, &target.key.cluster),
                    ..status.into()
                };
                return Some(Followed {
                    result: Some(result),
                    ..Followed::default()
                });
            }
        };
        let awaits_dry_commit = self.dry_commit.resolve(&mut scene, out);
        self.enter_repository(&scene);
        self.other_side.observe(&scene);
        let (mut rendering, is_unread) = self.read_files(&scene, out);
        let is_unread = is_unread || awaits_dry_commit;
        let since = self.settling.since().unwrap_or(target.now);
        self.settling
            .advance(self.disagreement(&scene, is_unread), target.now);
        if self.settling.is_unsettled() {
            out.queue.add_at(target.key, target.now.plus(RECHECK_AFTER));
            return Some(self.while_unsettled(&scene, rendering));
        }
        let known = rendering.as_deref().or(target.rendered());
        let written =
            self.templates
                .settle(&scene, known, self.unexplained(&scene, is_unread).as_ref());
        if !written.is_empty() {
            self.release.progress = self.release.progress.max(Progress::Written);
            // A hook that came before this write has succeeded after all.
            self.release.hook.take_if(|_| scene.unit.hook().is_none());
            self.note_inputs(&scene);
        }
        let is_stale = !written.is_empty()
            || known.is_none_or(|known| !known.watched.iter().flatten().eq(&scene.inventory));
        match known.filter(|_| self.revision.current.is_some()) {
            Some(files) if is_stale => rendering = Some(Box::new(of_files(&scene, files))),
            None if is_stale
                || known.is_some_and(|known| {
                    *known.application != *application || known.revision.0.is_empty()
                }) =>
            {
                let live = of_cluster(&scene);
                self.begin_release(target, &live, None, since);
                rendering = Some(Box::new(live));
            }
            _ => {}
        }
        if let Some(rendered) = &rendering {
            self.templates.keep_only(&scene, rendered);
        }
        let running = rendering.as_deref().or(target.rendered())?;
        let mut result = self.result(&scene, running, out);
        if self.release.progress != Progress::Unwritten {
            unblock(&scene, running, &mut self.delete_at, &mut result, out);
        }
        let lacks_values =
            *scene.unit.phase() == Phase::Applied && self.awaits_parent(&scene, running);
        if (self.release.is_behind || lacks_values)
            && !is_unread
            && target
                .state
                .incidents
                .values()
                .any(|incident| incident.is_open())
        {
            out.queue.add_at(target.key, target.now.plus(RECHECK_AFTER));
            self.nudger.hurry(&scene, running, out);
        }
        Some(Followed {
            result: Some(result),
            rendering,
            written,
        })
    }

    pub(crate) fn built(
        &mut self,
        now: Timestamp,
        request: &BuildRequest,
        outcome: Result<SourceTree, String>,
    ) {
        let old = [&mut self.verified_files.build, &mut self.previous.build];
        match old.into_iter().find(|build| build.has_sent(request)) {
            Some(build) => build.built(now, request, outcome.ok()),
            None => self.revision.built(now, &request.application, outcome),
        }
    }

    pub(crate) fn file_read(
        &mut self,
        request: &FileRequest,
        outcome: Result<Option<Vec<u8>>, String>,
    ) {
        self.dry_commit.file_read(request, outcome);
    }

    /// Adds the deployer's verdicts on the files that run.
    pub(crate) fn rollout<'a>(&'a self, rollout: Rollout<'a>) -> Rollout<'a> {
        Rollout {
            rolled_back: self.release.rolled_back.as_ref(),
            hook: self.release.hook.as_deref(),
            awaits_history: self.previous.is_running,
            awaits_write: self.repository.is_some() && self.release.progress == Progress::Unwritten,
            ..rollout
        }
    }

    fn enter_repository(&mut self, scene: &Scene<'_>) {
        let repository = &scene.application.repository;
        match self.repository.replace(repository.clone()) {
            Some(known) if known == *repository => {}
            Some(_) => (self.revision, self.other_side) = Default::default(),
            None => {
                let reported = scene
                    .target
                    .reported()
                    .and_then(|status| status.deployer.as_ref());
                self.templates.settle(scene, None, None);
                self.note_inputs(scene);
                self.templates.changes = reported
                    .map(|known| known.changes.clone())
                    .unwrap_or_default();
            }
        }
    }

    fn note_inputs(&mut self, scene: &Scene<'_>) {
        scene
            .unit
            .chosen_version()
            .unwrap_or_default()
            .clone_into(&mut self.chosen_version);
        self.edited_spec = scene
            .hub
            .edited_by(scene.unit)
            .map(|(.., spec)| hash(&spec));
    }

    /// The files that run, if they are new, and whether they have still to be read.
    fn read_files(&mut self, scene: &Scene<'_>, out: &mut Outbox) -> (Option<Box<Rendered>>, bool) {
        let before = self.revision.current.clone();
        let files = match self.revision.read(scene, &self.templates, out) {
            Reading::Other(files) => files,
            reading => return (None, matches!(reading, Reading::Unread)),
        };
        let known = scene.target.rendered();
        let has_turned = self.settling.arrive(scene.deployer.side);
        let has_moved = before.is_some() && before != self.revision.current;
        let is_committed =
            has_turned || (has_moved && known.is_some_and(|known| !has_other_spec(known, &files)));
        let cause = match before {
            _ if is_committed => Cause::Commit,
            None => Cause::FirstReading,
            Some(_) => Cause::Other,
        };
        self.templates.expect(known, &files, cause);
        let applied = scene.target.reported().and_then(|status| {
            let repository = status.deployer.as_ref()?.repository.as_ref()?;
            status
                .applied
                .as_ref()
                .filter(|_| *repository == scene.application.repository)
        });
        self.verified_files.is_outdated |= applied
            .is_some_and(|applied| applied.tree != files.tree)
            && (cause == Cause::FirstReading
                || known.is_some_and(|known| known.is_stand_in() && !files.is_stand_in()));
        self.begin_release(
            scene.target,
            &files,
            before,
            self.settling.since().unwrap_or(scene.target.now),
        );
        if cause == Cause::FirstReading {
            // The wait for Git must not use up the wait for the deployer's report.
            self.settling = Settling::Settled;
        }
        (Some(files), false)
    }

    fn begin_release(
        &mut self,
        target: Target<'_>,
        files: &Rendered,
        before: Option<Revision>,
        at: Timestamp,
    ) {
        let known = target.rendered().map(|known| known.tree.clone());
        if known.as_ref() != Some(&files.tree) {
            self.release = Release {
                at,
                replaced: before.zip(known),
                ..Release::default()
            };
        }
    }

    fn disagreement(&self, scene: &Scene<'_>, is_unread: bool) -> Disagreement {
        if is_unread {
            return Disagreement::Unread;
        }
        if !self.templates.has_surprise(scene) {
            return Disagreement::None;
        }
        let is_applying = *scene.unit.phase() == Phase::Applying;
        match self.other_side.suspect(scene) {
            _ if is_applying
                && self.revision.current.is_some()
                && self.templates.has_unknown_object(scene) =>
            {
                Disagreement::Applying
            }
            _ if self.revision.current.is_none() || !self.templates.has_unknown_values(scene) => {
                Disagreement::Surprise
            }
            Some(side) => Disagreement::OtherSide(side),
            None if is_applying => Disagreement::Applying,
            None => Disagreement::Surprise,
        }
    }

    /// Reports only a request for the other side, and the health of a target that has no revision yet.
    fn while_unsettled(&self, scene: &Scene<'_>, mut rendering: Option<Box<Rendered>>) -> Followed {
        let (target, mut result) = (scene.target, None);
        let reading = |state| {
            SyncResult::of(
                state,
                SyncReason::NotReadYet,
                "regraft is still reading its files",
            )
        };
        let reported = target.reported().filter(|status| status.applied.is_some());
        if let (Some(known), Settling::Turning(_, side)) = (
            reported.and_then(|status| status.deployer.as_deref()),
            &self.settling,
        ) {
            let status = DeployerStatus {
                changed_side: Some(side.clone()),
                ..known.clone()
            };
            let observed = Some(Observed {
                status,
                at: target.now,
                ..Observed::default()
            });
            result = Some(SyncResult {
                observed,
                ..reading(SyncState::Unknown)
            });
        } else if reported.is_none() {
            rendering = rendering.or_else(|| {
                target
                    .rendered()
                    .is_none()
                    .then(|| Box::new(of_cluster(scene)))
            });
            result = Some(reading(SyncState::OutOfSync));
        }
        Followed {
            result,
            rendering,
            written: Vec::new(),
        }
    }

    /// Who made a change by the deployer for which regraft knows no commit; none if regraft cannot know any.
    fn unexplained(&self, scene: &Scene<'_>, is_unread: bool) -> Option<Unexplained> {
        let (unit, tool) = (scene.unit, scene.unit.tool);
        self.revision.current.as_ref()?;
        let edit = scene
            .hub
            .edited_by(unit)
            .filter(|(.., spec)| self.edited_spec != Some(hash(spec)));
        let (author, is_untraced) = match edit {
            _ if is_unread => (
                format!(
                    "{tool} with a commit that regraft cannot read ({})",
                    self.why_unread(scene)
                ),
                true,
            ),
            Some((writer, object, _)) => (format!("{writer}, through {object}"), false),
            None => match unit.chosen_version().filter(|version| {
                *version != self.chosen_version && !scene.hub.has_pinned_chart(unit)
            }) {
                Some(version) => (
                    format!("{tool} with version {version}, from a range of versions"),
                    false,
                ),
                None => (
                    format!("{tool}, from files or values that regraft does not read"),
                    true,
                ),
            },
        };
        Some(Unexplained {
            author,
            is_untraced,
        })
    }

    fn why_unread(&self, scene: &Scene<'_>) -> String {
        if let Some(why) = self.dry_commit.failure() {
            return why.to_owned();
        }
        let Some(place) = scene.place() else {
            if let Some(limit) = scene.unit.limit() {
                return limit.to_owned();
            }
            return format!(
                "regraft finds no branch in Git that contains {}",
                scene.unit.key
            );
        };
        let (sources, repository) = (scene.target.sources, url::identity(&place.origin.url));
        if scene.settings.access(&place.origin.url).is_none() {
            return format!("regraft has no access to {repository}; add it to `alongside.git`");
        }
        let tracked = sources
            .tracked
            .get(&scene.application.repository)
            .and_then(|tracked| tracked.unreadable.as_deref());
        let files = sources
            .unreadable_files
            .get(&scene.application.name)
            .map(|(_, error)| error.message());
        match tracked.or(files).or(self.revision.failure.as_deref()) {
            Some(reason) => format!("regraft cannot read {repository}: {reason}"),
            None if place.running == Running::AsBefore(None) => format!(
                "{} has applied no commit yet; see the status of {}",
                scene.unit.tool, scene.unit.key
            ),
            None => format!(
                "regraft has not read the branch {} of {repository} yet; if this lasts, check that it is not a tag, and see the leader's log",
                place.origin.reference
            ),
        }
    }

    /// A deployer reports a commit as applied before a parent or a set has handed its values on.
    fn awaits_parent(&self, scene: &Scene<'_>, rendered: &Rendered) -> bool {
        let may_wait = scene
            .application
            .recipe()
            .is_some_and(Recipe::is_defined_in_git)
            && self.templates.expects_change()
            && self.release.progress == Progress::Unwritten;
        may_wait
            && match scene.unit.tool {
                Tool::ArgoCd => !has_had_time(scene, self.release.at),
                // A Kustomization reads the variables of a ConfigMap only at its next run.
                Tool::Flux => {
                    let known = scene
                        .target
                        .reported()
                        .and_then(|status| status.deployer.as_ref());
                    scene.place().is_some_and(|place| place.attempt.is_none())
                        && known.is_some_and(|known| known.mismatch.is_none())
                        && mismatch(scene, rendered).is_some()
                }
            }
    }

    fn result(&mut self, scene: &Scene<'_>, rendered: &Rendered, out: &mut Outbox) -> SyncResult {
        let awaits_parent = self.awaits_parent(scene, rendered);
        let (release, is_read) = (&mut self.release, self.revision.current.is_some());
        if !awaits_parent || *scene.unit.phase() != Phase::Applied {
            release.follow(scene.unit.phase(), scene.target.now);
        }
        if let Some(head) = at_head(scene).filter(|_| is_read) {
            release.is_behind = head.tree != rendered.tree;
        }
        release.follow_hook(scene, rendered, out);
        let obstacle = scene.obstacle().filter(|obstacle| {
            obstacle.kind != ObstacleKind::Delay || release.is_behind || !release.is_complete()
        });
        // The first revision stays on record until the objects change, so it must not be empty.
        let is_applying = *scene.unit.phase() != Phase::Pending && !rendered.revision.0.is_empty();
        let has_begun = release.is_complete() || is_applying || is_read;
        let mismatch = release.mismatch(scene, rendered).filter(|_| is_read);
        let status = DeployerStatus {
            repository: is_read.then(|| scene.application.repository.clone()),
            unread: if is_read {
                String::new()
            } else {
                self.why_unread(scene)
            },
            version: if rendered.is_stand_in() || mismatch.is_some() {
                scene.unit.version()
            } else {
                ""
            }
            .to_owned(),
            obstacle,
            changes: self.templates.changes.clone(),
            changed_side: None,
            not_built: rendered.why_not_built().map(str::to_owned),
            mismatch,
            unseen: scene.unseen(),
            hook: None,
            previous: is_read
                .then(|| self.previous.find(scene, rendered, &self.release, out))
                .flatten(),
        };
        let sync = suspended(scene.target, scene.application)
            .unwrap_or_else(|| self.release.sync_status(scene, &status));
        let is_verified = scene.target.reported().is_some_and(|known| {
            known.verified.is_some()
                && known
                    .deployer
                    .as_ref()
                    .is_some_and(|known| known.repository == status.repository)
        });
        let verified_without_git = past::verified_without_git(scene).filter(|_| is_read);
        // After a change that regraft has seen, its own observation counts.
        let is_inherited = !is_verified
            && self.release.replaced.is_none()
            && status.changes.is_empty()
            && verified_without_git
                .as_ref()
                .is_none_or(|commit| *commit == rendered.revision);
        SyncResult {
            holdups: crate::unpruned::holdups(scene.target, Some(scene.unit)),
            deployer_loss: reports::overdue(scene, self.release.is_behind),
            in_sync_with: has_begun.then(|| (rendered.revision.clone(), rendered.tree.clone())),
            observed: Some(Observed {
                status,
                at: self.release.at,
                replaced: self.release.replaced.clone(),
                well_since: is_inherited.then(|| past::well_since(scene)).flatten(),
                verified_without_git,
                verified: self.verified_files.read(scene, out),
            }),
            ..sync.into()
        }
    }
}

/// Whether two builds got other options from the live object. Options that come from Git are part of a commit.
fn has_other_spec(before: &Rendered, now: &Rendered) -> bool {
    let [before, now] = [before, now].map(|files| {
        files
            .application
            .recipe()
            .filter(|recipe| !recipe.is_defined_in_git() && !files.is_stand_in())
    });
    before.zip(now).is_some_and(|(before, now)| {
        before.lineage.first().map(|link| &link.object)
            != now.lineage.first().map(|link| &link.object)
    })
}
