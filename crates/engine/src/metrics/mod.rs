//! What metrics say about the workloads that this member looks after.
//!
//! Expected flow: `Measure` -> `Measured` with history, oldest first, then with what is new -> signals in a target's status.
//! Guarantees: metrics that are old, or come from a source that failed since, say nothing (I7). Assumptions: the edge asks
//! again by itself.

mod ahead;
mod breaker;
mod causes;
mod exchange;
mod focus;
mod kept;
mod memory;
mod others;
mod pods;
mod resources;
mod services;
mod signals;
mod slow;
mod strain;
mod survey;
mod thrash;

pub use exchange::SHARES_A_MINUTE;
pub use focus::LOOKS_AN_INTERVAL;
pub use services::{Scope, ServiceMetrics};
pub use survey::SURVEY_INTERVALS;

pub(crate) use focus::top_suspects;
pub(crate) use pods::{workloads, workloads_of};
pub(crate) use services::services;
pub(crate) use signals::{reportable_signals, signals};
pub(crate) use thrash::thrashing;

use crate::cache::Connection;
use crate::{Cache, Effect, Level, MemberState, Outbox, Sources, Target};
use regraft_model::config::MetricsSpec;
use regraft_model::{ApplicationName, ClusterName, ObjectKey, Seconds, Timestamp};
use regraft_signals::monitor::{Monitor, Workload, Worse};
use std::collections::{BTreeMap, BTreeSet};

/// What metrics said longer ago says nothing of now: people live with it, or nobody measures it any more.
const FORGOTTEN: Seconds = Seconds(24 * 3600);

/// Namespaces with the applications that have workloads there.
type Namespaces = BTreeMap<String, BTreeSet<ApplicationName>>;

/// The metrics of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) monitor: Monitor,
    /// What the edge was last asked for; none once the clock was set, and moments that are known mean nothing.
    asked: Option<(MetricsSpec, Namespaces)>,
    /// Why there is nothing new; empty while there is.
    pub(crate) problem: String,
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

/// The metrics of all clusters in which this member works.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) measured: BTreeMap<ClusterName, Measured>,
    kept: BTreeMap<ClusterName, kept::Kept>,
    exchange: exchange::Exchange,
}

impl Measured {
    /// Where the metrics come from; none before they were asked for.
    pub(crate) fn spec(&self) -> Option<&MetricsSpec> {
        self.asked.as_ref().map(|(spec, _)| spec)
    }

    /// Logs once that the metrics of a workload are so rare that somebody should look.
    pub(crate) fn log_anomalies(&mut self, cluster: &ClusterName, out: &mut Outbox) {
        let mut unusual = BTreeSet::new();
        for (workload, anomaly) in self.monitor.alarms() {
            if !self.unusual.contains(workload) {
                let evidence = anomaly.metrics.first().map(ToString::to_string);
                let evidence = evidence.unwrap_or_default();
                let message = format!("{workload}: unusual metrics: {}", evidence.trim());
                out.log(Level::Info, cluster.as_str(), message);
            }
            unusual.insert(workload.clone());
        }
        self.unusual = unusual;
    }

    /// Asks the edge for these metrics, with as much history as the monitor lacks.
    pub(crate) fn request(
        &self,
        now: Timestamp,
        cluster: ClusterName,
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) -> Option<Effect> {
        let (spec, namespaces) = self.asked.clone()?;
        let back = self.monitor.reads_back(now, workloads);
        let back = back.map_or(spec.history, |back| back.min(spec.history));
        Some(Effect::Measure {
            cluster,
            back,
            spec,
            namespaces,
        })
    }
}

impl Metrics {
    /// The metrics of a cluster, if they still come from this source.
    pub(crate) fn of_source(
        &mut self,
        cluster: &ClusterName,
        spec: &MetricsSpec,
    ) -> Option<&mut Measured> {
        self.measured
            .get_mut(cluster)
            .filter(|measured| measured.spec() == Some(spec))
    }

    /// The clock was set: everything is read again.
    pub(crate) fn reset(&mut self) {
        self.measured
            .values_mut()
            .for_each(|measured| measured.asked = None);
        // Its moments may be wrong as well.
        self.kept.clear();
        self.exchange = exchange::Exchange::default();
    }

    /// Follows the clusters in which this member works. Returns those that need a new [`Measured::request`].
    pub(crate) fn measure(
        &mut self,
        state: &MemberState,
        sources: &Sources,
        cache: &Cache,
        now: Timestamp,
        out: &mut Outbox,
    ) -> Vec<ClusterName> {
        let mut wanted: BTreeMap<ClusterName, Namespaces> = BTreeMap::new();
        for target in state.my_targets() {
            let observed = cache.observed.get(&target.cluster);
            let is_seen = observed.is_some_and(|it| matches!(it.connection, Connection::Up { .. }));
            if let (true, Some(rendered)) = (is_seen, sources.rendered.get(&target.application)) {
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
            namespaces.is_none_or(|it| needs_past(sources, measured, it))
        });
        for cluster in gone.map(|(it, _)| it.clone()).collect::<Vec<_>>() {
            if let Some(measured) = self.measured.remove(&cluster) {
                self.set_aside(now, &cluster, &measured);
            }
            out.push(Effect::Unmeasure { cluster });
        }
        let mut changed = Vec::new();
        for (cluster, namespaces) in wanted {
            let spec = sources.metrics_of(&cluster);
            let ahead = with_forecasts(sources, &namespaces);
            let asked = Some((spec.clone(), namespaces));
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
                changed.push(cluster.clone());
            }
            self.measured.insert(cluster, measured);
        }
        changed
    }
}

/// The applications among these whose pods follow the load that is expected.
fn with_forecasts(sources: &Sources, namespaces: &Namespaces) -> BTreeSet<ApplicationName> {
    let ahead = namespaces.values().flatten().filter(|name| {
        let rendered = sources.rendered.get(name);
        rendered.is_some_and(|it| it.application.policy.scaling.ahead.is_some())
    });
    ahead.cloned().collect()
}

/// Whether a forecast is new to an application whose metrics are known: without their past it would take days.
fn needs_past(sources: &Sources, measured: &Measured, namespaces: &Namespaces) -> bool {
    let is_known = |name: &ApplicationName| {
        let mut keys = sources.rendered.get(name).into_iter().flat_map(workloads);
        keys.any(|key| measured.monitor.knows(key))
    };
    let ahead = with_forecasts(sources, namespaces);
    ahead.difference(&measured.ahead).any(is_known)
}

/// How a workload answers since its newest version came, if that is worse than before; also while nobody can tell whether
/// it goes on.
pub(crate) fn worse<'a>(target: Target<'a>, workload: &ObjectKey) -> Option<(&'a Worse, bool)> {
    let worse = target.measured?.monitor.worse(workload)?;
    let age = target.now.0.abs_diff(worse.at.0);
    let is_tested = target
        .observed
        .is_some_and(|it| it.load_test(target.now, workload).is_some());
    let is_fresh = !is_tested && age <= target.patience().0.saturating_mul(1000);
    (age <= FORGOTTEN.0 * 1000).then_some((worse, is_fresh))
}
