//! Shows the result of a review as a commit status, which a branch may require.

use super::Coverage;
use super::shown::ShownStatus;
use crate::serve::forge::link::{ForgeFailure, Link};
use regraft_forge::StatusTarget;
use regraft_forge::dry_run::Review;
use regraft_forge::status::{Budget, State, Status};
use std::sync::Mutex;

/// The status of one review.
pub(super) struct DryRunStatus {
    status: Status,
    shown: ShownStatus,
}

impl DryRunStatus {
    /// A review that will be repeated is not green yet.
    pub(super) fn new(review: &Review, coverage: Coverage) -> Self {
        let mut status = review.status();
        if coverage == Coverage::Interrupted && status.state == State::Success {
            status.state = State::Pending;
        }
        Self {
            status,
            shown: ShownStatus::default(),
        }
    }

    pub(super) async fn report(
        &mut self,
        link: &Link,
        budget: &Mutex<Budget>,
        target: &StatusTarget,
    ) -> Result<(), ForgeFailure> {
        let status = self.status.clone();
        self.shown.update(link, budget, target, status).await
    }
}
