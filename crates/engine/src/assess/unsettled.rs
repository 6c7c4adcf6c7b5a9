//! Workloads that do not settle, and must not keep the others of their application from being verified and healed.
//!
//! Guarantees: a workload is unsettled only if the applied commit did not make it so, or if it has never been verified. It never
//! counts as verified with inputs that it has not been healthy with. The last verified revision stays as long as a workload may
//! need it for a rollback.

use super::health::{change_of, is_service};
use crate::Rendered;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::impact::ImpactKind;
use regraft_model::{Finding, ObjectKey, Plan, Remedy, Timestamp, TreeId};
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

/// Since when workloads are not healthy. After a restart, the reported status stands in for it.
#[derive(Debug, Default)]
pub(super) struct UnhealthyWorkloads {
    known: BTreeMap<ObjectKey, Unhealthy>,
    others_well_since: Option<Timestamp>,
}

#[derive(Debug)]
struct Unhealthy {
    since: Timestamp,
    /// The files that Git had then; none once it has had others.
    began_with: Option<TreeId>,
}

impl UnhealthyWorkloads {
    /// Updates `status.unsettled`.
    pub(super) fn update(
        &mut self,
        now: Timestamp,
        rendered: &Rendered,
        unhealthy: &BTreeSet<ObjectKey>,
        status: &mut TargetStatus,
    ) {
        // A pod that crashes in a loop looks healthy for moments. Its trouble lasts through them.
        let is_unhealthy = |key: &&ObjectKey| {
            unhealthy.contains(*key) || status.troubles.contains_key(&key.to_string())
        };
        let unhealthy = rendered.inputs.keys().filter(is_unhealthy);
        let unhealthy: BTreeSet<&ObjectKey> = unhealthy.collect();
        self.known.retain(|key, _| unhealthy.contains(key));
        let before = std::mem::take(&mut status.unsettled.workloads);
        let mut others = rendered.inputs.keys().filter(|key| !is_service(key));
        let has_healthy = others.any(|key| !unhealthy.contains(key));
        for &key in &unhealthy {
            let name = key.to_string();
            let known = self.known.entry(key.clone()).or_insert_with(|| {
                let trouble = status.troubles.get(&name);
                let applied = trouble.and_then(|trouble| trouble.applied.as_ref());
                Unhealthy {
                    since: trouble.map_or(now, |trouble| trouble.since),
                    began_with: Some(applied.map_or(&rendered.tree, |at| &at.tree).clone()),
                }
            });
            known.began_with.take_if(|tree| *tree != rendered.tree);
            let policy = &rendered.application.policy;
            // A new workload has no working version that a commit could have broken.
            let has_never_settled = !status.verified_inputs.contains_key(&name)
                && (status.verified.is_none() || now >= known.since.plus(policy.rollout_wait));
            let is_blameless = known.began_with.is_none() || has_never_settled;
            let has_lasted = now >= known.since.plus(policy.verify_for);
            if before.contains(&name) || (has_healthy && is_blameless && has_lasted) {
                status.unsettled.workloads.insert(name);
            }
        }
        let unsettled = &status.unsettled.workloads;
        // A workload that has just settled starts a new window.
        if unsettled.is_empty() || unsettled.len() < unhealthy.len() || !before.is_subset(unsettled)
        {
            self.others_well_since = None;
        }
        if !unsettled.is_empty() && unsettled.len() == unhealthy.len() {
            self.others_well_since.get_or_insert(now);
        }
        status.unsettled.others_well_since = self.others_well_since;
    }

    /// Starts the verification window of the settled workloads anew.
    pub(super) fn interrupt(&mut self) {
        self.others_well_since = None;
    }
}

/// The unsettled workloads that a verification of the applied revision has to leave out. None if one of them may still need the
/// last verified revision for a rollback.
pub(super) fn left_unverified(
    now: Timestamp,
    rendered: &Rendered,
    view: &View,
    status: &TargetStatus,
) -> Option<BTreeSet<String>> {
    let policy = &rendered.application.policy;
    let has_incident = view
        .open_incidents(&status.key.application)
        .next()
        .is_some();
    let mut unverified = BTreeSet::new();
    for (key, inputs) in rendered.inputs.iter() {
        let name = key.to_string();
        if !status.unsettled.workloads.contains(&name) {
            continue;
        }
        let trouble = status.troubles.get(&name);
        let may_be_reverted = trouble
            .is_some_and(|trouble| has_incident || now < trouble.since.plus(policy.rollout_wait));
        match change_of(status, key, inputs) {
            Change::Unchanged => continue,
            Change::Changed if may_be_reverted || status.verified_inputs.contains_key(&name) => {
                return None;
            }
            Change::Changed | Change::Unknown => unverified.insert(name),
        };
    }
    Some(unverified)
}

/// Since when a target is well enough to verify a repair. Unsettled workloads count only if the repair is about them.
pub(crate) fn well_since_for(plan: &Plan, status: &TargetStatus) -> Option<Timestamp> {
    if plan.action.remedy() == Some(Remedy::ShiftTraffic) {
        return well_since_shift(status);
    }
    let subject = plan.action.subject().map(|subject| subject.to_string());
    let restored = plan.undoes().restored_inputs.keys().cloned();
    well_since_with(&restored.chain(subject).collect(), status)
}

/// The drained backend goes on failing, so only newer failures count. The other backends may break under its requests.
fn well_since_shift(status: &TargetStatus) -> Option<Timestamp> {
    let applied_at = status.applied.as_ref()?.at;
    let services = status.traffic.services.iter();
    let impacts = services
        .filter_map(|service| service.impact.as_ref())
        .filter(|impact| matches!(impact.kind, ImpactKind::Errors | ImpactKind::Latency));
    let troubles = status.troubles.values().map(|trouble| trouble.since);
    let mut onsets = troubles.chain(impacts.map(|impact| impact.since));
    (status.is_seen() && onsets.all(|since| since <= applied_at)).then_some(applied_at)
}

/// Since when the failures of an incident are over in a target. A workload that never ran well does not keep the others' open.
pub(crate) fn recovered_since(findings: &[Finding], status: &TargetStatus) -> Option<Timestamp> {
    let name = |finding: &Finding| finding.symptom.workload.to_string();
    let unsettled = &status.unsettled;
    let failed = findings.iter().map(name);
    let failed = failed.filter(|name| !unsettled.unverified.contains(name));
    let failed: BTreeSet<String> = failed.collect();
    let mut failing = status.findings.iter().map(name);
    let only_unsettled_fail = failing.all(|name| unsettled.workloads.contains(&name));
    well_since_with(&failed, status).filter(|_| only_unsettled_fail)
}

/// Since when these workloads, and all that are not unsettled, are well.
pub(super) fn well_since_with(
    workloads: &BTreeSet<String>,
    status: &TargetStatus,
) -> Option<Timestamp> {
    let unsettled = &status.unsettled;
    let are_all_settled = !workloads.is_empty() && workloads.is_disjoint(&unsettled.workloads);
    let others = unsettled.others_well_since.filter(|_| are_all_settled);
    status.is_well_since().or(others)
}
