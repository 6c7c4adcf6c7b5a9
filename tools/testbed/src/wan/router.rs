//! Forwards packets in place of the kernel, whose forwarding is off in the router's namespace.
//!
//! ```text
//! packet socket ─> Routes: lost, or due at a time ─> queue, earliest first ─> raw socket
//! ```

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::io::Errno;
use rustix::net::sockopt::{self, Timeout};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, eth, ipproto, recv, sendto,
    socket_with,
};

use super::namespace::Namespace;
use super::packet::Packet;
use super::{Links, Site, Wan};
use crate::clock::Stopwatch;
use crate::error::Error;

/// The MTU of a veth.
const PACKET_BYTES_MAX: usize = 1_500;
/// Packets under way, about 100 MB. Like any router, this one drops the excess.
const QUEUED_PACKETS_MAX: usize = 65_536;
/// Holds the packets that arrive while the receiving thread waits for a CPU. `net.core.rmem_max` may lower it.
const RECEIVE_BUFFER_BYTES: usize = 16 << 20;
/// How long an idle thread waits before it checks whether the router has stopped.
const IDLE_TIMEOUT: Duration = Duration::from_millis(200);

/// Two threads, which end when this is dropped.
#[derive(Debug)]
pub(super) struct Router(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    clock: Stopwatch,
    routes: Mutex<Routes>,
    queue: Mutex<Queue>,
    queued: Condvar,
}

#[derive(Debug, Default)]
struct Queue {
    /// By due time, then by order of arrival.
    packets: BTreeMap<(Duration, u64), Packet>,
    arrivals: u64,
    is_stopped: bool,
    failure: Option<Errno>,
}

/// Decides what happens to each packet.
#[derive(Debug)]
pub(super) struct Routes {
    links: Links,
    pub(super) driver: Option<Site>,
    pub(super) extra_delays: BTreeMap<Ipv4Addr, Duration>,
    /// The due time of the newest packet from one host to another.
    last_due: BTreeMap<(Ipv4Addr, Ipv4Addr), Duration>,
    draws: u64,
}

impl Router {
    pub(super) fn start(namespace: &Namespace, links: Links) -> Result<Self, Error> {
        let (input, output) = namespace.open(open_sockets)?;
        let shared = Arc::new(Shared {
            clock: Stopwatch::start(),
            routes: Mutex::new(Routes {
                links,
                driver: None,
                extra_delays: BTreeMap::new(),
                last_due: BTreeMap::new(),
                draws: 0,
            }),
            queue: Mutex::default(),
            queued: Condvar::new(),
        });
        let receiver = Arc::clone(&shared);
        std::thread::spawn(move || receiver.stop(receiver.receive(&input).err()));
        let sender = Arc::clone(&shared);
        std::thread::spawn(move || sender.stop(sender.send(&output).err()));
        Ok(Self(shared))
    }

    pub(super) fn routes(&self) -> MutexGuard<'_, Routes> {
        lock(&self.0.routes)
    }

    pub(super) fn check(&self) -> Result<(), Error> {
        match lock(&self.0.queue).failure {
            None => Ok(()),
            Some(errno) => Err(Error::Start {
                program: "the router between the sites".to_owned(),
                source: errno.into(),
            }),
        }
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.0.stop(None);
    }
}

impl Shared {
    fn receive(&self, socket: &OwnedFd) -> Result<(), Errno> {
        let mut buffer = [0; PACKET_BYTES_MAX];
        while !lock(&self.queue).is_stopped {
            let length = match recv(socket, &mut buffer[..], RecvFlags::empty()) {
                Ok((length, _)) => length,
                Err(Errno::AGAIN | Errno::INTR) => continue,
                Err(errno) => return Err(errno),
            };
            let Some(packet) = Packet::parse(&buffer[..length]) else {
                continue;
            };
            let due = lock(&self.routes).due(&packet, self.clock.elapsed());
            let mut queue = lock(&self.queue);
            if let Some(due) = due
                && queue.packets.len() < QUEUED_PACKETS_MAX
            {
                queue.arrivals += 1;
                let key = (due, queue.arrivals);
                queue.packets.insert(key, packet);
                self.queued.notify_one();
            }
        }
        Ok(())
    }

    fn send(&self, socket: &OwnedFd) -> Result<(), Errno> {
        while let Some(packet) = self.next_due() {
            let destination = SocketAddrV4::new(packet.destination, 0);
            match sendto(socket, &packet.bytes, SendFlags::empty(), &destination) {
                // A packet for an address without a host is lost, and so is one that finds a full buffer.
                Ok(_) | Err(Errno::NETUNREACH | Errno::NOBUFS) => {}
                Err(errno) => return Err(errno),
            }
        }
        Ok(())
    }

    /// Waits until a packet is due. Returns `None` once the router has stopped.
    fn next_due(&self) -> Option<Packet> {
        let mut queue = lock(&self.queue);
        while !queue.is_stopped {
            let now = self.clock.elapsed();
            let timeout = match queue.packets.first_entry() {
                Some(first) if first.key().0 <= now => return Some(first.remove()),
                Some(first) => first.key().0 - now,
                None => IDLE_TIMEOUT,
            };
            let woken = self.queued.wait_timeout(queue, timeout);
            queue = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }

    fn stop(&self, failure: Option<Errno>) {
        let mut queue = lock(&self.queue);
        queue.is_stopped = true;
        queue.failure = queue.failure.or(failure);
    }
}

impl Routes {
    /// When the packet arrives, or `None` if it is lost.
    fn due(&mut self, packet: &Packet, now: Duration) -> Option<Duration> {
        let hosts = (packet.source, packet.destination);
        let mut due = now;
        for host in [packet.source, packet.destination] {
            due += self.extra_delays.get(&host).copied().unwrap_or_default();
        }
        if let Some(round_trip_ms) = self.round_trip_ms(packet) {
            if self.draw(100) < self.links.loss_percent {
                return None;
            }
            let delay_us = round_trip_ms * 1_000 / 2;
            let jitter_us = delay_us * self.links.jitter_percent.min(100) / 100;
            due += Duration::from_micros(delay_us - jitter_us + self.draw(2 * jitter_us + 1));
        }
        // Jitter comes from queues, so no packet overtakes another. TCP would take that for loss.
        let last_due = self.last_due.entry(hosts).or_default();
        *last_due = due.max(*last_due);
        Some(*last_due)
    }

    /// `None` unless the packet travels between two sites.
    fn round_trip_ms(&self, packet: &Packet) -> Option<u64> {
        let from = self.site_of(packet.source)?;
        let to = self.site_of(packet.destination)?;
        let link = match (from.min(to).0, from.max(to).0) {
            (1, 2) => 0,
            (2, 3) => 1,
            (1, 3) => 2,
            _ => return None,
        };
        Some(self.links.round_trips_ms[link])
    }

    fn site_of(&self, host: Ipv4Addr) -> Option<Site> {
        if host == Wan::DRIVER {
            return self.driver;
        }
        Site::ALL.into_iter().find(|site| site.address() == host)
    }

    /// A pseudo-random number below `bound`. Every run draws the same sequence.
    fn draw(&mut self, bound: u64) -> u64 {
        self.draws += 1;
        let mut hasher = DefaultHasher::new();
        self.draws.hash(&mut hasher);
        hasher.finish() % bound
    }
}

/// Opens a socket that receives every incoming IPv4 packet of the namespace, and one that sends packets unchanged.
fn open_sockets() -> io::Result<(OwnedFd, OwnedFd)> {
    // A new namespace inherits this setting from the machine.
    std::fs::write("/proc/sys/net/ipv4/ip_forward", "0")?;
    let open = |family, kind, protocol| socket_with(family, kind, SocketFlags::CLOEXEC, protocol);
    let input = open(AddressFamily::PACKET, SocketType::DGRAM, Some(eth::IP))?;
    sockopt::set_socket_recv_buffer_size(&input, RECEIVE_BUFFER_BYTES)?;
    sockopt::set_socket_timeout(&input, Timeout::Recv, Some(IDLE_TIMEOUT))?;
    let output = open(AddressFamily::INET, SocketType::RAW, Some(ipproto::RAW))?;
    Ok((input, output))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
