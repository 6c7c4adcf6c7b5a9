//! Gives the reads of slow applications a thread of their own, so that no other read waits behind their builds.

use super::{QUEUE_WORK, Work, Worker, thread};
use regraft_model::ApplicationName;
use regraft_process::clock;
use regraft_process::failure::Failure;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;

/// Large public charts take about this long.
const SLOW_BUILD: Duration = Duration::from_secs(1);

pub(super) type Lane = mpsc::SyncSender<Box<Work>>;

/// The applications that had a slow build since the member started. A later quick one may only come from the cache.
#[derive(Clone, Default)]
pub(super) struct SlowApplications(Arc<Mutex<BTreeSet<ApplicationName>>>);

/// The threads that read one repository.
pub(super) struct Lanes {
    pub(super) usual: Lane,
    /// Most repositories never need it.
    slow: Option<Lane>,
    reader: Worker,
}

impl SlowApplications {
    pub(super) fn time<T>(&self, name: &ApplicationName, build: impl FnOnce() -> T) -> T {
        let start = clock::instant();
        let built = build();
        if clock::instant() >= start + SLOW_BUILD {
            let mut names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            names.insert(name.clone());
        }
        built
    }

    fn contains(&self, name: &ApplicationName) -> bool {
        let names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        names.contains(name)
    }
}

impl Lanes {
    pub(super) fn start(reader: Worker) -> Result<Self, Failure> {
        Ok(Self {
            usual: start_lane("read", reader.clone())?,
            slow: None,
            reader,
        })
    }

    pub(super) fn of(&mut self, work: &Work) -> &Lane {
        let is_slow = |name| self.reader.slow.contains(name);
        if !work.application().is_some_and(is_slow) {
            return &self.usual;
        }
        if self.slow.is_none() {
            self.slow = start_lane("slow", self.reader.clone()).ok();
        }
        self.slow.as_ref().unwrap_or(&self.usual)
    }
}

fn start_lane(name: &str, mut reader: Worker) -> Result<Lane, Failure> {
    let (lane, reading) = mpsc::sync_channel::<Box<Work>>(QUEUE_WORK);
    thread(format!("{name}-{}", reader.name), move || {
        for work in &reading {
            let _open = reader.repository.keep_open();
            for work in std::iter::once(work).chain(reading.try_iter()) {
                if !work.is_abandoned() {
                    reader.perform_read(*work);
                }
            }
        }
    })?;
    Ok(lane)
}
