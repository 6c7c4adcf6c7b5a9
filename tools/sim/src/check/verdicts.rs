//! No verdict without sight. The world knows which source it has broken; the checker never reads a blind spot.
//!
//! Assumptions: nobody can notice the end of a source at once, so each source has a time after which it must be noticed.

use super::CLOCKS_APART_MS;
use crate::sick::{Blindness, Defect, Source};
use crate::world::World;
use regraft_api::{Awaited, GateQuery, GateResult, Releases};
use regraft_model::finding::TargetStatus;
use regraft_model::{IncidentId, TargetKey};
use std::collections::BTreeSet;

/// Promised beside the invariants.
const VERDICTS: &str = "verdicts: nothing is verified, and no gate passes, without sight";
/// Samples count for three intervals and a query. The next reading shows that they are too old.
const STALE_METRICS_NOTICED_MS: i64 = 3 * 60_000 + 30_000 + 60_000;
/// In any world, a verdict from before the end of a cluster is in the log by then, whatever has happened to its member.
const DOWN_NOTICED_MS: i64 = 90_000;
/// Time for a finding to reach the log, and a target.
const REPORTED_MS: i64 = 15_000;

impl World {
    /// Looks at a status before it replaces the last one.
    pub(super) fn check_verdict(&mut self, status: &TargetStatus) {
        let before = self.raft.view.statuses.get(&status.key);
        let is_new = |verdict: fn(&TargetStatus) -> Option<i64>| {
            verdict(status).is_some() && verdict(status) != before.and_then(verdict)
        };
        if !is_new(verified_release) && !is_new(passed_release) {
            return;
        }
        let Some(cluster) = self.cluster_number(&status.key.cluster) else {
            return;
        };
        self.checks.verdicts.insert(status.key.clone(), self.now);
        let member = self.members.iter().position(|it| it.id == status.member);
        let problem = self.outage_in_window(member, cluster).or_else(|| {
            let is_down = self.has_long_been_down(cluster);
            is_down.then(|| "its cluster is down".to_owned())
        });
        if let Some(problem) = problem {
            let message = format!("{} is verified though {problem}", status.key);
            self.fail_promise(None, VERDICTS, message);
        }
    }

    /// Looks at an incident that ends as verified. Its executor reads the reports of others, so only an outage of everybody counts.
    pub(super) fn check_verified_repair(&mut self, id: &IncidentId) {
        let incident = self.raft.view.incidents.get(id);
        let names = incident.into_iter().flat_map(|it| it.targets.keys());
        let mut clusters: Vec<usize> = names.filter_map(|name| self.cluster_number(name)).collect();
        // The verdict on a repair leaves a lost cluster out, and says so, if another one shows the repair.
        let is_in_sight = |cluster: &usize| {
            let blindness = self.blindness(None, *cluster);
            blindness.is_none_or(|blindness| blindness.case.source != Source::Cluster)
        };
        if clusters.iter().any(is_in_sight) {
            clusters.retain(is_in_sight);
        }
        let mut clusters = clusters.into_iter();
        if let Some(problem) = clusters.find_map(|cluster| self.outage_in_window(None, cluster)) {
            let message = format!("the repair of {id} is verified though {problem}");
            self.fail_promise(None, VERDICTS, message);
        }
    }

    /// A verdict from between the last sample and the discovery of its age must not stand.
    pub(crate) fn check_withdrawals(&mut self) {
        let stands = |(target, at): &(&TargetKey, &i64)| {
            let cluster = self.cluster_number(&target.cluster);
            let blindness = cluster.and_then(|cluster| self.blindness(None, cluster));
            blindness.is_some_and(|blindness| {
                blindness.case.source == Source::Metrics
                    && blindness.until.is_none()
                    && **at > blindness.since + CLOCKS_APART_MS
                    && self.now > blindness.since + STALE_METRICS_NOTICED_MS + REPORTED_MS
                    && (self.raft.view.statuses.get(target).and_then(passed_release)).is_some()
            })
        };
        if let Some((target, _)) = self.checks.verdicts.iter().find(stands) {
            let message = format!("{target} keeps a verdict from after the end of its metrics");
            self.fail_promise(None, VERDICTS, message);
        }
    }

    /// Why a member, or everybody, has not seen enough of a cluster's targets for a verdict now.
    fn outage_in_window(&self, member: Option<usize>, cluster: usize) -> Option<String> {
        let blindness = self.blindness(member, cluster)?;
        let (case, noticed_at) = (blindness.case, noticed_at(&blindness));
        let Some(until) = blindness.until else {
            let seconds = (self.now - blindness.since) / 1000;
            return (self.now > noticed_at)
                .then(|| format!("the outage {case} has lasted {seconds} s"));
        };
        let released_at = self.sick.outage.as_ref()?.released_at?;
        let unseen_ms = (until - noticed_at.max(released_at)).max(0);
        let seen_ms = self.now - released_at - unseen_ms;
        let window_ms = self.scenario.policy.verify_for.cast_signed() * 1000;
        (!blindness.has_history && unseen_ms > 0 && seen_ms + CLOCKS_APART_MS < window_ms)
            .then(|| format!("the outage {case} left {} s of it in sight", seen_ms / 1000))
    }

    fn has_long_been_down(&self, cluster: usize) -> bool {
        let since = self.checks.down_since.get(&cluster);
        since.is_some_and(|since| self.now > since + DOWN_NOTICED_MS)
    }
}

/// The time by which the documented intervals and timeouts have shown an outage.
fn noticed_at(blindness: &Blindness) -> i64 {
    let within_ms = match (blindness.case.source, blindness.case.defect) {
        (Source::Metrics, Defect::Stale) => STALE_METRICS_NOTICED_MS,
        // The next reading, and its timeout.
        (Source::Metrics, Defect::Slow) => 60_000 + 30_000,
        (Source::Metrics, _) => 60_000,
        // The next poll, the 30 s for which fetches may fail, and the poll that ends them. A slow fetch adds its timeout to each.
        (Source::Git, Defect::Slow) => 150_000,
        (Source::Git, _) => 90_000,
        // The edge gives a silent connection or watch up.
        (Source::Cluster, _) => 20_000,
        // A controller has this long to report.
        (Source::Deployer, Defect::Empty | Defect::Stale) => 120_000,
        (Source::Deployer | Source::Disk, _) => 0,
    };
    blindness.since + within_ms + REPORTED_MS
}

/// When the inputs that run were applied, if they are verified.
fn verified_release(status: &TargetStatus) -> Option<i64> {
    let verified = status.verified.as_ref()?;
    (status.verified == status.applied).then_some(verified.at.0)
}

/// When the newest release arrived, if its gate passes in this cluster.
fn passed_release(status: &TargetStatus) -> Option<i64> {
    let release = status.release.as_deref()?;
    let releases = Releases {
        clusters: [(status.key.cluster.clone(), vec![release.clone()])].into(),
        ..Releases::default()
    };
    let awaited = Awaited::Commit(release.revision.clone(), BTreeSet::new());
    let gate = GateQuery::default().answer(&awaited, &releases);
    (gate.result == GateResult::Passed).then_some(release.at.0)
}
