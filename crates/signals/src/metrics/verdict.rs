//! The verdict on a sample, and its evidence.

use super::baseline::{Band, Feature, RECENT_SAMPLES, USUAL_SAMPLES};
use super::units::against_usual;
use regraft_model::Timestamp;
use regraft_model::figures::{figure, percent};
use std::fmt;

/// Features shown for each metric. The others add little.
const FEATURES_SHOWN: usize = 2;
/// Metrics named in a summary.
const METRICS_SHOWN: usize = 2;
/// Displayed odds are capped at this surprise: one in 500 million.
const SURPRISE_SHOWN: f64 = 20.0;

/// The verdict on a service at one time.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    /// No verdict is possible: the service is neither healthy nor unhealthy.
    Unknown(Unknown),
    /// Normal.
    Usual {
        /// Minus the natural logarithm of the probability of a score this high.
        surprise: f64,
    },
    /// Anomalous enough to report.
    Strange(Box<Anomaly>),
}

/// Why no verdict is possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unknown {
    /// Fewer samples than a baseline needs.
    TooLittleData {
        /// Samples so far.
        have: u32,
        /// Samples needed.
        need: u32,
    },
    /// Samples have just come back after a gap.
    Gap {
        /// Samples until there is a verdict again.
        settling: u32,
    },
    /// The sample is a duplicate or older than the newest one, and was ignored.
    OutOfOrder,
    /// No metric has a number at this time.
    NoNumbers,
    /// Every metric is nearly constant, so none has a scale.
    NeverChanged,
}

/// Whether an anomaly is new.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Episode {
    /// It begins with this sample.
    Begins,
    /// It was suspected before, and is an alarm from this sample on.
    Rises,
    /// It began before.
    GoesOn,
}

/// The severity of an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Grade {
    /// Supporting evidence, too weak to page anybody.
    Suspicion,
    /// Rare enough to page somebody. The episode stays an alarm until it ends.
    Alarm,
}

/// What keeps a suspicion from becoming an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restraint {
    /// It was as anomalous at this time on other days.
    Recurs,
    /// The service was rolled out a short time ago: its new pods are compared with the old ones instead.
    RolledOut,
}

/// An anomaly with its evidence.
#[derive(Clone, Debug, PartialEq)]
pub struct Anomaly {
    /// Whether it is new.
    pub episode: Episode,
    /// Its severity.
    pub grade: Grade,
    /// Why it is no alarm although it is rare enough; none for an alarm.
    pub restraint: Option<Restraint>,
    /// Since when.
    pub since: Timestamp,
    /// The time of the sample.
    pub at: Timestamp,
    /// The mean surprise of the last samples: minus the natural logarithm of their probability.
    pub surprise: f64,
    /// The surprise it takes for an alarm.
    pub threshold: f64,
    /// The most anomalous metrics, highest score first.
    pub metrics: Vec<MetricEvidence>,
}

/// The evidence from one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct MetricEvidence {
    /// Name.
    pub metric: String,
    /// The value, in the metric's unit.
    pub observed: f64,
    /// The previous value; none after a gap. A report rests on two samples, and the first may be the more anomalous.
    pub before: Option<f64>,
    /// The normal range.
    pub band: Band,
    /// The anomaly score, in units of this metric's usual variation.
    pub strangeness: f64,
    /// The signed score of each feature, largest first.
    pub features: Vec<(Feature, f64)>,
}

impl Verdict {
    /// The grade of an episode that begins or rises with this sample.
    #[must_use]
    pub fn told(&self) -> Option<Grade> {
        match self {
            Self::Strange(anomaly) if anomaly.episode != Episode::GoesOn => Some(anomaly.grade),
            Self::Strange(_) | Self::Usual { .. } | Self::Unknown(_) => None,
        }
    }

    /// The verdict in one plain sentence. `Display` gives its statistics.
    #[must_use]
    pub fn summary(&self) -> String {
        match self {
            Self::Unknown(why) => why.to_string(),
            Self::Usual { .. } => "normal".to_owned(),
            Self::Strange(anomaly) => anomaly.summary(),
        }
    }
}

impl Anomaly {
    fn summary(&self) -> String {
        let outside = self
            .metrics
            .iter()
            .filter(|metric| !(metric.band.low..=metric.band.high).contains(&metric.observed));
        let mut parts = Vec::from_iter(
            outside
                .take(METRICS_SHOWN)
                .map(|metric| against_usual(&metric.metric, metric.observed, metric.band)),
        );
        if parts.is_empty() {
            parts.push(
                "its metrics were unusual a moment ago, and are back in their usual ranges"
                    .to_owned(),
            );
        }
        parts.extend(
            self.restraint
                .map(|restraint| format!("regraft raises no alarm, because {restraint}")),
        );
        parts.join("; ")
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(why) => write!(f, "unknown: {why}"),
            Self::Usual { surprise } => {
                write!(
                    f,
                    "normal: {} of normal samples score at least this high",
                    percent(libm::exp(-surprise.max(0.0)))
                )
            }
            Self::Strange(anomaly) => write!(f, "{anomaly}"),
        }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Recent => write!(f, "the last {RECENT_SAMPLES} samples"),
            Self::Usual => write!(f, "the last {USUAL_SAMPLES} samples"),
            Self::Change => f.write_str("the samples just before"),
            Self::Season => f.write_str("the samples at this time on other days"),
        }
    }
}

impl fmt::Display for Grade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Suspicion => "suspicion",
            Self::Alarm => "alarm",
        })
    }
}

impl fmt::Display for Restraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Recurs => "the same anomaly occurred at this time on other days",
            Self::RolledOut => "the service was rolled out a short time ago",
        })
    }
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLittleData { have, need } => {
                write!(f, "regraft has {have} of the {need} samples that it needs")
            }
            Self::Gap { settling } => {
                write!(
                    f,
                    "the metrics had a gap; regraft waits for {settling} more samples"
                )
            }
            Self::OutOfOrder => {
                f.write_str("the newest sample came late or twice, so regraft skipped it")
            }
            Self::NoNumbers => f.write_str("no metric has a value"),
            Self::NeverChanged => f.write_str(
                "its metrics have never changed, so regraft cannot tell what is unusual",
            ),
        }
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} since {} (for {}s). Such values are expected once in {} samples; the alarm's threshold is once in {}. The alarm ends when the metrics are normal",
            self.grade,
            self.since.to_rfc3339(),
            self.at.millis_since(self.since) / 1000,
            odds(self.surprise),
            odds(self.threshold),
        )?;
        if let Some(restraint) = self.restraint {
            writeln!(f, "  no alarm: {restraint}")?;
        }
        for metric in &self.metrics {
            write!(f, "{metric}")?;
        }
        Ok(())
    }
}

impl fmt::Display for MetricEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "  {}",
            against_usual(&self.metric, self.observed, self.band)
        )?;
        if let Some(before) = self.before {
            write!(f, "; the previous sample was {}", figure(before))?;
        }
        for (feature, size) in self.features.iter().take(FEATURES_SHOWN) {
            let side = if *size < 0.0 { "below" } else { "above" };
            write!(
                f,
                "; it is {side} the typical value of {feature}, by {:.1} times the usual variation",
                size.abs()
            )?;
        }
        writeln!(f)
    }
}

/// Formats the N of "one in N".
fn odds(surprise: f64) -> String {
    let odds = libm::exp(surprise.clamp(0.0, SURPRISE_SHOWN));
    let round = |to: f64| libm::round(odds / to) * to;
    match odds {
        ..100.0 => format!("{odds:.0}"),
        ..10_000.0 => format!("{:.0}", round(10.0)),
        ..1e6 => format!("{:.0} thousand", odds / 1e3),
        _ => format!("{:.0} million", odds / 1e6),
    }
}
