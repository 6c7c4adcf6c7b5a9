//! Loads the newest revision again when a source that it lacked has arrived. Until then, this member has another id for the
//! inputs of that application than the members that have the source.

use super::{Work, Worker};
use regraft_model::config::Application;
use regraft_model::source::Revision;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

/// An idle thread looks this often whether a download has ended.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A load in which an application lacked a source.
#[derive(Clone)]
pub(super) struct Incomplete {
    pub(super) revision: Revision,
    pub(super) recorded: Vec<Application>,
    /// Of the downloads, before that load.
    pub(super) progress: u64,
}

impl Worker {
    /// Waits for the next work of the thread that reads; none when the member stops. Queued work goes first.
    pub(super) fn next_read(&mut self, queue: &Receiver<Work>) -> Option<Work> {
        while self.incomplete.is_some() {
            let progress = self.builds.fetcher.progress();
            let is_due = |it: &Incomplete| it.progress != progress;
            let pause = match self.incomplete.as_ref().is_some_and(is_due) {
                true => Duration::ZERO,
                false => LOOK_EVERY,
            };
            match queue.recv_timeout(pause) {
                Err(RecvTimeoutError::Timeout) => {}
                work => return work.ok(),
            }
            if let Some(Incomplete {
                revision, recorded, ..
            }) = self.incomplete.take_if(|it| is_due(it))
            {
                return Some(Work::Load { revision, recorded });
            }
        }
        queue.recv().ok()
    }
}
