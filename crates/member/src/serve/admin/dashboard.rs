//! The calls of this API, for the dashboard: the same rules, roles and refusals as for the command line.

pub(in crate::serve) use super::deployment::{objects, services};
pub(in crate::serve) use super::history::Visible;
pub(in crate::serve) use super::inspect::{count_pods, situation};
pub(in crate::serve) use super::verdicts::of as verdicts;

use super::caller::{self, Caller};
use super::permit::{self, permit};
use super::refusal::Refusal;
use super::{act, clusters, deployment, read, rollback};
use crate::serve::member::Member;
use crate::serve::rights::Rights;
use regraft_api::{
    ClusterDocument, DiffDocument, GateDocument, GateQuery, HistoryDocument, RollbackDocument,
};
use regraft_model::id::{ApplicationName, ClusterName, IncidentId, MemberId, TargetKey};
use regraft_model::incident::Incident;
use regraft_process::clock;
use regraft_state::view::View;
use regraft_web::{Action, BacktestQuery, Done, Inspection, RunningBacktest};
use regraft_wire::admin::v1 as wire;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use wire::subject::Subject;

/// Time for the other members to report their clusters. After it, the page shows what this member knows.
const PEERS_BOUND: Duration = Duration::from_secs(3);

type Answer<T> = Result<T, regraft_web::Refusal>;

/// Makes a one-time link that signs its user in with the caller's name and role.
pub(super) async fn sign_in_link(
    member: &Member,
    caller: Caller,
) -> Result<wire::Document, Refusal> {
    let (name, role) = caller.person()?;
    let link = regraft_web::issue_link(member, caller::person(name, role), clock::now()).await?;
    let address = member.config.dashboard.address(member.config.http);
    let address = address.trim_end_matches('/');
    let sign_in = json!({"address": address, "path": link.path, "expiresAt": link.expires_at});
    read::document(member, &sign_in)
}

/// Carries an action out, and says what was done.
pub(in crate::serve) async fn act(
    member: &Member,
    rights: &Rights,
    action: Action,
) -> Answer<Done> {
    let actor = match subject_of(&action) {
        Some(subject) => permit(member, rights, subject)?,
        None => rights.actor.clone(),
    };
    let paused = |application: Option<ApplicationName>| {
        named(application.map_or(Subject::All(true), |it| Subject::Application(it.0)))
    };
    let accepted = match action {
        Action::Approve(IncidentId(incident), diff_hash) => {
            let request = wire::ApproveRequest {
                incident,
                diff_hash,
            };
            act::approve(member, rights, request).await
        }
        Action::Acknowledge(IncidentId(incident)) => {
            act::acknowledge(member, actor, wire::AcknowledgeRequest { incident }).await
        }
        Action::Retry(IncidentId(incident), diff_hash) => {
            let diff_hash = diff_hash.unwrap_or_default();
            act::retry(
                member,
                rights,
                wire::RetryRequest {
                    incident,
                    diff_hash,
                },
            )
            .await
        }
        Action::Rollback {
            application,
            to,
            diff_hash,
            reason,
        } => {
            let request = wire::RollbackRequest {
                diff_hash,
                reason,
                ..rollback_request(application, to)
            };
            let done = rollback::confirm(member, rights, request).await?;
            return Ok(Done {
                message: done.consequence(),
                incident: done.incident,
            });
        }
        Action::Veto(IncidentId(incident), reason) => {
            act::veto(member, actor, wire::VetoRequest { incident, reason }).await
        }
        Action::Sync(ApplicationName(application)) => {
            act::sync(member, actor, wire::SyncRequest { application }).await
        }
        Action::Suspend(application, reason) => {
            let subject = paused(application);
            act::suspend(member, actor, wire::SuspendRequest { subject, reason }).await
        }
        Action::Resume(application) => {
            let subject = paused(application);
            act::resume(member, actor, wire::ResumeRequest { subject }).await
        }
        Action::Thaw(repository) => {
            let subject = named(Subject::Repository(repository.0));
            act::resume(member, actor, wire::ResumeRequest { subject }).await
        }
        Action::ClearVersion { version, reason } => {
            let request = wire::ClearVersionRequest { version, reason };
            super::history::clear_version(member, rights, request).await
        }
    };
    let wire::Accepted {
        message, incident, ..
    } = accepted?;
    let incident = (!incident.is_empty()).then(|| incident.into());
    Ok(Done { message, incident })
}

/// None if only the action itself can find its subject. It then checks the permission too.
fn subject_of(action: &Action) -> Option<permit::Subject<'_>> {
    Some(match action {
        Action::Approve(id, _)
        | Action::Veto(id, _)
        | Action::Acknowledge(id)
        | Action::Retry(id, _) => permit::Subject::Incident(id.as_str()),
        Action::Sync(name)
        | Action::Suspend(Some(name), _)
        | Action::Resume(Some(name))
        | Action::Rollback {
            application: name, ..
        } => permit::Subject::Application(name.as_str()),
        Action::Suspend(None, _) | Action::Resume(None) | Action::Thaw(_) => permit::Subject::Fleet,
        Action::ClearVersion { .. } => return None,
    })
}

pub(in crate::serve) async fn backtest(
    member: &Arc<Member>,
    rights: &Rights,
    query: BacktestQuery,
) -> Answer<RunningBacktest> {
    Ok(super::backtest::start_for_dashboard(Arc::clone(member), rights, query).await?)
}

pub(in crate::serve) async fn history(
    member: &Member,
    application: Visible,
) -> Answer<HistoryDocument> {
    Ok(application.history(member).await?)
}

/// A member without a majority may have missed an incident, so it passes nothing.
pub(in crate::serve) async fn gate(
    member: &Member,
    rights: &Rights,
    query: &GateQuery,
) -> Answer<GateDocument> {
    let application = Visible::read(
        member,
        rights,
        query.application.as_str(),
        wire::Consistency::Linearizable.into(),
    )
    .await?;
    Ok(application.gate(member, query).await?)
}

/// What a rollback would commit.
pub(in crate::serve) async fn preview_rollback(
    member: &Member,
    rights: &Rights,
    application: ApplicationName,
    to: Option<String>,
) -> Answer<RollbackDocument> {
    Ok(rollback::preview(member, rights, &rollback_request(application, to)).await?)
}

fn rollback_request(application: ApplicationName, to: Option<String>) -> wire::RollbackRequest {
    wire::RollbackRequest {
        application: application.0,
        to: to.unwrap_or_default(),
        ..wire::RollbackRequest::default()
    }
}

/// What runs in a target that the person may see. `reads_logs` is their right there.
pub(in crate::serve) async fn inspect(
    member: &Member,
    (rights, reads_logs): (&Rights, bool),
    (key, holder): (&TargetKey, Option<MemberId>),
    inspection: Inspection,
) -> Answer<serde_json::Value> {
    let (kind, object, container, previous) = match inspection {
        Inspection::Tree => (wire::Inspection::Tree, None, None, false),
        Inspection::Events(object) => (wire::Inspection::Events, object, None, false),
        Inspection::Manifest(object) => (wire::Inspection::Manifest, Some(object), None, false),
        Inspection::Logs { .. } if !reads_logs => {
            return Err(super::inspect::no_logs(rights).into());
        }
        Inspection::Logs {
            object,
            container,
            is_previous,
        } => (wire::Inspection::Logs, object, container, is_previous),
    };
    let request = wire::InspectRequest {
        inspection: kind.into(),
        object: object.unwrap_or_default(),
        container: container.unwrap_or_default(),
        previous,
        ..wire::InspectRequest::default()
    };
    Ok(super::inspect::answer(member, key, holder, request).await?)
}

/// Every cluster, as the members that work in it see it.
pub(in crate::serve) async fn clusters(member: &Member, view: &View) -> Vec<ClusterDocument> {
    let request = wire::ListRequest::default();
    let bound = member.with_travel_time(PEERS_BOUND);
    let reported = tokio::time::timeout(bound, clusters::clusters(member, view, &request)).await;
    reported.unwrap_or_else(|_| crate::serve::documents::clusters(view, member))
}

/// What differs between Git and one cluster.
pub(in crate::serve) async fn drift(
    member: &Member,
    view: &View,
    key: &TargetKey,
    holder: Option<MemberId>,
) -> Answer<DiffDocument> {
    Ok(deployment::drift(member, view, key, holder).await?)
}

pub(in crate::serve) fn incident<'a>(view: &'a View, id: &IncidentId) -> Answer<&'a Incident> {
    Ok(read::incident(view, id.as_str())?)
}

pub(in crate::serve) async fn no_application(
    member: &Member,
    view: &View,
    name: &ApplicationName,
) -> regraft_web::Refusal {
    let refusal = read::no_application(member, view, name.as_str()).await;
    refusal.into()
}

pub(in crate::serve) fn no_target(key: &TargetKey, known: &[ClusterName]) -> regraft_web::Refusal {
    let known = known.iter().map(|it| it.as_str());
    let action = format!("choose one of the clusters of {}", key.application);
    Refusal::unknown("cluster", key.cluster.as_str(), known, action).into()
}

fn named(subject: Subject) -> Option<wire::Subject> {
    let subject = Some(subject);
    Some(wire::Subject { subject })
}
