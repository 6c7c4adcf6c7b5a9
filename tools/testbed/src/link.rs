//! The network path between one client and a server on this machine. A test breaks it, delays it, or lets it hang.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak, mpsc};
use std::time::{Duration, Instant};

use crate::error::Error;

/// Bytes that are passed on at once: a TLS record.
const CHUNK_BYTES: usize = 16 << 10;
/// Chunks under way in one direction of a connection; then its sender has to wait.
const CHUNKS_MAX: usize = 256;

/// What a link does with connections, both old and new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Flow {
    /// It passes everything on.
    #[default]
    Open,
    /// It closes them at once.
    Broken,
    /// It keeps them open, and passes nothing on.
    Hanging,
}

/// A port that leads to another. Dropping it closes all its connections.
#[derive(Debug)]
pub struct Link {
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    flow: Flow,
    /// How long bytes take in each direction.
    delay: Duration,
    is_dropped: bool,
    /// Both ends of the open connections.
    streams: Vec<Weak<TcpStream>>,
}

impl Link {
    /// Starts one on a free port of 127.0.0.1 that leads to the port `to` there.
    ///
    /// # Errors
    /// `Start` when it cannot listen.
    pub fn start(to: u16) -> Result<Self, Error> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failed)?;
        Self::between(listener, move || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, to))
        })
    }

    /// Starts one that gives each client of `listener` a connection from `dial`.
    pub(crate) fn between(
        listener: TcpListener,
        dial: impl Fn() -> io::Result<TcpStream> + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let address = listener.local_addr().map_err(failed)?;
        let shared = Arc::new(Shared::default());
        let (accepting, dial) = (Arc::clone(&shared), Arc::new(dial));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if accepting.state().is_dropped {
                    return;
                }
                let (shared, dial) = (Arc::clone(&accepting), Arc::clone(&dial));
                // After an error, the client sees its connection close.
                std::thread::spawn(move || connect(client, &*dial, &shared));
            }
        });
        Ok(Self { address, shared })
    }

    /// The port for the client.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Gives all connections this round trip from now on.
    pub fn set_round_trip(&self, time: Duration) {
        self.shared.state().delay = time / 2;
    }

    /// Changes what it does from now on.
    pub fn set(&self, flow: Flow) {
        let mut state = self.shared.state();
        state.flow = flow;
        if flow == Flow::Broken {
            for stream in state.streams.iter().filter_map(Weak::upgrade) {
                // Its other end may have closed it already.
                let _ = stream.shutdown(Shutdown::Both);
            }
        }
        self.shared.changed.notify_all();
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.set(Flow::Broken);
        self.shared.state().is_dropped = true;
        // It wakes the thread that accepts.
        let _ = TcpStream::connect_timeout(&self.address, Duration::from_secs(1));
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait_while_hanging(&self) {
        let hangs = |state: &mut State| state.flow == Flow::Hanging;
        drop(self.changed.wait_while(self.state(), hangs));
    }
}

pub(crate) fn failed(source: io::Error) -> Error {
    Error::Start {
        program: "a link".to_owned(),
        source,
    }
}

fn connect(
    client: TcpStream,
    dial: &dyn Fn() -> io::Result<TcpStream>,
    shared: &Arc<Shared>,
) -> io::Result<()> {
    shared.wait_while_hanging();
    if shared.state().flow == Flow::Broken {
        return Ok(());
    }
    let server = dial()?;
    let mut state = shared.state();
    if state.flow == Flow::Broken {
        return Ok(());
    }
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (client, server) = (Arc::new(client), Arc::new(server));
    state.streams.retain(|stream| stream.strong_count() > 0);
    for (from, to) in [(&client, &server), (&server, &client)] {
        state.streams.push(Arc::downgrade(from));
        let (from, to, shared) = (Arc::clone(from), Arc::clone(to), Arc::clone(shared));
        std::thread::spawn(move || pass_on(&from, &to, &shared));
    }
    Ok(())
}

/// Passes on the bytes of one direction, and then their end.
#[expect(clippy::disallowed_methods, reason = "a delay is real time")]
fn pass_on(mut from: &TcpStream, mut to: &TcpStream, shared: &Shared) -> io::Result<()> {
    let (under_way, arriving) = mpsc::sync_channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut chunk = vec![0; CHUNK_BYTES];
            while let Ok(length @ 1..) = from.read(&mut chunk) {
                let due = Instant::now() + shared.state().delay;
                if under_way.send((due, chunk[..length].to_vec())).is_err() {
                    return;
                }
            }
        });
        for (due, chunk) in arriving {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            shared.wait_while_hanging();
            to.write_all(&chunk)?;
        }
        shared.wait_while_hanging();
        to.shutdown(Shutdown::Write)
    })
}
