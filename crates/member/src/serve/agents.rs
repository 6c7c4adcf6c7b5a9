//! Takes the connections of agents, each for the one cluster that its certificate names.

use super::clusters::Configured;
use super::member::Member;
use futures::StreamExt as _;
use regraft_config::Way;
use regraft_identity::{Connection, Tls, incoming};
use regraft_model::id::ClusterName;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Serves until it is dropped. The listener bounds the number of connections.
pub(super) async fn serve(
    member: Arc<Member>,
    listener: TcpListener,
    tls: Arc<Tls>,
    stop: CancellationToken,
) {
    let connections = incoming(listener, tls, stop).filter_map(|it| std::future::ready(it.ok()));
    let serving = connections.for_each_concurrent(None, |it| serve_one(&member, it));
    serving.await;
}

async fn serve_one(member: &Member, connection: Connection) {
    let Some(cluster) = connection.agent() else {
        let next = "create its certificate with `regraft certs agent CLUSTER`";
        return tracing::warn!(
            next,
            "rejected an agent, because its certificate does not specify a cluster"
        );
    };
    let name = ClusterName::from(cluster.as_str());
    // An agent dials every member, also the one in its own cluster, which has no use for it.
    let is_own = member.config.runs_in.as_ref() == Some(&name);
    let is_admitted = |configured: &Configured| {
        let access = configured.get(&name);
        access.is_some_and(|access| is_own || matches!(access.way, Way::Agent(_)))
    };
    let mut configured = member.clusters.configured();
    if !is_admitted(&configured.borrow()) {
        let next = format!("add `{{name: {cluster}, agent: true}}` to `clusters` of all members");
        return tracing::warn!(
            cluster,
            next,
            "rejected an agent, because its cluster is not configured"
        );
    }
    let mut is_greeted = false;
    let greeted = || {
        is_greeted = true;
        tracing::info!(cluster, "an agent connected");
    };
    let (agents, members) = (member.clusters.agents(), member.config.members.len());
    let ended = tokio::select! {
        ended = agents.serve(&cluster, connection, members, greeted) => ended,
        _ = configured.wait_for(|configured| !is_admitted(configured)) => {
            Err("its cluster was removed from the configuration".to_owned())
        }
    };
    let reason = ended
        .err()
        .unwrap_or_else(|| "it closed the connection".to_owned());
    match is_greeted {
        true => tracing::info!(cluster, reason, "an agent disconnected"),
        false => tracing::debug!(cluster, reason, "an agent's connection failed"),
    }
}
