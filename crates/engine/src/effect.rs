//! What an engine asks for.

use crate::event::ProposalId;
use regraft_model::admission::AdmissionRequest;
use regraft_model::apply::{ActRequest, ApplyRequest, KindVersion};
use regraft_model::config::MetricsSpec;
use regraft_model::git::{CommitRequest, Removal};
use regraft_model::release::InspectRequest;
use regraft_model::{
    Application, ApplicationName, ClusterName, Fence, IncidentId, InvariantId, MemberId, ObjectKey,
    RepositoryName, Revision, Seconds, TargetKey,
};
use regraft_remedy::TrialRequest;
use regraft_state::command::Command;
use std::collections::{BTreeMap, BTreeSet};

/// Everything an engine can ask for. Where an event answers an effect, it comes once, or never when the member dies;
/// asking twice is harmless.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Propose a command under this engine's session. Answered by `Proposed`.
    Propose {
        /// Names the answer.
        id: ProposalId,
        /// The command.
        command: Box<Command>,
    },
    /// Ask the remote for the tracked branch's tip, and fetch it when it moved. Answered by `Fetched`.
    Fetch {
        /// Repository.
        repository: RepositoryName,
        /// The recorded head, to tell the relation.
        known: Option<Revision>,
    },
    /// Read a revision's configuration and tree ids; fetch it first when it is not here. Answered by `Loaded`.
    Load {
        /// Repository.
        repository: RepositoryName,
        /// Revision.
        revision: Revision,
        /// Applications as they were configured last: they count where the revision's configuration is broken.
        recorded: Vec<Application>,
    },
    /// Read an application's files, and build them where a tool has to. Answered by `SourceRead`.
    Read {
        /// Application, with its repository.
        application: Box<Application>,
        /// Revision.
        revision: Revision,
    },
    /// Build a chart for one release in one cluster. Answered by `Built`.
    Build(Box<BuildRequest>),
    /// Ask a cluster what a new release has to know. Answered by `Inspected`.
    Inspect(Box<InspectRequest>),
    /// Read what changed of an application between two revisions. Answered by `HistoryRead`.
    History {
        /// Incident it is for.
        incident: IncidentId,
        /// Repository.
        repository: RepositoryName,
        /// Exclusive start.
        from: Revision,
        /// Inclusive end.
        to: Revision,
        /// Application.
        application: Box<Application>,
    },
    /// Build a revision with edits laid over it; nothing leaves the member. Answered by `Tried`.
    Try {
        /// Incident it is for.
        incident: IncidentId,
        /// The edits, and who may read them.
        request: Box<TrialRequest>,
    },
    /// Dry-run the writes of a plan in every cluster that would get them. Answered by `Admitted`.
    Admit {
        /// Incident it is for.
        incident: IncidentId,
        /// The writes.
        request: Box<AdmissionRequest>,
        /// Id of this installation, for the marks of objects.
        installation: String,
        /// The members that work on the targets.
        holders: BTreeMap<TargetKey, MemberId>,
    },
    /// Keep exactly these kinds of ours watched in a cluster; connects it when it is new. What it shows comes as
    /// `Cluster` events for as long as it is watched.
    Watch {
        /// Cluster.
        cluster: ClusterName,
        /// Name of its credentials in the member's configuration.
        credentials: String,
        /// Kinds, besides those always watched.
        kinds: BTreeSet<KindVersion>,
    },
    /// Disconnect a cluster. Not answered.
    Unwatch {
        /// Cluster.
        cluster: ClusterName,
    },
    /// Read the metrics of the workloads in these namespaces, their history first, for as long as it is not asked otherwise.
    /// Answered by `Measured`, again and again.
    Measure {
        /// Cluster.
        cluster: ClusterName,
        /// Where they come from.
        spec: MetricsSpec,
        /// The namespaces, with the applications that have workloads there.
        namespaces: BTreeMap<String, BTreeSet<ApplicationName>>,
        /// How far back to read at first; less than the history where much is known from before.
        back: Seconds,
    },
    /// Also read the single pods of exactly these workloads, several times an interval. Answered by `MeasuredClosely`, if the
    /// source of the metrics can tell.
    Focus {
        /// Cluster.
        cluster: ClusterName,
        /// The suspects; none to stop.
        workloads: BTreeSet<ObjectKey>,
    },
    /// Read no more metrics of a cluster. Not answered.
    Unmeasure {
        /// Cluster.
        cluster: ClusterName,
    },
    /// Read what clusters told of a workload (`state::view::baselines`). Answered by `Recalled`.
    Recall {
        /// Target.
        target: TargetKey,
        /// The workload.
        workload: ObjectKey,
    },
    /// Carry out staged writes in a cluster. Answered by `Applied`.
    Apply(Box<ApplyRequest>),
    /// Carry out steps of an operation. `Stop` ends them too. Answered by `Acted`.
    Act(Box<ActRequest>),
    /// Stop the writes of an apply under way, when there is one: they may not go on. Not answered: the
    /// apply is.
    Stop {
        /// Target.
        target: TargetKey,
    },
    /// Commit and push. With a lock, the runner first makes sure by a linearizable read that the fence still
    /// holds, and answers `Failed` when it does not (I2). Answered by `Committed`.
    Commit {
        /// Incident.
        incident: IncidentId,
        /// Fence of the lock; absent for a proposal's branch.
        lock: Option<Fence>,
        /// The commit.
        request: Box<CommitRequest>,
    },
    /// Remove the branch of a proposal that nobody waits for any more, unless somebody else has committed to it. Answered
    /// by `Removed`.
    Remove {
        /// Repository.
        repository: RepositoryName,
        /// The branch.
        removal: Removal,
    },
    /// Keep the record of a decision, so that it can be replayed. Not answered.
    Record(Box<regraft_remedy::Record>),
    /// Tell people. Not answered.
    Say {
        /// How loud.
        level: Level,
        /// What it is about.
        subject: String,
        /// For people.
        message: String,
    },
    /// What keeps an invariant stopped something that would have broken it: counts in `/metrics`. Not answered.
    Prevented {
        /// Which.
        invariant: InvariantId,
    },
}

/// Asks for the build of a chart for one target.
#[derive(Clone, Debug, PartialEq)]
pub struct BuildRequest {
    /// The target.
    pub target: TargetKey,
    /// Tells it from the engine's other requests.
    pub number: u64,
    /// Its application, with the context among its Helm options.
    pub application: Application,
    /// The revision to build.
    pub revision: Revision,
}

/// How loud.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// For the record.
    Info,
    /// A person may want to look.
    Warning,
    /// A person has to look.
    Page,
}
