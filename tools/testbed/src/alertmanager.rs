//! A real Alertmanager, alone: it gossips with nobody and notifies nobody.
//!
//! Expected flow: `start`, then `fire` and `silence` as Prometheus and people do; `alerts` gives what it has received.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use ureq::http::{Method, Request};

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};
use crate::wait;

/// A tenth of a second alone.
const READY_BOUND: Duration = Duration::from_secs(60);
/// A request that takes longer is a hanging server.
const ANSWER_BOUND: Duration = Duration::from_secs(30);
/// The start of the alerts that it is given here. It moves such a start of a silence to the present.
const LONG_AGO: &str = "2020-01-01T00:00:00Z";
/// The end of the alerts and silences that it is given here.
pub const FAR_AWAY: &str = "2100-01-01T00:00:00.000Z";

/// A running Alertmanager. Dropping it ends it.
#[derive(Debug)]
pub struct Alertmanager {
    process: Process,
    port: Port,
    dir: PathBuf,
}

impl Alertmanager {
    /// Starts one in a folder of its own below `dir`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        let port = Port::reserve()?;
        let dir = dir.join(format!("alertmanager-{}", port.number()));
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let process = launch(&dir, &port)?;
        let mut started = Self { process, port, dir };
        started.wait_ready()?;
        Ok(started)
    }

    /// Where it listens.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port.number())
    }

    /// Ends it. It saves its silences, and forgets its alerts.
    pub fn stop(&mut self) {
        self.process.stop();
    }

    /// Starts it again, at the same URL.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn restart(&mut self) -> Result<(), Error> {
        self.stop();
        self.process = launch(&self.dir, &self.port)?;
        self.wait_ready()
    }

    /// The alerts that have not ended, as `GET /api/v2/alerts` gives them.
    ///
    /// # Errors
    /// `Request`, `Refused` or `Unreadable`.
    pub fn alerts(&self) -> Result<Vec<Value>, Error> {
        let alerts = self.call(Method::GET, "/api/v2/alerts", None)?;
        Ok(alerts.as_array().cloned().unwrap_or_default())
    }

    /// Sends an alert that lasts until [`FAR_AWAY`].
    ///
    /// # Errors
    /// As [`Self::alerts`].
    pub fn fire(&self, labels: &Value, annotations: &Value) -> Result<(), Error> {
        self.send(&json!({
            "labels": labels,
            "annotations": annotations,
            "startsAt": LONG_AGO,
            "endsAt": FAR_AWAY,
        }))
    }

    /// Fires an alert that begins now.
    ///
    /// # Errors
    /// As [`Self::alerts`].
    pub fn begin(&self, labels: &Value) -> Result<(), Error> {
        self.send(&json!({"labels": labels}))
    }

    /// Ends an alert.
    ///
    /// # Errors
    /// As [`Self::alerts`].
    pub fn resolve(&self, labels: &Value) -> Result<(), Error> {
        self.send(&json!({"labels": labels, "endsAt": LONG_AGO}))
    }

    fn send(&self, alert: &Value) -> Result<(), Error> {
        let sent = self.call(Method::POST, "/api/v2/alerts", Some(json!([alert])));
        sent.map(drop)
    }

    /// Creates a silence that lasts until [`FAR_AWAY`], and gives its id. A matcher is a label, one of `=`, `!=`, `=~` and
    /// `!~`, and a value.
    ///
    /// # Errors
    /// As [`Self::alerts`].
    pub fn silence(
        &self,
        matchers: &[(&str, &str, &str)],
        author: &str,
        comment: &str,
    ) -> Result<String, Error> {
        let matchers = matchers.iter().map(|(name, operator, value)| {
            let (is_equal, is_regex) = (operator.starts_with('='), operator.ends_with('~'));
            json!({"name": name, "value": value, "isEqual": is_equal, "isRegex": is_regex})
        });
        let silence = json!({
            "matchers": matchers.collect::<Vec<_>>(),
            "startsAt": LONG_AGO,
            "endsAt": FAR_AWAY,
            "createdBy": author,
            "comment": comment,
        });
        let answer = self.call(Method::POST, "/api/v2/silences", Some(silence))?;
        Ok(answer["silenceID"].as_str().unwrap_or_default().to_owned())
    }

    /// Ends a silence now.
    ///
    /// # Errors
    /// As [`Self::alerts`].
    pub fn expire(&self, silence: &str) -> Result<(), Error> {
        let path = format!("/api/v2/silence/{silence}");
        self.call(Method::DELETE, &path, None).map(drop)
    }

    /// An empty answer is `null`.
    fn call(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, Error> {
        let exchange = || {
            let config = ureq::Agent::config_builder().proxy(None);
            let config = config.http_status_as_error(false);
            let agent = config
                .timeout_global(Some(ANSWER_BOUND))
                .build()
                .new_agent();
            let request = Request::builder()
                .method(&method)
                .uri(format!("{}{path}", self.url()))
                .header("content-type", "application/json");
            let mut answer = match body {
                Some(body) => agent.run(request.body(body.to_string())?)?,
                None => agent.run(request.body(())?)?,
            };
            Ok::<_, ureq::Error>((answer.status(), answer.body_mut().read_to_string()?))
        };
        let (status, body) = exchange().map_err(|source| Error::Request {
            method: method.to_string(),
            path: path.to_owned(),
            source: std::io::Error::other(source),
        })?;
        if !status.is_success() {
            return Err(Error::Refused {
                method: method.to_string(),
                path: path.to_owned(),
                status: status.as_u16(),
                body,
            });
        }
        let text = if body.is_empty() { "null" } else { &body };
        serde_json::from_str(text).map_err(|error| Error::Unreadable {
            what: format!("{method} {path}"),
            detail: error.to_string(),
        })
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        wait::until("Alertmanager is ready", READY_BOUND, || {
            if let Err(ended) = self.process.check() {
                return Ok(Err(ended));
            }
            let alerts = self.alerts().map_err(|error| format!("{error:?}"));
            alerts.map(|_| Ok(()))
        })?
    }
}

fn launch(dir: &Path, port: &Port) -> Result<Process, Error> {
    let link = Binary::Alertmanager.path()?;
    let binary = link.canonicalize().map_err(Error::file("find", &link))?;
    // JSON is YAML.
    let routes = json!({"route": {"receiver": "nobody"}, "receivers": [{"name": "nobody"}]});
    let config = dir.join("alertmanager.json");
    std::fs::write(&config, routes.to_string()).map_err(Error::file("write", &config))?;
    let program = Program::new(&binary)
        // It finds its templates from its own folder.
        .current_dir(binary.with_file_name(""))
        .args([
            format!("--config.file={}", config.display()),
            format!("--storage.path={}", dir.join("data").display()),
            format!("--web.listen-address=127.0.0.1:{}", port.number()),
            "--cluster.listen-address=".to_owned(),
            "--log.level=warn".to_owned(),
        ]);
    Process::start("alertmanager", &program, &dir.join("log"))
}
