//! Does the Git work that the engine asks for, and tells the engine each result.

use super::{BUSY, PANICKED, Role, Work, Worker, lanes, read, sentence};
use crate::serve::metrics::{GitOperation, GitResult};
use crate::serve::secret;
use regraft_api::ProblemDocument;
use regraft_engine::Event;
use regraft_model::git::{CommitOutcome, CommitRequest, Relation, Removal, RemovalOutcome};
use regraft_model::id::{Fence, IncidentId};
use regraft_model::plan::Edit;
use regraft_model::source::Revision;
use regraft_process::clock;
use regraft_process::failure;
use regraft_repo::{Credentials, Error, Fetched, Permit};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, PoisonError, mpsc};

impl Worker {
    /// Leaves work to a thread that reads.
    pub(super) fn hand_on(&self, reads: &lanes::Lane, work: Work) {
        let Err(error) = reads.try_send(Box::new(work)) else {
            return;
        };
        let (mpsc::TrySendError::Full(work) | mpsc::TrySendError::Disconnected(work)) = error;
        if let Some(event) = work.refused(&self.name, BUSY) {
            self.engine.tell_blocking(event);
        }
    }

    /// Reports a revision that cannot be fetched. This thread never loads: its snapshots could overtake those of the loader.
    pub(super) fn fail_load(&mut self, revision: Revision, error: Error) {
        *self.incomplete() = None;
        let outcome = self.counted(GitOperation::Load, |_| Err(error));
        self.engine.tell_blocking(Event::Loaded {
            repository: self.name.clone(),
            revision,
            outcome,
        });
    }

    /// A panic must not end the thread: nobody would start another. The engine repeats a request that gets no answer.
    pub(super) fn perform(&mut self, work: Work) {
        let _ = catch_unwind(AssertUnwindSafe(|| self.answer(work)));
    }

    fn answer(&mut self, work: Work) {
        let repository = self.name.clone();
        let event = match work {
            Work::Fetch { known } => {
                let outcome =
                    self.counted(GitOperation::Fetch, |worker| worker.fetch(known.as_ref()));
                if outcome.is_ok() {
                    self.report_proposals();
                }
                Event::Fetched {
                    repository,
                    outcome,
                }
            }
            Work::Load { revision, recorded } => Event::Loaded {
                repository,
                outcome: self.counted(GitOperation::Load, |worker| {
                    *worker.incomplete() = None;
                    // The leader may trust other keys, or have recorded this head before `verify` was set.
                    worker.ensure(&revision)?;
                    worker.repository.verify(&revision)?;
                    worker.load(&revision, recorded)
                }),
                revision,
            },
            Work::Read {
                application,
                revision,
            } => Event::SourceRead {
                outcome: self.read_whole(&revision, &application),
                application: application.name,
                revision,
            },
            Work::Build(request) => Event::Built {
                outcome: self
                    .counted(GitOperation::Read, |worker| worker.read_requested(&request))
                    .and_then(|files| {
                        read::whole(files).map_err(|error| error.message().to_owned())
                    })
                    .map(|(_, files)| files),
                request,
            },
            Work::ReadFile(request) => Event::FileRead {
                outcome: self.counted(GitOperation::Read, |worker| {
                    let (branch, path) = (&request.branch, &request.path);
                    worker
                        .repository
                        .file_on_branch(branch, &request.revision, path)
                }),
                request,
            },
            Work::History {
                incident,
                from,
                same_files,
                to,
                application,
            } => Event::HistoryRead {
                incident,
                outcome: self.history(&from, same_files.as_ref(), &to, &application),
                from,
                to,
            },
            Work::Try { incident, request } => Event::Tried {
                incident,
                outcome: self.reader().trial(&request),
                request,
            },
            Work::Commit {
                incident,
                lock,
                request,
            } => {
                let permit = self.permit(&incident, lock);
                let outcome = self.commit(&request, &permit);
                if matches!(outcome, CommitOutcome::Refused { .. }) {
                    self.explain_refusal();
                }
                Event::Committed {
                    push_to: request.push_to.clone(),
                    incident,
                    outcome,
                    key: request.key,
                }
            }
            Work::Remove { removal } => Event::Removed {
                repository,
                outcome: self.remove(&removal),
                removal,
            },
            Work::DiffText {
                parent,
                edits,
                reply,
            } => {
                let text = self.diff_text(&parent, &edits);
                let _ = reply.send(text.map_err(|error| failure::chain(&error)));
                return;
            }
            Work::Probe {
                access,
                head,
                reply,
            } => return drop(reply.send(self.probe(access, head.as_ref()))),
            Work::Replay(replay) => return self.replay(replay),
            Work::TrialPush { request, reply } => {
                return drop(reply.send(self.trial_push(*request)));
            }
            Work::Resolve { start, head, reply } => {
                let found = self
                    .ensure(&head)
                    .and_then(|()| self.repository.resolve(&start, &head));
                let found = found.map_err(|error| failure::chain(&error));
                let missing = || {
                    format!("the branch has no commit that starts with `{start}`, or has several")
                };
                let _ = reply.send(found.and_then(|commit| commit.ok_or_else(missing)));
                return;
            }
            Work::About { revision, reply } => {
                let commit = self
                    .ensure(&revision)
                    .and_then(|()| self.repository.about(&revision));
                let _ = reply.send(commit.map_err(|error| failure::chain(&error)));
                return;
            }
            Work::Files {
                revision,
                application,
                reply,
            } => {
                let files = self.read(&revision, &application);
                let files = files.map(|(_, tree)| tree);
                let _ = reply.send(files.map_err(|error| failure::chain(&error)));
                return;
            }
        };
        self.engine.tell_blocking(event);
    }

    pub(super) fn counted<T>(
        &mut self,
        operation: GitOperation,
        work: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, String> {
        let Ok(outcome) = catch_unwind(AssertUnwindSafe(|| work(self))) else {
            self.metrics.git(&self.name, operation, GitResult::Failed);
            return Err(PANICKED.to_owned());
        };
        if outcome.as_ref().is_err_and(Error::is_refused_login) {
            self.source.note_refusal();
        }
        self.metrics
            .git(&self.name, operation, GitResult::from(&outcome));
        // A folder that is missing is an application's problem, and reported there.
        if operation != GitOperation::Read {
            self.note(operation, outcome.as_ref().err());
        }
        outcome.map_err(|error| format!("{} {}", sentence(&error), error.next_action()))
    }

    /// Logs an obstacle once, and its end once.
    pub(super) fn note(&self, operation: GitOperation, error: Option<&Error>) {
        let mut obstacles = self
            .obstacles
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let Some(error) = error else {
            if obstacles.remove(&operation).is_some() {
                tracing::info!(
                    repository = %self.name,
                    url = self.url,
                    branch = %self.branch,
                    "repository can be read again"
                );
            }
            return;
        };
        let problem = ProblemDocument {
            reason: error.reason().to_owned(),
            message: failure::chain(error),
            action: error.next_action().to_owned(),
        };
        if obstacles.get(&operation) != Some(&problem) {
            tracing::warn!(
                repository = %self.name,
                url = self.url,
                branch = %self.branch,
                reason = problem.reason,
                error = problem.message,
                next = problem.action,
                "repository cannot be read"
            );
            obstacles.insert(operation, problem);
        }
    }

    pub(super) fn fetch(
        &mut self,
        known: Option<&Revision>,
    ) -> Result<(Revision, Option<Relation>), Error> {
        self.renew_credentials()?;
        match (self.repository.fetch(known)?, known) {
            (Fetched::Unchanged, Some(known)) => Ok((known.clone(), Some(Relation::Same))),
            (Fetched::Head { revision }, Some(known)) => {
                let relation = self.repository.relation(known, &revision)?;
                Ok((revision, Some(relation)))
            }
            (Fetched::Head { revision }, None) => Ok((revision, None)),
            // Only a known head can be unchanged.
            (Fetched::Unchanged, None) => Err(Error::Request {
                problem:
                    "the fetch reported no change, but regraft has not read this branch before"
                        .to_owned(),
            }),
        }
    }

    /// Asks whether a push is still wanted.
    fn permit(&self, incident: &IncidentId, lock: Option<Fence>) -> Permit {
        let (gate, incident) = (Arc::clone(&self.gate), incident.clone());
        Arc::new(move || gate.check(&incident, lock))
    }

    pub(super) fn commit(&mut self, request: &CommitRequest, permit: &Permit) -> CommitOutcome {
        let outcome = match self.renew_credentials() {
            Ok(()) => self.repository.commit(request, clock::now(), permit),
            Err(error) => CommitOutcome::Failed {
                reason: failure::chain(&error),
            },
        };
        let result = match outcome {
            CommitOutcome::Committed(_) | CommitOutcome::AlreadyThere(_) => GitResult::Done,
            _ => GitResult::Failed,
        };
        self.metrics.git(&self.name, GitOperation::Commit, result);
        outcome
    }

    pub(super) fn remove(&mut self, removal: &Removal) -> RemovalOutcome {
        let outcome = match self.renew_credentials() {
            Ok(()) => self.repository.remove(removal),
            Err(error) => RemovalOutcome::Failed {
                reason: failure::chain(&error),
            },
        };
        let result = match outcome {
            RemovalOutcome::Removed | RemovalOutcome::Kept { .. } => GitResult::Done,
            _ => GitResult::Failed,
        };
        self.metrics.git(&self.name, GitOperation::Remove, result);
        outcome
    }

    /// Reports the remote's branches for proposals; nothing as long as there are none.
    fn report_proposals(&mut self) {
        let tips = self.repository.proposals();
        let has_proposals = !tips.is_empty();
        if std::mem::replace(&mut self.has_proposals, has_proposals) || has_proposals {
            let repository = self.name.clone();
            self.engine
                .tell_blocking(Event::Branches { repository, tips });
        }
    }

    fn diff_text(&mut self, parent: &Revision, edits: &[Edit]) -> Result<String, Error> {
        self.ensure(parent)?;
        secret::redacted_diff(|hides| self.repository.diff_text(parent, edits, hides))
    }

    pub(super) fn ensure(&mut self, revision: &Revision) -> Result<(), Error> {
        if self.repository.has(revision)? {
            return Ok(());
        }
        if self.role == Role::Reads {
            return Err(Error::RevisionMissing {
                repository: self.name.clone(),
                revision: revision.clone(),
            });
        }
        self.renew_credentials()?;
        self.repository.ensure(revision)
    }

    /// Tokens are rotated under a running member, so they are read again for every talk with the remote.
    pub(super) fn renew_credentials(&mut self) -> Result<(), Error> {
        if self.source == regraft_repo::CredentialsSource::None {
            return Ok(());
        }
        self.repository
            .replace_credentials(Credentials::load(&self.source)?)
    }
}
