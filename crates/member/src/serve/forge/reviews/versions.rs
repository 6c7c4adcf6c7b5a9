//! Fails the status of a pull request that brings a version which has failed in the fleet.

use super::shown::ShownStatus;
use crate::serve::forge::link::{ForgeFailure, Link};
use crate::serve::live::Follower;
use regraft_api::{FailedVersion, failed_versions, targets_with_failures};
use regraft_forge::StatusTarget;
use regraft_forge::release::{versions_status, with_failed_versions};
use regraft_forge::status::{Budget, State};
use regraft_model::Revision;
use regraft_model::version::Version;
use regraft_state::history;
use regraft_state::store::ReadError;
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
    pub(super) shown: ShownStatus,
}

impl VersionCheck {
    pub(super) async fn report(
        &mut self,
        link: &Link,
        follower: &Follower,
        budget: &Mutex<Budget>,
        target: &StatusTarget,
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
        let names = self.versions.iter().map(|version| version.name.as_str());
        let mut failed =
            read_failed(link, follower, &names.collect()).map_err(|error| ForgeFailure {
                error: error.to_string(),
                next: "see `regraft status`; regraft retries",
                is_objection: false,
            })?;
        failed.retain(|failed| {
            // A weakened mark already tells of the old failure.
            let is_told = marks.iter().any(|mark| mark.version == failed.version);
            self.versions.contains(&failed.version) && (failed.is_suspect || !is_told)
        });
        for failed in &mut failed {
            failed
                .origin
                .take_if(|origin| origin.repository != link.repository.name);
        }
        let mut status = with_failed_versions(versions_status(&marks, self.unchecked), &failed);
        if self.is_interrupted && status.state == State::Success {
            status.state = State::Pending;
        }
        let origins = marks.iter().map(|mark| &mark.origin);
        status.link = origins
            .chain(failed.iter().map(|failed| &failed.origin))
            .find_map(|origin| link.page(&format!("incidents/{}", origin.as_ref()?.incident)));
        self.shown.update(link, budget, target, status).await
    }
}

/// Whether an application of the repository uses an image or a chart that has a bad version, or a suspect for a failure.
pub(super) fn is_exposed(link: &Link, follower: &Follower) -> bool {
    let (used, is_marked) = follower.read(|view| {
        let used = used_names(link, view);
        let mut marks = view.bad_versions.values();
        let is_marked = marks.any(|mark| !mark.is_weakened && used.contains(&mark.version.name));
        (used, is_marked)
    });
    if is_marked {
        return true;
    }
    match read_failed(link, follower, &used.iter().map(String::as_str).collect()) {
        Ok(failed) => failed
            .iter()
            .any(|failed| failed.is_suspect && used.contains(&failed.version.name)),
        // The check of a pull request then reports the error.
        Err(_) => true,
    }
}

fn used_names(link: &Link, view: &View) -> BTreeSet<String> {
    let releases = view
        .statuses
        .values()
        .filter_map(|status| status.release.as_ref());
    let used = releases
        .filter(|release| release.repository == link.repository.name)
        .flat_map(|release| &release.versions);
    used.map(|version| version.name.clone()).collect()
}

/// The versions of the bad releases in the targets that run one of these images or charts. Only the store has the verdicts.
fn read_failed(
    link: &Link,
    follower: &Follower,
    names: &BTreeSet<&str>,
) -> Result<Vec<FailedVersion>, ReadError> {
    let mut failed = Vec::new();
    for key in follower.read(|view| targets_with_failures(view, names)) {
        let releases = link
            .member
            .replica
            .read(|read| history::releases(read, &key))??;
        failed.extend(follower.read(|view| failed_versions(view, &key, &releases)));
    }
    Ok(failed)
}
