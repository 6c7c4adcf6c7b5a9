//! Probes of a repository. They queue behind the member's other requests to the remote, so they also fail while one of those hangs.

use super::{BUSY, Git, GitOperation, PANICKED, Work, Worker};
use crate::serve::probe::{PROBE_BOUND, no_response};
use regraft_engine::{Event, Probe};
use regraft_model::source::Revision;
use regraft_process::failure;
use regraft_repo::Error;
use tokio::sync::oneshot;

/// What a probe tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::serve) enum Access {
    Fetch,
    Push,
}

impl Git {
    /// Waits for as long as objects keep arriving: the first clone of a large repository is no sickness. A fetch must
    /// bring `head`, which a stale mirror lacks.
    pub(in crate::serve) async fn probe(
        &self,
        access: Access,
        head: Option<Revision>,
    ) -> Result<(), String> {
        let (reply, mut answer) = oneshot::channel();
        self.ask(Work::Probe {
            access,
            head,
            reply,
        })
        .map_err(|_| BUSY.to_owned())?;
        loop {
            let before = self.repository.progress();
            match tokio::time::timeout(PROBE_BOUND, &mut answer).await {
                Ok(outcome) => return outcome.map_err(|_| PANICKED.to_owned())?,
                Err(_) if self.repository.progress() == before => return Err(no_response()),
                Err(_) => {}
            }
        }
    }
}

impl Worker {
    pub(super) fn probe(&mut self, access: Access, head: Option<&Revision>) -> Result<(), String> {
        let outcome = self.try_access(access, head);
        if outcome.as_ref().is_err_and(Error::is_refused_login) {
            self.source.note_refusal();
        }
        if outcome.is_ok() {
            // A former leader polls no more, so nothing else would end the error of its last poll.
            self.note(GitOperation::Fetch, None);
        }
        outcome.map_err(|error| failure::chain(&error))
    }

    /// Tells the engine whether a refusal is about this member's credentials, before the engine gives the push up for good.
    pub(super) fn explain_refusal(&mut self) {
        let ability = Probe::Push(self.name.clone()).ability();
        let outcome = self.probe(Access::Push, None);
        self.engine
            .tell_blocking(Event::Probed { ability, outcome });
    }

    fn try_access(&mut self, access: Access, head: Option<&Revision>) -> Result<(), Error> {
        self.renew_credentials()?;
        match access {
            Access::Fetch => {
                self.repository.fetch(None)?;
                head.map_or(Ok(()), |head| self.ensure(head))
            }
            Access::Push => self.repository.probe_push(),
        }
    }
}
