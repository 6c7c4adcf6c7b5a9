//! One project in one forge. The forges' own JSON stops here.

pub(crate) mod calls;
mod gitea;
mod github;
mod gitlab;
pub(crate) mod protected;
pub(crate) mod review_status;

use crate::owners::Owner;
use crate::status::{State, Status};
use crate::{Error, Kind, Project};
use calls::Calls;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_outbound::Client;
use secrecy::SecretString;

/// Reads the token for each call, so that it rotates without a restart. Its error is for people.
pub type Token = Box<dyn Fn() -> Result<SecretString, String> + Send + Sync>;

/// A project, and the way to it.
pub struct Forge(Calls);

/// A pull request, or a merge request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pull {
    /// Its number in the project.
    pub number: u64,
    /// Its page.
    pub url: String,
    /// Where it stands.
    pub state: PullState,
    /// The login of the user who merged it, if the forge names one.
    pub merged_by: Option<String>,
    /// The branch that it brings.
    pub branch: String,
    /// The branch that it goes into.
    pub base: String,
    /// The tip of `branch`.
    pub head: Revision,
    /// Its description.
    pub body: String,
    /// Whether `branch` is in another repository.
    pub is_fork: bool,
}

/// Where a pull request stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullState {
    /// It waits, also in a merge queue.
    Open,
    /// It was closed without a merge.
    Closed,
    /// The forge knows that it was merged.
    Merged,
}

/// A user of the forge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The login; empty for a deleted user.
    pub name: String,
    /// Whether the forge says that it is a program.
    pub is_bot: bool,
}

/// A comment on a pull request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comment {
    /// Its id.
    pub id: u64,
    /// Its author.
    pub author: Account,
    /// Its Markdown.
    pub body: String,
}

/// A pull request's title and description.
pub(crate) struct Text<'a> {
    pub(crate) title: &'a str,
    pub(crate) body: &'a str,
}

/// What every forge can do.
pub(crate) trait Api {
    /// The token's user; none for a GitHub App.
    fn account(&self) -> Result<Option<Account>, Error>;
    /// Whether that user may write to the project; none if the forge does not say.
    fn may_write(&self) -> Result<Option<bool>, Error>;
    /// The tip of a branch, if it exists.
    fn tip(&self, branch: &str) -> Result<Option<Revision>, Error>;
    fn pull(&self, number: u64) -> Result<Option<Pull>, Error>;
    /// The pull requests that have a commit, or that were merged as it.
    fn pulls_with(&self, commit: &Revision) -> Result<Vec<Pull>, Error>;
    /// Pull requests in any state, among them the newest ones of `branch`.
    fn pulls_of(&self, branch: &str, base: &str) -> Result<Vec<Pull>, Error>;
    /// One page of open pull requests, the last updated first.
    fn open_pulls(&self, base: &str) -> Result<Vec<Pull>, Error>;
    /// A closed pull request, if the project has any.
    fn closed_pulls(&self) -> Result<Vec<Pull>, Error>;
    fn open(&self, branch: &str, base: &str, text: &Text<'_>) -> Result<Pull, Error>;
    fn describe(&self, number: u64, text: &Text<'_>) -> Result<(), Error>;
    fn close(&self, number: u64) -> Result<(), Error>;
    fn closed_by(&self, number: u64) -> Result<Option<Account>, Error>;
    fn label(&self, number: u64, labels: &[String]) -> Result<(), Error>;
    /// Gives those that the forge refuses.
    fn ask(&self, number: u64, reviewers: &[Owner]) -> Result<Vec<Owner>, Error>;
    fn comments(&self, number: u64) -> Result<Vec<Comment>, Error>;
    fn comment(&self, number: u64, body: &str) -> Result<(), Error>;
    fn edit_comment(&self, number: u64, id: u64, body: &str) -> Result<(), Error>;
    /// The newest state of each context.
    fn statuses(&self, commit: &Revision) -> Result<Vec<(String, State)>, Error>;
    fn set_status(&self, commit: &Revision, branch: &str, status: &Status) -> Result<(), Error>;
}

impl Forge {
    /// Calls nobody yet.
    #[must_use]
    pub fn new(project: Project, client: Client, token: Token) -> Self {
        Self(Calls::new(project, client, token))
    }

    /// Its project.
    #[must_use]
    pub fn project(&self) -> &Project {
        &self.0.project
    }

    /// Whether so little of the rate limit is left that only proposals should use it.
    #[must_use]
    pub fn is_scarce(&self, now: Timestamp) -> bool {
        self.0.is_scarce(now)
    }

    /// The token's user; none for a GitHub App.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn account(&self) -> Result<Option<Account>, Error> {
        self.api().account()
    }

    /// Whether the token's user may write to the project; none if the forge does not say.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn may_write(&self) -> Result<Option<bool>, Error> {
        self.api().may_write()
    }

    /// The open pull requests from the project's own branches into `base`, among the 50 that were updated last.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn open_pulls(&self, base: &str) -> Result<Vec<Pull>, Error> {
        let mut pulls = self.api().open_pulls(base)?;
        pulls.retain(|it| !it.is_fork && it.base == base && it.state == PullState::Open);
        Ok(pulls)
    }

    /// Makes the calls that find pull requests into `base`, and that find who closed one. A veto depends on them. The last
    /// call needs any pull request in the project.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn check_pulls(&self, base: &str) -> Result<(), Error> {
        let api = self.api();
        let (open, closed) = (api.open_pulls(base)?, api.closed_pulls()?);
        if let Some(pull) = closed.first().or(open.first()) {
            api.closed_by(pull.number)?;
        }
        Ok(())
    }

    /// The newest state of each context of a commit.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn statuses(&self, commit: &Revision) -> Result<Vec<(String, State)>, Error> {
        self.api().statuses(commit)
    }

    /// Sets a status of a commit of `branch`.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn set_status(
        &self,
        commit: &Revision,
        branch: &str,
        status: &Status,
    ) -> Result<(), Error> {
        self.api().set_status(commit, branch, status)
    }

    /// Our comment that begins with `marker`. Anybody can copy a marker, so the author counts too.
    pub(crate) fn own_comment(&self, number: u64, marker: &str) -> Result<Option<Comment>, Error> {
        let mut comments = self.api().comments(number)?;
        comments.retain(|it| it.body.starts_with(marker));
        if comments.is_empty() {
            return Ok(None);
        }
        let own = self.account()?;
        let is_own = |author: &Account| {
            own.as_ref()
                .map_or(author.is_bot, |it| it.name == author.name)
        };
        Ok(comments.into_iter().find(|it| is_own(&it.author)))
    }

    pub(crate) fn api(&self) -> Box<dyn Api + '_> {
        match self.0.project.kind {
            Kind::GitHub => Box::new(github::GitHub(&self.0)),
            Kind::GitLab => Box::new(gitlab::GitLab(&self.0)),
            Kind::Gitea | Kind::Forgejo => Box::new(gitea::Gitea(&self.0)),
        }
    }
}
