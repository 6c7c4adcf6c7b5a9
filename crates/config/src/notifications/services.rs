//! The fields of each service of a receiver, for people.

use crate::reference::Part;
use regraft_render::reference::field;

pub(crate) const SLACK: Part = Part {
    place: "notifications.receivers[].slack",
    does: "An incoming webhook, or a bot with a token and a channel. The bot keeps one thread for each incident.",
    fields: &[
        field(
            "urlFile",
            "file",
            "none",
            "slack.url",
            "file with the URL of the webhook",
        ),
        field(
            "urlEnv",
            "variable",
            "none",
            "SLACK_URL",
            "environment variable with the URL of the webhook",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "slack.token",
            "file with the bot's token",
        ),
        field(
            "tokenEnv",
            "variable",
            "none",
            "SLACK_TOKEN",
            "environment variable with the bot's token",
        ),
        field(
            "channel",
            "text",
            "none",
            "C0123456789",
            "id of the bot's channel",
        ),
        field(
            "apiUrl",
            "URL",
            "https://slack.com/api",
            "https://slack-gov.com/api",
            "where the bot reaches Slack",
        ),
    ],
};

pub(crate) const TEAMS: Part = Part {
    place: "notifications.receivers[].teams",
    does: "A workflow that posts the cards of a webhook.",
    fields: &[
        field(
            "urlFile",
            "file",
            "none",
            "teams.url",
            "file with the URL of the workflow",
        ),
        field(
            "urlEnv",
            "variable",
            "none",
            "TEAMS_URL",
            "environment variable with the URL of the workflow",
        ),
    ],
};

pub(crate) const PAGERDUTY: Part = Part {
    place: "notifications.receivers[].pagerduty",
    does: "An integration of the type Events API v2.",
    fields: &[
        field(
            "routingKeyFile",
            "file",
            "none",
            "pagerduty.key",
            "file with the integration key",
        ),
        field(
            "routingKeyEnv",
            "variable",
            "none",
            "PAGERDUTY_KEY",
            "environment variable with the integration key",
        ),
        field(
            "url",
            "URL",
            "https://events.pagerduty.com/v2/enqueue",
            "https://events.eu.pagerduty.com/v2/enqueue",
            "where events go",
        ),
    ],
};

pub(crate) const ALERTMANAGER: Part = Part {
    place: "notifications.receivers[].alertmanager",
    does: "An Alertmanager that gets regraft's own alerts.",
    fields: &[
        field(
            "urls",
            "list",
            "",
            "['http://alertmanager:9093']",
            "every instance, without `/api/v2`",
        ),
        field("username", "text", "none", "regraft", "user name"),
        field(
            "passwordFile",
            "file",
            "none",
            "alertmanager.password",
            "file with the password",
        ),
        field(
            "passwordEnv",
            "variable",
            "none",
            "ALERTMANAGER_PASSWORD",
            "environment variable with the password",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "alertmanager.token",
            "file with a bearer token",
        ),
        field(
            "tokenEnv",
            "variable",
            "none",
            "ALERTMANAGER_TOKEN",
            "environment variable with a bearer token",
        ),
        field(
            "headers",
            "map",
            "none",
            "{X-Scope-OrgID: east}",
            "headers to add to each request",
        ),
    ],
};

pub(crate) const WEBHOOK: Part = Part {
    place: "notifications.receivers[].webhook",
    does: "A server that takes CloudEvents. It needs a URL and a secret.",
    fields: &[
        field(
            "url",
            "URL",
            "none",
            "https://hooks.example.com/regraft",
            "where events go",
        ),
        field(
            "urlFile",
            "file",
            "none",
            "hook.url",
            "file with the URL, if it is a secret",
        ),
        field(
            "urlEnv",
            "variable",
            "none",
            "HOOK_URL",
            "environment variable with the URL, if it is a secret",
        ),
        field(
            "secretFile",
            "file",
            "none",
            "hook.secret",
            "file with the key of `X-Signature`",
        ),
        field(
            "secretEnv",
            "variable",
            "none",
            "HOOK_SECRET",
            "environment variable with the key of `X-Signature`",
        ),
    ],
};

pub(crate) const KAFKA: Part = Part {
    place: "notifications.receivers[].kafka",
    does: "A topic of Kafka.",
    fields: &[
        field(
            "brokers",
            "list",
            "",
            "['kafka.example.com:9093']",
            "some brokers, as HOST:PORT",
        ),
        field("topic", "text", "", "regraft", "the topic; it must exist"),
        field(
            "tls",
            "true or false",
            "true, except on loopback",
            "false",
            "encrypts the connections",
        ),
        field(
            "certFile",
            "file",
            "none",
            "regraft.pem",
            "client certificate, if the brokers ask for one",
        ),
        field("keyFile", "file", "none", "regraft-key.pem", "its key"),
        field(
            "mechanism",
            "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512",
            "SCRAM-SHA-512",
            "PLAIN",
            "mechanism of SASL",
        ),
        field(
            "username",
            "text",
            "none",
            "regraft",
            "user name; it turns SASL on",
        ),
        field(
            "passwordFile",
            "file",
            "none",
            "kafka.password",
            "file with the password",
        ),
        field(
            "passwordEnv",
            "variable",
            "none",
            "KAFKA_PASSWORD",
            "environment variable with the password",
        ),
    ],
};

pub(crate) const EMAIL: Part = Part {
    place: "notifications.receivers[].email",
    does: "A mail server, and the recipients.",
    fields: &[
        field(
            "server",
            "address",
            "",
            "smtp.example.com:587",
            "the server, as HOST:PORT",
        ),
        field("from", "text", "", "regraft@example.com", "the sender"),
        field("to", "list", "", "[ops@example.com]", "the recipients"),
        field(
            "tls",
            "starttls, implicit or none",
            "starttls; implicit on port 465; none on loopback",
            "implicit",
            "how the connection is encrypted",
        ),
        field("username", "text", "none", "regraft", "user name"),
        field(
            "passwordFile",
            "file",
            "none",
            "smtp.password",
            "file with the password",
        ),
        field(
            "passwordEnv",
            "variable",
            "none",
            "SMTP_PASSWORD",
            "environment variable with the password",
        ),
    ],
};
