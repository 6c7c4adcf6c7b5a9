//! Local volumes: folders of a node, offered through the default storage class.

use serde_json::json;

use super::node::Node;
use crate::error::Error;
use crate::https::ApiClient;

const CLASS: &str = "local";
/// Nobody uses a volume twice, so each node offers more than a test claims.
pub(super) const VOLUMES_PER_NODE: usize = 10;
/// What a volume claims to hold. Nothing enforces it.
const CAPACITY: &str = "100Gi";

/// A claim gets its volume once the scheduler has chosen the node of its pod.
pub(super) fn create_class(api: &ApiClient) -> Result<(), Error> {
    let default = json!({"storageclass.kubernetes.io/is-default-class": "true"});
    let class = json!({
        "metadata": {"name": CLASS, "annotations": default},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    });
    api.create("/apis/storage.k8s.io/v1/storageclasses", &class)
        .map(drop)
}

/// The folders belong to root, as a new file system does: a pod that is not root needs `fsGroup`.
pub(super) fn offer(
    api: &ApiClient,
    node: &Node,
    numbers: impl Iterator<Item = usize>,
) -> Result<(), Error> {
    for number in numbers {
        let path = format!("/var/lib/volumes/{number}");
        let folder = node.folder(&path);
        std::fs::create_dir_all(&folder).map_err(Error::file("create", &folder))?;
        let here =
            json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [node.name()]});
        let volume = json!({
            "metadata": {"name": format!("{}-{number}", node.name())},
            "spec": {
                "storageClassName": CLASS,
                "capacity": {"storage": CAPACITY},
                "accessModes": ["ReadWriteOnce"],
                "local": {"path": path},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}},
            },
        });
        api.create("/api/v1/persistentvolumes", &volume)?;
    }
    Ok(())
}
