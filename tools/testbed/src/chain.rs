//! Scenarios that share one world, and still fail one by one.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs each statement although an earlier one has failed, and then fails with the names of those that did.
#[macro_export]
macro_rules! one_by_one {
    ($($scenario:expr;)+) => {{
        let mut chain = $crate::Chain::default();
        $(chain.run(stringify!($scenario), || { $scenario; });)+
        chain.finish();
    }};
}

/// The results of the scenarios so far.
#[derive(Debug, Default)]
pub struct Chain {
    report: String,
    has_failed: bool,
}

impl Chain {
    /// Runs a scenario. If it panics, its message is printed as usual.
    pub fn run(&mut self, name: &str, scenario: impl FnOnce()) {
        let has_passed = catch_unwind(AssertUnwindSafe(scenario)).is_ok();
        let verdict = if has_passed { "ok     " } else { "FAILED " };
        self.report.extend(["\n  ", verdict, name]);
        self.has_failed |= !has_passed;
    }

    /// Ends the chain.
    ///
    /// # Panics
    /// If a scenario has failed.
    #[track_caller]
    pub fn finish(self) {
        let report = self.report;
        assert!(
            !self.has_failed,
            "begin with the first failure, because the scenarios share a world:{report}"
        );
    }
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "\n  FAILED check(1)\n  ok     check(2)\n  FAILED check(3)")]
    fn a_failure_hides_no_later_scenario() {
        let check = |number: u32| assert_eq!(number, 2);
        one_by_one! {
            check(1);
            check(2);
            check(3);
        }
    }
}
