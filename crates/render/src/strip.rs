//! Strips the fields that the server, a controller or regraft writes.
//!
//! `kubectl get -o yaml` prints all of them. Applying them would start a fight with their writers.

use crate::yaml::{Content, Node, Position, problem};
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION, INSTALLATION_ANNOTATION};
use regraft_model::ownership::{APPLIED_FIELDS_ANNOTATION, LEFT_FIELDS_ANNOTATION};
use regraft_model::workload::JOB;
use regraft_model::{Problem, Severity};

/// Most fields that one message names: a few more than `kubectl get` prints of an object.
const MAX_NAMED: usize = 10;

/// Metadata that the server writes. Owner references hold UIDs, which no author knows, and the garbage collector deletes an
/// object whose owner is missing.
const SERVER_FIELDS: &[&str] = &[
    "managedFields",
    "resourceVersion",
    "uid",
    "creationTimestamp",
    "generation",
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "ownerReferences",
];
/// Labels and annotations that regraft or a controller writes.
const MARKS: &[&str] = &[
    APPLICATION_LABEL,
    INSTALLATION_ANNOTATION,
    DIGEST_ANNOTATION,
    APPLIED_FIELDS_ANNOTATION,
    LEFT_FIELDS_ANNOTATION,
    "kubectl.kubernetes.io/last-applied-configuration",
    "deployment.kubernetes.io/revision",
    "deployment.kubernetes.io/revision-history",
    "deployment.kubernetes.io/desired-replicas",
    "deployment.kubernetes.io/max-replicas",
    "deprecated.daemonset.template.generation",
    "autoscaling.alpha.kubernetes.io/conditions",
    "autoscaling.alpha.kubernetes.io/current-metrics",
    "batch.kubernetes.io/job-tracking",
    "control-plane.alpha.kubernetes.io/leader",
    "endpoints.kubernetes.io/last-change-trigger-time",
    "kubernetes.io/service-account.uid",
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.beta.kubernetes.io/storage-provisioner",
    "volume.kubernetes.io/selected-node",
    "volume.kubernetes.io/storage-provisioner",
    "cloud.google.com/neg-status",
    "field.cattle.io/publicEndpoints",
];
/// Labels by which a Job finds its pods: its UID, under an old and a new name.
const JOB_UIDS: &[&str] = &["controller-uid", "batch.kubernetes.io/controller-uid"];
/// Annotations that ask a controller to fill in the certificate authority of a webhook.
const INJECTIONS: &[&str] = &[
    "cert-manager.io/inject-ca-from",
    "cert-manager.io/inject-ca-from-secret",
    "cert-manager.io/inject-apiserver-ca",
    "service.beta.openshift.io/inject-cabundle",
];

/// Fields that a controller fills in if the object requests it.
struct Injected {
    kinds: &'static [(&'static str, &'static str)],
    applies: fn(&Node) -> bool,
    /// The map that has them; `*` stands for each element of a list.
    path: &'static [&'static str],
    fields: &'static [&'static str],
}

const INJECTED: &[Injected] = &[
    Injected {
        kinds: &[("rbac.authorization.k8s.io", "ClusterRole")],
        applies: |object| at(object, &["aggregationRule"]).is_some(),
        path: &[],
        fields: &["rules"],
    },
    Injected {
        kinds: &[
            (
                "admissionregistration.k8s.io",
                "ValidatingWebhookConfiguration",
            ),
            (
                "admissionregistration.k8s.io",
                "MutatingWebhookConfiguration",
            ),
        ],
        applies: is_injected,
        path: &["webhooks", "*", "clientConfig"],
        fields: &["caBundle"],
    },
    Injected {
        kinds: &[("apiextensions.k8s.io", "CustomResourceDefinition")],
        applies: is_injected,
        path: &["spec", "conversion", "webhook", "clientConfig"],
        fields: &["caBundle"],
    },
    Injected {
        kinds: &[("apiregistration.k8s.io", "APIService")],
        applies: is_injected,
        path: &["spec"],
        fields: &["caBundle"],
    },
    Injected {
        kinds: &[("", "Secret")],
        applies: |object| {
            let kind = at(object, &["type"]).and_then(Node::text);
            kind == Some("kubernetes.io/service-account-token")
        },
        path: &["data"],
        fields: &["token", "ca.crt", "namespace"],
    },
    Injected {
        kinds: &[(JOB.group, JOB.kind)],
        applies: |object| {
            let selected = at(object, &["spec", "selector", "matchLabels"]);
            selected.is_some_and(|map| JOB_UIDS.iter().any(|uid| map.get(uid).is_some()))
                && selects_by_uid(object)
        },
        path: &["spec"],
        fields: &["selector"],
    },
    Injected {
        kinds: &[(JOB.group, JOB.kind)],
        applies: selects_by_uid,
        path: &["metadata", "labels"],
        fields: JOB_UIDS,
    },
    Injected {
        kinds: &[(JOB.group, JOB.kind)],
        applies: selects_by_uid,
        path: &["spec", "template", "metadata", "labels"],
        fields: JOB_UIDS,
    },
];

/// Whether the server chooses by which labels a Job finds its pods.
fn selects_by_uid(job: &Node) -> bool {
    let manual = at(job, &["spec", "manualSelector"]);
    manual.is_none_or(|node| node.content != Content::Bool(true))
}

/// Removes the fields that others write, and returns a warning that lists them.
pub(crate) fn strip(path: &str, object: &mut Node) -> Option<Problem> {
    let version = object.get("apiVersion").and_then(Node::text);
    let group = version
        .and_then(|version| version.split_once('/'))
        .map_or("", |(group, _)| group);
    let kind = object.get("kind").and_then(Node::text).unwrap_or_default();
    let injected = INJECTED
        .iter()
        .filter(|injected| injected.kinds.contains(&(group, kind)) && (injected.applies)(object));
    let injected: Vec<&Injected> = injected.collect();
    let mut taken = Vec::new();
    let mut take = |path: &[&str], fields: &[&str]| take(object, "", path, fields, &mut taken);
    take(&[], &["status"]);
    take(&["metadata"], SERVER_FIELDS);
    take(&["metadata", "labels"], MARKS);
    take(&["metadata", "annotations"], MARKS);
    for injected in injected {
        take(injected.path, injected.fields);
    }
    taken.sort_by_key(|(_, at)| (at.line, at.column));
    warning(path, &taken)
}

/// Removes fields from the map at a path, and collects those that were not empty.
fn take(
    node: &mut Node,
    prefix: &str,
    path: &[&str],
    fields: &[&str],
    taken: &mut Vec<(String, Position)>,
) {
    match (path, &mut node.content) {
        (["*", rest @ ..], Content::List(items)) => {
            for item in items {
                take(item, prefix, rest, fields, taken);
            }
        }
        ([field, rest @ ..], Content::Map(entries)) => {
            for (key, value) in entries.iter_mut().filter(|(key, _)| key.text == *field) {
                take(
                    value,
                    &format!("{prefix}{}.", key.text),
                    rest,
                    fields,
                    taken,
                );
            }
        }
        ([], Content::Map(entries)) => entries.retain(|(key, value)| {
            let is_taken = fields.contains(&key.text.as_str());
            if is_taken && has_value(value) {
                taken.push((format!("{prefix}{}", key.text), key.at));
            }
            !is_taken
        }),
        _ => {}
    }
}

fn has_value(node: &Node) -> bool {
    match &node.content {
        Content::Null => false,
        Content::Text(text) => !text.is_empty(),
        Content::Map(entries) => entries.iter().any(|(_, node)| has_value(node)),
        Content::List(items) => !items.is_empty(),
        Content::Bool(_) | Content::Number(_) => true,
    }
}

fn warning(path: &str, taken: &[(String, Position)]) -> Option<Problem> {
    let (_, first) = taken.first()?;
    let mut names: Vec<String> = taken
        .iter()
        .map(|(field, _)| format!("`{field}`"))
        .collect();
    names.dedup();
    let more = names.len().saturating_sub(MAX_NAMED);
    names.truncate(MAX_NAMED);
    let last = match (more, names.len()) {
        (0, 1) => None,
        (0, _) => names.pop(),
        (more, _) => Some(format!("{more} more")),
    };
    let named = names.join(", ");
    let (named, verb, them) = match last {
        Some(last) => (format!("{named} and {last}"), "are", "them"),
        None => (named, "is", "it"),
    };
    Some(Problem {
        severity: Severity::Warning,
        ..problem(
            first.of(path),
            "NotYours",
            format!("{named} {verb} ignored, because only the cluster or regraft may set {them}"),
            format!("remove {them} from the file"),
        )
    })
}

/// The value at a path, unless it is null.
fn at<'n>(object: &'n Node, path: &[&str]) -> Option<&'n Node> {
    let found = path.iter().try_fold(object, |node, field| node.get(field));
    found.filter(|node| node.content != Content::Null)
}

fn is_injected(object: &Node) -> bool {
    let annotations = at(object, &["metadata", "annotations"]);
    annotations.is_some_and(|map| INJECTIONS.iter().any(|name| map.get(name).is_some()))
}
