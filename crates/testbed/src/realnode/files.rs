//! Configuration of kubelet, container runtime and pod network.

use std::path::Path;

use serde_json::json;

use super::network::{DNS_ADDRESS, Link};
use crate::error::Error;

/// Where containerd puts its socket.
const SOCKET: &str = "/run/containerd/containerd.sock";

/// Writes a file with its folder.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Error> {
    let folder = path.parent().unwrap_or(path);
    std::fs::create_dir_all(folder).map_err(Error::file("create", folder))?;
    std::fs::write(path, text).map_err(Error::file("write", path))
}

/// `root` has the runtime's own programs, `dir` the node's files.
pub(super) fn containerd(root: &Path, dir: &Path) -> String {
    let (root, dir) = (root.display(), dir.display());
    format!(
        r#"version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/pause:1"
# Without the right to lower scores, containers keep that of the runtime.
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{root}/lib/cni"
conf_dir = "{dir}/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
BinaryName = "{root}/sbin/runc"
"#
    )
}

/// Pods hang on a bridge of the node's network namespace.
pub(super) fn pod_network(link: Link) -> String {
    json!({
        "cniVersion": "0.4.0",
        "name": "pods",
        "plugins": [{
            "type": "bridge",
            "bridge": "pods0",
            "isGateway": true,
            "ipam": {
                "type": "host-local",
                "ranges": [[{"subnet": link.pods()}]],
                "routes": [{"dst": "0.0.0.0/0"}],
            },
        }],
    })
    .to_string()
}

pub(super) fn kubelet(link: Link) -> String {
    json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "address": link.address(),
        "containerRuntimeEndpoint": format!("unix://{SOCKET}"),
        "cgroupDriver": "cgroupfs",
        "failCgroupV1": false,
        // Only the test can reach its network.
        "authentication": {"anonymous": {"enabled": true}, "webhook": {"enabled": false}},
        "authorization": {"mode": "AlwaysAllow"},
        // How soon a mounted ConfigMap follows; on other nodes it is a minute.
        "syncFrequency": "10s",
        "nodeStatusUpdateFrequency": "5s",
        "clusterDNS": [DNS_ADDRESS],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "volumePluginDir": "/var/lib/kubelet/volume-plugins",
        "failSwapOn": false,
        "enforceNodeAllocatable": [],
        "oomScoreAdj": 0,
        "maxOpenFiles": 10_000,
        // A developer's disk may be nearly full, and images cannot be pulled again.
        "evictionHard": {"memory.available": "100Mi", "nodefs.available": "1%", "imagefs.available": "1%", "nodefs.inodesFree": "1%"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
    })
    .to_string()
}
