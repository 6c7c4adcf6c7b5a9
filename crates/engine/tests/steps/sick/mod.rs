//! A member that cannot do what its peers can gives up the work, and gets it back.

mod outside;

use crate::scenarios::shop::{Shop, manifest};
use crate::scenarios::storefront::{MetricsFault, Storefront};
use crate::world::git::{Answers, Remote};
use crate::world::{CONFIGURATION, FIRST, REPOSITORY, SECOND, World, assert_contains, target};
use outside::{CAUSE, ME, Outside, PEERS, fail_probe, report, report_sick};
use regraft_engine::{Effect, Event, Moment, Probe, ProposeOutcome, Role};
use regraft_model::MemberId;
use regraft_model::ability::{Ability, AbilityKind, Condition};
use regraft_model::apply::ClusterEvent;
use regraft_model::git::{CommitOutcome, Relation};
use regraft_state::command::Command;

fn cluster() -> Ability {
    Ability::new(AbilityKind::Cluster, &"eu")
}

fn fetch() -> Ability {
    Ability::new(AbilityKind::Fetch, &REPOSITORY)
}

/// Member 1 leads, and works on `web` in `eu`.
fn working() -> World {
    let mut world = World::new();
    world.raise_format();
    at_work(world)
}

fn at_work(mut world: World) -> World {
    world.start();
    world.apply_succeeds();
    world.git.answers = Answers::Everything;
    world.fetched(FIRST, Relation::Same);
    world.wait(10);
    world
}

fn lose_cluster(world: &mut World) {
    let reason = "connection refused".to_owned();
    world.cluster_event(ClusterEvent::Lost { reason });
}

fn holder(world: &World) -> MemberId {
    world.view().assignments[&target()].member
}

fn sicknesses(world: &World) -> Vec<(MemberId, Ability)> {
    let all = world.view().sicknesses();
    all.map(|it| (it.member, it.ability.clone())).collect()
}

fn reports(world: &World) -> usize {
    let all = world.state.proposed.iter();
    all.filter(|it| matches!(it, Command::ReportAbilities { .. }))
        .count()
}

#[test]
fn a_target_goes_to_the_member_in_its_cluster_whenever_that_one_lives() {
    let mut world = working();
    world.places = vec![(ME, "us"), (PEERS[0], "ap"), (PEERS[1], "eu")];
    world.wait(30);
    assert_eq!(holder(&world), PEERS[1]);
    world.unheard = Some(PEERS[1]);
    world.wait(30);
    assert_ne!(holder(&world), PEERS[1]);
    world.unheard = None;
    world.wait(30);
    assert_eq!(holder(&world), PEERS[1]);
}

#[test]
fn a_target_leaves_a_sick_member_in_its_cluster_and_stays_away() {
    let (mut world, mut outside) = (working(), Outside::lacking(cluster()));
    world.places = vec![(ME, "eu")];
    lose_cluster(&mut world);
    outside.pass(&mut world, 20);
    let assigned = world.view().assignments.clone();
    assert_ne!(holder(&world), ME);
    outside.pass(&mut world, 60);
    assert_eq!(world.view().assignments, assigned);
}

#[test]
fn well_members_probe_nothing_and_report_nothing() {
    let (mut world, mut outside) = (working(), Outside::default());
    outside.pass(&mut world, 200);
    assert_eq!((outside.probed.len(), reports(&world)), (0, 0));
}

#[test]
fn a_member_that_alone_cannot_reach_a_cluster_loses_its_target_there_and_keeps_the_lead() {
    for (hang_ms, within) in [(0, 20), (10_000, 40)] {
        let (mut world, mut outside) = (working(), Outside::lacking(cluster()));
        outside.hang_ms = hang_ms;
        lose_cluster(&mut world);
        outside.pass(&mut world, within);
        assert_eq!(sicknesses(&world), [(ME, cluster())], "{hang_ms}");
        assert_ne!(holder(&world), ME);
        assert!(outside.handovers.is_empty());
        let (_, page) = world.pages.last().unwrap();
        assert_contains(page, &format!("cannot reach the cluster eu: {CAUSE}"));
    }
}

#[test]
fn a_member_that_alone_cannot_read_the_metrics_of_a_cluster_loses_its_target_there() {
    let metrics = Ability::new(AbilityKind::Metrics, &"eu");
    let (mut world, mut outside) = (working(), Outside::lacking(metrics.clone()));
    world.measure(Moment::Now, Err("connection refused".to_owned()));
    outside.pass(&mut world, 20);
    assert_eq!(sicknesses(&world), [(ME, metrics)]);
    assert_ne!(holder(&world), ME);
}

#[test]
fn a_member_that_alone_gets_empty_or_old_metrics_loses_its_targets_there() {
    for fault in [MetricsFault::Empty, MetricsFault::Stale] {
        let samples = Ability::new(AbilityKind::Samples, &"eu");
        let (mut shop, mut outside) = (Storefront::open(), Outside::lacking(samples.clone()));
        shop.members = 3;
        shop.metrics_fault = Some(fault);
        shop.pass(240);
        outside.pass(&mut shop, 80);
        assert_eq!(sicknesses(&shop), [(ME, samples)], "{fault:?}");
        let mut holders = shop.view().assignments.values().map(|it| it.member);
        assert!(holders.all(|holder| holder != ME), "{fault:?}");
    }
}

#[test]
fn a_leader_whose_fetches_fail_or_hang_hands_over_the_lead_and_its_target() {
    for (answers, hang_ms, within) in [(Answers::Everything, 0, 20), (Answers::Nothing, 10_000, 45)]
    {
        let (mut world, mut outside) = (working(), Outside::lacking(fetch()));
        (world.git.answers, world.git.remote) = (answers, Remote::TimesOut);
        outside.hang_ms = hang_ms;
        world.send(Event::Pushed(REPOSITORY.into()));
        outside.pass(&mut world, within);
        assert_eq!(sicknesses(&world), [(ME, fetch())], "{hang_ms}");
        assert_ne!(holder(&world), ME);
        assert_eq!(outside.handovers.first(), Some(&PEERS[0]));
    }
}

#[test]
fn a_failed_disk_needs_no_comparison_and_a_failed_handover_goes_to_the_other_peer() {
    let (mut world, mut outside) = (working(), Outside::lacking(Ability::DISK));
    fail_probe(&mut world, Ability::DISK);
    outside.pass(&mut world, 2);
    assert_eq!(sicknesses(&world), [(ME, Ability::DISK)]);
    assert_ne!(holder(&world), ME);
    assert_eq!(outside.handovers, [PEERS[0]]);
    outside.pass(&mut world, 20);
    assert_eq!(outside.handovers[..2], PEERS);
    assert!(world.pages.iter().all(|(subject, _)| subject != "1/disk"));
}

#[test]
fn a_member_whose_disk_keeps_its_report_out_of_the_log_pages_and_tries_each_peer_for_the_lead() {
    let (mut world, mut outside) = (working(), Outside::lacking(Ability::DISK));
    world.state.refusal = Some(ProposeOutcome::Unknown("no answer".to_owned()));
    fail_probe(&mut world, Ability::DISK);
    outside.pass(&mut world, 100);
    let mut pages = world.pages.clone();
    pages.retain(|(subject, _)| subject == "1/disk");
    assert_eq!(pages.len(), 2, "after 15 s, and a minute later");
    assert_contains(&pages[0].1, "cannot write to its disk");
    assert_eq!(outside.handovers[..3], [PEERS[0], PEERS[1], PEERS[0]]);
}

#[test]
fn neither_the_start_nor_the_end_of_a_common_outage_makes_a_member_sick_or_moves_work() {
    let mut world = working();
    let mut outside = Outside::lacking(cluster());
    outside.lacks.insert(fetch());
    outside.peers_lack = outside.lacks.clone();
    let assigned = world.view().assignments.clone();
    world.git.remote = Remote::TimesOut;
    lose_cluster(&mut world);
    outside.pass(&mut world, 600);
    assert_eq!(reports(&world), 2, "one for each source");

    outside.peers_lack.clear();
    outside.pass(&mut world, 8);
    outside.lacks.clear();
    world.git.remote = Remote::Accepts;
    outside.pass(&mut world, 60);
    assert!(world.view().abilities.is_empty());
    assert_eq!(world.view().assignments, assigned);
    assert!(outside.handovers.is_empty());
    assert!(world.pages.iter().all(|(subject, _)| subject != "member/1"));
}

#[test]
fn work_stays_with_a_sick_member_while_its_peers_are_no_better() {
    let (mut world, mut outside) = (working(), Outside::lacking(Ability::DISK));
    for peer in PEERS {
        report_sick(&mut world, peer, &Ability::DISK);
    }
    let assigned = world.view().assignments.clone();
    fail_probe(&mut world, Ability::DISK);
    outside.pass(&mut world, 120);
    assert_eq!(sicknesses(&world).len(), 3);
    assert_eq!(world.view().assignments, assigned);
    assert!(outside.handovers.is_empty());
}

#[test]
fn a_member_without_a_target_in_a_cluster_probes_it_for_a_peer_and_takes_the_target() {
    let (mut world, mut outside) = (working(), Outside::default());
    world.assign(2);
    outside.peers_lack = [cluster()].into();
    report(&mut world, PEERS[0], &cluster(), Some(Condition::Failing));
    outside.pass(&mut world, 3);
    assert_eq!(outside.probed.first(), Some(&cluster()));
    let own = world.view().report_of(ME, &cluster()).unwrap();
    assert!(own.condition.is_able());
    assert_eq!(holder(&world), PEERS[0], "a failure is no sickness yet");

    report_sick(&mut world, PEERS[0], &cluster());
    assert_eq!(holder(&world), ME);
}

#[test]
fn one_lucky_probe_does_not_show_a_member_as_able_while_its_peer_fails() {
    let (mut world, mut outside) = (working(), Outside::default());
    outside.peers_lack = [cluster()].into();
    report(&mut world, PEERS[0], &cluster(), Some(Condition::Failing));
    outside.pass(&mut world, 2);
    let is_able = |world: &World| {
        let own = world.view().report_of(ME, &cluster());
        own.unwrap().condition.is_able()
    };
    assert!(is_able(&world));
    outside.lacks.insert(cluster());
    outside.pass(&mut world, 6);
    assert!(!is_able(&world));
}

#[test]
fn a_member_whose_configuration_lacks_the_repository_of_its_target_probes_it() {
    let mut world = working();
    let mut effects = world.restart_tracking(&[]);
    effects.extend(world.send(Event::Role(Role {
        leader: Some(PEERS[0]),
        members: vec![ME, PEERS[0], PEERS[1]],
        ..Role::default()
    })));
    effects.extend(world.advance_unconfirmed(1000));
    let is_probe = |it: &Effect| matches!(it, Effect::Probe(probe) if probe.ability() == fetch());
    assert!(effects.iter().any(is_probe), "{effects:?}");
}

#[test]
fn a_follower_probes_a_repository_that_it_has_no_reason_to_fetch() {
    let mut world = working();
    world.send(Event::Role(Role {
        leader: Some(PEERS[0]),
        members: vec![ME, PEERS[0], PEERS[1]],
        ..Role::default()
    }));
    let mut probes_after = |millis| {
        let probe = Probe::Fetch(REPOSITORY.into());
        let effects = world.advance_unconfirmed(millis);
        effects
            .iter()
            .any(|it| matches!(it, Effect::Probe(asked) if **asked == probe))
    };
    assert!(!probes_after(1000));
    assert!(!probes_after(590_000));
    assert!(probes_after(10_000), "after the time of ten polls");
}

#[test]
fn a_member_recovers_after_half_a_minute_and_needs_twice_that_after_a_relapse() {
    let (mut world, mut outside) = (working(), Outside::default());
    for recovery in [30, 60] {
        outside.lacks.insert(Ability::DISK);
        fail_probe(&mut world, Ability::DISK);
        outside.pass(&mut world, 5);
        outside.lacks.clear();
        outside.pass(&mut world, recovery - 1);
        assert_eq!(sicknesses(&world), [(ME, Ability::DISK)], "{recovery}");
        outside.pass(&mut world, 20);
        assert!(world.view().abilities.is_empty(), "{recovery}");
        assert_eq!(world.state.newest_audit().reason, "MemberRecovered");
    }
}

#[test]
fn a_restart_does_not_cure_a_member() {
    let (mut world, mut outside) = (working(), Outside::lacking(Ability::DISK));
    fail_probe(&mut world, Ability::DISK);
    outside.pass(&mut world, 2);
    world.restart();
    outside.lacks.clear();
    outside.pass(&mut world, 25);
    assert_eq!(sicknesses(&world), [(ME, Ability::DISK)]);
    outside.pass(&mut world, 20);
    assert!(world.view().abilities.is_empty());
}

#[test]
fn a_member_gets_no_target_while_it_is_sick_and_its_share_after_it_has_recovered() {
    let mut world = World::new();
    world.raise_format();
    world.configuration = CONFIGURATION.replace("clusters: [eu]", "clusters: [eu, us, ap]");
    for name in ["us", "ap"] {
        world.configuration += &format!(
            "---\n{{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {{name: {name}}}}}\n"
        );
    }
    let mut world = at_work(world);
    let held = |world: &World| {
        let all = world.view().assignments.values();
        all.filter(|it| it.member == PEERS[0]).count()
    };
    assert_eq!(held(&world), 1);
    report_sick(&mut world, PEERS[0], &Ability::DISK);
    world.wait(30);
    assert_eq!(held(&world), 0);
    report(&mut world, PEERS[0], &Ability::DISK, None);
    world.wait(1);
    assert_eq!(held(&world), 1);
}

/// A release of the shop has begun to crash.
fn crashing() -> Shop {
    let mut shop = Shop::repairable("auto");
    shop.push(SECOND, "two", &manifest(2, 1));
    shop.crash("2");
    shop
}

#[test]
fn an_incident_goes_to_a_member_that_may_push_and_becomes_no_proposal() {
    let mut shop = crashing();
    shop.until(|world| !world.git.requests.is_empty());
    let push = Ability::new(AbilityKind::Push, &REPOSITORY);
    let mut outside = Outside::lacking(push.clone());
    let incident = shop.newest_incident().id;
    let mut answered = 0;
    for _ in 0..25 {
        while let Some(request) = shop.git.requests.get(answered).cloned() {
            let reason = "authentication failed: 403".to_owned();
            shop.send(Event::Committed {
                incident: incident.clone(),
                push_to: request.push_to,
                key: request.key,
                outcome: CommitOutcome::Declined { reason },
            });
            answered += 1;
        }
        outside.pass(&mut shop, 1);
    }
    assert_eq!(sicknesses(&shop), [(ME, push)]);
    assert_ne!(shop.newest_incident().executor, ME);
    assert!(shop.git.proposals().is_empty());
    assert_eq!(holder(&shop), ME, "a target needs no push");
}

#[test]
fn a_sick_member_finishes_confirming_a_failure_and_another_executes_the_incident() {
    let (mut shop, mut outside) = (crashing(), Outside::lacking(Ability::DISK));
    outside.pass(&mut shop, 1);
    fail_probe(&mut shop, Ability::DISK);
    outside.pass(&mut shop, 10);
    assert_eq!(sicknesses(&shop), [(ME, Ability::DISK)]);
    assert_eq!(holder(&shop), ME);
    assert_ne!(shop.newest_incident().executor, ME);
    outside.pass(&mut shop, 70);
    assert_ne!(holder(&shop), ME);
}

#[test]
fn the_leader_deletes_the_reports_of_a_removed_member() {
    let mut world = working();
    report_sick(&mut world, PEERS[1], &Ability::DISK);
    world.wait(15);
    assert_eq!(sicknesses(&world), [(PEERS[1], Ability::DISK)]);
    world.members = 2;
    world.wait(1);
    assert!(world.view().abilities.is_empty());
}

#[test]
fn no_ability_is_reported_while_an_older_member_runs() {
    let mut world = World::new();
    world.raise_format_to(5);
    let (mut world, mut outside) = (at_work(world), Outside::lacking(Ability::DISK));
    outside.lacks.insert(cluster());
    lose_cluster(&mut world);
    fail_probe(&mut world, Ability::DISK);
    outside.pass(&mut world, 30);
    assert_eq!(reports(&world), 0);
    assert!(world.pages.iter().any(|(subject, _)| subject == "1/disk"));

    world.raise_format();
    outside.pass(&mut world, 1);
    assert_eq!(sicknesses(&world), [(ME, Ability::DISK)]);
}
