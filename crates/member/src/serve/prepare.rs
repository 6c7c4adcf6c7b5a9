//! Everything that a member may have to wait for before it opens its data: certificates, a restore, its seat.
//!
//! Meanwhile it is alive and not ready, and says why. All of it may be given up at any point.

use super::certificates::Signer;
use super::refusal::not_started;
use super::{EmptyFolder, http};
use regraft_config::MemberConfig;
use regraft_process::clock;
use regraft_process::failure::Failure;
use regraft_replica::{PeerAddress, StateMachine, Timings, Tls, TlsPaths, has_data, take_seat};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;

/// Between two looks at the Secret or the data folder.
const LOOK_PERIOD: Duration = Duration::from_millis(500);

/// The member can open its data.
pub(super) struct Prepared {
    pub(super) replica: regraft_replica::Config,
    pub(super) signer: Option<Signer>,
}

/// Waits for as long as it takes, and answers probes on `listener` meanwhile.
pub(super) async fn prepare(
    config: &MemberConfig,
    empty: EmptyFolder,
    listener: &TcpListener,
) -> Result<Prepared, Failure> {
    let (reason, shown) = watch::channel("its startup to finish".to_owned());
    let waits_for = |now: &str| {
        if reason.send_replace(now.to_owned()) != now {
            tracing::info!("this member is waiting for {now}");
        }
    };
    tokio::select! {
        biased;
        prepared = steps(config, empty, &waits_for) => prepared.map_err(|error| not_started(&error)),
        never = http::serve_waiting(listener, shown) => match never {},
    }
}

async fn steps(
    config: &MemberConfig,
    empty: EmptyFolder,
    waits_for: &impl Fn(&str),
) -> Result<Prepared, regraft_replica::Error> {
    let Some(certificates) = &config.certificates else {
        let replica = data(config, empty, waits_for).await?;
        return Ok(Prepared {
            replica,
            signer: None,
        });
    };
    let mut signer = Signer::new(certificates, config);
    // After a restart the last certificate will do, so members come back while the API server is down.
    let has_files = || {
        replica_config(config)
            .tls
            .is_some_and(|it| Tls::load(it).is_ok())
    };
    while !has_files()
        && let Err(reason) = signer.renew().await
    {
        waits_for(&format!("its certificate: {reason}"));
        clock::pause(LOOK_PERIOD).await;
    }
    let replica = tokio::select! {
        biased;
        replica = data(config, empty, waits_for) => replica?,
        never = signer.keep() => match never {},
    };
    let signer = Some(signer);
    Ok(Prepared { replica, signer })
}

async fn data(
    config: &MemberConfig,
    empty: EmptyFolder,
    waits_for: &impl Fn(&str),
) -> Result<regraft_replica::Config, regraft_replica::Error> {
    while empty == EmptyFolder::AwaitRestore && !has_data(&config.data_dir)? {
        waits_for("`regraft restore` to fill its data folder");
        clock::pause(LOOK_PERIOD).await;
    }
    match config.rejoin {
        true => take_seat(replica_config(config), waits_for).await,
        false => Ok(replica_config(config)),
    }
}

/// A member's part of the replicated state, as its configuration says.
pub fn replica_config(config: &MemberConfig) -> regraft_replica::Config {
    let peers = config.members.iter().map(|peer| {
        let address = PeerAddress {
            address: peer.raft.clone(),
            name: format!("member-{}", peer.id),
        };
        (peer.id.0, address)
    });
    regraft_replica::Config {
        node_id: config.member.0,
        cluster_id: config.cluster.clone(),
        data_dir: config.data_dir.clone(),
        raft_listen: config.raft,
        peers: peers.collect(),
        tls: config.tls.as_ref().map(|tls| TlsPaths {
            ca: tls.ca.clone(),
            cert: tls.cert.clone(),
            key: tls.key.clone(),
        }),
        runs_in: config.runs_in.clone(),
        timings: Timings::of(config.network),
        clock: Arc::new(|| clock::now().0),
        machine: Arc::new(StateMachine),
        log_disk: None,
    }
}
