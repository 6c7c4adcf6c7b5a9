//! The steps, in their order. Each follows `docs/start/install.md#helm-chart`.

mod agent;
mod certificates;
mod heal;
mod install;
mod losses;
mod manifests;
mod regions;
mod restore;
mod upgrade;

use anyhow::Result;
use regraft_accept::report::Report;

use crate::world::{Release, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Step {
    /// `helm install` with the defaults; the next five steps include it
    Install,
    /// regraft reverts a bad image
    Heal,
    /// `helm upgrade` and `helm rollback` under load
    Upgrade,
    /// A process, a pod, a node and a volume are lost under load
    Losses,
    /// A backup replaces all volumes
    Restore,
    /// An agent manages a second cluster
    Agent,
    /// The members move to three clusters under load; three releases are installed anew, and one cluster is lost
    Regions,
    /// Certificates from Secrets are replaced while the pods run
    Certificates,
    /// One member from the plain manifests
    Manifests,
}

impl Step {
    pub(crate) fn play(self, world: &mut World, report: &mut Report) -> Result<()> {
        match self {
            Self::Install => with_release(world, report, |_, _, _| Ok(())),
            Self::Heal => with_release(world, report, heal::play),
            Self::Upgrade => with_release(world, report, upgrade::play),
            Self::Losses => with_release(world, report, losses::play),
            Self::Restore => with_release(world, report, restore::play),
            Self::Agent => with_release(world, report, agent::play),
            Self::Regions => regions::play(world, report),
            Self::Certificates => certificates::play(world, report),
            Self::Manifests => manifests::play(world, report),
        }
    }
}

/// Plays a step on the release of the step before, or on a new one. A step that fails passes no release on.
fn with_release(
    world: &mut World,
    report: &mut Report,
    play: fn(&mut World, &mut Release, &mut Report) -> Result<()>,
) -> Result<()> {
    let mut release = match world.release.take() {
        Some(release) => release,
        None => install::play(world, report)?,
    };
    play(world, &mut release, report)?;
    world.release = Some(release);
    Ok(())
}
