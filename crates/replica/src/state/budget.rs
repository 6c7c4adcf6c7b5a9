//! Bounds the work of applying entries on the Raft thread. To parse a configuration of many megabytes takes longer than an
//! election timeout, and no heartbeat would leave meanwhile.
//!
//! Guarantees: the machine gets no value beyond the budget. It is pure, so another thread can apply the same entries again.

use regraft_state::store::{Read, ReadError, Walk};
use std::cell::Cell;

/// Commands and the records that they read. Their parsing must end well within a heartbeat.
pub(super) const RAFT_THREAD_BYTES: usize = 512 << 10;

/// The bytes that are left; none once it is exceeded.
pub(super) struct Budget(Cell<Option<usize>>);

/// A state whose reads fail once they exceed the budget.
pub(super) struct Metered<'a> {
    pub(super) state: &'a dyn Read,
    pub(super) budget: &'a Budget,
}

impl Budget {
    pub(super) fn new(bytes: usize) -> Self {
        Self(Cell::new(Some(bytes)))
    }

    pub(super) fn spend(&self, bytes: usize) -> Result<(), ReadError> {
        self.0.update(|left| left?.checked_sub(bytes));
        self.check()
    }

    pub(super) fn check(&self) -> Result<(), ReadError> {
        let exceeded = || ReadError("too much work for the Raft thread".to_owned());
        self.0.get().map(drop).ok_or_else(exceeded)
    }
}

impl Read for Metered<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        let value = self.state.get(key)?;
        self.budget
            .spend(key.len() + value.as_ref().map_or(0, Vec::len))?;
        Ok(value)
    }

    fn scan(
        &self,
        prefix: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) -> Result<(), ReadError> {
        self.state.scan(prefix, &mut |key, value| {
            let spent = self.budget.spend(key.len() + value.len());
            spent.map_or(Walk::Stop, |()| visit(key, value))
        })?;
        self.budget.check()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_state::store::{Batch, Memory, Write};

    #[test]
    fn a_scan_fails_before_it_shows_a_value_beyond_the_budget() {
        let put = |key: u8| Write::Put {
            key: vec![key],
            value: vec![0; 9],
        };
        let mut state = Memory::default();
        state.write(Batch {
            writes: (0..3).map(put).collect(),
        });
        for (bytes, expected) in [(30, (true, 3)), (29, (false, 2))] {
            let (budget, mut shown) = (Budget::new(bytes), 0);
            let metered = Metered {
                state: &state,
                budget: &budget,
            };
            let scanned = metered.scan(b"", &mut |_, _| {
                shown += 1;
                Walk::Continue
            });
            assert_eq!((scanned.is_ok(), shown), expected);
        }
    }
}
