//! Reads the history that a step needs, and keeps the last one.

use super::{RETRY_MS, Remediation, Step};
use crate::{Effect, Outbox};
use regraft_model::git::{History, HistoryError};
use regraft_model::same_files::SameFiles;
use regraft_model::{PlanId, Revision, SourceTree, Timestamp};
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct HistoryReader {
    pub(super) history: Option<History>,
    /// The start that `history` was requested with. After a force push, its own start is another commit.
    requested_from: Option<Revision>,
    pub(super) request: Option<(Revision, Revision)>,
    retry_at: Timestamp,
    /// Why the history can never be read, also in words. The incident escalates.
    pub(super) error: Option<(HistoryError, String)>,
    /// The revision before a leak is too far back in the history.
    pub(super) is_too_long: bool,
    /// Plans without a recorded commit, each with a head up to which nobody reverted one.
    pub(super) not_reverted: BTreeSet<(PlanId, Revision)>,
}

impl Remediation {
    /// The history from a revision up to the head, once the head is read and the application is built.
    pub(super) fn history_since(&mut self, step: &mut Step<'_>, from: Revision) -> Option<History> {
        let (now, incident) = (step.now, step.incident);
        let to = step.head()?;
        let tracked = step.sources.at_head(step.state, &incident.repository)?;
        if tracked.is_building(&incident.application) {
            return None;
        }
        if let Some(history) = &self.reader.history
            && self.reader.requested_from.as_ref() == Some(&from)
            && history.to == to
        {
            return Some(history.clone());
        }
        let range = Some((from.clone(), to.clone()));
        if self.reader.request != range || now >= self.reader.retry_at {
            self.reader.request = range;
            self.reader.retry_at = Timestamp(now.0 + crate::REQUEST_TIMEOUT_MS);
            let same_files = step.same_files(&from);
            step.out.push(Effect::History {
                incident: incident.id.clone(),
                repository: incident.repository.clone(),
                from,
                same_files,
                to,
                application: Box::new(step.application.clone()),
            });
        }
        None
    }

    pub(crate) fn history_read(
        &mut self,
        now: Timestamp,
        from: &Revision,
        to: &Revision,
        outcome: Result<History, HistoryError>,
        out: &mut Outbox,
    ) {
        if self.reader.request.as_ref() != Some(&(from.clone(), to.clone())) {
            return;
        }
        match outcome {
            Ok(history) => {
                self.reader.history = Some(history);
                self.reader.requested_from = Some(from.clone());
                self.decisions.next_at = now;
            }
            Err(HistoryError::Unreadable(_)) => self.reader.retry_at = Timestamp(now.0 + RETRY_MS),
            Err(HistoryError::Rewritten) => {
                let message = format!(
                    "the history was rewritten: {} does not descend from {}, and regraft found no commit with the same files; \
                     commit a fix, or choose a revision with `regraft rollback --to`",
                    to.short(),
                    from.short()
                );
                self.reader.error = Some((HistoryError::Rewritten, message));
            }
            Err(error @ HistoryError::TooLong { limit }) => {
                let message = format!(
                    "more than {limit} commits changed the application since {}, too many for regraft to search for the cause",
                    from.short()
                );
                self.reader.error = Some((error, message));
            }
        }
        out.queue.resync = true;
    }
}

impl Step<'_> {
    /// Describes the start of a history by its files. None for the commit of the repair: there the caller asks whether the head
    /// has that very commit.
    fn same_files(&self, from: &Revision) -> Option<SameFiles> {
        let incident = self.incident;
        if incident.committed.as_ref() == Some(from) {
            return None;
        }
        let clusters = self.application.clusters.iter();
        let statuses = clusters.filter_map(|cluster| self.status_in(cluster));
        let failing = Some(incident.suspect_tree.clone());
        let inputs = if *from == incident.seen_at {
            failing.clone()
        } else {
            SameFiles::of(from, statuses).inputs
        };
        Some(SameFiles {
            inputs,
            followed_by: failing,
        })
    }

    /// Whether a force push came after the incident had entered its phase.
    pub(super) fn is_rewritten_in_phase(&self) -> bool {
        let head = self.state.heads.get(&self.incident.repository);
        head.is_some_and(|head| {
            head.frozen.is_some() || head.rewritten_at > Some(self.incident.phase_since)
        })
    }

    /// Stands in for the history in a case that needs none.
    pub(super) fn empty_history(&self) -> History {
        History {
            from: self.incident.seen_at.clone(),
            to: self.incident.seen_at.clone(),
            base: SourceTree::default(),
            commits: Vec::new(),
            tip: SourceTree::default(),
        }
    }
}
