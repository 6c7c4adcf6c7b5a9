//! Sends the engine what happens around it: applied commands, its role, and that time goes on.

use super::member::Member;
use super::stalls::Stalls;
use regraft_engine::{Event, Proof, Role};
use regraft_model::id::MemberId;
use regraft_process::clock;
use regraft_replica::{Change, Listing, Replica, Status};
use regraft_state::store::{ReadError, Walk};
use regraft_state::table::prefix;
use std::sync::Arc;
use std::time::Duration;

/// Period of ticks.
const TICK_PERIOD: Duration = Duration::from_millis(250);
/// Period of proving that our state is the majority's: a third of what the engine takes for fresh.
const CONFIRM_PERIOD: Duration = Duration::from_secs(1);
/// Period of comparing the round trips with the setting `network`.
const ROUND_TRIPS_PERIOD: Duration = Duration::from_secs(5);
/// Pause before the state is listed again after it could not be read.
const LIST_AGAIN_PERIOD: Duration = Duration::from_millis(500);

/// Lists the state, then follows every change; lists again whenever changes were missed.
pub(super) async fn changes(member: Arc<Member>) {
    loop {
        // Subscribed first: what is applied in between arrives twice, never lost.
        let mut changes = member.replica.changes();
        let listed = match without_releases(&member.replica) {
            Ok(listing) => listing,
            Err(error) => {
                tracing::error!(%error, "cannot list the replicated state");
                clock::pause(LIST_AGAIN_PERIOD).await;
                continue;
            }
        };
        let from = listed.index;
        member
            .engine
            .tell(Event::Restored {
                index: from,
                pairs: listed.pairs,
            })
            .await;
        loop {
            match changes.next().await {
                Ok(Change::Applied { index, .. }) if index <= from => {}
                Ok(Change::Applied { index, writes }) => {
                    member
                        .engine
                        .tell(Event::Replicated {
                            index,
                            writes: writes.to_vec(),
                        })
                        .await;
                }
                Ok(Change::Reset { .. }) | Err(regraft_replica::ChangesError::Lagged { .. }) => {
                    break;
                }
                Err(regraft_replica::ChangesError::Stopped) => return,
            }
        }
    }
}

/// The engine reads no past release, and a large fleet has many.
fn without_releases(replica: &Replica) -> Result<Listing, ReadError> {
    replica.read_at(|store, index| {
        let mut pairs = Vec::new();
        store.scan(b"", &mut |key, value| {
            if !key.starts_with(prefix::RELEASES.as_bytes()) {
                pairs.push((key.to_vec(), value.to_vec()));
            }
            Walk::Continue
        })?;
        Ok(Listing { index, pairs })
    })?
}

/// Proves again and again, and at once under a new leader, that our state is the majority's.
pub(super) async fn confirmations(member: Arc<Member>) {
    let mut period = clock::ticker(CONFIRM_PERIOD);
    let mut status = member.replica.watch_status();
    let mut leader = status.borrow().leader;
    loop {
        tokio::select! {
            _ = period.tick() => {}
            changed = status.changed() => {
                if changed.is_err() {
                    return;
                }
                let now = status.borrow_and_update().leader;
                if std::mem::replace(&mut leader, now) == now {
                    continue;
                }
            }
        }
        // The moment before asking: the proof is as old as the question.
        let asked_at = clock::now();
        match member.replica.barrier().await {
            Ok(index) => {
                let proof = Proof {
                    at: asked_at,
                    index,
                };
                member.confirmed.send_replace(Some(proof));
            }
            Err(error) => {
                tracing::debug!(%error, "cannot confirm with a quorum that this member's state is up to date")
            }
        }
    }
}

/// Sends the role whenever it changes: at least once a second while a leader is there.
pub(super) async fn role(member: Arc<Member>) {
    let mut status = member.replica.watch_status();
    let mut confirmed = member.confirmed.subscribe();
    let mut logged_term = None;
    let mut stalls = Stalls::default();
    loop {
        status.mark_unchanged();
        let current = member.replica.status();
        if let Some(leader) = current.leader
            && current.voters.len() > 1
            && logged_term.replace(current.term) != Some(current.term)
        {
            tracing::info!(leader, term = current.term, "the members elected a leader");
        }
        stalls.follow(&current, clock::instant());
        let reports = member.replica.reports().into_iter();
        let role = Role {
            places: reports
                .filter_map(|(id, it)| Some((MemberId(id), it.runs_in?)))
                .collect(),
            ..role_of(&current, &stalls, *member.confirmed.borrow())
        };
        member.engine.tell(Event::Role(role)).await;
        tokio::select! {
            changed = status.changed() => {
                if changed.is_err() {
                    return;
                }
            }
            _ = confirmed.changed() => {}
        }
    }
}

/// Warns once when the round trips become too long for the setting `network`.
pub(super) async fn round_trips(member: Arc<Member>) {
    let mut period = clock::ticker(ROUND_TRIPS_PERIOD);
    let (network, mut logged) = (member.config.network, None);
    loop {
        period.tick().await;
        let own = member.replica.reports().remove(&member.config.member.0);
        let round_trips = own.into_iter().flat_map(|report| report.round_trips_ms);
        let Some((peer, round_trip_ms)) = round_trips.max_by_key(|(_, ms)| *ms) else {
            continue;
        };
        let advice = network.advice(round_trip_ms);
        if let Some(advice) = advice.filter(|advice| logged != Some(*advice)) {
            tracing::warn!(
                peer,
                round_trip_ms,
                "the round trip to another member is too long for `network: {network}`; {advice}"
            );
        }
        logged = advice;
    }
}

/// Ticks. A busy loop takes several as one.
pub(super) async fn ticks(member: Arc<Member>) {
    let mut period = clock::ticker(TICK_PERIOD);
    loop {
        period.tick().await;
        member.engine.tell(Event::Tick).await;
    }
}

/// Returns why the replica stopped for good.
pub(super) async fn fatal(replica: &Replica) -> String {
    let mut status = replica.watch_status();
    loop {
        if let Some(reason) = status.borrow_and_update().fatal.clone() {
            return reason;
        }
        if status.changed().await.is_err() {
            return "the Raft replica stopped".to_owned();
        }
    }
}

fn role_of(status: &Status, stalls: &Stalls, confirmed: Option<Proof>) -> Role {
    let now = clock::instant();
    let silent = status
        .contact_ms
        .iter()
        .filter_map(|(id, ms)| Some((MemberId(*id), (*ms)?.max(stalls.stalled_ms(*id, now)))));
    Role {
        leader: status.leader.map(MemberId),
        members: status.voters.iter().copied().map(MemberId).collect(),
        silent_ms: match status.leader == Some(status.node_id) {
            true => silent.collect(),
            false => Default::default(),
        },
        confirmed,
        ..Role::default()
    }
}
