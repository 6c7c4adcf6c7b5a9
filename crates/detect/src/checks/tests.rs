use super::*;
use regraft_model::checks::{CheckRun, CheckTarget};
use regraft_model::impact::Traffic;
use serde_json::json;

const PATIENCE: Seconds = Seconds(190);
const MINUTE_MS: i64 = 60_000;

fn minute(number: usize) -> Timestamp {
    Timestamp((1000 + i64::try_from(number).unwrap()) * MINUTE_MS)
}

/// In `shop`: `web`, `api` and `api-next` behind Services and an Ingress. In `blog`: another `web`.
fn cluster() -> TargetStatus {
    let service = |namespace: &str, name: &str, address: &str| {
        let workload =
            json!({"group": "apps", "kind": "Deployment", "namespace": namespace, "name": name});
        json!({"workload": workload, "addresses": [format!("{namespace}/{address}")]})
    };
    let entrance = |path: &str, is_exact: bool, service: &str| json!({"host": "shop.test", "path": path, "isExact": is_exact, "services": [service]});
    let traffic = json!({
        "services": [
            service("shop", "web", "web"),
            service("shop", "cart", "basket"),
            service("shop", "api", "api"),
            service("shop", "api-next", "api"),
            service("blog", "web", "web"),
        ],
        "routes": [{
            "object": {"group": "networking.k8s.io", "kind": "Ingress", "namespace": "shop", "name": "site"},
            "backends": {"site/rule": ["shop/web"]},
            "entrances": [
                entrance("", false, "shop/web"),
                entrance("/cart", false, "shop/basket"),
                entrance("/cart/help", true, "blog/web"),
                entrance("/pay", false, "other/unknown"),
            ],
        }],
    });
    TargetStatus {
        traffic: serde_json::from_value::<Traffic>(traffic).unwrap(),
        ..TargetStatus::default()
    }
}

/// One result a minute: `+` passes, `-` fails, and a space has no run.
fn runs(prober: &str, targets: Vec<CheckTarget>, results: &str) -> CheckRuns {
    let results = results
        .chars()
        .enumerate()
        .filter(|(_, result)| *result != ' ');
    let run = |(index, result): (usize, char)| CheckRun {
        at: minute(index),
        has_passed: result == '+',
        is_denied: false,
        count: 1,
    };
    CheckRuns {
        check: Check {
            program: CheckProgram::Blackbox,
            prober: prober.to_owned(),
            name: format!("{targets:?}"),
            variant: 0,
            targets,
        },
        runs: results.map(run).collect(),
    }
}

/// Reads checks, each given as its prober, its Service and its results. Returns them with the time of the last result.
fn read(all: &[(&str, &str, &str)]) -> (Checks, Timestamp) {
    let now = minute(all.iter().map(|(.., results)| results.len()).max().unwrap() - 1);
    let reading = all
        .iter()
        .zip(0..)
        .map(|((prober, service, results), variant)| {
            let mut one = runs(
                prober,
                vec![CheckTarget::Service((*service).to_owned())],
                results,
            );
            one.check.variant = variant;
            one
        });
    let mut checks = Checks::default();
    checks.take(now, PATIENCE, reading.collect(), &[&cluster()]);
    (checks, now)
}

fn verdict(checks: &Checks, now: Timestamp, ready_since: Option<Timestamp>) -> String {
    let times = CheckTimes {
        now,
        patience: PATIENCE,
        confirm_for: Seconds(120),
    };
    match checks.judge("shop/web", times, || ready_since) {
        CheckVerdict::Failing(impact) => impact.stage.to_string(),
        CheckVerdict::Passing => "passing".to_owned(),
        CheckVerdict::NeverPassed(_) => "never passed".to_owned(),
        CheckVerdict::Unknown => "unknown".to_owned(),
    }
}

#[track_caller]
fn check(all: &[(&str, &str, &str)], expected: &str) {
    let (checks, now) = read(all);
    assert_eq!(verdict(&checks, now, None), expected, "{all:?}");
}

#[test]
fn only_a_check_that_used_to_pass_and_keeps_failing_proves_harm() {
    for (results, expected) in [
        ("+++++", "passing"),
        ("+++++-", "beginning"),
        ("+++++--", "beginning"),
        ("+++++---", "confirmed"),
        ("+++++-++", "passing"),
        ("--------", "never passed"),
        ("--+-----", "unknown"),
        // One failure of a slow check lasts longer than `confirmFor`, and is still a flap.
        ("+    +    +    -    ", "beginning"),
        ("+    +    +    -    -", "confirmed"),
    ] {
        check(&[("a", "shop/web", results)], expected);
    }
}

#[test]
fn a_flaky_check_must_fail_for_longer() {
    check(&[("a", "shop/web", "+++-+--+-+----")], "unknown");
    check(&[("a", "shop/web", "+++-+--+-+----------")], "confirmed");
}

#[test]
fn a_recovery_takes_two_passes_and_silence_is_none() {
    check(&[("a", "shop/web", "+++----+")], "unknown");
    check(&[("a", "shop/web", "+++----++")], "passing");
    let other = ("a", "shop/web", "+++++++++++++");
    check(&[("a", "shop/web", "+++----"), other], "unknown");
    check(&[("a", "shop/web", "+++++++"), other], "passing");
    check(&[("a", "shop/web", "-------------"), other], "passing");
}

#[test]
fn an_old_reading_proves_nothing() {
    let (checks, now) = read(&[("a", "shop/web", "+    +    +    -    -")]);
    assert_eq!(verdict(&checks, now.plus(Seconds(200)), None), "unknown");
}

#[test]
fn checks_that_fail_together_with_their_prober_prove_nothing() {
    let web = ("a", "shop/web", "++++++++++++----");
    for (other, expected) in [
        (("a", "blog/web", "++++++++++++++++"), "confirmed"),
        (("a", "blog/web", "+++++++++++++---"), "unknown"),
        (("a", "elsewhere/site", "++++++++++++----"), "unknown"),
        (("b", "blog/web", "++++++++++++----"), "unknown"),
        // The prober is back, and `web` has not had its turn yet.
        (("a", "blog/web", "++++++++++++----+"), "unknown"),
        // A slow check has not run since.
        (("a", "blog/web", " +    +    +    "), "unknown"),
        // These say nothing about the prober.
        (("a", "shop/web", "++++++++++++----"), "confirmed"),
        (("a", "blog/web", "+++-------------"), "confirmed"),
        (("a", "blog/web", "----------------"), "confirmed"),
    ] {
        check(&[web, other], expected);
    }
    let with_it = ("a", "blog/web", "++++++++++++----");
    let passing = "++++++++++++++++";
    check(&[web, with_it, ("a", "shop/api", passing)], "confirmed");
    check(&[web, with_it, ("b", "shop/api", passing)], "unknown");
}

#[test]
fn the_failures_of_a_slow_restart_are_not_confirmed() {
    let (checks, now) = read(&[("a", "shop/web", "+++----")]);
    assert_eq!(verdict(&checks, now, Some(minute(6))), "lasting");
    assert_eq!(verdict(&checks, now, Some(minute(3))), "confirmed");
}

#[test]
fn overlapping_readings_count_each_run_once() {
    let mut checks = Checks::default();
    for _ in 0..2 {
        let web = vec![CheckTarget::Service("shop/web".to_owned())];
        checks.take(
            minute(3),
            PATIENCE,
            vec![runs("a", web, "++")],
            &[&cluster()],
        );
    }
    assert_eq!(verdict(&checks, minute(3), None), "unknown");
}

#[test]
fn a_release_waits_for_the_next_pass_but_not_for_a_removed_check() {
    let (checks, _) = read(&[("a", "shop/web", "++++")]);
    assert!(!checks.await_pass("shop/web", minute(2), minute(4)));
    assert!(checks.await_pass("shop/web", minute(4), minute(17)));
    assert!(!checks.await_pass("shop/web", minute(4), minute(18)));
    let (checks, now) = read(&[("a", "shop/web", "----")]);
    assert!(!checks.await_pass("shop/web", minute(2), now));
}

#[test]
fn a_check_is_tied_by_the_first_of_its_targets_that_the_cluster_has() {
    use CheckTarget::{Ingress, Name, Service, Specified};
    let url = |host: &str, path: &str| CheckTarget::Url {
        host: host.to_owned(),
        path: path.to_owned(),
    };
    let site = || Ingress("shop/site".to_owned());
    for (targets, expected) in [
        (vec![url("shop.test", "/")], "shop/web"),
        (vec![url("shop.test", "/cart/1"), site()], "shop/cart"),
        (vec![url("shop.test", "/cartoons")], "shop/web"),
        (vec![url("shop.test", "/cart/help")], "blog/web"),
        (vec![url("shop.test", "/cart/help/1")], "shop/cart"),
        (vec![url("shop.test", "/pay"), site()], ""),
        (vec![url("other.test", "/")], ""),
        (vec![url("other.test", "/"), site()], "shop/web"),
        (
            vec![Service("shop/api".to_owned())],
            "shop/api shop/api-next",
        ),
        (vec![Name("basket".to_owned())], "shop/cart"),
        (vec![Name("web".to_owned())], ""),
        (vec![Specified("shop/worker".to_owned())], "shop/worker"),
    ] {
        let (status, check) = (cluster(), runs("a", targets, "").check);
        let tied = Directory::new(&[&status], [&check].into_iter()).tie(&check);
        assert_eq!(Vec::from_iter(tied).join(" "), expected, "{check:?}");
    }
}

#[test]
fn a_name_that_two_checks_share_ties_neither() {
    let [staging, production] =
        ["a", "b"].map(|prober| runs(prober, vec![CheckTarget::Name("cart".to_owned())], "").check);
    let status = cluster();
    let directory = Directory::new(&[&status], [&staging, &production].into_iter());
    assert!(directory.tie(&production).is_empty());
}
