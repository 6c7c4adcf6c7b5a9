//! A force push pauses repairs until a person resumes them.

use crate::planning::{NOTHING, PAGE, PAGE_ENDS};
use crate::world::{Listener, World};
use globset::{Glob, GlobSet};
use regraft_api::Severity::{Critical, Warning};
use regraft_model::{Fence, Mode};
use regraft_notify::Style::{Feed, Pager};
use regraft_state::compat::Feature;
use regraft_state::record::Head;

fn frozen(mode: Mode) -> World {
    let mut world = World::new(mode);
    let head = Head {
        repository: "fleet".into(),
        branch: "main".into(),
        revision: "b".into(),
        recorded_at: world.now,
        fence: Fence::default(),
        frozen: Some("main moved from a to b".to_owned()),
        rewritten_at: Some(world.now),
        restored: false,
    };
    world.view.heads.insert("fleet".into(), head);
    world.view.format = Feature::Rewrites.since();
    world
}

#[test]
fn a_freeze_pages_the_teams_of_its_repository_once_and_ends_with_the_resume() {
    let mut world = frozen(Mode::Auto);
    let pager_for = |application: &str| {
        let mut pager = Listener::new(&world, Pager, Critical);
        let pattern = Glob::new(application).unwrap();
        pager.routes[0].applications = GlobSet::builder().add(pattern).build().unwrap();
        pager
    };
    let (mut own, mut other) = (pager_for("shop"), pager_for("bank"));
    assert_eq!(own.hear(&world), PAGE);
    assert_eq!(own.hear(&world), NOTHING);
    assert_eq!(other.hear(&world), NOTHING);
    for head in world.view.heads.values_mut() {
        head.frozen = None;
    }
    assert_eq!(own.hear(&world), PAGE_ENDS);
}

#[test]
fn a_freeze_only_warns_where_regraft_only_observes() {
    let world = frozen(Mode::Observe);
    let mut feed = Listener::new(&world, Feed, Warning);
    assert_eq!(feed.hear(&world), ["escalated warning firing"]);
}

#[test]
fn a_freeze_leaves_no_record_that_an_older_member_cannot_read() {
    let mut world = frozen(Mode::Auto);
    world.view.format -= 1;
    assert_eq!(Listener::new(&world, Pager, Critical).hear(&world), NOTHING);
}
