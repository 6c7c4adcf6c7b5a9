//! Backoff for failed applies.
//!
//! Guarantees: a pause ends at once when a failed object changes or is deleted, or when the cluster reconnects. Repeated
//! early retries back off too.
//! Assumptions: the edge retries the failed objects first and alone, so another failure costs the API server little.

use crate::ObservedCluster;
use crate::queue::backoff_ms;
use regraft_diff::KnownEqual;
use regraft_model::apply::{ApplyFailure, Retry};
use regraft_model::{ObjectKey, Timestamp};
use std::collections::BTreeMap;

/// First pause after a failure, doubled with each further one.
const FIRST_MS: i64 = 1000;
/// Longest pause when a person or a controller has to act, so that their fix takes effect within seconds.
const MAX_BLOCKED_MS: i64 = 15_000;
/// Longest pause after a failure of the server or the network.
const MAX_TRANSIENT_MS: i64 = 60_000;
/// Most objects whose changes end a pause: as many as one status names.
const MAX_WATCHED: usize = 20;

/// The last failures, and the time of the next retry.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// The failures of the last attempt; empty if it succeeded.
    pub(super) failures: Vec<ApplyFailure>,
    since: Timestamp,
    until: Timestamp,
    tries: u32,
    /// How often a change ended the pause early.
    early_retries: u32,
    reconnected: bool,
    /// The failed objects, each with a hash of its live content.
    blocked_by: BTreeMap<ObjectKey, Option<String>>,
}

impl Backoff {
    /// Records the result of an attempt.
    pub(super) fn record(
        &mut self,
        now: Timestamp,
        failures: Vec<ApplyFailure>,
        observed: &ObservedCluster,
    ) {
        if failures.is_empty() {
            return self.clear();
        }
        self.tries = self.tries.saturating_add(1);
        let is_blocked = failures
            .iter()
            .all(|failure| failure.retry != Retry::Transient);
        let max_ms = if is_blocked {
            MAX_BLOCKED_MS
        } else {
            MAX_TRANSIENT_MS
        };
        self.since = now;
        self.until = Timestamp(now.0 + backoff_ms(self.tries, FIRST_MS, max_ms));
        self.reconnected = false;
        let failed = failures.iter().filter_map(|failure| failure.key.as_ref());
        self.blocked_by = failed
            .take(MAX_WATCHED)
            .map(|key| (key.clone(), content_hash(observed, key)))
            .collect();
        self.failures = failures;
    }

    /// Forgets the failures: the apply succeeded, or its inputs changed.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// How often it failed in a row.
    pub(super) fn tries(&self) -> u32 {
        self.tries
    }

    /// The cluster disconnected or reconnected.
    pub(super) fn interrupt(&mut self) {
        self.reconnected = true;
    }

    /// The clock was set, so earlier timestamps are invalid.
    pub(super) fn reset(&mut self) {
        (self.since, self.until) = (Timestamp::default(), Timestamp::default());
    }

    /// The end of the pause; none if a retry is due.
    pub(super) fn paused_until(
        &mut self,
        now: Timestamp,
        observed: &ObservedCluster,
    ) -> Option<Timestamp> {
        if self.until <= now {
            return None;
        }
        let has_changed = self.reconnected || self.has_object_changed(observed);
        if !has_changed {
            return Some(self.until);
        }
        let until = match self.early_retries {
            0 => now,
            times => Timestamp(self.since.0 + backoff_ms(times, FIRST_MS, MAX_BLOCKED_MS))
                .min(self.until),
        };
        if until > now {
            return Some(until);
        }
        self.early_retries = self.early_retries.saturating_add(1);
        self.until = now;
        None
    }

    /// Whether a failed object has changed since it failed.
    fn has_object_changed(&self, observed: &ObservedCluster) -> bool {
        let mut blocked_by = self.blocked_by.iter();
        blocked_by.any(|(key, before)| content_hash(observed, key) != *before)
    }
}

/// A hash of a live object, without its status.
fn content_hash(observed: &ObservedCluster, key: &ObjectKey) -> Option<String> {
    let live = observed.live.get(key)?;
    Some(KnownEqual::of(live).content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::apply::{ClusterEvent, KindVersion};
    use regraft_model::object::Object;
    use serde_json::{Value, json};

    fn job(spec: &Value, status: &Value) -> Object {
        Object(
            json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate", "uid": "u"},
            "spec": spec, "status": status}),
        )
    }

    fn failed(backoff: &mut Backoff, now: i64, retry: Retry, observed: &ObservedCluster) -> i64 {
        let failure = ApplyFailure {
            key: Some(job(&json!({}), &json!({})).key()),
            retry,
            reason: String::new(),
            message: String::new(),
        };
        backoff.record(Timestamp(now), vec![failure], observed);
        let until = backoff.paused_until(Timestamp(now), observed);
        until.map_or(0, |until| until.0 - now)
    }

    #[test]
    fn a_failure_that_a_person_can_fix_is_retried_within_seconds() {
        let observed = ObservedCluster::default();
        for (retry, max_ms) in [
            (Retry::Stalled, MAX_BLOCKED_MS),
            (Retry::Waiting, MAX_BLOCKED_MS),
            (Retry::Transient, MAX_TRANSIENT_MS),
        ] {
            let mut backoff = Backoff::default();
            let spans: Vec<i64> = (1..=9)
                .map(|at| failed(&mut backoff, at * 100_000, retry, &observed))
                .collect();
            assert_eq!(spans[..4], [1000, 2000, 4000, 8000]);
            assert_eq!(spans[8], max_ms);
        }
    }

    #[test]
    fn a_pause_ends_when_a_failed_object_changes_or_is_deleted_but_not_on_a_new_status() {
        let mut observed = ObservedCluster::default();
        observed.upsert(job(&json!({"a": 1}), &json!({})));
        let mut backoff = Backoff::default();
        for at in 1..=4 {
            failed(&mut backoff, at, Retry::Stalled, &observed);
        }
        observed.upsert(job(&json!({"a": 1}), &json!({"failed": 1})));
        assert!(backoff.paused_until(Timestamp(5), &observed).is_some());
        observed.observe(ClusterEvent::Gone {
            kind: KindVersion::new("batch/v1", "Job"),
            key: job(&json!({}), &json!({})).key(),
        });
        assert_eq!(backoff.paused_until(Timestamp(5), &observed), None);
        // It fails again, and the object keeps changing.
        failed(&mut backoff, 10, Retry::Stalled, &observed);
        observed.upsert(job(&json!({"a": 2}), &json!({})));
        assert_eq!(
            backoff.paused_until(Timestamp(10), &observed),
            Some(Timestamp(1010))
        );
        assert_eq!(backoff.paused_until(Timestamp(1010), &observed), None);
    }

    #[test]
    fn a_cluster_that_came_back_is_tried_at_once() {
        let observed = ObservedCluster::default();
        let mut backoff = Backoff::default();
        for at in 1..=8 {
            failed(&mut backoff, at, Retry::Transient, &observed);
        }
        backoff.interrupt();
        assert_eq!(backoff.paused_until(Timestamp(9), &observed), None);
    }
}
