//! A real blackbox exporter, with the module `http_2xx`.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};

/// A tenth of a second on an idle machine.
const READY_BOUND: Duration = Duration::from_secs(60);

/// A running exporter. Dropping it ends it.
#[derive(Debug)]
pub struct BlackboxExporter {
    _process: Process,
    port: Port,
}

impl BlackboxExporter {
    /// Starts one in a folder below `dir`. It sends each request to the HTTP proxy at the URL `proxy`, so a check may name any
    /// host, and still stays on loopback.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path, proxy: &str) -> Result<Self, Error> {
        let binary = Binary::BlackboxExporter.path()?;
        let dir = dir.join("blackbox-exporter");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let http = json!({"proxy_url": proxy, "skip_resolve_phase_with_proxy": true});
        let modules = json!({"modules": {"http_2xx": {"prober": "http", "http": http}}});
        let config = dir.join("config.yaml");
        std::fs::write(&config, modules.to_string()).map_err(Error::file("write", &config))?;
        let port = Port::reserve()?;
        let program = Program::new(binary).args([
            format!("--config.file={}", config.display()),
            format!("--web.listen-address=127.0.0.1:{}", port.number()),
        ]);
        let mut process = Process::start("blackbox-exporter", &program, &dir.join("log"))?;
        process.wait_listening(port.number(), READY_BOUND)?;
        Ok(Self {
            _process: process,
            port,
        })
    }

    /// A job for Prometheus, with the labels that the Prometheus operator gives a Probe of static targets.
    #[must_use]
    pub fn probe_job(&self, namespace: &str, name: &str, urls: &[&str]) -> Value {
        json!({
            "job_name": format!("probe/{namespace}/{name}"),
            "metrics_path": "/probe",
            "params": {"module": ["http_2xx"]},
            "static_configs": [{"targets": urls, "labels": {"namespace": namespace}}],
            "relabel_configs": [
                {"source_labels": ["__address__"], "target_label": "__param_target"},
                {"source_labels": ["__param_target"], "target_label": "instance"},
                {"target_label": "__address__", "replacement": format!("127.0.0.1:{}", self.port.number())},
            ],
        })
    }
}
