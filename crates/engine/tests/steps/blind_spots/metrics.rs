//! The metrics of a whole cluster are lost, with default times.

use super::{blind_spots, is_verified, pages, status, verdict};
use crate::scenarios::storefront::{MetricsFault, Storefront, manifest};
use crate::world::assert_contains;
use regraft_engine::Moment;
use regraft_model::Timestamp;
use regraft_model::history::ReleaseVerdict::{Good, Pending, TooLittleTraffic};
use regraft_model::sight::EvidenceSource::Metrics;
use regraft_model::sight::SourceFault;
use regraft_state::command::Command;

/// The shop, some time after it has lost its metrics and `cart` has got this image.
fn released_unseen(fault: MetricsFault, image: &str, seconds: i64) -> Storefront {
    let mut shop = Storefront::open();
    shop.metrics_fault = Some(fault);
    shop.commit("cart", manifest("cart", image));
    shop.pass(seconds);
    shop
}

/// The metrics come back, and regraft reverts `cart` to its first image.
#[track_caller]
fn check_reverted_on_return(shop: &mut Storefront) {
    shop.metrics_fault = None;
    let took = shop.seconds_until(|shop| !shop.git.requests.is_empty());
    assert!(took <= 420, "{took} s");
    shop.pass(900);
    assert_eq!(shop.file("cart"), manifest("cart", "1"));
    assert_eq!(shop.stories(), ["cart: Verified"]);
    assert!(shop.view().lost_sources().is_empty());
}

#[track_caller]
fn check_bad_release(fault: MetricsFault, expected: SourceFault) {
    let mut shop = released_unseen(fault, "bad", 900);
    assert_eq!(blind_spots(&shop, "cart"), [(Metrics, expected)]);
    assert!(!is_verified(&shop, "cart"));
    assert_eq!(verdict(&shop, "cart"), Pending);
    assert_eq!(pages(&shop), ["metrics/eu"]);
    assert_contains(&shop.pages[0].1, "regraft retire-source metrics eu");
    check_reverted_on_return(&mut shop);
}

#[test]
fn a_bad_release_stays_pending_while_the_metrics_fail_and_is_reverted_on_their_return() {
    check_bad_release(MetricsFault::Fails, SourceFault::Failing);
}

#[test]
fn a_bad_release_stays_pending_while_the_metrics_are_empty_and_is_reverted_on_their_return() {
    check_bad_release(MetricsFault::Empty, SourceFault::Empty);
}

#[test]
fn a_bad_release_stays_pending_while_the_metrics_are_stale_and_is_reverted_on_their_return() {
    check_bad_release(MetricsFault::Stale, SourceFault::Stale);
}

#[test]
fn a_bad_release_stays_pending_while_the_metrics_hang_and_is_reverted_on_their_return() {
    check_bad_release(MetricsFault::Hangs, SourceFault::Failing);
}

#[test]
fn the_commit_that_came_in_a_gap_is_blamed_after_hours_too() {
    let mut shop = released_unseen(MetricsFault::Fails, "bad", 3 * 3600);
    check_reverted_on_return(&mut shop);
}

#[test]
fn a_release_of_a_service_that_only_its_callers_measure_waits_for_their_metrics() {
    let mut shop = Storefront::open();
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.commit("redis", manifest("redis", "bad"));
    shop.pass(900);
    assert_eq!(verdict(&shop, "redis"), Pending);
    assert_eq!(blind_spots(&shop, "flags"), []);
}

#[test]
fn a_gap_without_history_does_not_count_towards_a_verification() {
    let mut shop = released_unseen(MetricsFault::Fails, "2", 900);
    shop.metrics_fault = None;
    let took = shop.seconds_until(|shop| verdict(shop, "cart") == Good);
    assert!(took >= 300, "{took} s");
    assert_eq!(shop.stories(), [""; 0]);
}

#[test]
fn a_gap_whose_history_the_source_has_kept_counts_towards_a_verification() {
    let mut shop = released_unseen(MetricsFault::Fails, "2", 900);
    shop.metrics_fault = None;
    for reading in std::mem::take(&mut shop.missed) {
        shop.measure(Moment::Now, Ok(reading));
    }
    let took = shop.seconds_until(|shop| verdict(shop, "cart") == Good);
    assert!(took < 300, "{took} s");
}

#[test]
fn a_verdict_that_came_after_the_last_sample_is_withdrawn_and_the_release_is_still_blamed() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.pass(270);
    shop.metrics_fault = Some(MetricsFault::Stale);
    shop.failing_images.push("cart:2");
    shop.seconds_until(|shop| verdict(shop, "cart") == Good);
    shop.pass(600);
    let release = status(&shop, "cart").release.clone().unwrap();
    assert_eq!((release.result, release.is_withdrawn), (Pending, true));
    assert!(!is_verified(&shop, "cart"));
    check_reverted_on_return(&mut shop);
}

/// The shop at the moment when regraft reverts a bad release.
fn reverting() -> Storefront {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "bad"));
    shop.seconds_until(|shop| !shop.git.requests.is_empty());
    shop
}

#[test]
fn a_verdict_on_a_revert_that_came_after_the_last_sample_is_withdrawn() {
    let has_passed = |shop: &Storefront| verdict(shop, "cart").is_verified();
    let took = reverting().seconds_until(has_passed);
    let mut shop = reverting();
    shop.pass(took - 30);
    shop.metrics_fault = Some(MetricsFault::Stale);
    shop.seconds_until(has_passed);
    shop.pass(600);
    let release = status(&shop, "cart").release.clone().unwrap();
    assert_eq!((release.result, release.is_withdrawn), (Pending, true));
    shop.metrics_fault = None;
    shop.seconds_until(has_passed);
}

#[test]
fn lost_metrics_page_after_three_minutes_if_they_hide_an_unverified_release() {
    let shop = released_unseen(MetricsFault::Fails, "bad", 200);
    assert_eq!(pages(&shop), ["metrics/eu"]);
}

#[test]
fn lost_metrics_page_after_five_minutes_if_all_releases_are_verified() {
    let mut shop = Storefront::open();
    shop.pass(600);
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.pass(280);
    assert_eq!(shop.pages, []);
    shop.pass(40);
    assert_eq!(pages(&shop), ["metrics/eu"]);
}

#[test]
fn a_short_loss_of_the_metrics_pages_nobody_and_changes_no_status_at_rest() {
    let mut shop = Storefront::open();
    shop.pass(600);
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.pass(120);
    assert!(shop.view().lost_sources().is_empty());
    shop.metrics_fault = None;
    shop.pass(900);
    assert_eq!(shop.pages, []);
}

#[test]
fn a_member_that_never_saw_the_metrics_knows_from_the_status_that_they_are_lost() {
    let mut shop = released_unseen(MetricsFault::Fails, "bad", 90);
    let since = status(&shop, "cart").blind_spots[0].since;
    shop.restart();
    shop.pass(900);
    assert_eq!(status(&shop, "cart").blind_spots[0].since, since);
    assert_eq!(verdict(&shop, "cart"), Pending);
    assert_eq!(pages(&shop), ["metrics/eu"]);
}

#[test]
fn an_upgrade_finds_in_older_statuses_which_services_had_metrics() {
    let mut shop = Storefront::open();
    let now = Timestamp(shop.now);
    for mut status in shop.view().statuses.clone().into_values() {
        status.sight_record = None;
        let status = Box::new(status);
        shop.state.apply(&Command::Report { status }, now);
    }
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.restart();
    shop.pass(600);
    assert_eq!(
        blind_spots(&shop, "cart"),
        [(Metrics, SourceFault::Failing)]
    );
    assert!(!status(&shop, "redis").has_had_metrics());
}

#[test]
fn retired_metrics_hold_no_release_up_and_count_again_once_they_are_back() {
    let mut shop = released_unseen(MetricsFault::Fails, "2", 600);
    shop.replicate(&Command::RetireSource {
        source: Metrics,
        place: "eu".to_owned(),
        application: None,
        reason: "Prometheus was removed".to_owned(),
    });
    let audit = regraft_state::view::audit(&shop.state.store).unwrap();
    let entry = audit.iter().find(|entry| entry.reason == "SourceRetired");
    let entry = entry.unwrap();
    assert_eq!(entry.subject, "metrics/eu");
    assert_contains(&entry.message, "Prometheus was removed");
    shop.pass(600);
    assert!(shop.view().lost_sources().is_empty());
    assert_eq!(verdict(&shop, "cart"), TooLittleTraffic);

    shop.metrics_fault = None;
    shop.pass(300);
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.pass(300);
    assert_eq!(
        blind_spots(&shop, "cart"),
        [(Metrics, SourceFault::Failing)]
    );
}

#[test]
fn a_service_that_loses_its_own_metrics_is_seen_as_long_as_a_caller_is_measured() {
    let mut shop = Storefront::open();
    shop.unscraped.push("cart");
    shop.commit("cart", manifest("cart", "2"));
    shop.pass(900);
    assert_eq!(blind_spots(&shop, "cart"), []);
    assert!(is_verified(&shop, "cart"));

    shop.unscraped.push("frontend");
    shop.commit("frontend", manifest("frontend", "2"));
    shop.pass(900);
    assert_eq!(
        blind_spots(&shop, "frontend"),
        [(Metrics, SourceFault::Empty)]
    );
    assert_eq!(verdict(&shop, "frontend"), Pending);
    assert_eq!(blind_spots(&shop, "api"), []);
}

#[test]
fn a_service_whose_outage_has_paged_does_not_page_again_for_its_lost_series() {
    let mut shop = Storefront::running("propose", "1");
    shop.commit("frontend", manifest("frontend", "late"));
    shop.seconds_until(|shop| !shop.git.proposals().is_empty());
    shop.unscraped.push("frontend");
    shop.pass(600);
    assert_eq!(
        blind_spots(&shop, "frontend"),
        [(Metrics, SourceFault::Empty)]
    );
    assert!(!pages(&shop).contains(&"metrics/eu"), "{:?}", shop.pages);

    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.pass(600);
    assert!(pages(&shop).contains(&"metrics/eu"));
}
