//! Asks clusters what they would make of a branch's changed objects.
//!
//! Guarantees: the tracked branch chooses the clusters, the service account and the allow-lists. A pull request cannot.

use super::Coverage;
use super::files::{Change, Examined};
use crate::serve::forge::link::Link;
use crate::serve::hand::Hand;
use crate::serve::live::Follower;
use crate::serve::member::Member;
use crate::serve::staged::staged;
use regraft_cluster::{Cluster, Preview};
use regraft_config::Way;
use regraft_model::access::Access;
use regraft_model::apply::{ApplyFailure, ClusterEvent, Retry, StagedObject};
use regraft_model::config::Application;
use regraft_model::id::ClusterName;
use regraft_model::object::ObjectKey;
use regraft_model::problem::{Problem, Severity};
use regraft_state::view::View;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Clusters that are asked for one application.
const CLUSTERS_MAX: usize = 3;
/// Connections that one review opens, to clusters in which this member does not work.
const VISITS_MAX: usize = 3;
/// Dry runs of one review.
const OBJECTS_MAX: usize = 300;
/// Dry runs at a time. They share the cluster's bound of requests with applies.
const BATCH_OBJECTS: usize = 4;
/// Time for one application in one cluster.
const CLUSTER_BOUND: Duration = Duration::from_secs(30);

/// An application as the tracked branch has it.
struct Tracked {
    installation: String,
    application: Application,
    /// With the name of their credentials.
    clusters: Vec<(ClusterName, String)>,
}

/// A connection for one review. Nobody reads its events, so its watches stand still.
struct Visit {
    cluster: Cluster,
    hand: Hand,
    _events: mpsc::Receiver<(ClusterName, ClusterEvent)>,
}

struct Run<'a> {
    member: &'a Member,
    visits: BTreeMap<ClusterName, Result<Visit, String>>,
    objects_left: usize,
}

/// Adds the clusters' refusals to a review.
pub(super) async fn dry_run(link: &Link, follower: &Follower, examined: &mut Examined) {
    let changes = std::mem::take(&mut examined.changes);
    examined
        .review
        .unchecked
        .append(&mut examined.without_dry_run);
    let brought: Vec<ObjectKey> = changes
        .iter()
        .flat_map(|it| &it.changed)
        .map(|it| it.object.key())
        .collect();
    let mut run = Run {
        member: &link.member,
        visits: BTreeMap::new(),
        objects_left: OBJECTS_MAX,
    };
    for change in &changes {
        let application = &change.application;
        let mut tracked = match follower.read(|view| tracked(view, application)) {
            Ok(tracked) => tracked,
            Err(why) => {
                examined.skip(application, why);
                continue;
            }
        };
        tracked
            .clusters
            .sort_by_key(|(name, _)| !link.member.clusters.has(name));
        let mut asked = 0;
        for cluster in tracked.clusters.iter().take(CLUSTERS_MAX) {
            if !run.admits(&cluster.0, change.changed.len()) {
                continue;
            }
            asked += 1;
            let answer =
                tokio::time::timeout(CLUSTER_BOUND, run.refusals(&tracked, cluster, change)).await;
            match answer.unwrap_or_else(|_| Err("it did not answer in time".to_owned())) {
                Ok(refusals) => {
                    let (early, refusals): (Vec<_>, Vec<_>) = refusals
                        .iter()
                        .partition(|it| awaits_namespace(it, application, &brought));
                    if !early.is_empty() {
                        let why = format!("its namespace does not exist in {} yet", cluster.0);
                        examined.skip(application, &why);
                    }
                    let refusals = refusals
                        .into_iter()
                        .filter(|it| !is_mended_by(it, &brought));
                    for problem in refusals.filter_map(|it| problem(it, change)) {
                        examined.review.add(problem, Some(&cluster.0));
                    }
                }
                Err(error) => {
                    // The reason may name servers and files, and the pull request may be public.
                    tracing::warn!(cluster = %cluster.0, error, "skipping the dry run of a pull request in this cluster");
                    examined.skip(
                        application,
                        &format!(
                            "{} does not respond; see the leader's log for the reason",
                            cluster.0
                        ),
                    );
                    examined.coverage = Coverage::Interrupted;
                }
            }
        }
        if asked < application.clusters.len() {
            let all = application.clusters.len();
            examined.skip(
                application,
                &format!("the dry run covers only {asked} of its {all} clusters"),
            );
        }
    }
}

fn tracked(view: &View, proposed: &Application) -> Result<Tracked, &'static str> {
    let fleet = view
        .configurations
        .get(&proposed.repository)
        .map(|it| &it.fleet);
    let found = fleet.and_then(|it| Some((it, it.applications.get(&proposed.name)?)));
    let (fleet, application) = found.ok_or("regraft does not dry-run a new application")?;
    // The state does not record `createNamespace`.
    let limits = Access {
        creates_namespace: None,
        ..proposed.access.clone()
    };
    if application.access != limits {
        return Err(
            "regraft does not dry-run an application whose service account or allow-lists change",
        );
    }
    let clusters = fleet
        .active_clusters(application)
        .filter(|it| proposed.clusters.contains(it));
    let clusters =
        clusters.filter_map(|it| Some((it.clone(), fleet.clusters.get(it)?.credentials.clone())));
    Ok(Tracked {
        installation: view.installation.clone().unwrap_or_default(),
        application: application.clone(),
        clusters: clusters.collect(),
    })
}

impl Run<'_> {
    /// Takes room for so many dry runs in a cluster, if the bounds leave it.
    fn admits(&mut self, cluster: &ClusterName, objects: usize) -> bool {
        let is_connected = self.member.clusters.has(cluster) || self.visits.contains_key(cluster);
        let has_room =
            objects <= self.objects_left && (is_connected || self.visits.len() < VISITS_MAX);
        if has_room {
            self.objects_left -= objects;
        }
        has_room
    }

    async fn refusals(
        &mut self,
        tracked: &Tracked,
        cluster: &(ClusterName, String),
        change: &Change,
    ) -> Result<Vec<ApplyFailure>, String> {
        let target = (&tracked.application, &cluster.0);
        let all = staged(
            self.member,
            &tracked.installation,
            target,
            change.objects.clone(),
        )
        .await;
        let mut objects = all.ok_or("the member is stopping")?.objects;
        objects.retain(|it| {
            change
                .changed
                .iter()
                .any(|changed| is_same(&changed.object.key(), &it.object.key()))
        });
        let mut failures = Vec::new();
        for batch in objects.chunks(BATCH_OBJECTS) {
            let previews = self
                .preview(cluster, tracked.application.access.clone(), batch.to_vec())
                .await?;
            failures.extend(previews.into_iter().filter_map(|it| it.failure));
        }
        let is_silence = |it: &&ApplyFailure| {
            it.retry == Retry::Transient || matches!(&*it.reason, "Credentials" | "Unauthorized")
        };
        match failures.iter().find(is_silence) {
            Some(failure) => Err(failure.message.clone()),
            None => Ok(failures),
        }
    }

    async fn preview(
        &mut self,
        (name, credentials): &(ClusterName, String),
        access: Access,
        objects: Vec<StagedObject>,
    ) -> Result<Vec<Preview>, String> {
        if self.member.clusters.has(name) {
            return self.member.clusters.preview(name, access, objects).await;
        }
        let visit = match self.visits.entry(name.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Visit::open(self.member, name, credentials).await),
        };
        let visit = visit.as_ref().map_err(String::clone)?;
        let (cluster, (reply, answer)) = (visit.cluster.clone(), oneshot::channel());
        let job =
            move || async move { drop(reply.send(cluster.preview_within(access, objects).await)) };
        visit.hand.begin(job).map_err(|busy| busy.to_string())?;
        answer.await.map_err(|error| error.to_string())
    }
}

impl Visit {
    async fn open(member: &Member, name: &ClusterName, credentials: &str) -> Result<Self, String> {
        let access = member.clusters.access(credentials);
        let access =
            access.ok_or_else(|| format!("the leader has no credentials named `{credentials}`"))?;
        let hand = Hand::start(name, tokio::runtime::Handle::current())
            .map_err(|error| error.to_string())?;
        let ((sender, mut events), name) = (mpsc::channel(1), name.clone());
        let cluster = match access.way {
            Way::Kubeconfig(kubeconfig) => {
                Cluster::start(regraft_cluster::Config { name, kubeconfig }, sender)
            }
            Way::Agent(namespace) => Cluster::start_through(
                name,
                (member.clusters.agents(), credentials),
                namespace,
                sender,
            ),
        };
        loop {
            match events.recv().await {
                Some((_, ClusterEvent::Inventories(_))) => {
                    return Ok(Self {
                        cluster,
                        hand,
                        _events: events,
                    });
                }
                Some((_, ClusterEvent::Lost { reason })) => return Err(reason),
                Some(_) => {}
                None => return Err("the connection ended".to_owned()),
            }
        }
    }
}

/// A dry run creates no namespace, so the cluster has not looked at the objects in a new one.
fn awaits_namespace(
    failure: &ApplyFailure,
    application: &Application,
    brought: &[ObjectKey],
) -> bool {
    let Some(key) = failure
        .key
        .as_ref()
        .filter(|_| failure.reason == "NamespaceMissing")
    else {
        return false;
    };
    let is_its_namespace = |it: &ObjectKey| it.kind == "Namespace" && it.name == key.namespace;
    application.access.creates_namespace.as_ref() == Some(&key.namespace)
        || brought.iter().any(is_its_namespace)
}

/// A dry run creates no CRD for the objects behind it. A conflict depends on who wrote a field last.
fn is_mended_by(failure: &ApplyFailure, brought: &[ObjectKey]) -> bool {
    let key = failure.key.clone().unwrap_or_default();
    let is_its_crd = |it: &ObjectKey| {
        it.kind == "CustomResourceDefinition"
            && it
                .name
                .split_once('.')
                .is_some_and(|(_, group)| group == key.group)
    };
    match failure.reason.as_str() {
        "Conflict" => true,
        "NamespaceMissing" => false,
        _ => brought.iter().any(is_its_crd),
    }
}

fn problem(failure: &ApplyFailure, change: &Change) -> Option<Problem> {
    let key = failure.key.as_ref()?;
    let object = change
        .changed
        .iter()
        .find(|it| is_same(&it.object.key(), key))?;
    Some(Problem {
        location: object.location.clone(),
        severity: Severity::Error,
        reason: failure.reason.clone(),
        message: format!("{key}: {}", failure.message),
        action: String::new(),
    })
}

/// Only the cluster knows that a kind has no namespace.
fn is_same(written: &ObjectKey, placed: &ObjectKey) -> bool {
    let is_there = placed.namespace.is_empty() || placed.namespace == written.namespace;
    is_there
        && (&written.group, &written.kind, &written.name)
            == (&placed.group, &placed.kind, &placed.name)
}
