//! The state of each kind's watch, and the kind's scope.

use regraft_model::apply::{KindScope, KindVersion};
use regraft_model::{ObjectKey, SyncReason};
use regraft_render::KindScopes;
use std::collections::{BTreeMap, BTreeSet};

/// The kinds of a cluster.
#[derive(Debug, Default)]
pub(super) struct Kinds {
    presence: BTreeMap<KindVersion, Presence>,
    scopes: KindScopes,
}

/// The state of the watch of one kind and version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// The list is complete.
    Listed,
    /// The cluster does not have the kind.
    Absent,
    /// The cluster serves the kind in another version only, so its objects are not listed.
    OtherVersion,
    /// The watch fails, so the cached objects are stale.
    Unseen {
        /// Why, and what a person can do.
        reason: String,
    },
}

/// Why the cache is incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CacheGap {
    /// Stable word: `Listing`, [`SyncReason::KindUnseen`].
    pub(crate) reason: &'static str,
    /// For people.
    pub(crate) message: String,
}

impl CacheGap {
    const LISTING: &str = SyncReason::Listing.as_str();

    /// Whether the gap ends by itself, once the first list has arrived.
    pub(crate) fn is_listing(&self) -> bool {
        self.reason == Self::LISTING
    }

    pub(super) fn listing() -> Self {
        Self {
            reason: Self::LISTING,
            message: "regraft is still listing its objects".to_owned(),
        }
    }
}

impl Kinds {
    pub(super) fn observe(&mut self, kind: KindVersion, presence: Presence) {
        self.presence.insert(kind, presence);
    }

    /// Records whether a kind is namespaced.
    pub(super) fn set_scope(&mut self, kind: &KindVersion, scope: KindScope) {
        self.scopes.tell(kind.group(), &kind.kind, scope);
    }

    pub(super) fn scope_of(&self, group: &str, kind: &str) -> KindScope {
        self.scopes.of(group, kind)
    }

    pub(super) fn forget(&mut self, kinds: &BTreeSet<KindVersion>) {
        self.presence.retain(|kind, _| !kinds.contains(kind));
    }

    /// Whether the watch of a kind has reported, even a failure.
    pub(super) fn is_known(&self, kind: &KindVersion) -> bool {
        self.presence.contains_key(kind)
    }

    /// Why the cache is incomplete or stale for these kinds.
    pub(super) fn cache_gap(&self, kinds: &BTreeSet<KindVersion>) -> Option<CacheGap> {
        let mut unseen = kinds.iter().filter_map(|kind| self.why_unseen(kind));
        if let Some(mut first) = unseen.next() {
            let more = unseen.count();
            if more > 0 {
                first.message = format!("{} (and {more} more kinds)", first.message);
            }
            return Some(first);
        }
        let is_missing = kinds.iter().any(|kind| !self.is_known(kind));
        is_missing.then(CacheGap::listing)
    }

    pub(super) fn why_unseen(&self, kind: &KindVersion) -> Option<CacheGap> {
        let Some(Presence::Unseen { reason }) = self.presence.get(kind) else {
            return None;
        };
        Some(CacheGap {
            reason: SyncReason::KindUnseen.as_str(),
            message: format!(
                "regraft cannot watch {} ({}): {reason}",
                kind.kind, kind.api_version
            ),
        })
    }

    /// Whether the cache may lack objects of this key's kind.
    pub(super) fn is_unseen(&self, key: &ObjectKey) -> bool {
        let mut may_exist = false;
        for (kind, presence) in &self.presence {
            if kind.kind == key.kind && kind.group() == key.group {
                match presence {
                    Presence::Listed => return false,
                    Presence::OtherVersion | Presence::Unseen { .. } => may_exist = true,
                    Presence::Absent => {}
                }
            }
        }
        may_exist
    }
}
