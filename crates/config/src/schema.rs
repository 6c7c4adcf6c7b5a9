//! The file as it is written; only types are checked here.

use regraft_model::time::Seconds;
use serde::Deserialize;
use serde_saphyr::Spanned;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct File {
    pub(super) member: Member,
    pub(super) cluster: Spanned<String>,
    pub(super) data_dir: Spanned<String>,
    #[serde(default)]
    pub(super) listen: Listen,
    #[serde(default)]
    pub(super) peers: Vec<Peer>,
    pub(super) tls: Option<Tls>,
    pub(super) certificates: Option<Certificates>,
    #[serde(default)]
    pub(super) repositories: Vec<Repository>,
    #[serde(default)]
    pub(super) clusters: Vec<Cluster>,
    #[serde(default)]
    pub(super) metrics: Vec<Metrics>,
    #[serde(default)]
    pub(super) alertmanagers: Vec<super::alertmanagers::Written>,
    pub(super) receive: Option<Receive>,
    #[serde(default)]
    pub(super) sources: Vec<Source>,
    #[serde(default)]
    pub(super) decryption: Vec<Decryption>,
    #[serde(default)]
    pub(super) dashboard: super::dashboard::Written,
    #[serde(default)]
    pub(super) notifications: super::notifications::written::Notifications,
    #[serde(default)]
    pub(super) log: Log,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Decryption {
    pub(super) key_file: Spanned<String>,
    pub(super) repositories: Option<Vec<Spanned<String>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Member {
    pub(super) id: Spanned<u64>,
    pub(super) name: Option<String>,
    #[serde(default)]
    pub(super) rejoin: bool,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Listen {
    pub(super) raft: Option<Spanned<String>>,
    pub(super) admin: Option<Spanned<String>>,
    pub(super) store: Option<Spanned<String>>,
    pub(super) http: Option<Spanned<String>>,
    pub(super) webhook: Option<Spanned<String>>,
    pub(super) socket: Option<Spanned<String>>,
    pub(super) agents: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Peer {
    pub(super) id: Spanned<u64>,
    pub(super) raft: Spanned<String>,
    pub(super) admin: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Tls {
    pub(super) ca: Spanned<String>,
    pub(super) cert: Spanned<String>,
    pub(super) key: Spanned<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Certificates {
    pub(super) secret: Spanned<String>,
    pub(super) kubeconfig: Spanned<String>,
    pub(super) dir: Spanned<String>,
    #[serde(default)]
    pub(super) hosts: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Repository {
    pub(super) name: Spanned<String>,
    pub(super) url: Spanned<String>,
    pub(super) branch: Spanned<String>,
    pub(super) poll_interval: Option<Spanned<Seconds>>,
    #[serde(default)]
    pub(super) credentials: Credentials,
    pub(super) author: Option<Author>,
    #[serde(default, deserialize_with = "not_null")]
    pub(super) verify: Option<Verify>,
    pub(super) sign: Option<Sign>,
    pub(super) webhook: Option<Webhook>,
    pub(super) forge: Option<super::forge::Written>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Verify {
    pub(super) key_files: Vec<Spanned<String>>,
}

/// An empty `verify:` must not turn verification off.
fn not_null<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Verify>, D::Error> {
    Verify::deserialize(from).map(Some)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sign {
    pub(super) key_file: Spanned<String>,
    pub(super) passphrase_file: Option<Spanned<String>>,
    pub(super) passphrase_env: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Webhook {
    pub(super) secret_file: Option<Spanned<String>>,
    pub(super) secret_env: Option<Spanned<String>>,
}

/// The part of the file that commands on a working copy read.
#[derive(Deserialize)]
pub(super) struct OnlySources {
    #[serde(default)]
    pub(super) sources: Vec<Source>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Source {
    pub(super) url: Spanned<String>,
    #[serde(default)]
    pub(super) credentials: Credentials,
    #[serde(default)]
    pub(super) plain_http: bool,
    pub(super) token_service: Option<Spanned<String>>,
    #[serde(default, deserialize_with = "not_null")]
    pub(super) verify: Option<Verify>,
}

/// Who our commits are by.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Author {
    pub(super) name: String,
    pub(super) mail: String,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Credentials {
    pub(super) username: Option<String>,
    pub(super) password_file: Option<Spanned<String>>,
    pub(super) password_env: Option<Spanned<String>>,
    pub(super) token_file: Option<Spanned<String>>,
    pub(super) token_env: Option<Spanned<String>>,
    pub(super) ssh_key_file: Option<Spanned<String>>,
    pub(super) passphrase_file: Option<Spanned<String>>,
    pub(super) passphrase_env: Option<Spanned<String>>,
    pub(super) known_hosts_file: Option<Spanned<String>>,
    pub(super) ca_file: Option<Spanned<String>>,
}

impl Credentials {
    /// Where a secret is named.
    pub(super) fn secret(&self) -> Option<&Spanned<String>> {
        [
            &self.password_file,
            &self.password_env,
            &self.token_file,
            &self.token_env,
            &self.passphrase_file,
            &self.passphrase_env,
            &self.ssh_key_file,
        ]
        .into_iter()
        .find_map(Option::as_ref)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Cluster {
    pub(super) name: Spanned<String>,
    pub(super) kubeconfig: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) agent: bool,
    #[serde(default)]
    pub(super) mirror: bool,
    pub(super) context: Option<String>,
    pub(super) namespace: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Metrics {
    pub(super) name: Spanned<String>,
    pub(super) url: Spanned<String>,
    pub(super) username: Option<String>,
    pub(super) password_file: Option<Spanned<String>>,
    pub(super) password_env: Option<Spanned<String>>,
    pub(super) token_file: Option<Spanned<String>>,
    pub(super) token_env: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
    pub(super) ca_file: Option<Spanned<String>>,
    pub(super) cert_file: Option<Spanned<String>>,
    pub(super) key_file: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Receive {
    pub(super) listen: Spanned<String>,
    pub(super) tls: Option<ReceiveTls>,
    #[serde(default)]
    pub(super) senders: Vec<Sender>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ReceiveTls {
    pub(super) cert: Spanned<String>,
    pub(super) key: Spanned<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sender {
    pub(super) cluster: Spanned<String>,
    #[serde(default)]
    pub(super) sends: super::Sends,
    pub(super) token_file: Option<Spanned<String>>,
    pub(super) token_env: Option<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Log {
    #[serde(default)]
    pub(super) format: LogFormat,
    pub(super) level: Option<Spanned<String>>,
}

/// How log lines look.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, clap::ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum LogFormat {
    /// For eyes.
    #[default]
    Human,
    /// For collectors.
    Json,
}
