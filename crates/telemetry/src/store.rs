//! What a member needs of any service that stores metrics.

use crate::{Error, Prometheus, Range};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _};
use regraft_model::Timestamp;
use regraft_model::measure::Series;
use std::collections::BTreeSet;

/// One part of a history, and the first moment that is still unread.
pub type Part = (Result<Vec<Series>, Error>, Timestamp);

/// A service that knows the present and the past of workloads.
pub trait Store: Send + Sync {
    /// The newest values of the workloads in these namespaces.
    fn newest<'a>(
        &'a self,
        namespaces: &'a BTreeSet<String>,
        moment: Range,
    ) -> BoxFuture<'a, Result<Vec<Series>, Error>>;

    /// A long time in parts, the oldest first. After an error comes the same part again.
    fn parts(&self, namespaces: BTreeSet<String>, range: Range) -> BoxStream<'_, Part>;
}

impl Store for Prometheus {
    fn newest<'a>(
        &'a self,
        namespaces: &'a BTreeSet<String>,
        moment: Range,
    ) -> BoxFuture<'a, Result<Vec<Series>, Error>> {
        self.read(namespaces, moment).boxed()
    }

    fn parts(&self, namespaces: BTreeSet<String>, range: Range) -> BoxStream<'_, Part> {
        let parts =
            futures::stream::unfold(self.history(namespaces, range), |mut history| async move {
                let part = history.next().await.transpose()?;
                Some(((part, history.position()), history))
            });
        parts.boxed()
    }
}
