//! Finds the id that a member runs under, before it opens its data.

use super::ask::{Answering, ask};
use super::choice::choose;
use super::{Ids, SEATS_END, seat_of};
use crate::config::Config;
use crate::disk::{Disk, Folder, folder};
use crate::error::Error;
use crate::opening::{check_certificate, listen};
use futures::future::{join, join_all};
use regraft_identity::{Tls, incoming};
use regraft_wire::raft::v1::seats_server::SeatsServer;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::service::Routes;

/// Between two rounds of questions.
const ASK_INTERVAL: Duration = Duration::from_millis(500);
/// How long others may take to close their connections, once this member knows its id.
const CLOSE_WITHIN: Duration = Duration::from_secs(2);

/// Gives the configuration to start with. In `config`, all ids are seats.
///
/// A member with data keeps its id. An empty one asks the other seats for as long as it takes, and calls `waits_for` with
/// the reason after each round. The future may be dropped at any point.
///
/// # Errors
/// When the configuration, a certificate, the data folder or the listener cannot be used.
pub async fn take_seat(mut config: Config, waits_for: impl Fn(&str)) -> Result<Config, Error> {
    config.check()?;
    if let Some(id) = config.peers.keys().find(|id| **id >= SEATS_END) {
        let reason = format!(
            "{id} is not a valid member slot: members that rejoin must have ids below {SEATS_END}"
        );
        return Err(Error::InvalidConfig { reason });
    }
    let seat = config.node_id;
    let id = match (folder(&config.data_dir)?, config.tls.clone()) {
        (Folder::Empty, Some(paths)) if config.peers.len() > 1 => {
            let tls = Arc::new(Tls::load(paths)?);
            check_certificate(&config, Ids::Seated, &tls)?;
            ask_while_answering(&config, &tls, waits_for).await?
        }
        (Folder::Of(id), _) => id,
        // The start says what is wrong with a folder.
        _ => seat,
    };
    if seat_of(id) == seat
        && let Some(address) = config.peers.remove(&seat)
    {
        config.peers.insert(id, address);
        config.node_id = id;
    }
    if config.forms_cluster() && matches!(folder(&config.data_dir)?, Folder::Empty) {
        // All disks may have been lost. One that comes back later must not fit in.
        let begun = Disk::begin_line(&config.data_dir, &config.cluster_id, id);
        begun.map_err(|error| error.at_start(&config.data_dir))?;
    }
    Ok(config)
}

async fn ask_while_answering(
    config: &Config,
    tls: &Arc<Tls>,
    waits_for: impl Fn(&str),
) -> Result<u64, Error> {
    let stop = CancellationToken::new();
    let answering = Answering {
        cluster_id: config.cluster_id.clone(),
        running: None,
    };
    // The others show this as their trouble with this member.
    let not_yet =
        async || Status::unavailable("it has no data yet").into_http::<tonic::body::Body>();
    let routes = Routes::new(SeatsServer::new(answering)).into_axum_router();
    let routes = Routes::from(routes.fallback(not_yet));
    let connections = incoming(listen(config).await?, Arc::clone(tls), stop.clone());
    let serving = tonic::transport::Server::builder()
        .add_routes(routes)
        .serve_with_incoming_shutdown(connections, stop.cancelled());
    // A connection that stayed open would never reach the member itself.
    let closing = async {
        tokio::pin!(serving);
        if stop.run_until_cancelled(&mut serving).await.is_none() {
            let _ = tokio::time::timeout(CLOSE_WITHIN, serving).await;
        }
    };
    let asking = async {
        let _stop = stop.drop_guard_ref();
        ask_until_chosen(config, tls, waits_for).await
    };
    join(asking, closing).await.0
}

async fn ask_until_chosen(
    config: &Config,
    tls: &Arc<Tls>,
    waits_for: impl Fn(&str),
) -> Result<u64, Error> {
    let timeout = Duration::from_millis(config.timings.connection_timeout_ms);
    let mut every = tokio::time::interval(ASK_INTERVAL);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        every.tick().await;
        // The wait may outlast a certificate. The old one stays if the new one is unusable.
        let _ = tls.reload();
        let others = config.peers.iter().filter(|(id, _)| **id != config.node_id);
        let asked = others.map(|(seat, peer)| async move {
            (
                *seat,
                ask(tls, &config.cluster_id, *seat, &peer.address, timeout).await,
            )
        });
        let answers = join_all(asked).await.into_iter().collect();
        match (folder(&config.data_dir)?, choose(config.node_id, &answers)) {
            (Folder::Of(id), _) | (Folder::Empty, Ok(id)) => return Ok(id),
            (Folder::Restoring, _) => waits_for("`regraft restore` to finish"),
            (Folder::Empty, Err(reason)) => waits_for(&reason),
        }
    }
}
