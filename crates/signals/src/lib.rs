//! Analyses metrics over time: anomalies, memory leaks, forecasts and root causes.
//!
//! ```text
//! metrics of a cluster ── monitor::Monitor ──> Signal (a surge of load, its end), and baselines
//! metrics of a service ── metrics::Watch ──> Verdict (unknown, normal, anomalous with evidence)
//! memory of a pod ── leak::Detector ──> Verdict (a leak since when, and when it is out of memory)
//! a request rate ── forecast::Forecaster ──> Forecast (points and bands ahead) ── scale_hint ──> replicas
//! two windows of all services ── rank::rank ──> Ranking (suspects with evidence for and against)
//! ```
//!
//! It reports findings, and never chooses an action. It reads no clock.

mod error;
pub mod failover;
pub mod forecast;
pub mod leak;
pub mod metrics;
pub mod monitor;
pub mod rank;

#[cfg(test)]
mod tests;

pub use error::{Error, Stored};
