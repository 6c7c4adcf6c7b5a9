//! Changes the replicas of a workload, or a bound of its autoscaler.
//!
//! Guarantees: load gives a workload at most the policy's multiple of what a person asked for, and its end restores that number.
//! Assumptions: clusters that share the files share the value, so the one that needs most decides.

use super::fields::in_git;
use super::raised::raised;
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::guards::{clusters, signals_of};
use crate::ladder::is_planned;
use regraft_diff::scale_targets;
use regraft_model::Application;
use regraft_model::incident::{Outcome, OutcomeKind};
use regraft_model::plan::{Action, Bound, Purpose, Scale};
use regraft_model::text::counted;
use regraft_model::{Incident, Object, ObjectKey, Remedy, Signal, SignalClass, facts};
use regraft_render::{Rendered, manifests};
use std::cmp::Reverse;
use std::collections::BTreeMap;

pub(super) struct ScaleHorizontal;

impl Repair for ScaleHorizontal {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("scale up", "scaled up", ""),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        if signal.replicas == 0 {
            return Err(trigger.not_for(Remedy::ScaleHorizontal));
        }
        match &signal.autoscaler {
            Some(autoscaler) if facts::BOUND.of(signal) == Some(Bound::Least) => {
                raise_minimum(case, signal, autoscaler)
            }
            _ => set_replicas(case, signal.class, signal),
        }
    }

    fn advice(&self, incident: &Incident) -> String {
        let scale = incident.plan.as_ref().and_then(|plan| plan.action.scale());
        if scale.is_some_and(|scale| scale.purpose == Purpose::Schedule) {
            "regraft takes the replicas back when the schedule ends.".to_owned()
        } else {
            "regraft takes the replicas back once the load is gone for `scaleBackAfter`.".to_owned()
        }
    }
}

/// A draft for each workload whose pods are planned ahead or given back, the neediest first. No playbook rule chooses these.
pub(crate) fn routine_drafts(case: &Case<'_>, class: SignalClass) -> Vec<Result<Draft, Stop>> {
    let signals = strongest(case, class);
    if signals.is_empty() {
        let message = "no workload needs another number of pods in all of its clusters";
        return vec![Err(Stop::escalate("NotAgreed", message))];
    }
    let draft = |signal| set_replicas(case, class, signal);
    signals.into_iter().map(draft).collect()
}

/// The number of pods that a signal asks for, within the policy's limit.
fn set_replicas(case: &Case<'_>, class: SignalClass, signal: &Signal) -> Result<Draft, Stop> {
    let rendered = manifests(case.application, &case.history.tip);
    let scale = next_scale(case, class, signal, &rendered)?;
    let risk = risk(case, &scale);
    Ok(Draft::new(Action::Scale(scale)).with_risk(risk))
}

/// An autoscaler below its maximum would remove new pods again, so its minimum rises.
fn raise_minimum(case: &Case<'_>, signal: &Signal, autoscaler: &ObjectKey) -> Result<Draft, Stop> {
    let found = in_git(case, signal, autoscaler)?;
    let from = Bound::Least.of(&found);
    let incidents = case.incidents.iter().copied();
    let raise = raised(
        incidents,
        &case.application.name,
        autoscaler,
        Bound::Least,
        from,
    );
    let ceiling = most(
        case.application,
        &found,
        Bound::Least,
        raise.map_or(from, |it| it.from),
    );
    let pods = facts::PODS.of(signal).unwrap_or(from).max(from);
    let to = signal.replicas.min(ceiling);
    if to <= pods {
        let message = format!(
            "{}; {pods} pods run, and scaleLimit of policy {} and the maximum of {autoscaler} allow a minimum of {ceiling}: raise one of them",
            signal.evidence, case.application.policy.name
        );
        return Err(Stop::escalate("AtLimit", message));
    }
    let scale = Scale {
        workload: signal.workload.clone(),
        autoscaler: Some(autoscaler.clone()),
        bound: Bound::Least,
        purpose: Purpose::Load,
        from,
        to,
    };
    Ok(Draft::new(Action::Scale(scale)))
}

/// A workload that always had one pod may not work with several: that is for a person to say, once.
fn risk(case: &Case<'_>, scale: &Scale) -> Option<String> {
    // An autoscaler that may run several is told so, and so is a schedule.
    let is_told = scale.bound == Bound::Least || scale.purpose == Purpose::Schedule;
    let has_run = |incident: &&Incident| {
        let done = incident.plan.as_ref().and_then(|plan| plan.action.scale());
        let is_it = done.is_some_and(|done| done.object() == scale.object() && done.to > done.from);
        // The pods were healthy side by side, whether or not they were enough.
        let was_healthy = |outcome: &Outcome| {
            matches!(
                outcome.kind,
                OutcomeKind::Verified | OutcomeKind::Unverified
            )
        };
        is_it && incident.outcome.as_ref().is_some_and(was_healthy)
    };
    let is_first = || !case.incidents.iter().any(has_run);
    (scale.from <= 1 && scale.to > scale.from && !is_told && is_first()).then(|| {
        format!(
            "{} has run as one pod only: nobody showed yet that several can share its work",
            scale.workload
        )
    })
}

fn next_scale(
    case: &Case<'_>,
    class: SignalClass,
    signal: &Signal,
    rendered: &Rendered,
) -> Result<Scale, Stop> {
    let objects = || rendered.objects.iter().map(|one| &one.object);
    if signal.autoscaler.is_none() && scale_targets(objects()).contains(&signal.workload) {
        return Err(Stop::superseded(
            case,
            "an autoscaler decides about its replicas",
        ));
    }
    let object = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    let bound = match signal.autoscaler {
        Some(_) if class.is_ahead() => Bound::Least,
        _ => Bound::Most,
    };
    let found = objects().find(|one| one.key() == *object);
    let found = found.ok_or_else(|| not_in_files(signal, bound))?;
    let from = bound.of(found);
    let incidents = case.incidents.iter().copied();
    let raise = raised(incidents, &case.application.name, object, bound, from);
    let asked = raise.as_ref().map_or(from, |raise| raise.from);
    let is_over = class.is_over();
    let (wanted, most) = match is_over {
        // Another schedule may still ask for some.
        true => {
            let left = asked.max(signal.replicas);
            (left, left)
        }
        false => (signal.replicas, most(case.application, found, bound, asked)),
    };
    let scale = Scale {
        workload: signal.workload.clone(),
        autoscaler: signal.autoscaler.clone(),
        bound,
        purpose: match class {
            SignalClass::LoadAhead => Purpose::Forecast,
            SignalClass::Scheduled => Purpose::Schedule,
            _ if is_over => raise.map_or(Purpose::Load, |raise| raise.purpose),
            _ => Purpose::Load,
        },
        from,
        to: wanted.min(most),
    };
    if wanted == from || (wanted < from) != is_over {
        let why = format!("Git already asks for {}", scale.in_words(from));
        return Err(Stop::superseded(case, &why));
    }
    let least = match (&signal.autoscaler, bound) {
        (Some(_), Bound::Most) => Bound::Least.of(found),
        _ => 0,
    };
    if scale.to < least {
        let why = format!(
            "Git asks for at least {}",
            counted(least as usize, "replica")
        );
        return Err(Stop::superseded(case, &why));
    }
    if scale.to <= from && !is_over {
        return Err(match class.is_ahead() {
            // Nothing is wrong yet: nobody is woken for it.
            true => Stop::superseded(case, "the policy allows no more pods"),
            false => at_limit(case, &scale, signal),
        });
    }
    Ok(scale)
}

/// The most replicas that a policy lets regraft ask for in an object, where a person asked for so many.
#[must_use]
pub fn most(application: &Application, object: &Object, bound: Bound, asked: u32) -> u32 {
    let times = application.policy.scaling.limit;
    match bound {
        Bound::Most => asked.saturating_mul(times),
        // One that may run none has pods once there is load.
        Bound::Least => {
            let most = asked.max(1).saturating_mul(times);
            most.min(Bound::Most.of(object))
        }
    }
}

/// The signals of the workloads, by how much they need it: more pods in any cluster, fewer in all of them.
fn strongest<'a>(case: &'a Case<'_>, class: SignalClass) -> Vec<&'a Signal> {
    let mut told: BTreeMap<&ObjectKey, (usize, &Signal)> = BTreeMap::new();
    let all = SignalClass::ALL.iter();
    for (_, signal) in all.flat_map(|it| signals_of(case, *it)) {
        if !signal.says(class) {
            continue;
        }
        let (agree, strongest) = told.entry(&signal.workload).or_insert((0, signal));
        *agree += 1;
        if signal.replicas > strongest.replicas {
            *strongest = signal;
        }
    }
    let all = clusters(case).count();
    let agreed = told
        .into_values()
        .filter(|(agree, _)| !class.is_over() || *agree == all);
    let mut agreed: Vec<_> = agreed.map(|(_, signal)| signal).collect();
    agreed.sort_by_key(|it| (!is_planned(case, &it.workload), Reverse(it.replicas)));
    agreed
}

fn not_in_files(signal: &Signal, bound: Bound) -> Stop {
    let why = match &signal.autoscaler {
        None => format!("{} is not in Git any more", signal.workload),
        Some(autoscaler) => format!(
            "{}; {autoscaler} is not in the application's files: set its `{}` to {} where it is made",
            signal.evidence,
            bound.field(autoscaler),
            signal.replicas
        ),
    };
    Stop::escalate("NotInFiles", why)
}

fn at_limit(case: &Case<'_>, scale: &Scale, signal: &Signal) -> Stop {
    let policy = &case.application.policy;
    let object = scale.object();
    let field = scale.bound.field(object);
    Stop::escalate(
        "AtLimit",
        format!(
            "{}; {} would carry that, but Git asks for {}, and scaleLimit of policy {} allows no more than {} times what \
             a person asked for: raise `{field}` of {object}, or the limit",
            signal.evidence,
            counted(signal.replicas as usize, "replica"),
            scale.in_words(scale.from),
            policy.name,
            policy.scaling.limit
        ),
    )
}
