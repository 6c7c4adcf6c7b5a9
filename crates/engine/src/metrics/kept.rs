//! What this member learned of metrics before it started.
//!
//! Expected flow: [`Metrics::kept`] now and then -> the edge stores it -> after a restart one `Kept` for each cluster, before
//! anything else -> `Measure` reads back less. Guarantees: what was learned of another source is not used. Assumptions: the edge
//! gives back what it was given.

use super::{Measured, Metrics};
use crate::{Level, Outbox};
use regraft_model::config::MetricsSpec;
use regraft_model::{ClusterName, Seconds, Timestamp};
use regraft_signals::Error;
use regraft_signals::monitor::Monitor;

/// Bytes before those of the monitor: the length of the text behind it, which says where the metrics are from.
const LENGTH_BYTES: usize = 4;

/// Clusters that this member does not look after by then are another one's now.
const KEPT_FOR: Seconds = Seconds(3600);

/// What was learned of one cluster.
#[derive(Debug)]
pub(crate) struct Kept {
    /// When it was given back.
    at: Timestamp,
    spec: MetricsSpec,
    monitor: Monitor,
}

impl Metrics {
    /// See [`crate::Engine::kept`].
    pub(crate) fn kept(&self) -> Vec<(ClusterName, Vec<u8>)> {
        let known = self.measured.iter();
        let kept = known.filter_map(|(cluster, measured)| {
            let spec = serde_json::to_vec(measured.spec()?).ok()?;
            let length = u32::try_from(spec.len()).ok()?.to_le_bytes();
            let bytes = [&length[..], &spec, &measured.monitor.to_bytes()].concat();
            Some((cluster.clone(), bytes))
        });
        kept.collect()
    }

    pub(crate) fn restore(
        &mut self,
        now: Timestamp,
        cluster: ClusterName,
        bytes: &[u8],
        out: &mut Outbox,
    ) {
        match read(now, bytes) {
            Some(Ok(kept)) => {
                self.kept.insert(cluster, kept);
            }
            Some(Err(error)) => unusable(&cluster, &error.to_string(), out),
            None => unusable(&cluster, "it is cut off", out),
        }
    }

    /// Keeps what was learned of a cluster that cannot be seen for a while.
    pub(crate) fn set_aside(&mut self, now: Timestamp, cluster: &ClusterName, measured: &Measured) {
        // None once the clock was set: then its moments mean nothing.
        let Some(spec) = measured.spec().cloned() else {
            return;
        };
        if let Ok(monitor) = Monitor::from_bytes(&measured.monitor.to_bytes()) {
            let kept = Kept {
                at: now,
                spec,
                monitor,
            };
            self.kept.insert(cluster.clone(), kept);
        }
    }

    /// Lets go of what nobody needs.
    pub(crate) fn forget_kept(&mut self, now: Timestamp) {
        self.kept.retain(|_, kept| now < kept.at.plus(KEPT_FOR));
    }

    /// What was learned of a cluster whose metrics come from the same place.
    pub(crate) fn recover(&mut self, cluster: &ClusterName, spec: &MetricsSpec) -> Monitor {
        let kept = self.kept.remove(cluster).filter(|kept| kept.spec == *spec);
        kept.map(|kept| kept.monitor).unwrap_or_default()
    }
}

fn read(at: Timestamp, bytes: &[u8]) -> Option<Result<Kept, Error>> {
    let (length, rest) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    let (spec, monitor) = rest.split_at_checked(length)?;
    let spec = serde_json::from_slice(spec).ok()?;
    Some(Monitor::from_bytes(monitor).map(|monitor| Kept { at, spec, monitor }))
}

fn unusable(cluster: &ClusterName, why: &str, out: &mut Outbox) {
    let message = format!(
        "what this member had learned of its metrics cannot be used, so it reads their history again: {why}"
    );
    out.log(Level::Info, cluster.as_str(), message);
}
