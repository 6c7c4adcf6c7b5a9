//! Scaling by schedule, and scaling back after load that was expected.
//!
//! Expected flow: a schedule of the Application -> its hours, by the clock -> signals, beside those of metrics.
//! Guarantees: schedules need no metrics. With metrics, regraft removes no pods whose load would overload the others.
//! Assumptions: the monitor reports when expected load is over.

use super::replicas::{
    DesiredReplicas, MinReplicas, is_scale_up_vetoed, keeps_enough_incidents, min_replicas,
    workloads,
};
use crate::{ObservedCluster, Rendered, Target};
use regraft_model::config::ScaleSchedule;
use regraft_model::plan::Purpose;
use regraft_model::text::counted;
use regraft_model::{ObjectKey, Seconds, Signal, SignalClass, Timestamp};
use regraft_render::{Hours, hours};
use std::collections::BTreeSet;

/// After this time without metrics, regraft assumes that a cluster has none, and follows the clock alone.
const AWAITED_FOR: Seconds = Seconds(3600);

/// The signals that schedules give for a target's workloads.
#[derive(Debug, Default)]
pub(crate) struct ScheduleSignals {
    pub(crate) signals: Vec<Signal>,
    /// The workloads that only a schedule may scale back, not their load.
    held: BTreeSet<ObjectKey>,
}

/// The combined demand of a workload's schedules.
#[derive(Debug, Default)]
struct Demand {
    /// The active schedule with the most replicas: that number, its start, and its hours as text.
    now: Option<(u32, Timestamp, String)>,
    /// When the last inactive schedule ended.
    ended: Option<Timestamp>,
}

impl ScheduleSignals {
    /// Whether a signal of the monitor counts.
    pub(crate) fn allows(&self, signal: &Signal) -> bool {
        // The maximum of an autoscaler is for surges only.
        let is_by_schedule = match signal.class {
            SignalClass::SurgeOver => signal.autoscaler.is_none(),
            class => class == SignalClass::AheadOver,
        };
        !is_by_schedule || !self.held.contains(&signal.workload)
    }
}

pub(crate) fn schedule_signals(target: Target<'_>, rendered: &Rendered) -> ScheduleSignals {
    let mut scheduled = ScheduleSignals::default();
    let schedules = &rendered.application.policy.scaling.schedules;
    let is_relevant = !schedules.is_empty() || has_pods_ahead(target);
    let Some(observed) = target.observed.filter(|_| is_relevant) else {
        return scheduled;
    };
    let (git, autoscalers) = (
        DesiredReplicas::of(target, rendered),
        observed.autoscalers(),
    );
    for key in workloads(rendered) {
        let demand = Demand::of(schedules, key, target.now);
        if demand.now.is_some() {
            scheduled.held.insert(key.clone());
        }
        let Some(minimum) = min_replicas(target, &git, observed, autoscalers.get(key), key) else {
            continue;
        };
        let is_held = minimum.raised.is_some_and(|raised| match raised.purpose {
            Purpose::Schedule => true,
            Purpose::Forecast => lacks_forecast(target, key),
            Purpose::Load | Purpose::Failover => false,
        });
        if is_held {
            scheduled.held.insert(key.clone());
        }
        let signal = match demand.now {
            // Another schedule may have asked for more.
            Some((replicas, since, _)) if minimum.surplus(replicas).is_some() => {
                scale_back_signal(target, key, &minimum, replicas, Some(since))
            }
            Some((replicas, since, hours)) => {
                let is_enough = replicas.min(minimum.most) <= minimum.replicas;
                let is_vetoed =
                    || is_scale_up_vetoed(target, git.application, key, &minimum, Some(since));
                (!is_enough && !is_vetoed()).then(|| {
                    let pods = counted(replicas as usize, "replica");
                    let evidence = format!("a schedule requires {pods}: {hours}");
                    load_signal(
                        SignalClass::Scheduled,
                        key,
                        &minimum,
                        since,
                        replicas,
                        evidence,
                    )
                })
            }
            None => scale_back_signal(target, key, &minimum, 0, demand.ended),
        };
        scheduled.signals.extend(signal);
    }
    scheduled
}

/// Whether a workload scales ahead of its load, but has no forecast. A member that has just started may lack one.
fn lacks_forecast(target: Target<'_>, key: &ObjectKey) -> bool {
    let has_forecast = target
        .measured
        .is_some_and(|measured| measured.monitor.no_forecast(key, target.now).is_none());
    follows_load(target) && !has_forecast
}

/// Whether regraft has ever scaled a workload of the target ahead of its load.
fn has_pods_ahead(target: Target<'_>) -> bool {
    let mut incidents = target.state.incidents.values();
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        incident.application == target.key.application
            && incident.committed_at.is_some()
            && plan.is_some_and(|plan| plan.action.scale().is_some_and(|scale| scale.is_ahead()))
    })
}

/// The signal to remove pods that no schedule needs any more, unless the monitor gives it. `replicas` are still needed.
fn scale_back_signal(
    target: Target<'_>,
    key: &ObjectKey,
    minimum: &MinReplicas,
    replicas: u32,
    ended: Option<Timestamp>,
) -> Option<Signal> {
    let raised = minimum.raised?;
    let left = minimum.left(replicas, raised);
    let measured = target.measured?;
    let monitor = &measured.monitor;
    let patience = target.patience();
    let follows_load = follows_load(target);
    let subject = match (raised.purpose, &minimum.autoscaler) {
        (Purpose::Schedule, _) => "no schedule",
        (Purpose::Forecast, Some(_)) if !follows_load => "scaleAhead is off, and nothing",
        _ => return None,
    };
    // Late or briefly missing metrics may show that the load is still there.
    let is_awaited = target.now < measured.since.plus(AWAITED_FOR)
        && monitor.signals(key, target.now, patience).is_none();
    // An autoscaler covers the load at any minimum.
    let pods = minimum.autoscaler.is_none().then_some(left);
    if is_awaited
        || monitor.has_lost(key, target.now, patience)
        || monitor.needs_pods(key, pods, target.now, patience)
    {
        return None;
    }
    let pods = counted(minimum.replicas as usize, "replica");
    let evidence = format!("{subject} requires {pods} any more");
    let since = ended.unwrap_or_default().max(raised.at);
    let class = SignalClass::AheadOver;
    Some(load_signal(class, key, minimum, since, left, evidence))
}

fn follows_load(target: Target<'_>) -> bool {
    let rendered = target.base();
    rendered.is_some_and(|rendered| rendered.application.policy.scaling.ahead.is_some())
}

/// Why regraft cannot scale a workload ahead of its load, although its policy asks for that.
pub(crate) fn no_pods_ahead(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: &ObservedCluster,
    key: &ObjectKey,
) -> Option<String> {
    let scaling = &git.application.policy.scaling;
    let is_scheduled = scaling
        .schedules
        .iter()
        .any(|schedule| schedule.workload == key.name);
    if scaling.ahead.is_none() && !is_scheduled {
        return None;
    }
    let autoscalers = observed.autoscalers();
    if !keeps_enough_incidents(target) {
        let why = "regraft has discarded some incidents of the last two days, so it cannot tell whether a user vetoed this scaling";
        return Some(why.to_owned());
    }
    if min_replicas(target, git, observed, autoscalers.get(key), key).is_none() {
        return Some("Git does not specify its replica count".to_owned());
    }
    let measured = target.measured?;
    let why = scaling
        .ahead
        .and_then(|_| measured.monitor.no_forecast(key, target.now));
    why.map(str::to_owned)
}

impl Demand {
    fn of(schedules: &[ScaleSchedule], workload: &ObjectKey, now: Timestamp) -> Self {
        let mut demand = Self::default();
        for schedule in schedules
            .iter()
            .filter(|schedule| schedule.workload == workload.name)
        {
            let replicas = schedule.desired_replicas;
            match hours(schedule, now) {
                Some(Hours::Within {
                    since,
                    told: description,
                }) => {
                    let most = demand.now.take().filter(|(most, ..)| *most >= replicas);
                    demand.now = most.or(Some((replicas, since, description)));
                }
                Some(Hours::Outside { since }) => demand.ended = demand.ended.max(since),
                None => {}
            }
        }
        demand
    }
}

fn load_signal(
    class: SignalClass,
    workload: &ObjectKey,
    minimum: &MinReplicas,
    since: Timestamp,
    replicas: u32,
    evidence: String,
) -> Signal {
    let autoscaler = minimum.autoscaler.as_ref();
    Signal::of_load(workload, autoscaler, class, since, replicas, evidence)
}
