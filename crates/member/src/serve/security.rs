//! Keeps the security events that senders bring, in one replicated journal for each namespace.
//!
//! ```text
//! receive: /v1/falco ─> Intake::record ─> memo `security/CLUSTER/NAMESPACE` ─> the engine of the target's member
//!                                         leader: deletes expired journals ─┘
//! ```
//!
//! Guarantees: `record` succeeds only once a majority has the event. A repeat writes nothing. Writes have a rate for each
//! cluster, and warnings use up neither the rate nor the room of higher priorities.

use super::member::Member;
use super::memos::{self, Kept, Unwritten};
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use regraft_engine::security::{Added, Journal, Priority, SecurityEvent};
use regraft_model::id::{ClusterName, Fence};
use regraft_process::clock;
use regraft_state::store::ReadError;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// Writes for one cluster through one member, for warnings and for higher priorities each.
const WRITES: Quota = Quota::per_minute(NonZeroU32::new(30).expect("not zero"));
/// Most journals of one cluster, and of all clusters. Other memos need room too.
const JOURNALS_MAX: (usize, usize) = (200, 4000);
/// Tries of a write, because other members write the same journal.
const TRIES_MAX: usize = 4;
/// How often the leader deletes expired journals.
const SWEEP_PERIOD: Duration = Duration::from_secs(600);

/// Why an event was not recorded.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unrecorded {
    #[error("this cluster sends too many different events; tune its noisiest rules")]
    TooMany,
    #[error("the event is not replicated: {0}; send it again")]
    Unavailable(String),
}

/// Records the events of one cluster.
pub(super) struct Intake {
    cluster: ClusterName,
    warnings: DefaultDirectRateLimiter,
    others: DefaultDirectRateLimiter,
    /// One write at a time, so that equal events in a burst become one.
    writing: Mutex<()>,
}

impl Intake {
    pub(super) fn new(cluster: ClusterName) -> Self {
        Self {
            cluster,
            warnings: RateLimiter::direct(WRITES),
            others: RateLimiter::direct(WRITES),
            writing: Mutex::default(),
        }
    }

    pub(super) async fn record(
        &self,
        member: &Member,
        namespace: &str,
        event: &SecurityEvent,
    ) -> Result<(), Unrecorded> {
        let key = Journal::key(&self.cluster, namespace);
        if with_event(member, &key, event)?.is_none() {
            return Ok(());
        }
        let _turn = self.writing.lock().await;
        for _ in 0..TRIES_MAX {
            let Some((revision, journal)) = with_event(member, &key, event)? else {
                return Ok(());
            };
            self.admit(member, event, revision)?;
            match memos::put(member, &key, revision, &journal).await {
                Ok(_) => return Ok(()),
                Err(Unwritten::Changed) => {}
                Err(Unwritten::Failed(why)) => return Err(Unrecorded::Unavailable(why)),
            }
        }
        Err(Unrecorded::Unavailable(Unwritten::Changed.to_string()))
    }

    /// Checks the rate, and the room for a journal that has no revision yet.
    fn admit(
        &self,
        member: &Member,
        event: &SecurityEvent,
        revision: Option<Fence>,
    ) -> Result<(), Unrecorded> {
        let (rate, share) = match event.priority > Priority::Warning {
            true => (&self.others, 1),
            false => (&self.warnings, 2),
        };
        rate.check().map_err(|_| Unrecorded::TooMany)?;
        if revision.is_some() {
            return Ok(());
        }
        let all = memos::list::<serde::de::IgnoredAny>(member, Journal::KEYS)?;
        let start = Journal::key(&self.cluster, "");
        let own = all.keys().filter(|it| it.starts_with(&start)).count();
        match own < JOURNALS_MAX.0 / share && all.len() < JOURNALS_MAX.1 / share {
            true => Ok(()),
            false => Err(Unrecorded::TooMany),
        }
    }
}

/// A journal with an event, and the revision that it replaces; none if it has the event already.
fn with_event(
    member: &Member,
    key: &str,
    event: &SecurityEvent,
) -> Result<Option<(Option<Fence>, Journal)>, Unrecorded> {
    let kept = memos::get::<Journal>(member, key)?;
    let revision = kept.as_ref().map(|it| it.revision);
    let mut journal = kept.map(|it| it.value).unwrap_or_default();
    match journal.add(event.clone()) {
        Added::New => Ok(Some((revision, journal))),
        Added::Repeat => Ok(None),
        Added::Full => Err(Unrecorded::TooMany),
    }
}

impl From<ReadError> for Unrecorded {
    fn from(error: ReadError) -> Self {
        Self::Unavailable(error.to_string())
    }
}

/// Deletes expired journals while this member leads. It also runs without senders, which a person may have removed.
pub(super) async fn sweep(member: Arc<Member>) {
    let mut ticker = clock::ticker(SWEEP_PERIOD);
    loop {
        ticker.tick().await;
        if member.leads()
            && let Err(error) = delete_expired(&member).await
        {
            tracing::debug!(error, "expired security events stay until the next sweep");
        }
    }
}

async fn delete_expired(member: &Member) -> Result<(), String> {
    let journals = memos::list::<Journal>(member, Journal::KEYS).map_err(|it| it.to_string())?;
    for (key, Kept { revision, value }) in journals {
        if value.has_expired(clock::now()) {
            let deleted = memos::delete(member, &key, revision).await;
            deleted.map_err(|it| it.to_string())?;
        }
    }
    Ok(())
}
