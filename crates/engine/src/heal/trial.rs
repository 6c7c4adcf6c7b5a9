//! Asks the edge for the trial builds that a decision needs, and keeps them while the head stays.

use super::{DECIDE_AGAIN_MS, Remediation, Step, wait};
use crate::{Effect, Outbox};
use regraft_model::git::History;
use regraft_model::{Edit, Revision, Timestamp};
use regraft_remedy::{Trial, TrialRequest, Trials, diff_hash};
use regraft_state::command::Transition;

/// Most trials kept for an incident: the guesses for several workloads. Each holds the objects of a build.
const MAX_TRIALS: usize = 128;
/// Pause before an unanswered trial is asked for again, and after too many. A trial may build many applications.
const TRY_LATER_MS: i64 = 60_000;

static NONE_YET: Trials = Trials::new();

/// The trials of one incident.
#[derive(Debug, Default)]
pub(super) struct Tried {
    /// The head under their edits.
    parent: Revision,
    trials: Trials,
    /// No other trial is asked for before this moment, unless an answer comes.
    ask_at: Timestamp,
    /// Why the last one failed.
    failure: Option<String>,
}

impl Remediation {
    /// The trials on the tip of a history; none if a decision needs none.
    pub(super) fn trials(&self, step: &Step<'_>, history: &History) -> Option<&Trials> {
        if self.tried.parent == history.to {
            return Some(&self.tried.trials);
        }
        let snapshot = step
            .sources
            .tracked
            .get(&step.incident.repository)?
            .snapshot
            .as_ref()?;
        (!snapshot.built.is_empty()).then_some(&NONE_YET)
    }

    /// Asks for one trial at a time.
    pub(super) fn try_out(&mut self, step: &mut Step<'_>, edits: Vec<Edit>) -> Option<Transition> {
        let (now, incident, application) = (step.now, step.incident, step.application);
        let parent = step.head()?;
        let fleet = &step.sources.effective.get(&incident.repository)?.fleet;
        let tried = &mut self.tried;
        if tried.parent != parent {
            *tried = Tried {
                parent: parent.clone(),
                ..Tried::default()
            };
        }
        if now < tried.ask_at {
            let message = format!("the repair cannot be built: {}", tried.failure.as_ref()?);
            return wait(step, message, vec![]);
        }
        tried.ask_at = Timestamp(now.0 + TRY_LATER_MS);
        if tried.trials.len() >= MAX_TRIALS {
            tried.trials.clear();
            tried.failure = Some(format!("none of {MAX_TRIALS} edits gave the wanted result"));
            return None;
        }
        let others = fleet
            .applications
            .values()
            .filter(|it| it.name != application.name);
        let request = TrialRequest {
            application: application.clone(),
            others: others.cloned().collect(),
            parent,
            edits,
        };
        step.out.push(Effect::Try {
            incident: incident.id.clone(),
            request: Box::new(request),
        });
        None
    }

    pub(crate) fn tried(
        &mut self,
        now: Timestamp,
        request: &TrialRequest,
        outcome: Result<Box<Trial>, String>,
        out: &mut Outbox,
    ) {
        if self.tried.parent != request.parent {
            return;
        }
        let tried = &mut self.tried;
        (tried.ask_at, tried.failure) = match outcome {
            Ok(trial) => {
                tried.trials.insert(diff_hash(&request.edits), *trial);
                (now, None)
            }
            Err(reason) => (Timestamp(now.0 + DECIDE_AGAIN_MS), Some(reason)),
        };
        self.decide_at = now;
        out.queue.resync = true;
    }
}
