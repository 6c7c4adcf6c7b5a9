//! Hands the acts of operations to their cluster.

use super::{Clusters, NO_CONNECTION, locked};
use regraft_engine::Event;
use regraft_model::apply::{ActOutcome, ActRequest, ApplyFailure, PodToReplace, Retry};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// No request takes longer: each act is one read and one write.
const ACT_BOUND: Duration = Duration::from_secs(60);

impl Clusters {
    /// Sends nudges in their order. The engine repeats them while the repair has not arrived.
    pub(in crate::serve) fn nudge(
        &self,
        hub: &regraft_model::ClusterName,
        nudges: Vec<regraft_model::deployer::Nudge>,
    ) {
        let links = locked(&self.links);
        let Some(connection) = links.get(hub).and_then(|link| link.connection.as_ref()) else {
            return;
        };
        let cluster = connection.cluster.clone();
        let begun = connection.hand.begin(move || async move {
for nudge in nudges {
let (object, patch) = (nudge.object.to_string(), nudge.patch.to_string());
match cluster.nudge(nudge).await {
Ok(false) => {}
Ok(true) => tracing::info!(cluster = %cluster.name(), object, patch, "asked Flux or Argo CD to apply a repair"),
Err(error) => tracing::warn!(cluster = %cluster.name(), object, error, "cannot ask Flux or Argo CD to apply a repair"),
} } });
        if let Err(error) = begun {
            tracing::debug!(%hub, %error, "did not ask Flux or Argo CD to sync, because the cluster's queue is full");
        }
    }

    /// Deletes pods that block a revert. The engine asks again while they exist.
    pub(in crate::serve) fn delete_pods(
        &self,
        name: &regraft_model::ClusterName,
        pods: Vec<PodToReplace>,
    ) {
        let links = locked(&self.links);
        let Some(connection) = links.get(name).and_then(|link| link.connection.as_ref()) else {
            return;
        };
        let cluster = connection.cluster.clone();
        let begun = connection.hand.begin(move || async move {
            for stuck in pods {
                let pod = format!("{}/{}", stuck.namespace, stuck.name);
                match cluster.delete_pod(&stuck).await {
                    Ok(()) => tracing::info!(pod, "deleted a pod that blocked a revert"),
                    Err(error) => {
                        tracing::warn!(pod, error, "cannot delete a pod that blocks a revert");
                    }
                }
            }
        });
        if let Err(error) = begun {
            tracing::debug!(%name, %error, "did not delete a pod, because the cluster's queue is full");
        }
    }

    /// Starts the acts of a request. It cancels an earlier request of the same target.
    pub(in crate::serve) fn act(&self, request: ActRequest) -> Option<Event> {
        let mut links = locked(&self.links);
        let link = links.get_mut(&request.target.cluster);
        let Some((connection, acting)) =
            link.and_then(|it| Some((it.connection.as_ref()?, &mut it.acting)))
        else {
            return Some(Event::Acted(failed(&request, "Unreachable", NO_CONNECTION)));
        };
        let cancel = CancellationToken::new();
        acting.insert(request.target.clone(), cancel.clone().drop_guard());
        let (cluster, engine) = (connection.cluster.clone(), self.engine.clone());
        let refused = failed(&request, "Busy", &super::Busy.to_string());
        let late = format!("timed out after {}s", ACT_BOUND.as_secs());
        let late = failed(&request, "TimedOut", &late);
        let begun = connection.hand.begin(move || async move {
            let work = tokio::time::timeout(ACT_BOUND, cluster.act(request));
            if let Some(outcome) = cancel.run_until_cancelled(work).await {
                engine.tell(Event::Acted(outcome.unwrap_or(late))).await;
            }
        });
        begun.err().map(|_| Event::Acted(refused))
    }
}

fn failed(request: &ActRequest, reason: &str, message: &str) -> ActOutcome {
    ActOutcome {
        number: request.number,
        target: request.target.clone(),
        failures: vec![ApplyFailure {
            key: None,
            retry: Retry::Transient,
            reason: reason.to_owned(),
            message: message.to_owned(),
        }],
    }
}
