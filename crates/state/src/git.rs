//! Heads, configurations, and applications that left Git.

use crate::audit;
use crate::command::{HeadRelation, NewHead, RejectionReason, Response};
use crate::compat::Feature;
use crate::machine::{Halt, rejected};
use crate::record::{Configuration, Head, Retiring};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::config::{DeletionPolicy, Fleet};
use regraft_model::id::{BranchName, RepositoryName, TargetKey};
use regraft_model::source::Revision;

pub(crate) fn record_head(
    transaction: &mut Transaction<'_>,
    new: NewHead,
) -> Result<Response, Halt> {
    let NewHead {
        repository,
        branch,
        revision,
        previous,
        relation,
    } = new;
    let key = table::head(&repository);
    let recorded: Option<Head> = transaction.get(&key)?;
    // Another branch starts a history of its own.
    let recorded = recorded.filter(|head| head.branch == branch);
    if recorded.as_ref().map(|head| &head.revision) != previous.as_ref() {
        return Ok(rejected(
            RejectionReason::HeadMoved,
            format!("{repository} is not at the head this was made for"),
        ));
    }
    if previous.as_ref() == Some(&revision) {
        if let Some(mut head) = recorded.filter(|head| head.restored) {
            head.restored = false;
            transaction.put(key, &head)?;
            return Ok(Response::Done);
        }
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            "that head is recorded",
        ));
    }
    let mut rewritten_at = recorded.as_ref().and_then(|head| head.rewritten_at);
    let mut frozen = recorded.and_then(|head| head.frozen);
    if relation == HeadRelation::Rewritten {
        if transaction.supports(Feature::Rewrites)? {
            rewritten_at = Some(transaction.now);
        }
        let was = previous.as_ref().map_or("", Revision::short);
        frozen = Some(format!(
            "{branch} moved from {was} to {}, which does not descend from it; `regraft resume --repository {repository}` \
             lets healing go on",
            revision.short()
        ));
        audit::append(
            transaction,
            "HistoryRewritten",
            repository.as_str(),
            format!("healing is frozen until `regraft resume --repository {repository}`"),
        )?;
    }
    let message = format!("{branch} is at {revision}");
    audit::append(transaction, "HeadRecorded", repository.as_str(), message)?;
    let head = Head {
        repository,
        branch,
        revision,
        recorded_at: transaction.now,
        fence: transaction.fence(),
        frozen,
        rewritten_at,
        restored: false,
    };
    transaction.put(key, &head)?;
    Ok(Response::Done)
}

/// Marks all heads as those of a backup. Applying one would undo every later commit, and prune what those added.
pub(crate) fn mark_restored(transaction: &mut Transaction<'_>) -> Result<(), Halt> {
    for (_, mut head) in transaction.all::<Head>(prefix::HEADS)? {
        head.restored = true;
        transaction.put(table::head(&head.repository), &head)?;
    }
    Ok(())
}

pub(crate) fn record_configuration(
    transaction: &mut Transaction<'_>,
    repository: RepositoryName,
    branch: BranchName,
    revision: Revision,
    fleet: Fleet,
) -> Result<Response, Halt> {
    let head: Option<Head> = transaction.get(&table::head(&repository))?;
    if head.is_none_or(|head| head.revision != revision || head.branch != branch) {
        return Ok(rejected(
            RejectionReason::HeadMoved,
            format!("{repository} is not at {} any more", revision.short()),
        ));
    }
    let key = table::configuration(&repository);
    let before = transaction
        .get::<Configuration>(&key)?
        .map(|configuration| configuration.fleet);
    crate::staging::clear(transaction, &repository)?;
    retire_removed_targets(transaction, &before.unwrap_or_default(), &fleet)?;
    let message = format!(
        "configuration of {}: {} clusters, {} applications",
        revision.short(),
        fleet.clusters.len(),
        fleet.applications.len()
    );
    audit::append(
        transaction,
        "ConfigurationRecorded",
        repository.as_str(),
        message,
    )?;
    transaction.put(
        key,
        &Configuration {
            repository,
            branch,
            revision,
            fleet,
        },
    )?;
    Ok(Response::Done)
}

pub(crate) fn forget(
    transaction: &mut Transaction<'_>,
    repository: &RepositoryName,
) -> Result<Response, Halt> {
    let (head, configuration) = (table::head(repository), table::configuration(repository));
    let known = transaction.get::<Head>(&head)?.is_some()
        || transaction.get::<Configuration>(&configuration)?.is_some();
    if !known {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            format!("no repository {repository} is known"),
        ));
    }
    transaction.delete(head);
    transaction.delete(configuration);
    crate::staging::clear(transaction, repository)?;
    crate::sight::forget_remote(transaction, repository)?;
    for (key, retiring) in transaction.all::<Retiring>(prefix::RETIRING)? {
        if retiring.application.repository == *repository {
            transaction.delete(key);
        }
    }
    audit::append(
        transaction,
        "RepositoryForgotten",
        repository.as_str(),
        "what its applications have in clusters stays there".to_owned(),
    )?;
    Ok(Response::Done)
}

/// Records that a retiring application has no objects left in a cluster.
pub(crate) fn retired(
    transaction: &mut Transaction<'_>,
    target: &TargetKey,
) -> Result<Response, Halt> {
    let key = table::application(prefix::RETIRING, &target.application);
    let Some(mut retiring) = transaction.get::<Retiring>(&key)? else {
        return Ok(rejected(
            RejectionReason::NotFound,
            "that application is not retiring",
        ));
    };
    retiring
        .clusters
        .retain(|cluster| *cluster != target.cluster);
    if retiring.clusters.is_empty() {
        transaction.delete(key);
    } else {
        transaction.put(key, &retiring)?;
    }
    transaction.delete(table::target(prefix::CONFIRMATIONS, target));
    let has_left = retiring.application.deletion == DeletionPolicy::Delete;
    let message = if has_left || !transaction.supports(Feature::DetailedAudit)? {
        "nothing of it is left"
    } else {
        "let go: whatever it had there stays (deletionPolicy: Orphan)"
    };
    audit::append(
        transaction,
        "Retired",
        &target.to_string(),
        message.to_owned(),
    )?;
    Ok(Response::Done)
}

/// Marks the targets that left the configuration as retiring, until their objects are released.
fn retire_removed_targets(
    transaction: &mut Transaction<'_>,
    before: &Fleet,
    after: &Fleet,
) -> Result<(), Halt> {
    for (name, application) in &before.applications {
        let now = after
            .applications
            .get(name)
            .map_or(&[][..], |now| &now.clusters);
        let gone: Vec<_> = application
            .clusters
            .iter()
            .filter(|cluster| !now.contains(cluster))
            .cloned()
            .collect();
        if gone.is_empty() {
            continue;
        }
        let key = table::application(prefix::RETIRING, name);
        let mut clusters = transaction
            .get::<Retiring>(&key)?
            .map_or_else(Vec::new, |retiring| retiring.clusters);
        clusters.extend(gone);
        clusters.sort();
        clusters.dedup();
        let since = transaction.now;
        transaction.put(
            key,
            &Retiring {
                application: application.clone(),
                clusters,
                since,
            },
        )?;
    }
    for (key, mut retiring) in transaction.all::<Retiring>(prefix::RETIRING)? {
        let Some(application) = after.applications.get(&retiring.application.name) else {
            continue;
        };
        retiring
            .clusters
            .retain(|cluster| !application.clusters.contains(cluster));
        if retiring.clusters.is_empty() {
            transaction.delete(key);
        } else {
            transaction.put(key, &retiring)?;
        }
    }
    Ok(())
}
