//! Protected branches: their rules, and the merge of an approved proposal.
//!
//! Guarantees: every merge names its commit, so the forge refuses a branch that has moved. regraft asks for no override, and
//! schedules no merge that a veto could not stop.

use super::calls::Call;
use super::{Forge, PullState};
use crate::status::State;
use crate::{Error, Kind};
use regraft_model::source::Revision;
use regraft_outbound::Method;
use serde_json::{Value, json};

/// Merge methods, each with the project's setting that allows it. The first keeps regraft's commit and its signature.
const GITHUB_METHODS: &[(&str, &str)] = &[
    ("merge", "allow_merge_commit"),
    ("squash", "allow_squash_merge"),
    ("rebase", "allow_rebase_merge"),
];
const GITEA_METHODS: &[(&str, &str)] = &[
    ("merge", "allow_merge_commits"),
    ("squash", "allow_squash_merge"),
    ("rebase", "allow_rebase"),
    ("rebase-merge", "allow_rebase_explicit"),
    (GITEA_FAST_FORWARD, "allow_fast_forward_only_merge"),
];
const GITEA_FAST_FORWARD: &str = "fast-forward-only";
/// Gitea's words for a branch that `block_on_outdated_branch` stops.
const GITEA_BEHIND: &str = "behind the base branch";
/// Gitea's words for required checks that are missing, running or failed.
const GITEA_UNFINISHED: &str = "Not all required status checks successful";
/// GitHub's words for required checks that have no result yet.
const GITHUB_UNFINISHED: [&str; 4] = ["is expected", "are expected", "is pending", "are pending"];
/// The states of a GitLab pipeline that never lead to a success without a person.
const GITLAB_STOPPED: [&str; 4] = ["failed", "canceled", "skipped", "manual"];
/// GitHub and Gitea mark a temporary refusal only in words.
const TEMPORARY_PHRASES: [&str; 4] = ["try again", "try the merge again", "in progress", "queued"];
/// The values of GitLab's `detailed_merge_status` that end without a person.
const GITLAB_CHECKING: [&str; 5] = [
    "unchecked",
    "checking",
    "preparing",
    "approvals_syncing",
    "ci_still_running",
];

/// The result of an attempt to merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Merge {
    /// The forge merged it.
    Done,
    /// The forge is still checking it.
    Checking,
    /// A required check has no result yet, and may never get one. The reason is a clause, to follow "because".
    AwaitsChecks(String),
    /// The base takes only branches that are up to date.
    Behind {
        /// The newest commit of the base.
        tip: Revision,
    },
    /// Somebody has moved its branch to another commit.
    Changed {
        /// That commit.
        head: Revision,
    },
    /// It needs a person. The reason is a clause, to follow "because".
    Refused(String),
}

/// The rules of a branch, as far as the token may read them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protection {
    /// Whether it is protected, and the token's user is not known to be exempt.
    pub restricts_pushes: bool,
    /// Whether a merge needs a review, a merge queue or another user.
    pub restricts_merges: bool,
    /// Whether it takes only signed commits.
    pub requires_signatures: bool,
}

impl Forge {
    /// Merges a pull request if it brings exactly `commit` into `base`.
    ///
    /// # Errors
    /// Any [`Error`] but a refusal of the merge.
    pub fn merge(&self, number: u64, base: &str, commit: &Revision) -> Result<Merge, Error> {
        let api = self.api();
        let why = match api.pull(number)? {
            None => "the pull request is gone",
            Some(pull) if pull.state == PullState::Merged => return Ok(Merge::Done),
            Some(pull) if pull.state == PullState::Closed => "the pull request is closed",
            Some(pull) if pull.base != base => "the pull request targets another branch",
            Some(pull) if pull.head == *commit => {
                let number = number.to_string();
                return match self.project().kind {
                    Kind::GitHub => self.merge_on_github(&number, base, commit),
                    Kind::GitLab => self.merge_on_gitlab(&number, base, commit),
                    Kind::Gitea | Kind::Forgejo => self.merge_on_gitea(&number, base, commit),
                };
            }
            // A pull request follows a push with a delay.
            Some(pull) if api.tip(&pull.branch)?.as_ref() == Some(commit) => {
                return Ok(Merge::Checking);
            }
            Some(pull) => return Ok(Merge::Changed { head: pull.head }),
        };
        Ok(Merge::Refused(why.to_owned()))
    }

    /// Reads the rules of a branch.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn protection(&self, branch: &str) -> Result<Protection, Error> {
        let call = |path: &[&str]| self.0.project("read a branch's rules", path);
        let (kind, names) = (self.project().kind, Vec::from_iter(branch.split('/')));
        let of_branch = match kind {
            Kind::GitLab => call(&["repository", "branches", branch]),
            _ => call(&["branches"]).below(&names),
        };
        let found: Value = of_branch.get()?;
        let (restricts_merges, requires_signatures) = match kind {
            Kind::GitLab => (
                false,
                if_readable(&call(&["push_rule"]))?["reject_unsigned_commits"] == true,
            ),
            Kind::GitHub => {
                let rules = if_readable(&call(&["rules", "branches"]).below(&names).paged())?;
                let classic = if_readable(&of_branch.below(&["protection"]))?;
                let all = || rules.as_array().into_iter().flatten();
                let has = |name: &str| all().any(|rule| rule["type"] == name);
                let mut reviews = all()
                    .map(|rule| &rule["parameters"])
                    .chain([&classic["required_pull_request_reviews"]]);
                let needs_review =
                    reviews.any(|rule| rule["required_approving_review_count"].as_u64() > Some(0));
                (
                    needs_review || has("merge_queue"),
                    has("required_signatures") || classic["required_signatures"]["enabled"] == true,
                )
            }
            Kind::Gitea | Kind::Forgejo => {
                let name = found["effective_branch_protection_name"].as_str();
                let name = name.filter(|name| !name.is_empty()).unwrap_or(branch);
                let rule = if_readable(&call(&["branch_protections", name]))?;
                (
                    found["user_can_merge"] == false
                        || found["required_approvals"].as_u64() > Some(0),
                    rule["require_signed_commits"] == true,
                )
            }
        };
        let may_push = found["can_push"] == true || found["user_can_push"] == true;
        Ok(Protection {
            restricts_pushes: found["protected"] == true && !may_push,
            restricts_merges,
            requires_signatures,
        })
    }

    /// GitHub blames the checks of a branch that is behind, even if they are green. Only the pull request has the reason.
    fn merge_on_github(&self, number: &str, base: &str, commit: &Revision) -> Result<Merge, Error> {
        let merge = self.merge_by_any_method(number, &self.allowed(GITHUB_METHODS)?, commit)?;
        if merge == Merge::Done {
            return Ok(merge);
        }
        if self.raw_pull(number)?["mergeable_state"] == "behind" {
            return self.behind(base);
        }
        Ok(match merge {
            Merge::Refused(why) if GITHUB_UNFINISHED.iter().any(|phrase| why.contains(*phrase)) => {
                Merge::AwaitsChecks(why)
            }
            other => other,
        })
    }

    fn merge_on_gitea(&self, number: &str, base: &str, commit: &Revision) -> Result<Merge, Error> {
        let methods = self.allowed(GITEA_METHODS)?;
        // Such a project has no rule that Gitea could cite: the merge itself would fail.
        if methods == [GITEA_FAST_FORWARD] {
            let pull = self.raw_pull(number)?;
            let fork_point = &pull["merge_base"];
            if fork_point.is_string() && *fork_point != pull["base"]["sha"] {
                return self.behind(base);
            }
        }
        match self.merge_by_any_method(number, &methods, commit)? {
            Merge::Refused(why) if why.contains(GITEA_BEHIND) => self.behind(base),
            Merge::Refused(why) if why.contains(GITEA_UNFINISHED) => {
                let statuses = self.statuses(commit)?;
                let has_failed = statuses.iter().any(|(_, state)| *state == State::Failure);
                Ok(if has_failed {
                    Merge::Refused(why)
                } else {
                    Merge::AwaitsChecks(why)
                })
            }
            other => Ok(other),
        }
    }

    /// The project chooses the method. GitLab's refusals give no reason, so the status adds one.
    fn merge_on_gitlab(&self, number: &str, base: &str, commit: &Revision) -> Result<Merge, Error> {
        let call = self
            .0
            .project("merge a merge request", &["merge_requests", number]);
        let request: Value = call.get()?;
        let status = request["detailed_merge_status"]
            .as_str()
            .unwrap_or("unknown");
        if GITLAB_CHECKING.contains(&status) || request["state"] == "locked" {
            return Ok(Merge::Checking);
        }
        if status == "need_rebase" {
            return self.behind(base);
        }
        // GitLab also says `ci_must_pass` until it has created the pipeline of a new commit.
        let pipeline = request["head_pipeline"]["status"].as_str();
        let awaits_pipeline = status == "ci_must_pass"
            && pipeline.is_none_or(|state| !GITLAB_STOPPED.contains(&state));
        let squash = request["squash_on_merge"] == true;
        let body = json!({"sha": commit, "squash": squash});
        let merge = outcome(call.below(&["merge"]).tell(Method::PUT, &body))?;
        let Merge::Refused(why) = merge else {
            return Ok(merge);
        };
        let why = format!("{why} in the status {status:.40}");
        Ok(if awaits_pipeline {
            Merge::AwaitsChecks(why)
        } else {
            Merge::Refused(why)
        })
    }

    /// The merge methods that the project's settings do not forbid.
    fn allowed(&self, methods: &[(&'static str, &str)]) -> Result<Vec<&'static str>, Error> {
        let project: Value = self.0.project("read the project", &[]).get()?;
        let allowed = methods
            .iter()
            .filter(|(_, setting)| project[*setting] != false);
        Ok(allowed.map(|(method, _)| *method).collect())
    }

    /// A branch's rules may forbid a method that its project allows, so a 405 leads to the next one.
    fn merge_by_any_method(
        &self,
        number: &str,
        methods: &[&str],
        commit: &Revision,
    ) -> Result<Merge, Error> {
        let (verb, method_key, commit_key) = match self.project().kind {
            Kind::GitHub => (Method::PUT, "merge_method", "sha"),
            _ => (Method::POST, "Do", "head_commit_id"),
        };
        let call = self
            .0
            .project("merge a pull request", &["pulls", number, "merge"]);
        let mut first = None;
        for method in methods {
            let body = json!({method_key: method, commit_key: commit});
            // Gitea's answer has no body.
            let sent = call.send(verb.clone(), Some(&body)).map(drop);
            let is_not_allowed = matches!(sent, Err(Error::Refused { status: 405, .. }));
            match outcome(sent)? {
                Merge::Refused(why) if is_not_allowed => first = first.or(Some(why)),
                other => return Ok(other),
            }
        }
        Ok(Merge::Refused(first.unwrap_or_else(|| {
            "the project's settings allow none of the merge methods".to_owned()
        })))
    }

    /// A pull request with the fields that only one forge has.
    fn raw_pull(&self, number: &str) -> Result<Value, Error> {
        self.0
            .project("read a pull request", &["pulls", number])
            .get()
    }

    fn behind(&self, base: &str) -> Result<Merge, Error> {
        Ok(match self.api().tip(base)? {
            Some(tip) => Merge::Behind { tip },
            None => Merge::Refused(format!("the branch {base} is gone")),
        })
    }
}

fn outcome(sent: Result<(), Error>) -> Result<Merge, Error> {
    match sent {
        Err(Error::Refused {
            status: 400..500,
            said,
            ..
        }) => Ok(
            if TEMPORARY_PHRASES
                .iter()
                .any(|phrase| said.contains(*phrase))
            {
                Merge::Checking
            } else {
                Merge::Refused(format!("the Git host refused regraft's merge ({said})"))
            },
        ),
        other => other.map(|()| Merge::Done),
    }
}

/// Null for rules that only an administrator may read, or that the forge's edition lacks.
fn if_readable(call: &Call<'_>) -> Result<Value, Error> {
    match call.get::<Value>() {
        Err(error) if error.is_objection() => Ok(Value::Null),
        other => other,
    }
}
