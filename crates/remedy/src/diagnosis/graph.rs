//! Who fails because of whom: findings, and the callees that their clues name.
//!
//! Guarantees: workloads that name each other do not excuse each other. One commit may have broken all of them.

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
        let mut callees = self.behind(finding).into_iter();
        let found = callees.find(|(_, it)| it.change == Change::Changed && it.outside.is_empty());
        found.map(|(status, _)| status)
    }

    /// Whether a workload fails only because a commit broke its callee. That says nothing against reverting the commit.
    pub(crate) fn is_victim(&self, finding: &'a Finding) -> bool {
        self.culprit(finding).is_some()
    }

    /// Whether a workload's callees fail because of it in turn.
    pub(super) fn is_in_circle(&self, finding: &'a Finding) -> bool {
        let mut callees = self.behind(finding).into_iter();
        callees.any(|(_, it)| it.symptom.workload == finding.symptom.workload)
    }

    /// A workload without a commit that fails of the same dependency.
    pub(super) fn witness(&self, clue: &Clue) -> Option<&'a ObjectKey> {
        let all = self.0.values().flatten().map(|(_, finding)| *finding);
        let mut unchanged = all.filter(|it| it.change == Change::Unchanged);
        let is_same = |it: &Clue| (it.cause, &it.subject) == (clue.cause, &clue.subject);
        let found = unchanged.find(|it| outside(it).is_some_and(is_same));
        found.map(|it| &it.symptom.workload)
    }

    fn behind(&self, finding: &'a Finding) -> Vec<(&'a TargetStatus, &'a Finding)> {
        let (mut found, mut known) = (Vec::new(), BTreeSet::new());
        let mut callers = vec![finding];
        for _ in 0..MAX_HOPS {
            let excused = callers
                .iter()
                .filter(|it| outside(it).is_some_and(|it| is_callee(it.cause)));
            let names = excused
                .flat_map(|it| callees(&it.clues))
                .filter(|it| known.insert(*it));
            let next: Vec<_> = names
                .filter_map(|it| self.0.get(it))
                .flatten()
                .copied()
                .collect();
            callers = next.iter().map(|(_, it)| *it).collect();
            found.extend(next);
        }
        found
    }
}

/// The clue behind `outside`: the heaviest one about a node or a dependency.
pub(crate) fn outside(finding: &Finding) -> Option<&Clue> {
    let mut clues = finding.clues.iter().filter(|_| !finding.outside.is_empty());
    clues.find(|it| !it.against && is_outside(it.cause))
}

pub(super) fn is_outside(cause: Cause) -> bool {
    matches!(cause.layer(), Some(Layer::Node | Layer::Dependency))
}

/// Whether the subject of such a cause may be another workload.
pub(super) fn is_callee(cause: Cause) -> bool {
    matches!(cause, Cause::Dependency | Cause::Dns)
}

fn callees(clues: &[Clue]) -> impl Iterator<Item = &str> {
    let named = clues.iter().filter(|it| !it.against && is_callee(it.cause));
    named.map(|it| it.subject.as_str())
}

/// A workload as clues name it.
pub(super) fn name(workload: &ObjectKey) -> String {
    format!("{}/{}", workload.namespace, workload.name)
}
