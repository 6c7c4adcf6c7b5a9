//! A repair waits for nothing that cannot come.

use crate::scenarios::services::{Services, server};
use crate::world::assert_contains;
use regraft_model::Phase;

#[test]
fn a_workload_that_its_revert_moves_to_another_application_is_no_leftover() {
    let plain = |name| (name, server(name, 1, ""));
    let with_extra = |name, version| {
        (
            name,
            format!(
                "{}---\n{}",
                server(name, 1, ""),
                server("extra", version, "")
            ),
        )
    };
    let mut shop = Services::of(&[plain("web"), plain("cart")]);
    shop.push(&[with_extra("web", 2)]);
    shop.crash("extra", "panic");
    shop.until(|shop| !shop.pages.is_empty());
    shop.push(&[plain("web"), with_extra("cart", 1)]);
    shop.wait(3);
    shop.settle("extra");
    shop.wait(90);
    let incident = shop.incidents_of("web").remove(0);
    assert!(
        incident.committed.is_some() && !incident.is_open(),
        "{:#?}",
        incident.steps
    );
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn an_approved_repair_ends_if_its_branch_is_rewritten() {
    let mut shop = Services::with("propose", "", &[("web", server("web", 1, ""))]);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.crash("web", "panic");
    shop.await_phase("web", Phase::Proposed);
    shop.git.commit("Start again", |_| {});
    shop.git.is_rewritten = true;
    shop.approve_repair("web");
    shop.await_phase("web", Phase::Ended);
    let outcome = shop.incident("web").outcome.unwrap();
    assert_contains(&outcome.message, "does not descend from");
}
