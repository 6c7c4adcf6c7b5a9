//! A registry with the images of `tests/realnode/shop`, from which the nodes of one cluster pull.

use std::net::TcpStream;
use std::path::{Path, PathBuf};

use super::network::Network;
use super::node::Node;
use super::{READY_BOUND, files};
use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};
use crate::wait;

/// The host in the names of the images.
const HOST: &str = "registry.example.com";

/// It knows the tag `1.2` too, which no node has at first. Dropping it ends it.
#[derive(Debug)]
pub struct Registry {
    process: Option<Process>,
    port: Port,
    log: PathBuf,
}

impl Registry {
    /// Starts one with its log in `dir`, and points the nodes to it.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `TimedOut` when it does not listen.
    pub fn start(dir: &Path, network: &Network, nodes: &[Node]) -> Result<Self, Error> {
        let port = Port::reserve()?;
        // containerd ignores a file without a table of mirrors.
        let address = network.expose(port.number())?;
        let server = format!("server = \"http://{address}\"\n[host]\n");
        for node in nodes {
            let hosts = node.folder(files::REGISTRIES).join(HOST).join("hosts.toml");
            files::write(&hosts, &server)?;
        }
        let mut registry = Self {
            process: None,
            port,
            log: dir.join("registry.log"),
        };
        registry.restart()?;
        Ok(registry)
    }

    /// From now on connections are refused.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts it again at its address.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn restart(&mut self) -> Result<(), Error> {
        self.kill();
        let address = format!("127.0.0.1:{}", self.port.number());
        let program = Program::new(Binary::Shop.path()?).args(["registry", &address]);
        self.process = Some(Process::start("registry", &program, &self.log)?);
        wait::until("the registry listens", READY_BOUND, || {
            let connected = TcpStream::connect(&address);
            connected.map(drop).map_err(|error| error.to_string())
        })
    }
}
