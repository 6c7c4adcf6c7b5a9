//! Requests that reach a workload of simulated pods, and are shared by those that are ready.

use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::{Value, json};

use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::https::ApiClient;

const ANNOTATION: &str = "testbed.regraft.dev/requests";
/// How soon new pods get their share.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Dropping it leaves each pod with the share that it has.
#[derive(Debug)]
pub struct Load {
    // Dropped first: that ends the thread.
    totals: Option<Sender<f64>>,
    thread: Option<JoinHandle<()>>,
}

impl Load {
    /// So many requests a second for the pods with these labels: `app=web`.
    #[must_use]
    pub fn start(plane: &ControlPlane, (namespace, labels): (&str, &str), requests: f64) -> Self {
        let api = plane.api().clone();
        let pods = format!("/api/v1/namespaces/{namespace}/pods");
        let selected = format!("{pods}?labelSelector={}", labels.replace('=', "%3D"));
        let (totals, changed) = channel();
        let thread = std::thread::spawn(move || {
            let mut total = requests;
            loop {
                // An API server that is away is asked again, as a load balancer does.
                let _ = share(&api, &pods, &selected, total);
                match changed.recv_timeout(LOOK_INTERVAL) {
                    Ok(new) => total = new,
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        });
        Self {
            totals: Some(totals),
            thread: Some(thread),
        }
    }

    /// Other requests a second from now on.
    pub fn set(&self, requests: f64) {
        if let Some(totals) = &self.totals {
            // The thread lives as long as this.
            let _ = totals.send(requests);
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.totals = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn share(api: &ApiClient, pods: &str, selected: &str, total: f64) -> Result<(), Error> {
    let found = api.get(selected)?;
    let all = found["items"].as_array().map_or(&[][..], Vec::as_slice);
    let ready = all.iter().filter(|pod| is_ready(pod)).count().max(1);
    #[expect(clippy::cast_precision_loss, reason = "a few pods")]
    let each = total / ready as f64;
    for pod in all {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let share = if is_ready(pod) { each } else { 0.0 };
        let share = format!("{share:.3}");
        if pod["metadata"]["annotations"][ANNOTATION] != json!(share) {
            let patch = json!({"metadata": {"annotations": {ANNOTATION: share}}});
            api.merge(&format!("{pods}/{name}"), &patch)?;
        }
    }
    Ok(())
}

fn is_ready(pod: &Value) -> bool {
    let conditions = pod["status"]["conditions"].as_array();
    let is_true = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
    pod["metadata"]["deletionTimestamp"].is_null() && conditions.into_iter().flatten().any(is_true)
}
