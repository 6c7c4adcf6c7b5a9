//! Chooses the few containers of a workload whose logs are read. Their siblings say the same.

use super::{Comparison, Logs};
use crate::clues::crashes;
use crate::container::ContainerStatus;
use crate::view::{Age, WorkloadView, is_live, is_ready};
use regraft_model::{Object, Seconds, Timestamp};
use serde_json::Value;
use std::collections::BTreeSet;

/// Most pods of one kind in a sample.
const MAX_PODS: usize = 2;
/// Most containers of one pod.
const MAX_CONTAINERS: usize = 3;
/// Proxies of meshes. They log the requests of the container beside them.
const PROXIES: [&str; 2] = ["istio-proxy", "linkerd-proxy"];

/// Asks for a piece of one container's log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogRead {
    /// The name of the pod.
    pub pod: String,
    /// Its UID.
    pub uid: String,
    /// The name of the container.
    pub container: String,
    /// The piece. Of one container's, the earlier one sorts first, and has to be recorded first.
    pub part: LogPart,
    /// When the container began to write that log. A store also has the lines of other runs, and of older pods with this name.
    pub began_at: Option<Timestamp>,
    /// When it had ended, if it has.
    pub ended_by: Option<Timestamp>,
}

/// A piece of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogPart {
    /// The first lines from so long ago on. The newest lines of a busy container do not reach back to a failure's beginning.
    From(Seconds),
    /// The newest lines.
    Newest,
    /// The last lines of a run that ended.
    End {
        /// The number of restarts before that run.
        run: i64,
        /// Whether the kubelet calls it the previous run.
        is_previous: bool,
    },
}

/// The pods of a workload to choose from.
pub struct Sample<'a> {
    /// The workload.
    pub view: &'a WorkloadView<'a>,
    /// What has been read.
    pub logs: &'a Logs,
    /// The comparison that is under way.
    pub comparison: Option<&'a Comparison>,
}

impl WorkloadView<'_> {
    /// The UIDs of the pods that do not have the newest template.
    #[must_use]
    pub fn older_pod_uids(&self) -> BTreeSet<String> {
        let older = self.live_pods().filter(|pod| self.age(pod) == Age::Older);
        older.map(|pod| pod.uid().to_owned()).collect()
    }
}

impl<'a> Sample<'a> {
    /// The crashes that have not been read, of new and of older pods.
    #[must_use]
    pub fn crashes(&self, now: Timestamp) -> Vec<LogRead> {
        let crashed = |pod: &'a Object| {
            ContainerStatus::of(pod).filter(move |container| crashes(container, now))
        };
        let pods = [Age::Newest, Age::Older].into_iter().flat_map(|age| {
            let pods = self.view.pods.iter().copied();
            let pods = pods.filter(|pod| is_live(pod) || pod.controller_kind().runs_once());
            let failing =
                pods.filter(move |pod| self.view.age(pod) == age && crashed(pod).next().is_some());
            failing.take(MAX_PODS)
        });
        let reads = pods.flat_map(|pod| {
            crashed(pod)
                .take(MAX_CONTAINERS)
                .filter_map(move |container| {
                    let run = container.restarts() - i64::from(container.is_running());
                    let is_previous = !container.status["state"]["terminated"].is_object();
                    let known = self.logs.end(pod, container.name());
                    let is_unread = known.is_none_or(|end| end.run != run);
                    is_unread
                        .then(|| LogRead::of(pod, container, LogPart::End { run, is_previous }))
                })
        });
        reads.collect()
    }

    /// The init containers of new pods that have succeeded, and have not been read. They may have applied a migration.
    #[must_use]
    pub fn finished_setups(&self) -> Vec<LogRead> {
        let pods = self.newest_first().filter(|pod| !self.is_old(pod));
        let reads = pods.take(MAX_PODS).flat_map(|pod| {
            let finished = ContainerStatus::of(pod).filter(|container| {
                container.list == "initContainerStatuses"
                    && container.status["state"]["terminated"]["exitCode"] == 0
            });
            finished.take(MAX_CONTAINERS).filter_map(move |container| {
                let (run, is_previous) = (container.restarts(), false);
                let known = self.logs.end(pod, container.name());
                known
                    .is_none_or(|end| end.run != run)
                    .then(|| LogRead::of(pod, container, LogPart::End { run, is_previous }))
            })
        });
        reads.collect()
    }

    /// Containers that run, and are not ready.
    #[must_use]
    pub fn unready(&self) -> Vec<LogRead> {
        let unready =
            |pod: &'a Object| running(pod).filter(|container| container.status["ready"] != true);
        let pods = self
            .newest_first()
            .filter(|pod| !is_ready(pod) && unready(pod).next().is_some());
        let reads = pods.take(MAX_PODS).flat_map(|pod| {
            unready(pod).map(move |container| LogRead::of(pod, container, LogPart::Newest))
        });
        reads.collect()
    }

    /// Pods that serve, those of the newest template first.
    #[must_use]
    pub fn serving(&self) -> Vec<LogRead> {
        self.newest_lines(self.newest_first())
    }

    /// The same containers at an earlier time, unless they have been read before.
    #[must_use]
    pub fn serving_earlier(&self, ago: Seconds) -> Vec<LogRead> {
        let known = self.logs.workloads.get(&self.view.workload.key());
        let mut reads = self.serving();
        reads.retain(|read| {
            let key = (read.uid.clone(), read.container.clone());
            known.is_none_or(|known| !known.containers.contains_key(&key))
        });
        for read in &mut reads {
            read.part = LogPart::From(ago);
        }
        reads
    }

    /// Pods that served before the change, and still do.
    #[must_use]
    pub fn old(&self) -> Vec<LogRead> {
        self.newest_lines(self.view.live_pods().filter(|pod| self.is_old(pod)))
    }

    fn newest_lines(&self, pods: impl Iterator<Item = &'a Object>) -> Vec<LogRead> {
        let pods = pods.filter(|pod| is_ready(pod)).take(MAX_PODS);
        let reads = pods.flat_map(|pod| {
            running(pod).map(move |container| LogRead::of(pod, container, LogPart::Newest))
        });
        reads.collect()
    }

    /// The order stays the same while pods are added, so that each read continues the last one.
    fn newest_first(&self) -> impl Iterator<Item = &'a Object> + use<'a> {
        let mut pods = Vec::from_iter(self.view.live_pods());
        pods.sort_by_cached_key(|&pod| {
            (
                self.view.age(pod),
                self.is_old(pod),
                pod.text("/metadata/creationTimestamp"),
            )
        });
        pods.into_iter()
    }

    fn is_old(&self, pod: &Object) -> bool {
        self.comparison
            .is_some_and(|comparison| comparison.old_pods.contains(pod.uid()))
    }
}

impl LogRead {
    fn of(pod: &Object, container: ContainerStatus<'_>, part: LogPart) -> Self {
        let time = |value: &Value| Timestamp::parse_rfc3339(value.as_str()?);
        let run = match part {
            LogPart::End { .. } => container.last_end().unwrap_or(&Value::Null),
            LogPart::From(_) | LogPart::Newest => &container.status["state"]["running"],
        };
        Self {
            began_at: time(&run["startedAt"]),
            // A status has whole seconds.
            ended_by: time(&run["finishedAt"]).map(|at| at.plus(Seconds(1))),
            pod: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            container: container.name().to_owned(),
            part,
        }
    }
}

/// The running containers of a pod, without proxies. Sidecars among the init containers come last.
pub(super) fn running(pod: &Object) -> impl Iterator<Item = ContainerStatus<'_>> {
    let all = ContainerStatus::of(pod);
    let mut all = Vec::from_iter(
        all.filter(|container| container.is_running() && !PROXIES.contains(&container.name())),
    );
    all.sort_by_key(|container| container.list == "initContainerStatuses");
    all.into_iter().take(MAX_CONTAINERS)
}
