//! Sends acts, one request of a target at a time, and backs off for each act on its own.

use crate::fleet::TrackedBranch;
use crate::queue::backoff_ms;
use crate::{Effect, Level, Outbox, Target};
use regraft_model::apply::{Act, ActOutcome, ActRequest, ApplyFailure};
use regraft_model::finding::TargetStatus;
use regraft_model::operation::Stage;
use regraft_model::{Application, ObjectKey, Timestamp};
use std::collections::BTreeMap;

/// Most acts in one request.
const MAX_ACTS: usize = 10;
/// First pause before an act is sent again, doubled each time.
const FIRST_PAUSE_MS: i64 = 1000;
/// Longest pause: a budget that allows the next eviction is used within this time.
const MAX_PAUSE_MS: i64 = 15_000;
/// The timeout of a request. The effect runner gives up sooner.
const REQUEST_TIMEOUT_MS: i64 = 90_000;

/// A member's memory of a target's operations. All of it can be lost.
#[derive(Debug, Default)]
pub(crate) struct OperationRunner {
    sent: Option<Sent>,
    /// By operation.
    records: BTreeMap<String, Record>,
}

#[derive(Debug)]
struct Sent {
    number: u64,
    at: Timestamp,
    operation: String,
    stage: Stage,
    acts: Vec<ActKey>,
}

/// The answers in the current stage of one operation.
#[derive(Debug)]
struct Record {
    stage: Stage,
    tries: BTreeMap<ActKey, Attempts>,
}

type ActKey = (&'static str, ObjectKey);

#[derive(Debug, Default)]
struct Attempts {
    count: u32,
    again_at: Timestamp,
    failure: Option<ApplyFailure>,
}

impl OperationRunner {
    pub(crate) fn is_acting(&self) -> bool {
        self.sent.is_some()
    }

    /// The request under way was stopped.
    pub(crate) fn stop(&mut self) {
        self.sent = None;
    }

    /// The connection or the clock has changed: earlier answers and pauses mean nothing.
    pub(crate) fn interrupt(&mut self) {
        self.sent = None;
        self.records
            .values_mut()
            .for_each(|record| record.tries.clear());
    }

    /// The last answer to an act in the current stage.
    pub(super) fn result(&self, operation: &str, act: &Act) -> Option<Result<(), &ApplyFailure>> {
        let tried = self.records.get(operation)?.tries.get(&key_of(act))?;
        Some(tried.failure.as_ref().map_or(Ok(()), Err))
    }

    /// Follows the replicated stages, and logs each change.
    pub(super) fn track_stages(&mut self, status: &TargetStatus, out: &mut Outbox) {
        self.records
            .retain(|name, _| status.operations.contains_key(name));
        for (name, progress) in &status.operations {
            let stage = progress.stage;
            let known = self.records.get(name).map(|record| record.stage);
            if known == Some(stage) {
                continue;
            }
            let tries = BTreeMap::new();
            self.records.insert(name.clone(), Record { stage, tries });
            let level = match stage {
                Stage::Failed | Stage::Expired => Level::Warning,
                _ => Level::Info,
            };
            let message = format!("operation {name} is {stage}: {}", progress.message);
            out.log(level, &status.key.to_string(), message);
        }
    }

    fn is_due(&self, now: Timestamp, operation: &str, act: &Act) -> bool {
        let record = self.records.get(operation);
        let tried = record.and_then(|record| record.tries.get(&key_of(act)));
        tried.is_none_or(|tried| tried.again_at <= now)
    }

    /// Sends the acts of the first operation that has some due.
    pub(super) fn send_acts(
        &mut self,
        target: Target<'_>,
        mut request: ActRequest,
        due: Vec<(String, Stage, Vec<Act>)>,
        out: &mut Outbox,
    ) {
        let sent = self.sent.as_ref();
        if sent.is_some_and(|sent| target.now.millis_since(sent.at) < REQUEST_TIMEOUT_MS)
            || !target.state.is_confirmed(target.now)
        {
            return;
        }
        for (operation, stage, mut acts) in due {
            acts.retain(|act| self.is_due(target.now, &operation, act));
            acts.truncate(MAX_ACTS);
            if acts.is_empty() {
                continue;
            }
            let number = out.next_request();
            self.sent = Some(Sent {
                number,
                at: target.now,
                operation: operation.clone(),
                stage,
                acts: acts.iter().map(key_of).collect(),
            });
            (request.number, request.operation, request.acts) = (number, operation, acts);
            return out.push(Effect::Act(Box::new(request)));
        }
    }

    pub(crate) fn acted(&mut self, now: Timestamp, outcome: &ActOutcome, out: &mut Outbox) {
        let Some(sent) = self.sent.take_if(|sent| sent.number == outcome.number) else {
            return;
        };
        out.queue.targets.insert(outcome.target.clone());
        let record = self.records.get_mut(&sent.operation);
        let Some(record) = record.filter(|record| record.stage == sent.stage) else {
            return;
        };
        for act in sent.acts {
            let mut failures = outcome.failures.iter();
            let failure =
                failures.find(|failure| failure.key.as_ref().is_none_or(|key| *key == act.1));
            let tried = record.tries.entry(act).or_default();
            // After a success too: the watch needs a moment to show it.
            tried.count = tried.count.saturating_add(1);
            tried.again_at =
                Timestamp(now.0 + backoff_ms(tried.count, FIRST_PAUSE_MS, MAX_PAUSE_MS));
            tried.failure = failure.cloned();
        }
    }
}

/// A request of a target, still without acts.
pub(super) fn request_for(
    target: Target<'_>,
    status: &TargetStatus,
    application: &Application,
    tracked: &TrackedBranch,
) -> ActRequest {
    ActRequest {
        target: status.key.clone(),
        revision: tracked.revision().cloned().unwrap_or_default(),
        installation: target.state.installation.clone().unwrap_or_default(),
        access: application.access.clone(),
        ..ActRequest::default()
    }
}

fn key_of(act: &Act) -> ActKey {
    (act.verb(), act.key())
}
