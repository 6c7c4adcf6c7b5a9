//! `notifications`, as it is written; only types are checked here.

use regraft_api::Severity;
use regraft_notify::channel::{Encryption, Mechanism};
use serde::Deserialize;
use serde_saphyr::Spanned;
use std::collections::BTreeMap;

pub(crate) type Text = Spanned<String>;

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Notifications {
    #[serde(default)]
    pub(super) receivers: Vec<Receiver>,
    #[serde(default)]
    pub(super) routes: Vec<Route>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Receiver {
    pub(super) name: Text,
    pub(super) slack: Option<Slack>,
    pub(super) teams: Option<Teams>,
    pub(super) pagerduty: Option<PagerDuty>,
    pub(super) alertmanager: Option<Alertmanager>,
    pub(super) webhook: Option<Webhook>,
    pub(super) kafka: Option<Kafka>,
    pub(super) email: Option<Email>,
    pub(super) ca_file: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Slack {
    pub(super) url_file: Option<Text>,
    pub(super) url_env: Option<Text>,
    pub(super) token_file: Option<Text>,
    pub(super) token_env: Option<Text>,
    pub(super) channel: Option<Text>,
    pub(super) api_url: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Teams {
    pub(super) url_file: Option<Text>,
    pub(super) url_env: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct PagerDuty {
    pub(super) routing_key_file: Option<Text>,
    pub(super) routing_key_env: Option<Text>,
    pub(super) url: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Alertmanager {
    pub(super) urls: Vec<Text>,
    pub(super) username: Option<Text>,
    pub(super) password_file: Option<Text>,
    pub(super) password_env: Option<Text>,
    pub(super) token_file: Option<Text>,
    pub(super) token_env: Option<Text>,
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Webhook {
    pub(super) url: Option<Text>,
    pub(super) url_file: Option<Text>,
    pub(super) url_env: Option<Text>,
    pub(super) secret_file: Option<Text>,
    pub(super) secret_env: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Kafka {
    pub(super) brokers: Vec<Text>,
    pub(super) topic: Text,
    pub(super) tls: Option<bool>,
    pub(super) cert_file: Option<Text>,
    pub(super) key_file: Option<Text>,
    pub(super) mechanism: Option<Mechanism>,
    pub(super) username: Option<Text>,
    pub(super) password_file: Option<Text>,
    pub(super) password_env: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Email {
    pub(super) server: Text,
    pub(super) from: Text,
    pub(super) to: Vec<Text>,
    pub(super) tls: Option<Encryption>,
    pub(super) username: Option<Text>,
    pub(super) password_file: Option<Text>,
    pub(super) password_env: Option<Text>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Route {
    pub(super) receivers: Spanned<Vec<Text>>,
    #[serde(default)]
    pub(super) applications: Vec<Text>,
    #[serde(default)]
    pub(super) clusters: Vec<Text>,
    pub(super) severity: Option<Severity>,
    pub(super) during: Option<Spanned<Hours>>,
    pub(super) outside: Option<Spanned<Hours>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Hours {
    #[serde(default)]
    pub(super) weekdays: Vec<Text>,
    pub(super) hours: Option<Text>,
    pub(super) time_zone: Option<Text>,
}
