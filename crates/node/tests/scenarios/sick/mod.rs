//! How much later a bad release is repaired when one member is sick, with the default times.
//!
//! Eight trios share one control plane, and wait side by side. In six of them, the member that holds the target falls ill just
//! before the release, so that nobody has noticed it yet. In one, it falls ill while it confirms the failure.

mod trio;

use crate::CLUSTER;
use regraft_testbed::alongside::isolation::test_with_own_mounts;
use regraft_testbed::dashboard::Visitor;
use regraft_testbed::{ControlPlane, Flow, TestDir, unix_time_s, wait};
use std::time::Duration;
use trio::{Illness, Trio};

/// Each case with its illness, and whether the member that holds the target also leads.
const CASES: [(&str, Option<Illness>, bool); 8] = [
    ("well", None, false),
    ("disk-leader", Some(Illness::FullDisk), true),
    ("disk-follower", Some(Illness::FullDisk), false),
    ("git-leader", Some(Illness::Git(Flow::Hanging)), true),
    ("git-follower", Some(Illness::Git(Flow::Broken)), false),
    ("cluster-leader", Some(Illness::Cluster(Flow::Broken)), true),
    (
        "cluster-follower",
        Some(Illness::Cluster(Flow::Hanging)),
        false,
    ),
    (LATE, Some(Illness::Cluster(Flow::Hanging)), false),
];
/// The case whose illness begins in the middle of `confirmFor`, and the seconds from its release until then.
const LATE: &str = "cluster-late";
const LATE_ONSET_S: i64 = 90;
/// Twice the time of a poll, `confirmFor` and the minute that a sick member may cost.
const REPAIR_BOUND: Duration = Duration::from_secs(420);
/// Twice the time that a member needs to recover.
const RECOVERY_BOUND: Duration = Duration::from_secs(180);
/// Each look starts a process for every trio.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

struct Case {
    name: &'static str,
    illness: Option<Illness>,
    trio: Trio,
    /// The member that held the target at the release.
    holder: u64,
    bad: String,
    released_at_s: i64,
    /// The illness that has not begun yet.
    late_illness: Option<Illness>,
    /// The seconds from the release to the repair.
    repaired_s: Option<i64>,
}

#[test]
#[ignore = "skipped without the right to mount: `cargo xtask test --full` runs it if it has that"]
fn a_release_is_repaired_and_a_page_comes_whichever_member_is_sick() {
    test_with_own_mounts(|| {
        let dir = TestDir::new("sick").unwrap();
        let plane = ControlPlane::shared(dir.path(), CLUSTER).unwrap();
        let mut trios = CASES.map(|(name, illness, _)| {
            let has_disks = illness == Some(Illness::FullDisk);
            Trio::start(&dir.folder(name).unwrap(), name, &plane, has_disks)
        });
        let holders = trios.each_mut().map(Trio::wait_verified);
        let all = CASES.into_iter().zip(trios).zip(holders);
        let mut cases = Vec::from_iter(all.map(|((case, trio), id)| Case::begin(case, trio, id)));

        let repaired = wait_for_all(&mut cases, "the repair", REPAIR_BOUND, Case::is_repaired);
        print_delays(&cases);
        repaired.unwrap();
        wait_for_all(&mut cases, "the recovery", RECOVERY_BOUND, |case| {
            case.has_recovered()
        })
        .unwrap();
        cases.iter_mut().for_each(Case::check_repair_and_messages);
    });
}

impl Case {
    fn begin(
        (name, illness, holder_leads): (&'static str, Option<Illness>, bool),
        mut trio: Trio,
        holder: u64,
    ) -> Self {
        let leader = if holder_leads { holder } else { holder % 3 + 1 };
        trio.make_leader(leader);
        trio.use_default_times(leader);
        let late_illness = illness.filter(|_| name == LATE);
        if let Some(illness) = illness.filter(|_| late_illness.is_none()) {
            trio.fall_ill(holder, illness);
        }
        Self {
            name,
            illness,
            holder,
            bad: trio.release(),
            released_at_s: unix_time_s(),
            late_illness,
            repaired_s: None,
            trio,
        }
    }

    /// Once the repair is on the branch, it checks what people see of the sickness, and cures the member.
    fn is_repaired(&mut self) -> bool {
        let is_due = unix_time_s() >= self.released_at_s + LATE_ONSET_S;
        if let Some(illness) = self.late_illness.take_if(|_| is_due) {
            self.trio.fall_ill(self.holder, illness);
        }
        if self.repaired_s.is_none() && self.trio.head() != self.bad {
            self.repaired_s = Some(self.trio.head_time_s() - self.released_at_s);
            if let Some(illness) = self.illness {
                self.check_shown(illness);
                self.trio.cure(self.holder, illness);
            }
        }
        self.repaired_s.is_some()
    }

    fn has_recovered(&self) -> bool {
        let newest = self.trio.sick_notes().pop();
        self.illness.is_none() || newest.is_some_and(|note| note.json()["status"] == "resolved")
    }

    fn check_shown(&self, illness: Illness) {
        let (name, sick, regraft) = (self.name, self.holder, &self.trio.regraft);
        let (ability, words) = described(illness);
        let well = sick % 3 + 1;
        for command in [&["get", "members", "-o", "json"][..], &["doctor"]] {
            // `doctor` exits with an error, which has its output.
            let answer = regraft.regraft_at(well, command);
            let shown = answer.unwrap_or_else(|error| error.to_string());
            assert!(shown.contains(&words), "{name}: {shown}");
        }
        let get = |id, path: &str| {
            let url = format!("{}{path}", regraft.http(id).unwrap());
            Visitor::default().get(&url).unwrap()
        };
        let metrics = get(well, "/metrics").text;
        let series = format!(r#"regraft_member_sick{{member="{sick}",ability="{ability}"}} 1"#);
        assert!(metrics.contains(&series), "{name}: {metrics}");
        // A member with a full disk also falls behind the log, which is a matter of its own.
        if illness != Illness::FullDisk {
            assert_eq!(get(sick, "/readyz").status, 200, "{name}");
        }
    }

    fn check_repair_and_messages(&mut self) {
        let (name, repair) = (self.name, self.trio.head());
        assert!(self.trio.has_good_image(&repair), "{name}");
        let member = self.trio.wait_applied(&repair);
        let notes = Vec::from_iter(self.trio.sick_notes().iter().map(|note| note.json()));
        if self.illness.is_none() {
            assert!(notes.is_empty(), "{name}: {notes:?}");
            return;
        }
        assert_ne!(member, self.holder, "{name}");
        let subject = format!("sick/{}", self.holder);
        assert!(
            notes.iter().all(|note| note["subject"] == subject.as_str()),
            "{name}: {notes:?}"
        );
        let page = &notes[0];
        assert_eq!(page["severity"], "critical", "{name}");
        let said = page["data"].to_string();
        let start = format!("Member {} of regraft cannot", self.holder);
        assert!(said.contains(&start), "{name}: {said}");
    }
}

/// The word for an illness in the metric, and its words for people.
fn described(illness: Illness) -> (&'static str, String) {
    match illness {
        Illness::FullDisk => ("disk", "cannot write to its disk".to_owned()),
        Illness::Git(_) => ("fetch", "cannot read the repository fleet".to_owned()),
        Illness::Cluster(_) => ("cluster", format!("cannot reach the cluster {CLUSTER}")),
    }
}

fn wait_for_all(
    cases: &mut [Case],
    what: &str,
    bound: Duration,
    is_done: impl Fn(&mut Case) -> bool,
) -> Result<(), regraft_testbed::Error> {
    wait::until_every(LOOK_INTERVAL, what, bound, || {
        let all = cases.iter_mut();
        let open = Vec::from_iter(all.filter_map(|case| (!is_done(case)).then_some(case.name)));
        match open.is_empty() {
            true => Ok(()),
            false => Err(format!("it is missing in {open:?}")),
        }
    })
}

#[expect(clippy::print_stdout, reason = "times are shown, never asserted")]
fn print_delays(cases: &[Case]) {
    let seconds = |value: Option<i64>| value.map_or("-".to_owned(), |it| format!("{it} s"));
    let row = |[case, illness, repair, delay, page]: [&str; 5]| {
        println!("{case:<18}{illness:<18}{repair:>8}{delay:>8}{page:>8}");
    };
    row(["CASE", "ILLNESS", "REPAIR", "DELAY", "PAGE"]);
    for case in cases {
        let illness = case.illness.map_or("-".to_owned(), |it| format!("{it:?}"));
        let delay = case.repaired_s.zip(cases[0].repaired_s);
        let delay = delay.map(|(own, well)| own - well);
        let first = case.trio.sick_notes().into_iter().next();
        let page = first.map(|note| i64::try_from(note.at.as_secs()).unwrap() - case.released_at_s);
        let [repair, delay, page] = [case.repaired_s, delay, page].map(seconds);
        row([case.name, &illness, &repair, &delay, &page]);
    }
}
