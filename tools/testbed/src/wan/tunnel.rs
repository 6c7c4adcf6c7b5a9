//! Leads connections between two programs on loopback over the link between two sites.
//!
//! ```text
//! client ── 127.0.0.1 ── entry ── site `from` ═══ router ═══ site `to` ── exit ── 127.0.0.1 ── server
//! ```

use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;

use super::{Site, Wan};
use crate::error::Error;
use crate::link::{Flow, Link, failed};

/// Dropping it closes all its connections.
#[derive(Debug)]
pub struct Tunnel {
    /// The sites of the client and of the server.
    pub sites: [Site; 2],
    entry: Link,
    _exit: Link,
}

impl Tunnel {
    /// Starts one that leads to `port` of 127.0.0.1.
    ///
    /// # Errors
    /// `Start` when it cannot listen.
    pub fn start(wan: &Arc<Wan>, [from, to]: [Site; 2], port: u16) -> Result<Self, Error> {
        let far_end = wan.open_at(to, || TcpListener::bind((to.address(), 0)))?;
        let address = far_end.local_addr().map_err(failed)?;
        let exit = Link::between(far_end, move || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, port))
        })?;
        let wan = Arc::downgrade(wan);
        let dial = move || {
            let wan = wan.upgrade().ok_or(io::ErrorKind::NetworkDown)?;
            wan.open_at(from, || TcpStream::connect(address))
                .map_err(io::Error::other)
        };
        let near_end = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failed)?;
        Ok(Self {
            sites: [from, to],
            entry: Link::between(near_end, dial)?,
            _exit: exit,
        })
    }

    /// The port of 127.0.0.1 for the client.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.entry.port()
    }

    /// Changes what it does from now on.
    pub fn set(&self, flow: Flow) {
        self.entry.set(flow);
    }
}
