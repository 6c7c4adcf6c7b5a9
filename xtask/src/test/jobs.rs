//! Chooses tests, and divides them into jobs, each one process.

use std::collections::BTreeSet;

use super::needs::{self, CONDITIONS, FULL_ONLY};
use super::suites::{self, Suite};
use crate::bootstrap::{Part, Prepared};

/// Part of the names of the tests that run in simulated time.
const SIMULATED: &str = "simulation::";
/// Begins the names of the suites in which each test starts its own members, and may wait for minutes.
const END_TO_END: &str = "node/";
/// The unit tests of that crate.
const UNIT: &str = "node/regraft";

/// How a job uses the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// Tests that mostly wait for servers, and must not wait for a processor.
    Waits,
    /// Tests that read no clock. They take the processor time that is left.
    Computes,
}

/// Tests of one suite that run in one process.
pub(super) struct Job<'a> {
    pub(super) name: String,
    pub(super) suite: &'a Suite,
    pub(super) tests: Vec<&'a str>,
    pub(super) load: Load,
}

/// Keeps the tests whose name contains a filter; all if there is none.
pub(super) fn keep_matching(suites: &mut [Suite], filters: &[String]) {
    take(suites, |name| {
        !filters.is_empty() && !filters.iter().any(|filter| name.contains(filter))
    });
}

/// Removes the tests of `--full`. Gives a line for each row of them.
pub(super) fn leave_to_full(suites: &mut [Suite]) -> Vec<String> {
    let line = |filter: &&str| {
        let count = take(suites, |name| name.starts_with(filter));
        (count > 0).then(|| with_count(filter, count))
    };
    FULL_ONLY.iter().filter_map(line).collect()
}

/// Removes the tests that cannot run on this machine. Gives a line for each condition that is not met.
pub(super) fn skip(suites: &mut [Suite], prepared: &Prepared) -> Vec<String> {
    let mut skipped = Vec::new();
    for condition in CONDITIONS {
        let has_it = |name: &str| name.starts_with(condition.tests);
        if names(suites).any(|name| has_it(&name)) && !(condition.is_met)(prepared) {
            take(suites, has_it);
            skipped.push(format!("{}: it needs {}", condition.tests, condition.what));
        }
    }
    skipped
}

/// The whole name of each test.
pub(super) fn names(suites: &[Suite]) -> impl Iterator<Item = String> {
    suites
        .iter()
        .flat_map(|suite| suite.tests.iter().map(|test| whole_name(&suite.name, test)))
}

/// The jobs, with the plays of members first.
pub(super) fn divide(suites: &[Suite]) -> Vec<Job<'_>> {
    let (mut plays, mut others) = (Vec::new(), Vec::new());
    for suite in suites {
        let job = |name, load, tests| Job {
            name,
            suite,
            tests,
            load,
        };
        let tests = suite.tests.iter().map(String::as_str);
        if suite.name.starts_with(END_TO_END) && suite.name != UNIT {
            plays.extend(
                tests.map(|test| job(whole_name(&suite.name, test), Load::Waits, vec![test])),
            );
        } else if suites::is_pure(&suite.name) {
            others.push(job(suite.name.clone(), Load::Computes, tests.collect()));
        } else {
            let (simulated, waiting) = tests.partition(|test| test.contains(SIMULATED));
            others.push(job(suite.name.clone(), Load::Waits, waiting));
            others.push(job(
                whole_name(&suite.name, "simulation"),
                Load::Computes,
                simulated,
            ));
        }
    }
    plays.extend(others.into_iter().filter(|job| !job.tests.is_empty()));
    plays
}

pub(super) fn with_count(name: &str, tests: usize) -> String {
    match tests {
        0 | 1 => name.to_owned(),
        _ => format!("{name} ({tests} tests)"),
    }
}

fn whole_name(suite: &str, test: &str) -> String {
    format!("{suite}::{test}")
}

/// Removes tests by their whole name; gives their number.
fn take(suites: &mut [Suite], is_taken: impl Fn(&str) -> bool) -> usize {
    let taken = |Suite { name, tests, .. }: &mut Suite| {
        tests
            .extract_if(.., |test| is_taken(&whole_name(name, test)))
            .count()
    };
    suites.iter_mut().map(taken).sum()
}

impl Job<'_> {
    pub(super) fn parts(&self) -> Vec<Part> {
        let mut parts = BTreeSet::new();
        for test in &self.tests {
            parts.extend(needs::parts(&whole_name(&self.suite.name, test)));
        }
        Vec::from_iter(parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suites(filters: &[&str]) -> [Suite; 5] {
        let suites = [
            ("engine/steps", &["storms::holds", "storms::ends"][..]),
            ("node/alongside", &["flux::heals", "audits"]),
            ("node/members", &["backup", "restore"]),
            ("node/regraft", &["parses", "prints"]),
            ("replica/lib", &["votes", "simulation::survives"]),
        ];
        let mut suites = suites.map(|(name, tests)| Suite {
            name: name.to_owned(),
            program: name.into(),
            folder: name.into(),
            tests: tests.iter().map(|test| (*test).to_owned()).collect(),
        });
        let filters = Vec::from_iter(filters.iter().map(|filter| (*filter).to_owned()));
        keep_matching(&mut suites, &filters);
        skip(&mut suites, &Prepared::default());
        suites
    }

    fn check(filters: &[&str], expected: &[(Load, &str, usize)]) {
        let suites = suites(filters);
        let jobs = divide(&suites);
        let planned = jobs
            .iter()
            .map(|job| (job.load, job.name.as_str(), job.tests.len()));
        assert_eq!(Vec::from_iter(planned), expected);
    }

    #[test]
    fn each_test_that_can_run_is_in_one_job_and_those_with_members_come_first() {
        let expected = [
            (Load::Waits, "node/alongside::audits", 1),
            (Load::Waits, "node/members::backup", 1),
            (Load::Waits, "node/members::restore", 1),
            (Load::Computes, "engine/steps", 2),
            (Load::Waits, "node/regraft", 2),
            (Load::Waits, "replica/lib", 1),
            (Load::Computes, "replica/lib::simulation", 1),
        ];
        check(&[], &expected);
    }

    #[test]
    fn a_filter_names_a_crate_a_suite_or_a_test() {
        check(&["engine/"], &[(Load::Computes, "engine/steps", 2)]);
        let expected = [
            (Load::Waits, "node/members::backup", 1),
            (Load::Computes, "engine/steps", 1),
        ];
        check(&["steps::storms::e", "backup"], &expected);
        check(&["nothing"], &[]);
    }

    #[test]
    fn a_job_needs_only_the_parts_of_its_tests() {
        let parts = |filter| divide(&suites(&[filter]))[0].parts();
        assert_eq!(parts("engine/"), []);
        assert_eq!(parts("backup"), [Part::SystemTools, Part::Builder]);
    }
}
