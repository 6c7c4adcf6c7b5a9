//! Records that the leader cannot fetch a remote. Only the leader polls, and the targets of all members depend on it.

use super::TrackedBranch;
use crate::sight::Loss;
use crate::{Feature, Intent, MemberState, Outbox};
use regraft_model::sight::{EvidenceSource, SourceFault};
use regraft_model::{RepositoryName, Seconds, Timestamp};
use regraft_state::command::Command;

/// Fetches must fail for this long. Each target of the repository then reports, and one lost request is not worth that.
const FAILING_FOR: Seconds = Seconds(30);

impl TrackedBranch {
    /// Follows the result of a fetch. `error` is absent after a success.
    pub(super) fn note_fetch(
        &mut self,
        (state, now): (&MemberState, Timestamp),
        repository: &RepositoryName,
        error: Option<&str>,
        out: &mut Outbox,
    ) {
        self.failing_since = error.map(|_| self.failing_since.unwrap_or(now).min(now));
        let is_recorded = state.lost_remotes.contains_key(repository);
        let has_lasted = self
            .failing_since
            .is_some_and(|since| now >= since.plus(FAILING_FOR));
        let blind_spot = match error {
            // A remote that has never answered is no loss.
            Some(error) if has_lasted && !is_recorded && state.heads.contains_key(repository) => {
                let message = format!("regraft cannot fetch the repository {repository}: {error}");
                let loss = Loss::new(SourceFault::Failing, &message);
                Some(loss.into_blind_spot(EvidenceSource::Git, now))
            }
            None if is_recorded => None,
            Some(_) | None => return,
        };
        if state.is_leader() && state.supports(Feature::Sight) {
            let repository = repository.clone();
            let intent = Intent::Remote(repository.clone());
            let command = Command::RecordRemote {
                repository,
                blind_spot,
            };
            out.propose(now, intent, command);
        }
    }
}
