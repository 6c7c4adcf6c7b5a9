//! More pods in the remaining clusters when one is lost, and their removal.
//!
//! ```text
//! signals of one application ── counts ──> the pipeline ──> Decision ─┐
//!                                        the same for each application ┴─ join ──> one plan
//! ```
//!
//! Guarantees: each application passes its own guards. No storm, unverified release, cooldown or other repair delays the pods.

mod join;

pub use join::{Part, has_considered, join};

use crate::actions::counts::{count, in_cluster, rescale};
use crate::actions::raised::{before_failover, raised_in};
use crate::actions::{Draft, scale};
use crate::case::{Case, Decision, Stop};
use crate::guards::{self, signals_of};
use crate::history::find_object;
use crate::ladder::without_alternatives;
use crate::pipeline::run_draft;
use regraft_model::overrides::bounds_of;
use regraft_model::plan::{Answer, Bound, Count, Purpose, Scale};
use regraft_model::{ClusterName, Guard, GuardResult, Signal, SignalClass, TargetKey, facts};
use regraft_render::{Rendered, manifests};

/// Decides about the workloads of one application.
pub(crate) fn decide(
    case: &Case<'_>,
    class: SignalClass,
    mut results: Vec<GuardResult>,
) -> Decision {
    let rendered = manifests(case.application, &case.history.tip);
    let signals = signals_of(case, class)
        .filter(|(cluster, _)| guards::is_seen(guards::status(case, cluster)));
    let signals = Vec::from_iter(signals);
    let lost = signals
        .iter()
        .filter_map(|(_, signal)| facts::LOST.of(signal));
    let lost = lost.flatten().map(ClusterName).collect();
    let counts = signals.iter().flat_map(|(cluster, signal)| {
        match counts(case, &rendered, cluster, signal) {
            Ok(counts) => counts.into_iter().map(Ok).collect(),
            Err(stop) => vec![Err(stop)],
        }
    });
    let draft = rescale(case, counts, lost).map(Draft::new);
    results.push(guards::result(
        Guard::Evidence,
        Answer::Passed,
        "regraft can see the clusters that it scales",
    ));
    without_alternatives(run_draft(case, draft, results))
}

/// The counts for one signal. An autoscaler's minimum never passes its maximum, also not between two of them.
fn counts(
    case: &Case<'_>,
    rendered: &Rendered,
    cluster: &ClusterName,
    signal: &Signal,
) -> Result<Vec<Count>, Stop> {
    let key = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    let written =
        find_object(rendered, key).ok_or_else(|| scale::not_in_files(signal, Bound::Least))?;
    let object = in_cluster(case.application, cluster, written);
    let (target, incidents) = (TargetKey::new(&case.application.name, cluster), || {
        case.incidents.iter().copied()
    });
    let scale = |bound: Bound, to| Scale {
        workload: signal.workload.clone(),
        autoscaler: signal.autoscaler.clone(),
        bound,
        purpose: Purpose::Failover,
        from: bound.of(&object),
        to,
    };
    let bounds = bounds_of(key).iter().copied();
    let scales: Vec<Scale> = if signal.class == SignalClass::FailoverOver {
        let back = |bound: Bound| {
            Some(scale(
                bound,
                before_failover(incidents(), &target, key, bound, bound.of(&object))?,
            ))
        };
        bounds.rev().filter_map(back).collect()
    } else {
        let maximum = Bound::Most.of(&object);
        let original = raised_in(incidents(), &target, key, Bound::Most, maximum)
            .map_or(maximum, |raised| raised.from);
        let allowed = scale::most(case.application, &object, Bound::Most, original);
        let scales = bounds.map(|bound| scale(bound, signal.replicas.min(allowed)));
        let raises = Vec::from_iter(scales.filter(Scale::is_raise));
        if raises.is_empty() && signal.replicas > maximum {
            return Err(scale::at_limit(case, &scale(Bound::Most, allowed), signal));
        }
        raises
    };
    Ok(scales
        .into_iter()
        .map(|scale| count(case, cluster, written, scale))
        .collect())
}
