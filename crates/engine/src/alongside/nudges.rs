//! Hurries a deployer that has not applied a committed repair yet.
//!
//! Guarantees: a repair gets a few nudges at most, and none while a person holds it back or this member's state may be stale.

use super::revision::at_head;
use super::scene::Scene;
use crate::Outbox;
use crate::deployed::{has_effect, rollback_of, runs_on};
use crate::effect::Effect;
use crate::fleet::Rendered;
use regraft_alongside::Allowed;
use regraft_model::deployer::ObstacleKind;
use regraft_model::{Incident, Phase, Revision, Timestamp};

/// A child can follow only after its parent, and a write may fail. So nudges are repeated after these pauses.
const PAUSES_MS: [i64; 5] = [5_000, 15_000, 60_000, 180_000, 0];

/// The nudges for the newest repair of one target.
#[derive(Debug, Default)]
pub(super) struct Nudger {
    commit: Revision,
    rounds: usize,
    next_at: Timestamp,
}

impl Nudger {
    /// The caller has seen that the cluster runs other files than the head has, or waits for the values of a parent.
    pub(super) fn hurry(&mut self, scene: &Scene<'_>, running: &Rendered, out: &mut Outbox) {
        let (target, allowed) = (scene.target, &scene.settings.allowed);
        let Some(commit) = committed_repair(scene, running) else {
            return;
        };
        if self.commit != *commit {
            *self = Self {
                commit: commit.clone(),
                ..Self::default()
            };
        }
        let is_held = scene
            .obstacle()
            .is_some_and(|obstacle| obstacle.kind != ObstacleKind::Delay);
        let is_paused = target
            .state
            .why_suspended(&target.key.application)
            .is_some();
        let Some(pause_ms) = PAUSES_MS.get(self.rounds).filter(|_| {
            !is_held
                && !is_paused
                && target.now >= self.next_at
                && target.state.is_confirmed(target.now)
        }) else {
            return;
        };
        (self.rounds, self.next_at) = (self.rounds + 1, Timestamp(target.now.0 + pause_ms));
        let termination = scene.unit.terminate().or_else(|| {
            scene
                .unit
                .terminate_with_hook()
                .filter(|_| super::hooks::is_idle(scene))
        });
        let mut nudges =
            Vec::from_iter(termination.filter(|_| allowed.contains(&Allowed::Terminate)));
        if allowed.contains(&Allowed::Refresh) {
            nudges.extend(scene.hub.refresh(scene.unit, target.now));
        }
        if !nudges.is_empty() {
            out.push(Effect::Nudge {
                cluster: scene.deployer.cluster.clone(),
                nudges,
            });
        }
    }
}

/// The commit of a repair that the head has, and the cluster lacks. It may belong to another application that reads the same files.
fn committed_repair<'a>(scene: &Scene<'a>, running: &Rendered) -> Option<&'a Revision> {
    let (target, files) = (scene.target, at_head(scene)?);
    let head = &target
        .state
        .heads
        .get(&scene.application.repository)?
        .revision;
    let own = target.open_incidents().find(|incident| {
        incident.phase == Phase::Committed
            && incident.plan.as_ref().is_some_and(|plan| {
                plan.parent != *head && (!has_effect(plan, running) || files.tree == running.tree)
            })
    });
    own.or_else(|| {
        Some(
            rollback_of(target.state, files)
                .filter(|(_, restored)| !runs_on(restored, running))?
                .0,
        )
    })
    .or_else(|| unplanned_repair(scene, files, running))?
    .committed
    .as_ref()
}

/// The newest repair in the repository, if the head gives a failing workload its verified inputs back. A plan names only the
/// applications whose failures were confirmed by then.
fn unplanned_repair<'a>(
    scene: &Scene<'a>,
    head: &Rendered,
    running: &Rendered,
) -> Option<&'a Incident> {
    let status = scene.target.reported()?;
    let trouble = head.digests.iter().find_map(|(key, inputs)| {
        let name = key.to_string();
        let is_restored = status.verified_inputs.get(&name) == Some(inputs)
            && running.digests.get(key) != Some(inputs);
        status.troubles.get(&name).filter(|_| is_restored)
    })?;
    let incidents = scene.target.state.incidents.values();
    let repairs = incidents.filter(|incident| {
        incident.repository == scene.application.repository
            && incident.committed.is_some()
            && incident.ended_at.is_none_or(|at| at >= trouble.since)
    });
    repairs.max_by_key(|incident| incident.opened_at)
}
