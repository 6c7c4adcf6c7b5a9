//! The notices about a cluster's nodes, and the claims of other controllers on any target.

use super::notices::known_since;
use crate::{Feature, ObservedCluster, Target};
use regraft_detect::claims::{self, CLAIMANTS};
use regraft_detect::nodes::{Autoscaler, Pools, Survey, shortages, troubles};
use regraft_model::boundary::{Claim, Duty};
use regraft_model::finding::TargetStatus;
use regraft_model::measure::Metric;
use regraft_model::node::{NODE_POOL, OUTAGE};
use regraft_model::{
    Application, Cause, Issue, Object, ObjectKey, Policy, Ratio, Seconds, Signal, SignalClass,
    Timestamp, facts,
};
use std::collections::BTreeSet;

/// How long a node is not ready before it counts: Kubernetes waits as long before it moves the pods.
const DOWN_FOR: Seconds = Seconds(300);
/// How long after it began an outage of nodes stops all repairs. People live with nodes that have been down for longer.
const OUTAGE_FOR: Seconds = Seconds(3600);
/// Most claims in a status, which is replicated.
const MAX_CLAIMS: usize = 128;

/// Whether the target cannot tell how its nodes are. Without notices, a node that is still down would count as recovered.
pub(super) fn lacks_nodes(target: Target<'_>) -> bool {
    let has_duty = |application: &Application| application.policy.duties.contains(&Duty::Nodes);
    target.state.supports(Feature::Rerouting)
        && target.application().is_some_and(has_duty)
        && kept_cluster(target).is_none()
}

/// The cluster, if the target manages its nodes and sees them.
fn kept_cluster(target: Target<'_>) -> Option<&ObservedCluster> {
    target.observed.filter(|observed| {
        observed.keeper.as_ref() == Some(&target.key.application)
            && observed.sees_nodes()
            && observed.pod_cache_gap().is_none()
    })
}

/// The notices about nodes and their capacity that hold now.
pub(super) fn node_notices(target: Target<'_>) -> Vec<Signal> {
    let (Some(observed), Some(rendered)) = (kept_cluster(target), target.rendered()) else {
        return Vec::new();
    };
    let named = |(node, victims): (&str, Vec<&str>)| {
        (
            node.to_owned(),
            victims.into_iter().map(str::to_owned).collect(),
        )
    };
    let mut notices = troubles(&Survey {
        now: target.now,
        roster: &observed.census.roster,
        bad: observed.census.bad_nodes().map(named).collect(),
        rebooting: observed.rebooting(),
        memory_bytes: &|workload| memory_bytes(target, workload),
    });
    for notice in &mut notices {
        let began = observed.census.roster.troubled_since(&notice.workload.name);
        let known = began.and_then(|began| known_since(target, notice, began));
        notice.since = known.unwrap_or(notice.since);
    }
    let karpenter: Vec<&Object> = observed.foreign.of(NODE_POOL.0, NODE_POOL.1).collect();
    let last_known = |kind| observed.foreign.last_known("", kind, None);
    let pools = Pools {
        autoscaler: &Autoscaler::of(last_known("Event"), last_known("ConfigMap")),
        karpenter: &karpenter,
        files: &rendered.objects,
        reported: target.reported().map_or(&[], |reported| &reported.notices),
    };
    // A playbook whose thresholds ask for waiting pods wants no page before that.
    let rules = rendered
        .application
        .policy
        .playbook
        .rules_for(Issue::PendingPods);
    let lowest = rules.map(|rule| rule.threshold).min().flatten();
    let lowest = lowest.map(|threshold| threshold.min(Ratio::ONE));
    let shortages = shortages(target.now, &observed.census.roster, pools).into_iter();
    notices.extend(shortages.filter(|shortage| shortage.severity >= lowest));
    notices
}

/// How long node pressure waits for metrics that may name a noisy neighbour. They arrive after the kubelet's condition, and a
/// drain would move the victims.
pub(super) fn wait_for_metrics(target: Target<'_>, signal: &Signal) -> Seconds {
    let is_open = signal.class == SignalClass::NodePressure
        && !facts::CORDON_ONLY.is_in(signal)
        && signal
            .clues
            .iter()
            .all(|clue| clue.cause != Cause::Neighbour);
    let observed = target.observed.filter(|_| is_open);
    let is_measured = observed.is_some_and(|observed| {
        let mut workloads = observed.census.roster.workloads_on(&signal.workload.name);
        workloads.any(|workload| memory_bytes(target, &workload).is_some())
    });
    if is_measured {
        Seconds(2 * target.interval().0)
    } else {
        Seconds(0)
    }
}

/// The memory of a workload's largest pod, if this member has fresh metrics of it.
fn memory_bytes(target: Target<'_>, workload: &ObjectKey) -> Option<f64> {
    let reading = target.measured?.monitor.reading(workload)?;
    let mut metrics = reading.metrics.iter();
    let memory = metrics.find(|metric| metric.0 == Metric::Memory)?;
    (target.now <= reading.at.plus(target.patience())).then_some(memory.1)
}

/// Records which other controllers act on the objects that have a finding or a signal.
pub(super) fn claim(target: Target<'_>, status: &mut TargetStatus) {
    let signals = status.signals.iter().flatten().chain(&status.notices);
    let findings = status.findings.iter();
    let failing = findings.map(|finding| &finding.symptom.workload);
    let objects = BTreeSet::from_iter(signals.map(|signal| &signal.workload).chain(failing));
    let observed = target
        .observed
        .filter(|_| target.state.supports(Feature::Signals));
    let (Some(observed), Some(first)) = (observed, objects.first()) else {
        return;
    };
    let since = Timestamp(target.now.0 - OUTAGE_FOR.as_millis());
    let outage = observed
        .sees_nodes()
        .then(|| observed.census.roster.outage(since))
        .flatten();
    let mut all = Vec::from_iter(outage.map(|outage| Claim {
        object: (*first).clone(),
        by: OUTAGE.to_owned(),
        bars: BTreeSet::new(),
        is_lasting: false,
        evidence: outage.summary,
    }));
    for object in objects {
        if object.kind == "Node" {
            all.extend(claims::of_node(
                object,
                &observed.census.roster,
                &observed.rebooting(),
            ));
            continue;
        }
        let others = CLAIMANTS.iter().flat_map(|(group, kind)| {
            observed
                .foreign
                .last_known(group, kind, Some(&object.namespace))
        });
        all.extend(others.flat_map(|other| claims::of_workload(object, other)));
        all.extend(
            observed
                .scaled
                .contains(object)
                .then(|| claims::of_autoscaler(object)),
        );
        all.extend(
            observed
                .has_operator_pods(object)
                .then(|| claims::of_operator(object)),
        );
    }
    // Those that bar every repair come first.
    all.sort_by_key(|claim| claim.is_lasting);
    all.truncate(MAX_CLAIMS);
    for claim in &mut all {
        claim.bars.retain(|action| target.state.knows(*action));
    }
    status.claims = all;
}

/// How long a notice about nodes has to hold before it counts; none if `confirmFor` decides.
pub(super) fn confirmation_time(signal: &Signal, policy: &Policy) -> Option<Seconds> {
    match signal.class {
        SignalClass::NodeNotReady => {
            let longer = Seconds(policy.confirm_for.0.saturating_mul(5) / 2);
            Some(policy.node_down_for.unwrap_or(DOWN_FOR.max(longer)))
        }
        // New nodes take minutes to come.
        SignalClass::NoCapacity => facts::GROWING
            .is_in(signal)
            .then(|| policy.rollout_wait.max(policy.confirm_for)),
        _ => None,
    }
}
