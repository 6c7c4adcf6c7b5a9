//! Measures the round trips to the other members, and collects what they report.
//!
//! Guarantees: pings need no leader, and Raft reads nothing of them. They bind no member to a disk. They keep the connections
//! between followers open, so that an election does not have to wait for handshakes.

use super::{Lane, Peers, lock};
use crate::local::Local;
use crate::status::status_of;
use regraft_model::ClusterName;
use regraft_model::network::Network;
use regraft_wire::raft::v1 as wire;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Code;

const INTERVAL: Duration = Duration::from_secs(1);
/// A silent member delays the next ping of the others by no more than this.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The round trip is the shortest of this many, because handshakes, lost packets and a busy processor only add to it.
const SAMPLES: usize = 10;
/// The first ping on each of the two connections includes its handshake.
const MIN_SAMPLES: usize = 3;

/// What a member says of itself and of the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The time since this report arrived.
    pub age_ms: u64,
    /// Its setting; none if a newer version knows more settings.
    pub network: Option<Network>,
    /// The Kubernetes cluster that it runs in.
    pub runs_in: Option<ClusterName>,
    /// Its round trips to the members that answer it.
    pub round_trips_ms: BTreeMap<u64, u64>,
    /// Only from the leader: the time since each member last answered it.
    pub silent_ms: BTreeMap<u64, u64>,
    /// Only from the leader: the entries of its log that each member lacks.
    pub behind: BTreeMap<u64, u64>,
}

/// The results of this member's pings.
pub(crate) struct Pings {
    runs_in: Option<ClusterName>,
    answers: Mutex<BTreeMap<u64, Answers>>,
}

#[derive(Default)]
struct Answers {
    /// The newest pings, with none for an unanswered one.
    round_trips: VecDeque<Option<Duration>>,
    report: Option<(Instant, Report)>,
}

impl Answers {
    fn round_trip_ms(&self) -> Option<u64> {
        let answered = self.round_trips.iter().flatten();
        let shortest = answered.clone().min()?;
        (answered.count() >= MIN_SAMPLES).then(|| millis(*shortest))
    }
}

impl Pings {
    pub(super) fn new(runs_in: Option<ClusterName>) -> Self {
        Self {
            runs_in,
            answers: Mutex::default(),
        }
    }
}

/// Pings all other members until `stop`.
pub(crate) async fn follow(peers: Arc<Peers>, stop: CancellationToken) {
    let pinging = async {
        let mut every = tokio::time::interval(INTERVAL);
        every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for lane in [Lane::Heartbeat, Lane::Log].into_iter().cycle() {
            every.tick().await;
            let others = peers.others();
            lock(&peers.pings.answers).retain(|id, _| others.contains(id));
            futures::future::join_all(others.iter().map(|id| peers.ping(*id, lane))).await;
        }
    };
    stop.run_until_cancelled(pinging).await;
}

impl Peers {
    /// The newest report of each member, this one included. A member of an earlier version sends none.
    pub(crate) fn reports(&self, local: &Local) -> BTreeMap<u64, Report> {
        let mut reports = BTreeMap::from([(self.me, self.own_report(local))]);
        for (id, answers) in lock(&self.pings.answers).iter() {
            if let Some((at, report)) = &answers.report {
                let age_ms = millis(at.elapsed());
                reports.insert(
                    *id,
                    Report {
                        age_ms,
                        ..report.clone()
                    },
                );
            }
        }
        reports
    }

    pub(super) fn own_report(&self, local: &Local) -> Report {
        let status = status_of(local, self, true);
        let contacts = status.contact_ms.into_iter();
        let answers = lock(&self.pings.answers);
        let round_trips = answers
            .iter()
            .filter_map(|(id, it)| Some((*id, it.round_trip_ms()?)));
        Report {
            age_ms: 0,
            network: Some(self.timings.network),
            runs_in: self.pings.runs_in.clone(),
            round_trips_ms: round_trips.collect(),
            silent_ms: contacts.filter_map(|(id, ms)| Some((id, ms?))).collect(),
            behind: status.behind,
        }
    }

    /// The other members. Until it has heard from a leader, a member believes its configuration.
    fn others(&self) -> Vec<u64> {
        let configured = self.configured();
        let members = lock(&self.members);
        let known = if members.is_empty() {
            &configured
        } else {
            &*members
        };
        let is_other = |id: &u64| self.ids.certified(*id) != self.ids.certified(self.me);
        known.keys().copied().filter(is_other).collect()
    }

    async fn ping(&self, member: u64, lane: Lane) {
        let Ok(mut client) = self.client(member, None, lane) else {
            return;
        };
        let caller = Some(self.caller(member));
        let sent_at = Instant::now();
        let answer = tokio::time::timeout(TIMEOUT, client.ping(wire::PingRequest { caller })).await;
        let mut all = lock(&self.pings.answers);
        let answers = all.entry(member).or_default();
        let is_answered = match answer {
            Ok(Ok(response)) => {
                answers.report = Some((Instant::now(), response.into_inner().into()));
                true
            }
            // The refusal of an earlier version takes a round trip too.
            Ok(Err(status)) => status.code() == Code::Unimplemented,
            Err(_) => false,
        };
        answers.round_trips.truncate(SAMPLES - 1);
        answers
            .round_trips
            .push_front(is_answered.then(|| sent_at.elapsed()));
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl From<Report> for wire::PingResponse {
    fn from(report: Report) -> Self {
        let list = |figures: BTreeMap<u64, u64>| {
            let figures = figures.into_iter();
            figures
                .map(|(member, value)| wire::MemberFigure { member, value })
                .collect()
        };
        Self {
            network: report.network.map(|it| it.to_string()).unwrap_or_default(),
            runs_in: report.runs_in.map(|it| it.to_string()).unwrap_or_default(),
            round_trips_ms: list(report.round_trips_ms),
            silent_ms: list(report.silent_ms),
            behind: list(report.behind),
        }
    }
}

impl From<wire::PingResponse> for Report {
    fn from(response: wire::PingResponse) -> Self {
        let map = |figures: Vec<wire::MemberFigure>| {
            figures
                .into_iter()
                .map(|it| (it.member, it.value))
                .collect()
        };
        let mut networks = Network::ALL.iter().copied();
        Self {
            age_ms: 0,
            network: networks.find(|it| it.as_str() == response.network),
            runs_in: (!response.runs_in.is_empty()).then(|| response.runs_in.as_str().into()),
            round_trips_ms: map(response.round_trips_ms),
            silent_ms: map(response.silent_ms),
            behind: map(response.behind),
        }
    }
}
