//! Starts the tasks that run beside a member's Raft engine, and forms the cluster.

use super::Inner;
use crate::error::Error;
use crate::leadership::{self, Leadership};
use crate::local::Raft;
use crate::log::{self, size::LogSize};
use crate::network::ping;
use crate::network::server::{self, RaftService};
use crate::seat::{self, Ids};
use crate::state::StateStore;
use crate::state::snapshot::Snapshots;
use crate::status::{Status, status_of};
use crate::{format, liveness, members, room};
use futures::stream::Stream;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use regraft_identity::Peer;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::transport::server::Connected;

/// How often a watched status is fresh when nothing else changes (times since last contact).
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

impl Inner {
    pub(super) fn serve<C>(
        &self,
        incoming: impl Stream<Item = io::Result<C>> + Send + 'static,
        snapshots: Arc<Snapshots>,
    ) where
        C: AsyncRead + AsyncWrite + Connected<ConnectInfo = Peer> + Unpin + Send + 'static,
    {
        let service = RaftService::new(Arc::clone(&self.peers), Arc::clone(&self.local), snapshots);
        let serving = server::serve(incoming, service, self.stop.clone());
        self.tasks.spawn_on(serving, &self.home.runtime);
        let pinging = ping::follow(Arc::clone(&self.peers), self.stop.clone());
        self.tasks.spawn_on(pinging, &self.home.runtime);
    }

    pub(super) fn status(&self) -> Status {
        let recovered = self.recovered.load(Ordering::Acquire);
        status_of(&self.local, &self.peers, recovered)
    }

    pub(super) fn follow_sessions(&self) {
        let (local, liveness) = (Arc::clone(&self.local), Arc::clone(&self.liveness));
        let following = liveness::follow(local, liveness, self.stop.clone());
        self.tasks.spawn_on(following, &self.home.runtime);
    }

    pub(super) fn follow_members(&self) {
        let (local, stop) = (Arc::clone(&self.local), self.stop.clone());
        self.tasks
            .spawn_on(members::follow(local, stop), &self.home.runtime);
        let (local, peers) = (Arc::clone(&self.local), Arc::clone(&self.peers));
        if peers.ids == Ids::Seated {
            let following = seat::follow(Arc::clone(&local), Arc::clone(&peers), self.stop.clone());
            self.tasks.spawn_on(following, &self.home.runtime);
        }
        let machine = Arc::clone(&self.config.machine);
        let following = format::follow(local, peers, machine, self.stop.clone());
        self.tasks.spawn_on(following, &self.home.runtime);
    }

    pub(super) fn follow_log(&self, size: LogSize) {
        let (local, stop) = (Arc::clone(&self.local), self.stop.clone());
        let bytes_max = self.config.timings.log_bytes_max;
        let following = log::size::follow(local, size, bytes_max, stop);
        self.tasks.spawn_on(following, &self.home.runtime);
        let retrying = room::retry(self.local.room.clone());
        self.tasks.spawn_on(retrying, &self.home.runtime);
    }

    pub(super) fn leadership(&self) -> Leadership {
        Leadership {
            local: Arc::clone(&self.local),
            me: self.peers.me,
            lately: Duration::from_millis(self.config.timings.election_max_ms),
            timeout: Duration::from_millis(self.config.timings.handover_timeout_ms),
        }
    }

    pub(super) fn follow_room(&self) {
        let following = leadership::follow(self.leadership(), self.stop.clone());
        self.tasks.spawn_on(following, &self.home.runtime);
        let path = self.config.data_dir.join(StateStore::FOLDER);
        let following = room::follow(self.local.room.clone(), path);
        self.tasks.spawn_on(following, &self.home.runtime);
    }

    pub(super) fn follow_status(&self) {
        let mut changed = self.local.raft.server_metrics();
        let (local, peers) = (Arc::clone(&self.local), Arc::clone(&self.peers));
        let recovered = Arc::clone(&self.recovered);
        let (status, stop) = (self.status.clone(), self.stop.clone());
        self.tasks.spawn(async move {
            let mut every = tokio::time::interval(STATUS_INTERVAL);
            let mut engine_runs = true;
            loop {
                tokio::select! {
                    biased;
                    () = stop.cancelled() => return,
                    _ = every.tick() => {}
                    gone = changed.changed(), if engine_runs => engine_runs = gone.is_ok(),
                }
                peers.learn(addresses(&local.raft));
                leadership::tick_unless_alone(&local);
                let now = status_of(&local, &peers, recovered.load(Ordering::Acquire));
                status.send_if_modified(|old| {
                    let differs = *old != now;
                    *old = now;
                    differs
                });
            }
        });
    }

    pub(super) fn follow_recovery(&self) {
        let raft = self.local.raft.clone();
        let recovered = Arc::clone(&self.recovered);
        let stop = self.stop.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                biased;
                () = stop.cancelled() => {}
                done = raft.wait_for_recovery(None) => {
                    recovered.store(done.is_ok(), Ordering::Release);
                }
            }
        });
    }

    /// Forms the cluster where that is this member's part; a cluster that exists is left as it is.
    pub(super) async fn form_cluster(&self) -> Result<(), Error> {
        let raft = &self.local.raft;
        let failed = |operation, reason: String| Error::Raft { operation, reason };
        let exists = raft
            .is_initialized()
            .await
            .map_err(|error| failed("looking for a cluster", error.to_string()))?;
        if exists {
            let voters: Vec<u64> = raft.voter_ids().collect();
            if voters == [self.peers.me] {
                // Nobody else can lead: no need to wait for an election timeout.
                let elected = raft.trigger().elect(false).await;
                elected.map_err(|error| failed("electing itself", error.to_string()))?;
            }
            return Ok(());
        }
        if !self.config.forms_cluster() {
            return Ok(());
        }
        let members: BTreeMap<u64, openraft::BasicNode> = self
            .config
            .peers
            .iter()
            .map(|(id, peer)| (*id, openraft::BasicNode::new(&peer.address)))
            .collect();
        match raft.initialize(members).await {
            // A leader spoke to us in between.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(failed("forming the cluster", error.to_string())),
        }
    }
}

/// Who the members are, and where.
fn addresses(raft: &Raft) -> BTreeMap<u64, String> {
    let metrics = raft.metrics().borrow_watched().clone();
    let members = metrics.membership_config.membership().nodes();
    members.map(|(id, node)| (*id, node.addr.clone())).collect()
}
