//! Alerts that name only an application or a namespace. Each workload there reports them, and none is known to fail.
//!
//! Guarantees: such an alert is one outage, with the suspects of all those workloads. If one of them shows a failure of its own,
//! the alert belongs to that outage.

use super::siblings::TOGETHER;
use super::{Outage, began_by};
use regraft_model::impact::ImpactKind;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Joins the outages whose origin only shares an alert, or lacks work because of a failure beside it. They have their suspects
/// already.
pub(super) fn merge(all: Vec<Outage>) -> Vec<Outage> {
    let (mut shared, mut merged): (Vec<_>, Vec<_>) = all.into_iter().partition(|outage| {
        outage.origin.impact.is_shared || outage.origin.impact.kind == ImpactKind::StalledWork
    });
    // The workload with the likeliest change becomes the origin.
    shared
        .sort_by_key(|outage| Reverse(outage.suspects.first().map(|suspect| suspect.odds.value())));
    for outage in shared {
        match merged.iter_mut().find(|first| explains(first, &outage)) {
            Some(first) => join(first, outage),
            None => merged.push(outage),
        }
    }
    merged
}

fn explains(first: &Outage, other: &Outage) -> bool {
    let (origin, alerted) = (&first.origin, &other.origin);
    let is_beside = first
        .failing()
        .any(|failing| failing.workload.namespace == alerted.workload.namespace);
    if origin.impact.is_shared {
        (is_beside || origin.application == alerted.application)
            && origin.impact.since == alerted.impact.since
    } else {
        // Counts tell the order better than rates do. A later failure must not get its confirmation from an earlier one.
        let is_later = origin.impact.not_before > Some(alerted.impact.since.plus(TOGETHER));
        is_beside && began_by(&origin.impact, &alerted.impact) && !is_later
    }
}

fn join(first: &mut Outage, other: Outage) {
    if first.origin.impact.is_shared {
        let suspects = &mut first.suspects;
        suspects.extend(other.suspects);
        suspects.sort_by_key(|suspect| Reverse((suspect.odds.value(), suspect.change.at)));
        let mut seen = BTreeSet::new();
        suspects.retain(|suspect| {
            seen.insert((suspect.application.clone(), suspect.change.object.clone()))
        });
        first.unhealthy.extend(other.unhealthy);
    }
    first.victims.push(other.origin);
    first.victims.extend(other.victims);
}
