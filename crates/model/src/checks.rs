//! Synthetic checks: a prober, such as the blackbox exporter or Gatus, calls a service again and again, as a user would.
//!
//! None of this is replicated. A failing check reaches the state as an [impact](crate::impact::ImpactKind::FailedChecks).

use crate::time::Timestamp;
use std::fmt;

/// The program that runs a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckProgram {
    /// Prometheus' blackbox exporter, or another program that writes `probe_success`.
    Blackbox,
    /// Gatus.
    Gatus,
}

/// One check. It stays the same when its prober restarts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Check {
    /// The program that runs it.
    pub program: CheckProgram,
    /// The installation of that program, as far as the metrics show it.
    pub prober: String,
    /// Its address or its name, for people. It is redacted.
    pub name: String,
    /// Distinguishes checks that have the same name, such as two modules for one address.
    pub variant: u64,
    /// What it may call, the most reliable first.
    pub targets: Vec<CheckTarget>,
}

/// What the labels of a check say about the service that it calls.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckTarget {
    /// The workload or the Service that a user has specified, as `namespace/name`.
    Specified(String),
    /// An address that a route may serve.
    Url {
        /// In lower case, without a port.
        host: String,
        /// It begins with a slash.
        path: String,
    },
    /// A Service or a workload, as `namespace/name`.
    Service(String),
    /// An Ingress, as `namespace/name`.
    Ingress(String),
    /// A Service or a workload in any namespace.
    Name(String),
}

/// A result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckRun {
    /// The time of the scrape that shows it.
    pub at: Timestamp,
    /// Whether the check passed at least once since the scrape before.
    pub has_passed: bool,
    /// Whether it failed with the status 401, 403 or 429. Only the blackbox exporter says so.
    pub is_denied: bool,
    /// How often the check ran since the scrape before.
    pub count: u32,
}

/// The results of one check. Two readings may overlap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckRuns {
    /// The check.
    pub check: Check,
    /// Its results, oldest first.
    pub runs: Vec<CheckRun>,
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.program {
            CheckProgram::Blackbox => write!(f, "the check of {}", self.name),
            CheckProgram::Gatus => write!(f, "the Gatus check {}", self.name),
        }
    }
}
