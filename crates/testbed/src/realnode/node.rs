//! One node: a kubelet and containerd in namespaces and cgroups of their own.
//!
//! A first process holds the namespaces, and all other programs enter them. The kernel ends them all with that process.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::cgroups::Groups;
use super::machine::Machine;
use super::network::{API_ADDRESS, Link};
use super::{READY_BOUND, confined, files};
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::{Process, Program, Signal};
use crate::wait;

/// Each look starts a program.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// A running node. Dropping it ends all its programs and containers.
#[derive(Debug)]
pub struct Node {
    // In the order in which they are dropped: a group can be removed only when it is empty.
    kubelet: Process,
    containerd: Process,
    host: Host,
    name: String,
    link: Link,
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
    /// Starts it in a folder below `dir`, with the images of these archives. Its kubelet then registers it.
    pub(super) fn start(
        dir: &Path,
        plane: &ControlPlane,
        link: Link,
        archives: &[PathBuf],
    ) -> Result<Self, Error> {
        let name = format!("{}-{}", plane.name(), link.number());
        let host = Host::start(&dir.join(&name), &name, link, plane.api_port())?;
        let containerd = host.start_containerd(link)?;
        for archive in archives {
            host.ctr()
                .args(["images", "import"])
                .args([archive])
                .run()?;
        }
        Ok(Self {
            kubelet: host.start_kubelet(&name, link, plane)?,
            containerd,
            host,
            name,
            link,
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
        self.kubelet.check()
    }

    pub(super) fn freeze_kubelet(&self) {
        self.kubelet.signal_child(Signal::Freeze);
    }

    pub(super) fn thaw_kubelet(&self) {
        self.kubelet.signal_child(Signal::Thaw);
        // nsenter stops with its child.
        self.kubelet.signal(Signal::Thaw);
    }

    /// Ends it as a power cut does. The network goes first, so that nobody learns of closed connections.
    pub(super) fn kill(self) -> Result<(), Error> {
        self.link.cut()
    }
}

impl Host {
    fn start(dir: &Path, name: &str, link: Link, api_port: u16) -> Result<Self, Error> {
        std::fs::create_dir_all(dir).map_err(Error::file("create", dir))?;
        let groups = Groups::create(name)?;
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
    ) -> Result<Process, Error> {
        let (config, kubeconfig) = (self.dir.join("kubelet.json"), self.dir.join("kubeconfig"));
        files::write(&config, &files::kubelet(link))?;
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
