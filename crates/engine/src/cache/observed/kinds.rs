//! What a cluster said of whole kinds: whether all their objects were told, and where they live.

use regraft_model::ObjectKey;
use regraft_model::apply::{KindScope, KindVersion};
use regraft_render::KindScopes;
use std::collections::{BTreeMap, BTreeSet};

/// Reason of what cannot be told because the server does not show a kind.
pub(crate) const KIND_UNSEEN: &str = "KindUnseen";

/// The kinds of a cluster.
#[derive(Debug, Default)]
pub(super) struct Kinds {
    presence: BTreeMap<KindVersion, Presence>,
    scopes: KindScopes,
}

/// What a cluster has of a kind in one version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// Its objects, which were told.
    Listed,
    /// Nothing.
    Absent,
    /// Objects, if any, through another version: they were not told.
    Otherwise,
    /// Objects, if any, that cannot be followed: what is known of them is old.
    Unseen {
        /// Why, and what a person can do.
        reason: String,
    },
}

/// Why not all of a cluster is seen that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hidden {
    /// Stable word: `Listing`, [`KIND_UNSEEN`].
    pub(crate) reason: &'static str,
    /// For people.
    pub(crate) message: String,
}

impl Hidden {
    pub(super) fn listing() -> Self {
        Self {
            reason: "Listing",
            message: "its objects are still being listed".to_owned(),
        }
    }
}

impl Kinds {
    pub(super) fn observe(&mut self, kind: KindVersion, presence: Presence) {
        self.presence.insert(kind, presence);
    }

    /// A kind is listed, and this is where its objects live.
    pub(super) fn set_scope(&mut self, kind: &KindVersion, scope: KindScope) {
        self.scopes.tell(kind.group(), &kind.kind, scope);
    }

    pub(super) fn scope_of(&self, group: &str, kind: &str) -> KindScope {
        self.scopes.of(group, kind)
    }

    pub(super) fn forget(&mut self, kinds: &BTreeSet<KindVersion>) {
        self.presence.retain(|kind, _| !kinds.contains(kind));
    }

    /// Whether anything was said of a kind, also that it cannot be seen.
    pub(super) fn is_known(&self, kind: &KindVersion) -> bool {
        self.presence.contains_key(kind)
    }

    /// Why not all that is there of these kinds is known as it is now.
    pub(super) fn hidden(&self, kinds: &BTreeSet<KindVersion>) -> Option<Hidden> {
        let mut unseen = kinds.iter().filter_map(|kind| self.why_unseen(kind));
        if let Some(mut first) = unseen.next() {
            let more = unseen.count();
            if more > 0 {
                first.message = format!("{} (and {more} more kinds)", first.message);
            }
            return Some(first);
        }
        let is_missing = kinds.iter().any(|kind| !self.is_known(kind));
        is_missing.then(Hidden::listing)
    }

    pub(super) fn why_unseen(&self, kind: &KindVersion) -> Option<Hidden> {
        let Some(Presence::Unseen { reason }) = self.presence.get(kind) else {
            return None;
        };
        Some(Hidden {
            reason: KIND_UNSEEN,
            message: format!(
                "{} ({}) cannot be seen: {reason}",
                kind.kind, kind.api_version
            ),
        })
    }

    /// Whether objects of this one's kind may be there that were not told.
    pub(super) fn is_unseen(&self, key: &ObjectKey) -> bool {
        let mut otherwise = false;
        for (kind, presence) in &self.presence {
            if kind.kind == key.kind && kind.group() == key.group {
                match presence {
                    Presence::Listed => return false,
                    Presence::Otherwise | Presence::Unseen { .. } => otherwise = true,
                    Presence::Absent => {}
                }
            }
        }
        otherwise
    }
}
