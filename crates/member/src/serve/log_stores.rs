//! The log store of each cluster. It stands in for a kubelet that has no log of a pod, or does not answer.
//!
//! Guarantees: few searches run at a time, and each is bounded in time. Their text is not redacted yet.

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use regraft_api::{Check, CheckResult};
use regraft_config::LogStoreAccess;
use regraft_model::{ClusterName, Seconds, Timestamp};
use regraft_process::clock;
use regraft_process::failure::chain;
use regraft_telemetry::{End, LogSearch, LogStore, LogStoreError, PodNames, StoredLines, direct};
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Most searches at the same time.
const MAX_IN_FLIGHT: usize = 8;
/// Time for one search, with its wait for its turn.
const SEARCH_WITHIN: Duration = Duration::from_secs(10);
/// The last lines of a pod are at most this old. Without a start, a store would search every index.
const MAX_AGE: Seconds = Seconds(7 * 24 * 3600);
/// Some pod of any cluster prints a line within this time.
const RECENT: Seconds = Seconds(3600);

pub(super) struct LogStores {
    configured: BTreeMap<ClusterName, LogStoreAccess>,
    in_flight: Semaphore,
    warnings: DefaultDirectRateLimiter,
}

impl LogStores {
    pub(super) fn new(configured: BTreeMap<ClusterName, LogStoreAccess>) -> Self {
        Self {
            configured,
            in_flight: Semaphore::new(MAX_IN_FLIGHT),
            warnings: RateLimiter::direct(Quota::per_minute(NonZeroU32::MIN)),
        }
    }

    /// The store of a cluster, with the current password. Must be called inside a runtime.
    pub(super) fn of(&self, cluster: &ClusterName) -> Result<Option<LogStore>, String> {
        let Some(LogStoreAccess {
            service,
            index,
            fields,
        }) = self.configured.get(cluster)
        else {
            return Ok(None);
        };
        let credentials = service.credentials().map_err(|error| chain(&error))?;
        let ask = direct(&service.url, &credentials).map_err(|error| error.to_string())?;
        Ok(Some(LogStore::new(ask, &service.url, index, fields)))
    }

    /// Tries each store, for `regraft doctor`.
    pub(super) async fn checks(&self, is_known: impl Fn(&ClusterName) -> bool) -> Vec<Check> {
        let is_known = &is_known;
        let check = |cluster| async move {
            let failed =
                |why, next| Check::problem(CheckResult::Failed, ("logs", cluster), why, next);
            if !is_known(cluster) {
                let why = "a log store is configured for this cluster, but the cluster has no application".to_owned();
                return failed(why, "correct `cluster` in `logStores`");
            }
            let now = clock::now();
            let period = (Timestamp(now.0 - RECENT.as_millis()), now);
            let search = |store: LogStore| async move { store.has_lines(period).await };
            match self.search(cluster, search).await {
                Ok(true) => Check::ok(
                    "logs",
                    cluster,
                    "its log store responds, and has recent pod logs",
                ),
                Ok(false) => Check::problem(
                    CheckResult::Warning,
                    ("logs", cluster),
                    "its log store responds, but regraft finds no pod logs from the last hour in it",
                    "check that the log shipper runs and adds Kubernetes metadata, and correct `index` and `fields` in `logStores`",
                ),
                Err(why) => failed(why, "check `logStores`"),
            }
        };
        futures::future::join_all(self.configured.keys().map(check)).await
    }

    /// Logs a failed search, but not each of many.
    pub(super) fn warn(&self, cluster: &ClusterName, error: &str) {
        if self.warnings.check().is_ok() {
            tracing::warn!(%cluster, error, next = "run `regraft doctor`", "cannot read a stored log");
        }
    }

    /// The lines at one end of a period. Empty without a store.
    pub(super) async fn read(
        &self,
        cluster: &ClusterName,
        (namespace, pods, container): (&str, PodNames<'_>, &str),
        (from, until): (Option<Timestamp>, Option<Timestamp>),
        end: End,
    ) -> Result<Vec<StoredLines>, String> {
        let now = clock::now();
        let oldest = Timestamp(now.0 - MAX_AGE.as_millis());
        let search = LogSearch {
            namespace,
            pods,
            container,
            period: (oldest.max(from.unwrap_or(oldest)), until.unwrap_or(now)),
            end,
        };
        self.search(cluster, |store| async move { store.search(search).await })
            .await
    }

    /// Runs a search when it has its turn. Its result is empty without a store.
    async fn search<T: Default, F: Future<Output = Result<T, LogStoreError>>>(
        &self,
        cluster: &ClusterName,
        search: impl FnOnce(LogStore) -> F,
    ) -> Result<T, String> {
        let searching = async {
            let _permit = self.in_flight.acquire().await;
            match self.of(cluster)? {
                Some(store) => search(store).await.map_err(|error| error.to_string()),
                None => Ok(T::default()),
            }
        };
        let late = |_| {
            format!(
                "the log store did not respond within {}s",
                SEARCH_WITHIN.as_secs()
            )
        };
        tokio::time::timeout(SEARCH_WITHIN, searching)
            .await
            .map_err(late)?
    }
}
