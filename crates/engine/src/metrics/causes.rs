//! What metrics say of a failure, for people who are woken by it.

use super::Metrics;
use crate::Sources;
use regraft_model::{ClusterName, Incident, ObjectKey, Timestamp};
use regraft_signals::metrics::figure;
use regraft_signals::monitor::OwnReading;
use std::collections::BTreeSet;

/// Most metrics of people's own that are named: more of them say the same.
const NAMED_MAX: usize = 3;

impl Metrics {
    /// The likeliest cause, and the metrics of people's own that hurt, in the clusters that this member works in.
    pub(crate) fn explain(
        &self,
        sources: &Sources,
        now: Timestamp,
        incident: &Incident,
    ) -> Vec<String> {
        let findings = incident.targets.iter().flat_map(|(cluster, all)| {
            let workloads = all.iter().map(|it| &it.symptom.workload);
            workloads.map(move |it| (cluster, it))
        });
        let signals = incident.signals.iter().flat_map(|(cluster, all)| {
            let workloads = all.iter().map(|it| &it.workload);
            workloads.map(move |it| (cluster, it))
        });
        let concerned: BTreeSet<_> = findings.chain(signals).collect();
        let hurting = concerned.into_iter().flat_map(|(cluster, workload)| {
            let measured = self.measured.get(cluster);
            let own = measured.map(|it| it.monitor.own(workload, now, sources.patience(cluster)));
            let own = own.into_iter().flatten().filter(|it| it.hurts);
            own.map(|it| describe(cluster, workload, &it))
                .collect::<Vec<_>>()
        });
        let cause = self.cause(incident).into_iter();
        cause.chain(hurting.take(NAMED_MAX)).collect()
    }

    fn cause(&self, incident: &Incident) -> Option<String> {
        let mut clusters = incident.targets.iter().filter(|(_, all)| !all.is_empty());
        clusters.find_map(|(cluster, findings)| {
            let began = findings.iter().map(|it| it.since).min()?;
            let failing = findings.iter().map(|it| &it.symptom.workload).collect();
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
