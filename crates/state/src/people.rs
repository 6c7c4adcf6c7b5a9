//! People's commands: suspend, resume, approve, veto, confirm, sync, take over.

use crate::audit;
use crate::command::{RejectionReason, Response};
use crate::compat::Feature;
use crate::incident;
use crate::machine::{Halt, rejected};
use crate::record::{Configuration, Confirmation, Head, Subject, Suspension, SyncRequest, Veto};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::StepReason;
use regraft_model::consent::Consent;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::id::{ApplicationName, Fence, IncidentId};
use regraft_model::incident::{Approval, OutcomeKind, Phase};
use regraft_model::source::Revision;
use std::collections::BTreeSet;

pub(crate) fn suspend(
    transaction: &mut Transaction<'_>,
    subject: Subject,
    reason: String,
) -> Result<Response, Halt> {
    audit::append(
        transaction,
        "Suspended",
        &subject.to_string(),
        reason.clone(),
    )?;
    let suspension = Suspension {
        subject,
        reason,
        actor: transaction.actor.clone(),
        at: transaction.now,
    };
    transaction.put(table::suspension(&suspension.subject), &suspension)?;
    Ok(Response::Done)
}

pub(crate) fn resume(
    transaction: &mut Transaction<'_>,
    subject: &Subject,
) -> Result<Response, Halt> {
    let key = table::suspension(subject);
    let mut found = transaction.get::<Suspension>(&key)?.is_some();
    transaction.delete(key);
    if let Subject::Repository(repository) = subject {
        let key = table::head(repository);
        if let Some(mut head) = transaction.get::<Head>(&key)? {
            found |= head.frozen.take().is_some();
            transaction.put(key, &head)?;
        }
    }
    if !found {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            format!("{subject} is not suspended"),
        ));
    }
    audit::append(transaction, "Resumed", &subject.to_string(), String::new())?;
    Ok(Response::Done)
}

/// `applications` is absent for an operator of the whole fleet.
pub(crate) fn approve(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    diff_hash: String,
    applications: Option<BTreeSet<ApplicationName>>,
) -> Result<Response, Halt> {
    let mut incident = match incident::known(transaction, id)? {
        Ok(incident) => incident,
        Err(refusal) => return Ok(refusal),
    };
    let is_observed = incident.is_observed() && transaction.supports(Feature::OnCall)?;
    if incident.phase != Phase::Proposed && !is_observed {
        return Ok(rejected(
            RejectionReason::WrongPhase,
            format!(
                "{id} is {}: only a proposal can be approved",
                incident.phase
            ),
        ));
    }
    let offered = incident
        .plan
        .as_ref()
        .map(|plan| plan.diff_hash.as_str())
        .unwrap_or_default();
    if offered != diff_hash {
        return Ok(rejected(
            RejectionReason::DiffChanged,
            format!("{id} proposes the diff {offered}, not {diff_hash}: read it again"),
        ));
    }
    let mut actor = transaction.actor.clone();
    let mut message = format!("{actor} approved the diff {diff_hash}");
    let earlier = incident
        .consent
        .take()
        .filter(|consent| consent.diff_hash == diff_hash);
    match (applications, &incident.approval) {
        (None, _) => {}
        // A team renews the approval of a fleet's operator, and does not narrow it.
        (Some(_), Some(given)) if earlier.is_none() && incident.is_approved() => {
            actor.clone_from(&given.actor)
        }
        (Some(applications), _) => {
            let mut consent = earlier.unwrap_or_default();
            consent.diff_hash.clone_from(&diff_hash);
            consent.applications.extend(applications);
            consent.actors.insert(actor);
            actor = Vec::from_iter(consent.actors.iter().cloned()).join(" and ");
            incident.consent = Some(consent);
        }
    }
    let awaited = incident.awaited_applications();
    if awaited.is_empty() {
        incident.approval = Some(Approval {
            actor,
            diff_hash,
            at: transaction.now,
        });
    } else {
        // An earlier approval must not outlive the consent that limited it.
        incident.approval = None;
        message += &format!(", but not for {}", awaited.join(" and "));
    }
    incident::record(transaction, &mut incident, StepReason::Approved, message)?;
    incident::save(transaction, &incident)?;
    Ok(Response::Done)
}

/// Limits the approval with which a retry or a rollback has just opened an incident.
pub(crate) fn limit_approval(
    transaction: &mut Transaction<'_>,
    response: Response,
    applications: BTreeSet<ApplicationName>,
) -> Result<Response, Halt> {
    if let Response::Opened { incident: id } = &response
        && let Ok(mut incident) = incident::known(transaction, id)?
    {
        incident.consent = incident.approval.clone().map(|approval| Consent {
            diff_hash: approval.diff_hash,
            actors: BTreeSet::from([approval.actor]),
            applications,
        });
        incident::save(transaction, &incident)?;
    }
    Ok(response)
}

/// A person forbids a repair.
pub(crate) fn veto(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    fingerprint: Option<String>,
    reason: String,
) -> Result<Response, Halt> {
    let by = transaction.actor.clone();
    let response = end_by_veto(transaction, id, fingerprint, by, reason)?;
    // A veto by a commit clears nothing: it may be a second try, and only its own verdict speaks for the version.
    if let Ok(incident) = incident::known(transaction, id)? {
        crate::bad_versions::clear_all_of(transaction, id)?;
        crate::history::clear_all_of(transaction, &incident)?;
    }
    Ok(response)
}

/// A commit by somebody else undid ours (I9).
pub(crate) fn record_undone(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    fingerprint: String,
    revision: &Revision,
) -> Result<Response, Halt> {
    if transaction
        .get::<Veto>(&table::veto(&fingerprint))?
        .is_some()
    {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            "that veto is recorded",
        ));
    }
    let by = format!("commit {revision}");
    let reason = format!("{} put back what was repaired", revision.short());
    end_by_veto(transaction, id, Some(fingerprint), by, reason)
}

pub(crate) fn confirm_delete(
    transaction: &mut Transaction<'_>,
    confirmation: Confirmation,
) -> Result<Response, Halt> {
    let status: Option<TargetStatus> =
        transaction.get(&table::target(prefix::STATUSES, &confirmation.target))?;
    let pending = status.and_then(|status| status.pending_deletion);
    let Some(pending) = pending.filter(|pending| pending.token == confirmation.token) else {
        return Ok(rejected(
            RejectionReason::DiffChanged,
            format!(
                "{} does not wait for this list of deletions",
                confirmation.target
            ),
        ));
    };
    let message = format!("{} deletions confirmed", pending.objects.len());
    audit::append(
        transaction,
        "DeleteConfirmed",
        &confirmation.target.to_string(),
        message,
    )?;
    transaction.put(
        table::target(prefix::CONFIRMATIONS, &confirmation.target),
        &confirmation,
    )?;
    Ok(Response::Done)
}

/// Adopts the id of an installation that is gone, and so its objects and commits. Objects that were applied under the own id
/// would become foreign, so there must be none.
pub(crate) fn take_over(
    transaction: &mut Transaction<'_>,
    installation: &str,
) -> Result<Response, Halt> {
    let own: Option<String> = transaction.get(table::INSTALLATION)?;
    let own = own.unwrap_or_default();
    if own == installation {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            format!("this is the installation `{installation}`"),
        ));
    }
    let statuses = transaction.all::<TargetStatus>(prefix::STATUSES)?;
    let is_own = |status: &&TargetStatus| {
        let writes = matches!(status.sync.state, SyncState::Synced | SyncState::OutOfSync);
        writes || status.applied.is_some()
    };
    let reconciled = statuses.iter().map(|(_, status)| status).filter(is_own);
    let reconciled: Vec<String> = reconciled.map(|status| status.key.to_string()).collect();
    if let Some(first) = reconciled.first() {
        let more = match reconciled.len() - 1 {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        return Ok(rejected(
            RejectionReason::AlreadyReconciles,
            format!("this installation reconciles {first}{more} under its own id, `{own}`"),
        ));
    }
    transaction.put(table::INSTALLATION.to_owned(), &installation)?;
    let message = format!("it is gone, and goes on here; this was `{own}`");
    audit::append(transaction, "TakenOver", installation, message)?;
    Ok(Response::Done)
}

pub(crate) fn sync_now(
    transaction: &mut Transaction<'_>,
    application: ApplicationName,
) -> Result<Response, Halt> {
    if let Some(refusal) = suspended(transaction, &application)? {
        return Ok(refusal);
    }
    let request = SyncRequest {
        application,
        fence: transaction.fence(),
        at: transaction.now,
        asked: false,
    };
    audit::append(
        transaction,
        "SyncRequested",
        request.application.as_str(),
        String::new(),
    )?;
    transaction.put(
        table::application(prefix::SYNCS, &request.application),
        &request,
    )?;
    Ok(Response::Requested {
        fence: request.fence,
    })
}

/// Records that the leader has polled after a sync request. From now on, targets can acknowledge it.
pub(crate) fn remote_asked(
    transaction: &mut Transaction<'_>,
    application: &ApplicationName,
    fence: Fence,
) -> Result<Response, Halt> {
    let key = table::application(prefix::SYNCS, application);
    let request: Option<SyncRequest> = transaction.get(&key)?;
    let Some(mut request) = request.filter(|request| request.fence == fence && !request.asked)
    else {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            format!("no sync of {application} with fence {fence} waits for the remote"),
        ));
    };
    request.asked = true;
    transaction.put(key, &request)?;
    Ok(Response::Done)
}

/// A rejection if the application is suspended.
fn suspended(
    transaction: &Transaction<'_>,
    application: &ApplicationName,
) -> Result<Option<Response>, Halt> {
    for subject in [Subject::All, Subject::Application(application.clone())] {
        if let Some(suspension) = transaction.get::<Suspension>(&table::suspension(&subject))? {
            let lifted_by = suspension.lifted_by();
            return Ok(Some(rejected(
                RejectionReason::Suspended,
                format!("{}; {lifted_by} lets it go on", suspension.verbatim()),
            )));
        }
    }
    let configurations = transaction.all::<Configuration>(prefix::CONFIGURATIONS)?;
    let configured = configurations
        .iter()
        .find_map(|(_, recorded)| recorded.fleet.applications.get(application));
    Ok(configured.filter(|spec| spec.suspend).map(|_| {
        rejected(
            RejectionReason::Suspended,
            format!("{application} has spec.suspend true in Git: commit it as false"),
        )
    }))
}

fn end_by_veto(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    fingerprint: Option<String>,
    by: String,
    reason: String,
) -> Result<Response, Halt> {
    let mut incident = match incident::known(transaction, id)? {
        Ok(incident) => incident,
        Err(refusal) => return Ok(refusal),
    };
    if let Some(fingerprint) = fingerprint {
        let veto = Veto {
            application: incident.application.clone(),
            fingerprint,
            incident: id.clone(),
            by: by.clone(),
            at: transaction.now,
        };
        transaction.put(table::veto(&veto.fingerprint), &veto)?;
    }
    audit::append(
        transaction,
        "Vetoed",
        id.as_str(),
        format!("{reason} ({by})"),
    )?;
    if incident.is_open() {
        let closed = incident.blamed();
        incident::end(
            transaction,
            &mut incident,
            OutcomeKind::Vetoed,
            reason,
            closed,
        )?;
    } else {
        let message = format!("never again, by {by}: {reason}");
        incident::step(transaction, &mut incident, StepReason::Vetoed, message)?;
        incident::save(transaction, &incident)?;
    }
    Ok(Response::Done)
}
