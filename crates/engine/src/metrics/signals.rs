//! Gathers the signals of a target from all of its metrics.
//!
//! Guarantees: while an open incident needs metrics that are missing, the signals are unknown, never empty.

use super::replicas::{DesiredReplicas, workloads};
use super::schedules::{ScheduleSignals, schedule_signals};
use super::strain::{scale_back_signals, shows_strain, strain_signals};
use super::survey::{is_surveyed, shows_surveyed, survey_signals};
use crate::assess::ends_failover;
use crate::{Bug, Feature, Target, planted};
use regraft_detect::{Killed, killed_for_memory};
use regraft_model::finding::SyncState;
use regraft_model::text::counted;
use regraft_model::{
    Cause, Issue, ObjectKey, Observation, Policy, Ratio, Seconds, Signal, SignalClass, Timestamp,
};
use regraft_remedy::is_due;

/// The confirmed signals of a target; none if they are unknown.
pub(crate) fn signals(target: Target<'_>) -> Option<Vec<Signal>> {
    let measured = target.measured?;
    let rendered = target.base()?;
    if !target.state.supports(Feature::Signals) {
        return None;
    }
    let counts_for_ever = target.state.is_planted(Bug::OldMetricsCount);
    let patience = if counts_for_ever {
        Seconds(u64::MAX)
    } else {
        target.patience()
    };
    let policy = &rendered.application.policy;
    let interval = target.interval();
    // A workload without requests has no known load, but its memory is still known.
    let mut open = target.open_incidents();
    let awaits_memory = open.any(|incident| {
        let class = incident.class.signal();
        matches!(class, Some(SignalClass::Leak | SignalClass::OutOfMemory))
    });
    let scheduled = schedule_signals(target, rendered);
    let mut confirmed = match shows_surveyed(target) {
        Some(false) => return without_metrics(target, scheduled),
        shown => shown.map(|_| Vec::new()),
    };
    let mut more = survey_signals(target, rendered);
    more.extend(scale_back_signals(target, rendered));
    let (observed, surging) = (target.observed, surging_workloads(target));
    for key in workloads(rendered) {
        if observed.is_some_and(|observed| observed.load_test(target.now, key).is_some()) {
            confirmed.get_or_insert_with(Vec::new);
            continue;
        }
        if awaits_memory && measured.monitor.knows_memory(key, target.now, patience) {
            confirmed.get_or_insert_with(Vec::new);
        } else if verifies_memory(target, key) && !is_scaled_to_zero(target, key) {
            return without_metrics(target, scheduled);
        }
        if let Some(killed) = oom_signal(target, key) {
            confirmed.get_or_insert_with(Vec::new).push(killed);
        }
        match shows_strain(target, rendered, key) {
            Some(false) if !is_scaled_to_zero(target, key) => {
                return without_metrics(target, scheduled);
            }
            Some(_) => confirmed = confirmed.or(Some(Vec::new())),
            None => {}
        }
        more.extend(strain_signals(target, rendered, key));
        let awaits_surge = surging.contains(&key);
        let Some((at, signals)) = measured.monitor.signals(key, target.now, patience) else {
            let is_lost = measured.monitor.has_lost(key, target.now, patience);
            let is_missed = awaits_surge || (is_lost && has_open_incident(target, key));
            if is_missed && !is_scaled_to_zero(target, key) {
                return without_metrics(target, scheduled);
            }
            continue;
        };
        let at = if counts_for_ever { target.now } else { at };
        // A single sample confirms nothing, however old it is.
        let wait = |class| confirmation_time(policy, class, interval);
        let lasted = |signal: &&Signal| at >= signal.since.plus(wait(signal.class));
        let mut surges = signals.iter().filter(|signal| is_surge(signal));
        if awaits_surge && !surges.all(lasted) {
            return without_metrics(target, scheduled);
        }
        let signals = signals.into_iter().filter(lasted);
        let signals = signals.filter(|signal| scheduled.allows(signal));
        let signals = signals.map(|signal| planted::hurry_leak(target.state, target.now, signal));
        confirmed.get_or_insert_with(Vec::new).extend(signals);
    }
    if !more.is_empty() {
        merge(target.now, confirmed.get_or_insert_with(Vec::new), more);
    }
    if !scheduled.signals.is_empty() {
        let confirmed = confirmed.get_or_insert_with(Vec::new);
        confirmed.extend(scheduled.signals);
    }
    confirmed.or_else(|| sees_ended_trouble(target).then(Vec::new))
}

/// Whether metrics show the memory or the volume of an ended incident. A workload without requests has no other signals, so
/// nothing else shows that its symptom is over.
fn sees_ended_trouble(target: Target<'_>) -> bool {
    let measured = target.measured;
    let is_seen = |signal: &Signal| match signal.class.issue() {
        Some(Issue::HighMemoryUsage) => measured.is_some_and(|measured| {
            let patience = target.patience();
            measured
                .monitor
                .knows_memory(&signal.workload, target.now, patience)
        }),
        _ => is_surveyed(target, signal) == Some(true),
    };
    let own = target.incidents();
    let reported = own.filter_map(|incident| incident.signals.get(&target.key.cluster));
    reported.flatten().any(is_seen) && target.open_incidents().next().is_none()
}

/// The workloads whose surge an open incident has yet to answer. A member that has not confirmed it cannot call it over.
fn surging_workloads(target: Target<'_>) -> Vec<&ObjectKey> {
    let open = target.open_incidents();
    let waiting = open.filter(|incident| incident.committed.is_none());
    let signals = waiting
        .filter_map(|incident| incident.signals.get(&target.key.cluster))
        .flatten();
    signals
        .filter(|signal| is_surge(signal))
        .map(|signal| &signal.workload)
        .collect()
}

/// Whether an open incident is about a workload. Only its metrics can show that the symptom is over.
fn has_open_incident(target: Target<'_>, workload: &ObjectKey) -> bool {
    let mut open = target.open_incidents();
    open.any(|incident| {
        let plan = incident.plan.as_ref();
        let planned = plan.and_then(|plan| plan.action.subject());
        let mut signals = incident.signals.values().flatten();
        let mut findings = incident.targets.values().flatten();
        planned.as_ref() == Some(workload)
            || signals.any(|signal| signal.workload == *workload)
            || findings.any(|finding| finding.symptom.workload == *workload)
    })
}

/// Whether an open incident has committed a repair for the memory of a workload.
fn verifies_memory(target: Target<'_>, workload: &ObjectKey) -> bool {
    let open = target.open_incidents();
    let repaired = open.filter(|incident| incident.committed.is_some());
    let reported = repaired.filter_map(|incident| incident.signals.get(&target.key.cluster));
    reported.flatten().any(|signal| {
        signal.workload == *workload
            && matches!(signal.class, SignalClass::Leak | SignalClass::OutOfMemory)
    })
}

/// A workload without replicas has no metrics.
fn is_scaled_to_zero(target: Target<'_>, workload: &ObjectKey) -> bool {
    let live = target
        .observed
        .and_then(|observed| observed.live.get(workload));
    live.is_some_and(|workload| workload.number(workload.workload_kind().replicas) == Some(0))
}

/// The signals while metrics are missing: those of schedules, unless an incident waits for metrics.
fn without_metrics(target: Target<'_>, scheduled: ScheduleSignals) -> Option<Vec<Signal>> {
    let mut open = target.open_incidents();
    let waits = open.any(|incident| !incident.class.signal().is_some_and(SignalClass::is_ahead));
    (!scheduled.signals.is_empty() && !waits).then_some(scheduled.signals)
}

/// The signal for a container that needs more memory: the kernel kills it, and it does not leak.
fn oom_signal(target: Target<'_>, key: &ObjectKey) -> Option<Signal> {
    let measured = target.measured?;
    let observed = target.observed?;
    let view = observed.view_of(observed.live.get(key)?);
    let killed = killed_for_memory(&view, target.now)?;
    let Killed {
        container,
        times,
        since,
        is_soon,
        ..
    } = killed;
    let patience = target.patience();
    // The pods of a repair have no history yet, and their kills show that it did not help.
    let needs_memory = measured
        .monitor
        .needs_memory(key, is_soon, target.now, patience);
    if !needs_memory && !verifies_memory(target, key) {
        return None;
    }
    let evidence = format!(
        "container {container} runs out of memory ({} so far); there is no sign of a leak",
        counted(times, "restart"),
    );
    Some(Signal {
        container: container.to_owned(),
        severity: Some(Ratio::ONE),
        clues: vec![
            Observation::KilledWithoutGrowth.about(Cause::MemoryLimit),
            Observation::LevelForDays.about(Cause::Leak),
        ],
        ..Signal::new(key, SignalClass::OutOfMemory, since, evidence)
    })
}

/// The signals for a status. A suspended or unseen target reports none.
pub(crate) fn reportable_signals(target: Target<'_>, state: SyncState) -> Option<Vec<Signal>> {
    match state {
        SyncState::Suspended | SyncState::Unknown | SyncState::Unreachable => None,
        SyncState::Synced | SyncState::OutOfSync | SyncState::Blocked => {
            let mut signals = signals(target)?;
            if signals.iter().any(|signal| signal.class.is_over()) {
                let git = DesiredReplicas::of(target, target.base()?);
                signals.retain(|signal| !ends_failover(target, &git, signal));
            }
            Some(signals)
        }
    }
}

/// Adds signals, so that one symptom of a workload opens one incident. Pods stay while their workload is strained.
fn merge(now: Timestamp, signals: &mut Vec<Signal>, more: Vec<Signal>) {
    for signal in more {
        let issue = signal.class.issue();
        let mut own = signals
            .iter()
            .filter(|known| known.workload == signal.workload);
        let is_same = |known: &Signal| match issue {
            Some(_) => known.class.issue() == issue,
            None => known.class == signal.class,
        };
        if own.any(|known| is_same(known) && is_due(now, known)) {
            continue;
        }
        if signal.class.has_to_end() {
            signals.retain(|known| known.workload != signal.workload || !known.class.is_over());
        }
        signals.push(signal);
    }
}

fn is_surge(signal: &Signal) -> bool {
    matches!(signal.class, SignalClass::Surge | SignalClass::AtMaximum)
}

/// How long a signal has to last before it counts. Rates rise over three scrapes: before that they show a part of a surge.
fn confirmation_time(policy: &Policy, class: SignalClass, interval: Seconds) -> Seconds {
    match class {
        SignalClass::SurgeOver | SignalClass::AheadOver => policy.scaling.back_after,
        // These come with their own start, after hours of evidence.
        SignalClass::Leak | SignalClass::OutOfMemory | SignalClass::Scheduled => Seconds(0),
        _ => policy.confirm_for.max(Seconds(interval.0 * 2)),
    }
}
