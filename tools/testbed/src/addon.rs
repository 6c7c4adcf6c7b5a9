//! The controllers of another project, as plain processes for a control plane.
//!
//! They keep their default ports, on every address. So they run only in the network namespace of a test.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::alongside::isolation;
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::{Process, Program};
use crate::wait;

/// Seconds alone; much more while compilers run beside it.
const READY_BOUND: Duration = Duration::from_secs(180);
const ASK_INTERVAL: Duration = Duration::from_millis(250);

/// Running controllers. Dropping it ends them.
#[derive(Debug)]
pub struct Addon {
    dir: PathBuf,
    /// One of its programs.
    binary: PathBuf,
    kubeconfig: PathBuf,
    processes: Vec<Process>,
}

impl Addon {
    /// Creates the objects in the folder `crds` beside `binary`, and waits until their kinds are served. Logs go to `dir`.
    ///
    /// # Errors
    /// `Machine` outside [`isolation::test_in_namespace`]; `MissingBinary` before the bootstrap; `Command` for a refused object.
    pub fn install(dir: &Path, plane: &ControlPlane, binary: Binary) -> Result<Self, Error> {
        if !isolation::has_namespace() {
            return Err(Error::Machine {
                lacks: "network namespace for an add-on",
                next: "call `isolation::test_in_namespace` first",
            });
        }
        let binary = binary.path()?;
        std::fs::create_dir_all(dir).map_err(Error::file("create", dir))?;
        let manifests = binary.with_file_name("crds").display().to_string();
        plane.kubectl(["create", "--validate=false", "--filename", &manifests])?;
        // kubectl fails on a definition that has no conditions yet.
        let command = "wait --for=condition=Established customresourcedefinitions --all";
        wait::until("the kinds are served", READY_BOUND, || {
            let waited = plane.kubectl(command.split(' '));
            waited.map(drop).map_err(|error| error.to_string())
        })?;
        Ok(Self {
            dir: dir.to_path_buf(),
            binary,
            kubeconfig: plane.kubeconfig_of("deployer"),
            processes: Vec::new(),
        })
    }

    /// One of its programs. It runs in `dir`, and `KUBECONFIG` names credentials that may do everything.
    #[must_use]
    pub fn program(&self, name: &str) -> Program {
        Program::new(self.binary.with_file_name(name))
            .current_dir(&self.dir)
            .env("HOME", &self.dir)
            .env("KUBECONFIG", &self.kubeconfig)
    }

    /// The same credentials, for a program that takes them by a flag.
    #[must_use]
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Starts a program, and waits until it listens on `port`.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` when it does not get ready.
    pub fn run(&mut self, name: &str, program: &Program, port: u16) -> Result<(), Error> {
        let mut process = Process::start(name, program, &self.dir.join(format!("{name}.log")))?;
        process.wait_listening(port, READY_BOUND)?;
        self.processes.push(process);
        Ok(())
    }

    /// Asks `probe` until it gives a value. Its `Err` is the state seen.
    ///
    /// # Errors
    /// `Ended` as soon as one of its programs has ended; `TimedOut` with the last state.
    pub fn wait_until<T>(
        &mut self,
        what: &str,
        mut probe: impl FnMut() -> Result<T, String>,
    ) -> Result<T, Error> {
        wait::until_every(ASK_INTERVAL, what, READY_BOUND, || {
            match self.processes.iter_mut().try_for_each(Process::check) {
                Ok(()) => probe().map(Ok),
                Err(ended) => Ok(Err(ended)),
            }
        })?
    }
}
