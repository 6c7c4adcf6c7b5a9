//! The fields of the file itself, and of the member and its trio.

use super::Part;
use regraft_render::reference::field;

pub(super) const FILE: Part = Part {
    place: "",
    does: "The file itself.",
    fields: &[
        field("member", "map", "", "{id: 1}", "which member this is"),
        field(
            "cluster",
            "name",
            "",
            "prod",
            "name of the trio, or of the single member; it is in every certificate",
        ),
        field(
            "dataDir",
            "folder",
            "",
            "/var/lib/regraft",
            "where the member keeps its state; only this member uses it",
        ),
        field(
            "listen",
            "map",
            "loopback",
            "{http: '0.0.0.0:7301'}",
            "where it listens",
        ),
        field(
            "peers",
            "list",
            "none",
            "[]",
            "all members of a trio, as the others reach them; all members may share the list",
        ),
        field(
            "tls",
            "map",
            "none",
            "{ca: ca.pem, cert: member-1.pem, key: member-1-key.pem}",
            "certificates; a trio needs them",
        ),
        field(
            "certificates",
            "map",
            "none",
            "{secret: regraft/regraft-authority, kubeconfig: own.kubeconfig, dir: certs}",
            "instead of `tls`: the member makes and renews its own certificate",
        ),
        field(
            "repositories",
            "list",
            "none",
            "[]",
            "the branches it tracks",
        ),
        field(
            "clusters",
            "list",
            "none",
            "[]",
            "how it reaches the clusters",
        ),
        field(
            "metrics",
            "list",
            "none",
            "[]",
            "credentials of metrics services",
        ),
        field(
            "alertmanagers",
            "list",
            "none",
            "[]",
            "[Alertmanagers](../integrate/notifications.md#alertmanager) whose alerts are evidence, and whose silences hold repairs",
        ),
        field(
            "receive",
            "map",
            "none",
            "{listen: '127.0.0.1:4318', senders: []}",
            "where collectors and Prometheus send metrics, if no service can be asked for them",
        ),
        field(
            "sources",
            "list",
            "none",
            "[]",
            "credentials for charts and for other Git repositories",
        ),
        field(
            "decryption",
            "list",
            "none",
            "[]",
            "private keys for files that SOPS encrypted",
        ),
        field(
            "dashboard",
            "map",
            "none",
            "{url: 'https://regraft.example.com'}",
            "the dashboard's address, and who may sign in",
        ),
        field(
            "notifications",
            "map",
            "none",
            "{receivers: []}",
            "who is told of incidents and pages",
        ),
        field(
            "log",
            "map",
            "for people",
            "{format: json}",
            "how its log looks",
        ),
    ],
};

pub(super) const MEMBER: Part = Part {
    place: "member",
    does: "This member.",
    fields: &[
        field(
            "id",
            "number from 1",
            "",
            "1",
            "its id, never used by another member before",
        ),
        field(
            "name",
            "text",
            "member-ID",
            "regraft-1",
            "a name for people",
        ),
        field(
            "rejoin",
            "true or false",
            "false",
            "true",
            "after the loss of its disk, the member [comes back by itself](../run/operations.md#members-that-rejoin) under a new id; set it on all members",
        ),
    ],
};

pub(super) const LISTEN: Part = Part {
    place: "listen",
    does: "Addresses to listen on, as `IP:PORT`.",
    fields: &[
        field(
            "raft",
            "address",
            "127.0.0.1:7101",
            "0.0.0.0:7101",
            "for the other members",
        ),
        field(
            "admin",
            "address or unix:PATH",
            "unix:admin.sock in dataDir; with peers 127.0.0.1:7201",
            "0.0.0.0:7201",
            "for `regraft` and people",
        ),
        field(
            "store",
            "address",
            "none",
            "0.0.0.0:7401",
            "records, locks and sessions for your own programs",
        ),
        field(
            "http",
            "address",
            "127.0.0.1:7301",
            "0.0.0.0:7301",
            "the dashboard; and `/healthz`, `/readyz` and `/metrics`, which need no sign-in",
        ),
        field(
            "webhook",
            "address",
            "none",
            "0.0.0.0:7501",
            "`/webhook/REPOSITORY` for forges, in plain HTTP",
        ),
        field(
            "socket",
            "path",
            "none",
            "/run/regraft/admin.sock",
            "a Unix socket besides `admin`, on which the member's own user has the role admin",
        ),
        field(
            "agents",
            "address",
            "none",
            "0.0.0.0:7601",
            "where [agents](../run/operations.md#agents) dial in",
        ),
    ],
};

pub(super) const PEER: Part = Part {
    place: "peers[]",
    does: "One member of the trio, as the others reach it.",
    fields: &[
        field("id", "number from 1", "", "2", "its id"),
        field(
            "raft",
            "HOST:PORT",
            "",
            "regraft-2.example.com:7101",
            "where members reach it",
        ),
        field(
            "admin",
            "HOST:PORT",
            "none",
            "regraft-2.example.com:7201",
            "where people reach it",
        ),
    ],
};

pub(super) const TLS: Part = Part {
    place: "tls",
    does: "Files of mutual TLS, made by `regraft certs`. The member reads them again when they change, and at SIGHUP.",
    fields: &[
        field(
            "ca",
            "file",
            "",
            "certs/ca.pem",
            "the authorities it trusts",
        ),
        field("cert", "file", "", "certs/member-1.pem", "its certificate"),
        field("key", "file", "", "certs/member-1-key.pem", "its key"),
    ],
};

pub(super) const CERTIFICATES: Part = Part {
    place: "certificates",
    does: "The members share an authority in a Secret, and each signs its own certificate.",
    fields: &[
        field(
            "secret",
            "NAMESPACE/NAME",
            "",
            "regraft/regraft-authority",
            "a Secret that exists; if it is empty, the first member writes `ca.pem` and `ca-key.pem` into it",
        ),
        field(
            "kubeconfig",
            "file",
            "",
            "own.kubeconfig",
            "credentials that may `get` and `update` this Secret",
        ),
        field(
            "dir",
            "folder",
            "",
            "/run/regraft/certs",
            "where the member keeps the files, the authority's key among them",
        ),
        field(
            "hosts",
            "list",
            "loopback only",
            "[regraft-1.example.com]",
            "names under which members, agents and people reach it",
        ),
    ],
};

pub(super) const LOG: Part = Part {
    place: "log",
    does: "The log, on standard error.",
    fields: &[
        field(
            "format",
            "human or json",
            "human",
            "json",
            "for eyes, or for collectors",
        ),
        field(
            "level",
            "error, warn, info, debug or trace",
            "info",
            "debug",
            "how much is written; `RUST_LOG` says it in detail, and wins",
        ),
    ],
};
