//! How far the members are from each other.

use crate::words;

words! {
    /// The set of Raft timeouts that a member uses. It decides how soon members elect a leader, and no guarantee rests on it.
    #[derive(Default)]
    pub enum Network {
        /// The members are in one region.
        #[default]
        Local => "local",
        /// The members are in different regions.
        Regions => "regions",
    }
}

impl Network {
    /// The time between two heartbeats of the leader. A heartbeat also times out after it.
    #[must_use]
    pub const fn heartbeat_ms(self) -> u64 {
        match self {
            Self::Local => 100,
            Self::Regions => 500,
        }
    }

    /// How long a request waits for the members to elect a leader.
    #[must_use]
    pub const fn election_wait_ms(self) -> u64 {
        match self {
            Self::Local => 4_000,
            Self::Regions => 8_000,
        }
    }

    /// The longest round trip that leaves a heartbeat room for jitter.
    #[must_use]
    pub const fn longest_round_trip_ms(self) -> u64 {
        match self {
            Self::Local => 50,
            Self::Regions => 350,
        }
    }

    /// What to do about a round trip that is too long for this setting; none if it fits.
    #[must_use]
    pub fn advice(self, round_trip_ms: u64) -> Option<&'static str> {
        if round_trip_ms <= self.longest_round_trip_ms() {
            None
        } else if round_trip_ms <= Self::Regions.longest_round_trip_ms() {
            Some("set `network: regions` on all members, and restart them one at a time")
        } else {
            Some("place the members closer together, and set `network: regions`")
        }
    }
}
