//! Waits until everything is verified, brings the illness and the release, cures the member, and notes when what happened.

use super::illness::{Illness, Pace, of_repository};
use super::{CLUSTERS, RELEASED, Script};
use crate::check::is_settled;
use crate::content::Flavour;
use crate::people::Deed;
use crate::world::{EPOCH_MS, MEMBERS, Occurrence, World};
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::source::BlobId;
use regraft_model::{Incident, MemberId, TargetKey};
use std::collections::BTreeMap;

/// Interval of the checkers.
pub(super) const FOLLOW_MS: i64 = 1_000;
/// The edge probes the disk once in so many of these intervals.
pub(super) const FOLLOWS_A_DISK_PROBE: i64 = 5;
/// Every story is over by then.
const LONGEST_MS: i64 = 3_600_000;
/// Share in percent of the worlds that go on until they are at rest.
const RESTING_SHARE: u32 = 25;

/// The ground truth of a world. Times are the world's.
#[derive(Clone, Debug, Default)]
pub(super) struct Story {
    /// It is chosen once everything is verified.
    pub(super) release_at: Option<i64>,
    /// The bad file, once it is committed.
    bad: Option<BlobId>,
    pub(super) reverted_at: Option<i64>,
    pub(super) is_in_effect: bool,
    /// The illness and its start. It stays here after the cure.
    pub(super) illness: Option<(Illness, i64)>,
    pub(super) cured_at: Option<i64>,
    /// When pods last failed, or an incident was last open.
    pub(super) busy_at: i64,
    holders: BTreeMap<TargetKey, MemberId>,
    /// How often targets, and the lead, have changed their member.
    pub(super) moves: usize,
    pub(super) handovers: usize,
}

impl World {
    pub(crate) fn follow_sickness(&mut self) {
        let Some(script) = self.sick.script else {
            return self.follow_outage();
        };
        self.observe_story();
        self.play_story(script);
        self.check_sickness();
        self.check_failures();
        if self.sick.story.is_in_effect && self.is_back_at_work() {
            self.end_story(script);
        } else if self.now > EPOCH_MS + LONGEST_MS {
            let message = format!("an illness is never dealt with: {:?}", self.sick);
            self.fail(None, message);
        } else {
            self.after(FOLLOW_MS, Occurrence::FollowSickness);
        }
    }

    /// Nobody knows beforehand which member will execute the incident, so the first one that pushes loses the right to.
    pub(super) fn note_push(&mut self, member: usize) {
        let script = self.sick.script.filter(|it| it.kind == AbilityKind::Push);
        if let Some(script) = script.filter(|_| self.sick.story.illness.is_none()) {
            self.begin_illness(script, member);
        }
    }

    /// Whether the member has been cured, no member counts as sick, and it has a target.
    pub(super) fn is_back_at_work(&self) -> bool {
        let (story, view) = (&self.sick.story, &self.raft.view);
        let cured = story.illness.as_ref().filter(|_| story.cured_at.is_some());
        cured.is_some_and(|(illness, _)| {
            let id = self.members[illness.member].id;
            view.abilities.is_empty() && view.assignments.values().any(|it| it.member == id)
        })
    }

    fn observe_story(&mut self) {
        let (now, view, file) = (self.now, &self.raft.view, self.released_file());
        let has_failure = self.has_failure();
        let story = &mut self.sick.story;
        if story.bad.is_some() && story.bad != file {
            story.reverted_at.get_or_insert(now);
        }
        let released_in = self.scenario.applications[0].clusters.len();
        let mut clusters = self.clusters.iter().take(released_in);
        story.is_in_effect |= story.reverted_at.is_some()
            && clusters.all(|cluster| cluster.images_in(RELEASED) == [(Flavour::Good, true)]);
        if has_failure || view.incidents.values().any(Incident::is_open) {
            story.busy_at = now;
        }
        for assignment in view.assignments.values() {
            let (target, member) = (assignment.target.clone(), assignment.member);
            let has_moved = story.holders.insert(target, member) != Some(member);
            story.moves += usize::from(has_moved && story.release_at.is_some());
        }
    }

    fn play_story(&mut self, script: Script) {
        let Some(release_at) = self.sick.story.release_at else {
            if self.is_all_verified() {
                self.sick.story.release_at = Some(self.now + (-script.onset_ms).max(0));
            }
            return;
        };
        if self.sick.story.bad.is_none() && self.now >= release_at {
            let (service, flavour) = (RELEASED, script.flavour);
            self.carry_out(Deed::ReleaseService { service, flavour });
            self.sick.story.bad = self.released_file();
        }
        let is_due = script.kind != AbilityKind::Push && self.now >= release_at + script.onset_ms;
        if is_due && self.sick.story.illness.is_none() {
            let leader = self.raft.leader.unwrap_or_default();
            let follower = (leader + 1 + self.rng.below(MEMBERS - 1)) % MEMBERS;
            let member = match self.only_witness().filter(|_| script.hits_only_witness) {
                Some(witness) => witness,
                None if script.hits_leader => leader,
                None => follower,
            };
            self.begin_illness(script, member);
        }
        if (self.now / FOLLOW_MS) % FOLLOWS_A_DISK_PROBE == 0 {
            self.probe_failed_disks();
        }
        let story = &self.sick.story;
        let cure_at = match (&story.illness, script.lasts_ms) {
            (Some((_, since)), Some(lasts_ms)) => Some(since + lasts_ms),
            // The checkers have one look at the relief before that.
            _ => story.relief_due_at().map(|at| at + 2 * FOLLOW_MS),
        };
        if story.cured_at.is_none() && cure_at.is_some_and(|at| self.now >= at) {
            self.cure_all();
            self.sick.story.cured_at = Some(self.now);
        }
    }

    /// The member that holds the released application in its first cluster.
    fn only_witness(&self) -> Option<usize> {
        let target = TargetKey::new(&RELEASED.into(), &CLUSTERS[0].into());
        let id = self.sick.story.holders.get(&target)?;
        self.members.iter().position(|member| member.id == *id)
    }

    pub(crate) fn is_all_verified(&self) -> bool {
        let statuses = self.raft.view.statuses.values();
        let settled = statuses.filter(|status| status.verified.is_some() && is_settled(status));
        let planned = self.scenario.applications.iter();
        settled.count() == planned.map(|it| it.clusters.len()).sum::<usize>()
    }

    fn begin_illness(&mut self, script: Script, member: usize) {
        // The last of its targets is that of the released application, if it has one.
        let (id, mut holders) = (self.members[member].id, self.sick.story.holders.iter());
        let held = holders.rfind(|(_, holder)| **holder == id);
        let cluster = held.map_or(CLUSTERS[0], |(target, _)| target.cluster.as_str());
        let ability = match script.kind {
            AbilityKind::Disk => Ability::DISK,
            AbilityKind::Cluster | AbilityKind::Metrics => Ability::new(script.kind, &cluster),
            kind => of_repository(kind),
        };
        let illness = Illness {
            member,
            ability,
            pace: script.pace,
        };
        self.sick.story.illness = Some((illness.clone(), self.now));
        self.fall_ill(illness);
    }

    fn end_story(&mut self, script: Script) {
        let is_handed_over = self.sick.story.handovers > 0;
        for (situation, is_reached) in [
            (script.kind.as_str(), true),
            ("hangs", script.pace == Pace::Hangs),
            ("brief illnesses", script.lasts_ms.is_some()),
            ("handovers", is_handed_over),
            ("moved targets", self.sick.story.moves > 0),
        ] {
            *self.checks.tally.sick.entry(situation).or_default() += u64::from(is_reached);
        }
        if self.rng.chance(RESTING_SHARE) {
            self.calm_down();
        } else {
            self.check_log();
            self.is_over = true;
        }
    }

    fn released_file(&self) -> Option<BlobId> {
        let path = format!("apps/{RELEASED}/{RELEASED}.yaml");
        self.remote.tip_files().remove(&path)
    }
}
