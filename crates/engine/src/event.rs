//! The engine's input: events.

use crate::effect::BuildRequest;
use crate::logs::{LogError, LogRequest, Tail};
use regraft_model::ability::Ability;
use regraft_model::admission::{AdmissionRequest, Objection};
use regraft_model::apply::{ActOutcome, ApplyOutcome, ClusterEvent};
use regraft_model::config::MetricsSpec;
use regraft_model::git::{
    CommitOutcome, History, HistoryError, ReadError, Relation, Removal, RemovalOutcome, Snapshot,
};
use regraft_model::measure::{Call, Sample, Series};
use regraft_model::release::Inspection;
use regraft_model::{
    ApplicationName, BranchName, ClusterName, IncidentId, MemberId, ObjectKey, RepositoryName,
    Revision, SourceTree, TargetKey, Timestamp, TreeId,
};
use regraft_remedy::{Trial, TrialRequest};
use regraft_signals::monitor::Moment;
use regraft_state::command::Response;
use regraft_state::store::Write;
use regraft_state::view::Baselines;
use std::collections::BTreeMap;

/// An input of the engine. Events may be late, duplicated or lost.
#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "the released `HistoryRead` holds its history without a box"
)]
pub enum Event {
    /// The state as a whole: at start, and after falling behind.
    Restored {
        /// Log index it stands for.
        index: u64,
        /// Every pair of the store.
        pairs: Vec<(Vec<u8>, Vec<u8>)>,
    },
    /// The clock of this member was set, or its machine slept: running timers are invalid.
    ClockSet,
    /// One command was applied on this member.
    Replicated {
        /// Log index.
        index: u64,
        /// Its writes.
        writes: Vec<Write>,
    },
    /// This member's role in the Raft group.
    Role(Role),
    /// The answer to [`crate::Effect::Propose`].
    Proposed {
        /// The proposal.
        id: ProposalId,
        /// The result.
        outcome: ProposeOutcome,
    },
    /// A forge reports a push. The next poll comes at once; nothing else follows from it.
    Pushed(RepositoryName),
    /// The answer to [`crate::Effect::Fetch`].
    Fetched {
        /// Repository.
        repository: RepositoryName,
        /// The remote tip and how it relates to the revision given in the effect, or the error chain.
        outcome: Result<(Revision, Option<Relation>), String>,
    },
    /// All proposal branches of a remote, by any author. Comes with the answer to [`crate::Effect::Fetch`], if there are or
    /// were any.
    Branches {
        /// Repository.
        repository: RepositoryName,
        /// Their tips.
        tips: BTreeMap<BranchName, Revision>,
    },
    /// The answer to [`crate::Effect::Remove`].
    Removed {
        /// Repository.
        repository: RepositoryName,
        /// The request.
        removal: Removal,
        /// The result.
        outcome: RemovalOutcome,
    },
    /// The answer to [`crate::Effect::Load`].
    Loaded {
        /// Repository.
        repository: RepositoryName,
        /// The requested revision.
        revision: Revision,
        /// Its snapshot, or the error chain.
        outcome: Result<Snapshot, String>,
    },
    /// The answer to [`crate::Effect::Read`].
    SourceRead {
        /// Application.
        application: ApplicationName,
        /// The requested revision.
        revision: Revision,
        /// Its files.
        outcome: Result<(TreeId, SourceTree), ReadError>,
    },
    /// The answer to [`crate::Effect::Build`].
    Built {
        /// The request.
        request: Box<BuildRequest>,
        /// The files with their build, or its errors.
        outcome: Result<SourceTree, String>,
    },
    /// The answer to [`crate::Effect::Inspect`].
    Inspected {
        /// Target.
        target: TargetKey,
        /// The number of the request.
        number: u64,
        /// The findings, or the error chain.
        outcome: Result<Inspection, String>,
    },
    /// The answer to [`crate::Effect::History`].
    HistoryRead {
        /// Incident.
        incident: IncidentId,
        /// The exclusive start.
        from: Revision,
        /// The inclusive end.
        to: Revision,
        /// The history.
        outcome: Result<History, HistoryError>,
    },
    /// The answer to [`crate::Effect::Try`].
    Tried {
        /// Incident.
        incident: IncidentId,
        /// The request.
        request: Box<TrialRequest>,
        /// The builds, or the error chain.
        outcome: Result<Box<Trial>, String>,
    },
    /// The answer to [`crate::Effect::Admit`].
    Admitted {
        /// Incident.
        incident: IncidentId,
        /// The request.
        request: Box<AdmissionRequest>,
        /// The dry runs that did not succeed.
        objections: Vec<Objection>,
    },
    /// An event from a cluster's connection or watches.
    Cluster {
        /// Cluster.
        cluster: ClusterName,
        /// The event.
        event: ClusterEvent,
    },
    /// A repeated answer to [`crate::Effect::Measure`].
    Measured {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source. The engine ignores late answers from an earlier one.
        spec: MetricsSpec,
        /// Whether they are history, which comes oldest first, or current.
        moment: Moment,
        /// The metrics, or an error message.
        outcome: Result<Vec<Series>, String>,
    },
    /// The results of custom queries.
    MeasuredOwn {
        /// Which cluster.
        cluster: ClusterName,
        /// The source that defines the queries.
        spec: MetricsSpec,
        /// The metrics by name.
        series: Vec<Series<String>>,
    },
    /// The calls that workloads make, at one moment. The first event may be about an earlier one, as a baseline.
    MeasuredCalls {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source.
        spec: MetricsSpec,
        /// Calls a second, by caller.
        series: Vec<Series<Call>>,
    },
    /// A repeated answer to [`crate::Effect::Focus`].
    MeasuredClosely {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source.
        spec: MetricsSpec,
        /// The gauges of pods.
        samples: Vec<Sample>,
    },
    /// The raw counts that were due, several times an interval.
    Counted {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source.
        spec: MetricsSpec,
        /// The counts.
        counts: Vec<regraft_model::measure::Counts>,
    },
    /// The runs of synthetic checks since the last reading. The first reading has their recent past.
    Checked {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source.
        spec: MetricsSpec,
        /// The runs, by check.
        reading: Vec<regraft_model::checks::CheckRuns>,
    },
    /// The volumes and clocks of a cluster whose metrics are read, every few intervals.
    Surveyed {
        /// Which cluster.
        cluster: ClusterName,
        /// Their source.
        spec: MetricsSpec,
        /// Their gauges.
        samples: Vec<Sample>,
    },
    /// The baselines that [`crate::Engine::kept`] returned before this member restarted.
    Kept {
        /// Which cluster it is about.
        cluster: ClusterName,
        /// The encoded baselines.
        bytes: Vec<u8>,
    },
    /// The answer to [`crate::Effect::Recall`].
    Recalled {
        /// Target.
        target: TargetKey,
        /// The workload.
        workload: ObjectKey,
        /// The baselines that clusters shared for it.
        told: Baselines,
    },
    /// The answer to [`crate::Effect::ReadLogs`].
    LogsRead {
        /// The request.
        request: Box<LogRequest>,
        /// One result for each of its reads.
        tails: Vec<Result<Tail, LogError>>,
    },
    /// The answer to [`crate::Effect::Apply`].
    Applied(ApplyOutcome),
    /// The answer to [`crate::Effect::Act`].
    Acted(ActOutcome),
    /// The answer to [`crate::Effect::Commit`].
    Committed {
        /// Incident.
        incident: IncidentId,
        /// The requested key (`Regraft-Plan`).
        key: String,
        /// The requested branch. A plan has one key for its proposal and for its push.
        push_to: regraft_model::BranchName,
        /// The result.
        outcome: CommitOutcome,
    },
    /// The answer to [`crate::Effect::ReadFile`].
    FileRead {
        /// The request.
        request: Box<crate::FileRequest>,
        /// The file's bytes, none if the commit lacks it, or the error chain.
        outcome: Result<Option<Vec<u8>>, String>,
    },
    /// The answer to [`crate::Effect::FindBranch`].
    BranchFound {
        /// The request.
        origin: regraft_alongside::Origin,
        /// The branch, none for a tag, or the error chain.
        outcome: Result<Option<BranchName>, String>,
    },
    /// The answer to [`crate::Effect::Probe`], or the result of a probe that the edge made by itself.
    Probed {
        /// The ability that was tried.
        ability: Ability,
        /// The error chain, if the probe failed or took too long.
        outcome: Result<(), String>,
    },
    /// Time has passed. Comes at least once a second.
    Tick,
}

/// This member's view of the Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// The leader, when one is known.
    pub leader: Option<MemberId>,
    /// The members.
    pub members: Vec<MemberId>,
    /// By the leader only: milliseconds since each other member answered, or since its log stalled if that is longer.
    pub silent_ms: BTreeMap<MemberId, u64>,
    /// The last proof that this member's state is that of the majority (a linearizable read).
    pub confirmed: Option<Proof>,
    /// The Kubernetes cluster that each member runs in, as far as they say.
    pub places: BTreeMap<MemberId, ClusterName>,
}

/// Proof that the state up to a log index is the majority's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proof {
    /// The moment before the majority was asked, in this member's own clock.
    pub at: Timestamp,
    /// The log index that was applied when the majority answered.
    pub index: u64,
}

/// A proposal of this engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProposalId(pub u64);

/// The result of a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProposeOutcome {
    /// It was applied.
    Answered {
        /// Log index at which it was applied (first, when it was a repeat).
        index: u64,
        /// The machine's answer.
        response: Response,
    },
    /// It is not known whether it was or will be applied. The runner has already tried again with the same
    /// sequence within its bound.
    Unknown(String),
    /// It was not applied and never will be. Holds the reason.
    Invalid(String),
}
