//! The bounds of the history.

use crate::harness::{Machine, target};
use regraft_model::MemberId;
use regraft_model::finding::TargetStatus;
use regraft_model::history::Release;
use regraft_state::command::Command;
use regraft_state::history::releases;
use regraft_state::table::HISTORY_COUNT;

#[test]
fn a_target_keeps_fewer_releases_in_a_large_fleet_and_none_once_it_is_gone() {
    let (mut machine, key) = (Machine::default(), target("shop", "eu"));
    let fence = machine.assign("shop", "eu", 1);
    let report = |machine: &mut Machine, number| {
        let release = Some(Box::new(Release {
            number,
            ..Release::default()
        }));
        let status = Box::new(TargetStatus {
            key: key.clone(),
            member: MemberId(1),
            fence,
            release,
            ..TargetStatus::default()
        });
        machine.run(Command::Report { status });
        Vec::from_iter(
            releases(&machine.store, &key)
                .unwrap()
                .iter()
                .map(|release| release.number),
        )
    };
    for number in 1..=40 {
        assert_eq!(report(&mut machine, number).len() as u64, number.min(30));
    }
    assert_eq!(
        machine
            .store
            .0
            .insert(HISTORY_COUNT.into(), b"20000".into())
            .unwrap(),
        b"1"
    );
    assert_eq!(report(&mut machine, 41), [41, 40, 39]);
    machine.run(Command::Assign {
        after: fence,
        grants: Vec::new(),
        revoked: vec![key.clone()],
    });
    assert_eq!(releases(&machine.store, &key).unwrap(), []);
    assert_eq!(machine.store.0[HISTORY_COUNT.as_bytes()], b"19999");
}
