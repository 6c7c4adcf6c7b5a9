//! The trials of `regraft doctor`: a read, and a push to a scratch branch that it then deletes.

use super::{BUSY, Git, Work, Worker};
use regraft_model::git::{
    CommitOutcome, CommitRequest, INSTALLATION_TRAILER, PLAN_TRAILER, Removal, RemovalOutcome,
};
use regraft_model::plan::Part;
use regraft_model::source::FileMode;
use regraft_model::{Edit, Revision};
use regraft_process::{clock, failure};
use regraft_repo::Credentials;
use std::sync::Arc;
use tokio::sync::oneshot;

const TEXT: &str = "`regraft doctor` pushed this commit to test its write access. It deletes this branch right after the test.\n";

impl Git {
    /// Lists the remote's branches now, because only the leader polls. The error has the cause and the next action.
    pub(in crate::serve) async fn trial_read(&self) -> Result<(), (String, &'static str)> {
        let (mut repository, config) = (self.reader(), Arc::clone(&self.config));
        let listed = tokio::task::spawn_blocking(move || {
            repository.replace_credentials(Credentials::load(&config.credentials)?)?;
            repository.default_branch()
        });
        match listed.await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err((failure::chain(&error), error.next_action())),
            Err(_) => Err((
                "the test read failed because of a bug in regraft".to_owned(),
                "see the member's log for the panic",
            )),
        }
    }

    /// Tries a push on top of the head. The error says what failed.
    pub(in crate::serve) async fn trial_push(
        &self,
        head: Revision,
        installation: String,
    ) -> Result<(), String> {
        let key = format!("doctor-{}", clock::now().0);
        let request = Box::new(CommitRequest {
            repository: self.config.name.clone(),
            branch: self.config.branch.clone(),
            push_to: self.config.branch_template.name(&key),
            replaces: None,
            search_from: head.clone(),
            parent: head,
            edits: vec![Edit {
                path: format!("{key}.txt"),
                before: None,
                after: Some(regraft_remedy::blob_id(TEXT.as_bytes())),
                mode: FileMode::Regular,
                parts: vec![Part::New {
                    text: TEXT.to_owned(),
                }],
            }],
            message: format!(
                "chore: try a push [skip ci]\n\n{TEXT}\n{PLAN_TRAILER}: {key}\n{INSTALLATION_TRAILER}: {installation}\n"
            ),
            key,
            installation,
        });
        let (reply, answer) = oneshot::channel();
        self.ask(Work::TrialPush { request, reply })
            .map_err(|_| BUSY.to_owned())?;
        answer.await.map_err(|_| BUSY.to_owned())?
    }
}

impl Worker {
    pub(super) fn trial_push(&mut self, mut request: CommitRequest) -> Result<(), String> {
        let permit: regraft_repo::Permit = Arc::new(|| Ok(()));
        let mut outcome = self.commit(&request, &permit);
        // A busy branch has moved since regraft recorded its head.
        if let CommitOutcome::Lost { tip } = outcome {
            (request.search_from, request.parent) = (tip.clone(), tip);
            outcome = self.commit(&request, &permit);
        }
        let tip = match outcome {
            CommitOutcome::Committed(tip) | CommitOutcome::AlreadyThere(tip) => tip,
            CommitOutcome::Lost { .. } => {
                return Err("the branch moved during the test push; try again".to_owned());
            }
            CommitOutcome::Refused { reason }
            | CommitOutcome::Declined { reason }
            | CommitOutcome::Failed { reason } => {
                return Err(format!("the push to {} failed: {reason}", request.push_to));
            }
        };
        let removal = Removal {
            branch: request.push_to,
            tip,
            key: request.key,
            installation: request.installation,
        };
        match self.remove(&removal) {
            RemovalOutcome::Removed => Ok(()),
            RemovalOutcome::Kept { reason }
            | RemovalOutcome::Refused { reason }
            | RemovalOutcome::Failed { reason } => Err(format!(
                "regraft pushed {}, but cannot delete it: {reason}",
                removal.branch
            )),
        }
    }
}
