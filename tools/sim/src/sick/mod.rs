//! Worlds in which one member lacks an ability that its peers have, around the time of a bad release. They have the default
//! Policy, and no other fault.
//!
//! | File | Job |
//! |---|---|
//! | `illness` | what a member cannot do, and what its probes find |
//! | `story` | the order of the illness, the release and the cure, and the ground truth about them |
//! | `promises` | the checkers |
//!
//! Only these worlds answer probes. In all others, no member is ever found sick.

mod illness;
mod promises;
mod story;

use crate::content::{Flavour, Policy, Strategy};
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::{Options, Troubles};
use illness::{Illness, Pace};
use regraft_model::ability::AbilityKind;
use regraft_model::config::Mode;
use story::Story;

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7369_636b_6e65_7373;
/// The application that gets the bad release.
const RELEASED: &str = "shop";
/// An application that nobody changes.
const BYSTANDER: &str = "cart";
const CLUSTERS: [&str; 3] = ["eu", "us", "ap"];
/// Seeds take these in turn, each at both paces and in both roles. The simulation has no Git host.
const KINDS: [AbilityKind; 5] = [
    AbilityKind::Disk,
    AbilityKind::Cluster,
    AbilityKind::Fetch,
    AbilityKind::Push,
    AbilityKind::Metrics,
];
/// Share in percent of the illnesses that end by themselves, perhaps before anybody has noticed them.
const BRIEF_SHARE: u32 = 20;

/// What a seed asks for.
#[derive(Clone, Copy, Debug)]
struct Script {
    kind: AbilityKind,
    pace: Pace,
    hits_leader: bool,
    flavour: Flavour,
    /// The time from the release to the illness, which is negative if the illness comes first. It is always before the revert.
    onset_ms: i64,
    /// How long a brief illness lasts. Any other ends once the checkers have seen the work move.
    lasts_ms: Option<i64>,
}

/// The illnesses of such a world; empty in any other.
#[derive(Debug, Default)]
pub(crate) struct Sick {
    script: Option<Script>,
    /// What members cannot do now. A source that is down for everybody would be one entry for each member.
    illnesses: Vec<Illness>,
    story: Story,
}

impl Sick {
    /// Draws such a world if the options ask for one, and fits its scenario.
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Self {
        if options.troubles != Troubles::Sick && options.plant != Some(PlantedBug::SickKeepsWork) {
            return Self::default();
        }
        let mut rng = Rng::new(seed ^ SALT);
        let turn = usize::try_from(seed % 20).unwrap_or_default();
        let script = Script {
            kind: KINDS[turn % KINDS.len()],
            pace: [Pace::Fails, Pace::Hangs][turn % 2],
            hits_leader: turn < 10,
            flavour: [Flavour::Crash, Flavour::Missing, Flavour::NoConfig][rng.below(3)],
            onset_ms: rng.range(-100_000, 50_000),
            lasts_ms: rng.chance(BRIEF_SHARE).then(|| rng.range(2_000, 60_000)),
        };
        scenario.clusters = CLUSTERS.map(str::to_owned).to_vec();
        let planned = |name: &str| Planned {
            name: name.to_owned(),
            clusters: CLUSTERS.map(str::to_owned).to_vec(),
            mode: Mode::Auto,
            prune: true,
            delete: false,
            has_worker: false,
            extras: 0,
        };
        scenario.applications = [RELEASED, BYSTANDER].map(planned).to_vec();
        scenario.policy = Policy::documented_defaults();
        (scenario.theme, scenario.spite) = (Theme::Sick, 0);
        Self {
            script: Some(script),
            ..Self::default()
        }
    }

    pub(crate) fn is_there(&self) -> bool {
        self.script.is_some()
    }

    pub(crate) fn needs_metrics(&self) -> bool {
        self.script
            .is_some_and(|script| script.kind == AbilityKind::Metrics)
    }

    /// The strategy and the replicas of every workload.
    pub(crate) fn shape(&self) -> Option<(Strategy, i64)> {
        self.is_there().then_some((Strategy::Rolling, 1))
    }
}
