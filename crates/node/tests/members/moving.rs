//! An installation that moves to other addresses, one member at a time.

use crate::support::{Trio, assert_all_written, wait_logged};
use regraft_testbed::Port;

fn reserve() -> Port {
    Port::reserve().unwrap()
}

fn readdress(trio: &Trio, id: usize, old: &Port, new: &Port) {
    let address = |port: &Port| format!("'127.0.0.1:{}'", port.number());
    trio.edit(id, |config| config.replace(&address(old), &address(new)));
}

#[test]
fn every_member_moves_to_a_new_address_and_disk_without_a_failed_write() {
    let stores = [(); 3].map(|()| reserve());
    let mut trio = Trio::start_edited(|id, config| {
        let listen = format!("listen: {{store: '127.0.0.1:{}', ", stores[id - 1].number());
        let config = config.replace("member: {", "member: {rejoin: true, ");
        config.replace("listen: {", &listen) + "network: regions\n"
    });
    trio.wait_voters(1, [1, 2, 3]);
    let load = trio.start_load(stores.iter().map(Port::number));

    // The old ports stay reserved, so that nothing answers there.
    let mut vacated = Vec::new();
    for (seat, voters) in [(3, [1, 2, 103]), (2, [1, 102, 103]), (1, [101, 102, 103])] {
        let (raft, admin) = (reserve(), reserve());
        assert!(trio.members[seat - 1].stop());
        trio.lose_disk(seat);
        for id in 1..=3 {
            readdress(&trio, id, &trio.raft[seat - 1], &raft);
            readdress(&trio, id, &trio.admin[seat - 1], &admin);
        }
        vacated.push(std::mem::replace(&mut trio.raft[seat - 1], raft));
        vacated.push(std::mem::replace(&mut trio.admin[seat - 1], admin));
        trio.members[seat - 1].restart().unwrap();
        trio.wait_ready(seat);
        for asked in 1..=3 {
            trio.wait_voters(asked, voters);
        }
    }
    assert_all_written(load);

    // `doctor` asks the other members at their admin addresses.
    let doctor = trio.regraft(3, &["doctor", "--read-only"]).out;
    assert!(
        doctor.contains("network") && !doctor.contains("cannot reach member"),
        "{doctor}"
    );
}

#[test]
fn wrong_addresses_in_all_files_do_not_cost_the_majority() {
    let trio = Trio::start();
    let nowhere = [(); 3].map(|()| reserve());
    for id in 1..=3 {
        for other in (0..3).filter(|index| index + 1 != id) {
            readdress(&trio, id, &trio.raft[other], &nowhere[other]);
        }
    }
    for member in &trio.members {
        wait_logged(member.log(), "so the old one stays in use");
    }
    for id in 1..=3 {
        let suspended = trio.regraft(id, &["suspend", "--all"]);
        assert_eq!(suspended.code, 0, "{}", suspended.err);
    }
    let doctor = trio.regraft(1, &["doctor", "--read-only"]).out;
    assert!(
        doctor.contains("does not answer at its new address"),
        "{doctor}"
    );
}
