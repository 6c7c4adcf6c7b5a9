//! What members report about their abilities.

use crate::harness::Machine;
use regraft_model::MemberId;
use regraft_model::ability::{Ability, AbilityKind, Condition};
use regraft_state::abilities::{CAUSE_BYTES_MAX, CHANGES_MAX};
use regraft_state::command::{Command, RejectionReason};
use regraft_state::view::{self, View};

fn cluster(name: &str) -> Ability {
    Ability::new(AbilityKind::Cluster, &name)
}

fn sick(cause: &str) -> Condition {
    let cause = cause.to_owned();
    Condition::Sick { cause }
}

fn report(member: u64, ability: Ability, condition: Option<Condition>) -> Command {
    Command::ReportAbilities {
        member: MemberId(member),
        changes: vec![(ability, condition)],
    }
}

#[test]
fn a_sickness_and_its_end_are_audited_once_and_a_repeated_report_keeps_its_place_in_the_log() {
    let mut machine = Machine::default();
    machine.run(report(2, cluster("eu"), Some(Condition::Failing)));
    for _ in 0..2 {
        machine.run(report(2, cluster("eu"), Some(sick("refused"))));
    }
    let recorded = machine.view.report_of(MemberId(2), &cluster("eu")).unwrap();
    assert_eq!(recorded.index, 2);
    for _ in 0..2 {
        machine.run(report(2, cluster("eu"), None));
    }
    assert!(machine.view.abilities.is_empty());
    let audit = view::audit(&machine.store).unwrap();
    let reasons = Vec::from_iter(audit.iter().map(|entry| entry.reason.as_str()));
    assert_eq!(reasons, ["MemberSick", "MemberRecovered"]);
    assert_eq!(audit[0].message, "it cannot reach the cluster eu");
}

#[test]
fn a_withdrawal_deletes_one_report_and_a_restored_view_has_the_others() {
    let mut machine = Machine::default();
    for member in [1, 2] {
        for ability in [cluster("eu"), cluster("west-eu"), Ability::DISK] {
            machine.run(report(member, ability, Some(sick("refused"))));
        }
    }
    machine.run(report(1, cluster("west-eu"), None));
    machine.run(report(2, Ability::DISK, None));
    assert_eq!(machine.view.sicknesses().count(), 4);
    let restored = View::read(&machine.store).unwrap();
    assert_eq!(restored.abilities, machine.view.abilities);
}

#[test]
fn a_report_beyond_its_bounds_is_refused_whole() {
    let mut machine = Machine::default();
    let long = sick(&"x".repeat(CAUSE_BYTES_MAX + 1));
    let many = (0..=CHANGES_MAX).map(|n| (cluster(&n.to_string()), Some(Condition::Failing)));
    let too_many = Command::ReportAbilities {
        member: MemberId(1),
        changes: many.collect(),
    };
    for command in [report(1, Ability::DISK, Some(long)), too_many] {
        assert_eq!(machine.refused(command), RejectionReason::OutOfBounds);
    }
    assert!(machine.view.abilities.is_empty());
}

#[test]
fn a_team_does_not_see_the_reports() {
    let mut machine = Machine::default();
    machine.run(report(1, cluster("eu"), Some(sick("refused"))));
    machine.view.restrict(|_, _| false);
    assert!(machine.view.abilities.is_empty());
}
