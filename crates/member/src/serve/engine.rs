//! The one loop over events. It has a thread of its own: deciding is computation, and must delay nobody's network.

use regraft_engine::alerts::Alertmanager;
use regraft_engine::{Effect, Event, ObjectHealth, Report, Scope, ServiceMetrics, Wanted};
use regraft_model::Object;
use regraft_model::config::Application;
use regraft_model::drill::DrillGround;
use regraft_model::id::{ClusterName, TargetKey};
use regraft_process::clock;
use regraft_process::failure::{Exit, Failure};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// Events that wait; then their senders wait. One may hold all objects of an application.
const QUEUE_EVENTS: usize = 128;

/// Events that are decided on together when they wait: one look at what changed serves all of them.
const BATCH_EVENTS: usize = 128;

/// Where events go.
#[derive(Clone)]
pub(super) struct Engine(mpsc::Sender<Input>);

/// The receiving end, until the loop starts.
pub(super) struct Inputs(mpsc::Receiver<Input>);

/// What was learned of each cluster's metrics.
pub(super) type Kept = Vec<(ClusterName, Vec<u8>)>;

enum Input {
    Event(Box<Event>),
    Report(oneshot::Sender<Report>),
    Wanted(Box<Question>, oneshot::Sender<Wanted>),
    Objects(
        TargetKey,
        oneshot::Sender<Result<Vec<ObjectHealth>, String>>,
    ),
    Services(
        TargetKey,
        Scope,
        oneshot::Sender<Result<Vec<ServiceMetrics>, String>>,
    ),
    DrillGround(TargetKey, oneshot::Sender<Result<DrillGround, String>>),
    Kept(oneshot::Sender<Result<Kept, String>>),
    Heard(Vec<Alertmanager>),
    End,
}

/// What a sync of an application to a cluster would ask for, were its objects these.
pub(super) struct Question {
    pub(super) application: Application,
    pub(super) cluster: ClusterName,
    pub(super) objects: Vec<Object>,
}

/// A channel to a loop that starts later.
pub(super) fn channel() -> (Engine, Inputs) {
    let (sender, receiver) = mpsc::channel(QUEUE_EVENTS);
    (Engine(sender), Inputs(receiver))
}

/// Starts the loop with its `first` events. `ended` is cancelled when it ends, also by a panic. `perform` must not block; what it
/// returns is an answer at once.
pub(super) fn start(
    engine: regraft_engine::Engine,
    first: Vec<Event>,
    inputs: Inputs,
    ended: CancellationToken,
    perform: impl FnMut(Effect) -> Option<Event> + Send + 'static,
) -> Result<(), Failure> {
    clock::start_thread("engine", move || {
        let _ended = ended.drop_guard();
        run(engine, first, inputs, perform);
    })
    .map(drop)
    .map_err(|error| {
        Failure::of(
            Exit::Failed,
            "NoThread",
            &error,
            "are there too many threads?",
        )
    })
}

impl Engine {
    /// Hands an event over, waiting for room. Events after the loop's end go nowhere.
    pub(super) async fn tell(&self, event: Event) {
        let _ = self.0.send(Input::Event(Box::new(event))).await;
    }

    /// Hands an event over from a thread that may block.
    pub(super) fn tell_blocking(&self, event: Event) {
        let _ = self.0.blocking_send(Input::Event(Box::new(event)));
    }

    /// Hands over what is known of the Alertmanagers, waiting for room.
    pub(super) async fn hear(&self, alertmanagers: Vec<Alertmanager>) {
        let _ = self.0.send(Input::Heard(alertmanagers)).await;
    }

    /// Ends the loop, and with it everything that effects go to.
    pub(super) async fn end(&self) {
        let _ = self.0.send(Input::End).await;
    }

    /// What the engine waits for.
    pub(super) async fn report(&self) -> Option<Report> {
        let (reply, answer) = oneshot::channel();
        self.0.send(Input::Report(reply)).await.ok()?;
        answer.await.ok()
    }

    /// What a sync would ask a cluster for.
    pub(super) async fn wanted(&self, question: Question) -> Option<Wanted> {
        let (reply, answer) = oneshot::channel();
        let input = Input::Wanted(Box::new(question), reply);
        self.0.send(input).await.ok()?;
        answer.await.ok()
    }

    /// How the objects of a target are, or why this member does not know.
    pub(super) async fn objects(&self, target: TargetKey) -> Result<Vec<ObjectHealth>, String> {
        self.ask(|reply| Input::Objects(target, reply)).await
    }

    /// The parts of a target's cluster that drills may use.
    pub(super) async fn drill_ground(&self, target: TargetKey) -> Result<DrillGround, String> {
        self.ask(|reply| Input::DrillGround(target, reply)).await
    }

    /// The metrics of a target's workloads, or why this member does not know them.
    pub(super) async fn services(
        &self,
        target: TargetKey,
        scope: Scope,
    ) -> Result<Vec<ServiceMetrics>, String> {
        self.ask(|reply| Input::Services(target, scope, reply))
            .await
    }

    /// What it learned of each cluster's metrics, to be handed back after a restart.
    pub(super) async fn kept(&self) -> Result<Kept, String> {
        self.ask(Input::Kept).await
    }

    async fn ask<T>(
        &self,
        question: impl FnOnce(oneshot::Sender<Result<T, String>>) -> Input,
    ) -> Result<T, String> {
        let (reply, answer) = oneshot::channel();
        let stopping = || "the answering member is stopping".to_owned();
        let sent = self.0.send(question(reply)).await;
        sent.map_err(|_| stopping())?;
        answer.await.map_err(|_| stopping())?
    }
}

fn run(
    mut engine: regraft_engine::Engine,
    mut events: Vec<Event>,
    Inputs(mut inputs): Inputs,
    mut perform: impl FnMut(Effect) -> Option<Event>,
) {
    while let Some(input) = inputs.blocking_recv() {
        let mut next = Some(input);
        while let Some(Input::Event(event)) = next {
            events.push(*event);
            let room = events.len() < BATCH_EVENTS;
            next = room.then(|| inputs.try_recv().ok()).flatten();
        }
        if let Some(by_ms) = clock::follow() {
            tracing::warn!(
                by_ms,
                "the clock was set, or the machine slept: what was seen before counts no more"
            );
            events.insert(0, Event::ClockSet);
        }
        while !events.is_empty() {
            let effects = engine.on(events.drain(..), clock::now());
            events.extend(effects.into_iter().filter_map(&mut perform));
        }
        match next {
            Some(Input::Report(reply)) => {
                // Who asked may have gone.
                let _ = reply.send(engine.report());
            }
            Some(Input::Wanted(question, reply)) => {
                let Question {
                    application,
                    cluster,
                    objects,
                } = *question;
                let _ = reply.send(engine.wanted(&application, &cluster, &objects));
            }
            Some(Input::Objects(target, reply)) => {
                let _ = reply.send(engine.objects(clock::now(), &target));
            }
            Some(Input::DrillGround(target, reply)) => {
                let ground = engine.drill_ground(clock::now(), &target);
                let _ = reply.send(ground.ok_or_else(|| "this member does not see it".to_owned()));
            }
            Some(Input::Services(target, scope, reply)) => {
                let _ = reply.send(engine.services(clock::now(), &target, scope));
            }
            Some(Input::Kept(reply)) => {
                let _ = reply.send(Ok(engine.kept()));
            }
            Some(Input::Heard(alertmanagers)) => engine.hear(alertmanagers),
            Some(Input::End) => return,
            Some(Input::Event(_)) | None => {}
        }
    }
}
