//! The network between the members.

use regraft_testbed::wan::{Links, Site};

/// Chooses both the links between the members and the members' timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Network {
    /// No delay and no loss
    Local,
    /// Round trips of 80, 150 and 230 ms, with 20% jitter and 1% packet loss
    Regions,
}

impl Network {
    pub(crate) fn links(self) -> Links {
        match self {
            Self::Local => Links::LOCAL,
            Self::Regions => Links::REGIONS,
        }
    }

    /// The `network` setting of a member.
    pub(crate) fn setting(self) -> regraft_model::network::Network {
        match self {
            Self::Local => regraft_model::network::Network::Local,
            Self::Regions => regraft_model::network::Network::Regions,
        }
    }

    /// The argument that gives `trial member` this setting.
    pub(crate) fn argument(self) -> String {
        format!("--network={}", self.setting())
    }
}

/// The site of member 1, 2 or 3.
pub(crate) fn site_of(member: u64) -> Site {
    Site::ALL[member as usize - 1]
}
