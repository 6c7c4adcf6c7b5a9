//! The real replicated state in memory. It applies each command at once.

use super::{World, target};
use prost::Message as _;
use regraft_engine::{Effect, Event, ProposeOutcome};
use regraft_model::{Fence, MemberId, TargetKey, Timestamp};
use regraft_state::command::{COMMAND_FORMAT, Command, Envelope, NEWEST_FORMAT, Response, Stamped};
use regraft_state::operation::{Operation, RaiseFormat, Request};
use regraft_state::record::AuditEntry;
use regraft_state::store::{Memory, Write};
use regraft_state::{audit, memo, view};

/// More proposals than any test needs: an engine that reaches this proposes without end.
const MAX_PROPOSALS: usize = 5000;

#[derive(Default)]
pub(crate) struct ReplicatedState {
    pub(crate) store: Memory,
    pub(crate) index: u64,
    /// How far the clock that stamps entries is behind the member's.
    pub(crate) clock_lag_ms: i64,
    /// If set, every proposal gets this answer and is not applied.
    pub(crate) refusal: Option<ProposeOutcome>,
    /// If set, statuses get lost on their way, and all other proposals arrive.
    pub(crate) loses_reports: bool,
    /// The engine's proposals since its start.
    pub(crate) proposed: Vec<Command>,
}

impl ReplicatedState {
    /// Applies a command as the bytes of a log entry.
    pub(crate) fn apply(&mut self, command: &Command, now: Timestamp) -> (Response, Vec<Write>) {
        let envelope = Envelope {
            client: "test".to_owned(),
            sequence: self.index + 1,
            actor: "test".to_owned(),
            format: COMMAND_FORMAT,
            command: serde_json::to_vec(command).unwrap(),
            operation: None,
        };
        let (response, writes) = self.append(&envelope, now);
        (serde_json::from_slice(&response).unwrap(), writes)
    }

    /// The revision that the next write of a memo has to name.
    pub(crate) fn memo_revision(&self, key: &str) -> Option<Fence> {
        Some(memo::get(&self.store, key).unwrap()?.revision)
    }

    pub(crate) fn newest_audit(&self) -> AuditEntry {
        view::audit(&self.store).unwrap().pop().unwrap()
    }

    pub(super) fn answer(&mut self, effect: &Effect, now: Timestamp) -> Vec<Event> {
        match effect {
            &Effect::Propose { id, ref command } => {
                self.proposed.push(Command::clone(command));
                assert!(self.proposed.len() < MAX_PROPOSALS, "{command:?}");
                if let Some(outcome) = self.refusal.clone() {
                    return vec![Event::Proposed { id, outcome }];
                }
                if self.loses_reports && matches!(**command, Command::Report { .. }) {
                    let outcome = ProposeOutcome::Unknown("the request timed out".to_owned());
                    return vec![Event::Proposed { id, outcome }];
                }
                let (response, writes) = self.apply(command, now);
                let index = self.index;
                let outcome = ProposeOutcome::Answered { index, response };
                vec![self.replicated(writes), Event::Proposed { id, outcome }]
            }
            Effect::Recall {
                target, workload, ..
            } => vec![Event::Recalled {
                told: view::baselines(&self.store, &target.application, &workload.name).unwrap(),
                target: target.clone(),
                workload: workload.clone(),
            }],
            _ => Vec::new(),
        }
    }

    /// The first event of a new engine.
    pub(super) fn snapshot(&self) -> Event {
        Event::Restored {
            index: self.index,
            pairs: self.store.0.clone().into_iter().collect(),
        }
    }

    pub(super) fn note_restore(&mut self, now: Timestamp) {
        self.index += 1;
        let note = audit::note_restore(&self.store, self.index, now, String::new());
        self.store.write(note.unwrap());
    }

    fn append(&mut self, envelope: &Envelope, now: Timestamp) -> (Vec<u8>, Vec<Write>) {
        self.index += 1;
        let entry = Stamped {
            stamped_ms: now.0 - self.clock_lag_ms,
            command: envelope.encode_to_vec(),
        };
        let applied =
            regraft_state::apply(&self.store, self.index, &entry.encode_to_vec()).unwrap();
        let writes = applied.batch.writes.clone();
        self.store.write(applied.batch);
        (applied.response, writes)
    }

    fn replicated(&self, writes: Vec<Write>) -> Event {
        let index = self.index;
        Event::Replicated { index, writes }
    }
}

impl World {
    /// Applies the command of a person or another member.
    pub(crate) fn replicate(&mut self, command: &Command) -> Vec<Effect> {
        let (_, writes) = self.state.apply(command, Timestamp(self.now));
        self.send(self.state.replicated(writes))
    }

    /// Records that every member reads the newest format.
    pub(crate) fn raise_format(&mut self) -> Vec<Effect> {
        self.raise_format_to(NEWEST_FORMAT)
    }

    pub(crate) fn raise_format_to(&mut self, format: u32) -> Vec<Effect> {
        let operation = Operation {
            request: Some(Request::RaiseFormat(RaiseFormat { format })),
            ..Operation::default()
        };
        let envelope = Envelope::of_operation("test", operation);
        let (_, writes) = self.state.append(&envelope, Timestamp(self.now));
        self.send(self.state.replicated(writes))
    }

    /// Gives `web` in `eu` to a member.
    pub(crate) fn assign(&mut self, member: u64) -> Vec<Effect> {
        self.assign_target(target(), member)
    }

    pub(crate) fn assign_target(&mut self, target: TargetKey, member: u64) -> Vec<Effect> {
        self.replicate(&Command::Assign {
            after: self.view().spread,
            grants: vec![(target, MemberId(member))],
            revoked: vec![],
        })
    }
}
