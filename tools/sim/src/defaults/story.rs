//! Moves each release on: its twist, the people who answer its proposals, and the ground truth for the checkers.

use super::{AWAY, FIRST_RELEASE_MS, HOME, LAGGING, NEVER_MS, RESTING_SHARE, Release, Twist};
use crate::content::{Content, Flavour};
use crate::kube::key;
use crate::people::Deed;
use crate::reviews::Takes;
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_engine::{Effect, Level};
use regraft_model::apply::{ApplyFailure, Retry};
use regraft_model::{Incident, IncidentId, ObjectKey, Phase, StepReason};
use regraft_state::command::Command;

/// How long the lagging cluster takes no release.
pub(super) const LAG_MS: i64 = 240_000;
/// The answer to an apply that is refused.
pub(super) const REFUSAL: &str = "the webhook forbids this image";
/// Interval of the checkers.
const FOLLOW_MS: i64 = 1_000;
/// The checkers watch a release for this long after its last change.
const AFTERMATH_MS: i64 = 20_000;
/// Every release is dealt with by then.
const LONGEST_MS: i64 = 3_600_000;

impl World {
    /// Checks every release, and ends the faults once all are dealt with.
    pub(crate) fn follow_releases(&mut self) {
        self.for_each_release(|world, release| {
            if release.blob.is_some() {
                world.observe_pods(release);
                world.observe_incident(release);
                world.check_release(release);
                world.play_people(release);
            }
        });
        self.check_failures();
        let is_rush = self.defaults.is_rush;
        let unfinished = self.defaults.releases.iter().find(|release| {
            let last_change = match release.twist {
                _ if is_rush => return !release.is_answered,
                Twist::Harmful => release.taken_back_at,
                _ => release.in_effect_at,
            };
            release.is_held || last_change.is_none_or(|at| self.now < at + AFTERMATH_MS)
        });
        match unfinished {
            Some(release) if self.now > EPOCH_MS + FIRST_RELEASE_MS + LONGEST_MS => {
                self.fail(None, format!("a release is never dealt with: {release:?}"));
            }
            Some(_) => self.after(FOLLOW_MS, Occurrence::FollowReleases),
            None if !is_rush && self.rng.chance(RESTING_SHARE) => {
                self.reach("worlds that go on to rest");
                self.defaults.releases.clear();
                self.calm_down();
            }
            None => {
                self.check_log();
                self.is_over = true;
            }
        }
    }

    /// Notes a release, its revert or its return, before any member can know of that commit.
    pub(crate) fn follow_branch(&mut self) {
        self.for_each_release(|world, release| {
            let blob = world.remote.tip_files().remove(&release.path());
            let content = blob.as_ref().and_then(|blob| world.remote.store.content(blob));
            let is_bad = matches!(content, Some(Content::Deployment(workload)) if workload.image.flavour != Flavour::Good);
            if release.blob.is_none() {
                release.blob = blob.filter(|_| is_bad);
            } else if !is_bad && release.reverted_at.is_none() {
                (release.reverted_at, release.approved_at) = (Some(world.now), None);
                world.note_revert(release);
            } else if is_bad && release.reverted_at.is_some() && release.taken_back_at.is_none() {
                (release.taken_back_at, release.approved_at) = (Some(world.now), None);
                world.reach("reverts taken back");
                world.check_release(release);
            }
        });
    }

    /// Keeps the pages of each release.
    pub(crate) fn note_page(&mut self, member: usize, effect: &Effect) {
        if let Effect::Say {
            level: Level::Page,
            subject,
            message,
        } = effect
            && let Some(engine) = &self.members[member].engine
            && let Some(incident) = engine
                .view()
                .incidents
                .get(&IncidentId::from(subject.as_str()))
            && let Some(release) = self
                .defaults
                .releases
                .iter_mut()
                .find(|release| release.team == incident.application.as_str())
        {
            let recorded = incident.steps.iter().filter(|step| step.is_page()).count();
            let key = (incident.id.clone(), recorded);
            if release.pages.insert(key, message.clone()).is_none() {
                self.reach("pages");
            }
        }
    }

    /// The failure of an apply that a twist holds up.
    pub(crate) fn held_apply(&self, cluster: usize, object: &ObjectKey) -> Option<ApplyFailure> {
        let mut releases = self.defaults.releases.iter();
        let release = releases.find(|release| release.team == object.name)?;
        let lags =
            (release.at..release.at + LAG_MS).contains(&self.now) && release.reverted_at.is_none();
        let (retry, reason, message) = match (release.twist, cluster) {
            (Twist::Refused, HOME) if release.is_held => (Retry::Stalled, "Forbidden", REFUSAL),
            (Twist::Lagging, LAGGING) if lags => (Retry::Transient, "TooManyRequests", "try again"),
            _ => return None,
        };
        Some(ApplyFailure {
            key: Some(object.clone()),
            retry,
            reason: reason.to_owned(),
            message: message.to_owned(),
        })
    }

    pub(super) fn incident_of(&self, release: &Release) -> Option<&Incident> {
        let mut incidents = self.raft.view.incidents.values();
        incidents
            .find(|incident| incident.is_open() && incident.application.as_str() == release.team)
    }

    /// Whether a branch waits for review that would revert the release or, after the revert, bring it back.
    pub(super) fn is_proposed(&self, release: &Release) -> bool {
        let proposed = self
            .incident_of(release)
            .filter(|incident| incident.phase == Phase::Proposed);
        let commit = proposed.and_then(|incident| {
            let branch = incident.proposal_branch(&incident.plan.as_ref()?.id);
            self.remote.store.get(self.remote.branches.get(&branch)?)
        });
        commit.is_some_and(|commit| {
            let is_bad = commit.files.get(&release.path()) == release.blob.as_ref();
            is_bad == release.reverted_at.is_some() && release.taken_back_at.is_none()
        })
    }

    pub(super) fn is_protected(&self) -> bool {
        self.reviews.takes == Takes::Proposals
    }

    /// The world has no releases during a visit, so a visitor commits only through the queue.
    fn for_each_release(&mut self, visit: impl Fn(&mut Self, &mut Release)) {
        let mut releases = std::mem::take(&mut self.defaults.releases);
        for release in &mut releases {
            visit(self, release);
        }
        self.defaults.releases = releases;
    }

    fn note_revert(&mut self, release: &mut Release) {
        self.note_answer(release);
        let is_approved = self.incident_of(release).is_some_and(Incident::is_approved);
        if is_approved && self.raft.view.locks.len() > 1 {
            self.reach("approvals beside another repair");
        }
        if !is_approved && !self.is_protected() {
            self.check_automatic_revert(release);
            if self
                .incident_of(release)
                .is_some_and(|incident| incident.newest_step(StepReason::Proposed).is_some())
            {
                self.reach("proposals pushed in their turn");
            }
        }
        if release.hold_ms == NEVER_MS {
            self.reach("reverts held past every deadline");
        }
        release.is_held = release.hold_ms > 0;
        match release.twist {
            Twist::Paused => {
                self.reach("paused reverts");
                self.update_pause(release);
            }
            Twist::SlowStart => {
                self.reach("slow reverts");
                self.clusters[HOME]
                    .pulls_until
                    .insert(release.team.to_owned(), self.now + release.hold_ms);
            }
            Twist::Refused => self.reach("refused reverts"),
            Twist::Lagging => self.reach("lagging clusters"),
            Twist::Plain | Twist::Partial | Twist::Harmful => {}
        }
    }

    fn note_answer(&mut self, release: &mut Release) {
        if std::mem::replace(&mut release.is_answered, true) {
            return;
        }
        self.reach("releases answered");
        if !self.clusters[AWAY].up {
            self.reach("answers without a cluster");
            if release.was_healthy_away() {
                self.reach("releases last seen healthy");
            }
        }
        if release.twist != Twist::Lagging && self.defaults.member_faults.is_empty() {
            let slowest = &mut self.checks.tally.slowest_answer_ms;
            *slowest = (self.now - release.at).max(*slowest);
        }
    }

    fn observe_pods(&self, release: &mut Release) {
        let pods = self.clusters[HOME].images_in(release.team);
        let is_down = !pods.iter().any(|(_, serves)| *serves);
        release.down_since = is_down.then(|| release.down_since.unwrap_or(self.now));
        if release.reverted_at.is_some() && pods == [(Flavour::Good, true)] {
            release.in_effect_at.get_or_insert(self.now);
        }
        let away = &self.clusters[AWAY];
        release.has_met_away |= away.up;
        if away.up
            && away.images_in(release.team) == [(Flavour::Picky, true)]
            && self.undisturbed_since(release.at) <= self.now
        {
            release.served_away_ms += FOLLOW_MS;
        }
    }

    fn observe_incident(&mut self, release: &mut Release) {
        let is_proposed = self.is_proposed(release);
        release.proposed_since = is_proposed.then(|| release.proposed_since.unwrap_or(self.now));
        if is_proposed {
            self.note_answer(release);
        }
        let incident = self.incident_of(release);
        let most = u64::from(self.scenario.policy.max_actions_per_hour);
        let is_free = incident.is_some_and(Incident::is_queued)
            && self.raft.view.locks.is_empty()
            // A repair whose push was not answered is verified without a lock.
            && (self.raft.view.incidents.values()).all(|other| other.phase != Phase::Committed)
            && self.checks.tally.commits < most
            && !self.is_protected();
        release.free_since = is_free.then(|| release.free_since.unwrap_or(self.now));
        let Some(incident) = incident else {
            return;
        };
        release.confirmed_at.get_or_insert(self.now);
        if incident.is_approved() && incident.committed.is_none() {
            let files = self.remote.tip_files();
            let mut edits = incident.plan.iter().flat_map(|plan| &plan.edits);
            if edits.any(|edit| files.get(&edit.path) != edit.after.as_ref()) {
                release.approved_at.get_or_insert(self.now);
            }
        }
    }

    fn play_people(&mut self, release: &mut Release) {
        if release.is_held
            && release
                .reverted_at
                .is_some_and(|at| self.now >= at + release.hold_ms)
        {
            release.is_held = false;
            self.note(format!(
                "nothing holds the revert of {} any more",
                release.team
            ));
            if release.twist == Twist::Paused {
                self.update_pause(release);
            }
        }
        let is_due = release
            .proposed_since
            .is_some_and(|since| self.now >= since + release.review_ms);
        if is_due
            && !self.defaults.is_rush
            && release.approved_at.is_none()
            && let Some(incident) = self.incident_of(release)
            && let Some(plan) = &incident.plan
        {
            release.proposed_since = None;
            if self.is_protected() {
                let branch = incident.proposal_branch(&plan.id);
                self.after(0, Occurrence::Do(Deed::MergeProposal { branch }));
            } else {
                self.say(Command::Approve {
                    incident: incident.id.clone(),
                    diff_hash: plan.diff_hash.clone(),
                });
            }
        }
    }

    /// `kubectl rollout pause`, or `resume`.
    fn update_pause(&mut self, release: &Release) {
        let key = key("apps", "Deployment", release.team, release.team);
        if let Some(mut deployment) = self.clusters[HOME].objects.get(&key).cloned() {
            deployment.0["spec"]["paused"] = release.is_held.into();
            self.clusters[HOME].put(deployment, self.now);
            self.spread_changes(HOME);
            self.wake_controllers(HOME, self.now + 1);
        }
    }
}
