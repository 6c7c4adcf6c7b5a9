//! Records each decision that advances an incident, and grades a plan if its outcome alone does not.
//!
//! Guarantees: neither changes a decision. A committed repair of a signal gets a note, because versions before format 4 called
//! it Verified without a check.

use super::signals::is_still_firing;
use super::{Remediation, Step};
use crate::{Effect, Feature};
use regraft_model::git::History;
use regraft_model::incident::{Grade, Hindsight, OutcomeKind};
use regraft_model::{Phase, Plan};
use regraft_remedy::{Decided, Record, done_by_hand};
use regraft_state::command::{Note, Transition};

impl Remediation {
    /// The transition, or the note that has to come before it.
    pub(super) fn record_outcome(
        &mut self,
        step: &mut Step<'_>,
        transition: Transition,
    ) -> Transition {
        if let Some(record) = self.record(step, &transition) {
            step.out.push(Effect::Record(Box::new(record)));
        }
        let hindsight = self.hindsight(step, &transition);
        match hindsight.filter(|new| step.incident.hindsight.as_ref() != Some(new)) {
            Some(hindsight) => Transition::Note(Note::Hindsight(hindsight)),
            None => transition,
        }
    }

    /// Repeats the decision that led to the transition: the same case gives the same decision.
    fn record(&mut self, step: &Step<'_>, transition: &Transition) -> Option<Record> {
        let escalated_for = self.decisions.escalated_for.take();
        let escalation = match transition {
            // A record holds the case of one application.
            _ if step.incident.class.is_failover() => return None,
            Transition::Plan { .. } | Transition::Wait { plan: Some(_), .. } => None,
            Transition::End {
                outcome: OutcomeKind::Escalated,
                ..
            } if matches!(step.incident.phase, Phase::Open | Phase::Proposed) => {
                // A deadline escalates too, without a decision.
                Some(escalated_for?)
            }
            _ => return None,
        };
        let record = self.with_case(step, self.history_at_head(step)?, Record::of)?;
        let is_followed = match (&record.decided, escalation) {
            (Decided::Plan(_), None) => true,
            (Decided::Escalation { reason, .. }, Some(followed)) => *reason == followed,
            _ => false,
        };
        is_followed.then_some(record)
    }

    /// How the newest plan turned out, if its incident ends now.
    fn hindsight(&self, step: &Step<'_>, transition: &Transition) -> Option<Hindsight> {
        let incident = step.incident;
        let Transition::End { outcome, .. } = transition else {
            return None;
        };
        if !step.state.supports(Feature::Notes) {
            return None;
        }
        if incident.committed.is_some() {
            return super::verify::Verifier::new(step)?.grade(*outcome);
        }
        let ends_without_repair =
            matches!(outcome, OutcomeKind::Recovered | OutcomeKind::Superseded);
        let plan = incident.plan.as_ref().filter(|_| ends_without_repair)?;
        let (grade, message) = match self.by_hand(step, plan) {
            Some(message) => (Grade::Right, message),
            None if *outcome == OutcomeKind::Recovered && step.is_untouched() => (
                Grade::Wrong,
                "the symptom passed without a commit".to_owned(),
            ),
            // Only an earlier note has to be corrected.
            None if incident.hindsight.is_none() => return None,
            None => (
                Grade::Unknown,
                "the incident ended before the repair was committed, so regraft cannot tell whether it would have helped".to_owned(),
            ),
        };
        Some(Hindsight { grade, message })
    }

    fn by_hand(&self, step: &Step<'_>, plan: &Plan) -> Option<String> {
        let fleet = &step.sources.effective.get(&step.incident.repository)?.fleet;
        let history = self.history_at_head(step)?;
        done_by_hand(plan, step.application, fleet, history)
    }

    fn history_at_head(&self, step: &Step<'_>) -> Option<&History> {
        let history = self.reader.history.as_ref()?;
        (history.to == step.head()?).then_some(history)
    }
}

impl Step<'_> {
    /// Whether the symptom ended without a change in Git. A proposal that yields to another repair still has its signal.
    fn is_untouched(&self) -> bool {
        let incident = self.incident;
        incident.class.signal().is_none_or(|class| {
            is_still_firing(self.state, self.now, incident, class) == Some(false)
                && self.head_tree().as_ref() == Some(&incident.suspect_tree)
        })
    }
}
