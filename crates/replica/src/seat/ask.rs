//! The one question between seats, and its answer.

use super::choice::{Answer, Sitting};
use super::{SEATS_END, seat_of};
use crate::local::Local;
use crate::network::{Peers, text_of};
use hyper_util::rt::TokioIo;
use openraft::async_runtime::watch::WatchReceiver as _;
use regraft_identity::{Identity, Peer, Tls};
use regraft_wire::raft::v1 as wire;
use regraft_wire::raft::v1::seats_client::SeatsClient;
use regraft_wire::raft::v1::seats_server::Seats;
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Endpoint;
use tonic::{Request, Response, Status};

/// Answers for this member.
pub(crate) struct Answering {
    pub(crate) cluster_id: String,
    /// None while the member has no data.
    pub(crate) running: Option<(Arc<Local>, Arc<Peers>)>,
}

/// Asks on a new connection: the process at a seat's address changes. `timeout` covers name lookup, handshake and answer.
pub(super) async fn ask(
    tls: &Arc<Tls>,
    cluster_id: &str,
    seat: u64,
    address: &str,
    timeout: Duration,
) -> Answer {
    let expected = Identity::Member {
        node_id: seat,
        cluster_id: cluster_id.to_owned(),
    };
    let (tls, to) = (Arc::clone(tls), address.to_owned());
    let connector = tower::service_fn(move |_| {
        let (tls, to, expected) = (Arc::clone(&tls), to.clone(), expected.clone());
        async move { tls.connect(&to, &expected).await.map(TokioIo::new) }
    });
    let channel = Endpoint::from_static("http://seat").connect_with_connector_lazy(connector);
    let mut client = SeatsClient::new(channel);
    let asked = tokio::time::timeout(timeout, client.ask(wire::SeatRequest {}));
    match asked.await.map(|it| it.map(Response::into_inner)) {
        Ok(Ok(answer)) if answer.node_id == 0 => Answer::Empty,
        Ok(Ok(answer)) => Answer::Runs(Sitting {
            has_log: answer.has_log,
            id: answer.node_id,
            spent: answer.spent.into_iter().collect(),
        }),
        Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => Answer::Silent(format!(
            "the member at {address} does not have rejoining enabled; set `member.rejoin` on all members"
        )),
        Ok(Err(status)) => Answer::Silent(format!("{address}: {}", text_of(&status))),
        Err(_) => Answer::Silent(format!("{address} does not answer")),
    }
}

#[tonic::async_trait]
impl Seats for Answering {
    async fn ask(
        &self,
        request: Request<wire::SeatRequest>,
    ) -> Result<Response<wire::SeatResponse>, Status> {
        match request.extensions().get::<Peer>() {
            Some(Peer(Ok(Identity::Member { cluster_id, .. })))
                if *cluster_id == self.cluster_id => {}
            _ => {
                return Err(Status::permission_denied(
                    "only members of this installation may send this request",
                ));
            }
        }
        let running = self.running.as_ref();
        let answer = running.map(|(local, peers)| answer_of(local, peers));
        Ok(Response::new(answer.unwrap_or_default()))
    }
}

fn answer_of(local: &Local, peers: &Peers) -> wire::SeatResponse {
    let metrics = local.raft.metrics().borrow_watched().clone();
    let members = metrics.membership_config.membership().nodes();
    let members: Vec<u64> = members.map(|(id, _)| *id).collect();
    // A place in the membership alone spends no id: the first member names all seats before they start.
    let first = members.iter().copied().map(seat_of).min();
    let has_run = |id: &u64| *id >= SEATS_END || Some(*id) == first;
    let ran = members.iter().copied().filter(has_run);
    wire::SeatResponse {
        node_id: peers.me,
        spent: ran.chain(peers.met()).collect(),
        has_log: !members.is_empty(),
    }
}
