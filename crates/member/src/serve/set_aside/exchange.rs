//! Shares the deaths of members through memos, so that an input does not kill the others in turn. Each member writes only its own.

use super::deaths::Deaths;
use crate::serve::member::Member;
use crate::serve::memos::{self, Unwritten};
use regraft_process::clock;
use std::sync::Arc;
use std::time::Duration;

/// The member's id follows.
const MEMOS: &str = "inputs/deaths/";
/// Pause between two exchanges.
const PERIOD: Duration = Duration::from_secs(2);

/// Runs until it is dropped.
pub(in crate::serve) async fn follow(member: Arc<Member>) {
    loop {
        member.set_aside.forgive(clock::now());
        exchange(&member).await;
        clock::pause(PERIOD).await;
    }
}

/// Reads the records of the others, and publishes this member's. Without a majority, each member goes by what it knows.
pub(in crate::serve) async fn exchange(member: &Member) {
    let _alone = member.set_aside.0.exchanging.lock().await;
    if let Err(error) = try_exchange(member).await {
        tracing::debug!(%error, "cannot tell the other members which commit this member is reading, which helps them avoid a commit that crashes members");
    }
}

async fn try_exchange(member: &Member) -> Result<(), Unwritten> {
    let mut others = memos::list::<Vec<Deaths>>(member, MEMOS)
        .map_err(|error| Unwritten::Failed(error.to_string()))?;
    let key = format!("{MEMOS}{}", member.config.member);
    let stored = others.remove(&key);
    let heard = others.values().flat_map(|kept| kept.value.clone());
    member.set_aside.hear(heard.collect());

    let own = member.set_aside.to_publish();
    match stored {
        Some(stored) if own.is_empty() => memos::delete(member, &key, stored.revision).await?,
        Some(stored) if stored.value != own => {
            memos::put(member, &key, Some(stored.revision), &own).await?;
        }
        None if !own.is_empty() => {
            memos::put(member, &key, None, &own).await?;
        }
        Some(_) | None => {}
    }
    // A member that has left for good cannot delete its own.
    for (key, kept) in others {
        let now = clock::now();
        if kept.value.iter().all(|deaths| deaths.is_forgotten(now)) {
            memos::delete(member, &key, kept.revision).await?;
        }
    }
    Ok(())
}
