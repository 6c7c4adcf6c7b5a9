//! Reads the raw counts of one cluster. It runs beside the reader of rates, so that neither waits for the other.

use super::{Engine, Namespaces};
use regraft_engine::{Event, LOOKS_AN_INTERVAL};
use regraft_model::ClusterName;
use regraft_model::config::MetricsSpec;
use regraft_process::clock;
use regraft_telemetry::{CountReader, Prometheus};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

pub(super) struct Counter {
    pub(super) engine: Engine,
    pub(super) cluster: ClusterName,
    pub(super) spec: MetricsSpec,
    /// None while the metrics come from another source.
    pub(super) service: watch::Receiver<Option<Arc<Prometheus>>>,
    pub(super) namespaces: watch::Receiver<Namespaces>,
    /// The namespaces to read scrape by scrape.
    pub(super) focus: watch::Receiver<BTreeSet<String>>,
    /// Why the newest reading failed.
    pub(super) problem: watch::Sender<Option<String>>,
}

impl Counter {
    pub(super) async fn run(self) {
        let mut ticks =
            clock::ticker(Duration::from_secs(self.spec.interval.0) / LOOKS_AN_INTERVAL);
        let mut reader = CountReader::default();
        loop {
            ticks.tick().await;
            let error = self.read(&mut reader).await.err();
            self.problem.send_replace(
                error.map(|error| format!("regraft cannot read raw counters: {error}")),
            );
        }
    }

    async fn read(&self, reader: &mut CountReader) -> Result<(), regraft_telemetry::Error> {
        let Some(service) = self.service.borrow().clone() else {
            return Ok(());
        };
        let namespaces: BTreeSet<String> = self.namespaces.borrow().keys().cloned().collect();
        let focus = &namespaces & &self.focus.borrow();
        let counts = reader
            .read(
                &service,
                (&namespaces, &focus),
                self.spec.interval,
                clock::now(),
            )
            .await?;
        let (cluster, spec) = (self.cluster.clone(), self.spec.clone());
        self.engine
            .tell(Event::Counted {
                cluster,
                spec,
                counts,
            })
            .await;
        Ok(())
    }
}
