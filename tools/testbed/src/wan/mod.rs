//! A wide-area network of three sites, whose links delay and lose IP packets. It needs no `netem` in the kernel.
//!
//! ```text
//! site 1  10.79.0.1 ─┐
//! site 2  10.79.0.2 ─┼─ veth ─ router: reads each packet, and drops it or sends it on when it is due
//! site 3  10.79.0.3 ─┤
//! driver  10.79.0.4 ─┘         The sites and the router are network namespaces. The driver is this process.
//! ```
//!
//! - Guarantees: packets from one host to another keep their order. Nothing changes outside the namespaces of this process.
//! - Assumptions: this process has its own network namespace ([`isolation`]), and one `Wan` in it.
//! - Left out: limits of bandwidth, IPv6, and protocols other than TCP and UDP.

mod namespace;
mod packet;
mod router;
mod tunnel;

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::alongside::isolation;
use crate::error::Error;
use crate::process::Program;
use namespace::Namespace;
use router::Router;
pub use tunnel::Tunnel;

/// The address of the router on every link.
const GATEWAY: &str = "10.79.1.1";
const SUBNET: &str = "10.79.0.0/24";

/// The network. Stop the programs at its sites before you drop it.
#[derive(Debug)]
pub struct Wan {
    router: Router,
    sites: Vec<Namespace>,
}

/// One of the three sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Site(u8);

/// The quality of the links between the sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Links {
    /// Between sites 1 and 2, sites 2 and 3, and sites 1 and 3.
    pub round_trips_ms: [u64; 3],
    /// Each packet's delay varies evenly by up to this much, up or down.
    pub jitter_percent: u64,
    /// The share of packets that each direction loses.
    pub loss_percent: u64,
}

impl Links {
    /// No delay and no loss.
    pub const LOCAL: Self = Self {
        round_trips_ms: [0; 3],
        jitter_percent: 0,
        loss_percent: 0,
    };
    /// Three continents, on poor links.
    pub const REGIONS: Self = Self {
        round_trips_ms: [80, 150, 230],
        jitter_percent: 20,
        loss_percent: 1,
    };
}

impl Site {
    /// Sites 1, 2 and 3.
    pub const ALL: [Self; 3] = [Self(1), Self(2), Self(3)];

    /// Its address.
    #[must_use]
    pub const fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 79, 0, self.0)
    }
}

impl Wan {
    /// The address of this process. Until [`place_driver`](Self::place_driver), it reaches every site without delay or loss.
    pub const DRIVER: Ipv4Addr = Ipv4Addr::new(10, 79, 0, 4);
    /// The network interface of each site and of the driver.
    pub const INTERFACE: &str = "wan0";

    /// Creates the sites and starts the router.
    ///
    /// # Errors
    /// `Machine` if this process has no network namespace of its own; `Command` or `Start` if the kernel refuses.
    pub fn start(links: Links) -> Result<Self, Error> {
        if !isolation::has_namespace() {
            return Err(Error::Machine {
                lacks: "network namespace for this process",
                next: "call `isolation::enter_namespace` or `isolation::test_in_namespace` first",
            });
        }
        let router = Namespace::create()?;
        connect(&Namespace::current()?, Self::DRIVER, &router)?;
        let mut sites = Vec::new();
        for site in Site::ALL {
            let namespace = Namespace::create()?;
            connect(&namespace, site.address(), &router)?;
            sites.push(namespace);
        }
        let router = Router::start(&router, links)?;
        Ok(Self { router, sites })
    }

    /// The same program, started at a site. The process keeps its id, so signals reach it.
    #[must_use]
    pub fn at(&self, site: Site, program: Program) -> Program {
        self.namespace(site).wrap(program)
    }

    /// Calls `open` at a site. The sockets that it opens stay there, whichever thread uses them later.
    ///
    /// # Errors
    /// `Start` if the site cannot be entered, or if `open` fails.
    pub fn open_at<T: Send>(
        &self,
        site: Site,
        open: impl FnOnce() -> std::io::Result<T> + Send,
    ) -> Result<T, Error> {
        self.namespace(site).open(open)
    }

    /// From now on, the packets of this process travel as if it ran at this site.
    pub fn place_driver(&self, site: Site) {
        self.router.routes().driver = Some(site);
    }

    /// Adds this delay to every packet to or from the site's address. Zero removes it.
    pub fn set_extra_delay(&self, site: Site, delay: Duration) {
        let mut routes = self.router.routes();
        routes.extra_delays.insert(site.address(), delay);
    }

    /// Checks that the router still runs.
    ///
    /// # Errors
    /// `Start` with the error that stopped it.
    pub fn check(&self) -> Result<(), Error> {
        self.router.check()
    }

    fn namespace(&self, site: Site) -> &Namespace {
        &self.sites[usize::from(site.0 - 1)]
    }
}

/// Connects a host to the router.
fn connect(host: &Namespace, address: Ipv4Addr, router: &Namespace) -> Result<(), Error> {
    let interface = Wan::INTERFACE;
    let port = format!("to{}", address.octets()[3]);
    // Without `gso_max_segs`, TCP hands over many segments as one packet, which would be lost together.
    host.ip(&format!(
        "link add {interface} gso_max_segs 1 type veth peer name {port} netns {}",
        router.path()
    ))?;
    router.ip(&format!("addr add {GATEWAY} peer {address} dev {port}"))?;
    router.ip(&format!("link set {port} up"))?;
    host.ip("link set lo up")?;
    host.ip(&format!(
        "addr add {address} peer {GATEWAY} dev {interface}"
    ))?;
    host.ip(&format!("link set {interface} up"))?;
    host.ip(&format!("route add {SUBNET} via {GATEWAY}"))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;
    use crate::clock::Stopwatch;

    /// Ends a test whose packets never arrive.
    const TIMEOUT: Duration = Duration::from_secs(60);

    #[test]
    #[ignore = "needs a network namespace"]
    fn packets_arrive_late_and_in_order_and_some_are_lost() {
        const SENT: u8 = 100;
        isolation::test_in_namespace(|| {
            let links = Links {
                loss_percent: 30,
                ..Links::REGIONS
            };
            let wan = Wan::start(links).unwrap();
            let [sender, receiver] = [Site(1), Site(3)].map(|site| {
                let bind = || UdpSocket::bind((site.address(), 0));
                wan.open_at(site, bind).unwrap()
            });
            sender.connect(receiver.local_addr().unwrap()).unwrap();
            receiver.set_read_timeout(Some(TIMEOUT)).unwrap();
            let watch = Stopwatch::start();
            // The second half only marks the end of the first.
            for number in 0..SENT + SENT / 2 {
                sender.send(&[number]).unwrap();
            }
            let mut received = Vec::new();
            let mut number = [0];
            while number[0] < SENT {
                receiver.recv(&mut number).unwrap();
                assert!(watch.elapsed() >= Duration::from_millis(92));
                received.push(number[0]);
            }
            assert!(received.is_sorted(), "{received:?}");
            assert!((50..90).contains(&received.len()), "{received:?}");
        });
    }

    #[test]
    #[ignore = "needs a network namespace"]
    fn a_stream_of_the_driver_arrives_whole_after_its_delays() {
        isolation::test_in_namespace(|| {
            let wan = Wan::start(Links::REGIONS).unwrap();
            wan.place_driver(Site(1));
            wan.set_extra_delay(Site(2), Duration::from_millis(20));
            let bind = || TcpListener::bind((Site(2).address(), 0));
            let listener = wan.open_at(Site(2), bind).unwrap();
            let address = listener.local_addr().unwrap();
            let watch = Stopwatch::start();
            let mut client = TcpStream::connect_timeout(&address, TIMEOUT).unwrap();
            assert!(watch.elapsed() >= Duration::from_millis(64 + 2 * 20));
            let sent: Vec<u8> = (0..=250).cycle().take(200_001).collect();
            let mut received = vec![0; sent.len()];
            std::thread::scope(|scope| {
                scope.spawn(|| client.write_all(&sent).unwrap());
                let (mut server, _) = listener.accept().unwrap();
                server.set_read_timeout(Some(TIMEOUT)).unwrap();
                server.read_exact(&mut received).unwrap();
            });
            assert_eq!(received, sent);
            wan.check().unwrap();
        });
    }
}
