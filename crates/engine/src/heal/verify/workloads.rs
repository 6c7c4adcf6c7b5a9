//! Judges a repair that changes an application's manifests, by the clusters in sight.

use super::result::{Lasting, RepairResult, Unseen};
use super::{Verification, Verifier};
use crate::heal::decide::is_regression_over;
use crate::heal::ladder::reverts_rung;
use crate::{Bug, MemberState, Sources};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{ImpactKind, VerifiedBy};
use regraft_model::measure::SCRAPES;
use regraft_model::sight::Sight;
use regraft_model::text::counted;
use regraft_model::waiting::{arrived_at, awaits_effect};
use regraft_model::{
    Class, ClusterName, Finding, Incident, Plan, Seconds, SignalClass, TargetKey, Timestamp, TreeId,
};
use std::collections::BTreeMap;

/// How far a leader's timestamp may be ahead of this member's clock and still count as normal skew.
const MAX_CLOCK_SKEW: Seconds = Seconds(60);

impl Verifier<'_> {
    /// `tree` is the application's at the head, which has the repair.
    pub(super) fn result_of_edits(
        &self,
        verification: &mut Verification,
        tree: TreeId,
    ) -> RepairResult {
        verification.is_unrelieved = false;
        let (away, clusters): (Vec<_>, Vec<_>) = self
            .judged_clusters()
            .into_iter()
            .partition(|cluster| self.step.skips(cluster));
        let has_repair = |status: &&TargetStatus| {
            let applied = status.applied.as_ref();
            applied.is_some_and(|applied| applied.tree == tree)
        };
        let statuses = clusters
            .iter()
            .filter_map(|cluster| self.step.status_in(cluster));
        let applied: Vec<&TargetStatus> = statuses.filter(has_repair).collect();
        let is_take_back = reverts_rung(self.incident, self.plan);
        if is_take_back && !self.incident.was_made_worse() && applied.len() == clusters.len() {
            return RepairResult::Undone;
        }
        let mut serving = applied
            .iter()
            .filter(|status| self.holdup_of_objects(status).is_none())
            .peekable();
        if serving.peek().is_none() {
            verification.errors_before = self.peak_errors();
        }
        if !is_take_back
            && !self.state.is_planted(Bug::HarmIgnored)
            && let Some(harm) = serving.find_map(|status| self.harm_in(verification, status))
        {
            return RepairResult::Worse(harm);
        }
        if applied
            .iter()
            .any(|status| self.holdup_of_companion(status).is_some())
        {
            verification.excused_at = Some(self.now);
        }
        let holdups = clusters
            .iter()
            .filter_map(|cluster| Some((cluster, self.holdup_in(cluster, &tree)?)));
        if let Some((cluster, holdup)) = holdups.min_by_key(|(_, holdup)| !holdup.needs_person) {
            return RepairResult::NotInEffect(cluster.clone(), holdup);
        }
        (verification.held_since, verification.blocked_since) = (None, None);
        if awaits_effect(self.incident) {
            RepairResult::Arrived
        } else if is_take_back {
            self.result_of_take_back(&applied)
        } else {
            verification.is_unrelieved = self.users_fail_as_before(&applied);
            self.lasting_failure(verification, &applied, tree)
                .unwrap_or_else(|| self.result_of_recovery(&applied, &away))
        }
    }

    fn judged_clusters(&self) -> Vec<ClusterName> {
        let all = self
            .step
            .fleet()
            .into_iter()
            .flat_map(|fleet| fleet.active_clusters(self.application));
        // A staged rollout may reach the other clusters days later.
        let is_due = |cluster: &&ClusterName| {
            self.application.order.is_nothing() || self.incident.targets.contains_key(cluster)
        };
        all.filter(is_due).cloned().collect()
    }

    /// The take-back of a harmful repair gets its time. Until then, regraft replaces pods that hold it up.
    fn result_of_take_back(&self, statuses: &[&TargetStatus]) -> RepairResult {
        let is_back = statuses
            .iter()
            .all(|status| status.is_well_since().is_some());
        let verify_for = self.application.policy.verify_for;
        if is_back || self.now >= self.incident.phase_since.plus(verify_for) {
            RepairResult::Undone
        } else {
            RepairResult::TooEarly(None)
        }
    }

    /// The result of a repair whose workloads fail with it; none if they do not.
    fn lasting_failure(
        &self,
        verification: &Verification,
        statuses: &[&TargetStatus],
        tree: TreeId,
    ) -> Option<RepairResult> {
        let (cluster, finding): (_, &Finding) = statuses
            .iter()
            .find_map(|status| Some((&status.key.cluster, self.failure_after(status)?)))?;
        // A failure from before the arrival needs time to end: pods roll out, and crashed ones wait for their restart.
        let arrived = arrived_at(self.incident).max(verification.excused_at);
        let may_end = arrived.is_some_and(|at| {
            finding.since <= at && self.now < at.plus(self.application.policy.verify_for)
        });
        Some(if may_end {
            RepairResult::TooEarly(None)
        } else {
            RepairResult::Same(Lasting::Pods {
                cluster: cluster.clone(),
                finding: Box::new(finding.clone()),
                tree,
            })
        })
    }

    /// The result of a repair whose workloads show no failure. They have to stay healthy for `verifyFor`.
    fn result_of_recovery(&self, statuses: &[&TargetStatus], away: &[ClusterName]) -> RepairResult {
        let (now, incident) = (self.now, self.incident);
        let verify_for = self.application.policy.verify_for;
        // Ignore a timestamp from a clock that was far ahead. The time of the apply counts instead.
        let in_effect_at = Some(arrived_at(incident).unwrap_or(incident.phase_since));
        let mut healthy_since = in_effect_at
            .filter(|at| *at <= now.plus(MAX_CLOCK_SKEW))
            .unwrap_or_default();
        for status in statuses {
            let well_since = match self.sight_of_repair(status) {
                Sight::Well(since) if is_regression_over(incident, &status.key.cluster, status) => {
                    since
                }
                // A source that is back within the window has held nothing up.
                Sight::NotSeen(Some(spot)) if now >= healthy_since.plus(verify_for) => {
                    return RepairResult::NotSeen(Unseen::BlindSpot(self.wait_for_sight(spot)));
                }
                Sight::Well(_) | Sight::Failing | Sight::NotSeen(_) => {
                    return RepairResult::TooEarly(None);
                }
            };
            let applied_at = status.applied.as_ref().map(|applied| applied.at);
            healthy_since = healthy_since
                .max(well_since)
                .max(applied_at.unwrap_or_default());
        }
        if statuses.is_empty() || now < healthy_since.plus(verify_for) {
            return RepairResult::TooEarly(None);
        }
        if let Some(target) = other_in_trouble(self.state, now, self.plan, incident.phase_since) {
            return RepairResult::TooEarly(Some(self.step.wait_for(
                format!("{target} to recover"),
                "the same commit is meant to repair that application too",
            )));
        }
        let rates_lag = now < healthy_since.plus(rate_lag(self.sources, incident));
        match self.result_of_symptom(healthy_since, &self.describe_applied(statuses, away)) {
            RepairResult::Same(_) | RepairResult::NotSeen(_) if rates_lag => {
                RepairResult::TooEarly(None)
            }
            result => result,
        }
    }

    fn describe_applied(&self, statuses: &[&TargetStatus], away: &[ClusterName]) -> String {
        let mut message = format!(
            "{} is applied and healthy in {} for {}",
            self.committed.short(),
            counted(statuses.len(), "cluster"),
            self.application.policy.verify_for
        );
        if self.sees_only_pods(statuses) {
            message += " (ready pods only)";
        }
        if !away.is_empty() {
            let names: Vec<&str> = away.iter().map(ClusterName::as_str).collect();
            let names = names.join(", ");
            message +=
                &format!(" (regraft cannot see {names}, and checks the repair there when it can)");
        }
        message
    }

    /// Whether nothing but pods shows the recovery: the failure was theirs, and no measured request passes through them.
    fn sees_only_pods(&self, statuses: &[&TargetStatus]) -> bool {
        let is_unmeasured = |status: &&TargetStatus| {
            let mut services = status.traffic.services.iter();
            status.verified_by == Some(VerifiedBy::ReadyPods)
                && !services.any(|service| service.watched.contains(&ImpactKind::Errors))
        };
        matches!(self.incident.class, Class::Failure(class) if !class.is_measured())
            && statuses.iter().all(is_unmeasured)
    }
}

/// For this long after a repair, rates still include the replaced pods. Scrapes and reads add an interval each.
fn rate_lag(sources: &Sources, incident: &Incident) -> Seconds {
    let is_measured = incident
        .class
        .signal()
        .is_some_and(SignalClass::is_measured);
    let clusters = incident.signals.keys().filter(|_| is_measured);
    let interval = clusters
        .map(|cluster| sources.metrics_of(cluster).interval.0)
        .max();
    Seconds((SCRAPES + 2) * interval.unwrap_or_default())
}

/// A target of another repaired application that has been failing since before the commit.
fn other_in_trouble<'a>(
    state: &'a MemberState,
    now: Timestamp,
    plan: &Plan,
    committed_at: Timestamp,
) -> Option<&'a TargetKey> {
    let others = &plan.undoes().also_restores;
    let mut statuses = state
        .statuses
        .values()
        .filter(|status| !status.is_away(now));
    let found = statuses.find(|status| {
        let workloads = others
            .get(&status.key.application)
            .into_iter()
            .flat_map(BTreeMap::keys);
        workloads
            .filter_map(|workload| status.troubles.get(workload))
            .any(|trouble| trouble.since < committed_at)
    });
    found.map(|status| &status.key)
}
