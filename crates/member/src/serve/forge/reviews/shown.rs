//! Writes a status of a review once for each state and place.

use crate::serve::forge::link::{ForgeFailure, Link, Work, pay_for_status};
use regraft_forge::StatusTarget;
use regraft_forge::status::{Budget, State, Status};
use std::sync::Mutex;

/// The state that the forge last got, and where.
#[derive(Default)]
pub(super) struct ShownStatus(Option<(StatusTarget, State)>);

impl ShownStatus {
    pub(super) fn is_failure(&self) -> bool {
        matches!(self.0, Some((_, State::Failure)))
    }

    pub(super) async fn update(
        &mut self,
        link: &Link,
        budget: &Mutex<Budget>,
        target: &StatusTarget,
        status: Status,
    ) -> Result<(), ForgeFailure> {
        let wanted = Some((target.clone(), status.state));
        if self.0 == wanted {
            return Ok(());
        }
        let (place, context) = (target.clone(), status.context.clone());
        let current = link.call(Work::DryRuns, move |forge| forge.state_at(&place, &context));
        if current.await? != Some(status.state) {
            pay_for_status(budget).await;
            let place = target.clone();
            link.call(Work::DryRuns, move |forge| {
                forge.set_status_at(&place, &status)
            })
            .await?;
        }
        self.0 = wanted;
        Ok(())
    }
}
