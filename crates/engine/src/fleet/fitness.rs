//! Which members are fit for a piece of work, by their own reports ([`crate::probes`]).
//!
//! Guarantees: work leaves a member only if that member is sick in something that the work needs, and only for a member with a
//! smaller handicap. So while the reports stay the same, no work moves in a circle, and none moves if no member can do it.

use super::Sources;
use crate::{Bug, MemberState};
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::{Incident, MemberId, Phase, Seconds, TargetKey, Timestamp};
use std::collections::BTreeSet;

/// The handicap of a member that has not answered a peer's report yet.
const UNPROVEN: u32 = 1;
/// The handicap of a member that lacks an ability.
const LACKING: u32 = 2;
/// After a failure is confirmed, its incident needs this long to find a fit executor and to commit.
const COMMIT_WITHIN: Seconds = Seconds(60);

/// How far a member is from doing a piece of work, by the kinds of abilities. It is ordered by the gravest kind first.
type Handicap = [u32; AbilityKind::ALL.len()];

/// The leader's view of the live members.
pub(super) struct Fitness<'a> {
    state: &'a MemberState,
    sources: &'a Sources,
    now: Timestamp,
    pub(super) alive: BTreeSet<MemberId>,
    /// The members that are sick in anything. Usually there is none, and no target has to be looked at.
    sick: BTreeSet<MemberId>,
}

impl<'a> Fitness<'a> {
    pub(super) fn new(state: &'a MemberState, sources: &'a Sources, now: Timestamp) -> Self {
        let mut sick = BTreeSet::from_iter(state.sicknesses().map(|sickness| sickness.member));
        if state.is_planted(Bug::SickKeepsWork) {
            sick.clear();
        }
        Self {
            state,
            sources,
            now,
            alive: state.alive(now),
            sick,
        }
    }

    pub(super) fn is_anybody_sick(&self) -> bool {
        !self.sick.is_empty()
    }

    /// The live members that are best suited to a target. Among equally fit ones, those in its cluster go first.
    pub(super) fn fittest_for(&self, target: &TargetKey) -> Vec<MemberId> {
        let mut fittest = self.fittest(&self.needs_of_target(target));
        if fittest
            .iter()
            .any(|member| self.runs_beside(*member, target))
        {
            fittest.retain(|member| self.runs_beside(*member, target));
        }
        fittest
    }

    /// Whether a member runs in a target's cluster. Several Clusters may use the credentials that name its place.
    pub(super) fn runs_beside(&self, member: MemberId, target: &TargetKey) -> bool {
        self.state.role.places.get(&member).is_some_and(|place| {
            *place == target.cluster
                || (self.sources.credentials_of(&target.cluster)).contains_key(place.as_str())
        })
    }

    /// Whether nothing speaks against giving a target to a member.
    pub(super) fn is_fit_for(&self, member: MemberId, target: &TargetKey) -> bool {
        self.handicap(member, &self.needs_of_target(target)) == Handicap::default()
    }

    /// Whether a target has to leave its live member.
    pub(super) fn must_leave(&self, target: &TargetKey, member: MemberId) -> bool {
        self.sick.contains(&member)
            && !self
                .successors(member, &self.needs_of_target(target))
                .is_empty()
            && !self.is_confirming_failure(target, member)
    }

    /// Whether a member is watching a failure on its way to a repair. Another member would start `confirmFor` again,
    /// because only a member that loses sight reports how far it got.
    pub(super) fn is_confirming_failure(&self, target: &TargetKey, member: MemberId) -> bool {
        let status = self.state.statuses.get(target);
        let status = status.filter(|status| status.member == member && status.is_seen());
        let application = self.sources.application(&target.application);
        let Some((status, application)) = status.zip(application) else {
            return false;
        };
        let confirm_for = application.policy.confirm_for;
        let mut troubles = status.troubles.values();
        let mut incidents = self.state.open_incidents(&target.application);
        troubles.any(|trouble| self.now < trouble.since.plus(confirm_for).plus(COMMIT_WITHIN))
            && incidents.all(|incident| incident.phase != Phase::Committed)
    }

    /// The members that should execute an incident in place of its executor; none if that one should go on.
    pub(super) fn successors_of_executor(&self, incident: &Incident) -> Vec<MemberId> {
        let needs = [
            Ability::DISK,
            Ability::new(AbilityKind::Fetch, &incident.repository),
            Ability::new(AbilityKind::Push, &incident.repository),
        ];
        if self.alive.contains(&incident.executor) {
            self.successors(incident.executor, &needs)
        } else {
            self.fittest(&needs)
        }
    }

    /// The members that should lead in place of this one; none if it should go on. The leader polls every repository, calls the
    /// Git hosts, and finds the applications of Flux and Argo CD in their clusters.
    pub(super) fn successors_of_leader(&self) -> Vec<MemberId> {
        let hubs = &self.sources.alongside.hubs;
        let doubted = self.state.abilities.keys();
        let needs = doubted.filter(|ability| match ability.kind {
            AbilityKind::Disk | AbilityKind::Fetch | AbilityKind::GitHost => true,
            AbilityKind::Cluster => hubs.iter().any(|hub| hub.as_str() == ability.subject),
            AbilityKind::Push | AbilityKind::Metrics | AbilityKind::Samples => false,
        });
        self.successors(self.state.member, &Vec::from_iter(needs.cloned()))
    }

    fn needs_of_target(&self, target: &TargetKey) -> Vec<Ability> {
        if self.state.abilities.is_empty() {
            return Vec::new();
        }
        let mut needs = vec![
            Ability::DISK,
            Ability::new(AbilityKind::Cluster, &target.cluster),
            Ability::new(AbilityKind::Metrics, &target.cluster),
            Ability::new(AbilityKind::Samples, &target.cluster),
        ];
        if let Some(application) = self.sources.application(&target.application) {
            needs.push(Ability::new(AbilityKind::Fetch, &application.repository));
            // Only the objects of Flux or Argo CD say which revision runs.
            let deployer = application.deployer.iter();
            needs.extend(deployer.map(|hub| Ability::new(AbilityKind::Cluster, &hub.cluster)));
        }
        needs
    }

    /// The fittest members, if a member is sick in one of the needs, and they are fitter.
    fn successors(&self, member: MemberId, needs: &[Ability]) -> Vec<MemberId> {
        let mut reports = needs
            .iter()
            .filter_map(|need| self.state.report_of(member, need));
        if !self.sick.contains(&member) || !reports.any(|report| report.condition.is_sick()) {
            return Vec::new();
        }
        let mut fittest = self.fittest(needs);
        fittest.retain(|other| self.handicap(*other, needs) < self.handicap(member, needs));
        fittest
    }

    fn fittest(&self, needs: &[Ability]) -> Vec<MemberId> {
        let alive = self.alive.iter().copied();
        let least = alive.clone().map(|id| self.handicap(id, needs)).min();
        alive
            .filter(|id| Some(self.handicap(*id, needs)) == least)
            .collect()
    }

    fn handicap(&self, member: MemberId, needs: &[Ability]) -> Handicap {
        let mut handicap = Handicap::default();
        for need in needs {
            let mut reports = self.state.reports_of(need);
            // One member's disk casts no doubt on another's.
            let is_doubted =
                *need != Ability::DISK && reports.any(|report| !report.condition.is_able());
            handicap[need.kind as usize] += match self.state.report_of(member, need) {
                Some(report) if !report.condition.is_able() => LACKING,
                None if is_doubted => UNPROVEN,
                _ => 0,
            };
        }
        handicap
    }
}
