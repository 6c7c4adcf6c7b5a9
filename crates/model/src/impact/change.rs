//! The change of one object by a commit, and how its time relates to the onset of an impact.

use super::Impact;
use crate::finding::AppliedInputs;
use crate::object::ObjectKey;
use crate::source::Revision;
use crate::time::{Seconds, Timestamp};
use crate::words;
use serde::{Deserialize, Serialize};

/// A commit's change of one object, as it reached a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectChange {
    /// The object. A workload also changes with the objects that it reads, and its replicas have [their own key](ObjectKey::scale).
    pub object: ObjectKey,
    /// The start of its digest before the change; empty if it did not exist. A return to it ends the change.
    pub before: String,
    /// The commit that brought it. Of several that changed the application in one poll, it is the newest.
    pub revision: Revision,
    /// When it was applied.
    pub at: Timestamp,
    /// Whether it cuts callers off: the object is gone, has no replicas, or leads to a port that no container has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cuts_off: bool,
    /// Whether a workload has lost a named port that its Service still leads to; since format 6.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drops_port: bool,
    /// Whether a workload's containers have another command, other arguments or another environment; since format 6.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_new_settings: bool,
    /// Set once its revision is verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
    /// Set once its rollout is complete; since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_effect: Option<InEffect>,
    /// The revision that ran until then; since format 5. It has no change of its own if it only undid an earlier one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<Revision>,
}

/// The time in which a change reached the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InEffect {
    /// It reached none before.
    pub from: Timestamp,
    /// It reached all by then.
    pub until: Timestamp,
    /// Whether no new pod showed it: running pods get the settings within [`MOUNT_DELAY`](super::MOUNT_DELAY), or removed ones end.
    #[serde(
        default,
        rename = "isInPlace",
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub is_in_place: bool,
}

words! {
    /// What regraft saw of a revision before it verified it; since format 5.
    pub enum VerifiedBy {
        /// Requests succeeded: its own, or those of its callers.
        Requests => "requests",
        /// Its pods were ready, and no metric shows its requests.
        ReadyPods => "readyPods",
    }
}

impl ObjectChange {
    /// An older change explains no new impact.
    pub const MAX_AGE: Seconds = Seconds(3600);
    /// A member records an apply a moment after its first write, and a proxy follows it a moment later.
    pub const SLACK: Seconds = Seconds(3);
    /// The default progress deadline of a Deployment.
    const MAX_ROLLOUT: Seconds = Seconds(600);
    /// The longest time from the end of a rollout to its first failure, while old pods finish their connections.
    const HANDOVER: Seconds = Seconds(12);

    /// Whether it changes the settings of a program, in its pods' template or in an object that they read.
    #[must_use]
    pub fn changes_settings(&self) -> bool {
        self.has_new_settings || self.object.holds_settings()
    }

    /// Whether Git alone shows that callers cannot connect any more.
    #[must_use]
    pub const fn disconnects(&self) -> bool {
        self.cuts_off || self.drops_port
    }

    /// Whether an impact most likely began just after it had taken effect. The middle of a dated onset is its best estimate.
    #[must_use]
    pub fn is_just_before(&self, impact: &Impact) -> bool {
        let both = self.in_effect.zip(impact.not_before);
        both.is_some_and(|(effect, not_before)| {
            let onset = Timestamp(not_before.0.midpoint(impact.since.0));
            (effect.until..=effect.until.plus(Self::HANDOVER)).contains(&onset)
        })
    }

    /// Whether it may have come before an impact began.
    #[must_use]
    pub fn precedes(&self, impact: &Impact) -> bool {
        self.at <= impact.since.plus(Self::SLACK)
    }

    /// Whether it was unverified during the gap in the metrics that hides the onset of an impact.
    #[must_use]
    pub fn shares_gap_with(&self, impact: &Impact) -> bool {
        let is_in_gap = |since: Timestamp| {
            let verification = self.verification.as_ref();
            since <= self.at.plus(Self::MAX_AGE)
                && verification.is_none_or(|verification| verification.at > since)
        };
        self.precedes(impact) && impact.unseen_since.is_some_and(is_in_gap)
    }

    /// Whether an impact with a dated onset may have begun while it took effect.
    #[must_use]
    pub fn coincides_with(&self, impact: &Impact) -> bool {
        let under_way = InEffect {
            from: self.at,
            until: self.at.plus(Self::MAX_ROLLOUT),
            is_in_place: false,
        };
        let InEffect { from, until, .. } = self.in_effect.unwrap_or(under_way);
        let overlaps = |not_before| {
            from <= impact.since.plus(Self::SLACK) && not_before <= until.plus(Self::SLACK)
        };
        self.precedes(impact) && impact.not_before.is_some_and(overlaps)
    }

    /// The end of its restart, if it may have disturbed a workload's pods before new ones were ready.
    #[must_use]
    pub fn restarted_at(&self) -> Option<Timestamp> {
        let is_release = self.object.workload_kind().is_long_running() && !self.cuts_off;
        let effect = self.in_effect.filter(|_| is_release)?;
        (effect.from == self.at).then_some(effect.until)
    }

    /// The revision to go back to, if it is not the verified one.
    #[must_use]
    pub fn replaced(&self) -> Option<&AppliedInputs> {
        Some(&self.verification.as_ref()?.replaced)
    }
}

/// The verification of a change. A fault may still show afterwards, for example once callers open new connections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// Its time.
    pub at: Timestamp,
    /// The verified revision before the change.
    pub replaced: AppliedInputs,
}
