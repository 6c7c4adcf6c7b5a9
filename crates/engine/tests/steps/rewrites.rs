//! A person rewrites the history, and resumes repairs. The member's clone has none of the old commits.

use crate::scenarios::services::{Services, server};
use crate::world::git::Commit;
use crate::world::{REPOSITORY, World, assert_contains};
use regraft_model::Phase;
use regraft_model::incident::OutcomeKind;
use regraft_state::command::Command;
use regraft_state::record::Subject;

const WEB: &str = "apps/web/all.yaml";

fn release(version: u32) -> [(&'static str, String); 1] {
    [("web", server("web", version, ""))]
}

/// Version 2 has replaced version 1, and is verified.
fn shop(mode: &str) -> Services {
    let mut shop = Services::with(mode, "", &release(1));
    shop.push(&release(2));
    shop.settle("web");
    shop.wait(30);
    assert_eq!(
        shop.status().verified.unwrap().revision,
        shop.git.tip().revision
    );
    shop
}

fn force_push(shop: &mut World, change: impl FnOnce(&mut Vec<Commit>)) {
    shop.git.rewrite(change);
    shop.send(regraft_engine::Event::Pushed(REPOSITORY.into()));
    shop.until(|world| world.view().heads[&REPOSITORY.into()].frozen.is_some());
    shop.wait(2);
}

fn resume(shop: &mut World) {
    let subject = Subject::Repository(REPOSITORY.into());
    shop.replicate(&Command::Resume { subject });
}

fn outcome(world: &World) -> Option<OutcomeKind> {
    Some(world.incidents().pop()?.outcome?.kind)
}

/// regraft reverts version 3 to version 2 without a page, and names a commit of the branch as its target.
#[track_caller]
fn check_reverted(shop: &mut Services) {
    shop.until(|world| world.git.tip().message.starts_with("revert"));
    shop.wait(2);
    shop.settle("web");
    shop.until(|world| outcome(world).is_some());
    assert_eq!(outcome(shop), Some(OutcomeKind::Verified));
    assert_eq!(shop.file("web"), server("web", 2, ""));
    let plan = shop.newest_incident().plan.unwrap();
    assert!(!shop.git.removed.contains(&plan.undoes().restores));
    assert_eq!(shop.pages, []);
}

#[test]
fn a_bad_release_is_reverted_after_a_reword_a_squash_and_a_rebase() {
    let reword: fn(&mut Vec<Commit>) = |commits| commits[1].message = "Reworded".to_owned();
    let squash: fn(&mut Vec<Commit>) = |commits| drop(commits.remove(0));
    let rebase: fn(&mut Vec<Commit>) = |commits| {
        for commit in commits {
            commit
                .files
                .insert("README.md".to_owned(), "From another branch".to_owned());
        }
    };
    for rewrite in [reword, squash, rebase] {
        let mut shop = shop("auto");
        force_push(&mut shop, rewrite);
        resume(&mut shop);
        shop.push(&release(3));
        shop.crash("web", "panic");
        check_reverted(&mut shop);
        let key = crate::world::target();
        let releases = regraft_state::history::releases(&shop.state.store, &key).unwrap();
        assert_eq!(releases.len(), 4, "the force push is no release");
    }
}

#[test]
fn a_bad_release_that_comes_with_the_force_push_is_reverted_after_the_resume() {
    let mut shop = shop("auto");
    shop.git.commit("Release 3", |files| {
        files.insert(WEB.to_owned(), server("web", 3, ""));
    });
    force_push(&mut shop, |_| {});
    shop.crash("web", "panic");
    shop.wait(20);
    assert_eq!(shop.newest_incident().phase, Phase::Open);
    assert!(shop.git.requests.is_empty());
    resume(&mut shop);
    check_reverted(&mut shop);
}

#[test]
fn people_are_paged_if_no_commit_has_the_verified_files() {
    let mut shop = shop("auto");
    force_push(&mut shop, |commits| {
        commits[1]
            .files
            .insert(WEB.to_owned(), server("web", 3, ""));
    });
    resume(&mut shop);
    shop.crash("web", "panic");
    shop.until(|world| !world.pages.is_empty());
    assert_contains(&shop.pages[0].1, "no commit with the same files");
    assert!(shop.git.requests.is_empty());
}

#[test]
fn a_proposal_is_made_again_on_the_rewritten_history() {
    let mut shop = shop("propose");
    shop.push(&release(3));
    shop.crash("web", "panic");
    shop.until(|world| world.git.proposals().len() == 1);
    shop.wait(2);
    force_push(&mut shop, |_| {});
    assert_eq!(shop.newest_incident().phase, Phase::Open);
    resume(&mut shop);
    shop.until(|world| world.git.proposals().len() == 2);
    assert_eq!(shop.git.proposals()[1].parent, shop.git.tip().revision);
}

#[test]
fn a_persons_revert_is_not_taken_for_the_verified_revision() {
    let mut shop = shop("observe");
    force_push(&mut shop, |_| {});
    resume(&mut shop);
    shop.push(&release(3));
    shop.crash("web", "panic");
    shop.until(|world| {
        world
            .incidents()
            .iter()
            .any(|incident| incident.plan.is_some())
    });
    shop.push(&release(2));
    shop.until(|world| outcome(world).is_some());
    assert_eq!(outcome(&shop), Some(OutcomeKind::Superseded));
}
