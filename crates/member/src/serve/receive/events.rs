//! The routes for events: Falco's `http_output` and Falcosidekick's webhook, and alerts as CloudEvents.
//!
//! Guarantees: 202 says that a majority has the event, or that regraft has no use for it. No answer and no log line quotes the
//! body.

use super::Receiver;
use super::routes::{packing, text};
use crate::serve::alerts::key_of;
use crate::serve::intake::{Intake, Unrecorded};
use crate::serve::live::Follower;
use crate::serve::member::Member;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use bytes::Bytes;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use http_body_util::LengthLimitError;
use regraft_config::Sends;
use regraft_engine::alerts::event;
use regraft_engine::security::falco::{self, MAX_BYTES, Reading};
use regraft_model::id::ClusterName;
use regraft_process::clock;
use regraft_telemetry::received::{Unreadable, unpack_at_most};
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Requests of one cluster under way at the same time.
const REQUESTS_MAX: usize = 32;
/// How long a request may take, from its body to its write.
const REQUEST_BOUND: Duration = Duration::from_secs(10);
/// Log lines about refused events. Falco ignores the answers, so only the log shows a wrong token.
const WARNINGS: Quota = Quota::per_minute(NonZeroU32::new(6).expect("not zero"));
const IGNORED: &str = "ignored: either no Policy lists any of the alerts in this event, or the alerts' labels match no application or namespace of this cluster";

struct Route {
    sends: Sends,
    /// The Policies, from the first alert on.
    state: OnceLock<Follower>,
    receiver: Arc<Receiver>,
    /// An open connection must not keep the member's databases open.
    member: Weak<Member>,
    clusters: BTreeMap<ClusterName, (Semaphore, Intake)>,
    warnings: DefaultDirectRateLimiter,
}

/// A status and its reason.
type Refusal = (StatusCode, String);

pub(super) fn routes(receiver: &Arc<Receiver>, member: &Weak<Member>) -> Router {
    let route = |path, sends| route(path, sends, Arc::clone(receiver), Weak::clone(member));
    route("/v1/falco", Sends::SecurityEvents).merge(route("/v1/alerts", Sends::Alerts))
}

fn route(path: &str, sends: Sends, receiver: Arc<Receiver>, member: Weak<Member>) -> Router {
    let clusters = receiver.senders.clusters(sends).map(|cluster| {
        let intake = Intake::new(cluster.clone());
        (cluster.clone(), (Semaphore::new(REQUESTS_MAX), intake))
    });
    let route = Route {
        sends,
        state: OnceLock::new(),
        clusters: clusters.collect(),
        receiver,
        member,
        warnings: RateLimiter::direct(WARNINGS),
    };
    Router::new()
        .route(path, post(answer).put(answer))
        .with_state(Arc::new(route))
}

async fn answer(State(route): State<Arc<Route>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let taken = tokio::time::timeout(REQUEST_BOUND, route.take(&parts.headers, body)).await;
    match taken.unwrap_or_else(|_| Err(unavailable("the request timed out"))) {
        Ok(summary) => (StatusCode::ACCEPTED, summary + "\n").into_response(),
        Err((status, reason)) => {
            if route.warnings.check().is_ok() {
                let what = if route.sends == Sends::Alerts {
                    "an alert"
                } else {
                    "a security event"
                };
                tracing::warn!(%status, reason, "{what} was rejected");
            }
            (status, reason + "\n").into_response()
        }
    }
}

impl Route {
    async fn take(&self, headers: &HeaderMap, body: Body) -> Result<String, Refusal> {
        let sender = self.receiver.senders.find(headers, self.sends);
        let Some((requests, intake)) = sender.and_then(|(_, it)| self.clusters.get(&it)) else {
            let sends = if self.sends == Sends::Alerts {
                "alerts"
            } else {
                "securityEvents"
            };
            let reason = format!(
                "unknown sender; send the token of a sender with `sends: {sends}`, as a bearer token or as \
                 the password in the URL"
            );
            return Err((StatusCode::UNAUTHORIZED, reason));
        };
        let busy = |_| unavailable("too many requests are in progress");
        let _permit = requests.try_acquire().map_err(busy)?;
        let body = whole(headers, body).await?;
        match self.sends {
            Sends::Alerts => self.take_alerts(intake, headers, &body).await,
            _ => self.take_falco(intake, &body).await,
        }
    }

    async fn take_falco(&self, intake: &Intake, body: &[u8]) -> Result<String, Refusal> {
        let reading = falco::read(body, clock::now()).map_err(|error| {
            let reason = format!("{error}; set `json_output: true` in Falco");
            (StatusCode::BAD_REQUEST, reason)
        })?;
        let (namespace, event) = match reading {
            Reading::Event { namespace, event } => (namespace, event),
            Reading::Ignored(why) => return Ok(format!("ignored: {why}")),
        };
        let member = self.member()?;
        let recorded = intake.record_security(&member, &namespace, &event).await;
        recorded.map(|()| "recorded".to_owned()).map_err(refusal)
    }

    async fn take_alerts(
        &self,
        intake: &Intake,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<String, Refusal> {
        let texts = headers
            .iter()
            .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
        let alerts = event::read(&texts.collect(), body, clock::now());
        let alerts = alerts.map_err(|reason| (StatusCode::BAD_REQUEST, reason))?;
        let member = self.member()?;
        let state = member.follow().map_err(|error| refusal(error.into()))?;
        let state = self.state.get_or_init(|| state);
        let mut answer = Ok(IGNORED.to_owned());
        // An alert without room must not keep the end of another one out.
        for alert in &alerts {
            if let Some(key) = key_of(state, intake, alert) {
                let recorded = intake.record_alert(&member, &key, alert).await;
                answer = answer.and(recorded.map(|()| "recorded".to_owned()));
            }
        }
        answer.map_err(refusal)
    }

    fn member(&self) -> Result<Arc<Member>, Refusal> {
        let member = self.member.upgrade();
        member.ok_or_else(|| unavailable("this member is stopping"))
    }
}

fn refusal(error: Unrecorded) -> Refusal {
    let status = match error {
        Unrecorded::TooMany => StatusCode::TOO_MANY_REQUESTS,
        Unrecorded::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    (status, error.to_string())
}

/// The body without its compression.
async fn whole(headers: &HeaderMap, body: Body) -> Result<Bytes, Refusal> {
    let too_large = || {
        let reason =
            format!("the event is larger than {MAX_BYTES} bytes; shorten the rule's output");
        (StatusCode::PAYLOAD_TOO_LARGE, reason)
    };
    let packing = packing(text(headers, &header::CONTENT_ENCODING)).map_err(|_| {
        let reason = "this member cannot read the encoding; send gzip, or no encoding";
        (StatusCode::UNSUPPORTED_MEDIA_TYPE, reason.to_owned())
    })?;
    let body = axum::body::to_bytes(body, MAX_BYTES).await;
    let body = body.map_err(|error| match error.into_inner().is::<LengthLimitError>() {
        true => too_large(),
        false => unavailable("the request is incomplete"),
    })?;
    unpack_at_most(MAX_BYTES, packing, body).map_err(|error| match error {
        Unreadable::TooLarge => too_large(),
        other => (StatusCode::BAD_REQUEST, other.to_string()),
    })
}

fn unavailable(reason: &str) -> Refusal {
    let reason = format!("{reason}; send the event again");
    (StatusCode::SERVICE_UNAVAILABLE, reason)
}
