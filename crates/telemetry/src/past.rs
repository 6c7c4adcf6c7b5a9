//! Reads a stretch of the past for a backtest: raw counts, and the starts and failures of pods.

use crate::counts::Reading;
use crate::prometheus::{Prometheus, range_path};
use crate::replicas::LastAnswers;
use crate::{Error, Range, answer, names, query};
use regraft_model::measure::{Counted, LONGEST_SCRAPE, Series};
use regraft_model::{Seconds, Timestamp};
use std::collections::BTreeSet;

/// Their values are times: from cAdvisor, kube-state-metrics and Prometheus' client libraries.
/// Each has the container that it counts for, unless its label says that.
const STARTS: [(&str, Option<&str>); 4] = [
    ("container_start_time_seconds", None),
    ("kube_pod_start_time", Some("")),
    ("kube_pod_status_ready_time", Some(PodSeries::READY)),
    ("process_start_time_seconds", Some("(process)")),
];
const WAITING: [&str; 2] = [
    "kube_pod_container_status_waiting_reason",
    "kube_pod_init_container_status_waiting_reason",
];
const FAILURES: &str =
    "CrashLoopBackOff|ErrImagePull|ImagePullBackOff|InvalidImageName|CreateContainer(Config)?Error";

/// The values of one pod, or of one of its containers.
#[derive(Clone, Debug, Default)]
pub struct PodSeries {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub pod: String,
    /// Empty for the pod as a whole.
    pub container: String,
    /// Why a container waits.
    pub reason: String,
    /// Oldest first.
    pub values: Vec<(Timestamp, f64)>,
}

/// One part of the past.
#[derive(Debug, Default)]
pub struct PastPart {
    /// The increases of each step.
    pub counts: Vec<Series<Counted>>,
    /// The times, in seconds since 1970, at which pods and containers started or became ready.
    pub starts: Vec<PodSeries>,
    /// The minutes in which a container could not run.
    pub failures: Vec<PodSeries>,
    /// Whether kube-state-metrics ran. Without it, no failure shows.
    pub shows_failures: bool,
}

impl PodSeries {
    /// Stands for the container in the time at which a pod became ready.
    pub const READY: &str = "(ready)";
}

impl Prometheus {
    /// The raw counts of a range. It halves a range that is too much for the service.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn past_counts(
        &self,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<Vec<Series<Counted>>, Error> {
        let names = names::find(self, range).await?;
        let (mut rest, mut all) = (range.aligned(), Vec::new());
        let mut steps = rest.steps();
        while rest.steps() > 0 {
            let part = rest.first(steps);
            let mut last = LastAnswers::default();
            let mut reading = Reading::new(self, part, &mut last);
            match reading.counts(&names, namespaces).await {
                Err(error) if error.may_be_overload() && steps > 1 => steps /= 2,
                read => {
                    all.extend(read?);
                    rest = rest.after(&part);
                }
            }
        }
        Ok(all)
    }

    /// The same, with the pods of that time.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn past(
        &self,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<PastPart, Error> {
        let (counts, labels) = (self.past_counts(namespaces, range).await?, &self.labels);
        let start = Timestamp(range.start.0 - range.step.as_millis());
        let span_s = range.end.millis_since(start) / 1000;
        let end = Range {
            start: range.end,
            step: Seconds(1),
            ..range
        };
        let minutes = Range {
            start,
            step: LONGEST_SCRAPE,
            ..range
        };
        let mut part = PastPart {
            counts,
            ..PastPart::default()
        };
        for group in query::groups(namespaces) {
            let pods = format!("{labels}namespace=~\"{group}\",pod!=\"\"");
            for (name, container) in STARTS {
                let query = format!(
                    "max by(namespace,pod,container,id,uid)(max_over_time({name}{{{pods}}}[{span_s}s]))"
                );
                let mut starts = self.pod_series(&query, end).await?;
                // The label may name the exporter's container.
                for (series, container) in starts.iter_mut().zip(container.iter().cycle()) {
                    series.container = (*container).to_owned();
                }
                part.shows_failures |= name.starts_with("kube_") && !starts.is_empty();
                part.starts.extend(starts);
            }
            let waiting = WAITING.map(|name| {
                format!("max_over_time({name}{{{pods},reason=~\"{FAILURES}\"}}[1m])>0")
            });
            let query = format!("max by(namespace,pod,reason)({})", waiting.join(" or "));
            part.failures
                .extend(self.pod_series(&query, minutes).await?);
        }
        Ok(part)
    }

    async fn pod_series(&self, query: &str, range: Range) -> Result<Vec<PodSeries>, Error> {
        answer::pods(&self.place, &self.get(range_path(query, range)).await?)
    }
}
