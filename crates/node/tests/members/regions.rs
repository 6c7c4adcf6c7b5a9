//! Three members that are far from each other.

use crate::support::{Trio, assert_all_written, wait_logged};
use regraft_testbed::{Link, Port, wait};
use serde_json::Value;
use std::time::Duration;

const ROUND_TRIP_MS: u64 = 300;
/// A member needs ten pings to forget a shorter round trip; the rest is for tests that share the machine.
const BOUND: Duration = Duration::from_secs(60);
const CLUSTERS: [&str; 3] = ["eu", "us", "ap"];

/// Members with the default setting, which reach each other through slow links.
fn far_trio() -> (Trio, Vec<Link>) {
    let mut trio = Trio::start_edited(|id, config| {
        config.replacen('}', &format!(", runsIn: {}}}", CLUSTERS[id - 1]), 1)
    });
    let links = Vec::from_iter(
        trio.raft
            .iter()
            .map(|port| Link::start(port.number()).unwrap()),
    );
    for index in 0..3 {
        trio.members[index].kill();
        for (port, link) in trio.raft.iter().zip(&links) {
            link.set_round_trip(Duration::from_millis(ROUND_TRIP_MS));
            let peer = |port: u16| format!(", raft: '127.0.0.1:{port}'");
            trio.edit(index + 1, |config| {
                config.replace(&peer(port.number()), &peer(link.port()))
            });
        }
    }
    for member in &mut trio.members {
        member.restart().unwrap();
    }
    (trio, links)
}

/// Whether a member is reachable in its cluster, and has measured both of its round trips.
fn is_shown(member: &Value, cluster: &str) -> bool {
    let round_trips = member["roundTrips"].as_array().into_iter().flatten();
    let is_far = |it: &&Value| it["ms"].as_u64().is_some_and(|ms| ms >= ROUND_TRIP_MS);
    member["contact"] == "Reachable"
        && member["runsIn"] == cluster
        && round_trips.filter(is_far).count() == 2
}

#[test]
fn far_members_ask_for_the_other_setting_and_then_outlast_their_leader() {
    let (mut trio, _links) = far_trio();
    wait_logged(
        trio.members[1].log(),
        "set `network: regions` on all members",
    );
    let doctor = trio.regraft(2, &["doctor", "--read-only"]);
    assert_eq!(doctor.code, 1, "{}{}", doctor.out, doctor.err);
    assert!(
        doctor.out.contains("set `network: regions`"),
        "{}",
        doctor.out
    );

    for index in 0..3 {
        trio.edit(index + 1, |config| config + "network: regions\n");
        assert!(trio.members[index].stop());
        trio.members[index].restart().unwrap();
    }
    for id in 1..=3 {
        trio.wait_ready(id);
    }
    for id in 1..=3 {
        wait::until(
            "every member shows all places and round trips",
            BOUND,
            || {
                let members = trio
                    .regraft(id, &["get", "members", "-o", "json", "--stale"])
                    .json();
                let is_whole = CLUSTERS
                    .iter()
                    .enumerate()
                    .all(|(index, cluster)| is_shown(&members[index], cluster));
                is_whole.then_some(()).ok_or(members.to_string())
            },
        )
        .unwrap();
    }
    let table = trio.regraft(1, &["get", "members"]).out;
    assert!(
        table.contains("RUNS IN") && table.contains("ms,3="),
        "{table}"
    );
    let doctor = trio.regraft(2, &["doctor", "--read-only"]);
    assert!(
        doctor.out.contains("suits `network: regions`"),
        "{}",
        doctor.out
    );
    assert!(!doctor.out.contains("too long"), "{}", doctor.out);

    let leader = trio.leader(1).unwrap();
    let follower = leader % 3 + 1;
    let suspended = trio.regraft(follower, &["suspend", "--all"]);
    assert_eq!(suspended.code, 0, "{}", suspended.err);
    trio.members[leader - 1].kill();
    let status = trio.regraft(follower, &["status", "-o", "json"]);
    assert_eq!(
        status.code, 0,
        "a read outlasts the election: {}",
        status.err
    );
    assert_eq!(status.json()["suspensions"][0]["actor"], "user/alice");
    let resumed = trio.regraft(follower, &["resume", "--all"]);
    assert_eq!(resumed.code, 0, "{}", resumed.err);
}

#[test]
fn far_members_hand_over_the_lead_while_a_far_client_writes() {
    let stores = [(); 3].map(|()| Port::reserve().unwrap());
    let trio = Trio::start_edited(|id, config| {
        let listen = format!("listen: {{store: '127.0.0.1:{}', ", stores[id - 1].number());
        config.replace("listen: {", &listen) + "network: regions\n"
    });
    trio.make_certificate(&["client", "root", "--role", "admin"]);
    let far = |port: &Port| {
        let link = Link::start(port.number()).unwrap();
        link.set_round_trip(Duration::from_millis(ROUND_TRIP_MS));
        link
    };
    let links = Vec::from_iter(trio.raft.iter().map(far));
    for id in 1..=3 {
        for (port, link) in trio.raft.iter().zip(&links) {
            let peer = |port: u16| format!(", raft: '127.0.0.1:{port}'");
            trio.edit(id, |config| {
                config.replace(&peer(port.number()), &peer(link.port()))
            });
        }
    }
    for member in &trio.members {
        for link in &links {
            wait_logged(member.log(), &format!("127.0.0.1:{}", link.port()));
        }
    }
    wait::until("the members use the slow links", BOUND, || {
        let members = trio
            .regraft(1, &["get", "members", "-o", "json", "--stale"])
            .json();
        let is_far = |id: usize| members[id]["roundTrips"][1]["ms"].as_u64() >= Some(ROUND_TRIP_MS);
        (0..3).all(is_far).then_some(()).ok_or(members.to_string())
    })
    .unwrap();
    let clients = stores.each_ref().map(far);
    let load = trio.start_load(clients.iter().map(Link::port));

    for _ in 0..3 {
        let next = trio.leader(1).unwrap() % 3 + 1;
        // The third member forwards the command.
        let handed = trio.regraft_as(
            "client-root",
            next % 3 + 1,
            &["members", "lead", &next.to_string()],
        );
        assert_eq!(handed.code, 0, "{}", handed.err);
        wait::until("member 1 knows the new leader", BOUND, || {
            let leader = trio.leader(1);
            (leader == Some(next))
                .then_some(())
                .ok_or(format!("{leader:?}"))
        })
        .unwrap();
    }
    assert_all_written(load);
}
