//! The leader gives each seat's vote to the newest member at that seat.
//!
//! Each step follows from the membership and from one question, so the next leader goes on where this one stopped.

use super::ask::ask;
use super::choice::{Answer, Sitting};
use super::seat_of;
use crate::local::Local;
use crate::members::{self, Known, MemberChange};
use crate::network::Peers;
use openraft::async_runtime::watch::WatchReceiver as _;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often the leader looks at the seats.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The members of one seat.
struct Seat {
    voter: Option<u64>,
    learners: Vec<u64>,
}

/// Takes one step for each seat, again and again, while this member leads.
pub(crate) async fn follow(local: Arc<Local>, peers: Arc<Peers>, stop: CancellationToken) {
    let mut every = tokio::time::interval(LOOK_INTERVAL);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut logged = BTreeMap::new();
    let following = async {
        loop {
            every.tick().await;
            for (seat, address) in peers.configured() {
                let reason = step(&local, &peers, seat, &address).await.err();
                if logged.insert(seat, reason.clone()).flatten() != reason
                    && let Some(reason) = reason
                {
                    tracing::warn!(seat, reason, "the member in a slot is not a voter");
                }
            }
        }
    };
    stop.run_until_cancelled(following).await;
}

async fn step(local: &Local, peers: &Peers, seat: u64, address: &str) -> Result<(), String> {
    let (Some(tls), Some(_)) = (peers.tls(), unsettled(local, seat)) else {
        return Ok(());
    };
    let timeout = peers.connection_timeout();
    let answer = ask(tls, &peers.cluster_id, seat, address, timeout).await;
    // The question may have taken a while.
    let (Answer::Runs(sitting), Some(members)) = (answer, unsettled(local, seat)) else {
        return Ok(());
    };
    let Some(change) = next_change(&members, &sitting, address)? else {
        return Ok(());
    };
    let actor = format!("member/{}", peers.me);
    let changed = members::change(local, peers, &actor, change).await;
    changed.map_err(|error| error.to_string())
}

/// The members of a seat that needs a look. None unless this member leads, and no change is half-done.
fn unsettled(local: &Local, seat: u64) -> Option<Seat> {
    local.leads()?;
    let metrics = local.raft.metrics().borrow_watched().clone();
    if metrics
        .membership_config
        .membership()
        .get_joint_config()
        .len()
        != 1
    {
        return None;
    }
    let known = Known::of(&metrics);
    let ids = known.addresses.keys().filter(|id| seat_of(**id) == seat);
    let (voters, learners): (Vec<u64>, _) = ids.partition(|id| known.voters.contains(id));
    let voter = voters.last().copied();
    let is_settled = learners.is_empty() && voter.is_some_and(|id| known.answering.contains(&id));
    (!is_settled).then_some(Seat { voter, learners })
}

/// The next change on the way to a vote for the member that answers at a seat's address.
fn next_change(
    seat: &Seat,
    sitting: &Sitting,
    address: &str,
) -> Result<Option<MemberChange>, String> {
    let id = sitting.id;
    if let Some(gone) = seat.learners.iter().find(|learner| **learner != id) {
        return Ok(Some(MemberChange::Remove { id: *gone }));
    }
    if seat.voter == Some(id) {
        return Ok(None);
    }
    if seat.learners.contains(&id) {
        let replaces = seat.voter;
        return Ok(Some(MemberChange::Promote { id, replaces }));
    }
    if sitting.has_log || seat.voter.is_some_and(|voter| voter > id) {
        return Err(format!(
            "member {id} is running there, but it was replaced or removed; stop it, empty its data folder, and start it again"
        ));
    }
    let address = address.to_owned();
    Ok(Some(MemberChange::Add { id, address }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The member `id` answers at a seat.
    #[track_caller]
    fn check(voter: Option<u64>, learners: &[u64], (id, has_log): (u64, bool), expected: &str) {
        let learners = learners.to_vec();
        let spent = [].into();
        let change = next_change(
            &Seat { voter, learners },
            &Sitting { id, spent, has_log },
            "c:1",
        );
        let actual = change.map_or_else(|_| "a person".to_owned(), |it| format!("{it:?}"));
        assert_eq!(actual, expected);
    }

    #[test]
    fn the_new_member_gets_the_log_before_the_vote() {
        let add = r#"Some(Add { id: 103, address: "c:1" })"#;
        check(Some(3), &[], (103, false), add);
        check(None, &[], (103, false), add);
        let promote = "Some(Promote { id: 103, replaces: Some(3) })";
        check(Some(3), &[103], (103, true), promote);
        check(Some(103), &[], (103, true), "None");
    }

    #[test]
    fn a_successor_that_no_longer_sits_there_is_removed() {
        check(Some(3), &[103], (203, false), "Some(Remove { id: 103 })");
        check(Some(3), &[103], (3, true), "Some(Remove { id: 103 })");
    }

    #[test]
    fn a_member_that_was_replaced_or_removed_gets_no_vote_back() {
        check(Some(103), &[], (3, true), "a person");
        check(Some(203), &[], (103, false), "a person");
        check(None, &[], (3, true), "a person");
    }
}
