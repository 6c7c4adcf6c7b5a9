//! One connection to one API server: its client, what it knows about kinds, and its bounds.
//!
//! Expected flow: [`Connection::open`] until the server proved who it is; then requests through [`Connection::call`].
//! Guarantees: at most [`MAX_REQUESTS_IN_FLIGHT`] requests, each with a time-out, none after the breaker opened; after
//! an interruption (of a watch, or a request that got no answer) nothing is written before the server proved again that
//! it is the same, and not put back to an older state; a proof is as old as its question.
//! Assumptions: watches hold connections of their own and are not counted as requests in flight.
//! Errors: see [`Error`]; an answer of the server is never retried here.

use crate::access;
use crate::credentials::{self, Credentials};
use crate::digest::Digests;
use crate::discovery::Discovery;
use crate::error::Error;
use crate::inventory::Stored;
use crate::patience::Patience;
use crate::reach::Reach;
use crate::route::Source;
use crate::stuck::Stuck;
use crate::task::pause;
use crate::traffic::{Breaker, Traffic, Verb};
use http::header::RETRY_AFTER;
use kube::Client;
use kube::client::Body;
use kube::core::Status;
use kube::core::response::StatusDetails;
use regraft_model::id::ClusterName;
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// Most requests in flight to one cluster, watches aside: what an API server takes from one client without queueing.
pub(crate) const MAX_REQUESTS_IN_FLIGHT: usize = 32;
/// Time for one request, admission webhooks (10 s each by default, 30 s at most) included.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for one look whether the server is there.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a write asks for a proof when another interruption comes while the server gives one.
const MAX_PROOFS: usize = 3;

/// Which cluster, and how to get there.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster's name, sent with every event.
    pub name: ClusterName,
    /// Where its credentials are. They are read again when they change, and when the server refuses them.
    pub kubeconfig: KubeconfigSource,
}

/// Where credentials are: a kubeconfig file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeconfigSource {
    /// Path of the file.
    pub path: PathBuf,
    /// The context, or the file's current one.
    pub context: Option<String>,
    /// The only namespace that its user may see; the whole cluster when absent.
    pub namespace: Option<String>,
}

/// Who the server is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    /// UID of the `kube-system` namespace.
    pub(crate) uid: String,
    /// Server version.
    pub(crate) version: String,
}

/// What a server shows of itself.
struct Sign {
    /// UID of the `kube-system` namespace.
    uid: String,
    /// Resource version of the newest change to anything.
    version: u64,
}

/// One connection.
pub(crate) struct Connection {
    pub(crate) client: Client,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) reach: Reach,
    pub(crate) discovery: Discovery,
    pub(crate) digests: Digests,
    pub(crate) stored: Stored,
    pub(crate) stuck: Stuck,
    pub(crate) breaker: Arc<Breaker>,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) in_flight: Semaphore,
    /// UID of the cluster that was connected.
    uid: String,
    /// The newest resource version that the server reported for the whole cluster; it never goes back.
    newest: AtomicU64,
    /// How often something was interrupted.
    interruptions: AtomicU64,
    /// How many of them came before the server was last asked for the proof that it gave.
    cleared: AtomicU64,
    /// Woken by a doubt.
    pub(crate) doubts: Notify,
}

impl Connection {
    /// Connects and asks the server who it is and what it serves.
    pub(crate) async fn open(
        source: &Source,
        traffic: &Arc<Traffic>,
    ) -> Result<(Connection, Identity), Error> {
        let breaker = Arc::new(Breaker::default());
        let (client, credentials) = credentials::client(source, traffic, &breaker).await?;
        let mut connection = Connection {
            client,
            credentials,
            reach: source.reach(),
            discovery: Discovery::default(),
            digests: Digests::default(),
            stored: Stored::default(),
            stuck: Stuck::default(),
            breaker,
            traffic: Arc::clone(traffic),
            in_flight: Semaphore::new(MAX_REQUESTS_IN_FLIGHT),
            uid: String::new(),
            newest: AtomicU64::new(0),
            interruptions: AtomicU64::new(0),
            cleared: AtomicU64::new(0),
            doubts: Notify::new(),
        };
        match connection.meet().await {
            Ok(identity) => Ok((connection, identity)),
            Err(error) if error.is_unauthorized() => Err(Error::Unauthorized {
                reason: connection.credentials.refusal(),
            }),
            Err(error) => Err(error),
        }
    }

    /// Asks the server who it is and what it serves.
    async fn meet(&mut self) -> Result<Identity, Error> {
        let version = self.get("/version", "the server's version").await?;
        let sign = self.sign().await?;
        // An empty UID would be recorded, and the real one then taken for another cluster's.
        if sign.uid.is_empty() {
            let sign = self.reach.sign();
            let reason = format!(
                "the {sign} does not exist yet, and regraft needs it to identify the cluster"
            );
            return Err(Error::NotConnected { reason });
        }
        self.uid.clone_from(&sign.uid);
        self.newest.store(sign.version, Ordering::Relaxed);
        self.discovery.refresh(self).await?;
        Ok(Identity {
            uid: sign.uid,
            version: version["gitVersion"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
        })
    }

    /// Keeps the credentials good for as long as the connection lives.
    pub(crate) async fn keep_credentials(&self) {
        self.credentials.keep(&self.uid, &self.breaker).await;
    }

    /// Sends one request and reads its answer as JSON. It is sent again with other credentials where the server refused
    /// these, and after a while where the server asked for that.
    pub(crate) async fn call(
        &self,
        verb: Verb,
        subject: &str,
        mut request: http::Request<Body>,
    ) -> Result<Value, Error> {
        let mut patience = Patience::default();
        let mut is_renewed = false;
        loop {
            let again = copy_of(&request);
            let credentials = self.credentials.number();
            let proof = match verb.writes() {
                true => self.prove().await,
                false => Ok(()),
            };
            let answer = match proof {
                Ok(()) => {
                    let sent = self.call_within(REQUEST_TIMEOUT, verb, subject, request);
                    sent.await
                }
                Err(error) => Err(error),
            };
            let (Err(error), Some(again)) = (&answer, again) else {
                return answer;
            };
            if error.is_interruption() {
                self.doubts.notify_one();
                return answer;
            }
            if error.is_unauthorized() && !is_renewed {
                is_renewed = self
                    .unless_lost(self.credentials.renewed_since(credentials))
                    .await?;
                if !is_renewed {
                    return answer;
                }
            } else if let Some(span) = patience.span(verb, error) {
                self.unless_lost(pause(span)).await?;
            } else {
                return answer;
            }
            request = again;
        }
    }

    /// Waits for something for as long as the connection lives.
    pub(crate) async fn unless_lost<T>(
        &self,
        waiting: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let waited = self.breaker.opened().run_until_cancelled(waiting).await;
        waited.ok_or_else(|| self.away())
    }

    fn away(&self) -> Error {
        Error::NotConnected {
            reason: self.breaker.reason(),
        }
    }

    /// Something was interrupted: whoever answers next may be another cluster, or the same with an older state.
    pub(crate) fn doubt(&self) {
        self.interruptions.fetch_add(1, Ordering::AcqRel);
        self.doubts.notify_one();
    }

    /// Whether something was interrupted since the server was asked for its last proof.
    fn is_doubted(&self) -> bool {
        self.cleared.load(Ordering::Acquire) < self.interruptions.load(Ordering::Acquire)
    }

    /// Asks for a proof where there is a doubt.
    async fn prove(&self) -> Result<(), Error> {
        for _ in 0..MAX_PROOFS {
            if !self.is_doubted() {
                return Ok(());
            }
            self.probe().await?;
        }
        match self.is_doubted() {
            false => Ok(()),
            true => Err(Error::NotConnected {
                reason: "it keeps being interrupted".to_owned(),
            }),
        }
    }

    /// Reads a path.
    pub(crate) async fn get(&self, path: &str, subject: &str) -> Result<Value, Error> {
        let request = crate::request::get(path, subject)?;
        self.call(Verb::Get, subject, request).await
    }

    /// Reads a path; none if nothing is there.
    pub(crate) async fn find(&self, path: &str, subject: &str) -> Result<Option<Value>, Error> {
        match self.get(path, subject).await {
            Err(error) if error.is_not_found() => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// One small read that shows whether the server is there, and still is who it was. A connection to another one, or
    /// to one that was put back to an older state, is lost: what was seen there is not what is there.
    pub(crate) async fn probe(&self) -> Result<(), Error> {
        let known = self.newest.load(Ordering::Acquire);
        // The proof is as old as the question: what is interrupted from here on is not cleared by it.
        let before = self.interruptions.load(Ordering::Acquire);
        let sign = self.sign().await?;
        let reason = if sign.uid != self.uid {
            format!(
                "this is a different cluster than before: the UID of kube-system changed from {} to {}",
                self.uid, sign.uid
            )
        } else if sign.version < known {
            format!(
                "the cluster was restored to an older state: its resource version went from {known} back to {}",
                sign.version
            )
        } else {
            self.newest.fetch_max(sign.version, Ordering::AcqRel);
            self.cleared.fetch_max(before, Ordering::AcqRel);
            return Ok(());
        };
        self.breaker.trip_for(reason.clone());
        Err(Error::NotConnected { reason })
    }

    /// Who answers, and up to where its state goes.
    async fn sign(&self) -> Result<Sign, Error> {
        let subject = self.reach.sign();
        let request = crate::request::get(&self.reach.sign_path(), &subject)?;
        let list = self
            .call_within(PROBE_TIMEOUT, Verb::List, &subject, request)
            .await?;
        let text = |pointer: &str| {
            list.pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        Ok(Sign {
            uid: text("/items/0/metadata/uid").to_owned(),
            // Numbers everywhere, and promised since Kubernetes 1.35; any other version is ignored.
            version: text("/metadata/resourceVersion")
                .parse()
                .unwrap_or(u64::MAX),
        })
    }

    async fn call_within(
        &self,
        bound: Duration,
        verb: Verb,
        subject: &str,
        mut request: http::Request<Body>,
    ) -> Result<Value, Error> {
        request.extensions_mut().insert(verb);
        if request.method() != http::Method::GET {
            access::impersonate(&mut request, &self.credentials)?;
        }
        let exchange = async {
            let _permit = self.in_flight.acquire().await;
            tokio::time::timeout(bound, self.exchange(verb, subject, request)).await
        };
        let answer = match self.unless_lost(exchange).await {
            Err(lost) => Err(lost),
            Ok(Ok(answer)) => answer,
            Ok(Err(_elapsed)) => {
                let error = Error::TimedOut {
                    verb: verb.word(),
                    subject: subject.to_owned(),
                    after_s: bound.as_secs(),
                };
                self.breaker.failed(|| error.to_string());
                Err(error)
            }
        };
        if answer.as_ref().is_err_and(Error::is_interruption) {
            self.interruptions.fetch_add(1, Ordering::AcqRel);
        }
        answer
    }

    async fn exchange(
        &self,
        verb: Verb,
        subject: &str,
        request: http::Request<Body>,
    ) -> Result<Value, Error> {
        let failed = |error| Error::request(verb.word(), subject.to_owned(), error);
        let answer = self.client.send(request).await.map_err(failed)?;
        let code = answer.status();
        let later = answer.headers().get(RETRY_AFTER);
        let later = later.and_then(|it| it.to_str().ok()?.trim().parse().ok());
        let bytes = answer.into_body().collect_bytes().await.map_err(failed)?;
        if code.is_client_error() || code.is_server_error() {
            return Err(Error::Refused {
                verb: verb.word(),
                subject: subject.to_owned(),
                status: Box::new(status(code.as_u16(), &bytes, later)),
            });
        }
        serde_json::from_slice(&bytes).map_err(|source| Error::Malformed {
            verb: verb.word(),
            subject: subject.to_owned(),
            source,
        })
    }
}

/// Most characters of an answer that is no Status (a proxy's page) that are shown.
const MAX_FOREIGN_TEXT_CHARS: usize = 200;

/// The server's Status, with the seconds after which it may be asked again; proxies and unknown paths answer plain text.
fn status(code: u16, bytes: &[u8], later_s: Option<u32>) -> Status {
    let mut status = match serde_json::from_slice::<Status>(bytes) {
        Ok(status) if status.code != 0 => status,
        Ok(status) => status.with_code(code),
        Err(_) => {
            let text = String::from_utf8_lossy(bytes);
            let text: String = text.trim().chars().take(MAX_FOREIGN_TEXT_CHARS).collect();
            Status::failure(&text, "").with_code(code)
        }
    };
    if let Some(later_s) = later_s {
        let details = status.details.get_or_insert_with(|| StatusDetails {
            name: String::new(),
            group: String::new(),
            kind: String::new(),
            uid: String::new(),
            causes: Vec::new(),
            retry_after_seconds: 0,
        });
        details.retry_after_seconds = later_s;
    }
    status
}

/// The same request once more; none where its body cannot be sent twice.
fn copy_of(request: &http::Request<Body>) -> Option<http::Request<Body>> {
    let mut copy = http::Request::new(request.body().try_clone()?);
    copy.method_mut().clone_from(request.method());
    copy.uri_mut().clone_from(request.uri());
    copy.headers_mut().clone_from(request.headers());
    Some(copy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{self, Answer, Server};
    use serde_json::json;
    use std::sync::Mutex;

    #[test]
    fn a_page_of_a_proxy_becomes_a_short_status() {
        let status = status(502, "<html>bad gateway".repeat(100).as_bytes(), None);
        assert_eq!(status.code, 502);
        assert_eq!(status.message.chars().count(), MAX_FOREIGN_TEXT_CHARS);
    }

    /// A server that shows a UID and a resource version, and what may be told to show another one.
    fn showing(sign: (&'static str, u64)) -> (Server, Arc<Mutex<(&'static str, u64)>>) {
        let shows = Arc::new(Mutex::new(sign));
        let shown = Arc::clone(&shows);
        let server = Server::start(move |asked| {
            let (uid, version) = *shown.lock().unwrap();
            fake::basics(asked, uid, version)
        });
        (server, shows)
    }

    #[tokio::test]
    async fn a_server_that_is_busy_is_waited_for_request_by_request() {
        let mut busy = vec![(429, 1), (503, 1)];
        let server = Server::start(move |asked| match asked.line.starts_with("PATCH") {
            true if !busy.is_empty() => {
                let (code, after_s) = busy.remove(0);
                Answer::Later(code, after_s)
            }
            _ => fake::basics(asked, "one", 1),
        });
        patch(&server.connect().await).await.unwrap();
        assert_eq!(server.asked("PATCH").len(), 3);
    }

    async fn patch(connection: &Connection) -> Result<Value, Error> {
        let effect = crate::request::Effect::Write;
        let request = crate::request::merge("/x", "regraft", &json!({}), effect).unwrap();
        connection.call(Verb::Patch, "x", request).await
    }

    #[tokio::test]
    async fn a_connection_to_what_is_another_cluster_now_is_lost() {
        let (server, shown) = showing(("one", 100));
        for (shows, reason) in [
            (("one", 101), None),
            (("two", 102), Some("a different cluster than before")),
            (("one", 99), Some("restored to an older state")),
        ] {
            *shown.lock().unwrap() = ("one", 100);
            let connection = server.connect().await;
            *shown.lock().unwrap() = shows;
            assert_eq!(connection.probe().await.is_err(), reason.is_some());
            let lost = connection.breaker.opened().is_cancelled();
            assert_eq!(lost, reason.is_some());
            let told = connection.breaker.reason();
            assert!(reason.is_none_or(|it| told.contains(it)), "{told}");
        }
    }

    #[tokio::test]
    async fn after_an_interruption_nothing_is_written_before_the_server_proved_who_it_is() {
        let (server, shown) = showing(("one", 100));
        let connection = server.connect().await;
        *shown.lock().unwrap() = ("two", 200);
        connection.doubt();
        let refused = patch(&connection).await.unwrap_err();
        assert!(
            refused.to_string().contains("a different cluster"),
            "{refused}"
        );
        assert_eq!(server.asked("PATCH"), Vec::<String>::new());
    }

    #[tokio::test]
    async fn a_proof_that_was_asked_for_before_an_interruption_does_not_clear_it() {
        let connected: Arc<Mutex<Option<Arc<Connection>>>> = Arc::default();
        let interrupted = Arc::clone(&connected);
        let server = Server::start(move |asked| {
            // The question came, the answer is not out yet.
            if asked.is_sign()
                && let Some(connection) = interrupted.lock().unwrap().take()
            {
                connection.doubt();
            }
            fake::basics(asked, "one", 100)
        });
        let connection = Arc::new(server.connect().await);
        *connected.lock().unwrap() = Some(Arc::clone(&connection));
        connection.probe().await.unwrap();
        assert!(connection.is_doubted());
        connection.probe().await.unwrap();
        assert!(!connection.is_doubted());
    }

    #[tokio::test]
    async fn after_a_write_that_got_no_answer_the_next_one_waits_for_a_proof() {
        let mut cuts = 1;
        let server = Server::start(move |asked| {
            if asked.line.starts_with("PATCH") && cuts > 0 {
                cuts -= 1;
                return Answer::HangUp;
            }
            fake::basics(asked, "one", 100)
        });
        let connection = server.connect().await;
        let lost = patch(&connection).await.unwrap_err();
        assert!(matches!(lost, Error::Unreachable { .. }), "{lost}");
        patch(&connection).await.unwrap();
        let asked = server.asked("");
        let verbs: Vec<_> = asked[asked.len() - 3..]
            .iter()
            .map(|line| line.split(['?', ' ']).take(2).collect::<Vec<_>>().join(" "))
            .collect();
        assert_eq!(verbs, ["PATCH /x", "GET /api/v1/namespaces", "PATCH /x"]);
    }
}
