//! Runs the builds of a load, on one thread for each helper.
//!
//! Guarantees: an outdated load leaves its last builds behind. The next load waits for them only to build the same applications,
//! so a slow chart never holds more than one helper.

use super::{Build, Needs};
use regraft_build::Limits;
use regraft_model::git::Snapshot;
use regraft_model::{Application, ApplicationName, Revision};
use regraft_process::clock;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// First and longest pause between two snapshots of one load. Each costs the engine a look at all targets.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

type Turn = Arc<Mutex<()>>;
type Ended = (ApplicationName, Option<Build>);

/// A lock for each application whose build an earlier load has left behind.
#[derive(Default)]
pub(super) struct Turns(BTreeMap<ApplicationName, Turn>);

/// What a load does while builds still run.
pub(super) struct Progress<'a> {
    pub(super) announce: &'a mut dyn FnMut(&Snapshot),
    /// Whether a newer head waits.
    pub(super) is_outdated: &'a dyn Fn() -> bool,
}

struct Queue<B> {
    applications: Vec<(Application, Turn)>,
    revision: Revision,
    build: B,
    next: AtomicUsize,
    is_left: AtomicBool,
}

impl Turns {
    /// Fills in the builds of a snapshot. Those that it leaves behind stay unbuilt.
    pub(super) fn build_all(
        &mut self,
        applications: &[&Application],
        snapshot: &mut Snapshot,
        build: impl Fn(&Application) -> Option<Build> + Send + Sync + 'static,
        progress: Progress<'_>,
    ) -> BTreeMap<ApplicationName, Needs> {
        snapshot.unbuilt = applications.iter().map(|one| one.name.clone()).collect();
        let applications = applications.iter().map(|&one| {
            let turn = self.0.entry(one.name.clone()).or_default();
            (one.clone(), Arc::clone(turn))
        });
        let queue = Arc::new(Queue {
            applications: applications.collect(),
            revision: snapshot.revision.clone(),
            build,
            next: AtomicUsize::new(0),
            is_left: AtomicBool::new(false),
        });
        let (sender, results) = mpsc::channel();
        for sender in std::iter::repeat_n(sender, Limits::default().processes) {
            let (own, own_sender) = (Arc::clone(&queue), sender.clone());
            if clock::start_thread("build", move || own.work(&own_sender)).is_err() {
                queue.work(&sender);
            }
        }
        let needs = queue.collect(&results, snapshot, progress);
        queue.is_left.store(true, Ordering::Relaxed);
        self.0.retain(|name, _| snapshot.unbuilt.contains(name));
        needs
    }
}

impl<B: Fn(&Application) -> Option<Build>> Queue<B> {
    fn work(&self, sender: &mpsc::Sender<Ended>) {
        let next = || {
            self.applications
                .get(self.next.fetch_add(1, Ordering::Relaxed))
        };
        while let Some((application, turn)) = next() {
            let _turn = turn.lock().unwrap_or_else(PoisonError::into_inner);
            if self.is_left.load(Ordering::Relaxed) {
                return;
            }
            let ended = catch_unwind(AssertUnwindSafe(|| (self.build)(application)));
            let ended = ended.unwrap_or_else(|_| Some(Build::failed(&self.revision)));
            // If the load has left, the result stays in the builder's cache.
            let _ = sender.send((application.name.clone(), ended));
        }
    }

    fn collect(
        &self,
        results: &mpsc::Receiver<Ended>,
        snapshot: &mut Snapshot,
        Progress {
            announce,
            is_outdated,
        }: Progress<'_>,
    ) -> BTreeMap<ApplicationName, Needs> {
        let (mut needs, mut announced) = (BTreeMap::new(), None);
        let (mut pause, mut due) = (FIRST_PAUSE, clock::instant() + FIRST_PAUSE);
        loop {
            match results.recv_timeout(FIRST_PAUSE) {
                Ok((name, ended)) => {
                    snapshot.unbuilt.remove(&name);
                    if let Some(ended) = ended {
                        needs.insert(name.clone(), ended.needs);
                        snapshot.built.insert(name, ended.id);
                    }
                }
                Err(RecvTimeoutError::Disconnected) => return needs,
                // Steady commits starve no application: the builder keeps its results, and the unbuilt ones go first next time.
                Err(RecvTimeoutError::Timeout) if is_outdated() => return needs,
                Err(RecvTimeoutError::Timeout) => {}
            }
            if clock::instant() >= due {
                let left = snapshot.unbuilt.len();
                if left > 0 && announced.replace(left) != Some(left) {
                    announce(snapshot);
                }
                pause = LONGEST_PAUSE.min(pause * 2);
                due = clock::instant() + pause;
            }
        }
    }
}
