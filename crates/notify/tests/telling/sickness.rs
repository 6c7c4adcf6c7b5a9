//! The page about a sick member.

use crate::planning::{NOTHING, PAGE, PAGE_ENDS};
use crate::world::{Listener, World};
use regraft_api::Severity::Critical;
use regraft_model::ability::{Ability, AbilityKind, Condition};
use regraft_model::{MemberId, Mode};
use regraft_notify::Style::Pager;
use regraft_notify::{Known, subjects};
use regraft_state::abilities::AbilityReport;

fn report(world: &mut World, member: u64, cluster: &str, condition: Condition) {
    let ability = Ability::new(AbilityKind::Cluster, &cluster);
    let report = AbilityReport {
        member: MemberId(member),
        ability: ability.clone(),
        condition,
        index: 1,
        since: world.now,
    };
    let reports = world.view.abilities.entry(ability).or_default();
    reports.insert(report.member, report);
}

fn sick() -> Condition {
    let cause = "connection refused".to_owned();
    Condition::Sick { cause }
}

#[test]
fn a_sick_member_is_one_page_that_ends_when_it_has_recovered() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    report(&mut world, 2, "eu", sick());
    assert_eq!(pager.hear(&world), PAGE);
    report(&mut world, 2, "us", sick());
    assert_eq!(pager.hear(&world), NOTHING);
    world.view.abilities.clear();
    assert_eq!(pager.hear(&world), PAGE_ENDS);
}

#[test]
fn the_page_says_which_member_is_sick_and_why_and_what_to_do() {
    let mut world = World::new(Mode::Auto);
    for cluster in ["a", "b", "c", "d", "e"] {
        report(&mut world, 2, cluster, sick());
    }
    let known = Known::of_records(std::iter::empty());
    let all = subjects(&world.view, &known, world.now);
    let words = all["sick/2"].words.as_ref().unwrap();
    assert_eq!(
        words.headline,
        "Member 2 of regraft cannot reach the cluster a"
    );
    for part in ["connection refused", "the cluster c.", "lists 2 more"] {
        assert!(words.why.contains(part), "{words:?}");
    }
    assert!(words.next.contains("network path"), "{words:?}");
}

#[test]
fn a_source_that_no_member_reaches_is_no_page_about_a_member() {
    let mut world = World::new(Mode::Auto);
    let mut pager = Listener::new(&world, Pager, Critical);
    for member in 1..=3 {
        report(&mut world, member, "eu", Condition::Failing);
    }
    assert_eq!(pager.hear(&world), NOTHING);
}
