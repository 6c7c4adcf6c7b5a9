//! What metrics say about the workloads that this member looks after.
//!
//! Expected flow: `Measure` -> `Measured` with history, oldest first, then with what is new -> signals in a target's status.
//! Guarantees: metrics that are old, or come from a source that failed since, say nothing (I7). Assumptions: the edge asks
//! again by itself.

mod breaker;
mod focus;
mod memory;
mod others;
mod resources;
mod services;
mod signals;
mod slow;
mod strain;
mod survey;
mod thrash;

pub use focus::LOOKS_AN_INTERVAL;
pub use services::{Scope, ServiceMetrics};
pub(crate) use strain::thresholds;
pub use survey::SURVEY_INTERVALS;

use crate::Engine;
use crate::effect::{Effect, Level, say};
use crate::observed::Sight;
use crate::pods::workloads;
use regraft_model::config::MetricsSpec;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::measure::Series;
use regraft_model::object::ObjectKey;
use regraft_model::time::{Seconds, Timestamp};
use regraft_signals::monitor::{Moment, Monitor, Worse};
use std::collections::{BTreeMap, BTreeSet};

/// Steps that a source may be behind before nobody can tell.
const STEPS_BEHIND: u64 = 3;
/// What metrics said longer ago says nothing of now: people live with it, or nobody measures it any more.
const FORGOTTEN: Seconds = Seconds(24 * 3600);
/// What asking takes, beside that.
const ASKING: Seconds = Seconds(10);

/// Namespaces with the applications that have workloads there.
type Namespaces = BTreeMap<String, BTreeSet<ApplicationName>>;

/// The metrics of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) monitor: Monitor,
    /// What the edge was last asked for; none once the clock was set, and moments that are known mean nothing.
    asked: Option<(MetricsSpec, Namespaces)>,
    /// Why there is nothing new; empty while there is.
    problem: String,
    /// Since when they are read.
    pub(crate) since: Timestamp,
    /// The applications whose pods follow the load that is expected.
    ahead: BTreeSet<ApplicationName>,
    /// The workloads whose metrics were unusual when they were read last: that was logged.
    unusual: BTreeSet<ObjectKey>,
    /// The workloads that the edge looks at closely.
    suspects: BTreeSet<ObjectKey>,
    survey: survey::Survey,
}

impl Measured {
    /// Where the metrics come from; none before they were asked for.
    pub(crate) fn spec(&self) -> Option<&MetricsSpec> {
        self.asked.as_ref().map(|(spec, _)| spec)
    }

    /// Logs once that the metrics of a workload are so rare that somebody should look.
    fn tell_unusual(&mut self, cluster: &ClusterName, effects: &mut Vec<Effect>) {
        let mut unusual = BTreeSet::new();
        for (workload, anomaly) in self.monitor.alarms() {
            if !self.unusual.contains(workload) {
                let evidence = anomaly.metrics.first().map(ToString::to_string);
                let evidence = evidence.unwrap_or_default();
                let told = format!("{workload}: unusual metrics: {}", evidence.trim());
                say(effects, Level::Info, cluster.as_str(), told);
            }
            unusual.insert(workload.clone());
        }
        self.unusual = unusual;
    }

    /// Has everything read again.
    pub(crate) fn begin_anew(&mut self) {
        self.asked = None;
    }
}

impl Engine {
    /// Has the metrics read of the clusters in which this member works.
    pub(crate) fn measure(&mut self, now: Timestamp, effects: &mut Vec<Effect>) {
        let mut wanted: BTreeMap<ClusterName, Namespaces> = BTreeMap::new();
        for target in self.my_targets() {
            let observed = self.observed.get(&target.cluster);
            let is_seen = observed.is_some_and(|it| matches!(it.sight, Sight::Clear { .. }));
            if let (true, Some(rendered)) = (is_seen, self.rendered.get(&target.application)) {
                let namespaces = wanted.entry(target.cluster.clone()).or_default();
                for key in workloads(rendered) {
                    let applications = namespaces.entry(key.namespace.clone()).or_default();
                    applications.insert(target.application.clone());
                }
            }
        }
        wanted.retain(|_, namespaces| !namespaces.is_empty());
        self.forget_kept(now);
        let known = self.measured.iter();
        let gone = known.filter(|(it, measured)| {
            let namespaces = wanted.get(*it).filter(|_| measured.asked.is_some());
            namespaces.is_none_or(|it| self.needs_past(measured, it))
        });
        for cluster in gone.map(|(it, _)| it.clone()).collect::<Vec<_>>() {
            if let Some(measured) = self.measured.remove(&cluster) {
                self.set_aside(now, &cluster, &measured);
            }
            effects.push(Effect::Unmeasure { cluster });
        }
        for (cluster, namespaces) in wanted {
            let spec = self.metrics_of(&cluster);
            let ahead = self.with_forecasts(&namespaces);
            let asked = Some((spec.clone(), namespaces.clone()));
            let known = self.measured.remove(&cluster);
            // What was learned may be another cluster's.
            let known = known.filter(|it| it.spec().is_none_or(|known| *known == spec));
            let mut measured = known.unwrap_or_else(|| Measured {
                monitor: self.recover(&cluster, &spec),
                since: now,
                ..Measured::default()
            });
            measured.ahead = ahead;
            if measured.asked != asked {
                measured.asked = asked;
                let workloads = self.measured_workloads(now, &cluster);
                let back = measured.monitor.reads_back(now, &workloads);
                effects.push(Effect::Measure {
                    cluster: cluster.clone(),
                    back: back.map_or(spec.history, |back| back.min(spec.history)),
                    spec,
                    namespaces,
                });
            }
            self.measured.insert(cluster, measured);
        }
    }

    /// The applications among these whose pods follow the load that is expected.
    fn with_forecasts(&self, namespaces: &Namespaces) -> BTreeSet<ApplicationName> {
        let ahead = namespaces.values().flatten().filter(|name| {
            let rendered = self.rendered.get(name);
            rendered.is_some_and(|it| it.application.policy.scaling.ahead.is_some())
        });
        ahead.cloned().collect()
    }

    /// Whether a forecast is new to an application whose metrics are known: without their past it would take days.
    fn needs_past(&self, measured: &Measured, namespaces: &Namespaces) -> bool {
        let is_known = |name: &ApplicationName| {
            let mut keys = self.rendered.get(name).into_iter().flat_map(workloads);
            keys.any(|key| measured.monitor.knows(key))
        };
        let ahead = self.with_forecasts(namespaces);
        ahead.difference(&measured.ahead).any(is_known)
    }

    pub(crate) fn measured(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        moment: Moment,
        outcome: Result<Vec<Series>, String>,
        effects: &mut Vec<Effect>,
    ) {
        let asked = self.measured.get(cluster).and_then(|it| it.asked.as_ref());
        if asked.is_none_or(|(asked, _)| asked != spec) {
            return;
        }
        let Some(mut measured) = self.measured.remove(cluster) else {
            return;
        };
        match outcome {
            Ok(series) => {
                let workloads = self.measured_workloads(now, cluster);
                let patience = self.patience(cluster);
                measured.monitor.take(&series, moment, patience, &workloads);
                measured.tell_unusual(cluster, effects);
                measured.problem.clear();
            }
            Err(problem) => measured.problem = problem,
        }
        self.measured.insert(cluster.clone(), measured);
        if moment != Moment::Past {
            self.focus(now, cluster, effects);
        }
        self.touch_changed_signals(now, cluster, |_, _| true);
    }

    /// Has those of some targets looked at whose signals differ from their status.
    fn touch_changed_signals(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        is_meant: impl Fn(&Self, &TargetKey) -> bool,
    ) {
        let meant = self.my_targets_in(cluster).filter(|it| is_meant(self, it));
        for target in Vec::from_iter(meant.cloned()) {
            let told = self.view.statuses.get(&target);
            if told.and_then(|it| it.signals.as_ref()) != self.signals(now, &target).as_ref() {
                self.dirty.targets.insert(target);
            }
            self.tidy(cluster);
        }
    }

    pub(crate) fn measured_own(
        &mut self,
        now: Timestamp,
        cluster: &ClusterName,
        spec: &MetricsSpec,
        series: &[Series<String>],
    ) {
        let workloads = self.measured_workloads(now, cluster);
        let measured = self.measured.get_mut(cluster);
        if let Some(measured) = measured.filter(|it| it.spec() == Some(spec)) {
            let monitor = &mut measured.monitor;
            monitor.take_own(&spec.queries, series, &workloads);
        }
    }

    /// How a workload answers since its newest version came, if that is worse than before; also while nobody can tell whether
    /// it goes on.
    pub(crate) fn worse(
        &self,
        now: Timestamp,
        cluster: &ClusterName,
        workload: &ObjectKey,
    ) -> Option<(&Worse, bool)> {
        let worse = self.measured.get(cluster)?.monitor.worse(workload)?;
        let age = now.0.abs_diff(worse.at.0);
        let observed = self.observed.get(cluster);
        let is_tested = observed.is_some_and(|it| it.load_test(now, workload).is_some());
        let is_fresh = !is_tested && age <= self.patience(cluster).0.saturating_mul(1000);
        (age <= FORGOTTEN.0 * 1000).then_some((worse, is_fresh))
    }

    pub(crate) fn metrics_of(&self, cluster: &ClusterName) -> MetricsSpec {
        let mut specs = self
            .fleets()
            .filter_map(|fleet| fleet.clusters.get(cluster));
        specs
            .next()
            .map(|it| it.metrics.clone())
            .unwrap_or_default()
    }

    /// How old the newest metrics of a cluster may be.
    pub(crate) fn patience(&self, cluster: &ClusterName) -> Seconds {
        let interval = self.metrics_of(cluster).interval;
        Seconds(interval.0.saturating_mul(STEPS_BEHIND) + ASKING.0)
    }
}
