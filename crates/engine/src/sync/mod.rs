//! Syncs one target with Git.
//!
//! Expected flow: compare -> Apply -> watch event -> compare finds nothing.
//! Guarantees: nothing is written while the cache is incomplete, the head is not read, the member is not confirmed, or the
//! target is suspended. Nothing is pruned after problems (I5). Nothing is written when nothing differs (I6).
//! Errors: every state other than Synced says what it waits for.

mod apply;
mod backoff;
mod compare;
mod conflicts;
mod counts;
mod hold;
mod preview;
mod release;
mod replace;
mod retire;
mod rollout;
mod waves;

pub use preview::SyncPreview;

pub(crate) use preview::preview;

use crate::Rendered;
use crate::deployed::Rollout;
use backoff::Backoff;
use conflicts::FieldConflicts;
use regraft_diff::KnownEqual;
use regraft_model::apply::Inventory;
use regraft_model::{Application, ObjectKey, Timestamp, TreeId};
use release::ReleaseState;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// First and longest pause before recurring drift is corrected; as in Argo CD (5 s x 2, at most 3 min), with a shorter first
/// step.
const FIRST_BACKOFF_MS: i64 = 1000;
const MAX_BACKOFF_MS: i64 = 180_000;
/// Drift corrections within this time of each other count as a fight with another writer.
const FIGHT_WINDOW_MS: i64 = 600_000;
/// An apply without a result times out after this; the edge gives up after 300 s.
const APPLY_TIMEOUT_MS: i64 = 330_000;

/// Syncs one target. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct Syncer {
    in_flight: Option<InFlight>,
    known_equal: BTreeMap<ObjectKey, KnownEqual>,
    pub(crate) release: ReleaseState,
    pub(crate) held_counts: counts::HeldCounts,
    /// The edge has confirmed that the inventory is empty.
    released: bool,
    /// Writes that failed.
    failed: Backoff,
    /// The inputs of the last apply: new files or a new configuration skip the backoff.
    last_inputs: Option<Inputs>,
    /// Fence of the newest requested sync that retried a failed apply.
    last_sync_request: u64,
    /// Pods that could not be replaced.
    pods: Backoff,
    /// Fields that another writer keeps changing.
    conflicts: FieldConflicts,
    corrected_at: Option<Timestamp>,
    fights: u32,
    /// In a fight, drift is not corrected before this time.
    backoff_until: Timestamp,
    /// A write is waiting for proof that this member's state is current.
    awaits_proof: bool,
    /// The tree for which pruning is skipped because it has errors.
    prune_skipped_for: Option<TreeId>,
    /// Objects that still run on older inputs, because a hold or a wave keeps the newest from them.
    unsent: BTreeSet<ObjectKey>,
}

/// An application's files and its configuration.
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
    /// The inventory after a success; none if the request only replaces pods.
    inventory: Option<Inventory>,
    /// Describes the writes as they were sent, so that the status does not change with each object.
    writes: String,
    /// Objects that were deleted since: the apply's result for them is stale.
    gone: BTreeSet<ObjectKey>,
    /// Objects of which it changes nothing but a replica count.
    rescaled: BTreeSet<ObjectKey>,
}

impl Syncer {
    pub(crate) fn rollout(&self) -> Rollout<'_> {
        Rollout {
            hook: None,
            awaits_history: false,
            awaits_write: false,
            unsent: &self.unsent,
            is_applying: self.in_flight.is_some(),
            rolled_back: None,
        }
    }

    /// Whether the apply in flight changes only a replica count of an object. A failure of its pods then goes on.
    pub(crate) fn only_rescales(&self, key: &ObjectKey) -> bool {
        self.in_flight
            .as_ref()
            .is_some_and(|apply| apply.rescaled.contains(key))
    }

    /// The apply in flight was stopped.
    pub(crate) fn stop(&mut self) {
        self.in_flight = None;
        self.held_counts = counts::HeldCounts::default();
    }

    /// The cluster disconnected or reconnected.
    pub(crate) fn interrupt(&mut self) {
        self.in_flight = None;
        self.held_counts = counts::HeldCounts::default();
        self.known_equal.clear();
        self.release = ReleaseState::default();
        self.failed.interrupt();
        self.pods.interrupt();
    }

    /// The clock was set, so earlier pauses are invalid.
    pub(crate) fn reset(&mut self, now: Timestamp) {
        self.failed.reset();
        self.pods.reset();
        self.backoff_until = self.backoff_until.min(now);
    }

    /// An object of the target was deleted.
    pub(crate) fn evict(&mut self, key: &ObjectKey) {
        self.known_equal.remove(key);
        if let Some(sent) = &mut self.in_flight {
            sent.gone.insert(key.clone());
        }
    }

    /// Whether an apply of these files is in flight.
    fn is_applying(&self, tree: &TreeId) -> bool {
        let sent = self
            .in_flight
            .as_ref()
            .and_then(|sent| sent.inputs.as_ref());
        sent.is_some_and(|inputs| inputs.tree == *tree)
    }

    /// Forgets field conflicts if the inputs have changed since the last apply.
    fn note_inputs(&mut self, rendered: &Rendered) {
        let is_other = |inputs: &Inputs| {
            inputs.tree != rendered.tree || inputs.application != rendered.application
        };
        if self.last_inputs.as_ref().is_some_and(is_other) {
            self.conflicts.reset();
        }
    }
}
