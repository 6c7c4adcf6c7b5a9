//! Shows the result of a review as a commit status, which a branch may require.

use super::Coverage;
use crate::serve::forge::link::{ForgeFailure, Link, Work};
use regraft_forge::dry_run::Review;
use regraft_forge::status::{Budget, State, Write};
use std::sync::Mutex;

/// The status of one review, until the forge has it.
pub(super) struct DryRunStatus(Option<Write>);

impl DryRunStatus {
    /// A review that will be repeated is not green yet.
    pub(super) fn new(review: &Review, coverage: Coverage) -> Self {
        let mut status = review.status();
        if coverage == Coverage::Interrupted && status.state == State::Success {
            status.state = State::Pending;
        }
        Self(Some(Write {
            commit: review.head.clone(),
            status,
        }))
    }

    pub(super) async fn report(
        &mut self,
        link: &Link,
        budget: &Mutex<Budget>,
        branch: &str,
    ) -> Result<(), ForgeFailure> {
        let Some(write) = &self.0 else {
            return Ok(());
        };
        let shown = link
            .shown(Work::DryRuns, &write.commit, &write.status)
            .await?;
        if shown != Some(write.status.state) {
            link.set_status(Work::DryRuns, budget, branch.to_owned(), write.clone())
                .await?;
        }
        self.0 = None;
        Ok(())
    }
}
