//! Measures each step of a run, and reports on the running steps while nothing else is printed.
//!
//! A step's processor time is that of the programs that its thread has waited for, with all that they have waited for.

use std::cell::Cell;
use std::cmp::Reverse;
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

use crate::clock::{self, Stopwatch, human};
use crate::{figures, say};

/// The longest silence while a step runs.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(20);
/// Rows of the table at the end of a run.
const DEAREST_SHOWN: usize = 20;

/// What one step took.
#[derive(Clone)]
pub(crate) struct Cost {
    pub(crate) name: String,
    pub(crate) wall: Duration,
    pub(crate) processor: Duration,
}

struct Steps {
    running: Vec<(String, Stopwatch)>,
    ended: Vec<Cost>,
}

thread_local! {
    static CHARGED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

fn steps() -> MutexGuard<'static, Steps> {
    static STEPS: Mutex<Steps> = Mutex::new(Steps {
        running: Vec::new(),
        ended: Vec::new(),
    });
    STEPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Does the work as a step of this name.
pub(crate) fn step<T>(name: &str, work: impl FnOnce() -> T) -> T {
    measured(name, work).0
}

/// The same, and gives its cost too.
pub(crate) fn measured<T>(name: &str, work: impl FnOnce() -> T) -> (T, Cost) {
    static REPORTER: Once = Once::new();
    REPORTER.call_once(|| drop(std::thread::spawn(report_during_silence)));
    let (watch, before) = (Stopwatch::start(), charged());
    steps().running.push((name.to_owned(), watch));
    let result = work();
    steps().running.retain(|(running, _)| running != name);
    let cost = Cost {
        name: name.to_owned(),
        wall: watch.elapsed(),
        processor: charged() - before,
    };
    record(cost.clone());
    (result, cost)
}

/// Adds a cost that another program has measured.
pub(crate) fn record(cost: Cost) {
    steps().ended.push(cost);
}

/// Adds processor time to this thread's step.
pub(crate) fn charge(processor: Duration) {
    CHARGED.set(CHARGED.get() + processor);
}

/// The processor time that this thread has been charged.
pub(crate) fn charged() -> Duration {
    CHARGED.get()
}

/// The steps that have ended, the dearest first.
pub(crate) fn ended() -> Vec<Cost> {
    let mut costs = steps().ended.clone();
    costs.sort_by_key(|cost| Reverse(cost.processor));
    costs
}

/// A table of the first costs.
pub(crate) fn table(costs: &[Cost]) -> Vec<String> {
    let row = |cost: &Cost| {
        let processor = format!("{} s", cost.processor.as_secs());
        vec![cost.name.clone(), human(cost.wall), processor]
    };
    let mut rows = vec![Vec::from(["step", "wall", "processor"].map(str::to_owned))];
    rows.extend(costs.iter().take(DEAREST_SHOWN).map(row));
    figures::lines(&rows)
}

/// Runs until the process ends.
fn report_during_silence() {
    loop {
        clock::pause(
            SILENCE_MAX
                .saturating_sub(say::silence())
                .max(Duration::from_secs(1)),
        );
        let line =
            |(name, watch): &(String, Stopwatch)| format!("{name} ({})", human(watch.elapsed()));
        let running = Vec::from_iter(steps().running.iter().map(line));
        if !running.is_empty() && say::silence() >= SILENCE_MAX {
            say::note(&format!("running: {}", running.join(", ")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run;
    use std::process::Command;

    #[test]
    fn a_step_is_charged_for_the_children_of_its_programs() {
        // The kernel ends the inner shell once it has used a second of processor time.
        let script = "sh -c 'ulimit -t 1; while :; do :; done'; true";
        let (ended, cost) = measured("spin", || {
            run::captured(Command::new("sh").args(["-c", script]))
        });
        ended.unwrap();
        assert_eq!(cost.processor.as_secs_f64().round(), 1.0);
        assert_eq!(measured("nothing", || ()).1.processor, Duration::ZERO);
    }
}
