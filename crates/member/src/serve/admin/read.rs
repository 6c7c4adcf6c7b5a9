//! Questions that change nothing.

use super::refusal::Refusal;
use super::{baselines, clusters, inspect, leader, permit};
use crate::serve::documents::{self, Asked};
use crate::serve::member::Member;
use crate::serve::rights::Rights;
use crate::serve::state;
use regraft_api::{AuditFilter, IncidentDocument, Period, ReportDocument, Situation};
use regraft_model::Timestamp;
use regraft_model::config::Application;
use regraft_model::incident::Incident;
use regraft_process::clock;
use regraft_replica::BarrierError;
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use serde::Serialize;
use std::time::Duration;

/// Most audit entries in one answer.
const AUDIT_ENTRIES_MAX: usize = 1000;
/// Pause between two tries while the members elect a leader.
const ELECTION_POLL_PERIOD: Duration = Duration::from_millis(100);

pub(super) async fn status(
    member: &Member,
    rights: &Rights,
    request: wire::StatusRequest,
) -> Result<wire::Document, Refusal> {
    let view = if request.omit_state && rights.sees_all() {
        wait(member, request.consistency).await?;
        View::default()
    } else {
        fresh(member, rights, request.consistency).await?
    };
    let report = report(member, &view).await;
    let asked = asked(request.consistency);
    let mut status = documents::status(&view, member, asked, report);
    if request.consistency() == wire::Consistency::Linearizable && !view.is_restricted {
        leader::add_problems(member, &mut status.repositories).await;
    }
    document(member, &status)
}

pub(super) async fn list(
    member: &Member,
    rights: &Rights,
    request: wire::ListRequest,
) -> Result<wire::Document, Refusal> {
    let view = fresh(member, rights, request.consistency).await?;
    let name = request.name.as_str();
    let kind = wire::Kind::try_from(request.kind).unwrap_or(wire::Kind::Unspecified);
    match kind {
        wire::Kind::Applications => {
            let mut rows = regraft_api::applications(&view);
            if !name.is_empty() && rows.iter().all(|row| row.name.as_str() != name) {
                return Err(no_application(member, &view, name).await);
            }
            regraft_api::refused(&mut rows, report(member, &view).await.as_ref());
            named(member, rows, name, "application", |it| it.name.to_string())
        }
        wire::Kind::Clusters => named(
            member,
            clusters::clusters(member, &view, &request).await,
            name,
            "cluster",
            |it| it.name.to_string(),
        ),
        wire::Kind::Incidents if name.is_empty() => {
            document(member, &regraft_api::listed_incidents(&view))
        }
        wire::Kind::Incidents => {
            let known = incident(&view, name)?.id.clone();
            let mut rows = regraft_api::listed_incidents(&view);
            rows.retain(|row| row.id == known);
            document(member, &rows)
        }
        wire::Kind::Locks => named(
            member,
            view.locks.into_values().collect(),
            name,
            "lock",
            |it| it.incident.to_string(),
        ),
        wire::Kind::Members => named(
            member,
            documents::members(&view, member, asked(request.consistency)),
            name,
            "member",
            |it| it.id.to_string(),
        ),
        wire::Kind::Baselines => baselines::baselines(member, &view, name),
        wire::Kind::Failover => {
            // All services of a cluster share its quotas and nodes.
            super::permit::require_whole_fleet(rights)?;
            super::failover::failover(member, &view, &request).await
        }
        wire::Kind::Unspecified => Err(Refusal::invalid(
            "this member does not support that kind of resource",
            "use the same version of regraft as the member",
        )),
    }
}

pub(super) async fn describe(
    member: &Member,
    rights: &Rights,
    request: wire::DescribeRequest,
) -> Result<wire::Document, Refusal> {
    let view = fresh(member, rights, request.consistency).await?;
    let incident = incident(&view, &request.incident)?;
    let described = regraft_api::incident(&view, incident, String::new());
    let (mut situation, holders) = inspect::situation(&view, incident);
    inspect::count_pods(member, &mut situation, holders).await;
    let described = Described {
        document: documents::explained(member, described, Duration::MAX).await,
        situation,
    };
    document(member, &described)
}

#[derive(Serialize)]
struct Described {
    #[serde(flatten)]
    document: IncidentDocument,
    situation: Situation,
}

/// The engine's report is about the whole fleet.
async fn report(member: &Member, view: &View) -> Option<ReportDocument> {
    member.engine.report().await.filter(|_| !view.is_restricted)
}

/// A time range from the wire, where 0 leaves a side open.
pub(super) fn period(since: i64, until: i64) -> Period {
    let [since, until] = [since, until].map(|ms| (ms != 0).then_some(Timestamp(ms)));
    Period { since, until }
}

pub(super) async fn audit(
    member: &Member,
    rights: &Rights,
    request: wire::AuditRequest,
) -> Result<wire::Document, Refusal> {
    let view = fresh(member, rights, request.consistency).await?;
    let limit = usize::try_from(request.limit)
        .unwrap_or(AUDIT_ENTRIES_MAX)
        .min(AUDIT_ENTRIES_MAX);
    let filter = AuditFilter {
        period: period(request.since, request.until),
        hides_bookkeeping: request.hides_bookkeeping,
        ..AuditFilter::default()
    };
    let entries = state::audit(&member.replica, limit, |entry| {
        filter.wants_in(&view, entry)
    })?;
    document(member, &entries)
}

pub(super) async fn audit_chain(
    member: &Member,
    rights: &Rights,
    request: wire::AuditChainRequest,
) -> Result<wire::Document, Refusal> {
    permit::require_whole_fleet(rights)?;
    wait(member, request.consistency).await?;
    let limit = usize::try_from(request.limit)
        .unwrap_or(AUDIT_ENTRIES_MAX)
        .min(AUDIT_ENTRIES_MAX);
    document(
        member,
        &state::audit_chain(&member.replica, request.from, limit)?,
    )
}

/// The part of the state that the caller may see, as fresh as asked for.
pub(super) async fn fresh(
    member: &Member,
    rights: &Rights,
    consistency: i32,
) -> Result<View, Refusal> {
    wait(member, consistency).await?;
    let mut view = state::view(&member.replica)?;
    view.is_stale = documents::is_stale(member, asked(consistency));
    rights.restrict(&mut view);
    Ok(view)
}

/// The incident of this id.
pub(super) fn incident<'a>(view: &'a View, id: &str) -> Result<&'a Incident, Refusal> {
    let found = view.incidents.get(&id.into());
    found.ok_or_else(|| {
        Refusal::unknown(
            "incident",
            id,
            meant(view, id),
            "see `regraft get incidents`",
        )
    })
}

/// The application of this name, where one repository alone configures it.
pub(super) async fn application<'a>(
    member: &Member,
    view: &'a View,
    name: &str,
) -> Result<&'a Application, Refusal> {
    let known = view
        .fleets()
        .filter_map(|fleet| fleet.applications.get(&name.into()));
    match *known.collect::<Vec<_>>() {
        [] => Err(no_application(member, view, name).await),
        [application] => Ok(application),
        [one, other, ..] => Err(Refusal::ambiguous(
            format!(
                "{name} is configured in the repositories {} and {}, so regraft applies neither Application",
                one.repository, other.repository
            ),
            "rename one of the two Applications",
        )),
    }
}

/// The incidents that may have been meant: those of the application that was named instead. One with another number is
/// another incident.
fn meant<'a>(view: &'a View, id: &str) -> Option<&'a str> {
    let mut of_it: Vec<&Incident> = view
        .incidents
        .values()
        .filter(|incident| incident.application.as_str() == id)
        .collect();
    of_it.sort_by_key(|incident| incident.opened_at);
    of_it.pop().map(|newest| newest.id.as_str())
}

/// There is no such application. Where a repository never gave a configuration, that is why.
pub(super) async fn no_application(member: &Member, view: &View, name: &str) -> Refusal {
    let report = member.engine.report().await;
    let unread = documents::repositories(view, member, report.as_ref())
        .into_iter()
        .find(|repository| !repository.configured);
    match unread {
        Some(repository) => Refusal::not_found(
            format!(
                "there is no application `{name}`: no configuration was read from {}: {}",
                repository.name, repository.message
            ),
            match repository.message.as_str() {
                documents::NOT_READ_YET => "wait a moment, and try again",
                _ => "fix the repository's problems; `regraft status` lists them",
            },
        ),
        None => {
            let known = view.fleets().flat_map(|fleet| fleet.applications.keys());
            let known = known.map(|name| name.as_str());
            Refusal::unknown("application", name, known, "see `regraft get applications`")
        }
    }
}

/// A document with the index it stands for.
pub(super) fn document(
    member: &Member,
    content: &impl Serialize,
) -> Result<wire::Document, Refusal> {
    let json = serde_json::to_vec(content).map_err(|error| Refusal::failed(error.to_string()))?;
    Ok(wire::Document {
        json,
        applied: member.replica.status().applied,
    })
}

async fn wait(member: &Member, consistency: i32) -> Result<(), Refusal> {
    if asked(consistency) == Asked::WithProof {
        barrier(member).await?;
    }
    Ok(())
}

/// Waits until this member has every acknowledged write, also across an election.
pub(super) async fn barrier(member: &Member) -> Result<u64, BarrierError> {
    let mut answer = member.replica.barrier().await;
    let since = clock::instant();
    let bound = Duration::from_millis(member.config.network.election_wait_ms());
    while matches!(answer, Err(BarrierError::Unavailable { .. })) && since.elapsed() < bound {
        clock::pause(ELECTION_POLL_PERIOD).await;
        answer = member.replica.barrier().await;
    }
    answer
}

fn asked(consistency: i32) -> Asked {
    match wire::Consistency::try_from(consistency) {
        Ok(wire::Consistency::Stale) => Asked::AsItIs,
        _ => Asked::WithProof,
    }
}

fn named<T: Serialize>(
    member: &Member,
    mut rows: Vec<T>,
    name: &str,
    what: &str,
    of: impl Fn(&T) -> String,
) -> Result<wire::Document, Refusal> {
    if !name.is_empty() {
        let known: Vec<String> = rows.iter().map(&of).collect();
        rows.retain(|row| of(row) == name);
        if rows.is_empty() {
            let action = format!("see `regraft get {what}s`");
            let known = known.iter().map(String::as_str);
            return Err(Refusal::unknown(what, name, known, action));
        }
    }
    document(member, &rows)
}
