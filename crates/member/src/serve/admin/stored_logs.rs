//! The log of a pod that is gone, or whose kubelet gives none.
//!
//! Guarantees: only a pod that a workload of the application's tree has, or may have had, can be named. A store knows a pod
//! only by its name, so a pod that is gone is refused if a workload of another application gives its pods such names too.

use super::refusal::Refusal;
use crate::serve::member::Member;
use crate::serve::state;
use regraft_api::{LogLine, LogsDocument, NodeDocument, TreeDocument};
use regraft_engine::logs::is_pod_of;
use regraft_model::ObjectKey;
use regraft_model::finding::TargetStatus;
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
    let foreign = foreign_workloads(state::view(&member.replica)?.statuses.values(), tree);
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
        let is_own = |pod: &str| {
            let is_in_tree = tree.nodes.iter().map(NodeDocument::key).any(|key| {
                key.kind == "Pod" && key.namespace == workload.namespace && key.name == pod
            });
            is_in_tree || belongs_only_to(pod, &workload, &foreign)
        };
        if let Some(lines) = found.into_iter().find(|lines| is_own(&lines.pod)) {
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

/// The workloads that the other applications have in the tree's cluster.
fn foreign_workloads<'a>(
    statuses: impl Iterator<Item = &'a TargetStatus>,
    tree: &TreeDocument,
) -> Vec<ObjectKey> {
    let others = statuses.filter(|status| {
        status.key.cluster == tree.cluster && status.key.application != tree.application
    });
    let objects = others.flat_map(|status| {
        let judged = status.verified_inputs.keys().chain(status.troubles.keys());
        let judged = judged.chain(&status.unsettled.unverified);
        let changed = status.traffic.changes.iter();
        judged
            .filter_map(|key| ObjectKey::from_text(key))
            .chain(changed.map(|change| change.object.clone()))
    });
    objects
        .filter(|key| key.workload_kind().is_healed)
        .collect()
}

fn belongs_only_to(pod: &str, workload: &ObjectKey, foreign: &[ObjectKey]) -> bool {
    let is_rival = |other: &ObjectKey| {
        other != workload && other.namespace == workload.namespace && is_pod_of(pod, other)
    };
    is_pod_of(pod, workload) && !foreign.iter().any(is_rival)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> ObjectKey {
        ObjectKey::from_text(text).unwrap()
    }

    #[test]
    fn a_pod_that_another_application_may_have_had_is_not_read() {
        let web = key("Deployment.apps shop/web");
        let foreign = [
            key("DaemonSet.apps shop/web-pgsql"),
            key("DaemonSet.apps other/web-5d8c7b9f64"),
        ];
        assert!(belongs_only_to("web-5d8c7b9f64-x2x4z", &web, &foreign));
        assert!(!belongs_only_to("web-pgsql-x2x4z", &web, &foreign));
        assert!(!belongs_only_to("web-db-x2x4z", &web, &[]));
    }

    #[test]
    fn long_names_that_kubernetes_cuts_to_the_same_start_are_ambiguous() {
        let start = "a".repeat(58);
        let [own, other] =
            ["one", "two"].map(|end| key(&format!("Deployment.apps shop/{start}{end}")));
        let pod = format!("{start}x2x4z");
        assert!(belongs_only_to(&pod, &own, &[]));
        assert!(!belongs_only_to(&pod, &own, &[other]));
    }
}
