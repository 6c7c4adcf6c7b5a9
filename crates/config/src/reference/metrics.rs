//! The fields of `metrics`, `alertmanagers` and `receive`.

use super::Part;
use regraft_render::reference::field;

pub(super) const SERVICE: Part = Part {
    place: "metrics[]",
    does: "Credentials of one metrics service. A Cluster refers to them by `metrics.credentials`, and then needs no `url`.",
    fields: &[
        field("name", "name", "", "mimir", "the name"),
        field(
            "url",
            "URL",
            "",
            "https://mimir.example.com/prometheus",
            "address of the service, without `/api/v1`; regraft sends the credentials only there",
        ),
        field("username", "text", "none", "regraft", "user name"),
        field(
            "passwordFile",
            "file",
            "none",
            "mimir.password",
            "file with the password",
        ),
        field(
            "passwordEnv",
            "variable",
            "none",
            "MIMIR_PASSWORD",
            "environment variable with the password",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "mimir.token",
            "file with a bearer token; after a refusal regraft reads it again",
        ),
        field(
            "tokenEnv",
            "variable",
            "none",
            "MIMIR_TOKEN",
            "environment variable with a bearer token",
        ),
        field(
            "headers",
            "map",
            "none",
            "{X-Scope-OrgID: east}",
            "headers to add to each request",
        ),
        field(
            "caFile",
            "file",
            "those of the machine",
            "ca.pem",
            "authorities that may sign the service's certificate",
        ),
        field(
            "certFile",
            "file",
            "none",
            "regraft.pem",
            "client certificate, if the service asks for one",
        ),
        field("keyFile", "file", "none", "regraft-key.pem", "its key"),
    ],
};

pub(super) const ALERTMANAGER: Part = Part {
    place: "alertmanagers[]",
    does: "One [Alertmanager](../integrate/notifications.md#alertmanager), or one group of its instances. Give all members the same list.",
    fields: crate::alertmanagers::FIELDS,
};

pub(super) const RECEIVE: Part = Part {
    place: "receive",
    does: "Takes metrics from senders, by OTLP (gRPC, and HTTP at `/v1/metrics`) and Prometheus' remote write (`/api/v1/write`). They count for clusters without a `url` or `credentials` under `metrics`.",
    fields: &[
        field(
            "listen",
            "address",
            "",
            "0.0.0.0:4318",
            "for all of these protocols",
        ),
        field(
            "tls",
            "map",
            "none",
            "{cert: member-1.pem, key: member-1-key.pem}",
            "certificate that senders see; needed beyond loopback",
        ),
        field("senders", "list", "", "[]", "who may send"),
    ],
};

pub(super) const RECEIVE_TLS: Part = Part {
    place: "receive.tls",
    does: "TLS 1.2 or 1.3; senders need no certificate. The member reads the files again when they change.",
    fields: &[
        field("cert", "file", "", "certs/member-1.pem", "the certificate"),
        field("key", "file", "", "certs/member-1-key.pem", "its key"),
    ],
};

pub(super) const SENDER: Part = Part {
    place: "receive.senders[]",
    does: "One sender, known by its token: its metrics are those of its cluster. Give each of two that send the same metrics its own token.",
    fields: &[
        field("cluster", "name", "", "east", "name of the Cluster object"),
        field(
            "sends",
            "metrics or securityEvents",
            "metrics",
            "securityEvents",
            "the only data that this token may send; security events come from [Falco](../heal/nodes.md#falco) at `/v1/falco`",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "east.token",
            "file with the bearer token; the member reads it again when it changes",
        ),
        field(
            "tokenEnv",
            "variable",
            "none",
            "EAST_TOKEN",
            "environment variable with the bearer token",
        ),
    ],
};
