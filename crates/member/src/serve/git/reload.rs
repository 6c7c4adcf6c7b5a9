//! Loads the newest revision again when a source that it lacked has arrived. Until then, this member has another id for the
//! inputs of that application than the members that have the source.

use super::{Work, Worker, newest};
use regraft_model::config::Application;
use regraft_model::source::Revision;
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

/// An idle thread looks this often whether a download has ended.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The same while no load is known to wait for one. Each repository has such a thread.
const LOOK_RARELY: Duration = Duration::from_secs(10);

/// A load in which an application lacked a source.
pub(super) struct Incomplete {
    pub(super) revision: Revision,
    pub(super) recorded: Vec<Application>,
    /// Of the downloads, before that load.
    pub(super) progress: u64,
}

impl Worker {
    /// Waits for the next work of the thread that loads; none when the member stops. A new head goes before a reload.
    pub(super) fn next_load(&self, queue: &newest::Receiver<Work>) -> Option<Work> {
        let mut timeout = Duration::ZERO;
        loop {
            match queue.recv_timeout(timeout) {
                Err(RecvTimeoutError::Timeout) => {}
                work => return work.ok(),
            }
            let progress = self.builds.fetcher.progress();
            if let Some(due) = self.incomplete().take_if(|it| it.progress != progress) {
                let (revision, recorded) = (due.revision, due.recorded);
                return Some(Work::Load { revision, recorded });
            }
            let is_waiting = self.incomplete().is_some();
            timeout = if is_waiting { LOOK_EVERY } else { LOOK_RARELY };
        }
    }

    pub(super) fn incomplete(&self) -> MutexGuard<'_, Option<Incomplete>> {
        self.incomplete
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
