//! Routes the runs of synthetic checks, and queues the targets whose impact has changed.

use crate::assess::has_news;
use crate::{Engine, Level};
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
        let was_failing = checks.failing_with_prober().is_some();
        checks.take(now, self.sources.patience(cluster), reading, &statuses);
        if !was_failing && let Some(check) = checks.failing_with_prober() {
            let message = format!(
                "{check} is failing, and so are all other checks of its prober; regraft reverts nothing because of them, and verifies no release of the checked workloads; check the prober's network, DNS and the ingress controller"
            );
            self.out.log(Level::Warning, cluster.as_str(), message);
        }
        self.enqueue_changed_signals(now, cluster, has_news);
    }
}
