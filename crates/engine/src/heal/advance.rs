//! Proposes the next step of an incident, and notifies people about it.

use super::{intent, ladder, operation, page};
use crate::{Facts, Outbox, compat};
use regraft_model::Incident;
use regraft_model::details::Detail;
use regraft_model::incident::OutcomeKind;
use regraft_remedy::account;
use regraft_state::command::{Command, Transition};
use regraft_state::compat::Feature;

/// Proposes a transition, and notifies people if it ends the incident or needs their approval.
pub(crate) fn advance(
    facts: Facts<'_>,
    incident: &Incident,
    transition: Transition,
    detail: Option<Detail>,
    out: &mut Outbox,
) {
    let mut transition = operation::mute_cleanup(incident, transition);
    if let Transition::End {
        outcome: OutcomeKind::Escalated,
        message,
        ..
    } = &mut transition
    {
        let unreverted = ladder::unreverted_rung(incident).into_iter();
        for text in unreverted.chain(facts.metrics.explain(
            facts.state,
            facts.sources,
            facts.now,
            incident,
        )) {
            message.push_str("; ");
            message.push_str(&text);
        }
    }
    page::announce(facts, incident, &transition, out);
    if matches!(
        transition,
        Transition::Propose { .. }
            | Transition::End {
                outcome: OutcomeKind::Escalated,
                ..
            }
    ) {
        crate::logs::show_templates(facts, incident, out);
    }
    compat::downgrade_outcome(facts.state, &mut transition);
    let command = Command::Advance {
        incident: incident.id.clone(),
        fence: incident.executor_fence,
        transition: Box::new(transition),
        detail: detail.filter(|detail| compat::knows_detail(facts.state, incident, detail)),
        failing_requests: account::failing_requests(incident, &facts.state.statuses)
            .filter(|_| facts.state.supports(Feature::Intent))
            .map(Box::new),
    };
    out.propose(facts.now, intent(incident), command);
}
