//! Drills: faults that `regraft drill` commits on purpose, and the marks by which members recognise them.

use crate::incident::Incident;
use crate::object::Object;
use crate::time::Timestamp;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Label of a Namespace or Node that allows drills, with the value [`ALLOWED`].
pub const DRILLS_LABEL: &str = "regraft.dev/drills";
/// The value that allows them.
pub const ALLOWED: &str = "allowed";
/// Annotation of a drill's chaos object, or of the pod template that it breaks.
pub const DRILL_ANNOTATION: &str = "regraft.dev/drill";
/// The tag of a drill's incidents begins with this.
const TAG: &str = "drill ";
const UNTIL: &str = " until ";

words! {
    /// The faults that a drill can cause.
    pub enum DrillKind {
        /// An image that does not exist.
        BadImage => "bad-image",
        /// Memory near its limit.
        Leak => "leak",
        /// A node whose kubelet stops.
        LostNode => "lost-node",
        /// A workload that its callers cannot reach.
        CutDependency => "cut-dependency",
    }
}

words! {
    /// The chaos tools that a drill can use.
    pub enum ChaosTool {
        /// Chaos Mesh.
        ChaosMesh => "chaos-mesh",
        /// Litmus.
        Litmus => "litmus",
    }
}

/// One drill. Its text is the value of [`DRILL_ANNOTATION`]: `bad-image until 2026-01-31T18:00:00Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drill {
    /// Its fault.
    pub kind: DrillKind,
    /// The mark means nothing after this moment, even if nobody removes it.
    pub until: Timestamp,
}

/// The parts of a cluster that a target's drills may use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DrillGround {
    /// The target's namespaces that allow drills.
    pub namespaces: BTreeSet<String>,
    /// The ready nodes that allow drills.
    pub nodes: BTreeSet<String>,
    /// The chaos tools that are installed.
    pub tools: BTreeSet<ChaosTool>,
    /// The experiments under way in the target's namespaces.
    pub experiments: Vec<String>,
    /// Whether members accept only signed commits of the target's repository.
    pub needs_signature: bool,
}

impl DrillKind {
    /// Whether it targets a node, and so affects more than one namespace.
    #[must_use]
    pub const fn is_about_a_node(self) -> bool {
        matches!(self, Self::LostNode)
    }
}

impl Drill {
    /// The drill that an object or its pod template is marked with.
    #[must_use]
    pub fn of(object: &Object) -> Option<Self> {
        let template = &object.pod_template()["metadata"]["annotations"];
        let mark = object.annotation(DRILL_ANNOTATION);
        let (kind, until) = mark
            .or(template[DRILL_ANNOTATION].as_str())?
            .split_once(UNTIL)?;
        Some(Self {
            kind: *DrillKind::ALL.iter().find(|known| known.as_str() == kind)?,
            until: Timestamp::parse_rfc3339(until)?,
        })
    }

    /// The tag of its incidents.
    #[must_use]
    pub fn tag(&self) -> String {
        format!("{TAG}{self}")
    }
}

impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{UNTIL}{}", self.kind, self.until.to_rfc3339())
    }
}

impl Incident {
    /// Whether it began during a drill.
    #[must_use]
    pub fn is_drill(&self) -> bool {
        self.experiment.starts_with(TAG)
    }
}
