//! Tries the source of a cluster's metrics, whether or not this member reads them.

use super::{Meter, Reader};
use crate::serve::probe::in_time;
use regraft_model::config::MetricsSpec;
use regraft_model::id::ClusterName;
use regraft_model::time::Seconds;
use regraft_process::clock;
use regraft_telemetry::{AskError, Credentials, direct};
use std::time::Duration;

/// A query that costs nothing. Datadog has the same path, and rejects the query once it has accepted the keys.
const QUERY: &str = "/api/v1/query?query=1";
/// A sender may miss one interval.
const INTERVALS_WITHOUT_PUSH: u64 = 2;
/// How often a probe looks whether a push has arrived.
const LOOK_PERIOD: Duration = Duration::from_secs(1);

impl Meter {
    /// Fails only if the source is out of this member's reach. What it lacks, it lacks for every member.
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

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_testbed::{Inbox, Reply};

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
