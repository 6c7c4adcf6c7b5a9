//! `regraft agent`: dials the members from a cluster that they cannot reach, and carries out their requests there.
//!
//! It keeps a line for each member. Each line dials until a member answers that no other line has, so one load-balanced
//! address is enough.

use crate::reload::{Cause, Reloads};
use crate::serve::bind;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use regraft_cluster::Relay;
use regraft_identity::{AgentTls, TlsPaths};
use regraft_process::clock;
use regraft_process::failure::{Failure, chain};
use regraft_process::signals::Signals;
use serde_json::json;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;

/// Time for name lookup, connection and handshake.
const DIAL_WITHIN: Duration = Duration::from_secs(5);
/// Pauses between two dials of a line; they double.
const REDIAL_LEAST: Duration = Duration::from_millis(100);
const REDIAL_MOST: Duration = Duration::from_secs(5);
/// The kernel gives a connection up when its data stays unacknowledged for so long.
#[cfg(target_os = "linux")]
const UNSENT_MS: u32 = 15_000;
/// No member can make the agent keep more lines.
const LINES_MAX: usize = 9;

/// An agent before its start.
pub struct Agent {
    /// `HOST:PORT` of members, at least one.
    pub addresses: Vec<String>,
    /// Read again at each dial.
    pub tls: TlsPaths,
    /// Carries out requests in its own cluster.
    pub relay: Relay,
    /// Where it answers probes.
    pub http: Option<SocketAddr>,
}

/// What the lines share.
#[derive(Default)]
struct Lines {
    /// Ids of the members that a line is connected to.
    taken: Vec<u64>,
    /// Of them, those that have greeted.
    greeted: Vec<u64>,
    /// How many members there are, as they say.
    members: usize,
}

/// How a dial ended.
enum Dialled {
    /// The member greeted, and the connection is over now.
    Served,
    /// Another line has that member.
    Taken,
    Failed(String),
}

impl Agent {
    /// Runs until a signal.
    pub async fn run(self) -> Result<(), Failure> {
        let mut signals = Signals::new()?;
        let lines = watch::Sender::new(Lines::default());
        if let Some(address) = self.http {
            let listener = bind(address, "--http").await?;
            clock::start(axum::serve(listener, probes(lines.subscribe())).into_future());
        }
        let mut changes = lines.subscribe();
        let mut kept = FuturesUnordered::new();
        loop {
            let members = changes.borrow_and_update().members.min(LINES_MAX);
            let more = self
                .addresses
                .iter()
                .cycle()
                .take(members.max(self.addresses.len()));
            kept.extend(
                more.skip(kept.len())
                    .map(|address| self.keep(address, &lines)),
            );
            tokio::select! {
                name = signals.next() => {
                    tracing::info!(signal = name, "stopping");
                    return Ok(());
                }
                _ = changes.changed() => {}
                _ = kept.next() => {}
            }
        }
    }

    /// Keeps one line, for ever.
    async fn keep(&self, address: &str, lines: &watch::Sender<Lines>) {
        let (mut pause, mut logged) = (REDIAL_LEAST, String::new());
        loop {
            match self.dial(address, lines).await {
                Dialled::Served => (pause, logged) = (REDIAL_LEAST, String::new()),
                Dialled::Failed(reason) if reason != logged => {
                    tracing::warn!(
                        address,
                        reason,
                        "cannot reach a member; the agent will retry"
                    );
                    logged = reason;
                }
                Dialled::Failed(_) | Dialled::Taken => {}
            }
            clock::pause(pause).await;
            pause = (pause * 2).min(REDIAL_MOST);
        }
    }

    async fn dial(&self, address: &str, lines: &watch::Sender<Lines>) -> Dialled {
        let tls = match AgentTls::load(&self.tls) {
            Ok(tls) => tls,
            Err(error) => return Dialled::Failed(chain(&error)),
        };
        let (member, stream) = match tokio::time::timeout(DIAL_WITHIN, tls.connect(address)).await {
            Ok(Ok(connected)) => connected,
            Ok(Err(error)) => return Dialled::Failed(advised(&chain(&error))),
            Err(_) => return Dialled::Failed(advised("it does not answer")),
        };
        if lines.borrow().taken.contains(&member) {
            return Dialled::Taken;
        }
        // Pings do not end a connection whose buffers are full.
        #[cfg(target_os = "linux")]
        let _ = rustix::net::sockopt::set_tcp_user_timeout(stream.get_ref().0, UNSENT_MS);
        lines.send_modify(|it| it.taken.push(member));
        let is_greeted = AtomicBool::new(false);
        let greeted = |members| {
            if !is_greeted.swap(true, Ordering::Relaxed) {
                tracing::info!(
                    member,
                    address,
                    cluster = tls.cluster(),
                    "connected to a member"
                );
                lines.send_modify(|it| {
                    it.greeted.push(member);
                    it.members = members;
                });
            }
        };
        let ungreeted = async {
            clock::pause(DIAL_WITHIN).await;
            (!is_greeted.load(Ordering::Relaxed)).then_some(())
        };
        // The member that was trusted at the dial may be trusted no more.
        let mut reloads = Reloads::of(vec![self.tls.ca.clone()]);
        let distrusted = async { while reloads.next().await == Cause::Start {} };
        let ended = tokio::select! {
            ended = self.relay.serve(stream, greeted) => ended,
            Some(()) = ungreeted => Err("it did not complete the handshake".to_owned()),
            () = distrusted => Err("the agent reloaded its CA certificate".to_owned()),
        };
        lines.send_modify(|it| {
            it.taken.retain(|id| *id != member);
            it.greeted.retain(|id| *id != member);
        });
        let reason = ended
            .err()
            .unwrap_or_else(|| "it closed the connection".to_owned());
        if is_greeted.into_inner() {
            tracing::info!(member, reason, "lost the connection to a member");
            return Dialled::Served;
        }
        Dialled::Failed(format!(
            "member {member} rejects the agent ({reason}); check that --address is the member's `listen.agents`, that the members' CA signed the agent's certificate, and that `clusters` in the member's regraft.yaml has `{{name: {}, agent: true}}`",
            tls.cluster()
        ))
    }
}

/// Why a dial failed, and what to do. rustls names the cause only in its text here.
fn advised(reason: &str) -> String {
    let next = if reason.contains("not valid for name") {
        "connect to one of these names, or add the host to the members' certificates"
    } else if reason.contains("BadSignature") || reason.contains("UnknownIssuer") {
        "a different CA signed the member's certificate; pass the members' `ca.pem` as --ca"
    } else if reason.contains("invalid peer certificate") {
        "check the member's certificate, and the clocks of both machines"
    } else {
        "check that the member is running, and that --address points to its `listen.agents`"
    };
    format!("{reason}: {next}")
}

/// One member is enough to be ready: a member that is down must not hold up the agent's rollout.
fn probes(lines: watch::Receiver<Lines>) -> Router {
    let readyz = move || {
        let lines = lines.borrow();
        let is_ready = !lines.greeted.is_empty();
        let code = match is_ready {
            true => StatusCode::OK,
            false => StatusCode::SERVICE_UNAVAILABLE,
        };
        let body = json!({"ready": is_ready, "connected": lines.greeted, "members": lines.members});
        std::future::ready((code, Json(body)))
    };
    Router::new()
        .route("/healthz", get("ok\n"))
        .route("/readyz", get(readyz))
}
