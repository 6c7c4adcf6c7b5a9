//! The dashboard without a browser: a client that keeps cookies, and a member with very many targets.

use crate::{Error, GitServer, HttpOptions, Installation, InstallationOptions};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

/// Time for an answer or an event, also while builds share the machine.
const ANSWER_BOUND: Duration = Duration::from_secs(60);
const HEAD: &str = "---\napiVersion: regraft.dev/v1alpha1\n";

/// One person's cookies and CSRF token. Like a browser, it sends its cookies to every port. It follows no redirect.
#[derive(Clone, Debug)]
pub struct Visitor {
    agent: ureq::Agent,
    cookies: BTreeMap<String, String>,
    csrf: String,
}

/// An answer of any status.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub text: String,
    headers: ureq::http::HeaderMap,
}

/// An open `/api/stream`.
#[derive(Debug)]
pub struct Events(BufReader<TcpStream>);

/// One member whose applications all run in the same many clusters. It reaches none of them.
#[derive(Debug)]
pub struct Crowd {
    /// The member.
    pub installation: Installation,
    _git: GitServer,
}

impl Default for Visitor {
    fn default() -> Self {
        let config = ureq::Agent::config_builder()
            .proxy(None)
            .max_redirects(0)
            .max_idle_connections(0)
            .http_status_as_error(false)
            .timeout_global(Some(ANSWER_BOUND));
        Self {
            agent: config.build().into(),
            cookies: BTreeMap::new(),
            csrf: String::new(),
        }
    }
}

impl Visitor {
    /// Reads a URL.
    ///
    /// # Errors
    /// `Request` when there is no answer.
    pub fn get(&mut self, url: &str) -> Result<Reply, Error> {
        self.send(url, None)
    }

    /// Posts JSON, with the CSRF token of the last answer that had one.
    ///
    /// # Errors
    /// `Request` when there is no answer.
    pub fn post(&mut self, url: &str, body: &Value) -> Result<Reply, Error> {
        self.send(url, Some(("application/json", body.to_string())))
    }

    /// Posts a form whose fields are already encoded.
    ///
    /// # Errors
    /// `Request` when there is no answer.
    pub fn submit(&mut self, url: &str, form: String) -> Result<Reply, Error> {
        self.send(url, Some(("application/x-www-form-urlencoded", form)))
    }

    /// Does what the page does with the link that `regraft dashboard` prints.
    ///
    /// # Errors
    /// `Request` when there is no answer.
    pub fn open_link(&mut self, link: &str) -> Result<Reply, Error> {
        let (member, secret) = link.trim().split_once("/sign-in#link=").unwrap_or_default();
        self.post(&format!("{member}/api/sign-in"), &json!({"link": secret}))
    }

    /// Opens the stream of the member at `http://HOST:PORT`.
    ///
    /// # Errors
    /// `Request` when there is no connection.
    pub fn events(&self, member: &str) -> Result<Events, Error> {
        let (host, cookies) = (member.trim_start_matches("http://"), self.cookie_line());
        let opening = || {
            let mut stream = TcpStream::connect(host)?;
            stream.set_read_timeout(Some(ANSWER_BOUND))?;
            let head =
                format!("GET /api/stream HTTP/1.1\r\nHost: {host}\r\nCookie: {cookies}\r\n\r\n");
            stream.write_all(head.as_bytes())?;
            Ok(Events(BufReader::new(stream)))
        };
        opening().map_err(no_answer("GET", "/api/stream"))
    }

    /// Posts a body of this type, or reads.
    fn send(&mut self, url: &str, body: Option<(&str, String)>) -> Result<Reply, Error> {
        let method = if body.is_some() { "POST" } else { "GET" };
        let asking = || -> Result<Reply, ureq::Error> {
            let cookies = self.cookie_line();
            let answer = match body {
                None => self.agent.get(url).header("cookie", cookies).call(),
                Some((kind, body)) => (self.agent.post(url))
                    .header("cookie", cookies)
                    .header("x-regraft-csrf", &self.csrf)
                    .content_type(kind)
                    .send(body),
            };
            let (head, mut body) = answer?.into_parts();
            Ok(Reply {
                status: head.status.as_u16(),
                text: body.read_to_string()?,
                headers: head.headers,
            })
        };
        let reply = asking().map_err(std::io::Error::other);
        let reply = reply.map_err(no_answer(method, url))?;
        let lines = reply.headers.get_all("set-cookie").into_iter();
        let pairs = lines.filter_map(|it| it.to_str().ok()?.split(';').next()?.split_once('='));
        let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        self.cookies.extend(pairs);
        self.cookies.retain(|_, value| !value.is_empty());
        if let Some(csrf) = reply.json()["csrf"].as_str() {
            csrf.clone_into(&mut self.csrf);
        }
        Ok(reply)
    }

    fn cookie_line(&self) -> String {
        let pairs = self.cookies.iter();
        let pairs: Vec<String> = pairs.map(|(name, it)| format!("{name}={it}")).collect();
        pairs.join("; ")
    }
}

impl Reply {
    /// The body; `Null` if it is not JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_default()
    }

    /// The first header of this name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

impl Events {
    /// The name and the data of the next event.
    ///
    /// # Errors
    /// `Request` when the stream ends, or stays silent.
    pub fn receive(&mut self) -> Result<(String, Value), Error> {
        let mut name = String::new();
        // Each event is one chunk, so the sizes of chunks lie on lines of their own.
        for line in (&mut self.0).lines() {
            let line = line.map_err(no_answer("GET", "/api/stream"))?;
            match line.split_once(": ") {
                Some(("event", it)) => it.clone_into(&mut name),
                Some(("data", it)) => return Ok((name, it.parse().unwrap_or_default())),
                _ => {}
            }
        }
        let ended = std::io::ErrorKind::UnexpectedEof.into();
        Err(no_answer("GET", "/api/stream")(ended))
    }
}

impl Crowd {
    /// Starts it in `dir`, with the applications `app-00` and so on, and the clusters `edge-00` and so on.
    ///
    /// # Errors
    /// The first thing that did not start.
    pub fn start(dir: &Path, applications: u32, clusters: u32) -> Result<Self, Error> {
        write_repository(&dir.join("files"), applications, clusters)?;
        let git = GitServer::http(dir, HttpOptions::default())?;
        git.seed(&dir.join("files"))?;
        let options = InstallationOptions {
            members: 1,
            repository: git.url(),
            credentials: None,
            poll_interval_s: 30,
            clusters: BTreeMap::new(),
            log_level: "error".to_owned(),
        };
        let mut installation = Installation::start(&dir.join("regraft"), &options)?;
        installation.wait_leader(ANSWER_BOUND)?;
        Ok(Self {
            installation,
            _git: git,
        })
    }
}

fn write_repository(folder: &Path, applications: u32, clusters: u32) -> Result<(), Error> {
    let write = |folder: &Path, file: &str, text: String| {
        std::fs::create_dir_all(folder).map_err(Error::file("create", folder))?;
        let file = folder.join(file);
        std::fs::write(&file, text).map_err(Error::file("write", &file))
    };
    let configuration = folder.join(".regraft");
    let clusters: Vec<String> = (0..clusters).map(|it| format!("edge-{it:02}")).collect();
    let cluster = |name: &String| format!("{HEAD}kind: Cluster\nmetadata: {{name: {name}}}\n");
    let text = clusters.iter().map(cluster).collect();
    write(&configuration, "clusters.yaml", text)?;
    let clusters = clusters.join(", ");
    for name in (0..applications).map(|it| format!("app-{it:02}")) {
        let spec = format!("{{path: apps/{name}, namespace: shop, clusters: [{clusters}]}}");
        let text = format!("{HEAD}kind: Application\nmetadata: {{name: {name}}}\nspec: {spec}\n");
        write(&configuration, &format!("{name}.yaml"), text)?;
        let text = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n");
        write(&folder.join("apps").join(name), "settings.yaml", text)?;
    }
    Ok(())
}

fn no_answer(method: &str, url: &str) -> impl FnOnce(std::io::Error) -> Error {
    let (method, path) = (method.to_owned(), url.to_owned());
    |source| Error::Request {
        method,
        path,
        source,
    }
}
