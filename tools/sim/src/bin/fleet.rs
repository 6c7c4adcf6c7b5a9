//! `fleet CLUSTERS APPLICATIONS`: see `cargo xtask bench fleet`.

#![expect(
    clippy::print_stdout,
    reason = "figures are printed on standard output"
)]

use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::{Health, Seconds};
use regraft_sim::fleet::{Fleet, configured, deployment};
use rustix::time::{ClockId, clock_gettime};
use std::process::ExitCode;
use std::time::Duration;

/// Longest simulated wait for one commit.
const BOUND: Seconds = Seconds(600);
const IDLE: Seconds = Seconds(60);

fn main() -> ExitCode {
    let numbers: Vec<_> = std::env::args().skip(1).map(|it| it.parse().ok()).collect();
    let [Some(clusters @ 1..), Some(applications @ 1..)] = numbers[..] else {
        println!("usage: fleet CLUSTERS APPLICATIONS, both from 1");
        return ExitCode::from(2);
    };
    if measure(clusters, applications).is_none() {
        println!("the commit did not arrive within {BOUND}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn measure(clusters: usize, applications: usize) -> Option<()> {
    println!(
        "{applications} applications in each of {clusters} clusters, on three members; seconds are simulated\n"
    );
    println!("changed targets  written s  healthy s  log entries  engines' CPU s");
    let mut fleet = Fleet::timed(|| {
        clock_gettime(ClockId::ThreadCPUTime)
            .try_into()
            .unwrap_or_default()
    });
    fleet.commit([configuration(clusters, applications)]);
    let commits = [applications, 1, applications.div_ceil(4), applications];
    for (version, changed) in commits.into_iter().enumerate() {
        let (entries, work, targets) = (fleet.entries(), fleet.work, changed * clusters);
        let names = (0..changed).map(|number| format!("app-{number}"));
        fleet.changes.clear();
        fleet.commit(names.map(|name| {
            (
                format!("{name}/all.yaml"),
                deployment(&name, &version.to_string()),
            )
        }));
        let written = fleet.until(BOUND, |it| it.changes.len() >= targets)?;
        let healthy = written + fleet.until(BOUND, |it| healthy_at_head(it) == targets)?;
        let [written, healthy, work] =
            [written, healthy, fleet.work - work].map(|it| it.as_secs_f64());
        let entries = fleet.entries() - entries;
        println!("{targets:>15} {written:>10.1} {healthy:>10.1} {entries:>12} {work:>15.2}");
    }
    let work = fleet.work;
    fleet.wait(IDLE);
    let share = (fleet.work - work).div_duration_f64(Duration::from_secs(3 * IDLE.0));
    println!("\nidle: {:.1} % of a core for each engine", share * 100.0);
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:"));
    println!(
        "peak memory of all three members and all clusters: {}",
        peak.map_or("unknown", str::trim)
    );
    Some(())
}

fn configuration(clusters: usize, applications: usize) -> (String, String) {
    let names: Vec<_> = (0..clusters)
        .map(|number| format!("cluster-{number}"))
        .collect();
    let mut text: String = names
        .iter()
        .map(|name| configured("Cluster", name, ""))
        .collect();
    for number in 0..applications {
        let spec = format!("path: app-{number}, clusters: [{}]", names.join(", "));
        text += &configured("Application", &format!("app-{number}"), &spec);
    }
    (".regraft/fleet.yaml".to_owned(), text)
}

fn healthy_at_head(fleet: &Fleet) -> usize {
    let head = fleet.view().heads.values().next().map(|it| &it.revision);
    let is_done = |it: &&TargetStatus| {
        (it.sync.state, it.health) == (SyncState::Synced, Health::Healthy)
            && it.applied.as_ref().map(|it| &it.revision) == head
    };
    fleet.view().statuses.values().filter(is_done).count()
}
