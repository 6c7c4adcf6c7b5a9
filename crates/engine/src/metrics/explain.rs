//! Explains a failure from metrics, for the text of a page.

use super::Metrics;
use crate::Sources;
use regraft_model::{ClusterName, Incident, ObjectKey, Timestamp};
use regraft_signals::metrics::figure;
use regraft_signals::monitor::OwnReading;
use std::collections::BTreeSet;

/// Most custom metrics that a page names. More would add nothing.
const NAMED_MAX: usize = 3;

impl Metrics {
    /// The likeliest cause and the harmful custom metrics, in this member's clusters.
    pub(crate) fn explain(
        &self,
        sources: &Sources,
        now: Timestamp,
        incident: &Incident,
    ) -> Vec<String> {
        let findings = incident.targets.iter().flat_map(|(cluster, all)| {
            let workloads = all.iter().map(|finding| &finding.symptom.workload);
            workloads.map(move |workload| (cluster, workload))
        });
        let signals = incident.signals.iter().flat_map(|(cluster, all)| {
            let workloads = all.iter().map(|signal| &signal.workload);
            workloads.map(move |workload| (cluster, workload))
        });
        let affected: BTreeSet<_> = findings.chain(signals).collect();
        let harmful = affected.into_iter().flat_map(|(cluster, workload)| {
            let measured = self.measured.get(cluster);
            let patience = sources.patience(cluster);
            let own = measured.map(|measured| measured.monitor.own(workload, now, patience));
            let own = own.into_iter().flatten().filter(|reading| reading.hurts);
            own.map(|reading| describe(cluster, workload, &reading))
                .collect::<Vec<_>>()
        });
        let cause = self.cause(incident).into_iter();
        cause.chain(harmful.take(NAMED_MAX)).collect()
    }

    fn cause(&self, incident: &Incident) -> Option<String> {
        let mut clusters = incident.targets.iter().filter(|(_, all)| !all.is_empty());
        clusters.find_map(|(cluster, findings)| {
            let began = findings.iter().map(|finding| finding.since).min()?;
            let failing = findings
                .iter()
                .map(|finding| &finding.symptom.workload)
                .collect();
            self.measured.get(cluster)?.monitor.cause(began, &failing)
        })
    }
}

fn describe(cluster: &ClusterName, workload: &ObjectKey, own: &OwnReading) -> String {
    let (name, value) = (&own.name, figure(own.value));
    let usual = own.usual.map_or_else(String::new, |band| {
        format!(", usually {} to {}", figure(band.low), figure(band.high))
    });
    format!(
        "{name} of {}/{} in {cluster} is {value}{usual}",
        workload.namespace, workload.name
    )
}
