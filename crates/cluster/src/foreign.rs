//! Objects of other controllers: which kinds regraft watches, and the few fields that it keeps.
//!
//! Guarantees: a kind costs no request while the server lacks it. A kind that regraft may not list causes no warning and makes
//! no target Unknown. These objects never mix with the live objects of an application.

use crate::discovery::Discovery;
use crate::{autoscaler, reports};
use regraft_model::apply::KindVersion;
use regraft_model::text::truncate;
use regraft_model::workload::{DAEMON_SET, DEPLOYMENT, JOB, ROLLOUT, STATEFUL_SET};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Most elements kept of a list: the first ones say enough.
const MAX_ITEMS: usize = 32;
/// Longest text kept, in bytes.
const MAX_TEXT_BYTES: usize = 1024;
/// The fields that every object keeps. It keeps no resource version, so a change of other fields is no news.
const IDENTITY: &[&str] = &[
    "apiVersion",
    "kind",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];

/// The fields of a kind that only links an object in Git to its workloads or pods.
const OWNERS: &[&str] = &["metadata.ownerReferences"];
/// The fields of a workload that runs pods for an object in Git.
const LINK: &[&str] = &[
    "metadata.ownerReferences",
    "metadata.generation",
    "metadata.creationTimestamp",
    "metadata.deletionTimestamp",
    r"metadata.annotations.deployment\.kubernetes\.io/revision",
    "spec.replicas",
    "spec.updateStrategy.type",
    "spec.template.spec.containers.name",
    "spec.template.spec.containers.image",
    "status",
];

/// One kind of another controller, in any version that the server has.
#[derive(Debug)]
pub(crate) struct Foreign {
    pub(crate) group: &'static str,
    pub(crate) kind: &'static str,
    /// The fields to keep besides [`IDENTITY`]. A path goes through lists, and `\.` is a dot in a name.
    fields: &'static [&'static str],
    /// Changes an object before the fields are taken, such as to drop the elements of a list that do not matter.
    sift: fn(&mut Value),
    /// The field selector of the objects to watch; empty for all.
    pub(crate) selector: &'static str,
    /// Whether it matters only where an application looks after the nodes.
    is_about_nodes: bool,
    /// Whether lists and texts keep their length.
    is_whole: bool,
}

const fn row(group: &'static str, kind: &'static str, fields: &'static [&'static str]) -> Foreign {
    Foreign {
        group,
        kind,
        fields,
        sift: |_| {},
        selector: "",
        is_about_nodes: false,
        is_whole: false,
    }
}

const fn report(group: &'static str, kind: &'static str) -> Foreign {
    Foreign {
        sift: reports::sift,
        ..row(group, kind, reports::FIELDS)
    }
}

const fn chaos_mesh(kind: &'static str) -> Foreign {
    const FIELDS: &[&str] = &[
        "metadata.creationTimestamp",
        "spec.action",
        "spec.selector.namespaces",
        "spec.selector.pods",
        "spec.target.selector.namespaces",
        "spec.target.selector.pods",
        "status.conditions",
        "status.experiment.desiredPhase",
        "status.experiment.containerRecords.id",
    ];
    row("chaos-mesh.org", kind, FIELDS)
}

/// All foreign kinds. The chart's `regraft.rules.others` grants `list` and `watch` on them.
static FOREIGN: &[Foreign] = &[
    report("wgpolicyk8s.io", "PolicyReport"),
    report("openreports.io", "Report"),
    Foreign {
        sift: hollow_rules,
        ..row(
            "networking.k8s.io",
            "NetworkPolicy",
            &["spec.podSelector", "spec.ingress", "spec.egress"],
        )
    },
    row("", "Namespace", &[r"metadata.labels.regraft\.dev/drills"]),
    chaos_mesh("PodChaos"),
    chaos_mesh("NetworkChaos"),
    chaos_mesh("StressChaos"),
    chaos_mesh("IOChaos"),
    chaos_mesh("TimeChaos"),
    chaos_mesh("DNSChaos"),
    chaos_mesh("HTTPChaos"),
    chaos_mesh("JVMChaos"),
    chaos_mesh("KernelChaos"),
    chaos_mesh("BlockChaos"),
    row(
        "litmuschaos.io",
        "ChaosEngine",
        &[
            "spec.engineState",
            "spec.appinfo.appns",
            "spec.selectors",
            "spec.experiments.name",
            "status.engineStatus",
        ],
    ),
    row(
        ROLLOUT.group,
        ROLLOUT.kind,
        &[
            "metadata.ownerReferences",
            r"metadata.annotations.rollout\.argoproj\.io/revision",
            "spec.replicas",
            "spec.workloadRef",
            "spec.strategy.canary.steps.pause",
            "spec.strategy.blueGreen.autoPromotionEnabled",
            "status.currentStepIndex",
            "status.pauseConditions",
            "status.message",
            "status.phase",
            "status.conditions",
            "status.abort",
            "status.abortedAt",
            "status.stableRS",
            "status.currentPodHash",
            "status.workloadObservedGeneration",
        ],
    ),
    row(DEPLOYMENT.group, DEPLOYMENT.kind, LINK),
    row(STATEFUL_SET.group, STATEFUL_SET.kind, LINK),
    row(JOB.group, JOB.kind, LINK),
    row("core.strimzi.io", "StrimziPodSet", OWNERS),
    row("serving.knative.dev", "Configuration", OWNERS),
    row("serving.knative.dev", "Revision", OWNERS),
    row("networking.istio.io", "DestinationRule", &["spec.host"]),
    row(
        "flagger.app",
        "Canary",
        &[
            "spec.targetRef",
            "spec.service.name",
            "spec.skipAnalysis",
            "spec.analysis.primaryReadyThreshold",
            "status.lastAppliedSpec",
            "status.lastPromotedSpec",
            "status.phase",
            "status.conditions",
        ],
    ),
    row(
        "autoscaling.k8s.io",
        "VerticalPodAutoscaler",
        &[
            "spec.targetRef",
            "spec.updatePolicy.updateMode",
            "spec.resourcePolicy.containerPolicies.containerName",
            "spec.resourcePolicy.containerPolicies.mode",
            "spec.resourcePolicy.containerPolicies.controlledValues",
            "spec.resourcePolicy.containerPolicies.controlledResources",
        ],
    ),
    Foreign {
        is_about_nodes: true,
        ..row(
            "karpenter.sh",
            "NodePool",
            &["spec.limits", "spec.replicas", "status.resources"],
        )
    },
    // The watch of warnings misses it: its type is Normal.
    Foreign {
        selector: "reason=TriggeredScaleUp",
        is_about_nodes: true,
        ..row("", "Event", &["involvedObject.uid"])
    },
    Foreign {
        selector: "metadata.name=cluster-autoscaler-status",
        sift: autoscaler::sift,
        is_about_nodes: true,
        ..row("", "ConfigMap", &[autoscaler::GROWABLE_GROUPS])
    },
    Foreign {
        selector: "metadata.name=kured",
        is_about_nodes: true,
        ..row(
            DAEMON_SET.group,
            DAEMON_SET.kind,
            &[r"metadata.annotations.weave\.works/kured-node-lock"],
        )
    },
];

/// The kinds of Flux, Argo CD and Kargo.
static DEPLOYERS: std::sync::LazyLock<Vec<Foreign>> = std::sync::LazyLock::new(|| {
    let kinds = regraft_alongside::kinds::ALL.iter();
    kinds
        .map(|kind| Foreign {
            is_whole: true,
            ..row(kind.group, kind.kind, kind.fields)
        })
        .collect()
});

/// The kinds of deployers that the server lacks. The engine lists applications only once it has heard of each kind.
pub(crate) fn absent_deployers(discovery: &Discovery) -> Vec<KindVersion> {
    let absent = DEPLOYERS
        .iter()
        .filter(|row| discovery.in_any_version(row.group, row.kind).is_none());
    absent
        .map(|row| KindVersion::new(&format!("{}/v1", row.group), row.kind))
        .collect()
}

/// The foreign kinds to watch now. The engine asks for the kind Node where an application looks after the nodes.
pub(crate) fn served(
    discovery: &Discovery,
    wanted: &BTreeSet<KindVersion>,
) -> Vec<(KindVersion, &'static Foreign)> {
    let served = rows(wanted).filter_map(|row| {
        let resource = discovery.in_any_version(row.group, row.kind)?;
        Some((KindVersion::new(&resource.api.api_version, row.kind), row))
    });
    served.collect()
}

pub(crate) fn rows(wanted: &BTreeSet<KindVersion>) -> impl Iterator<Item = &'static Foreign> {
    let keeps_nodes = wanted.contains(&KindVersion::new("v1", "Node"));
    let rows = FOREIGN
        .iter()
        .filter(move |row| keeps_nodes || !row.is_about_nodes);
    let is_alongside = wanted.contains(&KindVersion::deployers());
    rows.chain(DEPLOYERS.iter().filter(move |_| is_alongside))
}

impl Foreign {
    /// The fields of an object that this row names.
    pub(crate) fn trim(&self, mut object: Value) -> Value {
        (self.sift)(&mut object);
        let paths: Vec<&str> = IDENTITY.iter().chain(self.fields).copied().collect();
        project(&mut object, &paths);
        if !self.is_whole {
            shorten(&mut object);
        }
        object
    }
}

/// Leaves one empty rule in each list of a NetworkPolicy. regraft asks only whether it has rules, and they are most of its size.
fn hollow_rules(policy: &mut Value) {
    for path in ["/spec/ingress", "/spec/egress"] {
        if let Some(Value::Array(rules)) = policy.pointer_mut(path) {
            rules.truncate(1);
            rules.fill(Value::Object(Map::new()));
        }
    }
}

/// An empty path keeps everything below it.
fn project(value: &mut Value, paths: &[&str]) {
    match value {
        _ if paths.contains(&"") => {}
        Value::Array(items) => items.iter_mut().for_each(|item| project(item, paths)),
        Value::Object(fields) => fields.retain(|name, field| {
            let name = name.replace('.', r"\.");
            let rest = Vec::from_iter(paths.iter().filter_map(|path| below(path, &name)));
            let is_kept = !rest.is_empty();
            if is_kept {
                project(field, &rest);
            }
            is_kept
        }),
        _ => {}
    }
}

fn shorten(value: &mut Value) {
    match value {
        Value::Array(items) => {
            items.truncate(MAX_ITEMS);
            items.shrink_to_fit();
            items.iter_mut().for_each(shorten);
        }
        Value::Object(fields) => fields.values_mut().for_each(shorten),
        Value::String(text) => *text = truncate(text, MAX_TEXT_BYTES),
        _ => {}
    }
}

/// The rest of a path that begins with this name.
fn below<'a>(path: &'a str, name: &str) -> Option<&'a str> {
    match path.strip_prefix(name)? {
        "" => Some(""),
        rest => rest.strip_prefix('.'),
    }
}
