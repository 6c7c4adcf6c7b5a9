//! Looks at what runs in one target. The member that works on the target answers, with regraft's own rights in the cluster.
//!
//! Guarantees: only objects of the application's tree can be named. Logs need a right of their own.

use super::refusal::Refusal;
use super::{peers, read, stored_logs};
use crate::serve::member::Member;
use crate::serve::rights::Rights;
use crate::serve::state;
use regraft_api::{
    AuditFilter, Board, EventDocument, EventsDocument, LogLine, LogsDocument, ManifestDocument,
    NodeDocument, ObjectDocument, Situation, TreeDocument, hide_settings, shown_object,
};
use regraft_cluster::{LogLines, LogQuery};
use regraft_model::finding::SyncState;
use regraft_model::id::{MemberId, TargetKey};
use regraft_model::object::APPLICATION_LABEL;
use regraft_process::{clock, failure};
use regraft_state::view::View;
use regraft_wire::admin::v1::{self as wire, Inspection};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time for another member and its cluster.
const PEER_BOUND: Duration = Duration::from_secs(20);
/// Time for the pods of an incident's page, which must not wait for a lost member.
const PODS_BOUND: Duration = Duration::from_secs(1);
/// Most namespaces whose events are read.
const MAX_NAMESPACES: usize = 10;
/// Kubernetes keeps its events as long.
const OWN_EVENTS_MS: i64 = 3_600_000;

pub(super) async fn inspect(
    member: &Member,
    rights: &Rights,
    request: wire::InspectRequest,
) -> Result<wire::Document, Refusal> {
    // Another member has chosen the target, so the state need not be read.
    if request.reach() == wire::Reach::Callee && rights.reads_all_logs {
        let key = TargetKey::new(
            &request.application.as_str().into(),
            &request.cluster.as_str().into(),
        );
        return read::document(
            member,
            &answer(member, &key, Some(member.config.member), request).await?,
        );
    }
    let view = read::fresh(member, rights, wire::Consistency::Stale.into()).await?;
    let application = read::application(member, &view, &request.application).await?;
    let mut clusters = Board::of(&view).clusters_of(&application.name);
    let is_refused = |cluster: &regraft_model::ClusterName| {
        request.inspection() == Inspection::Logs && !rights.may_read_logs(application, cluster)
    };
    // The sort is stable, so the worst cluster that can answer comes first.
    clusters.sort_by_cached_key(|name| {
        let status = view.statuses.get(&TargetKey::new(&application.name, name));
        let state = status.map_or(SyncState::Unreachable, |status| status.sync.state);
        (
            is_refused(name),
            state == SyncState::Unreachable,
            state == SyncState::Unknown,
        )
    });
    let cluster = clusters
        .iter()
        .find(|name| request.cluster.is_empty() || name.as_str() == request.cluster);
    let cluster = cluster.ok_or_else(|| {
        let action = format!("choose one of the clusters of {}", application.name);
        Refusal::unknown(
            "cluster",
            &request.cluster,
            clusters.iter().map(|name| name.as_str()),
            action,
        )
    })?;
    if is_refused(cluster) {
        return Err(no_logs(rights));
    }
    let key = TargetKey::new(&application.name, cluster);
    let holder = holder(&view, &key);
    read::document(member, &answer(member, &key, holder, request).await?)
}

pub(super) fn no_logs(rights: &Rights) -> Refusal {
    Refusal::forbidden(
        format!("{} may not read these logs", rights.actor),
        "add the user to a team with `logs: true`, under `teams` in the members' configuration",
    )
}

pub(super) fn holder(view: &View, key: &TargetKey) -> Option<MemberId> {
    view.assignments
        .get(key)
        .map(|assignment| assignment.member)
}

/// Adds the ready pods to the impact of an incident that goes on. `holders` has an entry for each row that the person may see.
pub(in crate::serve) async fn count_pods(
    member: &Member,
    situation: &mut Situation,
    holders: Vec<Option<MemberId>>,
) {
    let rows = situation
        .impact
        .iter_mut()
        .zip(holders)
        .map(|(row, holder)| async move {
            let key = TargetKey::new(&row.application, &row.cluster);
            let asking = answer(member, &key, holder, wire::InspectRequest::default());
            if let Ok(Ok(tree)) =
                tokio::time::timeout(member.with_travel_time(PODS_BOUND), asking).await
                && let Ok(tree) = serde_json::from_value(tree)
            {
                row.count_pods(&tree);
            }
        });
    futures::future::join_all(rows).await;
}

/// The situation of an incident without its pods, and the member to ask for those of each row.
pub(in crate::serve) fn situation(
    view: &View,
    incident: &regraft_model::Incident,
) -> (Situation, Vec<Option<MemberId>>) {
    let situation = Situation::of(view, incident);
    let is_live = incident.is_open() || regraft_api::unresolved(view, incident).is_some();
    let rows = situation.impact.iter().filter(|_| is_live);
    let holders = rows
        .map(|row| holder(view, &TargetKey::new(&row.application, &row.cluster)))
        .collect();
    (situation, holders)
}

/// The caller has checked the person's rights.
pub(super) async fn answer(
    member: &Member,
    key: &TargetKey,
    holder: Option<MemberId>,
    request: wire::InspectRequest,
) -> Result<Value, Refusal> {
    if holder != Some(member.config.member) {
        let request = wire::InspectRequest {
            application: key.application.to_string(),
            cluster: key.cluster.to_string(),
            reach: wire::Reach::Callee.into(),
            ..request
        };
        return peers::forward(member, holder, PEER_BOUND, |mut client| async move {
            client.inspect(request).await
        })
        .await;
    }
    let tree = tree(member, key).await?;
    let named = match request.object.as_str() {
        "" => Ok(None),
        name => tree.position(name).map(Some).ok_or_else(|| {
            let known = tree.nodes.iter().map(|node| node.object.name.as_str());
            Refusal::unknown(
                "object",
                name,
                known,
                format!("see `regraft tree {}`", key.application),
            )
        }),
    };
    let mut document = match request.inspection() {
        Inspection::Tree => named.map(|_| json!(tree))?,
        Inspection::Events => json!(events(member, key, &tree, named?).await?),
        Inspection::Logs => {
            let live = async { logs(member, key, tree.below(named?), &request).await };
            match live.await {
                Ok(log) => json!(log),
                Err(refusal) => json!(
                    stored_logs::read(member, &tree, &request)
                        .await?
                        .ok_or(refusal)?
                ),
            }
        }
        Inspection::Manifest => json!(manifest(member, &tree, named?).await?),
    };
    let secrets = member.engine.secret_values(key.clone()).await;
    secrets
        .map_err(|why| unseen(key, &why))?
        .redact_quotes(&mut document);
    Ok(document)
}

async fn tree(member: &Member, key: &TargetKey) -> Result<TreeDocument, Refusal> {
    let nodes = member
        .engine
        .tree(key.clone())
        .await
        .map_err(|why| unseen(key, &why))?;
    let nodes = nodes.into_iter().map(|node| {
        let judged = node.health;
        (
            node.depth,
            ObjectDocument::new(judged.key, judged.health, judged.reason, judged.message),
            node.live,
        )
    });
    Ok(TreeDocument::new(
        (key.application.clone(), key.cluster.clone()),
        nodes,
    ))
}

async fn events(
    member: &Member,
    key: &TargetKey,
    tree: &TreeDocument,
    named: Option<usize>,
) -> Result<EventsDocument, Refusal> {
    let nodes = tree.below(named);
    let namespaces = nodes
        .iter()
        .map(|node| node.object.namespace.clone())
        .filter(|name| !name.is_empty());
    let mut all = Vec::new();
    for namespace in BTreeSet::from_iter(namespaces)
        .into_iter()
        .take(MAX_NAMESPACES)
    {
        let listed = member
            .clusters
            .ask(&key.cluster, move |cluster| async move {
                cluster.events_in(&namespace).await
            });
        all.extend(answered(key, listed.await)?);
    }
    let own = if named.is_none() {
        drift_events(member, key)?
    } else {
        Vec::new()
    };
    Ok(EventsDocument::new(key.cluster.clone(), nodes, &all, own))
}

/// regraft's own corrections, which explain why an edit with kubectl did not last.
fn drift_events(member: &Member, key: &TargetKey) -> Result<Vec<EventDocument>, Refusal> {
    let mut filter = AuditFilter::default();
    filter.period.since = Some(regraft_model::Timestamp(clock::now().0 - OWN_EVENTS_MS));
    let subject = key.to_string();
    let entries = state::audit(&member.replica, usize::MAX, |entry| {
        entry.subject == subject && filter.wants(entry)
    })?;
    let events = entries.into_iter().map(|entry| EventDocument {
        at: entry.at,
        is_warning: true,
        reason: entry.reason,
        object: format!("Application/{}", key.application),
        message: entry.message,
        count: 1,
    });
    Ok(events.collect())
}

async fn logs(
    member: &Member,
    key: &TargetKey,
    nodes: &[NodeDocument],
    request: &wire::InspectRequest,
) -> Result<LogsDocument, Refusal> {
    let see_tree = format!("see `regraft tree {}`", key.application);
    let pod = NodeDocument::worst_pod(nodes).ok_or_else(|| {
        Refusal::not_found("there is no pod to read logs from".to_owned(), &see_tree)
    })?;
    let container = match request.container.as_str() {
        "" => pod.worst_container(),
        name => pod
            .containers
            .iter()
            .find(|container| container.name == name),
    };
    let container = container.ok_or_else(|| {
        let known = Vec::from_iter(
            pod.containers
                .iter()
                .map(|container| container.name.as_str()),
        );
        let message = format!(
            "pod {} has no container `{}`",
            pod.object.name, request.container
        );
        Refusal::not_found(message, format!("choose one of: {}", known.join(", ")))
    })?;
    let (at, name) = (pod.key(), container.name.clone());
    let lines = if request.previous {
        LogLines::LastOfPrevious
    } else {
        LogLines::Last
    };
    let reading = member
        .clusters
        .ask(&key.cluster, move |cluster| async move {
            let query = LogQuery {
                namespace: &at.namespace,
                pod: &at.name,
                container: &name,
                lines,
            };
            let tail = cluster.read_long_log(query).await;
            tail.map(|tail| (LogLine::all(&tail.text), tail.is_cut))
        });
    // The tree may lag behind, so the cluster gets the question in any case.
    let (lines, is_cut) = answered(key, reading.await).map_err(|refusal| {
        let Some(reason) = &container.not_started else {
            return refusal;
        };
        let message = format!(
            "container {} of pod {} has no log, because it has never started ({reason})",
            container.name, pod.object.name
        );
        let action = format!("`regraft events {}` shows why", key.application);
        Refusal::not_possible("NotStarted", message, action)
    })?;
    Ok(LogsDocument {
        cluster: key.cluster.clone(),
        pod: pod.object.name.clone(),
        container: container.name.clone(),
        is_previous: request.previous,
        lines,
        is_cut,
    })
}

async fn manifest(
    member: &Member,
    tree: &TreeDocument,
    named: Option<usize>,
) -> Result<ManifestDocument, Refusal> {
    let key = &TargetKey::new(&tree.application, &tree.cluster);
    let position = named
        .ok_or_else(|| Refusal::invalid("the request has no object", "specify one as KIND/NAME"))?;
    let live = async |node: &NodeDocument| {
        let (wanted, missing) = (
            node.key(),
            format!("{} does not exist in {}", node.key(), key.cluster),
        );
        let reading = member
            .clusters
            .ask(&key.cluster, move |cluster| async move {
                cluster.live_object(&wanted).await
            });
        answered(key, reading.await)?
            .ok_or_else(|| Refusal::not_found(missing, "see `regraft diff`"))
    };
    let node = &tree.nodes[position];
    let object = live(node).await?;
    let root = match tree.root_of(position).filter(|_| node.depth > 0) {
        Some(root) => live(root).await?,
        None => object.clone(),
    };
    let view = state::view(&member.replica)?;
    let mut shown = shown_object(object, &root);
    if view
        .application(&key.application)
        .is_some_and(|application| application.deployer.is_some())
    {
        hide_settings(&mut shown);
    } else if root.label(APPLICATION_LABEL) != Some(key.application.as_str()) {
        let message = format!("{} has not applied {}", key.application, root.key());
        return Err(Refusal::not_found(
            message,
            format!("see `regraft describe application {}`", key.application),
        ));
    }
    let yaml =
        serde_saphyr::to_string(&shown).map_err(|error| Refusal::failed(error.to_string()))?;
    Ok(ManifestDocument { yaml })
}

fn answered<T>(
    key: &TargetKey,
    answer: Result<Result<T, regraft_cluster::Error>, String>,
) -> Result<T, Refusal> {
    answer.map_err(|why| unseen(key, &why))?.map_err(|error| {
        let action = match error.is_forbidden() {
            true => "grant regraft that permission in the cluster; for logs, set `rbac.logs` in the Helm chart",
            false => "check that the container has started (or restarted, for --previous), and that the API server can reach its node",
        };
        Refusal::not_possible("ClusterRefused", format!("{}: {}", key.cluster, failure::chain(&error)), action)
    })
}

fn unseen(key: &TargetKey, why: &str) -> Refusal {
    Refusal::not_possible(
        "Unseen",
        format!("regraft cannot read {key} from its cluster: {why}"),
        "see `regraft get clusters`",
    )
}
