//! The output of all parts: effects, proposals and requeues. Effects keep the order of the calls.

use crate::proposal::Proposals;
use crate::queue::WorkQueue;
use crate::{Effect, Intent, Level, REQUEST_TIMEOUT_MS};
use regraft_model::{InvariantId, Timestamp};
use regraft_state::command::Command;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The effects of the current batch of events.
    pub(crate) effects: Vec<Effect>,
    pub(crate) proposals: Proposals,
    /// Requests in flight, with the time after which they may be retried.
    pub(crate) in_flight: BTreeMap<String, Timestamp>,
    pub(crate) queue: WorkQueue,
    /// Counts the numbered requests to clusters and builds.
    requests: u64,
}

impl Outbox {
    pub(crate) fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(crate) fn propose(&mut self, now: Timestamp, intent: Intent, command: Command) {
        self.proposals
            .propose(now, intent, command, &mut self.effects);
    }

    pub(crate) fn log(&mut self, level: Level, subject: &str, message: String) {
        let subject = subject.to_owned();
        self.push(Effect::Say {
            level,
            subject,
            message,
        });
    }

    /// Counts a violation that a guard prevented.
    pub(crate) fn prevented(&mut self, invariant: InvariantId) {
        self.push(Effect::Prevented { invariant });
    }

    /// Whether a request may be sent now. If so, records it as in flight.
    pub(crate) fn may_request(&mut self, now: Timestamp, request: String) -> bool {
        if self
            .in_flight
            .get(&request)
            .is_some_and(|until| *until > now)
        {
            return false;
        }
        self.in_flight
            .insert(request, Timestamp(now.0 + REQUEST_TIMEOUT_MS));
        true
    }

    pub(crate) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }
}
