//! GitHub's REST API. Gitea shares its shapes and most of its paths.

use super::calls::{Calls, page};
use super::{Account, Api, Comment, Pull, PullState, Text};
use crate::Error;
use crate::owners::Owner;
use crate::status::{State, Status};
use regraft_model::source::Revision;
use regraft_outbound::Method;
use serde::Deserialize;
use serde_json::json;

pub(super) struct GitHub<'a>(pub(super) &'a Calls);

#[derive(Deserialize)]
pub(super) struct PullShape {
    number: u64,
    #[serde(deserialize_with = "page")]
    html_url: String,
    state: String,
    merged_at: Option<String>,
    merged_by: Option<UserShape>,
    body: Option<String>,
    head: Side,
    base: Side,
}

#[derive(Deserialize)]
struct Side {
    #[serde(rename = "ref")]
    reference: String,
    label: Option<String>,
    sha: Revision,
    /// Absent for a deleted fork.
    repo: Option<Id>,
}

#[derive(Deserialize, PartialEq)]
struct Id {
    id: i64,
}

#[derive(Deserialize)]
pub(super) struct UserShape {
    login: String,
    /// Gitea's own actors have negative ones.
    id: i64,
    #[serde(rename = "type")]
    kind: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct CommentShape {
    id: u64,
    user: Option<UserShape>,
    body: Option<String>,
}

#[derive(Deserialize)]
struct Combined {
    statuses: Option<Vec<StatusShape>>,
}

#[derive(Deserialize)]
struct StatusShape {
    context: String,
    #[serde(alias = "status")]
    state: String,
}

impl From<PullShape> for Pull {
    fn from(it: PullShape) -> Self {
        // Once a branch is deleted, Gitea keeps its name only in `label`.
        let label = it
            .head
            .label
            .filter(|_| it.head.reference.starts_with("refs/pull/"));
        Self {
            number: it.number,
            url: it.html_url,
            state: match (it.merged_at, it.state.as_str()) {
                (Some(_), _) => PullState::Merged,
                (None, "closed") => PullState::Closed,
                (None, _) => PullState::Open,
            },
            merged_by: it.merged_by.map(|user| user.login),
            is_fork: it.head.repo.is_none() || it.head.repo != it.base.repo,
            branch: label.unwrap_or(it.head.reference),
            base: it.base.reference,
            head: it.head.sha,
            body: it.body.unwrap_or_default(),
        }
    }
}

impl From<UserShape> for Account {
    fn from(it: UserShape) -> Self {
        Self {
            is_bot: it.id < 0 || it.kind.as_deref() == Some("Bot"),
            name: it.login,
        }
    }
}

impl From<CommentShape> for Comment {
    fn from(it: CommentShape) -> Self {
        Self {
            id: it.id,
            author: it.user.map(Account::from).unwrap_or_default(),
            body: it.body.unwrap_or_default(),
        }
    }
}

pub(super) fn pulls(shapes: Vec<PullShape>) -> Vec<Pull> {
    shapes.into_iter().map(Pull::from).collect()
}

impl Api for GitHub<'_> {
    fn account(&self) -> Result<Option<Account>, Error> {
        match self
            .0
            .site("read the token's user", &["user"])
            .get::<UserShape>()
        {
            // The token of an App's installation has no user.
            Err(error) if error.status() == Some(403) => Ok(None),
            user => Ok(Some(user?.into())),
        }
    }

    fn may_write(&self) -> Result<Option<bool>, Error> {
        #[derive(Deserialize)]
        struct Repository {
            permissions: Option<Permissions>,
            archived: Option<bool>,
            has_pull_requests: Option<bool>,
        }
        #[derive(Deserialize)]
        struct Permissions {
            pull: bool,
            push: bool,
        }
        let found: Repository = self.0.project("read the project", &[]).get()?;
        if found.archived == Some(true) || found.has_pull_requests == Some(false) {
            return Ok(Some(false));
        }
        // For an App, GitHub denies even the reading that it has just allowed.
        Ok(found.permissions.filter(|it| it.pull).map(|it| it.push))
    }

    fn tip(&self, branch: &str) -> Result<Option<Revision>, Error> {
        #[derive(Deserialize)]
        struct Branch {
            commit: Commit,
        }
        #[derive(Deserialize)]
        struct Commit {
            #[serde(alias = "id")]
            sha: Revision,
        }
        let names: Vec<&str> = branch.split('/').collect();
        let call = self.0.project("read a branch", &["branches"]).below(&names);
        Ok(call.find::<Branch>()?.map(|it| it.commit.sha))
    }

    fn pull(&self, number: u64) -> Result<Option<Pull>, Error> {
        let call = self
            .0
            .project("read a pull request", &["pulls", &number.to_string()]);
        Ok(call.find::<PullShape>()?.map(Pull::from))
    }

    fn pulls_with(&self, commit: &Revision) -> Result<Vec<Pull>, Error> {
        self.0
            .project(
                "look for a commit's pull request",
                &["commits", &commit.0, "pulls"],
            )
            .get()
            .map(pulls)
    }

    fn pulls_of(&self, branch: &str, _: &str) -> Result<Vec<Pull>, Error> {
        let owner = self.0.project.path.split('/').next().unwrap_or_default();
        let call = self.0.project("look for a pull request", &["pulls"]);
        let call = call.with("head", &format!("{owner}:{branch}"));
        call.with("state", "all").get().map(pulls)
    }

    fn open_pulls(&self, base: &str) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list pull requests", &["pulls"]);
        let call = call.with("state", "open").with("base", base);
        let call = call.with("sort", "updated").with("direction", "desc");
        call.paged().get().map(pulls)
    }

    fn closed_pulls(&self) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list pull requests", &["pulls"]);
        call.with("state", "closed")
            .with("per_page", "1")
            .get()
            .map(pulls)
    }

    fn open(&self, branch: &str, base: &str, text: &Text<'_>) -> Result<Pull, Error> {
        let body = json!({"head": branch, "base": base, "title": text.title, "body": text.body});
        let call = self.0.project("open a pull request", &["pulls"]);
        call.write::<PullShape>(Method::POST, &body).map(Pull::from)
    }

    fn describe(&self, number: u64, text: &Text<'_>) -> Result<(), Error> {
        let call = self
            .0
            .project("edit a pull request", &["pulls", &number.to_string()]);
        call.tell(
            Method::PATCH,
            &json!({"title": text.title, "body": text.body}),
        )
    }

    fn close(&self, number: u64) -> Result<(), Error> {
        let call = self
            .0
            .project("close a pull request", &["pulls", &number.to_string()]);
        call.tell(Method::PATCH, &json!({"state": "closed"}))
    }

    /// The issue itself names the user too, but reading it needs the permission for issues.
    fn closed_by(&self, number: u64) -> Result<Option<Account>, Error> {
        #[derive(Deserialize)]
        struct Event {
            event: String,
            actor: Option<UserShape>,
        }
        let path = ["issues", &number.to_string(), "events"];
        let events: Vec<Event> = self
            .0
            .project("read who closed a pull request", &path)
            .list()?;
        let closed = events.into_iter().rfind(|event| event.event == "closed");
        Ok(closed.and_then(|event| event.actor).map(Account::from))
    }

    /// GitHub creates a missing label only if the token may write issues. One call for each, because it would fail the others.
    fn label(&self, number: u64, labels: &[String]) -> Result<(), Error> {
        let path = ["issues", &number.to_string(), "labels"];
        let call = self.0.project("label a pull request", &path);
        let mut outcome = Ok(());
        for label in labels {
            match call.tell(Method::POST, &json!({"labels": [label]})) {
                Err(error) if error.is_objection() => outcome = Err(error),
                other => other?,
            }
        }
        outcome
    }

    /// One call for each, because one unknown name would fail the others.
    fn ask(&self, number: u64, reviewers: &[Owner]) -> Result<Vec<Owner>, Error> {
        let path = ["pulls", &number.to_string(), "requested_reviewers"];
        let call = self.0.project("ask for a review", &path);
        let mut refused = Vec::new();
        for reviewer in reviewers {
            let body = match reviewer.team() {
                Some(team) => json!({"team_reviewers": [team]}),
                None => json!({"reviewers": [reviewer.as_str()]}),
            };
            match call.tell(Method::POST, &body) {
                Err(error) if error.is_objection() => refused.push(reviewer.clone()),
                other => other?,
            }
        }
        Ok(refused)
    }

    fn comments(&self, number: u64) -> Result<Vec<Comment>, Error> {
        let path = ["issues", &number.to_string(), "comments"];
        let found: Vec<CommentShape> = self.0.project("read comments", &path).list()?;
        Ok(found.into_iter().map(Comment::from).collect())
    }

    fn comment(&self, number: u64, body: &str) -> Result<(), Error> {
        let path = ["issues", &number.to_string(), "comments"];
        let call = self.0.project("write a comment", &path);
        call.tell(Method::POST, &json!({"body": body}))
    }

    fn edit_comment(&self, _: u64, id: u64, body: &str) -> Result<(), Error> {
        let call = self
            .0
            .project("edit a comment", &["issues", "comments", &id.to_string()]);
        call.tell(Method::PATCH, &json!({"body": body}))
    }

    fn statuses(&self, commit: &Revision) -> Result<Vec<(String, State)>, Error> {
        let call = self
            .0
            .project("read commit statuses", &["commits", &commit.0, "status"]);
        let found = call.list_in(|page: Combined| page.statuses.unwrap_or_default())?;
        let state = |word: &str| match word {
            "success" => State::Success,
            "failure" | "error" => State::Failure,
            _ => State::Pending,
        };
        Ok(found
            .into_iter()
            .map(|it| (it.context, state(&it.state)))
            .collect())
    }

    fn set_status(&self, commit: &Revision, _: &str, status: &Status) -> Result<(), Error> {
        let state = match status.state {
            // No other state is neither good nor bad.
            State::Pending | State::Replaced => "pending",
            State::Success => "success",
            State::Failure => "failure",
        };
        let mut body =
            json!({"state": state, "context": status.context, "description": status.description});
        if let Some(link) = &status.link {
            body["target_url"] = json!(link);
        }
        let call = self
            .0
            .project("set a commit status", &["statuses", &commit.0]);
        call.tell(Method::POST, &body)
    }
}
