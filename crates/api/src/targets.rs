//! The targets that a view has, whether or not a member has reported them.

use regraft_model::finding::{SyncState, SyncStatus, TargetStatus};
use regraft_model::{ApplicationName, ClusterName, Health, TargetKey};
use regraft_state::view::View;
use std::collections::BTreeSet;

/// Every target by name, those that left Git and are being cleared included.
pub(crate) fn target_names(view: &View) -> BTreeSet<(&ApplicationName, &ClusterName)> {
    let configured = view.fleets().flat_map(|fleet| fleet.applications.values());
    let configured = configured.flat_map(|it| it.clusters.iter().map(|at| (&it.name, at)));
    let retiring = view.retiring.iter();
    let retiring = retiring.flat_map(|(name, it)| it.clusters.iter().map(move |at| (name, at)));
    configured.chain(retiring).collect()
}

/// The status of a target that has none yet.
pub(crate) fn not_reported(view: &View, key: &TargetKey) -> TargetStatus {
    let message = if view.assignments.contains_key(key) {
        "no member has reported its status yet"
    } else {
        "no member is assigned to this application yet"
    };
    TargetStatus {
        key: key.clone(),
        health: Health::Unknown,
        sync: SyncStatus {
            state: SyncState::Unknown,
            reason: "NotReported".to_owned(),
            message: message.to_owned(),
        },
        ..TargetStatus::default()
    }
}
