//! The dependency graph of failures: findings, and the callees that their clues name.
//!
//! Guarantees: workloads in a cycle do not count as each other's cause. One commit may have broken all of them.

use regraft_model::diagnosis::Layer;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::{Cause, Clue, Finding, ObjectKey, TargetKey};
use std::collections::{BTreeMap, BTreeSet};

/// Longest chain of calls that is followed.
pub(super) const MAX_HOPS: usize = 8;

/// The findings of a fleet, by the `namespace/name` of their workloads. Clusters run the same services, and do not confirm a
/// failure at the same moment, so a callee counts wherever it fails.
pub(crate) struct Graph<'a>(BTreeMap<String, Vec<(&'a TargetStatus, &'a Finding)>>);

impl<'a> Graph<'a> {
    pub(crate) fn of(statuses: &'a BTreeMap<TargetKey, TargetStatus>) -> Self {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for status in statuses.values() {
            for finding in &status.findings {
                let same = all.entry(name(&finding.symptom.workload)).or_default();
                same.push((status, finding));
            }
        }
        Self(all)
    }

    /// The target whose commit broke a service that a finding's workload calls, directly or through others.
    fn culprit(&self, finding: &'a Finding) -> Option<&'a TargetStatus> {
        let mut callees = self.failing_callees(finding).into_iter();
        let found = callees
            .find(|(_, callee)| callee.change == Change::Changed && callee.outside.is_empty());
        found.map(|(status, _)| status)
    }

    /// Whether a workload fails only because a commit broke its callee. That says nothing against reverting the commit.
    pub(crate) fn is_victim(&self, finding: &'a Finding) -> bool {
        self.culprit(finding).is_some()
    }

    /// Whether a workload's callees fail because of it in turn.
    pub(super) fn is_in_cycle(&self, finding: &'a Finding) -> bool {
        let mut callees = self.failing_callees(finding).into_iter();
        callees.any(|(_, callee)| callee.symptom.workload == finding.symptom.workload)
    }

    /// An unchanged workload that fails on the same dependency.
    pub(super) fn unchanged_dependent(&self, clue: &Clue) -> Option<&'a ObjectKey> {
        let all = self.0.values().flatten().map(|(_, finding)| *finding);
        let mut unchanged = all.filter(|finding| finding.change == Change::Unchanged);
        let is_same = |other: &Clue| (other.cause, &other.subject) == (clue.cause, &clue.subject);
        let found = unchanged.find(|finding| outside(finding).is_some_and(is_same));
        found.map(|finding| &finding.symptom.workload)
    }

    fn failing_callees(&self, finding: &'a Finding) -> Vec<(&'a TargetStatus, &'a Finding)> {
        let (mut found, mut known) = (Vec::new(), BTreeSet::new());
        let mut callers = vec![finding];
        for _ in 0..MAX_HOPS {
            let dependent = callers
                .iter()
                .filter(|caller| outside(caller).is_some_and(|clue| is_callee(clue.cause)));
            let names = dependent
                .flat_map(|caller| callees(&caller.clues))
                .filter(|name| known.insert(*name));
            let next: Vec<_> = names
                .filter_map(|name| self.0.get(name))
                .flatten()
                .copied()
                .collect();
            callers = next.iter().map(|(_, callee)| *callee).collect();
            found.extend(next);
        }
        found
    }
}

/// The clue behind `outside`: the heaviest one about a node or a dependency.
pub(crate) fn outside(finding: &Finding) -> Option<&Clue> {
    let mut clues = finding.clues.iter().filter(|_| !finding.outside.is_empty());
    clues.find(|clue| !clue.against && is_outside(clue.cause))
}

pub(super) fn is_outside(cause: Cause) -> bool {
    matches!(cause.layer(), Some(Layer::Node | Layer::Dependency))
}

/// Whether the subject of such a cause may be another workload.
pub(super) fn is_callee(cause: Cause) -> bool {
    matches!(cause, Cause::Dependency | Cause::Dns)
}

fn callees(clues: &[Clue]) -> impl Iterator<Item = &str> {
    let named = clues
        .iter()
        .filter(|clue| !clue.against && is_callee(clue.cause));
    named.map(|clue| clue.subject.as_str())
}

/// A workload as clues name it.
pub(super) fn name(workload: &ObjectKey) -> String {
    format!("{}/{}", workload.namespace, workload.name)
}
