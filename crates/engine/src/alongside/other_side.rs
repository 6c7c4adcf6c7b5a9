//! The second repository of an application. regraft turns to it when the first does not account for a change.

use super::scene::Scene;
use regraft_alongside::{Running, is_deployer};
use regraft_model::deployer::Side;
use regraft_model::{Revision, Seconds, Timestamp};

/// A commit reaches the workloads within this time of its deployer's report: Argo CD polls every three minutes.
const REACHES_WORKLOADS: Seconds = Seconds(240);
/// Most revisions that are remembered.
const MAX_REVISIONS: usize = 8;

/// The recent revisions of the side that regraft does not follow, each with the time when it was first seen.
#[derive(Debug, Default)]
pub(super) struct OtherSide(Vec<(Revision, Timestamp)>);

impl OtherSide {
    pub(super) fn observe(&mut self, scene: &Scene<'_>) {
        let Some((_, revision)) = running(scene) else {
            return;
        };
        if self.0.last().is_none_or(|(last, _)| last != revision) {
            self.0.push((revision.clone(), scene.target.now));
            self.0.drain(..self.0.len().saturating_sub(MAX_REVISIONS));
        }
    }

    /// The other side and its earlier revision, if it has just moved under a target that was well.
    pub(super) fn suspect(&self, scene: &Scene<'_>) -> Option<(Side, Revision)> {
        let (target, (side, _)) = (scene.target, running(scene)?);
        let was_well = target
            .reported()
            .is_some_and(|status| status.verified.is_some() && status.troubles.is_empty());
        let is_free =
            was_well && is_deployer(&scene.unit.writer) && target.open_incidents().next().is_none();
        let step = self
            .0
            .windows(2)
            .find(|pair| target.now < pair[1].1.plus(REACHES_WORKLOADS))?;
        is_free.then(|| (side, step[0].0.clone()))
    }
}

fn running<'a>(scene: &'a Scene<'_>) -> Option<(Side, &'a Revision)> {
    let (side, remote) = scene
        .deployer
        .remotes
        .iter()
        .find(|(side, _)| **side != scene.deployer.side)?;
    match &scene.places.get(side)?.running {
        Running::At(revision) => Some((*side, revision)),
        Running::Head => Some((*side, &scene.target.state.heads.get(&remote.name)?.revision)),
        Running::AsBefore(_) => None,
    }
}
