//! A member's configuration: one YAML file.
//!
//! ```text
//! file ─ parse (types, unknown fields) ─> schema ─ check (meaning; the machine, for who runs it) ─> MemberConfig
//!                     └──────────────── Vec<Problem> with file:line:col ───────────┘
//! ```
//!
//! Secrets are never in it: it names files and environment variables that hold them. This crate never contacts a server.

mod access;
mod alertmanagers;
mod alongside;
mod certificates;
mod check;
mod clusters;
mod config_folder;
mod dashboard;
mod decryption;
mod empty_lists;
mod files;
mod forge;
mod github_app;
mod keys;
mod log_stores;
mod mend;
mod metrics;
mod notifications;
mod origin;
mod parse;
mod receive;
pub mod reference;
mod schema;
mod sources;
mod spanned;
mod teams;
#[cfg(test)]
mod tests;
mod trust;
mod url;

use regraft_manifests::DecryptionKey;
use regraft_model::id::{BranchName, MemberId, RepositoryName};
use regraft_model::problem::{Location, Problem, Severity};
use regraft_model::time::Seconds;
use regraft_repo::CredentialsSource;
use std::io::Read as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

pub use alertmanagers::AlertmanagerAccess;
pub use alongside::Alongside;
pub use certificates::Certificates;
pub use clusters::{ClusterAccess, Way};
pub use config_folder::ConfigFolder;
pub use dashboard::{Dashboard, Oidc, Token};
pub use empty_lists::empty_lists;
pub use forge::Forge;
pub use keys::{SigningKey, TrustedKeys};
pub use log_stores::LogStoreAccess;
pub use metrics::MetricsService;
pub use origin::Origin;
pub use receive::{AlertTopic, Receive, Sender, Sends};
pub use schema::LogFormat;
pub use trust::Trust;

/// What a configuration is read for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Its member is to run, or to be made: the data folder is made and tried, and all that the file names has to be there.
    Run,
    /// Its member is asked something: only the file is read, and nothing is changed.
    Ask,
    /// As for a run, but nothing is made.
    Check,
}

/// A valid configuration.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    /// With `rejoin`, the seat until the member has started.
    pub member: MemberId,
    /// Whether ids are seats, so that a member without data comes back under a new one.
    pub rejoin: bool,
    /// The Kubernetes cluster that it runs in. regraft need not manage that cluster.
    pub runs_in: Option<regraft_model::ClusterName>,
    /// How far the members are from each other.
    pub network: regraft_model::network::Network,
    /// For people; `member-<id>` when absent.
    pub name: String,
    /// Id of the replicated cluster.
    pub cluster: String,
    /// The folder for the log, the state and the clones.
    pub data_dir: PathBuf,
    /// Where it listens for other members.
    pub raft: SocketAddr,
    /// Where it listens for people's commands.
    pub admin: AdminAddress,
    /// Where programs reach the replicated state; nowhere when absent.
    pub store: Option<SocketAddr>,
    /// Where it serves the dashboard, its metrics and its probes.
    pub http: SocketAddr,
    /// A second address of the dashboard, without `/metrics`.
    pub dashboard_listener: Option<SocketAddr>,
    /// Where forges report pushes; nowhere when absent.
    pub webhook: Option<SocketAddr>,
    /// A socket for people besides `admin`.
    pub socket: Option<PathBuf>,
    /// Where agents dial in; nowhere when absent.
    pub agents: Option<SocketAddr>,
    /// Every member, this one included, ordered by id.
    pub members: Vec<Peer>,
    /// Absent for a single member on loopback.
    pub tls: Option<Tls>,
    /// How the member makes the files of `tls`; others make them when absent.
    pub certificates: Option<Certificates>,
    /// The tracked branches.
    pub repositories: Vec<Repository>,
    /// The applications of Flux and Argo CD.
    pub alongside: Alongside,
    /// Credentials for charts and other repositories.
    pub sources: Vec<regraft_source::Access>,
    /// Keys for files that SOPS encrypted.
    pub decryption: Vec<DecryptionKey>,
    /// The dashboard and its sign-in.
    pub dashboard: Dashboard,
    /// People with rights in a part of the fleet.
    pub teams: Vec<regraft_web::Team>,
    /// Credentials for clusters.
    pub clusters: Vec<ClusterAccess>,
    /// The folder whose kubeconfigs are among `clusters`.
    pub kubeconfig_dir: Option<PathBuf>,
    /// Credentials for services with metrics.
    pub metrics: Vec<MetricsService>,
    /// The log store of each cluster that has one.
    pub log_stores: std::collections::BTreeMap<regraft_model::ClusterName, LogStoreAccess>,
    /// The Alertmanagers to read.
    pub alertmanagers: Vec<AlertmanagerAccess>,
    /// The topics with alerts.
    pub alert_topics: Vec<AlertTopic>,
    /// Where metrics are received; nowhere when absent.
    pub receive: Option<Receive>,
    /// Who is told of incidents and pages.
    pub notifications: Vec<regraft_notify::Receiver>,
    /// The form of log lines.
    pub log_format: LogFormat,
    /// The log filter, unless `RUST_LOG` is set.
    pub log_level: String,
    /// What works, and should be put right all the same.
    pub warnings: Vec<Problem>,
    /// The file that it was read from.
    pub origin: Origin,
}

/// How one member is reached by the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its id, or its seat.
    pub id: MemberId,
    /// `HOST:PORT` of its Raft listener.
    pub raft: String,
    /// Where it answers people; absent when it listens on a Unix socket.
    pub admin: Option<String>,
}

/// Where a member answers people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminAddress {
    /// A socket on this machine.
    Unix(PathBuf),
    /// A listener with mutual TLS.
    Tcp(SocketAddr),
}

/// Files of mutual TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// The authority's certificate.
    pub ca: PathBuf,
    /// The member's certificate.
    pub cert: PathBuf,
    /// The member's private key.
    pub key: PathBuf,
}

/// A tracked branch.
#[derive(Clone, Debug)]
pub struct Repository {
    /// Its name in commands and in the state.
    pub name: RepositoryName,
    /// The remote.
    pub url: String,
    /// The branch.
    pub branch: BranchName,
    /// The time between two polls.
    pub poll: Seconds,
    /// Where its secrets are found. Never the secrets themselves.
    pub credentials: CredentialsSource,
    /// Authorities that alone may sign the server's certificate.
    pub ca: Option<PathBuf>,
    /// Name and mail of our commits' author.
    pub author: Option<(String, String)>,
    /// Rewrites the messages of our commits.
    pub message_template: Option<regraft_repo::MessageTemplate>,
    /// Names the branches of proposals.
    pub branch_template: regraft_model::proposal::BranchTemplate,
    /// The stand-in for `.regraft/`, if the branch may lack one.
    pub default_config: Option<ConfigFolder>,
    /// Its keys and its webhook secret.
    pub trust: Trust,
    /// Absent if regraft opens no pull requests there.
    pub forge: Option<Forge>,
}

impl Repository {
    /// The author and committer of our commits.
    #[must_use]
    pub fn identity(&self) -> regraft_repo::Identity {
        let given = self.author.clone();
        given
            .map(|(name, mail)| regraft_repo::Identity { name, mail })
            .unwrap_or_default()
    }
}

/// How often a remote is asked for its tip when nothing else is said.
const POLL_DEFAULT_S: u64 = 30;
/// Fewer seconds than this between two polls is an attack on the Git server.
const POLL_MIN_S: u64 = 1;
/// Larger files than this are no configuration.
const CONFIG_BYTES_MAX: u64 = 1024 * 1024;

/// The data folder that a file names, if it can be read; nothing is checked.
pub fn data_dir(path: &Path) -> Option<PathBuf> {
    let schema = parse::parse("", &text(path).ok()?).ok()?;
    Some(path.parent()?.join(schema.data_dir.value))
}

/// Reads only `sources` and `redirects`, so that a person's or a pipeline's file needs no other field.
pub fn read_access(path: &Path) -> Result<Vec<regraft_source::Access>, Vec<Problem>> {
    let file = path.display().to_string();
    let read = parse::parse_as::<schema::OnlySources>(&file, &text(path)?);
    let written = read.map_err(|mistake| vec![mistake.problem])?;
    check::check_access(&file, path.parent().unwrap_or(Path::new("")), &written)
}

fn text(path: &Path) -> Result<String, Vec<Problem>> {
    let file = path.display().to_string();
    let unreadable = |message: String, action: &str| {
        vec![Problem {
            location: Location {
                file: file.clone(),
                line: 0,
                column: 0,
            },
            severity: Severity::Error,
            reason: "Unreadable".to_owned(),
            message,
            action: action.to_owned(),
        }]
    };
    let size = std::fs::metadata(path)
        .map_err(|error| {
            unreadable(
                format!("the member's configuration cannot be read: {error}"),
                &format!("pass its path with --config, or {}", parse::MINIMUM),
            )
        })?
        .len();
    if size > CONFIG_BYTES_MAX {
        return Err(unreadable(
            format!(
                "the file has {size} bytes, and a configuration can have at most {CONFIG_BYTES_MAX}"
            ),
            "pass the right file with --config",
        ));
    }
    // A device or a pipe has no size, and may never end.
    let mut bytes = Vec::new();
    let opened = std::fs::File::open(path);
    let read = opened.and_then(|file| file.take(CONFIG_BYTES_MAX + 1).read_to_end(&mut bytes));
    let size = read.map_err(|error| {
        unreadable(
            format!("the member's configuration cannot be read: {error}"),
            "it must be a text file that this user may read",
        )
    })?;
    if size as u64 > CONFIG_BYTES_MAX {
        return Err(unreadable(
            format!(
                "the file has more than the {CONFIG_BYTES_MAX} bytes that a configuration can have"
            ),
            "pass the right file with --config",
        ));
    }
    let text = regraft_render::text_of(&bytes).map_err(|why| {
        unreadable(
            format!("the member's configuration {why}"),
            "save it as UTF-8",
        )
    })?;
    if parse::is_kubeconfig(&text) {
        return Err(unreadable(
            "this is a kubeconfig, not a member's configuration".to_owned(),
            "pass the member's configuration with --config; the kubeconfig goes under `clusters` in that file",
        ));
    }
    Ok(text.into_owned())
}

/// Reads and checks the file; every problem that can be found at once is told at once.
pub fn read(path: &Path, purpose: Purpose) -> Result<MemberConfig, Vec<Problem>> {
    let (file, text) = (path.display().to_string(), text(path)?);
    let folder = path.parent().unwrap_or(Path::new("")).to_owned();
    let read = mend::read(&file, &text);
    let mut problems = read.problems.clone();
    let Some(schema) = read.file else {
        return Err(problems);
    };
    // No folder is made that the file does not name.
    let purpose = match read.has_no_folder {
        true => Purpose::Ask,
        false => purpose,
    };
    match check::check(&file, &folder, schema, purpose) {
        Ok(mut config) if problems.is_empty() => {
            let warnings = empty_lists::warnings(&file, &text, &config);
            config.warnings.extend(warnings);
            config.origin = Origin::new(path, &text);
            Ok(config)
        }
        Ok(_) => Err(problems),
        Err(more) => {
            let is_new = |it: &Problem| !mend::may_follow(&read.problems, it);
            problems.extend(more.into_iter().filter(is_new));
            problems.sort();
            Err(problems)
        }
    }
}
