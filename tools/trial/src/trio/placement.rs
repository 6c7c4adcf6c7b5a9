//! Where the members of a trio run.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Result;
use regraft_testbed::alongside::isolation;
use regraft_testbed::wan::Wan;
use regraft_testbed::{Port, Program};

use crate::network::{Network, site_of};

/// Where the members run.
pub(crate) enum Placement {
    /// All on loopback.
    Loopback,
    /// Each at the site of its number.
    Regions(Wan),
}

impl Placement {
    /// For `regions`, this first restarts the program in a network namespace. Call it before anything else.
    pub(crate) fn enter(network: Network) -> Result<Self> {
        match network {
            Network::Local => Ok(Self::Loopback),
            Network::Regions => {
                isolation::enter_namespace()?;
                Ok(Self::Regions(Wan::start(network.links())?))
            }
        }
    }

    pub(crate) fn network(&self) -> Network {
        match self {
            Self::Loopback => Network::Local,
            Self::Regions(_) => Network::Regions,
        }
    }

    /// Moves all clients to the site of this member. Until then, each client is near the member that it calls.
    pub(crate) fn place_clients(&self, member: u64) {
        if let Self::Regions(wan) = self {
            wan.place_driver(site_of(member));
        }
    }

    /// Fails if the links have stopped working.
    pub(crate) fn check(&self) -> Result<()> {
        match self {
            Self::Loopback => Ok(()),
            Self::Regions(wan) => Ok(wan.check()?),
        }
    }

    pub(super) fn host(&self, member: u64) -> Ipv4Addr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST,
            Self::Regions(_) => site_of(member).address(),
        }
    }

    pub(super) fn address(&self, member: u64, port: &Port) -> SocketAddr {
        (self.host(member), port.number()).into()
    }

    /// The same program, started where this member runs.
    pub(super) fn program(&self, member: u64, program: Program) -> Program {
        match self {
            Self::Loopback => program,
            Self::Regions(wan) => wan.at(site_of(member), program),
        }
    }
}
