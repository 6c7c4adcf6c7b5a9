//! Finds the followers that answer heartbeats, but append nothing to their logs.
//!
//! Such a member gets no proof that its state is current, so it has stopped working (I2), and it may be unable to report that.
//! The leader treats it as silent.

use regraft_replica::Status;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A follower that lacks entries and takes none for this long has stalled. A single append may take 5 s.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// For each follower that lacks entries: the end of its log, and since when it has been there.
#[derive(Default)]
pub(super) struct Stalls(BTreeMap<u64, (u64, Instant)>);

impl Stalls {
    /// Takes the leader's newest status.
    pub(super) fn follow(&mut self, status: &Status, now: Instant) {
        let before = std::mem::take(&mut self.0);
        for id in status.contact_ms.keys() {
            let behind = status.behind.get(id).copied().unwrap_or(status.last_log);
            if behind > 0 {
                let end = status.last_log.saturating_sub(behind);
                let known = before.get(id).filter(|(known, _)| *known == end);
                self.0.insert(*id, known.copied().unwrap_or((end, now)));
            }
        }
    }

    /// For how many milliseconds a follower has taken no entry; 0 unless it has stalled.
    pub(super) fn stalled_ms(&self, id: u64, now: Instant) -> u64 {
        let span = self.0.get(&id).map(|(_, since)| now.duration_since(*since));
        let span = span.filter(|span| *span >= STALLED_AFTER);
        span.map_or(0, |span| {
            u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_process::clock;
    use regraft_replica::Role;

    #[test]
    fn a_follower_has_stalled_only_while_it_lacks_entries_and_takes_none() {
        // Member 2 takes an entry each second and stays behind, 3 takes none, 4 has all, and 5 has never taken one.
        let status = |last_log: u64| Status {
            node_id: 1,
            role: Role::Leader,
            term: 1,
            leader: Some(1),
            voters: [1, 2, 3, 4, 5].into(),
            members: BTreeMap::new(),
            behind: [(2, 50), (3, last_log - 99), (4, 0)].into(),
            applied: last_log,
            last_log,
            snapshot: 0,
            purged: 0,
            recovered: true,
            contact_ms: [2, 3, 4, 5].map(|id| (id, Some(0))).into(),
            troubles: BTreeMap::new(),
            full_disk: None,
            fatal: None,
        };
        let (mut stalls, start) = (Stalls::default(), clock::instant());
        let stalled_at = Vec::from_iter((0..=10).map(|second| {
            let now = start + Duration::from_secs(second);
            stalls.follow(&status(100 + second), now);
            [2, 3, 4, 5].map(|id| stalls.stalled_ms(id, now))
        }));
        assert_eq!(stalled_at[9], [0; 4]);
        assert_eq!(stalled_at[10], [0, 10_000, 0, 10_000]);
    }
}
