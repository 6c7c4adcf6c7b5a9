//! Three members of regraft.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use regraft_testbed::{Port, Program};
use regraft_wire::store::v1 as store;
use regraft_wire::store::v1::change_response::Outcome;
use regraft_wire::store::v1::store_client::StoreClient;
use tonic::transport::Channel;

use super::{Certificates, MEMBERS, Placement, Plan};

/// Time to live of a client's session: longer than any round.
const SESSION_TTL_MS: u64 = 60_000;

/// One for each port; those from the fourth on are taken in by the first three when they are there.
pub(super) fn plans(
    placement: &Placement,
    folder: &Path,
    certificates: &Certificates,
    clients: &[Port],
    peers: &[Port],
) -> Result<Vec<Plan>> {
    let binary = std::env::current_exe()?;
    let all: Vec<String> = (1..)
        .zip(peers)
        .map(|(id, port)| format!("{id}={}", placement.address(id, port)))
        .collect();
    let mut plans = Vec::new();
    for ((id, client), peer) in (1_u64..).zip(clients).zip(peers) {
        let name = format!("regraft-{id}");
        let data = folder.join(&name);
        let tls = certificates.member(id, &placement.host(id).to_string())?;
        let (known, later) = match plans.len() < MEMBERS {
            true => all.split_at(MEMBERS.min(all.len())),
            false => all.split_at(all.len()),
        };
        let program = Program::new(&binary)
            .args(["member"])
            .args(known.iter().map(|peer| format!("--peer={peer}")))
            .args(later.iter().map(|peer| format!("--admit={peer}")))
            .args([
                placement.network().argument(),
                format!("--node-id={id}"),
                format!("--data-dir={}", data.display()),
                format!("--raft={}", placement.address(id, peer)),
                format!("--store={}", placement.address(id, client)),
                format!("--ca={}", tls.ca.display()),
                format!("--cert={}", tls.cert.display()),
                format!("--key={}", tls.key.display()),
            ]);
        plans.push(Plan {
            log: folder.join(format!("{name}.log")),
            name,
            program: placement.program(id, program),
            folder: data,
            address: placement.address(id, client),
        });
    }
    Ok(plans)
}

/// Whether the member at the other end leads.
pub(super) async fn leads(channel: Channel) -> Result<bool> {
    let mut client = StoreClient::new(channel);
    let status = client.status(store::StatusRequest {}).await?.into_inner();
    Ok(status.leader == status.node_id)
}

/// Fails until the member at the other end has learned that all members know sessions.
pub(super) async fn check_sessions(channel: Channel) -> Result<()> {
    let mut client = StoreClient::new(channel);
    let request = store::OpenSessionRequest {
        ttl_ms: SESSION_TTL_MS,
    };
    let opened = client.open_session(request).await?.into_inner();
    let session = opened.session;
    client
        .close_session(store::CloseSessionRequest { session })
        .await?;
    Ok(())
}

pub(crate) struct Client {
    client: StoreClient<Channel>,
    session: u64,
    /// Of the last request that was answered. A session refuses a gap, so an unanswered request keeps its number.
    sequence: u64,
}

impl Client {
    pub(super) async fn new(channel: Channel) -> Result<Self> {
        let mut client = StoreClient::new(channel);
        let opened = client
            .open_session(store::OpenSessionRequest {
                ttl_ms: SESSION_TTL_MS,
            })
            .await?;
        Ok(Self {
            client,
            session: opened.into_inner().session,
            sequence: 0,
        })
    }

    pub(super) async fn put(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let request = store::PutRequest {
            id: self.next(),
            key: key.to_vec().into(),
            value: value.to_vec().into(),
            expected: None,
        };
        let response = self.client.put(request).await?;
        self.answered(response.into_inner())
    }

    pub(super) async fn get(&mut self, key: &[u8]) -> Result<usize> {
        let request = store::GetRequest {
            key: key.to_vec(),
            consistency: store::Consistency::Linearizable.into(),
        };
        let found = self.client.get(request).await?.into_inner();
        Ok(found.record.map_or(0, |record| record.value.len()))
    }

    pub(super) async fn lock(&mut self, name: &str) -> Result<()> {
        let scope = format!("named/{name}");
        let request = store::AcquireRequest {
            id: self.next(),
            scope: scope.clone(),
            ..store::AcquireRequest::default()
        };
        let response = self.client.acquire(request).await?;
        self.answered(response.into_inner())?;
        let request = store::ReleaseRequest {
            id: self.next(),
            scope,
        };
        let response = self.client.release(request).await?;
        self.answered(response.into_inner())
    }

    fn answered(&mut self, response: store::ChangeResponse) -> Result<()> {
        self.sequence += 1;
        changed(response)
    }

    fn next(&self) -> Option<store::RequestId> {
        Some(store::RequestId {
            session: self.session,
            slot: 0,
            sequence: self.sequence + 1,
        })
    }
}

fn changed(response: store::ChangeResponse) -> Result<()> {
    match response.outcome.context("an answer without an outcome")? {
        Outcome::Done(_) | Outcome::Granted(_) | Outcome::Written(_) => Ok(()),
        Outcome::Queued(_) => bail!("it was queued"),
        Outcome::Refused(refused) => bail!("{}: {}", refused.reason, refused.message),
    }
}
