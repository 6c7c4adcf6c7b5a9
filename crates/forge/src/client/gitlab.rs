//! GitLab's REST API.

use super::calls::{Call, Calls, page};
use super::review_status::{Pipeline, StatusTarget};
use super::{Account, Api, Comment, Pull, PullState, Text};
use crate::Error;
use crate::owners::{Owner, REVIEWERS_MAX};
use crate::status::{State, Status};
use regraft_model::source::Revision;
use regraft_outbound::Method;
use serde::Deserialize;
use serde_json::{Value, json};

/// The lowest role that opens merge requests.
const DEVELOPER: u32 = 30;
/// The sources of the pipelines that GitLab's CI can start for a merge request.
const CI_SOURCES: [&str; 2] = ["push", "merge_request_event"];
/// The default place of a project's CI configuration.
const CI_FILE: &str = ".gitlab-ci.yml";
/// GitLab's words for a status that has this state already.
const SAME_STATE: &str = "Cannot transition status";

pub(super) struct GitLab<'a>(pub(super) &'a Calls);

#[derive(Deserialize)]
struct MergeRequest {
    iid: u64,
    #[serde(deserialize_with = "page")]
    web_url: String,
    state: String,
    description: Option<String>,
    source_branch: String,
    target_branch: String,
    source_project_id: Option<u64>,
    target_project_id: u64,
    sha: Option<Revision>,
    closed_by: Option<User>,
    merge_user: Option<User>,
    reviewers: Option<Vec<User>>,
}

#[derive(Deserialize)]
struct User {
    id: u64,
    username: String,
    /// Only the answer about one user has it.
    bot: Option<bool>,
}

#[derive(Deserialize)]
struct Note {
    id: u64,
    author: Option<User>,
    body: Option<String>,
}

#[derive(Deserialize)]
struct Job {
    name: String,
    status: String,
    /// Old versions of GitLab leave it out.
    pipeline_id: Option<u64>,
}

/// Only the answer about one merge request has its pipeline.
#[derive(Deserialize)]
struct WithPipeline {
    sha: Option<Revision>,
    head_pipeline: Option<PipelineShape>,
}

#[derive(Deserialize)]
struct PipelineShape {
    id: u64,
    sha: Revision,
    #[serde(rename = "ref")]
    reference: String,
    status: String,
}

impl From<MergeRequest> for Pull {
    fn from(it: MergeRequest) -> Self {
        Self {
            number: it.iid,
            url: it.web_url,
            state: match it.state.as_str() {
                "merged" => PullState::Merged,
                "closed" => PullState::Closed,
                // `locked` lasts while GitLab merges it.
                _ => PullState::Open,
            },
            merged_by: it.merge_user.map(|user| user.username),
            branch: it.source_branch,
            base: it.target_branch,
            head: it.sha.unwrap_or_default(),
            body: it.description.unwrap_or_default(),
            is_fork: it.source_project_id != Some(it.target_project_id),
        }
    }
}

impl From<User> for Account {
    fn from(it: User) -> Self {
        Self {
            is_bot: it.bot == Some(true),
            name: it.username,
        }
    }
}

impl GitLab<'_> {
    fn request(&self, action: &'static str, number: u64) -> Call<'_> {
        self.0
            .project(action, &["merge_requests", &number.to_string()])
    }

    /// The user of this name, or else the direct members of this group.
    fn users(&self, owner: &Owner) -> Result<Vec<User>, Error> {
        let call = self.0.site("look for a reviewer", &["users"]);
        let users: Vec<User> = match owner.team() {
            Some(_) => Vec::new(),
            None => call.with("username", owner.as_str()).get()?,
        };
        if !users.is_empty() {
            return Ok(users);
        }
        let path = ["groups", owner.as_str(), "members"];
        let mut members: Vec<User> = self.0.site("look for a reviewer", &path).paged().get()?;
        members.truncate(REVIEWERS_MAX);
        Ok(members)
    }

    /// None if the merge request is at another commit.
    pub(super) fn status_target(
        &self,
        number: u64,
        branch: &str,
        commit: &Revision,
    ) -> Result<Option<StatusTarget>, Error> {
        let request: WithPipeline = self.request("read a merge request", number).get()?;
        if request.sha.as_ref() != Some(commit) {
            return Ok(None);
        }
        // The pipelines of merged results and of merge trains run on a merge commit of GitLab's own.
        let merges = ["merge", "train"].map(|kind| format!("refs/merge-requests/{number}/{kind}"));
        let pipeline = request.head_pipeline.filter(|pipeline| {
            // One green job would turn a skipped pipeline into a passed one.
            pipeline.status != "skipped"
                && (pipeline.sha == *commit || merges.contains(&pipeline.reference))
        });
        Ok(Some(StatusTarget::MergeRequest {
            number,
            branch: branch.to_owned(),
            commit: commit.clone(),
            pipeline: pipeline.map(|pipeline| Pipeline {
                id: pipeline.id,
                commit: pipeline.sha,
                reference: pipeline.reference,
            }),
        }))
    }

    /// Whether GitLab's CI has never run in the project, and the commit does not set it up. The project's settings cannot tell:
    /// only maintainers may read whether Auto DevOps is on.
    pub(super) fn lacks_ci(&self, commit: &Revision) -> Result<bool, Error> {
        for source in CI_SOURCES {
            let call = self.0.project("list pipelines", &["pipelines"]);
            let call = call.with("source", source).with("per_page", "1");
            match call.get::<Vec<Value>>() {
                Ok(pipelines) if pipelines.is_empty() => {}
                Err(error) if !error.is_objection() => return Err(error),
                _ => return Ok(false),
            }
        }
        let path = ["repository", "files", CI_FILE];
        let call = self.0.project("look for the CI configuration", &path);
        Ok(call.with("ref", &commit.0).find::<Value>()?.is_none())
    }

    /// The state of a context in one pipeline. Other pipelines of the commit may have it too.
    pub(super) fn state_in(
        &self,
        pipeline: &Pipeline,
        context: &str,
    ) -> Result<Option<State>, Error> {
        let jobs = self.jobs(&pipeline.commit, &pipeline.reference, context)?;
        let job = jobs.iter().find(|job| job.pipeline_id == Some(pipeline.id));
        Ok(job.map(|job| state_of(&job.status)))
    }

    /// GitLab finds the pipeline only if the commit, the ref and the id all match.
    pub(super) fn set_status_in(&self, pipeline: &Pipeline, status: &Status) -> Result<(), Error> {
        let mut body = status_body(&pipeline.reference, status);
        body["pipeline_id"] = json!(pipeline.id);
        self.post_status(&pipeline.commit, &body)
    }

    fn jobs(&self, commit: &Revision, reference: &str, context: &str) -> Result<Vec<Job>, Error> {
        let path = ["repository", "commits", &commit.0, "statuses"];
        let call = self.0.project("read commit statuses", &path);
        call.with("ref", reference).with("name", context).list()
    }

    /// The pipelines of a commit in which a context is pending.
    fn pending_pipelines(
        &self,
        commit: &Revision,
        branch: &str,
        context: &str,
    ) -> Result<Vec<u64>, Error> {
        let jobs = self.jobs(commit, branch, context)?;
        let pending = jobs.into_iter().filter(|job| job.status == "pending");
        Ok(pending.filter_map(|job| job.pipeline_id).collect())
    }

    fn post_status(&self, commit: &Revision, body: &Value) -> Result<(), Error> {
        let call = self
            .0
            .project("set a commit status", &["statuses", &commit.0]);
        match call.tell(Method::POST, body) {
            Err(Error::Refused {
                status: 400, said, ..
            }) if said.contains(SAME_STATE) => Ok(()),
            other => other,
        }
    }
}

fn pulls(requests: Vec<MergeRequest>) -> Vec<Pull> {
    requests.into_iter().map(Pull::from).collect()
}

fn state_of(word: &str) -> State {
    match word {
        "success" => State::Success,
        "failed" => State::Failure,
        "canceled" => State::Replaced,
        _ => State::Pending,
    }
}

/// Without `ref`, GitLab picks any branch that has the commit, also a proposal's.
fn status_body(reference: &str, status: &Status) -> Value {
    let state = match status.state {
        State::Pending => "pending",
        State::Success => "success",
        State::Failure => "failed",
        State::Replaced => "canceled",
    };
    let mut body = json!({"state": state, "name": status.context, "ref": reference, "description": status.description});
    if let Some(link) = &status.link {
        body["target_url"] = json!(link);
    }
    body
}

impl Api for GitLab<'_> {
    fn account(&self) -> Result<Option<Account>, Error> {
        let user: User = self.0.site("read the token's user", &["user"]).get()?;
        Ok(Some(user.into()))
    }

    fn may_write(&self) -> Result<Option<bool>, Error> {
        let project: Value = self.0.project("read the project", &[]).get()?;
        let level = |of: &str| project["permissions"][of]["access_level"].as_u64();
        let highest = level("project_access").max(level("group_access"));
        Ok(highest.map(|it| it >= u64::from(DEVELOPER)))
    }

    fn tip(&self, branch: &str) -> Result<Option<Revision>, Error> {
        #[derive(Deserialize)]
        struct Branch {
            commit: Commit,
        }
        #[derive(Deserialize)]
        struct Commit {
            id: Revision,
        }
        let call = self
            .0
            .project("read a branch", &["repository", "branches", branch]);
        Ok(call.find::<Branch>()?.map(|it| it.commit.id))
    }

    fn pull(&self, number: u64) -> Result<Option<Pull>, Error> {
        let found = self
            .request("read a merge request", number)
            .find::<MergeRequest>()?;
        Ok(found.map(Pull::from))
    }

    fn pulls_with(&self, commit: &Revision) -> Result<Vec<Pull>, Error> {
        self.0
            .project(
                "look for a commit's merge request",
                &["repository", "commits", &commit.0, "merge_requests"],
            )
            .get()
            .map(pulls)
    }

    fn pulls_of(&self, branch: &str, _: &str) -> Result<Vec<Pull>, Error> {
        let call = self
            .0
            .project("look for a merge request", &["merge_requests"]);
        call.with("source_branch", branch)
            .with("state", "all")
            .get()
            .map(pulls)
    }

    fn open_pulls(&self, base: &str) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list merge requests", &["merge_requests"]);
        let call = call.with("state", "opened").with("target_branch", base);
        call.with("order_by", "updated_at").paged().get().map(pulls)
    }

    fn closed_pulls(&self) -> Result<Vec<Pull>, Error> {
        let call = self.0.project("list merge requests", &["merge_requests"]);
        call.with("state", "closed")
            .with("per_page", "1")
            .get()
            .map(pulls)
    }

    fn open(&self, branch: &str, base: &str, text: &Text<'_>) -> Result<Pull, Error> {
        let body = json!({
            "source_branch": branch,
            "target_branch": base,
            "title": text.title,
            "description": text.body,
        });
        let call = self.0.project("open a merge request", &["merge_requests"]);
        call.write::<MergeRequest>(Method::POST, &body)
            .map(Pull::from)
    }

    fn describe(&self, number: u64, text: &Text<'_>) -> Result<(), Error> {
        let body = json!({"title": text.title, "description": text.body});
        self.request("edit a merge request", number)
            .tell(Method::PUT, &body)
    }

    fn close(&self, number: u64) -> Result<(), Error> {
        let call = self.request("close a merge request", number);
        call.tell(Method::PUT, &json!({"state_event": "close"}))
    }

    fn closed_by(&self, number: u64) -> Result<Option<Account>, Error> {
        let request: MergeRequest = self
            .request("read who closed a merge request", number)
            .get()?;
        let Some(User { id, .. }) = request.closed_by else {
            return Ok(None);
        };
        // A service account may have any name.
        let call = self.0.site(
            "read who closed a merge request",
            &["users", &id.to_string()],
        );
        Ok(call.find::<User>()?.map(Account::from))
    }

    /// GitLab creates the labels that it lacks.
    fn label(&self, number: u64, labels: &[String]) -> Result<(), Error> {
        let call = self.request("label a merge request", number);
        call.tell(Method::PUT, &json!({"add_labels": labels.join(",")}))
    }

    /// The new list replaces the old one, so it keeps the reviewers that others have added.
    fn ask(&self, number: u64, reviewers: &[Owner]) -> Result<Vec<Owner>, Error> {
        let (mut found, mut refused) = (Vec::new(), Vec::new());
        for reviewer in reviewers {
            match self.users(reviewer) {
                Err(error) if error.is_objection() => refused.push(reviewer.clone()),
                users => found.extend(users?),
            }
        }
        if found.is_empty() {
            return Ok(refused);
        }
        let call = self.request("ask for a review", number);
        let mut ids = Vec::new();
        let asked = call.get::<MergeRequest>()?.reviewers.unwrap_or_default();
        for user in asked.iter().chain(found.iter().take(REVIEWERS_MAX)) {
            if !ids.contains(&user.id) {
                ids.push(user.id);
            }
        }
        call.tell(Method::PUT, &json!({"reviewer_ids": ids}))?;
        Ok(refused)
    }

    fn comments(&self, number: u64) -> Result<Vec<Comment>, Error> {
        let notes: Vec<Note> = self
            .request("read comments", number)
            .below(&["notes"])
            .list()?;
        let comment = |it: Note| Comment {
            id: it.id,
            author: it.author.map(Account::from).unwrap_or_default(),
            body: it.body.unwrap_or_default(),
        };
        Ok(notes.into_iter().map(comment).collect())
    }

    fn comment(&self, number: u64, body: &str) -> Result<(), Error> {
        let call = self.request("write a comment", number).below(&["notes"]);
        call.tell(Method::POST, &json!({"body": body}))
    }

    fn edit_comment(&self, number: u64, id: u64, body: &str) -> Result<(), Error> {
        let call = self
            .request("edit a comment", number)
            .below(&["notes", &id.to_string()]);
        call.tell(Method::PUT, &json!({"body": body}))
    }

    fn statuses(&self, commit: &Revision) -> Result<Vec<(String, State)>, Error> {
        let path = ["repository", "commits", &commit.0, "statuses"];
        let jobs: Vec<Job> = self.0.project("read commit statuses", &path).list()?;
        Ok(jobs
            .into_iter()
            .map(|it| (it.name, state_of(&it.status)))
            .collect())
    }

    fn set_status(&self, commit: &Revision, branch: &str, status: &Status) -> Result<(), Error> {
        let mut body = status_body(branch, status);
        self.post_status(commit, &body)?;
        if status.state == State::Pending {
            return Ok(());
        }
        // A status goes to the newest pipeline. An older one would wait for its pending job for good.
        for pipeline in self.pending_pipelines(commit, branch, &status.context)? {
            body["pipeline_id"] = json!(pipeline);
            match self.post_status(commit, &body) {
                // The verdict has arrived, and a retry would only repeat it.
                Err(error) if error.is_objection() => {}
                other => other?,
            }
        }
        Ok(())
    }
}
