//! Changes the replicas of a workload, or a bound of its autoscaler.
//!
//! Guarantees: load gives a workload at most the policy's multiple of what a person asked for, and its end restores that number.
//! Assumptions: clusters that share the value in the manifests get what the neediest of them needs.

use super::counts::{count, in_cluster, is_scaled_alone, rescale};
use super::fields::in_git;
use super::raised::{Raised, raised, raised_in};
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
use regraft_model::{
    ClusterName, Incident, Object, ObjectKey, Remedy, Signal, SignalClass, TargetKey, facts,
};
use regraft_render::{Rendered, manifests};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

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
        set_replicas(case, signal.class, signal)
    }

    fn advice(&self, incident: &Incident) -> String {
        let scale = incident.plan.as_ref().and_then(|plan| plan.action.scale());
        let when = match scale.map(|scale| scale.purpose) {
            Some(Purpose::Schedule) => "when the schedule ends",
            Some(Purpose::Failover) => {
                "once the lost cluster is back, or if its load does not come"
            }
            _ => "once the load has been low for `scaleBackAfter`",
        };
        format!("regraft scales back down {when}.")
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

/// The number of pods that a signal asks for, within the policy's limit. Clusters that scale alone each get their own.
fn set_replicas(case: &Case<'_>, class: SignalClass, signal: &Signal) -> Result<Draft, Stop> {
    let rendered = manifests(case.application, &case.history.tip);
    let alone = saying(case, class).filter(|(cluster, other)| {
        other.workload == signal.workload && is_scaled_alone(case, cluster, other)
    });
    let alone = Vec::from_iter(alone);
    let action = if alone.is_empty() {
        Action::Scale(next_scale(case, class, (None, signal), &rendered)?.0)
    } else {
        let counts = alone.into_iter().map(|(cluster, signal)| {
            let (scale, written) = next_scale(case, class, (Some(cluster), signal), &rendered)?;
            Ok(count(case, cluster, &written, scale))
        });
        rescale(case, counts, BTreeSet::new())?
    };
    let risk = action.scales().find_map(|scale| risk(case, scale));
    Ok(Draft::new(action).with_risk(risk))
}

/// A signal, with its cluster if that scales alone.
type Need<'a> = (Option<&'a ClusterName>, &'a Signal);

/// The scaling for a signal, and its object in the manifests.
fn next_scale(
    case: &Case<'_>,
    class: SignalClass,
    need: Need<'_>,
    rendered: &Rendered,
) -> Result<(Scale, Object), Stop> {
    let (cluster, signal) = need;
    if signal.autoscaler.is_none() && scale_targets(objects_of(rendered)).contains(&signal.workload)
    {
        return Err(Stop::superseded(
            case,
            "an autoscaler controls its replicas",
        ));
    }
    let raises_minimum = facts::BOUND.of(signal) == Some(Bound::Least);
    let (written, bound) = match &signal.autoscaler {
        Some(autoscaler) if raises_minimum => (in_git(case, signal, autoscaler)?, Bound::Least),
        autoscaler => {
            let bound = if autoscaler.is_some() && class.is_ahead() {
                Bound::Least
            } else {
                Bound::Most
            };
            let found = find_object(rendered, autoscaler.as_ref().unwrap_or(&signal.workload));
            (
                found.ok_or_else(|| not_in_files(signal, bound))?.clone(),
                bound,
            )
        }
    };
    let found = cluster.map_or(Cow::Borrowed(&written), |cluster| {
        in_cluster(case.application, cluster, &written)
    });
    let (incidents, name, from) = (
        case.incidents.iter().copied(),
        &case.application.name,
        bound.of(&found),
    );
    let raise = match cluster {
        Some(cluster) => raised_in(
            incidents,
            &TargetKey::new(name, cluster),
            &found.key(),
            bound,
            from,
        ),
        None => raised(incidents, name, &found.key(), bound, from),
    };
    let scale = match &signal.autoscaler {
        Some(autoscaler) if raises_minimum => {
            higher_minimum(case, signal, (autoscaler, &found), raise)?
        }
        _ => other_count(case, class, signal, (&found, bound), raise)?,
    };
    Ok((scale, written))
}

/// An autoscaler below its maximum would remove new pods again, so its minimum rises.
fn higher_minimum(
    case: &Case<'_>,
    signal: &Signal,
    (autoscaler, found): (&ObjectKey, &Object),
    raise: Option<Raised>,
) -> Result<Scale, Stop> {
    let from = Bound::Least.of(found);
    let ceiling = most(
        case.application,
        found,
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
    Ok(Scale {
        workload: signal.workload.clone(),
        autoscaler: Some(autoscaler.clone()),
        bound: Bound::Least,
        purpose: Purpose::Load,
        from,
        to,
    })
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

fn other_count(
    case: &Case<'_>,
    class: SignalClass,
    signal: &Signal,
    (found, bound): (&Object, Bound),
    raise: Option<Raised>,
) -> Result<Scale, Stop> {
    let from = bound.of(found);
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

/// The strongest signal of each workload, the neediest first. One cluster can ask for more pods; fewer need all that share them.
pub(crate) fn strongest<'a>(case: &'a Case<'_>, class: SignalClass) -> Vec<&'a Signal> {
    let mut by_workload: BTreeMap<&ObjectKey, (usize, &Signal)> = BTreeMap::new();
    let mut alone = BTreeSet::new();
    for (cluster, signal) in saying(case, class) {
        alone.extend(is_scaled_alone(case, cluster, signal).then_some(&signal.workload));
        let (agree, strongest) = by_workload.entry(&signal.workload).or_insert((0, signal));
        *agree += 1;
        if signal.replicas > strongest.replicas {
            *strongest = signal;
        }
    }
    // A cluster that is away may need the pods.
    let all = clusters(case).count() + crate::guards::away(case).count();
    let agreed = by_workload.into_values().filter(|(agree, signal)| {
        !class.is_over() || *agree == all || alone.contains(&signal.workload)
    });
    let mut agreed: Vec<_> = agreed.map(|(_, signal)| signal).collect();
    let is_unplanned = |signal: &Signal| !is_planned(case, &signal.workload);
    agreed.sort_by_key(|signal| (is_unplanned(signal), Reverse(signal.replicas)));
    agreed
}

/// The signals that call for the same action as `class`.
fn saying<'a>(
    case: &'a Case<'_>,
    class: SignalClass,
) -> impl Iterator<Item = (&'a ClusterName, &'a Signal)> {
    let all = SignalClass::ALL
        .iter()
        .flat_map(move |class| signals_of(case, *class));
    all.filter(move |(_, signal)| signal.says(class))
}

pub(crate) fn not_in_files(signal: &Signal, bound: Bound) -> Stop {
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

pub(crate) fn at_limit(case: &Case<'_>, scale: &Scale, signal: &Signal) -> Stop {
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
