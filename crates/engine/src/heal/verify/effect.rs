//! Whether a committed repair is in effect. Until then nothing speaks for or against it.
//!
//! Expected flow: step `NotInEffect` for a late repair, step `Stalled` and a page once it needs a person, step `InEffect`.
//! Guarantees: regraft keeps a repair that has not arrived. Its verification has its whole time from its arrival on.

use super::{Verification, Verifier, is_repaired};
use crate::Bug;
use crate::deployed::{DeployPhase, Deployed};
use crate::heal::deployer::awaits_write;
use crate::heal::{end, verify_deadline, waiting_step};
use regraft_model::StepReason::{InEffect, NotInEffect, Stalled};
use regraft_model::deployer::ObstacleKind;
use regraft_model::finding::{Holdup, SyncState, TargetStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Action, Footprint};
use regraft_model::waiting::{MAX_ARRIVAL, awaits_effect, is_stalled};
use regraft_model::{ClusterName, Finding, Phase, Seconds, TreeId};
use regraft_state::command::Transition;

/// A holdup counts after this time, or after `confirmFor` if that is shorter. Controllers need a moment to see a commit.
const GRACE: Seconds = Seconds(30);

impl Verifier<'_> {
    /// What keeps the repair from the users of a cluster. `tree` is the application's at the head.
    pub(super) fn holdup_in(&self, cluster: &ClusterName, tree: &TreeId) -> Option<Holdup> {
        let holdup = |reason: String, needs_person| {
            let way_out = format!(
                "fix the problem that `regraft describe application {}` shows",
                self.plan.application
            );
            Some(Holdup {
                reason,
                way_out,
                needs_person,
            })
        };
        let status = self.step.status_in(cluster);
        let Some(status) = status.filter(|status| status.is_seen()) else {
            return holdup(
                "regraft cannot see that cluster".to_owned(),
                self.incident.goes_on_without(status, self.now),
            );
        };
        let deployed = Deployed::of(status);
        let is_applied = deployed.inputs.is_some_and(|applied| applied.tree == *tree);
        let of_pods = self
            .holdup_of_objects(status)
            .or_else(|| self.holdup_of_companion(status));
        if let Some(of_pods) = of_pods.filter(|_| is_applied) {
            return Some(of_pods.clone());
        }
        // An earlier deletion that awaits confirmation holds no repair up.
        let only_awaits_pruning =
            deployed.awaits_pruning && self.plan.edits.iter().all(|edit| edit.after.is_some());
        // A sync that waits for healthy pods never ends if the restored ones fail.
        let has_result = deployed.is_complete() || self.failure_after(status).is_some();
        let obstacle = status
            .deployer
            .as_ref()
            .and_then(|deployer| deployer.obstacle.as_ref());
        match (deployed.phase, obstacle) {
            _ if is_applied && only_awaits_pruning => None,
            (DeployPhase::Blocked(why), _) if is_applied || obstacle.is_none() => {
                // The deployer may only have failed with the release before it.
                holdup(
                    format!("that cluster cannot apply it: {why}"),
                    is_applied || status.deployer.is_none(),
                )
            }
            _ if is_applied && has_result => None,
            (_, Some(obstacle)) => {
                holdup(obstacle.to_string(), obstacle.kind != ObstacleKind::Delay)
            }
            _ if status.sync.state == SyncState::Synced || status.sync.message.is_empty() => {
                holdup("it is not applied yet".to_owned(), false)
            }
            _ => holdup(
                format!("its sync is not done: {}", status.sync.message),
                false,
            ),
        }
    }

    /// The holdup of an object that the plan changes, or that has to recover.
    pub(super) fn holdup_of_objects<'s>(&self, status: &'s TargetStatus) -> Option<&'s Holdup> {
        let is_awaited = |key: &String| match self.plan.action.footprint() {
            Footprint::Files(files) => {
                let mut outages = self.incident.outages();
                files.suspect_inputs.contains_key(key)
                    || files.restored_inputs.contains_key(key)
                    || outages.any(|(_, blame)| blame.origin.to_string() == *key)
            }
            // Replicas need no rollout.
            Footprint::Value(change) => {
                self.plan.action.scale().is_none() && change.object.to_string() == *key
            }
            Footprint::Operation(_) | Footprint::Counts(_) => false,
        };
        let holdups = status
            .holdups
            .iter()
            .filter(|(key, _)| is_awaited(key) && !self.state.is_planted(Bug::JudgedEarly));
        holdups
            .map(|(_, holdup)| holdup)
            .min_by_key(|holdup| !holdup.needs_person)
    }

    /// A reverted workload may fail until the others of its release are back too. Those have no unverified change any more.
    pub(super) fn holdup_of_companion<'s>(&self, status: &'s TargetStatus) -> Option<&'s Holdup> {
        let may_depend = matches!(self.plan.action, Action::Rollback(_))
            && self.failure_after(status).is_some()
            && !self.state.is_planted(Bug::JudgedEarly);
        let is_restored = |key: &str| {
            status
                .traffic
                .unverified()
                .all(|change| change.object.to_string() != key)
        };
        status
            .holdups
            .iter()
            .find_map(|(key, holdup)| (may_depend && is_restored(key)).then_some(holdup))
    }

    /// A failure of a repaired workload with its new inputs. The impact alone decides about the requests of an outage.
    pub(super) fn failure_after<'s>(&self, status: &'s TargetStatus) -> Option<&'s Finding> {
        status.findings.iter().find(|finding| {
            is_repaired(self.plan, finding)
                && !awaits_write(status, finding.failing())
                && !(self.incident.is_outage() && finding.symptom.class.is_measured())
        })
    }

    /// Records why the repair is late, and pages if it needs a person.
    pub(super) fn await_effect(
        &self,
        verification: &mut Verification,
        cluster: &ClusterName,
        holdup: Holdup,
    ) -> Option<Transition> {
        let (now, incident) = (self.now, self.incident);
        let grace = GRACE.min(self.application.policy.confirm_for);
        let since = *verification.held_since.get_or_insert(now);
        // Each retry of a refused write hides the refusal for a moment.
        let blocked_since = holdup
            .needs_person
            .then(|| *verification.blocked_since.get_or_insert(now));
        let commit = self.committed.short();
        let wait = self.step.wait_for(
            format!("{commit} to take effect in {cluster}"),
            holdup.reason,
        );
        let wait = wait
            .until(incident.phase_since.plus(MAX_ARRIVAL))
            .way_out(holdup.way_out);
        if is_stalled(incident) && self.has_other_fault() {
            let message = format!(
                "{commit} stays in Git, but regraft must handle another failure first; this incident waited for {wait}"
            );
            return Some(end(OutcomeKind::Escalated, message, vec![]));
        }
        let needs_person = blocked_since.is_some_and(|since| now >= since.plus(grace))
            || (now > incident.deadline && now >= since.plus(grace));
        if needs_person && !is_stalled(incident) {
            return Some(waiting_step(Stalled, wait, vec![]));
        }
        // An incident keeps few steps.
        let reported = incident.steps.last().filter(|_| awaits_effect(incident));
        let is_due = now >= reported.map_or(since, |step| step.at).plus(grace);
        (is_due && !self.step.shows(&wait)).then(|| waiting_step(NotInEffect, wait, vec![]))
    }

    /// Records that a late repair has arrived.
    pub(super) fn arrival(&self) -> Transition {
        let until = verify_deadline(self.sources, self.now, &self.application.name);
        let wait = self
            .step
            .wait_for("its verification", "the repair is in effect now");
        waiting_step(InEffect, wait.until(until), vec![])
    }

    /// Whether the application needs its lock, or an incident, for something else.
    fn has_other_fault(&self) -> bool {
        let (own, mut clusters) = (self.incident, self.application.clusters.iter());
        let is_other = |finding: &Finding| {
            finding
                .trouble
                .as_ref()
                .is_some_and(|trouble| trouble.since > own.opened_at)
                && !is_repaired(self.plan, finding)
        };
        let mut others = self.state.open_incidents(&own.application);
        others.any(|other| other.phase == Phase::Planned)
            || clusters.any(|cluster| {
                self.step
                    .status_in(cluster)
                    .is_some_and(|status| status.findings.iter().any(is_other))
            })
    }
}
