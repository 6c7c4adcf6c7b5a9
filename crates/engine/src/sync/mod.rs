//! Brings one target to what Git says.
//!
//! Expected flow: compare -> Apply -> watch event -> compare finds nothing.
//! Guarantees: nothing is written while the cluster cannot be seen whole, the head is not read, the member is not
//! confirmed, or a person suspended it; nothing is pruned after problems (I5); no write when nothing differs (I6).
//! Errors: every state that is not Synced says what it waits for.

mod apply;
mod backoff;
mod compare;
mod hold;
mod release;
mod replace;
mod retire;
mod rivals;
mod rollout;
mod wanted;
mod waves;

pub use wanted::Wanted;

pub(crate) use wanted::wanted;

use crate::Rendered;
use crate::deployed::Rollout;
use backoff::Backoff;
use regraft_diff::KnownEqual;
use regraft_model::apply::Inventory;
use regraft_model::{Application, ObjectKey, Timestamp, TreeId};
use release::ReleaseState;
use rivals::Rivals;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// First pause before drift that comes again and again is put back, and the longest one; as Argo CD does (5 s x 2, at
/// most 3 min), with a shorter first step.
const FIRST_BACKOFF_MS: i64 = 1000;
const MAX_BACKOFF_MS: i64 = 180_000;
/// Corrections of drift within this time of each other count as a fight with somebody else.
const FIGHT_WINDOW_MS: i64 = 600_000;
/// An apply without an answer is forgotten after this; the edge gives one up after 300 s.
const APPLY_FORGOTTEN_MS: i64 = 330_000;

/// Syncs one target. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct Syncer {
    in_flight: Option<InFlight>,
    known_equal: BTreeMap<ObjectKey, KnownEqual>,
    pub(crate) release: ReleaseState,
    /// The edge has confirmed that the inventory is empty.
    released: bool,
    /// Writes that failed.
    failed: Backoff,
    /// For what the newest apply was: other files, or another configuration, are tried at once.
    tried: Option<Inputs>,
    /// Fence of the newest requested sync for which a failed apply was tried again.
    tried_for: u64,
    /// Pods that could not be replaced.
    pods: Backoff,
    /// Who writes the same fields again and again.
    rivals: Rivals,
    corrected_at: Option<Timestamp>,
    fights: u32,
    /// Until when drift stays as it is, in a fight.
    backoff_until: Timestamp,
    /// Something is to be written, and there is no proof yet that this member may.
    unproven: bool,
    /// The tree for which deletions are held back because not all of it could be read.
    kept_for: Option<TreeId>,
    /// Objects that still run on older inputs, because a hold or a wave keeps the newest from them.
    unsent: BTreeSet<ObjectKey>,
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

impl Syncer {
    pub(crate) fn rollout(&self) -> Rollout<'_> {
        Rollout {
            unsent: &self.unsent,
            is_applying: self.in_flight.is_some(),
        }
    }

    /// The apply under way was stopped.
    pub(crate) fn stop(&mut self) {
        self.in_flight = None;
    }

    /// The cluster went away or came back.
    pub(crate) fn interrupt(&mut self) {
        self.in_flight = None;
        self.known_equal.clear();
        self.release = ReleaseState::default();
        self.failed.interrupt();
        self.pods.interrupt();
    }

    /// The clock was set: pauses that began before mean nothing.
    pub(crate) fn reset(&mut self, now: Timestamp) {
        self.failed.reset();
        self.pods.reset();
        self.backoff_until = self.backoff_until.min(now);
    }

    /// An object of the target went away.
    pub(crate) fn lose(&mut self, key: &ObjectKey) {
        self.known_equal.remove(key);
        if let Some(sent) = &mut self.in_flight {
            sent.gone.insert(key.clone());
        }
    }

    /// Whether an apply of these files is under way.
    fn is_applying(&self, tree: &TreeId) -> bool {
        let sent = self.in_flight.as_ref().and_then(|it| it.inputs.as_ref());
        sent.is_some_and(|it| it.tree == *tree)
    }

    /// Git, or its configuration, may say something else than what was written last.
    fn read_anew(&mut self, rendered: &Rendered) {
        let is_other =
            |it: &Inputs| it.tree != rendered.tree || it.application != rendered.application;
        if self.tried.as_ref().is_some_and(is_other) {
            self.rivals.reset();
        }
    }
}
