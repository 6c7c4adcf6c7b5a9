//! The metrics of a target's workloads, for people.

use super::ahead::no_pods_ahead;
use super::pods::{DesiredReplicas, workloads};
use super::strain::strain_signals;
use super::worse;
use crate::{ObservedCluster, Target};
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
    /// How often containers of its pods were started again.
    pub restarts: u64,
    /// What was measured last; none before anything was.
    pub reading: Option<Reading>,
    /// What its metrics say; none where nobody can tell.
    pub signals: Option<Vec<Signal>>,
    /// How it answers since its newest version came, where that is worse than before.
    pub worse: Option<Worse>,
    /// Its metrics over the last hours, where they were asked for.
    pub course: Vec<(Metric, Vec<Point>)>,
    /// What people measure beside.
    pub own: Vec<OwnReading>,
    /// Why there are no new ones; empty while there are.
    pub problem: String,
    /// Why it gets no pods ahead of its load, though somebody wants it to.
    pub no_pods_ahead: Option<String>,
    /// Why regraft would notice no surge.
    pub misses_surges: Option<&'static str>,
    /// What people are to know of a load test that somebody announced.
    pub load_test: Option<String>,
}

/// How much of a workload's metrics is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The newest.
    Now,
    /// Those of the last hours as well.
    Hours,
}

/// See [`crate::Engine::services`].
pub(crate) fn services(target: Target<'_>, scope: Scope) -> Result<Vec<ServiceMetrics>, String> {
    let none = || format!("this member does not look after {}", target.key);
    let rendered = target.base().ok_or_else(none)?;
    let unseen = || "the cluster cannot be seen, so its metrics are not read".to_owned();
    let measured = target.measured.ok_or_else(unseen)?;
    let patience = target.patience();
    let (git, observed) = (DesiredReplicas::of(rendered), target.observed);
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
        let old = reading
            .as_ref()
            .filter(|it| target.now > it.at.plus(patience));
        ServiceMetrics {
            workload: key.clone(),
            own: measured.monitor.own(key, target.now, patience),
            replicas: git.replicas(key).unwrap_or(1),
            restarts: observed
                .and_then(|it| Some(it.view_of(it.live.get(key)?).restarts()))
                .unwrap_or_default(),
            load_test: observed.and_then(|it| it.describe_load_test(target.now, key)),
            no_pods_ahead: observed.and_then(|it| no_pods_ahead(target, &git, it, key)),
            misses_surges: observed
                .filter(|it| git.decides(it, key) || autoscalers.contains_key(key))
                .and_then(|_| measured.monitor.misses_surges(key)),
            signals,
            problem: match old {
                Some(old) if measured.problem.is_empty() => {
                    format!("nothing new is measured since {}", old.at)
                }
                _ => measured.problem.clone(),
            },
            worse: worse(target, key).map(|(worse, _)| worse.clone()),
            course: match scope {
                Scope::Now => Vec::new(),
                Scope::Hours => measured.monitor.course(key),
            },
            reading,
        }
    };
    Ok(workloads(rendered).map(of).collect())
}
