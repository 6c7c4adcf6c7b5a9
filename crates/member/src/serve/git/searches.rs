//! Runs slow searches of a repository in the background, and keeps their results.

use super::{Git, Reader};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// Most results that one cache keeps: a few megabytes, unless releases change hundreds of objects each.
const MAX_RESULTS: usize = 4096;

/// A failed search may have been slow, and a gate asks every second.
const RETRY_AFTER: Duration = Duration::from_secs(20);

/// One search runs at a time, because it builds, and repairs need the other build helper.
static TURN: Semaphore = Semaphore::const_new(1);

type Results<Key, Value> = BTreeMap<Key, (Instant, Result<Value, String>)>;

pub(super) struct SearchCache<Key, Value>(Mutex<Results<Key, Value>>);

impl<Key, Value> Default for SearchCache<Key, Value> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Key: Ord + Send + 'static, Value: Clone + Send + 'static> SearchCache<Key, Value> {
    /// The search goes on if its caller stops waiting, so the next call finds the result.
    pub(super) async fn get_or_search(
        self: &Arc<Self>,
        git: &Git,
        key: Key,
        search: impl FnOnce(&Reader<'_>, &Key) -> Result<Value, String> + Send + 'static,
    ) -> Result<Value, String> {
        if let Some((found_at, result)) = self.results().get(&key)
            && (result.is_ok() || found_at.elapsed() < RETRY_AFTER)
        {
            return result.clone();
        }
        let turn = TURN.acquire().await.map_err(|error| error.to_string())?;
        let (cache, git) = (Arc::clone(self), git.clone());
        let task = tokio::task::spawn_blocking(move || {
            let (_turn, _open) = (turn, git.repository.keep_open());
            let reader = Reader {
                repository: &git.repository,
                builds: &git.builds,
            };
            let result = search(&reader, &key);
            let mut results = cache.results();
            if results.len() >= MAX_RESULTS {
                results.clear();
            }
            results.insert(key, (regraft_process::clock::instant(), result.clone()));
            result
        });
        task.await.map_err(|error| error.to_string())?
    }

    fn results(&self) -> MutexGuard<'_, Results<Key, Value>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
