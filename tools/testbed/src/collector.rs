//! A real OpenTelemetry Collector that turns the traces of OTLP/HTTP into span metrics for Prometheus.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};

/// A second on an idle machine.
const READY_BOUND: Duration = Duration::from_secs(60);

/// A running Collector. Dropping it ends it.
#[derive(Debug)]
pub struct Collector {
    _process: Process,
    otlp: Port,
    metrics: Port,
}

impl Collector {
    /// Starts one in a folder below `dir`. It flushes span metrics every second.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        let binary = Binary::Collector.path()?;
        let dir = dir.join("collector");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let (otlp, metrics) = (Port::reserve()?, Port::reserve()?);
        let config = dir.join("config.yaml");
        std::fs::write(&config, configuration(&otlp, &metrics).to_string())
            .map_err(Error::file("write", &config))?;
        let program = Program::new(binary).args([format!("--config=file:{}", config.display())]);
        let mut process = Process::start("collector", &program, &dir.join("log"))?;
        for port in [&metrics, &otlp] {
            process.wait_listening(port.number(), READY_BOUND)?;
        }
        Ok(Self {
            _process: process,
            otlp,
            metrics,
        })
    }

    /// The base URL of its OTLP/HTTP receiver. Traces go to `/v1/traces` below it.
    #[must_use]
    pub fn otlp_url(&self) -> String {
        format!("http://{}", address(&self.otlp))
    }

    /// `HOST:PORT` of its Prometheus exporter.
    #[must_use]
    pub fn metrics_address(&self) -> String {
        address(&self.metrics)
    }
}

fn configuration(otlp: &Port, metrics: &Port) -> Value {
    json!({
        "receivers": {"otlp": {"protocols": {"http": {"endpoint": address(otlp)}}}},
        "connectors": {"span_metrics": {"metrics_flush_interval": "1s"}},
        "exporters": {"prometheus": {"endpoint": address(metrics)}},
        "service": {
            // Its own metrics would take a fixed port.
            "telemetry": {"metrics": {"level": "none"}},
            "pipelines": {
                "traces": {"receivers": ["otlp"], "exporters": ["span_metrics"]},
                "metrics": {"receivers": ["span_metrics"], "exporters": ["prometheus"]},
            },
        },
    })
}

fn address(port: &Port) -> String {
    format!("127.0.0.1:{}", port.number())
}
