//! Logs explain crashes, name failing calls, and show the errors of new pods. Their text stays out of the state and of Git.

use crate::scenarios::services::{Services, server, unready};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::git::FLEET;
use crate::world::logs::Kubelets;
use crate::world::{World, assert_contains};
use regraft_engine::logs::LogPart;
use regraft_engine::{Effect, Level};
use regraft_model::impact::{ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::{Cause, Timestamp};
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::Range;

/// A word that redaction leaves, and that is a valid name of a host.
const MARKER: &str = "zanzibar";
const DNS: &str = "zanzibar: dial tcp: lookup db on 10.96.0.10:53: read udp 10.244.0.5:41234->10.96.0.10:53: i/o timeout";
const JOB_FAILS: &str =
    r#"{"level":"error","msg":"job 17 of zanzibar failed","error":"unknown column"}"#;
const ALWAYS: Range<i64> = 0..9999;

fn shop() -> Services {
    let mut world = Services::of(&[
        ("web", server("web", 1, "db:5432")),
        ("db", server("db", 1, "")),
    ]);
    world.engine.enable_logs();
    world
}

/// After a release of `web` that has no pods yet.
fn released() -> Services {
    let mut world = shop();
    world.push(&[("web", server("web", 2, "db:5432"))]);
    world
}

fn service(world: &World, name: &str) -> ServiceStatus {
    let mut all = world
        .view()
        .statuses
        .values()
        .flat_map(|status| &status.traffic.services);
    all.find(|service| service.workload.name == name)
        .unwrap()
        .clone()
}

fn outcome(world: &Services) -> Option<OutcomeKind> {
    Some(world.incidents_of("web")[0].outcome.as_ref()?.kind)
}

fn warnings(effects: Vec<Effect>) -> Vec<String> {
    let warnings = effects.into_iter().filter_map(|effect| match effect {
        Effect::Say {
            level: Level::Warning,
            message,
            ..
        } => Some(message),
        _ => None,
    });
    warnings.collect()
}

/// Searches every proposal, the stored state, every commit and every page.
#[track_caller]
fn check_no_log_text(world: &World) {
    let stored = world
        .state
        .store
        .0
        .values()
        .map(|value| String::from_utf8_lossy(value));
    let stored = String::from_iter(stored);
    assert_contains(&stored, "shop");
    let all = format!(
        "{stored} {:?} {:?} {:?}",
        world.state.proposed, world.git.requests, world.pages
    );
    assert!(!all.contains(MARKER));
}

#[test]
fn the_log_of_a_crash_tells_a_bad_release_from_trouble_outside() {
    let expired = "Get \"https://zanzibar.example.com/v1\": x509: certificate has expired or is not yet valid";
    let misspelt = "dial tcp: lookup zanzibar on 10.96.0.10:53: no such host";
    for (words, cause, pushes) in [
        (DNS, Cause::Dns, 0),
        (expired, Cause::Certificate, 0),
        (misspelt, Cause::Change, 1),
    ] {
        let mut world = released();
        world.print("web-2", words, 0..1);
        world.crash("web", "");
        world.wait(10);
        assert_eq!(
            (world.cause("web").0, world.git.pushes().len()),
            (cause, pushes),
            "{words}"
        );
        check_no_log_text(&world);
    }
}

#[test]
fn a_termination_message_that_may_be_a_copy_of_the_log_is_a_clue_and_is_not_quoted() {
    for (words, cause) in [(DNS, Cause::Dns), (JOB_FAILS, Cause::Change)] {
        let mut world = released();
        world.crash("web", words);
        for pod in ["web-2-n1", "web-2-n2"] {
            world.change("Pod", pod, |pod| {
                pod["spec"]["containers"] =
                    json!([{"name": "main", "terminationMessagePolicy": "FallbackToLogsOnError"}]);
            });
        }
        world.wait(10);
        assert_eq!(world.cause("web").0, cause);
        check_no_log_text(&world);
    }
}

#[test]
fn a_page_names_no_unknown_host_and_the_log_of_the_member_shows_the_line() {
    let mut world = shop();
    world.print(
        "web-1",
        "cannot go on: password=hunter2: dial tcp zanzibar:5432: connection refused",
        0..1,
    );
    world.crash("web", "");
    let shown = warnings(world.wait(20)).join("\n");
    assert_contains(&world.pages[0].1, "check that outside host ");
    assert_contains(&shown, "shop/web in eu logs: cannot go on: password=");
    assert!(
        shown.contains("zanzibar:5432") && !shown.contains("hunter2"),
        "{shown}"
    );
    check_no_log_text(&world);
    let reads = world
        .logs
        .requests
        .iter()
        .flat_map(|request| &request.reads);
    assert!(
        reads.count() <= 3,
        "each crash is read once: {:?}",
        world.logs.requests
    );
}

#[test]
fn the_errors_of_a_container_that_is_not_ready_are_clues() {
    let mut world = shop();
    world.print("web-1", DNS, ALWAYS);
    world.pods("web", &unready());
    world.wait(90);
    assert_eq!(world.cause("web").0, Cause::Dns);
    check_no_log_text(&world);
}

#[test]
fn a_read_names_the_period_of_its_run_so_that_a_store_leaves_out_other_runs() {
    let mut world = released();
    let at = |second: i64| Timestamp((world.now / 1000 + second) * 1000);
    let [began, ended, second_after, restarted] = [-9, -5, -4, -2].map(at);
    let mut container = world.crashing("");
    let end = &mut container["lastState"]["terminated"];
    end["startedAt"] = began.to_rfc3339().into();
    end["finishedAt"] = ended.to_rfc3339().into();
    container["state"] = json!({"running": {"startedAt": restarted.to_rfc3339()}});
    world.pods("web", &container);
    world.wait(90);
    let reads = world.logs.requests.iter().flat_map(|it| &it.reads);
    let periods = reads.filter(|it| it.pod.starts_with("web-2")).map(|read| {
        let is_last_words = matches!(read.part, LogPart::End { .. });
        (is_last_words, read.began_at, read.ended_by)
    });
    let expected = [
        (true, Some(began), Some(second_after)),
        (false, Some(restarted), None),
    ];
    assert_eq!(BTreeSet::from_iter(periods), expected.into());
}

#[test]
fn a_finding_waits_a_few_seconds_for_its_logs() {
    for is_answered in [true, false] {
        let mut world = Services::with("auto", "", &[("web", server("web", 1, ""))]);
        world.git.commit("Hurry", |files| {
            let fleet = files.get_mut(crate::world::git::FLEET).unwrap();
            *fleet = fleet.replace("confirmFor: 5s", "confirmFor: 1s");
        });
        world.engine.enable_logs();
        world.logs.kubelets = Kubelets::Hang;
        world.push(&[("web", server("web", 2, ""))]);
        world.print("web-2", DNS, 0..1);
        world.crash("web", "");
        world.wait(3);
        assert_eq!(world.incidents().len(), 0);
        if is_answered {
            let answer = world
                .logs
                .tails(world.logs.requests.last().unwrap(), world.now);
            world.send(answer);
        } else {
            world.wait(1);
        }
        assert_eq!(world.incidents().len(), 1);
        world.wait(8);
        assert_eq!(world.git.pushes().len(), usize::from(!is_answered));
    }
}

#[test]
fn a_missing_right_is_said_once_and_stops_no_rollback() {
    let mut world = shop();
    world.logs.kubelets = Kubelets::Forbidden;
    world.git.commit("Release", |files| {
        files.insert("apps/web/all.yaml".to_owned(), server("web", 2, ""));
    });
    let mut said = warnings(world.wait(200));
    assert!((2..6).contains(&world.logs.requests.len()));
    world.crash("web", "");
    said.extend(warnings(world.wait(10)));
    said.retain(|message| message.contains("grant `get` on `pods/log`"));
    assert_eq!((said.len(), world.git.pushes()), (1, vec!["main"]));
}

/// A worker's release whose pods print an error from now on. Returns once it is reverted, before any pod is replaced.
fn reverted_worker() -> Services {
    let mut world = released();
    world.settle("web");
    world.print("web-2", JOB_FAILS, ALWAYS);
    world.wait(20);
    assert_eq!(
        service(&world, "web").impact.unwrap().stage,
        ImpactStage::Beginning
    );
    world.until(|world| !world.git.pushes().is_empty());
    assert_eq!(
        (world.git.pushes(), world.file("web")),
        (vec!["main"], &*server("web", 1, "db:5432"))
    );
    world.until(|world| world.cluster.replica_sets("web").len() == 3);
    world
}

#[test]
fn errors_that_only_new_pods_print_lead_to_a_revert_that_their_end_verifies() {
    let mut world = reverted_worker();
    world.settle("web");
    world.wait(5);
    assert!(
        service(&world, "web")
            .watched
            .contains(&ImpactKind::ErrorLines)
    );
    world.wait(120);
    assert_eq!(
        (outcome(&world), world.pages.len()),
        (Some(OutcomeKind::Verified), 0)
    );
    check_no_log_text(&world);
    let requests = world.logs.requests.len();
    world.wait(120);
    assert_eq!(world.logs.requests.len(), requests);
    assert!(service(&world, "web").watched.is_empty());
}

#[test]
fn a_revert_after_which_the_error_lines_go_on_is_taken_back() {
    let mut world = reverted_worker();
    world.settle("web");
    world.print("web-3", JOB_FAILS, ALWAYS);
    world.until(|world| world.git.pushes().len() == 2);
    assert_eq!(world.file("web"), server("web", 2, "db:5432"));
    check_no_log_text(&world);
}

#[test]
fn usual_lines_that_stop_with_a_release_count_only_if_nobody_calls_the_service() {
    for (calls, expected) in [("", Some(ImpactKind::StalledWork)), ("web:80", None)] {
        let mut world = Services::of(&[
            ("web", server("web", 1, "db:5432")),
            ("db", server("db", 1, calls)),
        ]);
        world.git.commit("Verify after the default time", |files| {
            let fleet = files[FLEET].replace("verifyFor: 10s, ", "");
            files.insert(FLEET.to_owned(), fleet);
        });
        world.engine.enable_logs();
        world.count_nothing();
        world.push(&[("web", server("web", 2, "db:5432"))]);
        world.print("web-1", "finished the job 17", -100..5);
        world.count_nothing();
        world.wait(5);
        world.settle("web");
        world.wait(60);
        assert_eq!(
            service(&world, "web").impact.map(|impact| impact.kind),
            expected
        );
    }
}

#[test]
fn errors_that_a_release_did_not_bring_are_no_impact() {
    let reworded = "ERROR could not finish task 17";
    let chatter = "INFO polling\n".repeat(400);
    for (case, old, (pods, seconds)) in [
        ("the same error", JOB_FAILS, ("web-2", ALWAYS)),
        ("a reworded error", reworded, ("web-2", ALWAYS)),
        (
            "an old log that reaches back too little",
            &chatter,
            ("web-2", ALWAYS),
        ),
        ("noise at the start", "", ("web-2", 0..25)),
    ] {
        let mut world = shop();
        world.print("web-1", old, -60..9999);
        world.push(&[("web", server("web", 2, "db:5432"))]);
        world.settle("web");
        world.print(pods, JOB_FAILS, seconds);
        world.wait(100);
        assert_eq!(world.incidents().len(), 0, "{case}");
        let mut statuses = world.view().statuses.values();
        assert!(
            statuses.all(|status| status.verified == status.applied),
            "{case}"
        );
    }
}

#[test]
fn errors_of_one_pod_among_several_are_no_impact() {
    let mut world = released();
    world.settle("web");
    world.print("web-2-n1", JOB_FAILS, ALWAYS);
    world.wait(100);
    assert_eq!(world.incidents().len(), 0);
}

#[test]
fn error_lines_are_no_impact_where_requests_succeed() {
    let mut shop = Storefront::open();
    shop.engine.enable_logs();
    shop.commit("api", manifest("api", "2"));
    shop.print("api-2", JOB_FAILS, ALWAYS);
    shop.pass(150);
    let api = service(&shop, "api");
    assert!(api.watched.contains(&ImpactKind::ErrorLines));
    assert_eq!((api.impact, shop.incidents().len()), (None, 0));
}

#[test]
fn error_lines_name_the_failing_call_before_the_impact_is_confirmed() {
    let mut shop = Storefront::open();
    shop.engine.enable_logs();
    let noise = format!("WARN cart is slow, retrying\n{}", "INFO served\n".repeat(5));
    shop.print("api", &noise, -900..9999);
    shop.commit("api", manifest("api", "2"));
    shop.commit("payment", manifest("payment", "strict"));
    shop.print(
        "api",
        "GET /redis/zanzibar: zanzibar:80 says that payment answered 400",
        ALWAYS,
    );
    shop.seconds_until(|shop| {
        service(shop, "api")
            .impact
            .is_some_and(|impact| impact.stage == ImpactStage::Confirmed)
    });
    assert_eq!(
        Vec::from_iter(service(&shop, "api").failing_calls),
        ["shop/payment"]
    );
    shop.seconds_until(|shop| !shop.git.pushes().is_empty());
    assert_eq!(
        (shop.file("payment"), shop.file("api")),
        (&*manifest("payment", "1"), &*manifest("api", "2"))
    );
    check_no_log_text(&shop);
}

/// The file of `cart`, whose settings also name a host outside the cluster.
fn cart_with_provider(image: &str) -> String {
    manifest("cart", image).replace("redis:80", "redis:80 https://payments.example.com")
}

const PROVIDER_REFUSES: &str = "Post \"https://payments.example.com/zanzibar\": dial tcp 203.0.113.7:443: connect: connection refused";

#[test]
fn a_host_outside_the_cluster_that_fails_after_a_good_release_is_named_and_clears_the_release() {
    let not_in_git = "dial tcp: lookup zanzibar.example.com on 10.96.0.10:53: no such host";
    for (line, name) in [
        (PROVIDER_REFUSES, "payments.example.com"),
        (not_in_git, "outside host "),
    ] {
        let mut shop = Storefront::with_counters();
        shop.engine.enable_logs();
        shop.commit("cart", cart_with_provider("1"));
        shop.pass(600);
        shop.commit("cart", cart_with_provider("2"));
        shop.pass(90);
        // That makes the requests to `cart` fail, and no line or metric points to `redis`.
        shop.locked.push("redis");
        shop.print("cart", line, ALWAYS);
        shop.seconds_until(|shop| !shop.pages.is_empty());
        shop.pass(60);
        assert!(shop.git.requests.is_empty(), "{:?}", shop.repairs());
        assert_contains(&shop.pages[0].1, &format!("check that {name}"));
        let (cause, subject) = shop.cause("cart");
        assert_eq!(cause, Cause::Dependency);
        assert_contains(&subject, name);
        check_no_log_text(&shop);
    }
}

#[test]
fn a_host_that_fails_from_the_start_of_a_release_does_not_speak_for_that_release() {
    let mut shop = Storefront::with_counters();
    shop.engine.enable_logs();
    shop.commit("cart", cart_with_provider("bad"));
    shop.print("cart-2", PROVIDER_REFUSES, ALWAYS);
    shop.pass(90);
    let cart = service(&shop, "cart");
    assert!(
        cart.impact.is_some() && cart.failing_calls.is_empty(),
        "{cart:?}"
    );
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert_eq!(shop.file("cart"), manifest("cart", "1"));
}
