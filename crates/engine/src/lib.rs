//! Chains the stages: `on(event, now) -> effects`.
//!
//! ```text
//! Git head ─ Load/Read ─> render ─> diff ─> Apply ─> cluster
//! cluster ─ Seen/Gone ─> health, detect ─> Report, OpenIncident ─> state
//! state ─ incident ─> remedy ─> Plan, Acquire ─> Commit ─> Git head ...
//! ```
//!
//! The engine reads no clock, file or network. It is level-triggered: every decision is taken again from the
//! replicated state and what the clusters last told, so a lost, late or doubled event costs time, never truth.

mod ahead;
pub mod alerts;
mod assigned;
pub mod baselines;
mod branches;
mod causes;
pub mod effect;
pub mod event;
mod exchange;
mod experiments;
mod heal;
mod intent;
mod kept;
mod lead;
mod measured;
mod neighbours;
mod objects;
mod observed;
#[cfg(feature = "planted")]
pub mod planted;
#[cfg(not(feature = "planted"))]
mod planted;
mod pods;
mod proposal;
pub mod pull_requests;
mod reading;
mod renderings;
mod replicated;
mod report;
pub mod security;
mod source;
mod spread;
mod target;
mod told;
mod wanted;

pub use effect::{BuildRequest, Effect, Level};
pub use event::{Event, Proof, ProposalId, ProposeOutcome, Role};
pub use exchange::SHARES_A_MINUTE;
pub use heal::is_blocked;
pub use heal::storm::is_held as is_held_by_storm;
pub use lead::SILENT_MS;
pub use measured::{LOOKS_AN_INTERVAL, SURVEY_INTERVALS, Scope, ServiceMetrics};
pub use objects::ObjectHealth;
pub use regraft_signals::monitor::Moment;
pub use report::Report;
pub use wanted::Wanted;

use intent::Intent;
use observed::ObservedCluster;
use proposal::{Proposals, Refused};
use regraft_model::config::{Application, Fleet};
use regraft_model::id::{
    ApplicationName, BranchName, ClusterName, IncidentId, MemberId, RepositoryName, TargetKey,
};
use regraft_model::source::Revision;
use regraft_model::time::{Seconds, Timestamp};
use regraft_state::command::Command;
use regraft_state::view::View;
use renderings::Renderings;
use source::{Effective, Tracked};
use std::collections::{BTreeMap, BTreeSet};
use target::TargetMemory;

/// Trailer of the commits that begin and end a drill.
pub const DRILL_TRAILER: &str = "Regraft-Drill";

/// How long a proof that this member's state is the majority's is good for. Less than [`lead::SILENT_MS`]: a member
/// that is cut off stops before its work is given to another.
pub const CONFIRMED_MS: i64 = 3000;
/// Pause before an effect whose answer never came is asked for again.
const ASK_AGAIN_MS: i64 = 15_000;
/// How often everything is looked at although nothing was told, and how often where nothing is waited for: that costs as much
/// as there are applications.
const LOOK_OVER_MS: i64 = 1000;
const LOOK_OVER_CALM_MS: i64 = 10_000;
/// Pause before something unreadable is read again.
const READ_AGAIN_MS: i64 = 2000;

/// What an engine is told once.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This member.
    pub member: MemberId,
    /// Id for the installation, random; used by whoever initialises it first.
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
    /// How often the leader asks the remote for its tip; one that cannot be read no more often than every 2 s.
    pub poll: Seconds,
}

/// One member's decisions.
pub struct Engine {
    settings: Settings,
    applied: u64,
    view: View,
    role: Role,
    /// The newest proof that this engine has caught up with; the one in `role` may be ahead of what was told.
    proved: Option<Proof>,
    /// When the last proof was given, even if there is none now.
    proved_at: Timestamp,
    /// When it got its first proof after a time without a majority, or after its start.
    back_since: Timestamp,
    leading_since: Option<Timestamp>,
    /// When everything was looked at last.
    looked_at: Timestamp,
    tracked: BTreeMap<RepositoryName, Tracked>,
    effective: BTreeMap<RepositoryName, Effective>,
    rendered: Renderings,
    /// Why an application's files cannot be read, and of which revision. A branch that cannot be read says so itself.
    unreadable_files: BTreeMap<ApplicationName, (Revision, String)>,
    observed: BTreeMap<ClusterName, ObservedCluster>,
    measured: BTreeMap<ClusterName, measured::Measured>,
    kept: BTreeMap<ClusterName, kept::Kept>,
    exchange: exchange::Exchange,
    alertmanagers: Vec<alerts::Alertmanager>,
    journals: security::Journals,
    pull_requests: pull_requests::PullRequests,
    targets: BTreeMap<TargetKey, TargetMemory>,
    /// Targets of all members that ask for an object of another application.
    contesting: BTreeSet<TargetKey>,
    /// Counts the applies and the questions of releases that were sent.
    applies: u64,
    cases: BTreeMap<IncidentId, heal::CaseMemory>,
    proposals: Proposals,
    branches: branches::Branches,
    /// Questions under way, with the moment after which they may be asked again.
    asked: BTreeMap<String, Timestamp>,
    dirty: Dirty,
    #[cfg(feature = "planted")]
    planted: BTreeSet<planted::Bug>,
}

/// What has to be decided again.
#[derive(Debug, Default)]
struct Dirty {
    targets: BTreeSet<TargetKey>,
    /// Applies under way that this member may not, or cannot, look after any more.
    lost: BTreeSet<TargetKey>,
    /// Clusters whose connection was given up during this batch. The rest of the batch still comes from that connection.
    closed: BTreeSet<ClusterName>,
    incidents: bool,
    /// An Alertmanager was polled.
    alerts: bool,
    /// What is due by now.
    time: bool,
    everything: bool,
    /// Everything, at the next tick: a thousand answers in a row share one look.
    soon: bool,
}

impl Engine {
    /// An engine that knows nothing yet.
    pub fn new(settings: Settings) -> Self {
        let tracked = settings
            .repositories
            .iter()
            .map(|it| (it.name.clone(), Tracked::default()));
        Self {
            tracked: tracked.collect(),
            settings,
            applied: 0,
            view: View::default(),
            role: Role::default(),
            proved: None,
            proved_at: Timestamp::default(),
            back_since: Timestamp::default(),
            leading_since: None,
            looked_at: Timestamp::default(),
            effective: BTreeMap::new(),
            rendered: Renderings::default(),
            unreadable_files: BTreeMap::new(),
            observed: BTreeMap::new(),
            measured: BTreeMap::new(),
            kept: BTreeMap::new(),
            exchange: exchange::Exchange::default(),
            alertmanagers: Vec::new(),
            journals: security::Journals::default(),
            pull_requests: pull_requests::PullRequests::default(),
            targets: BTreeMap::new(),
            contesting: BTreeSet::new(),
            applies: 0,
            cases: BTreeMap::new(),
            proposals: Proposals::default(),
            branches: branches::Branches::new(),
            asked: BTreeMap::new(),
            dirty: Dirty::default(),
            #[cfg(feature = "planted")]
            planted: BTreeSet::new(),
        }
    }

    /// Takes events in, in their order, and then says what to do. Who has several hands them over together: a look at
    /// what they changed costs the same once as for each. `now` is this member's own clock; when that was set,
    /// [`Event::ClockSet`] has to come with it.
    pub fn on(&mut self, events: impl IntoIterator<Item = Event>, now: Timestamp) -> Vec<Effect> {
        let mut effects = Vec::new();
        for event in events {
            self.take(now, event, &mut effects);
        }
        self.dirty.closed.clear();
        self.decide(now, &mut effects);
        effects
    }

    fn take(&mut self, now: Timestamp, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Restored { index, pairs } => self.restored(now, index, &pairs, effects),
            Event::ClockSet => self.clock_set(now),
            Event::Replicated { index, writes } => {
                self.replicated(now, index, &writes, effects);
            }
            Event::Role(role) => self.take_role(now, role),
            Event::Proposed { id, outcome } => self.proposed(now, id, outcome, effects),
            Event::Fetched {
                repository,
                outcome,
            } => {
                self.fetched(now, &repository, outcome, effects);
            }
            Event::Pushed(repository) => self.pushed(&repository),
            Event::Branches { repository, tips } => self.branches_told(&repository, tips),
            Event::Removed {
                repository,
                removal,
                outcome,
            } => {
                self.branch_removed(now, &repository, &removal, outcome, effects);
            }
            Event::Loaded {
                repository,
                revision,
                outcome,
            } => {
                self.loaded(now, &repository, &revision, outcome);
            }
            Event::SourceRead {
                application,
                revision,
                outcome,
            } => {
                self.source_read(now, &application, revision, outcome);
            }
            Event::Built { request, outcome } => self.built(now, &request, outcome),
            Event::Inspected {
                target,
                number,
                outcome,
            } => self.inspected(now, &target, number, outcome),
            Event::HistoryRead {
                incident,
                from,
                to,
                outcome,
            } => {
                self.history_read(now, &incident, &from, &to, outcome);
            }
            Event::Tried {
                incident,
                request,
                outcome,
            } => self.tried(now, &incident, &request, outcome),
            Event::Admitted {
                incident,
                request,
                objections,
            } => self.admitted(now, &incident, &request, objections),
            Event::Cluster { cluster, event } => self.cluster_told(now, &cluster, event),
            Event::Measured {
                cluster,
                spec,
                moment,
                outcome,
            } => {
                self.measured(now, &cluster, &spec, moment, outcome, effects);
            }
            Event::MeasuredOwn {
                cluster,
                spec,
                series,
            } => self.measured_own(now, &cluster, &spec, &series),
            Event::MeasuredClosely {
                cluster,
                spec,
                samples,
            } => self.measured_closely(now, &cluster, &spec, &samples),
            Event::Surveyed {
                cluster,
                spec,
                samples,
            } => self.surveyed(now, &cluster, &spec, &samples),
            Event::Kept { cluster, bytes } => self.take_kept(now, cluster, &bytes, effects),
            Event::Recalled {
                target,
                workload,
                told,
            } => {
                self.recalled(&target, &workload, &told, effects);
            }
            Event::Acted(outcome) => self.acted(now, &outcome),
            Event::Applied(outcome) => self.applied_to_cluster(now, outcome, effects),
            Event::Committed {
                incident,
                key,
                outcome,
            } => {
                self.commit_answered(now, &incident, &key, outcome, effects);
            }
            Event::Tick => self.tick(now),
        }
    }

    /// The replicated state as this member knows it.
    pub fn view(&self) -> &View {
        &self.view
    }

    fn decide(&mut self, now: Timestamp, effects: &mut Vec<Effect>) {
        if self.view.installation.is_none() && !self.is_leader() {
            return;
        }
        for intent in self.proposals.take_outdated() {
            match intent {
                Intent::Report(target) => self.dirty.targets.extend([target]),
                // A target opens one incident at a time, and the next must not wait for its next regular look.
                Intent::Open(target) => self.wake_by(&target, Timestamp(now.0 + 1)),
                _ => {}
            }
        }
        let everything = std::mem::take(&mut self.dirty.everything);
        let time = std::mem::take(&mut self.dirty.time) || everything;
        if everything || !self.dirty.lost.is_empty() || !self.is_confirmed(now) {
            self.stop_applies(now, effects);
        }
        if everything {
            self.refresh(now, effects);
            self.lead(now, effects);
            self.watch(effects);
            self.measure(now, effects);
            self.sweep();
            self.looked_at = now;
        } else if time && self.is_leader() {
            self.ask_remotes(now, effects);
        }
        let targets: BTreeSet<TargetKey> = if time {
            let due = self.my_targets().filter(|target| self.is_due(now, target));
            due.cloned().collect()
        } else {
            std::mem::take(&mut self.dirty.targets)
        };
        for target in &targets {
            self.dirty.targets.remove(target);
            self.step_target(now, target, effects);
            self.tidy(&target.cluster);
        }
        if std::mem::take(&mut self.dirty.alerts) {
            self.add_late_alerts(now, effects);
        }
        if std::mem::take(&mut self.dirty.incidents) || time {
            self.heal(now, effects);
        }
        self.exchange(now, effects);
    }

    /// Bounds the parsed objects. A pass over many targets calls it after each one.
    fn tidy(&mut self, cluster: &ClusterName) {
        self.rendered.tidy();
        if let Some(observed) = self.observed.get_mut(cluster) {
            observed.live.tidy();
        }
    }

    /// Packs all objects that nobody read since the last sweep.
    fn sweep(&mut self) {
        self.rendered.sweep();
        for observed in self.observed.values_mut() {
            observed.live.sweep();
        }
    }

    /// Begins all spans anew: nothing is confirmed, due, or paused by a clock that does not go any more (I7).
    fn clock_set(&mut self, now: Timestamp) {
        self.lose_applies(|_| true);
        for memory in self.targets.values_mut() {
            memory.begin_anew(now);
        }
        for tracked in self.tracked.values_mut() {
            tracked.asked_at = None;
        }
        self.measured
            .values_mut()
            .for_each(measured::Measured::begin_anew);
        // Its moments may be wrong as well.
        self.kept.clear();
        self.cases.clear();
        self.asked.clear();
        self.exchange = exchange::Exchange::default();
        self.proposals.forget();
        (self.role.confirmed, self.proved) = (None, None);
        self.leading_since = self.is_leader().then_some(now);
        self.touch_all();
    }

    /// What is due is looked for often, what only a lost event could have changed once in a while.
    fn tick(&mut self, now: Timestamp) {
        self.dirty.time = true;
        self.dirty.everything |= std::mem::take(&mut self.dirty.soon);
        self.proposals.expire(now);
        let often = match self.is_calm(now) {
            true => LOOK_OVER_CALM_MS,
            false => LOOK_OVER_MS,
        };
        self.dirty.everything |= now.millis_since(self.looked_at) >= often;
    }

    /// Whether time alone changes nothing soon: no answer is waited for, nobody is silent, and who leads has done so for a
    /// while.
    fn is_calm(&self, now: Timestamp) -> bool {
        let speaks = |silent: &u64| *silent < SILENT_MS / 2;
        let is_read = |tracked: &Tracked| tracked.unreadable.is_none();
        self.asked.is_empty()
            && self.unreadable_files.is_empty()
            && self.tracked.values().all(is_read)
            && self.role.silent_ms.values().all(speaks)
            && self
                .leading_since
                .is_none_or(|since| now.millis_since(since) > LOOK_OVER_CALM_MS)
    }

    fn take_role(&mut self, now: Timestamp, role: Role) {
        let was_leader = self.is_leader();
        let same = (self.role.leader, &self.role.members) == (role.leader, &role.members);
        // The proof is renewed all the time; who stays silent is looked for with the time.
        self.dirty.everything |= !same || !self.is_confirmed(now);
        self.role = role;
        self.catch_up_with_proof();
        match (was_leader, self.is_leader()) {
            (false, true) => self.leading_since = Some(now),
            (true, false) => self.leading_since = None,
            _ => {}
        }
    }

    fn proposed(
        &mut self,
        now: Timestamp,
        id: ProposalId,
        outcome: ProposeOutcome,
        effects: &mut Vec<Effect>,
    ) {
        // These are by far the most frequent, and only their own targets wait for them.
        let is_routine = matches!(
            self.proposals.intent(id),
            Some(Intent::Share(_) | Intent::Report(_))
        );
        match self.proposals.answered(now, self.applied, id, outcome) {
            Some((intent, Refused::Rejected(rejection))) => {
                self.refused(now, &intent, &rejection, effects);
            }
            Some((intent, Refused::Invalid(reason))) => {
                effect::say(effects, effect::Level::Page, &intent.to_string(), reason);
            }
            None => {}
        }
        self.dirty.everything |= !is_routine;
    }

    /// Whether a question may be asked now; notes that it is.
    fn may_ask(&mut self, now: Timestamp, question: String) -> bool {
        if self.asked.get(&question).is_some_and(|until| *until > now) {
            return false;
        }
        self.asked.insert(question, Timestamp(now.0 + ASK_AGAIN_MS));
        true
    }

    fn propose(
        &mut self,
        now: Timestamp,
        intent: Intent,
        command: Command,
        effects: &mut Vec<Effect>,
    ) {
        self.proposals.propose(now, intent, command, effects);
    }

    fn is_leader(&self) -> bool {
        self.role.leader == Some(self.settings.member)
    }

    /// Takes the newest proof as this engine's own once everything it speaks of was told.
    fn catch_up_with_proof(&mut self) {
        let is_reached = |proof: Proof| self.applied >= proof.index;
        if self.role.confirmed.is_none_or(is_reached) {
            if let Some(proof) = self.role.confirmed {
                let gap = proof
                    .at
                    .0
                    .abs_diff(std::mem::replace(&mut self.proved_at, proof.at).0);
                if gap > SILENT_MS {
                    self.back_since = proof.at;
                }
            }
            self.proved = self.role.confirmed;
        }
    }

    /// Whether this member may still write to the outside: its state was the majority's a moment ago.
    fn is_confirmed(&self, now: Timestamp) -> bool {
        // A proof from later than now is by a clock that was set back since.
        self.proved
            .is_some_and(|proof| proof.at <= now && now.millis_since(proof.at) < CONFIRMED_MS)
    }

    /// The repositories that configure an application: more than one is a mistake that only a person can mend.
    fn configured_in(&self, name: &ApplicationName) -> Vec<&RepositoryName> {
        let known = self.effective.iter();
        known
            .filter(|(_, effective)| effective.fleet.applications.contains_key(name))
            .map(|(repository, _)| repository)
            .collect()
    }

    /// Whether an application with this name may hold objects that carry its label. What was let go as it is, with
    /// its repository, holds nothing any more.
    fn holds(&self, name: &str) -> bool {
        let name = ApplicationName::from(name);
        let recorded = &self.view.configurations;
        let mut tracked = self.tracked.keys();
        let all_read = tracked.all(|repository| recorded.contains_key(repository));
        let is_in = |fleet: &Fleet| fleet.applications.contains_key(&name);
        !all_read
            || recorded.values().any(|it| is_in(&it.fleet))
            || self.fleets().any(is_in)
            || self.view.retiring.contains_key(&name)
    }

    /// The application as it is configured now, in whichever repository.
    fn application(&self, name: &ApplicationName) -> Option<&Application> {
        self.fleets().find_map(|fleet| fleet.applications.get(name))
    }

    fn fleets(&self) -> impl Iterator<Item = &Fleet> {
        self.effective.values().map(|effective| &*effective.fleet)
    }

    /// The credentials that repositories name for a cluster, each with the first repository that does.
    fn credentials_of<'a>(
        &'a self,
        cluster: &'a ClusterName,
    ) -> BTreeMap<&'a str, &'a RepositoryName> {
        let mut named = BTreeMap::new();
        for (repository, effective) in &self.effective {
            if let Some(credentials) = source::credentials_of(&effective.fleet, cluster) {
                named.entry(credentials).or_insert(repository);
            }
        }
        named
    }

    fn branch_of(&self, repository: &RepositoryName) -> BranchName {
        let known = self
            .settings
            .repositories
            .iter()
            .find(|it| it.name == *repository);
        known.map(|it| it.branch.clone()).unwrap_or_default()
    }
}
