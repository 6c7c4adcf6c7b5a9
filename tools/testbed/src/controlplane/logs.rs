//! The logs of simulated pods. KWOK serves them from two files, as a kubelet would.

use std::path::Path;

use serde_json::json;

use super::ControlPlane;
use crate::error::Error;

/// The log of every container, and that of its previous run.
pub(super) const FILES: [&str; 2] = ["pods.log", "pods-previous.log"];

/// For KWOK's configuration file.
pub(super) fn configuration(dir: &Path) -> String {
    let [current, previous] = FILES.map(|file| dir.join(file));
    let logs = json!({
        "apiVersion": "kwok.x-k8s.io/v1alpha1",
        "kind": "ClusterLogs",
        "metadata": {"name": "all"},
        "spec": {"logs": [{"logsFile": current, "previousLogsFile": previous}]},
    });
    format!("{logs}\n")
}

impl ControlPlane {
    /// From now on, the API server gives these lines as the log of every container, and of its previous run.
    ///
    /// # Errors
    /// `File` or `Refused` if it cannot be set up.
    pub fn serve_logs(&self, current: &[&str], previous: &[&str]) -> Result<(), Error> {
        for (file, lines) in FILES.iter().zip([current, previous]) {
            let lines = lines
                .iter()
                .map(|line| format!("2026-01-31T18:00:00.000000000Z stdout F {line}\n"));
            let path = self.dir.join(file);
            std::fs::write(&path, String::from_iter(lines)).map_err(Error::file("write", &path))?;
        }
        let port = self.numbers.kwok;
        self.relay_to(port)?;
        let status = json!({"status": {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
        }});
        for node in crate::fleet::list(&self.api.get("/api/v1/nodes")?["items"]) {
            let name = node["metadata"]["name"].as_str().unwrap_or_default();
            self.api
                .merge(&format!("/api/v1/nodes/{name}/status"), &status)?;
        }
        Ok(())
    }
}
