//! What member 1 and its two peers can reach. It answers the probes of member 1, and reports for the peers.

use crate::world::World;
use regraft_engine::{Effect, Event};
use regraft_model::MemberId;
use regraft_model::ability::{Ability, Condition};
use regraft_state::command::Command;
use std::collections::BTreeSet;

pub(super) const ME: MemberId = MemberId(1);
pub(super) const PEERS: [MemberId; 2] = [MemberId(2), MemberId(3)];
pub(super) const CAUSE: &str = "the probe got no answer";

#[derive(Default)]
pub(super) struct Outside {
    /// The abilities that member 1 lacks.
    pub(super) lacks: BTreeSet<Ability>,
    /// Those that both peers lack.
    pub(super) peers_lack: BTreeSet<Ability>,
    /// How long a probe takes to fail.
    pub(super) hang_ms: i64,
    /// Every probe so far.
    pub(super) probed: Vec<Ability>,
    /// The member that each handover so far has named.
    pub(super) handovers: Vec<MemberId>,
    /// The probes without an answer, each with its start.
    under_way: Vec<(i64, Ability)>,
}

impl Outside {
    pub(super) fn lacking(ability: Ability) -> Self {
        Self {
            lacks: [ability].into(),
            ..Self::default()
        }
    }

    pub(super) fn pass(&mut self, world: &mut World, seconds: i64) {
        for _ in 0..seconds {
            let mut effects = world.wait(1);
            for effect in &effects {
                if let Effect::Probe(probe) = effect {
                    self.probed.push(probe.ability());
                    self.under_way.push((world.now, probe.ability()));
                }
            }
            effects.extend(self.answer_probes(world));
            effects.extend(self.report_for_peers(world));
            for effect in effects {
                if let Effect::HandOver { to } = effect {
                    self.handovers.push(to);
                }
            }
        }
    }

    fn answer_probes(&mut self, world: &mut World) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (began, ability) in std::mem::take(&mut self.under_way) {
            if !self.lacks.contains(&ability) {
                let outcome = Ok(());
                effects.extend(world.send(Event::Probed { ability, outcome }));
            } else if world.now - began >= self.hang_ms {
                effects.extend(fail_probe(world, ability));
            } else {
                self.under_way.push((began, ability));
            }
        }
        effects
    }

    /// The peers report an ability for as long as member 1 reports that it lacks it.
    fn report_for_peers(&self, world: &mut World) -> Vec<Effect> {
        let mut effects = Vec::new();
        for ability in Vec::from_iter(world.view().abilities.keys().cloned()) {
            let mine = world.view().report_of(ME, &ability);
            let lacked = mine.filter(|mine| !mine.condition.is_able() && ability != Ability::DISK);
            let wanted = match lacked {
                _ if self.peers_lack.contains(&ability) => Some(Condition::Failing),
                Some(mine) => Some(Condition::Able { after: mine.index }),
                None => None,
            };
            for peer in PEERS {
                let known = world.view().report_of(peer, &ability);
                let known = known.map(|report| report.condition.clone());
                // A peer is sick only by the test's own word.
                if known != wanted && !known.as_ref().is_some_and(Condition::is_sick) {
                    effects.extend(report(world, peer, &ability, wanted.clone()));
                }
            }
        }
        effects
    }
}

pub(super) fn fail_probe(world: &mut World, ability: Ability) -> Vec<Effect> {
    let outcome = Err(CAUSE.to_owned());
    world.send(Event::Probed { ability, outcome })
}

pub(super) fn report(
    world: &mut World,
    member: MemberId,
    ability: &Ability,
    condition: Option<Condition>,
) -> Vec<Effect> {
    let changes = vec![(ability.clone(), condition)];
    world.replicate(&Command::ReportAbilities { member, changes })
}

pub(super) fn report_sick(world: &mut World, member: MemberId, ability: &Ability) {
    let cause = CAUSE.to_owned();
    report(world, member, ability, Some(Condition::Sick { cause }));
}
