//! Planted bugs at the boundary of an engine: a member misreads errors or commits, or sends a warning as a page.

use super::{CALLEE, CALLER, Callers, MARK_MINUTES, mark};
use crate::plant::PlantedBug;
use regraft_engine::{Effect, Event, Level, Moment};
use regraft_model::Commit;
use regraft_model::git::INTENDED_TRAILER;
use regraft_model::measure::{Metric, Series};

/// Failed requests a second while a faulty version of the callee serves.
const FAULTY_ERRORS: f64 = 6.0;

impl Callers {
    pub(crate) fn misread(&self, bug: PlantedBug, event: &mut Event) {
        match event {
            Event::Measured {
                moment: Moment::Now,
                outcome: Ok(all),
                ..
            } => {
                for series in all {
                    self.misread_errors(bug, series);
                }
            }
            Event::HistoryRead {
                outcome: Ok(history),
                ..
            } => {
                for commit in &mut history.commits {
                    misread_mark(bug, commit);
                }
            }
            _ => {}
        }
    }

    fn misread_errors(&self, bug: PlantedBug, series: &mut Series) {
        if series.metric != Metric::Errors {
            return;
        }
        let errors = match (bug, series.namespace.as_str()) {
            (PlantedBug::ErrorsUnseen, _) | (PlantedBug::CallerErrorsUnseen, CALLER) => 0.0,
            (PlantedBug::ErrorsLinger, CALLEE) if self.story.in_effect_at.is_some() => {
                FAULTY_ERRORS
            }
            _ => return,
        };
        for (_, value) in &mut series.values {
            *value = errors;
        }
    }
}

fn misread_mark(bug: PlantedBug, commit: &mut Commit) {
    let misread = match bug {
        PlantedBug::MarkUnread => String::new(),
        PlantedBug::MarkCutShort => mark(1),
        _ => return,
    };
    commit.message = commit.message.replace(&mark(MARK_MINUTES), &misread);
    commit.trailers.retain(|(key, _)| key != INTENDED_TRAILER);
}

impl PlantedBug {
    pub(crate) fn missend(self, effect: &mut Effect) {
        if let Effect::Say { level, .. } = effect
            && *level == Level::Warning
            && self == Self::WarningsPage
        {
            *level = Level::Page;
        }
    }
}
