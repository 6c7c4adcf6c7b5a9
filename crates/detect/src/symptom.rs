//! The current failures of one workload.

use crate::container::ContainerStatus;
use crate::evidence::{self, Failing};
use crate::readiness::{is_down_in_rollout, lost_readiness};
use crate::view::{Age, WorkloadView, condition};
use regraft_model::finding::Template;
use regraft_model::workload::Status;
use regraft_model::{FailureClass, Object, Symptom, Timestamp};
use serde_json::Value;
use std::collections::BTreeMap;

/// The failures that show in a workload's live objects, at most one for each class, ordered by class.
///
/// `now` only tells whether a container that runs has outlived its last crash; the evidence carries the times that
/// the objects name, so that the same objects give the same symptoms (I6).
pub(crate) fn symptoms(view: &WorkloadView<'_>, now: Timestamp) -> Vec<Symptom> {
    if !view.workload.text("/metadata/deletionTimestamp").is_empty() {
        return Vec::new();
    }
    let mut by_class = failing_containers(view, now);
    let stuck = stuck_rollout(view);
    if stuck.is_some() {
        by_class
            .entry(FailureClass::ProgressDeadlineExceeded)
            .or_default();
    }
    if by_class.is_empty() {
        return unready(view, now).into_iter().collect();
    }
    let older_fail = |failing: &[Failing<'_>]| failing.iter().any(|f| f.age == Age::Older);
    let any_older = by_class.values().any(|failing| older_fail(failing));
    by_class
        .iter()
        .map(|(&class, failing)| {
            let also_older = match class {
                FailureClass::ProgressDeadlineExceeded => any_older,
                _ => older_fail(failing),
            };
            Symptom {
                workload: view.workload.key(),
                class,
                template: if also_older {
                    Template::AlsoOlder
                } else {
                    Template::Newest
                },
                newest_template: view.is_observed().then(|| view.newest_template()),
                evidence: match class {
                    FailureClass::ProgressDeadlineExceeded => {
                        let all: Vec<_> = by_class.values().flatten().copied().collect();
                        evidence::gather(view, &all, stuck, now)
                    }
                    _ => evidence::gather(view, failing, None, now),
                },
            }
        })
        .collect()
}

/// Whether a live pod has crashed before, so that its crash loop may only be pausing. Pods that are being replaced do not count.
pub(crate) fn shows_past_crash(view: &WorkloadView<'_>) -> bool {
    let older_count = !view.replaces_older_pods();
    let mut pods = view
        .live_pods()
        .filter(|pod| older_count || view.age(pod) == Age::Newest);
    pods.any(|pod| {
        ContainerStatus::of(pod)
            .any(|container| container.restarts() > 0 || container.shows_crash_loop())
    })
}

/// The last moment at which a container of a crash loop was seen down; none without one. Pods that are being replaced do not count.
pub(crate) fn last_crash(view: &WorkloadView<'_>, now: Timestamp) -> Option<Timestamp> {
    let older_count = !view.replaces_older_pods();
    let by_class = failing_containers(view, now);
    let crashing = by_class.get(&FailureClass::CrashLoopBackOff)?.iter();
    crashing
        .filter(|failing| older_count || failing.age == Age::Newest)
        .map(|failing| failing.container.last_down(failing.pod, now))
        .max()
}

/// The lack of ready pods, if no container shows a failure.
fn unready(view: &WorkloadView<'_>, now: Timestamp) -> Option<Symptom> {
    let mut pods = lost_readiness(view);
    if is_down_in_rollout(view) {
        pods.extend(view.live_pods().filter(|pod| view.age(pod) == Age::Newest));
    } else if pods.is_empty() {
        return None;
    }
    Some(not_ready(view, &pods, now))
}

/// The symptom of these pods, which are not ready.
pub(crate) fn not_ready(view: &WorkloadView<'_>, pods: &[&Object], now: Timestamp) -> Symptom {
    Symptom {
        workload: view.workload.key(),
        class: FailureClass::NotReady,
        template: Template::Newest,
        newest_template: Some(view.newest_template()),
        evidence: evidence::of_unready(view, pods, now),
    }
}

fn failing_containers<'a>(
    view: &WorkloadView<'a>,
    now: Timestamp,
) -> BTreeMap<FailureClass, Vec<Failing<'a>>> {
    let mut by_class: BTreeMap<_, Vec<Failing<'a>>> = BTreeMap::new();
    for pod in view.live_pods() {
        for container in ContainerStatus::of(pod) {
            if let Some(class) = view.failure(pod, container, now) {
                by_class.entry(class).or_default().push(Failing {
                    age: view.age(pod),
                    pod,
                    container,
                });
            }
        }
    }
    // The stable pods of a paused Rollout serve for as long as it pauses.
    if view.replaces_older_pods() && view.workload.list("/status/pauseConditions").is_empty() {
        // Pods that are being replaced say nothing about the newest template: their successors may be the fix.
        by_class.retain(|_, failing| failing.iter().any(|f| f.age == Age::Newest));
    }
    for failing in by_class.values_mut() {
        failing.sort_by_key(|f| (f.age, f.pod.name(), f.container.name()));
    }
    by_class
}

/// The Progressing condition of a Deployment or a Rollout that gave up on its current template.
fn stuck_rollout<'a>(view: &WorkloadView<'a>) -> Option<&'a Value> {
    (matches!(view.kind().status, Status::Deployment | Status::Rollout) && view.is_observed())
        .then(|| condition(view.workload, "Progressing"))
        .flatten()
        .filter(|progressing| {
            progressing["status"] == "False" && progressing["reason"] == "ProgressDeadlineExceeded"
        })
        .filter(|progressing| !is_about_older_template(view, progressing))
}

/// After a rollback, the controller keeps the condition until the restored pods make progress. Only its message names the
/// ReplicaSet that timed out.
fn is_about_older_template(view: &WorkloadView<'_>, progressing: &Value) -> bool {
    let message = progressing["message"].as_str().unwrap_or_default();
    let named = message
        .strip_prefix("ReplicaSet \"")
        .and_then(|rest| rest.split('"').next());
    let both = named.zip(view.newest_replica_set());
    both.is_some_and(|(named, newest)| named != newest.name())
}
