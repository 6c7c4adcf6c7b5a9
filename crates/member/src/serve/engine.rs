//! The one loop over events. It has a thread of its own: deciding is computation, and must delay nobody's network.

use super::inbox::{self, Inbox, Input};
use super::set_aside::Reading;
use regraft_engine::alerts::Alertmanager;
use regraft_engine::{Effect, Event, ObjectHealth, Report, Scope, ServiceMetrics, SyncPreview};
use regraft_model::Object;
use regraft_model::config::Application;
use regraft_model::drill::DrillGround;
use regraft_model::id::{ClusterName, TargetKey};
use regraft_process::clock;
use regraft_process::failure::{Exit, Failure};
use std::mem::ManuallyDrop;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// A rollback waits ten seconds at most for the engine to read the head.
const READING_LOOKS: usize = 100;
const READING_PAUSE: std::time::Duration = std::time::Duration::from_millis(100);

/// Where events go.
#[derive(Clone)]
pub(super) struct Engine(inbox::Sender);

/// What was learned of each cluster's metrics.
pub(super) type Kept = Vec<(ClusterName, Vec<u8>)>;

/// A channel to a loop that starts later.
pub(super) fn channel() -> (Engine, Inbox) {
    let (sender, inbox) = inbox::channel();
    (Engine(sender), inbox)
}

/// Starts the loop with its `first` events. `ended` is cancelled when it ends, also by a panic. `perform` must not block; what it
/// returns is an answer at once.
pub(super) fn start(
    engine: regraft_engine::Engine,
    first: Vec<Event>,
    inbox: Inbox,
    ended: CancellationToken,
    perform: impl FnMut(Effect) -> Option<Event> + Send + 'static,
) -> Result<(), Failure> {
    clock::start_thread("engine", move || {
        let _ended = ended.drop_guard();
        run(engine, first, inbox, perform);
    })
    .map(drop)
    .map_err(|error| {
        Failure::of(
            Exit::Failed,
            "NoThread",
            &error,
            "check the limit on threads (`ulimit -u`, or the container's PID limit)",
        )
    })
}

impl Engine {
    /// Hands an event over, waiting for room. Events after the loop's end go nowhere.
    pub(super) async fn tell(&self, event: Event) {
        self.0.send(Input::Event(Box::new(event))).await;
    }

    /// Hands an event over from a thread that may block.
    pub(super) fn tell_blocking(&self, event: Event) {
        self.0.send_blocking(Input::Event(Box::new(event)));
    }

    /// Lets a read last until the engine has handled its answer: the engine parses the files. The thread may block.
    pub(super) fn finish_reading(&self, reading: Reading) {
        self.0.send_blocking(Input::Reading(reading));
    }

    /// Hands over what is known of the Alertmanagers, waiting for room.
    pub(super) async fn hear(&self, alertmanagers: Vec<Alertmanager>) {
        let hear = |engine: &mut regraft_engine::Engine| engine.hear(alertmanagers);
        self.0.send(Input::Call(Box::new(hear))).await;
    }

    /// Replaces the settings for Flux and Argo CD, waiting for room.
    pub(super) async fn set_alongside(&self, alongside: regraft_config::Alongside) {
        let set = |engine: &mut regraft_engine::Engine| engine.enable_alongside(alongside.settings);
        self.0.send(Input::Call(Box::new(set))).await;
    }

    /// Ends the loop, and with it everything that effects go to.
    pub(super) async fn end(&self) {
        self.0.send(Input::End).await;
    }

    /// What the engine waits for.
    pub(super) async fn report(&self) -> Option<Report> {
        self.ask(|engine| engine.report()).await.ok()
    }

    /// What a sync would ask a cluster for, if the application had these objects.
    pub(super) async fn wanted(
        &self,
        application: Application,
        cluster: ClusterName,
        objects: Vec<Object>,
    ) -> Option<SyncPreview> {
        let wanted = self.ask(move |engine| engine.wanted(&application, &cluster, &objects));
        wanted.await.ok()
    }

    /// The charts and repositories that other tools' applications name.
    pub(super) async fn downloads(&self) -> Result<Vec<regraft_model::sources::Source>, String> {
        self.ask(regraft_engine::Engine::downloads).await
    }

    /// These applications as this member builds them.
    pub(super) async fn applications(
        &self,
        names: Vec<regraft_model::ApplicationName>,
    ) -> Vec<Application> {
        let found = self.ask(move |engine| {
            names
                .iter()
                .filter_map(|name| engine.application(name))
                .cloned()
                .collect()
        });
        found.await.unwrap_or_default()
    }

    /// How the objects of a target are, or why this member does not know.
    pub(super) async fn objects(&self, target: TargetKey) -> Result<Vec<ObjectHealth>, String> {
        self.ask(move |engine| engine.objects(clock::now(), &target))
            .await?
    }

    /// The objects of a target down to their pods, or why this member does not know them.
    pub(super) async fn tree(
        &self,
        target: TargetKey,
    ) -> Result<Vec<regraft_engine::TreeNode>, String> {
        self.ask(move |engine| engine.tree(clock::now(), &target))
            .await?
    }

    /// The secrets that the programs of a target may print.
    pub(super) async fn secret_values(
        &self,
        target: TargetKey,
    ) -> Result<regraft_model::text::SecretValues, String> {
        self.ask(move |engine| engine.secret_values(&target)).await
    }

    /// The request for a rollback, and the case that previews it.
    pub(super) async fn rollback(
        &self,
        application: regraft_model::ApplicationName,
        to: Option<regraft_model::Revision>,
    ) -> Result<
        (
            regraft_state::command::RollbackRequest,
            regraft_remedy::Record,
        ),
        String,
    > {
        // On a busy branch, a person often asks between a commit and its reading.
        for _ in 0..READING_LOOKS {
            let (name, to) = (application.clone(), to.clone());
            let ready = move |engine: &regraft_engine::Engine| {
                (!engine.is_reading(&name)).then(|| engine.rollback(clock::now(), &name, to))
            };
            if let Some(answer) = self.ask(ready).await? {
                return answer;
            }
            clock::pause(READING_PAUSE).await;
        }
        self.ask(move |engine| engine.rollback(clock::now(), &application, to))
            .await?
    }

    /// The parts of a target's cluster that drills may use.
    pub(super) async fn drill_ground(&self, target: TargetKey) -> Result<DrillGround, String> {
        let ground = self.ask(move |engine| engine.drill_ground(clock::now(), &target));
        ground
            .await?
            .ok_or_else(|| "this member does not watch the application in that cluster".to_owned())
    }

    /// The metrics of a target's workloads, or why this member does not know them.
    pub(super) async fn services(
        &self,
        target: TargetKey,
        scope: Scope,
    ) -> Result<Vec<ServiceMetrics>, String> {
        self.ask(move |engine| engine.services(clock::now(), &target, scope))
            .await?
    }

    /// What it learned of each cluster's metrics, to be handed back after a restart.
    pub(super) async fn kept(&self) -> Result<Kept, String> {
        self.ask(|engine| engine.kept()).await
    }

    /// Runs a query on the engine's thread, after the events that wait before it.
    async fn ask<T: Send + 'static>(
        &self,
        query: impl FnOnce(&regraft_engine::Engine) -> T + Send + 'static,
    ) -> Result<T, String> {
        let (reply, answer) = oneshot::channel();
        // The caller may have gone.
        let call = |engine: &mut regraft_engine::Engine| drop(reply.send(query(engine)));
        self.0.send(Input::Call(Box::new(call))).await;
        let stopping = |_| "the member that received the request is stopping".to_owned();
        answer.await.map_err(stopping)
    }
}

fn run(
    mut engine: regraft_engine::Engine,
    mut events: Vec<Event>,
    mut inbox: Inbox,
    mut perform: impl FnMut(Effect) -> Option<Event>,
) {
    loop {
        let batch = inbox.next_batch();
        events.extend(batch.events);
        // A panic here ends the member, so it must leave the marks of these inputs behind.
        let readings = ManuallyDrop::new(batch.readings);
        if let Some(by_ms) = clock::follow() {
            tracing::warn!(
                by_ms,
                "the clock jumped, or the machine was suspended; regraft discards its earlier observations"
            );
            events.insert(0, Event::ClockSet);
        }
        while !events.is_empty() {
            let effects = engine.on(events.drain(..), clock::now());
            events.extend(effects.into_iter().filter_map(&mut perform));
        }
        drop(ManuallyDrop::into_inner(readings));
        if let Some(call) = batch.call {
            call(&mut engine);
        }
        if batch.is_last {
            return;
        }
    }
}
