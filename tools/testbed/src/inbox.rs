//! An HTTP server that keeps every request, and answers as the test says.

use std::io::{BufReader, Read as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::Value;

use crate::clock;
use crate::error::Error;
use crate::git::request::{Request, answer};

/// A client that stays silent for longer has gone.
const SILENCE_BOUND: Duration = Duration::from_secs(60);

/// A running server. Dropping it ends it.
#[derive(Debug)]
pub struct Inbox {
    address: SocketAddr,
    letters: Arc<Mutex<Vec<Letter>>>,
    is_closed: Arc<AtomicBool>,
}

/// One request.
#[derive(Clone, Debug)]
pub struct Letter {
    /// When it arrived, since the Unix epoch.
    pub at: Duration,
    /// Whether the answer had a status of 2xx.
    pub is_accepted: bool,
    request: Arc<Request>,
}

/// What the server does with a request.
#[derive(Clone, Debug)]
pub enum Reply {
    /// Answers with this status and body.
    Status(u16, String),
    /// Answers 429, with this many seconds in `Retry-After`.
    Busy(u64),
    /// Says nothing until the client leaves.
    Hang,
    /// Closes the connection.
    Close,
}

impl Inbox {
    /// Starts one on a free port.
    ///
    /// # Errors
    /// `Start` when it cannot listen.
    pub fn start(reply: impl Fn(&Letter) -> Reply + Send + Sync + 'static) -> Result<Self, Error> {
        let failed = |source| Error::Start {
            program: "inbox".to_owned(),
            source,
        };
        let listener = TcpListener::bind("127.0.0.1:0").map_err(failed)?;
        let inbox = Self {
            address: listener.local_addr().map_err(failed)?,
            letters: Arc::default(),
            is_closed: Arc::default(),
        };
        let (letters, is_closed) = (Arc::clone(&inbox.letters), Arc::clone(&inbox.is_closed));
        let reply = Arc::new(reply);
        std::thread::spawn(move || {
            let open = listener
                .incoming()
                .take_while(|_| !is_closed.load(Ordering::Relaxed));
            for stream in open.flatten() {
                let (letters, reply) = (Arc::clone(&letters), Arc::clone(&reply));
                std::thread::spawn(move || serve(stream, &letters, &*reply));
            }
        });
        Ok(inbox)
    }

    /// The URL of a path.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// The requests whose paths begin like this, oldest first.
    #[must_use]
    pub fn letters(&self, path: &str) -> Vec<Letter> {
        let letters = self.letters.lock().unwrap_or_else(PoisonError::into_inner);
        letters
            .iter()
            .filter(|it| it.path().starts_with(path))
            .cloned()
            .collect()
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::Relaxed);
        // It wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

impl Letter {
    /// The path.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.request.path
    }

    /// The query.
    #[must_use]
    pub fn query(&self) -> &str {
        &self.request.query
    }

    /// A header, by its name in lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.request.header(name)
    }

    /// The body.
    #[must_use]
    pub fn body(&self) -> &[u8] {
        &self.request.body
    }

    /// The body as JSON; null if it is none.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_slice(self.body()).unwrap_or_default()
    }
}

fn serve(
    mut stream: TcpStream,
    letters: &Mutex<Vec<Letter>>,
    reply: &dyn Fn(&Letter) -> Reply,
) -> std::io::Result<()> {
    stream.set_read_timeout(Some(SILENCE_BOUND))?;
    let Some(request) = Request::read(&mut BufReader::new(stream.try_clone()?), &mut stream)?
    else {
        return Ok(());
    };
    let mut letter = Letter {
        at: clock::unix_time(),
        is_accepted: false,
        request: Arc::new(request),
    };
    let reply = reply(&letter);
    letter.is_accepted = matches!(reply, Reply::Status(200..300, _));
    letters
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(letter);
    match reply {
        Reply::Status(status, body) => {
            answer(&mut stream, &format!("{status} -"), "", body.as_bytes())
        }
        Reply::Busy(seconds) => answer(
            &mut stream,
            "429 -",
            &format!("Retry-After: {seconds}\r\n"),
            b"",
        ),
        Reply::Hang => stream.read(&mut [0]).map(drop),
        Reply::Close => Ok(()),
    }
}
