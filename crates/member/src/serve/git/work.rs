//! What can be asked of a repository, and the answer to what is not done.

use regraft_engine::{BuildRequest, Event, FileRequest};
use regraft_model::config::Application;
use regraft_model::git::{CommitOutcome, CommitRequest, HistoryError, Removal, RemovalOutcome};
use regraft_model::id::{ApplicationName, Fence, IncidentId, RepositoryName};
use regraft_model::plan::Edit;
use regraft_model::same_files::SameFiles;
use regraft_model::source::{Commit, Revision, SourceTree};
use regraft_remedy::TrialRequest;
use tokio::sync::oneshot;

/// What can be asked of a repository.
pub(in crate::serve) enum Work {
    Fetch {
        known: Option<Revision>,
    },
    Load {
        revision: Revision,
        /// Applications as they were configured last.
        recorded: Vec<Application>,
    },
    Read {
        application: Box<Application>,
        revision: Revision,
    },
    Build(Box<BuildRequest>),
    /// It may have to fetch a branch.
    ReadFile(Box<FileRequest>),
    History {
        incident: IncidentId,
        from: Revision,
        same_files: Option<SameFiles>,
        to: Revision,
        application: Box<Application>,
    },
    Try {
        incident: IncidentId,
        request: Box<TrialRequest>,
    },
    Commit {
        incident: IncidentId,
        /// Fence of the lock; absent for a proposal's branch.
        lock: Option<Fence>,
        request: Box<CommitRequest>,
    },
    Remove {
        removal: Removal,
    },
    Probe {
        access: super::Access,
        head: Option<Revision>,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// For people: the unified diff of a plan.
    DiffText {
        parent: Revision,
        edits: Vec<Edit>,
        reply: oneshot::Sender<Result<String, String>>,
    },
    /// For people: the author and the message of a commit.
    About {
        revision: Revision,
        reply: oneshot::Sender<Result<Commit, String>>,
    },
    /// For people: a recorded decision, made again.
    Resolve {
        start: String,
        head: Revision,
        reply: oneshot::Sender<Result<Commit, String>>,
    },
    Replay(super::replay::Replay),
    TrialPush {
        request: Box<CommitRequest>,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// For people: an application's files.
    Files {
        revision: Revision,
        application: Box<Application>,
        reply: oneshot::Sender<Result<SourceTree, String>>,
    },
}

/// The message for a full queue.
pub(in crate::serve) const BUSY: &str =
    "the repository's queue is full, because its remote is slow or an operation hangs";

impl Work {
    /// The revision that this work reads, and changes nothing.
    pub(super) fn reads(&self) -> Option<&Revision> {
        match self {
            Work::Load { revision, .. }
            | Work::Read { revision, .. }
            | Work::About { revision, .. }
            | Work::Resolve { head: revision, .. }
            | Work::Files { revision, .. }
            | Work::History { to: revision, .. }
            | Work::DiffText {
                parent: revision, ..
            } => Some(revision),
            Work::Build(request) => Some(&request.revision),
            Work::Replay(replay) => Some(&replay.record.to),
            Work::Try { request, .. } => Some(&request.parent),
            Work::Fetch { .. }
            | Work::ReadFile(_)
            | Work::Commit { .. }
            | Work::TrialPush { .. }
            | Work::Probe { .. }
            | Work::Remove { .. } => None,
        }
    }

    /// The application that the engine's request builds.
    pub(super) fn application(&self) -> Option<&ApplicationName> {
        match self {
            Work::Read { application, .. } | Work::History { application, .. } => {
                Some(&application.name)
            }
            Work::Build(request) => Some(&request.application.name),
            Work::Try { request, .. } => Some(&request.application.name),
            _ => None,
        }
    }

    /// Whether the person who asked has stopped waiting. Open pages ask again and again, also while the remote is slow.
    pub(super) fn is_abandoned(&self) -> bool {
        match self {
            Work::DiffText { reply, .. } => reply.is_closed(),
            Work::About { reply, .. } | Work::Resolve { reply, .. } => reply.is_closed(),
            Work::Files { reply, .. } => reply.is_closed(),
            Work::Probe { reply, .. } => reply.is_closed(),
            Work::Replay(replay) => replay.reply.is_closed(),
            _ => false,
        }
    }

    /// The answer to work that is not done: it failed, and is asked for again.
    pub(in crate::serve) fn refused(
        self,
        repository: &RepositoryName,
        reason: &str,
    ) -> Option<Event> {
        let reason = reason.to_owned();
        let repository = repository.clone();
        Some(match self {
            Work::Fetch { .. } => Event::Fetched {
                repository,
                outcome: Err(reason),
            },
            Work::Load { revision, .. } => Event::Loaded {
                repository,
                revision,
                outcome: Err(reason),
            },
            Work::Read {
                application,
                revision,
            } => Event::SourceRead {
                application: application.name,
                revision,
                outcome: Err(reason.into()),
            },
            Work::Build(request) => Event::Built {
                request,
                outcome: Err(reason),
            },
            Work::ReadFile(request) => Event::FileRead {
                request,
                outcome: Err(reason),
            },
            Work::History {
                incident, from, to, ..
            } => Event::HistoryRead {
                incident,
                from,
                to,
                outcome: Err(HistoryError::Unreadable(reason)),
            },
            Work::Commit {
                incident, request, ..
            } => Event::Committed {
                push_to: request.push_to,
                incident,
                key: request.key,
                outcome: CommitOutcome::Failed { reason },
            },
            Work::Try { incident, request } => Event::Tried {
                incident,
                request,
                outcome: Err(reason),
            },
            Work::Remove { removal } => Event::Removed {
                repository,
                removal,
                outcome: RemovalOutcome::Failed { reason },
            },
            Work::DiffText { .. }
            | Work::About { .. }
            | Work::Resolve { .. }
            | Work::TrialPush { .. }
            | Work::Probe { .. }
            | Work::Files { .. }
            | Work::Replay(_) => {
                return None;
            }
        })
    }
}
