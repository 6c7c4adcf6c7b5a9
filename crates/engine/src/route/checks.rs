//! Routes the runs of synthetic checks, and queues the targets whose impact has changed.

use crate::Engine;
use crate::assess::has_news;
use regraft_model::checks::CheckRuns;
use regraft_model::config::MetricsSpec;
use regraft_model::{ClusterName, Timestamp};

impl Engine {
    pub(super) fn checked(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        reading: Vec<CheckRuns>,
    ) {
        let statuses = Vec::from_iter(self.state.statuses_in(cluster));
        let Some(measured) = self.metrics.of_source(cluster, spec) else {
            return;
        };
        let checks = &mut measured.checks;
        checks.take(now, self.sources.patience(cluster), reading, &statuses);
        self.enqueue_changed_signals(now, cluster, has_news);
        self.enqueue_changed_sight(now, cluster);
    }
}
