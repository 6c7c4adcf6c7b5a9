//! Failures that show only in the kubelet's events: volumes that cannot be mounted, and probes that kill containers.

use crate::container::{ContainerStatus, time};
use crate::evidence::event_time;
use crate::view::{WorkloadView, condition};
use regraft_model::{FailureClass, Object, Seconds, Timestamp};

/// Allows for the kubelet's first retries, and for clocks that differ.
const RETRY_SLACK: Seconds = Seconds(15);

impl<'a> WorkloadView<'a> {
    /// How a container of one of its pods fails now.
    pub(crate) fn failure(
        &self,
        pod: &Object,
        container: ContainerStatus<'_>,
        now: Timestamp,
    ) -> Option<FailureClass> {
        container.failure(now).or_else(|| {
            if matches!(
                container.waiting_reason(),
                Some("ContainerCreating" | "PodInitializing")
            ) {
                return self
                    .lacks_configuration(pod, now)
                    .then_some(FailureClass::ContainerConfig);
            }
            // A program that handles SIGTERM ends without an error when the kubelet kills it.
            let is_killed = container.restarts_soon(now) && self.failed_probe(pod).is_some();
            is_killed.then_some(FailureClass::CrashLoopBackOff)
        })
    }

    /// The warnings about one object that have a reason.
    pub(crate) fn events_of<'v>(
        &'v self,
        object: &'v Object,
        reason: &'v str,
    ) -> impl Iterator<Item = &'a Object> + 'v {
        self.events.iter().copied().filter(move |event| {
            event.text("/reason") == reason && event.text("/involvedObject/uid") == object.uid()
        })
    }

    /// The kubelet's message about a failed probe that kills containers.
    pub(crate) fn failed_probe(&self, pod: &Object) -> Option<&'a str> {
        let mut messages = self
            .events_of(pod, "Unhealthy")
            .map(|event| event.text("/message"));
        messages.find(|message| {
            message.contains("Liveness probe failed") || message.contains("Startup probe failed")
        })
    }

    /// Whether a pod waits for a ConfigMap, a Secret or a key that does not exist.
    pub(crate) fn lacks_configuration(&self, pod: &Object, now: Timestamp) -> bool {
        self.failed_mounts(pod, now).any(|message| {
            let is_named = message.contains("configmap \"") || message.contains("secret \"");
            (is_named && message.contains("\" not found"))
                || message.contains("references non-existent")
        })
    }

    /// The kubelet's message about a volume that a pod still waits for.
    pub(crate) fn failed_mount(&self, pod: &Object, now: Timestamp) -> Option<&'a str> {
        self.failed_mounts(pod, now).next()
    }

    /// No event says that a mount has succeeded. The kubelet doubles the pause between its attempts, so a failure is over
    /// once the silence has lasted longer than the failure itself.
    fn failed_mounts<'v>(
        &'v self,
        pod: &'v Object,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a str> + 'v {
        let has_sandbox = condition(pod, "PodReadyToStartContainers")
            .is_some_and(|condition| condition["status"] == "True");
        let waits = pod.text("/status/phase") == "Pending" && !has_sandbox;
        let events = self
            .events_of(pod, "FailedMount")
            .chain(self.events_of(pod, "FailedAttachVolume"));
        let is_ongoing = move |event: &&Object| {
            let last = event_time(event).unwrap_or(now);
            let lasted_ms =
                time(&event.0["firstTimestamp"]).map_or(0, |first| last.millis_since(first));
            waits && now.millis_since(last) <= lasted_ms + RETRY_SLACK.as_millis()
        };
        events
            .filter(is_ongoing)
            .map(|event| event.text("/message"))
    }
}
