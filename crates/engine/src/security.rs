//! Security events as notices of a target.
//!
//! Expected flow: any member receives an event and adds it to the replicated [`Journal`] of its namespace. The target's member
//! reads the journals from the state's writes, and finds the workload of each pod.
//! Guarantees: an event raises a notice only if a rule of the playbook could fit it. It leads to one incident: once that has
//! ended, only another rule or another pod is news.

pub use regraft_detect::security::{Added, Journal, Priority, SecurityEvent, falco};

use crate::{ObservedCluster, Target};
use regraft_detect::security::{Neighbourhood, notice, ran_in};
use regraft_model::incident::OutcomeKind;
use regraft_model::operation::{Stage, Task};
use regraft_model::{
    Class, ClusterName, Incident, Issue, ObjectKey, Policy, Signal, SignalClass, TargetKey,
    Timestamp,
};
use regraft_state::memo::Memo;
use regraft_state::table::prefix;
use std::collections::{BTreeMap, BTreeSet};

/// The replicated journals, by cluster and namespace.
#[derive(Debug, Default)]
pub(crate) struct Journals(BTreeMap<ClusterName, BTreeMap<String, Journal>>);

impl Journals {
    /// Follows one write of the state; `value` is none for a deletion. Gives the cluster and the namespace of a journal.
    pub(crate) fn follow<'k>(
        &mut self,
        key: &'k [u8],
        value: Option<&[u8]>,
    ) -> Option<(ClusterName, &'k str)> {
        let key = key.strip_prefix(prefix::MEMOS.as_bytes())?;
        let key = str::from_utf8(key.strip_prefix(Journal::KEYS.as_bytes())?).ok()?;
        let (cluster, namespace) = key.rsplit_once('/')?;
        let memo = value.and_then(|bytes| serde_json::from_slice::<Memo>(bytes).ok());
        let journals = self.0.entry(cluster.into()).or_default();
        match memo.and_then(|memo| serde_json::from_str(&memo.text).ok()) {
            Some(journal) => journals.insert(namespace.to_owned(), journal),
            None => journals.remove(namespace),
        };
        Some((cluster.into(), namespace))
    }

    fn events(&self, cluster: &ClusterName, namespace: &str) -> &[SecurityEvent] {
        let journal = self.0.get(cluster).and_then(|all| all.get(namespace));
        journal.map_or(&[], |journal| &journal.events)
    }
}

/// A notice for each workload of a target that has new security events.
pub(crate) fn security_notices(target: Target<'_>) -> Vec<Signal> {
    let parts = (target.base(), target.observed);
    let (Some(rendered), Some(observed)) = parts else {
        return Vec::new();
    };
    let workloads = rendered.inputs.keys().filter(|key| key.kind != "Service");
    let notices = workloads.filter_map(|workload| {
        let namespace = workload.namespace.as_str();
        let sent = target
            .state
            .journals
            .events(&target.key.cluster, namespace)
            .iter();
        let all = sent.chain(observed.reported_events(namespace));
        let policy = &rendered.application.policy;
        let relevant =
            all.filter(|event| !event.has_expired(target.now) && is_severe(policy, event));
        security_notice(target, workload, observed, relevant.collect())
    });
    notices.collect()
}

fn security_notice(
    target: Target<'_>,
    workload: &ObjectKey,
    observed: &ObservedCluster,
    mut events: Vec<&SecurityEvent>,
) -> Option<Signal> {
    events.first()?;
    let namespace = &workload.namespace;
    let view = observed.view_of(observed.live.get(workload)?);
    // A report's time comes from another clock. From the future, it would outlast the end of each incident.
    events.retain(|event| {
        event.at <= target.now && ran_in(&view, &event.pod, observed.pod(namespace, &event.pod))
    });
    events.first()?;
    if is_isolated(target, workload) {
        return None;
    }
    // A report lists each repeat, and only the first is news.
    let mut known = BTreeSet::new();
    events.retain(|event| known.insert((&event.rule, &event.pod, event.priority)));
    let ended = target.state.incidents.values();
    let answered_at = ended
        .filter_map(|incident| answered_at(incident, target.key, workload))
        .max();
    events.retain(|event| Some(event.at) > answered_at);
    events.first()?;
    let violations = observed.violations(namespace);
    let around = Neighbourhood {
        pods: observed.pods_in(namespace),
        policies: observed.network_policies(namespace),
        violations: violations.iter().collect(),
    };
    notice(&view, &events, &around)
}

/// Whether a workload is isolated or about to be, and no open incident still needs its notice.
fn is_isolated(target: Target<'_>, workload: &ObjectKey) -> bool {
    let status = target.reported();
    let has_failed = |name: &str| {
        let progress = status.and_then(|status| status.operations.get(name));
        progress.is_some_and(|progress| matches!(progress.stage, Stage::Failed | Stage::Expired))
    };
    let mut operations = target
        .sources
        .fleets()
        .flat_map(|fleet| fleet.operations.values());
    let mut open = target.open_incidents();
    operations.any(|operation| {
        operation.application == target.key.application
            && operation.clusters.contains(&target.key.cluster)
            && matches!(&operation.task, Task::Isolate { workload: own, .. } if own == workload)
            && !has_failed(&operation.name)
    }) && !open.any(|incident| {
        incident.class == Class::Signal(SignalClass::Security)
            && is_about(incident, target.key, workload)
    })
}

/// Whether an event reaches the threshold of any rule. A weaker one must page nobody.
fn is_severe(policy: &Policy, event: &SecurityEvent) -> bool {
    let mut rules = policy.playbook.rules_for(Issue::SecurityEvent);
    rules.any(|rule| rule.threshold <= Some(event.priority.severity()))
}

/// When an incident dealt with the earlier events of a workload. One that only lost its evidence dealt with nothing.
fn answered_at(incident: &Incident, target: &TargetKey, workload: &ObjectKey) -> Option<Timestamp> {
    let is_answer = incident.class == Class::Signal(SignalClass::Security)
        && incident.application == target.application
        && incident.outcome.as_ref()?.kind != OutcomeKind::Recovered
        && is_about(incident, target, workload);
    incident.ended_at.filter(|_| is_answer)
}

/// An incident with a plan is about the workload and the cluster of that plan.
fn is_about(incident: &Incident, target: &TargetKey, workload: &ObjectKey) -> bool {
    let plan = incident.plan.as_ref();
    match plan.and_then(|plan| plan.action.operation()) {
        Some(operation) => {
            operation.task.subject() == *workload && operation.clusters.contains(&target.cluster)
        }
        None => incident.signals.contains_key(&target.cluster),
    }
}
