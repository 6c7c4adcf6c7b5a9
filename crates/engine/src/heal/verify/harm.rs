//! Notices a repair that has made things worse.
//!
//! Expected flow: step `MadeWorse` and a page, the take-back without any limit, and an escalation once that serves.
//! Guarantees: only a confirmed symptom counts, and only in a cluster where the repair is in effect.

use super::impact::time_to_take_effect;
use super::{Verification, Verifier, is_repaired};
use crate::Bug;
use crate::heal::deployer::awaits_write;
use crate::heal::ladder::climb;
use crate::heal::{end, waiting_step};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::impact::{Blame, Contrast, Impact, ImpactKind, ImpactStage};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Action;
use regraft_model::waiting::{PUSH_DEADLINE, arrived_at};
use regraft_model::{
    ClusterName, FailureClass, Finding, ObjectKey, Ratio, Seconds, StepReason, TargetKey, Timestamp,
};
use regraft_remedy::spec;
use regraft_state::command::Transition;

/// Errors are worse once their share has grown by this factor, and by [`WORSE_BY`].
const WORSE_TIMES: Ratio = Ratio::percent(150);
const WORSE_BY: Ratio = Ratio::percent(10);
/// A cluster may apply a commit before the leader has recorded it.
const RECORD_LAG: Seconds = Seconds(5);

/// The impact on one service, beside its share of failing requests before the repair.
struct ErrorsAfterRepair<'a> {
    service: &'a ObjectKey,
    impact: &'a Impact,
    /// When the repair had reached its pods.
    since: Timestamp,
    before: Ratio,
}

impl Verifier<'_> {
    /// The evidence that the users of a target are worse off than before the repair.
    pub(super) fn harm_in(
        &self,
        verification: &mut Verification,
        status: &TargetStatus,
    ) -> Option<String> {
        let cluster = &status.key.cluster;
        if let Some(finding) = status
            .findings
            .iter()
            .find(|finding| self.took_down(status, finding))
        {
            let (workload, class) = (finding.failing(), finding.symptom.class);
            return Some(format!(
                "{workload} was available before the repair, and now has no ready pod in {cluster} ({class})"
            ));
        }
        if self.incident.request.is_some() {
            return self.errors_after_request(verification, status);
        }
        let mut blames = self
            .incident
            .outages()
            .filter(|(known, _)| *known == cluster);
        blames
            .find_map(|(_, blame)| self.grown_impact(verification, status, blame))
            .or_else(|| self.new_errors(status))
    }

    fn took_down(&self, status: &TargetStatus, finding: &Finding) -> bool {
        let is_repaired = is_repaired(self.plan, finding);
        let replaced_at = finding.availability.replaced_at;
        let served_until_repair = replaced_at
            .is_some_and(|at| at.plus(RECORD_LAG) >= self.incident.phase_since)
            && (is_repaired || finding.change == Change::Unchanged);
        // A member that took the target over has not seen that. The incident knows that a pod still served.
        let mut before = self
            .incident
            .targets
            .get(&status.key.cluster)
            .into_iter()
            .flatten();
        let had_serving_pod = is_repaired
            && before.any(|known| {
                known.failing() == finding.failing()
                    && (known.symptom.class.is_measured()
                        || (known.outage.is_none() && !known.availability.is_down))
            });
        finding.availability.is_down
            && finding.outside.is_empty()
            && !awaits_write(status, finding.failing())
            && (served_until_repair || had_serving_pod)
    }

    /// The evidence that a rollback has restored a version that cannot start, and has replaced one that can. The last old pod of a
    /// rolling update hides that from the users only until its next eviction.
    pub(super) fn failed_start(&self, cluster: &ClusterName, finding: &Finding) -> Option<String> {
        let (symptom, availability) = (&finding.symptom, finding.availability);
        let is_restored_version = matches!(self.plan.action, Action::Rollback(_))
            && symptom.newest_template.is_some()
            && !symptom.class.is_measured()
            && !symptom.class.is_verdict()
            && finding.outside.is_empty();
        if !is_restored_version || self.state.is_planted(Bug::HarmIgnored) {
            return None;
        }
        let mut before = self.incident.targets.get(cluster).into_iter().flatten();
        let reverted_has_served =
            before.any(|known| known.symptom.class.is_measured() || known.availability.has_served);
        let helps_elsewhere = self
            .step
            .clusters_in_sight()
            .filter_map(|other| self.step.status_in(other))
            .any(|status| status.is_well_since().is_some());
        // The unready pods may be old ones, while the restored ones still start.
        let is_stuck = availability.only_old_pods_serve && symptom.class != FailureClass::NotReady;
        let rest = if is_stuck && (reverted_has_served || !helps_elsewhere) {
            "only pods from before the rollback still serve"
        } else if availability.is_down && reverted_has_served && !helps_elsewhere {
            "no pod serves"
        } else {
            return None;
        };
        Some(format!(
            "the restored version of {} cannot start in {cluster} ({}), and {rest}",
            symptom.workload, symptom.class
        ))
    }

    /// More errors at the origin of the incident's outage.
    fn grown_impact(
        &self,
        verification: &mut Verification,
        status: &TargetStatus,
        blame: &Blame,
    ) -> Option<String> {
        let origin = self
            .state
            .statuses
            .get(&TargetKey::new(&blame.application, &status.key.cluster))?;
        let serves_since = self.serves_since(status)?;
        let blamed = (blame.impact.kind == ImpactKind::Errors).then_some(blame.impact.peak);
        let errors = ErrorsAfterRepair {
            service: &blame.origin,
            impact: origin.traffic.service(&blame.origin)?.impact.as_ref()?,
            since: serves_since.plus(time_to_take_effect(blame, serves_since)),
            before: blamed.max(verification.errors_before).unwrap_or_default(),
        };
        self.have_grown(verification, status, &errors)
    }

    /// A rollback by hand names no failing service, so each one of the application counts. New errors must come with its pods.
    fn errors_after_request(
        &self,
        verification: &mut Verification,
        status: &TargetStatus,
    ) -> Option<String> {
        let (before, since) = (verification.errors_before?, self.serves_since(status)?);
        status.traffic.services.iter().find_map(|service| {
            let impact = service.impact.as_ref().filter(|impact| {
                !impact.is_overloaded
                    && (impact.since < self.incident.phase_since
                        || impact.contrast == Contrast::NewPods)
            })?;
            let errors = ErrorsAfterRepair {
                service: &service.workload,
                impact,
                since,
                before,
            };
            self.have_grown(verification, status, &errors)
        })
    }

    pub(super) fn serves_since(&self, status: &TargetStatus) -> Option<Timestamp> {
        Some(
            status
                .is_well_since()?
                .max(arrived_at(self.incident).unwrap_or_default()),
        )
    }

    /// Rates still rise for two intervals after a cure, and show the rollout itself for longer. Growth after that is the repair's.
    fn have_grown(
        &self,
        verification: &mut Verification,
        status: &TargetStatus,
        errors: &ErrorsAfterRepair<'_>,
    ) -> Option<String> {
        let (cluster, impact, before) = (&status.key.cluster, errors.impact, errors.before);
        let settled_at = errors
            .since
            .plus(Seconds(2 * self.sources.metrics_of(cluster).interval.0));
        if self.now < settled_at || impact.kind != ImpactKind::Errors || impact.is_uncertain {
            return None;
        }
        let settled = *verification
            .settled_errors
            .entry((cluster.clone(), errors.service.clone()))
            .or_insert(impact.size);
        let is_worse = impact.stage == ImpactStage::Confirmed
            && impact.size >= before.times(WORSE_TIMES)
            && impact.size.0 >= before.0 + WORSE_BY.0;
        (is_worse && (impact.size > settled || self.now >= errors.since.plus(impact.lag))).then(
            || {
                format!(
                    "{} in {cluster}: {}; before the repair, {} failed",
                    errors.service.qualified_name(),
                    impact.evidence,
                    before.as_percent()
                )
            },
        )
    }

    /// The largest share of failing requests that the incident's services have had so far. A person may roll back before the
    /// rates show the whole share, which is then unknown.
    pub(super) fn peak_errors(&self) -> Option<Ratio> {
        let is_errors = |impact: &&Impact| impact.kind == ImpactKind::Errors;
        if self.incident.request.is_none() {
            let outages = self
                .state
                .outages
                .iter()
                .filter(|outage| outage.concerns(self.incident));
            return outages
                .map(|outage| &outage.origin.impact)
                .filter(is_errors)
                .map(|impact| impact.peak)
                .max();
        }
        let statuses = self
            .step
            .clusters_in_sight()
            .filter_map(|cluster| self.step.status_in(cluster));
        let services = statuses.flat_map(|status| &status.traffic.services);
        let mut errors = services
            .filter_map(|service| service.impact.as_ref())
            .filter(is_errors);
        errors.try_fold(Ratio::default(), |peak, impact| {
            (self.now >= impact.since.plus(impact.lag)).then_some(peak.max(impact.peak))
        })
    }

    /// Errors that came with the repair's own pods, in a service that the incident is not about.
    fn new_errors(&self, status: &TargetStatus) -> Option<String> {
        let applied = status
            .applied
            .as_ref()
            .filter(|applied| applied.revision == *self.committed)?;
        let mut outages = self.state.outages.iter();
        let found = outages.find(|outage| {
            let (origin, impact) = (&outage.origin, &outage.origin.impact);
            let mut failed = self.incident.targets.values().flatten();
            TargetKey::new(&origin.application, &outage.cluster) == status.key
                && (impact.kind, impact.stage, impact.contrast)
                    == (
                        ImpactKind::Errors,
                        ImpactStage::Confirmed,
                        Contrast::NewPods,
                    )
                && impact.since > applied.at
                && impact.size >= WORSE_BY
                && !impact.is_overloaded
                && failed.all(|known| *known.failing() != origin.workload)
        })?;
        Some(format!(
            "{} in {}: {}",
            found.origin.workload.qualified_name(),
            found.cluster,
            found.origin.impact.evidence
        ))
    }

    /// Pages for the harm, and then goes on to the take-back.
    pub(super) fn answer_harm(&self, harm: &str) -> Transition {
        let incident = self.incident;
        if incident.was_made_worse() {
            return climb(self.step, harm);
        }
        let commit = self.committed.short();
        let reason = format!("{commit} ({}) made it worse: {harm}", self.plan.action);
        if self
            .plan
            .action
            .remedy()
            .is_none_or(|remedy| spec(remedy).take_back.is_none())
        {
            let message = format!("{reason}; regraft cannot undo it, so commit a fix");
            return end(OutcomeKind::Escalated, message, incident.blamed());
        }
        let wait = self
            .step
            .wait_for("the commit that undoes it", reason)
            .until(self.now.plus(PUSH_DEADLINE))
            .way_out(format!("run `git revert {commit}`"));
        waiting_step(StepReason::MadeWorse, wait, vec![])
    }
}
