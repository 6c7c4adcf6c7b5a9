//! The checks of Git, forges and receivers.

use crate::probes;
use crate::serve::git::Git;
use crate::serve::member::Member;
use regraft_api::CheckResult::{self, Failed, Warning};
use regraft_api::{Check, RepositoryDocument};
use regraft_model::Mode;
use regraft_notify::Subject;
use regraft_process::{clock, failure};
use regraft_state::view::View;
use std::sync::Arc;
use std::time::Duration;

/// Most repositories that are tried: each push takes a second or two.
const MAX_REPOSITORIES: usize = 20;
/// Time for the checks of one repository. The command line waits 30 s for all checks.
const REPOSITORY_BOUND: Duration = Duration::from_secs(24);

/// Unless `may_write`, it pushes and sends nothing.
pub(super) async fn all(member: &Arc<Member>, view: &View, may_write: bool) -> Vec<Check> {
    let repositories = member.git.all();
    let tried = repositories
        .iter()
        .take(MAX_REPOSITORIES)
        .map(|git| async move {
            let checks =
                tokio::time::timeout(REPOSITORY_BOUND, repository(member, view, git, may_write));
            checks.await.unwrap_or_else(|_| {
                vec![Check::problem(
                    Failed,
                    ("git", &git.config.name),
                    format!(
                        "the Git server or its API did not answer within {} s",
                        REPOSITORY_BOUND.as_secs()
                    ),
                    "check the server's load, and the hooks that run for a push",
                )]
            })
        });
    let (of_git, of_receivers) = tokio::join!(
        futures::future::join_all(tried),
        receivers(member, may_write)
    );
    let mut checks = of_git.concat();
    if repositories.is_empty() {
        let message = "regraft has access to no repository, so it cannot revert a commit";
        checks.push(Check::problem(
            Warning,
            ("git", "all"),
            message,
            "add `alongside.git`, or run `regraft up --git URL`",
        ));
    }
    if let Some(more @ 1..) = repositories.len().checked_sub(MAX_REPOSITORIES) {
        let message = format!("regraft has not checked {more} more repositories");
        checks.push(Check::problem(
            Warning,
            ("git", "others"),
            message,
            "`regraft get repositories` shows whether regraft can read them",
        ));
    }
    checks.extend(of_receivers);
    checks
}

async fn repository(member: &Member, view: &View, git: &Git, may_write: bool) -> Vec<Check> {
    let (name, config) = (&git.config.name, Arc::clone(&git.config));
    let Some(head) = view.heads.get(name) else {
        let rows = crate::serve::documents::repositories(
            view,
            member,
            member.engine.report().await.as_ref(),
        );
        let (why, next) = match rows.into_iter().find(|row| row.name == *name) {
            Some(RepositoryDocument {
                problem: Some(problem),
                ..
            }) => (problem.message, problem.action),
            row => (
                row.map(|row| row.message).unwrap_or_default(),
                "check its URL and its credentials".to_owned(),
            ),
        };
        return vec![Check::problem(
            Failed,
            ("git", name),
            format!("regraft has never read it: {why}"),
            next,
        )];
    };
    if let Err((why, next)) = git.trial_read().await {
        return vec![Check::problem(Failed, ("git", name), why, next)];
    }
    let mut applications = view.fleets().flat_map(|fleet| fleet.applications.values());
    let repairs = applications
        .any(|application| application.repository == *name && application.mode != Mode::Observe);
    let severity = if repairs { Failed } else { Warning };
    // `regraft up` promises to push nothing until a mode asks for it.
    let is_read_only = config.default_config.is_some() && !repairs;
    let pushed = match may_write && !is_read_only {
        true => Some(
            git.trial_push(
                head.revision.clone(),
                view.installation.clone().unwrap_or_default(),
            )
            .await,
        ),
        false => None,
    };
    let mut checks = vec![match pushed {
        None => Check::ok(
            "git",
            name,
            format!("regraft reads {}; no push was tried", head.branch),
        ),
        Some(Ok(())) => Check::ok(
            "git",
            name,
            format!(
                "regraft reads {}, and pushed and deleted a scratch branch{}",
                head.branch,
                if config.url.starts_with("file://") {
                    "; Git hooks do not run when regraft pushes to a local folder"
                } else {
                    ""
                }
            ),
        ),
        Some(Err(why)) => Check::problem(
            severity,
            ("git", name),
            why,
            format!(
                "allow regraft's credentials to push and delete the branches `{}`; if a push rule rejects them, set `proposalBranch`, `commitMessage` or `author`",
                config.branch_template.name("*")
            ),
        ),
    }];
    let forge = tokio::task::spawn_blocking(move || probes::forge(&config)).await;
    let is_reachable = matches!(forge, Ok(Some((_, Ok(())))));
    checks.extend(match forge.ok().flatten() {
        Some((user, Ok(()))) => Some(Check::ok(
            "forge",
            name,
            // A GitHub App has no user.
            match user.as_str() {
                "" => "its token may open pull requests".to_owned(),
                user => format!("{user} may open pull requests"),
            },
        )),
        Some((_, Err((message, next)))) => {
            Some(Check::problem(Failed, ("forge", name), message, next))
        }
        None => repairs.then(|| {
            Check::problem(
                Warning,
                ("forge", name),
                "regraft pushes proposals as branches, but opens no pull requests",
                "add `forge: {kind: ...}` to the repository in regraft.yaml",
            )
        }),
    });
    if is_reachable {
        let config = Arc::clone(&git.config);
        let rules = tokio::task::spawn_blocking(move || protection(&config, severity)).await;
        checks.extend(rules.ok().flatten());
    }
    checks
}

/// The rules of the tracked branch. The push to a scratch branch does not meet them.
fn protection(config: &regraft_config::Repository, severity: CheckResult) -> Option<Check> {
    let (settings, branch) = (config.forge.as_ref()?, &config.branch);
    let (result, message, next) = match settings.client().protection(branch.as_str()) {
        Err(error) => (
            Warning,
            failure::chain(&error),
            settings.next_action(&error),
        ),
        Ok(rules) if rules.requires_signatures && config.trust.sign.is_none() => (
            severity,
            format!("{branch} accepts only signed commits, and regraft has no signing key"),
            "set `sign` and `author` to a machine user's signing key and email address; Git hosts do not sign pushed commits, not even for a GitHub App",
        ),
        Ok(rules) if !rules.restricts_pushes => return None,
        Ok(rules) if rules.restricts_merges || config.trust.verify.is_some() => (
            Warning,
            format!(
                "{branch} is protected: if the Git host rejects regraft's push, somebody must merge the pull request, even after `regraft approve`"
            ),
            "let regraft's user push to the branch, or make sure that the person on call may review and merge",
        ),
        Ok(_) => (
            Warning,
            format!(
                "{branch} is protected: if the Git host rejects regraft's push, the repair waits for approval, and regraft then tries to merge its pull request"
            ),
            "for automatic repairs, let regraft's user push to the branch",
        ),
    };
    Some(Check::problem(
        result,
        ("forge", &config.name),
        message,
        next,
    ))
}

async fn receivers(member: &Arc<Member>, may_write: bool) -> Vec<Check> {
    if member.config.notifications.is_empty() {
        let message = "no receiver is configured, so pages appear only in the member's log";
        return vec![Check::problem(
            Warning,
            ("receiver", "none"),
            message,
            "add one under `notifications.receivers`",
        )];
    }
    let tried =
        member
            .config
            .notifications
            .iter()
            .enumerate()
            .map(|(index, receiver)| async move {
                let (name, member) = (&receiver.name, Arc::clone(member));
                if !may_write {
                    return Check::ok("receiver", name, "it is configured; no message was sent");
                }
                let sending = tokio::task::spawn_blocking(move || {
                    let subject = Subject::test(regraft_api::Severity::Info, clock::now());
                    probes::send(
                        &member.config.notifications[index],
                        &member.config.cluster,
                        &subject,
                    )
                });
                match sending.await {
                    Ok(Ok(())) => Check::ok("receiver", name, "it accepted a test message"),
                    Ok(Err(error)) => {
                        Check::problem(Failed, ("receiver", name), error.to_string(), error.next)
                    }
                    Err(error) => Check::problem(
                        Failed,
                        ("receiver", name),
                        error.to_string(),
                        "please report this",
                    ),
                }
            });
    futures::future::join_all(tried).await
}
