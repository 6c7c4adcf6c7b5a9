//! Configuration of kubelet, container runtime and pod network.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use super::network::{DNS_ADDRESS, Link};
use super::options::NodeOptions;
use crate::error::Error;

/// Where containerd puts its socket.
const SOCKET: &str = "/run/containerd/containerd.sock";
/// Below the node's folder: a folder for each registry, which says where it is.
pub(super) const REGISTRIES: &str = "registries";
/// A soft threshold sets the node's condition at once. The kubelet itself evicts only after this time, longer than a test.
const GRACE: &str = "1h";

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
[plugins."io.containerd.grpc.v1.cri".registry]
config_path = "{dir}/{REGISTRIES}"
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

pub(super) fn kubelet(link: Link, options: NodeOptions) -> Result<String, Error> {
    let memory = options.free_memory_mib()?;
    let memory = memory.map(|free| format!("{free}Mi"));
    let reserved: BTreeMap<_, _> = memory.iter().map(|it| ("memory", it.clone())).collect();
    let memory = memory.map(|free| ("memory.available", free));
    let disk = options
        .disk_mib
        .map(|_| ("nodefs.available", "50%".to_owned()));
    let soft: BTreeMap<_, _> = memory.into_iter().chain(disk).collect();
    let grace: BTreeMap<_, _> = soft.keys().map(|signal| (signal, GRACE)).collect();
    let config = json!({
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
        // Nearly all addresses of its subnet.
        "maxPods": 240,
        "maxOpenFiles": 10_000,
        // A recording reads each log from one open file.
        "containerLogMaxSize": "1Gi",
        // A developer's disk may be nearly full, and images cannot be pulled again.
        "evictionHard": {"memory.available": "100Mi", "nodefs.available": "1%", "imagefs.available": "1%", "nodefs.inodesFree": "1%"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
        "systemReserved": reserved,
        "evictionSoft": soft,
        "evictionSoftGracePeriod": grace,
        // On other nodes pressure lasts for five minutes after its cause, and volumes are measured once a minute.
        "evictionPressureTransitionPeriod": "10s",
        "volumeStatsAggPeriod": "15s",
    });
    Ok(config.to_string())
}
