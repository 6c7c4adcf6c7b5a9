//! Dates releases by the starts of their pods, and finds the pods that could not run.
//!
//! A commit's time says little: a deployer polls, waits for a window, or for a person.

use crate::before;
use crate::findings::{Finding, Findings, decide};
use crate::rollout::{ASSUMED_WITHIN, Arrival, MAX_ROLLOUT, Rollout, Start};
use crate::timeline::{Release, Timeline};
use regraft_api::backtest::{PastAction, PastDecision};
use regraft_model::impact::InEffect;
use regraft_model::{
    FailureClass, Issue, ObjectKey, Observation, Policy, Ratio, Seconds, Timestamp,
};
use regraft_remedy::{Disposition, Doubt, Suspect};
use regraft_signals::monitor::split_hash;
use regraft_telemetry::{PastPart, PodSeries};
use std::collections::{BTreeMap, BTreeSet};

/// A later ReplicaSet belongs to no commit. Pods without one are also replaced for other reasons, so they get less time.
const MAX_DELAY: Seconds = Seconds(3 * 24 * 3600);
const MAX_POD_DELAY: Seconds = Seconds(1800);
/// After a longer pause, further pods come from an autoscaler.
const MAX_PAUSE: Seconds = Seconds(90);
/// The apply came at most this long before the first new pod: an old one may take its grace period to stop.
const APPLY_LEAD: Seconds = Seconds(40);
/// The failures of pods are known to the minute.
const TOGETHER: Seconds = Seconds(60);
/// The kubelet's longest back-off, and a scrape.
const BACK_OFF: Seconds = Seconds(360);

/// The pods of the workloads in Git, by `namespace/name`.
pub(crate) struct Pods {
    workloads: BTreeMap<String, WorkloadPods>,
    pub(crate) shows_failures: bool,
}

#[derive(Default)]
struct WorkloadPods {
    starts: BTreeSet<Start>,
    failures: Vec<PodFailure>,
}

struct PodFailure {
    pod: String,
    reason: String,
    since: Timestamp,
    until: Timestamp,
}

impl Pods {
    pub(crate) fn of(workloads: &BTreeSet<&ObjectKey>) -> Self {
        let workloads = workloads
            .iter()
            .map(|key| (key.qualified_name(), WorkloadPods::default()));
        Self {
            workloads: workloads.collect(),
            shows_failures: false,
        }
    }

    pub(crate) fn take(&mut self, part: PastPart) {
        self.shows_failures |= part.shows_failures || !part.failures.is_empty();
        for series in part.starts {
            if let Some((pods, (_, seconds))) = self.owner_of(&series).zip(series.values.last()) {
                pods.starts.insert(Start {
                    at: Timestamp((seconds * 1000.0) as i64),
                    pod: series.pod,
                    container: series.container.replace("POD", ""),
                });
            }
        }
        for series in part.failures {
            if let Some(pods) = self.owner_of(&series) {
                series
                    .values
                    .iter()
                    .for_each(|(at, _)| pods.add_failure(&series, *at));
            }
        }
    }

    /// Sets the arrival of each release whose new pods show.
    pub(crate) fn date(&self, timeline: &mut Timeline) {
        let mut claimed = BTreeSet::new();
        for index in 1..timeline.releases.len() {
            let (earlier, [release, later @ ..]) = timeline.releases.split_at_mut(index) else {
                continue;
            };
            let (committed_at, mut arrivals) = (release.commit.at, Vec::new());
            for rollout in &mut release.rollouts {
                let (key, pods) = (&rollout.workload, self.of_rollout(rollout));
                let is_restored = earlier
                    .iter()
                    .any(|old| old.outline.digests.get(key) == release.outline.digests.get(key));
                let firsts =
                    pods.first_starts(committed_at, rollout.has_new_template && !is_restored);
                let next = later.iter().find(|next| next.changed.contains(key));
                let due = committed_at.plus(MAX_POD_DELAY);
                let due = next.map_or(due, |next| next.commit.at.min(due));
                let own = firsts
                    .iter()
                    .find(|start| !claimed.contains(*start) && start.at <= due);
                if let Some(&first) = own.or(firsts.first()) {
                    (rollout.first, rollout.is_shared) =
                        (Some(first.clone()), !claimed.insert(first));
                    arrivals.push(pods.arrival(rollout, first, committed_at));
                }
            }
            release.arrival = arrivals
                .into_iter()
                .reduce(Arrival::join)
                .unwrap_or(release.arrival);
        }
        keep_order(timeline.releases.get_mut(1..).unwrap_or_default());
    }

    /// Finds the releases whose new pods failed for `confirmFor`, before another release came.
    pub(crate) fn find_failures(&self, timeline: &Timeline, findings: &mut Findings) {
        for (index, release) in timeline.releases.iter().enumerate() {
            for rollout in &release.rollouts {
                let next = timeline.releases[index + 1..]
                    .iter()
                    .find(|next| next.changed.contains(&rollout.workload));
                let policy = &timeline.application.policy;
                let found = self.of_rollout(rollout).finding(rollout, policy, self);
                if let Some(finding) = found
                    .filter(|found| next.is_none_or(|next| found.decision.at < next.arrival.at))
                {
                    findings.add(timeline, release, finding);
                }
            }
        }
    }

    /// Whether a pod of another workload had run for long, and began to fail in the same way at that time.
    fn has_coinciding(&self, failure: &PodFailure) -> bool {
        self.workloads.values().any(|pods| {
            pods.failures.iter().any(|other| {
                let is_old = |start: &Start| {
                    start.pod == other.pod && start.at.plus(MAX_ROLLOUT) < other.since
                };
                other.reason == failure.reason
                    && other.since.millis_since(failure.since).abs() <= TOGETHER.as_millis()
                    && pods.starts.iter().any(is_old)
            })
        })
    }

    fn of_rollout(&self, rollout: &Rollout) -> &WorkloadPods {
        static NONE: WorkloadPods = WorkloadPods {
            starts: BTreeSet::new(),
            failures: Vec::new(),
        };
        self.workloads
            .get(&rollout.workload.qualified_name())
            .unwrap_or(&NONE)
    }

    fn owner_of(&mut self, series: &PodSeries) -> Option<&mut WorkloadPods> {
        let name = format!("{}/{}", series.namespace, controller(&series.pod));
        let is_known = self.workloads.contains_key(&name);
        self.workloads.get_mut(if is_known {
            name.as_str()
        } else {
            split_hash(&name)?.0
        })
    }
}

impl WorkloadPods {
    fn add_failure(&mut self, series: &PodSeries, at: Timestamp) {
        let continues = |known: &&mut PodFailure| {
            known.pod == series.pod
                && at <= known.until.plus(BACK_OFF)
                && known.since <= at.plus(BACK_OFF)
        };
        match self.failures.iter_mut().rfind(continues) {
            Some(known) => (known.since, known.until) = (known.since.min(at), known.until.max(at)),
            None => self.failures.push(PodFailure {
                pod: series.pod.clone(),
                reason: series.reason.clone(),
                since: at,
                until: at,
            }),
        }
    }

    /// The first pod of each controller that a commit may have brought. Without a new template, it need not have started any.
    fn first_starts(&self, committed_at: Timestamp, is_new: bool) -> Vec<&Start> {
        let shows_pods = self.starts.iter().any(|start| start.container.is_empty());
        let pods = self
            .starts
            .iter()
            .filter(|start| start.container.is_empty() || !shows_pods);
        let (earlier, mut later): (Vec<&Start>, Vec<_>) =
            pods.partition(|start| start.at < committed_at);
        // A revert brings an older ReplicaSet back.
        let old = earlier
            .iter()
            .rev()
            .take(if is_new { usize::MAX } else { 1 });
        let mut seen = BTreeSet::from_iter(
            old.map(|start| controller(&start.pod))
                .filter(|name| split_hash(name).is_some()),
        );
        later.retain(|&start| {
            let name = controller(&start.pod);
            let within = match split_hash(name) {
                _ if !is_new => ASSUMED_WITHIN,
                Some(_) => MAX_DELAY,
                None => MAX_POD_DELAY,
            };
            start.at <= committed_at.plus(within) && seen.insert(name)
        });
        later
    }

    fn arrival(&self, rollout: &Rollout, first: &Start, committed_at: Timestamp) -> Arrival {
        let (mut from, mut until, mut seen) = (first.at, first.at, BTreeSet::new());
        for start in self
            .starts
            .range(first..)
            .take_while(|start| start.at <= first.at.plus(MAX_ROLLOUT))
        {
            let is_part = controller(&start.pod) == controller(&first.pod)
                && (start.pod == first.pod || start.at <= until.plus(MAX_PAUSE));
            // A restart is no part of the rollout.
            if is_part && seen.insert((&start.pod, &start.container)) {
                // Without a measured time, a pod gets ready in the first period of its probe, on average in the middle.
                // Without a delay, the kubelet probes at once.
                let (delay, period) = match start.container.as_str() {
                    PodSeries::READY => Default::default(),
                    _ => (rollout.probe_delay, rollout.probe_period),
                };
                let ready = start.at.plus(delay).plus(Seconds(period.0 / 2).min(delay));
                until = until.max(start.at.plus(delay).plus(period));
                if start.pod == first.pod {
                    from = from.max(ready);
                }
            }
        }
        // Only cAdvisor names containers, and only those that have started.
        let is_named = |container: &str| container.starts_with(char::is_alphanumeric);
        let started = seen
            .iter()
            .filter(|(pod, container)| **pod == first.pod && is_named(container));
        let has_run = started.count() >= rollout.containers
            || !self.starts.iter().any(|start| is_named(&start.container));
        let at = before(first.at, APPLY_LEAD).max(committed_at);
        let effect = InEffect {
            from: if rollout.is_rolling { from } else { at },
            until,
            is_in_place: false,
        };
        Arrival {
            at,
            in_effect: has_run.then_some(effect),
        }
    }

    fn finding(&self, rollout: &Rollout, policy: &Policy, all: &Pods) -> Option<Finding> {
        let first = rollout.first.as_ref()?;
        let is_new = |failure: &&PodFailure| {
            controller(&failure.pod) == controller(&first.pod) && failure.since >= first.at
        };
        let (mut new, older): (Vec<_>, Vec<_>) = self.failures.iter().partition(is_new);
        new.sort_by_key(|failure| failure.since);
        let failure = new.iter().find(|failure| {
            failure.since <= first.at.plus(MAX_ROLLOUT)
                && failure.until >= failure.since.plus(policy.confirm_for)
        })?;
        let at = failure.since.plus(policy.confirm_for);
        let issue = if failure.reason == "CrashLoopBackOff" {
            Issue::CrashLoop
        } else {
            Issue::BadRelease
        };
        let older_pods_fail = older
            .iter()
            .any(|other| other.since <= at && other.until >= before(first.at, BACK_OFF));
        let mut suspect = Suspect::with_confidence(issue, Ratio::ONE);
        // Only the pods' logs and events, which a backtest lacks, could tell these causes from the release.
        if older_pods_fail {
            let doubt = Doubt::new(Observation::OldPodsFail, "older pods fail too");
            suspect.doubts.push(doubt);
        }
        if all.has_coinciding(failure) {
            let text = "an unchanged workload began to fail in the same way at the same time";
            let doubt = Doubt::new(Observation::UnchangedFailsToo, text);
            suspect.doubts.push(doubt);
        }
        suspect.is_contested = !suspect.doubts.is_empty();
        if rollout.is_shared {
            let text = "only its new pods fail, but they also include the previous commit";
            suspect.doubts.push(Doubt::new(Observation::Rival, text));
        }
        let (action, reason) = match decide(suspect, policy) {
            Disposition::Revert => (PastAction::Revert, "only its new pods fail".to_owned()),
            Disposition::Propose(doubt) => {
                let reason = doubt.map(|doubt| doubt.text);
                (PastAction::Propose, reason.unwrap_or_default())
            }
            Disposition::Page(reason) => (PastAction::Page, reason.to_string()),
            Disposition::Wait(_) | Disposition::Superseded(_) => return None,
        };
        let impact = format!(
            "the pods of {} fail with {}",
            rollout.workload.qualified_name(),
            failure.reason
        );
        // The replacement of a failing pod fails too.
        let until = new.iter().fold(failure.until, |until, next| {
            if next.since <= until.plus(BACK_OFF) {
                until.max(next.until)
            } else {
                until
            }
        });
        Some(Finding {
            decision: PastDecision {
                action,
                at,
                impact,
                reason,
            },
            end: Some(until..until.plus(MAX_PAUSE)),
            pods_fail_with: Some(match failure.reason.as_str() {
                "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" => FailureClass::ImagePull,
                "CreateContainerConfigError" | "CreateContainerError" => {
                    FailureClass::ContainerConfig
                }
                _ => FailureClass::CrashLoopBackOff,
            }),
        })
    }
}

/// A release arrives no later than the pods of the next one, and no earlier than the release before it.
fn keep_order(releases: &mut [Release]) {
    let (mut next, mut previous) = (Timestamp(i64::MAX), Timestamp::default());
    for Release {
        arrival, commit, ..
    } in releases.iter_mut().rev()
    {
        if arrival.at > next {
            *arrival = Arrival::assumed(commit.at.min(next));
        } else if !arrival.is_assumed() {
            next = arrival.at;
        }
    }
    for Release { arrival, .. } in releases {
        if arrival.at < previous {
            *arrival = Arrival::assumed(previous);
        }
        previous = arrival.at;
    }
}

fn controller(pod: &str) -> &str {
    pod.rsplit_once('-')
        .map_or(pod, |(controller, _)| controller)
}
