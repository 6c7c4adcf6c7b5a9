//! Reads the configuration file again while the member runs, and takes over its clusters and the addresses of its peers.
//!
//! Guarantees: a file with an error changes nothing. A peer's new address is used only once that peer answers there. The log and
//! `regraft doctor` name every change that is not in effect.

use super::member::Member;
use crate::reload::Reloads;
use regraft_api::{Check, CheckResult};
use regraft_config::{MemberConfig, Peer, Purpose};
use regraft_model::Problem;
use regraft_process::clock;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Pause before a change that may still succeed is tried again: a missing file may appear, and a peer may start.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// A part of the file that is not in effect.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Unapplied {
    message: String,
    next: String,
    /// Whether it may take effect without another edit.
    is_transient: bool,
}

/// Runs until it is dropped.
pub(super) async fn follow(member: Arc<Member>) {
    let mut files = followed_files(&member.config);
    let mut reloads = Reloads::of(files.clone());
    loop {
        let is_waiting = member.unapplied.borrow().iter().any(|it| it.is_transient);
        tokio::select! {
            _ = reloads.next() => {}
            () = clock::pause(RETRY_PAUSE), if is_waiting => {}
        }
        let path = member.config.origin.path.clone();
        let reading =
            tokio::task::spawn_blocking(move || regraft_config::read(&path, Purpose::Check));
        let unapplied = match reading.await {
            Ok(Ok(newer)) => {
                if files != followed_files(&newer) {
                    files = followed_files(&newer);
                    reloads = Reloads::of(files.clone());
                }
                apply(&member, &newer).await
            }
            Ok(Err(problems)) => problems.iter().map(refused).collect(),
            Err(error) => {
                tracing::error!(%error, "cannot reload the configuration");
                continue;
            }
        };
        let logged = member.unapplied.send_replace(unapplied.clone());
        for new in unapplied.iter().filter(|it| !logged.contains(it)) {
            tracing::warn!(next = new.next, "{}", new.message);
        }
    }
}

/// For `regraft doctor`.
pub(super) fn checks(member: &Member) -> Vec<Check> {
    let subject = format!("member {}", member.config.member);
    let check = |unapplied: &Unapplied| {
        Check::problem(
            CheckResult::Warning,
            ("configuration", &subject),
            &unapplied.message,
            &unapplied.next,
        )
    };
    member.unapplied.borrow().iter().map(check).collect()
}

/// A folder changes when a file is added to it or removed. Each connection follows the content of its own kubeconfig.
fn followed_files(config: &MemberConfig) -> Vec<PathBuf> {
    let file = std::iter::once(config.origin.path.clone());
    file.chain(config.kubeconfig_dir.clone()).collect()
}

async fn apply(member: &Member, newer: &MemberConfig) -> Vec<Unapplied> {
    let keys = member.config.keys_needing_restart(newer);
    if !keys.iter().any(|key| key == "alongside") {
        // By default, these follow from the clusters.
        let mut alongside = member.config.alongside.clone();
        alongside
            .settings
            .hubs
            .clone_from(&newer.alongside.settings.hubs);
        alongside
            .settings
            .destinations
            .clone_from(&newer.alongside.settings.destinations);
        member.engine.set_alongside(alongside).await;
    }
    member.clusters.reconfigure(&newer.clusters).await;

    let moves = newer.members.iter().map(|peer| readdress(member, peer));
    let moves = futures::future::join_all(moves).await;
    let mut unapplied: Vec<Unapplied> = moves.into_iter().filter_map(Result::err).collect();
    let is_new = |warning: &&Problem| {
        let mut known = member.config.warnings.iter();
        !known.any(|known| known.message == warning.message)
    };
    unapplied.extend(
        newer
            .warnings
            .iter()
            .filter(is_new)
            .map(|warning| Unapplied {
                message: format!("{}: {}", warning.location, warning.message),
                next: warning.action.clone(),
                is_transient: false,
            }),
    );
    if !keys.is_empty() {
        unapplied.push(Unapplied {
            message: format!(
                "the changes to `{}` in the configuration take effect only after a restart",
                keys.join("`, `")
            ),
            next: "restart the members, one at a time".to_owned(),
            is_transient: false,
        });
    }
    unapplied
}

async fn readdress(member: &Member, peer: &Peer) -> Result<(), Unapplied> {
    let is_outdated = |known: &Peer| known.id == peer.id && known != peer;
    let Some(index) = member.addresses.borrow().iter().position(is_outdated) else {
        return Ok(());
    };
    let moved = member.replica.readdress(peer.id.0, &peer.raft).await;
    moved.map_err(|reason| Unapplied {
        message: format!(
            "member {} does not answer at its new address {}, so the old one stays in use: {reason}",
            peer.id, peer.raft
        ),
        next: "start that member there, or correct `peers`; regraft will retry".to_owned(),
        is_transient: true,
    })?;
    member
        .addresses
        .send_modify(|peers| peers[index].clone_from(peer));
    tracing::info!(peer = %peer.id, address = peer.raft, "a member has a new address");
    Ok(())
}

fn refused(problem: &Problem) -> Unapplied {
    Unapplied {
        message: format!(
            "cannot reload the configuration, so the last valid one stays in use: {}: {}",
            problem.location, problem.message
        ),
        next: problem.action.clone(),
        is_transient: true,
    }
}
