//! Turns the metrics of this member's workloads into signals.
//!
//! Expected flow: `Measure` -> `Measured` with history, oldest first, then with new samples -> signals in a target's status.
//! Guarantees: stale metrics, and those of a source that has failed since, give no signal (I7).
//! Assumptions: the edge retries by itself.

mod backends;
mod breaker;
mod exchange;
mod explain;
mod focus;
mod kept;
mod latency;
mod memory;
mod nearby;
mod parts;
mod readings;
mod replicas;
mod resources;
mod schedules;
mod services;
mod signals;
mod strain;
mod survey;
mod thrash;

pub use exchange::SHARES_A_MINUTE;
pub use focus::LOOKS_AN_INTERVAL;
pub use services::{Scope, ServiceMetrics};
pub use survey::SURVEY_INTERVALS;

pub(crate) use backends::Backends;
pub(crate) use focus::top_suspects;
pub(crate) use nearby::Nearby;
pub(crate) use parts::name_after_workloads;
pub(crate) use readings::{Readings, RequestSeries};
pub(crate) use replicas::{
    DesiredReplicas, MinReplicas, min_replicas, probe_rates, workloads, workloads_of,
};
pub(crate) use services::services;
pub(crate) use signals::{reportable_signals, signals};
pub(crate) use thrash::thrashing;

use crate::cache::Connection;
use crate::{Cache, Effect, Level, MemberState, Outbox, Sources, Target};
use regraft_model::config::MetricsSpec;
use regraft_model::{ApplicationName, ClusterName, ObjectKey, Seconds, Timestamp};
use regraft_signals::monitor::{Calls, Monitor, Workload, Worse};
use std::collections::{BTreeMap, BTreeSet};

/// An older regression no longer counts: people have accepted it, or nobody measures it any more.
const REGRESSION_MAX_AGE: Seconds = Seconds(24 * 3600);

/// Namespaces with the applications that have workloads there.
type Namespaces = BTreeMap<String, BTreeSet<ApplicationName>>;

/// The metrics of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) monitor: Monitor,
    pub(crate) readings: Readings,
    pub(crate) calls: Calls,
    pub(crate) counters: regraft_signals::monitor::Counters,
    pub(crate) checks: regraft_detect::checks::Checks,
    pub(crate) nearby: Nearby,
    /// The names in traces at the last reading of rates. Counts come too often to search the manifests again.
    pub(crate) aliases: Backends,
    /// Whether the source measures services without their namespace, as Datadog does.
    pub(crate) lacks_namespaces: bool,
    /// The workloads and Services that measured requests pass through.
    pub(crate) reached: BTreeSet<String>,
    /// The Services that a caller or a route names.
    pub(crate) called: BTreeSet<String>,
    /// The namespaces whose counts the edge reads scrape by scrape.
    pub(crate) counted_closely: BTreeSet<String>,
    /// The last request to the edge; none after a clock jump, which makes the known timestamps meaningless.
    requested: Option<(MetricsSpec, Namespaces)>,
    /// Why no new samples arrive; empty while they do.
    pub(crate) problem: String,
    /// When the member began to read them.
    pub(crate) since: Timestamp,
    /// The applications that scale ahead of their load.
    ahead: BTreeSet<ApplicationName>,
    /// The workloads whose current anomaly is already logged.
    unusual: BTreeSet<ObjectKey>,
    /// The workloads whose single pods the edge samples.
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
    /// The source of the metrics; none before the first request.
    pub(crate) fn spec(&self) -> Option<&MetricsSpec> {
        self.requested.as_ref().map(|(spec, _)| spec)
    }

    /// Whether measured requests pass through a workload or a Service, given as `namespace/name`.
    pub(crate) fn reaches(&self, name: &str) -> bool {
        // Both sets date from the last counts, however old those are.
        (self.reached.contains(name) || self.counters.proxies().contains(name))
            && !self.readings.have_requests_ended()
    }

    /// Logs each anomaly once.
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
        let (spec, namespaces) = self.requested.clone()?;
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
        self.exchange.is_idle = false;
        self.measured
            .get_mut(cluster)
            .filter(|measured| measured.spec() == Some(spec))
    }

    /// Reads everything again after a clock jump.
    pub(crate) fn reset(&mut self) {
        self.measured
            .values_mut()
            .for_each(|measured| measured.requested = None);
        // Their timestamps may be wrong too.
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
            let is_connected = observed
                .is_some_and(|observed| matches!(observed.connection, Connection::Up { .. }));
            if is_connected && let Some(rendered) = sources.rendered.running(&target.application) {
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
        let gone = known.filter(|(cluster, measured)| {
            let namespaces = wanted
                .get(*cluster)
                .filter(|_| measured.requested.is_some());
            namespaces.is_none_or(|namespaces| needs_history(sources, measured, namespaces))
        });
        for cluster in gone.map(|(cluster, _)| cluster.clone()).collect::<Vec<_>>() {
            if let Some(measured) = self.measured.remove(&cluster) {
                self.set_aside(now, &cluster, &measured);
            }
            out.push(Effect::Unmeasure { cluster });
        }
        let mut changed = Vec::new();
        for (cluster, namespaces) in wanted {
            let spec = sources.metrics_of(&cluster);
            let ahead = with_forecasts(sources, &namespaces);
            let requested = Some((spec.clone(), namespaces));
            let known = self.measured.remove(&cluster);
            // Another source may describe another cluster.
            let known = known.filter(|known| known.spec().is_none_or(|before| *before == spec));
            let mut measured = known.unwrap_or_else(|| Measured {
                monitor: self.recover(&cluster, &spec),
                since: now,
                ..Measured::default()
            });
            measured.ahead = ahead;
            let patience = sources.patience(&cluster);
            if measured
                .readings
                .falls_silent(now, measured.since, patience)
                && state.is_measured(&cluster)
            {
                out.queue.add_cluster(state, &cluster);
            }
            if measured.requested != requested {
                measured.requested = requested;
                self.exchange.is_idle = false;
                changed.push(cluster.clone());
            }
            self.measured.insert(cluster, measured);
        }
        changed
    }
}

/// The applications in these namespaces that scale ahead of their load.
fn with_forecasts(sources: &Sources, namespaces: &Namespaces) -> BTreeSet<ApplicationName> {
    let ahead = namespaces.values().flatten().filter(|name| {
        let rendered = sources.rendered.running(name);
        rendered.is_some_and(|rendered| rendered.application.policy.scaling.ahead.is_some())
    });
    ahead.cloned().collect()
}

/// Whether an application with known metrics has just begun to scale ahead. Without history, its forecast would take days.
fn needs_history(sources: &Sources, measured: &Measured, namespaces: &Namespaces) -> bool {
    let is_known = |name: &ApplicationName| {
        let mut keys = sources
            .rendered
            .running(name)
            .into_iter()
            .flat_map(workloads);
        keys.any(|key| measured.monitor.knows(key))
    };
    let ahead = with_forecasts(sources, namespaces);
    ahead.difference(&measured.ahead).any(is_known)
}

/// The regression of a workload's newest version, and whether its samples are fresh.
pub(crate) fn worse<'a>(target: Target<'a>, workload: &ObjectKey) -> Option<(&'a Worse, bool)> {
    let worse = target.measured?.monitor.worse(workload)?;
    let age = target.now.0.abs_diff(worse.at.0);
    let is_tested = target
        .observed
        .is_some_and(|observed| observed.load_test(target.now, workload).is_some());
    let is_fresh = !is_tested && age <= target.patience().0.saturating_mul(1000);
    (age <= REGRESSION_MAX_AGE.0 * 1000).then_some((worse, is_fresh))
}
