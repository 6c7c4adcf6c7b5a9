//! A person tries a fix that does not help, and regraft reverts the cause.

use crate::scenarios::storefront::{Storefront, manifest};

/// regraft leaves a person's commit alone for a while, and then pushes a repair that gives cart this file.
#[track_caller]
fn check_repaired(shop: &mut Storefront, expected: &str) {
    let tried = shop.file("cart").to_owned();
    shop.pass(90);
    assert_eq!(shop.file("cart"), tried);
    shop.seconds_until(|shop| shop.file("cart") != tried);
    shop.pass(1200);
    assert_eq!(shop.file("cart"), expected, "{:?}", shop.repairs());
    let stories = shop.stories();
    assert!(
        stories.contains(&"cart: Verified".to_owned()),
        "{stories:?}"
    );
}

/// The shop after a release of cart whose requests fail, and a commit of this file just before regraft would repair it.
fn failing_requests(fix: &str) -> Storefront {
    let mut shop = Storefront::open();
    shop.failing_images.push("cart:2");
    shop.commit("cart", manifest("cart", "2"));
    shop.seconds_until(|shop| !shop.incidents().is_empty());
    shop.commit("cart", fix.to_owned());
    shop
}

#[test]
fn a_crashing_release_goes_back_and_the_memory_limit_that_did_not_help_stays() {
    let with_memory = |image: &str| {
        let limit = "          resources: {limits: {memory: 1Gi}}\n          ports:";
        manifest("cart", image).replace("          ports:", limit)
    };
    let mut shop = Storefront::open();
    shop.crashing_images.push("cart:2");
    shop.commit("cart", manifest("cart", "2"));
    shop.commit("cart", with_memory("2"));
    check_repaired(&mut shop, &with_memory("1"));
}

#[test]
fn a_release_whose_requests_fail_goes_back_and_the_setting_that_did_not_help_stays() {
    let with_retries = |image: &str| {
        manifest("cart", image).replace("mode: normal", "mode: normal, retries: many")
    };
    let mut shop = failing_requests(&with_retries("2"));
    check_repaired(&mut shop, &with_retries("1"));
}

#[test]
fn a_release_that_ends_the_failing_requests_is_not_reverted() {
    let mut shop = failing_requests(&manifest("cart", "4"));
    shop.pass(1200);
    assert_eq!(shop.file("cart"), manifest("cart", "4"));
}
