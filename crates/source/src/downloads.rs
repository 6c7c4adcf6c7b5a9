//! The downloads that wait, run or have failed. Each server has its own queue, so a dead one delays no other.

use crate::access::server_of;
use crate::error::Error;
use regraft_model::Timestamp;
use std::collections::{BTreeMap, VecDeque};

/// Downloads from one server at a time.
const MAX_WORKERS_PER_SERVER: usize = 3;
/// Downloads that wait or run: two for each application of the largest repository.
const MAX_DOWNLOADS: usize = 3000;
/// Servers in use at a time; bounds the threads.
const MAX_SERVERS: usize = 64;
/// The pause after a failure doubles from the first value to the second.
const PAUSE_MS: (i64, i64) = (5_000, 120_000);
/// A failure is forgotten this long after its pause, unless a build asks again.
const FORGET_MS: i64 = 600_000;

/// Pinned content and its URL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Download {
    pub(crate) url: String,
    /// A digest or a commit.
    pub(crate) id: String,
    pub(crate) kind: Kind,
}

/// The form of pinned content.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Commit,
    Chart,
    File,
    /// The pin itself, for an application without a lock file.
    Pin(crate::upstream::Upstream),
}

#[derive(Default)]
pub(crate) struct Downloads {
    known: BTreeMap<Download, Attempt>,
    servers: BTreeMap<String, Server>,
    progress: u64,
}

struct Attempt {
    /// Of the last attempt. It stays during the next one, so that a status does not flicker.
    error: Error,
    pause_ms: i64,
    phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Queued,
    PausedUntil(Timestamp),
    DueSince(Timestamp),
}

#[derive(Default)]
struct Server {
    queue: VecDeque<Download>,
    workers: usize,
}

/// Whether the caller has to start a worker for the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Worker {
    Needed,
    NotNeeded,
}

impl Downloads {
    /// Queues a download unless it is queued or pauses, and says why its content is not here.
    pub(crate) fn ask(&mut self, download: &Download, now: Timestamp) -> (Error, Worker) {
        let name = server_of(&download.url);
        let is_full = (self.known.len() >= MAX_DOWNLOADS && !self.known.contains_key(download))
            || (self.servers.len() >= MAX_SERVERS && !self.servers.contains_key(name));
        if is_full {
            return (Error::Fetching, Worker::NotNeeded);
        }
        let attempt = self.known.entry(download.clone()).or_insert(Attempt {
            error: Error::Fetching,
            pause_ms: 0,
            phase: Phase::DueSince(now),
        });
        let error = attempt.error.clone();
        match attempt.phase {
            Phase::Queued => return (error, Worker::NotNeeded),
            Phase::PausedUntil(until) if now < until => return (error, Worker::NotNeeded),
            _ => attempt.phase = Phase::Queued,
        }
        let server = self.servers.entry(name.to_owned()).or_default();
        server.queue.push_back(download.clone());
        if server.workers == MAX_WORKERS_PER_SERVER {
            return (error, Worker::NotNeeded);
        }
        server.workers += 1;
        (error, Worker::Needed)
    }

    /// The next download for a worker. Without one, the worker has to end.
    pub(crate) fn next(&mut self, name: &str) -> Option<Download> {
        let server = self.servers.get_mut(name)?;
        let next = server.queue.pop_front();
        server.workers -= usize::from(next.is_none());
        if server.workers == 0 {
            self.servers.remove(name);
        }
        next
    }

    pub(crate) fn ended(
        &mut self,
        download: &Download,
        outcome: Result<(), Error>,
        now: Timestamp,
    ) {
        match (outcome, self.known.get_mut(download)) {
            (Err(error), Some(attempt)) => {
                attempt.error = error;
                attempt.pause_ms = (attempt.pause_ms * 2).clamp(PAUSE_MS.0, PAUSE_MS.1);
                attempt.phase = Phase::PausedUntil(Timestamp(now.0 + attempt.pause_ms));
            }
            _ => {
                self.known.remove(download);
                self.progress += 1;
            }
        }
    }

    /// Counts the downloads that succeeded and the pauses that ended.
    pub(crate) fn progress(&mut self, now: Timestamp) -> u64 {
        self.known.retain(|_, attempt| match attempt.phase {
            Phase::PausedUntil(until) if until <= now => {
                attempt.phase = Phase::DueSince(now);
                self.progress += 1;
                true
            }
            Phase::DueSince(since) => now.0 - since.0 < FORGET_MS,
            _ => true,
        });
        self.progress
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn download(server: &str, id: usize) -> Download {
        Download {
            url: format!("oci://{server}/chart"),
            id: id.to_string(),
            kind: Kind::Chart,
        }
    }

    #[test]
    fn a_busy_server_takes_no_worker_from_another() {
        let mut all = Downloads::default();
        let asked = (0..10).map(|id| all.ask(&download("dead", id), Timestamp(0)).1);
        assert_eq!(
            asked.filter(|it| *it == Worker::Needed).count(),
            MAX_WORKERS_PER_SERVER
        );
        assert_eq!(
            all.ask(&download("well", 0), Timestamp(0)).1,
            Worker::Needed
        );
        assert_eq!(all.next("well"), Some(download("well", 0)));
    }

    #[test]
    fn a_failed_download_is_retried_after_a_pause_that_doubles() {
        let (mut all, one) = (Downloads::default(), download("a", 0));
        let error = Error::Missing("404".to_owned());
        for (round, start, end) in [(0, 0, 5_000), (1, 5_000, 15_000)] {
            assert_eq!(all.ask(&one, Timestamp(start)).1, Worker::Needed);
            assert_eq!([all.next("a"), all.next("a")], [Some(one.clone()), None]);
            all.ended(&one, Err(error.clone()), Timestamp(start));
            assert_eq!(
                all.ask(&one, Timestamp(end - 1)),
                (error.clone(), Worker::NotNeeded)
            );
            assert_eq!(all.progress(Timestamp(end - 1)), round);
            assert_eq!(all.progress(Timestamp(end)), round + 1);
        }
    }
}
