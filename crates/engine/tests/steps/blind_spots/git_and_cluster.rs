//! The repository or the API server is lost while a release waits for its verdict.

use super::{blind_spots, is_verified, pages, verdict};
use crate::scenarios::services::{Services, server};
use crate::world::cluster::{Rollouts, ready};
use crate::world::git::{Answers, FLEET, Remote};
use crate::world::{REPOSITORY, UID};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::history::ReleaseVerdict::Pending;
use regraft_model::sight::EvidenceSource::{self, Cluster, Git};
use regraft_model::sight::SourceFault::{self, Failing, Stale};
use regraft_state::command::{Command, HeadRelation, NewHead};

/// Two applications. `web` has a healthy release that needs five more minutes.
fn releasing() -> Services {
    let mut world = Services::of(&["db", "web"].map(|name| (name, server(name, 1, ""))));
    world.git.commit("Verify for longer", |files| {
        let text = files[FLEET].replace("verifyFor: 10s", "verifyFor: 5m");
        files.insert(FLEET.to_owned(), text);
    });
    world.push(&[("web", server("web", 2, ""))]);
    world.settle("web");
    world
}

/// The release waits, and there is one page for both applications. It is verified once all sources work again.
#[track_caller]
fn check(mut world: Services, spot: (EvidenceSource, SourceFault), subject: &str) {
    world.wait(900);
    assert_eq!(blind_spots(&world, "web"), [spot]);
    assert!(!is_verified(&world, "web"));
    assert_eq!(verdict(&world, "web"), Pending);
    assert_eq!(pages(&world), [subject]);

    (world.git.answers, world.git.remote) = (Answers::Everything, Remote::Accepts);
    world.cluster.rollouts = Some(Rollouts::Pending);
    if spot.0 == Cluster {
        world.connect();
    }
    world.wait(600);
    assert!(world.view().lost_sources().is_empty());
    assert!(verdict(&world, "web").is_verified());
    assert_eq!(pages(&world), [subject]);
}

/// The Git edge ends a fetch that hangs with this error, and reports a missing branch in the same way.
#[test]
fn a_release_waits_while_fetches_fail() {
    let mut world = releasing();
    world.git.remote = Remote::TimesOut;
    check(world, (Git, Failing), "git/fleet");
}

#[test]
fn a_release_waits_while_its_member_cannot_read_the_newest_commit() {
    let mut world = releasing();
    world.git.answers = Answers::Nothing;
    let previous = Some(world.git.tip().revision.clone());
    let commit = world.git.commit("Add notes", |files| {
        files.insert("NOTES.md".to_owned(), "Hello".to_owned());
    });
    let head = NewHead {
        repository: REPOSITORY.into(),
        branch: "main".into(),
        revision: commit.revision.clone(),
        previous,
        relation: HeadRelation::Descends,
    };
    world.replicate(&Command::RecordHead(head));
    check(world, (Git, Stale), "git/fleet");
}

#[test]
fn a_retired_repository_holds_no_release_up() {
    let mut world = releasing();
    world.git.remote = Remote::TimesOut;
    world.wait(400);
    assert!(!is_verified(&world, "web"));
    world.replicate(&Command::RetireSource {
        source: Git,
        place: REPOSITORY.to_owned(),
        application: Some("web".into()),
        reason: String::new(),
    });
    world.wait(400);
    assert!(is_verified(&world, "web"));
    assert_eq!(blind_spots(&world, "db"), [(Git, Failing)]);
}

#[test]
fn a_release_waits_while_its_cluster_is_unreachable() {
    let mut world = releasing();
    world.cluster.rollouts = None;
    let reason = "connection refused".to_owned();
    world.cluster_event(ClusterEvent::Lost { reason });
    check(world, (Cluster, Failing), "cluster/eu");
}

#[test]
fn a_release_waits_while_its_cluster_answers_no_list() {
    let mut world = releasing();
    world.cluster.rollouts = None;
    world.cluster_event(ready(UID));
    check(world, (Cluster, Failing), "cluster/eu");
}

#[test]
fn a_release_waits_while_the_watch_of_its_pods_is_out_of_date() {
    let mut world = releasing();
    world.cluster.rollouts = None;
    world.cluster_event(ClusterEvent::Unseen {
        kind: KindVersion::new("v1", "Pod"),
        reason: "the watch has timed out".to_owned(),
    });
    check(world, (Cluster, Stale), "cluster/eu");
}

/// The seconds from the cluster's return to the incident. A release has crashed for 90 s before the break, and the member
/// restarts in it, so only the replicated state can tell.
fn seconds_to_confirm_after(break_s: i64) -> i64 {
    let mut world = Services::of(&[("web", server("web", 1, ""))]);
    world.git.commit("Confirm for longer", |files| {
        let text = files[FLEET].replace("confirmFor: 5s", "confirmFor: 2m");
        files.insert(FLEET.to_owned(), text);
    });
    world.push(&[("web", server("web", 2, ""))]);
    world.crash("web", "no database");
    world.wait(90);
    world.cluster.rollouts = None;
    let reason = "connection refused".to_owned();
    world.cluster_event(ClusterEvent::Lost { reason });
    world.wait(break_s);
    world.restart();
    let has_incident = |_: &i64| {
        world.wait(1);
        !world.incidents().is_empty()
    };
    (1..300).find(has_incident).unwrap()
}

#[test]
fn a_confirmation_goes_on_after_a_short_loss_of_the_cluster_and_starts_again_after_a_long_one() {
    let [short, long] = [40, 130].map(seconds_to_confirm_after);
    assert!((30..=50).contains(&short), "{short} s");
    assert!(long >= 120, "{long} s");
}
