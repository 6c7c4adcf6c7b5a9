//! The work queue: what to reconcile, and when.

use crate::MemberState;
use regraft_model::{ApplicationName, ClusterName, TargetKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A target is reconciled after this even without an event; a healthy one more rarely.
const REQUEUE_MS: i64 = 10_000;
const REQUEUE_HEALTHY_MS: i64 = 60_000;
/// A read or an apply may wait behind those of all other targets. Its target is reconciled less often by this much for each.
const WAITING_MS_A_TARGET: i64 = 4;
/// Healthy targets take turns at this distance, so that thousands cost no more than hundreds.
const TURN_MS: i64 = 300;
/// The longest time between two turns of one target.
const MAX_ROUND_MS: i64 = 600_000;

/// The pending work.
#[derive(Debug, Default)]
pub(crate) struct WorkQueue {
    pub(crate) targets: BTreeSet<TargetKey>,
    /// Targets whose apply in flight must be stopped.
    pub(crate) lost: BTreeSet<TargetKey>,
    /// Clusters whose connection was given up during this batch. The rest of the batch still comes from that connection.
    pub(crate) closed: BTreeSet<ClusterName>,
    pub(crate) incidents: bool,
    /// An Alertmanager was polled, or an alert was sent.
    pub(crate) alerts: bool,
    /// Due work must run.
    pub(crate) tick: bool,
    /// A full resync. In a large fleet it waits a moment, unless it is urgent.
    pub(crate) resync: bool,
    /// Targets change their member, or members their role.
    pub(crate) resync_now: bool,
    /// A full resync at the next tick, or the next periodic one of a large fleet: a thousand answers in a row share one.
    pub(crate) resync_soon: bool,
    /// Applications of other members that are being read, and the targets that wait for them.
    pub(crate) neighbours: BTreeSet<ApplicationName>,
    pub(crate) waiting: BTreeSet<TargetKey>,
    /// Those of `neighbours` that this batch has added.
    pub(crate) unread_neighbours: Vec<ApplicationName>,
    /// Clusters whose unread applications this batch has requested.
    pub(crate) searched: BTreeSet<ClusterName>,
    /// When each target that was reconciled before is due again.
    due: BTreeMap<TargetKey, Timestamp>,
}

impl WorkQueue {
    pub(crate) fn is_due(&self, now: Timestamp, target: &TargetKey) -> bool {
        self.targets.contains(target) || self.due.get(target).is_none_or(|due| *due <= now)
    }

    /// The queued targets, and those whose time has come. It omits a target that was never queued, and is quicker for that.
    pub(crate) fn due(&self, now: Timestamp) -> impl Iterator<Item = &TargetKey> {
        let timed = self.due.iter().filter(move |(_, due)| **due <= now);
        timed.map(|(target, _)| target).chain(&self.targets)
    }

    /// Takes a target out of the queue until its periodic resync.
    pub(crate) fn begin(&mut self, target: &TargetKey, now: Timestamp) {
        self.reschedule(target, Timestamp(now.0 + REQUEUE_MS));
    }

    /// Leaves out a reconcile. The next one comes no later than the periodic resync of a target that is not healthy.
    pub(crate) fn skip(&mut self, target: &TargetKey, now: Timestamp) {
        self.add_at(target, Timestamp(now.0 + REQUEUE_MS));
    }

    /// Delays the resync of a healthy target, unless a part has asked for an earlier one. It takes turns with so many targets.
    pub(crate) fn relax(&mut self, target: &TargetKey, now: Timestamp, peers: usize) {
        if self.due.get(target) == Some(&Timestamp(now.0 + REQUEUE_MS)) {
            self.reschedule(target, next_turn(target, now, round_ms(peers)));
        }
    }

    /// Delays the resync of a target that waits for a read or an apply, in a fleet of so many targets. The answer queues it again.
    pub(crate) fn await_answer(&mut self, target: &TargetKey, now: Timestamp, targets: usize) {
        let pause_ms = answer_wait_ms(targets);
        if pause_ms > REQUEUE_MS && self.due.get(target) == Some(&Timestamp(now.0 + REQUEUE_MS)) {
            self.reschedule(target, Timestamp(now.0 + pause_ms));
        }
    }

    pub(crate) fn reschedule(&mut self, target: &TargetKey, at: Timestamp) {
        self.due.insert(target.clone(), at);
    }

    /// Reconciles a target at this moment at the latest.
    pub(crate) fn add_at(&mut self, target: &TargetKey, at: Timestamp) {
        if let Some(due) = self.due.get_mut(target) {
            *due = at.min(*due);
        }
    }

    pub(crate) fn forget(&mut self, target: &TargetKey) {
        self.due.remove(target);
    }

    /// Requeues the targets that wait for other applications' files, once all of those are read.
    pub(crate) fn neighbour_read(&mut self, name: &ApplicationName) {
        let was_last = self.neighbours.remove(name) && self.neighbours.is_empty();
        if was_last {
            let waited = std::mem::take(&mut self.waiting);
            self.targets.extend(waited);
        }
    }

    pub(crate) fn add_application(&mut self, state: &MemberState, name: &ApplicationName) {
        self.targets.extend(state.my_targets_of(name).cloned());
    }

    pub(crate) fn add_cluster(&mut self, state: &MemberState, cluster: &ClusterName) {
        self.targets.extend(state.my_targets_in(cluster).cloned());
    }

    pub(crate) fn add_all(&mut self, state: &MemberState) {
        self.resync = true;
        self.targets.extend(state.my_targets().cloned());
    }
}

/// How long a read or an apply may wait behind the others, in a fleet of so many targets.
pub(crate) fn answer_wait_ms(targets: usize) -> i64 {
    i64::try_from(targets).unwrap_or_default() * WAITING_MS_A_TARGET
}

/// The time in which each of so many healthy targets has its turn.
pub(crate) fn round_ms(targets: usize) -> i64 {
    let targets = i64::try_from(targets).unwrap_or(i64::MAX);
    (targets.saturating_mul(TURN_MS)).clamp(REQUEUE_HEALTHY_MS, MAX_ROUND_MS)
}

/// In a long round, each target has a fixed place. Targets that start together thus spread over it.
fn next_turn(target: &TargetKey, now: Timestamp, round_ms: i64) -> Timestamp {
    if round_ms == REQUEUE_HEALTHY_MS {
        return Timestamp(now.0 + round_ms);
    }
    let mut hasher = DefaultHasher::new();
    target.application.as_str().hash(&mut hasher);
    let place = hasher.finish().cast_signed().rem_euclid(round_ms);
    Timestamp(now.0 + round_ms - (now.0 - place).rem_euclid(round_ms))
}

/// An exponential backoff.
pub(crate) fn backoff_ms(tries: u32, first_ms: i64, max_ms: i64) -> i64 {
    first_ms
        .saturating_mul(1 << tries.saturating_sub(1).min(20))
        .min(max_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reconciles in each of twenty minutes, for so many healthy targets that start together.
    fn reconciles_a_minute(count: usize) -> Vec<usize> {
        let key = |number| TargetKey::new(&format!("app-{number}").as_str().into(), &"eu".into());
        let mut queue = WorkQueue::default();
        queue.targets.extend((0..count).map(key));
        let mut run = |second: i64| {
            let now = Timestamp(second * 1000);
            let due = Vec::from_iter(queue.due(now).cloned());
            for target in &due {
                queue.targets.remove(target);
                queue.begin(target, now);
                queue.relax(target, now, count);
            }
            due.len()
        };
        assert_eq!(run(0), count);
        let minutes = (0..20).map(|minute| (1..=60).map(|second| run(60 * minute + second)).sum());
        minutes.collect()
    }

    #[test]
    fn a_few_healthy_targets_are_reconciled_each_minute() {
        assert_eq!(reconciles_a_minute(200), [200; 20]);
    }

    #[test]
    fn thousands_take_turns_at_an_even_pace_and_none_is_left_out() {
        let minutes = reconciles_a_minute(2000);
        assert!(
            minutes.iter().all(|count| (150..250).contains(count)),
            "{minutes:?}"
        );
        assert_eq!(minutes.iter().sum::<usize>(), 2 * 2000);
    }
}
