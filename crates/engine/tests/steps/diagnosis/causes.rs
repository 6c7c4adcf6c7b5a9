//! Failures that come with a commit, and whether the commit is to blame.

use crate::scenarios::services::{NODES, Services, ready, server, unready, waiting};
use regraft_model::{Cause, Ratio, Remedy};
use serde_json::json;

pub(super) const REFUSED: &str =
    "2026/01/31 12:00:00 cannot go on: dial tcp 10.96.0.7:5432: connect: connection refused";
pub(super) const BUG: &str = "panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:12 +0x2c";
pub(super) const CALLERS: [&str; 6] = ["web", "cart", "search", "orders", "prices", "pictures"];

/// `web` calls `db`.
fn shop() -> Services {
    Services::of(&[
        ("web", server("web", 1, "db:5432")),
        ("db", server("db", 1, "")),
    ])
}

/// The same, after a release of `web` that has no pods yet.
pub(super) fn released() -> Services {
    let mut world = shop();
    world.push(&[("web", server("web", 2, "db:5432"))]);
    world
}

/// Six services call `db`.
pub(super) fn market() -> Services {
    let callers = CALLERS.map(|name| {
        (
            name,
            server(name, 1, "postgres://db.shop.svc.cluster.local/shop"),
        )
    });
    Services::of(&[&callers[..], &[("db", server("db", 1, ""))]].concat())
}

#[track_caller]
pub(super) fn check_rolled_back(world: &mut Services, application: &str) {
    world.wait(8);
    assert_eq!(
        world.git.pushes(),
        ["main"],
        "{:?}",
        world.incidents_of(application)
    );
    assert_eq!(world.cause(application).0, Cause::Change);
    let diagnosis = world.incidents_of(application)[0]
        .diagnosis
        .clone()
        .unwrap();
    assert!(diagnosis.confidence_in(Remedy::RollbackDeployment) >= Ratio::percent(90));
    assert_eq!(world.pages, []);
}

/// One page with these words has come, and nothing was pushed.
#[track_caller]
pub(super) fn check_paged(world: &Services, cause: (Cause, &str), words: &str) {
    assert_eq!(world.git.pushes(), [""; 0]);
    assert_eq!(world.cause("web"), (cause.0, cause.1.to_owned()));
    let [(_, page)] = &world.pages[..] else {
        unreachable!("{:?} {:?}", world.pages, world.incidents_of("web"));
    };
    assert!(page.contains(words), "{page}");
}

#[test]
fn a_release_that_brings_its_own_trouble_is_rolled_back() {
    let misspelt = "dial tcp: lookup bd.shop on 10.96.0.10:53: no such host";
    let without_upstream = "dial tcp: lookup bd on 10.96.0.10:53: server misbehaving";
    for words in ["", BUG, misspelt, without_upstream, REFUSED] {
        let mut world = released();
        world.crash("web", words);
        check_rolled_back(&mut world, "web");
    }
}

#[test]
fn a_release_that_meets_broken_dns_or_an_expired_certificate_is_paged_at_once() {
    let dns = "dial tcp: lookup db on 10.96.0.10:53: read udp 10.244.0.5:41234->10.96.0.10:53: i/o timeout";
    let expired = "Get \"https://ada:hunter2@pay.example.com/v1\": tls: failed to verify certificate: x509: certificate has \
                   expired or is not yet valid: current time 2026-01-31T12:00:00Z is after 2026-01-31T11:00:00Z";
    for (words, cause, next) in [
        (dns, (Cause::Dns, ""), "check CoreDNS"),
        (
            expired,
            (Cause::Certificate, "pay.example.com"),
            "renew the certificate",
        ),
    ] {
        let mut world = released();
        world.crash("web", words);
        world.wait(8);
        check_paged(&world, cause, next);
        assert!(!format!("{:?}", world.state.proposed).contains("hunter2"));
    }
}

#[test]
fn a_registry_that_is_down_is_waited_for_and_then_paged() {
    let down = "failed to pull and unpack image \"r.example.com/web:2\": failed to resolve reference: failed to do request: Head \
                \"https://r.example.com/v2/web/manifests/2\": dial tcp 10.0.0.9:443: connect: connection refused";
    let mut world = released();
    world.pods("web", &waiting("ErrImagePull", down));
    world.wait(40);
    assert_eq!(world.pages, []);
    world.wait(30);
    check_paged(
        &world,
        (Cause::Registry, "r.example.com"),
        "connection refused",
    );

    let mut world = shop();
    world.push(&[(
        "web",
        server("web", 2, "").replace("r.example", "typo.example"),
    )]);
    world.pods("web", &waiting("ErrImagePull", down));
    check_rolled_back(&mut world, "web");
}

#[test]
fn a_quota_is_paged_once_unless_the_release_asks_for_more() {
    let refuse = |world: &mut Services| {
        let message = "pods \"web-2-x\" is forbidden: exceeded quota: compute, requested: requests.cpu=1, used: requests.cpu=2, \
                       limited: requests.cpu=2";
        let failure = json!({"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message});
        world.change("ReplicaSet", "web-2", |it| {
            it["status"] = json!({"conditions": [failure]})
        });
        world.wait(8);
    };
    let mut world = released();
    refuse(&mut world);
    check_paged(
        &world,
        (Cause::Quota, "shop/compute"),
        "raise ResourceQuota shop/compute",
    );
    world.give_up("web");
    world.wait(90);
    assert_eq!(
        (world.pages.len(), world.git.pushes().len()),
        (1, 0),
        "{:?}",
        world.pages
    );

    let mut world = shop();
    let greedy = "- name: main\n          resources: {requests: {cpu: '1'}}";
    world.push(&[("web", server("web", 2, "").replace("- name: main", greedy))]);
    refuse(&mut world);
    world.give_up("web");
    check_rolled_back(&mut world, "web");
}

#[test]
fn a_missing_secret_and_liveness_kills_need_no_progress_deadline() {
    let mut world = released();
    let pod = world.pod("web", "n1", waiting("ContainerCreating", ""));
    world.warn(
        &pod,
        "FailedMount",
        "MountVolume.SetUp failed for volume \"keys\" : secret \"keys\" not found",
    );
    check_rolled_back(&mut world, "web");

    // The program ends without an error on SIGTERM, and runs again at once.
    let mut world = released();
    let killed = |restarts: u32, now: String| {
        let mut killed = ready();
        killed["restartCount"] = json!(restarts);
        killed["state"]["running"]["startedAt"] = json!(now);
        killed["lastState"] = json!({"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": now, "finishedAt": now}});
        killed
    };
    let pod = format!("{}-n1", world.set("web"));
    world.warn(
        &pod,
        "Unhealthy",
        "Liveness probe failed: HTTP probe failed with statuscode: 503",
    );
    let first = killed(2, world.time());
    world.pod("web", "n1", first);
    world.wait(7);
    assert!(world.incidents().is_empty(), "its pods are ready again");
    let second = killed(3, world.time());
    world.pod("web", "n1", second);
    check_rolled_back(&mut world, "web");
}

#[test]
fn a_rollout_gets_time_to_go_on_when_its_node_returns() {
    for recovers in [true, false] {
        let mut world = released();
        world.node("n1", "Unknown");
        world.pod("web", "n1", waiting("ContainerCreating", ""));
        world.give_up("web");
        world.wait(10);
        world.node("n1", "True");
        world.pod("web", "n1", waiting("ContainerCreating", ""));
        world.wait(20);
        assert_eq!(world.git.pushes(), [""; 0]);
        if recovers {
            world.settle("web");
        }
        world.wait(20);
        assert_eq!(world.git.pushes().len(), usize::from(!recovers));
    }
}

#[test]
fn pods_that_get_ready_later_than_their_node_say_nothing_against_the_last_release() {
    let mut world = released();
    world.settle("web");
    world.wait(30);
    world.node("n1", "Unknown");
    world.pod("web", "n1", unready());
    world.wait(20);
    world.node("n1", "True");
    world.pod("web", "n2", ready());
    world.wait(3);
    world.pod("web", "n1", ready());
    world.wait(30);
    assert_eq!(world.incidents_of("web"), []);
}

#[test]
fn failures_that_gather_on_one_node_blame_the_node_and_page_once() {
    let mut world = market();
    world.push(&[("web", server("web", 2, ""))]);
    world.pod("cart", "n2", unready());
    world.pod("search", "n2", world.crashing(""));
    world.pod("web", "n2", world.crashing(""));
    world.wait(80);
    check_paged(&world, (Cause::Node, "n2"), "kubectl describe node n2");

    // The release fails on the other node too.
    let mut world = market();
    world.push(&[("web", server("web", 2, ""))]);
    world.pod("cart", "n2", unready());
    world.pod("search", "n2", unready());
    world.crash("web", "");
    world.wait(8);
    assert_eq!(world.git.pushes(), ["main"]);
}

#[test]
fn a_rollout_into_an_outage_of_the_zone_is_not_rolled_back() {
    let mut world = released();
    world.pods("web", &waiting("ContainerCreating", ""));
    for node in NODES {
        world.node(node, "Unknown");
    }
    world.give_up("web");
    world.wait(70);
    check_paged(&world, (Cause::Zone, ""), "drain none");
}

#[test]
fn a_crash_loop_that_goes_on_writes_nothing_new_to_the_state() {
    let mut world = shop();
    world.crash("web", REFUSED);
    world.wait(20);
    let before = world.state.proposed.len();
    for second in 0..10 {
        world.crash(
            "web",
            &REFUSED.replace("12:00:00", &format!("12:01:0{second}")),
        );
        world.wait(3);
    }
    assert_eq!(world.state.proposed[before..], []);
}

#[test]
fn the_deadline_of_the_reverted_release_does_not_speak_against_its_revert() {
    let mut world = released();
    let stuck = world.set("web");
    world.drop_older_pods("web");
    world.pods("web", &unready());
    world.give_up("web");
    world.until(|world| !world.git.requests.is_empty());
    world.wait(2);
    // The controller has seen the restored template, and its pods are not ready yet.
    world.pods("web", &unready());
    world.change("Deployment", "web", |live| {
        live["status"] = crate::world::objects::deployment_status(4, 0, "ProgressDeadlineExceeded");
        live["status"]["conditions"][1]["message"] =
            format!("ReplicaSet \"{stuck}\" has timed out progressing.").into();
    });
    world.wait(2);
    world.settle("web");
    world.wait(30);
    let outcome = world.incidents_of("web")[0].outcome.clone().unwrap();
    assert_eq!(
        outcome.kind,
        regraft_model::incident::OutcomeKind::Verified,
        "{}",
        outcome.message
    );
}
