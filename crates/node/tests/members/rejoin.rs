//! Members that lose their disks and come back by themselves.

use crate::support::{Answer, READY_BOUND, Trio, command, page, wait_logged};
use regraft_testbed::{Process, Program, wait};
use std::fs::File;

impl Trio {
    fn rejoining() -> Self {
        Self::start_edited(|id, config| {
            let config = config.replace("member: {", "member: {rejoin: true, ");
            config.replace("listen: {", &format!("listen: {{socket: {id}.sock, "))
        })
    }

    pub(crate) fn lose_disk(&mut self, seat: usize) {
        self.members[seat - 1].kill();
        std::fs::remove_dir_all(self.folder.path().join(format!("data-{seat}"))).unwrap();
    }

    /// Until exactly these are members, and all vote.
    #[track_caller]
    pub(crate) fn wait_voters(&self, seat: usize, expected: [u64; 3]) {
        let voters = wait::until("the voters are the expected ones", READY_BOUND, || {
            let answer = self.regraft(seat, &["get", "members", "-o", "json"]);
            let members: Vec<serde_json::Value> =
                serde_json::from_str(&answer.out).map_err(|_| answer.err)?;
            let votes = |it: &serde_json::Value| it["role"] != "learner" && it["role"] != "none";
            let ids: Vec<u64> = members.iter().filter_map(|it| it["id"].as_u64()).collect();
            (ids == expected && members.iter().all(votes))
                .then_some(())
                .ok_or(answer.out)
        });
        voters.unwrap_or_else(|error| panic!("{error}\n{}", self.members[seat - 1].log_tail()));
    }

    fn audit(&self, seat: usize) -> String {
        let answer = self.regraft(seat, &["audit", "-o", "json"]);
        assert_eq!(answer.code, 0, "{}", answer.err);
        answer.out
    }

    /// The command line on a member's own machine.
    fn beside(&self, seat: usize) -> std::process::Command {
        let mut command = command();
        command.arg("--config").arg(self.members[seat - 1].config());
        command
    }
}

#[test]
fn each_seat_comes_back_under_a_new_id_and_nothing_is_lost() {
    let mut trio = Trio::rejoining();
    trio.wait_voters(1, [1, 2, 3]);
    let suspended = trio.regraft(2, &["suspend", "--all", "--reason", "before the losses"]);
    assert_eq!(suspended.code, 0, "{}", suspended.err);

    // Seat 1 formed the cluster once, and must not form another. In the end no disk of the first three is left.
    let losses = [
        (1, [2, 3, 101]),
        (1, [2, 3, 201]),
        (2, [3, 102, 201]),
        (3, [102, 103, 201]),
    ];
    for (seat, voters) in losses {
        trio.lose_disk(seat);
        trio.members[seat - 1].restart().unwrap();
        trio.wait_ready(seat);
        for asked in 1..=3 {
            trio.wait_voters(asked, voters);
        }
    }
    let audit = trio.audit(3);
    assert!(audit.contains("before the losses"), "{audit}");
    assert!(audit.contains("in the place of member 101"), "{audit}");

    trio.members[0].kill();
    trio.members[0].restart().unwrap();
    trio.wait_ready(1);
    trio.wait_voters(1, [102, 103, 201]);
}

#[test]
fn an_empty_member_waits_while_another_is_down() {
    let mut trio = Trio::rejoining();
    trio.members[1].kill();
    trio.lose_disk(1);
    // At its first start it may have waited, too.
    std::fs::remove_file(trio.members[0].log()).unwrap();
    trio.members[0].restart().unwrap();
    wait_logged(
        trio.members[0].log(),
        "is waiting for a response from member slot 2",
    );
    let http = trio.http[0].number();
    assert_eq!(page(http, "/healthz").unwrap().0, 200);
    let (code, body) = page(http, "/readyz").unwrap();
    assert_eq!(code, 503);
    assert!(body.contains("a response from member slot 2"), "{body}");
    assert!(trio.members[0].stop(), "a signal ends the wait");

    trio.members[0].restart().unwrap();
    trio.members[1].restart().unwrap();
    trio.wait_voters(3, [2, 3, 101]);
}

#[test]
fn two_lost_disks_start_no_new_cluster_and_a_backup_brings_the_old_one_back() {
    let mut trio = Trio::rejoining();
    let suspended = trio.regraft(2, &["suspend", "--all", "--reason", "before the losses"]);
    assert_eq!(suspended.code, 0, "{}", suspended.err);
    let taken = trio.beside(2).args(["backup", "-"]).output().unwrap();
    assert!(taken.status.success());
    let backup = trio.folder.path().join("state.backup");
    std::fs::write(&backup, taken.stdout).unwrap();

    trio.members[2].kill();
    for seat in [1, 2] {
        trio.lose_disk(seat);
    }
    for member in &mut trio.members {
        member.restart().unwrap();
    }
    for seat in [1, 2] {
        wait_logged(
            trio.members[seat - 1].log(),
            "only 1 of 3 members still have data",
        );
        assert!(
            !trio
                .folder
                .path()
                .join(format!("data-{seat}/member.json"))
                .exists()
        );
    }

    let awaiting = [1, 2, 3].map(|seat| {
        trio.lose_disk(seat);
        let serve = Program::new(env!("CARGO_BIN_EXE_regraft")).args([
            "serve",
            "--await-restore",
            "--config",
        ]);
        let serve = serve.args([trio.members[seat - 1].config()]);
        let log = trio.folder.path().join(format!("awaiting-{seat}.log"));
        Process::start("member", &serve, &log).unwrap()
    });
    for (seat, member) in (1..).zip(&awaiting) {
        wait_logged(member.log(), "waiting for `regraft restore`");
        let mut restore = trio.beside(seat);
        restore
            .args(["restore", "-"])
            .stdin(File::open(&backup).unwrap());
        let restored = Answer::from(restore.output().unwrap());
        assert_eq!(restored.code, 0, "{}", restored.err);
    }
    trio.wait_voters(3, [1, 2, 3]);
    assert!(trio.audit(3).contains("before the losses"));
}

#[test]
fn a_disk_from_before_a_total_loss_does_not_fit_into_the_new_cluster() {
    let mut trio = Trio::rejoining();
    let at = trio.folder.path().to_owned();
    trio.members[2].kill();
    std::fs::rename(at.join("data-3"), at.join("kept")).unwrap();
    for seat in [1, 2] {
        trio.lose_disk(seat);
    }
    for member in &mut trio.members {
        member.restart().unwrap();
    }
    trio.wait_voters(1, [1, 2, 3]);
    trio.lose_disk(3);
    std::fs::rename(at.join("kept"), at.join("data-3")).unwrap();
    trio.members[2].restart().unwrap();
    wait_logged(
        trio.members[2].log(),
        "is left over from before the restore",
    );
}
