//! When something that failed is tried again.
//!
//! Guarantees: news of what stood in the way (an object changed or went away, the cluster came back) ends a pause at once;
//! where such news comes again and again, after pauses that grow. Assumptions: the edge tries what failed before alone,
//! and first, so that a try that still fails costs the API server little.

use crate::ObservedCluster;
use crate::queue::backoff_ms;
use regraft_diff::KnownEqual;
use regraft_model::apply::{ApplyFailure, Retry};
use regraft_model::{ObjectKey, Timestamp};
use std::collections::BTreeMap;

/// First pause after a failure, doubled with each further one.
const FIRST_MS: i64 = 1000;
/// Longest pause where a person, or something else in the cluster, has to act: whoever did sees it within seconds.
const ACTED_ON_MS: i64 = 15_000;
/// Longest pause where the server or the way to it failed.
const MOST_MS: i64 = 60_000;
/// Most objects whose changes end a pause: as many as one status names.
const MAX_WATCHED: usize = 20;

/// What failed, and when it is tried again.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// What the last try failed of; empty where none did.
    pub(super) failures: Vec<ApplyFailure>,
    since: Timestamp,
    until: Timestamp,
    tries: u32,
    /// How often news ended it early.
    hastened: u32,
    came_back: bool,
    /// What failed, and a hash of what was live of it.
    blocked_by: BTreeMap<ObjectKey, Option<String>>,
}

impl Backoff {
    /// Takes in how a try ended.
    pub(super) fn note(
        &mut self,
        now: Timestamp,
        failures: Vec<ApplyFailure>,
        observed: &ObservedCluster,
    ) {
        if failures.is_empty() {
            return self.clear();
        }
        self.tries = self.tries.saturating_add(1);
        let is_acted_on = failures.iter().all(|it| it.retry != Retry::Transient);
        let most = match is_acted_on {
            true => ACTED_ON_MS,
            false => MOST_MS,
        };
        self.since = now;
        self.until = Timestamp(now.0 + backoff_ms(self.tries, FIRST_MS, most));
        self.came_back = false;
        let failed = failures.iter().filter_map(|it| it.key.as_ref());
        self.blocked_by = failed
            .take(MAX_WATCHED)
            .map(|key| (key.clone(), content(observed, key)))
            .collect();
        self.failures = failures;
    }

    /// Nothing stands in the way any more, or something else may.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// How often it failed in a row.
    pub(super) fn tries(&self) -> u32 {
        self.tries
    }

    /// The cluster went away or came back.
    pub(super) fn interrupt(&mut self) {
        self.came_back = true;
    }

    /// The clock was set: nothing that it said before holds.
    pub(super) fn reset(&mut self) {
        (self.since, self.until) = (Timestamp::default(), Timestamp::default());
    }

    /// Until when to wait; none when it may be tried now.
    pub(super) fn left(&mut self, now: Timestamp, observed: &ObservedCluster) -> Option<Timestamp> {
        if self.until <= now {
            return None;
        }
        let has_changed = self.came_back || self.is_fixed(observed);
        if !has_changed {
            return Some(self.until);
        }
        let until = match self.hastened {
            0 => now,
            times => {
                Timestamp(self.since.0 + backoff_ms(times, FIRST_MS, ACTED_ON_MS)).min(self.until)
            }
        };
        if until > now {
            return Some(until);
        }
        self.hastened = self.hastened.saturating_add(1);
        self.until = now;
        None
    }

    /// Whether something that failed is not any more what it was then.
    fn is_fixed(&self, observed: &ObservedCluster) -> bool {
        let mut blocked_by = self.blocked_by.iter();
        blocked_by.any(|(key, before)| content(observed, key) != *before)
    }
}

/// A hash of what is live of an object, without its status.
fn content(observed: &ObservedCluster, key: &ObjectKey) -> Option<String> {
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

    fn failed(pause: &mut Backoff, now: i64, retry: Retry, observed: &ObservedCluster) -> i64 {
        let failure = ApplyFailure {
            key: Some(job(&json!({}), &json!({})).key()),
            retry,
            reason: String::new(),
            message: String::new(),
        };
        pause.note(Timestamp(now), vec![failure], observed);
        let until = pause.left(Timestamp(now), observed);
        until.map_or(0, |until| until.0 - now)
    }

    #[test]
    fn what_a_person_can_mend_is_tried_again_within_seconds() {
        let observed = ObservedCluster::default();
        for (retry, most) in [
            (Retry::Stalled, ACTED_ON_MS),
            (Retry::Waiting, ACTED_ON_MS),
            (Retry::Transient, MOST_MS),
        ] {
            let mut pause = Backoff::default();
            let spans: Vec<i64> = (1..=9)
                .map(|at| failed(&mut pause, at * 100_000, retry, &observed))
                .collect();
            assert_eq!(spans[..4], [1000, 2000, 4000, 8000]);
            assert_eq!(spans[8], most);
        }
    }

    #[test]
    fn a_pause_ends_when_what_failed_changes_or_goes_away_but_not_by_its_status() {
        let mut observed = ObservedCluster::default();
        observed.see(job(&json!({"a": 1}), &json!({})));
        let mut pause = Backoff::default();
        for at in 1..=4 {
            failed(&mut pause, at, Retry::Stalled, &observed);
        }
        observed.see(job(&json!({"a": 1}), &json!({"failed": 1})));
        assert!(pause.left(Timestamp(5), &observed).is_some());
        observed.observe(ClusterEvent::Gone {
            kind: KindVersion::new("batch/v1", "Job"),
            key: job(&json!({}), &json!({})).key(),
        });
        assert_eq!(pause.left(Timestamp(5), &observed), None);
        // It fails again, and somebody changes it without end.
        failed(&mut pause, 10, Retry::Stalled, &observed);
        observed.see(job(&json!({"a": 2}), &json!({})));
        assert_eq!(pause.left(Timestamp(10), &observed), Some(Timestamp(1010)));
        assert_eq!(pause.left(Timestamp(1010), &observed), None);
    }

    #[test]
    fn a_cluster_that_came_back_is_tried_at_once() {
        let observed = ObservedCluster::default();
        let mut pause = Backoff::default();
        for at in 1..=8 {
            failed(&mut pause, at, Retry::Transient, &observed);
        }
        pause.interrupt();
        assert_eq!(pause.left(Timestamp(9), &observed), None);
    }
}
