//! Finds the errors that only a release's new pods logged. As for a member, they count only where no requests are measured.

use crate::before;
use crate::rollout::Rollout;
use regraft_detect::alerts::is_pod_of;
use regraft_detect::logs::{MAX_PAUSE, NewErrors, START_UP, Tail, compare_past};
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::{End, LogSearch, LogStore, LogStoreError, PodNames};

/// The old pods' last lines are at most this old.
const BASELINE: Seconds = Seconds(3600);
/// A member reads a log this often.
const PERIOD: Seconds = Seconds(15);

/// The errors of a rollout's first pod, and the time at which a member would have confirmed them.
pub(crate) async fn new_errors(
    store: &LogStore,
    rollout: &Rollout,
    ready_at: Timestamp,
    confirm_for: Seconds,
) -> Result<Option<(NewErrors, Timestamp)>, LogStoreError> {
    let Some(first) = &rollout.first else {
        return Ok(None);
    };
    let due = ready_at.plus(START_UP).plus(confirm_for).plus(MAX_PAUSE);
    let last_lines = LogSearch {
        namespace: &rollout.workload.namespace,
        pods: PodNames::Exactly(&first.pod),
        container: "",
        period: (first.at, due),
        end: End::Newest,
    };
    // Most pods log no errors, and cost one search.
    for last in store.search(last_lines).await? {
        let Some(tail) = Tail::parse(&last.text).filter(Tail::has_errors) else {
            continue;
        };
        let own = LogSearch {
            container: &last.container,
            ..last_lines
        };
        let start = format!("{}-", rollout.workload.name);
        let earlier = LogSearch {
            pods: PodNames::Beginning(&start),
            period: (before(first.at, BASELINE), first.at),
            ..own
        };
        let mut old = store.search(earlier).await?.into_iter();
        let old = old.find(|old| old.pod != first.pod && is_pod_of(&old.pod, &rollout.workload));
        let Some(old) = old.and_then(|old| Tail::parse(&old.text)) else {
            continue;
        };
        let mut tails = Vec::new();
        // The last lines of a busy container span only seconds.
        let mut at = if last.is_cut { ready_at } else { due };
        while at < due {
            let read = store
                .search(LogSearch {
                    period: (first.at, at),
                    ..own
                })
                .await?;
            tails.extend(
                read.first()
                    .and_then(|lines| Some((Tail::parse(&lines.text)?, at))),
            );
            at = at.plus(PERIOD);
        }
        tails.push((tail, due));
        if let Some(errors) = compare_past((old, first.at), tails, ready_at, confirm_for) {
            return Ok(Some((errors, due)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rollout::Start;
    use regraft_model::Object;
    use serde_json::json;
    use std::sync::Arc;
    use std::task::{Context, Poll, Waker};

    const READY_AT: Timestamp = Timestamp(3_600_000);
    const ERROR: &str = "level=error msg=\"cannot save the job\"";
    const INFO: &str = "level=info msg=\"took a job\"";

    /// Whether errors are new, if the old pod and the new one each print one line a second.
    fn has_new_errors(old: &'static str, new: &'static str) -> bool {
        let ask: regraft_telemetry::Ask = Arc::new(move |path: String| {
            let (pod, line, seconds) = match path.contains("prefix") {
                true => ("web-5d4f9-bbbbb", old, 3300..3600),
                false => ("web-7c6b8-ccccc", new, 3600..3780),
            };
            let place =
                json!({"namespace_name": "shop", "pod_name": pod, "container_name": "main"});
            let hits = seconds.rev().map(
                |at| json!({"_source": {"kubernetes": place, "log": line}, "sort": [at * 1000]}),
            );
            let answer = json!({"hits": {"hits": Vec::from_iter(hits)}});
            Box::pin(std::future::ready(Ok(answer.to_string().into())))
        });
        let store = LogStore::new(ask, "http://logs", "logs", &Default::default());
        let web = Object(
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}}),
        );
        let first = Start {
            at: READY_AT,
            pod: "web-7c6b8-ccccc".to_owned(),
            container: String::new(),
        };
        let rollout = Rollout {
            first: Some(first),
            ..Rollout::of(None, &web)
        };
        let found = std::pin::pin!(new_errors(&store, &rollout, READY_AT, Seconds(120)));
        matches!(
            found.poll(&mut Context::from_waker(Waker::noop())),
            Poll::Ready(Ok(Some(_)))
        )
    }

    #[test]
    fn only_errors_that_the_old_pod_did_not_print_are_new() {
        assert!(has_new_errors(INFO, ERROR));
        assert!(!has_new_errors(ERROR, ERROR));
        assert!(!has_new_errors(INFO, INFO));
    }
}
