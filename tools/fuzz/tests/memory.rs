//! Seeded YAML that is made to multiply, and the memory that the parsers really take for it.
//!
//! The kernel keeps the peak of a process's memory, so this needs no allocator of its own, and no unsafe code. That peak is of all
//! threads: this file must have only one test.

#![expect(
    clippy::unwrap_used,
    reason = "a test stops at the first thing that is not as it should be"
)]

use regraft_config::Purpose;
use regraft_fuzz::manifests::read_files;
use regraft_wal::testing::Dice;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::path::Path;

/// Seeds of one run, for some seconds. `REGRAFT_FUZZ_SEEDS` sets another number.
const SEEDS: u64 = 40;
/// What an input of about 1 MiB may add to the peak. The parser of kubeconfigs allows the most: 64 MiB of text, and its values.
const PEAK_BYTES_MAX: u64 = 384 << 20;
/// Where the kernel ends a parser that has no bound, before it harms the machine.
const HARD_LIMIT_BYTES: u64 = 2 << 30;

fn peak_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status
        .lines()
        .find(|line| line.starts_with("VmHWM:"))
        .unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<u64>()
        .unwrap()
        << 10
}

/// Mostly small, and sometimes up to `2 ^ bits`.
fn amount(dice: &mut Dice, bits: u64) -> usize {
    let end = 2 << dice.below(bits);
    usize::try_from(1 + dice.below(end)).unwrap()
}

/// Fields that each multiply the one before, in one of the ways that YAML has.
fn multiplying(dice: &mut Dice) -> String {
    let mut text = format!("a0: &a0 {{k: {}}}\n", "x".repeat(1_000 + amount(dice, 14)));
    for level in 1..=1 + dice.below(8) {
        let (before, times) = (format!("*a{}", level - 1), amount(dice, 7));
        let each = |item: &dyn Fn(usize) -> String| String::from_iter((0..times).map(item));
        let value = match dice.below(5) {
            0 => format!("{{k: [{}]}}", each(&|_| format!("{before}, "))),
            1 => format!("{{{}}}", each(&|number| format!("k{number}: {before}, "))),
            2 => format!("{{k: [{}]}}", each(&|_| format!("{{<<: {before}}}, "))),
            3 => format!("{{<<: [{}]}}", each(&|_| format!("{before}, "))),
            _ => {
                let depth = times.min(6);
                let anchors =
                    String::from_iter((0..depth).map(|number| format!("&n{level}-{number} {{k: ")));
                format!("{{k: {anchors}{before}{}}}", "}".repeat(depth))
            }
        };
        text += &format!("a{level}: &a{level} {value}\n");
    }
    text
}

/// The same fields in many documents of many files.
fn application(dice: &mut Dice, fields: &str) -> Vec<String> {
    let (files, documents) = (amount(dice, 4), amount(dice, 1));
    let file = |file| {
        String::from_iter((0..documents).map(|document| {
            format!("---\napiVersion: v1\nkind: Secret\nmetadata: {{name: s{file}-{document}}}\n{fields}")
        }))
    };
    (0..files).map(file).collect()
}

/// Reads the fields as a member's file and as its kubeconfig. Neither is valid, so only the memory counts.
fn read_as_member(folder: &Path, fields: &str) {
    let path = folder.join("regraft.yaml");
    let member = "member: {id: 1}\ncluster: home\ndataDir: data\nclusters: [{name: east, kubeconfig: kubeconfig}]\n";
    std::fs::write(folder.join("kubeconfig"), fields).unwrap();
    for text in [fields, member] {
        std::fs::write(&path, text).unwrap();
        assert!(regraft_config::read(&path, Purpose::Check).is_err());
    }
}

#[test]
fn yaml_that_multiplies_takes_bounded_memory_in_every_parser() {
    let Rlimit { current, maximum } = getrlimit(Resource::Data);
    let current = Some(current.unwrap_or(u64::MAX).min(HARD_LIMIT_BYTES));
    setrlimit(Resource::Data, Rlimit { current, maximum }).unwrap();
    let seeds = std::env::var("REGRAFT_FUZZ_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let (folder, before) = (tempfile::tempdir().unwrap(), peak_bytes());
    let mut refused = 0;
    for seed in 0..seeds {
        let mut dice = Dice::new(seed);
        let fields = multiplying(&mut dice);
        let files = application(&mut dice, &fields);
        refused += u64::from(read_files(&Vec::from_iter(
            files.iter().map(String::as_bytes),
        )));
        read_as_member(folder.path(), &fields);
        let taken = peak_bytes() - before;
        assert!(
            taken <= PEAK_BYTES_MAX,
            "seed {seed} took {} MiB",
            taken >> 20
        );
    }
    println!(
        "{refused} of {seeds} inputs were refused; the peak grew by {} MiB",
        (peak_bytes() - before) >> 20
    );
    // Otherwise the seeds would not reach the bound, or never stay below it.
    assert!(
        0 < refused && refused < seeds,
        "{refused} of {seeds} were refused"
    );
}
