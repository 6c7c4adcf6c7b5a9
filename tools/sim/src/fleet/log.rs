//! A replicated log that never fails, and is slower than the real one.

use super::Member;
use prost::Message as _;
use regraft_engine::{Event, ProposalId, ProposeOutcome};
use regraft_model::Timestamp;
use regraft_state::command::{COMMAND_FORMAT, Command, Envelope, NEWEST_FORMAT, Stamped};
use regraft_state::operation::{Operation, RaiseFormat, Request};
use regraft_state::store::Memory;
use std::collections::VecDeque;

/// 4,000 a second: about half of what three real members reach with 16 writers (docs/develop/performance.md).
const ENTRIES_A_STEP: usize = 1000;

#[derive(Default)]
pub(super) struct Log {
    pub(super) index: u64,
    store: Memory,
    waiting: VecDeque<(usize, ProposalId, Box<Command>)>,
}

impl Log {
    pub(super) fn new(now: Timestamp) -> Self {
        let operation = Operation {
            request: Some(Request::RaiseFormat(RaiseFormat {
                format: NEWEST_FORMAT,
            })),
            ..Operation::default()
        };
        let mut log = Self::default();
        log.apply(now, &Envelope::of_operation("fleet", operation), &mut []);
        log
    }

    /// Drops the proposals of the old members, and gives the first event of the new ones.
    pub(super) fn restart(&mut self) -> Event {
        self.waiting.clear();
        Event::Restored {
            index: self.index,
            pairs: self.store.0.clone().into_iter().collect(),
        }
    }

    pub(super) fn propose(&mut self, member: usize, id: ProposalId, command: Box<Command>) {
        self.waiting.push_back((member, id, command));
    }

    pub(super) fn step(&mut self, now: Timestamp, members: &mut [Member]) {
        for _ in 0..ENTRIES_A_STEP {
            let Some((member, id, command)) = self.waiting.pop_front() else {
                return;
            };
            let outcome = self.append(now, &command, members);
            members[member]
                .inbox
                .push_back(Event::Proposed { id, outcome });
        }
    }

    pub(super) fn append(
        &mut self,
        now: Timestamp,
        command: &Command,
        members: &mut [Member],
    ) -> ProposeOutcome {
        let envelope = Envelope {
            client: "fleet".to_owned(),
            sequence: self.index,
            actor: "fleet".to_owned(),
            format: COMMAND_FORMAT,
            command: serde_json::to_vec(command).expect("every command is JSON"),
            operation: None,
        };
        let response = self.apply(now, &envelope, members);
        ProposeOutcome::Answered {
            index: self.index,
            response: serde_json::from_slice(&response)
                .expect("the state answers a command in JSON"),
        }
    }

    fn apply(&mut self, now: Timestamp, envelope: &Envelope, members: &mut [Member]) -> Vec<u8> {
        self.index += 1;
        let entry = Stamped {
            stamped_ms: now.0,
            command: envelope.encode_to_vec(),
        };
        let applied = regraft_state::apply(&self.store, self.index, &entry.encode_to_vec());
        let applied = applied.expect("the state reads its own commands");
        for member in members {
            let (index, writes) = (self.index, applied.batch.writes.clone());
            member.inbox.push_back(Event::Replicated { index, writes });
        }
        self.store.write(applied.batch);
        applied.response
    }
}
