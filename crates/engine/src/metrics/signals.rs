//! Gathers the signals of a target from all of its metrics.
//!
//! Guarantees: while an open incident asks about something that the metrics do not show, the signals are unknown, never empty.

use super::ahead::{ScheduleSignals, clocks};
use super::pods::workloads;
use super::strain::{eased, shows_strain, strain_signals};
use super::survey::{is_surveyed, shows_surveyed, survey_signals};
use crate::{Bug, Feature, Target, planted};
use regraft_detect::{Killed, killed_for_memory};
use regraft_model::finding::SyncState;
use regraft_model::text::counted;
use regraft_model::{
    Cause, Clue, Issue, ObjectKey, Policy, Ratio, Seconds, Signal, SignalClass, Timestamp,
};
use regraft_remedy::is_due;

/// What the metrics of a target say, once it lasted; none where nobody can tell.
pub(crate) fn signals(target: Target<'_>) -> Option<Vec<Signal>> {
    let measured = target.measured?;
    let rendered = target.base()?;
    if !target.state.supports(Feature::Signals) {
        return None;
    }
    let counts_for_ever = target.state.is_planted(Bug::OldMetricsCount);
    let patience = match counts_for_ever {
        true => Seconds(u64::MAX),
        false => target.patience(),
    };
    let policy = &rendered.application.policy;
    let interval = target.interval();
    // Without requests nobody knows the load, but whether memory is full again.
    let mut open = target.open_incidents();
    let asks_memory = open.any(|incident| {
        let class = incident.class.signal();
        matches!(class, Some(SignalClass::Leak | SignalClass::OutOfMemory))
    });
    let clocks = clocks(target, rendered);
    let mut lasting = match shows_surveyed(target) {
        Some(false) => return without_metrics(target, clocks),
        shown => shown.map(|_| Vec::new()),
    };
    let mut more = survey_signals(target, rendered);
    more.extend(eased(target, rendered));
    let (observed, surging) = (target.observed, surging(target));
    for key in workloads(rendered) {
        if observed.is_some_and(|it| it.load_test(target.now, key).is_some()) {
            lasting.get_or_insert_with(Vec::new);
            continue;
        }
        if asks_memory && measured.monitor.knows_memory(key, target.now, patience) {
            lasting.get_or_insert_with(Vec::new);
        } else if verifies_memory(target, key) && !is_off(target, key) {
            return without_metrics(target, clocks);
        }
        if let Some(killed) = killed(target, key) {
            lasting.get_or_insert_with(Vec::new).push(killed);
        }
        match shows_strain(target, rendered, key) {
            Some(false) if !is_off(target, key) => {
                return without_metrics(target, clocks);
            }
            Some(_) => lasting = lasting.or(Some(Vec::new())),
            None => {}
        }
        more.extend(strain_signals(target, rendered, key));
        let awaits_surge = surging.contains(&key);
        let Some((at, signals)) = measured.monitor.signals(key, target.now, patience) else {
            let is_lost = measured.monitor.has_lost(key, target.now, patience);
            let is_missed = awaits_surge || (is_lost && is_concerned(target, key));
            if is_missed && !is_off(target, key) {
                return without_metrics(target, clocks);
            }
            continue;
        };
        let at = if counts_for_ever { target.now } else { at };
        // What was measured once has not lasted, however long ago that was.
        let lasted = |it: &&Signal| at >= it.since.plus(dwell(policy, it.class, interval));
        if awaits_surge && signals.iter().any(|it| is_surge(it) && !lasted(it)) {
            return without_metrics(target, clocks);
        }
        let signals = signals.into_iter().filter(lasted);
        let signals = signals.filter(|it| clocks.allows(it));
        let signals = signals.map(|it| planted::hurry_leak(target.state, target.now, it));
        lasting.get_or_insert_with(Vec::new).extend(signals);
    }
    if !more.is_empty() {
        join(target.now, lasting.get_or_insert_with(Vec::new), more);
    }
    if !clocks.signals.is_empty() {
        let lasting = lasting.get_or_insert_with(Vec::new);
        lasting.extend(clocks.signals);
    }
    lasting.or_else(|| sees_ended_trouble(target).then(Vec::new))
}

/// Whether metrics show the memory or the volume that an ended incident was about. A workload without requests has no other
/// signals, and nobody could ever tell that its trouble is over.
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
fn surging(target: Target<'_>) -> Vec<&ObjectKey> {
    let open = target.open_incidents();
    let waiting = open.filter(|it| it.committed.is_none());
    let signals = waiting
        .filter_map(|it| it.signals.get(&target.key.cluster))
        .flatten();
    signals
        .filter(|it| is_surge(it))
        .map(|it| &it.workload)
        .collect()
}

/// Whether an open incident is about a workload. Without its metrics nobody can tell whether that is over.
fn is_concerned(target: Target<'_>, workload: &ObjectKey) -> bool {
    let mut open = target.open_incidents();
    open.any(|incident| {
        let plan = incident.plan.as_ref();
        let planned = plan.and_then(|plan| plan.action.subject());
        let mut signals = incident.signals.values().flatten();
        let mut findings = incident.targets.values().flatten();
        planned.as_ref() == Some(workload)
            || signals.any(|it| it.workload == *workload)
            || findings.any(|it| it.symptom.workload == *workload)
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

/// Whether a workload is to have no pods: then it has no metrics either.
fn is_off(target: Target<'_>, workload: &ObjectKey) -> bool {
    let live = target.observed.and_then(|it| it.live.get(workload));
    live.is_some_and(|workload| workload.number(workload.workload_kind().replicas) == Some(0))
}

/// What can be said while nobody can tell what metrics say: the time, unless an incident waits for them.
fn without_metrics(target: Target<'_>, clocks: ScheduleSignals) -> Option<Vec<Signal>> {
    let mut open = target.open_incidents();
    let waits = open.any(|it| !it.class.signal().is_some_and(SignalClass::is_ahead));
    (!clocks.signals.is_empty() && !waits).then_some(clocks.signals)
}

/// A container that is killed for its memory though that does not leak: it needs more.
fn killed(target: Target<'_>, key: &ObjectKey) -> Option<Signal> {
    let measured = target.measured?;
    let observed = target.observed?;
    let view = observed.view_of(observed.live.get(key)?);
    let killed = killed_for_memory(&view, target.now)?;
    let Killed {
        container,
        times,
        since,
        last,
        is_soon,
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
        "the kernel killed container {container} for its memory at {}, after {} in all, and its memory does not leak",
        last.to_rfc3339(),
        counted(times, "restart"),
    );
    Some(Signal {
        container: container.to_owned(),
        severity: Some(Ratio::ONE),
        clues: vec![
            Clue::of(
                Cause::MemoryLimit,
                "",
                95,
                "the kernel kills a container whose memory does not grow",
            ),
            Clue::against(
                Cause::Leak,
                95,
                "its memory has been level for more than a day",
            ),
        ],
        ..Signal::new(key, SignalClass::OutOfMemory, since, evidence)
    })
}

/// The signals for a status. A suspended or unseen target reports none.
pub(crate) fn reportable_signals(target: Target<'_>, state: SyncState) -> Option<Vec<Signal>> {
    match state {
        SyncState::Suspended | SyncState::Unknown | SyncState::Unreachable => None,
        SyncState::Synced | SyncState::OutOfSync | SyncState::Blocked => signals(target),
    }
}

/// Adds signals, so that one trouble of a workload opens one incident. Pods stay while their workload is strained.
fn join(now: Timestamp, signals: &mut Vec<Signal>, more: Vec<Signal>) {
    for signal in more {
        let issue = signal.class.issue();
        let mut own = signals.iter().filter(|it| it.workload == signal.workload);
        let is_same = |it: &Signal| match issue {
            Some(_) => it.class.issue() == issue,
            None => it.class == signal.class,
        };
        if own.any(|it| is_same(it) && is_due(now, it)) {
            continue;
        }
        if signal.class.has_to_end() {
            signals.retain(|it| it.workload != signal.workload || !it.class.is_over());
        }
        signals.push(signal);
    }
}

fn is_surge(signal: &Signal) -> bool {
    matches!(signal.class, SignalClass::Surge | SignalClass::AtMaximum)
}

/// How long a signal has to last before it counts. Rates rise over three scrapes: before that they show a part of a surge.
fn dwell(policy: &Policy, class: SignalClass, interval: Seconds) -> Seconds {
    match class {
        SignalClass::SurgeOver | SignalClass::AheadOver => policy.scaling.back_after,
        // They say since when on their own, after hours of it.
        SignalClass::Leak | SignalClass::OutOfMemory | SignalClass::Scheduled => Seconds(0),
        _ => policy.confirm_for.max(Seconds(interval.0 * 2)),
    }
}
