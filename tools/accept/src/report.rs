//! What a driver tells: progress on standard error, and at the end its checks and figures on standard output.
//!
//! Expected flow: [`Report::new`], then steps, checks and figures in any order, then [`Report::finish`] for the exit code.

use std::fmt::Display;
use std::process::ExitCode;

use regraft_testbed::Stopwatch;
use serde::Serialize;

use crate::load::Verdict;

/// How the end is printed; for a driver's option `-o`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    /// For people
    #[default]
    Table,
    /// For programs
    Json,
}

/// The checks and figures of one run.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    #[serde(skip)]
    output: Output,
    #[serde(skip)]
    watch: Stopwatch,
    checks: Vec<Check>,
    figures: Vec<Figure>,
    loads: Vec<Verdict>,
}

#[derive(Debug, Serialize)]
struct Check {
    name: String,
    /// Why it failed; nothing if it passed.
    failure: Option<String>,
}

#[derive(Debug, Serialize)]
struct Figure {
    name: String,
    value: f64,
    unit: String,
    /// The highest value that meets the bar.
    bar: Option<f64>,
}

impl Report {
    /// Starts the clock of the progress lines.
    #[must_use]
    pub fn new(output: Output) -> Self {
        Self {
            output,
            watch: Stopwatch::start(),
            checks: Vec::new(),
            figures: Vec::new(),
            loads: Vec::new(),
        }
    }

    /// Says what happens now.
    pub fn step(&self, text: &str) {
        eprintln!("{:6.1} s  {text}", self.watch.seconds());
    }

    /// Records a check, whose name is a sentence. An error fails the run; the driver may go on.
    pub fn check<E: Display>(&mut self, name: &str, result: Result<(), E>) {
        let failure = result.err().map(|error| format!("{error:#}"));
        match &failure {
            None => self.step(&format!("  ok: {name}")),
            Some(why) => self.step(&format!("  FAILED: {name}: {why}")),
        }
        let name = name.to_owned();
        self.checks.push(Check { name, failure });
    }

    /// Records a figure, and the highest value that meets its bar. It never fails the run.
    pub fn figure(&mut self, name: &str, value: f64, unit: &str, bar: Option<f64>) {
        self.figures.push(Figure {
            name: name.to_owned(),
            value,
            unit: unit.to_owned(),
            bar,
        });
    }

    /// Records a load: a check that it lost nothing, and the longest pause of each phase as a figure.
    /// `pause_bar_s` gives the bar of a phase by its name.
    pub fn load(&mut self, verdict: &Verdict, pause_bar_s: impl Fn(&str) -> Option<f64>) {
        let (acknowledged, lost) = (verdict.acknowledged(), verdict.lost());
        let result = match (acknowledged, lost) {
            (0, _) => Err("the members acknowledged no write".to_owned()),
            (_, 0) => Ok(()),
            _ => Err(format!("{lost} are missing or wrong")),
        };
        let name = format!("all {acknowledged} acknowledged writes are read back");
        self.check(&name, result);
        for phase in &verdict.phases {
            let name = format!(
                "longest pause of writes: {} ({} acknowledged, {} lost, {} failed)",
                phase.name,
                phase.acknowledged,
                phase.lost(),
                phase.failed
            );
            self.figure(&name, phase.longest_pause_s, "s", pause_bar_s(&phase.name));
        }
        self.loads.push(verdict.clone());
    }

    /// Whether every check so far passed.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.checks.iter().all(|check| check.failure.is_none())
    }

    /// Prints everything and gives the exit code. `run` is how the driver ended: its error is one more failed check.
    #[expect(clippy::print_stdout, reason = "the result of a driver")]
    #[must_use]
    pub fn finish(mut self, run: anyhow::Result<()>) -> ExitCode {
        if run.is_err() {
            self.check("the run reaches its end", run);
        }
        let text = match self.output {
            Output::Table => self.table(),
            Output::Json => {
                let mut document = serde_json::json!(self);
                document["passed"] = self.has_passed().into();
                format!("{document:#}")
            }
        };
        println!("{text}");
        match self.has_passed() {
            true => ExitCode::SUCCESS,
            false => ExitCode::FAILURE,
        }
    }

    fn table(&self) -> String {
        let mut lines = vec!["RESULT  CHECK".to_owned()];
        lines.extend(self.checks.iter().map(|check| match &check.failure {
            None => format!("ok      {}", check.name),
            Some(why) => format!("FAILED  {}: {why}", check.name),
        }));
        if !self.figures.is_empty() {
            lines.push(format!("\n{:>11}  {:<18}  FIGURE", "VALUE", "BAR"));
        }
        lines.extend(self.figures.iter().map(|figure| {
            let (value, unit) = (figure.value, &figure.unit);
            let bar = match figure.bar {
                None => "-".to_owned(),
                Some(bar) if value <= bar => format!("<= {bar} {unit}: met"),
                Some(bar) => format!("<= {bar} {unit}: MISSED"),
            };
            let value = format!("{value:.2} {unit}");
            format!("{value:>11}  {bar:<18}  {}", figure.name)
        }));
        lines.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::Phase;

    fn after_load(acknowledged: usize, missing: usize) -> Report {
        let phases = vec![Phase {
            name: "upgrade".to_owned(),
            acknowledged,
            missing,
            longest_pause_s: 2.0,
            ..Phase::default()
        }];
        let mut report = Report::new(Output::Table);
        report.load(&Verdict { phases }, |_| Some(1.5));
        report
    }

    #[test]
    fn a_missed_bar_is_shown_and_does_not_fail_the_run() {
        let report = after_load(7, 0);
        let expected = "\
RESULT  CHECK
ok      all 7 acknowledged writes are read back

      VALUE  BAR                 FIGURE
     2.00 s  <= 1.5 s: MISSED    longest pause of writes: upgrade (7 acknowledged, 0 lost, 0 failed)";
        assert_eq!(report.table(), expected);
        assert_eq!(report.finish(Ok(())), ExitCode::SUCCESS);
    }

    #[test]
    fn a_lost_write_a_load_without_writes_and_an_error_fail_the_run() {
        assert_eq!(after_load(7, 1).finish(Ok(())), ExitCode::FAILURE);
        assert_eq!(after_load(0, 0).finish(Ok(())), ExitCode::FAILURE);
        let ended = Err(anyhow::anyhow!("a member ended"));
        assert_eq!(after_load(7, 0).finish(ended), ExitCode::FAILURE);
    }
}
