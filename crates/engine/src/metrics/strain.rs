//! The signals of a strained workload: one with high latency or high memory.
//!
//! Guarantees: each change of a signal is replicated, so it changes only if that matters to a rule of the playbook. It starts
//! again when it first reaches a higher threshold, so a page at a lower one does not hide that rule.

use super::replicas::{DesiredReplicas, min_replicas};
use super::{Measured, latency, memory, resources};
use crate::{ObservedCluster, Rendered, Target};
use regraft_detect::WorkloadView;
use regraft_model::plan::{Bound, Purpose, replicas_of};
use regraft_model::text::counted;
use regraft_model::{
    Clue, Issue, Object, ObjectKey, Policy, Ratio, Seconds, Signal, SignalClass, Timestamp, facts,
};
use regraft_signals::monitor::{PodLook, Strain, Thresholds};

/// Lower thresholds would make an incident of every day.
const LOWEST: Thresholds = Thresholds {
    latency: Ratio::percent(120),
    memory: Ratio::percent(50),
};

/// Everything known about one workload.
pub(super) struct WorkloadContext<'a> {
    pub(super) target: Target<'a>,
    pub(super) now: Timestamp,
    pub(super) key: &'a ObjectKey,
    pub(super) rendered: &'a Rendered,
    pub(super) observed: &'a ObservedCluster,
    pub(super) measured: &'a Measured,
    pub(super) interval: Seconds,
    pub(super) strain: Strain<'a>,
    pub(super) view: WorkloadView<'a>,
    /// The signals in the target's status.
    reported: &'a [Signal],
}

/// The lowest thresholds of a policy's playbook.
pub(crate) fn thresholds(policy: &Policy) -> Thresholds {
    let lowest = |issue| {
        policy
            .playbook
            .rules_for(issue)
            .filter_map(|rule| rule.threshold)
            .min()
    };
    let shipped = Thresholds::default();
    Thresholds {
        latency: lowest(Issue::HighLatency)
            .unwrap_or(shipped.latency)
            .max(LOWEST.latency),
        memory: lowest(Issue::HighMemoryUsage)
            .unwrap_or(shipped.memory)
            .max(LOWEST.memory),
    }
}

/// The signals of a workload's strain, and of its missing resources.
pub(super) fn strain_signals(
    target: Target<'_>,
    rendered: &Rendered,
    key: &ObjectKey,
) -> Vec<Signal> {
    let Some(context) = context(target, rendered, key) else {
        return Vec::new();
    };
    let strained = [latency::signal(&context), memory::signal(&context)]
        .into_iter()
        .flatten();
    let mut signals: Vec<Signal> = strained.map(|signal| context.debounce(signal)).collect();
    let open = open_signals(target)
        .find(|signal| signal.workload == *key && signal.class == SignalClass::MissingResources);
    signals.extend(resources::signal(&context, open, target.patience()));
    signals
}

/// None for a workload that is plainly healthy, so that its pods stay packed.
fn context<'a>(
    target: Target<'a>,
    rendered: &'a Rendered,
    key: &'a ObjectKey,
) -> Option<WorkloadContext<'a>> {
    let (measured, observed) = (target.measured?, target.observed?);
    let strain = measured.monitor.strain(key, target.now, target.patience());
    if strain.slowness.is_none()
        && strain.fullness.is_none()
        && !resources::are_wanted(rendered, observed, key)
    {
        return None;
    }
    Some(WorkloadContext {
        target,
        now: target.now,
        key,
        rendered,
        observed,
        measured,
        interval: target.interval(),
        strain,
        view: observed.view_of(observed.live.get(key)?),
        reported: reported_signals(target),
    })
}

pub(super) fn reported_signals(target: Target<'_>) -> &[Signal] {
    let status = target.reported();
    status
        .and_then(|status| status.signals.as_deref())
        .unwrap_or_default()
}

/// The signals that the open incidents have from a target.
pub(super) fn open_signals(target: Target<'_>) -> impl Iterator<Item = &Signal> {
    let open = target.open_incidents();
    open.filter_map(|incident| incident.signals.get(&target.key.cluster))
        .flatten()
}

/// The classes of the open incidents about a workload's strain.
pub(super) fn open_strain_classes<'a>(
    target: Target<'a>,
    key: &'a ObjectKey,
) -> impl Iterator<Item = SignalClass> + 'a {
    open_signals(target)
        .filter(move |signal| signal.workload == *key && signal.class.has_to_end())
        .map(|signal| signal.class)
}

/// Whether metrics show the strain of a workload; none if no open incident needs that. Strain that this member has not confirmed
/// yet, as after a takeover, is neither a signal nor over.
pub(super) fn shows_strain(
    target: Target<'_>,
    rendered: &Rendered,
    key: &ObjectKey,
) -> Option<bool> {
    let (monitor, patience) = (&target.measured?.monitor, target.patience());
    let shows = |class| {
        let context = context(target, rendered, key);
        let strain = monitor.strain(key, target.now, patience);
        match class {
            SignalClass::HighMemory => {
                monitor.knows_memory(key, target.now, patience)
                    && !memory::is_unjudged(&strain)
                    && !context.as_ref().is_some_and(memory::is_unconfirmed)
            }
            _ => strain.knows_latency && !context.as_ref().is_some_and(latency::is_unconfirmed),
        }
    };
    open_strain_classes(target, key).map(shows).min()
}

/// The signals to lower an autoscaler's minimum again, once the strain has been over for `scaleBackAfter`.
pub(super) fn scale_back_signals(target: Target<'_>, rendered: &Rendered) -> Vec<Signal> {
    let own = target.incidents();
    let scales = own.filter_map(|incident| incident.plan.as_ref()?.action.scale());
    let raises =
        scales.filter(|scale| (scale.bound, scale.purpose) == (Bound::Least, Purpose::Load));
    let mut workloads: Vec<&ObjectKey> = raises.map(|scale| &scale.workload).collect();
    workloads.sort();
    workloads.dedup();
    let of = |key: &ObjectKey| {
        let (measured, observed) = (target.measured?, target.observed?);
        let since = measured
            .monitor
            .strain(key, target.now, target.patience())
            .eased_since?;
        let minimum = min_replicas(
            target,
            &DesiredReplicas::of(target, rendered),
            observed,
            Some(&observed.autoscaler_of(key)?),
            key,
        )?;
        let raised = minimum
            .raised
            .filter(|raised| raised.purpose == Purpose::Load)?;
        let since = since.max(raised.at);
        let pods = counted(raised.from as usize, "replica");
        let evidence = format!(
            "its load and its responses are back to normal, so an autoscaler minimum of {pods} is enough"
        );
        let signal = Signal::of_load(
            key,
            minimum.autoscaler.as_ref(),
            SignalClass::AheadOver,
            since,
            raised.from,
            evidence,
        );
        (target.now >= since.plus(rendered.application.policy.scaling.back_after)).then_some(signal)
    };
    workloads.into_iter().filter_map(of).collect()
}

impl<'a> WorkloadContext<'a> {
    pub(super) fn policy(&self) -> &'a Policy {
        &self.rendered.application.policy
    }

    /// The workload's signal of one of these classes in the status.
    pub(super) fn known(&self, classes: &[SignalClass]) -> Option<&'a Signal> {
        self.reported
            .iter()
            .find(|signal| signal.workload == *self.key && classes.contains(&signal.class))
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &'a Object> + '_ {
        running(&self.view)
    }

    /// The running pods with their newest samples. A node with a wrong clock may date samples wrongly, so its pods are left out.
    pub(super) fn pod_samples(&self) -> impl Iterator<Item = (&'a Object, &'a PodLook)> + '_ {
        let trusted = self
            .running()
            .filter(|pod| !self.measured.survey.is_skewed(pod.text("/spec/nodeName")));
        trusted.filter_map(|pod| Some((pod, self.strain.close?.pods.get(pod.name())?)))
    }

    /// Asks to multiply the replicas by `times`, if Git or an autoscaler owns their number.
    pub(super) fn ask_for_pods(&self, signal: &mut Signal, times: f64) {
        let autoscaler = self.observed.autoscaler_of(self.key);
        if autoscaler.is_none()
            && !DesiredReplicas::of(self.target, self.rendered).decides(self.observed, self.key)
        {
            return;
        }
        let pods = replicas_of(self.view.workload);
        signal.replicas = pods
            .saturating_mul(Ratio::from(times).0)
            .div_ceil(Ratio::ONE.0);
        facts::PODS.set(signal, pods);
        if let Some(autoscaler) = autoscaler {
            let bound = if autoscaler.is_at_maximum {
                Bound::Most
            } else {
                Bound::Least
            };
            facts::BOUND.set(signal, bound);
            signal.autoscaler = Some(autoscaler.key);
        }
    }

    /// The signal as the status has it, unless it has changed in a way that matters.
    fn debounce(&self, mut signal: Signal) -> Signal {
        signal.clues.truncate(Clue::MAX_EACH);
        let reaches = |signal: &Signal| {
            let rules = signal
                .class
                .issue()
                .into_iter()
                .flat_map(|issue| self.policy().playbook.rules_for(issue));
            let reached = rules
                .filter_map(|rule| rule.threshold)
                .filter(|threshold| Some(*threshold) <= signal.severity);
            reached.max().unwrap_or_default()
        };
        let known = self.known(&[signal.class]);
        let before = known.and_then(|known| facts::REACHED.of(known));
        let reached = reaches(&signal);
        facts::REACHED.set(&mut signal, reached.max(before.unwrap_or_default()));
        let (Some(known), Some(before)) = (known, before) else {
            return signal;
        };
        let essentials = |signal: &Signal| {
            let clues = signal
                .clues
                .iter()
                .map(|clue| (clue.cause, clue.subject.clone(), clue.against, clue.weight));
            (
                reaches(signal),
                clues.collect::<Vec<_>>(),
                signal.pods.clone(),
                signal.container.clone(),
                signal.facts.clone(),
            )
        };
        if essentials(known) == essentials(&signal) && signal.replicas <= known.replicas {
            return known.clone();
        }
        signal.since = if reached > before {
            self.now
        } else {
            known.since
        };
        signal
    }
}

/// The running pods of a workload that are not terminating.
pub(super) fn running<'a>(view: &WorkloadView<'a>) -> impl Iterator<Item = &'a Object> {
    let pods = view.pods.iter().copied();
    pods.filter(|pod| {
        pod.text("/status/phase") == "Running" && pod.text("/metadata/deletionTimestamp").is_empty()
    })
}
