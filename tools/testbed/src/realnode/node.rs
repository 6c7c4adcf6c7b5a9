//! One node: a kubelet and containerd in namespaces and cgroups of their own.
//!
//! A first process holds the namespaces, and all other programs enter them. The kernel ends them all with that process.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::cgroups::Groups;
use super::machine::Machine;
use super::network::{API_ADDRESS, DNS_ADDRESS, Lease, Link};
use super::options::NodeOptions;
use super::{READY_BOUND, confined, files};
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::{Process, Program, Signal};
use crate::wait;

/// Each look starts a program.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// The kubelet takes the file system of this folder for the node's disk.
const KUBELET_FOLDER: &str = "/var/lib/kubelet";

/// A running node. Dropping it ends all its programs and containers.
#[derive(Debug)]
pub struct Node {
    // In the order in which they are dropped: a group can be removed only when it is empty.
    proxy: Option<Process>,
    kubelet: Process,
    containerd: Process,
    host: Host,
    name: String,
    lease: Lease,
    options: NodeOptions,
}

/// The namespaces of a node, and the container runtime of Debian's packages in them.
#[derive(Debug)]
struct Host {
    _first: Process,
    groups: Groups,
    machine: Machine,
    dir: PathBuf,
    runtime: PathBuf,
}

impl Node {
    /// Keeps running pods quick while others start. A real node has more processors, and its runtime shares one group.
    ///
    /// # Errors
    /// `File` if the cgroup cannot be written.
    pub fn favour_pods(&self) -> Result<(), Error> {
        self.host.groups.favour_pods()
    }

    /// Starts it in a folder below `dir`, with the images of these archives. Its kubelet then registers it.
    pub(super) fn start(
        dir: &Path,
        plane: &ControlPlane,
        lease: Lease,
        archives: &[PathBuf],
        options: NodeOptions,
    ) -> Result<Self, Error> {
        let link = lease.link;
        let name = format!("{}-{}", plane.name(), link.number());
        let host = Host::start(&dir.join(&name), &name, link, plane.api_port())?;
        if let Some(size_mib) = options.disk_mib {
            host.machine.mount_small(KUBELET_FOLDER, size_mib)?;
        }
        let containerd = host.start_containerd(link)?;
        for archive in archives {
            host.ctr()
                .args(["images", "import"])
                .args([archive])
                .run()?;
        }
        Ok(Self {
            proxy: None,
            kubelet: host.start_kubelet(&name, link, plane, options)?,
            containerd,
            host,
            name,
            lease,
            options,
        })
    }

    /// The name of its Node object, which is also its label `kubernetes.io/hostname`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Where the confined process sees a folder that the node has below `/var/lib`.
    #[must_use]
    pub fn folder(&self, path: &str) -> PathBuf {
        self.host.dir.join(path.trim_start_matches('/'))
    }

    /// The address of its kubelet.
    #[must_use]
    pub fn address(&self) -> String {
        self.lease.link.address()
    }

    /// Fills this share of its disk, as a runaway log does; 0 frees it again.
    ///
    /// # Errors
    /// `Machine` when it has no disk of its own: the disk of this machine is never filled.
    pub fn fill_disk(&self, percent: u32) -> Result<(), Error> {
        let size_mib = self.options.disk_mib.ok_or(Error::Machine {
            lacks: "disk of its own for this node",
            next: "start the node with `disk_mib`",
        })?;
        self.fill(KUBELET_FOLDER, size_mib * percent.min(100) * 1024 / 100)
    }

    /// Mounts a file system of this size, which lies in memory, and fills this share of it.
    ///
    /// # Errors
    /// `Command` when it cannot be mounted.
    pub fn mount_filled(&self, path: &str, size_mib: u32, percent: u32) -> Result<(), Error> {
        if self.host.machine.run("mountpoint", &[path]).is_err() {
            self.host.machine.mount_small(path, size_mib)?;
        }
        self.fill(path, size_mib * percent.min(100) * 1024 / 100)
    }

    fn fill(&self, folder: &str, size_kib: u32) -> Result<(), Error> {
        let (file, count) = (format!("of={folder}/filler"), format!("count={size_kib}"));
        let arguments = ["if=/dev/zero", &file, "bs=1K", &count];
        // In the node's cgroups, where a file in memory counts as memory of the node.
        let write = Program::new("dd").args(arguments);
        self.host.inside(write).run().map(drop)
    }

    /// Gives it the address at which its pods ask for names. A pod in its own network has to answer them.
    ///
    /// # Errors
    /// `Command` when it has the address already.
    pub fn take_dns_address(&self) -> Result<(), Error> {
        let machine = self.host.machine;
        machine.ip(&format!("addr add {DNS_ADDRESS}/32 dev lo"))
    }

    /// Drops the packets between or to its pods that match any of these expressions of nftables. They replace the earlier ones of
    /// that name. The kubelet's probes still pass.
    ///
    /// # Errors
    /// `Command` when nftables refuses an expression.
    pub fn drop_packets(&self, name: &str, matches: &[String]) -> Result<(), Error> {
        let chain = format!("ip faults {name}");
        let mut commands = vec![
            "add table ip faults".to_owned(),
            format!("add chain {chain} {{ type filter hook forward priority filter; }}"),
            format!("flush chain {chain}"),
        ];
        let rules = matches.iter();
        commands.extend(rules.map(|packets| format!("add rule {chain} {packets} drop")));
        self.host.machine.run("nft", &[&commands.join("; ")])
    }

    /// Starts kube-proxy in its mode for nftables.
    pub(super) fn start_proxy(&mut self) -> Result<(), Error> {
        let (host, link) = (&self.host, self.lease.link);
        link.route_services(host.machine)?;
        let program = Program::new(Binary::KubeProxy.path()?).args([
            format!("--kubeconfig={}", host.dir.join("kubeconfig").display()),
            format!("--hostname-override={}", self.name),
            format!("--cluster-cidr={}", link.pods()),
        ]);
        // With zeros it leaves the settings of this machine's kernel alone.
        let program = program.args([
            "--proxy-mode=nftables",
            "--conntrack-max-per-core=0",
            "--conntrack-tcp-timeout-established=0",
            "--conntrack-tcp-timeout-close-wait=0",
            "--oom-score-adj=0",
        ]);
        let log = host.dir.join("kube-proxy.log");
        self.proxy = Some(Process::start("kube-proxy", &host.inside(program), &log)?);
        let table = ["list", "table", "ip", "kube-proxy"];
        wait::until_every(LOOK_INTERVAL, "kube-proxy has rules", READY_BOUND, || {
            if let Err(ended) = self.check() {
                return Ok(Err(ended));
            }
            let listed = self.host.machine.run("nft", &table);
            listed.map(Ok).map_err(|error| error.to_string())
        })?
    }

    /// Gives an image one more name. Both names include the registry.
    ///
    /// # Errors
    /// `Command` when the node does not have the image.
    pub fn tag_image(&self, image: &str, name: &str) -> Result<(), Error> {
        let tag = self
            .host
            .ctr()
            .args(["images", "tag", "--force", image, name]);
        tag.run().map(drop)
    }

    /// Sends SIGKILL to a container. `id` is the `containerID` in the status of its pod.
    ///
    /// # Errors
    /// `Command` when no such container runs here.
    pub fn kill_container(&self, id: &str) -> Result<(), Error> {
        let id = id.trim_start_matches("containerd://");
        let kill = self.host.ctr().args(["tasks", "kill", "--signal=KILL", id]);
        kill.run().map(drop)
    }

    /// `Ok` while its kubelet and its runtime run.
    pub(super) fn check(&mut self) -> Result<(), Error> {
        self.containerd.check()?;
        self.proxy.iter_mut().try_for_each(Process::check)?;
        self.kubelet.check()
    }

    /// Stops its kubelet. Its containers go on.
    pub fn freeze_kubelet(&self) {
        self.kubelet.signal_child(Signal::Freeze);
    }

    /// Lets its kubelet go on.
    pub fn thaw_kubelet(&self) {
        self.kubelet.signal_child(Signal::Thaw);
        // nsenter stops with its child.
        self.kubelet.signal(Signal::Thaw);
    }

    /// Ends it as a power cut does. The network goes first, so that nobody learns of closed connections.
    pub(super) fn kill(self) -> Result<(), Error> {
        self.lease.link.cut()
    }
}

impl Host {
    fn start(dir: &Path, name: &str, link: Link, api_port: u16) -> Result<Self, Error> {
        std::fs::create_dir_all(dir).map_err(Error::file("create", dir))?;
        let groups = Groups::create(name)?;
        // Otherwise all its containers together count as one thread beside the control planes, and miss their probes.
        groups.favour()?;
        let idle = confined::apart(Program::new("sleep").args(["infinity"]), &groups);
        let mut first = Process::start(name, &idle, &dir.join("first.log"))?;
        // The first process starts its own child only after the namespaces are complete.
        let pid = wait::until("the node has its namespaces", READY_BOUND, || {
            if let Err(ended) = first.check() {
                return Ok(Err(ended));
            }
            match first.descendants()[..] {
                [pid, _] => Ok(Ok(pid)),
                _ => Err("its first process has no child".to_owned()),
            }
        })??;
        let machine = Machine::Of(pid);
        machine.mount_for_node(dir)?;
        link.connect(pid, api_port)?;
        let program = Binary::Containerd.path()?.canonicalize();
        let program = program.map_err(Error::file("find", "containerd"))?;
        Ok(Self {
            _first: first,
            groups,
            machine,
            dir: dir.to_path_buf(),
            runtime: program.ancestors().nth(2).unwrap_or(&program).to_path_buf(),
        })
    }

    fn start_containerd(&self, link: Link) -> Result<Process, Error> {
        let config = self.dir.join("containerd.toml");
        files::write(&config, &files::containerd(&self.runtime, &self.dir))?;
        files::write(
            &self.dir.join("cni/10-pods.conflist"),
            &files::pod_network(link),
        )?;
        let program = self.runtime_program("containerd");
        let program = program.args(["--config"]).args([config]);
        let mut process = Process::start("containerd", &program, &self.dir.join("containerd.log"))?;
        let version = self.ctr().args(["version"]);
        wait::until_every(LOOK_INTERVAL, "containerd answers", READY_BOUND, || {
            if let Err(ended) = process.check() {
                return Ok(Err(ended));
            }
            version
                .run()
                .map(|_| Ok(()))
                .map_err(|error| error.to_string())
        })??;
        Ok(process)
    }

    fn start_kubelet(
        &self,
        name: &str,
        link: Link,
        plane: &ControlPlane,
        options: NodeOptions,
    ) -> Result<Process, Error> {
        let (config, kubeconfig) = (self.dir.join("kubelet.json"), self.dir.join("kubeconfig"));
        files::write(&config, &files::kubelet(link, options)?)?;
        let credentials = plane.node_kubeconfig();
        let text = std::fs::read_to_string(&credentials);
        let text = text.map_err(Error::file("read", &credentials))?;
        let loopback = format!("127.0.0.1:{}", plane.api_port());
        files::write(&kubeconfig, &text.replace(&loopback, API_ADDRESS))?;
        let program = Program::new(Binary::Kubelet.path()?).args([
            format!("--config={}", config.display()),
            format!("--kubeconfig={}", kubeconfig.display()),
            format!("--hostname-override={name}"),
            format!("--node-ip={}", link.address()),
        ]);
        let samples = options.sample_every_s;
        let program = program.args(samples.map(|it| format!("--housekeeping-interval={it}s")));
        Process::start(
            "kubelet",
            &self.inside(program),
            &self.dir.join("kubelet.log"),
        )
    }

    /// containerd's command line, for the images and containers of the kubelet.
    fn ctr(&self) -> Program {
        self.runtime_program("ctr").args(["--namespace=k8s.io"])
    }

    fn runtime_program(&self, name: &str) -> Program {
        let programs = self.runtime.join("bin");
        // containerd looks for its shim there.
        let others = std::env::var("PATH").unwrap_or_default();
        let folders = format!("{}:{others}", programs.display());
        self.inside(Program::new(programs.join(name)).env("PATH", folders))
    }

    fn inside(&self, program: Program) -> Program {
        self.machine.enter(program).under(self.groups.entrance())
    }
}
