use super::world::Outcome;
use super::*;
use serde::Serialize;
use std::collections::BTreeMap;

/// Seeds of every run of the tests; the long search is `cargo xtask sim replica --seeds 10000`. They are clean, so what they
/// find with a bug planted is the bug.
const SEEDS: u64 = 40;

/// Progress is printed after this many seeds.
const PROGRESS_EVERY: u64 = 20;
/// Lines that are shown of a broken seed: the last.
const TRACE_LINES: usize = 400;
/// After so many broken seeds there is enough to look at.
const BROKEN_MAX: usize = 5;
/// Lines for programs begin with this: a [`Sum`] as JSON.
const SUM_MARK: &str = "sum: ";

/// What many seeds came to.
#[derive(Default, Serialize)]
struct Sum {
    seeds: u64,
    simulated_ms: u64,
    entries: u64,
    answered: u64,
    resent: u64,
    grants: u64,
    reads: u64,
    sessions_lost: u64,
    faults: BTreeMap<&'static str, u64>,
    changes: BTreeMap<&'static str, u64>,
    broken: Vec<u64>,
}

impl Sum {
    fn add(&mut self, outcome: &Outcome) {
        self.seeds += 1;
        self.simulated_ms += outcome.simulated_ms;
        self.entries += outcome.entries;
        self.answered += outcome.tally.answered;
        self.resent += outcome.tally.resent;
        self.grants += outcome.tally.grants;
        self.reads += outcome.tally.reads;
        self.sessions_lost += outcome.tally.sessions_lost;
        for (what, count) in &outcome.faults {
            *self.faults.entry(what).or_default() += count;
        }
        for (what, count) in &outcome.changes {
            *self.changes.entry(what).or_default() += count;
        }
        if !outcome.violations.is_empty() {
            self.broken.push(outcome.seed);
        }
    }

    fn print(&self) {
        println!("{SUM_MARK}{}", serde_json::to_string(self).unwrap());
    }
}

/// `cargo xtask sim replica` shows what is between the first and the last of these lines.
fn print_broken(outcome: &Outcome, network: Network) {
    println!("broken: seed {}", outcome.seed);
    let shown = outcome.trace.len().saturating_sub(TRACE_LINES);
    for line in outcome.trace.iter().skip(shown) {
        println!("{line}");
    }
    for violation in &outcome.violations {
        println!("{violation}");
    }
    println!(
        "again: cargo xtask sim replica --network {network} --seed {}",
        outcome.seed
    );
}

/// Runs seeds, and prints the broken ones.
fn check(network: Network, first: u64, count: u64) {
    let mut sum = Sum::default();
    for seed in first..first + count {
        let outcome = run_in(network, seed, None);
        sum.add(&outcome);
        if !outcome.violations.is_empty() {
            print_broken(&outcome, network);
        }
        if sum.broken.len() == BROKEN_MAX {
            break;
        }
        if sum.seeds.is_multiple_of(PROGRESS_EVERY) && sum.seeds < count {
            sum.print();
        }
    }
    sum.print();
    assert!(sum.broken.is_empty(), "broken seeds: {:?}", sum.broken);
}

/// `cargo xtask sim replica` says from which seed on, and how many, by SIMULATION_SEED and SIMULATION_SEEDS. SIMULATION_NETWORK
/// says where the members are.
#[test]
fn members_keep_their_promises_whatever_happens() {
    let number = |name: &str, or: u64| match std::env::var(name) {
        Ok(text) => text.parse().unwrap(),
        Err(_) => or,
    };
    let network = std::env::var("SIMULATION_NETWORK");
    check(
        network.map_or(Network::Local, |word| {
            serde_json::from_value(word.into()).unwrap()
        }),
        number("SIMULATION_SEED", 1),
        number("SIMULATION_SEEDS", SEEDS),
    );
}

#[test]
fn members_in_three_regions_keep_their_promises() {
    check(Network::Regions, 1, 3);
    // A follower's disk is full until only a snapshot can bring it up to date.
    check(Network::Regions, 965, 1);
}

#[test]
fn the_same_seed_is_the_same_run() {
    for seed in 1..4 {
        let (one, other) = (run(seed, None), run(seed, None));
        if one.digest != other.digest {
            let mut lines = one.trace.iter().zip(&other.trace);
            let same = lines.clone().take_while(|(a, b)| a == b).count();
            let differs = lines.nth(same);
            for line in one.trace.iter().take(same).skip(same.saturating_sub(60)) {
                println!("{line}");
            }
            panic!("seed {seed} differs: {differs:#?}");
        }
    }
}

/// If it did, a busy machine would change a run: HTTP/2 forgets cancelled streams by this clock.
#[test]
fn real_time_does_not_pass_in_a_simulation() {
    let passed = simulate(1, None, || {
        let start = std::time::Instant::now();
        std::thread::yield_now();
        start.elapsed()
    });
    assert_eq!(passed, std::time::Duration::ZERO);
}
