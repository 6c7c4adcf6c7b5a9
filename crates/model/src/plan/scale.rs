//! A change of how many pods a workload has: of its own `replicas`, or of one of its autoscaler's bounds.

use super::Adjustment;
use crate::field::{FieldPath, Step};
use crate::object::{Object, ObjectKey};
use crate::text::counted;
use crate::words;
use serde::{Deserialize, Serialize};

/// A change of a workload's replica count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Scale {
    /// The workload.
    pub workload: ObjectKey,
    /// Its autoscaler, if the change applies to one of its bounds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscaler: Option<ObjectKey>,
    /// Which of the autoscaler's bounds changes.
    #[serde(default, skip_serializing_if = "Bound::is_default")]
    pub bound: Bound,
    /// The reason for the extra pods.
    #[serde(default, skip_serializing_if = "Purpose::is_default")]
    pub purpose: Purpose,
    /// Replicas that Git asks for at the parent; of an autoscaler, this bound.
    pub from: u32,
    /// Replicas that it asks for once it is committed.
    pub to: u32,
}

words! {
    /// A bound of the replica count. A plain `replicas` field is both bounds.
    #[derive(Default)]
    pub enum Bound {
        /// The maximum.
        #[default]
        Most => "most",
        /// The minimum.
        Least => "least",
    }
}

words! {
    /// The reason for scaling.
    #[derive(Default)]
    pub enum Purpose {
        /// Current load.
        #[default]
        Load => "load",
        /// Forecast load.
        Forecast => "forecast",
        /// A configured schedule.
        Schedule => "schedule",
        /// The load of a lost cluster; since format 6.
        Failover => "failover",
    }
}

impl Scale {
    /// The object to edit: the autoscaler, or else the workload.
    #[must_use]
    pub fn object(&self) -> &ObjectKey {
        self.autoscaler.as_ref().unwrap_or(&self.workload)
    }

    /// Whether it follows a forecast or a schedule.
    #[must_use]
    pub fn is_ahead(&self) -> bool {
        matches!(self.purpose, Purpose::Forecast | Purpose::Schedule)
    }

    /// Whether it adds pods.
    #[must_use]
    pub const fn is_raise(&self) -> bool {
        self.to > self.from
    }

    /// The field that it changes.
    #[must_use]
    pub fn adjustment(&self) -> Adjustment {
        let object = self.object();
        let steps = ["spec", self.bound.field(object)].map(|name| Step::Field(name.to_owned()));
        Adjustment {
            object: object.clone(),
            field: FieldPath::new(steps.to_vec()),
            from: self.from.into(),
            to: self.to.into(),
        }
    }

    /// The name of its action.
    pub(super) fn word(&self) -> &'static str {
        match (self.purpose, self.to < self.from) {
            (Purpose::Load, false) => "scale up",
            (Purpose::Load, true) => "scale down",
            (Purpose::Forecast | Purpose::Schedule, false) => "scale ahead",
            (Purpose::Forecast | Purpose::Schedule, true) => "scale back",
            (Purpose::Failover, false) => "failover",
            (Purpose::Failover, true) => "failback",
        }
    }

    /// Formats a replica count: `1 replica`, `a maximum of 10 replicas`.
    #[must_use]
    pub fn in_words(&self, replicas: u32) -> String {
        let replicas = counted(replicas as usize, "replica");
        match (&self.autoscaler, self.bound) {
            (None, _) => replicas,
            (Some(_), Bound::Most) => format!("a maximum of {replicas}"),
            (Some(_), Bound::Least) => format!("a minimum of {replicas}"),
        }
    }
}

impl Bound {
    /// The field of `spec` that holds this bound.
    #[must_use]
    pub fn field(self, object: &ObjectKey) -> &'static str {
        self.field_and_default(&object.group, &object.kind).0
    }

    /// The value of this bound in an object.
    #[must_use]
    pub fn of(self, object: &Object) -> u32 {
        let (name, default) = self.field_and_default(object.group(), object.kind());
        let replicas = object.0["spec"][name].as_u64();
        replicas.map_or(default, |count| u32::try_from(count).unwrap_or(u32::MAX))
    }

    /// The field and its default, as Kubernetes and KEDA document them.
    fn field_and_default(self, group: &str, kind: &str) -> (&'static str, u32) {
        match (group, kind, self) {
            ("autoscaling", "HorizontalPodAutoscaler", Self::Most) => ("maxReplicas", 1),
            ("autoscaling", "HorizontalPodAutoscaler", Self::Least) => ("minReplicas", 1),
            ("keda.sh", "ScaledObject", Self::Most) => ("maxReplicaCount", 100),
            ("keda.sh", "ScaledObject", Self::Least) => ("minReplicaCount", 0),
            _ => ("replicas", 1),
        }
    }

    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Purpose {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// How many replicas an object asks for, or allows.
#[must_use]
pub fn replicas_of(object: &Object) -> u32 {
    Bound::Most.of(object)
}
