//! The API of Gitea and Forgejo, where it differs from GitHub's.

use super::calls::Calls;
use super::github::{CommentShape, GitHub, PullShape, UserShape, pulls};
use super::{Account, Api, Comment, Pull, PullState, Text};
use crate::Error;
use crate::owners::Owner;
use crate::status::{State, Status};
use regraft_model::source::Revision;
use regraft_outbound::Method;
use serde::Deserialize;
use serde_json::json;

/// Colour of a label that regraft creates.
const LABEL_COLOUR: &str = "#2f855a";
/// Newest pull requests that are searched for a branch. Gitea runs Git for each one that it lists.
const NEWEST: &str = "10";

pub(super) struct Gitea<'a>(pub(super) &'a Calls);

#[derive(Deserialize)]
struct Label {
    id: u64,
    name: String,
}

impl Api for Gitea<'_> {
    fn account(&self) -> Result<Option<Account>, Error> {
        let user: UserShape = self.0.site("read the token's user", &["user"]).get()?;
        Ok(Some(user.into()))
    }

    /// The search by branch gives only its oldest pull request, so the newest ones of the project are added.
    fn pulls_of(&self, branch: &str, base: &str) -> Result<Vec<Pull>, Error> {
        let list = self.0.project("look for a pull request", &["pulls"]);
        let oldest = list.clone().below(&[base, branch]).find::<PullShape>()?;
        let mut found: Vec<Pull> = oldest.into_iter().map(Pull::from).collect();
        if !found.iter().any(|it| it.state == PullState::Open) {
            found.extend(pulls(
                list.with("state", "all").with("limit", NEWEST).get()?,
            ));
        }
        Ok(found)
    }

    fn open_pulls(&self, _: &str) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list pull requests", &["pulls"]);
        let call = call.with("state", "open").with("sort", "recentupdate");
        call.paged().get().map(pulls)
    }

    fn closed_pulls(&self) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list pull requests", &["pulls"]);
        call.with("state", "closed")
            .with("limit", "1")
            .get()
            .map(pulls)
    }

    fn closed_by(&self, number: u64) -> Result<Option<Account>, Error> {
        #[derive(Deserialize)]
        struct Event {
            #[serde(rename = "type")]
            kind: String,
            user: Option<UserShape>,
        }
        let path = ["issues", &number.to_string(), "timeline"];
        let events: Vec<Event> = self
            .0
            .project("read who closed a pull request", &path)
            .list()?;
        let closed = events.into_iter().rfind(|it| it.kind == "close");
        Ok(closed.and_then(|it| it.user).map(Account::from))
    }

    /// Gitea wants ids, and creates no label by itself.
    fn label(&self, number: u64, labels: &[String]) -> Result<(), Error> {
        let known: Vec<Label> = self.0.project("read labels", &["labels"]).list()?;
        let mut ids = Vec::new();
        for name in labels {
            let create = || {
                let call = self.0.project("create a label", &["labels"]);
                call.write::<Label>(Method::POST, &json!({"name": name, "color": LABEL_COLOUR}))
            };
            ids.push(match known.iter().find(|it| it.name == *name) {
                Some(label) => label.id,
                None => create()?.id,
            });
        }
        let path = ["issues", &number.to_string(), "labels"];
        let call = self.0.project("label a pull request", &path);
        call.tell(Method::POST, &json!({"labels": ids}))
    }

    /// This list has no pages.
    fn comments(&self, number: u64) -> Result<Vec<Comment>, Error> {
        let path = ["issues", &number.to_string(), "comments"];
        let found: Vec<CommentShape> = self.0.project("read comments", &path).get()?;
        Ok(found.into_iter().map(Comment::from).collect())
    }

    fn may_write(&self) -> Result<Option<bool>, Error> {
        GitHub(self.0).may_write()
    }

    fn tip(&self, branch: &str) -> Result<Option<Revision>, Error> {
        GitHub(self.0).tip(branch)
    }

    fn pull(&self, number: u64) -> Result<Option<Pull>, Error> {
        GitHub(self.0).pull(number)
    }

    fn pulls_with(&self, commit: &Revision) -> Result<Vec<Pull>, Error> {
        let found = self
            .0
            .project(
                "look for a commit's pull request",
                &["commits", &commit.0, "pull"],
            )
            .find()?;
        Ok(pulls(Vec::from_iter(found)))
    }

    fn open(&self, branch: &str, base: &str, text: &Text<'_>) -> Result<Pull, Error> {
        GitHub(self.0).open(branch, base, text)
    }

    fn describe(&self, number: u64, text: &Text<'_>) -> Result<(), Error> {
        GitHub(self.0).describe(number, text)
    }

    fn close(&self, number: u64) -> Result<(), Error> {
        GitHub(self.0).close(number)
    }

    fn ask(&self, number: u64, reviewers: &[Owner]) -> Result<Vec<Owner>, Error> {
        GitHub(self.0).ask(number, reviewers)
    }

    fn comment(&self, number: u64, body: &str) -> Result<(), Error> {
        GitHub(self.0).comment(number, body)
    }

    fn edit_comment(&self, number: u64, id: u64, body: &str) -> Result<(), Error> {
        GitHub(self.0).edit_comment(number, id, body)
    }

    fn statuses(&self, commit: &Revision) -> Result<Vec<(String, State)>, Error> {
        GitHub(self.0).statuses(commit)
    }

    fn set_status(&self, commit: &Revision, branch: &str, status: &Status) -> Result<(), Error> {
        GitHub(self.0).set_status(commit, branch, status)
    }
}
