//! The evidence about a commit that changed a service after it began to fail. regraft pushes nothing over it until it is seen not
//! to help; [`crate::later_commits`] then says whether it stays.

use super::{Outage, blamed, troubles};
use crate::case::{Basis, Case};
use crate::guards::status;
use crate::history::InputHistory;
use crate::later_commits::count_before_failure;
use crate::reasons::{Doubt, Pending, WaitReason};
use regraft_model::finding::{AppliedInputs, TargetStatus, Template};
use regraft_model::impact::{Impact, ObjectChange};
use regraft_model::{Finding, ObjectKey, Observation, restart};
use std::collections::BTreeSet;

/// The wait until a later commit has had time to start. A proposal would ask a person what regraft is about to see.
pub(super) fn awaited_fix(case: &Case<'_>, states: &InputHistory<'_>) -> Option<Pending> {
    let commit = *states.since_trouble(&troubles(case)).last()?;
    let applied_at = blamed(case)
        .filter_map(|(cluster, _)| Some(status(case, cluster)?.applied.as_ref()?.at))
        .max()?;
    // In a busy repository, other commits keep moving the time of the apply.
    let until = applied_at
        .plus(restart::start_time(case.application.policy.confirm_for))
        .min(case.rollout_deadline());
    let waits = case.basis == Basis::Verified && !case.incident.is_approved() && case.now < until;
    waits.then(|| Pending::until(until, WaitReason::FixIsStarting(commit.revision.clone())))
}

/// A later commit cannot be spared if the history does not show where the failure began.
pub(super) fn inseparable_fix(
    case: &Case<'_>,
    outage: &Outage,
    objects: &BTreeSet<ObjectKey>,
) -> Option<Doubt> {
    let later = outage.later_changes().next()?;
    let count = count_before_failure(case, &InputHistory::of(case, objects));
    count
        .is_none()
        .then(|| Doubt::about(Observation::PossibleFix, later.revision.short()))
}

/// Whether pods from before the suspect fail. Those that an attempted fix replaces are the suspect's own, if it was rolled out.
pub(super) fn do_earlier_pods_fail(status: Option<&TargetStatus>, finding: &Finding) -> bool {
    let are_suspects_own = status
        .zip(finding.trouble.as_ref())
        .is_some_and(|(status, trouble)| {
            let changes = status.traffic.unverified();
            let (before, later): (Vec<&ObjectChange>, Vec<&ObjectChange>) = changes
                .filter(|change| change.object == finding.symptom.workload)
                .partition(|change| change.at <= trouble.since);
            let effect = before.last().and_then(|change| change.in_effect);
            let both = effect.zip(later.first());
            both.is_some_and(|(effect, fix)| effect.until < fix.at)
        });
    finding.symptom.template == Template::AlsoOlder && !are_suspects_own
}

/// Whether the older pods that share an impact may be those of this change: counts tie the onset to it, and another rollout has
/// followed.
pub(super) fn was_replaced_after_onset(
    status: &TargetStatus,
    change: &ObjectChange,
    impact: &Impact,
) -> bool {
    let is_later_rollout = |other: &ObjectChange| {
        other.object == change.object
            && !other.precedes(impact)
            && other.in_effect.is_some_and(|effect| !effect.is_in_place)
    };
    impact.has_dated_errors()
        && change.coincides_with(impact)
        && status.traffic.changes.iter().any(is_later_rollout)
}

impl Outage {
    /// The newest accused commit, if other commits have changed its service since the onset. The timeline knows no trees.
    pub(super) fn ran_before_fix(&self) -> Option<AppliedInputs> {
        self.later_changes().next()?;
        let changes = self.accused_together().flat_map(|own| &own.changes);
        let newest = changes.max_by_key(|change| change.at)?;
        Some(AppliedInputs {
            revision: newest.revision.clone(),
            tree: Default::default(),
            at: newest.at,
        })
    }

    /// The newest change of each accused service, if it came after the onset.
    pub(super) fn later_changes(&self) -> impl Iterator<Item = &ObjectChange> {
        self.accused_together().filter_map(|own| own.later.as_ref())
    }
}
