//! The member behind the dashboard: `regraft_web` has routes and sign-in, and asks this for everything else.
//!
//! ```text
//! Question ─> read ─> viewers (one view, one board for all) ─> JSON        Action ─> admin (the CLI's rules)
//! state changes ─> news ─> streams                                         sessions ─> memos
//! ```
//!
//! Guarantees: reads of the state wait for no majority. A member without one shows what it has, and says that it is stale.

mod audit;
mod news;
mod read;
mod sessions;
mod viewers;

pub(super) use sessions::LocalSessions;

use super::admin::dashboard as admin;
use super::member::Member;
use super::rights::Rights;
use axum::Router;
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _};
use regraft_model::id::MemberId;
use regraft_process::{clock, failure};
use regraft_repo::SecretSource;
use regraft_state::store::ReadError;
use regraft_web::{
    Action, Backend, BacktestQuery, Beat, Changed, Done, News, Oidc, Person, Question, Refusal,
    RunningBacktest, SecretLoader, Settings, Store, Token,
};
use std::sync::{Arc, Weak};
use tokio::sync::{Mutex, Semaphore, broadcast};
use tokio_util::sync::CancellationToken;
use viewers::Viewers;

/// Comparisons with a cluster at the same time. Each sends a dry run for every object.
const DRIFTS_MAX: usize = 2;

struct Dashboard {
    member: Arc<Member>,
    stop: CancellationToken,
    viewers: Mutex<Weak<Viewers>>,
    drifts: Semaphore,
}

/// The routes of the dashboard. Its streams end at `stop`.
pub(super) fn router(member: &Arc<Member>, stop: &CancellationToken) -> Router {
    let settings = settings(member);
    let url = member.config.dashboard.address(member.config.http);
    match settings.is_open_on_loopback() {
        true => {
            tracing::info!(%url, "anyone on this machine can view the dashboard without signing in");
        }
        false => {
            let next = "run `regraft dashboard` for a link that signs you in";
            tracing::info!(%url, next, "the dashboard requires sign-in");
        }
    }
    let dashboard = Dashboard {
        member: Arc::clone(member),
        stop: stop.clone(),
        viewers: Mutex::default(),
        drifts: Semaphore::new(DRIFTS_MAX),
    };
    regraft_web::router(settings, Arc::new(dashboard))
}

impl Backend for Dashboard {
    fn beat(&self) -> Beat {
        beat(&self.member)
    }

    fn installation(&self) -> String {
        let key = regraft_state::table::INSTALLATION.as_bytes();
        let id = self.member.replica.read(|read| read.get(key));
        let id = id.ok().and_then(Result::ok).flatten().unwrap_or_default();
        serde_json::from_slice(&id).unwrap_or_default()
    }

    fn store(&self) -> &dyn Store {
        &*self.member
    }

    fn prepare(self: Arc<Self>) {
        let stop = self.stop.clone();
        clock::start(stop.run_until_cancelled_owned(async move {
            // The question that follows reports a failure.
            if let Ok(viewers) = self.viewers().await {
                viewers.read_all(|_, _| ());
            }
        }));
    }

    fn read(&self, person: Person, question: Question) -> BoxFuture<'_, Result<Vec<u8>, Refusal>> {
        let rights = Rights::of(person, &self.member.config.teams);
        async move { self.answer(&rights, question).await }.boxed()
    }

    fn act(&self, person: Person, action: Action) -> BoxFuture<'_, Result<Done, Refusal>> {
        let rights = Rights::of(person, &self.member.config.teams);
        async move { admin::act(&self.member, &rights, action).await }.boxed()
    }

    fn backtest(
        &self,
        person: Person,
        query: BacktestQuery,
    ) -> BoxFuture<'_, Result<RunningBacktest, Refusal>> {
        let rights = Rights::of(person, &self.member.config.teams);
        Box::pin(async move {
            let running = admin::backtest(&self.member, &rights, query).await?;
            // A member that stops waits for its open connections.
            let stopping = self.stop.clone().cancelled_owned();
            Ok(RunningBacktest {
                clusters: running.clusters,
                updates: running.updates.take_until(stopping).boxed(),
            })
        })
    }

    fn visible(&self, person: Person, changed: Arc<Changed>) -> BoxFuture<'_, Arc<Changed>> {
        let rights = Rights::of(person, &self.member.config.teams);
        Box::pin(async move {
            if rights.sees_all() {
                return changed;
            }
            let Ok(viewers) = self.viewers().await else {
                return Arc::default();
            };
            // Most changes concern other teams, and need no copy of this team's part.
            let is_concerned = viewers.read_all(|view, _| {
                let ids = changed
                    .incidents
                    .iter()
                    .chain(changed.opened.iter().map(|row| &row.id));
                let mut applications =
                    ids.filter_map(|id| view.application(&view.incidents.get(id)?.application));
                applications.any(|application| rights.has_part_in(application))
            });
            if !is_concerned {
                return Arc::default();
            }
            viewers.read(&rights, |view, board| {
                let incidents = changed
                    .incidents
                    .iter()
                    .filter(|id| view.incidents.contains_key(id));
                let opened = changed
                    .opened
                    .iter()
                    .filter_map(|row| view.incidents.get(&row.id));
                Arc::new(Changed {
                    incidents: incidents.cloned().collect(),
                    opened: opened.map(|incident| board.row(view, incident)).collect(),
                })
            })
        })
    }

    fn news(&self) -> BoxFuture<'_, Result<broadcast::Receiver<News>, Refusal>> {
        async { Ok(self.viewers().await?.news.subscribe()) }.boxed()
    }
}

fn beat(member: &Member) -> Beat {
    let now = clock::now();
    let is_fresh = |at| now.millis_since(at) <= regraft_engine::CONFIRMED_MS;
    Beat {
        now,
        stale: !member.confirmed_at().is_some_and(is_fresh),
        leader: member.replica.status().leader.map(MemberId),
        member: member.config.member,
    }
}

fn settings(member: &Member) -> Settings {
    let configured = &member.config.dashboard;
    let tokens = configured.tokens.iter().map(|token| Token {
        name: token.name.clone(),
        role: token.role,
        secret: loader(&token.secret),
    });
    let oidc = configured.oidc.clone().map(|oidc| Oidc {
        issuer: oidc.issuer,
        client_id: oidc.client_id,
        client_secret: oidc.client_secret.as_ref().map(loader),
        ca: oidc.ca,
        scopes: oidc.scopes,
        username_claim: oidc.username_claim,
        display_claim: oidc.display_claim,
        groups_claim: oidc.groups_claim,
        roles: oidc.roles,
    });
    Settings {
        // Reading without a sign-in needs both listeners on loopback.
        listen: (member.config.dashboard_listener)
            .filter(|address| !address.ip().is_loopback())
            .unwrap_or(member.config.http),
        url: configured.url.clone(),
        session_duration: configured.session_duration,
        tokens: tokens.collect(),
        teams: member.config.teams.clone(),
        oidc,
    }
}

fn loader(source: &SecretSource) -> SecretLoader {
    let source = source.clone();
    Arc::new(move || source.load().map_err(|error| failure::chain(&error)))
}

fn unreadable(error: ReadError) -> Refusal {
    Refusal::unavailable(error.to_string())
}
