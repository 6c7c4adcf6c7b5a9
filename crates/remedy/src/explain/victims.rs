//! Tells pods that fail by themselves from the victims of a callee.
//!
//! Guarantees: workloads in a cycle do not count as each other's cause. One commit may have broken all of them.

use super::graph::{Graph, walk};
use regraft_model::diagnosis::Layer;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::{Cause, Clue, Finding, ObjectKey, TargetKey};
use std::collections::BTreeMap;

impl<'a> Graph<'a> {
    /// The targets with findings, in the whole fleet. Clusters run the same services, and do not confirm a failure at the same
    /// moment, so a callee counts wherever it fails.
    pub(crate) fn of_findings(statuses: &'a BTreeMap<TargetKey, TargetStatus>) -> Self {
        Self::of(
            statuses
                .values()
                .filter(|status| !status.findings.is_empty()),
        )
    }

    /// Whether a workload fails only because a commit broke its callee. That says nothing against reverting the commit.
    pub(crate) fn is_victim(&self, finding: &'a Finding) -> bool {
        self.failing_callees(finding)
            .any(|callee| callee.change == Change::Changed && callee.outside.is_empty())
    }

    /// Whether a workload's callees fail because of it in turn.
    pub(super) fn is_in_cycle(&self, finding: &'a Finding) -> bool {
        let mut callees = self.failing_callees(finding);
        callees.any(|callee| callee.symptom.workload == finding.symptom.workload)
    }

    /// An unchanged workload that fails on the same dependency.
    pub(super) fn unchanged_dependent(&self, clue: &Clue) -> Option<&'a ObjectKey> {
        let all = self.findings.values().flatten();
        let mut unchanged = all.filter(|finding| finding.change == Change::Unchanged);
        let is_same = |other: &Clue| (other.cause, &other.subject) == (clue.cause, &clue.subject);
        let found = unchanged.find(|finding| outside(finding).is_some_and(is_same));
        found.map(|finding| &finding.symptom.workload)
    }

    fn failing_callees(&self, finding: &'a Finding) -> impl Iterator<Item = &'a Finding> {
        let below = walk(blamed_callees(finding).collect(), |name| {
            self.findings_of(name).flat_map(blamed_callees).collect()
        });
        below.into_keys().flat_map(|name| self.findings_of(&name))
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

fn blamed_callees(finding: &Finding) -> impl Iterator<Item = String> {
    let is_dependent = outside(finding).is_some_and(|clue| is_callee(clue.cause));
    let named = finding
        .clues
        .iter()
        .filter(move |clue| is_dependent && !clue.against && is_callee(clue.cause));
    named.map(|clue| clue.subject.clone())
}
