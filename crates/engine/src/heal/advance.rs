//! Proposes the next step of an incident, and tells people about it.

use super::review::APPROVAL_BLOCKED;
use super::{can_page, intent, is_blocked, ladder, operation, propose};
use crate::Engine;
use crate::effect::{Effect, Level, say};
use regraft_model::config::Mode;
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::signal::SignalClass;
use regraft_model::time::Timestamp;
use regraft_remedy::STORM_HOLD;
use regraft_state::command::{Command, STATUS_FORMAT, Transition};

impl Engine {
    /// Proposes a transition, and tells people when it is the end or when it waits for their word.
    pub(crate) fn advance(
        &mut self,
        now: Timestamp,
        incident: &Incident,
        transition: Transition,
        effects: &mut Vec<Effect>,
    ) {
        let mut transition = operation::quietly(incident, transition);
        if let Transition::End {
            outcome: OutcomeKind::Escalated,
            message,
            ..
        } = &mut transition
        {
            let standing = ladder::not_taken_back(incident).into_iter();
            for told in standing.chain(self.told_by_metrics(now, incident)) {
                message.push_str("; ");
                message.push_str(&told);
            }
        }
        let is_quiet = incident.class.signal().is_some_and(SignalClass::is_quiet);
        if let Transition::End {
            outcome, message, ..
        } = &transition
        {
            let application = self.application(&incident.application);
            let observes = application.is_some_and(|it| it.mode == Mode::Observe);
            let level = match (outcome, observes || is_quiet) {
                // An application that only observes wakes nobody.
                (OutcomeKind::Escalated, true) => Level::Warning,
                (OutcomeKind::Escalated, false) => Level::Page,
                (OutcomeKind::Unverified, _) => Level::Warning,
                _ => Level::Info,
            };
            let told = format!("{outcome}: {message}");
            say(effects, level, incident.id.as_str(), told);
        }
        if let Transition::Propose {
            plan,
            pushed_to,
            deadline,
            ..
        } = &transition
        {
            let mut told = propose::told(incident, plan, pushed_to, *deadline);
            if self.proceeds(incident, plan) {
                told.push_str("; without an answer, regraft then commits it");
            }
            let level = if is_quiet { Level::Info } else { Level::Page };
            say(effects, level, incident.id.as_str(), told);
        }
        self.page_if_blocked(incident, &transition, effects);
        // Older members cannot read this outcome. Its message and its hindsight still say what regraft saw.
        if let Transition::End { outcome, .. } = &mut transition
            && *outcome == OutcomeKind::Unverified
            && self.view.format < STATUS_FORMAT
        {
            *outcome = OutcomeKind::Verified;
        }
        let command = Command::Advance {
            incident: incident.id.clone(),
            fence: incident.executor_fence,
            transition: Box::new(transition),
        };
        self.propose(now, intent(incident), command, effects);
    }

    /// Pages once when an incident stays open, but cannot go on.
    fn page_if_blocked(
        &self,
        incident: &Incident,
        transition: &Transition,
        effects: &mut Vec<Effect>,
    ) {
        let Transition::Wait {
            reason, message, ..
        } = transition
        else {
            return;
        };
        let blocks = reason == STORM_HOLD || reason == APPROVAL_BLOCKED;
        if !blocks || is_blocked(incident) || !can_page(incident) {
            return;
        }
        let level = match self
            .application(&incident.application)
            .map(|found| found.mode)
        {
            Some(Mode::Observe) => Level::Warning,
            _ => Level::Page,
        };
        let mut page = format!("Blocked: the repair waits for {message}");
        if let Some(standing) = ladder::not_taken_back(incident) {
            page = format!("{page}; {standing}");
        }
        say(effects, level, incident.id.as_str(), page);
    }
}
