//! A Prometheus that collects the metrics of simulated pods.
//!
//! Expected flow: `start`, seconds later `query` gives values; `publish` makes it a Service of its cluster, as real ones
//! are. With a [`Past`] it starts with a history.

use std::path::Path;
use std::time::Duration;

use serde_json::json;

use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::past::Past;
use crate::ports::Port;
use crate::process::{self, Process, Program};
use crate::wait;

/// Half a second alone; a long history is opened block by block.
const READY_BOUND: Duration = Duration::from_secs(60);
/// The labels that Prometheus' chart gives its Service.
const LABELS: [(&str, &str); 2] = [
    ("app.kubernetes.io/name", "prometheus"),
    ("app.kubernetes.io/component", "server"),
];

/// A running Prometheus. Dropping it ends it.
#[derive(Debug)]
pub struct Prometheus {
    process: Process,
    program: Program,
    port: Port,
    agent: ureq::Agent,
}

impl Prometheus {
    /// Starts one in a folder below `dir` that looks at all nodes of a control plane every `interval`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(
        dir: &Path,
        plane: &ControlPlane,
        interval: Duration,
        past: Option<&Past>,
    ) -> Result<Self, Error> {
        let dir = dir.join(format!("prometheus-{}", plane.name()));
        Self::start_remembering(&dir, &configuration(plane, interval), past)
    }

    /// Starts and [publishes](Self::publish) one that knows some days of these Deployments, each with two pods.
    ///
    /// # Errors
    /// As [`Self::start`] and [`Self::publish`].
    pub fn start_knowing<'a>(
        (dir, plane): (&Path, &ControlPlane),
        (days, interval): (u64, Duration),
        deployments: impl IntoIterator<Item = (&'a str, &'a str)>,
        requests_per_pod: f64,
    ) -> Result<Self, Error> {
        let past = Past::of(Duration::from_hours(24 * days), Duration::from_mins(1));
        let past = deployments.into_iter().fold(past, |past, name| {
            past.deployment(name, 2, requests_per_pod)
        });
        let started = Self::start(dir, plane, interval, Some(&past))?;
        started.publish(plane).map(|()| started)
    }

    /// Starts one with any configuration and a history, in the folder `dir`.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_remembering(
        dir: &Path,
        configuration: &str,
        past: Option<&Past>,
    ) -> Result<Self, Error> {
        if let Some(past) = past {
            remember(&past.text(), dir)?;
        }
        Self::start_configured(dir, configuration)
    }

    /// Starts one that scrapes nothing, and serves these samples in the text format of OpenMetrics.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_serving(dir: &Path, samples: &str) -> Result<Self, Error> {
        remember(samples, dir)?;
        Self::start_configured(dir, "{}")
    }

    /// Starts one with any configuration, in the folder `dir`.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_configured(dir: &Path, configuration: &str) -> Result<Self, Error> {
        Self::launch(Program::new(Binary::Prometheus.path()?), dir, configuration)
    }

    /// Starts a Prometheus 3 that also takes OTLP. `samples` are its history, in the text format of OpenMetrics.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_version_3(
        dir: &Path,
        configuration: &str,
        samples: Option<&str>,
    ) -> Result<Self, Error> {
        if let Some(samples) = samples {
            remember(samples, dir)?;
        }
        let program = Program::new(Binary::Prometheus3.path()?);
        Self::launch(
            program.args(["--web.enable-otlp-receiver"]),
            dir,
            configuration,
        )
    }

    fn launch(program: Program, dir: &Path, configuration: &str) -> Result<Self, Error> {
        let data = dir.join("data");
        std::fs::create_dir_all(&data).map_err(Error::file("create", &data))?;
        let config = dir.join("prometheus.json");
        std::fs::write(&config, configuration).map_err(Error::file("write", &config))?;
        let port = Port::reserve()?;
        let program = program.args([
            format!("--config.file={}", config.display()),
            format!("--storage.tsdb.path={}", data.display()),
            "--storage.tsdb.retention.time=60d".to_owned(),
            format!("--web.listen-address=127.0.0.1:{}", port.number()),
            "--log.level=warn".to_owned(),
        ]);
        // Idle threads of Go's scheduler spin after each query.
        let program = program.env("GOMAXPROCS", "1");
        let process = Process::start("prometheus", &program, &dir.join("log"))?;
        let agent = ureq::Agent::config_builder().proxy(None).build().into();
        let mut started = Self {
            process,
            program,
            port,
            agent,
        };
        started.wait_ready()?;
        Ok(started)
    }

    /// Ends it, and keeps its port and its data.
    pub fn stop(&mut self) {
        self.process.stop();
    }

    /// Starts it again after [`Self::stop`].
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_again(&mut self) -> Result<(), Error> {
        self.process = Process::start("prometheus", &self.program, self.process.log())?;
        self.wait_ready()
    }

    /// Where it listens.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port.number())
    }

    /// Makes it a Service of a cluster, with the labels by which others find it.
    ///
    /// # Errors
    /// As [`ControlPlane::publish`].
    pub fn publish(&self, plane: &ControlPlane) -> Result<(), Error> {
        let labels = json!(std::collections::BTreeMap::from(LABELS));
        let name = ("monitoring", "prometheus-server");
        plane.publish(name, &labels, self.port.number())
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        let mut ended = None;
        wait::until("Prometheus is ready", READY_BOUND, || {
            if let Err(error) = self.process.check() {
                ended = Some(error);
                return Ok(());
            }
            let ready = self.get("/-/ready", &[]);
            ready.map(drop).map_err(|error| format!("{error:?}"))
        })?;
        ended.map_or(Ok(()), Err)
    }

    /// Makes a call of its HTTP API, and gives the answer.
    ///
    /// # Errors
    /// `Request`, also for any status but 200.
    pub fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<String, Error> {
        let asking = || {
            let request = self.agent.get(format!("{}{path}", self.url()));
            let request = request.query_pairs(query.iter().copied());
            request.call()?.body_mut().read_to_string()
        };
        asking().map_err(|source| Error::Request {
            method: "GET".to_owned(),
            path: path.to_owned(),
            source: std::io::Error::other(source),
        })
    }
}

/// JSON is YAML.
fn configuration(plane: &ControlPlane, interval: Duration) -> String {
    let interval = format!("{}ms", interval.as_millis());
    json!({
        "global": {"scrape_interval": interval, "scrape_timeout": interval},
        "scrape_configs": [{
            "job_name": "nodes",
            "http_sd_configs": [{"url": plane.targets_url(), "refresh_interval": "1s"}],
        }],
    })
    .to_string()
}

/// Writes a history into the data of a Prometheus that does not run yet.
fn remember(samples: &str, dir: &Path) -> Result<(), Error> {
    let data = &dir.join("data");
    std::fs::create_dir_all(data).map_err(Error::file("create", data))?;
    let text = dir.join("past.txt");
    std::fs::write(&text, samples).map_err(Error::file("write", &text))?;
    let program = Program::new(Binary::Promtool.path()?)
        .args(["tsdb", "create-blocks-from", "openmetrics", "--quiet"])
        // It reads the whole text again for each block.
        .args(["--max-block-duration=200h"])
        .args([&text, data]);
    process::run(&program).map(drop)
}
