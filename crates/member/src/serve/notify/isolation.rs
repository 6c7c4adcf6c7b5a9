//! The page of a member that is cut off from the majority. It sends and resolves the page itself, because it cannot write a memo.
//!
//! Guarantees: each receiver gets one page for each isolation, and one resolution, also if the member restarts in between.

use super::direct;
use super::faults::is_due;
use crate::serve::member::Member;
use regraft_model::time::Timestamp;
use regraft_notify::{MemberFault, Words};
use regraft_process::clock;
use regraft_replica::Report;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A member pages after this long without a majority. An election takes seconds, and so does a restart of all members.
const PAGE_AFTER: Duration = Duration::from_secs(60);
/// Pause between two rounds of messages, after a receiver has failed or while the isolation lasts.
const ROUND_GAP: Duration = Duration::from_secs(5);
/// In the data folder, while a page is open.
const PAGE_FILE: &str = "paged-isolation";

/// An open page.
#[derive(Serialize, Deserialize)]
struct Page {
    since: Timestamp,
    /// When each receiver last got it.
    delivered: BTreeMap<String, Timestamp>,
}

/// Runs until it is dropped.
pub(super) async fn watch(member: Arc<Member>) {
    let file = member.config.data_dir.join(PAGE_FILE);
    let mut open: Option<Page> = direct::read_record(&file);
    let mut proofs = member.confirmed.subscribe();
    let mut proven_at = clock::instant();
    loop {
        let has_proof = tokio::time::timeout(ROUND_GAP, proofs.changed())
            .await
            .is_ok();
        if has_proof {
            proven_at = clock::instant();
            if let Some(page) = open.take() {
                open = resolve(&member, page).await;
                store(&file, open.as_ref());
                clock::pause(ROUND_GAP).await;
            }
        } else if proven_at.elapsed() >= PAGE_AFTER && is_cut_off(&member) {
            let page = open.get_or_insert_with(|| Page {
                since: clock::now(),
                delivered: BTreeMap::new(),
            });
            if fire(&member, page).await {
                store(&file, Some(page));
            }
        }
    }
}

/// Whether a member without a majority is cut off. One that waits to be added, or that was removed, expects no majority.
fn is_cut_off(member: &Member) -> bool {
    let status = member.replica.status();
    let mut reports = member.replica.reports().into_values();
    status.voters.contains(&status.node_id)
        && !reports.any(|report| leader_hears(&report, status.node_id))
}

/// A member that lags, for example on a full disk, has no proof of a majority either. The leader pages for that.
fn leader_hears(report: &Report, id: u64) -> bool {
    let silent_ms = report.silent_ms.get(&id);
    silent_ms.is_some_and(|ms| Duration::from_millis(ms + report.age_ms) < ROUND_GAP)
}

/// Sends the page to the receivers that need it. Gives whether any of them got it.
async fn fire(member: &Member, page: &mut Page) -> bool {
    let id = member.config.member;
    let words = Words {
        headline: format!("Member {id} of regraft is cut off from the other members"),
        why: format!(
            "Member {id} has not reached a majority for {} seconds, so it writes nothing to clusters or to Git. If the other members \
             still reach each other, they have taken over its work. If not, regraft deploys and repairs nothing.",
            PAGE_AFTER.as_secs()
        ),
        next: "someone must run `regraft get members --stale` at each member, and restore the network or the lost members.".to_owned(),
        ..Words::default()
    };
    let now = clock::now();
    let receivers = member.config.notifications.iter();
    let due = receivers.filter(|receiver| {
        is_due(
            page.delivered.get_mut(&receiver.name),
            receiver.channel.style(),
            now,
        )
    });
    let due = due.collect();
    let outcomes = direct::send(&member.config.cluster, due, &fault(member, page, &words)).await;
    let mut has_delivered = false;
    for (receiver, _) in outcomes
        .into_iter()
        .filter(|(_, is_delivered)| *is_delivered)
    {
        page.delivered.insert(receiver, now);
        has_delivered = true;
    }
    has_delivered
}

/// Gives the page back if a receiver still has it open.
async fn resolve(member: &Member, mut page: Page) -> Option<Page> {
    let words = Words {
        headline: format!(
            "Member {} of regraft reaches the other members again",
            member.config.member
        ),
        next: "nothing.".to_owned(),
        ..Words::default()
    };
    let receivers = member.config.notifications.iter();
    let paged = receivers.filter(|receiver| page.delivered.contains_key(&receiver.name));
    let paged = paged.collect();
    let outcomes =
        direct::resolve(&member.config.cluster, paged, &fault(member, &page, &words)).await;
    page.delivered
        .retain(|receiver, _| outcomes.contains(&(receiver.clone(), false)));
    (!page.delivered.is_empty()).then_some(page)
}

fn fault(member: &Member, page: &Page, words: &Words) -> MemberFault {
    MemberFault::new(
        &format!("{}/isolated", member.config.member),
        words,
        page.since,
    )
}

fn store(file: &Path, page: Option<&Page>) {
    let stored = match page {
        Some(page) => std::fs::write(file, serde_json::json!(page).to_string()),
        None => std::fs::remove_file(file),
    };
    if let Err(error) = stored {
        tracing::debug!(%error, "a restart may repeat or forget the page about this member's isolation");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fresh_report_of_a_recent_answer_shows_that_the_leader_hears_a_member() {
        let report = |age_ms, silent_ms| Report {
            age_ms,
            silent_ms: [(3, silent_ms)].into(),
            ..Report::default()
        };
        assert!(leader_hears(&report(1_000, 500), 3));
        assert!(!leader_hears(&report(1_000, 500), 2));
        assert!(!leader_hears(&report(1_000, 60_000), 3));
        assert!(!leader_hears(&report(60_000, 500), 3));
    }
}
