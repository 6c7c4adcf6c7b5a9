//! Finds the dry commit behind a promoted commit of Argo CD's source hydrator, which only a file in that commit names.

use super::scene::Scene;
use crate::effect::{Effect, FileRequest};
use crate::{Outbox, REQUEST_TIMEOUT_MS};
use regraft_alongside::{Promotion, Running};
use regraft_model::deployer::Side;
use regraft_model::{Revision, Timestamp};

/// The read for one target's newest promotion.
#[derive(Debug, Default)]
pub(super) struct DryCommit {
    request: Option<FileRequest>,
    retry_at: Timestamp,
    /// A commit never changes, so only a failed read is repeated.
    is_read: bool,
    /// The dry commit, or why regraft does not know it.
    outcome: Option<Result<Revision, String>>,
}

impl DryCommit {
    /// Names the dry commit as the one that runs. Returns whether the followed repository still waits for it.
    pub(super) fn resolve(&mut self, scene: &mut Scene<'_>, out: &mut Outbox) -> bool {
        let (target, unit, deployer) = (scene.target, scene.unit, scene.deployer);
        let (Some(promotion), Some(remote)) =
            (unit.promotion(), deployer.remotes.get(&Side::Source))
        else {
            *self = Self::default();
            return false;
        };
        if promotion.is_elsewhere {
            let why = "the hydrated branch is in another repository than the dry source, and regraft cannot follow `hydrateTo` there";
            (self.request, self.outcome) = (None, Some(Err(why.to_owned())));
            return false;
        }
        let request = FileRequest {
            target: target.key.clone(),
            repository: remote.name.clone(),
            branch: promotion.branch.clone(),
            revision: promotion.commit.clone(),
            path: promotion.metadata.clone(),
        };
        if self.request.as_ref() != Some(&request) {
            *self = Self {
                request: Some(request.clone()),
                ..Self::default()
            };
        }
        if let Some(Ok(dry)) = &self.outcome {
            if let Some(place) = scene.places.get_mut(&Side::Source) {
                place.running = if unit.is_outdated() {
                    Running::AsBefore(Some(dry.clone()))
                } else {
                    Running::At(dry.clone())
                };
            }
            return false;
        }
        if !self.is_read {
            if target.now >= self.retry_at {
                self.retry_at = Timestamp(target.now.0 + REQUEST_TIMEOUT_MS);
                out.push(Effect::ReadFile(Box::new(request)));
            }
            out.queue.add_at(target.key, self.retry_at);
        }
        deployer.side == Side::Source
    }

    pub(super) fn file_read(
        &mut self,
        request: &FileRequest,
        outcome: Result<Option<Vec<u8>>, String>,
    ) {
        if self.request.as_ref() != Some(request) {
            return;
        }
        let file = format!("{} in {}", request.path, request.revision.short());
        self.is_read = outcome.is_ok();
        self.outcome = Some(match outcome {
            Ok(bytes) => bytes.and_then(|bytes| Promotion::dry_commit(&bytes)).ok_or_else(|| {
                format!("{file} is missing or has no `drySha`; promote that file together with the manifests")
            }),
            Err(error) => Err(format!(
                "regraft cannot read the dry commit from {file}: {error}"
            )),
        });
    }

    /// Why regraft does not know the dry commit.
    pub(super) fn failure(&self) -> Option<&str> {
        Some(self.outcome.as_ref()?.as_ref().err()?.as_str())
    }
}
