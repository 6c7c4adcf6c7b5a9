//! Clusters, assignments and the statuses of targets.

use crate::audit;
use crate::baseline;
use crate::command::{RejectionReason, Response};
use crate::compat::Feature;
use crate::machine::{Halt, rejected};
use crate::record::{Assignment, ClusterIdentity, Confirmation};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::finding::{SyncReason, SyncState, TargetStatus};
use regraft_model::id::{ClusterName, Fence, MemberId, TargetKey};
use regraft_model::text::truncate;
use regraft_model::time::Timestamp;

/// Most bytes of the audit message about a drift correction.
const MAX_DRIFT_BYTES: usize = 1024;

pub(crate) fn register(
    transaction: &mut Transaction<'_>,
    cluster: ClusterName,
    uid: String,
) -> Result<Response, Halt> {
    let key = table::cluster(&cluster);
    if let Some(known) = transaction.get::<ClusterIdentity>(&key)? {
        return Ok(if known.uid == uid {
            rejected(RejectionReason::AlreadyDone, "that cluster is known")
        } else {
            rejected(
                RejectionReason::ClusterChanged,
                format!(
                    "{cluster} had kube-system UID {}, now it has {uid}",
                    known.uid
                ),
            )
        });
    }
    audit::append(
        transaction,
        "ClusterRegistered",
        cluster.as_str(),
        format!("UID {uid}"),
    )?;
    let since = transaction.now;
    transaction.put(
        key,
        &ClusterIdentity {
            cluster,
            uid,
            since,
        },
    )?;
    Ok(Response::Done)
}

pub(crate) fn forget(
    transaction: &mut Transaction<'_>,
    cluster: &ClusterName,
) -> Result<Response, Halt> {
    let key = table::cluster(cluster);
    if transaction.get::<ClusterIdentity>(&key)?.is_none() {
        return Ok(rejected(
            RejectionReason::NotFound,
            format!("no cluster {cluster} is known"),
        ));
    }
    transaction.delete(key);
    for (key, mut status) in transaction.all::<TargetStatus>(prefix::STATUSES)? {
        if status.key.cluster == *cluster {
            // The history of the old cluster does not apply to the new one.
            (status.applied, status.verified, status.unfinished) = (None, None, None);
            status.verified_inputs.clear();
            status.new_workloads.clear();
            status.earlier.clear();
            status.untried.clear();
            status.releases.clear();
            status
                .release
                .iter_mut()
                .for_each(|release| release.tree = Default::default());
            status.troubles.clear();
            status.unsettled = Default::default();
            (status.signals, status.well_since) = (None, None);
            status.blind_spots.clear();
            status.sight_record = status.sight_record.map(|_| Box::default());
            transaction.put(key, &status)?;
        }
    }
    baseline::forget_cluster(transaction, cluster)?;
    let message = "its next UID is accepted".to_owned();
    audit::append(transaction, "ClusterForgotten", cluster.as_str(), message)?;
    Ok(Response::Done)
}

pub(crate) fn assign(
    transaction: &mut Transaction<'_>,
    after: Fence,
    grants: Vec<(TargetKey, MemberId)>,
    revoked: Vec<TargetKey>,
) -> Result<Response, Halt> {
    let newest: Option<Fence> = transaction.get(table::SPREAD)?;
    if newest.unwrap_or_default() != after {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            "the targets were spread again since",
        ));
    }
    transaction.put(table::SPREAD.to_owned(), &transaction.fence())?;
    for target in revoked {
        transaction.delete(table::target(prefix::ASSIGNMENTS, &target));
        transaction.delete(table::target(prefix::STATUSES, &target));
        transaction.delete(table::target(prefix::CONFIRMATIONS, &target));
        if transaction.supports(Feature::OnCall)? {
            transaction.delete(table::target(prefix::WATCHED, &target));
        }
        baseline::forget_target(transaction, &target)?;
        crate::history::forget_target(transaction, &target)?;
    }
    let fence = transaction.fence();
    for (target, member) in grants {
        let key = table::target(prefix::ASSIGNMENTS, &target);
        let unchanged = transaction
            .get::<Assignment>(&key)?
            .is_some_and(|assignment| assignment.member == member);
        if !unchanged {
            transaction.put(
                key,
                &Assignment {
                    target,
                    member,
                    fence,
                },
            )?;
        }
    }
    Ok(Response::Done)
}

/// Audits a drift correction.
fn note_drift(transaction: &mut Transaction<'_>, status: &TargetStatus) -> Result<(), Halt> {
    if !status.sync.is(SyncReason::CorrectingDrift)
        || !transaction.supports(Feature::DetailedAudit)?
    {
        return Ok(());
    }
    let before: Option<TargetStatus> =
        transaction.get(&table::target(prefix::STATUSES, &status.key))?;
    if before.is_some_and(|before| before.sync == status.sync) {
        return Ok(());
    }
    let message = truncate(&status.sync.message, MAX_DRIFT_BYTES);
    audit::append(
        transaction,
        "DriftCorrected",
        &status.key.to_string(),
        message,
    )
}

pub(crate) fn report(
    transaction: &mut Transaction<'_>,
    status: &TargetStatus,
) -> Result<Response, Halt> {
    if let Some(refusal) = stale(transaction, &status.key, status.member, status.fence)? {
        return Ok(refusal);
    }
    note_drift(transaction, status)?;
    crate::history::record(transaction, status)?;
    let watched = table::target(prefix::WATCHED, &status.key);
    if transaction.supports(Feature::OnCall)? && transaction.get::<Timestamp>(&watched)?.is_none() {
        let now = transaction.now;
        transaction.put(watched, &now)?;
    }
    transaction.put(table::target(prefix::STATUSES, &status.key), status)?;
    let key = table::target(prefix::CONFIRMATIONS, &status.key);
    if let Some(confirmed) = transaction.get::<Confirmation>(&key)? {
        // A confirmation is used once: the same list at another time needs a new one (I5).
        let is_over = match &status.pending_deletion {
            Some(pending) => pending.token != confirmed.token,
            None => status.sync.state == SyncState::Synced,
        };
        if is_over {
            transaction.delete(key);
        }
    }
    Ok(Response::Done)
}

/// A rejection unless `member` holds the target under `fence` (I2).
pub(crate) fn stale(
    transaction: &Transaction<'_>,
    target: &TargetKey,
    member: MemberId,
    fence: Fence,
) -> Result<Option<Response>, Halt> {
    let assignment: Option<Assignment> =
        transaction.get(&table::target(prefix::ASSIGNMENTS, target))?;
    let holds = assignment
        .is_some_and(|assignment| assignment.member == member && assignment.fence == fence);
    Ok((!holds).then(|| {
        rejected(
            RejectionReason::StaleFence,
            format!("{target} is not assigned to member {member} under fence {fence}"),
        )
    }))
}
