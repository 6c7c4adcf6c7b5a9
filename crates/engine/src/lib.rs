//! Chains the stages: `on(event, now) -> effects`.
//!
//! ```text
//! Git head ─ Load/Read ─> render ─> diff ─> Apply ─> cluster
//! cluster ─ Seen/Gone ─> health, detect ─> Report, OpenIncident ─> state
//! state ─ incident ─> remedy ─> Plan, Acquire ─> Commit ─> Git head ...
//! ```
//!
//! [`Engine`] routes events to its parts. `member`, `fleet`, `cache` and `metrics` hold what is known. `sync`, `assess`, `operate`
//! and `heal` decide: each reads those, and changes only its own state and the `outbox`.
//!
//! The engine reads no clock, file or network. It is level-triggered: it takes every decision again from the
//! replicated state and the cache, so a lost, late or repeated event costs only time.

pub mod alerts;
mod alongside;
mod assess;
pub mod baselines;
mod cache;
mod compat;
mod deployed;
pub mod effect;
pub mod event;
mod experiments;
mod facts;
mod fleet;
mod heal;
mod intent;
pub mod logs;
mod member;
mod metrics;
mod operate;
mod outbox;
#[cfg(feature = "planted")]
pub mod planted;
#[cfg(not(feature = "planted"))]
mod planted;
mod preconditions;
mod probes;
mod proposal;
pub mod pull_requests;
mod query;
mod queue;
mod reconcile;
mod route;
mod secrets;
pub mod security;
mod sight;
mod small_map;
mod sync;
mod unpruned;

pub use assess::ObjectHealth;
pub use assess::rerun;
pub use assess::tree::TreeNode;
pub use effect::{BuildRequest, Effect, FileRequest, Level, Probe};
pub use event::{Event, Proof, ProposalId, ProposeOutcome, Role};
pub use fleet::SILENT_MS;
pub use metrics::{LOOKS_AN_INTERVAL, SHARES_A_MINUTE, SURVEY_INTERVALS, Scope, ServiceMetrics};
pub use regraft_model::report::Report;
#[doc(hidden)]
pub use regraft_model::waiting::{is_blocked, is_held_by_storm};
pub use regraft_signals::monitor::Moment;
pub use sync::SyncPreview;

// Released names.
#[doc(hidden)]
pub use sync::SyncPreview as Wanted;

use alerts::Alertmanager;
use cache::{Cache, ObservedCluster};
use compat::Feature;
use facts::{Facts, Target};
use fleet::{Leader, Rendered, Sources};
use heal::Healer;
use intent::Intent;
use member::MemberState;
use metrics::Metrics;
use outbox::Outbox;
use planted::Bug;
use probes::Prober;
use reconcile::TargetParts;
use regraft_model::proposal::BranchTemplate;
use regraft_model::{
    BranchName, ClusterName, MemberId, RepositoryName, Seconds, TargetKey, Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

/// Trailer of the commits that begin and end a drill.
pub const DRILL_TRAILER: &str = "Regraft-Drill";

pub use regraft_state::CONFIRMED_MS;
/// Time after which an unanswered effect is requested again.
const REQUEST_TIMEOUT_MS: i64 = 15_000;
/// Pause before a failed read is retried.
const READ_RETRY_MS: i64 = 2000;

/// A resync of a thousand targets takes some 10 ms. Its requests wait ten times as long and share one, so that resyncs take a tenth
/// of the time at most.
const RESYNC_DELAY_MS_A_THOUSAND: i64 = 100;
/// The delay at the limit of 20,000 applications, with one target each.
const MAX_RESYNC_DELAY_MS: i64 = 2000;

/// The configuration of an engine.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This member.
    pub member: MemberId,
    /// A random id for the installation. The first leader records its own.
    pub installation: String,
    /// The repositories it tracks.
    pub repositories: Vec<TrackedRepository>,
}

/// A repository whose branch is followed.
#[derive(Clone, Debug)]
pub struct TrackedRepository {
    /// Its name.
    pub name: RepositoryName,
    /// The branch.
    pub branch: BranchName,
    /// The poll interval; at least 2 s while the remote cannot be read.
    pub poll: Seconds,
    /// Names the branches of proposals.
    pub branch_template: BranchTemplate,
    /// Its web pages, for links to commits and pull requests.
    pub git_host: Option<regraft_remedy::GitHost>,
}

/// One member's decisions. It routes events to its parts, and lends each part what it may read.
pub struct Engine {
    state: MemberState,
    sources: Sources,
    leader: Leader,
    prober: Prober,
    discovery: alongside::Discovery,
    cache: Cache,
    metrics: Metrics,
    alertmanagers: Vec<Alertmanager>,
    targets: BTreeMap<TargetKey, Box<TargetParts>>,
    healer: Healer,
    announcer: sight::Announcer,
    out: Outbox,
    /// When the last full resync ran.
    resynced_at: Timestamp,
    /// When the next one runs, if it is requested.
    resync_at: Option<Timestamp>,
}

impl Engine {
    /// An engine that knows nothing yet.
    pub fn new(settings: Settings) -> Self {
        Self {
            state: MemberState::new(settings.member),
            sources: Sources::new(settings.repositories),
            leader: Leader::new(settings.installation),
            prober: Prober::default(),
            discovery: alongside::Discovery::default(),
            cache: Cache::default(),
            metrics: Metrics::default(),
            alertmanagers: Vec::new(),
            targets: BTreeMap::new(),
            healer: Healer::default(),
            announcer: sight::Announcer::default(),
            out: Outbox::default(),
            resynced_at: Timestamp::default(),
            resync_at: None,
        }
    }

    /// Takes events in their order, and returns what to do. Pass all waiting events together: they share one reconcile.
    /// `now` is this member's own clock; when that was set, [`Event::ClockSet`] has to come with it.
    pub fn on(&mut self, events: impl IntoIterator<Item = Event>, now: Timestamp) -> Vec<Effect> {
        for event in events {
            self.prober.note_event(&self.state, now, &event, &self.out);
            self.route(now, event);
        }
        self.out.queue.closed.clear();
        self.out.queue.searched.clear();
        self.decide(now);
        self.prober.note_effects(now, &self.out.effects);
        std::mem::take(&mut self.out.effects)
    }

    /// Replaces the alerts and silences of this member's Alertmanagers. The engine acts on them with the next event.
    ///
    /// Call it before the first event, and after each poll. Without a call, the engine heeds no silence.
    pub fn hear(&mut self, alertmanagers: Vec<Alertmanager>) {
        self.alertmanagers.clone_from(&alertmanagers);
        self.healer.set_alertmanagers(alertmanagers, &mut self.out);
    }

    fn decide(&mut self, now: Timestamp) {
        if self.state.installation.is_none() && !self.state.is_leader() {
            return;
        }
        self.state.find_outages();
        if self.out.queue.alerts {
            self.enqueue_alerted(now);
        }
        let queue = &mut self.out.queue;
        for intent in self.out.proposals.take_outdated() {
            match intent {
                Intent::Report(target) => queue.targets.extend([target]),
                // A target opens one incident at a time, and the next must not wait for its resync.
                Intent::Open(target) => queue.add_at(&target, Timestamp(now.0 + 1)),
                // Only a resync proposes these.
                Intent::Assign | Intent::Configuration(_) | Intent::Discovered => {
                    queue.resync = true
                }
                _ => {}
            }
        }
        let is_requested = std::mem::take(&mut queue.resync) || queue.resync_now;
        let is_tick = std::mem::take(&mut queue.tick);
        if is_requested || !queue.lost.is_empty() || !self.state.is_confirmed(now) {
            self.stop_applies(now);
        }
        if is_requested {
            self.schedule_resync(now);
        }
        let resync = self.resync_at.take_if(|at| *at <= now).is_some();
        let tick = is_tick || is_requested || resync;
        if resync {
            self.resync(now);
        } else if tick && self.state.is_leader() {
            self.sources.poll_remotes(&self.state, now, &mut self.out);
        }
        let queue = &mut self.out.queue;
        let targets: BTreeSet<TargetKey> = if resync {
            let due = self.state.my_targets().filter(|key| queue.is_due(now, key));
            due.cloned().collect()
        } else if tick {
            let due = queue.due(now).filter(|key| self.state.owns(key));
            due.cloned().collect()
        } else {
            std::mem::take(&mut queue.targets)
        };
        self.sources.begin_pass();
        for target in &targets {
            self.out.queue.targets.remove(target);
            self.reconcile(now, target);
            self.tidy(&target.cluster);
        }
        self.sources.request_reads(&self.state, now, &mut self.out);
        let (facts, healer, out) = self.lend(now);
        if std::mem::take(&mut out.queue.alerts) {
            healer.add_late_alerts(facts, out);
        }
        if std::mem::take(&mut out.queue.incidents) || tick {
            healer.open_for_outages(facts, out);
            healer.heal(facts, out);
        }
        self.metrics
            .exchange(&self.state, &self.sources, now, &mut self.out);
        if is_tick {
            self.probe(now);
        }
    }

    fn probe(&mut self, now: Timestamp) {
        let mut prober = std::mem::take(&mut self.prober);
        let (facts, _, out) = self.lend(now);
        prober.advance(facts, out);
        self.prober = prober;
    }

    /// In a large fleet, a resync waits a moment. New heads and their files do not wait for it, nor does a new configuration.
    fn schedule_resync(&mut self, now: Timestamp) {
        let delay_ms = self.resync_delay_ms();
        let is_urgent = std::mem::take(&mut self.out.queue.resync_now)
            || delay_ms == 0
            || self.sources.follow_heads(&self.state, now, &mut self.out);
        if is_urgent {
            self.resync_at = Some(now);
        }
        self.resync_at.get_or_insert(Timestamp(now.0 + delay_ms));
    }

    fn resync_delay_ms(&self) -> i64 {
        let thousands = i64::try_from(self.state.assignments.len() / 1000).unwrap_or_default();
        MAX_RESYNC_DELAY_MS.min(thousands * RESYNC_DELAY_MS_A_THOUSAND)
    }

    /// Brings Git, the assignments, the watches and the metrics up to date. Then packs the objects that nobody read.
    fn resync(&mut self, now: Timestamp) {
        self.out.queue.resync_soon = false;
        self.discover(now);
        let (state, sources, out) = (&self.state, &mut self.sources, &mut self.out);
        sources.refresh(state, now, out);
        self.leader.lead(state, sources, now, out);
        self.announcer.announce(state, now, out);
        self.cache.watch(state, sources, out);
        self.measure(now);
        self.sources.rendered.sweep();
        for observed in self.cache.observed.values_mut() {
            observed.live.sweep();
            observed.census.logs.sweep(now);
        }
        self.resynced_at = now;
    }

    /// Bounds the parsed objects. A pass over many targets calls it after each one.
    fn tidy(&mut self, cluster: &ClusterName) {
        self.sources.rendered.tidy();
        if let Some(observed) = self.cache.observed.get_mut(cluster) {
            observed.live.tidy();
        }
    }

    fn facts(&self, now: Timestamp) -> Facts<'_> {
        Facts {
            now,
            state: &self.state,
            sources: &self.sources,
            cache: &self.cache,
            metrics: &self.metrics,
            alertmanagers: &self.alertmanagers,
        }
    }

    /// Splits the engine into the read-only facts and the parts that a decision changes.
    fn lend(&mut self, now: Timestamp) -> (Facts<'_>, &mut Healer, &mut Outbox) {
        let facts = Facts {
            now,
            state: &self.state,
            sources: &self.sources,
            cache: &self.cache,
            metrics: &self.metrics,
            alertmanagers: &self.alertmanagers,
        };
        (facts, &mut self.healer, &mut self.out)
    }
}
