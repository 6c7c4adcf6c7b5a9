//! One way to an API server: by the credentials in a kubeconfig, or through the cluster's agent.

use crate::agent::Agents;
use crate::connection::KubeconfigSource;
use crate::error::{Error, chain};
use crate::kubeconfig::{from_file, read_token};
use crate::plugin;
use crate::proof::Proof;
use crate::reach::Reach;
use crate::request;
use http::StatusCode;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::Client;
use kube::client::ClientBuilder;
use serde_json::Value;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// A plugin is asked anew so long before what it gave ends: a few looks, and the plugin's own time.
const RENEW_BEFORE: SignedDuration = SignedDuration::from_secs(90);
/// Time for the server to say whether it takes credentials.
const ASK_WITHIN: Duration = Duration::from_secs(5);
/// Time to open a TCP and TLS connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A connection on which nothing was read for so long is dead: longer than the 290 s of a watch.
const READ_TIMEOUT: Duration = Duration::from_secs(310);

/// Where routes to a cluster come from.
#[derive(Clone)]
pub(crate) enum Source {
    Kubeconfig(KubeconfigSource),
    Agent {
        agents: Agents,
        /// The name in the agent's certificate.
        name: String,
        /// The only namespace that the agent may see.
        namespace: Option<String>,
    },
}

/// A way to the server.
#[derive(Clone)]
pub(crate) struct Route {
    /// Counts up with each other one.
    pub(crate) number: u64,
    pub(crate) client: Client,
    pub(crate) reach: Reach,
    pub(crate) proof: Proof,
    /// Whether the kubeconfig has `as` or `as-groups`.
    pub(crate) impersonates: bool,
    /// What it was read from, as it was then.
    pub(crate) files: Stamps,
}

/// Identifies the content of each file: when it was written, its size, its number on the disk.
pub(crate) type Stamps = Vec<(PathBuf, Option<(Option<SystemTime>, u64, u64)>)>;

/// How a route gives the server's answers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answers {
    Unpacked,
    /// Compressed, if the request asks for that.
    AsTheyCome,
}

/// What a server makes of credentials.
pub(crate) enum Reception {
    /// It takes them. With the UID of its `kube-system`.
    Taken(String),
    Refused,
    /// It says neither.
    Unknown(String),
}

impl Source {
    /// How much of the cluster may be seen.
    pub(crate) fn reach(&self) -> Reach {
        match self {
            Self::Kubeconfig(source) => Reach::new(source.namespace.as_ref()),
            Self::Agent { namespace, .. } => Reach::new(namespace.as_ref()),
        }
    }

    /// Why a connection failed. Without an answer, the proxy may be the cause, so the text names it.
    pub(crate) fn explain(&self, error: &Error) -> String {
        let mut reason = chain(error);
        if let Self::Kubeconfig(source) = self
            && error.is_interruption()
            && let Ok(config) = from_file(source)
            && let Some(proxy) = config.proxy_url
        {
            let server = config.cluster_url;
            reason.push_str(", through the proxy ");
            reason.push_str(regraft_outbound::Tunnel { proxy, server }.proxy_address());
        }
        reason
    }

    /// Its files as they are now.
    pub(crate) fn stamps(&self) -> Stamps {
        match self {
            Self::Kubeconfig(source) => stamped(source.files()),
            Self::Agent { .. } => Stamps::new(),
        }
    }
}

impl Route {
    pub(crate) async fn open(source: &Source, number: u64) -> Result<Self, Error> {
        match source {
            Source::Kubeconfig(source) => {
                let route = Self::direct(source, Answers::Unpacked).await?;
                Ok(Self { number, ..route })
            }
            Source::Agent { agents, name, .. } => Ok(Self {
                number,
                client: agents.client(name)?,
                reach: source.reach(),
                proof: Proof::of_agent(),
                impersonates: false,
                files: Stamps::new(),
            }),
        }
    }

    pub(crate) async fn direct(source: &KubeconfigSource, answers: Answers) -> Result<Self, Error> {
        // Before they are read: what changes meanwhile is read again.
        let files = stamped(source.files());
        let mut config = from_file(source)?;
        let given = plugin::replace(&mut config.auth_info).await?;
        let proof = Proof::of(&config.auth_info, given, &source.path);
        read_token(&mut config.auth_info)?;
        let user = &config.auth_info;
        let impersonates = user.impersonate.is_some() || user.impersonate_groups.is_some();
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        config.read_timeout = Some(READ_TIMEOUT);
        config.reset_reader_on_write = true;
        // Refusals pass unchanged: the caller knows what can wait.
        config.default_retry = false;
        // On loopback compressing costs both sides more than it saves.
        config.disable_compression |= answers == Answers::AsTheyCome
            || matches!(
                config.cluster_url.host(),
                Some("127.0.0.1" | "localhost" | "[::1]")
            );
        config.headers.push((
            http::header::USER_AGENT,
            http::HeaderValue::from_static(concat!("regraft/", env!("CARGO_PKG_VERSION"))),
        ));
        let builder = ClientBuilder::try_from(config).map_err(|error| Error::Client {
            reason: chain(&error),
        })?;
        Ok(Self {
            number: 0,
            client: builder.build(),
            reach: Reach::new(source.namespace.as_ref()),
            proof,
            impersonates,
            files,
        })
    }

    /// Whether the credentials of a plugin are about to expire.
    pub(crate) fn ends_soon(&self, now: Timestamp) -> bool {
        let ends = self.proof.given_until();
        ends.is_some_and(|ends| ends.duration_since(now) <= RENEW_BEFORE)
    }

    /// Whether one of its files has changed.
    pub(crate) fn is_outdated(&self) -> bool {
        stamped(self.files.iter().map(|(file, _)| file.clone())) != self.files
    }

    /// Asks the server who it is, to learn whether it answers.
    pub(crate) async fn ask(&self) -> Reception {
        let asking = async {
            let sign = self.reach.sign();
            let request = request::get(&self.reach.sign_path(), &sign)?;
            let failed = |error| Error::request("list", sign.clone(), error);
            let answer = self.client.send(request).await.map_err(failed)?;
            let status = answer.status();
            let bytes = answer.into_body().collect_bytes().await.map_err(failed)?;
            Ok::<_, Error>((status, bytes))
        };
        let (status, bytes) = match tokio::time::timeout(ASK_WITHIN, asking).await {
            Err(_elapsed) => {
                return Reception::Unknown("the API server does not answer".to_owned());
            }
            Ok(Err(error)) => return Reception::Unknown(error.to_string()),
            Ok(Ok(answer)) => answer,
        };
        if status == StatusCode::UNAUTHORIZED {
            return Reception::Refused;
        }
        let list: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let uid = list
            .pointer("/items/0/metadata/uid")
            .and_then(Value::as_str);
        match uid {
            Some(uid) => Reception::Taken(uid.to_owned()),
            None => Reception::Unknown(format!("the API server answers {status}")),
        }
    }
}

fn stamped(files: impl IntoIterator<Item = PathBuf>) -> Stamps {
    let stamp = |file: &PathBuf| {
        let known = std::fs::metadata(file).ok()?;
        Some((known.modified().ok(), known.size(), known.ino()))
    };
    let files = files.into_iter();
    files.map(|file| (file.clone(), stamp(&file))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::Connection;

    #[tokio::test]
    async fn a_proxy_that_is_down_is_named_without_its_password() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let closed = listener.local_addr().unwrap();
        drop(listener);
        let file = tempfile::NamedTempFile::new().unwrap();
        let kubeconfig = format!(
            "current-context: a\ncontexts: [{{name: a, context: {{cluster: a, user: a}}}}]\nusers: [{{name: a, user: {{}}}}]\n\
             clusters: [{{name: a, cluster: {{server: 'http://a.example', proxy-url: 'http://me:hunter2@{closed}'}}}}]"
        );
        std::fs::write(&file, kubeconfig).unwrap();
        let source = Source::Kubeconfig(KubeconfigSource {
            path: file.path().to_owned(),
            context: None,
            namespace: None,
        });
        let opened = Connection::open(&source, &std::sync::Arc::default()).await;
        let reason = source.explain(&opened.err().unwrap());
        let end = format!(", through the proxy {closed}");
        assert!(
            reason.ends_with(&end) && !reason.contains("hunter2"),
            "{reason}"
        );
    }
}
