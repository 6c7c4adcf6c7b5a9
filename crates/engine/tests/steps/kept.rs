//! What a member learned of metrics, after it started anew.

use crate::load::{learned, minutes, scaled};
use crate::scenarios::shop::configuration;
use crate::world::{REPOSITORY, SECOND};
use regraft_engine::{Effect, Event};

const HOUR_S: u64 = 3600;

/// How many hours of metrics a member reads back after a restart, with what it is given back of what it kept.
fn reads_back(give_back: impl Fn(Vec<u8>) -> Vec<u8>) -> u64 {
    let mut shop = learned("");
    minutes(&mut shop, 5, 40.0, 2.0);
    let kept = shop.engine.kept();
    assert_eq!(kept.len(), 1);
    shop.restart();
    for (cluster, bytes) in kept {
        let bytes = give_back(bytes);
        shop.send(Event::Kept { cluster, bytes });
    }
    shop.wait(1);
    let trees = &[("apps/web", "scaled")];
    shop.load_trees(REPOSITORY, SECOND, &configuration(""), trees);
    shop.wait(1);
    shop.read_tree(SECOND, "scaled", &scaled(2));
    let mut effects = shop.reconnect();
    effects.extend(shop.advance(20_000));
    let back = effects.iter().find_map(|effect| match effect {
        Effect::Measure { back, .. } => Some(back.0),
        _ => None,
    });
    back.unwrap() / HOUR_S
}

#[test]
fn a_member_that_starts_anew_reads_back_a_day_of_what_it_knows() {
    assert_eq!(reads_back(|kept| kept), 26);
}

#[test]
fn what_is_damaged_is_read_from_the_history_again() {
    assert_eq!(reads_back(|kept| kept[..kept.len() / 2].to_vec()), 14 * 24);
}
