//! Breaks a source and restores it. The checkers ask here who is blind, and since when.

use super::{Case, Defect, HIT, Scope, Source};
use crate::git::REPOSITORY;
use crate::sick::RELEASED;
use crate::sick::illness::{Illness, Pace, of_repository};
use crate::sight::Blur;
use crate::world::{MEMBERS, World};
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::apply::KindVersion;
use regraft_model::source::Revision;

/// Longer than any world.
const FOR_GOOD_MS: i64 = 24 * 3_600_000;
/// Counters go on counting, so the first rate after a shorter outage covers it.
const RATE_WINDOW_MS: i64 = 180_000;
/// Share in percent of the outages of one member that hit the member with the most to lose.
const AIMED_SHARE: u32 = 75;

/// A period in which a source gives no evidence about the targets of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Blindness {
    pub(crate) case: Case,
    pub(crate) since: i64,
    /// Absent while it lasts.
    pub(crate) until: Option<i64>,
    /// Whether the source can show afterwards what happened in it.
    pub(crate) has_history: bool,
}

impl World {
    /// The outage that hides a cluster's targets from a member, or from everybody. It may be over.
    pub(crate) fn blindness(&self, member: Option<usize>, cluster: usize) -> Option<Blindness> {
        let outage = self.sick.outage.as_ref()?;
        let case = outage.case;
        let is_hit = match member {
            Some(member) => outage.victims.contains(&member),
            None => outage.victims.len() == MEMBERS,
        };
        let hides = match case.source {
            Source::Metrics | Source::Cluster | Source::Deployer => cluster == HIT,
            // Only the leader polls, and nothing tells a stale mirror from a branch without new commits.
            Source::Git => case.scope == Scope::All && case.defect != Defect::Stale,
            Source::Disk => false,
        };
        (is_hit && hides).then_some(Blindness {
            case,
            since: outage.begins_at?,
            until: outage.returned_at,
            has_history: match case.source {
                Source::Metrics => {
                    outage.keeps_history || outage.lasts_ms.is_some_and(|ms| ms <= RATE_WINDOW_MS)
                }
                Source::Cluster => false,
                // Pods and requests were in sight meanwhile.
                Source::Git | Source::Deployer | Source::Disk => true,
            },
        })
    }

    /// How a source is broken for a member now.
    pub(crate) fn defect_of(&self, source: Source, member: usize) -> Option<Defect> {
        let outage = self.sick.outage.as_ref()?;
        let is_hit = outage.case.source == source && outage.victims.contains(&member);
        (is_hit && outage.is_on()).then_some(outage.case.defect)
    }

    /// The tip that a member gets from a stale mirror, or the error for an empty repository.
    pub(crate) fn distorted_tip(&self, member: usize) -> Option<Result<Revision, String>> {
        match self.defect_of(Source::Git, member)? {
            Defect::Stale => self.sick.outage.as_ref()?.mirrored_tip.clone().map(Ok),
            Defect::Empty => Some(Err(format!("the repository {REPOSITORY} has no branches"))),
            Defect::Fails | Defect::Slow => None,
        }
    }

    pub(super) fn break_source(&mut self, case: Case) {
        let victims = match case.scope {
            Scope::One => vec![self.choose_victim(case.source)],
            Scope::All => (0..MEMBERS).collect(),
        };
        self.note(format!("the outage {case} begins"));
        if let Some(outage) = &mut self.sick.outage {
            outage.victims.clone_from(&victims);
            outage.mirrored_tip = self.remote.tip().cloned();
        }
        for member in victims {
            self.break_source_for(member, case);
        }
    }

    pub(super) fn restore_source(&mut self, case: Case) {
        self.note(format!("the outage {case} ends"));
        if let Some(outage) = &mut self.sick.outage {
            outage.returned_at = Some(self.now);
        }
        self.cure_all();
        self.clear_all();
        if case.source == Source::Deployer {
            for member in 0..MEMBERS {
                self.list_flux(member);
            }
        }
    }

    /// The leader needs Git most. The other sources matter to the member that has the released application.
    fn choose_victim(&mut self, source: Source) -> usize {
        let mut assignments = self.raft.view.assignments.values();
        let held = assignments.find(|assignment| {
            self.team_of(&assignment.target) == RELEASED
                && self.cluster_number(&assignment.target.cluster) == Some(HIT)
        });
        let holder = held.and_then(|held| self.members.iter().position(|it| it.id == held.member));
        let aimed = if source == Source::Git {
            self.raft.leader
        } else {
            holder
        };
        match aimed {
            Some(member) if self.rng.chance(AIMED_SHARE) => member,
            _ => self.rng.below(MEMBERS),
        }
    }

    fn break_source_for(&mut self, member: usize, case: Case) {
        let pace = if case.defect == Defect::Slow {
            Pace::Hangs
        } else {
            Pace::Fails
        };
        let illness = |ability| Illness {
            member,
            ability,
            pace,
        };
        let cluster = self.clusters[HIT].name.clone();
        let in_cluster = |kind| illness(Ability::new(kind, &cluster));
        match (case.source, case.defect) {
            (Source::Metrics, Defect::Empty | Defect::Stale) => {
                self.fall_ill(in_cluster(AbilityKind::Samples));
            }
            // Whether its probes fail depends on the recorded head.
            (Source::Git, Defect::Stale) => {}
            (Source::Metrics, _) => self.fall_ill(in_cluster(AbilityKind::Metrics)),
            (Source::Git, _) => self.fall_ill(illness(of_repository(AbilityKind::Fetch))),
            (Source::Disk, _) => self.fall_ill(illness(Ability::DISK)),
            (Source::Cluster, Defect::Empty) => {
                // The connection stays, but the probe lists a pod.
                self.sick.illnesses.push(in_cluster(AbilityKind::Cluster));
                self.hide_kind(member, KindVersion::new("v1", "Pod"));
            }
            (Source::Cluster, Defect::Stale) => {
                self.hide_kind(member, KindVersion::new("apps/v1", "Deployment"));
            }
            (Source::Cluster, _) => self.fall_ill(in_cluster(AbilityKind::Cluster)),
            // The new connection never gets to the end of Flux's objects.
            (Source::Deployer, Defect::Slow) => self.start_over(member, HIT),
            (Source::Deployer, _) => self.list_flux(member),
        }
    }

    fn hide_kind(&mut self, member: usize, kind: KindVersion) {
        self.blur(Blur::Kind {
            member: Some(member),
            cluster: HIT,
            kind,
            for_ms: FOR_GOOD_MS,
        });
    }
}
