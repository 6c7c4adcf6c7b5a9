//! What can go wrong at this edge: which place, why, and what to do.

use crate::ask::AskError;
use crate::received::MAX_SERIES;
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Seconds, Timestamp};
use serde::Deserialize;
use thiserror::Error;

/// Most bytes of a service's own words that are told.
const MAX_SAID_BYTES: usize = 300;
/// How services say that a query touches more than they allow; a shorter range touches less.
const TOO_MUCH: [&str; 3] = ["too many samples", "maxSamplesPerQuery", "err-mimir-max-"];

/// Why there are no metrics.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Error {
    /// Nothing can be asked there.
    #[error("cannot use {url} for metrics: {reason}")]
    Address {
        /// The address.
        url: String,
        /// Why, or what to write instead.
        reason: String,
    },
    /// The service says no.
    #[error("{place} returns no metrics: {said} (HTTP {status}); {}", after(*status))]
    Refused {
        /// Whom regraft asked.
        place: String,
        /// HTTP status.
        status: u16,
        /// Its words.
        said: String,
    },
    /// No answer came.
    #[error("{place} does not answer: {reason}; regraft retries")]
    NoAnswer {
        /// Whom regraft asked.
        place: String,
        /// Why, as far as it is known.
        reason: String,
    },
    /// No way to a discovered service works.
    #[error("regraft cannot reach {place}: {reason}; {next}")]
    Blocked {
        /// Whom regraft asked.
        place: String,
        /// How the last attempt failed.
        reason: String,
        /// What to open or to configure.
        next: String,
    },
    /// There is more than regraft reads, or the service allows, at once.
    #[error("{place} has too many series for one query; raise its query limits")]
    TooLarge {
        /// Whom regraft asked.
        place: String,
    },
    /// The answer is not what the protocol says.
    #[error("{place} answers with {what}; {next}")]
    Unreadable {
        /// Whom regraft asked.
        place: String,
        /// What came instead.
        what: String,
        /// What to do.
        next: &'static str,
    },
    /// Some of the service's stores did not answer it.
    #[error(
        "{place} returns partial data, so regraft ignores it; check which of its stores is down"
    )]
    Partial {
        /// Whom regraft asked.
        place: String,
    },
    /// Nothing measures the pods of this cluster.
    #[error("this cluster has no source of pod metrics; install metrics-server or Prometheus")]
    NoResourceMetrics,
    /// Workloads with the same name in other clusters cannot be told apart.
    #[error(
        "{place} has metrics of several clusters ({clusters}); choose one under `spec.metrics` of the Cluster object, as in `labels: {{{label}: NAME}}`"
    )]
    SeveralClusters {
        /// Whom regraft asked.
        place: String,
        /// Some of them.
        clusters: String,
        /// The label that has their names.
        label: &'static str,
    },
    /// Nobody sends.
    #[error("this member has received no metrics yet; check the senders' address and token")]
    Unheard,
    /// Nobody sends any more.
    #[error(
        "no metrics have arrived since {since}; check that the senders run and can reach this member"
    )]
    Silent {
        /// When something came last.
        since: Timestamp,
    },
    /// There are more series than regraft keeps, and a part of them could be wrong.
    #[error(
        "more than {MAX_SERIES} series arrive for these workloads, so regraft ignores them all; send fewer labels or buckets (a native or exponential histogram is treated as 25 series)"
    )]
    TooManySeries,
    /// What comes is too old to say something of now.
    #[error(
        "the received timestamps differ from this member's clock by minutes; check the clocks, and the senders' queues"
    )]
    Late,
    /// What comes gives no rates.
    #[error(
        "metrics arrive too rarely to compute rates; send at least every {interval}, or raise `metrics.interval` in the Cluster object"
    )]
    Sparse {
        /// The longest time between two samples.
        interval: Seconds,
    },
    /// What comes does not say whose it is.
    #[error(
        "the received metrics have no pod names; add the attributes k8s.namespace.name and k8s.pod.name, or the labels namespace and pod"
    )]
    Nameless,
    /// What comes is of other workloads, or of other things.
    #[error(
        "regraft receives no usable metrics for these workloads; see \"Metrics that are sent\" in docs/integrate/metrics.md"
    )]
    NothingOfUse,
}

impl Error {
    /// Of a question that got no answer.
    pub(crate) fn asking(place: &str, error: AskError) -> Self {
        let place = place.to_owned();
        match error {
            AskError::TooLarge => Self::TooLarge { place },
            AskError::Refused { status: 422, said }
                if TOO_MUCH.iter().any(|words| said.contains(words)) =>
            {
                Self::TooLarge { place }
            }
            AskError::Refused { status, said } => Self::Refused {
                place,
                status,
                said: words(&said),
            },
            AskError::NoAnswer { reason } => Self::NoAnswer {
                place,
                reason: told(&reason),
            },
            AskError::Blocked { reason, next } => Self::Blocked {
                place,
                reason: told(&reason),
                next,
            },
        }
    }

    /// Whether the same query over a shorter range may succeed. Services and proxies report a timeout or a limit with many
    /// statuses, and a server that runs out of memory reports nothing.
    pub(crate) fn may_be_overload(&self) -> bool {
        matches!(
            self,
            Self::TooLarge { .. }
                | Self::NoAnswer { .. }
                | Self::Blocked { .. }
                | Self::Partial { .. }
                | Self::Refused {
                    status: 400 | 408 | 413 | 422 | 499..,
                    ..
                }
        )
    }

    /// Of an answer that cannot be read.
    pub(crate) fn reading(place: &str, body: &[u8], error: &serde_json::Error) -> Self {
        if !body.trim_ascii_start().starts_with(b"<") {
            return Self::unreadable(place, &format!("an unreadable body: {error}"));
        }
        Self::Unreadable {
            place: place.to_owned(),
            what: "a web page, perhaps a login page".to_owned(),
            next: "use an address without a login page",
        }
    }

    /// Of an answer that tells an error.
    pub(crate) fn failed(place: &str, said: &str) -> Self {
        Self::Refused {
            place: place.to_owned(),
            status: 200,
            said: words(said),
        }
    }

    /// Of an answer that is something else than was asked for.
    pub(crate) fn unreadable(place: &str, what: &str) -> Self {
        Self::Unreadable {
            place: place.to_owned(),
            what: told(what),
            next: "check that this address serves the Prometheus HTTP API",
        }
    }
}

/// What a service says about an error, out of the forms that Prometheus and Kubernetes put it in.
fn words(said: &str) -> String {
    #[derive(Deserialize)]
    struct Failure {
        #[serde(alias = "message")]
        error: String,
    }
    match serde_json::from_str::<Failure>(said) {
        Ok(failure) => told(&failure.error),
        Err(_) if said.trim_start().starts_with('<') => "it answers with a web page".to_owned(),
        Err(_) if said.trim().is_empty() => "its response has no error message".to_owned(),
        Err(_) => told(said),
    }
}

/// Somebody else's words, as far as they fit into a message.
pub(crate) fn told(text: &str) -> String {
    truncate(&redact(&one_line(text)), MAX_SAID_BYTES)
}

/// What to do about an HTTP status.
fn after(status: u16) -> &'static str {
    match status {
        300..=399 => "it redirects, perhaps to a login page: use the direct address",
        401 => "check the credentials that regraft uses for it",
        403 => "grant regraft's user this permission, or check its credentials",
        404 => "check its address and path",
        429 => {
            "raise its rate limit, or increase `metrics.interval` in the Cluster; regraft retries"
        }
        502..=504 => "check that it runs and is not overloaded; regraft retries",
        _ => "see its log",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_place_the_cause_and_the_next_step() {
        let told = |status, said: &str| {
            let said = said.to_owned();
            Error::asking("Prometheus of east", AskError::Refused { status, said }).to_string()
        };
        insta::assert_snapshot!(
            told(503, r#"{"status":"error","errorType":"timeout","error":"query timed out in expression evaluation"}"#),
            @"Prometheus of east returns no metrics: query timed out in expression evaluation (HTTP 503); check that it runs and is not overloaded; regraft retries"
        );
        insta::assert_snapshot!(told(302, ""), @"Prometheus of east returns no metrics: its response has no error message (HTTP 302); it redirects, perhaps to a login page: use the direct address");
        insta::assert_snapshot!(told(403, "services is forbidden: token=hunter2hunter2"), @"Prometheus of east returns no metrics: services is forbidden: token=[redacted] (HTTP 403); grant regraft's user this permission, or check its credentials");
        insta::assert_snapshot!(told(401, "<html><body>Sign in</body></html>"), @"Prometheus of east returns no metrics: it answers with a web page (HTTP 401); check the credentials that regraft uses for it");
        insta::assert_snapshot!(
            told(422, r#"{"status":"error","errorType":"execution","error":"query processing would load too many samples into memory in query execution"}"#),
            @"Prometheus of east has too many series for one query; raise its query limits"
        );
        insta::assert_snapshot!(told(422, r#"{"error":"found duplicate series"}"#), @"Prometheus of east returns no metrics: found duplicate series (HTTP 422); see its log");
    }
}
