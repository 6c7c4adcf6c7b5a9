//! The metrics of a target's workloads, for people.

use super::replicas::{DesiredReplicas, workloads};
use super::schedules::no_pods_ahead;
use super::strain::strain_signals;
use super::worse;
use crate::{ObservedCluster, Target};
use regraft_model::impact::Impact;
use regraft_model::measure::Metric;
use regraft_model::{ObjectKey, Signal};
use regraft_signals::monitor::{OwnReading, Point, Reading, Worse};

/// The metrics of one workload, as this member knows them.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceMetrics {
    /// The workload.
    pub workload: ObjectKey,
    /// Replicas that Git asks for.
    pub replicas: u32,
    /// The restarts of its containers.
    pub restarts: u64,
    /// The newest reading; none before the first.
    pub reading: Option<Reading>,
    /// Its signals; none if they are unknown.
    pub signals: Option<Vec<Signal>>,
    /// The regression of its newest version.
    pub worse: Option<Worse>,
    /// The harm to its users. It also shows on a first day, while the baseline is still unknown.
    pub impact: Option<Impact>,
    /// Its metrics over the last hours, for [`Scope::Hours`].
    pub course: Vec<(Metric, Vec<Point>)>,
    /// The single samples around its faults in that time.
    pub samples: Vec<(Metric, Vec<Point>)>,
    /// Its custom metrics.
    pub own: Vec<OwnReading>,
    /// Why no new samples arrive; empty while they do.
    pub problem: String,
    /// Why regraft cannot scale it ahead of its load, although its policy asks for that.
    pub no_pods_ahead: Option<String>,
    /// Why regraft would notice no surge.
    pub misses_surges: Option<&'static str>,
    /// The repairs that are off for lack of a metric, for people.
    pub repairs_off: Option<String>,
    /// An announced load test, for people.
    pub load_test: Option<String>,
}

/// The time range of a workload's metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The newest.
    Now,
    /// Those of the last hours as well.
    Hours,
}

/// See [`crate::Engine::services`].
pub(crate) fn services(target: Target<'_>, scope: Scope) -> Result<Vec<ServiceMetrics>, String> {
    let none = || format!("this member is not responsible for {}", target.key);
    let rendered = target.base().ok_or_else(none)?;
    let unseen = || "regraft cannot reach the cluster, so it does not read its metrics".to_owned();
    let measured = target.measured.ok_or_else(unseen)?;
    let patience = target.patience();
    let (git, observed) = (DesiredReplicas::of(target, rendered), target.observed);
    let autoscalers = observed.map(ObservedCluster::autoscalers);
    let autoscalers = autoscalers.unwrap_or_default();
    let of = |key: &ObjectKey| {
        let reading = measured.monitor.reading(key);
        let signals = measured.monitor.signals(key, target.now, patience);
        let mut signals: Option<Vec<Signal>> =
            signals.map(|(_, all)| all.into_iter().cloned().collect());
        for strain in strain_signals(target, rendered, key) {
            signals.get_or_insert_default().push(strain);
        }
        let stale = reading
            .as_ref()
            .filter(|reading| target.now > reading.at.plus(patience));
        ServiceMetrics {
            workload: key.clone(),
            own: measured.monitor.own(key, target.now, patience),
            replicas: git.replicas(key).unwrap_or(1),
            restarts: observed
                .and_then(|observed| Some(observed.view_of(observed.live.get(key)?).restarts()))
                .unwrap_or_default(),
            load_test: observed.and_then(|observed| observed.describe_load_test(target.now, key)),
            no_pods_ahead: observed.and_then(|observed| no_pods_ahead(target, &git, observed, key)),
            misses_surges: observed
                .filter(|observed| git.decides(observed, key) || autoscalers.contains_key(key))
                .and_then(|_| measured.monitor.misses_surges(key)),
            repairs_off: measured.monitor.repairs_off(key),
            signals,
            problem: match stale {
                Some(stale) if measured.problem.is_empty() => {
                    format!("there have been no new metrics since {}", stale.at)
                }
                _ => measured.problem.clone(),
            },
            worse: worse(target, key).map(|(worse, _)| worse.clone()),
            impact: target
                .reported()
                .and_then(|status| status.traffic.service(key)?.impact.clone()),
            samples: match scope {
                Scope::Now => Vec::new(),
                Scope::Hours => measured.monitor.samples(key),
            },
            course: match scope {
                Scope::Now => Vec::new(),
                Scope::Hours => measured.monitor.course(key),
            },
            reading,
        }
    };
    Ok(workloads(rendered).map(of).collect())
}
