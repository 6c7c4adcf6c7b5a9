//! The clusters this member works on: each has its own connection, its own queue of events and its own applies, so
//! that a dead one delays nobody.

mod acts;
mod applies;
mod logs;
mod probe;
mod reconfigure;

use super::engine::Engine;
use super::generated::SeededChart;
use super::hand::{Busy, Hand};
use applies::{carry_out, failed, not_connected};
use bytes::Bytes;
use regraft_api::{ConnectionState, Standing};
use regraft_cluster::{Agents, Cluster, Preview, Stats};
use regraft_config::{ClusterAccess, Way};
use regraft_engine::Event;
use regraft_model::access::Access;
use regraft_model::admission::Objection;
use regraft_model::apply::{
    ActRequest, ApplyFailure, ApplyOutcome, ApplyRequest, ClusterEvent, KindVersion, StagedObject,
};
use regraft_model::id::{ClusterName, TargetKey};
use regraft_model::object::ObjectKey;
use regraft_model::release::InspectRequest;
use regraft_model::text::{SubjectError, without_repeats};
use regraft_process::clock;
use regraft_telemetry::Vantage;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Events of one cluster that wait; then its watches wait.
const QUEUE_EVENTS: usize = 64;
/// The message for a cluster without a connection.
const NO_CONNECTION: &str = "this member has no connection to the cluster";
/// Applies of one cluster at the same time; the cluster bounds its requests itself.
const APPLIES_MAX: usize = 32;

/// The credentials of clusters, by their names.
pub(super) type Configured = BTreeMap<ClusterName, ClusterAccess>;

/// All clusters of this member.
pub(super) struct Clusters {
    configured: watch::Sender<Configured>,
    agents: Agents,
    pub(super) log_stores: Arc<super::log_stores::LogStores>,
    engine: Engine,
    runtime: tokio::runtime::Handle,
    links: Arc<Mutex<BTreeMap<ClusterName, Link>>>,
}

struct Link {
    credentials: String,
    /// The kinds that the engine asked for, for the next connection.
    kinds: BTreeSet<KindVersion>,
    /// For people: the server and where its credentials are.
    place: Place,
    /// Absent without credentials.
    connection: Option<Connection>,
    standing: Standing,
    /// Kinds that the connection cannot follow, and why.
    unseen: BTreeMap<KindVersion, String>,
    permits: Arc<Semaphore>,
    running: BTreeMap<TargetKey, Running>,
    /// The newest steps of an operation of each target; they end with their guard.
    acting: BTreeMap<TargetKey, DropGuard>,
}

/// Where a cluster is looked for; empty if its agent dials in.
#[derive(Clone, Debug, Default)]
struct Place {
    server: String,
    kubeconfig: String,
}

struct Connection {
    cluster: Cluster,
    hand: Hand,
    /// Dropping it discards the events of this connection that still wait.
    _current: DropGuard,
}

/// An apply under way.
struct Running {
    /// The request's.
    number: u64,
    cancel: CancellationToken,
    /// Ends when the apply no longer touches the cluster.
    ended: CancellationToken,
}

impl Clusters {
    /// Must be called inside the runtime.
    pub(super) fn new(config: &regraft_config::MemberConfig, engine: Engine) -> Self {
        Self {
            agents: Agents::default(),
            log_stores: Arc::new(super::log_stores::LogStores::new(config.log_stores.clone())),
            configured: watch::Sender::new(by_name(&config.clusters)),
            engine,
            runtime: tokio::runtime::Handle::current(),
            links: Arc::default(),
        }
    }

    /// The agents that have dialled in.
    pub(super) fn agents(&self) -> &Agents {
        &self.agents
    }

    /// The credentials of this name in the current configuration.
    pub(super) fn access(&self, credentials: &str) -> Option<ClusterAccess> {
        self.configured
            .borrow()
            .get(&ClusterName::from(credentials))
            .cloned()
    }

    /// The current credentials, and their changes.
    pub(super) fn configured(&self) -> watch::Receiver<Configured> {
        self.configured.subscribe()
    }

    /// Connects a cluster if need be, and watches exactly these kinds.
    pub(super) fn watch(
        &self,
        name: ClusterName,
        credentials: String,
        kinds: BTreeSet<KindVersion>,
    ) -> Option<Event> {
        let _runtime = self.runtime.enter();
        let mut links = locked(&self.links);
        if links
            .get(&name)
            .is_some_and(|link| link.credentials != credentials)
        {
            cut(links.remove(&name));
        }
        if let Some(link) = links.get_mut(&name) {
            link.watch(kinds);
            return None;
        }
        let mut link = Link::new(credentials, kinds);
        let lost = self.open(&name, &mut link);
        links.insert(name, link);
        lost
    }

    /// Connects a link that has no connection. Gives the loss of the cluster if that is impossible.
    fn open(&self, name: &ClusterName, link: &mut Link) -> Option<Event> {
        let credentials = &link.credentials;
        let access = self.access(credentials);
        link.place = access.as_ref().map(place_of).unwrap_or_default();
        let connection = access
            .ok_or_else(|| {
                format!(
                    "this member's configuration has no cluster credentials named `{credentials}`"
                )
            })
            .and_then(|access| self.connect(name, &access, link.kinds.clone()));
        match connection {
            Ok(connection) => {
                link.connection = Some(connection);
                None
            }
            Err(reason) => {
                tracing::warn!(
                    cluster = %name,
                    %reason,
                    next = format!("add `{credentials}` to `clusters` in this member's configuration, or correct the Cluster in Git"),
                    "this member cannot connect to the cluster"
                );
                link.standing.state = ConnectionState::Lost;
                link.standing.message.clone_from(&reason);
                Some(lost(name, reason))
            }
        }
    }

    /// Disconnects a cluster.
    pub(super) fn unwatch(&self, name: &ClusterName) {
        cut(locked(&self.links).remove(name));
    }

    /// Starts an apply. It takes the place of the one under way for the same target, so that a new revision never waits
    /// for an old one.
    pub(super) fn apply(
        &self,
        request: ApplyRequest,
        chart: Option<SeededChart>,
        done: impl FnOnce(&ApplyOutcome) + Send + 'static,
    ) -> Option<Event> {
        let mut links = locked(&self.links);
        let Some(link) = links.get_mut(&request.target.cluster) else {
            return Some(not_connected(&request));
        };
        let Some(connection) = &link.connection else {
            return Some(not_connected(&request));
        };
        let before = link.running.get(&request.target).map(|running| {
            running.cancel.cancel();
            running.ended.clone()
        });
        let running = Running {
            number: request.number,
            cancel: CancellationToken::new(),
            ended: CancellationToken::new(),
        };
        let (number, cancel, ended) = (
            running.number,
            running.cancel.clone(),
            running.ended.clone(),
        );
        let (cluster, permits) = (connection.cluster.clone(), Arc::clone(&link.permits));
        let (shared, engine) = (Arc::clone(&self.links), self.engine.clone());
        let target = request.target.clone();
        let refused = failed(&request, "Busy", &Busy.to_string());
        let begun = connection.hand.begin(move || async move {
            let _ended = ended.drop_guard();
            if let Some(before) = before {
                before.cancelled().await;
            }
            let target = request.target.clone();
            let outcome = tokio::select! {
                () = cancel.cancelled() => None,
                outcome = carry_out(&cluster, &permits, request, chart) => Some(outcome),
            };
            forget(&shared, &target, number);
            if let Some(outcome) = outcome {
                done(&outcome);
                engine.tell(Event::Applied(outcome)).await;
            }
        });
        match begun {
            Ok(()) => {
                link.running.insert(target, running);
                None
            }
            Err(Busy) => Some(Event::Applied(refused)),
        }
    }

    /// Stops an apply under way. What it has written stays; nothing more is written.
    pub(super) fn stop_apply(&self, target: &TargetKey) {
        let mut links = locked(&self.links);
        if let Some(link) = links.get_mut(&target.cluster) {
            link.acting.remove(target);
        }
        let running = links
            .get(&target.cluster)
            .and_then(|link| link.running.get(target));
        if let Some(running) = running {
            running.cancel.cancel();
        }
    }

    /// Asks a cluster what a new release has to know.
    pub(super) fn inspect(&self, request: InspectRequest) -> Option<Event> {
        let (target, number) = (request.target.clone(), request.number);
        let links = locked(&self.links);
        let link = links.get(&target.cluster);
        let begun = match link.and_then(|link| link.connection.as_ref()) {
            Some(Connection { cluster, hand, .. }) => {
                let (cluster, engine) = (cluster.clone(), self.engine.clone());
                let begun = hand.begin(move || async move {
                    let outcome = cluster.inspect(&request).await;
                    let event = Event::Inspected {
                        target: request.target,
                        number,
                        outcome,
                    };
                    engine.tell(event).await;
                });
                begun.map_err(|busy| busy.to_string())
            }
            None => Err(NO_CONNECTION.to_owned()),
        };
        begun.err().map(|reason| Event::Inspected {
            target,
            number,
            outcome: Err(reason),
        })
    }

    /// What the server would make of these objects; nothing is written.
    pub(super) async fn preview(
        &self,
        name: &ClusterName,
        access: Access,
        objects: Vec<StagedObject>,
    ) -> Result<Vec<Preview>, String> {
        let work = |cluster: Cluster| async move { cluster.preview_within(access, objects).await };
        self.ask(name, work).await
    }

    /// The objects with the generated values that the cluster has, as an apply would send them.
    pub(super) async fn keep_existing(
        &self,
        name: &ClusterName,
        chart: SeededChart,
        mut objects: Vec<StagedObject>,
        earlier: Vec<ObjectKey>,
    ) -> Result<Result<Vec<StagedObject>, ApplyFailure>, String> {
        let work = |cluster: Cluster| async move {
            let staged = objects.iter_mut().collect();
            let kept = chart.keep_existing(&cluster, staged, earlier).await;
            kept.map(|()| objects)
        };
        self.ask(name, work).await
    }

    /// The objections of a cluster's admission to these objects and acts; nothing is written.
    pub(super) async fn admit(
        &self,
        objects: Vec<StagedObject>,
        acts: ActRequest,
    ) -> Result<Vec<Objection>, String> {
        let name = acts.target.cluster.clone();
        let work = |cluster: Cluster| async move { cluster.admit_staged(&objects, &acts).await };
        self.ask(&name, work).await
    }

    /// Runs a question on the thread of a cluster.
    pub(super) async fn ask<T: Send + 'static, F: Future<Output = T> + 'static>(
        &self,
        name: &ClusterName,
        work: impl FnOnce(Cluster) -> F + Send + 'static,
    ) -> Result<T, String> {
        let (reply, answer) = oneshot::channel();
        let begun = match locked(&self.links)
            .get(name)
            .and_then(|link| link.connection.as_ref())
        {
            Some(Connection { cluster, hand, .. }) => {
                let cluster = cluster.clone();
                hand.begin(move || async move {
                    // Who asked may have gone.
                    let _ = reply.send(work(cluster).await);
                })
            }
            None => return Err(NO_CONNECTION.to_owned()),
        };
        begun.map_err(|busy| busy.to_string())?;
        answer.await.map_err(|_| NO_CONNECTION.to_owned())
    }

    /// Notes where the metrics of a cluster come from, and that they did, or why not.
    pub(super) fn note_metrics(&self, name: &ClusterName, source: &str, problem: Option<&str>) {
        if let Some(link) = locked(&self.links).get_mut(name) {
            let known = link.standing.metrics.get_or_insert_default();
            source.clone_into(&mut known.source);
            problem.unwrap_or_default().clone_into(&mut known.message);
            if problem.is_none() {
                known.at = Some(clock::now());
            }
        }
    }

    /// What the API server answers to a GET.
    pub(super) async fn get(
        &self,
        name: &ClusterName,
        path: &str,
    ) -> Result<Bytes, regraft_cluster::Error> {
        let link = || {
            let links = locked(&self.links);
            Some(links.get(name)?.connection.as_ref()?.cluster.clone())
        };
        let cluster = link().ok_or_else(|| regraft_cluster::Error::NotConnected {
            reason: NO_CONNECTION.to_owned(),
        })?;
        cluster.get(path).await
    }

    /// Whether this member runs in a cluster. Only then does it reach the API server by the name of its Service.
    pub(super) fn vantage(&self, name: &ClusterName) -> Vantage {
        let server = locked(&self.links)
            .get(name)
            .and_then(|link| url::Url::parse(&link.place.server).ok());
        let host = server
            .as_ref()
            .and_then(url::Url::host_str)
            .unwrap_or_default();
        let parts = Vec::from_iter(host.split('.'));
        match parts[..] {
            ["kubernetes", "default"] | ["kubernetes", "default", "svc", ..] => Vantage::Inside,
            _ => Vantage::Outside,
        }
    }

    /// Whether this member works with a cluster.
    pub(super) fn has(&self, name: &ClusterName) -> bool {
        locked(&self.links)
            .get(name)
            .is_some_and(|link| link.connection.is_some())
    }

    /// What is known of every connection.
    pub(super) fn standings(&self) -> BTreeMap<ClusterName, Standing> {
        locked(&self.links)
            .iter()
            .map(|(name, link)| (name.clone(), link.standing.clone()))
            .collect()
    }

    /// Requests of every cluster.
    pub(super) fn stats(&self) -> Vec<(ClusterName, Stats)> {
        let clusters: Vec<Cluster> = locked(&self.links)
            .values()
            .filter_map(|link| link.connection.as_ref().map(|it| it.cluster.clone()))
            .collect();
        clusters
            .iter()
            .map(|cluster| (cluster.name().clone(), cluster.stats()))
            .collect()
    }

    /// Stops all clusters and waits for their tasks.
    pub(super) async fn stop(&self) {
        let links = std::mem::take(&mut *locked(&self.links));
        let stops = links
            .values()
            .filter_map(|link| link.connection.as_ref())
            .map(|connection| connection.cluster.stop());
        futures::future::join_all(stops).await;
    }

    fn connect(
        &self,
        name: &ClusterName,
        access: &ClusterAccess,
        kinds: BTreeSet<KindVersion>,
    ) -> Result<Connection, String> {
        let hand = Hand::start(name, self.runtime.clone())
            .map_err(|error| format!("cannot start a thread for the cluster: {error}"))?;
        let (sender, mut events) = mpsc::channel(QUEUE_EVENTS);
        let name = name.clone();
        let cluster = match access.way.clone() {
            Way::Kubeconfig(kubeconfig) => {
                Cluster::start(regraft_cluster::Config { name, kubeconfig }, sender)
            }
            Way::Agent(namespace) => {
                let agent = (&self.agents, access.name.as_str());
                Cluster::start_through(name, agent, namespace, sender)
            }
        };
        cluster.set_kinds(kinds);
        let (links, engine) = (Arc::clone(&self.links), self.engine.clone());
        let server = place_of(access).server;
        let current = CancellationToken::new();
        let is_cut = current.clone();
        clock::start(async move {
            while let Some((cluster, mut event)) = events.recv().await {
                if is_cut.is_cancelled() {
                    return;
                }
                if let ClusterEvent::Lost { reason } = &mut event {
                    *reason = named(&server, reason);
                }
                note(&links, &cluster, &event);
                engine.tell(Event::Cluster { cluster, event }).await;
            }
        });
        Ok(Connection {
            cluster,
            hand,
            _current: current.drop_guard(),
        })
    }
}

fn by_name(clusters: &[ClusterAccess]) -> Configured {
    let named = |access: &ClusterAccess| (access.name.clone(), access.clone());
    clusters.iter().map(named).collect()
}

fn lost(cluster: &ClusterName, reason: String) -> Event {
    Event::Cluster {
        cluster: cluster.clone(),
        event: ClusterEvent::Lost { reason },
    }
}

fn place_of(access: &ClusterAccess) -> Place {
    match &access.way {
        Way::Kubeconfig(source) => Place {
            // Connecting reports why the server is unknown.
            server: source.server().unwrap_or_default(),
            kubeconfig: source.path.display().to_string(),
        },
        Way::Agent(_) => Place::default(),
    }
}

/// Why a cluster is lost, with the server that was asked.
fn named(server: &str, reason: &str) -> String {
    if server.is_empty() || reason.contains(server) {
        return reason.to_owned();
    }
    format!("{server}: {reason}")
}

/// What a person does about a lost cluster.
fn after_loss(place: &Place) -> &'static str {
    if place.kubeconfig.is_empty() {
        "read the log of `regraft agent` in that cluster; the agent reconnects automatically"
    } else {
        "correct the file or program that the error mentions, or check the API server, its \
         address and the credentials; regraft will retry"
    }
}

/// Ends the applies of a link; the connection ends with its last handle.
fn cut(link: Option<Link>) {
    for running in link.iter().flat_map(|link| link.running.values()) {
        running.cancel.cancel();
    }
}

fn forget(links: &Mutex<BTreeMap<ClusterName, Link>>, target: &TargetKey, number: u64) {
    if let Some(link) = locked(links).get_mut(&target.cluster)
        && link
            .running
            .get(target)
            .is_some_and(|running| running.number == number)
    {
        link.running.remove(target);
    }
}

fn note(links: &Mutex<BTreeMap<ClusterName, Link>>, cluster: &ClusterName, event: &ClusterEvent) {
    let mut links = locked(links);
    let Some(link) = links.get_mut(cluster) else {
        return;
    };
    match event {
        ClusterEvent::Ready { version, .. } => {
            tracing::info!(%cluster, server = link.place.server, %version, "cluster is connected");
            link.unseen.clear();
            link.standing.state = ConnectionState::Ready;
            link.standing.message.clear();
            link.standing.version.clone_from(version);
        }
        ClusterEvent::Lost { reason } => link.lose(cluster, reason),
        ClusterEvent::Unseen { kind, reason } => {
            tracing::warn!(
                %cluster,
                kind = kind.kind,
                %reason,
                next = "fix the error shown; regraft will retry",
                "cannot watch a resource kind"
            );
            link.unseen.insert(kind.clone(), reason.clone());
            link.standing.message = describe_unseen(&link.unseen);
        }
        ClusterEvent::Listed { kind, .. } | ClusterEvent::NoSuchKind { kind, .. } => {
            if link.unseen.remove(kind).is_some() {
                tracing::info!(%cluster, kind = kind.kind, "watching a resource kind again");
                link.standing.message = describe_unseen(&link.unseen);
            }
        }
        ClusterEvent::Inventories(_)
        | ClusterEvent::Apis(_)
        | ClusterEvent::Seen(_)
        | ClusterEvent::Gone { .. }
        | ClusterEvent::Foreign(_) => {}
    }
}

impl Link {
    fn new(credentials: String, kinds: BTreeSet<KindVersion>) -> Self {
        Self {
            credentials,
            kinds,
            place: Place::default(),
            connection: None,
            standing: Standing::default(),
            unseen: BTreeMap::new(),
            permits: Arc::new(Semaphore::new(APPLIES_MAX)),
            running: BTreeMap::new(),
            acting: BTreeMap::new(),
        }
    }

    /// Watches exactly these kinds from now on; nobody misses the others.
    fn watch(&mut self, kinds: BTreeSet<KindVersion>) {
        let unseen = self.unseen.len();
        self.unseen
            .retain(|kind, _| kinds.contains(kind) || kind.is_always_watched());
        if self.unseen.len() < unseen {
            self.standing.message = describe_unseen(&self.unseen);
        }
        if let Some(connection) = &self.connection {
            connection.cluster.set_kinds(kinds.clone());
        }
        self.kinds = kinds;
    }

    fn lose(&mut self, cluster: &ClusterName, reason: &str) {
        let was_lost = self.standing.state == ConnectionState::Lost;
        if !was_lost || self.standing.message != reason {
            tracing::warn!(
                %cluster,
                server = self.place.server,
                kubeconfig = self.place.kubeconfig,
                %reason,
                next = after_loss(&self.place),
                "lost the connection to the cluster"
            );
        }
        self.unseen.clear();
        self.standing.state = ConnectionState::Lost;
        reason.clone_into(&mut self.standing.message);
    }
}

/// What a connection cannot see, for people.
fn describe_unseen(unseen: &BTreeMap<KindVersion, String>) -> String {
    let describe = |(kind, reason): (&KindVersion, &String)| {
        let subject = format!("{} ({})", kind.kind, kind.api_version);
        SubjectError::new(
            &subject,
            format!("regraft cannot watch {subject}: {reason}"),
        )
    };
    without_repeats(unseen.iter().map(describe)).join("; ")
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Nothing panics while it holds the lock; and if it did, the maps are whole between two statements.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_cluster_is_reported_with_its_server_once() {
        let server = "https://10.0.0.1:6443";
        let message = |reason: &str| named(server, reason);
        assert_eq!(
            message("deadline has elapsed"),
            "https://10.0.0.1:6443: deadline has elapsed"
        );
        let timeout = "no answer from https://10.0.0.1:6443";
        assert_eq!(message(timeout), timeout);
    }
}
