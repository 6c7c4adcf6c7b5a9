//! Signals that need no metrics. Detectors report what they see now; a notice counts once it has held for a while.
//!
//! Guarantees: a notice keeps its beginning for as long as it holds, also across a change of member. A target that regraft
//! cannot judge, or that a person suspended, has none (I7).

use super::Assessor;
use super::backends::backend_notices;
use super::diagnosis::page_only;
use super::nodes::{node_notices, wait_for_metrics};
use crate::metrics::thrashing;
use crate::operate::operation_over;
use crate::security::security_notices;
use crate::{Feature, Outbox, Target};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::{
    Cause, ObjectKey, Policy, Ratio, Seconds, Signal, SignalClass, SyncReason, Timestamp, restart,
};
use std::collections::BTreeMap;

/// Most notices of one class in a status, which is replicated.
const MAX_EACH: usize = 16;
/// The same for lost clusters, which concern every workload at once.
const MAX_FAILOVERS: usize = 250;

/// When this member first saw each notice that holds now, by its class, its object, and whether pods wait.
#[derive(Debug, Default)]
pub(super) struct Noticed(BTreeMap<(SignalClass, ObjectKey, bool), Timestamp>);

impl Assessor {
    /// Puts the confirmed notices into a status.
    pub(super) fn notice(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &mut TargetStatus,
        out: &mut Outbox,
    ) {
        if status.sync.is(SyncReason::RevisionNotRead) || status.sync.is(SyncReason::NotReadYet) {
            // The cluster stays visible while a commit is read, so no notice starts again. A failover decides about all targets at
            // once, and would leave this one out.
            let failovers = before
                .notices
                .iter()
                .filter(|notice| notice.class.is_failover());
            status.notices.extend(failovers.cloned());
            return;
        }
        let known = std::mem::take(&mut self.noticed.0);
        let is_seen = status.is_judged() && status.sync.state != SyncState::Suspended;
        let is_seen = is_seen && target.state.supports(Feature::Signals);
        let Some(application) = target.application().filter(|_| is_seen) else {
            return;
        };
        let failovers = self.shared_loads.notices(target, out);
        for mut signal in detected(target, status).into_iter().chain(failovers) {
            let key = (signal.class, signal.workload.clone(), pods_wait(&signal));
            let mut reported = before.notices.iter();
            let reported =
                reported.find(|notice| (notice.class, &notice.workload) == (key.0, &key.1));
            // Waiting pods are news after the warning that their pool is nearly full.
            let warning = reported.filter(|reported| pods_wait(&signal) && !pods_wait(reported));
            let reported = reported.filter(|_| warning.is_none());
            // The warning keeps its beginning meanwhile, and is no news when the pods have room again.
            let calm = (key.0, key.1.clone(), false);
            let warned_at = known.get(&calm).filter(|_| pods_wait(&signal));
            self.noticed.0.extend(warned_at.map(|at| (calm, *at)));
            let first = known.get(&key).copied().or(reported.map(|last| last.since));
            // A certificate has its own dates: its expiry is news after the warning.
            let first = first.filter(|_| signal.class != SignalClass::CertificateExpiry);
            // So is each new security event, and each further lost cluster.
            let first = first
                .filter(|_| !matches!(signal.class, SignalClass::Security | SignalClass::Failover));
            signal.since = first.unwrap_or(signal.since);
            self.noticed.0.insert(key, signal.since);
            let policy = &application.policy;
            let held_for = super::nodes::confirmation_time(&signal, policy)
                .unwrap_or(confirmation_time(&signal, policy));
            let held_for = held_for.max(wait_for_metrics(target, &signal));
            let counts_at = signal.since.plus(held_for);
            let notices = status.notices.iter();
            let same = notices.filter(|notice| notice.class == signal.class);
            let has_room = same.count()
                < if signal.class.is_failover() {
                    MAX_FAILOVERS
                } else {
                    MAX_EACH
                };
            let confirmed = if target.now < counts_at {
                out.queue.add_at(target.key, counts_at);
                warning.cloned()
            } else {
                Some(signal)
            };
            status.notices.extend(confirmed.filter(|_| has_room));
        }
    }
}

/// Everything that the detectors see now. `since` is now, unless an object proves an earlier beginning.
fn detected(target: Target<'_>, status: &TargetStatus) -> Vec<Signal> {
    let over = operation_over(target, status);
    let mut all = Vec::from_iter(over);
    all.extend(page_only(target, status));
    all.extend(security_notices(target));
    all.extend(thrashing(target));
    all.extend(node_notices(target));
    all.extend(backend_notices(target, status));
    all
}

/// The beginning that an incident has recorded for a notice, if its objects are unchanged since. A member that
/// restarts thus neither takes the symptom for over nor pages for it again.
pub(super) fn known_since(
    target: Target<'_>,
    notice: &Signal,
    began: Timestamp,
) -> Option<Timestamp> {
    let own = target.incidents();
    let reported = own
        .filter_map(|incident| incident.signals.get(&target.key.cluster))
        .flatten();
    let same = reported.filter(|signal| {
        (signal.class, &signal.workload, &signal.node)
            == (notice.class, &notice.workload, &notice.node)
    });
    same.map(|signal| signal.since)
        .filter(|since| began <= *since)
        .min()
}

fn pods_wait(signal: &Signal) -> bool {
    signal.class == SignalClass::NoCapacity && signal.severity == Some(Ratio::ONE)
}

/// How long a notice has to hold before it counts.
fn confirmation_time(notice: &Signal, policy: &Policy) -> Seconds {
    // Pods that a quota refuses are not just starting.
    let is_refused = notice.clues.iter().any(|clue| clue.cause == Cause::Quota);
    match notice.class {
        SignalClass::Security | SignalClass::CertificateExpiry | SignalClass::OperationOver => {
            Seconds(0)
        }
        SignalClass::BackendRecovered | SignalClass::FailoverOver => policy.scaling.back_after,
        SignalClass::Failover => policy
            .scaling
            .failover
            .as_ref()
            .map_or(policy.confirm_for, |failover| failover.after),
        SignalClass::Unavailable if !is_refused => restart::start_time(policy.confirm_for),
        _ => policy.confirm_for,
    }
}
