//! A workload since its current inputs were applied: its failures, and whether those inputs have proven themselves.
//!
//! Guarantees: a run of a CronJob, or an analysis of Flagger, that ended with older inputs says nothing about the current ones.
//! Assumptions: the clocks of the API server and of the member differ by less than the time between two runs.

use crate::container::{ContainerStatus, time};
use crate::evidence;
use crate::parking::has_only_unready_pods;
use crate::readiness::{is_down_in_rollout, is_rolled_out};
use crate::symptom::{not_ready, symptoms};
use crate::view::{WorkloadView, condition};
use regraft_model::finding::Template;
use regraft_model::workload::Status;
use regraft_model::{Evidence, FailureClass, Object, Seconds, Symptom, Timestamp};
use serde_json::Value;

/// A run fails once so many of its pods have failed. With the default `backoffLimit`, its Job gives up only after ten minutes.
const FAILED_ATTEMPTS: i64 = 2;
/// An attempt that has lasted this long may succeed, although earlier ones failed.
const PROMISING_AFTER: Seconds = Seconds(60);
/// Flagger's shortest interval. A verdict that comes sooner after an apply is about the inputs before it.
const SHORTEST_ANALYSIS: Seconds = Seconds(10);

/// A workload, and when its inputs were applied.
#[derive(Clone, Debug)]
pub struct Release<'a> {
    /// The workload, without the pods of runs that had older inputs.
    pub view: WorkloadView<'a>,
    /// None until the inputs are applied.
    applied_at: Option<Timestamp>,
    /// Whether its first pods should be ready by now.
    is_start_overdue: bool,
}

/// Whether ready pods are enough to verify a workload's inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// They are.
    Given,
    /// No run has succeeded with them, or another controller has not rolled them out.
    Awaited,
    /// Argo Rollouts or Flagger tries them, and may still go back.
    InAnalysis,
}

impl<'a> Release<'a> {
    /// Joins a view with the time at which the workload's inputs were applied.
    #[must_use]
    pub fn new(view: WorkloadView<'a>, applied_at: Option<Timestamp>) -> Self {
        let mut release = Self {
            view,
            applied_at,
            is_start_overdue: false,
        };
        if release.view.kind().is_scheduled() {
            let runs = release.runs();
            // A run that never ends keeps all later ones from starting.
            let blocks = release.view.workload.text("/spec/concurrencyPolicy") == "Forbid";
            release.view.pods.retain(|pod| {
                runs.iter().any(|run| is_of_run(pod, run))
                    || (blocks && ContainerStatus::of(pod).any(|status| status.cannot_start()))
            });
        }
        release
    }

    /// The same workload, long after it started with inputs that had never run. Kubernetes sees no rollout in such a start, so
    /// no progress deadline applies. Without a ready pod, it counts as down.
    #[must_use]
    pub fn with_overdue_start(self) -> Self {
        Self {
            is_start_overdue: true,
            ..self
        }
    }

    fn hangs_at_start(&self, part: &WorkloadView<'_>) -> bool {
        self.is_start_overdue && has_only_unready_pods(part)
    }

    /// Whether a rollout has left it without a ready pod.
    #[must_use]
    pub fn is_down_in_rollout(&self) -> bool {
        let parts = self.view.parts();
        let mut serving = parts.iter().filter(|part| !self.is_canary(part));
        serving.any(|part| is_down_in_rollout(part) || self.hangs_at_start(part))
    }

    /// Whether its inputs have proven themselves.
    #[must_use]
    pub fn proof(&self) -> Proof {
        let workload = self.view.workload;
        if self.view.kind().is_scheduled() {
            let has_succeeded = self.runs().iter().any(|run| is_true(run, "Complete"))
                || self
                    .last_schedule()
                    .is_some_and(|at| self.succeeded_since(at));
            return if has_succeeded || is_suspended(workload) {
                Proof::Given
            } else {
                Proof::Awaited
            };
        }
        let promoted = self.view.canary().map(|canary| self.promotion(canary));
        let is_analysed = promoted
            .flatten()
            .is_some_and(|promoted| promoted["status"] == "Unknown");
        if is_analysed || self.rollouts().any(|rollout| !is_rolled_out(rollout)) {
            Proof::InAnalysis
        } else if promoted == Some(None) || !self.view.delegates().all(is_rolled_out) {
            Proof::Awaited
        } else {
            Proof::Given
        }
    }

    /// Whether it runs on a schedule, and no run has succeeded with its inputs.
    #[must_use]
    pub fn has_never_succeeded(&self) -> bool {
        self.view.kind().is_scheduled()
            && self.applied_at.is_some_and(|at| !self.succeeded_since(at))
            && !self.runs().iter().any(|run| is_true(run, "Complete"))
    }

    /// The failures of all its parts, at most one for each class, ordered by class.
    pub(crate) fn symptoms(&self, now: Timestamp) -> Vec<Symptom> {
        let key = self.view.workload.key();
        let mut all = Vec::new();
        for part in self.view.parts() {
            let counts = |symptom: &Symptom| {
                symptom.class != FailureClass::NotReady || !self.is_canary(&part)
            };
            let mut found = symptoms(&part, now);
            if found.is_empty() && self.hangs_at_start(&part) {
                found.push(not_ready(&part, &Vec::from_iter(part.live_pods()), now));
            }
            all.extend(found.into_iter().filter(counts));
        }
        all.iter_mut()
            .for_each(|symptom| symptom.workload.clone_from(&key));
        let verdicts = [
            (FailureClass::RunFailed, self.failed_run(now)),
            (FailureClass::RolloutAborted, self.abort(now)),
        ];
        all.extend(verdicts.into_iter().filter_map(|(class, evidence)| {
            Some(Symptom {
                evidence: evidence?,
                workload: key.clone(),
                class,
                template: Template::Newest,
                newest_template: Some(key.clone()),
            })
        }));
        all.sort_by_key(|symptom| symptom.class);
        all.dedup_by_key(|symptom| symptom.class);
        all
    }

    /// The Jobs that started with the current inputs, newest first.
    fn runs(&self) -> Vec<&'a Object> {
        let mut runs = self.view.replica_sets.clone();
        runs.retain(|run| self.is_current(created(run)));
        runs.sort_by_key(|run| std::cmp::Reverse(created(run)));
        runs
    }

    /// The evidence that the newest run with a result has failed.
    fn failed_run(&self, now: Timestamp) -> Option<Vec<Evidence>> {
        let workload = self.view.workload;
        if !self.view.kind().is_scheduled() || is_suspended(workload) {
            return None;
        }
        let runs = self.runs();
        let has_result = |run: &&&Object| is_true(run, "Complete") || self.fails(run, now);
        let is_failure = |run: &&&Object| {
            !is_true(run, "Complete") && created(run).is_some_and(|at| !self.succeeded_since(at))
        };
        let Some(run) = runs.iter().find(has_result).filter(is_failure) else {
            return self.vanished_run();
        };
        let pods = self.view.pods.iter().copied();
        let pods = pods.filter(|pod| is_of_run(pod, run));
        Some(evidence::of_run(&self.view, run, pods, now))
    }

    fn fails(&self, run: &Object, now: Timestamp) -> bool {
        let count = |pointer| run.number(pointer).unwrap_or(0);
        let is_promising = |pod: &Object| {
            is_of_run(pod, run) && created(pod).is_some_and(|at| now >= at.plus(PROMISING_AFTER))
        };
        is_true(run, "Failed")
            || (count("/status/failed") >= FAILED_ATTEMPTS
                && count("/status/succeeded") == 0
                && !self.view.live_pods().any(is_promising))
    }

    /// The CronJob's own status shows a failed run whose Job is deleted, or which regraft may not list.
    fn vanished_run(&self) -> Option<Vec<Evidence>> {
        let (workload, scheduled) = (self.view.workload, self.last_schedule()?);
        let succeeded = time(&workload.0["status"]["lastSuccessfulTime"])?;
        // The controller can miss the success of a Job that is deleted at once.
        let is_reliable =
            workload.number("/spec/jobTemplate/spec/ttlSecondsAfterFinished") != Some(0);
        (is_reliable && succeeded < scheduled && workload.list("/status/active").is_empty()).then(
            || {
                let text = format!("the run scheduled for {scheduled} did not succeed");
                vec![evidence::item(workload.key(), scheduled, ".status", &text)]
            },
        )
    }

    /// When the last run was due, if it had the current inputs.
    fn last_schedule(&self) -> Option<Timestamp> {
        let scheduled = time(&self.view.workload.0["status"]["lastScheduleTime"]);
        scheduled.filter(|_| self.is_current(scheduled))
    }

    /// Whether a run has succeeded that did not start before this time.
    fn succeeded_since(&self, since: Timestamp) -> bool {
        let succeeded = time(&self.view.workload.0["status"]["lastSuccessfulTime"]);
        let runs = self.view.replica_sets.iter();
        let mut earlier = runs.filter(|run| created(run) < Some(since));
        succeeded >= Some(since)
            && !earlier.any(|run| time(&run.0["status"]["completionTime"]) == succeeded)
    }

    /// The evidence that Argo Rollouts or Flagger has given up the current inputs.
    fn abort(&self, now: Timestamp) -> Option<Vec<Evidence>> {
        self.applied_at?;
        let of_rollout = self.rollouts().find(|rollout| self.is_aborted(rollout));
        let of_rollout = of_rollout.map(|rollout| (rollout, &rollout.0["status"], "abortedAt"));
        let (object, status, field) = of_rollout.or_else(|| {
            let canary = self.view.canary()?;
            let failed = self
                .promotion(canary)
                .filter(|promoted| promoted["reason"] == "Failed");
            Some((canary, failed?, "lastUpdateTime"))
        })?;
        let at = time(&status[field]).unwrap_or(now);
        let message = status["message"].as_str().unwrap_or("it is aborted");
        Some(vec![evidence::item(object.key(), at, ".status", message)])
    }

    pub(crate) fn is_aborted(&self, rollout: &Object) -> bool {
        rollout.0["status"]["abort"] == true
            && !is_rolled_out(rollout)
            && self.is_observed_by(rollout)
    }

    /// A Rollout writes the generations that it has observed as text.
    pub(crate) fn is_observed_by(&self, rollout: &Object) -> bool {
        let has_observed = |pointer, object: &Object| {
            let observed = rollout.text(pointer).parse::<i64>().ok();
            observed.is_none_or(|observed| Some(observed) >= object.number("/metadata/generation"))
        };
        has_observed("/status/observedGeneration", rollout)
            && (rollout.delivered_key().is_none()
                || has_observed("/status/workloadObservedGeneration", self.view.workload))
    }

    pub(crate) fn rollouts(&self) -> impl Iterator<Item = &'a Object> + '_ {
        let all = std::iter::once(self.view.workload).chain(self.view.delegates());
        all.filter(|object| object.workload_kind().status == Status::Rollout)
    }

    /// Flagger's verdict on the current inputs. It analyses no revert, so the phase `Failed` outlasts one.
    pub(crate) fn promotion(&self, canary: &'a Object) -> Option<&'a Value> {
        let promoted = condition(canary, "Promoted")?;
        // A commit during an analysis restarts it, and leaves the condition as it is.
        let updated = time(&promoted["lastUpdateTime"]);
        let began = updated.map(|at| Timestamp(at.0 - SHORTEST_ANALYSIS.as_millis()));
        (promoted["status"] == "Unknown" || self.is_current(began)).then_some(promoted)
    }

    /// Whether a part only tries new versions, while Flagger's primary serves the users.
    pub(crate) fn is_canary(&self, part: &WorkloadView<'_>) -> bool {
        std::ptr::eq(part.workload, self.view.workload)
            && self.view.canary().is_some()
            && self.view.delegates().next().is_some()
    }

    pub(crate) fn is_current(&self, at: Option<Timestamp>) -> bool {
        self.applied_at.is_some() && at >= self.applied_at
    }
}

pub(crate) fn created(object: &Object) -> Option<Timestamp> {
    time(&object.0["metadata"]["creationTimestamp"])
}

fn is_of_run(pod: &Object, run: &Object) -> bool {
    pod.controller().is_some_and(|(_, _, uid)| uid == run.uid())
}

fn is_true(object: &Object, kind: &str) -> bool {
    condition(object, kind).is_some_and(|condition| condition["status"] == "True")
}

fn is_suspended(cron_job: &Object) -> bool {
    cron_job.0["spec"]["suspend"] == true
}
