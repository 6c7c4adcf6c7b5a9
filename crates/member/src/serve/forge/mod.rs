//! Forges: the leader opens pull requests for proposals, sets commit statuses, and reviews people's pull requests.
//!
//! ```text
//! view, memos ─> proposals ─┐
//! view, head ──> statuses ──┼─> link (a thread for each call, rate limit, log) ─> regraft_forge::Forge
//! releases ────> verdicts ──┤
//! own clone ───> reviews ───┘
//! ```
//!
//! Guarantees: the four loops of a repository wait for no other, but the check of a proposal that a person has changed shares the
//! clone of the reviews. A dead forge delays no repair but one that would proceed past its own pull request. Each loop starts from
//! the state and from the forge whenever this member begins to lead.

mod link;
mod merging;
mod proposals;
mod reviews;
mod statuses;
mod verdicts;

use super::member::Member;
use link::Link;
use regraft_forge::status::Budget;
use regraft_process::clock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How often a member looks whether it leads.
const ROLE_PERIOD: Duration = Duration::from_millis(200);

/// Runs until it is dropped. Returns at once if no repository has a forge.
pub(super) async fn run(member: Arc<Member>) {
    let (mut links, mut budgets) = (BTreeMap::new(), BTreeMap::new());
    while member.config.has_forge() {
        clock::pause(ROLE_PERIOD).await;
        let term = member.replica.status().term;
        if !member.leads() || member.replica.barrier().await.is_err() {
            continue;
        }
        let Ok(follower) = member.follow() else {
            continue;
        };
        let names = with_forge(&member);
        links.retain(|name, _| names.contains(name));
        for link in member
            .git
            .all()
            .iter()
            .filter_map(|git| Link::new(&member, &git.config))
        {
            // Repositories in one forge often share their token, and so its rate limit.
            let project = &link.settings.project;
            let budget = budgets.entry(project.api.to_string());
            let budget = budget.or_insert_with(|| Arc::new(Mutex::new(Budget::of(project.kind))));
            links
                .entry(link.repository.name.clone())
                .or_insert((link, Arc::clone(budget)));
        }
        let loops = links.values().map(|(link, budget)| {
            futures::future::join4(
                proposals::run(link, follower.clone()),
                statuses::run(link, follower.clone(), budget),
                verdicts::run(link, follower.clone(), budget),
                reviews::run(link, follower.clone(), budget),
            )
        });
        tokio::select! {
            _ = futures::future::join_all(loops), if !links.is_empty() => {}
            () = changed(&member, term, &names) => {}
        }
        links.values().for_each(|(link, _)| link.forget_failures());
    }
}

fn with_forge(member: &Member) -> Vec<regraft_model::RepositoryName> {
    let all = member
        .git
        .all()
        .into_iter()
        .filter(|git| git.config.forge.is_some());
    all.map(|git| git.config.name.clone()).collect()
}

/// Ends when this member no longer leads, or has found other repositories.
async fn changed(member: &Member, term: u64, repositories: &[regraft_model::RepositoryName]) {
    while with_forge(member) == repositories
        && member.leads()
        && member.replica.status().term == term
    {
        clock::pause(ROLE_PERIOD).await;
    }
}
