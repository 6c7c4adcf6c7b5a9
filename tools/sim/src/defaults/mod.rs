//! Worlds with the default Policy. Each team releases one bad image, and its repair meets a [`Twist`]. A cluster may stay away,
//! and the branch may be protected.
//!
//! Default times are long, so these worlds have few objects. Most end as soon as every release is dealt with.

mod promises;
mod story;

use crate::content::{Flavour, Policy, Strategy};
use crate::faults::Fault;
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::reviews::Takes;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::world::{EPOCH_MS, Occurrence, World};
use crate::{Options, Troubles};
use regraft_model::IncidentId;
use regraft_model::config::Mode;
use regraft_model::source::BlobId;
use std::collections::BTreeMap;

/// The default interval of fetches. No webhook announces a commit here.
pub(crate) const POLL_MS: i64 = 30_000;
/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6465_6661_756c_7473;
/// Share in percent of the worlds that are of this kind.
const SHARE: u32 = 10;
/// Share in percent of those that go on until they are at rest.
const RESTING_SHARE: u32 = 25;
const TEAMS: [&str; 5] = ["shop", "cart", "mail", "auth", "feed"];
const CLUSTERS: [&str; 3] = ["eu", "us", "ap"];
/// Every release fails in this cluster, and regraft always reaches it.
const HOME: usize = 0;
/// This cluster may get a release late.
const LAGGING: usize = 1;
/// This cluster may go away until the faults end.
const AWAY: usize = 2;
/// The first revision is verified by then.
const FIRST_RELEASE_MS: i64 = 350_000;
/// Longer than `verifyFor` and `verifyDeadline` together.
const NEVER_MS: i64 = 1_300_000;

/// The releases of such a world; empty in any other.
#[derive(Debug, Default)]
pub(crate) struct Defaults {
    releases: Vec<Release>,
    /// Five releases, one cluster down, and nobody who answers.
    is_rush: bool,
    /// When faults of members begin.
    member_faults: Vec<i64>,
}

/// What a repair meets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Twist {
    #[default]
    Plain,
    /// The release is healthy in the cluster that may go away.
    Partial,
    /// One cluster gets the release minutes after the others.
    Lagging,
    /// A person pauses the Deployment just before the revert.
    Paused,
    /// A webhook refuses to apply the revert.
    Refused,
    /// No pod serves, and the restored ones take minutes to start.
    SlowStart,
    /// Half of the new pods serve. After them, the old version refuses to start.
    Harmful,
}

/// One team's bad release, and the ground truth about it. Times are the world's.
#[derive(Clone, Debug, Default)]
struct Release {
    team: &'static str,
    twist: Twist,
    strategy: Strategy,
    needs_approval: bool,
    /// Whether its pods migrate their data before they crash.
    migrates: bool,
    /// How long its twist keeps the revert from the pods.
    hold_ms: i64,
    /// How long people take to answer a proposal.
    review_ms: i64,
    at: i64,
    /// The bad file, once it is committed.
    blob: Option<BlobId>,
    confirmed_at: Option<i64>,
    /// Whether it has been reverted or proposed.
    is_answered: bool,
    proposed_since: Option<i64>,
    /// Since when a queued repair has had nothing to wait for.
    free_since: Option<i64>,
    /// An approval that is not on the branch yet.
    approved_at: Option<i64>,
    reverted_at: Option<i64>,
    is_held: bool,
    in_effect_at: Option<i64>,
    taken_back_at: Option<i64>,
    down_since: Option<i64>,
    /// How long it has served in the cluster that may go away, while that was there.
    served_away_ms: i64,
    /// Whether that cluster was still there after the release.
    has_met_away: bool,
    /// By incident, and by the pages that it had recorded before. A member repeats a page until the log has it.
    pages: BTreeMap<(IncidentId, usize), String>,
}

impl Defaults {
    /// Draws whether a world is of this kind, and fits its scenario.
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Option<Self> {
        let mut rng = Rng::new(seed ^ SALT);
        let is_drawn = rng.chance(SHARE) && options.troubles == Troubles::Some;
        let is_wanted = options.plant.map_or(is_drawn, PlantedBug::needs_defaults);
        let is_rush = options.troubles == Troubles::Rush;
        if !is_wanted && !is_rush && options.troubles != Troubles::Defaults {
            return None;
        }
        let (count, within_ms) = if is_rush {
            (TEAMS.len(), rng.range(0, 600_000))
        } else {
            (2 + usize::from(rng.chance(25)), 60_000)
        };
        let mut releases = Vec::new();
        for team in TEAMS.into_iter().take(count) {
            let mut release = if is_rush {
                Release::default()
            } else {
                Release::drawn(&mut rng)
            };
            let recreates =
                matches!(release.twist, Twist::SlowStart | Twist::Harmful) || rng.chance(40);
            release.strategy = if recreates {
                Strategy::Recreate
            } else {
                Strategy::Rolling
            };
            release.team = team;
            release.at = EPOCH_MS + FIRST_RELEASE_MS + rng.range(0, within_ms);
            releases.push(release);
        }
        scenario.clusters = CLUSTERS.map(str::to_owned).to_vec();
        scenario.applications = releases.iter().map(Release::application).collect();
        scenario.policy = Policy::documented_defaults();
        (scenario.theme, scenario.spite) = (Theme::Defaults, 0);
        Some(Self {
            releases,
            is_rush,
            member_faults: Vec::new(),
        })
    }

    /// The strategy and the replicas of a team's workload.
    pub(crate) fn shape_of(&self, team: &str) -> Option<(Strategy, i64)> {
        let release = self.releases.iter().find(|release| release.team == team)?;
        Some((
            release.strategy,
            1 + i64::from(release.twist == Twist::Harmful),
        ))
    }
}

impl Release {
    fn drawn(rng: &mut Rng) -> Self {
        let twist = match rng.below(20) {
            0..=5 => Twist::Plain,
            6..=8 => Twist::Partial,
            9 | 10 => Twist::Lagging,
            11..=13 => Twist::Paused,
            14 | 15 => Twist::Refused,
            16 => Twist::SlowStart,
            _ => Twist::Harmful,
        };
        let hold_ms = match twist {
            Twist::Paused | Twist::Refused if rng.chance(15) => NEVER_MS,
            Twist::Paused | Twist::Refused => rng.range(20_000, 240_000),
            // Users suffer for over ten minutes, but the rollout keeps its own deadline.
            Twist::SlowStart => rng.range(500_000, 560_000),
            _ => 0,
        };
        Self {
            twist,
            hold_ms,
            needs_approval: rng.chance(15),
            // A slow review outlasts the verification of another repair.
            review_ms: if rng.chance(15) {
                420_000
            } else {
                rng.range(4_000, 40_000)
            },
            ..Self::default()
        }
    }

    fn application(&self) -> Planned {
        let mut clusters = CLUSTERS.map(str::to_owned).to_vec();
        if self.twist == Twist::Partial {
            clusters.remove(LAGGING);
        }
        Planned {
            name: self.team.to_owned(),
            clusters,
            mode: if self.needs_approval {
                Mode::Propose
            } else {
                Mode::Auto
            },
            prune: true,
            delete: false,
            has_worker: false,
            extras: 0,
        }
    }

    fn path(&self) -> String {
        format!("apps/{0}/{0}.yaml", self.team)
    }
}

impl World {
    /// Draws the images, the cluster that goes away, the branch's protection and the faults of members.
    pub(crate) fn schedule_defaults(&mut self) {
        let (begin, is_rush) = (EPOCH_MS + FIRST_RELEASE_MS, self.defaults.is_rush);
        self.reach("worlds");
        for (index, release) in self.defaults.releases.clone().into_iter().enumerate() {
            let mut flavour = match release.twist {
                Twist::Partial => Flavour::Picky,
                Twist::Harmful => Flavour::OneWay,
                _ => [Flavour::Crash, Flavour::Missing, Flavour::NoConfig][self.rng.below(3)],
            };
            // The time of the release is random already, and a draw of its own would change every world.
            let is_plain_crash = release.twist == Twist::Plain && flavour == Flavour::Crash;
            if is_plain_crash && !is_rush && release.at % 2 == 0 {
                flavour = Flavour::Migrating;
                self.defaults.releases[index].migrates = true;
                self.reach("releases that migrate");
            }
            let service = release.team;
            self.at(
                release.at,
                Occurrence::Do(Deed::ReleaseService { service, flavour }),
            );
        }
        if is_rush || self.rng.chance(70) {
            let at = if is_rush || self.rng.chance(40) {
                self.rng.range(EPOCH_MS, begin)
            } else {
                begin + self.rng.range(0, 220_000)
            };
            let down = Fault::ClusterDown {
                cluster: AWAY,
                for_ms: 24 * 3_600_000,
            };
            self.at(at, Occurrence::Begin(down));
        }
        if !is_rush && self.rng.chance(25) {
            self.reviews.takes = Takes::Proposals;
            self.reach("protected branches");
        }
        let faults = if is_rush { 0 } else { self.rng.below(3) };
        for _ in 0..faults {
            let at = begin + self.rng.range(0, 350_000);
            self.defaults.member_faults.push(at);
            self.draw_member(at);
        }
        self.at(begin, Occurrence::FollowReleases);
    }

    fn reach(&mut self, situation: &'static str) {
        *self.checks.tally.defaults.entry(situation).or_default() += 1;
    }
}
