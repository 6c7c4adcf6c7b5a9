//! What every part of a running member shares.

use super::alerts::Alerts;
use super::clusters::Clusters;
use super::engine::Engine;
use super::git::Repositories;
use super::live::Live;
use super::metrics::Metrics;
use super::propose::People;
use regraft_config::{MemberConfig, Peer};
use regraft_engine::Proof;
use regraft_model::id::MemberId;
use regraft_model::network::Network;
use regraft_model::time::Timestamp;
use regraft_replica::{Replica, seat_of};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A question on a new connection takes three round trips of up to 300 ms. The rest is for a lost packet.
const TRAVEL_TIME: Duration = Duration::from_secs(2);

/// A running member.
pub(super) struct Member {
    /// As it was at the start. [`Clusters`] has the current clusters, and `addresses` the current peers.
    pub(super) config: MemberConfig,
    /// The configured members, at the addresses that are in use.
    pub(super) addresses: watch::Sender<Vec<Peer>>,
    /// The parts of the configuration file that are not in effect.
    pub(super) unapplied: watch::Sender<Vec<super::reconfigure::Unapplied>>,
    pub(super) replica: Replica,
    pub(super) metrics: Metrics,
    pub(super) engine: Engine,
    pub(super) git: Arc<Repositories>,
    pub(super) clusters: Arc<Clusters>,
    pub(super) meter: Arc<super::meter::Meter>,
    /// Commands of people, under their own session.
    pub(super) people: People,
    /// Writes of memos, under another session, so that they hold up no person.
    pub(super) memos: People,
    pub(super) live: Live,
    /// Pages of the engine on their way to receivers.
    pub(super) faults: super::notify::MemberFaults,
    pub(super) set_aside: super::set_aside::SetAside,
    pub(super) probes: super::probe::Probes,
    pub(super) sessions: super::web::LocalSessions,
    pub(super) alerts: Alerts,
    /// When it last had proof that its state is the majority's.
    pub(super) confirmed: watch::Sender<Option<Proof>>,
    pub(super) started_at: Timestamp,
}

impl Member {
    /// The configured members. A seat stands for the members that sit there now.
    pub(super) fn peers(&self) -> Vec<Peer> {
        let mut ids = self.replica.status().members;
        ids.entry(self.config.member.0).or_default();
        let at = |seat: &Peer| {
            let sits = |id: &&u64| self.config.rejoin && seat_of(**id) == seat.id.0;
            let sitting = ids.keys().filter(sits).map(|id| Peer {
                id: MemberId(*id),
                ..seat.clone()
            });
            let sitting: Vec<Peer> = sitting.collect();
            match sitting.is_empty() {
                true => vec![seat.clone()],
                false => sitting,
            }
        };
        self.addresses.borrow().iter().flat_map(at).collect()
    }

    /// A short timeout for a question to another member, with the time that the distance adds.
    pub(super) fn with_travel_time(&self, timeout: Duration) -> Duration {
        match self.config.network {
            Network::Local => timeout,
            Network::Regions => timeout + TRAVEL_TIME,
        }
    }

    /// Whether this member leads, and has fresh proof of it. Only that member notifies people.
    pub(super) fn leads(&self) -> bool {
        let status = self.replica.status();
        let is_fresh =
            |at| regraft_process::clock::now().millis_since(at) <= regraft_engine::CONFIRMED_MS;
        status.leader == Some(status.node_id) && self.confirmed_at().is_some_and(is_fresh)
    }

    /// When this member last had proof that its state is the majority's.
    pub(super) fn confirmed_at(&self) -> Option<Timestamp> {
        self.confirmed.borrow().map(|proof| proof.at)
    }
}
