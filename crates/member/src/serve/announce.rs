//! Logs what happens: each change of the replicated state that an operator would ask for, once, on every
//! member that sees it applied; and each problem in Git, once.
//!
//! ```text
//!  replica changes ─> records they wrote ─┐
//!  engine report (every few seconds) ─────┴─> News (what differs from what was logged) ─> log lines
//! ```
//!
//! What is known when the member starts is not logged again. What pods and API servers said in records was
//! redacted before it was replicated; nothing else is logged.

use super::member::Member;
use super::state;
use crate::log::PAGE;
use regraft_api::{ExplainedState, TargetState};
use regraft_engine::Report;
use regraft_model::finding::{SyncReason, SyncState, TargetStatus};
use regraft_model::health::Health;
use regraft_model::id::{Fence, IncidentId, MemberId, RepositoryName, TargetKey};
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_model::problem::{Problem, Severity};
use regraft_model::source::Revision;
use regraft_process::clock;
use regraft_replica::Change;
use regraft_state::store::Write;
use regraft_state::table::prefix;
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Period of looking for problems: people read them, and a person who pushed waits for no less.
const REPORT_PERIOD: Duration = Duration::from_secs(2);
/// Pause before the state is read again after it could not be.
const AGAIN_PERIOD: Duration = Duration::from_millis(500);
/// Problems of one repository that are logged at once; `regraft status` has them all.
const PROBLEMS_LOGGED_MAX: usize = 20;

/// Follows the state for as long as the member runs.
pub(super) async fn announce(member: Arc<Member>) {
    let mut logged = Logged::default();
    let mut first = true;
    let mut period = clock::ticker(REPORT_PERIOD);
    loop {
        // Subscribed first: what is applied in between is looked at twice, never missed.
        let mut changes = member.replica.changes();
        match state::view(&member.replica) {
            Ok(view) => {
                let news = logged.state(&view);
                logged.keep_only(&view);
                if !std::mem::take(&mut first) {
                    news.iter().for_each(log_news);
                }
            }
            Err(error) => {
                tracing::debug!(%error, "the state cannot be read");
                clock::pause(AGAIN_PERIOD).await;
                continue;
            }
        }
        loop {
            tokio::select! {
                change = changes.next() => match change {
                    Ok(Change::Applied { writes, .. }) => {
                        if writes.iter().any(is_end)
                            && let Ok(view) = state::view(&member.replica)
                        {
                            logged.keep_only(&view);
                        }
                        let mut written = View::default();
                        match written.apply(&writes) {
                            Ok(()) => logged.state(&written).iter().for_each(log_news),
                            Err(error) => tracing::debug!(%error, "cannot log a change"),
                        }
                    }
                    Err(regraft_replica::ChangesError::Stopped) => return,
                    Ok(Change::Reset { .. }) | Err(_) => break,
                },
                _ = period.tick() => {
                    if let Some(report) = member.engine.report().await {
                        logged.problems(&report).iter().for_each(log_news);
                    }
                }
            }
        }
    }
}

/// Whether a write deletes a record whose changes are logged.
fn is_end(write: &Write) -> bool {
    let prefixes = [prefix::STATUSES, prefix::INCIDENTS, prefix::HEADS];
    match write {
        Write::Delete { key } => prefixes.iter().any(|it| key.starts_with(it.as_bytes())),
        Write::Put { .. } => false,
    }
}

/// Something to log.
#[derive(Clone, Debug, PartialEq, Eq)]
enum News {
    Target(Box<TargetStatus>),
    Incident(Box<Incident>),
    /// The history of a repository was rewritten.
    Frozen(RepositoryName, String),
    /// A person has resumed repairs after that.
    Thawed(RepositoryName),
    Problem(RepositoryName, Problem),
    MoreProblems(RepositoryName, usize),
    NoProblems(RepositoryName),
}

/// What was logged last.
#[derive(Debug, Default)]
struct Logged {
    targets: BTreeMap<TargetKey, Standing>,
    incidents: BTreeMap<IncidentId, Stage>,
    frozen: BTreeMap<RepositoryName, Option<String>>,
    problems: BTreeMap<RepositoryName, BTreeSet<Problem>>,
}

/// What of a target is worth a line when it changes.
#[derive(Debug, PartialEq, Eq)]
struct Standing {
    sync: SyncState,
    reason: String,
    health: Health,
    state: TargetState,
    revision: Option<Revision>,
}

/// What of an incident is worth a line when it changes.
#[derive(Debug, PartialEq, Eq)]
struct Stage {
    phase: Phase,
    executor: MemberId,
    waits_for: String,
    lock: Option<Fence>,
}

impl Logged {
    /// News among records of the state; what they do not hold is as it was.
    fn state(&mut self, view: &View) -> Vec<News> {
        let mut news = Vec::new();
        for (key, status) in &view.statuses {
            // Says nothing of the application: the cluster's own line reports that it is unreachable.
            if matches!(
                status.sync.state,
                SyncState::Unknown | SyncState::Unreachable
            ) {
                continue;
            }
            let standing = Standing {
                sync: status.sync.state,
                reason: status.sync.reason.clone(),
                health: status.health,
                state: ExplainedState::of_status(status).state,
                revision: status.applied.as_ref().map(|it| it.revision.clone()),
            };
            // A retry of a failed apply would otherwise log the same two lines again and again.
            let is_retry = status.sync.is(SyncReason::Applying)
                && self.targets.get(key).is_some_and(|logged| {
                    logged.sync == SyncState::OutOfSync && logged.revision == standing.revision
                });
            if !is_retry && self.targets.get(key) != Some(&standing) {
                self.targets.insert(key.clone(), standing);
                news.push(News::Target(Box::new(status.clone())));
            }
        }
        for (id, incident) in &view.incidents {
            let stage = Stage {
                phase: incident.phase,
                executor: incident.executor,
                waits_for: incident.waits_for.clone(),
                lock: incident.lock,
            };
            if self.incidents.get(id) != Some(&stage) {
                self.incidents.insert(id.clone(), stage);
                news.push(News::Incident(Box::new(incident.clone())));
            }
        }
        for (name, head) in &view.heads {
            let logged = self.frozen.insert(name.clone(), head.frozen.clone());
            if logged.flatten() != head.frozen {
                news.push(match &head.frozen {
                    Some(why) => News::Frozen(name.clone(), why.clone()),
                    None => News::Thawed(name.clone()),
                });
            }
        }
        news
    }

    /// Forgets what is not in the state any more.
    fn keep_only(&mut self, view: &View) {
        self.targets
            .retain(|key, _| view.statuses.contains_key(key));
        self.incidents
            .retain(|id, _| view.incidents.contains_key(id));
        self.frozen.retain(|name, _| view.heads.contains_key(name));
    }

    /// News among the problems of configuration and manifests.
    fn problems(&mut self, report: &Report) -> Vec<News> {
        let mut news = Vec::new();
        for (repository, problems) in &report.problems {
            let logged = self.problems.entry(repository.clone()).or_default();
            let now: BTreeSet<Problem> = problems.iter().cloned().collect();
            let fresh: Vec<&Problem> = now.difference(logged).collect();
            let more = fresh.len().saturating_sub(PROBLEMS_LOGGED_MAX);
            let shown = fresh.into_iter().take(PROBLEMS_LOGGED_MAX);
            news.extend(shown.map(|it| News::Problem(repository.clone(), it.clone())));
            if more > 0 {
                news.push(News::MoreProblems(repository.clone(), more));
            }
            *logged = now;
        }
        self.problems.retain(|repository, _| {
            let stands = report.problems.contains_key(repository);
            if !stands {
                news.push(News::NoProblems(repository.clone()));
            }
            stands
        });
        news
    }
}

fn log_news(news: &News) {
    match news {
        News::Target(status) => log_target(status),
        News::Incident(incident) => log_incident(incident),
        News::Frozen(repository, why) => tracing::error!(
            target: PAGE,
            %repository,
            %why,
            next = format!("review the branch's history, then run `regraft resume --repository {repository}`"),
            "repairs are paused in this repository, because the history of its branch was rewritten"
        ),
        News::Thawed(repository) => {
            tracing::info!(%repository, "repairs are resumed in this repository");
        }
        News::Problem(repository, problem) => {
            let (at, reason, next) = (&problem.location, &problem.reason, &problem.action);
            match problem.severity {
                Severity::Error => {
                    tracing::warn!(%repository, %at, reason, next, "error in Git: {}", problem.message);
                }
                Severity::Warning => {
                    tracing::warn!(%repository, %at, reason, next, "warning in Git: {}", problem.message);
                }
            }
        }
        News::MoreProblems(repository, count) => {
            tracing::warn!(%repository, count, next = "see them all with `regraft status`", "the files in Git have more problems than this log shows");
        }
        News::NoProblems(repository) => {
            tracing::info!(%repository, "the problems in Git are fixed");
        }
    }
}

/// Only the written records are at hand, so the line does not consider incidents. Those have their own lines.
fn log_target(status: &TargetStatus) {
    let applied = status.applied.as_ref();
    let revision = applied.map(|it| it.revision.short()).unwrap_or_default();
    let (sync, explained) = (status.sync.state, ExplainedState::of_status(status));
    let health = explained.state.health_word(sync, status.health);
    let why = &explained.message;
    let bad = matches!(explained.state, TargetState::Failing | TargetState::Blocked)
        || explained.state.corrects(sync, status.health);
    let next = bad.then(|| format!("see `regraft get applications {}`", status.key.application));
    // The macros take their level as a constant.
    macro_rules! say {
        ($level:expr) => {
            tracing::event!(
                $level,
                application = %status.key.application,
                cluster = %status.key.cluster,
                by = %status.member,
                revision,
                reason = status.sync.reason,
                why,
                next,
                "application is {sync}, {health}"
            )
        };
    }
    match bad {
        true => say!(tracing::Level::WARN),
        false => say!(tracing::Level::INFO),
    }
}

fn log_incident(incident: &Incident) {
    let (id, application, by) = (&incident.id, &incident.application, incident.executor);
    let waits_for = &incident.waits_for;
    let fence = incident.lock.map(|fence| fence.to_string());
    let next = format!("see `regraft describe incident {id}`");
    match incident.phase {
        Phase::Open if waits_for.is_empty() => {
            let clusters: Vec<&str> = incident.targets.keys().map(|it| it.as_str()).collect();
            tracing::warn!(incident = %id, %application, %by, class = %incident.class, clusters = clusters.join(","), head = incident.seen_at.short(), next, "incident opened");
        }
        Phase::Open => {
            tracing::info!(incident = %id, %application, %by, %waits_for, "incident is waiting");
        }
        Phase::Planned => {
            let plan = incident.plan.as_ref();
            let action = plan.map(|it| it.action.as_str()).unwrap_or_default();
            let restores = plan.map(|it| it.undoes().restores.short());
            let files = plan.map_or(0, |it| it.commit_edits().len());
            tracing::info!(incident = %id, %application, %by, action, restores, files, %waits_for, "repair is planned");
        }
        Phase::Locked => {
            tracing::info!(incident = %id, %application, %by, fence, "repair has acquired its lock, and will be committed next");
        }
        Phase::Committed => {
            let revision = incident.committed.as_ref().map(Revision::short);
            tracing::info!(incident = %id, %application, %by, revision, branch = %incident.branch, fence, %waits_for, "repair is committed");
        }
        Phase::Proposed => {
            tracing::warn!(incident = %id, %application, %by, %waits_for, next, "repair is proposed and waits for approval");
        }
        Phase::Ended => log_end(incident, &next),
    }
}

fn log_end(incident: &Incident, next: &str) {
    let (id, application, by) = (&incident.id, &incident.application, incident.executor);
    let Some(outcome) = &incident.outcome else {
        return;
    };
    match outcome.kind {
        OutcomeKind::Verified | OutcomeKind::Recovered | OutcomeKind::Superseded => {
            tracing::info!(incident = %id, %application, %by, outcome = %outcome.kind, why = outcome.message, "incident ended");
        }
        OutcomeKind::Vetoed
        | OutcomeKind::Escalated
        | OutcomeKind::Expired
        | OutcomeKind::Unverified => {
            tracing::warn!(incident = %id, %application, %by, outcome = %outcome.kind, why = outcome.message, next, "incident ended");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::problem::Location;

    fn target(sync: SyncState, health: Health) -> View {
        let mut status = TargetStatus {
            health,
            ..TargetStatus::default()
        };
        status.key.application = "shop".into();
        status.sync.state = sync;
        let mut view = View::default();
        view.statuses.insert(status.key.clone(), status);
        view
    }

    #[test]
    fn a_target_is_logged_when_it_changes_and_only_then() {
        let mut logged = Logged::default();
        let synced = target(SyncState::Synced, Health::Healthy);
        assert_eq!(logged.state(&synced).len(), 1);
        assert_eq!(logged.state(&synced), []);
        assert_eq!(
            logged.state(&View::default()),
            [],
            "what is not written is as it was"
        );
        assert_eq!(logged.state(&synced), [], "and is not logged again");
        assert_eq!(
            logged
                .state(&target(SyncState::Synced, Health::Degraded))
                .len(),
            1
        );
        assert_eq!(logged.state(&synced).len(), 1);
        let lost = target(SyncState::Unreachable, Health::Unknown);
        assert_eq!(logged.state(&lost), [], "its cluster is logged once");
        assert_eq!(logged.state(&synced), [], "it is as it was before");
    }

    #[test]
    fn a_target_with_healthy_objects_is_logged_when_its_requests_begin_to_fail() {
        use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
        let mut logged = Logged::default();
        let mut view = target(SyncState::Synced, Health::Healthy);
        assert_eq!(logged.state(&view).len(), 1);
        let since = regraft_model::Timestamp(1);
        let impact = Impact::new(
            ImpactKind::Errors,
            ImpactStage::Confirmed,
            since,
            String::new(),
        );
        let status = view.statuses.values_mut().next().unwrap();
        status.traffic.services.push(ServiceStatus {
            impact: Some(impact),
            ..ServiceStatus::default()
        });
        assert_eq!(logged.state(&view).len(), 1);
    }

    fn report(messages: &[&str]) -> Report {
        let problems: Vec<Problem> = messages
            .iter()
            .map(|message| Problem {
                location: Location {
                    file: ".regraft/shop.yaml".to_owned(),
                    line: 3,
                    column: 1,
                },
                severity: Severity::Error,
                reason: "UnknownField".to_owned(),
                message: (*message).to_owned(),
                action: String::new(),
            })
            .collect();
        let mut report = Report::default();
        if !problems.is_empty() {
            report.problems.insert("fleet".into(), problems);
        }
        report
    }

    #[test]
    fn problems_are_logged_once_while_they_stand_and_when_they_are_gone() {
        let mut logged = Logged::default();
        assert_eq!(logged.problems(&report(&[])), []);
        assert_eq!(logged.problems(&report(&["one", "two"])).len(), 2);
        assert_eq!(logged.problems(&report(&["one", "two"])), []);
        let news = logged.problems(&report(&["two", "three"]));
        assert!(
            matches!(&news[..], [News::Problem(_, problem)] if problem.message == "three"),
            "{news:?}"
        );
        assert_eq!(
            logged.problems(&report(&[])),
            [News::NoProblems("fleet".into())]
        );
        assert_eq!(logged.problems(&report(&["two"])).len(), 1, "it came back");
    }

    #[test]
    fn a_flood_of_problems_is_cut() {
        let messages: Vec<String> = (0..50).map(|number| format!("number {number}")).collect();
        let messages: Vec<&str> = messages.iter().map(String::as_str).collect();
        let news = Logged::default().problems(&report(&messages));
        assert_eq!(news.len(), PROBLEMS_LOGGED_MAX + 1);
        assert_eq!(
            news.last(),
            Some(&News::MoreProblems(
                "fleet".into(),
                50 - PROBLEMS_LOGGED_MAX
            ))
        );
    }
}
