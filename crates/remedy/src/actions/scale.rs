//! Changes the replicas of a workload, or a bound of its autoscaler.
//!
//! Guarantees: load gives a workload at most the policy's multiple of what a person asked for, and its end restores that number.
//! Assumptions: the clusters of one application share the value, so the cluster with the highest need decides.

use super::fields::in_git;
use super::raised::raised;
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::guards::{clusters, signals_of};
use crate::history::{find_object, objects_of};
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
            "regraft scales back down when the schedule ends.".to_owned()
        } else {
            "regraft scales back down once the load has been low for `scaleBackAfter`.".to_owned()
        }
    }
}

/// A draft for each workload whose pods are planned ahead or given back, the neediest first. No playbook rule chooses these.
pub(crate) fn routine_drafts(case: &Case<'_>, class: SignalClass) -> Vec<Result<Draft, Stop>> {
    let signals = strongest(case, class);
    if signals.is_empty() {
        let message = "the clusters share one replica count, and do not all need it changed";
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
        raise.map_or(from, |raise| raise.from),
    );
    let pods = facts::PODS.of(signal).unwrap_or(from).max(from);
    let to = signal.replicas.min(ceiling);
    if to <= pods {
        let message = format!(
            "{}; {pods} pods are running, and regraft may raise the autoscaler's minimum only to {ceiling}: raise scaleLimit of policy {}, or the maximum of {autoscaler}",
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

/// A workload that has always had one pod may not work with several. A person has to approve that once.
fn risk(case: &Case<'_>, scale: &Scale) -> Option<String> {
    // An autoscaler or a schedule shows that a person allows several pods.
    let is_allowed = scale.bound == Bound::Least || scale.purpose == Purpose::Schedule;
    let has_run = |incident: &&Incident| {
        let done = incident.plan.as_ref().and_then(|plan| plan.action.scale());
        let is_scale_up =
            done.is_some_and(|done| done.object() == scale.object() && done.to > done.from);
        // The pods were healthy side by side, whether or not they were enough.
        let was_healthy = |outcome: &Outcome| {
            matches!(
                outcome.kind,
                OutcomeKind::Verified | OutcomeKind::Unverified
            )
        };
        is_scale_up && incident.outcome.as_ref().is_some_and(was_healthy)
    };
    let is_first = || !case.incidents.iter().any(has_run);
    (scale.from <= 1 && scale.to > scale.from && !is_allowed && is_first()).then(|| {
        format!(
            "{} has only ever run one pod, so it may not be safe to run several",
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
    if signal.autoscaler.is_none() && scale_targets(objects_of(rendered)).contains(&signal.workload)
    {
        return Err(Stop::superseded(
            case,
            "an autoscaler controls its replicas",
        ));
    }
    let object = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    let bound = match signal.autoscaler {
        Some(_) if class.is_ahead() => Bound::Least,
        _ => Bound::Most,
    };
    let found = find_object(rendered, object).ok_or_else(|| not_in_files(signal, bound))?;
    let from = bound.of(found);
    let incidents = case.incidents.iter().copied();
    let raise = raised(incidents, &case.application.name, object, bound, from);
    let original = raise.as_ref().map_or(from, |raise| raise.from);
    let is_over = class.is_over();
    let (wanted, most) = if is_over {
        // Another schedule may still ask for some.
        let left = original.max(signal.replicas);
        (left, left)
    } else {
        let ceiling = most(case.application, found, bound, original);
        (signal.replicas, ceiling)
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
        let why = format!("Git already specifies {}", scale.in_words(from));
        return Err(Stop::superseded(case, &why));
    }
    let min_replicas = match (&signal.autoscaler, bound) {
        (Some(_), Bound::Most) => Bound::Least.of(found),
        _ => 0,
    };
    if scale.to < min_replicas {
        let why = format!(
            "Git specifies at least {}",
            counted(min_replicas as usize, "replica")
        );
        return Err(Stop::superseded(case, &why));
    }
    if scale.to <= from && !is_over {
        return Err(if class.is_ahead() {
            // Nothing is wrong yet, so nobody is paged.
            Stop::superseded(case, "the policy allows no more pods")
        } else {
            at_limit(case, &scale, signal)
        });
    }
    Ok(scale)
}

/// The most replicas that the policy allows in an object, given the count that a person set.
#[must_use]
pub fn most(application: &Application, object: &Object, bound: Bound, original: u32) -> u32 {
    let factor = application.policy.scaling.limit;
    match bound {
        Bound::Most => original.saturating_mul(factor),
        // A minimum of zero counts as one, because load starts a pod.
        Bound::Least => {
            let most = original.max(1).saturating_mul(factor);
            most.min(Bound::Most.of(object))
        }
    }
}

/// The strongest signal of each workload, the neediest first. One cluster can ask for more pods; fewer need all clusters.
pub(crate) fn strongest<'a>(case: &'a Case<'_>, class: SignalClass) -> Vec<&'a Signal> {
    let mut by_workload: BTreeMap<&ObjectKey, (usize, &Signal)> = BTreeMap::new();
    let all = SignalClass::ALL.iter();
    for (_, signal) in all.flat_map(|class| signals_of(case, *class)) {
        if !signal.says(class) {
            continue;
        }
        let (agree, strongest) = by_workload.entry(&signal.workload).or_insert((0, signal));
        *agree += 1;
        if signal.replicas > strongest.replicas {
            *strongest = signal;
        }
    }
    // A cluster that is away may need the pods.
    let all = clusters(case).count() + crate::guards::away(case).count();
    let agreed = by_workload
        .into_values()
        .filter(|(agree, _)| !class.is_over() || *agree == all);
    let mut agreed: Vec<_> = agreed.map(|(_, signal)| signal).collect();
    let is_unplanned = |signal: &Signal| !is_planned(case, &signal.workload);
    agreed.sort_by_key(|signal| (is_unplanned(signal), Reverse(signal.replicas)));
    agreed
}

fn not_in_files(signal: &Signal, bound: Bound) -> Stop {
    let why = match &signal.autoscaler {
        None => format!("{} is not in Git any more", signal.workload),
        Some(autoscaler) => format!(
            "{}; {autoscaler} is not in the application's files: set its `{}` to {} in the tool that creates it",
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
            "{}. This load needs {}, but Git sets {}. Policy `{}` lets regraft go only up to \
             {} times the original value. Raise `{field}` of {object}, or `scaleLimit` in the policy",
            signal.evidence,
            counted(signal.replicas as usize, "replica"),
            scale.in_words(scale.from),
            policy.name,
            policy.scaling.limit
        ),
    )
}
