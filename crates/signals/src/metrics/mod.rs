//! Anomaly detection for the metrics of a service.
//!
//! ```text
//! values of one moment ─> Baseline of each metric ─ residuals in its own units ─> anomaly score of each
//!                          levels, season, scales                                     │ mean of the highest quarter
//!                                                                                     ▼
//! Verdict + evidence <─ alarm policy <─ surprise: how rare is that? <─ Tail: distribution of the service's score
//!  suspicion, or alarm       └─ no alarm for a daily recurrence, or soon after a rollout
//!
//! compare: old against new         change_point: since when
//! ```
//!
//! It makes one pass in bounded memory, and uses no later samples. The acceptable false alarm rate sets the threshold.

mod alarm;
mod baseline;
mod bounds;
mod cadence;
pub mod change_point;
mod chart;
pub mod compare;
mod decay;
mod forest;
mod level;
mod maturity;
mod period;
mod prior;
mod ranks;
mod recurrence;
mod scale;
mod season;
mod settings;
mod step_size;
mod stored;
mod summary;
mod tail;
mod units;
mod verdict;
mod watch;

#[cfg(test)]
mod tests;

pub use baseline::{Band, Feature};
pub use chart::{CHART_POINTS_MAX, CHART_TOLD_MAX, Chart, Point, Told};
pub use forest::{FOREST_BYTES_MAX, ForestWatch};
pub use maturity::Maturity;
pub use settings::{Settings, Threshold};
pub use stored::FORMAT;
pub(crate) use summary::{CARRIED_DAYS_MAX, CarriedDay, CarriedShape};
pub use summary::{CARRIED_ENTRY, ENTRY_BYTES_MAX, SERVICE_ENTRY, SUMMARY_FORMAT, Summary};

pub use regraft_model::figures::figure;
pub(crate) use units::against_usual;
pub use verdict::{Anomaly, Episode, Grade, MetricEvidence, Restraint, Unknown, Verdict};
pub use watch::{BYTES_PER_METRIC_MAX, Learning, METRICS_MAX, NAME_BYTES_MAX, Watch};
