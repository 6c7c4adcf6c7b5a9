//! The clusters and the sources whose evidence counts for an incident.

use super::Step;
use regraft_model::ClusterName;
use regraft_model::sight::EvidenceSource;

impl Step<'_> {
    /// The sources that must show the end of the incident's failure.
    pub(super) fn sources_of_failure(&self) -> &'static [EvidenceSource] {
        let mut findings = self.incident.targets.values().flatten();
        let is_measured = findings.any(|finding| match &finding.outage {
            Some(blame) => blame.impact.kind.needs_metrics(),
            None => finding.symptom.class.is_measured(),
        });
        if is_measured {
            &[EvidenceSource::Cluster, EvidenceSource::Metrics]
        } else {
            &[EvidenceSource::Cluster]
        }
    }

    /// The incident's clusters, without those that are away.
    pub(super) fn clusters_in_sight(&self) -> impl Iterator<Item = &ClusterName> {
        self.incident
            .targets
            .keys()
            .filter(|cluster| !self.is_away(cluster))
    }

    /// Whether a cluster is left out of a verdict: it is away, and another one of the incident is not.
    pub(super) fn skips(&self, cluster: &ClusterName) -> bool {
        self.is_away(cluster) && self.clusters_in_sight().next().is_some()
    }

    fn is_away(&self, cluster: &ClusterName) -> bool {
        self.incident
            .goes_on_without(self.status_in(cluster), self.now)
    }
}
