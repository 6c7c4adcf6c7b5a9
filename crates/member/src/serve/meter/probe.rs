//! Tries the source of a cluster's metrics, whether or not this member reads them.

use super::{Meter, Reader};
use crate::serve::probe::in_time;
use regraft_model::config::MetricsSpec;
use regraft_model::id::ClusterName;
use regraft_model::time::Seconds;
use regraft_process::clock;
use regraft_telemetry::{AskError, Credentials, direct};
use serde_json::Value;
use std::time::Duration;

/// A query that costs nothing. Datadog has the same path, and rejects the query once it has accepted the keys.
const QUERY: &str = "/api/v1/query?query=1";
/// A sender may miss one interval.
const INTERVALS_WITHOUT_PUSH: u64 = 2;
/// How often a probe looks whether a push has arrived.
const LOOK_PERIOD: Duration = Duration::from_secs(1);

impl Meter {
    /// Fails only if the source is out of this member's reach.
    pub(in crate::serve) async fn probe(
        &self,
        cluster: &ClusterName,
        spec: &MetricsSpec,
    ) -> Result<(), String> {
        if let Some((url, credentials)) = Reader::address(spec, &self.services)? {
            return in_time(query(&url, &credentials)).await;
        }
        if self.receiver.of(cluster).is_some() {
            return self.await_push(cluster, spec.interval).await;
        }
        // Every other source is behind the cluster's API server, which has a probe of its own.
        Ok(())
    }

    /// Fails if the source has no current sample. Only an address of its own can lead a member to another replica than its peers.
    pub(in crate::serve) async fn probe_samples(&self, spec: &MetricsSpec) -> Result<(), String> {
        match Reader::address(spec, &self.services)? {
            Some((url, credentials)) => {
                in_time(query_samples(&url, &credentials, spec.interval)).await
            }
            None => Ok(()),
        }
    }

    /// Only a new push counts: an earlier one would show this member as able after the senders have stopped for all.
    async fn await_push(&self, cluster: &ClusterName, interval: Seconds) -> Result<(), String> {
        let began = clock::now();
        let within = Seconds(interval.0.saturating_mul(INTERVALS_WITHOUT_PUSH));
        let heard_at = || self.receiver.of(cluster)?.heard_at();
        while heard_at() < Some(began) {
            if clock::now() > began.plus(within) {
                return Err(format!(
                    "the member has received no pushed metrics for {} s",
                    within.0
                ));
            }
            clock::pause(LOOK_PERIOD).await;
        }
        Ok(())
    }
}

async fn query(url: &str, credentials: &Credentials) -> Result<(), String> {
    let ask = direct(url, credentials).map_err(|error| error.to_string())?;
    match ask(QUERY.to_owned()).await {
        Ok(_)
        | Err(AskError::Refused {
            status: 400 | 422 | 429,
            ..
        }) => Ok(()),
        Err(error) => Err(format!("{url}: {error}")),
    }
}

/// Each scrape writes `up`, and each sender of OpenTelemetry `target_info`.
async fn query_samples(
    url: &str,
    credentials: &Credentials,
    interval: Seconds,
) -> Result<(), String> {
    let (now_s, window_s) = (
        clock::now().0 / 1000,
        interval.0.saturating_mul(INTERVALS_WITHOUT_PUSH),
    );
    let query = format!(
        "count(max_over_time(up[{window_s}s]) == 1) or count(max_over_time(target_info[{window_s}s]))"
    );
    let query = String::from_iter(url::form_urlencoded::byte_serialize(query.as_bytes()));
    let ask = direct(url, credentials).map_err(|error| error.to_string())?;
    let body = match ask(format!("/api/v1/query?query={query}&time={now_s}")).await {
        Ok(body) => body,
        // The other probe finds a source that is out of reach, and Datadog speaks no PromQL.
        Err(AskError::Refused {
            status: 400 | 422, ..
        }) => return Ok(()),
        Err(error) => return Err(format!("{url}: {error}")),
    };
    let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
    // A cache may answer for an earlier moment.
    let answered_s = answer["data"]["result"][0]["value"][0].as_f64();
    if answered_s.is_some_and(|at| at + interval.0 as f64 >= now_s as f64) {
        return Ok(());
    }
    Err(format!("{url} has no sample of the last {window_s} s"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_testbed::{Inbox, Reply};
    use serde_json::json;

    #[tokio::test]
    async fn an_empty_answer_and_one_for_an_earlier_moment_have_no_current_sample() {
        let sample = |ago_s: i64| json!([{"value": [clock::now().0 / 1000 - ago_s, "3"]}]);
        for (result, is_current) in [(sample(0), true), (sample(300), false), (json!([]), false)] {
            let body = json!({"data": {"result": result}}).to_string();
            let service = Inbox::start(move |_| Reply::Status(200, body.clone())).unwrap();
            let outcome =
                query_samples(&service.url(""), &Credentials::default(), Seconds(60)).await;
            assert_eq!(outcome.is_ok(), is_current, "{result}: {outcome:?}");
        }
    }

    #[tokio::test]
    async fn a_service_is_in_reach_unless_it_fails_or_refuses_the_member() {
        for (status, is_in_reach) in [
            (200, true),
            (400, true),
            (429, true),
            (401, false),
            (403, false),
            (503, false),
        ] {
            let service = Inbox::start(move |_| Reply::Status(status, "{}".to_owned())).unwrap();
            let outcome = query(&service.url(""), &Credentials::default()).await;
            assert_eq!(outcome.is_ok(), is_in_reach, "{status}: {outcome:?}");
        }
    }
}
