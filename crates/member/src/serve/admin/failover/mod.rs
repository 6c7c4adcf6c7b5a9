//! Answers whether the fleet can lose a cluster.
//!
//! Each remaining cluster is read by a member that works on it, so all its services share one count of quotas and nodes.

mod obstacles;
mod rows;

use super::refusal::Refusal;
use super::{peers, read};
use crate::serve::member::Member;
use crate::serve::state;
use regraft_api::FailoverDocument;
use regraft_cluster::Cluster;
use regraft_detect::nodes::{Depth, Roster};
use regraft_model::id::{ClusterName, MemberId};
use regraft_model::{Object, ObjectKey};
use regraft_process::clock;
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use rows::{Live, Service};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Each row takes a week of forecasts.
const MAX_ROWS: usize = 10_000;
/// The time to list all pods of a cluster.
const READ_BOUND: Duration = Duration::from_secs(20);

/// The rows for the loss of one cluster, or of each.
pub(super) async fn failover(
    member: &Member,
    view: &View,
    request: &wire::ListRequest,
) -> Result<wire::Document, Refusal> {
    let holders = holders(view);
    let only = (!request.name.is_empty()).then(|| ClusterName::from(request.name.as_str()));
    if only
        .as_ref()
        .is_some_and(|name| !holders.contains_key(name))
    {
        let known = holders.keys().map(|name| name.as_str());
        return Err(Refusal::unknown(
            "cluster",
            &request.name,
            known,
            "see `regraft get clusters`",
        ));
    }
    let services = rows::services(view, &state::all_baselines(&member.replica)?);
    let mut rows = rows::blank(view, &services, only.as_ref());
    if rows.len() > MAX_ROWS {
        let message = format!(
            "the report would have {} rows, and the limit is {MAX_ROWS}",
            rows.len()
        );
        return Err(Refusal::invalid(
            message,
            "ask about one cluster: `regraft get failover CLUSTER`",
        ));
    }
    let asks_peers = request.reach == i32::from(wire::Reach::All);
    let others = BTreeSet::from_iter(
        holders
            .values()
            .filter(|id| asks_peers && **id != member.config.member),
    );
    let theirs = futures::future::join_all(others.into_iter().map(|id| ask(member, *id, request)));
    let own = holders
        .iter()
        .filter(|(_, id)| **id == member.config.member);
    let own = futures::future::join_all(
        own.map(async |(name, _)| (*name, live(member, name, &services).await)),
    );
    let (theirs, own) = futures::join!(theirs, own);
    tokio::task::block_in_place(|| {
        for (cluster, live) in &own {
            rows::fill(&mut rows, (view, &services), (cluster, live), clock::now());
        }
    });
    for (id, answer) in theirs {
        let is_theirs = |row: &FailoverDocument| {
            row.cluster.as_ref().and_then(|name| holders.get(name)) == Some(&id)
        };
        let place =
            |row: &FailoverDocument| (row.lost.clone(), row.workload.clone(), row.cluster.clone());
        let mut answered =
            BTreeMap::from_iter(answer.iter().flatten().map(|row| (place(row), row)));
        for row in rows.iter_mut().filter(|row| is_theirs(row)) {
            match answered.remove(&place(row)) {
                Some(filled) => row.clone_from(filled),
                None => {
                    row.unknown = vec![format!(
                        "member {id} works on this cluster, and has not answered"
                    )]
                }
            }
        }
    }
    read::document(
        member,
        &Vec::from_iter(rows.into_iter().map(FailoverDocument::answered)),
    )
}

/// A member that works on each cluster.
fn holders(view: &View) -> BTreeMap<&ClusterName, MemberId> {
    let assignments = view.assignments.values();
    assignments
        .map(|assignment| (&assignment.target.cluster, assignment.member))
        .collect()
}

/// The rows of another member; none if it does not answer.
async fn ask(
    member: &Member,
    id: MemberId,
    request: &wire::ListRequest,
) -> (MemberId, Option<Vec<FailoverDocument>>) {
    let request = wire::ListRequest {
        reach: wire::Reach::Callee.into(),
        consistency: wire::Consistency::Stale.into(),
        ..request.clone()
    };
    let bound = READ_BOUND + READ_BOUND / 4;
    let rows = peers::forward(member, Some(id), bound, async |mut client| {
        client.list(request).await
    });
    (id, rows.await.ok())
}

async fn live(member: &Member, name: &ClusterName, services: &[Service]) -> Result<Live, String> {
    let own = services
        .iter()
        .filter(|service| service.applications.contains_key(name));
    let keys = own.map(|service| service.workload.clone()).collect();
    let reading = member
        .clusters
        .ask(name, |cluster| read_cluster(cluster, keys));
    let live = tokio::time::timeout(READ_BOUND, reading).await;
    live.unwrap_or_else(|_| {
        Err(format!(
            "it has not answered within {} s",
            READ_BOUND.as_secs()
        ))
    })?
}

async fn read_cluster(cluster: Cluster, keys: BTreeSet<ObjectKey>) -> Result<Live, String> {
    let list = async |group: &str, kind: &str| {
        let mut objects = Vec::new();
        let listed = cluster
            .each_object(group, kind, |object| objects.push(object))
            .await;
        listed.map(|()| objects).map_err(|error| error.to_string())
    };
    let mut workloads = BTreeMap::new();
    for (group, kind) in BTreeSet::from_iter(keys.iter().map(|key| (&key.group, &key.kind))) {
        let listed = list(group, kind)
            .await?
            .into_iter()
            .map(|object| (object.key(), object));
        workloads.extend(listed.filter(|(key, _)| keys.contains(key)));
    }
    let mut roster = Roster::default();
    roster.set_depth(Depth::Pods);
    let mut nodes = Ok(());
    for kind in ["Node", "Pod"] {
        let listed = cluster.each_object("", kind, |object: Object| {
            roster.tell(None, Some(&object));
        });
        nodes = nodes.and(listed.await.map_err(|error| error.to_string()));
    }
    Ok(Live {
        workloads,
        autoscalers: list("autoscaling", "HorizontalPodAutoscaler").await,
        quotas: list("", "ResourceQuota").await,
        nodes: nodes.map(|()| roster),
    })
}
