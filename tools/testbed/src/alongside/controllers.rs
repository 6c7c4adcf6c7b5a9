//! The processes of a deployer.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use super::{Client, Deployer, argocd, flux, isolation, rights};
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program, Usage};
use crate::wait;

/// A second or two alone; much more while compilers run beside it.
const READY_BOUND: Duration = Duration::from_secs(120);

/// A running deployer. Dropping it ends its processes.
#[derive(Debug)]
pub struct Controllers {
    client: Client,
    /// Holds their logs and data.
    pub(super) dir: PathBuf,
    /// Holds their programs.
    pub(super) programs: PathBuf,
    processes: Vec<Process>,
    ports: Vec<Port>,
}

/// The settings of a deployer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Settings {
    Default,
    /// As its docs advise for 1,000 kustomizations, and without the controllers that those do not need.
    Tuned,
}

impl Controllers {
    /// Installs the deployer and the rights of each [`User`](super::User) in a cluster. Logs go to a folder below `dir`.
    ///
    /// # Errors
    /// `Machine` before the bootstrap, and for Argo CD without [`isolation`]; `Ended` or `TimedOut` if a program does not start.
    pub fn start(dir: &Path, plane: &ControlPlane, deployer: Deployer) -> Result<Self, Error> {
        Self::start_with(dir, plane, deployer, Settings::Default)
    }

    /// The same with the settings that the deployer's docs advise for 1,000 kustomizations. It starts neither helm-controller
    /// nor the ApplicationSet controller.
    ///
    /// # Errors
    /// See [`Controllers::start`].
    pub fn start_tuned(
        dir: &Path,
        plane: &ControlPlane,
        deployer: Deployer,
    ) -> Result<Self, Error> {
        Self::start_with(dir, plane, deployer, Settings::Tuned)
    }

    fn start_with(
        dir: &Path,
        plane: &ControlPlane,
        deployer: Deployer,
        settings: Settings,
    ) -> Result<Self, Error> {
        if !isolation::is_enough_for(deployer) {
            return Err(Error::Machine {
                lacks: "network namespace for Argo CD",
                next: "call `isolation::enter` or `isolation::test` first",
            });
        }
        let dir = dir.join(deployer.namespace());
        std::fs::create_dir_all(dir.join("tmp")).map_err(Error::file("create", &dir))?;
        let mut controllers = Self {
            client: Client::new(plane.api().clone(), deployer),
            dir,
            programs: programs(deployer)?,
            processes: Vec::new(),
            ports: Vec::new(),
        };
        controllers.client.create_namespace(deployer.namespace())?;
        controllers.write_kubeconfig(plane)?;
        rights::grant(plane.api())?;
        match deployer {
            Deployer::Flux => flux::install(&mut controllers, plane, settings)?,
            Deployer::ArgoCd => argocd::install(&mut controllers, plane, settings)?,
        }
        Ok(controllers)
    }

    /// Sends a person's requests.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// `Ok` while all its programs run.
    ///
    /// # Errors
    /// `Ended` with the end of a log.
    pub fn check(&mut self) -> Result<(), Error> {
        self.processes.iter_mut().try_for_each(Process::check)
    }

    /// Memory and processor time of each of its processes, and of their children.
    #[must_use]
    pub fn usage(&self) -> Vec<Usage> {
        let own = self.processes.iter().filter_map(Process::usage);
        let children = self.processes.iter().flat_map(Process::usage_of_children);
        own.chain(children).collect()
    }

    /// Reserves a port.
    pub(super) fn port(&mut self) -> Result<u16, Error> {
        let port = Port::reserve()?;
        let number = port.number();
        self.ports.push(port);
        Ok(number)
    }

    /// Starts a program, and waits until it listens on `port`.
    pub(super) fn run(&mut self, name: &str, program: Program, port: u16) -> Result<(), Error> {
        let connect = || TcpStream::connect(("127.0.0.1", port)).map(drop);
        self.run_until(name, program, connect)
    }

    /// Starts a program, and waits until it accepts a connection.
    pub(super) fn run_until(
        &mut self,
        name: &str,
        program: Program,
        connect: impl Fn() -> std::io::Result<()>,
    ) -> Result<(), Error> {
        let program = program
            .current_dir(&self.dir)
            .env("HOME", &self.dir)
            .env("TMPDIR", self.dir.join("tmp"))
            .env("KUBECONFIG", self.dir.join("kubeconfig"));
        let mut process = Process::start(name, &program, &self.dir.join(format!("{name}.log")))?;
        wait::until(&format!("{name} listens"), READY_BOUND, || {
            match (process.check(), connect()) {
                (Ok(()), Err(error)) => Err(error.to_string()),
                (checked, _) => Ok(checked),
            }
        })??;
        self.processes.push(process);
        Ok(())
    }

    /// Outside a pod, Argo CD takes its namespace from the context.
    fn write_kubeconfig(&self, plane: &ControlPlane) -> Result<(), Error> {
        let (from, to) = (plane.kubeconfig_of("deployer"), self.dir.join("kubeconfig"));
        let copy = || {
            let mut config: Value = serde_json::from_slice(&std::fs::read(&from)?)?;
            let namespace = self.client.deployer().namespace();
            config["contexts"][0]["context"]["namespace"] = json!(namespace);
            std::fs::write(&to, config.to_string())
        };
        copy().map_err(Error::file("copy", &from))
    }
}

/// Waits until the API server serves all custom kinds.
pub(super) fn wait_for_kinds(plane: &ControlPlane) -> Result<(), Error> {
    let wait = "wait --for=condition=Established customresourcedefinitions --all";
    // The API server builds its schema at the first request. If that takes 32 s, Argo CD gives up until its next poll.
    let schema = "explain namespaces --output=plaintext-openapiv2";
    // kubectl fails on a definition that has no conditions yet.
    [wait, schema].into_iter().try_for_each(|command| {
        wait::until("the kinds are served", READY_BOUND, || {
            let waited = plane.kubectl(command.split(' '));
            waited.map(drop).map_err(|error| error.to_string())
        })
    })
}

fn programs(deployer: Deployer) -> Result<PathBuf, Error> {
    let (binary, lacks, next) = match deployer {
        Deployer::Flux => (
            Binary::Flux,
            "Flux",
            "run `cargo xtask bootstrap --deployer flux`",
        ),
        Deployer::ArgoCd => (
            Binary::ArgoCd,
            "Argo CD",
            "run `cargo xtask bootstrap --deployer argocd`",
        ),
    };
    let link = binary.path().map_err(|_| Error::Machine { lacks, next })?;
    let mut folder = link.canonicalize().map_err(Error::file("find", &link))?;
    folder.pop();
    Ok(folder)
}
