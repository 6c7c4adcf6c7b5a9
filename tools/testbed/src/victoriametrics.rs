//! A real VictoriaMetrics, as a single node with its default settings.

use std::path::Path;
use std::time::Duration;

use crate::binaries::Binary;
use crate::error::Error;
use crate::past::Past;
use crate::ports::Port;
use crate::process::{Process, Program};

/// A second on an idle machine.
const READY_BOUND: Duration = Duration::from_secs(60);

/// A running server. Dropping it ends it.
#[derive(Debug)]
pub struct VictoriaMetrics {
    _process: Process,
    port: Port,
}

impl VictoriaMetrics {
    /// Starts one in a folder below `dir`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        let (binary, port) = (Binary::VictoriaMetrics.path()?, Port::reserve()?);
        let dir = dir.join("victoriametrics");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let program = Program::new(binary).args([
            format!("-storageDataPath={}", dir.join("data").display()),
            format!("-httpListenAddr=127.0.0.1:{}", port.number()),
        ]);
        let mut process = Process::start("victoria-metrics", &program, &dir.join("log"))?;
        process.wait_listening(port.number(), READY_BOUND)?;
        Ok(Self {
            _process: process,
            port,
        })
    }

    /// Where it listens.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port.number())
    }

    /// Gives it a history. Queries see that some seconds later.
    ///
    /// # Errors
    /// `Request`, also for any status but 2xx.
    pub fn import(&self, past: &Past) -> Result<(), Error> {
        const PATH: &str = "/api/v1/import/prometheus";
        let agent: ureq::Agent = ureq::Agent::config_builder().proxy(None).build().into();
        let request = agent.post(format!("{}{PATH}", self.url()));
        let sent = request.send(past.text());
        sent.map(drop).map_err(|source| Error::Request {
            method: "POST".to_owned(),
            path: PATH.to_owned(),
            source: std::io::Error::other(source),
        })
    }
}
