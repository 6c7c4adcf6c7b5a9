//! Follows the replicated state, and queues the work that its changes cause.

use crate::event::{ProposalId, ProposeOutcome};
use crate::proposal::Refused;
use crate::{Effect, Engine, Intent, Level, Outbox};
use regraft_model::{InvariantId, TargetKey, Timestamp};
use regraft_state::command::{Rejection, RejectionReason};
use regraft_state::store::Write;
use regraft_state::table::{self, prefix, target_of};
use regraft_state::view::{TABLES, UnreadableRecord};
use std::collections::BTreeSet;

impl Engine {
    pub(crate) fn restored(&mut self, now: Timestamp, index: u64, pairs: &[(Vec<u8>, Vec<u8>)]) {
        match self.state.restore(index, pairs) {
            Ok(before) => {
                self.discovery.is_due = true;
                // A snapshot does not show what happened to a target in between.
                let changed =
                    |key: &&TargetKey| before.get(*key) != self.state.assignments.get(*key);
                let changed: Vec<TargetKey> = before.keys().filter(changed).cloned().collect();
                let assigned = self.state.assignments.keys();
                let gained = assigned.filter(|key| !before.contains_key(*key));
                let reassigned: Vec<TargetKey> = gained.chain(&changed).cloned().collect();
                self.reconnect(now, &reassigned);
                for target in changed {
                    self.forget_target(&target);
                }
                self.out.queue.add_all(&self.state);
                self.out.queue.resync_now = true;
            }
            Err(error) => unreadable_state(&error, &mut self.out),
        }
    }

    pub(crate) fn replicated(&mut self, now: Timestamp, index: u64, writes: &[Write]) {
        if index <= self.state.applied {
            return;
        }
        let others = self.targets_from_elsewhere(writes);
        if let Err(error) = self.state.apply(index, writes) {
            unreadable_state(&error, &mut self.out);
        }
        self.reconnect(now, &others);
        self.out.proposals.reached(index);
        for write in writes {
            let (key, value) = match write {
                Write::Put { key, value } => (key, Some(value.as_slice())),
                Write::Delete { key } => (key, None),
            };
            self.follow_journal(key, value);
            self.out.queue.alerts |= self.state.sent_alerts.follow(key, value);
            self.state.pull_requests.follow(key, value);
            let key = String::from_utf8_lossy(key);
            self.out.queue.resync |= needs_resync(&key);
            self.out.queue.resync_now |= key == table::SPREAD;
            self.discovery.is_due |= [prefix::DISCOVERED, prefix::CONFIGURATIONS, table::FORMAT]
                .iter()
                .any(|table| key.starts_with(table));
            self.enqueue_written(&key);
        }
        self.out.queue.incidents = true;
    }

    /// Reassigned targets whose cached inventory may be stale: another member owns them, or nobody does although they have
    /// an inventory.
    fn targets_from_elsewhere(&self, writes: &[Write]) -> Vec<TargetKey> {
        writes
            .iter()
            .filter_map(|write| {
                let (Write::Put { key, .. } | Write::Delete { key }) = write;
                let key = std::str::from_utf8(key).ok()?;
                let target = target_of(key.strip_prefix(prefix::ASSIGNMENTS)?);
                let from_elsewhere = match self.state.assignments.get(&target) {
                    Some(held) => held.member != self.state.member,
                    None => self.cache.inventory(&target).is_some(),
                };
                from_elsewhere.then_some(target)
            })
            .collect()
    }

    /// Reconnects the clusters in which this member gained a target. Each connection loads the inventories once, and the
    /// previous owner may have written since. Missing is never empty (I5).
    fn reconnect(&mut self, now: Timestamp, others: &[TargetKey]) {
        // The applications of other tools have no inventory.
        let discovered = &self.state.discovered.applications;
        let mine = others.iter().filter(|target| {
            self.state.owns(target) && !discovered.contains_key(&target.application)
        });
        for cluster in BTreeSet::from_iter(mine.map(|target| target.cluster.clone())) {
            if self.cache.observed.remove(&cluster).is_some() {
                self.out.queue.closed.insert(cluster.clone());
                self.out.push(Effect::Unwatch {
                    cluster: cluster.clone(),
                });
            }
            self.abandon_applies(|target| target.cluster == cluster);
            self.interrupt_targets(now, &cluster);
        }
    }

    /// Queues the targets that depend on a written record. `fleet` handles heads.
    fn enqueue_written(&mut self, key: &str) {
        let Some(end) = key.find('/') else {
            return;
        };
        let (table, rest) = key.split_at(end + 1);
        match table {
            prefix::CLUSTERS => self.out.queue.add_cluster(&self.state, &rest.into()),
            prefix::ASSIGNMENTS | prefix::CONFIRMATIONS => {
                let target = target_of(rest);
                if self.state.owns(&target) {
                    self.out.queue.targets.insert(target);
                } else {
                    self.forget_target(&target);
                }
            }
            prefix::STATUSES => {
                let target = target_of(rest);
                let deployer = self
                    .state
                    .statuses
                    .get(&target)
                    .and_then(|status| status.deployer.as_ref());
                if deployer.is_some_and(|deployer| deployer.changed_side.is_some()) {
                    (self.discovery.is_due, self.out.queue.resync) = (true, true);
                }
                let was_unreachable = self.state.unreachable.contains(&target);
                if self.state.index_status(&target) {
                    self.out.queue.add_cluster(&self.state, &target.cluster);
                }
                if was_unreachable != self.state.unreachable.contains(&target) {
                    self.enqueue_failovers(&target);
                }
            }
            prefix::SYNCS => self.out.queue.add_application(&self.state, &rest.into()),
            // A removed application may leave objects that another one declares.
            prefix::RETIRING
            | prefix::CONFIGURATIONS
            | prefix::SUSPENSIONS
            | prefix::LOST_REMOTES
            | prefix::RETIRED_SOURCES
            | prefix::BAD_VERSIONS => self.out.queue.add_all(&self.state),
            _ => {}
        }
    }

    /// Queues the targets that may get or lose the users of a target.
    fn enqueue_failovers(&mut self, target: &TargetKey) {
        let moves_users = |key: &TargetKey| {
            let application = self.sources.application(&key.application);
            let failover =
                application.and_then(|application| application.policy.scaling.failover.as_ref());
            failover.is_some_and(|failover| failover.includes(&target.cluster))
        };
        if moves_users(target) {
            let concerned = self.state.my_targets().filter(|key| moves_users(key));
            self.out.queue.targets.extend(concerned.cloned());
        }
    }

    /// Logs a rejected command, and passes it to its incident.
    pub(super) fn refused(&mut self, now: Timestamp, intent: &Intent, rejection: &Rejection) {
        let level = match rejection.reason {
            RejectionReason::ClusterChanged => Level::Page,
            RejectionReason::Busy
            | RejectionReason::Closed
            | RejectionReason::OtherIncidentOpen => Level::Info,
            _ => Level::Warning,
        };
        if matches!(
            rejection.reason,
            RejectionReason::StaleFence | RejectionReason::LockExpired | RejectionReason::Busy
        ) {
            self.out.prevented(InvariantId::I2);
        }
        if let Intent::Incident(id) | Intent::Renew(id) = intent
            && let Some(remediation) = self.healer.remediation(id)
        {
            remediation.record_rejection(now, rejection);
        }
        // A member that comes back may have lost thousands of targets. The counter shows that.
        if matches!(intent, Intent::Report(_)) && rejection.reason == RejectionReason::StaleFence {
            return;
        }
        let message = format!("{}: {}", rejection.reason, rejection.message);
        self.out.log(level, &intent.to_string(), message);
    }

    pub(super) fn proposed(&mut self, now: Timestamp, id: ProposalId, outcome: ProposeOutcome) {
        // These are by far the most frequent, and only their own targets wait for them.
        let is_routine = matches!(
            self.out.proposals.intent(id),
            Some(Intent::Share(_) | Intent::Report(_))
        );
        // The next targets wait for their members.
        self.out.queue.resync_now |= self.out.proposals.intent(id) == Some(&Intent::Assign);
        let applied = self.state.applied;
        match self.out.proposals.answered(now, applied, id, outcome) {
            Some((intent, Refused::Rejected(rejection))) => {
                self.refused(now, &intent, &rejection);
            }
            Some((intent, Refused::Invalid(reason))) => {
                self.out.log(Level::Fault, &intent.to_string(), reason);
            }
            None => {}
        }
        self.out.queue.resync |= !is_routine;
    }

    /// Follows a write of the state, if it changes a journal.
    pub(super) fn follow_journal(&mut self, key: &[u8], value: Option<&[u8]>) {
        let Some((cluster, namespace)) = self.state.journals.follow(key, value) else {
            return;
        };
        let is_concerned = |target: &&TargetKey| {
            let rendered = self.sources.rendered.get(&target.application);
            rendered.is_some_and(|rendered| {
                rendered.inputs.keys().any(|key| key.namespace == namespace)
            })
        };
        let concerned = self.state.my_targets_in(&cluster).filter(is_concerned);
        self.out.queue.targets.extend(concerned.cloned());
    }
}

/// Whether a write calls for a full resync. Statuses are by far the most frequent, and only incidents need them at
/// once. The engine reads nothing outside of its view.
fn needs_resync(key: &str) -> bool {
    let mut tables = TABLES.iter().filter(|prefix| **prefix != prefix::STATUSES);
    tables.any(|prefix| key.starts_with(prefix))
        || [table::INSTALLATION, table::SPREAD, table::FORMAT].contains(&key)
}

fn unreadable_state(error: &UnreadableRecord, out: &mut Outbox) {
    let message =
        format!("{error}; a newer version of regraft wrote this data, so upgrade this member");
    out.log(Level::Fault, "state", message);
}
