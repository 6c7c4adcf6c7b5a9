//! What can happen to an engine.

use crate::effect::BuildRequest;
use regraft_model::admission::{AdmissionRequest, Objection};
use regraft_model::apply::{ActOutcome, ApplyOutcome, ClusterEvent};
use regraft_model::config::MetricsSpec;
use regraft_model::git::{
    CommitOutcome, History, HistoryError, Relation, Removal, RemovalOutcome, Snapshot,
};
use regraft_model::measure::{Sample, Series};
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

/// Everything an engine reacts to. Late, doubled and lost events are part of life: no event is a promise.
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
    /// The clock of this member was set, or its machine slept: spans that began before mean nothing.
    ClockSet,
    /// One command was applied on this member.
    Replicated {
        /// Log index.
        index: u64,
        /// Its writes.
        writes: Vec<Write>,
    },
    /// What this member knows about the trio.
    Role(Role),
    /// The answer to [`crate::Effect::Propose`].
    Proposed {
        /// The proposal.
        id: ProposalId,
        /// What came of it.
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
    /// All branches for proposals that a remote has, whoever made them: told with the answer to [`crate::Effect::Fetch`],
    /// when there are any or have been.
    Branches {
        /// Repository.
        repository: RepositoryName,
        /// Where they are.
        tips: BTreeMap<BranchName, Revision>,
    },
    /// The answer to [`crate::Effect::Remove`].
    Removed {
        /// Repository.
        repository: RepositoryName,
        /// What was asked for.
        removal: Removal,
        /// What came of it.
        outcome: RemovalOutcome,
    },
    /// The answer to [`crate::Effect::Load`].
    Loaded {
        /// Repository.
        repository: RepositoryName,
        /// Revision asked for.
        revision: Revision,
        /// Its snapshot, or the error chain.
        outcome: Result<Snapshot, String>,
    },
    /// The answer to [`crate::Effect::Read`].
    SourceRead {
        /// Application.
        application: ApplicationName,
        /// Revision asked for.
        revision: Revision,
        /// Its files, or the error chain.
        outcome: Result<(TreeId, SourceTree), String>,
    },
    /// The answer to [`crate::Effect::Build`].
    Built {
        /// What was asked for.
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
        /// What the cluster has, or the error chain.
        outcome: Result<Inspection, String>,
    },
    /// The answer to [`crate::Effect::History`].
    HistoryRead {
        /// Incident.
        incident: IncidentId,
        /// Exclusive start asked for.
        from: Revision,
        /// Inclusive end asked for.
        to: Revision,
        /// The history.
        outcome: Result<History, HistoryError>,
    },
    /// The answer to [`crate::Effect::Try`].
    Tried {
        /// Incident.
        incident: IncidentId,
        /// What was asked for.
        request: Box<TrialRequest>,
        /// The builds, or the error chain.
        outcome: Result<Box<Trial>, String>,
    },
    /// The answer to [`crate::Effect::Admit`].
    Admitted {
        /// Incident.
        incident: IncidentId,
        /// What was asked for.
        request: Box<AdmissionRequest>,
        /// The dry runs that did not succeed.
        objections: Vec<Objection>,
    },
    /// A cluster tells.
    Cluster {
        /// Which.
        cluster: ClusterName,
        /// What.
        event: ClusterEvent,
    },
    /// The answer to [`crate::Effect::Measure`], again and again.
    Measured {
        /// Which cluster.
        cluster: ClusterName,
        /// Where they come from: what came from elsewhere before is late.
        spec: MetricsSpec,
        /// Whether it is history, told oldest first, or new.
        moment: Moment,
        /// The metrics, or why there are none, for people.
        outcome: Result<Vec<Series>, String>,
    },
    /// What people's own queries gave, beside it.
    MeasuredOwn {
        /// Which cluster.
        cluster: ClusterName,
        /// The queries are those of this one.
        spec: MetricsSpec,
        /// The metrics by name.
        series: Vec<Series<String>>,
    },
    /// The answer to [`crate::Effect::Focus`], again and again.
    MeasuredClosely {
        /// Which cluster.
        cluster: ClusterName,
        /// Where they come from.
        spec: MetricsSpec,
        /// The gauges of pods.
        samples: Vec<Sample>,
    },
    /// The volumes and clocks of a cluster whose metrics are read, every few intervals.
    Surveyed {
        /// Which cluster.
        cluster: ClusterName,
        /// Where they come from.
        spec: MetricsSpec,
        /// Their gauges.
        samples: Vec<Sample>,
    },
    /// What [`crate::Engine::kept`] gave before this member started.
    Kept {
        /// Which cluster it is about.
        cluster: ClusterName,
        /// What it gave.
        bytes: Vec<u8>,
    },
    /// The answer to [`crate::Effect::Recall`].
    Recalled {
        /// Target.
        target: TargetKey,
        /// The workload.
        workload: ObjectKey,
        /// What clusters told of it.
        told: Baselines,
    },
    /// The answer to [`crate::Effect::Apply`].
    Applied(ApplyOutcome),
    /// The answer to [`crate::Effect::Act`].
    Acted(ActOutcome),
    /// The answer to [`crate::Effect::Commit`].
    Committed {
        /// Incident.
        incident: IncidentId,
        /// The key asked for (`Regraft-Plan`).
        key: String,
        /// What came of it.
        outcome: CommitOutcome,
    },
    /// Nothing happened; time went on. At least once a second.
    Tick,
}

/// What this member knows about the trio.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// The leader, when one is known.
    pub leader: Option<MemberId>,
    /// The members.
    pub members: Vec<MemberId>,
    /// By the leader only: milliseconds since each other member answered.
    pub silent_ms: BTreeMap<MemberId, u64>,
    /// The last proof that this member's state is that of the majority (a linearizable read).
    pub confirmed: Option<Proof>,
}

/// A proof that what is applied up to an index is what the majority has.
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

/// What came of a proposal.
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
    /// It was not applied and as it is never will be: for people, why.
    Invalid(String),
}
