//! Carries out one apply within its time, once its cluster has room for it.

use super::NO_CONNECTION;
use crate::serve::generated::SeededChart;
use regraft_cluster::Cluster;
use regraft_engine::Event;
use regraft_model::apply::{ApplyFailure, ApplyOutcome, ApplyRequest, Retry};
use regraft_model::packed::Packed;
use std::time::Duration;
use tokio::sync::Semaphore;

/// No apply takes longer: waiting for CRDs and namespaces is bounded in itself, and much shorter.
const APPLY_BOUND: Duration = Duration::from_secs(300);

pub(super) async fn carry_out(
    cluster: &Cluster,
    permits: &Semaphore,
    mut request: ApplyRequest,
    chart: Option<SeededChart>,
) -> ApplyOutcome {
    let _permit = match permits.try_acquire() {
        Ok(permit) => Ok(permit),
        // The semaphore is never closed.
        Err(_) => packed_during(&mut request, permits.acquire()).await,
    };
    let late = failed(
        &request,
        "TimedOut",
        &format!("timed out after {}s", APPLY_BOUND.as_secs()),
    );
    // Boxed, so that a thousand applies that wait for a permit take no room for their work.
    tokio::time::timeout(APPLY_BOUND, Box::pin(apply(cluster, request, chart)))
        .await
        .unwrap_or(late)
}

async fn apply(
    cluster: &Cluster,
    mut request: ApplyRequest,
    chart: Option<SeededChart>,
) -> ApplyOutcome {
    if let Some(chart) = chart {
        let earlier = request.inventory_before.entries.keys().cloned().collect();
        let staged = request
            .stages
            .iter_mut()
            .flat_map(|stage| &mut stage.objects);
        let staged = staged.collect();
        if let Err(failure) = chart.keep_existing(cluster, staged, earlier).await {
            return ApplyOutcome {
                failures: vec![failure],
                ..failed(&request, "", "")
            };
        }
    }
    cluster.apply(request).await
}

/// Keeps the objects of a request packed during a wait: one commit may bring a thousand requests.
async fn packed_during<T>(request: &mut ApplyRequest, wait: impl Future<Output = T>) -> T {
    let staged = request.stages.iter_mut().flat_map(|it| &mut it.objects);
    let mut places: Vec<_> = staged.map(|it| &mut it.object).collect();
    let mut packed = Packed::new(places.iter_mut().map(|it| std::mem::take(*it)).collect());
    packed.pack();
    let waited = wait.await;
    for (place, object) in places.into_iter().zip(packed.unpack()) {
        *place = object;
    }
    waited
}

pub(super) fn not_connected(request: &ApplyRequest) -> Event {
    Event::Applied(failed(request, "Unreachable", NO_CONNECTION))
}

/// Nothing was tried, or it was given up: it may be tried again.
pub(super) fn failed(request: &ApplyRequest, reason: &str, message: &str) -> ApplyOutcome {
    ApplyOutcome {
        number: request.number,
        target: request.target.clone(),
        revision: request.revision.clone(),
        failures: vec![ApplyFailure {
            key: None,
            retry: Retry::Transient,
            reason: reason.to_owned(),
            message: message.to_owned(),
        }],
        ..ApplyOutcome::default()
    }
}
