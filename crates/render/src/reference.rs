//! Every field of the configuration in a repository, for the parser and for people.

mod application;
mod policy;

/// One field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// Its name; a field within it has a name with dots.
    pub name: &'static str,
    /// What it takes.
    pub takes: &'static str,
    /// What holds without it; empty where it is required.
    pub default: &'static str,
    /// A value, as it is written in YAML.
    pub example: &'static str,
    /// What it does.
    pub does: &'static str,
}

/// One kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kind {
    /// Its name.
    pub name: &'static str,
    /// What it is for.
    pub does: &'static str,
    /// Fields of its `spec`.
    pub fields: &'static [Field],
}

/// A field of a table.
#[must_use]
pub const fn field(
    name: &'static str,
    takes: &'static str,
    default: &'static str,
    example: &'static str,
    does: &'static str,
) -> Field {
    Field {
        name,
        takes,
        default,
        example,
        does,
    }
}

/// The kinds of `.regraft/`.
pub const KINDS: &[Kind] = &[
    Kind {
        name: "Cluster",
        does: "A cluster that applications name. Its credentials are in the configuration of the members.",
        fields: CLUSTER,
    },
    Kind {
        name: "Application",
        does: "A folder of manifests, the clusters it runs in, and what regraft may do there.",
        fields: application::FIELDS,
    },
    Kind {
        name: "Policy",
        does: "When and how much healing may act. The one named `default` holds for applications that name none.",
        fields: policy::FIELDS,
    },
    Kind {
        name: "Playbook",
        does: "[Which action answers which issue](../heal/policies.md#playbooks). The one named `default` holds for policies that name none.",
        fields: crate::playbook::FIELDS,
    },
    Kind {
        name: "Boundary",
        does: "A [limit for repairs](../heal/policies.md#boundaries). It applies where all of its lists match; a name may end in `*`.",
        fields: crate::boundary::FIELDS,
    },
    Kind {
        name: "HealthCheck",
        does: "How objects of a kind tell that they are well, in the Common Expression Language (CEL) as in Flux' `healthCheckExprs`.",
        fields: HEALTH_CHECK,
    },
    Kind {
        name: "Operation",
        does: "A [task](../heal/nodes.md#operations) that is no edit of a manifest. regraft commits its own to `.regraft/operations/`.",
        fields: crate::operation::FIELDS,
    },
];

const CLUSTER: &[Field] = &[
    field(
        "credentials",
        "text",
        "the cluster's name",
        "prod-east",
        "entry of `clusters` in `regraft.yaml` that reaches it",
    ),
    field(
        "suspend",
        "true or false",
        "false",
        "true",
        "pauses all work in the cluster",
    ),
    field(
        "metrics",
        "map",
        "{interval: 60s, history: 336h}",
        "{url: \"http://prometheus.example.com:9090\", interval: 30s}",
        "where its metrics are. `url`: a service with Prometheus' HTTP API; without it, regraft looks for one in the cluster. `credentials`: a name under `metrics` of [the members' configuration](#metrics), if the service needs them. `labels`: what distinguishes this cluster if the service has several (`{cluster: east}`). `interval`: how often regraft reads, 5s to 10m; never shorter than the scrape interval. `history`: how far back it reads at first, 1h to 60 days. `queries`: up to 8 [metrics of your own](../integrate/metrics.md#metrics-of-your-own)",
    ),
];

const HEALTH_CHECK: &[Field] = &[
    field(
        "apiVersion",
        "group/version",
        "",
        "example.com/v1",
        "group of the judged objects; the version does not count, and `*.example.com/v1` is all groups below",
    ),
    field(
        "kind",
        "kind",
        "",
        "Database",
        "kind of the judged objects; `*` is every kind of the group",
    ),
    field(
        "suspended",
        "expression",
        "none",
        "spec.paused",
        "holds where a person made it stand still; the first field here that holds decides",
    ),
    field(
        "inProgress",
        "expression",
        "none",
        "status.phase == 'Creating'",
        "holds while it is on its way, as an object is of which no expression holds",
    ),
    field(
        "failed",
        "expression",
        "none",
        "status.phase == 'Failed'",
        "holds where it failed",
    ),
    field(
        "unknown",
        "expression",
        "none",
        "status.phase == 'Unknown'",
        "holds where nobody can tell",
    ),
    field(
        "current",
        "expression",
        "the conventions",
        "status.phase == 'Ready'",
        "holds where it is what it should be",
    ),
    field(
        "message",
        "expression",
        "what decided",
        "status.message",
        "text for people",
    ),
];

/// The names of a kind's fields.
pub(crate) fn names(kind: &str) -> Vec<&'static str> {
    let kind = KINDS.iter().find(|it| it.name == kind);
    let fields = kind.into_iter().flat_map(|kind| kind.fields);
    fields.map(|field| field.name).collect()
}
