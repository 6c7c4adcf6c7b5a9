//! Whether a cluster's quotas and nodes take more pods.
//!
//! Assumptions: the cluster adds no nodes. Quotas with scopes, spread constraints and affinities between pods do not stand in the way.

use super::node::Node;
use super::pod::Pod;
use super::resources::Resources;
use super::room::{admits, roomiest};
use super::roster::Roster;
use regraft_model::{Object, quantity};
use serde_json::json;
use std::collections::BTreeMap;

/// The room that is left in a cluster. Each added workload uses some up.
#[derive(Debug)]
pub struct Headroom<'a> {
    nodes: Vec<(&'a Node, Resources)>,
    /// What is left of each resource, by the namespace and the name of its quota.
    quotas: BTreeMap<(&'a str, &'a str, &'a str), f64>,
}

/// A quota that allows only some of the pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FullQuota {
    /// Its name.
    pub name: String,
    /// The resource that runs out first.
    pub resource: String,
    /// The pods that it allows.
    pub allows: u32,
}

impl<'a> Headroom<'a> {
    /// From the nodes with their pods, and the ResourceQuotas.
    #[must_use]
    pub fn new(roster: &'a Roster, quotas: &'a [Object]) -> Self {
        let unscoped = quotas.iter().filter(|quota| {
            quota.list("/spec/scopes").is_empty() && quota.0["spec"]["scopeSelector"].is_null()
        });
        let left = unscoped.flat_map(|quota| {
            let hard = quota.0["spec"]["hard"].as_object().into_iter().flatten();
            hard.filter_map(move |(resource, hard)| {
                let used = quantity::of(&quota.0["status"]["used"][resource]).unwrap_or(0.0);
                Some((
                    (quota.namespace(), quota.name(), resource.as_str()),
                    quantity::of(hard)? - used,
                ))
            })
        });
        Self {
            nodes: roomiest(roster, &[]),
            quotas: left.collect(),
        }
    }

    /// Counts more pods of a workload against the quotas of its namespace.
    pub fn take_quota(&mut self, workload: &Object, pods: u32) -> Option<FullQuota> {
        let mut full: Option<FullQuota> = None;
        for ((namespace, name, resource), left) in &mut self.quotas {
            let each = if *namespace == workload.namespace() {
                usage(workload, resource)
            } else {
                0.0
            };
            if each <= 0.0 {
                continue;
            }
            // Sums of decimal quantities are not exact.
            let allows = (*left / each + 1e-6) as u32;
            *left -= each * f64::from(pods);
            if allows < full.as_ref().map_or(pods, |full| full.allows) {
                full = Some(FullQuota {
                    name: (*name).to_owned(),
                    resource: (*resource).to_owned(),
                    allows,
                });
            }
        }
        full
    }

    /// Places more pods of a workload, and returns how many have found a node.
    pub fn take_nodes(&mut self, workload: &Object, pods: u32) -> u32 {
        let metadata = json!({"namespace": workload.namespace(), "name": workload.name()});
        let pod = Pod::of(&Object(
            json!({"kind": "Pod", "metadata": metadata, "spec": workload.pod_spec()}),
        ));
        let mut placed = 0;
        for (_, free) in self.nodes.iter_mut().filter(|(node, _)| admits(node, &pod)) {
            while placed < pods && free.holds(pod.requests) {
                *free = *free - pod.requests;
                placed += 1;
            }
        }
        placed
    }
}

/// What one pod uses of a quota's resource.
fn usage(workload: &Object, resource: &str) -> f64 {
    let (section, name) = match resource.split_once('.') {
        _ if ["pods", "count/pods"].contains(&resource) => return 1.0,
        Some((section @ ("requests" | "limits"), name)) => (section, name),
        _ => ("requests", resource),
    };
    let sidecars = workload.pod_list("initContainers").iter();
    let sidecars = sidecars.filter(|container| container["restartPolicy"] == "Always");
    let containers = workload.pod_list("containers").iter().chain(sidecars);
    let amounts = containers.filter_map(|container| {
        // A limit without a request is the request too.
        let resources = &container["resources"];
        quantity::of(&resources[section][name]).or_else(|| quantity::of(&resources["limits"][name]))
    });
    amounts.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::Depth;
    use serde_json::Value;

    fn deployment(namespace: &str, pod: &Value) -> Object {
        Object(
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": namespace, "name": "web"},
            "spec": {"template": {"spec": pod}}}),
        )
    }

    fn asking(cpu: &str) -> Value {
        json!({"containers": [{"name": "web", "resources": {"requests": {"cpu": cpu}}}]})
    }

    #[test]
    fn the_workloads_of_a_namespace_share_its_quota() {
        let quotas = [Object(
            json!({"metadata": {"namespace": "shop", "name": "team"},
            "spec": {"hard": {"requests.cpu": "1", "pods": "100"}}, "status": {"used": {"requests.cpu": "400m", "pods": "4"}}}),
        )];
        let roster = Roster::default();
        let mut room = Headroom::new(&roster, &quotas);
        assert_eq!(room.take_quota(&deployment("other", &asking("1")), 9), None);
        assert_eq!(
            room.take_quota(&deployment("shop", &asking("100m")), 4),
            None
        );
        let full = room
            .take_quota(&deployment("shop", &asking("100m")), 3)
            .unwrap();
        assert_eq!(
            (&*full.name, &*full.resource, full.allows),
            ("team", "requests.cpu", 2)
        );
    }

    #[test]
    fn pods_use_up_the_nodes_that_admit_them() {
        let mut roster = Roster::default();
        roster.set_depth(Depth::Pods);
        for (name, taints) in [
            ("a", json!([])),
            ("b", json!([{"key": "gpu", "effect": "NoSchedule"}])),
        ] {
            let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"taints": taints},
                "status": {"allocatable": {"cpu": "2", "memory": "8Gi", "pods": "110"}, "conditions": [{"type": "Ready", "status": "True"}]}});
            roster.tell(None, Some(&Object(node)));
        }
        let mut room = Headroom::new(&roster, &[]);
        assert_eq!(room.take_nodes(&deployment("shop", &asking("500m")), 3), 3);
        assert_eq!(room.take_nodes(&deployment("shop", &asking("500m")), 3), 1);
    }
}
