//! The result of a ranking.

use super::kind::Kind;

/// All services, the likeliest cause first.
#[derive(Clone, Debug, PartialEq)]
pub struct Ranking {
    /// Whether the first is worth naming. The order is there in any case.
    pub verdict: Verdict,
    /// Every service of the input.
    pub suspects: Vec<Suspect>,
}

/// Whether the ranking names a cause.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    /// The first suspect stands out.
    Named,
    /// No cause can be named.
    Unknown {
        /// What is missing.
        why: Why,
    },
}

/// Why no cause is named.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Why {
    /// No metric of any service has enough samples in both windows.
    TooFewSamples {
        /// Samples that a normal window needs.
        normal: usize,
    },
    /// Nothing moved by much more than it always does.
    NothingStandsOut {
        /// Score of the first suspect.
        score: f64,
        /// Score that is needed.
        needed: f64,
    },
    /// The evidence fits the second suspect as well as the first.
    CannotTellApart {
        /// Scores of both.
        first: f64,
        /// Score of the second.
        second: f64,
    },
}

/// A service with the evidence for and against it.
#[derive(Clone, Debug, PartialEq)]
pub struct Suspect {
    /// [`super::Service::name`].
    pub service: String,
    /// Sum of the strengths, its own and those that it explains; 0 without evidence. Only fit for comparing within a
    /// ranking.
    pub score: f64,
    /// Metrics that point to it, strongest first.
    pub evidence: Vec<Evidence>,
    /// Services whose evidence it explains.
    pub explains: Vec<String>,
    /// Seconds since it was changed, if it was not long before.
    pub changed_ago_s: Option<f64>,
    /// The evidence that it is not the cause.
    pub against: Vec<Against>,
}

/// A metric that moved.
#[derive(Clone, Debug, PartialEq)]
pub struct Evidence {
    /// [`super::Metric::name`].
    pub metric: String,
    /// Its kind.
    pub kind: Kind,
    /// How its figures are to be read.
    pub reading: Reading,
    /// Median of the normal window.
    pub normal: f64,
    /// Median of the anomalous window, of those samples that belong to the incident.
    pub anomalous: f64,
    /// The difference in units of the metric's normal variation, minus earlier drift and the shift that most services share.
    pub shift: f64,
    /// Its weight: 0 for a usual shift, growing with the logarithm of the shift.
    pub strength: f64,
}

/// How figures of a metric are to be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reading {
    /// As measured.
    Value,
    /// The share that does not succeed, 0 to 1.
    FailingShare,
    /// Packets sent per packet received.
    PerReceived,
}

/// A reason to look elsewhere.
#[derive(Clone, Debug, PartialEq)]
pub enum Against {
    /// Another service explains its evidence.
    Explained {
        /// That service.
        by: String,
        /// Which part of the evidence, 0 to 1.
        share: f64,
    },
    /// A metric was like this right before the incident.
    WasSoBefore {
        /// The metric's name.
        metric: String,
    },
    /// A metric moved likewise in most services.
    HappensToMost {
        /// The metric's name.
        metric: String,
    },
}
