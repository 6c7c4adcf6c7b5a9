//! Reports of security tools, as evidence about workloads.
//!
//! ```text
//! Falco's JSON ── falco::read ──> SecurityEvent ──> Journal of its namespace (replicated) ─┐
//! PolicyReport ── Report::of ──┬─> SecurityEvent, from a runtime tool ─────────────────────┼─ notice ─> Signal
//!                              └─> Violation, from an audit: only a clue ──────────────────┘
//! ```
//!
//! Guarantees: an event keeps its rule, priority and pod. regraft drops everything else, because command lines and messages
//! may hold secrets. An audit finding never raises a notice.

pub mod falco;
mod journal;
mod notice;
mod report;

pub use journal::{Added, Journal};
pub use notice::{Neighbourhood, notice, ran_in};
pub use report::{Report, Violation};

use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Ratio, Seconds, Timestamp, words};
use serde::{Deserialize, Serialize};

/// How long an event counts. A proposal waits 24 hours by default, and must not lose its evidence before.
pub const LIFETIME: Seconds = Seconds(25 * 3600);
/// Longest name of a rule, in bytes.
const MAX_RULE_BYTES: usize = 96;

words! {
    /// The priorities of Falco, lowest first.
    pub enum Priority {
        /// Debug.
        Debug => "Debug",
        /// Informational.
        Informational => "Informational",
        /// Notice.
        Notice => "Notice",
        /// Warning.
        Warning => "Warning",
        /// Error.
        Error => "Error",
        /// Critical.
        Critical => "Critical",
        /// Alert.
        Alert => "Alert",
        /// Emergency.
        Emergency => "Emergency",
    }
}

/// One rule that matched in one pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SecurityEvent {
    /// The rule's name: redacted, bounded and on one line.
    pub rule: String,
    /// Its priority.
    pub priority: Priority,
    /// The pod's name.
    pub pod: String,
    /// When a member received it, or when the report says it happened.
    pub at: Timestamp,
}

impl Priority {
    /// regraft keeps no event below this one. Falco reports lower ones all day.
    pub const LOWEST_KEPT: Self = Self::Warning;

    /// The figure that a playbook compares with its threshold.
    #[must_use]
    pub const fn severity(self) -> Ratio {
        Ratio::percent(match self {
            Self::Debug => 0,
            Self::Informational => 10,
            Self::Notice => 30,
            Self::Warning => 50,
            Self::Error => 70,
            Self::Critical => 90,
            Self::Alert => 95,
            Self::Emergency => 100,
        })
    }
}

impl SecurityEvent {
    /// Whether it is too old to count.
    #[must_use]
    pub fn has_expired(&self, now: Timestamp) -> bool {
        now >= self.at.plus(LIFETIME)
    }

    fn repeats(&self, other: &Self) -> bool {
        (&self.rule, &self.pod) == (&other.rule, &other.pod)
    }
}

/// A rule's name, safe to replicate and to quote between backticks.
fn rule_name(text: &str) -> String {
    let line = one_line(&text.replace(['`', '"', '\\'], "'"));
    truncate(&redact(&line), MAX_RULE_BYTES)
}
