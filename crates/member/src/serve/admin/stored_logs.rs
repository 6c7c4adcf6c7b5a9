//! The log of a pod that is gone, or whose kubelet gives none.
//!
//! Guarantees: only a pod that a workload of the application's tree has, or may have had, can be named.

use super::refusal::Refusal;
use crate::serve::member::Member;
use regraft_api::{LogLine, LogsDocument, NodeDocument, TreeDocument};
use regraft_engine::logs::is_pod_of;
use regraft_telemetry::{End, PodNames};
use regraft_wire::admin::v1::InspectRequest;

/// Most workloads that are tried, if the request names none.
const MAX_WORKLOADS: usize = 4;

/// The last lines in the cluster's log store; none if it has none. A store cannot tell one run of a container from the next.
pub(super) async fn read(
    member: &Member,
    tree: &TreeDocument,
    request: &InspectRequest,
) -> Result<Option<LogsDocument>, Refusal> {
    if request.previous {
        return Ok(None);
    }
    let named = tree.position(&request.object);
    let node = named.map(|position| &tree.nodes[position]);
    let pod = match (node, request.object.split_once('/')) {
        (Some(node), _) => Some(node.object.name.as_str()).filter(|_| node.object.kind == "Pod"),
        (None, Some((kind, name))) if kind.eq_ignore_ascii_case("pod") => name.rsplit('/').next(),
        (None, _) => Some(request.object.as_str()).filter(|name| !name.is_empty()),
    };
    let candidates = tree.below(named.filter(|_| pod.is_none()));
    let workloads = candidates.iter().map(NodeDocument::key).filter(|workload| {
        workload.workload_kind().is_healed && pod.is_none_or(|pod| is_pod_of(pod, workload))
    });
    for workload in Vec::from_iter(workloads.take(MAX_WORKLOADS)) {
        let start = format!("{}-", workload.name);
        let pods = pod.map_or(PodNames::Beginning(&start), PodNames::Exactly);
        let place = (
            workload.namespace.as_str(),
            pods,
            request.container.as_str(),
        );
        let found = member
            .clusters
            .log_stores
            .read(&tree.cluster, place, (None, None), End::Newest)
            .await;
        let found = found.map_err(|why| {
            Refusal::not_possible(
                "LogStoreFailed",
                why,
                "check `logStores` in the members' configuration",
            )
        })?;
        if let Some(lines) = found
            .into_iter()
            .find(|lines| is_pod_of(&lines.pod, &workload))
        {
            return Ok(Some(LogsDocument {
                cluster: tree.cluster.clone(),
                lines: LogLine::all(&lines.text),
                pod: lines.pod,
                container: lines.container,
                is_previous: false,
                is_cut: lines.is_cut,
            }));
        }
    }
    Ok(None)
}
