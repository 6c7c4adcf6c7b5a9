//! The checks of clusters: the connection, the metrics, regraft's rights, and the applications that it cannot follow.

use crate::serve::member::Member;
use regraft_alongside::Allowed;
use regraft_api::CheckResult::{self, Failed, Warning};
use regraft_api::{Check, ClusterDocument, ConnectionState};
use regraft_model::SyncReason;
use regraft_model::apply::{NAMESPACE_MISSING, NO_SUCH_KIND};
use regraft_model::deployer::Tool;
use regraft_model::finding::TargetStatus;
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::time::Seconds;
use regraft_model::{Application, ClusterName};
use regraft_process::{clock, failure};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use std::collections::BTreeSet;

/// Most namespaces of a cluster in which rights are tried.
const MAX_NAMESPACES: usize = 5;
/// Most targets that get a failed check of their own.
const MAX_STUCK_LISTED: usize = 10;
/// A target that regraft has not read within this time is stuck, and no longer starting.
const START_TIME: Seconds = Seconds(60);
/// Reasons for which regraft keeps retrying an apply, although it cannot succeed until somebody changes the cluster.
const CLUSTER_LACKS: [&str; 6] = [
    NAMESPACE_MISSING,
    NO_SUCH_KIND,
    "NamespaceTerminating",
    "QuotaExceeded",
    "Unauthorized",
    "WebhookUnavailable",
];

/// A verb on a resource, the result without it, and what it is for.
type Right = (&'static str, &'static str, CheckResult, &'static str);

const TO_WATCH: [Right; 6] = [
    ("list", "pods", Failed, "see failures"),
    ("watch", "pods", Failed, "see failures"),
    (
        "list",
        "replicasets.apps",
        Failed,
        "distinguish new pods from old ones",
    ),
    (
        "watch",
        "replicasets.apps",
        Failed,
        "distinguish new pods from old ones",
    ),
    ("list", "events", Warning, "read events"),
    ("get", "pods/log", Warning, "read logs"),
];
const TO_DEPLOY: [Right; 2] = [
    ("patch", "deployments.apps", Warning, "apply a repair"),
    ("delete", "pods", Warning, "replace old pods after a repair"),
];

pub(super) async fn connections(member: &Member, view: &View) -> Vec<Check> {
    let rows =
        crate::serve::admin::clusters::clusters(member, view, &wire::ListRequest::default()).await;
    let mut checks = Vec::from_iter(rows.iter().flat_map(of_cluster));
    checks.extend(super::metrics::shared_tags(member, view));
    checks.extend(applications(view));
    checks
}

/// A failed check for each target that cannot sync, up to a bound.
fn applications(view: &View) -> Vec<Check> {
    if view.assignments.is_empty() {
        return vec![Check::problem(
            Failed,
            ("applications", "all"),
            "regraft has no application",
            "see `regraft status`",
        )];
    }
    let statuses = view.statuses.values();
    let mut stuck: Vec<_> = statuses.filter(|status| is_stuck(&status.sync)).collect();
    let now = clock::now();
    let is_starting = |status: &TargetStatus| {
        status.sync.is(SyncReason::NotReadYet) && now < status.health_since.plus(START_TIME)
    };
    stuck.sort_by_key(|status| is_starting(status));
    if stuck.is_empty() {
        let targets = view.assignments.len();
        let message = format!("none is blocked ({targets} checked)");
        return vec![Check::ok("applications", "all", message)];
    }
    let mut checks = Vec::from_iter(stuck.iter().take(MAX_STUCK_LISTED).map(|status| {
        let (result, state) = if is_starting(status) {
            (Warning, "has not synced yet")
        } else {
            (Failed, "cannot sync")
        };
        Check::problem(
            result,
            ("applications", &status.key),
            format!("it {state}: {}", status.sync.message),
            format!(
                "see `regraft describe application {}`",
                status.key.application
            ),
        )
    }));
    if let Some(more @ 1..) = stuck.len().checked_sub(MAX_STUCK_LISTED) {
        checks.push(Check::problem(
            if is_starting(stuck[MAX_STUCK_LISTED]) {
                Warning
            } else {
                Failed
            },
            ("applications", "others"),
            format!("{more} more have not synced"),
            "see `regraft get applications`",
        ));
    }
    checks
}

fn is_stuck(sync: &SyncStatus) -> bool {
    matches!(sync.state, SyncState::Blocked | SyncState::Unknown)
        || CLUSTER_LACKS.contains(&sync.reason.as_str())
}

fn of_cluster(row: &ClusterDocument) -> Vec<Check> {
    let name = &row.name;
    if row.applications == 0 && row.connection != ConnectionState::Lost {
        let next =
            "add the cluster to an Application, or remove it from `clusters` in regraft.yaml";
        return vec![Check::problem(
            Warning,
            ("cluster", name),
            "no application runs there, so regraft has not connected to it",
            next,
        )];
    }
    if row.connection != ConnectionState::Ready {
        let message = format!(
            "{}{}",
            row.connection,
            regraft_api::after_colon(&row.message)
        );
        return vec![Check::problem(
            Failed,
            ("cluster", name),
            message,
            "check its kubeconfig or its agent, and any proxy between regraft and the cluster",
        )];
    }
    let without = "regraft cannot detect failing requests or load surges";
    let next = "see docs/integrate/metrics.md";
    let metrics = match &row.metrics {
        Some(metrics) if metrics.message.is_empty() && metrics.at.is_some() => {
            Check::ok("metrics", name, format!("regraft reads {}", metrics.source))
        }
        Some(metrics) if !metrics.message.is_empty() => Check::problem(
            Warning,
            ("metrics", name),
            format!("{without}: {}", metrics.message),
            next,
        ),
        _ => Check::problem(
            Warning,
            ("metrics", name),
            format!("{without}: it has read no metrics yet"),
            next,
        ),
    };
    vec![
        Check::ok(
            "cluster",
            name,
            format!("Kubernetes {} answers", row.version),
        ),
        metrics,
    ]
}

/// regraft's rights in each cluster that this member works in, and what only its connection to the metrics shows.
pub(super) async fn rights(member: &Member, view: &View) -> Vec<Check> {
    let own = view
        .assignments
        .values()
        .filter(|held| held.member == member.config.member);
    let clusters = BTreeSet::from_iter(own.map(|held| &held.target.cluster));
    let checks = clusters.into_iter().map(|cluster| async move {
        let (mut checks, hosts) = tokio::join!(
            rights_in(member, view, cluster),
            super::metrics::unknown_hosts(member, cluster)
        );
        checks.extend(hosts);
        checks
    });
    futures::future::join_all(checks).await.concat()
}

async fn rights_in(member: &Member, view: &View, cluster: &ClusterName) -> Vec<Check> {
    let all = view.fleets().flat_map(|fleet| fleet.applications.values());
    let applications =
        Vec::from_iter(all.filter(|application| application.clusters.contains(cluster)));
    let mut checks = Vec::new();
    for (namespace, (verb, resource, result, purpose)) in needed(member, cluster, &applications) {
        let place = namespace.clone();
        let asking = member.clusters.ask(cluster, move |cluster| async move {
            cluster.can(verb, resource, &place).await
        });
        match asking
            .await
            .and_then(|answer| answer.map_err(|error| failure::chain(&error)))
        {
            Ok(true) => {}
            Ok(false) => checks.push(Check::problem(
                result,
                ("rights", cluster),
                format!("regraft cannot {purpose} in the namespace {namespace}"),
                format!("grant it `{verb}` on `{resource}`"),
            )),
            Err(why) => {
                return vec![Check::problem(
                    Warning,
                    ("rights", cluster),
                    format!("regraft cannot check its permissions: {why}"),
                    "see `regraft get clusters`",
                )];
            }
        }
    }
    if checks.is_empty() {
        checks.push(Check::ok(
            "rights",
            cluster,
            "regraft has the permissions that repairs need",
        ));
    }
    checks
}

/// The rights to try, each with its namespace.
fn needed(
    member: &Member,
    cluster: &ClusterName,
    applications: &[&Application],
) -> BTreeSet<(String, Right)> {
    let namespaces = BTreeSet::from_iter(
        applications
            .iter()
            .map(|application| &application.namespace),
    );
    let namespaces = Vec::from_iter(namespaces.into_iter().take(MAX_NAMESPACES));
    let allowed = &member.config.alongside.settings.allowed;
    let may_nudge = allowed.iter().any(|write| *write != Allowed::DeletePod);
    let mut needed = BTreeSet::new();
    for application in applications
        .iter()
        .filter(|application| namespaces.contains(&&application.namespace))
    {
        // With a service account, that one writes.
        let writes = application.deployer.is_none() && application.access.is_unlimited();
        let rights = TO_WATCH.iter().chain(TO_DEPLOY.iter().filter(|_| writes));
        needed.extend(rights.map(|right| (application.namespace.clone(), *right)));
        if application.deployer.is_some() && allowed.contains(&Allowed::DeletePod) {
            let right = (
                "delete",
                "pods",
                Failed,
                "delete a stuck pod that blocks the revert of a StatefulSet",
            );
            needed.insert((application.namespace.clone(), right));
        }
        if let Some(deployer) = application
            .deployer
            .as_ref()
            .filter(|deployer| may_nudge && deployer.cluster == *cluster)
        {
            let resource = match deployer.tool {
                Tool::Flux => "gitrepositories.source.toolkit.fluxcd.io",
                Tool::ArgoCd => "applications.argoproj.io",
            };
            needed.insert((
                deployer.object.namespace.clone(),
                (
                    "patch",
                    resource,
                    // Flux's source may be in another namespace.
                    if deployer.tool == Tool::Flux {
                        Warning
                    } else {
                        Failed
                    },
                    "make Flux or Argo CD pick up a repair (`alongside.allow`)",
                ),
            ));
        }
    }
    needed
}
