//! Workload failures with their evidence, and the status of a target.

use crate::boundary::Claim;
use crate::diagnosis::Clue;
use crate::health::Health;
use crate::id::{Fence, MemberId, TargetKey};
use crate::impact::{Blame, Traffic};
use crate::object::ObjectKey;
use crate::operation::Progress;
use crate::order::{Hold, Occasion};
use crate::signal::{Signal, SignalClass};
use crate::source::{Revision, TreeId};
use crate::time::{Seconds, Timestamp};
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[doc(hidden)]
pub use crate::released::CORRECTING_DRIFT;

words! {
    /// How a workload fails. If it fails in several ways, its symptoms come in this order.
    pub enum FailureClass {
        /// A container restarts repeatedly.
        CrashLoopBackOff => "CrashLoopBackOff",
        /// An image cannot be pulled (`ErrImagePull`, `ImagePullBackOff`, `InvalidImageName`).
        ImagePull => "ImagePull",
        /// A container cannot be created (`CreateContainerConfigError`, `CreateContainerError`).
        ContainerConfig => "ContainerConfig",
        /// A rollout made no progress within its deadline.
        ProgressDeadlineExceeded => "ProgressDeadlineExceeded",
        /// Pods that were ready are not any more, or a rollout has left no pod ready.
        NotReady => "NotReady",
        /// A Service selects no pod, though its application runs some.
        NoEndpoints => "NoEndpoints",
        /// Many more requests fail than usual.
        HighErrorRate => "HighErrorRate",
        /// Requests take much longer than usual.
        HighLatency => "HighLatency",
        /// Most of the usual requests no longer arrive; since format 4, as all that follow.
        LostTraffic => "LostTraffic",
        /// An alert fires that the Policy names.
        AlertFiring => "AlertFiring",
        /// The newest run of a CronJob failed.
        RunFailed => "RunFailed",
        /// Argo Rollouts, Flagger or Helm gave up the newest version.
        RolloutAborted => "RolloutAborted",
        /// A queue grows, or a worker has stopped its work; since format 5.
        StalledWork => "StalledWork",
        /// A synthetic check that used to pass keeps failing; since format 6.
        CheckFailing => "CheckFailing",
    }
}

impl FailureClass {
    /// Whether it is a controller's verdict on the current inputs. No live pod needs to show it.
    #[must_use]
    pub const fn is_verdict(self) -> bool {
        matches!(self, Self::RunFailed | Self::RolloutAborted)
    }

    /// Whether only metrics show it. Kubernetes considers such a workload healthy.
    #[must_use]
    pub const fn is_measured(self) -> bool {
        matches!(
            self,
            Self::HighErrorRate
                | Self::HighLatency
                | Self::LostTraffic
                | Self::AlertFiring
                | Self::StalledWork
                | Self::CheckFailing
        )
    }
}

/// A current failure that has not lasted long enough to be confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Symptom {
    /// The workload in Git that fails.
    pub workload: ObjectKey,
    /// The kind of failure.
    pub class: FailureClass,
    /// Whether the failing pods belong to the newest template of the workload.
    pub template: Template,
    /// The object that holds the newest template (a ReplicaSet, or the workload); absent while the controller has not
    /// observed the latest one, because the failing pods cannot be attributed yet.
    pub newest_template: Option<ObjectKey>,
    /// The supporting observations.
    pub evidence: Vec<Evidence>,
}

/// Which template of a workload the failing pods have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Template {
    /// Pods of the newest template fail, those of older ones (if any are left) do not.
    Newest,
    /// Pods of older templates fail too.
    AlsoOlder,
}

/// A failure that held for `confirmFor`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The latest symptom.
    pub symptom: Symptom,
    /// The start of the uninterrupted failure.
    pub since: Timestamp,
    /// Whether the inputs that it began to fail with differ from those of the last verified revision.
    pub change: Change,
    /// Digest of the workload's inputs at the time of the report; empty before format 3.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub inputs: String,
    /// The start of the unhealthy period that it belongs to; absent before format 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Trouble>,
    /// Evidence of a cause outside Git, such as a node that is not ready; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub outside: String,
    /// Observations for and against possible causes, at most [`Clue::MAX_EACH`]; recorded since format 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clues: Vec<Clue>,
    /// The outage that it stands for. Only the findings of incidents have one, since format 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<Box<Blame>>,
    /// Whether the workload serves, and has served; since format 5.
    #[serde(default, skip_serializing_if = "Availability::is_empty")]
    pub availability: Availability,
    /// The names of the alerts in its evidence. Only the findings of incidents have some, since format 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<String>,
}

/// What the pods of a failing workload do for its users. The default claims nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Availability {
    /// No pod serves.
    pub is_down: bool,
    /// It was healthy with its current inputs before it failed.
    pub has_served: bool,
    /// When those inputs replaced others with which it served.
    pub replaced_at: Option<Timestamp>,
    /// A repair has brought its inputs, and only pods from before them serve; since format 6.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_old_pods_serve: bool,
}

impl Availability {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Keeps applied inputs from serving.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Holdup {
    /// A clause, to follow "because".
    pub reason: String,
    /// What a person can do, as an imperative with its command.
    pub way_out: String,
    /// Whether it lasts until a person does that.
    pub needs_person: bool,
}

impl Finding {
    /// Whether there are findings, and each is about an outage.
    #[must_use]
    pub fn are_outages(findings: &[Self]) -> bool {
        !findings.is_empty() && findings.iter().all(|finding| finding.outage.is_some())
    }

    /// Whether it is about the same fault as an earlier finding. The origin of an outage may turn out to be a victim.
    #[must_use]
    pub fn continues(&self, earlier: &Self) -> bool {
        let failing = self
            .symptom
            .evidence
            .iter()
            .map(|evidence| &evidence.object);
        let mut keys = self.subjects().chain(failing);
        keys.any(|key| earlier.subjects().any(|known| known == key))
    }

    /// Its workload, and the origin of its outage.
    fn subjects(&self) -> impl Iterator<Item = &ObjectKey> {
        let origin = self.outage.as_ref().map(|blame| &blame.origin);
        std::iter::once(&self.symptom.workload).chain(origin)
    }
}

impl Finding {
    /// Whether it is about an outage in which a workload fails, as the origin or as one of the victims that it names.
    #[must_use]
    pub fn outage_has(&self, workload: &ObjectKey) -> bool {
        self.outage.is_some() && self.affected().any(|key| key == workload)
    }

    /// The workload that fails, and the objects that the evidence names, such as its victims.
    pub fn affected(&self) -> impl Iterator<Item = &ObjectKey> {
        let named = self.symptom.evidence.iter();
        std::iter::once(self.failing()).chain(named.map(|evidence| &evidence.object))
    }

    /// The workload that fails. The symptom of an outage names the suspect object instead.
    #[must_use]
    pub fn failing(&self) -> &ObjectKey {
        let origin = self.outage.as_ref().map(|blame| &blame.origin);
        origin.unwrap_or(&self.symptom.workload)
    }
}

/// A workload's current unhealthy period, and its inputs at the start. A commit applied during the period did not
/// cause it, and may be a fix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Trouble {
    /// When it was first seen.
    pub since: Timestamp,
    /// Digest of the workload's inputs then.
    pub inputs: String,
    /// The inputs applied then; absent before the first complete apply.
    pub applied: Option<AppliedInputs>,
}

words! {
    /// Whether a workload's inputs changed since they were last known to be good.
    pub enum Change {
        /// Changed by commits on the tracked branch since the last verified revision.
        Changed => "changed",
        /// Same inputs as when it was healthy: no commit to blame.
        Unchanged => "unchanged",
        /// Unknown, because no revision was ever verified here (I7).
        Unknown => "unknown",
    }
}

/// One observation that supports a judgement. Redacted before it is replicated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Evidence {
    /// The object it was seen on.
    pub object: ObjectKey,
    /// When it was observed.
    pub at: Timestamp,
    /// Where in the object, as a path, or `event`.
    pub field: String,
    /// The observed text, at most [`Evidence::MAX_TEXT_BYTES`].
    pub text: String,
}

impl Evidence {
    /// The `field` of evidence from the metrics of other workloads.
    pub const ELSEWHERE: &str = "metrics of others";
    /// Longest text kept, in bytes: a line of a log or a condition's message; evidence is replicated.
    pub const MAX_TEXT_BYTES: usize = 400;

    /// The container whose status it quotes, as in `.status.initContainerStatuses[migrate].state.waiting`.
    #[must_use]
    pub fn container(&self) -> Option<&str> {
        let lists = [
            ".status.containerStatuses[",
            ".status.initContainerStatuses[",
        ];
        let rest = lists
            .iter()
            .find_map(|list| self.field.strip_prefix(*list))?;
        Some(rest.split_once(']')?.0)
    }
}

/// The status of one target, as its assigned member reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetStatus {
    /// The target.
    pub key: TargetKey,
    /// The reporting member.
    pub member: MemberId,
    /// The fence of its assignment.
    pub fence: Fence,
    /// The inputs last applied in full, or in part if `unfinished` says so; absent before the first time.
    pub applied: Option<AppliedInputs>,
    /// Present while later waves or hooks of `applied` wait for earlier ones; recorded since format 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unfinished: Option<Occasion>,
    /// The last releases whose hooks and waves it completed, oldest first; recorded since format 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub releases: Vec<String>,
    /// Whether the cluster matches Git.
    pub sync: SyncStatus,
    /// The worst health among its objects.
    pub health: Health,
    /// Since when `health` holds.
    pub health_since: Timestamp,
    /// The object and field that determine `health`, in human-readable form.
    pub health_message: String,
    /// Number of workloads it has.
    pub workloads: u32,
    /// Confirmed failures.
    pub findings: Vec<Finding>,
    /// Signals from metrics; absent if metrics are unavailable, and before format 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signals: Option<Vec<Signal>>,
    /// Signals that need no metrics; recorded since format 3, as the next three.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<Signal>,
    /// Other controllers at work on objects that have a finding or a signal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// Its operations, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub operations: BTreeMap<String, Progress>,
    /// The drills and chaos experiments under way in its namespaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub experiments: Vec<String>,
    /// Last inputs that were healthy for the verification window.
    pub verified: Option<AppliedInputs>,
    /// Digest of each workload's inputs at `verified`, by the workload's key as text.
    pub verified_inputs: BTreeMap<String, String>,
    /// The verified inputs that preceded `verified_inputs`, by the workload's key as text.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub earlier: BTreeMap<String, EarlierInputs>,
    /// The inputs that came while their workloads were parked, by the workload's key as text. `verified_inputs` may have them
    /// too, although they have not run; since format 6.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub untried: BTreeMap<String, crate::parked::Untried>,
    /// Unhealthy workloads, by their key as text.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub troubles: BTreeMap<String, Trouble>,
    /// Since when every workload is healthy and nothing else is worse than before the applied revision; see
    /// [`TargetStatus::is_well_since`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub well_since: Option<Timestamp>,
    /// Workloads that the others do not wait for; since format 4.
    #[serde(default, skip_serializing_if = "Unsettled::is_empty")]
    pub unsettled: Unsettled,
    /// Its services with their impact, and its unverified changes; since format 4.
    #[serde(default, skip_serializing_if = "Traffic::is_empty")]
    pub traffic: Traffic,
    /// Present if another tool deploys it; since format 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployer: Option<Box<crate::deployer::DeployerStatus>>,
    /// The objects whose applied inputs do not serve yet, by their key as text; since format 5, as the next. An ordinary
    /// rollout shows in `health` instead.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub holdups: BTreeMap<String, Holdup>,
    /// Set while it is unseen, if it was well with `applied` when regraft last saw it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_well: bool,
    /// Whether the cluster refused the last read of its logs; since format 5.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_logs: bool,
    /// Whether it has the duty `nodes`, and does not see them; since format 5.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_nodes: bool,
    /// `allow` and `critical` of the boundaries around its workloads, by their names; since format 5.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub boundaries: BTreeMap<String, Box<crate::boundary::Boundary>>,
    /// The other installations that have its objects; since format 5.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub held_by: BTreeSet<String>,
    /// The evidence behind `verified`; since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified_by: Option<crate::impact::VerifiedBy>,
    /// The release that `applied` belongs to; since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<Box<crate::history::Release>>,
    /// The sources that regraft had, and that give no evidence now; since format 6.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blind_spots: Vec<crate::sight::BlindSpot>,
    /// What it remembers of its sources; since format 6. It is absent only in a status of an older format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sight_record: Option<Box<crate::sight::SightRecord>>,
    /// The plans of open incidents whose replica counts are in effect here, with ready pods; since format 6.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rescaled: BTreeSet<crate::id::PlanId>,
    /// The workloads with replicas that run here and are not in `verified_inputs` yet, by their keys as text; since format 6.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub new_workloads: BTreeSet<String>,
    /// Deletions beyond the cap that wait for a person.
    pub pending_deletion: Option<PendingDeletion>,
    /// Fence of the newest completed sync request: the target was Synced or Blocked at a head that was fetched
    /// after that request.
    pub answered_sync: Fence,
}

impl TargetStatus {
    /// A target that reconnects, or moves to another member, is seen again within this time.
    pub const BACK_WITHIN: Seconds = Seconds(20);

    /// Whether it ran a workload when regraft last saw it. `workload` is the key as text.
    #[must_use]
    pub fn runs(&self, workload: &str) -> bool {
        self.verified_inputs.contains_key(workload) || self.new_workloads.contains(workload)
    }

    /// Whether a change came with a version that had failed before.
    #[must_use]
    pub fn has_bad_version_from(&self, change: &crate::impact::ObjectChange) -> bool {
        self.release
            .as_ref()
            .is_some_and(|release| release.has_bad_version && release.at <= change.at)
    }

    /// Whether regraft knows what runs there, and how well.
    #[must_use]
    pub fn is_seen(&self) -> bool {
        !matches!(self.sync.state, SyncState::Unknown | SyncState::Unreachable) && self.is_judged()
    }

    /// Whether it is unseen, and nothing should wait for it.
    #[must_use]
    pub fn is_away(&self, now: Timestamp) -> bool {
        let is_reading =
            self.sync.is(SyncReason::NotReadYet) || self.sync.is(SyncReason::RevisionNotRead);
        !self.is_seen() && !is_reading && now >= self.health_since.plus(Self::BACK_WITHIN)
    }

    /// Whether it was well with its applied inputs when regraft last saw it.
    #[must_use]
    pub fn was_last_seen_well(&self) -> bool {
        // Before format 5, only a verification shows that.
        let [applied, verified] =
            [&self.applied, &self.verified].map(|inputs| Some(&inputs.as_ref()?.tree));
        self.was_well || (applied.is_some() && applied == verified && self.troubles.is_empty())
    }

    /// The verified revision, while its inputs are unknown: regraft has just begun to read the application's repository.
    #[must_use]
    pub fn unbuilt_verified(&self) -> Option<&Revision> {
        let verified = self.verified.as_ref()?;
        (self.deployer.is_some() && verified.tree.0.is_empty()).then_some(&verified.revision)
    }

    /// Its signals of a class; `None` if they are unknown.
    pub fn signals_of(&self, class: SignalClass) -> Option<impl Iterator<Item = &Signal>> {
        let all = if class.is_measured() {
            self.signals.as_ref()
        } else {
            let is_unseen = self.lacks_nodes && class.is_about_nodes();
            Some(&self.notices).filter(|_| self.is_judged() && !is_unseen)
        };
        Some(all?.iter().filter(move |signal| signal.class == class))
    }

    /// Whether a dependency, a staged rollout or a window keeps the newest commit from it.
    pub fn is_held(&self) -> bool {
        let reason = &self.sync.reason;
        Hold::ALL.iter().any(|hold| hold.as_str() == reason)
    }

    /// Whether the health of its workloads is known. It is unknown while their pods are not visible, even if the target
    /// is synced.
    pub fn is_judged(&self) -> bool {
        self.health != Health::Unknown
            || !self.findings.is_empty()
            || self.is_well_since().is_some()
    }

    /// Since when it is healthy for the purposes of healing, if it is. Objects that are suspended or wait for a load
    /// balancer do not count.
    pub fn is_well_since(&self) -> Option<Timestamp> {
        // Before format 3, members report only the worst health of all objects.
        let is_healthy = self.health == Health::Healthy && self.troubles.is_empty();
        self.well_since.or(is_healthy.then_some(self.health_since))
    }
}

/// Workloads that stay unhealthy through no fault of the applied commit. All names are keys as text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Unsettled {
    /// These workloads.
    pub workloads: BTreeSet<String>,
    /// Since when all other workloads are healthy, and nothing else is worse than before the applied revision.
    pub others_well_since: Option<Timestamp>,
    /// Workloads that the verified revision leaves out: they have never been healthy for the verification window.
    pub unverified: BTreeSet<String>,
}

impl Unsettled {
    /// Whether every workload counts.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The previous verified inputs of a workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EarlierInputs {
    /// Digest of its inputs.
    pub inputs: String,
    /// The newest revision that was verified with them.
    pub verified: AppliedInputs,
    /// When newer inputs were applied.
    pub until: Timestamp,
}

/// Deletions beyond the cap that wait for `confirm-delete`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PendingDeletion {
    /// Identifies exactly this list, so that a confirmation cannot apply to another one.
    pub token: String,
    /// The objects to delete.
    pub objects: Vec<ObjectKey>,
}

/// Inputs of an application as they were applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppliedInputs {
    /// A revision that has these inputs.
    pub revision: Revision,
    /// The tree at the application's path.
    pub tree: TreeId,
    /// Since when.
    pub at: Timestamp,
}

/// Whether a cluster matches Git.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SyncStatus {
    /// The state.
    pub state: SyncState,
    /// Stable word. Decisions read only those of [`SyncReason`] and [`Hold`].
    pub reason: String,
    /// A human-readable explanation, with the next action.
    pub message: String,
}

impl SyncStatus {
    /// Whether the status has this reason.
    #[must_use]
    pub fn is(&self, reason: SyncReason) -> bool {
        self.reason == reason.as_str()
    }
}

words! {
    /// The reasons of a [`SyncStatus`] that decisions read.
    pub enum SyncReason {
        /// Nothing is left to do.
        Synced => "Synced",
        /// A write is under way.
        Applying => "Applying",
        /// Another tool has applied an earlier commit in full, and has not begun with the newest.
        Behind => "Behind",
        /// A write corrects drift.
        CorrectingDrift => "CorrectingDrift",
        /// The member has not read the head's configuration yet.
        RevisionNotRead => "RevisionNotRead",
        /// The member has not read the application's files yet.
        NotReadYet => "NotReadYet",
        /// The first list of a kind has not arrived yet.
        Listing => "Listing",
        /// regraft cannot list or watch a kind.
        KindUnseen => "KindUnseen",
        /// The cluster's name now points to a different cluster.
        ClusterChanged => "ClusterChanged",
        /// A hook needs a person.
        HookFailed => "HookFailed",
        /// A deletion waits for `confirm-delete`.
        DeleteNeedsConfirmation => "DeleteNeedsConfirmation",
        /// An object belongs to another application.
        OtherApplication => "OtherApplication",
        /// An object belongs to another installation.
        ForeignInstallation => "ForeignInstallation",
    }
}

words! {
    /// State of a target's synchronisation.
    #[derive(Default)]
    pub enum SyncState {
        /// Not reconciled yet.
        #[default]
        Unknown => "Unknown",
        /// The live state matches the desired state.
        Synced => "Synced",
        /// The states differ, and a sync is running or pending.
        OutOfSync => "OutOfSync",
        /// Cannot go on without a person or a change: conflicts, problems, a delete to confirm.
        Blocked => "Blocked",
        /// The cluster cannot be reached.
        Unreachable => "Unreachable",
        /// A person paused it.
        Suspended => "Suspended",
    }
}
