//! Sessions and sign-in links as memos, so that every member knows them.
//!
//! People need the dashboard most while members are missing. A member that cannot write memos therefore keeps new sessions in
//! its memory. Only it knows those, and only until it stops.

use super::{beat, unreadable};
use crate::serve::member::Member;
use crate::serve::memos::{self, Unwritten};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use regraft_state::compat::Feature;
use regraft_web::{Record, Refusal, Store};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Time for the leader to say how far the log is.
const CATCH_UP_BOUND: Duration = Duration::from_secs(1);

/// The records that only this member knows. They count towards the bound on all sessions.
#[derive(Default)]
pub(in crate::serve) struct LocalSessions(Mutex<BTreeMap<String, Record>>);

impl LocalSessions {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Record>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store for Member {
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        reaches_majority(self).map(drop).boxed()
    }

    fn get(&self, key: &str) -> Result<Option<Record>, Refusal> {
        if let Some(record) = self.sessions.lock().get(key) {
            return Ok(Some(record.clone()));
        }
        let kept = memos::get(self, key).map_err(unreadable)?;
        Ok(kept.map(|it| it.value))
    }

    fn list(&self, start: &str) -> Result<Vec<(String, Record)>, Refusal> {
        let kept = memos::list(self, start).map_err(unreadable)?;
        let kept = kept.into_iter().map(|(key, it)| (key, it.value));
        let local = self.sessions.lock().clone().into_iter();
        let local = local.filter(|(key, _)| key.starts_with(start));
        Ok(local.chain(kept).collect())
    }

    fn put(&self, key: String, record: Record) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move {
            let has_memos = || self.replica.check_format(Feature::Memos.since()).is_ok();
            // Never after a failed write: that may still be applied, and a link would then work twice.
            if !reaches_majority(self).await || !has_memos() {
                self.sessions.lock().insert(key, record);
                return Ok(());
            }
            let written = memos::put(self, &key, None, &record).await;
            written.map(drop).map_err(unwritten)
        })
    }

    fn take(&self, key: String) -> BoxFuture<'_, Result<Option<Record>, Refusal>> {
        Box::pin(async move {
            if let Some(record) = self.sessions.lock().remove(&key) {
                return Ok(Some(record));
            }
            let Some(kept) = memos::get(self, &key).map_err(unreadable)? else {
                return Ok(None);
            };
            if beat(self).stale && !reaches_majority(self).await {
                return Err(unwritten(
                    "this member cannot reach a majority of the members",
                ));
            }
            match memos::delete(self, &key, kept.revision).await {
                Ok(()) => Ok(Some(kept.value)),
                Err(Unwritten::Changed) => Ok(None),
                Err(error) => Err(unwritten(error)),
            }
        })
    }
}

/// If so, this member now has every acknowledged write.
async fn reaches_majority(member: &Member) -> bool {
    let bound = member.with_travel_time(CATCH_UP_BOUND);
    let answer = tokio::time::timeout(bound, member.replica.barrier()).await;
    matches!(answer, Ok(Ok(_)))
}

fn unwritten(why: impl std::fmt::Display) -> Refusal {
    Refusal::unavailable(format!("the members cannot record the session: {why}"))
}
