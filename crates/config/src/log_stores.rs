//! Elasticsearch and OpenSearch.

use super::check::Check;
use super::schema;
use crate::MetricsService;
use crate::spanned::Spanned;
use regraft_model::ClusterName;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The indices of Fluentd and of Fluent Bit, with and without `Logstash_Format`.
const DEFAULT_INDEX: &str =
    "logstash-*,fluentd*,fluent-bit*,filebeat-*,logs-kubernetes.container_logs-*";
/// Each field lengthens a search, and stores refuse a request line above 4 KiB.
const MAX_FIELDS: usize = 2;

/// The store with the logs of one cluster.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "LogStore")]
pub(super) struct Written {
    /// The name of the Cluster. Example: `east`.
    cluster: Spanned<String>,
    /// Address of the store. Example: `https://opensearch.example.com:9200`.
    url: Spanned<String>,
    /// Indices, aliases or data streams. Default: `logstash-*,fluentd*,fluent-bit*,filebeat-*,logs-kubernetes.container_logs-*`. Example: `'kube-*'`.
    index: Option<String>,
    /// Up to two fields that select this cluster's logs, if the indices contain several clusters. Example: `{cluster: east}`.
    #[serde(default)]
    fields: BTreeMap<String, String>,
    /// User name. Example: `regraft`.
    username: Option<String>,
    /// File with the password. Example: `opensearch.password`.
    password_file: Option<Spanned<String>>,
    /// Environment variable with the password. Example: `OPENSEARCH_PASSWORD`.
    password_env: Option<Spanned<String>>,
    /// File with the CAs that may sign the store's certificate. Default: `the system's`. Example: `ca.pem`.
    ca_file: Option<Spanned<String>>,
    /// Whether regraft connects to the store through the proxy set by `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. Example: `true`.
    #[serde(default)]
    proxy_from_environment: bool,
}

/// A log store, and the lines of one cluster in it.
#[derive(Clone, Debug)]
pub struct LogStoreAccess {
    /// Its address and its credentials.
    pub service: MetricsService,
    /// The indices to search.
    pub index: String,
    /// The values of fields that select the cluster.
    pub fields: BTreeMap<String, String>,
}

pub(super) fn read(
    check: &mut Check<'_>,
    stores: Vec<Written>,
) -> BTreeMap<ClusterName, LogStoreAccess> {
    let mut names = BTreeMap::new();
    let read = |given: Written| {
        check.name("cluster", &given.cluster);
        check.unique(&mut names, &given.cluster, "logStores");
        if given.fields.len() > MAX_FIELDS {
            check.wrong(
                &given.cluster,
                "OutOfRange",
                format!("this store has {} `fields`", given.fields.len()),
                "use one or two fields to select the cluster",
            );
        }
        let cluster = ClusterName::from(given.cluster.value.as_str());
        let service = check.service(schema::Metrics {
            name: given.cluster,
            url: given.url,
            username: given.username,
            password_file: given.password_file,
            password_env: given.password_env,
            token_file: None,
            token_env: None,
            headers: BTreeMap::new(),
            ca_file: given.ca_file,
            cert_file: None,
            key_file: None,
            proxy_from_environment: given.proxy_from_environment,
            datadog: None,
        });
        let access = LogStoreAccess {
            service,
            index: given.index.unwrap_or_else(|| DEFAULT_INDEX.to_owned()),
            fields: given.fields,
        };
        (cluster, access)
    };
    stores.into_iter().map(read).collect()
}
