//! This member's condition in one ability, as it follows from the results of its probes.
//!
//! ```text
//!            a probe fails                 a peer's probe passes, and then one of its own fails
//!   Able ──────────────────> Failing ──────────────────────────────────────────────────────> Sick
//!    ▲ ▲─── a probe passes ─────┘                                                              │
//!    └──────────────────────── all probes pass for the recovery time ──────────────────────────┘
//! ```

use regraft_model::Timestamp;
use regraft_model::ability::{AbilityKind, Condition};
use regraft_model::text::{one_line, redact_prose, truncate};
use regraft_state::abilities::CAUSE_BYTES_MAX;

/// A member may lag this far behind a peer without being sick: an agent dials the members one after the other.
const SICK_AFTER_MS: i64 = 10_000;
/// A sick member has recovered once its probes have passed for this long. The time doubles with each relapse.
const RECOVERY_MS: i64 = 30_000;
/// How often it doubles: up to 16 minutes.
const MAX_DOUBLINGS: u32 = 5;
/// A sickness within this time after a recovery is a relapse.
const RELAPSE_WITHIN_MS: i64 = 3_600_000;
/// Least pause between the probes of a member that lacks the ability. Peers answer its report within this time.
const MIN_PAUSE_MS: i64 = 3000;
/// The pause grows with the failure, up to this: a cluster may stay away for weeks.
const MAX_PAUSE_MS: i64 = 30_000;
/// The pause is this fraction of the failure's duration.
const PAUSES_A_FAILURE: i64 = 10;
/// A member repeats a probe that passed so many times while a peer fails, because an overloaded source lets some requests through.
const RECHECKS: u8 = 4;
/// Pause after a probe that passed although the work itself fails.
const SUSPECT_PAUSE_MS: i64 = 10_000;
/// The edge times probes out itself. One without any answer is requested again after this time.
const REPEAT_MS: i64 = 60_000;

/// The probes of one ability.
#[derive(Debug, Default)]
pub(super) struct Check {
    /// Absent while nobody needs to know it.
    pub(super) condition: Option<Condition>,
    /// Whether work that needs the ability has failed since the last probe began.
    pub(super) is_suspect: bool,
    under_way: Option<Request>,
    answered_at: Option<Timestamp>,
    failing_since: Timestamp,
    /// Since when a peer is known to have done better.
    outdone_since: Option<Timestamp>,
    /// Since when the probes of a sick member pass.
    passing_since: Option<Timestamp>,
    recovered_at: Option<Timestamp>,
    relapses: u32,
    /// How often it has repeated the probe that outdid a peer.
    rechecks: u8,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    at: Timestamp,
    repeated_at: Timestamp,
    /// The applied log index at that time.
    index: u64,
    is_outdone: bool,
}

/// What the replicated reports say about the ability.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Peers {
    /// Whether another member lacks it.
    pub(super) is_lacked: bool,
    /// The log index of the newest failure of another member that is not known to be sick.
    pub(super) failing_at: Option<u64>,
    /// Whether another member has passed a probe that began after this member's failure was recorded.
    pub(super) has_outdone: bool,
}

impl Check {
    /// Continues from the condition that this member reported before its restart.
    pub(super) fn resumed(condition: Condition, now: Timestamp) -> Self {
        Self {
            condition: Some(condition),
            failing_since: now,
            ..Self::default()
        }
    }

    /// Whether it has no result yet.
    pub(super) fn is_new(&self) -> bool {
        self.condition.is_none() && self.answered_at.is_none()
    }

    fn is_lacking(&self) -> bool {
        self.condition
            .as_ref()
            .is_some_and(|known| !known.is_able())
    }

    pub(super) fn is_sick(&self) -> bool {
        self.condition.as_ref().is_some_and(Condition::is_sick)
    }

    /// Since when the member lacks the ability, if it does.
    pub(super) fn lacking_since(&self) -> Option<Timestamp> {
        self.is_lacking().then_some(self.failing_since)
    }

    /// Whether nothing would be lost with this check.
    pub(super) fn is_spent(&self, now: Timestamp) -> bool {
        self.condition.is_none()
            && !self.is_suspect
            && self.under_way.is_none()
            && self.has_paused(now, SUSPECT_PAUSE_MS)
            && !self.has_just_recovered(now)
    }

    /// Whether to request a probe now. If so, notes that it is under way.
    pub(super) fn begin(&mut self, now: Timestamp, index: u64, peers: Peers) -> bool {
        if !peers.is_lacked {
            self.condition.take_if(|known| known.is_able());
        }
        self.outdone_since = peers.has_outdone.then(|| self.outdone_since.unwrap_or(now));
        if let Some(request) = &mut self.under_way {
            let is_lost = now.millis_since(request.repeated_at) >= REPEAT_MS;
            if is_lost {
                request.repeated_at = now;
            }
            return is_lost;
        }
        if !self.is_due(now, peers) {
            return false;
        }
        self.is_suspect = false;
        // A repetition that passes changes no report.
        let outdoing = self.outdoing_index(peers);
        self.rechecks = outdoing.map_or(0, |_| self.rechecks.saturating_add(1));
        let index = outdoing.unwrap_or(index);
        self.under_way = Some(Request {
            at: now,
            repeated_at: now,
            index,
            is_outdone: peers.has_outdone,
        });
        true
    }

    /// The index of this member's passed probe, if that has outdone every peer that is about to be found sick.
    fn outdoing_index(&self, peers: Peers) -> Option<u64> {
        match self.condition {
            Some(Condition::Able { after }) if peers.failing_at? <= after => Some(after),
            _ => None,
        }
    }

    fn is_due(&self, now: Timestamp, peers: Peers) -> bool {
        let is_suspect = self.is_suspect && self.has_paused(now, SUSPECT_PAUSE_MS);
        match &self.condition {
            None => is_suspect || peers.is_lacked,
            Some(_) if self.outdoing_index(peers).is_some() => {
                is_suspect || (self.rechecks < RECHECKS && self.has_paused(now, MIN_PAUSE_MS))
            }
            Some(Condition::Able { after }) => is_suspect || peers.failing_at > Some(*after),
            Some(Condition::Failing) if peers.has_outdone => self.has_paused(now, MIN_PAUSE_MS),
            Some(Condition::Failing | Condition::Sick { .. }) => {
                let pause_ms = now.millis_since(self.failing_since) / PAUSES_A_FAILURE;
                self.has_paused(now, pause_ms.clamp(MIN_PAUSE_MS, MAX_PAUSE_MS))
            }
        }
    }

    pub(super) fn passed(&mut self, now: Timestamp) {
        let request = self.under_way.take();
        self.answered_at = Some(now);
        if self.is_sick() {
            let since = *self.passing_since.get_or_insert(now);
            if now.millis_since(since) < RECOVERY_MS << self.relapses.min(MAX_DOUBLINGS) {
                return;
            }
            self.recovered_at = Some(now);
        }
        // Nobody knows when a probe began that the edge made by itself, so it outdoes no peer.
        let after = request.map_or(0, |request| request.index);
        self.condition = Some(Condition::Able { after });
    }

    pub(super) fn failed(&mut self, now: Timestamp, kind: AbilityKind, error: &str) {
        let request = self.under_way.take();
        (self.answered_at, self.passing_since) = (Some(now), None);
        if self.is_sick() {
            return;
        }
        if !self.is_lacking() {
            self.failing_since = request.map_or(now, |request| request.at);
        }
        let is_outdone = request.is_some_and(|request| request.is_outdone)
            && self
                .outdone_since
                .is_some_and(|since| now.millis_since(since) >= SICK_AFTER_MS);
        // A disk is no shared source, so its failure needs no comparison.
        if !is_outdone && kind != AbilityKind::Disk {
            self.condition = Some(Condition::Failing);
            return;
        }
        self.relapses = if self.has_just_recovered(now) {
            self.relapses.saturating_add(1)
        } else {
            0
        };
        let cause = truncate(&one_line(&redact_prose(error)), CAUSE_BYTES_MAX);
        self.condition = Some(Condition::Sick { cause });
    }

    /// Restarts all timers after a clock jump.
    pub(super) fn reset(&mut self, now: Timestamp) {
        (self.under_way, self.answered_at, self.passing_since) = (None, None, None);
        (self.failing_since, self.outdone_since) = (now, None);
        self.recovered_at = self.recovered_at.map(|_| now);
    }

    fn has_paused(&self, now: Timestamp, pause_ms: i64) -> bool {
        self.answered_at
            .is_none_or(|at| now.millis_since(at) >= pause_ms)
    }

    fn has_just_recovered(&self, now: Timestamp) -> bool {
        self.recovered_at
            .is_some_and(|at| now.millis_since(at) < RELAPSE_WITHIN_MS)
    }
}
