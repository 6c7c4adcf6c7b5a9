//! Names and helpers for nodes and node pools, shared by detectors and planners.

use crate::object::{Object, ObjectKey};

#[doc(hidden)]
pub use crate::released::Fact;

/// The group and kind of Karpenter's pools.
pub const NODE_POOL: (&str, &str) = ("karpenter.sh", "NodePool");
/// The group and kind of Cluster API's pools.
pub const MACHINE_DEPLOYMENT: (&str, &str) = ("cluster.x-k8s.io", "MachineDeployment");
/// The kind in the key of any other pool, and the name of the pool of nodes that name none.
pub const NODE_GROUP: (&str, &str) = ("NodeGroup", "default");
/// The annotation of a MachineDeployment that bounds the cluster-autoscaler.
pub const MAX_SIZE: &str = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size";

/// The controller name in a claim that reports a node outage.
pub const OUTAGE: &str = "an outage";

/// The manifest of a pool. Cluster API annotates each node of a MachineDeployment, so one that no node names builds another
/// cluster.
pub fn pool_in<'a>(
    objects: impl IntoIterator<Item = &'a Object>,
    pool: &ObjectKey,
) -> Option<&'a Object> {
    let mut found = objects
        .into_iter()
        .filter(|object| match (object.group(), object.kind()) {
            NODE_POOL => pool.kind == NODE_POOL.1 && object.name() == pool.name,
            MACHINE_DEPLOYMENT => object.key() == *pool,
            _ => false,
        });
    found.next().filter(|_| found.next().is_none())
}

/// The object whose deletion replaces a node: the node itself under Karpenter, or its Machine in a MachineSet.
#[must_use]
pub fn machine_of(node: &Object) -> Option<ObjectKey> {
    if node.label("karpenter.sh/nodepool").is_some() {
        return Some(node.key());
    }
    let mark = |name| node.annotation(&format!("{}/{name}", MACHINE_DEPLOYMENT.0));
    mark("owner-kind").filter(|kind| *kind == "MachineSet")?;
    Some(ObjectKey {
        group: MACHINE_DEPLOYMENT.0.to_owned(),
        kind: "Machine".to_owned(),
        namespace: mark("cluster-namespace")?.to_owned(),
        name: mark("machine")?.to_owned(),
    })
}

/// The most nodes that the cluster-autoscaler gives a MachineDeployment; none if it does not scale it.
#[must_use]
pub fn max_size(pool: &Object) -> Option<usize> {
    pool.annotation(MAX_SIZE)?.parse().ok()
}
