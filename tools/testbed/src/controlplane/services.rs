//! Services that lead to servers of this machine.
//!
//! An API server forwards requests to the pods behind a Service, and simulated pods have addresses that nobody has. Managed
//! clusters have their API server reach pods through a proxy; here that proxy is a thread, which leads the ports of some pods
//! to loopback. Nothing leaves the machine, and no network is changed.

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use serde_json::{Value, json};

use super::{ControlPlane, READY_BOUND};
use crate::error::Error;
use crate::wait;

/// Longest request for a connection.
const MAX_REQUEST_BYTES: usize = 1024;

/// The file that tells the API server of the proxy.
pub(super) const FILE: &str = "egress.yaml";

/// Where the proxy listens.
pub(super) const SOCKET: &str = "services.sock";

/// The API server's flag for it.
pub(super) fn flag(dir: &Path) -> String {
    format!("--egress-selector-config-file={}", dir.join(FILE).display())
}

/// The API server's configuration for what it sends into the cluster.
pub(super) fn configuration(dir: &Path) -> String {
    let transport = json!({"uds": {"udsName": socket(dir)}});
    json!({
        "apiVersion": "apiserver.k8s.io/v1beta1",
        "kind": "EgressSelectorConfiguration",
        "egressSelections": [{
            "name": "cluster",
            "connection": {"proxyProtocol": "HTTPConnect", "transport": transport},
        }],
    })
    .to_string()
}

fn socket(dir: &Path) -> PathBuf {
    dir.join(SOCKET)
}

impl ControlPlane {
    /// Leads the API server's connections to this port to loopback.
    pub(crate) fn relay_to(&self, port: u16) -> Result<(), Error> {
        if self.relay.get().is_none() {
            // Of two at once, one finds the socket taken.
            let _ = self.relay.set(Relay::start(&self.dir)?);
        }
        if let Some(relay) = self.relay.get() {
            locked(&relay.ports).insert(port);
        }
        Ok(())
    }

    /// Makes a Service with these labels that leads to a port of 127.0.0.1, and waits until it does. A simulated pod stands
    /// behind it, because an API server forwards to pods only.
    ///
    /// # Errors
    /// `Refused` for a name that is taken; `TimedOut` on a plane without nodes of KWOK.
    pub fn publish(
        &self,
        (namespace, name): (&str, &str),
        labels: &Value,
        port: u16,
    ) -> Result<(), Error> {
        self.relay_to(port)?;
        let space = json!({"metadata": {"name": namespace}});
        match self.api.create("/api/v1/namespaces", &space) {
            Ok(_) | Err(Error::Refused { status: 409, .. }) => {}
            Err(error) => return Err(error),
        }
        let core = format!("/api/v1/namespaces/{namespace}");
        let ports = json!([{"name": "http-web", "port": 9090, "targetPort": port}]);
        let service = json!({
            "metadata": {"name": name, "labels": labels},
            "spec": {"ports": ports, "selector": {"app": name}},
        });
        self.api.create(&format!("{core}/services"), &service)?;
        let pod = json!({
            "metadata": {"name": format!("{name}-0"), "labels": {"app": name}},
            "spec": {"containers": [{"name": "main", "image": name}]},
        });
        // The namespace gets its service account a moment later.
        let created = || match self.api.create(&format!("{core}/pods"), &pod) {
            Err(Error::Refused {
                status: 403, body, ..
            }) => Err(body),
            answer => Ok(answer),
        };
        wait::until("a pod can be made", READY_BOUND, created)??;
        wait::until("the Service has its pod", READY_BOUND, || {
            let endpoints = self.api.get(&format!("{core}/endpoints/{name}"));
            let endpoints = endpoints.map_err(|error| error.to_string())?;
            match endpoints.pointer("/subsets/0/addresses/0") {
                Some(_) => Ok(()),
                None => Err(endpoints["subsets"].to_string()),
            }
        })
    }
}

/// The proxy. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct Relay {
    socket: PathBuf,
    /// Where it leads.
    ports: Arc<Mutex<BTreeSet<u16>>>,
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Relay {
    pub(super) fn start(dir: &Path) -> Result<Self, Error> {
        let socket = socket(dir);
        let listener = UnixListener::bind(&socket).map_err(Error::file("listen on", &socket))?;
        let is_over = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&is_over);
        let ports = Arc::new(Mutex::new(BTreeSet::new()));
        let open = Arc::clone(&ports);
        let thread = std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if seen.load(Ordering::Acquire) {
                    return;
                }
                let open = Arc::clone(&open);
                // It ends with its connection, which the API server holds.
                std::thread::spawn(move || {
                    // The API server tells its client of a connection that broke.
                    let _ = lead(client, &open);
                });
            }
        });
        Ok(Self {
            socket,
            ports,
            is_over,
            thread: Some(thread),
        })
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Release);
        // The thread looks at the word when somebody comes.
        let came = UnixStream::connect(&self.socket);
        if let (Ok(_), Some(thread)) = (came, self.thread.take()) {
            let _ = thread.join();
        }
    }
}

fn locked(ports: &Mutex<BTreeSet<u16>>) -> MutexGuard<'_, BTreeSet<u16>> {
    ports.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Answers `CONNECT 10.0.0.7:PORT HTTP/1.1` and passes on bytes until both sides are done.
fn lead(mut client: UnixStream, open: &Mutex<BTreeSet<u16>>) -> io::Result<()> {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") && request.len() < MAX_REQUEST_BYTES {
        let mut byte = [0];
        client.read_exact(&mut byte)?;
        request.extend(byte);
    }
    let request = String::from_utf8_lossy(&request);
    let mut words = request.split(' ').skip(1);
    let port = words.next().and_then(|address| address.rsplit_once(':'));
    let port = port.and_then(|(_, port)| port.parse().ok());
    let port: Option<u16> = port.filter(|port| locked(open).contains(port));
    let server = port.map(|port| TcpStream::connect((Ipv4Addr::LOCALHOST, port)));
    let Some(Ok(mut server)) = server else {
        return client.write_all(b"HTTP/1.1 502 Bad Gateway\r\n\r\n");
    };
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    let (mut questions, mut to_server) = (client.try_clone()?, server.try_clone()?);
    let asking = std::thread::spawn(move || {
        let _ = io::copy(&mut questions, &mut to_server);
        to_server.shutdown(Shutdown::Write)
    });
    let answered = io::copy(&mut server, &mut client);
    // This also ends the other direction.
    client.shutdown(Shutdown::Both)?;
    let _ = asking.join();
    answered.map(drop)
}
