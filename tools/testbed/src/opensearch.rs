//! A real OpenSearch: one node without TLS or accounts.
//!
//! It writes into its own installation and refuses to run as root. So it gets a copy of its programs, and root starts it as
//! the user `nobody`, who must be able to reach the test's folder.

use std::path::Path;
use std::time::Duration;

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};

/// It starts several Java programs, one after the other.
const READY_BOUND: Duration = Duration::from_secs(240);
const ANSWER_BOUND: Duration = Duration::from_secs(10);
/// A small heap and the quick compiler: it starts sooner, and holds a few lines.
const JAVA_OPTIONS: &str = "-Xms512m -Xmx512m -XX:TieredStopAtLevel=1";
/// The id of the user `nobody`, and of its group.
const NOBODY: &str = "65534";

/// A running OpenSearch. Dropping it ends it.
#[derive(Debug)]
pub struct OpenSearch {
    process: Process,
    http: Port,
    _transport: Port,
}

impl OpenSearch {
    /// Starts one in a folder below `dir`, and waits until it takes requests.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        let programs = Binary::OpenSearch.path()?;
        let dir = dir.join("opensearch");
        let copy = Program::new("cp").args(["--recursive", "--no-target-directory"]);
        copy.args([&programs, &dir]).run()?;
        let home = dir.join("opensearch");
        // Its package has no empty folders.
        for folder in [home.join("plugins"), dir.join("tmp")] {
            std::fs::create_dir_all(&folder).map_err(Error::file("create", &folder))?;
        }
        let (http, transport) = (Port::reserve()?, Port::reserve()?);
        let program = Program::new(home.join("bin/opensearch"))
            .args([
                "-Ediscovery.type=single-node",
                "-Enetwork.host=127.0.0.1",
                // On a disk that is nearly full, it would refuse to write.
                "-Ecluster.routing.allocation.disk.threshold_enabled=false",
            ])
            .args([
                format!("-Ehttp.port={}", http.number()),
                format!("-Etransport.port={}", transport.number()),
            ])
            .current_dir(&home)
            .env("HOME", &dir)
            .env("OPENSEARCH_JAVA_HOME", dir.join("jvm"))
            .env("OPENSEARCH_JAVA_OPTS", JAVA_OPTIONS)
            .env("OPENSEARCH_TMPDIR", dir.join("tmp"));
        let program = unprivileged(program, &dir)?;
        let mut started = Self {
            process: Process::start("opensearch", &program, &dir.join("log"))?,
            http,
            _transport: transport,
        };
        started.wait_ready()?;
        Ok(started)
    }

    /// Where it listens, without a slash at the end.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.http.number())
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        let agent = ureq::Agent::config_builder()
            .proxy(None)
            .timeout_global(Some(ANSWER_BOUND))
            .build()
            .new_agent();
        let health = format!(
            "{}/_cluster/health?wait_for_status=yellow&timeout=1s",
            self.url()
        );
        self.process.wait_until(READY_BOUND, || {
            let answer = agent.get(&health).call();
            answer.map(drop).map_err(|error| error.to_string())
        })
    }
}

/// As root, gives `dir` to `nobody`, and has that user run the program.
fn unprivileged(program: Program, dir: &Path) -> Result<Program, Error> {
    if !rustix::process::geteuid().is_root() {
        return Ok(program);
    }
    let owner = format!("{NOBODY}:{NOBODY}");
    let chown = Program::new("chown").args(["--recursive", owner.as_str()]);
    chown.args([dir]).run()?;
    let user = ["--reuid", NOBODY, "--regid", NOBODY, "--clear-groups"];
    // A change of user clears the signal that ties a program to this process.
    let tied = ["--pdeathsig", "KILL", "--"];
    Ok(program.under(Program::new("setpriv").args(user).args(tied)))
}
