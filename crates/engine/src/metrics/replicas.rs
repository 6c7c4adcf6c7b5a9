//! The replicas of a workload: their owner, the numbers in Git and in the cluster, and regraft's changes.

use super::strain::thresholds;
use crate::cache::Autoscaler;
use crate::experiments::experiments;
use crate::{ObservedCluster, Rendered, Target};
use regraft_diff::scale_targets;
use regraft_model::plan::{Bound, Purpose, Scale};
use regraft_model::probes::ProbeRates;
use regraft_model::workload::{Owns, Pods};
use regraft_model::{Application, Incident, Object, ObjectKey, Seconds, SignalClass, Timestamp};
use regraft_remedy::{Raised, in_cluster, is_unwanted, most, raised_in, unwanted_since};
use regraft_signals::metrics::Learning;
use regraft_signals::monitor::{Floor, ImpactContext, Scaler, TOLD_APART, Workload};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Steps of forecasts. Metrics with a long interval get the long step, so that each step has a sample.
const STEPS: [Seconds; 2] = [Seconds(300), Seconds(600)];
/// The state keeps 500 ended incidents. From this number on, they must span [`INCIDENT_RETENTION`].
const MANY_INCIDENTS: usize = 400;
/// Only the incident that raised the replicas knows their original number, so it must outlast the load peak.
const INCIDENT_RETENTION: Seconds = Seconds(2 * 24 * 3600);

/// The minimum of pods in Git: the workload's replicas, or its autoscaler's minimum.
#[derive(Clone, Debug)]
pub(crate) struct MinReplicas {
    pub(crate) autoscaler: Option<ObjectKey>,
    pub(crate) replicas: u32,
    /// How regraft raised the original number.
    pub(crate) raised: Option<Raised>,
    /// The most that it may become.
    pub(crate) most: u32,
}

impl MinReplicas {
    /// The replicas that stay while a schedule still asks for `replicas`.
    pub(crate) fn left(&self, replicas: u32, raised: Raised) -> u32 {
        raised.from.max(replicas.min(self.most))
    }

    /// The replicas that stay if an earlier schedule added more than the current one asks for.
    pub(crate) fn surplus(&self, replicas: u32) -> Option<u32> {
        let raised = self
            .raised
            .filter(|raised| raised.purpose == Purpose::Schedule)?;
        Some(self.left(replicas, raised)).filter(|left| *left < self.replicas)
    }
}

pub(crate) fn workloads_of(
    target: Target<'_>,
    autoscalers: &BTreeMap<ObjectKey, Autoscaler>,
) -> Vec<(ObjectKey, Workload)> {
    let Some(rendered) = target.base() else {
        return Vec::new();
    };
    let (git, observed) = (DesiredReplicas::of(target, rendered), target.observed);
    let has_experiment = !experiments(target).is_empty();
    let of = |key: &ObjectKey| {
        let autoscaler = autoscalers.get(key);
        let workload = match autoscaler {
            Some(autoscaler) => autoscaled(target, &git, autoscaler),
            None => workload(target, &git, observed, key),
        };
        // Each version of a Deployment has its own ReplicaSet. The names of its pods show which, unless they are truncated.
        let version = match key.workload_kind().owns {
            Owns::ReplicaSets if key.name.len() <= TOLD_APART => String::new(),
            _ => rendered.inputs[key].clone(),
        };
        let is_tested =
            observed.is_some_and(|observed| observed.load_test(target.now, key).is_some());
        let workload = Workload {
            version,
            version_since: runs_since(target, rendered, key),
            floor: floor(target, &git, observed, autoscaler, key),
            is_tested,
            impact: impact_context(target, git.application, key),
            // Custom metrics follow only this setting.
            learning: if is_tested || has_experiment {
                Learning::Frozen
            } else {
                workload.learning
            },
            ..workload
        };
        (key.clone(), workload)
    };
    workloads(rendered).map(of).collect()
}

fn impact_context(target: Target<'_>, application: &Application, key: &ObjectKey) -> ImpactContext {
    let status = target.reported();
    let service = status.and_then(|status| status.traffic.service(key));
    ImpactContext {
        interval: target.interval(),
        confirm_for: application.policy.confirm_for,
        is_unreachable: service.is_some_and(|service| service.is_unreachable),
        applied_at: status.and_then(|status| Some(status.applied.as_ref()?.at)),
        probes: probe_rates(target, key),
        has_unready_pod: target
            .observed
            .is_some_and(|observed| !observed.census.has_only_ready_pods(key)),
    }
}

/// The requests that the present pods of a workload get without any user.
pub(crate) fn probe_rates(target: Target<'_>, key: &ObjectKey) -> ProbeRates {
    let rates = target.observed.and_then(|observed| {
        let workload = observed.live.get(key)?;
        let pods = observed.view_of(workload).pods;
        let running = pods
            .iter()
            .filter(|pod| pod.text("/status/phase") == "Running");
        let count = running.count() as u64;
        Some(ProbeRates::new(workload, count, target.interval()))
    });
    rates.unwrap_or_default()
}

/// A workload whose autoscaler decides how many pods it has.
fn autoscaled(target: Target<'_>, git: &DesiredReplicas<'_>, autoscaler: &Autoscaler) -> Workload {
    let Autoscaler {
        key,
        maximum,
        is_at_maximum,
    } = autoscaler;
    let scaler = Scaler::Autoscaler {
        key: key.clone(),
        is_at_maximum: *is_at_maximum,
    };
    let replicas = git.replicas(key).unwrap_or(*maximum);
    scaled_by(target, scaler, git, key, replicas)
}

fn workload(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: Option<&ObservedCluster>,
    key: &ObjectKey,
) -> Workload {
    let is_ours = observed.is_some_and(|observed| git.decides(observed, key));
    let scaler = if is_ours { Scaler::Git } else { Scaler::Other };
    let replicas = git.replicas(key).unwrap_or(1);
    scaled_by(target, scaler, git, key, replicas)
}

/// The monitor's description of a workload whose replicas `object` sets.
fn scaled_by(
    target: Target<'_>,
    scaler: Scaler,
    git: &DesiredReplicas<'_>,
    object: &ObjectKey,
    replicas: u32,
) -> Workload {
    let application = &git.application.name;
    let incidents = target.state.incidents.values();
    // Scaling ahead of load is no fault, so learning goes on.
    let is_fault = |incident: &Incident| {
        let class = incident.class.signal();
        // These may wait a day for a person, and leave the workloads' metrics as they are.
        let harmless = [SignalClass::MissingResources, SignalClass::VolumeFull];
        !class.is_some_and(|class| class.is_ahead() || harmless.contains(&class))
    };
    let is_calm = !target.state.open_incidents(application).any(is_fault);
    let raised = raised_in(incidents, target.key, object, Bound::Most, replicas);
    Workload {
        replicas,
        raised_from: raised.map(|raised| raised.from),
        scaler,
        floor: None,
        version: String::new(),
        version_since: None,
        is_tested: false,
        detector: git.application.policy.detector,
        thresholds: thresholds(&git.application.policy),
        impact: ImpactContext::default(),
        learning: if is_calm {
            Learning::On
        } else {
            Learning::Frozen
        },
    }
}

/// The minimum replicas of a workload whose policy scales ahead of its load.
fn floor(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: Option<&ObservedCluster>,
    autoscaler: Option<&Autoscaler>,
    key: &ObjectKey,
) -> Option<Floor> {
    let ahead = git.application.policy.scaling.ahead?;
    let interval = target.interval();
    let [short, long] = STEPS;
    let step = if interval <= short { short } else { long };
    let Some(minimum) = min_replicas(target, git, observed?, autoscaler, key) else {
        // The owner of the replicas is unknown for now. The monitor learns the load, and asks for no pods.
        let replicas = git.replicas(key).unwrap_or(1);
        return Some(Floor {
            ahead: Seconds(0),
            step,
            replicas,
            raised_from: None,
            most: replicas,
        });
    };
    let is_done = is_scale_up_vetoed(target, git.application, key, &minimum, None)
        || scaled_ahead_today(target, git.application, key);
    let replicas = minimum.replicas;
    Some(Floor {
        ahead,
        step,
        replicas,
        raised_from: minimum.raised.map(|raised| raised.from),
        most: if is_done { replicas } else { minimum.most },
    })
}

/// The minimum replicas of a workload; none if the application's files do not set them, or Git does not own them.
pub(crate) fn min_replicas(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: &ObservedCluster,
    autoscaler: Option<&Autoscaler>,
    key: &ObjectKey,
) -> Option<MinReplicas> {
    let autoscaler = autoscaler.map(|autoscaler| autoscaler.key.clone());
    let (object, bound) = match &autoscaler {
        Some(autoscaler) => (autoscaler, Bound::Least),
        None if git.decides(observed, key) => (key, Bound::Most),
        None => return None,
    };
    let found = git.objects.get(object)?;
    let replicas = bound.of(found);
    let incidents = target.state.incidents.values();
    let raised = raised_in(incidents, target.key, object, bound, replicas);
    let original = raised.map_or(replicas, |raised| raised.from);
    let most = if keeps_enough_incidents(target) {
        most(git.application, found, bound, original)
    } else {
        replicas
    };
    Some(MinReplicas {
        autoscaler,
        replicas,
        raised,
        most,
    })
}

/// Whether a person reverted a scale-up ahead of load. That holds for the next forecast, or for the schedule that started at
/// `began`.
pub(crate) fn is_scale_up_vetoed(
    target: Target<'_>,
    application: &Application,
    workload: &ObjectKey,
    minimum: &MinReplicas,
    began: Option<Timestamp>,
) -> bool {
    let purpose = match began {
        Some(_) => Purpose::Schedule,
        None => Purpose::Forecast,
    };
    let scale = Scale {
        workload: workload.clone(),
        autoscaler: minimum.autoscaler.clone(),
        bound: match minimum.autoscaler {
            Some(_) => Bound::Least,
            None => Bound::Most,
        },
        purpose,
        from: minimum.replicas,
        to: minimum.most,
    };
    let since = unwanted_since(target.now, purpose, began.unwrap_or_default());
    let is_vetoed = |identity: &str| target.state.vetoes.contains_key(identity);
    let incidents = target.state.incidents.values();
    is_unwanted(incidents, is_vetoed, &application.name, &scale, since)
}

/// Whether a forecast has scaled a workload up today. One such commit a day is enough, and more load is a surge.
fn scaled_ahead_today(target: Target<'_>, application: &Application, workload: &ObjectKey) -> bool {
    let since = unwanted_since(target.now, Purpose::Forecast, target.now);
    let mut incidents = target.state.incidents.values();
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        let scale = plan.and_then(|plan| plan.action.scale());
        incident.application == application.name
            && incident.committed_at >= Some(since)
            && scale.is_some_and(|scale| {
                scale.workload == *workload
                    && scale.purpose == Purpose::Forecast
                    && scale.to > scale.from
            })
    })
}

/// Whether the state keeps incidents long enough to restore the original replicas after a load peak.
pub(crate) fn keeps_enough_incidents(target: Target<'_>) -> bool {
    let incidents = target.state.incidents.values();
    let ended: Vec<Timestamp> = incidents.filter_map(|incident| incident.ended_at).collect();
    let first = ended.iter().min();
    ended.len() < MANY_INCIDENTS
        || first
            .is_some_and(|first| target.now.millis_since(*first) > INCIDENT_RETENTION.as_millis())
}

/// The workloads of an application that have metrics of their own.
pub(crate) fn workloads(rendered: &Rendered) -> impl Iterator<Item = &ObjectKey> {
    let keys = rendered.inputs.keys();
    keys.filter(|key| key.workload_kind().is_long_running() || key.may_have_operator())
}

/// The replicas of an application in Git, indexed once for all of its workloads.
pub(crate) struct DesiredReplicas<'a> {
    pub(crate) application: &'a Application,
    /// With the counts of the target's cluster.
    objects: BTreeMap<ObjectKey, Cow<'a, Object>>,
    /// The workloads that an autoscaler in Git scales.
    scaled: BTreeSet<ObjectKey>,
}

impl<'a> DesiredReplicas<'a> {
    pub(crate) fn of(target: Target<'_>, rendered: &'a Rendered) -> Self {
        // The Application's counts change without its files, which are read again a moment later.
        let application = target.application().unwrap_or(&rendered.application);
        let objects = rendered.objects.iter();
        let objects = objects.map(|object| in_cluster(application, &target.key.cluster, object));
        Self {
            application: &rendered.application,
            objects: objects.map(|object| (object.key(), object)).collect(),
            scaled: scale_targets(&*rendered.objects),
        }
    }

    pub(crate) fn replicas(&self, object: &ObjectKey) -> Option<u32> {
        self.count(object, Bound::Most)
    }

    pub(crate) fn count(&self, object: &ObjectKey, bound: Bound) -> Option<u32> {
        self.objects.get(object).map(|object| bound.of(object))
    }

    /// Whether Git alone decides how many pods a workload has, and more of them can share its load. An autoscaler or a
    /// person may decide instead; pods of a StatefulSet have a place and data of their own, and a volume may be for one pod
    /// only.
    pub(crate) fn decides(&self, observed: &ObservedCluster, key: &ObjectKey) -> bool {
        let (Some(desired), Some(live)) = (self.objects.get(key), observed.live.get(key)) else {
            return false;
        };
        let replicas = |object: &Object| object.0.pointer("/spec/replicas").cloned();
        let kind = key.workload_kind();
        kind.is_healed
            && kind.pods == Pods::Interchangeable
            && replicas(desired).is_some()
            && replicas(desired) == replicas(live)
            && !observed.scaled.contains(key)
            && !observed.are_scalers_unseen()
            && !self.scaled.contains(key)
            && !desired.recreates_pods()
            && !desired.claims_volumes()
    }
}

/// When the workload's newest version in Git was applied; none until then.
fn runs_since(target: Target<'_>, rendered: &Rendered, workload: &ObjectKey) -> Option<Timestamp> {
    let status = target.reported()?;
    let applied = status.applied.as_ref();
    let applied = applied.filter(|applied| applied.tree == rendered.tree)?;
    let (key, inputs) = (workload.to_string(), &rendered.inputs[workload]);
    if status.verified_inputs.get(&key) == Some(inputs) {
        return status.earlier.get(&key).map(|earlier| earlier.until);
    }
    // Other files may have been applied since. The failing version is at least as old as its trouble.
    let trouble = status.troubles.get(&key);
    let trouble = trouble.filter(|trouble| trouble.inputs == *inputs);
    Some(trouble.map_or(applied.at, |trouble| trouble.since.min(applied.at)))
}
