//! What schedules ask for, and when pods go back that came ahead of their load.
//!
//! Expected flow: a schedule of the Application -> its hours, by the clock -> signals, beside those of metrics. Guarantees: it
//! needs no metrics, and where there are some, no pods go whose load would be a surge for the others. Assumptions: the
//! monitor says when load that was expected is over.

use super::pods::{
    DesiredReplicas, MinReplicas, has_room, is_left_to_people, min_replicas, workloads,
};
use crate::{ObservedCluster, Rendered, Target};
use regraft_model::config::ScaleSchedule;
use regraft_model::plan::Purpose;
use regraft_model::text::counted;
use regraft_model::{ObjectKey, Seconds, Signal, SignalClass, Timestamp};
use regraft_render::{Hours, hours};
use std::collections::BTreeSet;

/// A cluster that tells no metrics for so long has none: then the clock alone decides.
const AWAITED_FOR: Seconds = Seconds(3600);

/// What clocks say of a target's workloads.
#[derive(Debug, Default)]
pub(crate) struct ScheduleSignals {
    pub(crate) signals: Vec<Signal>,
    /// The workloads whose pods go by the clock, not when their load is over.
    held: BTreeSet<ObjectKey>,
}

/// What the schedules of one workload ask for together.
#[derive(Debug, Default)]
struct Demand {
    /// The most pods that one of them asks for, since when, and its hours for people.
    now: Option<(u32, Timestamp, String)>,
    /// When the last of the others ended.
    ended: Option<Timestamp>,
}

impl ScheduleSignals {
    /// Whether a signal of the monitor counts.
    pub(crate) fn allows(&self, signal: &Signal) -> bool {
        // The maximum of an autoscaler is for surges only.
        let is_by_clock = match signal.class {
            SignalClass::SurgeOver => signal.autoscaler.is_none(),
            class => class == SignalClass::AheadOver,
        };
        !is_by_clock || !self.held.contains(&signal.workload)
    }
}

pub(crate) fn clocks(target: Target<'_>, rendered: &Rendered) -> ScheduleSignals {
    let mut clocks = ScheduleSignals::default();
    let schedules = &rendered.application.policy.scaling.schedules;
    let observed = target.observed;
    let (Some(observed), true) = (observed, !schedules.is_empty() || has_pods_ahead(target)) else {
        return clocks;
    };
    let (git, autoscalers) = (DesiredReplicas::of(rendered), observed.autoscalers());
    for key in workloads(rendered) {
        let asked = Demand::of(schedules, key, target.now);
        if asked.now.is_some() {
            clocks.held.insert(key.clone());
        }
        let Some(least) = min_replicas(target, &git, observed, autoscalers.get(key), key) else {
            continue;
        };
        let is_held = least.raised.is_some_and(|it| match it.purpose {
            Purpose::Schedule => true,
            Purpose::Forecast => is_unforeseen(target, key),
            Purpose::Load => false,
        });
        if is_held {
            clocks.held.insert(key.clone());
        }
        let signal = match asked.now {
            // Another schedule may have asked for more.
            Some((replicas, since, _)) if least.surplus(replicas).is_some() => {
                over(target, key, &least, replicas, Some(since))
            }
            Some((replicas, since, hours)) => {
                let is_enough = replicas.min(least.most) <= least.replicas;
                let is_left =
                    || is_left_to_people(target, git.application, key, &least, Some(since));
                (!is_enough && !is_left()).then(|| {
                    let pods = counted(replicas as usize, "replica");
                    let evidence = format!("a schedule asks for {pods}: {hours}");
                    load_signal(
                        SignalClass::Scheduled,
                        key,
                        &least,
                        since,
                        replicas,
                        evidence,
                    )
                })
            }
            None => over(target, key, &least, 0, asked.ended),
        };
        clocks.signals.extend(signal);
    }
    clocks
}

/// Whether the load of a workload cannot be foreseen that has pods for what was: a member that has just started may not
/// know it yet.
fn is_unforeseen(target: Target<'_>, key: &ObjectKey) -> bool {
    let knows = target
        .measured
        .is_some_and(|it| it.monitor.no_forecast(key, target.now).is_none());
    follows_load(target) && !knows
}

/// Whether regraft has given a target's workloads pods ahead of their load, some time.
fn has_pods_ahead(target: Target<'_>) -> bool {
    let mut incidents = target.state.incidents.values();
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        incident.application == target.key.application
            && incident.committed_at.is_some()
            && plan.is_some_and(|plan| plan.action.scale().is_some_and(|it| it.is_ahead()))
    })
}

/// What to say of pods that no schedule asks for any more, where the monitor does not say it. `replicas` are still asked for.
fn over(
    target: Target<'_>,
    key: &ObjectKey,
    least: &MinReplicas,
    replicas: u32,
    ended: Option<Timestamp>,
) -> Option<Signal> {
    let raised = least.raised?;
    let left = least.left(replicas, raised);
    let measured = target.measured?;
    let monitor = &measured.monitor;
    let patience = target.patience();
    let follows_load = follows_load(target);
    let who = match (raised.purpose, &least.autoscaler) {
        (Purpose::Schedule, _) => "no schedule",
        (Purpose::Forecast, Some(_)) if !follows_load => "scaleAhead is off, and nothing",
        _ => return None,
    };
    // Metrics that are about to come, or missing for a moment, may say that the load is still there.
    let is_awaited = target.now < measured.since.plus(AWAITED_FOR)
        && monitor.signals(key, target.now, patience).is_none();
    // An autoscaler runs what the load needs, whatever its minimum is.
    let pods = least.autoscaler.is_none().then_some(left);
    if is_awaited
        || monitor.has_lost(key, target.now, patience)
        || monitor.needs_pods(key, pods, target.now, patience)
    {
        return None;
    }
    let pods = counted(least.replicas as usize, "replica");
    let evidence = format!("{who} asks for {pods} any more");
    let since = ended.unwrap_or_default().max(raised.at);
    let class = SignalClass::AheadOver;
    Some(load_signal(class, key, least, since, left, evidence))
}

fn follows_load(target: Target<'_>) -> bool {
    let rendered = target.base();
    rendered.is_some_and(|it| it.application.policy.scaling.ahead.is_some())
}

/// Why a workload gets no pods ahead of its load, though somebody wants it to; none where it does.
pub(crate) fn no_pods_ahead(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: &ObservedCluster,
    key: &ObjectKey,
) -> Option<String> {
    let scaling = &git.application.policy.scaling;
    let is_scheduled = scaling.schedules.iter().any(|it| it.workload == key.name);
    if scaling.ahead.is_none() && !is_scheduled {
        return None;
    }
    let autoscalers = observed.autoscalers();
    if !has_room(target) {
        let why = "too many incidents ended within two days to remember what people asked for";
        return Some(why.to_owned());
    }
    if min_replicas(target, git, observed, autoscalers.get(key), key).is_none() {
        return Some("Git does not say how many pods it has".to_owned());
    }
    let measured = target.measured?;
    let why = scaling
        .ahead
        .and_then(|_| measured.monitor.no_forecast(key, target.now));
    why.map(str::to_owned)
}

impl Demand {
    fn of(schedules: &[ScaleSchedule], workload: &ObjectKey, now: Timestamp) -> Self {
        let mut asked = Self::default();
        for schedule in schedules.iter().filter(|it| it.workload == workload.name) {
            let replicas = schedule.desired_replicas;
            match hours(schedule, now) {
                Some(Hours::Within { since, told }) => {
                    let most = asked.now.take().filter(|(most, ..)| *most >= replicas);
                    asked.now = most.or(Some((replicas, since, told)));
                }
                Some(Hours::Outside { since }) => asked.ended = asked.ended.max(since),
                None => {}
            }
        }
        asked
    }
}

fn load_signal(
    class: SignalClass,
    workload: &ObjectKey,
    least: &MinReplicas,
    since: Timestamp,
    replicas: u32,
    evidence: String,
) -> Signal {
    let autoscaler = least.autoscaler.as_ref();
    Signal::of_load(workload, autoscaler, class, since, replicas, evidence)
}
