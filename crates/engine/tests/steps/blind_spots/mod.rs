//! A source that regraft had gives no evidence: nothing that depends on it is verified, and people hear of it once.

mod deployer;
mod git_and_cluster;
mod metrics;
mod workloads;

use crate::world::World;
use regraft_model::TargetKey;
use regraft_model::finding::TargetStatus;
use regraft_model::history::ReleaseVerdict;
use regraft_model::sight::{EvidenceSource, SourceFault};

fn status<'a>(world: &'a World, name: &str) -> &'a TargetStatus {
    &world.view().statuses[&TargetKey::new(&name.into(), &"eu".into())]
}

fn blind_spots(world: &World, name: &str) -> Vec<(EvidenceSource, SourceFault)> {
    let spots = status(world, name).blind_spots.iter();
    spots.map(|spot| (spot.source, spot.fault)).collect()
}

fn is_verified(world: &World, name: &str) -> bool {
    let status = status(world, name);
    status.verified == status.applied
}

/// The target's own verdict on its newest release, which a gate reads.
fn verdict(world: &World, name: &str) -> ReleaseVerdict {
    status(world, name).release.as_ref().unwrap().result
}

/// The subject of each page so far.
fn pages(world: &World) -> Vec<&str> {
    let pages = world.pages.iter();
    pages.map(|(subject, _)| subject.as_str()).collect()
}
