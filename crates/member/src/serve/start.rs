//! Starts a member's parts in order, waits for its end, and stops them in reverse.

use super::admin::{Listener, Place};
use super::alerts::{self, Alerts};
use super::certificates::{self, Signer};
use super::clusters::Clusters;
use super::gate::Gate;
use super::live::Live;
use super::member::Member;
use super::meter::Meter;
use super::metrics::Metrics;
use super::notify::{self, MemberFaults};
use super::prepare::{Prepared, prepare};
use super::probe::{self, Probes};
use super::propose::{People, Proposer};
use super::recall::Recall;
use super::receive::{self, Receiver};
use super::refusal::{AFTER_HALT, not_started};
use super::runner::Runner;
use super::set_aside::{self, SetAside};
use super::{
    EmptyFolder, admin, agents, announce, engine, follow, git, http, keep, reconfigure, webhook,
};
use crate::log::PAGE;
use data_encoding::HEXLOWER;
use regraft_config::{AdminAddress, MemberConfig};
use regraft_engine::TrackedRepository;
use regraft_manifests::Builds;
use regraft_model::id::MemberId;
use regraft_process::clock;
use regraft_process::failure::{Exit, Failure};
use regraft_process::signals::Signals;
use regraft_replica::{Replica, StoreLimits, serve_store};
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// A second signal to stop that comes within this is the first one, sent twice.
const SAME_SIGNAL_WITHIN: Duration = Duration::from_millis(500);
/// How long open questions may take after the signal to stop.
const STOP_BOUND: Duration = Duration::from_secs(3);
/// Random bytes of a boot and of an installation.
const RANDOM_BYTES: usize = 8;

/// Runs a member until a signal, or until it must not go on.
///
/// What can be refused without the databases is refused before they are opened; whatever happens later, they are
/// closed before this returns.
pub(super) async fn serve(mut config: MemberConfig, empty: EmptyFolder) -> Result<(), Failure> {
    let mut signals = Signals::new()?;
    let boot = random()?;
    let installation = random()?;
    let http_listener = bind(config.http, "listen.http").await?;
    let dashboard_listener = bind_if_set(config.dashboard_listener, "listen.dashboard").await?;
    let store_listener = bind_if_set(config.store, "listen.store").await?;
    let webhook_listener = bind_if_set(config.webhook, "listen.webhook").await?;
    let agents_listener = bind_if_set(config.agents, "listen.agents").await?;
    let receiver = Arc::new(Receiver::new(config.receive.as_ref())?);
    let receive_listener = match &config.receive {
        Some(receive) => Some(bind(receive.listen, "receive.listen").await?),
        None => None,
    };
    let mut places = vec![Place::reserve(&config.admin).await?];
    let socket = config
        .socket
        .clone()
        .filter(|it| config.admin != AdminAddress::Unix(it.clone()));
    places.extend(socket.map(Place::Unix));
    let Prepared { replica, signer } = tokio::select! {
        prepared = prepare(&config, empty, &http_listener) => prepared?,
        _ = signals.next() => return Ok(()),
    };
    // Only now: it writes into the data folder, which has to be empty for a restore.
    if let Err(error) = regraft_repo::keep_settings() {
        tracing::warn!(%error, "regraft cannot use this user's Git settings");
    }
    config.member = MemberId(replica.node_id);
    let started = match config.rejoin {
        true => Replica::start_seated(replica).await,
        false => Replica::start(replica).await,
    };
    let replica = started.map_err(|error| not_started(&error))?;
    let stop = CancellationToken::new();
    let ended = CancellationToken::new();
    let opened = places.into_iter().map(|place| place.open(replica.tls()));
    let begun = opened
        .collect::<Result<Vec<_>, _>>()
        .and_then(|admin_listener| {
            let ids = (boot.as_str(), installation);
            let member = build(config, &replica, ids, &receiver, &stop, &ended)?;
            Ok((member, admin_listener))
        });
    let (member, admin_listener) = match begun {
        Ok(begun) => begun,
        Err(failure) => {
            stop.cancel();
            replica.shutdown().await;
            return Err(failure);
        }
    };
    drop(replica);
    let listeners = Listeners {
        http: http_listener,
        dashboard: dashboard_listener,
        admin: admin_listener,
        store: store_listener,
        webhook: webhook_listener,
        agents: agents_listener,
        receive: receive_listener.map(|it| (it, receiver)),
    };
    let tasks = begin(&member, listeners, signer, &stop);
    run(member, &tasks, signals, (&stop, &ended)).await
}

/// Waits for the end, and stops.
async fn run(
    member: Arc<Member>,
    tasks: &TaskTracker,
    mut signals: Signals,
    (stop, ended): (&CancellationToken, &CancellationToken),
) -> Result<(), Failure> {
    let outcome = wait(&member.replica, &mut signals, ended).await;
    // A panic of the engine may be the work of an input.
    if !ended.is_cancelled() {
        member.set_aside.close();
    }
    let signalled_at = clock::instant();
    // Some tools send it to the process and to its group: that is once.
    let second_signal = async {
        loop {
            let name = signals.next().await;
            if signalled_at.elapsed() >= SAME_SIGNAL_WITHIN {
                return name;
            }
        }
    };
    let (config, fault) = (member.config.clone(), outcome.clone().err());
    let paged = async {
        if let Some((why, next)) = fault.as_ref().and_then(Failure::first) {
            notify::last_words(&config, why, next).await;
        }
    };
    tokio::select! {
        ((), ()) = futures::future::join(shut_down(member, stop, ended, tasks), paged) => outcome,
        name = second_signal => {
            tracing::warn!(signal = name, "received a second stop signal; exiting without closing the databases, which regraft recovers at the next start");
            signals.end_at_once(name)
        }
    }
}

/// Where others come in, besides other members.
struct Listeners {
    http: TcpListener,
    dashboard: Option<TcpListener>,
    admin: Vec<Listener>,
    store: Option<TcpListener>,
    webhook: Option<TcpListener>,
    agents: Option<TcpListener>,
    receive: Option<(TcpListener, Arc<Receiver>)>,
}

async fn bind_if_set(
    address: Option<SocketAddr>,
    field: &str,
) -> Result<Option<TcpListener>, Failure> {
    match address {
        Some(address) => bind(address, field).await.map(Some),
        None => Ok(None),
    }
}

pub(crate) async fn bind(address: SocketAddr, field: &str) -> Result<TcpListener, Failure> {
    TcpListener::bind(address).await.map_err(|error| {
        Failure::new(
            Exit::Failed,
            "CannotListen",
            format!("cannot listen on {address}: {error}"),
            format!(
                "stop the process that listens there (this member may already be running), or change `{field}`"
            ),
        )
    })
}

/// Starts everything that listens and follows.
fn begin(
    member: &Arc<Member>,
    listeners: Listeners,
    signer: Option<Signer>,
    stop: &CancellationToken,
) -> TaskTracker {
    let tasks = TaskTracker::new();
    tracing::info!(
        member = %member.config.member,
        cluster = %member.config.cluster,
        http = %member.config.http,
        data_dir = %member.config.data_dir.display(),
        version = env!("CARGO_PKG_VERSION"),
        "member started"
    );
    follow_until(&tasks, stop, follow::changes(Arc::clone(member)));
    follow_until(&tasks, stop, follow::confirmations(Arc::clone(member)));
    follow_until(&tasks, stop, follow::role(Arc::clone(member)));
    follow_until(&tasks, stop, follow::round_trips(Arc::clone(member)));
    follow_until(&tasks, stop, follow::ticks(Arc::clone(member)));
    follow_until(&tasks, stop, certificates::follow(Arc::clone(member)));
    follow_until(&tasks, stop, reconfigure::follow(Arc::clone(member)));
    if let Some(mut signer) = signer {
        follow_until(&tasks, stop, async move { match signer.keep().await {} });
    }
    follow_until(&tasks, stop, announce::announce(Arc::clone(member)));
    follow_until(&tasks, stop, alerts::follow(Arc::clone(member)));
    follow_until(&tasks, stop, set_aside::follow(Arc::clone(member)));
    follow_until(&tasks, stop, probe::run(Arc::clone(member)));
    follow_until(&tasks, stop, probe::watch_disk(Arc::clone(member)));
    follow_until(&tasks, stop, keep::keep(Arc::clone(member)));
    follow_until(&tasks, stop, super::intake::sweep(Arc::clone(member)));
    for topic in member.config.alert_topics.iter().cloned() {
        follow_until(
            &tasks,
            stop,
            alerts::follow_topic(Arc::clone(member), topic),
        );
    }
    follow_until(&tasks, stop, super::forge::run(Arc::clone(member)));
    notify::start(member, &tasks, stop);
    follow_until(&tasks, stop, super::mirror::run(Arc::clone(member)));
    let serving = http::serve(
        Arc::clone(member),
        listeners.http,
        listeners.dashboard,
        stop.clone(),
    );
    tasks.spawn(serving);
    for listener in listeners.admin {
        let serving = admin::serve(Arc::clone(member), listener, stop.clone());
        listen(&tasks, "admin", serving);
    }
    // The configuration has certificates wherever it has these listeners.
    if let (Some(listener), Some(tls)) = (listeners.agents, member.replica.tls()) {
        let serving = agents::serve(Arc::clone(member), listener, tls, stop.clone());
        follow_until(&tasks, stop, serving);
    }
    if let (Some(listener), Some(tls)) = (listeners.store, member.replica.tls()) {
        let serving = serve_store(
            member.replica.clone(),
            tls,
            listener,
            StoreLimits::default(),
            stop.clone(),
        );
        listen(&tasks, "store", serving);
    }
    if let Some(listener) = listeners.webhook {
        tasks.spawn(webhook::serve(Arc::clone(member), listener, stop.clone()));
    }
    if let Some((listener, receiver)) = listeners.receive {
        follow_until(&tasks, stop, receive::follow_files(Arc::clone(&receiver)));
        let serving = receive::serve(receiver, Arc::downgrade(member), listener, stop.clone());
        listen(&tasks, "the receiver of metrics", serving);
    }
    tasks
}

fn listen<E: std::fmt::Display>(
    tasks: &TaskTracker,
    name: &'static str,
    serving: impl Future<Output = Result<(), E>> + Send + 'static,
) {
    tasks.spawn(async move {
        if let Err(error) = serving.await {
            tracing::error!(%error, "{name} ended");
        }
    });
}

fn build(
    config: MemberConfig,
    replica: &Replica,
    (boot, installation): (&str, String),
    receiver: &Arc<Receiver>,
    stop: &CancellationToken,
    ended: &CancellationToken,
) -> Result<Arc<Member>, Failure> {
    let (engine, inbox) = engine::channel();
    let metrics = Metrics::new();
    let alerts = Alerts::start(&config.alertmanagers, stop)?;

    let tracked = config.repositories.iter();
    let tracked = tracked.map(|git| (git.name.clone(), git.url.clone()));
    let builds = Arc::new(Builds::of_member(
        &config.data_dir,
        &config.sources,
        tracked.collect(),
        &config.decryption,
    ));
    let faults = MemberFaults::default();
    let set_aside = SetAside::open(
        &config.data_dir,
        config.member,
        faults.clone(),
        clock::now(),
    );
    let shared = git::Shared {
        set_aside: set_aside.clone(),
        data_dir: config.data_dir.clone(),
        gate: Arc::new(Gate::new(replica, alerts.clone())),
        engine: engine.clone(),
        metrics: metrics.clone(),
        builds,
    };
    let repositories = Arc::new(git::Repositories::start(&config, shared)?);
    let clusters = Arc::new(Clusters::new(&config, engine.clone()));
    let proposer = Proposer::start(replica, config.member, boot, &engine, &metrics, stop);
    let (admit, dry_runs) = super::admit::channel();
    let probes = Probes::default();
    let runner = Runner {
        admit,
        probes: probes.clone(),
        handover: super::handover::Handover::new(replica),
        faults: faults.clone(),
        proposer: Arc::new(proposer),
        git: Arc::clone(&repositories),
        clusters: Arc::clone(&clusters),
        meter: Arc::new(Meter::new(
            Arc::clone(&clusters),
            engine.clone(),
            config.metrics.clone(),
            Arc::clone(receiver),
        )),
        recorder: super::records::Recorder::start(&config.data_dir),
        recall: Recall::new(replica, engine.clone()),
        metrics: metrics.clone(),
    };
    let meter = Arc::clone(&runner.meter);
    let mut deciding = regraft_engine::Engine::new(settings(&config, installation));
    deciding.hear(alerts.known());
    deciding.enable_logs();
    deciding.enable_alongside(config.alongside.settings.clone());
    engine::start(
        deciding,
        keep::read_back(&config.data_dir),
        inbox,
        ended.clone(),
        move |effect| runner.perform(effect),
    )?;
    let people = People::new(replica.clone(), config.member, boot);
    let member = Arc::new(Member {
        meter,
        people,
        memos: People::new(replica.clone(), config.member, &format!("{boot}-memos")),
        live: Live::default(),
        faults,
        set_aside,
        probes,
        sessions: super::web::LocalSessions::default(),
        alerts,
        replica: replica.clone(),
        metrics,
        engine,
        git: repositories,
        clusters,
        confirmed: watch::Sender::new(None),
        started_at: clock::now(),
        addresses: watch::Sender::new(config.members.clone()),
        unapplied: watch::Sender::default(),
        config,
    });
    dry_runs.start(Arc::downgrade(&member), stop.clone());
    Ok(member)
}

fn settings(config: &MemberConfig, installation: String) -> regraft_engine::Settings {
    let repositories = config.repositories.iter();
    regraft_engine::Settings {
        member: config.member,
        installation,
        repositories: repositories
            .map(|it| TrackedRepository {
                name: it.name.clone(),
                branch: it.branch.clone(),
                poll: it.poll,
                branch_template: it.branch_template.clone(),
                git_host: super::git::git_host(it),
            })
            .collect(),
    }
}

async fn wait(
    replica: &Replica,
    signals: &mut Signals,
    ended: &CancellationToken,
) -> Result<(), Failure> {
    tokio::select! {
        name = signals.next() => {
            tracing::info!(signal = name, "stopping");
            Ok(())
        }
        reason = follow::fatal(replica) => {
            tracing::error!(target: PAGE, %reason, next = AFTER_HALT, "the replicated state is halted");
            Err(Failure::new(Exit::Halted, "Halted", reason, AFTER_HALT))
        }
        () = ended.cancelled() => {
            let next = "please report this with the log; you can start the member again";
            tracing::error!(target: PAGE, next, "the engine stopped because of a bug");
            Err(Failure::new(Exit::Halted, "EngineEnded", "the engine stopped because of a bug", next))
        }
    }
}

/// No new questions, no new effects, leadership handed over, databases closed.
async fn shut_down(
    member: Arc<Member>,
    stop: &CancellationToken,
    ended: &CancellationToken,
    tasks: &TaskTracker,
) {
    stop.cancel();
    tasks.close();
    // The loop holds what effects go to, and they hold it: only an end from outside ends both.
    let decided = async {
        let kept = member.engine.kept().await;
        member.engine.end().await;
        ended.cancelled().await;
        if let Ok(kept) = kept {
            keep::write(&member.config.data_dir, kept).await;
        }
    };
    let answered = futures::future::join(tasks.wait(), decided);
    if tokio::time::timeout(STOP_BOUND, answered).await.is_err() {
        tracing::warn!(
            waited_s = STOP_BOUND.as_secs(),
            "regraft is stopping before it has answered all requests"
        );
    }
    let _ = tokio::time::timeout(STOP_BOUND, member.clusters.stop()).await;
    let replica = member.replica.clone();
    drop(member);
    replica.shutdown().await;
    tracing::info!("member stopped");
}

fn follow_until(
    tasks: &TaskTracker,
    stop: &CancellationToken,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let stop = stop.clone();
    tasks.spawn(async move {
        tokio::select! {
            () = stop.cancelled() => {}
            () = task => {}
        }
    });
}

/// Hex of random bytes of the operating system.
fn random() -> Result<String, Failure> {
    let mut bytes = [0u8; RANDOM_BYTES];
    regraft_identity::provider()
        .secure_random
        .fill(&mut bytes)
        .map_err(|error| {
            Failure::new(
                Exit::Failed,
                "NoRandomness",
                format!("{error:?}"),
                "check that the operating system's random number generator is available",
            )
        })?;
    Ok(HEXLOWER.encode(&bytes))
}
