//! What people get to see and hear of a failure. The world knows which pods fail, and which images fail requests.
//!
//! Assumptions: the Policy is the default one, and each application has at most one release. In the other worlds, people suspend
//! regraft, and the log may stand still for longer than their failures last.

use crate::content::Flavour;
use crate::git::REPOSITORY;
use crate::plant::PlantedBug;
use crate::sick::Source;
use crate::world::{MEMBERS, World};
use regraft_api::{TargetState, TargetStates};
use regraft_engine::{Effect, Level};
use regraft_model::{IncidentId, TargetKey};
use std::collections::{BTreeMap, BTreeSet};

/// Promised beside the invariants.
const VIEWS: &str = "views: no view is green during a confirmed failure";
const SILENCE: &str = "silence: no failure is without a repair or a page after ten minutes";

const MINUTE_MS: i64 = 60_000;
/// Failing pods count as confirmed after the default `confirmFor`, and the time to move a target to a member that sees them.
const PODS_CONFIRMED_MS: i64 = 3 * MINUTE_MS;
/// Failing requests count as confirmed after the time for which old samples count, and two more readings.
const REQUESTS_CONFIRMED_MS: i64 = 6 * MINUTE_MS;
const ANSWERED_WITHIN_MS: i64 = 10 * MINUTE_MS;

/// The failures of a world, and the pages that may answer them.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    open: BTreeMap<TargetKey, Failure>,
    /// The applications for which people have had a page.
    paged: BTreeSet<String>,
    /// The subjects of the other pages that have not ended.
    standing: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug)]
struct Failure {
    since: i64,
    confirmed_at: i64,
    is_answered: bool,
}

impl World {
    /// Looks at each target whose pods or requests fail.
    pub(crate) fn check_failures(&mut self) {
        let (now, mut known) = (self.now, std::mem::take(&mut self.checks.failures.open));
        for target in self.raft.view.statuses.keys() {
            let Some(confirmed_after_ms) = self.time_to_confirm(target) else {
                continue;
            };
            let mut failure = known.remove(target).unwrap_or(Failure {
                since: now,
                confirmed_at: now + confirmed_after_ms,
                is_answered: false,
            });
            failure.is_answered |= self.is_answered(target);
            self.checks.failures.open.insert(target.clone(), failure);
        }
        for (target, failure) in self.checks.failures.open.clone() {
            let seconds = (now - failure.since) / 1000;
            if self.is_confirmed(&target, failure) && self.is_green(&target) {
                let message = format!("{target} is healthy, and has failed for {seconds} s");
                self.fail_promise(None, VIEWS, message);
            }
            if !failure.is_answered && now > failure.since + ANSWERED_WITHIN_MS {
                let message = format!("{target} has failed for {seconds} s");
                self.fail_promise(None, SILENCE, message);
            }
        }
    }

    pub(crate) fn has_failure(&self) -> bool {
        !self.checks.failures.open.is_empty()
    }

    /// Keeps the pages that a member sends. A warning wakes nobody.
    pub(crate) fn hear_page(&mut self, member: usize, effect: &Effect) {
        let (Effect::Say { level, subject, .. }, Some(engine)) =
            (effect, &self.members[member].engine)
        else {
            return;
        };
        let (failures, incidents) = (&mut self.checks.failures, &engine.view().incidents);
        match (level, incidents.get(&IncidentId::from(subject.as_str()))) {
            (Level::Page, Some(incident)) => {
                failures.paged.insert(incident.application.to_string());
            }
            (Level::Page, None) => {
                failures.standing.insert(subject.clone());
            }
            (Level::Info, None) => {
                failures.standing.remove(subject);
            }
            _ => {}
        }
    }

    /// How long the failure of a target takes to count as confirmed; none if the target is well.
    fn time_to_confirm(&self, target: &TargetKey) -> Option<i64> {
        let cluster = &self.clusters[self.cluster_number(&target.cluster)?];
        let team = self.team_of(target);
        if cluster.failing_since.keys().any(|it| it.namespace == team) {
            return Some(PODS_CONFIRMED_MS);
        }
        let fails_requests = cluster.images_in(team).contains(&(Flavour::Faulty, true));
        fails_requests.then_some(REQUESTS_CONFIRMED_MS)
    }

    /// regraft's own incident confirms a failure sooner than its age does.
    fn is_confirmed(&self, target: &TargetKey, failure: Failure) -> bool {
        self.now >= failure.confirmed_at
            || self.raft.view.incidents.values().any(|incident| {
                incident.is_open()
                    && incident.application == target.application
                    && incident.targets.contains_key(&target.cluster)
                    && incident.opened_at.0 > failure.since
            })
    }

    /// Without a log, no member can prove that its view is current, and the edge marks every answer as stale.
    fn is_green(&self, target: &TargetKey) -> bool {
        let mut states = TargetStates::new(&self.raft.view);
        if self.is_planted(PlantedBug::GreenWhileFailing) {
            states = states.with_planted_bug();
        }
        !self.do_all_disks_hang() && states.of(target).state == TargetState::Healthy
    }

    /// A page about a source counts if the target depends on it. One about a disk counts only if no member has a disk left.
    fn is_answered(&self, target: &TargetKey) -> bool {
        let (failures, application) = (&self.checks.failures, target.application.as_str());
        let has_no_disk = (0..MEMBERS).all(|member| self.defect_of(Source::Disk, member).is_some());
        let is_relevant = |subject: &String| match subject.split_once('/') {
            Some(("git", place)) => place == REPOSITORY,
            Some(("metrics" | "cluster" | "deployer", place)) => place == target.cluster.as_str(),
            _ => has_no_disk,
        };
        let mut repairs = self.checks.landed.iter();
        repairs.any(|repair| repair.application == application)
            || failures.paged.contains(application)
            || failures.standing.iter().any(is_relevant)
    }
}
