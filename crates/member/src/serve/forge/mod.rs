//! Forges: the leader opens pull requests for proposals, sets commit statuses, and reviews people's pull requests.
//!
//! ```text
//! view, memos ─> proposals ─┐
//! view, head ──> statuses ──┼─> link (a thread for each call, rate limit, log) ─> regraft_forge::Forge
//! own clone ───> reviews ───┘
//! ```
//!
//! Guarantees: the three loops of a repository wait for no other, and a dead forge delays no repair but one that would
//! proceed past its own pull request. Each loop starts from the state and from the forge whenever this member begins to lead.

mod link;
mod proposals;
mod reviews;
mod statuses;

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
    let (mut links, mut budgets) = (Vec::new(), BTreeMap::new());
    for repository in &member.config.repositories {
        let Some(link) = Link::new(&member, repository) else {
            continue;
        };
        // Repositories in one forge often share their token, and so its rate limit.
        let project = &link.settings.project;
        let budget = budgets.entry(project.api.to_string());
        let budget = budget.or_insert_with(|| Arc::new(Mutex::new(Budget::of(project.kind))));
        links.push((link, Arc::clone(budget)));
    }
    while !links.is_empty() {
        clock::pause(ROLE_PERIOD).await;
        let term = member.replica.status().term;
        if !member.leads() || member.replica.barrier().await.is_err() {
            continue;
        }
        let Ok(follower) = member.follow() else {
            continue;
        };
        let loops = links.iter().map(|(link, budget)| {
            futures::future::join3(
                proposals::run(link, follower.clone()),
                statuses::run(link, follower.clone(), budget),
                reviews::run(link, follower.clone()),
            )
        });
        tokio::select! {
            _ = futures::future::join_all(loops) => {}
            () = deposed(&member, term) => {}
        }
        links.iter().for_each(|(link, _)| link.forget_troubles());
    }
}

async fn deposed(member: &Member, term: u64) {
    while member.leads() && member.replica.status().term == term {
        clock::pause(ROLE_PERIOD).await;
    }
}
