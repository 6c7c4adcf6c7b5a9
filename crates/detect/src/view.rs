//! The live objects of one workload, and which of its pods have its newest template.

use crate::container::ContainerStatus;
use regraft_model::workload::{CurrentRevision, Pods, REPLICA_SET, WorkloadKind};
use regraft_model::{Object, ObjectKey};
use serde_json::Value;

/// Annotation with the generation of a DaemonSet's template.
const TEMPLATE_GENERATION_ANNOTATION: &str = "deprecated.daemonset.template.generation";
/// Label with the generation of the DaemonSet template a pod was made from.
const TEMPLATE_GENERATION_LABEL: &str = "pod-template-generation";
/// Label with the revision a pod of a DaemonSet was made from.
const REVISION_LABEL: &str = "controller-revision-hash";

/// The live objects that belong to one workload.
#[derive(Clone, Debug)]
pub struct WorkloadView<'a> {
    /// The workload.
    pub workload: &'a Object,
    /// The links of the owner chains between it and its pods: ReplicaSets, Jobs, and workloads that run pods for it.
    pub replica_sets: Vec<&'a Object>,
    /// Its pods.
    pub pods: Vec<&'a Object>,
    /// Events about the workload, its ReplicaSets and pods.
    pub events: Vec<&'a Object>,
}

/// How a pod's template relates to the one the workload asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Age {
    Newest,
    Older,
}

impl<'a> WorkloadView<'a> {
    pub(crate) fn kind(&self) -> &'static WorkloadKind {
        self.workload.workload_kind()
    }

    /// Whether the controller has observed the latest spec, and the watches show the result. Until then, the status and the
    /// newest ReplicaSet describe an older spec.
    pub(crate) fn is_observed(&self) -> bool {
        const OBSERVED: &str = "/status/observedGeneration";
        // A Rollout writes the number as text.
        let as_text = || self.workload.text(OBSERVED).parse().ok();
        let status_is_current = match (
            self.workload.number("/metadata/generation"),
            self.workload.number(OBSERVED).or_else(as_text),
        ) {
            (Some(generation), Some(observed)) => observed >= generation,
            _ => true,
        };
        // Each kind has its own watch, so the workload may name a revision whose ReplicaSet has not arrived yet.
        let sets_are_current = self
            .newest_replica_set()
            .is_none_or(|set| self.revision(set) >= self.revision(self.workload));
        status_is_current && sets_are_current
    }

    /// Whether the controller replaces pods of older templates. They are unknown until it has observed the latest spec.
    pub(crate) fn replaces_older_pods(&self) -> bool {
        self.is_observed() && self.workload.text("/spec/updateStrategy/type") != "OnDelete"
    }

    /// How many pods it should have. An operator's wish is unknown, so its live pods count.
    pub(crate) fn desired_pods(&self) -> i64 {
        match self.kind().pods {
            Pods::Unknown => i64::try_from(self.live_pods().count()).unwrap_or(i64::MAX),
            _ => self.workload.desired_pods(),
        }
    }

    /// The ReplicaSets of the workload itself.
    fn own_replica_sets(&self) -> impl Iterator<Item = &'a Object> + '_ {
        let own = (self.workload.kind(), self.workload.name());
        self.replica_sets.iter().copied().filter(move |link| {
            link.kind() == REPLICA_SET.kind
                && link
                    .controller()
                    .is_none_or(|(kind, name, _)| (kind, name) == own)
        })
    }

    /// The ReplicaSet with the highest revision.
    pub(crate) fn newest_replica_set(&self) -> Option<&'a Object> {
        self.own_replica_sets()
            .max_by_key(|set| (self.revision(set), set.name()))
    }

    /// The other ReplicaSets that still have or want pods, else the one before the newest; highest revision first.
    pub(crate) fn older_replica_sets(&self) -> Vec<&'a Object> {
        let newest = self.newest_replica_set().map(Object::name);
        let mut older: Vec<_> = self
            .own_replica_sets()
            .filter(|set| Some(set.name()) != newest)
            .collect();
        older.sort_by_key(|set| std::cmp::Reverse((self.revision(set), set.name())));
        if older.iter().any(|set| is_populated(set)) {
            older.retain(|set| is_populated(set));
        } else {
            older.truncate(1);
        }
        older
    }

    /// Pods that are neither finished nor terminating.
    pub(crate) fn live_pods(&self) -> impl Iterator<Item = &'a Object> + '_ {
        self.pods.iter().copied().filter(|pod| is_live(pod))
    }

    /// How often the containers of its pods have restarted, as `kubectl get pods` counts.
    #[must_use]
    pub fn restarts(&self) -> u64 {
        let containers = self.live_pods().flat_map(ContainerStatus::of);
        let restarts = containers.filter_map(|container| u64::try_from(container.restarts()).ok());
        restarts.sum()
    }

    /// Whether its pods mount a ConfigMap or a Secret, whose changes reach containers that already run.
    #[must_use]
    pub fn mounts_settings(&self) -> bool {
        let volumes = self.workload.pod_list("volumes").iter();
        let mut sources = volumes
            .flat_map(|volume| ["configMap", "secret", "projected"].map(|kind| &volume[kind]));
        sources.any(|source| !source.is_null())
    }

    /// Whether a pod has the newest template. A pod whose template is unknown counts as older: it is no evidence
    /// against the newest one.
    pub(crate) fn age(&self, pod: &Object) -> Age {
        if let Some(delegate) = self.delegate_of(pod) {
            return self.part(Some(delegate)).age(pod);
        }
        let newest = self.is_observed()
            && match self.kind().revision {
                CurrentRevision::NewestReplicaSet { .. } => {
                    self.newest_replica_set().is_some_and(|set| {
                        pod.controller()
                            .is_some_and(|(_, name, uid)| owns(set, name, uid))
                    })
                }
                CurrentRevision::InStatus { field, pod_label } => {
                    let current = self.workload.text(field);
                    !current.is_empty() && pod.label(pod_label) == Some(current)
                }
                CurrentRevision::TemplateGeneration => {
                    let generation = pod.label(TEMPLATE_GENERATION_LABEL);
                    generation.is_some()
                        && generation.and_then(|text| text.parse().ok()) == self.daemon_generation()
                }
                CurrentRevision::AllPods | CurrentRevision::Unknown => true,
            };
        if newest { Age::Newest } else { Age::Older }
    }

    /// Names the newest template: the ReplicaSet or ControllerRevision that holds it, else the workload itself.
    pub(crate) fn newest_template(&self) -> ObjectKey {
        match self.kind().revision {
            CurrentRevision::NewestReplicaSet { .. } => {
                if let Some(set) = self.newest_replica_set().filter(|_| self.is_observed()) {
                    return REPLICA_SET.key(set.namespace(), set.name());
                }
            }
            CurrentRevision::InStatus { field, .. } => {
                let current = self.workload.text(field);
                if !current.is_empty() && self.is_observed() {
                    return self.controller_revision(current.to_owned());
                }
            }
            CurrentRevision::TemplateGeneration => {
                let hash = self
                    .live_pods()
                    .filter(|pod| self.age(pod) == Age::Newest)
                    .find_map(|pod| pod.label(REVISION_LABEL));
                if let Some(hash) = hash {
                    return self.controller_revision(format!("{}-{hash}", self.workload.name()));
                }
            }
            CurrentRevision::AllPods | CurrentRevision::Unknown => {}
        }
        self.workload.key()
    }

    fn controller_revision(&self, name: String) -> ObjectKey {
        ObjectKey {
            group: "apps".to_owned(),
            kind: "ControllerRevision".to_owned(),
            namespace: self.workload.namespace().to_owned(),
            name,
        }
    }

    /// The number of a ReplicaSet, or of the one that the workload asks for; 0 without one.
    fn revision(&self, object: &Object) -> i64 {
        let CurrentRevision::NewestReplicaSet { annotation } = self.kind().revision else {
            return 0;
        };
        let number = object
            .annotation(annotation)
            .and_then(|text| text.parse().ok());
        number.unwrap_or(0)
    }

    fn daemon_generation(&self) -> Option<i64> {
        self.workload
            .annotation(TEMPLATE_GENERATION_ANNOTATION)
            .and_then(|text| text.parse().ok())
            .or_else(|| {
                self.pods
                    .iter()
                    .filter_map(|pod| pod.label(TEMPLATE_GENERATION_LABEL)?.parse().ok())
                    .max()
            })
    }
}

/// Whether a pod is neither finished nor terminating.
#[must_use]
pub fn is_live(pod: &Object) -> bool {
    pod.text("/metadata/deletionTimestamp").is_empty()
        && !matches!(pod.text("/status/phase"), "Succeeded" | "Failed")
}

/// Whether the pod's Ready condition is true.
#[must_use]
pub fn is_ready(pod: &Object) -> bool {
    condition(pod, "Ready").is_some_and(|ready| ready["status"] == "True")
}

/// A condition of an object's status by its type.
pub(crate) fn condition<'o>(object: &'o Object, kind: &str) -> Option<&'o Value> {
    object
        .list("/status/conditions")
        .iter()
        .find(|condition| condition["type"] == kind)
}

fn owns(set: &Object, name: &str, uid: &str) -> bool {
    set.name() == name && (set.uid().is_empty() || set.uid() == uid)
}

fn is_populated(set: &Object) -> bool {
    set.number("/spec/replicas").unwrap_or(0) > 0 || set.number("/status/replicas").unwrap_or(0) > 0
}
