//! Real Kubernetes nodes on this machine: kubelets, containerd and containers, beside a control plane.
//!
//! ```text
//! process that asks ── confined::run ──> the same program again, in namespaces and cgroups of its own
//!                                          └─ Network           a bridge, and ways from pods to loopback
//!                                              └─ RealCluster   one or more
//!                                                  ├─ ControlPlane   as for other tests, without KWOK
//!                                                  ├─ CoreDNS        if asked for, as is a Registry
//!                                                  └─ Node           in namespaces of its own again, with local volumes
//!                                                      ├─ containerd ─ shims ─ containers
//!                                                      └─ kubelet, and kube-proxy if asked for
//! ```
//!
//! Guarantees: the machine's own network, mounts and settings do not change, and nothing is sent out of it. The kernel
//! ends every container with its node and with the confined process, however these end.
//!
//! Assumptions: root, cgroups of version 1.

mod cgroups;
pub mod confined;
mod dns;
mod files;
mod machine;
mod network;
mod node;
mod options;
mod registry;
mod volumes;

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;

pub use self::network::Network;
pub use self::node::Node;
pub use self::options::NodeOptions;
pub use self::registry::Registry;
use crate::binaries::Binary;
use crate::controlplane::{ControlPlane, StartOptions, is_ready};
use crate::error::Error;
use crate::process::{self, Process, Program, Usage};
use crate::wait;

/// The folder with a folder for each node.
const NODES: &str = "nodes";
/// Some seconds alone on two cores; much more while compilers run beside it.
const READY_BOUND: Duration = Duration::from_secs(120);
/// The controllers take a node for lost after 20 s.
const LOST_BOUND: Duration = Duration::from_secs(60);
/// Asking the API server costs little, but changes take seconds.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

/// A control plane with real nodes. Dropping it ends its servers and containers.
#[derive(Debug)]
pub struct RealCluster {
    // In the order in which they are dropped: the clients of the API server go first.
    nodes: Vec<Node>,
    dns: Option<Process>,
    plane: ControlPlane,
    network: Network,
    archives: Vec<PathBuf>,
}

impl RealCluster {
    /// Starts one without nodes. Each node will have the images of `tests/realnode/shop` and those in `archives`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when a part does not get ready.
    pub fn start(network: &Network, name: &str, archives: &[PathBuf]) -> Result<Self, Error> {
        let options = StartOptions {
            name: name.to_owned(),
            nodes: 0,
        };
        let plane = ControlPlane::start(network.dir(), &options)?;
        volumes::create_class(plane.api())?;
        let shop = network.dir().join(name).join("images.tar");
        let pack = Program::new(Binary::Shop.path()?).args(["images"]);
        pack.args([&shop]).run()?;
        Ok(Self {
            nodes: Vec::new(),
            dns: None,
            plane,
            network: network.clone(),
            archives: [&[shop], archives].concat(),
        })
    }

    /// Starts more nodes side by side, each with new volumes, and waits until all nodes are ready.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when a part does not get ready.
    pub fn add_nodes(&mut self, count: usize) -> Result<(), Error> {
        self.add_nodes_with(count, NodeOptions::default())
    }

    /// The same for nodes that differ from the usual one.
    ///
    /// # Errors
    /// As [`Self::add_nodes`].
    pub fn add_nodes_with(&mut self, count: usize, options: NodeOptions) -> Result<(), Error> {
        let dir = self.network.dir().join(NODES);
        let start = || {
            let lease = self.network.lease()?;
            Node::start(&dir, &self.plane, lease, &self.archives, options)
        };
        let started: Vec<_> = std::thread::scope(|scope| {
            let starting: Vec<_> = (0..count).map(|_| scope.spawn(start)).collect();
            let ended = starting.into_iter().map(|thread| thread.join());
            ended
                .map(|it| it.expect("starting does not panic"))
                .collect()
        });
        for node in started {
            let node = node?;
            volumes::offer(self.plane.api(), &node, 1..=volumes::VOLUMES_PER_NODE)?;
            self.nodes.push(node);
        }
        self.wait_until(Readiness::Ready, READY_BOUND)
    }

    /// Gives each node more than its usual volumes, once.
    ///
    /// # Errors
    /// `Refused` at a second call.
    pub fn add_volumes(&self, count: usize) -> Result<(), Error> {
        self.nodes.iter().try_for_each(|node| {
            let numbers = (volumes::VOLUMES_PER_NODE + 1..).take(count);
            volumes::offer(self.plane.api(), node, numbers)
        })
    }

    /// Has CoreDNS answer for this cluster. All pods of the network ask it, and so does the confined process.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` when another cluster answers already.
    pub fn serve_names(&mut self) -> Result<(), Error> {
        self.dns = Some(dns::start(self.network.dir(), &self.plane)?);
        Ok(())
    }

    /// Starts kube-proxy on all nodes, so that pods and the confined process reach Services. One cluster of a network can.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Command` or `Ended` when the kernel lacks a part of nftables.
    pub fn serve_cluster_ips(&mut self) -> Result<(), Error> {
        self.nodes.iter_mut().try_for_each(Node::start_proxy)
    }

    /// The control plane, with its API and kubeconfigs.
    #[must_use]
    pub fn plane(&self) -> &ControlPlane {
        &self.plane
    }

    /// The nodes that run.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Ends a node for good, as a power cut does: its address falls silent, and its containers end. Its Node object stays.
    ///
    /// # Errors
    /// `Unreadable` when no such node runs.
    pub fn kill_node(&mut self, name: &str) -> Result<(), Error> {
        let place = self.nodes.iter().position(|node| node.name() == name);
        let place = place.ok_or_else(|| Error::Unreadable {
            what: "the nodes".to_owned(),
            detail: format!("there is no {name}"),
        })?;
        self.nodes.remove(place).kill()
    }

    /// Stops all kubelets in their tracks, and waits until the control plane takes the nodes for lost. Containers go on,
    /// nobody hears of them, and new ones do not start.
    ///
    /// # Errors
    /// `TimedOut` when it does not.
    pub fn make_not_ready(&mut self) -> Result<(), Error> {
        self.nodes.iter().for_each(Node::freeze_kubelet);
        self.wait_until(Readiness::NotReady, LOST_BOUND)
    }

    /// Lets the kubelets go on and waits until the nodes take pods again.
    ///
    /// # Errors
    /// `TimedOut` when they do not.
    pub fn make_ready(&mut self) -> Result<(), Error> {
        self.nodes.iter().for_each(Node::thaw_kubelet);
        self.wait_until(Readiness::Ready, LOST_BOUND)
    }

    /// Kills the API server, starts it again and waits until it answers.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` when it does not get ready.
    pub fn restart_api_server(&mut self) -> Result<(), Error> {
        self.plane.restart_api_server()
    }

    fn wait_until(&mut self, wanted: Readiness, bound: Duration) -> Result<(), Error> {
        let Self { nodes, plane, .. } = self;
        for node in nodes {
            let what = format!("the node {} is {wanted:?}", node.name());
            wait::until_every(LOOK_INTERVAL, &what, bound, || {
                if let Err(ended) = node.check() {
                    return Ok(Err(ended));
                }
                let node = plane.api().get(&format!("/api/v1/nodes/{}", node.name()));
                let node = node.map_err(|error| error.to_string())?;
                match is_ready(&node) == (wanted == Readiness::Ready) {
                    true => Ok(Ok(())),
                    false => Err(conditions(&node)),
                }
            })??;
        }
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Readiness {
    Ready,
    NotReady,
}

/// What the first process of a container uses. `id` is the `containerID` in the status of its pod.
#[must_use]
pub fn container_usage(id: &str) -> Option<Usage> {
    let id = id.trim_start_matches("containerd://");
    let mut processes = std::fs::read_dir("/proc").ok()?.flatten();
    processes.find_map(|entry| {
        let read = |file: &str| std::fs::read_to_string(entry.path().join(file)).ok();
        // The last number is the id in the innermost namespace.
        let is_first = |line: &str| line.starts_with("NSpid:") && line.ends_with("\t1");
        let is_wanted = read("cgroup")?.contains(id) && read("status")?.lines().any(is_first);
        let pid = entry.file_name().to_str()?.parse().ok()?;
        is_wanted.then(|| process::usage(pid))?
    })
}

/// Removes the images and volumes that the nodes of an ended network left below `dir`: they are large. Logs stay.
pub fn remove_data(dir: &Path) {
    for node in std::fs::read_dir(dir.join(NODES))
        .into_iter()
        .flatten()
        .flatten()
    {
        // What is left only takes room.
        let _ = std::fs::remove_dir_all(node.path().join("var/lib"));
    }
}

fn conditions(node: &Value) -> String {
    format!(
        "{} with taints {}",
        node["status"]["conditions"], node["spec"]["taints"]
    )
}
