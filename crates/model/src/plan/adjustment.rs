//! Repairs that give one field of one object another value.

use super::{Action, Bound, Count, Scale};
use crate::field::{FieldPath, Step};
use crate::object::{Object, ObjectKey, RESTART_ANNOTATION};
use crate::signal::Signal;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A restart of a workload's pods, by an annotation of their template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restart {
    /// The workload.
    pub workload: ObjectKey,
    /// The images that it runs.
    pub images: String,
    /// The previous value of the restart annotation in Git, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// The new value: the time of this restart.
    pub at: String,
}

/// Another memory limit for a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemoryLimit {
    /// The workload.
    pub workload: ObjectKey,
    /// The container.
    pub container: String,
    /// The limit in Git at the parent: `512Mi`.
    pub from: String,
    /// The limit once it is committed.
    pub to: String,
}

/// One field of one object, and its values before and after a repair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Adjustment {
    /// The object.
    pub object: ObjectKey,
    /// The field.
    pub field: FieldPath,
    /// Its value at the plan's parent; null where it has none.
    pub from: Value,
    /// Its value once it is committed.
    pub to: Value,
}

impl Action {
    /// All values that it changes; empty for a rollback or an operation.
    #[must_use]
    pub fn adjustments(&self) -> Vec<Adjustment> {
        match self {
            Self::Set(setting) => setting.values.clone(),
            Self::TakeBack(back) => back.values.clone(),
            Self::Rescale(rescale) => rescale.counts.iter().map(Count::adjustment).collect(),
            _ => self.adjustment().into_iter().collect(),
        }
    }

    /// The first value that it changes.
    #[must_use]
    pub fn adjustment(&self) -> Option<Adjustment> {
        let field = |steps: &[&str]| -> Vec<Step> {
            let steps = steps.iter();
            steps.map(|name| Step::Field((*name).to_owned())).collect()
        };
        let (object, steps, from, to) = match self {
            Self::Rollback(_) | Self::Operate(_) => return None,
            Self::Set(setting) => return setting.values.first().cloned(),
            Self::TakeBack(back) => return back.values.first().cloned(),
            Self::Scale(_) | Self::Rescale(_) => return self.scale().map(Scale::adjustment),
            Self::Restart(restart) => (
                &restart.workload,
                field(&restart.workload.workload_kind().template_path(&[
                    "metadata",
                    "annotations",
                    RESTART_ANNOTATION,
                ])),
                restart.before.clone().into(),
                restart.at.clone().into(),
            ),
            Self::MemoryLimit(limit) => {
                let kind = limit.workload.workload_kind();
                let mut steps = field(&kind.template_path(&["spec", "containers"]));
                let name = ("name".to_owned(), limit.container.clone());
                steps.push(Step::Element(vec![name]));
                steps.extend(field(&["resources", "limits", "memory"]));
                let (from, to) = (limit.from.clone(), limit.to.clone());
                (&limit.workload, steps, from.into(), to.into())
            }
        };
        Some(Adjustment {
            object: object.clone(),
            field: FieldPath::new(steps),
            from,
            to,
        })
    }

    /// Whether it is about the object of a signal. Nodes with one name in two clusters are two nodes.
    #[must_use]
    pub fn answers(&self, signal: &Signal) -> bool {
        match self.operation().and_then(|operation| operation.task.node()) {
            Some(node) => signal.node.as_ref() == Some(node),
            None => self.subject().as_ref() == Some(&signal.workload),
        }
    }

    /// The affected workload or node; `None` for a rollback, which may affect several.
    #[must_use]
    pub fn subject(&self) -> Option<ObjectKey> {
        match self {
            Self::Rollback(_) => None,
            Self::Scale(_) | Self::Rescale(_) => Some(self.scale()?.workload.clone()),
            Self::Restart(restart) => Some(restart.workload.clone()),
            Self::MemoryLimit(limit) => Some(limit.workload.clone()),
            Self::Set(setting) => Some(setting.subject.clone()),
            Self::Operate(operation) => Some(operation.task.subject()),
            Self::TakeBack(back) => Some(back.subject.clone()),
        }
    }
}

impl Adjustment {
    /// The change that undoes this one.
    #[must_use]
    pub fn reversed(self) -> Self {
        Self {
            from: self.to,
            to: self.from,
            ..self
        }
    }

    /// The field's current value. An unset replica count gives the cluster's default.
    #[must_use]
    pub fn value_in(&self, object: &Object) -> Value {
        let values = [&self.from, &self.to];
        match self.field.value_in(&object.0) {
            None if values.iter().all(|value| value.is_number()) => {
                self.bound().map(|bound| bound.of(object)).into()
            }
            // A quantity may be written as a number.
            Some(found @ Value::Number(_))
                if !values.contains(&found) && values.iter().any(|value| value.is_string()) =>
            {
                found.to_string().into()
            }
            found => found.cloned().unwrap_or_default(),
        }
    }

    /// The replica bound that the field sets, if any.
    fn bound(&self) -> Option<Bound> {
        let name = self.field.steps().last().and_then(Step::field);
        let mut bounds = Bound::ALL.iter();
        let found = bounds.find(|bound| name.as_deref() == Some(bound.field(&self.object)));
        found.copied()
    }
}
