//! What the file means, on the machine it is read on.

use super::parse::location;
use super::schema;
use super::{AdminAddress, MemberConfig, Origin, Peer, Purpose};
use crate::spanned::Spanned;
use regraft_identity::check_cluster_id;
use regraft_model::id::MemberId;
use regraft_model::problem::{Problem, Severity};
use regraft_replica::SEATS_END;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

const RAFT_DEFAULT: &str = "127.0.0.1:7101";
const HTTP_DEFAULT: &str = "127.0.0.1:7301";
const ADMIN_SOCKET: &str = "admin.sock";
/// Longest path of a Unix socket: `sockaddr_un` holds 107 bytes, and the socket is born in a folder beside its place
/// (`admin.new/s`), whose path is a little longer.
const SOCKET_PATH_BYTES_MAX: usize = 100;
const LEVELS: [&str; 5] = ["error", "warn", "info", "debug", "trace"];
const NAME_BYTES_MAX: usize = 63;
pub(super) const NAME_RULE: &str =
    "use at most 63 of a-z, 0-9, `-` and `.`, beginning and ending with a letter or digit";

/// Collects problems, so that a person corrects them all in one go.
pub(super) struct Check<'a> {
    pub(super) file: &'a str,
    pub(super) folder: &'a Path,
    pub(super) purpose: Purpose,
    pub(super) problems: Vec<Problem>,
    pub(super) warnings: Vec<Problem>,
}

pub(super) fn check(
    file: &str,
    folder: &Path,
    schema: schema::File,
    purpose: Purpose,
) -> Result<MemberConfig, Vec<Problem>> {
    let mut check = Check {
        file,
        folder,
        purpose,
        problems: Vec::new(),
        warnings: Vec::new(),
    };
    let config = check.config(schema);
    match config {
        Some(config) if check.problems.is_empty() => Ok(MemberConfig {
            warnings: check.warnings,
            ..config
        }),
        _ => {
            check.problems.sort();
            Err(check.problems)
        }
    }
}

pub(super) fn check_access(
    file: &str,
    folder: &Path,
    written: &schema::OnlySources,
) -> Result<Vec<regraft_source::Access>, Vec<Problem>> {
    let mut check = Check {
        file,
        folder,
        purpose: Purpose::Ask,
        problems: Vec::new(),
        warnings: Vec::new(),
    };
    let access = check.access(&written.sources, written.redirects);
    check
        .problems
        .is_empty()
        .then_some(access)
        .ok_or(check.problems)
}

impl Check<'_> {
    fn config(&mut self, schema: schema::File) -> Option<MemberConfig> {
        let id = schema.member.id.value;
        if id == 0 {
            self.wrong(
                &schema.member.id,
                "BadId",
                "member ids start at 1",
                "give this member an id that was never used before",
            );
        }
        self.seats(&schema);
        if let Some(cluster) = &schema.member.runs_in {
            self.name("cluster", cluster);
        }
        self.cluster_id(&schema.cluster);
        let data_dir = self.data_dir(&schema.data_dir);
        let raft = self.listener(schema.listen.raft.as_ref(), RAFT_DEFAULT);
        let http = self.listener(schema.listen.http.as_ref(), HTTP_DEFAULT);
        let dashboard_listener = schema.listen.dashboard.as_ref();
        let dashboard_listener = dashboard_listener.and_then(|text| self.listener(Some(text), ""));
        let admin = self.admin(&schema, &data_dir);
        let store = schema.listen.store.as_ref();
        let store = store.map(|text| self.listener(Some(text), ""));
        let webhook = schema.listen.webhook.as_ref();
        let webhook = webhook.and_then(|text| self.listener(Some(text), ""));
        let agents = schema.listen.agents.as_ref();
        let agents = agents.and_then(|text| self.listener(Some(text), ""));
        let socket = schema.listen.socket.as_ref().map(|it| self.unix(it));
        self.webhooks_arrive(&schema);
        let received = schema.receive.as_ref().map(|it| &it.listen);
        self.ports(&schema.listen, received);
        let (tls, certificates) = self.tls(&schema);
        self.needs_tls(&schema, raft, admin.as_ref());
        let members = self.members(MemberId(id), &schema.peers, raft, admin.as_ref());
        let repositories = self.repositories(schema.repositories);
        let sources = self.access(&schema.sources, schema.redirects);
        let decryption = self.decryption(&schema.decryption, &repositories);
        let dir = schema
            .kubeconfig_dir
            .as_ref()
            .map(|dir| self.path(&dir.value));
        let mut clusters = self.clusters(schema.clusters, &schema.listen, dir.as_deref());
        let kubeconfig_dir = schema
            .kubeconfig_dir
            .map(|dir| self.kubeconfig_dir(&dir, &mut clusters));
        let alongside = schema
            .alongside
            .map(|written| crate::alongside::read(self, written, &clusters, &repositories));
        let metrics = self.metrics(schema.metrics);
        let log_stores = crate::log_stores::read(self, schema.log_stores);
        let alertmanagers = crate::alertmanagers::read(self, &schema.alertmanagers);
        let receive = schema
            .receive
            .map(|receive| crate::receive::read(self, receive));
        let alert_topics = crate::receive::alert_topics(self, &schema.alert_topics);
        let teams = crate::teams::read(self, &schema.teams);
        let dashboard = crate::dashboard::read(self, &schema.dashboard, &teams);
        let notifications = self.notifications(&schema.notifications);
        let log_level = self.level(schema.log.level.as_ref());
        Some(MemberConfig {
            member: MemberId(id),
            rejoin: schema.member.rejoin,
            runs_in: (schema.member.runs_in.map(|it| it.value.as_str().into()))
                .or_else(|| crate::clusters::own_cluster(&clusters)),
            network: schema.network,
            name: schema.member.name.unwrap_or_else(|| format!("member-{id}")),
            cluster: schema.cluster.value,
            data_dir,
            raft: raft?,
            admin: admin?,
            store: match store {
                Some(store) => Some(store?),
                None => None,
            },
            http: http?,
            dashboard_listener,
            webhook,
            socket,
            agents,
            members,
            tls,
            certificates,
            repositories,
            alongside: alongside.unwrap_or_default(),
            sources,
            decryption,
            dashboard,
            teams,
            clusters,
            kubeconfig_dir,
            metrics,
            log_stores,
            alertmanagers,
            alert_topics,
            receive: match receive {
                Some(receive) => Some(receive?),
                None => None,
            },
            notifications,
            log_format: schema.log.format,
            log_level,
            warnings: Vec::new(),
            origin: Origin::default(),
        })
    }

    /// Whether the machine has to have what the file names. A question leaves all of it alone.
    pub(super) fn looks_at_machine(&self) -> bool {
        self.purpose != Purpose::Ask
    }

    /// How many problems were found so far.
    pub(super) fn problems(&self) -> usize {
        self.problems.len()
    }

    pub(super) fn wrong<T>(
        &mut self,
        at: &Spanned<T>,
        reason: &str,
        message: impl Into<String>,
        action: impl Into<String>,
    ) {
        self.problems.push(Problem {
            location: location(self.file, &at.referenced),
            severity: Severity::Error,
            reason: reason.to_owned(),
            message: message.into(),
            action: action.into(),
        });
    }

    fn cluster_id(&mut self, id: &Spanned<String>) {
        if let Err(error) = check_cluster_id(&id.value) {
            let action =
                "write a short name, for example home: it becomes part of the certificates' names";
            self.wrong(id, "BadName", error.to_string(), action);
        }
    }

    pub(super) fn name(&mut self, what: &str, name: &Spanned<String>) {
        let text = &name.value;
        if !is_name(text) {
            self.wrong(
                name,
                "BadName",
                format!("`{text}` is not a valid name for a {what}"),
                NAME_RULE,
            );
        }
    }

    pub(super) fn listener(
        &mut self,
        text: Option<&Spanned<String>>,
        default: &str,
    ) -> Option<SocketAddr> {
        let Some(text) = text else {
            return default.parse().ok();
        };
        let address = address(&text.value);
        if address.is_none() {
            self.wrong(
                text,
                "BadAddress",
                format!("`{}` is not a valid listen address", text.value),
                "write IP:PORT, for example 127.0.0.1:7101",
            );
        }
        address
    }

    fn admin(&mut self, schema: &schema::File, data_dir: &Path) -> Option<AdminAddress> {
        let Some(text) = &schema.listen.admin else {
            // A trio's members ask each other, so a socket on one machine's disk would not do.
            if !schema.peers.is_empty() {
                return Some(AdminAddress::Tcp(SocketAddr::from(([127, 0, 0, 1], 7201))));
            }
            let path = data_dir.join(ADMIN_SOCKET);
            let action = "shorten `dataDir`, or set `listen.admin`";
            self.socket(&schema.data_dir, &path, action);
            return Some(AdminAddress::Unix(path));
        };
        match text.value.starts_with("unix:") {
            true => Some(AdminAddress::Unix(self.unix(text))),
            false => self.listener(Some(text), "").map(AdminAddress::Tcp),
        }
    }

    /// The path of a socket, with or without `unix:`.
    fn unix(&mut self, text: &Spanned<String>) -> PathBuf {
        let path = text.value.strip_prefix("unix:").unwrap_or(&text.value);
        let path = path.strip_prefix("//").unwrap_or(path);
        self.whole_path(text, path);
        let path = self.path(path);
        self.socket(text, &path, "choose a shorter path");
        path
    }

    /// Must fit into the address of a Unix socket.
    fn socket(&mut self, at: &Spanned<String>, path: &Path, action: &str) {
        if path.as_os_str().len() > SOCKET_PATH_BYTES_MAX {
            let message = format!(
                "{} is too long for a Unix socket: at most {SOCKET_PATH_BYTES_MAX} bytes",
                path.display()
            );
            self.wrong(at, "TooLong", message, action);
        }
    }

    fn ports(&mut self, listen: &schema::Listen, receive: Option<&Spanned<String>>) {
        let mut seen: BTreeMap<SocketAddr, &str> = BTreeMap::new();
        for (name, text) in [
            ("raft", listen.raft.as_ref()),
            ("admin", listen.admin.as_ref()),
            ("store", listen.store.as_ref()),
            ("http", listen.http.as_ref()),
            ("dashboard", listen.dashboard.as_ref()),
            ("webhook", listen.webhook.as_ref()),
            ("agents", listen.agents.as_ref()),
            ("receive", receive),
        ] {
            let Some(text) = text else { continue };
            let Some(address) = address(&text.value) else {
                continue;
            };
            if address.port() == 0 {
                self.wrong(
                    text,
                    "BadAddress",
                    format!("`{name}` needs a fixed port, so that others can connect to it"),
                    "write a port from 1 to 65535",
                );
            } else if let Some(other) = seen.insert(address, name) {
                self.wrong(
                    text,
                    "PortClash",
                    format!("`{name}` and `{other}` both listen on {address}"),
                    "give each its own port",
                );
            }
        }
    }

    fn seats(&mut self, schema: &schema::File) {
        let peers = schema.peers.iter().map(|peer| &peer.id);
        for id in peers.chain([&schema.member.id]) {
            if schema.member.rejoin && id.value >= SEATS_END {
                let message = format!(
                    "with `rejoin`, `member.id` must be below {SEATS_END}, because higher ids are reserved for members that rejoin"
                );
                let action = "keep the member's original id here; after a rejoin, the member finds its new id automatically";
                self.wrong(id, "BadId", message, action);
            }
        }
    }

    fn needs_tls(
        &mut self,
        schema: &schema::File,
        raft: Option<SocketAddr>,
        admin: Option<&AdminAddress>,
    ) {
        if schema.tls.is_some() || schema.certificates.is_some() {
            return;
        }
        const ACTION: &str = "create certificates with `regraft certs init` and `regraft certs member`, and set their paths under `tls`";
        if let Some(peer) = schema.peers.first() {
            self.wrong(
                &peer.id,
                "TlsMissing",
                "members need certificates to talk to each other, and `tls` is missing",
                ACTION,
            );
        }
        if let (Some(text), Some(address)) = (&schema.listen.raft, raft)
            && !address.ip().is_loopback()
        {
            self.wrong(
                text,
                "TlsMissing",
                "a member needs certificates to listen on a non-loopback address, and `tls` is missing",
                ACTION,
            );
        }
        for text in schema.listen.store.iter().chain(&schema.listen.agents) {
            self.wrong(
                text,
                "TlsMissing",
                "API clients authenticate only by certificate, and `tls` is missing",
                ACTION,
            );
        }
        if let (Some(text), Some(AdminAddress::Tcp(_))) = (&schema.listen.admin, admin) {
            self.wrong(
                text,
                "TlsMissing",
                "over TCP, users authenticate only by certificate, and `tls` is missing",
                format!("{ACTION}; or listen on `unix:` in the data folder"),
            );
        }
    }

    fn members(
        &mut self,
        own: MemberId,
        peers: &[schema::Peer],
        raft: Option<SocketAddr>,
        admin: Option<&AdminAddress>,
    ) -> Vec<Peer> {
        let mut members: BTreeMap<MemberId, Peer> = BTreeMap::new();
        for peer in peers {
            let id = MemberId(peer.id.value);
            if id.0 == 0 {
                self.wrong(
                    &peer.id,
                    "BadId",
                    "member ids start at 1",
                    "use the peer's own `member.id`",
                );
            }
            for text in [Some(&peer.raft), peer.admin.as_ref()]
                .into_iter()
                .flatten()
            {
                if !text.value.rsplit_once(':').is_some_and(|(host, port)| {
                    !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)
                }) {
                    self.wrong(
                        text,
                        "BadAddress",
                        format!("`{}` is not a valid peer address", text.value),
                        "write HOST:PORT",
                    );
                }
            }
            let entry = Peer {
                id,
                raft: peer.raft.value.clone(),
                admin: peer.admin.as_ref().map(|text| text.value.clone()),
            };
            if let Some(other) = members
                .values()
                .find(|other| other.id != id && other.raft == entry.raft)
            {
                let message = format!(
                    "members {} and {id} share the address {}",
                    other.id, entry.raft
                );
                self.wrong(
                    &peer.raft,
                    "Duplicate",
                    message,
                    "give each member its own address",
                );
            }
            if members.insert(id, entry).is_some() {
                self.wrong(
                    &peer.id,
                    "Duplicate",
                    format!("member {id} appears twice in `peers`"),
                    "remove one of them",
                );
            }
        }
        // The own entry may be among the peers, so that all members can share the list; it then says
        // how the others reach this one.
        if let Some(raft) = raft {
            members.entry(own).or_insert_with(|| Peer {
                id: own,
                raft: raft.to_string(),
                admin: match admin {
                    Some(AdminAddress::Tcp(address)) => Some(address.to_string()),
                    _ => None,
                },
            });
        }
        members.into_values().collect()
    }

    fn level(&mut self, level: Option<&Spanned<String>>) -> String {
        match level {
            None => "info".to_owned(),
            Some(level) => {
                if !LEVELS.contains(&level.value.as_str()) {
                    self.wrong(
                        level,
                        "UnknownValue",
                        format!("`{}` is not a log level", level.value),
                        format!("one of: {}", LEVELS.join(", ")),
                    );
                }
                level.value.clone()
            }
        }
    }
}

pub(super) fn is_name(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    text.len() <= NAME_BYTES_MAX
        && text
            .chars()
            .all(|c| is_alphanumeric(c) || c == '-' || c == '.')
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
}

/// Where to listen. Of all names only `localhost` means the same on every machine.
fn address(text: &str) -> Option<SocketAddr> {
    let local = text.strip_prefix("localhost:");
    let local = local.map(|port| format!("127.0.0.1:{port}"));
    local.as_deref().unwrap_or(text).parse().ok()
}
