//! From the counters of a service and of its proxy to the decision about a release.

use crate::scenarios::proxied::{PODS, PROXY, Proxied, ROUTE, manifest, succeeding};
use crate::world::assert_contains;
use regraft_model::TargetKey;
use regraft_model::history::ReleaseVerdict;
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::Count;

const NEVER_REACHED: &str = "the new pods of shop/web are ready, but no request reaches them";

/// regraft pages soon after `confirmFor`, with a proposal that gives this reason. It does not push that later.
#[track_caller]
fn check_only_proposed(shop: &mut Proxied, reason: &str) {
    let seconds =
        shop.seconds_until(|shop| !shop.git.requests.is_empty() && !shop.pages.is_empty());
    assert!(seconds <= 150, "{seconds}");
    shop.pass(600);
    assert_eq!(
        shop.file("web"),
        manifest("web", 2),
        "{:#?}",
        shop.incidents()
    );
    let proposals = shop.git.proposals();
    let words: Vec<&str> = proposals[0].message.split_whitespace().collect();
    assert_contains(&words.join(" "), reason);
}

#[test]
fn a_release_is_only_proposed_if_its_proxy_answers_all_requests_by_itself() {
    let mut shop = Proxied::running("auto", succeeding(30.0));
    let mut outage = succeeding(0.0);
    outage.push((PROXY, Count::Unserved, 30.0));
    shop.release("web", outage);
    check_only_proposed(&mut shop, NEVER_REACHED);
}

#[test]
fn a_release_is_only_proposed_if_its_pods_get_none_of_the_requests_that_fail_on_their_route() {
    // A program may have no counter until its first request.
    for has_counters in [true, false] {
        let mut shop = Proxied::running("auto", succeeding(30.0));
        let mut outage = succeeding(0.0);
        outage.retain(|(owner, ..)| has_counters || *owner != PODS);
        outage.push((ROUTE, Count::Failed, 30.0));
        shop.release("web", outage);
        check_only_proposed(&mut shop, NEVER_REACHED);
    }
}

#[test]
fn a_release_is_only_proposed_if_a_caller_fails_and_logs_that_it_cannot_reach_it() {
    let answers = |succeeded: f64| {
        vec![
            (PODS, Count::Succeeded, succeeded),
            (PROXY, Count::Succeeded, succeeded),
            (PROXY, Count::Failed, 30.0 - succeeded),
        ]
    };
    let mut shop = Proxied::running("auto", answers(30.0));
    shop.engine.enable_logs();
    shop.release("web", answers(0.0));
    shop.print("proxy", "dial tcp web:80: connection refused", 0..9999);
    check_only_proposed(&mut shop, NEVER_REACHED);
}

#[test]
fn a_release_whose_pods_fail_all_requests_themselves_is_reverted() {
    let mut shop = Proxied::running("auto", succeeding(30.0));
    let mut outage = succeeding(0.0);
    outage.extend([(PODS, Count::Failed, 30.0), (ROUTE, Count::Failed, 30.0)]);
    shop.release("web", outage);
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert_eq!(shop.file("web"), manifest("web", 1));
}

/// A commit to the proxy makes it answer 12% of the requests with 400.
fn with_rejecting_proxy(mode: &str) -> Proxied {
    let answers = |blocked: f64| {
        let mut answers = succeeding(30.0 - blocked);
        answers.push((PROXY, Count::Blocked, blocked));
        answers
    };
    let mut shop = Proxied::running(mode, answers(0.0));
    shop.release("proxy", answers(3.6));
    shop
}

/// The verdict on that commit.
fn verdict(shop: &Proxied) -> ReleaseVerdict {
    let key = TargetKey::new(&"proxy".into(), &"eu".into());
    let releases = regraft_state::history::releases(&shop.state.store, &key).unwrap();
    releases
        .iter()
        .find(|release| release.number == 2)
        .unwrap()
        .result
}

#[test]
fn a_commit_after_which_a_proxy_rejects_some_requests_by_itself_is_reverted() {
    let mut shop = with_rejecting_proxy("auto");
    assert!(shop.seconds_until(|shop| !shop.git.requests.is_empty()) <= 180);
    assert_eq!(shop.file("proxy"), manifest("proxy", 1));
    shop.roll_out("proxy", succeeding(30.0));
    shop.seconds_until(|shop| shop.incidents().iter().all(|incident| !incident.is_open()));
    let outcome = shop.incidents_of("proxy").remove(0).outcome.unwrap();
    assert_eq!(
        (outcome.kind, shop.incidents().len()),
        (OutcomeKind::Verified, 1)
    );
    assert_ne!(verdict(&shop), ReleaseVerdict::Good);
}

#[test]
fn a_commit_after_which_a_proxy_rejects_some_requests_does_not_become_good_while_it_stays() {
    let mut shop = with_rejecting_proxy("observe");
    for _ in 0..30 {
        shop.pass(60);
        assert_ne!(verdict(&shop), ReleaseVerdict::Good);
    }
    assert!(!shop.incidents_of("proxy").is_empty());
}

/// After a release of `web`, 40% of its requests get these answers. Only the owners of these counters have any.
fn with_rejecting_release(counters: &[(&'static str, Count)]) -> Proxied {
    let answers = |rejected: f64| {
        let mut answers = Vec::new();
        for &(owner, count) in counters {
            answers.extend([
                (owner, Count::Succeeded, 30.0 - rejected),
                (owner, count, rejected),
            ]);
        }
        answers
    };
    let mut shop = Proxied::running("auto", answers(0.0));
    shop.release("web", answers(12.0));
    shop
}

#[test]
fn a_release_that_denies_some_requests_is_only_proposed() {
    for at_proxy in [Count::Denied, Count::ClientError] {
        let mut shop = with_rejecting_release(&[(PODS, Count::Denied), (ROUTE, at_proxy)]);
        check_only_proposed(&mut shop, "get 401, 403 or 429 while others still succeed");
    }
}

#[test]
fn a_release_that_rejects_some_requests_is_only_proposed_if_no_counter_has_their_status() {
    let mut shop = with_rejecting_release(&[(ROUTE, Count::ClientError)]);
    check_only_proposed(&mut shop, "the metrics have only the class 4xx");
}

#[test]
fn a_release_is_reverted_if_another_counter_shows_that_its_rejections_are_no_denials() {
    // The finer counter is behind the one with the class, on the route in front of it, and in a proxy that calls the service.
    for (class, code) in [(ROUTE, PODS), (PODS, ROUTE), (PODS, PROXY)] {
        let mut shop =
            with_rejecting_release(&[(class, Count::ClientError), (code, Count::Refused)]);
        shop.seconds_until(|shop| !shop.git.requests.is_empty());
        assert_eq!(shop.file("web"), manifest("web", 1), "{class} {code}");
    }
}

#[test]
fn a_release_that_rejects_all_requests_is_reverted_whatever_their_status() {
    let mut shop = Proxied::running("auto", vec![(ROUTE, Count::Succeeded, 30.0)]);
    shop.release("web", vec![(ROUTE, Count::ClientError, 30.0)]);
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert_eq!(shop.file("web"), manifest("web", 1));
}
