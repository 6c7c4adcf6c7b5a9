//! Worlds with two services in one cluster, of which one calls the other. One commit to the callee begins a [`Plot`].
//! They have the default Policy, and at most one fault of a member.
//!
//! | File | Job |
//! |---|---|
//! | `story` | the commits, the people who answer, and the ground truth about what users get |
//! | `promises` | the checkers |
//! | `bugs` | the planted bugs that only these worlds show |

mod bugs;
mod promises;
mod story;

use crate::content::{Policy, Strategy};
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::{Options, Troubles};
use regraft_model::config::Mode;
use regraft_model::git::INTENDED_TRAILER;
use story::Story;

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6361_6c6c_6572_7321;
const CLUSTER: &str = "eu";
const CALLER: &str = "shop";
const CALLEE: &str = "cart";
/// The callee calls this service, which is in no repository.
const OUTSIDER: &str = "mail";
/// Seeds take these in turn.
const PLOTS: [Plot; 7] = [
    Plot::BadRelease,
    Plot::CrashingCaller,
    Plot::SecondFault,
    Plot::OldAddress,
    Plot::OutsideFailure,
    Plot::SwitchedOff,
    Plot::Marked,
];
/// Share in percent of the worlds in which a member has a fault. The first round of seeds has none.
const DISTURBED_SHARE: u32 = 60;
/// How long a marked commit expects its failure.
const MARK_MINUTES: i64 = 10;

/// Why requests fail after the commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Plot {
    /// The release fails requests, and its revert cures them.
    BadRelease,
    /// The same, and the caller's pods crash until minutes after the cure.
    CrashingCaller,
    /// The same release, and the caller gets a bad release of its own soon after the cure.
    SecondFault,
    /// The release is good, but the caller keeps the address of the old pod.
    OldAddress,
    /// The release is good, but the outsider fails with it, or minutes later.
    OutsideFailure,
    /// The commit scales the callee to zero.
    SwitchedOff,
    /// The release fails requests, and its author has marked it as intended.
    Marked,
}

/// What a seed asks for.
#[derive(Clone, Copy, Debug)]
struct Script {
    plot: Plot,
    /// The time that the plot leaves open: how long the caller crashes, or when its release or the outsider's failure comes.
    delay_ms: i64,
    /// The time from the commit to the fault of a member.
    member_fault_after_ms: Option<i64>,
}

/// The script of such a world, and what has come of it.
#[derive(Debug)]
pub(crate) struct Callers {
    script: Script,
    story: Story,
}

impl Plot {
    fn is_meant(self) -> bool {
        matches!(self, Self::SwitchedOff | Self::Marked)
    }

    fn is_cured_by_revert(self) -> bool {
        matches!(
            self,
            Self::BadRelease | Self::CrashingCaller | Self::SecondFault
        )
    }
}

impl Callers {
    /// The strategy and the replicas of both workloads.
    pub(crate) const SHAPE: (Strategy, i64) = (Strategy::Rolling, 1);

    /// Draws such a world if the options ask for one, and fits its scenario.
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Option<Self> {
        if options.troubles != Troubles::Callers
            && !options.plant.is_some_and(PlantedBug::needs_callers)
        {
            return None;
        }
        let planned = |name: &str| Planned {
            name: name.to_owned(),
            clusters: vec![CLUSTER.to_owned()],
            mode: Mode::Auto,
            prune: true,
            delete: false,
            has_worker: false,
            extras: 0,
        };
        *scenario = Scenario {
            clusters: vec![CLUSTER.to_owned()],
            applications: [CALLER, CALLEE].map(planned).to_vec(),
            policy: Policy::documented_defaults(),
            theme: Theme::Callers,
            chaos_ms: 0,
            spite: 0,
        };
        Some(Self {
            script: Script::drawn(seed),
            story: Story::default(),
        })
    }
}

impl Script {
    fn drawn(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let turn = usize::try_from(seed.saturating_sub(1)).unwrap_or_default();
        let plot = PLOTS[turn % PLOTS.len()];
        let delay_ms = match plot {
            // The revert comes after two minutes, and the longest back-off of a kubelet lasts five.
            Plot::CrashingCaller => rng.range(180_000, 380_000),
            Plot::SecondFault => rng.range(0, 120_000),
            Plot::OutsideFailure if rng.chance(50) => rng.range(30_000, 200_000),
            _ => 0,
        };
        let is_disturbed = turn >= PLOTS.len() && rng.chance(DISTURBED_SHARE);
        Self {
            plot,
            delay_ms,
            member_fault_after_ms: is_disturbed.then(|| rng.range(0, 480_000)),
        }
    }
}

/// The end of a commit message that marks the commit as intended.
fn mark(minutes: i64) -> String {
    format!("\n\n{INTENDED_TRAILER}: {minutes}m\n")
}
