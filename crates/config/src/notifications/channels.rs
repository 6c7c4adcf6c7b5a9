//! The service of each receiver.

use super::written::{self, Text};
use crate::check::Check;
use regraft_notify::channel::{
    Address, Alertmanager, Email, Encryption, Kafka, Login, Mailbox, Mechanism, PagerDuty,
    SlackBot, SlackWebhook, Teams, Tls, Webhook,
};
use regraft_notify::{Channel, Secret};
use std::net::IpAddr;
use std::path::PathBuf;
use url::Url;

const SLACK_API: &str = "https://slack.com/api";
const PAGERDUTY_EVENTS: &str = "https://events.pagerduty.com/v2/enqueue";
/// The port of mail submission over implicit TLS (RFC 8314).
const SUBMISSIONS_PORT: u16 = 465;
/// Kafka's limit for the name of a topic.
const TOPIC_BYTES_MAX: usize = 249;

/// The fields `xFile` and `xEnv`.
type Places<'a> = (&'a Option<Text>, &'a Option<Text>);

/// Checks the service of one receiver.
struct Service<'a, 'b> {
    check: &'a mut Check<'b>,
    /// How messages call it, before its name.
    role: &'static str,
    name: &'a Text,
    ca: Option<PathBuf>,
}

impl Check<'_> {
    /// One channel, or one for each instance of Alertmanager; none after a problem.
    pub(super) fn channels(&mut self, written: &written::Receiver) -> Vec<Channel> {
        let ca = written
            .ca_file
            .as_ref()
            .map(|it| self.file("CA certificate", it));
        let mut service = Service {
            check: self,
            role: "the receiver",
            name: &written.name,
            ca,
        };
        let found = [
            written
                .slack
                .as_ref()
                .map(|it| Vec::from_iter(service.slack(it))),
            written
                .teams
                .as_ref()
                .map(|it| Vec::from_iter(service.teams(it))),
            written
                .pagerduty
                .as_ref()
                .map(|it| Vec::from_iter(service.pagerduty(it))),
            written
                .alertmanager
                .as_ref()
                .map(|it| service.alertmanager(it)),
            written
                .webhook
                .as_ref()
                .map(|it| Vec::from_iter(service.webhook(it))),
            written
                .kafka
                .as_ref()
                .map(|it| vec![Channel::Kafka(service.kafka(it))]),
            written
                .email
                .as_ref()
                .map(|it| Vec::from_iter(service.email(it))),
        ];
        let found: Vec<Vec<Channel>> = found.into_iter().flatten().collect();
        match found.len() {
            0 => service.lacks(
                "service",
                "add one of: slack, teams, pagerduty, alertmanager, webhook, kafka, email",
            ),
            1 => {}
            _ => service.has_both("several services", "give each service its own receiver"),
        }
        found.concat()
    }

    /// A topic to read for a cluster.
    pub(crate) fn topic(
        &mut self,
        cluster: &Text,
        ca_file: Option<&Text>,
        written: &written::Kafka,
    ) -> Kafka {
        let ca = ca_file.map(|file| self.file("CA certificate", file));
        let mut service = Service {
            check: self,
            role: "the topic of",
            name: cluster,
            ca,
        };
        service.kafka(written)
    }
}

impl Service<'_, '_> {
    fn slack(&mut self, written: &written::Slack) -> Option<Channel> {
        let url = (&written.url_file, &written.url_env);
        let token = (&written.token_file, &written.token_env);
        let ca = self.ca.clone();
        if !is_named(token) && written.channel.is_none() {
            let url = Address::Secret(self.secret("url", url)?);
            return Some(Channel::SlackWebhook(SlackWebhook { url, ca }));
        }
        if is_named(url) {
            let action = "keep `urlFile` for a webhook, or `tokenFile` and `channel` for a bot";
            self.has_both("both a webhook and a bot", action);
            return None;
        }
        if written.channel.is_none() {
            self.lacks(
                "`channel`",
                "add the id of the channel, such as `C0123456789`",
            );
        }
        let api = self.url_or(written.api_url.as_ref(), SLACK_API);
        Some(Channel::SlackBot(SlackBot {
            token: self.secret("token", token)?,
            api: api?,
            channel: written.channel.as_ref()?.value.clone(),
            ca,
        }))
    }

    fn teams(&mut self, written: &written::Teams) -> Option<Channel> {
        Some(Channel::Teams(Teams {
            url: Address::Secret(self.secret("url", (&written.url_file, &written.url_env))?),
            ca: self.ca.clone(),
        }))
    }

    fn pagerduty(&mut self, written: &written::PagerDuty) -> Option<Channel> {
        let url = self.url_or(written.url.as_ref(), PAGERDUTY_EVENTS);
        let key = (&written.routing_key_file, &written.routing_key_env);
        Some(Channel::PagerDuty(PagerDuty {
            routing_key: self.secret("routingKey", key)?,
            url: url?,
            ca: self.ca.clone(),
        }))
    }

    fn alertmanager(&mut self, written: &written::Alertmanager) -> Vec<Channel> {
        if written.urls.is_empty() {
            self.lacks("URL", "list every instance under `urls`");
        }
        let password = (&written.password_file, &written.password_env);
        let login = self.login(written.username.as_ref(), password);
        let token = (&written.token_file, &written.token_env);
        let token = is_named(token)
            .then(|| self.secret("token", token))
            .flatten();
        if login.is_some() && token.is_some() {
            self.has_both("both a password and a token", "keep one of them");
        }
        let urls = written.urls.iter();
        let urls = urls.filter_map(|it| self.check.url(it, "http://alertmanager.monitoring:9093"));
        let instances = urls.map(|url| Alertmanager {
            url,
            login: login.clone(),
            token: token.clone(),
            headers: written.headers.clone(),
            ca: self.ca.clone(),
        });
        instances.map(Channel::Alertmanager).collect()
    }

    fn webhook(&mut self, written: &written::Webhook) -> Option<Channel> {
        let hidden = (&written.url_file, &written.url_env);
        let url = match &written.url {
            Some(_) if is_named(hidden) => {
                self.has_both("two URLs", "keep one of `url`, `urlFile` and `urlEnv`");
                None
            }
            Some(url) => self
                .check
                .url(url, "https://hooks.example.com/regraft")
                .map(Address::Plain),
            None if is_named(hidden) => self.secret("url", hidden).map(Address::Secret),
            None => {
                self.lacks("URL", "add `url`, or `urlFile` if the URL is a secret");
                None
            }
        };
        Some(Channel::Webhook(Webhook {
            secret: self.secret("secret", (&written.secret_file, &written.secret_env))?,
            url: url?,
            ca: self.ca.clone(),
        }))
    }

    fn kafka(&mut self, written: &written::Kafka) -> Kafka {
        if written.brokers.is_empty() {
            self.lacks(
                "broker",
                "list at least one broker under `brokers`, as `HOST:PORT`",
            );
        }
        let brokers = written.brokers.iter();
        let brokers: Vec<_> = brokers
            .filter_map(|it| self.server(it, "kafka.example.com:9093"))
            .collect();
        let topic = &written.topic.value;
        let is_legal = topic
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it));
        if !is_legal || !(1..=TOPIC_BYTES_MAX).contains(&topic.len()) {
            let action = "use at most 249 of a-z, A-Z, 0-9, `.`, `_` and `-`";
            self.check.wrong(
                &written.topic,
                "BadName",
                "this is not a valid topic name",
                action,
            );
        }
        let identity = written.cert_file.as_ref().zip(written.key_file.as_ref());
        if written.cert_file.is_some() != written.key_file.is_some() {
            self.lacks(
                "complete client certificate",
                "set both `certFile` and `keyFile`",
            );
        }
        let identity = identity.map(|(certificate, key)| {
            (
                self.check.file("certificate", certificate),
                self.check.secret_file("key", key),
            )
        });
        let has_files = self.ca.is_some() || identity.is_some();
        let is_local = brokers.iter().all(|(host, _)| is_loopback(host));
        if has_files && written.tls == Some(false) {
            self.has_both("certificates, but also `tls: false`", "remove one of them");
        }
        let tls = written.tls.unwrap_or(has_files || !is_local).then(|| Tls {
            ca: self.ca.clone(),
            identity,
        });
        let password = (&written.password_file, &written.password_env);
        if written.mechanism.is_some() && written.username.is_none() && !is_named(password) {
            self.lacks(
                "user for its `mechanism`",
                "add `username` and `passwordFile`",
            );
        }
        let login = self.login(written.username.as_ref(), password);
        Kafka {
            brokers: written.brokers.iter().map(|it| it.value.clone()).collect(),
            topic: topic.clone(),
            tls,
            sasl: login.map(|it| (written.mechanism.unwrap_or(Mechanism::ScramSha512), it)),
        }
    }

    fn email(&mut self, written: &written::Email) -> Option<Channel> {
        if written.to.is_empty() {
            self.lacks("recipient", "list at least one address under `to`");
        }
        let to = written
            .to
            .iter()
            .filter_map(|it| self.mailbox(it))
            .collect();
        let from = self.mailbox(&written.from);
        let password = (&written.password_file, &written.password_env);
        let login = self.login(written.username.as_ref(), password);
        let (host, port) = self.server(&written.server, "smtp.example.com:587")?;
        let usual = match port {
            SUBMISSIONS_PORT => Encryption::Implicit,
            _ if is_loopback(&host) && self.ca.is_none() => Encryption::None,
            _ => Encryption::StartTls,
        };
        Some(Channel::Email(Email {
            host,
            port,
            encryption: written.tls.unwrap_or(usual),
            ca: self.ca.clone(),
            login,
            from: from?,
            to,
        }))
    }

    fn mailbox(&mut self, text: &Text) -> Option<Mailbox> {
        let mailbox = text
            .value
            .parse()
            .ok()
            .filter(|_| !text.value.contains(['\r', '\n']));
        if mailbox.is_none() {
            let action = "write one address, as `ops@example.com` or `Ops <ops@example.com>`";
            self.check.wrong(
                text,
                "BadAddress",
                "this is not a valid email address",
                action,
            );
        }
        mailbox
    }

    fn server(&mut self, text: &Text, example: &str) -> Option<(String, u16)> {
        let server = text.value.rsplit_once(':').and_then(|(host, port)| {
            let host = host.trim_start_matches('[').trim_end_matches(']');
            let is_host = !host.is_empty() && !host.contains(['/', '@', ' ', ',']);
            let port = port.parse().ok().filter(|port| is_host && *port > 0)?;
            Some((host.to_owned(), port))
        });
        if server.is_none() {
            let action = format!("write one HOST:PORT, such as `{example}`");
            self.check.wrong(
                text,
                "BadAddress",
                "this is not a valid server address",
                action,
            );
        }
        server
    }

    fn url_or(&mut self, text: Option<&Text>, default: &str) -> Option<Url> {
        match text {
            Some(text) => self.check.url(text, default),
            None => default.parse().ok(),
        }
    }

    fn login(&mut self, username: Option<&Text>, password: Places<'_>) -> Option<Login> {
        if username.is_none() && is_named(password) {
            self.lacks("`username`", "add `username`, or remove the password");
        }
        Some(Login {
            username: username?.value.clone(),
            password: self.secret("password", password)?,
        })
    }

    /// A secret that must be named.
    fn secret(&mut self, field: &str, places: Places<'_>) -> Option<Secret> {
        if !is_named(places) {
            let action = format!(
                "set `{field}File` to a file that contains the secret, or `{field}Env` to an environment variable"
            );
            self.lacks(&format!("`{field}File`"), &action);
        }
        let source = self
            .check
            .secret(field, places.0.as_ref(), places.1.as_ref())?;
        Some(Secret::new(move || {
            source
                .load()
                .map_err(|error| regraft_process::failure::chain(&error))
        }))
    }

    fn lacks(&mut self, what: &str, action: &str) {
        let message = format!("{} `{}` has no {what}", self.role, self.name.value);
        self.check.wrong(self.name, "MissingField", message, action);
    }

    fn has_both(&mut self, what: &str, action: &str) {
        let message = format!("{} `{}` has {what}", self.role, self.name.value);
        self.check.wrong(self.name, "Ambiguous", message, action);
    }
}

fn is_named((file, variable): Places<'_>) -> bool {
    file.is_some() || variable.is_some()
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback())
}
