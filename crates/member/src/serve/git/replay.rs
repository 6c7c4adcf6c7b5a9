//! Makes a recorded decision again, with the history and the trial builds that Git gives now.

use super::{Git, Work, Worker};
use regraft_model::git::HistoryError;
use regraft_process::clock;
use regraft_remedy::{Decided, Record};
use std::sync::Arc;
use tokio::sync::{SemaphorePermit, oneshot};

/// A record to replay, and where the answer goes.
pub(in crate::serve) struct Replay {
    pub(super) record: Arc<Record>,
    /// Held until the builds are over, even if the caller has left.
    turn: SemaphorePermit<'static>,
    pub(super) reply: oneshot::Sender<Result<Decided, String>>,
}

impl Git {
    /// The decision that a record gives now.
    pub(in crate::serve) async fn replay(
        &self,
        record: Arc<Record>,
        turn: SemaphorePermit<'static>,
    ) -> Result<Decided, String> {
        let replay = |reply| Replay {
            record,
            turn,
            reply,
        };
        self.query(|reply| Work::Replay(replay(reply))).await
    }
}

impl Worker {
    /// Works on a thread of its own, so that its builds hold up no repair.
    pub(super) fn replay(&self, replay: Replay) {
        let mut worker = self.clone();
        let started = clock::start_thread("replay", move || {
            let Replay {
                record,
                turn,
                reply,
            } = replay;
            let decided = worker.decide_again(&record);
            drop(turn);
            let _ = reply.send(decided);
        });
        if let Err(error) = started {
            tracing::warn!(%error, "cannot start a thread for a replay");
        }
    }

    fn decide_again(&mut self, record: &Record) -> Result<Decided, String> {
        let history = self.history(&record.from, None, &record.to, &record.application);
        let history = history.map_err(|error| match error {
            HistoryError::Unreadable(why) => why,
            HistoryError::Rewritten => format!("Git no longer has {}", record.from.short()),
            HistoryError::TooLong { limit } => format!("its history has more than {limit} commits"),
        })?;
        record.replay(&history, |request| {
            self.reader().trial(request).map(|it| *it)
        })
    }
}
