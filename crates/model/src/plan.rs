//! An immutable repair: exact edits on an exact parent, with its guard results.

mod stored;

use crate::config::Mode;
use crate::id::{ApplicationName, BranchName, IncidentId, PlanId, RepositoryName};
use crate::object::ObjectKey;
use crate::operation::Operation;
use crate::playbook::Remedy;
use crate::source::{BlobId, FileMode, Revision};
use crate::time::Timestamp;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

mod adjustment;
mod bot;
mod part;
mod rescale;
mod scale;
mod setting;

pub use adjustment::{Adjustment, MemoryLimit, Restart};
pub use bot::BotRelease;
pub use part::{MAX_NEW_BYTES, Part, Unmade, assemble};
pub use rescale::{Count, FloorChange, Rescale};
pub use scale::{Bound, Purpose, Scale, replicas_of};
pub use setting::{Choice, Setting, TakeBack};

/// A repair as a commit. Immutable; planning again makes a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "stored::Stored", try_from = "stored::Stored")]
pub struct Plan {
    /// Its id, from the incident.
    pub id: PlanId,
    /// Id of the installation that made it.
    pub installation: String,
    /// The incident it repairs.
    pub incident: IncidentId,
    /// The application.
    pub application: ApplicationName,
    /// The repository.
    pub repository: RepositoryName,
    /// The tracked branch.
    pub branch: BranchName,
    /// The kind of repair, with its parameters.
    pub action: Action,
    /// The commit ours will be on top of (I3).
    pub parent: Revision,
    /// The edits of the repair, by path. A veto names these; [`Plan::commit_edits`] adds those for a bot and for Flux.
    pub edits: Vec<Edit>,
    /// The whole commit message with trailers.
    pub message: String,
    /// SHA-256 of the commit's edits in hex: what an approval names.
    pub diff_hash: String,
    /// Mode of the application when it was made.
    pub mode: Mode,
    /// Where the commit goes.
    pub delivery: Delivery,
    /// The guard results.
    pub guards: Vec<GuardResult>,
    /// The rejected alternatives.
    pub rejected: Vec<Rejected>,
    /// The rule that chose it; absent if none did, and before format 3.
    pub choice: Option<Choice>,
    /// The other applications that it changes, or may change; since format 5.
    pub also_changes: BTreeSet<ApplicationName>,
    /// Raises the version of a chart, without which Flux would ignore the repair; since format 5.
    pub chart_version: Option<Edit>,
}

/// A kind of repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Restore the files of the last verified revision.
    Rollback(Rollback),
    /// Run more or fewer pods; known since format 3, as all that follow.
    Scale(Scale),
    /// Replace the pods by new ones of the same version.
    Restart(Restart),
    /// Give a container more memory.
    MemoryLimit(MemoryLimit),
    /// Set other values.
    Set(Setting),
    /// Commit an operation.
    Operate(Box<Operation>),
    /// Undo an earlier repair.
    TakeBack(TakeBack),
    /// Run more or fewer pods in single clusters; known since format 6.
    Rescale(Rescale),
}

/// The parameters of a rollback.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollback {
    /// The revision whose files are restored.
    pub restores: Revision,
    /// Commits that are undone, oldest first.
    pub suspects: Vec<Revision>,
    /// Digest at the parent of the inputs of each workload that fails, by the workload's key.
    pub suspect_inputs: BTreeMap<String, String>,
    /// Digest of the same workloads' inputs once it is committed; empty in what was stored before format 3.
    pub restored_inputs: BTreeMap<String, String>,
    /// The same digests for other applications that the same files break; recorded since format 3.
    pub also_restores: BTreeMap<ApplicationName, BTreeMap<String, String>>,
    /// Present if only bots committed the suspects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bot: Option<Box<BotRelease>>,
    /// The changes of versions that it takes out of Git; since format 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<crate::version::VersionChange>,
}

/// The part of Git that shows whether an action stands. Verification, merges and vetoes read only this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Footprint<'a> {
    /// The files of a rollback, and the inputs that they give its workloads.
    Files(&'a Rollback),
    /// The first value that it changes.
    Value(Adjustment),
    /// The file of an operation that it adds or removes, by the operation's name.
    Operation(&'a str),
    /// Replica counts, in the manifests or in the Applications.
    Counts(&'a [Count]),
}

impl Action {
    /// The part of Git that shows whether it stands.
    #[must_use]
    pub fn footprint(&self) -> Footprint<'_> {
        match self {
            Self::Rollback(rollback) => Footprint::Files(rollback),
            Self::Operate(operation) => Footprint::Operation(&operation.name),
            Self::Rescale(rescale) => Footprint::Counts(&rescale.counts),
            Self::TakeBack(TakeBack {
                files: Some(files), ..
            }) => Footprint::Files(files),
            Self::TakeBack(back) if back.removes_operation() => {
                Footprint::Operation(back.plan.as_str())
            }
            Self::Scale(_)
            | Self::Restart(_)
            | Self::MemoryLimit(_)
            | Self::Set(_)
            | Self::TakeBack(_) => self
                .adjustment()
                .map_or(Footprint::Files(&NOTHING), Footprint::Value),
        }
    }

    /// Its name. Actions with the same name count together.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Rollback(_) => "rollback",
            Self::Scale(_) | Self::Rescale(_) => self.scale().map_or("scale up", Scale::word),
            Self::Restart(_) => "restart",
            Self::MemoryLimit(_) => "raise memory limit",
            Self::Set(setting) => setting.remedy.plan_word(),
            Self::Operate(operation) => operation.task.remedy().plan_word(),
            Self::TakeBack(back) => match back.remedy {
                Remedy::CordonNode | Remedy::DrainAndCordon => "uncordon",
                _ => "take back",
            },
        }
    }

    /// Its action in the playbook; `None` if it reverts an earlier repair.
    #[must_use]
    pub fn remedy(&self) -> Option<Remedy> {
        match self {
            Self::Rollback(_) => Some(Remedy::RollbackDeployment),
            Self::Scale(scale) => scale.is_raise().then_some(Remedy::ScaleHorizontal),
            Self::Rescale(rescale) => rescale.is_raise().then_some(Remedy::ScaleHorizontal),
            Self::Restart(_) => Some(Remedy::RestartDeployment),
            Self::MemoryLimit(_) => Some(Remedy::IncreaseMemoryLimit),
            Self::Set(setting) => Some(setting.remedy),
            Self::Operate(operation) => Some(operation.task.remedy()),
            Self::TakeBack(_) => None,
        }
    }

    /// The operation that it commits.
    #[must_use]
    pub fn operation(&self) -> Option<&Operation> {
        match self {
            Self::Operate(operation) => Some(operation),
            _ => None,
        }
    }

    /// The first scaling that it performs, if any.
    #[must_use]
    pub fn scale(&self) -> Option<&Scale> {
        self.scales().next()
    }

    /// All scalings that it performs.
    pub fn scales(&self) -> impl Iterator<Item = &Scale> {
        let shared = match self {
            Self::Scale(scale) => Some(scale),
            _ => None,
        };
        let counts = self.counts().iter();
        shared.into_iter().chain(counts.map(|count| &count.scale))
    }

    /// The replica counts that it changes for single clusters.
    #[must_use]
    pub fn counts(&self) -> &[Count] {
        match self {
            Self::Rescale(rescale) => &rescale.counts,
            _ => &[],
        }
    }

    /// Whether it answers the loss of a cluster, or takes such an answer back.
    #[must_use]
    pub fn is_failover(&self) -> bool {
        matches!(self, Self::Rescale(rescale) if rescale.is_failover())
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

static NOTHING: Rollback = Rollback {
    restores: Revision(String::new()),
    suspects: Vec::new(),
    suspect_inputs: BTreeMap::new(),
    restored_inputs: BTreeMap::new(),
    also_restores: BTreeMap::new(),
    bot: None,
    versions: Vec::new(),
};

impl Plan {
    /// Its rollback; an empty one for any other action.
    #[must_use]
    pub fn undoes(&self) -> &Rollback {
        match &self.action {
            Action::Rollback(rollback) => rollback,
            _ => &NOTHING,
        }
    }
}

words! {
    /// Where a plan's commit goes.
    pub enum Delivery {
        /// Nowhere: observe mode.
        Observe => "observe",
        /// To a branch of its own, for review.
        Propose => "propose",
        /// To the tracked branch.
        Push => "push",
    }
}

/// One file to change. Content is named by its blob.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Edit {
    /// Path from the repository's root.
    pub path: String,
    /// The blob at the parent, absent when the file is not there.
    pub before: Option<BlobId>,
    /// The blob to put, absent to delete the file.
    pub after: Option<BlobId>,
    /// Mode of the file to put.
    pub mode: FileMode,
    /// The parts that make up `after`, in order, if Git does not have that blob yet; else empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Part>,
}

words! {
    /// The checks that a repair must pass, in the order in which they run.
    pub enum Guard {
        /// Is healing suspended by a person?
        Suspended => "Suspended",
        /// Is the configuration valid and the history not rewritten?
        Frozen => "Frozen",
        /// Is the evidence fresh and complete?
        Evidence => "Evidence",
        /// Are many workloads failing at once?
        Storm => "Storm",
        /// Does the application's mode allow it?
        Mode => "Mode",
        /// Does the suspect run healthy elsewhere?
        PartialFailure => "PartialFailure",
        /// Does the repair touch objects that need a person's approval?
        DangerousObjects => "DangerousObjects",
        /// Does another application read the same files?
        SharedFiles => "SharedFiles",
        /// Does another installation of regraft repair here too?
        OtherInstallation => "OtherInstallation",
        /// Did a person undo the same repair before?
        Veto => "Veto",
        /// Did the same repair not help before?
        Ineffective => "Ineffective",
        /// Is another service under repair?
        ConcurrentRepairs => "ConcurrentRepairs",
        /// Were there too many actions in the last hour in a cluster?
        ActionRate => "ActionRate",
        /// Was the same action done too often in 24 h?
        SameAction => "SameAction",
        /// Did an incident of this application end just now?
        Cooldown => "Cooldown",
        /// Does a rule of the playbook fit? Known since format 3, as all that follow.
        Playbook => "Playbook",
        /// Does the repair respect every boundary?
        Boundaries => "Boundaries",
        /// Is another controller at work on the same objects?
        HandsOff => "HandsOff",
        /// Can the cluster spare the node?
        Nodes => "Nodes",
        /// Does each cluster's admission control accept the result?
        Admission => "Admission",
        /// Flux or Argo CD will apply the commit, and the repair is proved; since format 4.
        Deployer => "Deployer",
    }
}

impl Guard {
    /// Whether it only limits how much regraft pushes by itself.
    #[must_use]
    pub const fn is_limit(self) -> bool {
        matches!(
            self,
            Self::ConcurrentRepairs | Self::ActionRate | Self::SameAction | Self::Cooldown
        )
    }
}

/// The result of one guard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GuardResult {
    /// Which guard.
    pub guard: Guard,
    /// Its answer.
    pub answer: Answer,
    /// Why, with the figures it was decided on.
    pub message: String,
}

/// The verdict of a guard.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum Answer {
    /// Proceed.
    Passed,
    /// Retry at this time, or when the state changes.
    Wait(Timestamp),
    /// Needs review: propose, do not push.
    Propose,
    /// Do not do it; escalate.
    Refused,
}

/// An alternative that was not taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rejected {
    /// The alternative.
    pub alternative: String,
    /// The reason for rejecting it.
    pub message: String,
}

/// An object a plan touches, for the guard on dangerous objects and for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Touched {
    /// The object.
    pub key: ObjectKey,
    /// The effect on it.
    pub how: Touch,
}

/// The effect of a plan on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Touch {
    /// The plan creates or restores it.
    Creates,
    /// The plan modifies it.
    Changes,
    /// The plan deletes it.
    Deletes,
}
