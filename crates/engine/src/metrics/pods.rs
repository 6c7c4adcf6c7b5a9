//! Who decides how many pods a workload has, and how many: what Git says, what a cluster shows, and what regraft has changed.

use super::strain::thresholds;
use crate::cache::Autoscaler;
use crate::experiments::experiments;
use crate::{ObservedCluster, Rendered, Target};
use regraft_diff::scale_targets;
use regraft_model::plan::{Bound, Purpose, Scale, replicas_of};
use regraft_model::workload::{Owns, Pods};
use regraft_model::{Application, Incident, Object, ObjectKey, Seconds, SignalClass, Timestamp};
use regraft_remedy::{Raised, is_unwanted, most, raised, unwanted_since};
use regraft_signals::metrics::Learning;
use regraft_signals::monitor::{Floor, Scaler, TOLD_APART, Workload};
use std::collections::{BTreeMap, BTreeSet};

/// Steps of forecasts: where metrics are read more rarely than the short one, each step has a value of its own.
const STEPS: [Seconds; 2] = [Seconds(300), Seconds(600)];
/// The state keeps 500 incidents that ended. From so many on, those of [`REMEMBERED`] have to fit.
const CROWDED: usize = 400;
/// What a person asked for is known from the incident that raised it: that has to be kept until the wave is over.
const REMEMBERED: Seconds = Seconds(2 * 24 * 3600);

/// The minimum of pods in Git: the workload's replicas, or its autoscaler's minimum.
#[derive(Clone, Debug)]
pub(crate) struct MinReplicas {
    pub(crate) autoscaler: Option<ObjectKey>,
    pub(crate) replicas: u32,
    /// What regraft made of a person's number.
    pub(crate) raised: Option<Raised>,
    /// The most that it may become.
    pub(crate) most: u32,
}

impl MinReplicas {
    /// The pods that stay where so many are still asked for.
    pub(crate) fn left(&self, replicas: u32, raised: Raised) -> u32 {
        raised.from.max(replicas.min(self.most))
    }

    /// The pods that stay where a schedule has brought more than another one asks for.
    pub(crate) fn surplus(&self, replicas: u32) -> Option<u32> {
        let raised = self.raised.filter(|it| it.purpose == Purpose::Schedule)?;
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
    let (git, observed) = (DesiredReplicas::of(rendered), target.observed);
    let has_experiment = !experiments(target).is_empty();
    let of = |key: &ObjectKey| {
        let autoscaler = autoscalers.get(key);
        let workload = match autoscaler {
            Some(autoscaler) => autoscaled(target, &git, autoscaler),
            None => workload(target, &git, observed, key),
        };
        // Each version of a Deployment has a ReplicaSet of its own, and its pods its name where that is not too long.
        let version = match key.workload_kind().owns {
            Owns::ReplicaSets if key.name.len() <= TOLD_APART => String::new(),
            _ => rendered.inputs[key].clone(),
        };
        let is_tested = observed.is_some_and(|it| it.load_test(target.now, key).is_some());
        let workload = Workload {
            version,
            version_since: runs_since(target, rendered, key),
            floor: floor(target, &git, observed, autoscaler, key),
            is_tested,
            // People's own metrics go by this alone.
            learning: match is_tested || has_experiment {
                true => Learning::Frozen,
                false => workload.learning,
            },
            ..workload
        };
        (key.clone(), workload)
    };
    workloads(rendered).map(of).collect()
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
    let is_ours = observed.is_some_and(|it| git.decides(it, key));
    let scaler = if is_ours { Scaler::Git } else { Scaler::Other };
    let replicas = git.replicas(key).unwrap_or(1);
    scaled_by(target, scaler, git, key, replicas)
}

/// What is to be known of a workload whose replicas this object says.
fn scaled_by(
    target: Target<'_>,
    scaler: Scaler,
    git: &DesiredReplicas<'_>,
    object: &ObjectKey,
    replicas: u32,
) -> Workload {
    let application = &git.application.name;
    let incidents = target.state.incidents.values();
    // Where pods come before their load, nothing is wrong: every day is as usual.
    let is_wrong = |incident: &Incident| {
        let class = incident.class.signal();
        // These may wait a day for a person, and leave the workloads' metrics as they are.
        let is_aside = |it| matches!(it, SignalClass::MissingResources | SignalClass::VolumeFull);
        !class.is_some_and(|it| it.is_ahead() || is_aside(it))
    };
    let is_calm = !target.state.open_incidents(application).any(is_wrong);
    let raised = raised(incidents, application, object, Bound::Most, replicas);
    Workload {
        replicas,
        raised_from: raised.map(|it| it.from),
        scaler,
        floor: None,
        version: String::new(),
        version_since: None,
        is_tested: false,
        detector: git.application.policy.detector,
        thresholds: thresholds(&git.application.policy),
        learning: if is_calm {
            Learning::On
        } else {
            Learning::Frozen
        },
    }
}

/// The fewest pods of a workload, where its policy has them follow the load that is expected.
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
    let Some(least) = min_replicas(target, git, observed?, autoscaler, key) else {
        // Who decides does not show just now: requests are learned, and nothing is asked for.
        let replicas = git.replicas(key).unwrap_or(1);
        return Some(Floor {
            ahead: Seconds(0),
            step,
            replicas,
            raised_from: None,
            most: replicas,
        });
    };
    let is_done = is_left_to_people(target, git.application, key, &least, None)
        || had_its_wave(target, git.application, key);
    Some(Floor {
        ahead,
        step,
        replicas: least.replicas,
        raised_from: least.raised.map(|it| it.from),
        most: if is_done { least.replicas } else { least.most },
    })
}

/// The number that says how few pods a workload has; none where it is not in the application's files, or not for Git to say.
pub(crate) fn min_replicas(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    observed: &ObservedCluster,
    autoscaler: Option<&Autoscaler>,
    key: &ObjectKey,
) -> Option<MinReplicas> {
    let autoscaler = autoscaler.map(|it| it.key.clone());
    let (object, bound) = match &autoscaler {
        Some(autoscaler) => (autoscaler, Bound::Least),
        None if git.decides(observed, key) => (key, Bound::Most),
        None => return None,
    };
    let found = git.objects.get(object).copied()?;
    let replicas = bound.of(found);
    let incidents = target.state.incidents.values();
    let raised = raised(incidents, &git.application.name, object, bound, replicas);
    let asked = raised.map_or(replicas, |it| it.from);
    let most = match has_room(target) {
        true => most(git.application, found, bound, asked),
        false => replicas,
    };
    Some(MinReplicas {
        autoscaler,
        replicas,
        raised,
        most,
    })
}

/// Whether a person took back what regraft gave a workload ahead of its load: for the next load that is expected, or for the
/// schedule that began then.
pub(crate) fn is_left_to_people(
    target: Target<'_>,
    application: &Application,
    workload: &ObjectKey,
    least: &MinReplicas,
    began: Option<Timestamp>,
) -> bool {
    let purpose = match began {
        Some(_) => Purpose::Schedule,
        None => Purpose::Forecast,
    };
    let scale = Scale {
        workload: workload.clone(),
        autoscaler: least.autoscaler.clone(),
        bound: match least.autoscaler {
            Some(_) => Bound::Least,
            None => Bound::Most,
        },
        purpose,
        from: least.replicas,
        to: least.most,
    };
    let since = unwanted_since(target.now, purpose, began.unwrap_or_default());
    let is_vetoed = |identity: &str| target.state.vetoes.contains_key(identity);
    let incidents = target.state.incidents.values();
    is_unwanted(incidents, is_vetoed, &application.name, &scale, since)
}

/// Whether a workload got pods for a wave of today: one commit up a day is enough, and what goes beyond it is a surge.
fn had_its_wave(target: Target<'_>, application: &Application, workload: &ObjectKey) -> bool {
    let since = unwanted_since(target.now, Purpose::Forecast, target.now);
    let mut incidents = target.state.incidents.values();
    incidents.any(|incident| {
        let plan = incident.plan.as_ref();
        let scale = plan.and_then(|plan| plan.action.scale());
        incident.application == application.name
            && incident.committed_at >= Some(since)
            && scale.is_some_and(|it| {
                it.workload == *workload && it.purpose == Purpose::Forecast && it.to > it.from
            })
    })
}

/// Whether the state keeps incidents long enough to know what a person asked for when a wave is over.
pub(crate) fn has_room(target: Target<'_>) -> bool {
    let incidents = target.state.incidents.values();
    let ended: Vec<Timestamp> = incidents.filter_map(|it| it.ended_at).collect();
    let first = ended.iter().min();
    ended.len() < CROWDED
        || first.is_some_and(|first| target.now.millis_since(*first) > REMEMBERED.as_millis())
}

/// The workloads of an application that have metrics of their own.
pub(crate) fn workloads(rendered: &Rendered) -> impl Iterator<Item = &ObjectKey> {
    let keys = rendered.inputs.keys();
    keys.filter(|key| key.workload_kind().is_long_running())
}

/// What Git says of an application's pods, looked up once for all of its workloads.
pub(crate) struct DesiredReplicas<'a> {
    pub(crate) application: &'a Application,
    objects: BTreeMap<ObjectKey, &'a Object>,
    /// The workloads that an autoscaler in Git scales.
    scaled: BTreeSet<ObjectKey>,
}

impl<'a> DesiredReplicas<'a> {
    pub(crate) fn of(rendered: &'a Rendered) -> Self {
        let objects = rendered.objects.iter();
        Self {
            application: &rendered.application,
            objects: objects.map(|object| (object.key(), object)).collect(),
            scaled: scale_targets(&*rendered.objects),
        }
    }

    pub(crate) fn replicas(&self, object: &ObjectKey) -> Option<u32> {
        self.objects.get(object).copied().map(replicas_of)
    }

    /// Whether Git alone decides how many pods a workload has, and more of them can share its load. An autoscaler or a
    /// person may decide instead; pods of a StatefulSet have a place and data of their own, and a volume may be for one pod
    /// only.
    pub(crate) fn decides(&self, observed: &ObservedCluster, key: &ObjectKey) -> bool {
        let (Some(wanted), Some(live)) = (self.objects.get(key), observed.live.get(key)) else {
            return false;
        };
        let replicas = |object: &Object| object.0.pointer("/spec/replicas").cloned();
        let kind = key.workload_kind();
        kind.is_healed
            && kind.pods == Pods::Interchangeable
            && replicas(wanted).is_some()
            && replicas(wanted) == replicas(live)
            && !observed.scaled.contains(key)
            && !observed.are_scalers_unseen()
            && !self.scaled.contains(key)
            && !wanted.recreates_pods()
            && !wanted.claims_volumes()
    }
}

/// Since when a workload is to run the newest version in Git; none while that is not applied.
fn runs_since(target: Target<'_>, rendered: &Rendered, workload: &ObjectKey) -> Option<Timestamp> {
    let status = target.reported()?;
    let applied = status.applied.as_ref();
    let applied = applied.filter(|it| it.tree == rendered.tree)?;
    let (key, inputs) = (workload.to_string(), &rendered.inputs[workload]);
    if status.verified_inputs.get(&key) == Some(inputs) {
        return status.earlier.get(&key).map(|it| it.until);
    }
    // Other files may have been applied since; what it fails with was there when that began.
    let trouble = status.troubles.get(&key);
    let trouble = trouble.filter(|it| it.inputs == *inputs);
    Some(trouble.map_or(applied.at, |it| it.since.min(applied.at)))
}
