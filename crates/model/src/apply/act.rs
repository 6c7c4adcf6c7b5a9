//! The small steps that operations consist of, and the one write that each makes of a live object.
//!
//! Expected flow: the edge reads the object of an [`Act`], asks [`ActRequest::write`], and sends the result.
//! Guarantees: an act that is done already writes nothing. Every write to an existing object names its UID, and every patch
//! its resource version too. No act changes another owner's cordon or object.

use super::{ApplyFailure, KindVersion};
use crate::access::Access;
use crate::id::TargetKey;
use crate::object::{APPLICATION_LABEL, INSTALLATION_ANNOTATION, Object, ObjectKey};
use crate::operation::{
    CORDONED_AT, Incarnation, OPERATION_ANNOTATION, RELEASED_FROM, TEMPLATE_LABEL, cordoned_for,
    is_unschedulable, marked_for,
};
use crate::source::Revision;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Reason of an eviction that a PodDisruptionBudget refuses for now.
pub const DISRUPTION_BUDGET: &str = "DisruptionBudget";
/// Reason of an act that would take over another owner's cordon or object.
pub const NOT_OURS: &str = "NotOurs";
/// Reason of an object whose kind the server does not have yet.
pub const NO_SUCH_KIND: &str = "NoSuchKind";
/// Reason of a write that an admission webhook denies.
pub const WEBHOOK_DENIED: &str = "WebhookDenied";

/// Acts of one operation. They do not depend on each other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActRequest {
    /// Unique among the engine's requests. The outcome repeats it.
    pub number: u64,
    /// The target.
    pub target: TargetKey,
    /// The head that contains the operation.
    pub revision: Revision,
    /// The operation's name.
    pub operation: String,
    /// Id of this installation.
    pub installation: String,
    /// The application's limits.
    pub access: Access,
    /// The acts, each on a different object.
    pub acts: Vec<Act>,
}

/// The result of an [`ActRequest`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActOutcome {
    /// The request's number.
    pub number: u64,
    /// The target.
    pub target: TargetKey,
    /// The failed acts, by object. A failure without a key applies to all acts.
    pub failures: Vec<ApplyFailure>,
}

/// One step of an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Act {
    /// Cordon a node and mark it, or join the cordon of another operation.
    Cordon {
        /// The node.
        node: Incarnation,
        /// The time for the mark.
        at: Timestamp,
    },
    /// Note on a node that a person has lifted the cordon. A later cordon is that person's.
    Concede(Incarnation),
    /// Take the mark off a node, and lift regraft's cordon unless another operation shares it.
    Uncordon(Incarnation),
    /// Ask the Eviction API to end a pod.
    Evict(Incarnation),
    /// Take a pod out of its ReplicaSet, which then starts a successor. Services still select the pod.
    Release(Incarnation),
    /// Give a released pod back to its ReplicaSet.
    Restore(Incarnation),
    /// Create an object with the operation's marks.
    Create(Object),
    /// Delete that object.
    Delete(Object),
    /// Delete the [machine](crate::node::machine_of) of a node. Its controller drains the node, and makes another.
    Replace {
        /// The node.
        node: Incarnation,
        /// The node itself, or its Machine.
        machine: ObjectKey,
    },
    /// Set only the replica counts of an object, while a commit that changes more of it is held back.
    Scale {
        /// The object.
        object: ObjectKey,
        /// Its API version.
        api_version: String,
        /// The counts, by their field of `spec`.
        counts: BTreeMap<String, u32>,
    },
}

/// One request to the API server.
#[derive(Clone, Debug, PartialEq)]
pub enum Write {
    /// A JSON merge patch. Its UID and resource version are preconditions.
    Patch(Value),
    /// An eviction of the pod with this UID.
    Evict(String),
    /// A new object.
    Create(Object),
    /// A deletion of the object with this UID.
    Delete(String),
}

impl Act {
    /// Its object.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        match self {
            Self::Cordon { node, .. } | Self::Concede(node) | Self::Uncordon(node) => node.key(),
            Self::Evict(pod) | Self::Release(pod) | Self::Restore(pod) => pod.key(),
            Self::Create(object) | Self::Delete(object) => object.key(),
            Self::Replace { machine, .. } => machine.clone(),
            Self::Scale { object, .. } => object.clone(),
        }
    }

    /// Its verb, for messages.
    #[must_use]
    pub const fn verb(&self) -> &'static str {
        match self {
            Self::Cordon { .. } => "cordon",
            Self::Concede(_) => "concede",
            Self::Uncordon(_) => "uncordon",
            Self::Evict(_) => "evict",
            Self::Release(_) => "release",
            Self::Restore(_) => "restore",
            Self::Create(_) => "create",
            Self::Delete(_) => "delete",
            Self::Replace { .. } => "replace",
            Self::Scale { .. } => "scale",
        }
    }

    /// The kind of its object.
    #[must_use]
    pub fn kind(&self) -> KindVersion {
        match self {
            Self::Create(object) | Self::Delete(object) => KindVersion::of(object),
            Self::Replace { machine, .. } if !machine.group.is_empty() => {
                KindVersion::new(&format!("{}/v1beta2", machine.group), &machine.kind)
            }
            Self::Scale {
                object,
                api_version,
                ..
            } => KindVersion::new(api_version, &object.kind),
            _ => KindVersion::new("v1", &self.key().kind),
        }
    }
}

impl ActRequest {
    /// The write that an act needs, given the object that has its key now; none if nothing is left to do.
    ///
    /// # Errors
    /// The act would take over another owner's cordon or object. The text is for people; the reason is [`NOT_OURS`].
    pub fn write(&self, act: &Act, live: Option<&Object>) -> Result<Option<Write>, String> {
        let same = |expected: &Incarnation| live.filter(|object| object.uid() == expected.uid);
        let running =
            |expected: &Incarnation| same(expected).filter(|object| !is_terminating(object));
        Ok(match act {
            Act::Cordon { node, at } => match same(node) {
                Some(node) => self.cordon(node, *at)?,
                None => None,
            },
            Act::Concede(node) => same(node).and_then(concede),
            Act::Uncordon(node) => same(node).and_then(|node| self.uncordon(node)),
            Act::Evict(pod) => running(pod).map(|_| Write::Evict(pod.uid.clone())),
            Act::Release(pod) => running(pod).and_then(|pod| self.release(pod)),
            Act::Restore(pod) => running(pod).and_then(|pod| self.restore(pod)),
            Act::Create(object) => match live {
                None => Some(Write::Create(self.marked(object))),
                Some(live) if self.owns(live) => None,
                Some(live) => {
                    return Err(format!(
                        "{} already exists, and this operation did not create it; regraft does not overwrite it",
                        live.key()
                    ));
                }
            },
            Act::Scale { counts, .. } => live.and_then(|live| self.scale(live, counts)),
            Act::Delete(_) => live
                .filter(|object| self.owns(object) && !is_terminating(object))
                .map(|object| Write::Delete(object.uid().to_owned())),
            Act::Replace { node, machine } if *machine == node.key() => match running(node) {
                Some(live) if has_karpenters_finalizer(live) => {
                    Some(Write::Delete(node.uid.clone()))
                }
                Some(_) => {
                    return Err(format!(
                        "Karpenter does not manage node {}, so nothing would replace it",
                        node.name
                    ));
                }
                None => None,
            },
            // A kubelet can write any annotation on its node, and no Machine's status.
            Act::Replace { node, machine } => match live {
                Some(live) if is_terminating(live) => None,
                Some(live) if live.text("/status/nodeRef/name") == node.name => {
                    Some(Write::Delete(live.uid().to_owned()))
                }
                _ => {
                    return Err(format!(
                        "this cluster has no {machine} for node {}; delete its Machine in the management cluster",
                        node.name
                    ));
                }
            },
        })
    }

    /// Only an object of the request's application gets the counts.
    fn scale(&self, live: &Object, counts: &BTreeMap<String, u32>) -> Option<Write> {
        let is_ours = live.label(APPLICATION_LABEL) == Some(self.target.application.as_str())
            && live.annotation(INSTALLATION_ANNOTATION) == Some(&self.installation);
        let differs = counts
            .iter()
            .any(|(field, count)| live.0["spec"][field] != *count);
        let seen =
            json!({"uid": live.uid(), "resourceVersion": live.text("/metadata/resourceVersion")});
        (is_ours && differs).then(|| Write::Patch(json!({"metadata": seen, "spec": counts})))
    }

    fn has_marked(&self, object: &Object) -> bool {
        marked_for(object).any(|name| name == self.operation)
    }

    fn owns(&self, object: &Object) -> bool {
        self.has_marked(object)
            && object.annotation(INSTALLATION_ANNOTATION) == Some(&self.installation)
    }

    fn cordon(&self, node: &Object, at: Timestamp) -> Result<Option<Write>, String> {
        if self.has_marked(node) {
            // If the node is schedulable again, a person uncordoned it.
            return Ok(None);
        }
        let mut names: Vec<&str> = cordoned_for(node).collect();
        if names.is_empty() && is_unschedulable(node) {
            return Err(format!(
                "another user or controller has cordoned node {}, so regraft leaves the node alone",
                node.name()
            ));
        }
        names.push(&self.operation);
        let marks = json!({OPERATION_ANNOTATION: names.join(","), CORDONED_AT: at.to_rfc3339()});
        let change = json!({"metadata": {"annotations": marks}, "spec": {"unschedulable": true}});
        Ok(Some(patch(node, change)))
    }

    fn uncordon(&self, node: &Object) -> Option<Write> {
        let others: Vec<&str> = marked_for(node)
            .filter(|name| *name != self.operation)
            .collect();
        let mut change = if others.is_empty() {
            json!({"metadata": {"annotations": {OPERATION_ANNOTATION: null, CORDONED_AT: null}}})
        } else {
            json!({"metadata": {"annotations": {OPERATION_ANNOTATION: others.join(",")}}})
        };
        if others.is_empty() && cordoned_for(node).next().is_some() {
            change["spec"] = json!({"unschedulable": null});
        }
        self.has_marked(node).then(|| patch(node, change))
    }

    fn release(&self, pod: &Object) -> Option<Write> {
        let template = pod.label(TEMPLATE_LABEL)?;
        let marks = json!({OPERATION_ANNOTATION: self.operation, RELEASED_FROM: template});
        let change = json!({"metadata": {"labels": {TEMPLATE_LABEL: null}, "annotations": marks}});
        Some(patch(pod, change))
    }

    fn restore(&self, pod: &Object) -> Option<Write> {
        let template = pod
            .annotation(RELEASED_FROM)
            .filter(|_| self.has_marked(pod))?;
        let marks = json!({OPERATION_ANNOTATION: null, RELEASED_FROM: null});
        let change =
            json!({"metadata": {"labels": {TEMPLATE_LABEL: template}, "annotations": marks}});
        Some(patch(pod, change))
    }

    /// The label makes the object visible to watches. It is in no inventory, so pruning never sees it.
    fn marked(&self, object: &Object) -> Object {
        let mut marked = object.clone();
        let marks = [
            (
                "labels",
                APPLICATION_LABEL,
                self.target.application.as_str(),
            ),
            ("annotations", INSTALLATION_ANNOTATION, &self.installation),
            ("annotations", OPERATION_ANNOTATION, &self.operation),
        ];
        for (map, key, value) in marks {
            let Some(Value::Object(metadata)) = marked.0.get_mut("metadata") else {
                break;
            };
            let map = metadata.entry(map).or_insert(Value::Null);
            if !map.is_object() {
                *map = json!({});
            }
            map[key] = value.into();
        }
        marked
    }
}

fn concede(node: &Object) -> Option<Write> {
    let is_lifted = node.annotation(CORDONED_AT).is_some() && !is_unschedulable(node);
    let change = json!({"metadata": {"annotations": {CORDONED_AT: null}}});
    is_lifted.then(|| patch(node, change))
}

fn patch(live: &Object, mut change: Value) -> Write {
    change["metadata"]["uid"] = live.uid().into();
    change["metadata"]["resourceVersion"] = live.resource_version().into();
    Write::Patch(change)
}

/// Without it, the deletion of a node leaves its machine running.
fn has_karpenters_finalizer(node: &Object) -> bool {
    let mut finalizers = node.list("/metadata/finalizers").iter();
    finalizers.any(|finalizer| finalizer == "karpenter.sh/termination")
}

fn is_terminating(object: &Object) -> bool {
    !object.text("/metadata/deletionTimestamp").is_empty()
}
