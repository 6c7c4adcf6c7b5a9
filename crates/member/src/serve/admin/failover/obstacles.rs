//! What would keep a remaining cluster from getting the pods that it needs.

use super::rows::Live;
use regraft_api::FailoverDocument;
use regraft_detect::nodes::Headroom;
use regraft_model::plan::{Bound, Count, Purpose, Scale};
use regraft_model::text::counted;
use regraft_model::workload::Pods;
use regraft_model::{Mode, Object, TargetKey};
use regraft_remedy::boundary_against;
use regraft_state::view::View;

/// Checks whether an autoscaler or regraft would ask for the pods.
pub(super) fn check_scaling(
    row: &mut FailoverDocument,
    view: &View,
    (workload, autoscaler): (&Object, Option<&Object>),
) {
    let most = Bound::Most.of(autoscaler.unwrap_or(workload));
    let needed = row.peak.map(|peak| peak.pods).filter(|pods| *pods > most);
    let (Some(needed), Some(cluster)) = (needed, &row.cluster) else {
        return;
    };
    let count = Count {
        target: TargetKey::new(&row.application, cluster),
        scale: Scale {
            workload: row.workload.clone(),
            autoscaler: autoscaler.map(Object::key),
            bound: Bound::Most,
            purpose: Purpose::Failover,
            from: most,
            to: needed,
        },
        floor: None,
    };
    let is_scalable = workload.workload_kind().pods == Pods::Interchangeable
        && !workload.claims_volumes()
        && !workload.recreates_pods();
    let obstacle = match autoscaler {
        Some(_) if !row.has_failover => Some(format!("its autoscaler's maximum is {most}")),
        None if !row.has_failover => {
            Some("it has no autoscaler, and its Policy has no `failover`".to_owned())
        }
        None if !is_scalable => {
            Some("regraft adds no pods that have a volume or an identity of their own".to_owned())
        }
        Some(_) | None => why_regraft_may_not(view, &count),
    };
    if obstacle.is_some() {
        return row.obstacles.extend(obstacle);
    }
    if autoscaler.is_some() {
        row.notes.push(format!(
            "regraft would raise its autoscaler's maximum of {most}"
        ));
    }
    if view.application(&row.application).map(|it| it.mode) == Some(Mode::Propose) {
        row.notes
            .push("someone would have to approve the pods".to_owned());
    }
}

/// The setting or the suspension that keeps regraft from raising a count.
fn why_regraft_may_not(view: &View, count: &Count) -> Option<String> {
    let name = &count.target.application;
    let (fleet, application) = view
        .fleets()
        .find_map(|fleet| Some((fleet, fleet.applications.get(name)?)))?;
    let is_active = !application.suspend
        && view.suspension_of(name).is_none()
        && (fleet.active_clusters(application)).any(|cluster| *cluster == count.target.cluster);
    let allowed = (count.scale.from).saturating_mul(application.policy.scaling.limit);
    if !is_active {
        Some("it is suspended, so regraft would add no pods".to_owned())
    } else if application.mode == Mode::Observe {
        Some("its mode is `observe`, so regraft would add no pods".to_owned())
    } else if count.scale.to > allowed {
        Some(format!(
            "`scaleLimit` allows only {}",
            counted(allowed as usize, "pod")
        ))
    } else {
        boundary_against(fleet, count)
    }
}

/// Checks whether quotas and nodes take the pods. Replicas count only if their pods exist: the others need room too.
pub(super) fn check_room(
    row: &mut FailoverDocument,
    (live, workload): (&Live, &Object),
    room: &mut Headroom<'_>,
) {
    let Some(needed) = row.peak.map(|peak| peak.pods) else {
        return;
    };
    let [uncreated, unready] = ["/status/replicas", "/status/readyReplicas"].map(|field| {
        let pods = workload.number(field).and_then(|pods| pods.try_into().ok());
        needed.saturating_sub(pods.unwrap_or(0))
    });
    if unready == 0 {
        return;
    }
    let only = |allowed: u32, missing: u32| {
        format!(
            "only {allowed} of {}",
            counted(missing as usize, "more pod")
        )
    };
    if let Some(quota) = room.take_quota(workload, uncreated) {
        row.obstacles.push(format!(
            "`{}` of quota {} allows {}",
            quota.resource,
            quota.name,
            only(quota.allows, uncreated)
        ));
    }
    let placed = room.take_nodes(workload, unready);
    if placed < unready && live.nodes.is_ok() {
        row.obstacles.push(format!(
            "the present nodes have room for {}",
            only(placed, unready)
        ));
    }
    let unread = [
        ("autoscalers", live.autoscalers.as_ref().err()),
        ("quotas", live.quotas.as_ref().err()),
        ("nodes", live.nodes.as_ref().err()),
    ];
    let unread = unread
        .into_iter()
        .filter_map(|(what, why)| Some(format!("regraft cannot read the {what}: {}", why?)));
    row.unknown.extend(unread);
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_detect::nodes::Roster;
    use serde_json::{Value, json};

    /// The obstacles to seven pods of a workload with seven replicas, in a cluster without any room.
    fn obstacles(status: &Value) -> Vec<String> {
        let workload = Object(
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"},
            "spec": {"replicas": 7, "template": {"spec": {"containers": []}}}, "status": status}),
        );
        let quotas = [Object(
            json!({"metadata": {"namespace": "shop", "name": "team"},
            "spec": {"hard": {"pods": "6"}}, "status": {"used": {"pods": "6"}}}),
        )];
        let row = json!({"lost": "eu", "workload": workload.key(), "application": "shop", "hasFailover": true, "answer": "Yes",
            "peak": {"at": regraft_model::Timestamp(0), "ownRequests": 4, "movedRequests": 3, "requestsPerPod": 1, "pods": 7},
            "obstacles": [], "unknown": [], "notes": []});
        let (mut row, nodes) = (serde_json::from_value(row).unwrap(), Roster::default());
        let live = Live {
            workloads: [].into(),
            autoscalers: Ok(Vec::new()),
            quotas: Ok(quotas.to_vec()),
            nodes: Ok(Roster::default()),
        };
        check_room(
            &mut row,
            (&live, &workload),
            &mut Headroom::new(&nodes, &quotas),
        );
        row.obstacles
    }

    #[test]
    fn replicas_without_their_pods_need_room() {
        assert_eq!(
            obstacles(&json!({"replicas": 7, "readyReplicas": 7})),
            [""; 0]
        );
        assert_eq!(
            obstacles(&json!({"replicas": 6, "readyReplicas": 5})),
            [
                "`pods` of quota team allows only 0 of 1 more pod",
                "the present nodes have room for only 0 of 2 more pods"
            ]
        );
    }
}
