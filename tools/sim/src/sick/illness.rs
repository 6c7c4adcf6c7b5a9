//! What a member cannot do, how that shows in its work, and what its probes find.

use crate::faults::Fault;
use crate::git::REPOSITORY;
use crate::world::{Occurrence, World};
use regraft_engine::{Effect, Event, Probe};
use regraft_model::MemberId;
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::git::CommitOutcome;

/// The edge gives a probe up after this time.
const PROBE_TIMEOUT_MS: i64 = 10_000;
/// How long a connection to a cluster hangs before the edge doubts it.
const HANG_UNSEEN_MS: i64 = 14_000;
/// A request to Git that hangs looks this often whether it can go on.
const HELD_MS: i64 = 1_000;
/// In a world with an outage, the edge gives such a request up after this time.
const GIT_TIMEOUT_MS: i64 = 30_000;

/// How a request goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pace {
    Fails,
    Hangs,
}

/// One ability that one member lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Illness {
    pub(super) member: usize,
    pub(super) ability: Ability,
    pub(super) pace: Pace,
}

impl Illness {
    /// A fetch writes to the disk, and a push begins with a fetch.
    fn takes(&self, ability: &Ability) -> bool {
        match (self.ability.kind, ability.kind) {
            (AbilityKind::Disk, AbilityKind::Fetch | AbilityKind::Push)
            | (AbilityKind::Fetch, AbilityKind::Push) => true,
            _ => self.ability == *ability,
        }
    }
}

pub(super) fn of_repository(kind: AbilityKind) -> Ability {
    Ability::new(kind, &REPOSITORY)
}

impl World {
    pub(super) fn fall_ill(&mut self, illness: Illness) {
        let Illness { member, pace, .. } = illness;
        self.note(format!(
            "member {} cannot {} ({pace:?})",
            member + 1,
            illness.ability
        ));
        if illness.takes(&of_repository(AbilityKind::Fetch)) {
            self.members[member].git_down_until = i64::MAX;
        }
        if let Some(cluster) = self.cluster_cut_by(&illness) {
            self.links.entry((member, cluster)).or_default().is_cut = true;
            let unseen_ms = if pace == Pace::Hangs {
                HANG_UNSEEN_MS
            } else {
                0
            };
            let doubt = Fault::BreakWatch { member, cluster };
            self.after(unseen_ms, Occurrence::Begin(doubt));
        }
        self.sick.illnesses.push(illness);
    }

    pub(super) fn cure_all(&mut self) {
        for illness in std::mem::take(&mut self.sick.illnesses) {
            let member = illness.member;
            self.note(format!("member {} can {}", member + 1, illness.ability));
            self.members[member].git_down_until = 0;
            if let Some(cluster) = self.cluster_cut_by(&illness) {
                self.end(Fault::MendLink { member, cluster });
            }
        }
    }

    /// The edge of each member probes the disk by itself. Only a failure is news.
    pub(super) fn probe_failed_disks(&mut self) {
        for member in 0..self.members.len() {
            if self.lack(member, &Ability::DISK).is_some() {
                self.answer_probe(member, &Probe::Disk);
            }
        }
    }

    pub(crate) fn answer_probe(&mut self, member: usize, probe: &Probe) {
        if !self.sick.is_there() {
            return;
        }
        let ability = probe.ability();
        let quick_ms = self.rng.range(5, 300);
        let (delay_ms, outcome) = match self.lack(member, &ability) {
            None => (quick_ms, Ok(())),
            Some(Pace::Fails) => (quick_ms, Err("it was refused".to_owned())),
            Some(Pace::Hangs) => (PROBE_TIMEOUT_MS, Err("no answer in time".to_owned())),
        };
        let life = self.members[member].life;
        self.deliver_after(delay_ms, member, life, Event::Probed { ability, outcome });
    }

    pub(crate) fn hand_over(&mut self, member: usize, to: MemberId) {
        let next = self.members.iter().position(|other| other.id == to);
        if let Some(next) = next.filter(|_| self.raft.leader == Some(member)) {
            self.note(format!("member {} leaves the lead to {to}", member + 1));
            self.raft.leader = Some(next);
            self.members[next].led_since = self.now;
            self.sick.story.handovers += 1;
        }
    }

    /// Lets a request to Git hang until the cure or its timeout, or declines a push. Returns the effect if no illness takes it.
    pub(crate) fn pass_illnesses(
        &mut self,
        member: usize,
        life: u64,
        effect: Effect,
    ) -> Option<Effect> {
        let kind = match effect {
            Effect::Commit { .. } | Effect::Remove { .. } => AbilityKind::Push,
            Effect::Fetch { .. } | Effect::Load { .. } | Effect::History { .. } => {
                AbilityKind::Fetch
            }
            _ => return Some(effect),
        };
        if kind == AbilityKind::Push {
            self.note_push(member);
        }
        match (self.lack(member, &of_repository(kind)), effect) {
            (Some(Pace::Hangs), effect) if self.sick.outage.is_some() => {
                let effect = Box::new(effect);
                let timeout = Occurrence::GitTimeout {
                    member,
                    life,
                    effect,
                };
                self.after(GIT_TIMEOUT_MS, timeout);
                None
            }
            (Some(Pace::Hangs), effect) => {
                let effect = Box::new(effect);
                let again = Occurrence::Perform {
                    member,
                    life,
                    effect,
                };
                self.after(HELD_MS, again);
                None
            }
            (
                Some(Pace::Fails),
                Effect::Commit {
                    incident, request, ..
                },
            ) if self.members[member].git_down_until <= self.now => {
                let reason = "this key may only read".to_owned();
                let declined = Event::Committed {
                    incident,
                    key: request.key.clone(),
                    push_to: request.push_to.clone(),
                    outcome: CommitOutcome::Declined { reason },
                };
                self.deliver_after(50, member, life, declined);
                None
            }
            (_, effect) => Some(effect),
        }
    }

    /// Whether a member cannot apply the log. A full disk leaves the state its reserve.
    pub(crate) fn does_disk_hang(&self, member: usize) -> bool {
        self.lack(member, &Ability::DISK) == Some(Pace::Hangs)
    }

    /// Whether no member can append to the log.
    pub(crate) fn do_all_disks_hang(&self) -> bool {
        (0..self.members.len()).all(|member| self.does_disk_hang(member))
    }

    pub(crate) fn lacks_metrics(&self, member: usize, cluster: usize) -> bool {
        let metrics = Ability::new(AbilityKind::Metrics, &self.clusters[cluster].name);
        self.lack(member, &metrics).is_some()
    }

    fn lack(&self, member: usize, ability: &Ability) -> Option<Pace> {
        let mut illnesses = self.sick.illnesses.iter();
        let found = illnesses.find(|illness| illness.member == member && illness.takes(ability));
        found.map(|illness| illness.pace)
    }

    fn cluster_cut_by(&self, illness: &Illness) -> Option<usize> {
        let cluster = self.cluster_number(&illness.ability.subject.as_str().into());
        cluster.filter(|_| illness.ability.kind == AbilityKind::Cluster)
    }
}
