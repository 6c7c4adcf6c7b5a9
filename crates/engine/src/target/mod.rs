//! One target: bring the cluster to what Git says, judge how it is, tell the others.
//!
//! Expected flow: compare -> Apply -> watch tells -> compare finds nothing -> health -> Report.
//! Guarantees: nothing is written while the cluster cannot be seen whole, the head is not read, the member is not
//! confirmed, or a person suspended it; nothing is pruned after problems (I5); no write when nothing differs (I6).
//! Errors: every state that is not Synced says what it waits for.

mod answers;
mod apply;
mod barred;
pub(crate) mod diagnosis;
mod health;
mod hold;
mod look;
mod nodes;
mod notices;
mod operate;
mod pause;
mod release;
mod replace;
mod retire;
mod rivals;
mod rollout;
mod tell;
mod trouble;
mod unsettled;
mod verified;
mod waves;

pub(crate) use health::has_likely_cause;
pub(crate) use operate::{InGit, is_only_tidying};
pub(crate) use unsettled::{recovered_since, well_since_for};

use crate::Engine;
use crate::effect::{Effect, prevented};
use crate::source::Rendered;
use pause::Pause;
use regraft_detect::Dwell;
use regraft_diff::KnownEqual;
use regraft_model::InvariantId;
use regraft_model::apply::{Inventory, KindVersion};
use regraft_model::config::Application;
use regraft_model::field::FieldPath;
use regraft_model::finding::{PendingDeletion, SyncState, SyncStatus, Trouble};
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, TargetKey};
use regraft_model::object::ObjectKey;
use regraft_model::order::Occasion;
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::Timestamp;
use rivals::Rivals;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// First pause before drift that comes again and again is put back, and the longest one; as Argo CD does (5 s x 2, at
/// most 3 min), with a shorter first step.
const FIRST_CALM_MS: i64 = 1000;
const MOST_CALM_MS: i64 = 180_000;
/// Corrections of drift within this time of each other count as a fight with somebody else.
const FIGHT_WINDOW_MS: i64 = 600_000;
/// An apply without an answer is forgotten after this; the edge gives one up after 300 s.
const APPLY_FORGOTTEN_MS: i64 = 330_000;
/// A target is looked at again after this even if nobody told anything; one in which all is well, more rarely.
const LOOK_AGAIN_MS: i64 = 10_000;
const LOOK_AGAIN_CALM_MS: i64 = 60_000;

/// What a member remembers of a target it works on. All of it can be lost.
#[derive(Debug, Default)]
pub(crate) struct TargetMemory {
    in_flight: Option<InFlight>,
    known_equal: BTreeMap<ObjectKey, KnownEqual>,
    dwell: Dwell,
    excuses: regraft_detect::clues::Excuses,
    release: release::ReleaseMemory,
    /// The edge has confirmed that the inventory is empty.
    released: bool,
    /// Writes that failed.
    failed: Pause,
    /// For what the newest apply was: other files, or another configuration, are tried at once.
    tried: Option<Inputs>,
    /// Pods that could not be replaced.
    pods: Pause,
    /// Who writes the same fields again and again.
    rivals: Rivals,
    corrected_at: Option<Timestamp>,
    fights: u32,
    /// Until when drift stays as it is, in a fight.
    calm_until: Timestamp,
    health: Option<(Health, Timestamp)>,
    /// Since when every workload does its work and nothing else is worse than before.
    well_since: Option<Timestamp>,
    workloads: trouble::Workloads,
    unhealthy: unsettled::UnhealthyWorkloads,
    /// The troubles that were told last, by the workload's key.
    troubles: Option<BTreeMap<String, Trouble>>,
    bystanders: health::Bystanders,
    /// Fence of the newest requested sync for which a failed apply was tried again.
    tried_for: u64,
    /// Something is to be written, and there is no proof yet that this member may.
    unproven: bool,
    /// Workloads whose leak people were warned of.
    leaks: BTreeSet<ObjectKey>,
    noticed: notices::Noticed,
    operating: operate::Operating,
    /// People were told of a failure that opens no incident.
    is_paged: bool,
    /// When it was last reported.
    told_at: Timestamp,
    /// The tree for which deletions are held back because not all of it could be read.
    kept_for: Option<TreeId>,
    /// Objects that still run on older inputs, because a hold or a wave keeps the newest from them.
    unsent: BTreeSet<ObjectKey>,
    /// It was in sync at the last look, and waited for nothing: commits to other applications do not concern it.
    pub(crate) is_at_rest: bool,
    wake: Timestamp,
}

/// What Git says of an application: its files, and how they are to be applied.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Inputs {
    tree: TreeId,
    application: Arc<Application>,
}

/// An apply that was sent to the edge.
#[derive(Debug)]
struct InFlight {
    since: Timestamp,
    number: u64,
    inputs: Option<Inputs>,
    /// What holds once it has succeeded; absent where it says nothing of that.
    inventory: Option<Inventory>,
    /// What it writes, for people; as it was sent, so that not every object on its way is news.
    writes: String,
    /// Objects that went away since: what the apply answers of them is older than that.
    gone: BTreeSet<ObjectKey>,
}

impl TargetMemory {
    /// The cluster went away or came back: what held does not hold any more (I7).
    pub(crate) fn interrupt(&mut self, now: Timestamp) {
        self.dwell.interrupt();
        self.operating.interrupt();
        self.in_flight = None;
        self.known_equal.clear();
        self.release = release::ReleaseMemory::default();
        self.noticed = notices::Noticed::default();
        self.health = None;
        self.well_since = None;
        self.unhealthy.interrupt();
        // What was reported holds, unless a person forgets the cluster.
        self.troubles = None;
        self.workloads.interrupt();
        self.failed.interrupt();
        self.pods.interrupt();
        self.wake = now;
    }

    /// Whether an apply, or a step of an operation, is under way.
    fn is_writing(&self) -> bool {
        self.in_flight.is_some() || self.operating.is_acting()
    }

    /// Whether an apply of these files is under way.
    fn is_applying(&self, tree: &TreeId) -> bool {
        let sent = self.in_flight.as_ref().and_then(|it| it.inputs.as_ref());
        sent.is_some_and(|it| it.tree == *tree)
    }

    /// The fields that are left to whoever writes them again and again.
    pub(crate) fn ceded(&self) -> &BTreeMap<ObjectKey, BTreeSet<FieldPath>> {
        self.rivals.ceded()
    }

    /// The clock was set: spans that began before mean nothing.
    pub(crate) fn begin_anew(&mut self, now: Timestamp) {
        self.interrupt(now);
        self.failed.begin_anew();
        self.pods.begin_anew();
        self.calm_until = self.calm_until.min(now);
        self.told_at = self.told_at.min(now);
    }

    /// Git, or its configuration, may say something else than what was written last.
    fn read_anew(&mut self, rendered: &Rendered) {
        let tried = self.tried.as_ref();
        let is_other =
            |it: &Inputs| it.tree != rendered.tree || it.application != rendered.application;
        if tried.is_some_and(is_other) {
            self.rivals.begin_anew();
        }
    }

    /// An object of it went away.
    pub(crate) fn lose(&mut self, key: &ObjectKey) {
        self.known_equal.remove(key);
        if let Some(sent) = &mut self.in_flight {
            sent.gone.insert(key.clone());
        }
    }
}

/// What one look at a target found.
struct Look {
    sync: SyncStatus,
    pending_deletion: Option<PendingDeletion>,
    /// The tree that is applied right now: in full, unless `unfinished` is set.
    in_sync_with: Option<(Revision, TreeId)>,
    /// Later waves wait.
    unfinished: Option<Occasion>,
}

impl Look {
    fn of(state: SyncState, reason: &str, message: impl Into<String>) -> Self {
        let sync = SyncStatus {
            state,
            reason: reason.to_owned(),
            message: message.into(),
        };
        Self {
            sync,
            pending_deletion: None,
            in_sync_with: None,
            unfinished: None,
        }
    }
}

impl Engine {
    pub(crate) fn is_due(&self, now: Timestamp, target: &TargetKey) -> bool {
        self.dirty.targets.contains(target)
            || self
                .targets
                .get(target)
                .is_none_or(|memory| memory.wake <= now)
    }

    /// Looks at a target at this moment at the latest.
    pub(crate) fn wake_by(&mut self, target: &TargetKey, at: Timestamp) {
        if let Some(memory) = self.targets.get_mut(target) {
            memory.wake = memory.wake.min(at);
        }
    }

    /// Looks at a target again and does what is next.
    pub(crate) fn step_target(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        effects: &mut Vec<Effect>,
    ) {
        let Some(assignment) = self.view.assignments.get(target) else {
            return;
        };
        if assignment.member != self.settings.member {
            return self.forget_target(target);
        }
        let mut memory = self.targets.remove(target).unwrap_or_default();
        memory.wake = Timestamp(now.0 + LOOK_AGAIN_MS);
        memory.is_at_rest = false;
        if self.is_retiring(target) {
            self.step_retiring(now, target, &mut memory, effects);
        } else {
            let look = self.look(now, target, &mut memory, effects);
            let look = self.replace_left_behind(now, target, &mut memory, look, effects);
            memory.is_at_rest = look.sync.reason == SyncState::Synced.as_str();
            self.tell(now, target, &mut memory, look, effects);
        }
        self.targets.insert(target.clone(), memory);
    }

    /// Stops applies that were allowed when they began and are not any more: this member lost the target or the proof
    /// that its state is current, or a person suspended it (I2).
    pub(crate) fn stop_applies(&mut self, now: Timestamp, effects: &mut Vec<Effect>) {
        let confirmed = self.is_confirmed(now);
        let mut stopped: Vec<TargetKey> =
            std::mem::take(&mut self.dirty.lost).into_iter().collect();
        let under_way = self
            .targets
            .iter()
            .filter(|(_, memory)| memory.is_writing());
        let forbidden = under_way
            .filter(|(target, _)| !confirmed || self.suspension_of(&target.application).is_some());
        stopped.extend(forbidden.map(|(target, _)| target.clone()));
        for target in stopped {
            if let Some(memory) = self.targets.get_mut(&target) {
                memory.in_flight = None;
                memory.operating.stop();
            }
            effects.push(prevented(InvariantId::I2));
            effects.push(Effect::Stop { target });
        }
    }

    /// Has the applies under way stopped that are about to be forgotten: nobody could stop them later (I2).
    pub(crate) fn lose_applies(&mut self, is_forgotten: impl Fn(&TargetKey) -> bool) {
        let under_way = self
            .targets
            .iter()
            .filter(|(target, memory)| memory.is_writing() && is_forgotten(target));
        let lost = under_way.map(|(target, _)| target.clone());
        self.dirty.lost.extend(lost);
    }

    /// Forgets what was remembered of a target that another member has now; it would be old if it ever came back.
    pub(crate) fn forget_target(&mut self, target: &TargetKey) {
        self.rendered.forget_build(target);
        let memory = self.targets.remove(target);
        if memory.is_some_and(|memory| memory.is_writing()) {
            self.dirty.lost.insert(target.clone());
        }
    }

    /// Tells the edges which kinds to watch where this member works.
    pub(crate) fn watch(&mut self, effects: &mut Vec<Effect>) {
        let mut wanted: BTreeMap<_, (String, BTreeSet<_>)> = BTreeMap::new();
        for target in self.my_targets() {
            let named = self.credentials_of(&target.cluster);
            if named.len() > 1 {
                // Nobody knows which cluster is meant: none is seen, let alone written to.
                continue;
            }
            let credentials = named.into_keys().next();
            let credentials = credentials.unwrap_or(target.cluster.as_str()).to_owned();
            let entry = wanted.entry(target.cluster.clone()).or_default();
            entry.0 = credentials;
            if let Some(rendered) = self.rendered.of(target) {
                entry.1.extend(rendered.kinds.iter().cloned());
            }
            entry.1.extend(self.inventory_kinds(target));
            entry.1.extend(self.operation_kinds(target));
        }
        let mut keepers = BTreeMap::new();
        for (cluster, keeper) in self.keepers() {
            let is_mine =
                |it: &ApplicationName| self.my_targets_of(it).any(|it| it.cluster == cluster);
            if let (Some(keeper), Some(watched)) =
                (keeper.filter(is_mine), wanted.get_mut(&cluster))
            {
                // This asks the edge for the foreign kinds that are about nodes.
                watched.1.insert(KindVersion::new("v1", "Node"));
                keepers.insert(cluster, keeper);
            }
        }
        for (cluster, watched) in &wanted {
            let observed = self.observed.entry(cluster.clone()).or_default();
            observed.keep_nodes_for(keepers.remove(cluster));
            if observed.watched.as_ref() != Some(watched) {
                observed.watch_only(&watched.1);
                observed.watched = Some(watched.clone());
                effects.push(Effect::Watch {
                    cluster: cluster.clone(),
                    credentials: watched.0.clone(),
                    kinds: watched.1.clone(),
                });
            }
        }
        let gone: Vec<_> = self
            .observed
            .keys()
            .filter(|cluster| !wanted.contains_key(*cluster))
            .cloned()
            .collect();
        for cluster in gone {
            self.observed.remove(&cluster);
            effects.push(Effect::Unwatch { cluster });
        }
    }

    /// Why a person stopped work on an application, and what ends that.
    pub(crate) fn suspension_of(&self, application: &ApplicationName) -> Option<String> {
        let suspension = self.view.suspension_of(application)?;
        let lifted_by = suspension.lifted_by();
        Some(format!("{suspension}; {lifted_by} lets it go on"))
    }

    /// The list of deletions that a person confirmed for what Git says now.
    pub(super) fn confirmed_token(&self, target: &TargetKey, occasion: &str) -> Option<&str> {
        let confirmation = self.view.confirmations.get(target)?;
        let token = confirmation.token.strip_suffix(occasion)?;
        token.strip_suffix('-')
    }

    pub(crate) fn told_inventory(&self, target: &TargetKey) -> Option<&Inventory> {
        let observed = self.observed.get(&target.cluster)?;
        observed.inventory(&target.application)
    }

    /// The inventory of a target; where it has none, an empty one of this installation.
    pub(super) fn inventory_of(&self, target: &TargetKey) -> Inventory {
        let empty = || Inventory {
            installation: self.view.installation.clone().unwrap_or_default(),
            ..Inventory::default()
        };
        self.told_inventory(target).cloned().unwrap_or_else(empty)
    }

    pub(super) fn inventory_kinds(&self, target: &TargetKey) -> impl Iterator<Item = KindVersion> {
        self.told_inventory(target)
            .into_iter()
            .flat_map(|inventory| &inventory.entries)
            .map(|(key, api_version)| KindVersion::new(api_version, &key.kind))
    }
}

pub(super) fn sync(state: SyncState, reason: &str, message: impl Into<String>) -> SyncStatus {
    SyncStatus {
        state,
        reason: reason.to_owned(),
        message: message.into(),
    }
}
