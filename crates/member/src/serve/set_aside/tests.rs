//! A member's death is a [`Reading`] that never ends, and a restart opens the same folder again.

use super::*;
use tempfile::TempDir;

fn input(part: Part) -> GitInput {
    GitInput {
        repository: "fleet".into(),
        revision: "0123456789".into(),
        part,
    }
}

fn shop() -> GitInput {
    input(Part::Application("shop".into()))
}

fn start(disk: &TempDir) -> SetAside {
    SetAside::open(
        disk.path(),
        MemberId(1),
        MemberFaults::default(),
        clock::now(),
    )
}

/// Starts a member that dies while it reads, and returns its last published records.
fn die_reading(disk: &TempDir, input: &GitInput) -> Vec<Deaths> {
    let member = start(disk);
    std::mem::forget(member.begin(input.clone()));
    member.to_publish()
}

fn after(minutes: u64) -> Timestamp {
    clock::now().plus(Seconds(minutes * 60))
}

fn disk() -> TempDir {
    tempfile::tempdir().unwrap()
}

#[test]
fn an_input_is_set_aside_after_the_second_death_and_stays_so_across_restarts() {
    let disk = disk();
    die_reading(&disk, &shop());
    assert_eq!(start(&disk).refusal(&shop(), after(0)), None);
    die_reading(&disk, &shop());
    for _ in 0..2 {
        let why = start(&disk).refusal(&shop(), after(0)).unwrap();
        assert!(
            why.starts_with("application shop at commit 01234567 of fleet is set aside"),
            "{why}"
        );
    }
    let next_commit = GitInput {
        revision: "abcdef0123".into(),
        ..shop()
    };
    for other in [
        next_commit,
        input(Part::Application("cart".into())),
        input(Part::Configuration),
    ] {
        assert_eq!(start(&disk).refusal(&other, after(0)), None, "{other}");
    }
}

#[test]
fn a_stop_on_purpose_or_a_death_after_the_read_counts_against_no_input() {
    let disk = disk();
    for _ in 0..3 {
        let member = start(&disk);
        drop(member.begin(shop()));
        std::mem::forget(member.begin(input(Part::Configuration)));
        member.close();
        std::mem::forget(member.begin(shop()));
    }
    assert_eq!(start(&disk).state().own, []);
}

#[test]
fn every_pause_ends_and_a_further_death_makes_the_next_one_longer() {
    let disk = disk();
    die_reading(&disk, &shop());
    for (refused_minutes, read_minutes) in [(14, 17), (59, 62), (239, 242)] {
        die_reading(&disk, &shop());
        let member = start(&disk);
        assert!(member.refusal(&shop(), after(refused_minutes)).is_some());
        assert_eq!(member.refusal(&shop(), after(read_minutes)), None);
    }
}

#[test]
fn a_death_is_forgiven_only_after_the_member_has_outlived_a_read() {
    for (minutes_lived, is_set_aside) in [(0, true), (3, false)] {
        let disk = disk();
        die_reading(&disk, &shop());
        let member = start(&disk);
        drop(member.begin(shop()));
        member.forgive(after(minutes_lived));
        std::mem::forget(member.begin(shop()));
        assert_eq!(
            start(&disk).refusal(&shop(), after(0)).is_some(),
            is_set_aside
        );
    }
}

#[test]
fn a_pull_request_that_killed_two_leaders_spares_the_third_before_they_are_back() {
    let pull = input(Part::PullRequest(7));
    let third = disk();
    let third = start(&third);
    let mut published = die_reading(&disk(), &pull);
    third.hear(published.clone());
    assert_eq!(third.refusal(&pull, after(0)), None);
    published.extend(die_reading(&disk(), &pull));
    third.hear(published);
    assert!(third.refusal(&pull, after(60)).is_some());
}

#[test]
fn a_review_that_has_ended_counts_for_nothing() {
    let disk = disk();
    let member = start(&disk);
    drop(member.begin(input(Part::PullRequest(7))));
    assert_eq!(member.to_publish(), []);
}

#[test]
fn a_commit_that_killed_one_member_twice_spares_the_others_and_one_power_cut_does_not_count() {
    let (first, second) = (disk(), disk());
    die_reading(&first, &shop());
    die_reading(&second, &shop());
    let survivor = start(&second);
    survivor.hear(start(&first).state().own.clone());
    assert_eq!(survivor.refusal(&shop(), after(0)), None);
    die_reading(&first, &shop());
    survivor.hear(start(&first).to_publish());
    assert!(survivor.refusal(&shop(), after(0)).is_some());
}

#[test]
fn two_suspects_are_never_read_together_and_other_inputs_do_not_wait() {
    let (disk, cart) = (disk(), input(Part::Application("cart".into())));
    let dying = start(&disk);
    std::mem::forget([dying.begin(shop()), dying.begin(cart.clone())]);
    let member = start(&disk);
    let first = member.begin(shop());
    drop(member.begin(input(Part::Configuration)));
    std::thread::scope(|scope| {
        let (begun, begins) = std::sync::mpsc::channel();
        let member = &member;
        scope.spawn(move || begun.send(member.begin(cart)).is_ok());
        assert!(begins.recv_timeout(Duration::from_millis(200)).is_err());
        drop(first);
        assert!(begins.recv().is_ok());
    });
}
