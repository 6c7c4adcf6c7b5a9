//! All that a part can ask for: effects, proposals, and another reconcile. Effects keep the order of the calls.

use crate::proposal::Proposals;
use crate::queue::WorkQueue;
use crate::{ASK_AGAIN_MS, Effect, Intent, Level};
use regraft_model::{InvariantId, Timestamp};
use regraft_state::command::Command;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The effects of the current batch of events.
    pub(crate) effects: Vec<Effect>,
    pub(crate) proposals: Proposals,
    /// Requests under way, with the moment after which they may be repeated.
    pub(crate) asked: BTreeMap<String, Timestamp>,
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

    /// Whether a request may be sent now; notes that it is.
    pub(crate) fn may_request(&mut self, now: Timestamp, question: String) -> bool {
        if self.asked.get(&question).is_some_and(|until| *until > now) {
            return false;
        }
        self.asked.insert(question, Timestamp(now.0 + ASK_AGAIN_MS));
        true
    }

    pub(crate) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }
}
