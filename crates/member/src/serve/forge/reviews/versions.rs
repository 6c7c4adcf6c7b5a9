//! Fails the status of a pull request that brings a version which has failed in the fleet.

use crate::serve::forge::link::{ForgeFailure, Link, Work};
use crate::serve::live::Follower;
use regraft_forge::release::versions_status;
use regraft_forge::status::{Budget, State, Write};
use regraft_model::Revision;
use regraft_model::version::Version;
use regraft_state::view::View;
use std::collections::BTreeSet;
use std::sync::Mutex;

/// The versions of one commit. Marks come and go, so each round judges them anew.
pub(super) struct VersionCheck {
    pub(super) commit: Revision,
    pub(super) versions: BTreeSet<Version>,
    /// The applications that regraft could not build.
    pub(super) unchecked: usize,
    /// Whether another try may find more.
    pub(super) is_interrupted: bool,
    pub(super) shown: Option<State>,
}

impl VersionCheck {
    pub(super) async fn report(
        &mut self,
        link: &Link,
        follower: &Follower,
        budget: &Mutex<Budget>,
        branch: &str,
    ) -> Result<(), ForgeFailure> {
        let marks = follower.read(|view| {
            Vec::from_iter(self.versions.iter().filter_map(|version| {
                Some(
                    view.bad_versions
                        .get(version)?
                        .for_readers_of(&link.repository.name),
                )
            }))
        });
        let mut status = versions_status(&marks, self.unchecked);
        if self.is_interrupted && status.state == State::Success {
            status.state = State::Pending;
        }
        status.link = marks
            .iter()
            .find_map(|mark| link.page(&format!("incidents/{}", mark.origin.as_ref()?.incident)));
        let state = Some(status.state);
        if self.shown != state && link.shown(Work::DryRuns, &self.commit, &status).await? != state {
            link.set_status(
                Work::DryRuns,
                budget,
                branch.to_owned(),
                Write {
                    commit: self.commit.clone(),
                    status,
                },
            )
            .await?;
        }
        self.shown = state;
        Ok(())
    }
}

/// Whether an application of the repository uses an image or a chart that has a bad version.
pub(super) fn is_exposed(link: &Link, view: &View) -> bool {
    let marked = view.bad_versions.values().filter(|mark| !mark.is_weakened);
    let names = BTreeSet::from_iter(marked.map(|mark| &mark.version.name));
    let releases = view
        .statuses
        .values()
        .filter_map(|status| status.release.as_ref());
    let mut used = releases
        .filter(|release| release.repository == link.repository.name)
        .flat_map(|release| &release.versions);
    !names.is_empty() && used.any(|version| names.contains(&version.name))
}
