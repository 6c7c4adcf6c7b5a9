//! What the cluster-autoscaler reports about the node groups of a cloud, which no file in Git describes.

use super::node::Node;
use super::pod::Pod;
use regraft_model::Object;
use regraft_model::node::NODE_GROUP;
use std::collections::BTreeSet;

/// The scale-ups under way, and the node groups that can grow.
#[derive(Clone, Debug, Default)]
pub struct Autoscaler<'a> {
    /// The UIDs of the pods that triggered a scale-up.
    triggering_pods: BTreeSet<&'a str>,
    /// The names that the cloud gives the groups.
    growable_groups: Vec<&'a str>,
}

impl<'a> Autoscaler<'a> {
    /// From the Events `TriggeredScaleUp`, and the ConfigMaps `cluster-autoscaler-status` with their `growableGroups`.
    pub fn of(
        events: impl Iterator<Item = &'a Object>,
        statuses: impl Iterator<Item = &'a Object>,
    ) -> Self {
        let groups = statuses.flat_map(|status| status.list("/growableGroups"));
        Self {
            triggering_pods: events
                .map(|event| event.text("/involvedObject/uid"))
                .collect(),
            growable_groups: groups.filter_map(|name| name.as_str()).collect(),
        }
    }

    pub(super) fn scales_up_for(&self, pod: &Pod) -> bool {
        self.triggering_pods.contains(&*pod.uid)
    }

    /// Whether the group of a node can grow. A node that names no pool may be in any group.
    pub(super) fn can_add_like(&self, node: &Node) -> bool {
        let pool = &node.pool;
        let is_unnamed = (pool.kind.as_str(), pool.name.as_str()) == NODE_GROUP;
        let mut groups = self.growable_groups.iter();
        groups.any(|group| is_unnamed || is_group_of(group, &pool.name, node.name()))
    }
}

/// GKE and AKS name a node after its group. EKS names a group `eks-POOL-UUID`, and Cluster API ends it in the pool's name.
fn is_group_of(group: &str, pool: &str, node: &str) -> bool {
    const UUID_BYTES: usize = 36;
    let eks_suffix = group.strip_prefix(&format!("eks-{pool}-"));
    group == pool
        || eks_suffix.is_some_and(|suffix| suffix.len() <= UUID_BYTES)
        || group
            .strip_suffix("grp")
            .is_some_and(|stem| node.starts_with(stem))
        || (group.ends_with("-vmss") && node.starts_with(group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_found_by_the_names_of_its_cloud() {
        let eks = "eks-web-spot-4ecbd857-1c2d-4e5f-8a9b-0c1d2e3f4a5b";
        for (group, pool, node, expected) in [
            (eks, "web-spot", "ip-10-0-0-1", true),
            (eks, "web", "ip-10-0-0-1", false),
            (
                "gke-eu-web-40ce0341-grp",
                "web",
                "gke-eu-web-40ce0341-t28s",
                true,
            ),
            (
                "gke-eu-web-40ce0341-grp",
                "db",
                "gke-eu-db-77aa0341-t28s",
                false,
            ),
            (
                "aks-web-38371103-vmss",
                "web",
                "aks-web-38371103-vmss00000a",
                true,
            ),
            (
                "aks-web-38371103-vmss",
                "db",
                "aks-db-38371103-vmss000000",
                false,
            ),
            ("workers", "workers", "workers-x2x4q", true),
        ] {
            assert_eq!(is_group_of(group, pool, node), expected, "{group} {pool}");
        }
    }
}
