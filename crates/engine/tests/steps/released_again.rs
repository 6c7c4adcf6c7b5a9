//! A person brings back a release that regraft has reverted.

use crate::scenarios::services::{Services, server};
use crate::world::assert_contains;
use regraft_model::incident::{Grade, OutcomeKind};
use regraft_remedy::grade;

/// regraft reverts version 2, and a person releases it again after the service has been well for so many seconds.
fn released_again_after(seconds: i64) -> Services {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.crash("web", "panic");
    shop.until(|world| world.git.requests.len() == 1);
    shop.wait(2);
    shop.settle("web");
    shop.wait(seconds);
    shop.revert();
    shop.wait(2);
    assert_eq!(shop.view().vetoes.len(), 1);
    shop
}

#[test]
fn a_release_that_fails_again_pages_with_the_way_back_and_proves_the_first_revert_right() {
    // The first revert takes 10 seconds to verify, and `confirmFor` is 5 seconds.
    for (seconds, outcome) in [
        (40, OutcomeKind::Verified),
        (7, OutcomeKind::Vetoed),
        (1, OutcomeKind::Vetoed),
    ] {
        let mut shop = released_again_after(seconds);
        shop.crash("web", "panic");
        shop.until(|world| !world.pages.is_empty());
        for words in [
            "r.example.com/web:2",
            "fails again with CrashLoopBackOff",
            "run `regraft rollback web`",
        ] {
            assert_contains(&shop.pages[0].1, words);
        }
        assert_eq!(shop.git.requests.len(), 1, "the veto holds");
        let first = shop.incidents().remove(0);
        assert_eq!(grade(&first).unwrap().grade, Grade::Right);
        assert_eq!(first.outcome.unwrap().kind, outcome);
    }
}

#[test]
fn a_release_that_works_the_second_time_leaves_the_first_revert_wrong() {
    let mut shop = released_again_after(40);
    shop.settle("web");
    shop.wait(60);
    assert_eq!(grade(&shop.newest_incident()).unwrap().grade, Grade::Wrong);
}
