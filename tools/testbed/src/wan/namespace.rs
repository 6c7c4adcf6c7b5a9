//! A network namespace without a name. It ends with its last file, socket and process.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::process::{Command, Stdio};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::error::Error;
use crate::process::Program;

#[derive(Debug)]
pub(super) struct Namespace(File);

impl Namespace {
    /// The namespace of this process.
    pub(super) fn current() -> Result<Self, Error> {
        let path = "/proc/self/ns/net";
        File::open(path)
            .map(Self)
            .map_err(Error::file("open", path))
    }

    pub(super) fn create() -> Result<Self, Error> {
        unshare().map(Self).map_err(|source| Error::Start {
            program: "a network namespace".to_owned(),
            source,
        })
    }

    /// Where other processes open it.
    pub(super) fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }

    /// The same program, started in this namespace.
    pub(super) fn wrap(&self, program: Program) -> Program {
        let namespace = format!("--net={}", self.path());
        program.under(Program::new("nsenter").args([namespace.as_str(), "--"]))
    }

    pub(super) fn ip(&self, arguments: &str) -> Result<(), Error> {
        let path = std::env::var("PATH").unwrap_or_default();
        let ip = Program::new("ip").env("PATH", format!("{path}:/usr/sbin"));
        self.wrap(ip.args(arguments.split(' '))).run().map(drop)
    }

    /// Calls `open` on a thread in this namespace.
    pub(super) fn open<T: Send>(
        &self,
        open: impl FnOnce() -> io::Result<T> + Send,
    ) -> Result<T, Error> {
        let enter_and_open = || {
            move_into_link_name_space(self.0.as_fd(), Some(LinkNameSpaceType::Network))?;
            open()
        };
        std::thread::scope(|scope| scope.spawn(enter_and_open).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            .map_err(|source| Error::Start {
                program: "a socket in a network namespace".to_owned(),
                source,
            })
    }
}

/// The child prints a line once it is in the new namespace, and exits when its input closes.
fn unshare() -> io::Result<File> {
    let mut child = Command::new("unshare")
        .args(["--net", "--", "sh", "-c", "echo; exec cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut output = child.stdout.take().expect("the output is piped");
    let namespace = output
        .read_exact(&mut [0])
        .and_then(|()| File::open(format!("/proc/{}/ns/net", child.id())));
    child.wait()?;
    namespace
}
