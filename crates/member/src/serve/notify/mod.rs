//! Notifies receivers of incidents and pages.
//!
//! ```text
//!  View ──────────────┬─> watch (leader) ─ Subjects ─> a lane for each receiver ─> attempt (a thread)
//!  faults ─> memos ───┘                                   └─ ledger: memos of what it sent
//!     └─ without a working state ─> direct ─> attempt
//!  isolation: no majority ──────────┘
//! ```
//!
//! Guarantees: only the leader sends what the state shows. A lane waits for no other. A page goes out even if no memo can be
//! written. [`regraft_notify`] decides what is due.

mod attempt;
mod direct;
mod faults;
mod isolation;
mod lane;
mod ledger;

pub(super) use direct::last_words;
pub(super) use faults::MemberFaults;

use super::member::Member;
use super::memos;
use regraft_model::id::Fence;
use regraft_notify::{Known, Record, Subjects, subjects};
use regraft_process::clock;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Memos: `notify/told/RECEIVER/KEY`, `notify/since/RECEIVER` and `notify/faults/KEY`.
const DELIVERED: &str = "notify/told/";
const SINCE: &str = "notify/since/";
const FAULTS: &str = "notify/faults/";
/// Shortest time between two looks at the state: a large fleet changes all the time.
const LOOK_GAP: Duration = Duration::from_millis(200);
/// Longest time between two looks: hours begin, and holds end.
const LOOK_PERIOD: Duration = Duration::from_secs(1);
/// A member that stops gives a message under way this long, so that its successor need not repeat it.
const FINISH_BOUND: Duration = Duration::from_secs(2);
/// The leader deletes the memos of a receiver that it does not know after two such periods. Until then, the others may
/// just have a newer configuration.
const FORGET_PERIOD: Duration = Duration::from_secs(600);

/// The revisions of memos, by their keys.
type Revisions = BTreeMap<String, Fence>;

/// What the leader sees; absent on any other member.
type Sight = Option<Arc<Seen>>;

#[derive(PartialEq, Eq)]
struct Seen {
    /// Counts the times that this member began to lead. Others wrote the memos in between.
    reign: u64,
    subjects: Subjects,
}

/// Starts a lane for each receiver, and what feeds them.
pub(super) fn start(member: &Arc<Member>, tasks: &TaskTracker, stop: &CancellationToken) {
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(forget_removed(Arc::clone(member))),
    );
    let receivers = &member.config.notifications;
    if receivers.is_empty() {
        return;
    }
    let (sight, seen) = watch::channel(None);
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(look_while_leading(Arc::clone(member), sight)),
    );
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(faults::relay(Arc::clone(member))),
    );
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(isolation::watch(Arc::clone(member))),
    );
    let (room, series) = (Arc::default(), member.metrics.of_notifications());
    for receiver in receivers {
        let lane = lane::Lane::new(member, receiver, &room, &series);
        let (seen, stop) = (seen.clone(), stop.clone());
        tasks.spawn(async move {
            let overdue = async {
                stop.cancelled().await;
                clock::pause(FINISH_BOUND).await;
            };
            tokio::select! {
                () = lane.run(seen, &stop) => {}
                () = overdue => {}
            }
        });
    }
}

async fn look_while_leading(member: Arc<Member>, sight: watch::Sender<Sight>) {
    let mut reign = 0;
    loop {
        if member.leads() && member.replica.barrier().await.is_ok() {
            reign += 1;
            if let Err(error) = look(&member, reign, &sight).await {
                tracing::debug!(%error, "cannot read the replicated state to send notifications");
                sight.send_replace(None);
                clock::pause(LOOK_PERIOD).await;
            }
            sight.send_replace(None);
        }
        clock::pause(LOOK_GAP).await;
    }
}

/// Returns when this member no longer leads.
async fn look(
    member: &Member,
    reign: u64,
    sight: &watch::Sender<Sight>,
) -> Result<(), regraft_state::store::ReadError> {
    let mut follower = member.follow()?;
    let stored = memos::list::<serde_json::Value>(member, DELIVERED)?.into_values();
    let records: Vec<Record> = stored
        .filter_map(|it| serde_json::from_value(it.value).ok())
        .collect();
    let mut known = Known::of_records(&records);
    loop {
        // At first, this also lets a copy that others keep alive catch up with the barrier.
        clock::pause(LOOK_GAP).await;
        if !member.leads() {
            return Ok(());
        }
        let mut subjects = follower.read(|view| subjects(view, &known, clock::now()));
        subjects.extend(faults::standing(member).await?);
        known = Known::of_subjects(&subjects);
        let seen = Some(Arc::new(Seen { reign, subjects }));
        sight.send_if_modified(|before| std::mem::replace(before, seen) != *before);
        let _ = tokio::time::timeout(LOOK_PERIOD, follower.changed()).await;
    }
}

/// Without this, a receiver that comes back after months would hear of everything that ended since.
async fn forget_removed(member: Arc<Member>) {
    let receivers = member.config.notifications.iter();
    let receivers: Vec<&str> = receivers.map(|it| it.name.as_str()).collect();
    let mut suspected = Revisions::new();
    loop {
        clock::pause(FORGET_PERIOD).await;
        let listed = member
            .leads()
            .then(|| memos::list::<IgnoredAny>(&member, "notify/").ok());
        let listed = listed.flatten().into_iter().flatten();
        let listed = listed.map(|(key, it)| (key, it.revision)).collect();
        for (key, revision) in abandoned(&mut suspected, listed, &receivers) {
            if let Err(error) = memos::delete(&member, &key, revision).await {
                tracing::debug!(%error, key, "cannot delete the record of a removed receiver");
            }
        }
    }
}

/// The memos that no receiver uses, and that nobody has written since the last call.
fn abandoned(suspected: &mut Revisions, mut listed: Revisions, receivers: &[&str]) -> Revisions {
    listed.retain(
        |key, _| match key.strip_prefix(DELIVERED).or(key.strip_prefix(SINCE)) {
            Some(rest) => !receivers.contains(&rest.split_once('/').map_or(rest, |it| it.0)),
            None => receivers.is_empty(),
        },
    );
    let mut before = std::mem::replace(suspected, listed);
    before.retain(|key, revision| suspected.get(key) == Some(revision));
    before
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_resting_memos_of_a_removed_receiver_are_deleted_and_only_at_the_second_look() {
        let look = |suspected: &mut Revisions, busy_revision, receivers: &[&str]| {
            let listed = [
                ("notify/faults/member/state", 1),
                ("notify/since/team", 1),
                ("notify/since/team-2", 1),
                ("notify/told/team/hook/shop", 1),
                ("notify/told/team-2/hook/team", 1),
                ("notify/told/team-2/shop-1", busy_revision),
            ];
            let listed = listed.map(|(key, revision)| (key.to_owned(), Fence(revision)));
            Vec::from_iter(abandoned(suspected, listed.into(), receivers).into_keys())
        };
        let mut suspected = Revisions::new();
        assert!(look(&mut suspected, 1, &["team"]).is_empty());
        assert_eq!(
            look(&mut suspected, 2, &["team"]),
            ["notify/since/team-2", "notify/told/team-2/hook/team"]
        );
        look(&mut suspected, 2, &[]);
        assert_eq!(look(&mut suspected, 2, &[]).len(), 6);
    }
}
