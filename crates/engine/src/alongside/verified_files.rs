//! Builds the verified revision again when its digests no longer compare with those of new builds.
//!
//! Digests hold only within one repository, and those of a stand-in differ from those of a build.

use super::old_build::OldBuild;
use super::scene::Scene;
use crate::Outbox;
use crate::deployed::VerifiedBuild;
use regraft_model::Revision;

/// The build of one target's verified revision, until the state has its digests.
#[derive(Debug, Default)]
pub(super) struct VerifiedFiles {
    pub(super) build: OldBuild,
    /// Whether regraft may build the same files in another way now, as after the first download of their chart.
    pub(super) is_outdated: bool,
}

impl VerifiedFiles {
    pub(super) fn read(&mut self, scene: &Scene<'_>, out: &mut Outbox) -> Option<VerifiedBuild> {
        let outdated = scene
            .target
            .reported()
            .and_then(|status| status.verified.as_ref())
            .filter(|_| self.is_outdated);
        let Some(revision) =
            unbuilt_revision(scene).or(outdated.map(|verified| &verified.revision))
        else {
            *self = Self::default();
            return None;
        };
        let files = self.build.get(scene, revision, out)?;
        self.is_outdated = outdated.is_some_and(|verified| verified.tree != files.tree);
        Some(VerifiedBuild {
            inputs: files.verified_inputs(),
            tree: files.tree,
        })
    }
}

fn unbuilt_revision<'a>(scene: &Scene<'a>) -> Option<&'a Revision> {
    let status = scene.target.reported()?;
    match &status.deployer.as_ref()?.changed_side {
        Some((side, revision)) => (*side == scene.deployer.side).then_some(revision),
        None => status.unbuilt_verified(),
    }
}
