//! A real Spring Boot program, `tests/spring`, with Actuator and the starter for OpenTelemetry.

use std::path::Path;
use std::time::Duration;

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};

/// Five seconds on an idle machine.
const READY_BOUND: Duration = Duration::from_secs(120);
/// A small heap and the quick compiler: it starts sooner, and serves a few requests.
const JAVA_OPTIONS: [&str; 3] = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

/// A running program. Dropping it ends it.
#[derive(Debug)]
pub struct SpringBoot {
    _process: Process,
    port: Port,
    agent: ureq::Agent,
}

impl SpringBoot {
    /// Starts one as a pod, with its log in `dir`. It pushes its metrics to `otlp_url` every second.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(
        dir: &Path,
        (namespace, pod): (&str, &str),
        otlp_url: &str,
    ) -> Result<Self, Error> {
        let (folder, port) = (Binary::Spring.path()?, Port::reserve()?);
        let attribute = |name: &str, value: &str| {
            format!("--management.opentelemetry.resource-attributes.{name}={value}")
        };
        let program = Program::new("java")
            .current_dir(dir)
            .args(JAVA_OPTIONS)
            .args([
                "-cp".to_owned(),
                format!("{0}/classes:{0}/*", folder.display()),
                "shop.Shop".to_owned(),
                "--server.address=127.0.0.1".to_owned(),
                format!("--server.port={}", port.number()),
                "--management.endpoints.web.exposure.include=health,prometheus".to_owned(),
                format!("--management.otlp.metrics.export.url={otlp_url}"),
                "--management.otlp.metrics.export.step=1s".to_owned(),
                attribute("k8s.namespace.name", namespace),
                attribute("k8s.pod.name", pod),
                attribute("service.instance.id", pod),
            ]);
        let mut process = Process::start("spring", &program, &dir.join("spring.log"))?;
        process.wait_listening(port.number(), READY_BOUND)?;
        let agent = ureq::Agent::config_builder()
            .proxy(None)
            .http_status_as_error(false);
        Ok(Self {
            _process: process,
            port,
            agent: agent.build().into(),
        })
    }

    /// `HOST:PORT` of its server.
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port.number())
    }

    /// Sends it a request, and gives the status. `/orders/500` answers with that one.
    ///
    /// # Errors
    /// `Request` if no answer comes.
    pub fn visit(&self, path: &str) -> Result<u16, Error> {
        let request = self.agent.get(format!("http://{}{path}", self.address()));
        let response = request.call().map_err(|source| Error::Request {
            method: "GET".to_owned(),
            path: path.to_owned(),
            source: std::io::Error::other(source),
        })?;
        Ok(response.status().as_u16())
    }
}
