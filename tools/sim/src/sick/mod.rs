//! Worlds in which one member lacks an ability that its peers have, around the time of a bad release, and worlds with the
//! outage of a source. They have the default Policy, and no other fault.
//!
//! | File | Job |
//! |---|---|
//! | `illness` | what a member cannot do, and what its probes find |
//! | `story` | the order of the illness, the release and the cure, and the ground truth about them |
//! | `promises` | the checkers |
//! | `outage` | a source that fails, is empty, is stale or is slow, for one member or for all |
//!
//! Only these worlds answer probes. In all others, no member is ever found sick.

mod illness;
mod outage;
mod promises;
mod story;

pub(crate) use outage::{Blindness, Defect, Source};

use crate::content::{Flavour, Policy, Strategy};
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::{Options, Troubles};
use illness::{Illness, Pace};
use outage::Outage;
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
/// Each round of seeds begins with one sick member of each kind, pace and role.
const MEMBER_TURNS: u64 = 20;
/// The other seeds of a round have outages.
const OUTAGE_TURNS: u64 = 40;
/// Share in percent of the illnesses that end by themselves, perhaps before anybody has noticed them.
const BRIEF_SHARE: u32 = 20;

/// What a seed asks for.
#[derive(Clone, Copy, Debug)]
struct Script {
    kind: AbilityKind,
    pace: Pace,
    hits_leader: bool,
    flavour: Flavour,
    /// Whether the release runs in one cluster, whose member falls ill. No other member can then confirm the failure in its place.
    hits_only_witness: bool,
    /// The time from the release to the illness, which is negative if the illness comes first. It is always before the revert.
    onset_ms: i64,
    /// How long a brief illness lasts. Any other ends once the checkers have seen the work move.
    lasts_ms: Option<i64>,
}

/// The illnesses of such a world; empty in any other.
#[derive(Debug, Default)]
pub(crate) struct Sick {
    script: Option<Script>,
    /// A world has either this or a script.
    pub(crate) outage: Option<Outage>,
    /// What members cannot do now. A source that is down for everybody is one entry for each member.
    illnesses: Vec<Illness>,
    story: Story,
}

impl Sick {
    /// Draws such a world if the options ask for one, and fits its scenario.
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Self {
        if options.troubles != Troubles::Sick
            && !options.plant.is_some_and(PlantedBug::needs_sickness)
        {
            return Self::default();
        }
        let mut rng = Rng::new(seed ^ SALT);
        let outage = outage_turn(seed).map(|turn| Outage::drawn(turn, &mut rng));
        let script = outage.is_none().then(|| Script::drawn(seed, &mut rng));
        let mut clusters = CLUSTERS.map(str::to_owned).to_vec();
        clusters.truncate(outage.as_ref().map_or(CLUSTERS.len(), |it| it.clusters));
        scenario.clusters.clone_from(&clusters);
        let planned = |name: &str| Planned {
            name: name.to_owned(),
            clusters: clusters.clone(),
            mode: Mode::Auto,
            prune: true,
            delete: false,
            has_worker: false,
            extras: 0,
        };
        scenario.applications = [RELEASED, BYSTANDER].map(planned).to_vec();
        if script.is_some_and(|script| script.hits_only_witness) {
            scenario.applications[0].clusters.truncate(1);
        }
        scenario.policy = Policy::documented_defaults();
        (scenario.theme, scenario.spite) = (Theme::Sick, 0);
        Self {
            script,
            outage,
            ..Self::default()
        }
    }

    pub(crate) fn is_there(&self) -> bool {
        self.script.is_some() || self.outage.is_some()
    }

    pub(crate) fn needs_metrics(&self) -> bool {
        self.outage.is_some()
            || self
                .script
                .is_some_and(|it| it.kind == AbilityKind::Metrics)
    }

    pub(crate) fn needs_flux(&self) -> bool {
        self.outage
            .as_ref()
            .is_some_and(|outage| outage.case.source == Source::Deployer)
    }

    /// The strategy and the replicas of every workload.
    pub(crate) fn shape(&self) -> Option<(Strategy, i64)> {
        self.is_there().then_some((Strategy::Rolling, 1))
    }
}

impl Script {
    fn drawn(seed: u64, rng: &mut Rng) -> Self {
        let turn = usize::try_from(seed % MEMBER_TURNS).unwrap_or_default();
        Self {
            kind: KINDS[turn % KINDS.len()],
            pace: [Pace::Fails, Pace::Hangs][turn % 2],
            hits_leader: turn < 10,
            flavour: [Flavour::Crash, Flavour::Missing, Flavour::NoConfig][rng.below(3)],
            hits_only_witness: rng.chance(50),
            onset_ms: rng.range(-100_000, 115_000),
            lasts_ms: rng.chance(BRIEF_SHARE).then(|| rng.range(2_000, 60_000)),
        }
    }
}

/// How many seeds from 1 on have had an outage before this one; none if it has a sick member.
fn outage_turn(seed: u64) -> Option<usize> {
    let (number, round) = (seed.saturating_sub(1), MEMBER_TURNS + OUTAGE_TURNS);
    let turn = (number % round).checked_sub(MEMBER_TURNS)?;
    usize::try_from(number / round * OUTAGE_TURNS + turn).ok()
}
