//! Why regraft doubts a suspect, waits, or pages. Decisions read these types, and people read their texts.

use crate::case::Case;
use crate::guards::{self, CHANGED_OUTSIDE_GIT, HOOK_FAILED};
use regraft_model::plan::Answer;
use regraft_model::{
    ApplicationName, ClusterName, Guard, GuardResult, IncidentId, ObjectKey, Observation, Revision,
    Timestamp,
};
use std::fmt;

pub use regraft_model::details::ALREADY_PAGED;

/// A reason to let a person decide about a revert: a row of the table of weights, with the figures of this failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The row.
    pub observation: Observation,
    /// For people.
    pub text: String,
}

impl Doubt {
    /// A doubt with a text of its own.
    pub fn new(observation: Observation, text: impl Into<String>) -> Self {
        Self {
            observation,
            text: text.into(),
        }
    }

    /// A doubt with the table's sentence about a subject.
    #[must_use]
    pub fn about(observation: Observation, subject: &str) -> Self {
        Self::new(observation, observation.sentence(subject))
    }
}

/// Something that a decision waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// What it is.
    pub reason: WaitReason,
    /// When the wait ends at the latest.
    pub until: Timestamp,
    /// Whether that time has passed, and a person has to take over.
    pub is_overdue: bool,
}

impl Pending {
    /// A wait that ends by itself. The next decision does without what has not come.
    pub(crate) fn until(until: Timestamp, reason: WaitReason) -> Self {
        Self {
            reason,
            until,
            is_overdue: false,
        }
    }

    /// A wait that only the incident's deadline bounds.
    pub(crate) fn open_ended(case: &Case<'_>, reason: WaitReason) -> Self {
        Self::until(case.incident.deadline, reason)
    }

    /// A wait that pages at its deadline.
    pub(crate) fn or_page_at(case: &Case<'_>, deadline: Timestamp, reason: WaitReason) -> Self {
        Self {
            is_overdue: case.now >= deadline,
            ..Self::until(deadline, reason)
        }
    }

    /// The wait as a result of the guard Evidence, or of the guard Veto if an author has asked for it.
    pub(crate) fn guard_result(&self) -> GuardResult {
        let answer = if self.is_overdue {
            Answer::Refused
        } else {
            Answer::Wait(self.until)
        };
        let guard = match self.reason {
            WaitReason::Intended(_) | WaitReason::IntendedElsewhere(_) => Guard::Veto,
            _ => Guard::Evidence,
        };
        guards::result(guard, answer, self.reason.to_string())
    }
}

/// Why a decision has to wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// This incident works on the same failure.
    OtherIncident(IncidentId),
    /// This incident has repaired the cause, and crashed pods wait for their restart.
    Repaired(IncidentId),
    /// The application of the prime suspect, which is named, opens its incident any moment.
    SuspectsIncident(String, ApplicationName),
    /// An incident about pods or load may still come, and would know more.
    IncidentOfCause,
    /// Metrics show no outage.
    NoOutage,
    /// Metrics show an outage that has not lasted long enough.
    NotConfirmed,
    /// This service restarts, or has just done so.
    Restart(String),
    /// No pod fails.
    NoFailingPods,
    /// This commit may be the fix, or else the one with which another incident has just ended.
    PossibleFix(Option<Revision>),
    /// This commit came after the pods began to fail, and has not run for `confirmFor`.
    FixIsStarting(Revision),
    /// The incident does not have the newest suspect yet.
    NewSuspect,
    /// This cause outside Git may pass.
    ExternalCause(String),
    /// A higher memory limit comes first, for this evidence.
    MemoryLimitFirst(ClusterName, String),
    /// The victims of a storm need time.
    StormVictims,
    /// These clusters give no evidence.
    ClustersUnseen(String),
    /// This workload may have the same cause, and its failure is not confirmed yet.
    CoincidingFailure(String),
    /// No cluster says whether the failure has outlasted a revert.
    NoReport,
    /// The author of this commit has marked it as intended. None while the evidence names no commit.
    Intended(Option<Revision>),
    /// The failure follows from such a commit, which this other incident is about.
    IntendedElsewhere(IncidentId),
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherIncident(id) => write!(f, "incident {id} is handling the same failure"),
            Self::Repaired(id) => write!(
                f,
                "incident {id} has repaired the cause, and the pods may still recover"
            ),
            Self::SuspectsIncident(suspect, application) => {
                write!(f, "regraft is about to repair {suspect} of {application}")
            }
            Self::IncidentOfCause => {
                f.write_str("failing pods or high load may still turn out to be the cause")
            }
            Self::NoOutage => f.write_str("metrics show no failure right now"),
            Self::NotConfirmed => {
                f.write_str("metrics have not yet confirmed that the failure continues")
            }
            Self::Restart(service) => write!(
                f,
                "the restart of {service} may explain the failure, until its callers have reconnected"
            ),
            Self::NoFailingPods => f.write_str("none of its workloads is failing right now"),
            Self::PossibleFix(commit) => {
                let commit = commit.as_ref().map_or("the last commit", Revision::short);
                write!(f, "metrics do not show yet whether {commit} is the fix")
            }
            Self::FixIsStarting(commit) => write!(
                f,
                "{} may be the fix, and has not run for long enough to tell",
                commit.short()
            ),
            Self::NewSuspect => f.write_str(
                "regraft has found a new suspect commit, and is still adding it to the incident",
            ),
            Self::ExternalCause(cause) => write!(f, "{cause}; no commit caused that"),
            Self::MemoryLimitFirst(cluster, evidence) => write!(
                f,
                "regraft first tries a higher memory limit for the workload ({cluster}: {evidence})"
            ),
            Self::StormVictims => {
                f.write_str("workloads are still recovering from the mass failure")
            }
            Self::ClustersUnseen(names) => write!(f, "regraft cannot see {names}"),
            Self::CoincidingFailure(workload) => {
                write!(f, "{workload} began to fail at about the same time")
            }
            Self::Intended(Some(commit)) => {
                write!(
                    f,
                    "the author of commit {} marked it as intended",
                    commit.short()
                )
            }
            Self::Intended(None) => f.write_str("the author of the commit marked it as intended"),
            Self::IntendedElsewhere(id) => {
                write!(
                    f,
                    "the failure follows from the intended change in incident {id}"
                )
            }
            Self::NoReport => {
                f.write_str("no cluster has reported yet whether the failure continues")
            }
        }
    }
}

/// Why a person has to take over. A `String` is the text for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PageReason {
    /// This incident has paged for the same failure, so nobody is woken again.
    AlreadyPaged(IncidentId),
    /// A wait has reached its deadline.
    TimedOut(WaitReason),
    /// Another cause fits as well as the suspect does.
    Contested(Doubt),
    /// The playbook allows no revert.
    NoRule,
    /// This cause outside Git rules every commit out.
    ExternalCause(String),
    /// Requests fail, and no suspect is likely enough. The runbook of the origin may still help.
    UnexplainedOutage {
        /// The cluster of the outage.
        cluster: ClusterName,
        /// The deepest failing service, if it belongs to the incident's application.
        origin: Option<Box<ObjectKey>>,
        /// The impact, the reverts that did not help, and where to look.
        message: String,
    },
    /// No commit changed the failing workloads.
    NoCommitToBlame(String),
    /// The pods fail with and without the suspect commits.
    NothingHelped(String),
    /// There is no revision to return to.
    NoVerifiedRevision(String),
    /// Somebody changed the cluster directly.
    ChangedOutsideGit(String),
    /// A deployer changed the cluster, and regraft cannot find the commit.
    CommitNotFound(String),
    /// regraft cannot read the deployer's repository.
    NoRepository(String),
    /// A hook stops the release, and no revert of it would help.
    HookFailed(String),
}

impl PageReason {
    /// The stable word that the incident's outcome begins with.
    pub(crate) fn word(&self, case: &Case<'_>) -> &'static str {
        match self {
            Self::AlreadyPaged(_) => ALREADY_PAGED,
            Self::TimedOut(_) | Self::Contested(_) => Guard::Evidence.as_str(),
            Self::NoRule => Guard::Playbook.as_str(),
            Self::UnexplainedOutage { .. } if !case.incident.attempts.is_empty() => "NothingHelped",
            Self::NothingHelped(_) => "NothingHelped",
            Self::ExternalCause(_) | Self::UnexplainedOutage { .. } | Self::NoCommitToBlame(_) => {
                "NoCommitToBlame"
            }
            Self::NoVerifiedRevision(_) => "NoVerifiedRevision",
            Self::ChangedOutsideGit(_) => CHANGED_OUTSIDE_GIT,
            Self::CommitNotFound(_) => "CommitNotFound",
            Self::NoRepository(_) => "NoRepository",
            Self::HookFailed(_) => HOOK_FAILED,
        }
    }
}

impl fmt::Display for PageReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlreadyPaged(id) => {
                write!(f, "incident {id} has already paged for the same failure")
            }
            Self::TimedOut(reason) => reason.fmt(f),
            Self::Contested(doubt) => f.write_str(&doubt.text),
            Self::NoRule => f.write_str("the playbook leaves that decision to an operator"),
            Self::ExternalCause(cause) => WaitReason::ExternalCause(cause.clone()).fmt(f),
            Self::UnexplainedOutage { message, .. }
            | Self::NoCommitToBlame(message)
            | Self::NothingHelped(message)
            | Self::NoVerifiedRevision(message)
            | Self::ChangedOutsideGit(message)
            | Self::CommitNotFound(message)
            | Self::NoRepository(message)
            | Self::HookFailed(message) => f.write_str(message),
        }
    }
}
