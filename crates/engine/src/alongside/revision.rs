//! Finds the files of the revision that a deployer runs.
//!
//! Guarantees: a revision counts only once the recorded head contains it, so a history always reaches its suspects.

use super::rendering::of_files;
use super::scene::Scene;
use super::templates::Templates;
use crate::effect::{BuildRequest, Effect};
use crate::fleet::Rendered;
use crate::{Outbox, READ_RETRY_MS, REQUEST_TIMEOUT_MS};
use regraft_alongside::{Phase, Place, Running};
use regraft_model::deployer::Tool;
use regraft_model::same_files::SameFiles;
use regraft_model::{Application, Revision, Seconds, SourceTree, Timestamp};

/// A deployer's revision is usually the head, or about to be. Only after this time is it built by itself.
const AWAIT_HEAD_MS: i64 = 2000;
/// Argo CD has looked at every repository and generator by then. Files that it has not reacted to changed nothing for it.
const ARGO_CD_REACTS: Seconds = Seconds(400);

/// Follows the revision of one target.
#[derive(Debug, Default)]
pub(super) struct RevisionReader {
    /// The newest revision that has the files of the target's rendering.
    pub(super) current: Option<Revision>,
    /// The deployer's attempt with those files; absent until it has made one.
    attempt: Option<String>,
    /// Whether the workloads had those files before the deployer reported its attempt. Its next one is then theirs.
    is_attempt_late: bool,
    /// Since when newer files wait for another attempt.
    gated_since: Option<Timestamp>,
    request_at: Option<Timestamp>,
    /// The build of a revision that is not the head.
    built: Option<Box<Rendered>>,
    /// Why the last such build failed.
    pub(super) failure: Option<String>,
}

/// The files that run, compared with the target's rendering.
pub(super) enum Reading {
    Same,
    Other(Box<Rendered>),
    /// The deployer has a revision that this member has not read yet.
    Unread,
    /// regraft cannot read the repository, or the deployer names no commit.
    Unavailable,
}

impl RevisionReader {
    pub(super) fn read(
        &mut self,
        scene: &Scene<'_>,
        templates: &Templates,
        out: &mut Outbox,
    ) -> Reading {
        let Some(place) = scene.place().filter(|_| scene.deployer.remote().is_some()) else {
            return Reading::Unavailable;
        };
        let (target, application) = (scene.target, scene.application);
        let head = target
            .state
            .heads
            .get(&application.repository)
            .map(|head| &head.revision);
        let Some(revision) = self.running(scene, place, head) else {
            return Reading::Unavailable;
        };
        if self.attempt.is_none() && *scene.unit.phase() != Phase::Pending {
            self.attempt = place.attempt.clone().filter(|attempt| !attempt.is_empty());
        }
        if self.is_attempt_late && !self.awaits_attempt(place) {
            (self.attempt, self.is_attempt_late) = (place.attempt.clone(), false);
        }
        let known = target.rendered().filter(|_| self.current.is_some());
        let is_current = |files: &&Rendered| *files.application == *application;
        let (is_same_revision, of_head) = (
            self.current.as_ref() == Some(&revision),
            at_head(scene).filter(|_| head == Some(&revision)),
        );
        // A download may give the same revision other objects.
        if is_same_revision
            && known
                .filter(is_current)
                .is_some_and(|known| of_head.is_none_or(|head| head.tree == known.tree))
        {
            return Reading::Same;
        }
        let built = self
            .built
            .as_deref()
            .filter(is_current)
            .filter(|built| built.revision == revision);
        let Some(files) = of_head.or(built) else {
            if head != Some(&revision) {
                self.request(scene, revision, out);
            }
            return Reading::Unread;
        };
        self.request_at = None;
        let is_new = known.is_none_or(|known| known.tree != files.tree);
        if is_new
            && !is_same_revision
            && known.is_some()
            && !templates.has_unknown_values(scene)
            && self.awaits_attempt(place)
            && !has_had_time(scene, *self.gated_since.get_or_insert(target.now))
        {
            return Reading::Same;
        }
        let reading = match known.filter(is_current) {
            Some(_) if !is_new => Reading::Same,
            _ => Reading::Other(Box::new(Rendered {
                revision: revision.clone(),
                ..of_files(scene, files)
            })),
        };
        // The attempt may already be the one for the next revision, whose report comes a moment later.
        let is_attempted = (is_new && known.is_some())
            || (!is_same_revision
                && head == Some(&revision)
                && *scene.unit.phase() == Phase::Applied);
        *self = Self {
            current: Some(revision),
            is_attempt_late: self.is_attempt_late
                || (is_new
                    && !is_same_revision
                    && known.is_some()
                    && self.awaits_attempt(place)
                    && templates.has_unknown_values(scene)),
            attempt: if is_attempted {
                place.attempt.clone()
            } else {
                self.attempt.take()
            },
            ..Self::default()
        };
        reading
    }

    pub(super) fn built(
        &mut self,
        now: Timestamp,
        application: &Application,
        outcome: Result<SourceTree, String>,
    ) {
        self.failure = outcome.as_ref().err().cloned();
        self.request_at = Some(Timestamp(
            now.0 + if outcome.is_ok() { 0 } else { READ_RETRY_MS },
        ));
        self.built = outcome
            .ok()
            .map(|files| Box::new(Rendered::new(application, "", files.id.clone(), files)));
    }

    /// Whether new files have reached the parent or the source, but the deployer has not begun with them.
    fn awaits_attempt(&self, place: &Place) -> bool {
        place
            .attempt
            .as_ref()
            .is_some_and(|now| now.is_empty() || self.attempt.as_ref() == Some(now))
    }

    fn running(
        &self,
        scene: &Scene<'_>,
        place: &Place,
        head: Option<&Revision>,
    ) -> Option<Revision> {
        let reported = scene.target.reported().filter(|status| {
            status
                .deployer
                .as_ref()
                .and_then(|known| known.repository.as_ref())
                == Some(&scene.application.repository)
        });
        let reported = reported
            .and_then(|status| status.applied.as_ref())
            .map(|applied| &applied.revision);
        match &place.running {
            Running::At(revision) => Some(revision),
            Running::AsBefore(guess) => self.current.as_ref().or(reported).or(guess.as_ref()),
            Running::Head => head,
        }
        .cloned()
    }

    fn request(&mut self, scene: &Scene<'_>, revision: Revision, out: &mut Outbox) {
        let target = scene.target;
        let due = *self
            .request_at
            .get_or_insert(Timestamp(target.now.0 + AWAIT_HEAD_MS));
        if target.now >= due && request_build(scene, revision, out).is_some() {
            self.request_at = Some(Timestamp(target.now.0 + REQUEST_TIMEOUT_MS));
        }
    }
}

/// Returns the number of the request; none until this member has the recipe and the repository.
pub(super) fn request_build(
    scene: &Scene<'_>,
    revision: Revision,
    out: &mut Outbox,
) -> Option<u64> {
    let (target, application) = (scene.target, scene.application);
    application
        .recipe()
        .and(target.at_head(&application.repository))?;
    let number = out.next_request();
    out.push(Effect::Build(Box::new(BuildRequest {
        target: target.key.clone(),
        number,
        application: application.clone(),
        same_files: SameFiles::of(&revision, target.reported()),
        revision,
    })));
    Some(number)
}

/// The application's build at the recorded head, once this member has it.
pub(super) fn at_head<'a>(scene: &Scene<'a>) -> Option<&'a Rendered> {
    let (target, application) = (scene.target, scene.application);
    let tree = target.at_head(&application.repository)?.tree(application)?;
    let files = target.sources.rendered.get(&application.name)?;
    (files.tree == *tree && *files.application == *application).then_some(files)
}

/// Whether Argo CD would have reacted by now to a commit that it knew of at this time.
pub(super) fn has_had_time(scene: &Scene<'_>, since: Timestamp) -> bool {
    let is_idle = scene.unit.tool == Tool::ArgoCd && *scene.unit.phase() == Phase::Applied;
    is_idle && scene.target.now >= since.plus(ARGO_CD_REACTS) && scene.obstacle().is_none()
}
