//! What the log may hold: I2 (fences, locks, executors), I7 and I10 (plans), I11 (exactly once).

use crate::content::Content;
use crate::faults::Fault;
use crate::git::REPOSITORY;
use crate::people::Deed;
use crate::world::{Occurrence, World};
use regraft_engine::Effect;
use regraft_model::finding::{Change, SyncState};
use regraft_model::id::{ClusterName, LockScope, MemberId, TargetKey};
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::plan::{Delivery, Plan};
use regraft_model::waiting::{arrived_at, is_stalled};
use regraft_model::{IncidentId, InvariantId, StepReason};
use regraft_state::command::{Command, Envelope, LockRequest, NewHead, Response, Transition};
use regraft_state::record::{Confirmation, Subject};
use std::collections::{BTreeMap, BTreeSet};

/// Clocks of two members are never further apart.
pub(crate) const CLOCKS_APART_MS: i64 = 5_000;
/// A target that has been unseen for this long is away, like an unreachable one.
const AWAY_AFTER_MS: i64 = 20_000;

impl World {
    /// Looks at an entry before it changes the state.
    pub(crate) fn before_entry(
        &mut self,
        index: u64,
        envelope: &Envelope,
        command: &Command,
        response: &Response,
        is_repeat: bool,
    ) {
        self.checks.tally.entries += 1;
        self.checks.decisions += usize::from(!matches!(command, Command::ShareBaselines(_)));
        self.checks
            .logged
            .insert((envelope.client.clone(), envelope.sequence));
        if is_repeat || matches!(response, Response::Rejected(_)) {
            return;
        }
        if let Response::Granted { fence } = response {
            if fence.0 <= self.checks.last_fence || fence.0 != index {
                let message = format!("fence {fence} was granted after {}", self.checks.last_fence);
                self.fail(Some(InvariantId::I2), message);
            }
            self.checks.last_fence = self.checks.last_fence.max(fence.0);
        }
        if let Command::Advance {
            incident, fence, ..
        }
        | Command::Acquire(LockRequest {
            incident, fence, ..
        })
        | Command::Renew {
            incident, fence, ..
        } = command
        {
            let held = self
                .raft
                .view
                .incidents
                .get(incident)
                .map(|known| known.executor_fence);
            if held != Some(*fence) {
                let message = format!("{incident} was moved under fence {fence}, held is {held:?}");
                self.fail(Some(InvariantId::I2), message);
            }
        }
        if let Command::Report { status } = command {
            let held = self.raft.view.assignments.get(&status.key);
            if held.is_none_or(|held| held.fence != status.fence || held.member != status.member) {
                let message = format!("{} was reported under a stale fence", status.key);
                self.fail(Some(InvariantId::I2), message);
            }
            self.check_verdict(status);
        }
    }

    /// Looks at the state an entry made.
    pub(crate) fn after_entry(
        &mut self,
        index: u64,
        command: &Command,
        response: &Response,
        is_repeat: bool,
    ) {
        self.check_locks(match (command, response) {
            (Command::Acquire(request), Response::Granted { fence }) if fence.0 == index => {
                Some(&request.incident)
            }
            _ => None,
        });
        if is_repeat || matches!(response, Response::Rejected(_)) {
            return;
        }
        match command {
            Command::RecordHead(NewHead { revision, .. }) => self.head_recorded(revision.clone()),
            Command::Report { status } => self.note_reported(index, status),
            Command::ConfirmDelete(Confirmation { target, .. }) => {
                self.checks.confirmed.insert(target.clone());
                let status = self.raft.view.statuses.get(target);
                let asked = status.and_then(|status| status.pending_deletion.as_ref());
                let objects = asked.into_iter().flat_map(|asked| &asked.objects);
                let let_go = objects.map(|key| (target.clone(), key.clone()));
                self.checks.let_go.extend(let_go);
            }
            Command::RecordVeto { .. } | Command::Veto { .. } => self.checks.tally.vetoes += 1,
            Command::Acquire(LockRequest { incident, .. }) => self.spite_lock(incident),
            Command::Advance {
                incident,
                transition,
                ..
            } => self.advanced(incident, transition),
            _ => {}
        }
    }

    fn advanced(&mut self, incident: &IncidentId, transition: &Transition) {
        match transition {
            Transition::End { outcome, .. } => {
                if *outcome == OutcomeKind::Verified {
                    self.check_verified_repair(incident);
                }
                *self
                    .checks
                    .tally
                    .outcomes
                    .entry(outcome.to_string())
                    .or_default() += 1;
            }
            Transition::Commit { .. } => self.spite_commit(incident),
            Transition::Wait { reason, .. } if reason == StepReason::StormOver.as_str() => {
                self.checks.tally.storms_outlasted += 1;
            }
            _ => {}
        }
    }

    /// I2: no two live locks overlap, and an automatic repair gets its lock only beside stalled ones.
    fn check_locks(&mut self, granted: Option<&IncidentId>) {
        let (now, view) = (self.agreed_state_time(), &self.raft.view);
        let live = Vec::from_iter(view.locks.values().filter(|lock| lock.expires_at > now));
        if live.len() < 2 {
            return;
        }
        let scopes: BTreeSet<&LockScope> = live.iter().map(|lock| &lock.scope).collect();
        let holders = live
            .iter()
            .filter_map(|lock| view.incidents.get(&lock.incident));
        let has_stalled = |holder: &Incident| holder.newest_step(StepReason::Stalled).is_some();
        // A stalled repair may arrive while the request for a lock is on its way.
        let has_just_arrived = |holder: &Incident| {
            arrived_at(holder).is_some_and(|at| now.millis_since(at) < CLOCKS_APART_MS)
        };
        let active = holders.clone().filter(|holder| {
            !(is_stalled(holder) || (has_stalled(holder) && has_just_arrived(holder)))
        });
        let automatic = holders.filter(|holder| !holder.is_approved() && !holder.was_made_worse());
        let jumps_queue =
            automatic.clone().any(|holder| Some(&holder.id) == granted) && active.count() > 1;
        let problem = if scopes.len() < live.len() {
            "one scope is locked twice"
        } else if jumps_queue || automatic.filter(|holder| !has_stalled(holder)).count() > 1 {
            "more repairs than the budget of one"
        } else {
            return;
        };
        let names = live
            .iter()
            .map(|lock| format!("{} of {}", lock.scope, lock.incident));
        let message = format!("{problem}: {}", Vec::from_iter(names).join(", "));
        self.fail(Some(InvariantId::I2), message);
    }

    fn agreed_state_time(&self) -> regraft_model::Timestamp {
        self.raft
            .store
            .0
            .get(regraft_state::table::TIME.as_bytes())
            .and_then(|bytes| serde_json::from_slice(bytes).ok())
            .unwrap_or_default()
    }

    /// Keeps what every application has at a head.
    fn head_recorded(&mut self, revision: regraft_model::Revision) {
        let Some(commit) = self.remote.store.get(&revision) else {
            self.fail(
                Some(InvariantId::I1),
                format!("{} was recorded and never existed", revision.short()),
            );
            return;
        };
        if !self.remote.tips.contains(&revision) {
            let message = format!("{} was recorded and never was the tip", revision.short());
            self.fail(Some(InvariantId::I1), message);
            return;
        }
        let mut objects: BTreeMap<String, Vec<serde_json::Value>> = BTreeMap::new();
        for application in self.application_names() {
            let store = &self.remote.store;
            let given = store.given(&commit.files, &format!("apps/{application}"));
            let contents = given.files.iter().filter_map(|it| store.content(&it.blob));
            let inherited = store.inherited(&commit.files, &format!("apps/{application}"));
            let found = contents
                .filter_map(Content::object)
                .chain(inherited)
                .collect();
            objects.insert(application, found);
        }
        self.checks.heads.insert(revision, objects);
    }

    /// Looks at what an engine asks for, with what that engine had been told when it asked.
    pub(crate) fn check_asked(&mut self, member: usize, effect: &Effect) {
        match effect {
            Effect::Propose { command, .. } => {
                if let Command::Advance { transition, .. } = &**command
                    && let Transition::Plan { plan, .. } = &**transition
                    && plan.delivery == Delivery::Push
                {
                    self.check_plan(member, plan);
                }
                self.check_merged(member, command);
                self.check_given_up(member, command);
            }
            Effect::Commit {
                incident,
                lock: Some(_),
                ..
            } => {
                self.check_commit_seen(member, incident);
                if let Some(storm) = self.storm_seen_by(member, incident) {
                    let message = format!("{incident} is committed though {storm}");
                    self.fail(Some(InvariantId::I10), message);
                }
                let engine = self.members[member].engine.as_ref();
                if engine
                    .is_some_and(|engine| engine.view().suspensions.contains_key(&Subject::All))
                {
                    let message = format!("{incident} is committed though a person suspended all");
                    self.fail(Some(InvariantId::I10), message);
                }
            }
            Effect::Apply(request) => {
                self.check_seen(member, request);
                self.check_prune_asked(member, request);
            }
            _ => {}
        }
    }

    fn check_plan(&mut self, member: usize, plan: &Plan) {
        if let Some(storm) = self.storm_seen_by(member, &plan.incident) {
            let message = format!("{} is planned though {storm}", plan.id);
            self.fail(Some(InvariantId::I10), message);
        }
        let applied = self.members[member].applied;
        let Some(view) = self.members[member]
            .engine
            .as_ref()
            .map(|engine| engine.view())
        else {
            return;
        };
        let Some(incident) = view.incidents.get(&plan.incident) else {
            return;
        };
        let clusters = view
            .configurations
            .get(&REPOSITORY.into())
            .and_then(|known| known.fleet.applications.get(&plan.application))
            .map(|application| application.clusters.clone())
            .unwrap_or_default();
        let key = |cluster: &ClusterName| TargetKey::new(&plan.application, cluster);
        // A notice is about its own cluster, and needs no revision to go back to.
        let is_notice = incident.class.signal().is_some_and(|it| !it.is_measured());
        let own = clusters
            .iter()
            .filter(|it| !is_notice || incident.signals.contains_key(it));
        // A failover rests on the targets that it scales, and not on the one that opened its incident.
        let scaled = plan
            .action
            .counts()
            .iter()
            .map(|count| count.target.clone());
        let basis = match incident.class.is_failover() {
            true => Vec::from_iter(scaled),
            false => Vec::from_iter(own.map(key)),
        };
        let unseen: Vec<_> = basis
            .into_iter()
            .filter(|target| {
                self.checks
                    .unseen
                    .get(target)
                    .is_some_and(|index| *index <= applied)
            })
            .collect();
        let verified = incident.targets.keys().map(key).any(|target| {
            view.statuses
                .get(&target)
                .is_some_and(|status| status.verified.is_some())
        });
        let is_in_sight = |cluster: &ClusterName| !unseen.contains(&key(cluster));
        let is_away = |target: &TargetKey| {
            view.statuses.get(target).is_none_or(|status| {
                status.sync.state == SyncState::Unreachable
                    || self.clock(member).millis_since(status.health_since) >= AWAY_AFTER_MS
            })
        };
        let is_blind = !incident.targets.keys().any(is_in_sight);
        let awaited = unseen.iter().find(|target| is_blind || !is_away(target));
        // Load is no failure: `check_load` looks at that.
        let fails = incident.class.signal().is_some() || self.really_fails(incident, is_in_sight);
        let problem = if let Some(target) = awaited {
            format!("{} is planned while {target} cannot be seen", plan.id)
        } else if !verified && !is_notice {
            format!("{} is planned and no revision was ever verified", plan.id)
        } else if !fails {
            format!(
                "{} is planned and none of its workloads failed lately",
                plan.id
            )
        } else {
            return;
        };
        self.fail(Some(InvariantId::I7), problem);
    }

    /// Ground truth: one of the workloads in the incident's evidence failed within the last while, in a cluster in sight.
    fn really_fails(
        &self,
        incident: &Incident,
        is_in_sight: impl Fn(&ClusterName) -> bool,
    ) -> bool {
        let while_ms = 60_000;
        let mut seen = incident
            .targets
            .iter()
            .filter(|(name, _)| is_in_sight(name));
        seen.any(|(name, findings)| {
            let cluster = self.cluster_number(name);
            findings.iter().any(|finding| {
                if finding.symptom.class.is_measured() {
                    // `check_measured` looks at that.
                    return true;
                }
                let Some(cluster) = cluster.map(|cluster| &self.clusters[cluster]) else {
                    return false;
                };
                let workload = &finding.symptom.workload;
                if workload.kind == "Service" {
                    // People have moved it away from its pods, or its pods from it.
                    return true;
                }
                let last = cluster.failed_at.get(workload);
                cluster.failing_since.contains_key(workload)
                    || last.is_some_and(|at| self.now - at < while_ms)
            })
        })
    }

    /// A storm that is true and that this member knows of: enough different workloads began to fail within the window, with
    /// nothing to explain it or on one ailing node. The victims of a node do not count against the repair of a node.
    fn storm_seen_by(&self, member: usize, incident: &IncidentId) -> Option<String> {
        let view = self.members[member].engine.as_ref()?.view();
        // The take-back of a harmful repair passes a storm.
        let incident = view.incidents.get(incident);
        let signals = incident
            .filter(|found| !found.was_made_worse())?
            .signals
            .values();
        let repairs_node = signals.flatten().any(|signal| signal.node.is_some());
        let policy = &self.scenario.policy;
        let window = i64::try_from(policy.storm_window).unwrap_or(0) * 1000;
        let is_recent = |since| self.clock(member).millis_since(since) + CLOCKS_APART_MS < window;
        let mut failing = BTreeSet::new();
        let mut victims: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
        let mut sizes = BTreeMap::new();
        for status in view.statuses.values() {
            let size = sizes.entry(&status.key.application).or_insert(0);
            *size = status.workloads.max(*size);
            let Some(cluster) = self.cluster_number(&status.key.cluster) else {
                continue;
            };
            for finding in &status.findings {
                let workload = &finding.symptom.workload;
                let classes = status.findings.iter();
                let mut classes = classes.filter(|other| other.symptom.workload == *workload);
                let is_new = classes.all(|other| {
                    is_recent(other.since)
                        && other.trouble.iter().all(|trouble| is_recent(trouble.since))
                });
                // A first rollout that runs out of time has been stuck for long.
                let never_ran = finding.change == Change::Unknown
                    && finding.symptom.class
                        == regraft_model::FailureClass::ProgressDeadlineExceeded;
                let is_new = is_new && !never_ran;
                if !is_new || !self.clusters[cluster].failing_since.contains_key(workload) {
                    continue;
                }
                if finding.outside.is_empty() {
                    failing
                        .extend((finding.change != Change::Changed).then(|| workload.to_string()));
                } else if let Some(clue) = finding.clues.iter().find(|clue| !clue.against)
                    && self.ailments.has_hit(cluster, &clue.subject)
                    && !repairs_node
                {
                    let hit = victims.entry((clue.cause, &clue.subject)).or_default();
                    hit.insert(workload.to_string());
                }
            }
        }
        failing.extend(victims.into_values().filter(|hit| hit.len() > 1).flatten());
        let (count, total) = (
            u32::try_from(failing.len()).ok()?,
            sizes.values().sum::<u32>(),
        );
        let is_storm =
            count >= policy.storm_workloads && count * 100 > total * policy.storm_percent;
        is_storm.then(|| {
            let names = Vec::from_iter(failing).join(", ");
            format!("{count} of {total} workloads fail without a cause of their own: {names}")
        })
    }

    /// Something that happens right after a lock was granted.
    fn spite_lock(&mut self, incident: &IncidentId) {
        if !self.mishap(self.scenario.spite) {
            return;
        }
        let Some(member) = self.executor_of(incident) else {
            return;
        };
        let fault = match self.rng.below(5) {
            0 => Fault::Crash { member },
            1 => Fault::Isolate {
                member,
                for_ms: self.rng.range(4_000, 15_000),
            },
            2 => Fault::Stall {
                member,
                for_ms: self.rng.range(4_000, 14_000),
            },
            3 => Fault::LeaderChange,
            _ => Fault::GitDown {
                member: Some(member),
                for_ms: self.rng.range(3_000, 12_000),
            },
        };
        let delay = self.rng.range(0, 250);
        self.after(delay, Occurrence::Begin(fault));
    }

    /// Something that happens between the engine's wish to commit and the runner's first step: the process stands
    /// still until its lock is worth nothing.
    pub(crate) fn spite_wish(&mut self, member: usize, incident: &IncidentId) {
        if !self.mishap(self.scenario.spite / 3) {
            return;
        }
        let for_ms = self.rng.range(8_000, 16_000);
        self.begin(Fault::Stall { member, for_ms });
        match self.rng.below(3) {
            0 => {
                let delay = self.rng.range(200, 3_000);
                let incident = incident.clone();
                self.after(delay, Occurrence::Do(Deed::ForbidIncident { incident }));
            }
            1 => {
                // Nobody is left to take over and renew.
                for other in (0..self.members.len()).filter(|other| *other != member) {
                    self.crash(other);
                    let delay = for_ms + self.rng.range(500, 3_000);
                    self.after(delay, Occurrence::Restart { member: other });
                }
            }
            _ => {}
        }
    }

    /// Something that happens while a repair is verified.
    fn spite_commit(&mut self, incident: &IncidentId) {
        if !self.mishap(self.scenario.spite / 2) {
            return;
        }
        let member = self.executor_of(incident).unwrap_or(0);
        let cluster = self.rng.below(self.clusters.len());
        let delay = self.rng.range(0, 8_000);
        let next = match self.rng.below(3) {
            0 => Occurrence::Begin(Fault::Crash { member }),
            1 => {
                let for_ms = self.rng.range(5_000, 60_000);
                Occurrence::Begin(Fault::ClusterDown { cluster, for_ms })
            }
            _ => Occurrence::Do(Deed::UndoOurs {
                incident: incident.clone(),
            }),
        };
        self.after(delay, next);
    }

    fn executor_of(&self, incident: &IncidentId) -> Option<usize> {
        let MemberId(number) = self.raft.view.incidents.get(incident)?.executor;
        usize::try_from(number).ok()?.checked_sub(1)
    }
}
