//! The engine's output: requests that the shell performs.

use crate::event::ProposalId;
use crate::logs::LogRequest;
use regraft_model::ability::{Ability, AbilityKind};
use regraft_model::admission::AdmissionRequest;
use regraft_model::apply::{ActRequest, ApplyRequest, KindVersion};
use regraft_model::config::MetricsSpec;
use regraft_model::git::{CommitRequest, Removal};
use regraft_model::release::InspectRequest;
use regraft_model::same_files::SameFiles;
use regraft_model::{
    Application, ApplicationName, ClusterName, Fence, IncidentId, InvariantId, MemberId, ObjectKey,
    RepositoryName, Revision, Seconds, TargetKey,
};
use regraft_remedy::TrialRequest;
use regraft_state::command::Command;
use std::collections::{BTreeMap, BTreeSet};

/// A request of the engine. Its answer, if it has one, comes once, or never if the member dies. Repeating a request is
/// harmless.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Propose a command under this engine's session. Answered by `Proposed`.
    Propose {
        /// Identifies the answer.
        id: ProposalId,
        /// The command.
        command: Box<Command>,
    },
    /// Ask the remote for the tracked branch's tip, and fetch it when it moved. Answered by `Fetched`.
    Fetch {
        /// Repository.
        repository: RepositoryName,
        /// The recorded head, to compare the tip with.
        known: Option<Revision>,
    },
    /// Read a revision's configuration and tree ids; fetch it first when it is not here. Answered by `Loaded`.
    Load {
        /// Repository.
        repository: RepositoryName,
        /// Revision.
        revision: Revision,
        /// The last recorded applications. They apply if the revision's configuration is broken.
        recorded: Vec<Application>,
    },
    /// Read an application's files, and build them where a tool has to. Answered by `SourceRead`.
    Read {
        /// Application, with its repository.
        application: Box<Application>,
        /// Revision.
        revision: Revision,
    },
    /// Build a chart for one release in one cluster, or the revision that another tool runs. Answered by `Built`.
    Build(Box<BuildRequest>),
    /// Read a cluster's capabilities and earlier releases. Answered by `Inspected`.
    Inspect(Box<InspectRequest>),
    /// Read an application's changes between two revisions. Answered by `HistoryRead`.
    History {
        /// Incident it is for.
        incident: IncidentId,
        /// Repository.
        repository: RepositoryName,
        /// Exclusive start.
        from: Revision,
        /// If present, a commit with these files may take the place of a start that a force push has removed.
        same_files: Option<SameFiles>,
        /// Inclusive end.
        to: Revision,
        /// Application.
        application: Box<Application>,
    },
    /// Build a revision with edits laid over it; nothing leaves the member. Answered by `Tried`.
    Try {
        /// Incident it is for.
        incident: IncidentId,
        /// The edits, and the applications that may read them.
        request: Box<TrialRequest>,
    },
    /// Dry-run the writes of a plan in every cluster that would get them. Answered by `Admitted`.
    Admit {
        /// Incident it is for.
        incident: IncidentId,
        /// The writes.
        request: Box<AdmissionRequest>,
        /// Id of this installation, for the labels of objects.
        installation: String,
        /// The members that work on the targets.
        holders: BTreeMap<TargetKey, MemberId>,
    },
    /// Watch exactly these kinds in a cluster, and connect to it if needed. `Cluster` events follow while the watch lasts.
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
    /// Read the metrics of the workloads in these namespaces, history first, until another request replaces this one.
    /// Answered repeatedly by `Measured`.
    Measure {
        /// Cluster.
        cluster: ClusterName,
        /// The source of the metrics.
        spec: MetricsSpec,
        /// The namespaces, with the applications that have workloads there.
        namespaces: BTreeMap<String, BTreeSet<ApplicationName>>,
        /// How much history to read at first; less if baselines were restored.
        back: Seconds,
    },
    /// Also read the single pods of exactly these workloads, several times an interval. Answered by `MeasuredClosely`, if
    /// the source supports it.
    Focus {
        /// Cluster.
        cluster: ClusterName,
        /// The suspects; none to stop.
        workloads: BTreeSet<ObjectKey>,
    },
    /// Read the raw counts of exactly these namespaces scrape by scrape. It follows a `Counted`, and is answered by the next ones.
    CountClosely {
        /// Cluster.
        cluster: ClusterName,
        /// Those with a release nearby, or with an impact.
        namespaces: BTreeSet<String>,
    },
    /// Stop reading the metrics of a cluster. Not answered.
    Unmeasure {
        /// Cluster.
        cluster: ClusterName,
    },
    /// Read the baselines that clusters shared for a workload (`state::view::baselines`). Answered by `Recalled`.
    Recall {
        /// Target.
        target: TargetKey,
        /// The workload.
        workload: ObjectKey,
        /// Other applications that run the same workload in other clusters.
        namesakes: Vec<ApplicationName>,
    },
    /// Read pieces of the logs of one workload. Comes only after [`crate::Engine::enable_logs`]. Answered by `LogsRead`.
    ReadLogs(Box<LogRequest>),
    /// Carry out staged writes in a cluster. Answered by `Applied`.
    Apply(Box<ApplyRequest>),
    /// Carry out steps of an operation. `Stop` ends them too. Answered by `Acted`.
    Act(Box<ActRequest>),
    /// Cancel the apply in flight, if there is one. Not answered, but the apply is.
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
    /// Delete the branch of an ended proposal, unless somebody else has committed to it. Answered by `Removed`.
    Remove {
        /// Repository.
        repository: RepositoryName,
        /// The branch.
        removal: Removal,
    },
    /// Keep the record of a decision, so that it can be replayed. Not answered.
    Record(Box<regraft_remedy::Record>),
    /// Ask a remote which branch a reference stands for. Answered by `BranchFound`.
    FindBranch(regraft_alongside::Origin),
    /// Read one file of a commit on another branch than the tracked one. Answered by `FileRead`.
    ReadFile(Box<FileRequest>),
    /// Keep clones of exactly these branches, besides the configured ones. Not answered.
    Track(Vec<regraft_model::deployer::Remote>),
    /// Patch objects of Flux or Argo CD, in this order. Not answered.
    Nudge {
        /// The hub.
        cluster: ClusterName,
        /// The patches.
        nudges: Vec<regraft_model::deployer::Nudge>,
    },
    /// Delete pods of another tool's application. Not answered.
    DeletePods {
        /// Their cluster.
        cluster: ClusterName,
        /// The pods.
        pods: Vec<regraft_model::apply::PodToReplace>,
    },
    /// Try whether this member has an ability. It changes nothing outside the member. Answered by `Probed`, with an error if it hangs.
    Probe(Box<Probe>),
    /// Make another member the leader, if this one still leads. Not answered, but `Role` changes.
    HandOver {
        /// The next leader.
        to: MemberId,
    },
    /// Log a message. Not answered.
    Say {
        /// The severity.
        level: Level,
        /// The target, incident or repository.
        subject: String,
        /// The message.
        message: String,
    },
    /// A guard prevented the violation of an invariant: count it in `/metrics`. Not answered.
    Prevented {
        /// The invariant.
        invariant: InvariantId,
    },
}

/// Asks for the build of a chart for one target.
#[derive(Clone, Debug, PartialEq)]
pub struct BuildRequest {
    /// The target.
    pub target: TargetKey,
    /// Identifies the request.
    pub number: u64,
    /// Its application, with the context among its Helm options.
    pub application: Application,
    /// The revision to build.
    pub revision: Revision,
    /// Its files. Another tool may go on naming a commit that a force push has removed.
    pub same_files: SameFiles,
}

/// Asks for one file of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileRequest {
    /// The target that needs it.
    pub target: TargetKey,
    /// The repository.
    pub repository: RepositoryName,
    /// A branch that has the commit.
    pub branch: String,
    /// The commit.
    pub revision: Revision,
    /// From the repository's root.
    pub path: String,
}

/// The trial of one ability, with all that the edge needs for it.
#[derive(Clone, Debug, PartialEq)]
pub enum Probe {
    /// Write to the data folder.
    Disk,
    /// Connect to a cluster, and list a pod.
    Cluster {
        /// Cluster.
        cluster: ClusterName,
        /// Name of its credentials in the member's configuration.
        credentials: String,
    },
    /// Fetch the tracked branch into the clone.
    Fetch(RepositoryName),
    /// Begin a push, and send nothing.
    Push(RepositoryName),
    /// Read from the API of the repository's Git host.
    GitHost(RepositoryName),
    /// Get an answer from the source of a cluster's metrics.
    Metrics {
        /// Cluster.
        cluster: ClusterName,
        /// The source.
        spec: MetricsSpec,
    },
    /// Get a current sample from that source.
    Samples {
        /// Cluster.
        cluster: ClusterName,
        /// The source.
        spec: MetricsSpec,
    },
}

impl Probe {
    /// The ability that it tries.
    pub fn ability(&self) -> Ability {
        match self {
            Self::Disk => Ability::DISK,
            Self::Cluster { cluster, .. } => Ability::new(AbilityKind::Cluster, cluster),
            Self::Fetch(repository) => Ability::new(AbilityKind::Fetch, repository),
            Self::Push(repository) => Ability::new(AbilityKind::Push, repository),
            Self::GitHost(repository) => Ability::new(AbilityKind::GitHost, repository),
            Self::Metrics { cluster, .. } => Ability::new(AbilityKind::Metrics, cluster),
            Self::Samples { cluster, .. } => Ability::new(AbilityKind::Samples, cluster),
        }
    }
}

/// The severity of a log message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// For the record.
    Info,
    /// May need a person's attention.
    Warning,
    /// Needs a person's attention. The replicated state shows its cause, so the leader notifies people.
    Page,
    /// Needs a person's attention, and only this member knows of it.
    Fault,
}
