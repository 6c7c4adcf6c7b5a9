//! What people hear of a source that regraft has lost.

use crate::world::{Listener, MINUTE_MS, World};
use regraft_api::Severity;
use regraft_model::config::Mode;
use regraft_model::sight::{BlindSpot, EvidenceSource, SourceFault};
use regraft_notify::Style;

const CLUSTERS: [&str; 2] = ["east", "west"];

/// Both clusters of the application lose its repository.
fn lose_git(world: &mut World) {
    let spot = BlindSpot {
        source: EvidenceSource::Git,
        fault: SourceFault::Failing,
        since: world.now,
        message: "regraft cannot fetch the repository fleet: it timed out".to_owned(),
        workloads: Vec::new(),
    };
    for cluster in CLUSTERS {
        world.status(cluster).blind_spots = vec![spot.clone()];
    }
}

fn restore_git(world: &mut World) {
    for cluster in CLUSTERS {
        world.status(cluster).blind_spots.clear();
    }
}

#[test]
fn a_lost_source_is_one_warning_then_one_page_and_a_message_when_it_is_back() {
    let mut world = World::new(Mode::Auto);
    let mut chat = Listener::new(&world, Style::Feed, Severity::Warning);
    let mut pager = Listener::new(&world, Style::Pager, Severity::Critical);
    lose_git(&mut world);
    world.pass(3 * MINUTE_MS);
    assert_eq!(chat.hear(&world), ["opened warning firing"]);
    assert_eq!(pager.hear(&world), [""; 0]);
    world.pass(2 * MINUTE_MS);
    assert_eq!(chat.hear(&world), ["escalated critical firing"]);
    assert_eq!(pager.hear(&world), ["escalated critical firing"]);
    restore_git(&mut world);
    assert_eq!(chat.hear(&world), ["resolved info resolved"]);
    assert_eq!(pager.hear(&world), ["resolved critical resolved"]);
}

#[test]
fn nobody_hears_of_a_source_that_is_back_within_three_minutes() {
    let mut world = World::new(Mode::Auto);
    let mut chat = Listener::new(&world, Style::Feed, Severity::Info);
    lose_git(&mut world);
    world.pass(3 * MINUTE_MS - 1);
    assert_eq!(chat.hear(&world), [""; 0]);
    restore_git(&mut world);
    assert_eq!(chat.hear(&world), [""; 0]);
}

#[test]
fn the_lost_source_of_an_application_that_regraft_only_observes_stays_a_warning() {
    let mut world = World::new(Mode::Observe);
    let mut chat = Listener::new(&world, Style::Feed, Severity::Warning);
    lose_git(&mut world);
    world.pass(60 * MINUTE_MS);
    assert_eq!(chat.hear(&world), ["opened warning firing"]);
}
