//! The file as it is written; only types are checked here. The doc comments become the [reference](crate::reference).

use crate::spanned::Spanned;
use regraft_model::time::Seconds;
use regraft_render::reference::Choice;
use schemars::{JsonSchema, Schema};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The configuration of one member. Paths are relative to the file.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "regraft.yaml")]
pub(super) struct File {
    /// Which member this is. Example: `{id: 1}`.
    pub(super) member: Member,
    /// The name of this regraft installation, which all of its members share; it is in every certificate. Example: `prod`.
    pub(super) cluster: Spanned<String>,
    /// The folder in which the member keeps its state; only this member uses it. Example: `/var/lib/regraft`.
    pub(super) data_dir: Spanned<String>,
    /// The addresses that the member listens on. Default: `loopback`. Example: `{http: '0.0.0.0:7301'}`.
    #[serde(default)]
    pub(super) listen: Listen,
    /// All members of the installation, with the addresses at which the others reach them. Every member can use the same list.
    /// A changed address needs no restart.
    /// Example: `[]`.
    #[serde(default)]
    pub(super) peers: Vec<Peer>,
    /// With `regions`, the members tolerate [round trips of up to 300 ms](../run/regions.md), and take longer to replace a lost
    /// leader. Set the same on all members. Default: `local`. Example: `regions`.
    #[serde(default)]
    pub(super) network: regraft_model::network::Network,
    /// Certificates for mutual TLS; required with more than one member.
    /// Example: `{ca: ca.pem, cert: member-1.pem, key: member-1-key.pem}`.
    pub(super) tls: Option<Tls>,
    /// Instead of `tls`: the member creates and renews its own certificate.
    /// Example: `{secret: regraft/regraft-authority, kubeconfig: own.kubeconfig, dir: certs}`.
    pub(super) certificates: Option<Certificates>,
    /// The Git repositories and branches that the member tracks. Example: `[]`.
    #[serde(default)]
    pub(super) repositories: Vec<Repository>,
    /// The credentials with which the member reaches each cluster. A change [needs no restart](../run/clusters.md). Example: `[]`.
    #[serde(default)]
    pub(super) clusters: Vec<Cluster>,
    /// A folder with one kubeconfig for each further cluster, named `CLUSTER` or `CLUSTER.kubeconfig`. An entry in `clusters` can
    /// add settings to a file, or replace it. Example: `kubeconfigs`.
    pub(super) kubeconfig_dir: Option<Spanned<String>>,
    /// Repairs the applications that Flux or Argo CD deploys. Example: `{rules: [{mode: propose}]}`.
    #[serde(default, deserialize_with = "present")]
    #[schemars(with = "super::alongside::Written")]
    pub(super) alongside: Option<super::alongside::Written>,
    /// Credentials of metrics services. Example: `[]`.
    #[serde(default)]
    pub(super) metrics: Vec<Metrics>,
    /// [Elasticsearch or OpenSearch](../integrate/metrics.md#log-stores), for the logs of deleted pods and of the backtest. Example: `[]`.
    #[serde(default)]
    pub(super) log_stores: Vec<super::log_stores::Written>,
    /// [Alertmanagers](../integrate/notifications.md#alertmanager) whose alerts are evidence, and whose silences hold repairs.
    /// Example: `[]`.
    #[serde(default)]
    pub(super) alertmanagers: Vec<super::alertmanagers::Written>,
    /// Lets collectors and Prometheus push metrics to the member, if there is no metrics service to query.
    /// Example: `{listen: '127.0.0.1:4318', senders: [{cluster: east, tokenFile: east.token}]}`.
    pub(super) receive: Option<Receive>,
    /// Kafka topics with [alerts as CloudEvents](../integrate/notifications.md#alerts-as-cloudevents). Example: `[]`.
    #[serde(default)]
    pub(super) alert_topics: Vec<AlertTopic>,
    /// Credentials for charts and for other Git repositories. Alongside Flux or Argo CD, regraft downloads only from these URLs.
    /// Example: `[]`.
    #[serde(default)]
    pub(super) sources: Vec<Source>,
    /// With `listed`, no server may [redirect a download](../reference/deploying.md#redirects), except to itself and to URLs under
    /// `sources`. With `any`, each entry of `sources` decides. Default: `any`. Example: `listed`.
    #[serde(default)]
    pub(super) redirects: Redirects,
    /// Private keys for files that SOPS encrypted. Example: `[]`.
    #[serde(default)]
    pub(super) decryption: Vec<Decryption>,
    /// The dashboard's address, and who may sign in. Example: `{url: 'https://regraft.example.com'}`.
    #[serde(default)]
    pub(super) dashboard: super::dashboard::Written,
    /// Users with permissions for a part of the fleet, or with permission to read logs. Example: `[]`.
    #[serde(default)]
    pub(super) teams: Vec<super::teams::Written>,
    /// Where notifications of incidents and pages go. Example: `{receivers: []}`.
    #[serde(default)]
    pub(super) notifications: super::notifications::written::Notifications,
    /// The format and level of the member's log. Example: `{format: json}`.
    #[serde(default)]
    pub(super) log: Log,
}

/// One file of private keys for [SOPS](../deploy/secrets.md). The member reads it when it starts.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Decryption {
    /// File with age identities, or with an armored PGP key without a passphrase. Example: `age.key`.
    pub(super) key_file: Spanned<String>,
    /// The repositories that may use it; without entries, none may. Default: `all`. Example: `[fleet]`.
    #[serde(default, deserialize_with = "present")]
    pub(super) repositories: Option<Vec<Spanned<String>>>,
}

/// This member.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Member {
    /// The member's id, 1 or higher; no other member may ever have used it. Example: `1`.
    pub(super) id: Spanned<u64>,
    /// A display name. Default: `member-ID`. Example: `regraft-1`.
    pub(super) name: Option<String>,
    /// After the loss of its disk, the member [comes back by itself](../run/replace-a-member.md#members-that-rejoin) under a new id;
    /// set it on all members. Example: `true`.
    #[serde(default)]
    pub(super) rejoin: bool,
    /// The Kubernetes cluster that the member [runs in](../run/regions.md#say-where-each-member-runs), by its name in `clusters`.
    /// The member prefers that cluster's applications. Default: `the cluster whose kubeconfig uses the pod's service account`.
    /// Example: `east`.
    pub(super) runs_in: Option<Spanned<String>>,
}

/// Addresses to listen on, as `IP:PORT`.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Listen {
    /// The address for Raft traffic from the other members. Default: `127.0.0.1:7101`. Example: `0.0.0.0:7101`.
    pub(super) raft: Option<Spanned<String>>,
    /// The address for the `regraft` command line; it may also be `unix:PATH`.
    /// Default: `unix:admin.sock in dataDir; with peers 127.0.0.1:7201`. Example: `0.0.0.0:7201`.
    pub(super) admin: Option<Spanned<String>>,
    /// The address of the API that offers records, locks and sessions to your own programs. Example: `0.0.0.0:7401`.
    pub(super) store: Option<Spanned<String>>,
    /// The address of the dashboard, and of `/healthz`, `/readyz` and `/metrics`, which need no sign-in. Default: `127.0.0.1:7301`.
    /// Example: `0.0.0.0:7301`.
    pub(super) http: Option<Spanned<String>>,
    /// An address that serves only the dashboard and `/healthz`, for an Ingress that must not publish `/metrics`.
    /// Example: `0.0.0.0:7302`.
    pub(super) dashboard: Option<Spanned<String>>,
    /// The address at which Git hosts call `/webhook/REPOSITORY`, in plain HTTP. Example: `0.0.0.0:7501`.
    pub(super) webhook: Option<Spanned<String>>,
    /// The path of a Unix socket in addition to `admin`. On it, the user that runs the member has the admin role.
    /// Example: `/run/regraft/admin.sock`.
    pub(super) socket: Option<Spanned<String>>,
    /// Where [agents](../run/agents.md) dial in. Example: `0.0.0.0:7601`.
    pub(super) agents: Option<Spanned<String>>,
}

/// One member of the installation, with the addresses at which the others reach it.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Peer {
    /// That member's id. Example: `2`.
    pub(super) id: Spanned<u64>,
    /// Its Raft address, as `HOST:PORT`. Example: `regraft-2.example.com:7101`.
    pub(super) raft: Spanned<String>,
    /// Its address for the command line, as `HOST:PORT`. Example: `regraft-2.example.com:7201`.
    pub(super) admin: Option<Spanned<String>>,
}

/// Files for mutual TLS, created by `regraft certs`. The member reloads them when they change, and on SIGHUP.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Tls {
    /// The CA certificates that the member trusts. Example: `certs/ca.pem`.
    pub(super) ca: Spanned<String>,
    /// The member's certificate. Example: `certs/member-1.pem`.
    pub(super) cert: Spanned<String>,
    /// The member's private key. Example: `certs/member-1-key.pem`.
    pub(super) key: Spanned<String>,
}

/// The members share a CA in a Secret, and each member signs its own certificate with it.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Certificates {
    /// An existing Secret, as `NAMESPACE/NAME`; if it is empty, the first member writes `ca.pem` and `ca-key.pem` into it.
    /// Example: `regraft/regraft-authority`.
    pub(super) secret: Spanned<String>,
    /// File with credentials that may `get` and `update` this Secret. Example: `own.kubeconfig`.
    pub(super) kubeconfig: Spanned<String>,
    /// The folder in which the member keeps the files, including the CA's key. Example: `/run/regraft/certs`.
    pub(super) dir: Spanned<String>,
    /// The host names at which members, agents and users reach this member. Default: `loopback only`.
    /// Example: `[regraft-1.example.com]`.
    #[serde(default)]
    pub(super) hosts: Vec<String>,
}

/// One tracked branch.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Repository {
    /// The repository's name in commands and messages. Example: `fleet`.
    pub(super) name: Spanned<String>,
    /// Its URL: https, http, ssh or file, without user and password. Example: `https://git.example.com/fleet.git`.
    pub(super) url: Spanned<String>,
    /// The branch that clusters follow, and that repairs are pushed to. Example: `main`.
    pub(super) branch: Spanned<String>,
    /// How often regraft fetches the branch; at least 1s. Default: `30s`. Example: `10s`.
    pub(super) poll_interval: Option<Spanned<Seconds>>,
    /// A folder on this machine that stands in for `.regraft/` until the branch has one. The member reads it when it starts;
    /// all members need the same files. Example: `.regraft`.
    pub(super) default_config: Option<Spanned<String>>,
    /// The credentials for fetching and pushing. Example: `{username: regraft, passwordFile: git-password}`.
    #[serde(default)]
    pub(super) credentials: Credentials,
    /// The author of regraft's commits. Default: `regraft`. Example: `{name: regraft, mail: regraft@example.com}`.
    pub(super) author: Option<Author>,
    /// A [template](../integrate/forges.md#push-rules) for its commit messages. Example: `'OPS-1 {subject}'`.
    pub(super) commit_message: Option<Spanned<String>>,
    /// A [template](../integrate/forges.md#push-rules) for the branches of its proposals. Default: `regraft/{plan}`. Example: `'fix/OPS-1-regraft-{plan}'`.
    pub(super) proposal_branch: Option<Spanned<String>>,
    /// The keys whose commit signatures regraft trusts. Example: `{keyFiles: [team.asc]}`.
    #[serde(default, deserialize_with = "present")]
    #[schemars(with = "Verify")]
    pub(super) verify: Option<Verify>,
    /// The key with which regraft signs its commits. Example: `{keyFile: key}`.
    pub(super) sign: Option<Sign>,
    /// The secret of the Git host's webhook. Example: `{secretFile: secret}`.
    pub(super) webhook: Option<Webhook>,
    /// The Git host, for pull requests and commit statuses. Example: `{kind: github}`.
    pub(super) forge: Option<super::forge::Written>,
}

/// regraft applies the branch's latest commit only if one of these keys [signed it](../run/signed-commits.md#verify-commits).
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Verify {
    /// Files with public SSH keys, one on each line, or with exported PGP keys. Example: `[allowed_signers, team.asc]`.
    pub(super) key_files: Vec<Spanned<String>>,
}

/// Tells a key without a value from an absent one, which `Option` alone does not. The parser reads it as an empty list or map.
///
/// Every field whose absence grants more than its emptiness needs this: an empty `verify:` must not turn verification off, and a
/// list whose entries are all commented out must not mean "all". An empty `alongside:` turns it on, with all defaults.
pub(super) fn present<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// regraft [signs its commits](../run/signed-commits.md#sign-repairs) with this key.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sign {
    /// Private SSH key, or armored private PGP key. Example: `signing-key`.
    pub(super) key_file: Spanned<String>,
    /// File with the key's passphrase. Example: `passphrase`.
    pub(super) passphrase_file: Option<Spanned<String>>,
    /// Environment variable with the key's passphrase. Example: `SIGNING_PASSPHRASE`.
    pub(super) passphrase_env: Option<Spanned<String>>,
}

/// The secret of the Git host's [webhook](../run/webhooks.md). It needs `listen.webhook`.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Webhook {
    /// File with the secret. Example: `webhook-secret`.
    pub(super) secret_file: Option<Spanned<String>>,
    /// Environment variable with the secret. Example: `WEBHOOK_SECRET`.
    pub(super) secret_env: Option<Spanned<String>>,
}

/// The part of the file that commands on a working copy read.
#[derive(Deserialize)]
pub(super) struct OnlySources {
    #[serde(default)]
    pub(super) sources: Vec<Source>,
    #[serde(default)]
    pub(super) redirects: Redirects,
}

/// How to reach the [sources](../deploy/sources.md#credentials) at or below one URL. Public ones need no entry.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Source {
    /// The URL prefix; the longest matching entry applies. Example: `oci://registry.example.com/team`.
    pub(super) url: Spanned<String>,
    /// Credentials, with the same fields as in `repositories`. Example: `{username: bot, passwordEnv: TOKEN}`.
    #[serde(default)]
    pub(super) credentials: Credentials,
    /// Connects to a registry without TLS. Example: `true`.
    #[serde(default)]
    pub(super) plain_http: bool,
    /// The URL that may exchange the password for a token. Default: `the registry`. Example: `https://auth.example.com`.
    pub(super) token_service: Option<Spanned<String>>,
    /// Where this server may [redirect downloads](../reference/deploying.md#redirects): to `any` server, or only to itself and
    /// to URLs that are `listed` under `sources`. Default: `any`. Example: `listed`.
    #[serde(default)]
    pub(super) redirects: Redirects,
    /// One of these keys must have [signed](../run/signed-commits.md#verify-sources) a pinned commit or its tag.
    /// Example: `{keyFiles: [vendor.asc]}`.
    #[serde(default, deserialize_with = "present")]
    #[schemars(with = "Verify")]
    pub(super) verify: Option<Verify>,
}

/// Where a server may redirect downloads.
#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Redirects {
    /// To any server.
    #[default]
    Any,
    /// To itself, and to the URLs under `sources`.
    Listed,
}

/// The author of commits.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Author {
    /// The name. Example: `regraft`.
    pub(super) name: String,
    /// The email address. Example: `regraft@example.com`.
    pub(super) mail: String,
}

/// User and password, a token, or an SSH key. Secrets are in files or environment variables, never here.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Credentials {
    /// The user name that goes with the password. Example: `regraft`.
    pub(super) username: Option<String>,
    /// File with the password. Example: `git-password`.
    pub(super) password_file: Option<Spanned<String>>,
    /// Environment variable with the password. Example: `GIT_PASSWORD`.
    pub(super) password_env: Option<Spanned<String>>,
    /// File with a bearer token. Example: `git-token`.
    pub(super) token_file: Option<Spanned<String>>,
    /// Environment variable with a bearer token. Example: `GIT_TOKEN`.
    pub(super) token_env: Option<Spanned<String>>,
    /// A GitHub App. Example: `{appId: 123456, privateKeyFile: app.pem}`.
    pub(super) github_app: Option<super::github_app::Written>,
    /// Private SSH key. Example: `id_ed25519`.
    pub(super) ssh_key_file: Option<Spanned<String>>,
    /// File with the key's passphrase. Example: `passphrase`.
    pub(super) passphrase_file: Option<Spanned<String>>,
    /// Environment variable with the key's passphrase. Example: `SSH_PASSPHRASE`.
    pub(super) passphrase_env: Option<Spanned<String>>,
    /// Host keys that SSH trusts; needed with an SSH key. Example: `known_hosts`.
    pub(super) known_hosts_file: Option<Spanned<String>>,
    /// File with the only CAs that may sign the server's certificate; the root is enough if the server sends its intermediates.
    /// Default: `the system's`. Example: `git-ca.pem`.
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

/// Credentials of one cluster.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = kubeconfig_or_agent)]
pub(super) struct Cluster {
    /// The name by which Cluster objects refer to these credentials. Example: `east`.
    pub(super) name: Spanned<String>,
    /// Its kubeconfig file; `proxy-url`, credential plugins and token files work. Default: `its file in kubeconfigDir`.
    /// Example: `east.kubeconfig`.
    pub(super) kubeconfig: Option<Spanned<String>>,
    /// Instead of `kubeconfig`: the member reaches the cluster through the agent of this name. Example: `true`.
    #[serde(default)]
    pub(super) agent: bool,
    /// Shows applications and incidents to [kubectl](../integrate/dashboard.md#kubectl) there, and adds Events to workloads.
    /// Example: `true`.
    #[serde(default)]
    pub(super) mirror: bool,
    /// Context in the kubeconfig. Default: `the current one`. Example: `admin@east`.
    pub(super) context: Option<String>,
    /// The only namespace in which the kubeconfig's user has permissions; define a separate Cluster for each such namespace.
    /// Default: `all of them`. Example: `shop`.
    pub(super) namespace: Option<Spanned<String>>,
}

fn kubeconfig_or_agent(cluster: &mut Schema) {
    Choice::AtMostOne.among(&["kubeconfig", "agent"], cluster);
}

/// Credentials of one metrics service. A Cluster refers to them by `metrics.credentials`, and then needs no `url`.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Metrics {
    /// The name by which Cluster objects refer to these credentials. Example: `mimir`.
    pub(super) name: Spanned<String>,
    /// Address of the service, without `/api/v1`; regraft sends the credentials only there.
    /// Example: `https://mimir.example.com/prometheus`.
    pub(super) url: Spanned<String>,
    /// User name. Example: `regraft`.
    pub(super) username: Option<String>,
    /// File with the password. Example: `mimir.password`.
    pub(super) password_file: Option<Spanned<String>>,
    /// Environment variable with the password. Example: `MIMIR_PASSWORD`.
    pub(super) password_env: Option<Spanned<String>>,
    /// File with a bearer token; regraft reads it again when the service rejects the token. Example: `mimir.token`.
    pub(super) token_file: Option<Spanned<String>>,
    /// Environment variable with a bearer token. Example: `MIMIR_TOKEN`.
    pub(super) token_env: Option<Spanned<String>>,
    /// Headers to add to each request. Example: `{X-Scope-OrgID: east}`.
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
    /// File with the CAs that may sign the service's certificate. Default: `the system's`. Example: `ca.pem`.
    pub(super) ca_file: Option<Spanned<String>>,
    /// Client certificate, if the service asks for one. Example: `regraft.pem`.
    pub(super) cert_file: Option<Spanned<String>>,
    /// The client certificate's private key. Example: `regraft-key.pem`.
    pub(super) key_file: Option<Spanned<String>>,
    /// Whether regraft connects to the service through the proxy set by `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. Example: `true`.
    #[serde(default)]
    pub(super) proxy_from_environment: bool,
    /// The service is [Datadog](../integrate/vendors.md#metrics-from-datadog), with these keys.
    /// Example: `{apiKeyFile: datadog.api-key, applicationKeyFile: datadog.application-key}`.
    pub(super) datadog: Option<Datadog>,
}

/// The keys of a Datadog organization.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Datadog {
    /// File with an API key. Example: `datadog.api-key`.
    pub(super) api_key_file: Spanned<String>,
    /// File with an application key that has the scope `timeseries_query`. Example: `datadog.application-key`.
    pub(super) application_key_file: Spanned<String>,
    /// The names of the spans that begin a request. For each service, regraft uses the first one that the service has.
    /// Default: `those of common tracers`. Example: `[servlet.request]`.
    #[serde(default)]
    pub(super) spans: Vec<String>,
}

/// Accepts pushed metrics, by OTLP (gRPC, and HTTP at `/v1/metrics`) and Prometheus remote write (`/api/v1/write`). regraft uses them
/// for clusters that have no `url` or `credentials` under `metrics`.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Receive {
    /// The address for all of these protocols. Example: `0.0.0.0:4318`.
    pub(super) listen: Spanned<String>,
    /// The server certificate; required unless `listen` is a loopback address. Example: `{cert: member-1.pem, key: member-1-key.pem}`.
    pub(super) tls: Option<ReceiveTls>,
    /// The clients that may push; at least one. Example: `[{cluster: east, tokenFile: east.token}]`.
    #[serde(default)]
    #[schemars(!default)]
    pub(super) senders: Vec<Sender>,
}

/// TLS 1.2 or 1.3; senders need no certificate. The member reads the files again when they change.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ReceiveTls {
    /// File with the certificate. Example: `certs/member-1.pem`.
    pub(super) cert: Spanned<String>,
    /// File with its key. Example: `certs/member-1-key.pem`.
    pub(super) key: Spanned<String>,
}

/// One push client. Its token identifies it, and regraft attributes its metrics to its cluster. If two clients send the same metrics,
/// give each its own token.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sender {
    /// Name of the Cluster object. Example: `east`.
    pub(super) cluster: Spanned<String>,
    /// The only data that this token may send; security events come from [Falco](../heal/nodes.md#falco) at `/v1/falco`,
    /// and [alerts](../integrate/notifications.md#alerts-as-cloudevents) arrive at `/v1/alerts`.
    /// Default: `metrics`. Example: `securityEvents`.
    #[serde(default)]
    pub(super) sends: super::Sends,
    /// File with the bearer token; the member reads it again when it changes. Example: `east.token`.
    pub(super) token_file: Option<Spanned<String>>,
    /// Environment variable with the bearer token. Example: `EAST_TOKEN`.
    pub(super) token_env: Option<Spanned<String>>,
}

/// A topic with the alerts of one cluster. The leader reads it.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct AlertTopic {
    /// Name of the Cluster object. Example: `east`.
    pub(super) cluster: Spanned<String>,
    /// The brokers and the topic. Example: `{brokers: ['kafka:9093'], topic: alerts}`.
    pub(super) kafka: super::notifications::written::Kafka,
    /// File with the CA of the brokers' certificates. Example: `kafka-ca.pem`.
    pub(super) ca_file: Option<Spanned<String>>,
}

/// The log, on standard error.
#[derive(Deserialize, Default, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Log {
    /// Readable text, or JSON for log collectors. Default: `human`. Example: `json`.
    #[serde(default)]
    pub(super) format: LogFormat,
    /// One of `error`, `warn`, `info`, `debug` and `trace`; `RUST_LOG` overrides it. Default: `info`. Example: `debug`.
    pub(super) level: Option<Spanned<String>>,
}

/// How log lines look.
#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema, PartialEq, Eq, clap::ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum LogFormat {
    /// For eyes.
    #[default]
    Human,
    /// For collectors.
    Json,
}
