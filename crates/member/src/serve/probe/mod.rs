//! Tries this member's abilities for the engine, which compares the results with those of its peers.
//!
//! ```text
//! engine, a failed call to a Git host ─┐
//! a growing log, a full disk ──────────┴─> Probes ─> disk, Git, clusters, Git hosts, metrics ─> Event::Probed
//! ```
//!
//! Guarantees: one probe of an ability runs at a time. A probe that hangs is answered with an error. No probe changes a cluster
//! or a repository.

mod disk;

use super::git::Access;
use super::member::Member;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use regraft_engine::{Event, Probe};
use regraft_model::RepositoryName;
use regraft_model::ability::Ability;
use regraft_process::{clock, failure};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, oneshot};

/// Time for one probe. Two that hang have to fit into the minute that a sick member may delay a repair.
pub(super) const PROBE_BOUND: Duration = Duration::from_secs(10);
/// Clusters that are tried at the same time: each may start a credential plugin.
const CLUSTERS_MAX: usize = 64;
/// How often the disk is tried while the Raft log grows. An idle member writes nothing.
const DISK_PERIOD: Duration = Duration::from_secs(5);

/// The probes that wait for [`run`], at most one for each ability. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Probes(Arc<(Mutex<BTreeMap<Ability, Probe>>, Notify)>);

impl Probes {
    /// Requests a probe. It never waits.
    pub(super) fn request(&self, probe: Probe) {
        self.waiting().insert(probe.ability(), probe);
        self.0.1.notify_one();
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<Ability, Probe>> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs the requested probes side by side, until it is dropped.
pub(super) async fn run(member: Arc<Member>) {
    let (clusters, disk) = (Semaphore::new(CLUSTERS_MAX), disk::Disk::default());
    let (mut running, mut under_way) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        tokio::select! {
            () = member.probes.0.1.notified() => {}
            Some((ability, outcome)) = running.next() => {
                under_way.remove(&ability);
                member.engine.tell(Event::Probed { ability, outcome }).await;
            }
        }
        let requested = std::mem::take(&mut *member.probes.waiting());
        for (ability, probe) in requested {
            if under_way.insert(ability) {
                running.push(attempt(&member, probe, &clusters, &disk));
            }
        }
    }
}

/// Requests a probe of the disk whenever the member uses it. No other work shows a disk that hangs: the log's writer just waits.
pub(super) async fn watch_disk(member: Arc<Member>) {
    let mut period = clock::ticker(DISK_PERIOD);
    let mut last_log = 0;
    loop {
        period.tick().await;
        let status = member.replica.status();
        let has_grown = std::mem::replace(&mut last_log, status.last_log) != status.last_log;
        if has_grown || status.full_disk.is_some() {
            member.probes.request(Probe::Disk);
        }
    }
}

/// Whether a Git host has failed to answer, or has refused the member itself, and not just one request.
pub(super) fn is_out_of_reach(error: &regraft_forge::Error) -> bool {
    use regraft_forge::Error::{Call, Token};
    matches!(error, Token(_) | Call { .. }) || matches!(error.status(), Some(401 | 500..))
}

/// Fails a probe that takes longer than [`PROBE_BOUND`].
pub(super) async fn in_time(probe: impl Future<Output = Result<(), String>>) -> Result<(), String> {
    let outcome = tokio::time::timeout(PROBE_BOUND, probe).await;
    outcome.unwrap_or_else(|_| Err(no_response()))
}

/// The error of a probe that hangs.
pub(super) fn no_response() -> String {
    format!("there was no response within {} s", PROBE_BOUND.as_secs())
}

async fn attempt(
    member: &Member,
    probe: Probe,
    clusters: &Semaphore,
    disk: &disk::Disk,
) -> (Ability, Result<(), String>) {
    let ability = probe.ability();
    let outcome = match probe {
        Probe::Disk => match member.replica.status().full_disk {
            Some(why) => Err(format!("the disk is full: {why}")),
            None => in_time(disk.probe(&member.config.data_dir)).await,
        },
        Probe::Cluster { credentials, .. } => {
            let _turn = clusters.acquire().await;
            in_time(member.clusters.probe(&credentials)).await
        }
        Probe::Fetch(repository) => git(member, &repository, Access::Fetch).await,
        Probe::Push(repository) => git(member, &repository, Access::Push).await,
        Probe::GitHost(repository) => in_time(git_host(member, &repository)).await,
        Probe::Metrics { cluster, spec } => member.meter.probe(&cluster, &spec).await,
        Probe::Samples { spec, .. } => member.meter.probe_samples(&spec).await,
    };
    (ability, outcome)
}

async fn git(member: &Member, name: &RepositoryName, access: Access) -> Result<(), String> {
    let git = member.git.get(name).ok_or_else(|| unconfigured(name))?;
    let head = member
        .replica
        .read(|read| regraft_state::view::head(read, name));
    let head = head.ok().and_then(Result::ok).flatten();
    git.probe(access, head.map(|head| head.revision)).await
}

async fn git_host(member: &Member, name: &RepositoryName) -> Result<(), String> {
    let git = member.git.get(name).ok_or_else(|| unconfigured(name))?;
    let settings = git.config.forge.clone();
    let settings =
        settings.ok_or("its configuration names no Git host (`forge`) for the repository")?;
    let branch = git.config.branch.clone();
    let call = move || match settings.client().protection(branch.as_str()) {
        Err(error) if is_out_of_reach(&error) => Err(failure::chain(&error)),
        _ => Ok(()),
    };
    on_thread("probe-forge", call).await
}

fn unconfigured(repository: &RepositoryName) -> String {
    format!("its configuration has no repository `{repository}`")
}

/// A probe that hangs must neither take a thread from the runtime, nor keep the member from stopping.
async fn on_thread(
    name: &str,
    probe: impl FnOnce() -> Result<(), String> + Send + 'static,
) -> Result<(), String> {
    let (reply, answer) = oneshot::channel();
    clock::start_thread(name, move || drop(reply.send(probe())))
        .map_err(|error| format!("cannot start a thread: {error}"))?;
    let panicked = |_| "the probe stopped because of a bug in regraft".to_owned();
    answer.await.map_err(panicked)?
}
