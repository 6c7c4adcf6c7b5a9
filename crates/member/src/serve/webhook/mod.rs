//! Webhooks of forges: `POST /webhook/REPOSITORY` makes the leader fetch at once.
//!
//! Guarantees: a call only brings the next poll forward. The body is never parsed or kept, so even a replayed call cannot
//! choose a revision. Calls are bounded in rate, size and time.
//! Assumptions: polling goes on, so a lost call costs only time.
//! Errors: an HTTP status with one sentence, which the forge shows among its deliveries.

mod proof;

use super::admin;
use super::member::Member;
use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use futures::{FutureExt as _, StreamExt as _};
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use proof::Proof;
use regraft_process::failure;
use regraft_repo::SecretSource;
use secrecy::ExposeSecret as _;
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;

/// Largest body: a push that names tens of thousands of files.
const BODY_BYTES_MAX: usize = 5 * 1024 * 1024;
/// Calls for one repository, signed or not. The leader fetches at most once a second anyway.
const RATE: Quota = Quota::per_second(NonZeroU32::new(5).expect("not zero"))
    .allow_burst(NonZeroU32::new(50).expect("not zero"));
/// Time for a body, and for a connection to bring its requests. Forges do not wait longer.
const PATIENCE: Duration = Duration::from_secs(10);
/// Strangers reach this listener. They must not use up the member's file descriptors.
const CONNECTIONS_MAX: usize = 64;
/// Load balancers check a backend on the port that they forward to, by default at `/`.
const HEALTH_PATHS: [&str; 3] = ["/", "/healthz", "/readyz"];

type Answer = (StatusCode, &'static str);

const UNSIGNED: Answer = (
    StatusCode::UNAUTHORIZED,
    "the signature is missing or wrong; check the secret, and the repository's name in the URL\n",
);

struct Webhooks {
    member: Arc<Member>,
    by_repository: BTreeMap<String, Webhook>,
}

struct Webhook {
    secret: SecretSource,
    rate: DefaultDirectRateLimiter,
}

/// Counts a connection while it is open.
struct Slot {
    _held: OwnedSemaphorePermit,
}

impl regraft_identity::Guard for Slot {
    type Peer = ();

    fn peer(&self) {}

    fn check(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Serves until `stop`.
pub(super) async fn serve(member: Arc<Member>, listener: TcpListener, stop: CancellationToken) {
    let webhooks = member.config.repositories.iter().filter_map(|it| {
        let (secret, rate) = (it.trust.webhook.clone()?, RateLimiter::direct(RATE));
        Some((it.name.to_string(), Webhook { secret, rate }))
    });
    let by_repository = webhooks.collect();
    let mut router: Router = Router::new()
        .route("/webhook/{repository}", post(call))
        .with_state(Arc::new(Webhooks {
            member,
            by_repository,
        }));
    for path in HEALTH_PATHS {
        // Strangers reach this listener, so the answer says nothing about the member.
        router = router.route(path, get(|| async { "ok\n" }));
    }
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let connections = regraft_identity::accept(listener, stop.clone(), move |stream| {
        let slot = Arc::clone(&slots)
            .try_acquire_owned()
            .map_err(std::io::Error::other);
        std::future::ready(slot.map(|_held| (stream, Slot { _held }))).boxed()
    });
    let serving = Server::builder()
        .accept_http1(true)
        .max_connection_age(PATIENCE)
        .max_connection_age_grace(PATIENCE)
        .add_routes(Routes::from(router))
        .serve_with_incoming_shutdown(Box::pin(connections), stop.cancelled_owned());
    if let Err(error) = serving.await {
        tracing::error!(%error, "the webhook listener has stopped");
    }
}

async fn call(
    State(webhooks): State<Arc<Webhooks>>,
    Path(repository): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    let Some(webhook) = webhooks.by_repository.get(&repository) else {
        return UNSIGNED;
    };
    if let Err(refusal) = webhook.admit(&headers, body).await {
        tracing::debug!(repository, status = %refusal.0, "webhook refused");
        return refusal;
    }
    match admin::leader::hasten_fetch(&webhooks.member, &repository).await {
        Ok(()) => (StatusCode::ACCEPTED, "regraft is fetching the repository\n"),
        Err(error) => {
            tracing::warn!(
                repository,
                error,
                "cannot forward a Git webhook to the leader; the next poll will see the push"
            );
            let text = "the leader cannot be reached; the next poll will see the push\n";
            (StatusCode::SERVICE_UNAVAILABLE, text)
        }
    }
}

impl Webhook {
    async fn admit(&self, headers: &HeaderMap, body: Body) -> Result<(), Answer> {
        if self.rate.check().is_err() {
            let text = "too many calls; the next poll will see the push\n";
            return Err((StatusCode::TOO_MANY_REQUESTS, text));
        }
        // Read for each call, so that the secret rotates without a restart.
        let secret = self.secret.load().map_err(|error| {
            tracing::warn!(
                error = failure::chain(&error),
                next = error.next_action(),
                "cannot read the secret that verifies a webhook"
            );
            (
                StatusCode::SERVICE_UNAVAILABLE,
                "the member cannot read the webhook secret; see its log\n",
            )
        })?;
        let mut proof = Proof::begin(headers, secret.expose_secret()).ok_or(UNSIGNED)?;
        let read = tokio::time::timeout(PATIENCE, read(body, &mut proof)).await;
        read.map_err(|_| {
            (
                StatusCode::REQUEST_TIMEOUT,
                "reading the request body timed out\n",
            )
        })??;
        proof.holds().then_some(()).ok_or(UNSIGNED)
    }
}

async fn read(body: Body, proof: &mut Proof) -> Result<(), Answer> {
    let (mut parts, mut size) = (body.into_data_stream(), 0);
    while let Some(part) = parts.next().await {
        let part =
            part.map_err(|_| (StatusCode::BAD_REQUEST, "the request body is incomplete\n"))?;
        size += part.len();
        if size > BODY_BYTES_MAX {
            let text = "the body is too large; the next poll will see the push\n";
            return Err((StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        proof.update(&part);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn calls_are_bounded_in_size_time_and_rate() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\u{feff}sesame\r\n").unwrap();
        let webhook = Webhook {
            secret: SecretSource::File(file.path().to_owned()),
            rate: RateLimiter::direct(Quota::per_hour(NonZeroU32::new(3).unwrap())),
        };
        let mut headers = HeaderMap::new();
        headers.insert("x-gitlab-token", "sesame".parse().unwrap());
        let endless = futures::stream::pending::<std::io::Result<Vec<u8>>>();
        for (body, expected) in [
            (Body::from(vec![0; BODY_BYTES_MAX]), Ok(())),
            (Body::from(vec![0; BODY_BYTES_MAX + 1]), Err(413)),
            (Body::from_stream(endless), Err(408)),
            (Body::empty(), Err(429)),
        ] {
            let admitted = webhook.admit(&headers, body).await;
            assert_eq!(admitted.map_err(|it| it.0.as_u16()), expected);
        }
    }
}
