//! The input of a ranking.

/// A normal and an anomalous window of all metrics, with their context.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Input {
    /// The times of the normal samples in seconds since 1970, in any order. Samples right before the incident distinguish drift
    /// from onset; without times the whole window counts alike.
    pub normal_times_s: Vec<i64>,
    /// When the anomalous samples were taken, seconds since 1970, ascending.
    pub anomalous_times_s: Vec<i64>,
    /// The services that may be to blame.
    pub services: Vec<Service>,
    /// The call graph. Cycles and unknown names do no harm.
    pub calls: Vec<Call>,
    /// Recent changes.
    pub changes: Vec<RecentChange>,
    /// Where the failure was noticed.
    pub symptom: Option<Symptom>,
}

/// A service, or one of its replicas.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Service {
    /// Unique in the input; a duplicate is ranked twice.
    pub name: String,
    /// The workload that it is a replica of. Calls and changes may name this instead.
    pub workload: Option<String>,
    /// Its metrics.
    pub metrics: Vec<Metric>,
}

/// Samples of one metric; counters as rates. NaN and infinities are missing samples.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Metric {
    /// Its name in the monitoring system. Its words (latency, error, cpu, ...) decide its kind. Metrics of the same name are
    /// compared between services.
    pub name: String,
    /// One sample for each of [`Input::normal_times_s`].
    pub normal: Vec<f64>,
    /// One sample for each of [`Input::anomalous_times_s`]; empty when it vanished.
    pub anomalous: Vec<f64>,
}

/// A call from one service to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The caller's name or workload.
    pub caller: String,
    /// The callee's name or workload.
    pub callee: String,
}

/// A change to a service.
#[derive(Clone, Debug, PartialEq)]
pub struct RecentChange {
    /// The changed service's name or workload.
    pub service: String,
    /// Seconds from the change to the start of the anomalous window; negative when it came later.
    pub ago_s: f64,
}

/// A metric that the failure was noticed by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symptom {
    /// [`Service::name`].
    pub service: String,
    /// [`Metric::name`].
    pub metric: String,
}

impl Service {
    pub(super) fn is(&self, name: &str) -> bool {
        self.name == name || self.workload.as_deref() == Some(name)
    }
}
