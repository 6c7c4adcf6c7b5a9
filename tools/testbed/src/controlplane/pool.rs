//! Control planes that tests use one after the other, because a start costs seconds of both cores.
//!
//! ```text
//! test ── a cluster's name ──> pool: an idle plane, or a new one
//!      <── folder and ports ──
//!      ── "passed", and the test's process ends ──> pool: wipe it, or end it
//! ```
//!
//! Guarantee: a test gets a plane with the objects of a new one. The pool ends a plane whose test has failed, or has changed
//! what [`wipe`](super::wipe) cannot restore.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use serde::{Deserialize, Serialize};

use super::flags::Numbers;
use super::wipe::Baseline;
use super::{ControlPlane, StartOptions, credentials};
use crate::alongside::isolation;
use crate::binaries::Binary;
use crate::dir::TestDir;
use crate::error::Error;

/// Names the pool's socket.
const VARIABLE: &str = "REGRAFT_PLANES";
/// An idle plane takes a twentieth of a core.
const IDLE_MAX: usize = 3;
const PASSED: &str = "passed";

/// The pool's answer to a test.
#[derive(Deserialize, Serialize)]
struct Grant {
    dir: PathBuf,
    numbers: Numbers,
}

/// A test's hold on a plane of the pool.
#[derive(Debug)]
pub(super) struct Lease(Option<UnixStream>);

struct Pooled {
    plane: ControlPlane,
    baseline: Baseline,
    dir: TestDir,
}

#[derive(Default)]
struct Pool {
    idle: Mutex<Vec<Pooled>>,
    starts: AtomicUsize,
    leases: AtomicUsize,
}

impl ControlPlane {
    /// One with three nodes, for a test that kills and freezes none of its servers. It comes from the pool of
    /// `cargo xtask test`; without that, or in a network namespace that cannot reach the pool's servers, it is started.
    ///
    /// # Errors
    /// See [`ControlPlane::start`].
    pub fn shared(dir: &Path, name: &str) -> Result<Self, Error> {
        let pool = std::env::var_os(VARIABLE).filter(|_| !isolation::has_namespace());
        let Some(socket) = pool else {
            return Self::start(dir, &StartOptions::named(name));
        };
        let (stream, grant) =
            ask(Path::new(&socket), name).map_err(Error::file("ask the pool at", socket))?;
        // People look for the logs in the folder of a failed test.
        let link = dir.join(name);
        std::os::unix::fs::symlink(&grant.dir, &link).map_err(Error::file("link", &link))?;
        let (api, audited_api) = credentials::clients(&grant.dir, grant.numbers.api)?;
        Ok(Self {
            name: name.to_owned(),
            dir: grant.dir,
            binary: Binary::ControlPlane.path()?,
            api,
            audited_api,
            servers: Vec::new(),
            relay: OnceLock::new(),
            numbers: grant.numbers,
            _ports: Vec::new(),
            lease: Some(Lease(Some(stream))),
        })
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if let Some(mut stream) = self.0.take().filter(|_| !std::thread::panicking()) {
            // Without this word, the pool only ends the plane.
            let _ = write!(stream, "{PASSED}");
            // The lease lasts until the process ends, so no member of this test can write into the next one's cluster.
            std::mem::forget(stream);
        }
    }
}

fn ask(socket: &Path, name: &str) -> io::Result<(UnixStream, Grant)> {
    let mut stream = UnixStream::connect(socket)?;
    writeln!(stream, "{name}")?;
    let mut answer = String::new();
    BufReader::new(&stream).read_line(&mut answer)?;
    let grant: Result<Grant, String> = serde_json::from_str(&answer)?;
    Ok((stream, grant.map_err(io::Error::other)?))
}

/// Serves tests while `meanwhile` runs, which gets the socket. Gives the numbers of leases and of starts.
///
/// # Errors
/// `File` if the socket cannot be made.
pub fn serve_pool(meanwhile: impl FnOnce(&Path)) -> Result<(usize, usize), Error> {
    let dir = TestDir::new("pool")?;
    let socket = dir.path().join("socket");
    let listener = UnixListener::bind(&socket).map_err(Error::file("listen at", &socket))?;
    let (pool, has_ended) = (Pool::default(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let streams = listener.incoming().map_while(Result::ok);
            for stream in streams.take_while(|_| !has_ended.load(Ordering::SeqCst)) {
                let pool = &pool;
                scope.spawn(move || {
                    pool.lend(&stream)
                        .unwrap_or_else(|error| eprintln!("pool: {error:?}"))
                });
            }
        });
        meanwhile(&socket);
        has_ended.store(true, Ordering::SeqCst);
        // It wakes the listener.
        let _ = UnixStream::connect(&socket);
    });
    Ok((pool.leases.into_inner(), pool.starts.into_inner()))
}

impl Pool {
    fn lend(&self, mut stream: &UnixStream) -> io::Result<()> {
        let (mut reader, mut name, mut verdict) =
            (BufReader::new(stream), String::new(), String::new());
        reader.read_line(&mut name)?;
        let pooled = self.take(name.trim_end());
        let grant = |pooled: &Pooled| Grant {
            dir: pooled.plane.dir.clone(),
            numbers: pooled.plane.numbers,
        };
        let answer = pooled
            .as_ref()
            .map(grant)
            .map_err(|error| format!("{error:?}"));
        writeln!(stream, "{}", serde_json::to_string(&answer)?)?;
        let mut pooled = pooled.map_err(io::Error::other)?;
        reader.read_to_string(&mut verdict)?;
        if verdict != PASSED {
            pooled.dir.keep();
        } else if pooled
            .baseline
            .restore(&pooled.plane)
            .map_err(io::Error::other)?
        {
            let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
            if idle.len() < IDLE_MAX {
                idle.push(pooled);
            }
        }
        Ok(())
    }

    fn take(&self, name: &str) -> Result<Pooled, Error> {
        self.leases.fetch_add(1, Ordering::Relaxed);
        let idle = self
            .idle
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .pop();
        let pooled = match idle {
            Some(pooled) => pooled,
            None => self.start()?,
        };
        credentials::rename(&pooled.plane.dir, name)?;
        Ok(pooled)
    }

    fn start(&self) -> Result<Pooled, Error> {
        self.starts.fetch_add(1, Ordering::Relaxed);
        let dir = TestDir::new("plane")?;
        let plane = ControlPlane::start(dir.path(), &StartOptions::named("shared"))?;
        let baseline = Baseline::read(&plane)?;
        Ok(Pooled {
            plane,
            baseline,
            dir,
        })
    }
}
