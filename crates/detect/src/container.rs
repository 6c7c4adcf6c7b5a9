//! How one container of a pod fails, if it does.

use crate::CRASH_LOOP_GRACE;
use crate::view::is_ready;
use regraft_model::{FailureClass, Object, Seconds, Timestamp};
use serde_json::Value;

/// Fewest restarts of a crash loop, where kubelet does not call it one yet.
const CRASH_LOOP_RESTARTS: i64 = 2;
/// A container that ran longer than this before it crashed does not loop. Kubelet's longest back-off.
const LONGEST_CRASHING_RUN: Seconds = Seconds(300);

/// One container's status in a pod.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ContainerStatus<'a> {
    /// `containerStatuses` or `initContainerStatuses`.
    pub(crate) list: &'static str,
    pub(crate) status: &'a Value,
}

impl<'a> ContainerStatus<'a> {
    /// All containers of a pod that have a status, init containers first.
    pub(crate) fn of(pod: &'a Object) -> impl Iterator<Item = ContainerStatus<'a>> {
        [
            (
                "initContainerStatuses",
                pod.list("/status/initContainerStatuses"),
            ),
            ("containerStatuses", pod.list("/status/containerStatuses")),
        ]
        .into_iter()
        .flat_map(|(list, statuses)| {
            statuses
                .iter()
                .map(move |status| ContainerStatus { list, status })
        })
    }

    pub(crate) fn name(&self) -> &'a str {
        self.status["name"].as_str().unwrap_or("?")
    }

    pub(crate) fn restarts(&self) -> i64 {
        self.status["restartCount"].as_i64().unwrap_or(0)
    }

    pub(crate) fn is_running(&self) -> bool {
        self.status["state"]["running"].is_object()
    }

    /// Why it waits, when it waits.
    pub(crate) fn waiting_reason(&self) -> Option<&'a str> {
        self.status["state"]["waiting"]["reason"].as_str()
    }

    /// Its last termination, which may be its current state.
    pub(crate) fn last_end(&self) -> Option<&'a Value> {
        [
            &self.status["state"]["terminated"],
            &self.status["lastState"]["terminated"],
        ]
        .into_iter()
        .find(|end| end.is_object())
    }

    /// Whether the kubelet may have copied the end of its log into the message of its last termination.
    pub(crate) fn message_may_be_log(&self, pod: &Object) -> bool {
        let specs = pod.list("/spec/containers").iter();
        let mut specs = specs.chain(pod.list("/spec/initContainers"));
        let spec = specs.find(|spec| spec["name"] == self.name());
        spec.is_some_and(|spec| spec["terminationMessagePolicy"] == "FallbackToLogsOnError")
            && !self.last_end().is_some_and(is_start_error)
    }

    /// How it fails now, as far as its status shows.
    pub(crate) fn failure(&self, now: Timestamp) -> Option<FailureClass> {
        let has_crashed = self
            .last_end()
            .is_some_and(|end| end["exitCode"].as_i64().unwrap_or(0) != 0);
        let is_between_crashes = has_crashed && self.restarts_soon(now);
        let is_crashing = is_between_crashes || self.shows_crash_loop();
        self.waiting_failure()
            .or(is_crashing.then_some(FailureClass::CrashLoopBackOff))
    }

    /// Whether its present state belongs to a crash loop, even before the first restart.
    pub(crate) fn shows_crash_loop(&self) -> bool {
        self.waiting_failure() == Some(FailureClass::CrashLoopBackOff)
            || is_start_error(&self.status["state"]["terminated"])
    }

    /// The failure that kubelet names while it waits.
    pub(crate) fn waiting_failure(&self) -> Option<FailureClass> {
        match self.waiting_reason()? {
            // The kubelet shows the error of a failed start in turn with its back-off, for up to a minute each time.
            "CrashLoopBackOff" | "RunContainerError" | "PreStartHookError"
            | "PostStartHookError" => Some(FailureClass::CrashLoopBackOff),
            "ErrImagePull"
            | "ImagePullBackOff"
            | "InvalidImageName"
            | "ErrImageNeverPull"
            | "ImageInspectError"
            | "RegistryUnavailable" => Some(FailureClass::ImagePull),
            "CreateContainerConfigError" | "CreateContainerError" | "PreCreateHookError" => {
                Some(FailureClass::ContainerConfig)
            }
            _ => None,
        }
    }

    /// Whether it lacks its image or its configuration.
    pub(crate) fn cannot_start(&self) -> bool {
        self.waiting_failure()
            .is_some_and(|class| class != FailureClass::CrashLoopBackOff)
    }

    /// Whether its last termination may belong to its current failure.
    pub(crate) fn ended_lately(&self, now: Timestamp) -> bool {
        let finished = self.last_end().and_then(|end| time(&end["finishedAt"]));
        finished.is_some_and(|at| now.millis_since(at) <= 2 * LONGEST_CRASHING_RUN.as_millis())
    }

    /// The last moment at which it was seen down: now, or its last end if it runs in a ready pod again.
    pub(crate) fn last_down(&self, pod: &Object, now: Timestamp) -> Timestamp {
        let finished = self.last_end().and_then(|end| time(&end["finishedAt"]));
        match finished {
            Some(finished) if self.is_running() && is_ready(pod) => finished.min(now),
            _ => now,
        }
    }

    /// Whether it ended again and again and has not outlived its last run since: kubelet shows the back-off only
    /// part of the time, and without a readiness probe the container is even ready in between.
    pub(crate) fn restarts_soon(&self, now: Timestamp) -> bool {
        let Some(end) = self
            .last_end()
            .filter(|_| self.restarts() >= CRASH_LOOP_RESTARTS)
        else {
            return false;
        };
        let (started, finished) = (started_at(end), time(&end["finishedAt"]));
        let last_run_ms = match (started, finished) {
            (Some(started), Some(finished)) => finished.millis_since(started),
            _ => 0,
        };
        if last_run_ms > LONGEST_CRASHING_RUN.as_millis() {
            return false;
        }
        match time(&self.status["state"]["running"]["startedAt"]) {
            Some(running_since) => {
                now.millis_since(running_since) <= last_run_ms + CRASH_LOOP_GRACE.as_millis()
            }
            // Neither running nor ready; the next back-off is never longer than this.
            None => finished
                .is_none_or(|at| now.millis_since(at) <= 2 * LONGEST_CRASHING_RUN.as_millis()),
        }
    }
}

/// Whether a container ended because the runtime could not start its process, as with a wrong `command`.
pub(crate) fn is_start_error(terminated: &Value) -> bool {
    matches!(
        terminated["reason"].as_str(),
        Some("StartError" | "ContainerCannotRun")
    )
}

/// When a terminated container had started. containerd reports the epoch for one that never did.
pub(crate) fn started_at(terminated: &Value) -> Option<Timestamp> {
    time(&terminated["startedAt"]).filter(|started| started.0 > 0)
}

/// An RFC 3339 time in an object.
pub(crate) fn time(value: &Value) -> Option<Timestamp> {
    Timestamp::parse_rfc3339(value.as_str()?)
}
