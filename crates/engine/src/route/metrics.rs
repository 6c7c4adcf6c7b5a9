//! Routes metrics to their monitors, and queues the targets whose signals have changed.

use crate::assess::has_news;
use crate::metrics::{Backends, Nearby, name_after_workloads, signals, top_suspects, workloads_of};
use crate::{Effect, Engine, Feature, ObservedCluster, Rendered, Target};
use regraft_model::config::MetricsSpec;
use regraft_model::impact::ImpactKind;
use regraft_model::measure::{Call, Counts, Sample, Series};
use regraft_model::{ClusterName, Health, ObjectKey, Timestamp};
use regraft_signals::monitor::{CountContext, Moment, Workload};
use std::collections::BTreeMap;

impl Engine {
    /// Requests the metrics of the clusters in which this member works.
    pub(crate) fn measure(&mut self, now: Timestamp) {
        let (state, sources) = (&self.state, &self.sources);
        for cluster in self
            .metrics
            .measure(state, sources, &self.cache, now, &mut self.out)
        {
            let workloads = self.measured_workloads(now, &cluster);
            let measured = self.metrics.measured.get(&cluster);
            let request = measured.and_then(|measured| measured.request(now, cluster, &workloads));
            self.out.effects.extend(request);
        }
    }

    pub(super) fn measured(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        moment: Moment,
        outcome: Result<Vec<Series>, String>,
    ) {
        let outcome = outcome.map(|mut series| {
            name_after_workloads(self.facts(now), cluster, &mut series);
            self.name_after_backends(now, cluster, &mut series);
            (series, self.measured_workloads(now, cluster))
        });
        let Some(measured) = self.metrics.of_source(cluster, spec) else {
            return;
        };
        let has_failed = outcome.is_err();
        match outcome {
            Ok((series, workloads)) => {
                let patience = self.sources.patience(cluster);
                measured.monitor.take(&series, moment, patience, &workloads);
                if moment != Moment::Past {
                    let readings = &mut measured.readings;
                    readings.take((now, spec.interval), (&series, moment), &workloads);
                    readings.follow_callers(self.state.measured_in(cluster));
                }
                measured.log_anomalies(cluster, &mut self.out);
                measured.problem.clear();
            }
            Err(problem) => measured.problem = problem,
        }
        if moment != Moment::Past {
            let suspects = top_suspects(self.facts(now), cluster);
            if let Some(measured) = self.metrics.of_source(cluster, spec) {
                measured.focus(cluster, suspects, &mut self.out);
            }
        }
        self.enqueue_changed_signals(now, cluster, |target| {
            !(has_failed && is_unmeasured(target))
        });
        self.enqueue_changed_sight(now, cluster);
    }

    pub(super) fn measured_own(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        series: &[Series<String>],
    ) {
        let mut series = series.to_vec();
        name_after_workloads(self.facts(now), cluster, &mut series);
        let workloads = self.measured_workloads(now, cluster);
        if let Some(measured) = self.metrics.of_source(cluster, spec) {
            let queries = spec.custom_queries();
            measured.monitor.take_own(&queries, &series, &workloads);
        }
    }

    pub(super) fn measured_calls(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        mut series: Vec<Series<Call>>,
    ) {
        name_after_workloads(self.facts(now), cluster, &mut series);
        let targets = self.state.my_targets_in(cluster);
        let rendered = targets.filter_map(|key| self.facts(now).target(key).base());
        let callers = Vec::from_iter(rendered.flat_map(crate::metrics::workloads).cloned());
        if let Some(measured) = self.metrics.of_source(cluster, spec)
            && let Some(observed) = self.cache.observed.get(cluster)
        {
            let has_service =
                |namespace: &str, name: &str| observed.census.has_service(namespace, name);
            measured
                .calls
                .take(series, spec.interval, &callers, has_service);
            self.enqueue_changed_signals(now, cluster, has_news);
        }
    }

    /// Replaces the names of Services and routes in a proxy's series by those of their workloads.
    fn name_after_backends(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        series: &mut [Series],
    ) {
        if series.iter().all(|one| one.service().is_none()) {
            return;
        }
        let mut backends = Backends::default();
        for key in Vec::from_iter(self.state.my_targets_in(cluster).cloned()) {
            if let Some(rendered) = self.facts(now).target(&key).base() {
                backends.add(&rendered.objects);
            }
            self.tidy(cluster);
        }
        if let Some(measured) = self.metrics.measured.get_mut(cluster) {
            measured.aliases = backends.aliases();
            measured.lacks_namespaces |= series.iter().any(|one| one.namespace.is_empty());
        }
        backends.add_reported(&Vec::from_iter(self.state.statuses_in(cluster)));
        backends.rename(series);
    }

    pub(super) fn counted(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        mut all: Vec<Counts>,
    ) {
        if !self.state.supports(Feature::Onsets) {
            return;
        }
        let statuses = Vec::from_iter(self.state.statuses_in(cluster));
        let known = self.metrics.measured.get(cluster);
        let mut backends = known
            .map(|measured| measured.aliases.clone())
            .unwrap_or_default();
        let shared = backends.add_reported(if all.is_empty() { &[] } else { &statuses });
        for counts in &mut all {
            name_after_workloads(self.facts(now), cluster, &mut counts.series);
            backends.rename_counts(counts);
        }
        let Some(measured) = self.metrics.of_source(cluster, spec) else {
            return;
        };
        measured.nearby = Nearby::of(&statuses, measured.counters.proxies(), now);
        let own = statuses
            .iter()
            .filter(|status| !all.is_empty() && self.state.owns(&status.key));
        let own = own.filter_map(|status| {
            Some((status, self.sources.application(&status.key.application)?))
        });
        let (blamed, mut workloads) = (self.state.blamed_impacts(cluster), BTreeMap::new());
        for (status, application) in own {
            workloads.extend(status.traffic.services.iter().map(|service| {
                let context = CountContext {
                    namespace: &service.workload.namespace,
                    confirm_for: application.policy.confirm_for,
                    releases: measured.nearby.changes(&service.workload.namespace),
                    blamed: blamed.get(&service.workload).copied(),
                    shares_address: shared.contains(&service.workload),
                    probes: measured
                        .monitor
                        .probes(&service.workload, &(now..Timestamp(now.0 + 1)))
                        .unwrap_or_default(),
                    is_failing: service
                        .impact
                        .as_ref()
                        .is_some_and(|impact| impact.kind == ImpactKind::Errors),
                };
                (&service.workload, context)
            }));
        }
        all.iter()
            .for_each(|counts| measured.counters.take(counts, &workloads));
        if !all.is_empty() {
            let graph = regraft_remedy::Graph::of(statuses.clone());
            measured.reached = graph.reached_by_requests();
            // A service that loses its last caller does not become a worker.
            let services = statuses.iter().flat_map(|status| &status.traffic.services);
            let known =
                services.flat_map(|service| service.addresses.intersection(&measured.called));
            measured.called = graph.called().chain(known).cloned().collect();
        }
        let namespaces = measured.nearby.focus(&statuses, now);
        if namespaces != measured.counted_closely {
            measured.counted_closely.clone_from(&namespaces);
            self.out.push(Effect::CountClosely {
                cluster: cluster.clone(),
                namespaces,
            });
        }
        self.enqueue_changed_signals(now, cluster, |target| {
            let mut services = target
                .reported()
                .into_iter()
                .flat_map(|status| &status.traffic.services);
            services.any(|service| {
                all.iter()
                    .any(|counts| counts.namespaces.contains(&service.workload.namespace))
            }) && has_news(target)
        });
    }

    pub(super) fn measured_closely(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        samples: &[Sample],
    ) {
        if let Some(measured) = self.metrics.of_source(cluster, spec) {
            let suspects = measured.take_closely(now, samples);
            let has_suspect =
                |rendered: &Rendered| suspects.iter().any(|key| rendered.inputs.contains_key(key));
            self.enqueue_changed_signals(now, cluster, |target| {
                target.base().is_some_and(has_suspect)
            });
        }
    }

    pub(super) fn surveyed(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        samples: &[Sample],
    ) {
        if let Some(measured) = self.metrics.of_source(cluster, spec)
            && let Some(observed) = self.cache.observed.get(cluster)
            && measured.take_survey(now, spec.interval, samples, observed)
        {
            self.enqueue_changed_signals(now, cluster, |_| true);
        }
    }

    /// Queues the targets that have lost metrics, or have got them back.
    pub(super) fn enqueue_changed_sight(&mut self, now: Timestamp, cluster: &ClusterName) {
        let facts = self.facts(now);
        let changed = self
            .state
            .my_targets_in(cluster)
            .filter(|key| crate::sight::has_news(facts.target(key)));
        let changed = Vec::from_iter(changed.cloned());
        self.out.queue.targets.extend(changed);
    }

    /// Queues the selected targets whose signals differ from their status.
    pub(super) fn enqueue_changed_signals(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        is_selected: impl Fn(Target<'_>) -> bool,
    ) {
        let selected = self
            .state
            .my_targets_in(cluster)
            .filter(|key| is_selected(self.facts(now).target(key)));
        for key in Vec::from_iter(selected.cloned()) {
            let target = self.facts(now).target(&key);
            let reported = target.reported().and_then(|status| status.signals.as_ref());
            let has_impact_news = target.state.supports(Feature::Impact) && has_news(target);
            if reported != signals(target).as_ref() || has_impact_news {
                self.out.queue.targets.insert(key);
            }
            self.tidy(cluster);
        }
    }

    /// The workloads of a cluster, as the monitor needs them.
    pub(super) fn measured_workloads(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
    ) -> BTreeMap<ObjectKey, Workload> {
        let autoscalers = self
            .cache
            .observed
            .get(cluster)
            .map(ObservedCluster::autoscalers);
        let autoscalers = autoscalers.unwrap_or_default();
        let mut all = BTreeMap::new();
        for target in Vec::from_iter(self.state.my_targets_in(cluster).cloned()) {
            all.extend(workloads_of(self.facts(now).target(&target), &autoscalers));
            self.tidy(cluster);
        }
        all
    }
}

/// Whether a healthy target has neither metrics that could go stale nor a schedule. A failed query changes nothing for it.
fn is_unmeasured(target: Target<'_>) -> bool {
    let (Some(status), Some(rendered)) = (target.reported(), target.base()) else {
        return false;
    };
    let mut workloads = crate::metrics::workloads(rendered);
    let knows = |key: &ObjectKey| {
        target
            .measured
            .is_some_and(|measured| measured.monitor.knows(key))
    };
    status.health == Health::Healthy
        && status.signals.is_none()
        && status
            .traffic
            .services
            .iter()
            .all(|service| service.impact.is_none() && service.failing_calls.is_empty())
        && rendered.application.policy.scaling.schedules.is_empty()
        && !workloads.any(knows)
}
