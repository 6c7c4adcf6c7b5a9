//! What this member knows beside the replicated state, as the documents people read.

mod incident;
mod members;

pub(super) use incident::{GIT_BOUND, GIT_BOUND_ONCE, explained, pull_request};
pub(super) use members::{Asked, members};

use super::git::Asks;
use super::member::Member;
use members::{Proof, proof};
use regraft_api::{
    ClusterDocument, ProblemDocument, ReportDocument, RepositoryDocument, StatusDocument,
};
use regraft_model::id::MemberId;
use regraft_state::view::View;

/// Whether this member's state may have fallen behind the majority's.
pub(super) fn is_stale(member: &Member, asked: Asked) -> bool {
    proof(member, asked) == Proof::Old
}

/// Every cluster that is configured, known or connected.
pub(super) fn clusters(view: &View, member: &Member) -> Vec<ClusterDocument> {
    regraft_api::clusters(view, member.config.member, &member.clusters.standings())
}

/// Every repository of the member, and why it cannot be read just now.
pub(super) fn obstacles(
    member: &Member,
) -> impl Iterator<
    Item = (
        std::sync::Arc<regraft_config::Repository>,
        Option<ProblemDocument>,
    ),
> {
    let status = member.replica.status();
    let asks = match status.leader == Some(status.node_id) {
        true => Asks::Remotes,
        false => Asks::Nobody,
    };
    member
        .git
        .all()
        .into_iter()
        .map(move |git| (std::sync::Arc::clone(&git.config), git.problem(asks)))
}

/// The message of a repository that has no problem, and no configuration yet.
pub(super) const NOT_READ_YET: &str = "regraft has not read its configuration yet";

/// Every repository of the member.
pub(super) fn repositories(
    view: &View,
    member: &Member,
    report: Option<&ReportDocument>,
) -> Vec<RepositoryDocument> {
    obstacles(member)
        .filter(|(repository, _)| !view.is_restricted || view.heads.contains_key(&repository.name))
        .map(|(repository, problem)| {
            // The problems of a repository quote the files of all teams.
            let (name, report) = (&repository.name, report.filter(|_| !view.is_restricted));
            let discovered = view
                .discovered
                .applications
                .values()
                .filter(|found| found.repository == *name);
            let head = view.heads.get(name);
            let configuration = view.configurations.get(name);
            let trouble = report.and_then(|report| report.trouble(name));
            let message = match (&problem, trouble, configuration) {
                (Some(problem), _, _) => format!("{}; next: {}", problem.message, problem.action),
                (None, Some(trouble), _) => trouble,
                (None, None, None) => NOT_READ_YET.to_owned(),
                (None, None, Some(_)) => String::new(),
            };
            RepositoryDocument {
                name: name.clone(),
                url: repository.url.clone(),
                branch: repository.branch.clone(),
                head: head.map(|head| head.revision.clone()),
                recorded_at: head.map(|head| head.recorded_at),
                applications: configuration.map_or(0, |it| it.fleet.applications.len())
                    + discovered.count(),
                configured: configuration.is_some(),
                frozen: head.and_then(|head| head.frozen.clone()),
                problem,
                message,
            }
        })
        .collect()
}

/// Everything at a glance.
pub(super) fn status(
    view: &View,
    member: &Member,
    asked: Asked,
    report: Option<ReportDocument>,
) -> StatusDocument {
    let status = member.replica.status();
    let mut applications = regraft_api::applications(view);
    regraft_api::refused(&mut applications, report.as_ref());
    StatusDocument {
        installation: view.installation.clone(),
        member: member.config.member,
        name: member.config.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        started_at: member.started_at,
        leader: status.leader.map(MemberId),
        term: status.term,
        applied: status.applied,
        confirmed_at: member.confirmed_at(),
        stale: is_stale(member, asked),
        heads: view.heads.values().cloned().collect(),
        members: members(view, member, asked),
        clusters: clusters(view, member),
        applications,
        repositories: repositories(view, member, report.as_ref()),
        incidents: regraft_api::listed_incidents(view),
        suspensions: view.suspensions.values().cloned().collect(),
        report,
    }
}
