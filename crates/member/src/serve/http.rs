//! `listen.http`: the probes `/healthz` and `/readyz`, and `/metrics`, which need no identity; and the dashboard.

use super::member::Member;
use super::{connections, documents, web};
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use regraft_api::ConnectionState;
use regraft_process::clock;
use regraft_replica::seat_of;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Type of Prometheus' text format.
const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Serves until `stop`. The listener of `listen.dashboard` has neither `/readyz` nor `/metrics`.
pub(super) async fn serve(
    member: Arc<Member>,
    listener: TcpListener,
    public: Option<TcpListener>,
    stop: CancellationToken,
) {
    let dashboard = Router::new()
        .route("/healthz", get(async || "ok\n"))
        .merge(web::router(&member, &stop));
    let router = Router::new()
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(member);
    let all = connections::serve(listener, router.merge(dashboard.clone()), stop.clone());
    match public {
        Some(public) => drop(tokio::join!(
            all,
            connections::serve(public, dashboard, stop)
        )),
        None => all.await,
    }
}

/// Answers probes until it is dropped, while the member waits for its start.
pub(super) async fn serve_waiting(
    listener: &TcpListener,
    reason: watch::Receiver<String>,
) -> Infallible {
    // A connection that stayed open would never reach the member itself.
    let close = [(header::CONNECTION, "close")];
    let alive = (close.clone(), "ok\n");
    let waiting = move || {
        let body = json!({"ready": false, "waitsFor": [*reason.borrow()]});
        std::future::ready((StatusCode::SERVICE_UNAVAILABLE, close.clone(), Json(body)))
    };
    let router = Router::new()
        .route("/healthz", get(alive))
        .fallback(waiting);
    let serving = async {
        let same = listener.as_fd().try_clone_to_owned()?;
        axum::serve(TcpListener::from_std(same.into())?, router).await
    };
    if let Err(error) = serving.await {
        tracing::warn!(%error, "cannot answer health probes while this member is starting");
    }
    std::future::pending().await
}

async fn metrics(State(member): State<Arc<Member>>) -> Response {
    let report = member.engine.report().await;
    // It tries each silence on each target, which can take seconds. Raft needs the async threads meanwhile.
    match tokio::task::block_in_place(|| member.metrics.scrape(&member, report.as_ref())) {
        Ok(text) => ([(header::CONTENT_TYPE, METRICS_TYPE)], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// Ready: the state is recovered and known to be the majority's. A lost cluster or an unreadable repository is
/// named, and no reason to take the member away: the others are still served.
async fn readyz(State(member): State<Arc<Member>>) -> (StatusCode, Json<Value>) {
    let status = member.replica.status();
    let age_ms = member
        .confirmed_at()
        .map(|at| clock::now().millis_since(at));
    let fresh = age_ms.is_some_and(|age_ms| age_ms <= regraft_engine::CONFIRMED_MS);
    let standings = member.clusters.standings();
    let in_state = |state: ConnectionState| -> Vec<String> {
        let found = standings
            .iter()
            .filter(|(_, standing)| standing.state == state);
        found
            .map(|(name, standing)| match standing.message.as_str() {
                "" => name.to_string(),
                message => format!("{name}: {message}"),
            })
            .collect()
    };
    let connecting = in_state(ConnectionState::Unknown);
    let mut waits_for = Vec::new();
    if !status.recovered {
        waits_for.push("this member to recover its replicated state".to_owned());
    }
    if status.leader.is_none() {
        waits_for.push("a leader".to_owned());
    }
    if !fresh {
        waits_for.push("a quorum to confirm that this member's state is up to date".to_owned());
    }
    // A rollout or a drain that went on now would take one of the two other votes away.
    let is_of_seat = |id: &&u64| seat_of(**id) == seat_of(status.node_id);
    if member.config.rejoin
        && status
            .voters
            .iter()
            .filter(is_of_seat)
            .ne([&status.node_id])
    {
        waits_for.push("its promotion to a voter".to_owned());
    }
    waits_for.extend(
        connecting
            .iter()
            .map(|name| format!("the first response from cluster {name}")),
    );
    let code = match waits_for.is_empty() && status.fatal.is_none() {
        true => StatusCode::OK,
        false => StatusCode::SERVICE_UNAVAILABLE,
    };
    let unreadable: Vec<String> = documents::obstacles(&member)
        .filter_map(|(repository, problem)| {
            Some(format!("{}: {}", repository.name, problem?.message))
        })
        .collect();
    let body = json!({
        "ready": code == StatusCode::OK,
        "waitsFor": waits_for,
        "lostClusters": in_state(ConnectionState::Lost),
        "unreadableRepositories": unreadable,
        "leader": status.leader,
        "applied": status.applied,
        "fullDisk": status.full_disk,
        "halted": status.fatal,
    });
    (code, Json(body))
}
