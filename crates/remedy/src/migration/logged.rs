//! The migrations that only the logs of a release's pods have shown.

use crate::case::{Basis, Case};
use crate::guards::status;
use regraft_model::finding::TargetStatus;
use regraft_model::{ObjectKey, Seconds};

/// A line may seem older than its release by this time: clocks differ, and regraft sees the sync of a deployer late.
const SEEN_LATE: Seconds = Seconds(60);

/// Whether a workload has logged a migration in any cluster since its suspect releases began to arrive.
pub(crate) fn has_logged_migration(case: &Case<'_>, workload: &ObjectKey) -> bool {
    let shows_one = |status: &TargetStatus| {
        let migrated_at = status.traffic.service(workload)?.migrated_at?;
        let mut changes = status.traffic.unverified();
        let unverified = changes
            .find(|change| change.object == *workload)
            .map(|change| change.at);
        let verified = status
            .earlier
            .get(&workload.to_string())
            .map(|earlier| earlier.until);
        let released_at = if case.basis == Basis::Earlier {
            verified.or(unverified)
        } else {
            unverified.or(verified)
        };
        Some(released_at? <= migrated_at.plus(SEEN_LATE))
    };
    let clusters = case.application.clusters.iter();
    let mut statuses = clusters.filter_map(|cluster| status(case, cluster));
    statuses.any(|status| shows_one(status) == Some(true))
}
