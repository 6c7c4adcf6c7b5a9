//! Operations: repairs that edit no manifest. Each is a file in `.regraft/operations/`, and members carry it out.

mod limits;
mod marks;

pub use marks::{
    CORDONED_AT, OPERATION_ANNOTATION, OPERATION_MARKS, RELEASED_FROM, TEMPLATE_LABEL,
    cordoned_for, is_unschedulable, marked_for, protection_of, stays_with_node,
};

use crate::id::{ApplicationName, ClusterName, IncidentId};
use crate::object::{Object, ObjectKey};
use crate::playbook::Remedy;
use crate::time::{Seconds, Timestamp};
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The folder that regraft commits operations to.
pub const OPERATIONS_FOLDER: &str = ".regraft/operations";

/// One committed task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// Its name; regraft takes the id of the plan.
    pub name: String,
    /// The application whose targets carry it out.
    pub application: ApplicationName,
    /// The clusters.
    pub clusters: Vec<ClusterName>,
    /// No member begins or continues it after this moment.
    pub expires_at: Timestamp,
    /// It also expires this long after it began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Seconds>,
    /// The task.
    pub task: Task,
}

/// The work of an operation. Nodes and pods have their UIDs, so a successor with the same name is safe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Task {
    /// Keep new pods off a node, until the operation leaves Git.
    Cordon {
        /// The node.
        node: Incarnation,
    },
    /// Cordon a node, and evict its pods once.
    Drain {
        /// The node.
        node: Incarnation,
    },
    /// Evict these pods once.
    Evict {
        /// The node that they run on.
        node: Incarnation,
        /// The pods, at most [`Task::MAX_PODS`].
        pods: Vec<Incarnation>,
    },
    /// Start a successor of a pod, and end the pod once that is ready.
    ReplacePod {
        /// Its workload.
        workload: ObjectKey,
        /// The pod.
        pod: Incarnation,
    },
    /// Keep an Istio DestinationRule in the cluster, until the operation leaves Git.
    BreakCircuit {
        /// The workload behind the rule's host.
        workload: ObjectKey,
        /// The DestinationRule.
        object: Object,
    },
    /// Keep a NetworkPolicy in the cluster, until the operation leaves Git.
    Isolate {
        /// The workload that it selects.
        workload: ObjectKey,
        /// The NetworkPolicy.
        object: Object,
    },
    /// Create the object of a runbook once, and wait for its end; since format 4.
    Run {
        /// The workload that it should help.
        workload: ObjectKey,
        /// A Job, a Workflow or the like.
        object: Object,
    },
    /// Delete the machine of a node once, so that its controller makes another; since format 5.
    ReplaceNode {
        /// The node.
        node: Incarnation,
    },
}

/// One instance of a node or a pod, identified by its UID.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct Incarnation {
    /// Its namespace; empty for a node.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its UID.
    pub uid: String,
}

impl Incarnation {
    /// Its key: that of a node, or with a namespace that of a pod.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        let kind = if self.namespace.is_empty() {
            "Node"
        } else {
            "Pod"
        };
        ObjectKey {
            group: String::new(),
            kind: kind.to_owned(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }

    /// Identifies a live object.
    #[must_use]
    pub fn of(object: &Object) -> Self {
        Self {
            namespace: object.namespace().to_owned(),
            name: object.name().to_owned(),
            uid: object.uid().to_owned(),
        }
    }
}

impl Operation {
    /// The incident whose plan it is named after; none if a person named it.
    #[must_use]
    pub fn incident(&self) -> Option<IncidentId> {
        let (incident, attempt) = self.name.rsplit_once('.')?;
        let index = incident.strip_prefix(self.application.as_str())?;
        let numbers = [index.strip_prefix('-')?, attempt];
        let is_plan = numbers.iter().all(|number| number.parse::<u64>().is_ok());
        is_plan.then(|| incident.into())
    }

    /// The key by which a notice names it.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        ObjectKey {
            kind: "Operation".to_owned(),
            name: self.name.clone(),
            ..ObjectKey::default()
        }
    }

    /// The file of the operation that regraft commits under this name.
    #[must_use]
    pub fn path(name: &str) -> String {
        format!("{OPERATIONS_FOLDER}/{name}.yaml")
    }
}

impl Task {
    /// Most pods that one operation names.
    pub const MAX_PODS: usize = 10;

    /// Its action in the playbook.
    #[must_use]
    pub const fn remedy(&self) -> Remedy {
        match self {
            Self::Cordon { .. } => Remedy::CordonNode,
            Self::Drain { .. } => Remedy::DrainAndCordon,
            Self::Evict { .. } => Remedy::EvictLowPriority,
            Self::ReplacePod { .. } => Remedy::RestartPod,
            Self::BreakCircuit { .. } => Remedy::EnableCircuitBreaker,
            Self::Isolate { .. } => Remedy::IsolateWorkload,
            Self::Run { .. } => Remedy::RunRunbook,
            Self::ReplaceNode { .. } => Remedy::ReplaceNode,
        }
    }

    /// The node or workload that it is about.
    #[must_use]
    pub fn subject(&self) -> ObjectKey {
        match self {
            Self::Cordon { node }
            | Self::Drain { node }
            | Self::Evict { node, .. }
            | Self::ReplaceNode { node } => ObjectKey {
                kind: "Node".to_owned(),
                name: node.name.clone(),
                ..ObjectKey::default()
            },
            Self::ReplacePod { workload, .. }
            | Self::BreakCircuit { workload, .. }
            | Self::Isolate { workload, .. }
            | Self::Run { workload, .. } => workload.clone(),
        }
    }

    /// The node that it is about.
    #[must_use]
    pub const fn node(&self) -> Option<&Incarnation> {
        match self {
            Self::Cordon { node }
            | Self::Drain { node }
            | Self::Evict { node, .. }
            | Self::ReplaceNode { node } => Some(node),
            _ => None,
        }
    }

    /// The object that it creates in the cluster.
    #[must_use]
    pub const fn object(&self) -> Option<&Object> {
        match self {
            Self::BreakCircuit { object, .. }
            | Self::Isolate { object, .. }
            | Self::Run { object, .. } => Some(object),
            _ => None,
        }
    }

    /// Whether its effect lasts until the operation leaves Git.
    #[must_use]
    pub const fn stands(&self) -> bool {
        !matches!(
            self,
            Self::Evict { .. }
                | Self::ReplacePod { .. }
                | Self::Run { .. }
                | Self::ReplaceNode { .. }
        )
    }
}

/// The progress of an operation in one target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    /// The operation. The target needs it for the undo, when Git no longer has it.
    pub operation: Operation,
    /// The stage.
    pub stage: Stage,
    /// The start of that stage.
    pub since: Timestamp,
    /// A human-readable status.
    pub message: String,
    /// Its file came back after it was undone. Its cordon or object comes back too, but it evicts nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_resumed: bool,
    /// When the cause of a lasting operation of regraft cleared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calm_since: Option<Timestamp>,
    /// The object of its runbook was seen, so it is never created again; since format 4.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_started: bool,
}

impl Progress {
    /// When an operation that has begun expires.
    #[must_use]
    pub fn deadline(&self) -> Timestamp {
        let expires_at = self.operation.expires_at;
        let timed_out_at = self.operation.timeout.map(|span| self.since.plus(span));
        timed_out_at.map_or(expires_at, |at| expires_at.min(at))
    }
}

words! {
    /// The stages of an operation in one cluster.
    pub enum Stage {
        /// It is blocked, and has written nothing yet.
        Waiting => "Waiting",
        /// A member has recorded it under its fence, and may write from now on.
        Begun => "Begun",
        /// All of it is done.
        Done => "Done",
        /// It cannot be done.
        Failed => "Failed",
        /// It timed out.
        Expired => "Expired",
        /// A person has uncordoned its node.
        Lifted => "Lifted",
        /// It left Git, and its effect is gone.
        Undone => "Undone",
    }
}
