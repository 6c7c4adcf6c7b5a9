//! What follows from a story, a record and the forge's words.

use crate::{BRANCH, changed, commit, committed, proposed, replanned, superseded};
use regraft_api::Story;
use regraft_forge::proposal::{Closing, GRACE_AFTER_COMMIT_MS, GRACE_MS, Record, Seen, Step, next};
use regraft_forge::{Account, Pull, PullState, text};
use regraft_model::incident::Phase;

const VERSION: &str = "bbbbbbbb/dddddddddddd";

fn record() -> Record {
    Record {
        number: 7,
        is_labelled: true,
        asked: VERSION.into(),
        told: format!("proposed {VERSION}"),
        ..Record::default()
    }
}

fn pull(state: PullState, described: &Story) -> Pull {
    Pull {
        merged_by: None,
        number: 7,
        url: String::new(),
        state,
        branch: BRANCH.into(),
        base: "main".into(),
        head: commit("f"),
        body: text::description(described, described.repair.as_ref().unwrap(), None),
        is_fork: false,
    }
}

/// The step for a pull request that alice closed long ago, after one change of that.
fn closed(story: &Story, record: &Record, change: impl FnOnce(&mut Closing)) -> Step {
    let mut closing = Closing {
        by: Some(Account {
            name: "alice".into(),
            is_bot: false,
        }),
        is_own: false,
        has_branch: true,
        is_untouched: true,
        for_ms: GRACE_MS,
    };
    change(&mut closing);
    next(
        story,
        record,
        &Seen::Pull(pull(PullState::Closed, &proposed()), Some(closing)),
    )
}

#[test]
fn only_a_persons_closing_of_a_waiting_proposal_is_a_veto() {
    let (story, record) = (proposed(), record());
    let veto = Step::Veto("alice".into());
    assert_eq!(closed(&story, &record, |_| {}), veto);
    assert_eq!(closed(&story, &record, |it| it.for_ms -= 1), Step::Rest);
    assert_eq!(
        closed(&story, &record, |it| it.is_untouched = false),
        Step::Fetch
    );
    let is_no_merge =
        |it: &mut Closing| (it.is_untouched, it.for_ms) = (false, GRACE_AFTER_COMMIT_MS);
    assert_eq!(closed(&story, &record, is_no_merge), veto);
    let doubts: [fn(&mut Closing); 4] = [
        |it| it.has_branch = false,
        |it| it.is_own = true,
        |it| it.by = None,
        |it| it.by.as_mut().unwrap().is_bot = true,
    ];
    for doubt in doubts {
        assert!(matches!(closed(&story, &record, doubt), Step::Leave(_)));
    }
    let approved = changed(|story, _| story.can_approve = false);
    let stopped = changed(|story, repair| {
        (story.phase, story.can_approve) = (Phase::Open, false);
        repair.delivery = regraft_model::plan::Delivery::Push;
    });
    for story in [approved, stopped] {
        assert!(matches!(closed(&story, &record, |_| {}), Step::Veto(_)));
    }
    for story in [committed(), superseded()] {
        assert!(matches!(closed(&story, &record, |_| {}), Step::Tell(_)));
    }
}

#[test]
fn a_closing_while_the_same_diff_is_planned_again_is_a_veto() {
    let planning = changed(|story, _| (story.phase, story.can_approve) = (Phase::Open, false));
    for story in [&planning, &replanned()] {
        let seen = Seen::Pull(pull(PullState::Closed, &proposed()), None);
        assert_eq!(next(story, &record(), &seen), Step::Inquire);
        assert_eq!(closed(story, &record(), |it| it.for_ms -= 1), Step::Rest);
        assert_eq!(closed(story, &record(), |_| {}), Step::Veto("alice".into()));
        let deleted = closed(story, &record(), |it| it.has_branch = false);
        assert!(matches!(deleted, Step::Leave(_)), "{deleted:?}");
    }
    // A commit to its files has made the closed diff obsolete.
    let is_obsolete =
        |it: &mut Closing| (it.is_untouched, it.for_ms) = (false, GRACE_AFTER_COMMIT_MS);
    assert_eq!(closed(&planning, &record(), is_obsolete), Step::Rest);
}

#[test]
fn a_pull_request_that_was_left_closed_is_replaced_only_for_a_new_planning() {
    let left = Record {
        left: Some(VERSION.into()),
        ..record()
    };
    assert_eq!(closed(&proposed(), &left, |_| {}), Step::Rest);
    assert_eq!(closed(&replanned(), &left, |_| {}), Step::Open);
}

#[test]
fn the_closing_of_one_diff_vetoes_no_other() {
    let other = changed(|_, repair| {
        (repair.parent, repair.diff_hash) = (commit("c"), "e".repeat(64));
    });
    assert_eq!(closed(&other, &record(), |_| {}), Step::Open);
    let without_diff = changed(|_, repair| repair.diff.clear());
    let seen = Seen::Pull(pull(PullState::Closed, &without_diff), None);
    assert_eq!(next(&proposed(), &record(), &seen), Step::Inquire);
}

#[test]
fn a_description_is_written_again_only_if_it_is_ours_and_gets_better() {
    let without_diff = changed(|_, repair| repair.diff.clear());
    let step = |story: &Story, pull: Pull| next(story, &record(), &Seen::Pull(pull, None));
    assert_eq!(
        step(&proposed(), pull(PullState::Open, &proposed())),
        Step::Rest
    );
    assert_eq!(
        step(&proposed(), pull(PullState::Open, &without_diff)),
        Step::Describe
    );
    assert_eq!(
        step(&without_diff, pull(PullState::Open, &proposed())),
        Step::Rest
    );
    assert_eq!(
        step(&without_diff, pull(PullState::Open, &without_diff)),
        Step::Rest
    );
    let theirs = Pull {
        body: "By hand".into(),
        ..pull(PullState::Open, &proposed())
    };
    assert_eq!(step(&proposed(), theirs), Step::Rest);
    assert_eq!(
        step(&proposed(), pull(PullState::Merged, &proposed())),
        Step::Fetch
    );
}
