//! How many pods a workload is to have.

use super::raised::raised;
use super::{Need, answered, is_planned};
use crate::case::{Case, Stop};
use crate::edit::identity;
use crate::guards::{clusters, signals_of};
use regraft_diff::scale_targets;
use regraft_model::incident::{Outcome, OutcomeKind};
use regraft_model::plan::{Action, Bound, Purpose, Scale};
use regraft_model::text::counted;
use regraft_model::{
    Application, ApplicationName, Incident, Object, ObjectKey, Seconds, Signal, SignalClass,
    Timestamp,
};
use regraft_render::{Rendered, manifests};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A person who takes pods back that regraft gave ahead of the load is left alone for so long: the next morning is another day.
const UNWANTED_FOR: Seconds = Seconds(20 * 3600);

/// A workload that always had one pod may not work with several: that is for a person to say, once.
fn danger(case: &Case<'_>, scale: &Scale) -> Option<String> {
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

/// The number of pods that a signal asks for, within the policy's limit.
pub(crate) fn need(case: &Case<'_>, signal: &Signal) -> Need {
    let rendered = manifests(case.application, &case.history.tip);
    let scale = need_of(case, signal.class, signal, &rendered)?;
    let danger = danger(case, &scale);
    Ok((Action::Scale(scale), danger))
}

/// What the clusters together ask for, within what the policy allows: the workload that needs it most comes first.
pub(super) fn needs(case: &Case<'_>, class: SignalClass) -> Vec<Need> {
    let rendered = manifests(case.application, &case.history.tip);
    let need = |signal| {
        let scale = need_of(case, class, signal, &rendered)?;
        let danger = danger(case, &scale);
        Ok((Action::Scale(scale), danger))
    };
    let needs: Vec<Need> = strongest(case, class).into_iter().map(need).collect();
    match needs.is_empty() {
        true => vec![Err(Stop::escalate(
            "NotAgreed",
            "no workload needs another number of pods in all of its clusters",
        ))],
        false => needs,
    }
}

fn need_of(
    case: &Case<'_>,
    class: SignalClass,
    signal: &Signal,
    rendered: &Rendered,
) -> Result<Scale, Stop> {
    let objects = || rendered.objects.iter().map(|one| &one.object);
    if signal.autoscaler.is_none() && scale_targets(objects()).contains(&signal.workload) {
        return Err(answered(case, "an autoscaler decides about its replicas"));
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
        return Err(answered(case, &why));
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
        return Err(answered(case, &why));
    }
    if scale.to <= from && !is_over {
        return Err(match class.is_ahead() {
            // Nothing is wrong yet: nobody is woken for it.
            true => answered(case, "the policy allows no more pods"),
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

/// Whether a person took back, or forbade, what regraft gave for the same purpose since a moment, and Git asks for the same
/// number as then.
pub fn is_unwanted<'a>(
    mut incidents: impl Iterator<Item = &'a Incident>,
    is_vetoed: impl Fn(&str) -> bool,
    application: &ApplicationName,
    scale: &Scale,
    since: Timestamp,
) -> bool {
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        let plan = plan.filter(|_| incident.application == *application);
        plan.is_some_and(|plan| {
            let is_same = plan.action.scale().is_some_and(|done| {
                done.object() == scale.object()
                    && (done.bound, done.purpose, done.from)
                        == (scale.bound, scale.purpose, scale.from)
                    && done.to > done.from
            });
            is_same
                && incident.committed_at.or(incident.ended_at) >= Some(since)
                && is_vetoed(&identity(plan))
        })
    })
}

/// Since when a person's word against pods for this purpose holds: for a schedule since it began last.
#[must_use]
pub fn unwanted_since(now: Timestamp, purpose: Purpose, began: Timestamp) -> Timestamp {
    match purpose {
        Purpose::Schedule => began,
        Purpose::Load | Purpose::Forecast => Timestamp(now.0 - UNWANTED_FOR.as_millis()),
    }
}

/// The same as a guard asks it.
pub(crate) fn is_left_to_people(case: &Case<'_>, scale: &Scale) -> bool {
    let told = signals_of(case, SignalClass::Scheduled);
    let told = told.filter(|(_, signal)| signal.workload == scale.workload);
    let began = told.map(|(_, signal)| signal.since).min();
    let since = unwanted_since(case.now, scale.purpose, began.unwrap_or_default());
    let incidents = case.incidents.iter().copied();
    let is_vetoed = |identity: &str| case.vetoes.contains(identity);
    scale.to > scale.from && is_unwanted(incidents, is_vetoed, &case.application.name, scale, since)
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
