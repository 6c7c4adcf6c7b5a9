//! The commands of the state machine, and their encoding in the log.
//!
//! On the wire and on disk a command has three layers, each kept as raw bytes by the next outer one: [`Stamped`] (prost, by
//! the leader: time) > [`Envelope`] (prost, by the proposer: actor, dedupe) > [`Command`] (JSON: readable in an audit; an
//! unknown field or variant is an error). Since format 2, the frequent requests of clients carry an [`Operation`] instead
//! (prost, answered by an [`crate::operation::Answer`]).

use crate::memo::MemoWrite;
use crate::operation::Operation;
use crate::record::{Baseline, Confirmation, Subject};
use regraft_model::ability::{Ability, Condition};
use regraft_model::config::Fleet;
use regraft_model::details::{Detail, FailingRequests};
use regraft_model::diagnosis::Diagnosis;
use regraft_model::finding::{Finding, TargetStatus};
use regraft_model::id::{
    ApplicationName, BranchName, ClusterName, Fence, IncidentId, LockScope, MemberId, PlanId,
    RepositoryName, TargetKey,
};
use regraft_model::incident::{Class, Hindsight, OutcomeKind};
use regraft_model::plan::{GuardResult, Plan, Rejected};
use regraft_model::signal::Signal;
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::words;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Newest format that this version reads. 2 added envelopes with an [`Operation`], 3 the fields of [`TROUBLE_FORMAT`], 4
/// those of [`STATUS_FORMAT`], 5 those of [`EFFECT_FORMAT`], and 6 those of [`SIGHT_FORMAT`]. Never propose a format that a
/// member does not know: it would halt, or drop fields.
pub const NEWEST_FORMAT: u32 = 6;
/// Format of envelopes with a [`Command`].
pub const COMMAND_FORMAT: u32 = 1;
/// Format of envelopes with an [`Operation`].
pub const OPERATION_FORMAT: u32 = 2;
/// [`OPERATION_FORMAT`], under the name that client programs use.
pub const FORMAT: u32 = OPERATION_FORMAT;
/// From this format on: reports and findings record a workload's inputs when it began to fail; edits may assemble a file
/// from parts of others; a proposal can be merged by a person, or planned again; metrics open incidents. An older member
/// would drop these fields or reject these transitions, and its state would diverge.
pub const TROUBLE_FORMAT: u32 = 3;
/// From this format on, statuses and incidents have the fields whose documentation says "since format 4". A member that
/// reads only format 3 would drop them, and its state would diverge.
pub const STATUS_FORMAT: u32 = 4;
/// The same for the fields whose documentation says "since format 5".
pub const EFFECT_FORMAT: u32 = 5;
/// The same for the fields whose documentation says "since format 6".
pub const SIGHT_FORMAT: u32 = 6;

/// A log entry: the leader's time and the proposer's bytes.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Stamped {
    /// Leader's clock, milliseconds since the epoch. The machine never lets time go back.
    #[prost(int64, tag = "1")]
    pub stamped_ms: i64,
    /// An encoded [`Envelope`].
    #[prost(bytes = "vec", tag = "2")]
    pub command: Vec<u8>,
}

/// A proposal with its actor and its deduplication key. While the client's session is kept, each (client, sequence) is
/// applied once. A repeat gets the cached response, or is rejected as stale once that is evicted.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Envelope {
    /// The client's session. Each start of a member has a new one, so that sequences restart.
    #[prost(string, tag = "1")]
    pub client: String,
    /// Rising number within the session, from 1.
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
    /// The actor: `member/1`, `user/alice`, `unix/root`.
    #[prost(string, tag = "3")]
    pub actor: String,
    /// [`COMMAND_FORMAT`] with a command, [`OPERATION_FORMAT`] with an operation.
    #[prost(uint32, tag = "4")]
    pub format: u32,
    /// A [`Command`] as JSON; empty with an operation.
    #[prost(bytes = "vec", tag = "5")]
    pub command: Vec<u8>,
    /// Replaces `command`. It names its own session, so `client` and `sequence` are empty.
    #[prost(message, optional, tag = "6")]
    pub operation: Option<Operation>,
}

impl Envelope {
    /// Wraps an operation of `actor`.
    pub fn of_operation(actor: impl Into<String>, operation: Operation) -> Self {
        Self {
            actor: actor.into(),
            format: OPERATION_FORMAT,
            operation: Some(operation),
            ..Self::default()
        }
    }
}

/// A change of the replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    rename_all = "camelCase",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
pub enum Command {
    /// Names the installation; the first one wins.
    Initialise {
        /// Random id of this installation.
        installation: String,
    },
    /// Adopts the id of an installation that is gone for good, and with it all its objects and commits. Since format 3.
    TakeOver {
        /// Id of the other installation.
        installation: String,
    },
    /// The tracked branch has a new tip.
    RecordHead(NewHead),
    /// Records a revision's configuration as the last valid one.
    RecordConfiguration {
        /// Repository.
        repository: RepositoryName,
        /// Branch.
        branch: BranchName,
        /// The revision it was read from.
        revision: Revision,
        /// Its objects.
        fleet: Fleet,
    },
    /// The members no longer track a repository. Its applications' objects stay in their clusters.
    ForgetRepository {
        /// Name.
        repository: RepositoryName,
    },
    /// Records a cluster's UID. Another UID later blocks the cluster.
    RegisterCluster {
        /// Name.
        cluster: ClusterName,
        /// UID of `kube-system`.
        uid: String,
    },
    /// A person confirms that this cluster was replaced on purpose.
    ForgetCluster {
        /// Name.
        cluster: ClusterName,
    },
    /// Assigns targets to members. Every grant has this command's index as its fence.
    Assign {
        /// The fence of the previous `Assign`. If another came in between, this one is rejected.
        after: Fence,
        /// New or moved assignments.
        grants: Vec<(TargetKey, MemberId)>,
        /// Targets to unassign.
        revoked: Vec<TargetKey>,
    },
    /// A target's status, from its assigned member.
    Report {
        /// The status, with member and fence.
        status: Box<TargetStatus>,
    },
    /// A cluster's baselines for a service.
    ShareBaselines(SharedBaselines),
    /// A confirmed failure: opens an incident, or joins the open one of the same cause.
    OpenIncident(Fault),
    /// Gives an incident to another member.
    AssignExecutor {
        /// Incident.
        incident: IncidentId,
        /// Member.
        member: MemberId,
    },
    /// The executor advances an incident.
    Advance {
        /// Incident.
        incident: IncidentId,
        /// Fence of the executor's assignment.
        fence: Fence,
        /// The transition.
        transition: Box<Transition>,
        /// A fact of the transition's message, for an incident that has details; since format 5.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        detail: Option<Detail>,
        /// The requests that fail at this step, if another symptom opened the incident; since format 6.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failing_requests: Option<Box<FailingRequests>>,
    },
    /// Requests the lock for a planned repair.
    Acquire(LockRequest),
    /// Renews the lock of a live plan.
    Renew {
        /// Incident.
        incident: IncidentId,
        /// Fence of the executor's assignment.
        fence: Fence,
        /// Lease from now.
        lease: Seconds,
    },
    /// Records that a person undid a repair (I9).
    RecordVeto {
        /// Incident whose commit was undone.
        incident: IncidentId,
        /// Fingerprint of its edits.
        fingerprint: String,
        /// Revision that undid it.
        revision: Revision,
    },
    /// A person pauses healing and reconciling of a subject.
    Suspend {
        /// The subject.
        subject: Subject,
        /// The reason.
        reason: String,
    },
    /// A person resumes a subject, or healing after rewritten history.
    Resume {
        /// The subject.
        subject: Subject,
    },
    /// A person approves a proposal.
    Approve {
        /// Incident.
        incident: IncidentId,
        /// Hash of the diff that was read.
        diff_hash: String,
    },
    /// A person forbids a repair, now and for the same edits later.
    Veto {
        /// Incident.
        incident: IncidentId,
        /// Fingerprint of the plan's edits, when it has a plan.
        fingerprint: Option<String>,
        /// The reason.
        reason: String,
    },
    /// A person confirms deletions that are beyond the cap.
    ConfirmDelete(Confirmation),
    /// An application that left Git has no objects left in this cluster.
    Retired {
        /// The target.
        target: TargetKey,
    },
    /// A person requests a sync now.
    SyncNow {
        /// Application.
        application: ApplicationName,
    },
    /// A poll after a sync request has confirmed the recorded head.
    RemoteAsked {
        /// Application.
        application: ApplicationName,
        /// Fence of the request.
        fence: Fence,
    },
    /// A member reports what it can and cannot do, or the leader deletes the reports of a removed member. Since format 6.
    ReportAbilities {
        /// The member.
        member: MemberId,
        /// Its new conditions; an absent one withdraws the report.
        changes: Vec<(Ability, Option<Condition>)>,
    },
    /// A member writes or deletes a memo. Known since format 3.
    WriteMemo(MemoWrite),
    /// The leader has found, or no longer finds, applications of Flux or Argo CD. Since format 4.
    RecordDiscovered {
        /// New and changed ones.
        put: Vec<regraft_model::Application>,
        /// Those that are gone.
        removed: Vec<ApplicationName>,
    },
    /// Changes a configuration in steps ([`crate::staging`]). It replaces `RecordConfiguration` since format 4.
    ChangeConfiguration {
        /// Repository.
        repository: RepositoryName,
        /// The applications that differ.
        changes: crate::staging::Changes,
        /// Present in the last step.
        completion: Option<Box<crate::staging::Completion>>,
    },
    /// A person takes care of an incident. Since format 4, as the next two.
    Acknowledge {
        /// Incident.
        incident: IncidentId,
    },
    /// A person hands the fault of an ended incident to a new one, which decides again.
    Retry {
        /// The ended incident.
        incident: IncidentId,
        /// Hash of a diff that the person approves in advance.
        diff_hash: Option<String>,
        /// The executor of the new incident.
        member: MemberId,
        /// When the new incident times out if it has no plan.
        deadline: Timestamp,
    },
    /// A person asks for a rollback. It takes the place of the application's open incidents about failures.
    RequestRollback(RollbackRequest),
    /// A person removes the mark of a bad version; since format 5, as the next.
    ClearVersion {
        /// The version.
        version: regraft_model::version::Version,
        /// Their reason.
        reason: String,
    },
    /// Audits that the actor has merged the pull request of an incident.
    RecordMerge {
        /// The incident.
        incident: IncidentId,
        /// The page of the pull request.
        url: String,
    },
    /// The leader can no longer fetch a repository, or can again; since format 6, as the next.
    RecordRemote {
        /// Repository.
        repository: RepositoryName,
        /// Absent once a fetch has succeeded.
        blind_spot: Option<regraft_model::sight::BlindSpot>,
    },
    /// An operator declares that a lost source of evidence will not come back.
    RetireSource {
        /// The source.
        source: regraft_model::sight::EvidenceSource,
        /// Its cluster or repository.
        place: String,
        /// The only application that loses it; absent for all.
        application: Option<ApplicationName>,
        /// Their reason.
        reason: String,
    },
    /// An approval, a retry or a rollback by a person who does not operate the whole fleet. Since format 5.
    OnBehalfOf {
        /// The changed applications that the person operates.
        applications: BTreeSet<ApplicationName>,
        /// The person's command.
        command: Box<Command>,
    },
}

/// A rollback that a person has read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RollbackRequest {
    /// Application.
    pub application: ApplicationName,
    /// Repository.
    pub repository: RepositoryName,
    /// Branch.
    pub branch: BranchName,
    /// The head.
    pub head: Revision,
    /// The application's inputs there.
    pub tree: TreeId,
    /// The application's clusters.
    pub clusters: Vec<ClusterName>,
    /// The revision to go back to.
    pub to: Revision,
    /// The person's reason; may be empty.
    pub reason: String,
    /// Hash of the diff that was read; absent in a preview.
    pub diff_hash: Option<String>,
    /// The executor.
    pub member: MemberId,
    /// When the incident times out if it has no plan.
    pub deadline: Timestamp,
}

/// The fetched tip of a tracked branch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewHead {
    /// Repository.
    pub repository: RepositoryName,
    /// The tracked branch. A recorded head of another branch is ignored.
    pub branch: BranchName,
    /// The tip.
    pub revision: Revision,
    /// The recorded head that it was compared with. If that has changed, the command is rejected.
    pub previous: Option<Revision>,
    /// How it relates to `previous`.
    pub relation: HeadRelation,
}

/// One cluster's baselines for one service, from the target's assigned member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SharedBaselines {
    /// Application and cluster.
    pub target: TargetKey,
    /// The sender.
    pub member: MemberId,
    /// Fence of that member's assignment of the target.
    pub fence: Fence,
    /// The workload of the application that is the service.
    pub workload: String,
    /// By metric. Bounds: see [`crate::baseline`].
    pub entries: BTreeMap<String, Baseline>,
}

/// A confirmed failure in one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Fault {
    /// Application.
    pub application: ApplicationName,
    /// Repository.
    pub repository: RepositoryName,
    /// Branch.
    pub branch: BranchName,
    /// Its class.
    pub class: Class,
    /// Head at which it was seen.
    pub seen_at: Revision,
    /// The application's inputs there.
    pub suspect_tree: TreeId,
    /// The cluster that shows it.
    pub cluster: ClusterName,
    /// The failures.
    pub findings: Vec<Finding>,
    /// The signals; since format 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signals: Vec<Signal>,
    /// The reporter, which becomes the executor of a new incident.
    pub member: MemberId,
    /// Fence of that member's assignment of the target.
    pub fence: Fence,
    /// When the incident times out if it has no plan.
    pub deadline: Timestamp,
}

/// The lock that a planned repair needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LockRequest {
    /// Incident, in phase Planned.
    pub incident: IncidentId,
    /// Fence of the executor's assignment.
    pub fence: Fence,
    /// The plan that will own the lock.
    pub plan: PlanId,
    /// Its scope.
    pub scope: LockScope,
    /// Lease.
    pub lease: Seconds,
    /// Most repairs under way in the whole fleet, this one included.
    pub budget: u32,
}

/// How a new head relates to the recorded one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HeadRelation {
    /// First head of this branch.
    First,
    /// Descends from the recorded head.
    Descends,
    /// Does not descend from it: healing freezes until a person resumes it.
    Rewritten,
}

/// A step in an incident's lifecycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    rename_all = "camelCase",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
pub enum Transition {
    /// It waits. In observe mode, this also reports the plan.
    Wait {
        /// Stable word.
        reason: String,
        /// The message.
        message: String,
        /// The plan that observe mode would carry out.
        plan: Option<Box<Plan>>,
        /// The results of the guards, if a decision led to the wait.
        guards: Vec<GuardResult>,
        /// The rejected alternatives, with their reasons.
        rejected: Vec<Rejected>,
    },
    /// Open -> Planned.
    Plan {
        /// The plan.
        plan: Box<Plan>,
        /// The deadline for the lock and the commit.
        deadline: Timestamp,
    },
    /// Planned or Locked -> Open: the plan is outdated. Releases the lock. Since [`TROUBLE_FORMAT`] also from Proposed.
    Replan {
        /// The reason.
        message: String,
    },
    /// Locked -> Committed.
    Commit {
        /// Our commit.
        revision: Revision,
        /// Fence of the lock it was committed under.
        lock: Fence,
        /// The deadline of the verification.
        deadline: Timestamp,
    },
    /// Open -> Proposed.
    Propose {
        /// The plan.
        plan: Box<Plan>,
        /// The branch it was pushed to.
        pushed_to: BranchName,
        /// Our commit there.
        revision: Revision,
        /// When a person must have decided.
        deadline: Timestamp,
    },
    /// Any phase -> Ended. Releases the lock.
    End {
        /// The outcome.
        outcome: OutcomeKind,
        /// The reason.
        message: String,
        /// Inputs for which healing is closed until a person commits others.
        closed: Vec<TreeId>,
        /// The results of the guards, if a decision led to the end.
        guards: Vec<GuardResult>,
        /// The rejected alternatives, with their reasons.
        rejected: Vec<Rejected>,
    },
    /// Open, Planned or Locked -> Committed: our commit is on the branch, but was never recorded. Since [`TROUBLE_FORMAT`]
    /// also from Proposed: a person merged it.
    Adopt {
        /// Our commit, or one with the same change.
        revision: Revision,
        /// The deadline of the verification.
        deadline: Timestamp,
    },
    /// Committed -> Open: the commit becomes a failed attempt, and the playbook's next rule follows. Releases the lock. This
    /// and the later variants exist since [`TROUBLE_FORMAT`].
    Climb {
        /// The commit. If the incident has another one, the transition is rejected.
        revision: Revision,
        /// Why the incident goes on.
        result: String,
        /// When the next rule times out if it has no plan.
        deadline: Timestamp,
    },
    /// Adds to the record, in any phase.
    Note(Note),
}

/// Something that the executor has learned about an incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Note {
    /// Its possible causes.
    Diagnosis(Diagnosis),
    /// A drill or chaos experiment is under way.
    Experiment(String),
    /// How its plan turned out.
    Hindsight(Hindsight),
    /// Nobody reviewed its proposal in time, and the policy lets it proceed.
    ReviewTimedOut {
        /// The proposal's diff.
        #[serde(rename = "diffHash")]
        diff_hash: String,
    },
}

/// The state machine's response to a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Response {
    /// Done.
    Done,
    /// An incident was opened or joined.
    Opened {
        /// The incident.
        incident: IncidentId,
    },
    /// A lock was granted, or a memo written.
    Granted {
        /// Its fence.
        fence: Fence,
    },
    /// A sync was requested.
    Requested {
        /// The request's fence, which the targets' statuses acknowledge.
        fence: Fence,
    },
    /// Rejected; nothing changed.
    Rejected(Rejection),
}

/// Why a command was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rejection {
    /// Stable word.
    pub reason: RejectionReason,
    /// The message.
    pub message: String,
}

words! {
    /// Stable reasons for rejections.
    pub enum RejectionReason {
        /// The fence is not the newest (I2).
        StaleFence => "StaleFence",
        /// The head is not the one the command was made for.
        HeadMoved => "HeadMoved",
        /// No such incident, application, cluster.
        NotFound => "NotFound",
        /// The incident is in another phase.
        WrongPhase => "WrongPhase",
        /// The lock, or the budget of repairs, is taken.
        Busy => "Busy",
        /// The lock's lease ran out.
        LockExpired => "LockExpired",
        /// The cluster has another UID than before.
        ClusterChanged => "ClusterChanged",
        /// Applications were reconciled under this installation's own id.
        AlreadyReconciles => "AlreadyReconciles",
        /// The approval names another diff.
        DiffChanged => "DiffChanged",
        /// It is suspended.
        Suspended => "Suspended",
        /// The state already has this change.
        AlreadyDone => "AlreadyDone",
        /// Another incident of the application is open for other inputs.
        OtherIncidentOpen => "OtherIncidentOpen",
        /// The suspect was closed, or vetoed.
        Closed => "Closed",
        /// A size exceeds its limit.
        OutOfBounds => "OutOfBounds",
        /// The session's sequence is older than the last one.
        StaleSequence => "StaleSequence",
    }
}
