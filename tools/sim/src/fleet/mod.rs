//! A fleet without faults, of any size: three real engines, the real state, fake clusters, and a repository of plain files.
//!
//! The seeded worlds search for broken promises. This one answers every effect after one step, so that a test can follow a
//! commit through many clusters, and a benchmark can count its cost. It neither measures metrics nor commits repairs.

mod clusters;
mod git;
mod log;

use clusters::Site;
use git::Git;
use log::Log;
use regraft_engine::{Effect, Engine, Event, Level, Proof, Role, Settings, TrackedRepository};
use regraft_model::finding::TargetStatus;
use regraft_model::{ClusterName, MemberId, Object, Seconds, TargetKey, Timestamp};
use regraft_state::command::Command;
use regraft_state::view::View;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The delay of every answer. Members tick as often.
const STEP_MS: i64 = 250;
/// Events that an engine gets at once, as in a member.
const BATCH_EVENTS: usize = 256;
const MEMBERS: [MemberId; 3] = [MemberId(1), MemberId(2), MemberId(3)];
/// Monday, 5 January 2026, 08:00 UTC.
const START: Timestamp = Timestamp(1_767_600_000_000);

/// The fleet. Clusters come into being when a member connects to them.
pub struct Fleet {
    now: Timestamp,
    members: Vec<Member>,
    log: Log,
    git: Git,
    sites: BTreeMap<ClusterName, Site>,
    processor_time: fn() -> Duration,
    /// Each write and deletion so far, as `east: write Deployment web`.
    pub changes: Vec<String>,
    /// The pages so far.
    pub pages: Vec<String>,
    /// The processor time that all engines have used.
    pub work: Duration,
}

struct Member {
    engine: Engine,
    inbox: VecDeque<Event>,
    /// Processor time that it has used ahead of the simulated time.
    behind: Duration,
}

impl Default for Fleet {
    /// A fleet whose engines take no time.
    fn default() -> Self {
        Self::timed(Duration::default)
    }
}

impl Fleet {
    /// A fleet whose members have one core each: simulated time passes while their engines compute.
    #[must_use]
    pub fn timed(processor_time: fn() -> Duration) -> Self {
        let mut fleet = Self {
            now: START,
            members: Vec::new(),
            log: Log::new(START),
            git: Git::default(),
            sites: BTreeMap::new(),
            processor_time,
            changes: Vec::new(),
            pages: Vec::new(),
            work: Duration::ZERO,
        };
        fleet.restart();
        fleet
    }

    /// Restarts all members: only the replicated state and the clusters remember anything.
    pub fn restart(&mut self) {
        let restored = self.log.restart();
        let start = |member| Member {
            engine: Engine::new(Settings {
                member,
                installation: "simulated".to_owned(),
                repositories: vec![TrackedRepository {
                    name: "fleet".into(),
                    branch: "main".into(),
                    poll: Seconds(1),
                    branch_template: regraft_model::proposal::BranchTemplate::default(),
                    git_host: None,
                }],
            }),
            inbox: VecDeque::from([restored.clone()]),
            behind: Duration::ZERO,
        };
        self.members = MEMBERS.map(start).into();
        self.sites.values_mut().for_each(Site::disconnect_all);
    }

    /// Commits files, each with its path and its text.
    pub fn commit(&mut self, files: impl IntoIterator<Item = (String, String)>) {
        self.git.commit(files);
    }

    /// Applies the command of a person.
    pub fn command(&mut self, command: &Command) {
        self.log.append(self.now, command, &mut self.members);
    }

    /// Lets time pass.
    pub fn wait(&mut self, span: Seconds) {
        self.until(span, |_| false);
    }

    /// Lets time pass until a condition holds. Returns the time that this took, or none if `bound` came first.
    pub fn until(
        &mut self,
        bound: Seconds,
        mut holds: impl FnMut(&Self) -> bool,
    ) -> Option<Duration> {
        let start = self.now;
        while !holds(self) {
            if self.now >= start.plus(bound) {
                return None;
            }
            self.step();
        }
        Some(Duration::from_millis(
            self.now.millis_since(start).unsigned_abs(),
        ))
    }

    /// The replicated state, as the leader knows it.
    #[must_use]
    pub fn view(&self) -> &View {
        self.members[0].engine.view()
    }

    /// The status of a target; an empty one before its first report.
    #[must_use]
    pub fn status(&self, application: &str, cluster: &str) -> TargetStatus {
        let key = TargetKey::new(&application.into(), &cluster.into());
        self.view().statuses.get(&key).cloned().unwrap_or_default()
    }

    /// The length of the replicated log.
    #[must_use]
    pub fn entries(&self) -> u64 {
        self.log.index
    }

    /// Changes the live object with this name, as a person or a controller would. Without a result, it is deleted.
    pub fn edit(&mut self, cluster: &str, name: &str, edit: impl FnOnce(Object) -> Option<Object>) {
        if let Some(site) = self.sites.get_mut(&cluster.into()) {
            site.edit(self.now, name, edit);
        }
    }

    /// Changes the version of Kubernetes that a cluster reports.
    pub fn upgrade(&mut self, cluster: &str, version: &str) {
        version.clone_into(&mut self.site(&cluster.into()).version);
    }

    fn step(&mut self) {
        self.now.0 += STEP_MS;
        self.log.step(self.now, &mut self.members);
        for site in self.sites.values_mut() {
            site.step(self.now, &mut self.members);
        }
        for member in 0..self.members.len() {
            for effect in self.decide(member) {
                let answers = self.perform(member, effect);
                self.members[member].inbox.extend(answers);
            }
        }
    }

    /// Hands a member as many events as it can take in one step.
    fn decide(&mut self, member: usize) -> Vec<Effect> {
        let step = Duration::from_millis(STEP_MS.unsigned_abs());
        let Member {
            engine,
            inbox,
            behind,
        } = &mut self.members[member];
        inbox.push_front(Event::Tick);
        inbox.push_back(Event::Role(Role {
            leader: Some(MEMBERS[0]),
            silent_ms: MEMBERS.map(|id| (id, 0)).into(),
            members: MEMBERS.into(),
            places: Default::default(),
            confirmed: Some(Proof {
                at: self.now,
                index: self.log.index,
            }),
        }));
        *behind = behind.saturating_sub(step);
        let mut effects = Vec::new();
        while !inbox.is_empty() && *behind < step {
            let before = (self.processor_time)();
            effects.extend(engine.on(inbox.drain(..inbox.len().min(BATCH_EVENTS)), self.now));
            let used = (self.processor_time)().saturating_sub(before);
            *behind += used;
            self.work += used;
        }
        effects
    }

    fn perform(&mut self, member: usize, effect: Effect) -> Vec<Event> {
        match effect {
            Effect::Propose { id, command } => self.log.propose(member, id, command),
            Effect::Watch { cluster, kinds, .. } => {
                return self.site(&cluster).watch(member, kinds);
            }
            Effect::Unwatch { cluster } => self.site(&cluster).disconnect(member),
            Effect::Apply(request) => {
                let (now, cluster) = (self.now, request.target.cluster.clone());
                let outcome = self.site(&cluster).apply(now, *request);
                let written = outcome.objects.iter().map(|(it, _)| ("write", it.key()));
                let deleted = outcome.pruned.iter().map(|key| ("delete", key.clone()));
                let changes = written
                    .chain(deleted)
                    .map(|(verb, key)| format!("{cluster}: {verb} {} {}", key.kind, key.name));
                self.changes.extend(changes);
                return vec![Event::Applied(outcome)];
            }
            Effect::Inspect(request) => {
                return vec![self.site(&request.target.cluster).inspect(&request)];
            }
            Effect::Act(request) => {
                let (now, cluster) = (self.now, request.target.cluster.clone());
                return vec![Event::Acted(self.site(&cluster).act(now, *request))];
            }
            Effect::Say {
                level: Level::Page | Level::Fault,
                message,
                ..
            } => self.pages.push(message),
            other => return Vec::from_iter(self.git.answer(other)),
        }
        Vec::new()
    }

    fn site(&mut self, cluster: &ClusterName) -> &mut Site {
        let site = self.sites.entry(cluster.clone());
        site.or_insert_with(|| Site::new(cluster))
    }
}

/// A Deployment with one pod. A tag that ends in `-crash` crashes, and one that ends in `-slow` starts slowly.
#[must_use]
pub fn deployment(name: &str, tag: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  replicas: 1
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: main, image: 'example.com/{name}:{tag}'}}]}}
"
    )
}

/// An object of `.regraft/`, with the fields of its spec.
#[must_use]
pub fn configured(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "---\napiVersion: regraft.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n"
    )
}
