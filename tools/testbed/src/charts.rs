//! A server of charts on loopback: a Helm repository and an OCI registry in one.

use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

/// A client that sends no request for this long is broken.
const PATIENCE: Duration = Duration::from_secs(30);
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// Serves until it is dropped.
pub struct ChartServer {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    thread: Option<JoinHandle<()>>,
}

/// A request that the server received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// With its query.
    pub path: String,
    /// The header; empty without one.
    pub authorization: String,
}

/// An answer of the server.
#[derive(Clone, Debug)]
pub enum Answer {
    /// Status 200 with a body.
    Body(Vec<u8>),
    /// A status, one header line and a body.
    Full(u16, String, Vec<u8>),
    /// The connection stays open and silent.
    Never,
}

type Rule = Box<dyn Fn(&Request) -> Option<Answer> + Send>;

#[derive(Default)]
struct State {
    files: BTreeMap<String, Vec<u8>>,
    /// Digests by chart and version.
    charts: BTreeMap<String, BTreeMap<String, String>>,
    rule: Option<Rule>,
    requests: Vec<Request>,
    /// The paths that regraft has asked for.
    of_regraft: Vec<String>,
    silent: Vec<TcpStream>,
    is_stopped: bool,
}

impl ChartServer {
    /// Starts one without charts.
    ///
    /// # Errors
    /// No port can be bound.
    pub fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let thread = std::thread::spawn(move || {
            let streams = listener.incoming().flatten();
            for stream in streams.take_while(|_| !locked(&shared).is_stopped) {
                // A client may hang up at any time.
                let _ = serve(stream, &shared);
            }
        });
        Ok(Self {
            address,
            state,
            thread: Some(thread),
        })
    }

    /// Its URL without a path.
    #[must_use]
    pub fn origin(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The URL of the Helm repository.
    #[must_use]
    pub fn http_url(&self) -> String {
        format!("http://{}/charts", self.address)
    }

    /// The URL of the same charts in the registry.
    #[must_use]
    pub fn oci_url(&self) -> String {
        format!("oci://{}/charts", self.address)
    }

    /// Packages files with a `Chart.yaml`, and adds or replaces that version.
    ///
    /// # Errors
    /// A path does not fit into an archive.
    pub fn publish(&self, name: &str, version: &str, files: &[(&str, &str)]) -> io::Result<()> {
        let chart = format!("apiVersion: v2\nname: {name}\nversion: {version}\n");
        let files = [&[("Chart.yaml", chart.as_str())], files].concat();
        locked(&self.state).add(name, version, archive(name, &files)?);
        Ok(())
    }

    /// Adds a packaged chart.
    pub fn publish_archive(&self, name: &str, version: &str, archive: Vec<u8>) {
        locked(&self.state).add(name, version, archive);
    }

    /// Stores files below the folder `name` as the artifact `name:latest`, as `flux push artifact` does.
    ///
    /// # Errors
    /// A path does not fit into an archive.
    pub fn push_artifact(
        &self,
        name: &str,
        files: &[(&str, &str)],
        annotations: &Value,
    ) -> io::Result<()> {
        let digest = |bytes: &[u8]| format!("sha256:{}", HEXLOWER.encode(&Sha256::digest(bytes)));
        let (registry, layer) = (format!("/v2/charts/{name}"), archive(name, files)?);
        let part = |kind: &str, bytes: &[u8]| json!({"mediaType": format!("application/vnd.cncf.flux.{kind}"), "digest": digest(bytes), "size": bytes.len()});
        let manifest = json!({
            "schemaVersion": 2,
            "config": part("config.v1+json", b"{}"),
            "layers": [part("content.v1.tar+gzip", &layer)],
            "annotations": annotations,
        });
        let manifest = manifest.to_string().into_bytes();
        locked(&self.state).files.extend([
            ("/v2/".to_owned(), Vec::new()),
            (
                format!("{registry}/blobs/{}", digest(b"{}")),
                b"{}".to_vec(),
            ),
            (format!("{registry}/blobs/{}", digest(&layer)), layer),
            (format!("{registry}/manifests/latest"), manifest.clone()),
            (
                format!("{registry}/manifests/{}", digest(&manifest)),
                manifest,
            ),
        ]);
        Ok(())
    }

    /// Lets a rule answer first from now on, and closes silent connections.
    pub fn answer(&self, rule: impl Fn(&Request) -> Option<Answer> + Send + 'static) {
        let mut state = locked(&self.state);
        state.rule = Some(Box::new(rule));
        state.silent.clear();
    }

    /// Serves a text below [`Self::http_url`].
    pub fn serve_file(&self, path: &str, text: &str) {
        locked(&self.state)
            .files
            .insert(format!("/charts/{path}"), text.into());
    }

    /// All paths that regraft has asked for.
    #[must_use]
    pub fn requests_of_regraft(&self) -> Vec<String> {
        locked(&self.state).of_regraft.clone()
    }

    /// The requests since the last call.
    #[must_use]
    pub fn requests(&self) -> Vec<Request> {
        std::mem::take(&mut locked(&self.state).requests)
    }
}

impl Drop for ChartServer {
    fn drop(&mut self) {
        locked(&self.state).is_stopped = true;
        if let (Ok(_), Some(thread)) = (TcpStream::connect(self.address), self.thread.take()) {
            let _ = thread.join();
        }
    }
}

impl State {
    fn add(&mut self, name: &str, version: &str, archive: Vec<u8>) {
        let digest = HEXLOWER.encode(&Sha256::digest(&archive));
        let versions = self.charts.entry(name.to_owned()).or_default();
        versions.insert(version.to_owned(), digest.clone());
        let tags: Vec<String> = versions.keys().map(|it| it.replace('+', "_")).collect();
        let mut index = "apiVersion: v1\nentries:\n".to_owned();
        for (name, versions) in &self.charts {
            index += &format!("  {name}:\n");
            for (version, digest) in versions {
                let urls = [format!("{name}-{version}.tgz")];
                let entry =
                    json!({"name": name, "version": version, "digest": digest, "urls": urls});
                index += &format!("  - {entry}\n");
            }
        }
        let address = |text: &str| format!("sha256:{}", HEXLOWER.encode(&Sha256::digest(text)));
        let config = json!({"mediaType": "application/vnd.cncf.helm.config.v1+json", "digest": address("{}"), "size": 2});
        let manifest = json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [{
            "mediaType": "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
            "size": archive.len(),
            "digest": format!("sha256:{digest}"),
        }]});
        let (registry, tag) = (format!("/v2/charts/{name}"), version.replace('+', "_"));
        self.files.extend([
            ("/v2/".to_owned(), Vec::new()),
            (format!("{registry}/blobs/{}", address("{}")), "{}".into()),
            (
                format!("{registry}/manifests/{}", address(&manifest.to_string())),
                manifest.to_string().into(),
            ),
            ("/charts/index.yaml".to_owned(), index.into_bytes()),
            (format!("/charts/{name}-{version}.tgz"), archive.clone()),
            (format!("{registry}/blobs/sha256:{digest}"), archive),
            (
                format!("{registry}/manifests/{tag}"),
                manifest.to_string().into_bytes(),
            ),
            (
                format!("{registry}/tags/list"),
                json!({"tags": tags}).to_string().into_bytes(),
            ),
        ]);
    }
}

fn archive(folder: &str, files: &[(&str, &str)]) -> io::Result<Vec<u8>> {
    let packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let mut archive = tar::Builder::new(packed);
    for (path, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, format!("{folder}/{path}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()
}

fn serve(mut stream: TcpStream, state: &Mutex<State>) -> io::Result<()> {
    stream.set_read_timeout(Some(PATIENCE))?;
    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
    let lines: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let mut headers = lines.iter().filter_map(|line| line.split_once(": "));
    let authorization = headers.find(|(name, _)| name.eq_ignore_ascii_case("authorization"));
    let path = lines.first().and_then(|line| line.split(' ').nth(1));
    let request = Request {
        path: path.unwrap_or_default().to_owned(),
        authorization: authorization.map_or("", |(_, value)| value).to_owned(),
    };
    let mut state = locked(state);
    let file = request.path.split('?').next().unwrap_or_default();
    let ruled = state.rule.as_ref().and_then(|rule| rule(&request));
    let answer = ruled.or_else(|| state.files.get(file).cloned().map(Answer::Body));
    if lines
        .iter()
        .any(|line| line.to_lowercase().starts_with("user-agent: regraft"))
    {
        state.of_regraft.push(request.path.clone());
    }
    let is_manifest = request.path.contains("/manifests/");
    state.requests.push(request);
    let (status, header, body) = match answer {
        Some(Answer::Body(body)) if is_manifest => {
            let digest = HEXLOWER.encode(&Sha256::digest(&body));
            (
                200,
                format!("Content-Type: {MANIFEST}\r\nDocker-Content-Digest: sha256:{digest}\r\n"),
                body,
            )
        }
        Some(Answer::Body(body)) => (200, String::new(), body),
        Some(Answer::Full(status, header, body)) => (status, header + "\r\n", body),
        Some(Answer::Never) => {
            state.silent.push(stream);
            return Ok(());
        }
        None => (404, String::new(), Vec::new()),
    };
    drop(state);
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status} -\r\n{header}Content-Length: {length}\r\nConnection: close\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    stream.write_all(&body)
}

fn locked(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
