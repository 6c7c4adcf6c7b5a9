//! The lines that a worker prints for each job, and whether they have stopped. It keeps checksums of templates, and no text.
//!
//! Guarantees: reworded lines have not stopped, and neither have those that a log level in the settings hides.

use super::tail::Tail;
use regraft_model::{Seconds, Timestamp};
use std::collections::BTreeMap;

/// Most templates of one workload.
const MAX_TEMPLATES: usize = 128;
/// A template is usual from so many lines on, over this time. Those of a start or of one batch come at once.
const USUAL_LINES: u32 = 20;
const USUAL_FOR: Seconds = Seconds(45);
/// It has stopped after so many of its longest pauses, and at least this time: logs are read only now and then.
const PAUSES: i64 = 4;
const MIN_SILENCE: Seconds = Seconds(30);

#[derive(Debug, Default)]
pub(super) struct UsualLines {
    templates: BTreeMap<u64, Printed>,
    /// The start of the newest tail that names a level below warning. An old pod may print such lines after a new one has started.
    informed_at: Option<Timestamp>,
    pub(super) read_at: Timestamp,
}

#[derive(Clone, Copy, Debug)]
struct Printed {
    first: Timestamp,
    last: Timestamp,
    lines: u32,
    longest_pause_ms: i64,
}

/// Whether a workload prints its usual lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It does.
    Usual,
    /// They have stopped.
    Stopped {
        /// The last one that was read.
        last: Timestamp,
        /// The next one was due by then.
        due: Timestamp,
    },
}

impl UsualLines {
    pub(super) fn record(&mut self, tail: &Tail, now: Timestamp) {
        if tail.may_lag {
            return;
        }
        let informed_at = tail.begins.filter(|_| tail.has_info);
        (self.read_at, self.informed_at) = (now, self.informed_at.max(informed_at));
        for &(at, template) in &tail.ordinary {
            if self.templates.len() >= MAX_TEMPLATES {
                self.templates.retain(|_, printed| printed.lines > 1);
            }
            if let Some(printed) = self.templates.get_mut(&template) {
                if at > printed.last {
                    // The tails of a busy container leave gaps, which are no pauses.
                    let pause_ms = at.millis_since(printed.last.max(tail.begins.unwrap_or(at)));
                    printed.longest_pause_ms = printed.longest_pause_ms.max(pause_ms);
                    (printed.last, printed.lines) = (at, printed.lines.saturating_add(1));
                }
            } else if self.templates.len() < MAX_TEMPLATES {
                self.templates.insert(
                    template,
                    Printed {
                        first: at,
                        last: at,
                        lines: 1,
                        longest_pause_ms: 0,
                    },
                );
            }
        }
    }

    /// None without usual lines. `started_at` is when the newest pod was created. `is_quiet` reads its settings.
    pub(super) fn activity(
        &self,
        started_at: Timestamp,
        is_quiet: impl Fn() -> bool,
    ) -> Option<Activity> {
        let usual = self.templates.values().filter(|printed| {
            printed.lines >= USUAL_LINES && printed.last >= printed.first.plus(USUAL_FOR)
        });
        let busiest = usual.max_by_key(|printed| printed.lines)?;
        let silent_ms = self.read_at.millis_since(busiest.last);
        let expected = i64::from(busiest.lines) * silent_ms
            / busiest.last.millis_since(busiest.first).max(1000);
        let is_successor = |printed: &Printed| {
            let is_new = started_at > busiest.first
                && printed.first >= busiest.last.min(started_at)
                && printed.first > busiest.first.plus(MIN_SILENCE);
            is_new
                && printed.last.plus(MIN_SILENCE) >= self.read_at
                && i64::from(printed.lines) * 4 >= expected
        };
        let is_hidden = || self.informed_at.is_some_and(|at| at < started_at) && is_quiet();
        let has_stopped = silent_ms
            >= (PAUSES * busiest.longest_pause_ms).max(MIN_SILENCE.as_millis())
            && !self.templates.values().any(is_successor)
            && !is_hidden();
        let due = Timestamp(busiest.last.0 + busiest.longest_pause_ms)
            .max(started_at.min(busiest.last.plus(MIN_SILENCE)));
        Some(if has_stopped {
            Activity::Stopped {
                last: busiest.last,
                due,
            }
        } else {
            Activity::Usual
        })
    }
}
