//! States of workloads over time: what fails, and since when.
//!
//! ```text
//! WorkloadView (live objects) ── Release ──> Symptom (seen now, with redacted evidence), Proof, Holdup
//! Symptom ── Dwell::observe_release ──> Held { since, Pending | Confirmed }
//! WorkloadView, Runs of before a change ──> whether what fails ran with it
//! WorkloadView, Census (nodes, Services, other pods) ── clues ──> evidence for and against each cause
//! WorkloadView, Census, other objects ── notices ──> signals that only a person can answer
//! tails of logs ── logs ──> last words, failing calls, errors that only new pods print
//! runs of synthetic checks ── checks ──> the workloads that they call, and whether their failures prove harm
//! answers of Alertmanagers ── alerts ──> the alerts of a workload, and the silences that hold its repair
//! ```
//!
//! It says what fails, since when, and what points to a cause, but never what to do. It reads no clock, and only the time in
//! which a failure was watched counts towards its confirmation: unknown is not unhealthy (I7).

pub mod alerts;
mod census;
pub mod checks;
pub mod claims;
pub mod clues;
mod container;
mod dwell;
mod endpoints;
mod evidence;
pub mod experiment;
mod holdup;
pub mod logs;
mod memory;
pub mod nodes;
pub mod notices;
mod parking;
mod parts;
mod readiness;
mod release;
mod runs;
pub mod security;
mod symptom;
mod thrash;
mod view;
mod warnings;

#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use census::Downtime as Outage;
pub use census::{Census, Downtime};
pub use dwell::{Confirmation, Dwell, Held};
pub use endpoints::{selector, selects_nothing};
pub use memory::{Killed, killed_for_memory};
/// `regraft_signals` judges metrics. These paths stay for compatibility.
pub use regraft_signals::{Error, Stored, forecast, leak, metrics};
pub use release::{Proof, Release};
pub use runs::Runs;
pub use thrash::Swings;
pub use view::{WorkloadView, is_live, is_ready};

use regraft_model::Seconds;

/// How long a crash loop may look well before it is over: kubelet's shortest back-off, during which a container
/// that was just started again runs and may even be ready.
pub const CRASH_LOOP_GRACE: Seconds = Seconds(10);
