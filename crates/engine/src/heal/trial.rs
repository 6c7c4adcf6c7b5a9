//! Asks the edge for the trial builds that a decision needs, and keeps them while the head stays.

use super::{DECIDE_AGAIN_MS, Step, wait};
use crate::Engine;
use crate::effect::Effect;
use regraft_model::git::History;
use regraft_model::{Edit, IncidentId, Revision, Timestamp};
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

impl Engine {
    /// The trials on the tip of a history; none if a decision needs none.
    pub(super) fn trials(&self, step: &Step<'_>, history: &History) -> Option<&Trials> {
        let tried = self.cases.get(&step.incident.id).map(|it| &it.tried);
        if let Some(tried) = tried.filter(|it| it.parent == history.to) {
            return Some(&tried.trials);
        }
        let snapshot = self
            .tracked
            .get(&step.incident.repository)?
            .snapshot
            .as_ref()?;
        (!snapshot.built.is_empty()).then_some(&NONE_YET)
    }

    /// Asks for one trial at a time.
    pub(super) fn try_out(&mut self, step: &mut Step<'_>, edits: Vec<Edit>) -> Option<Transition> {
        let (now, incident, application) = (step.now, step.incident, step.application);
        let parent = self.head_of(incident)?;
        let fleet = &self.effective.get(&incident.repository)?.fleet;
        let tried = &mut self.cases.get_mut(&incident.id)?.tried;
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
        step.effects.push(Effect::Try {
            incident: incident.id.clone(),
            request: Box::new(request),
        });
        None
    }

    pub(crate) fn tried(
        &mut self,
        now: Timestamp,
        id: &IncidentId,
        request: &TrialRequest,
        outcome: Result<Box<Trial>, String>,
    ) {
        let memory = self.cases.get_mut(id);
        let Some(memory) = memory.filter(|it| it.tried.parent == request.parent) else {
            return;
        };
        let tried = &mut memory.tried;
        (tried.ask_at, tried.failure) = match outcome {
            Ok(trial) => {
                tried.trials.insert(diff_hash(&request.edits), *trial);
                (now, None)
            }
            Err(reason) => (Timestamp(now.0 + DECIDE_AGAIN_MS), Some(reason)),
        };
        memory.decide_at = now;
        self.dirty.everything = true;
    }
}
