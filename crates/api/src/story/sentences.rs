//! The sentences of a story.

use super::actions::deed;
use crate::incident::IncidentDocument;
use crate::score::is_verified;
use crate::unresolved::Unresolved;
use crate::words::waiting;
use regraft_model::id::ClusterName;
use regraft_model::incident::{Approval, Class, Incident, OutcomeKind, Phase};
use regraft_model::plan::{Delivery, Plan};
use regraft_model::text::quoted;
use regraft_model::waiting::{awaits_effect, has_not_helped, is_blocked, is_silenced};
use regraft_model::{SignalClass, facts};
use regraft_remedy::account::{class_name, listed};
use std::collections::BTreeSet;

pub(super) fn title(incident: &Incident, clusters: &[ClusterName]) -> String {
    let (name, names) = (
        &incident.application,
        clusters.iter().map(ToString::to_string),
    );
    let place = match clusters {
        [] => name.to_string(),
        _ => format!("{name} in {}", listed(names)),
    };
    match incident.class {
        Class::Request(_) => format!("Manual rollback of {place}"),
        _ => {
            failover_title(incident).unwrap_or_else(|| format!("{place}: {}", class_name(incident)))
        }
    }
}

/// The title of a failover or of its end; none for other incidents. It names no application, because a failover covers many.
#[must_use]
pub fn failover_title(incident: &Incident) -> Option<String> {
    let lost = incident
        .signals
        .values()
        .flatten()
        .filter_map(|signal| facts::LOST.of(signal));
    let lost = BTreeSet::from_iter(lost.flatten());
    match incident.class.signal()? {
        SignalClass::Failover if lost.is_empty() => Some("Failover".to_owned()),
        SignalClass::Failover => Some(format!(
            "Failover after the loss of {}",
            listed(lost.into_iter())
        )),
        SignalClass::FailoverOver => Some("End of a failover".to_owned()),
        _ => None,
    }
}

pub(super) fn headline(document: &IncidentDocument) -> String {
    let incident = &document.incident;
    let is_over = document.unresolved.is_none()
        && !document.targets.is_empty()
        && matches!(incident.class, Class::Failure(_));
    let name = &incident.application;
    let outcome = incident.outcome.as_ref().map(|it| it.kind);
    let plan = incident.plan.as_ref();
    let unplanned = || (format!("repair {name}"), format!("repaired {name}"));
    let (to_do, done) = plan.map_or_else(unplanned, deed);
    let is_shadow = plan.is_some_and(|plan| plan.delivery == Delivery::Observe);
    let is_victim = incident.ended_for(regraft_remedy::ALREADY_PAGED);
    let has_tried = !incident.attempts.is_empty();
    let is_step_back = is_step_back(incident);
    match (incident.phase, outcome) {
        (_, Some(OutcomeKind::Verified | OutcomeKind::Unverified)) if incident.is_vetoed() => {
            format!("regraft {done}, and someone vetoed that")
        }
        _ if is_verified(incident) => format!("regraft {done}, and verified it"),
        (_, Some(OutcomeKind::Verified | OutcomeKind::Unverified)) => {
            format!("regraft {done}, but did not see the symptom end")
        }
        (_, Some(OutcomeKind::Recovered)) => format!("{name} no longer needs a repair"),
        (_, Some(OutcomeKind::Superseded)) if has_tried && incident.is_outage() => {
            format!("The rollback of {name} did not help, so regraft moved on to the next suspect")
        }
        (_, Some(OutcomeKind::Superseded)) if incident.committed.is_some() => {
            format!("regraft {done}, and a later change replaced the repair")
        }
        (_, Some(OutcomeKind::Superseded)) => {
            format!("A newer commit or incident has taken over from this incident of {name}")
        }
        (_, Some(OutcomeKind::Vetoed)) => format!("Someone vetoed the repair of {name}"),
        (_, Some(OutcomeKind::Escalated)) if is_over => {
            format!("regraft escalated the failure of {name}, which has since ended")
        }
        _ if incident.was_made_worse() => {
            match (is_step_back && incident.committed.is_some(), incident.phase) {
                (true, Phase::Ended) => {
                    format!("A repair made {name} worse, and regraft undid it")
                }
                (_, Phase::Proposed | Phase::Ended) => {
                    format!("A repair made {name} worse, and undoing it needs your attention")
                }
                _ => format!("A repair made {name} worse, and regraft is undoing it"),
            }
        }
        _ if awaits_effect(incident) => format!("regraft {done}, but that is not in effect yet"),
        (_, Some(OutcomeKind::Escalated)) if incident.committed.is_some() => {
            format!("regraft {done}, but it still needs attention")
        }
        (_, Some(OutcomeKind::Escalated)) if has_tried => {
            format!("No repair helped {name}, and it needs attention")
        }
        (_, Some(OutcomeKind::Escalated)) => format!("{name} needs attention"),
        (_, Some(OutcomeKind::Expired)) if is_victim => {
            format!("{name} is affected by the failure of another incident")
        }
        (_, Some(OutcomeKind::Expired)) if is_shadow => {
            format!("regraft would {to_do}, and nobody acted in time")
        }
        (_, Some(OutcomeKind::Expired)) => format!("regraft found no repair for {name} in time"),
        (Phase::Committed, None) if is_step_back => format!("regraft {done}, which did not help"),
        _ if has_not_helped(incident) => format!("regraft {done}, but that has not helped"),
        (Phase::Committed, None) if is_blocked(incident) => {
            format!("regraft {done}, but {name} is not healthy yet")
        }
        (Phase::Committed, None) => format!("regraft {done}, and is checking the result"),
        (_, None)
            if regraft_model::waiting::is_held_by_storm(incident) && !is_silenced(incident) =>
        {
            format!("The repair of {name} is paused, because many workloads are failing at once")
        }
        (Phase::Proposed, None) => format!("regraft proposes to {to_do}"),
        (_, None) if is_silenced(incident) => {
            format!("An Alertmanager silence pauses the repair of {name}")
        }
        (_, None) if is_shadow && !incident.is_approved() => {
            format!("regraft would {to_do}, but is in observe mode")
        }
        (Phase::Planned | Phase::Locked, None) if is_blocked(incident) => {
            format!("{name} is failing, and regraft is waiting to {to_do}")
        }
        (Phase::Planned | Phase::Locked, None) => format!("regraft is about to {to_do}"),
        (Phase::Open, None) if incident.request.is_some() => {
            format!("regraft is about to roll back {name}")
        }
        (Phase::Open, None) if is_blocked(incident) => {
            format!("{name} is failing, and regraft cannot repair it now")
        }
        (Phase::Open | Phase::Ended, None) if has_tried => {
            format!("regraft is trying the next repair for {name}")
        }
        (Phase::Open | Phase::Ended, None) => format!("regraft is investigating {name}"),
    }
}

/// Whether the newest plan undoes an earlier repair.
pub(super) fn is_step_back(incident: &Incident) -> bool {
    let plan = incident.plan.as_ref();
    !incident.attempts.is_empty() && plan.is_some_and(|plan| plan.action.remedy().is_none())
}

/// What follows the headline of an unresolved incident. An escalation says by itself that it is not over.
pub(super) fn since_the_end(document: &IncidentDocument) -> String {
    let incident = &document.incident;
    let origin = incident
        .outages()
        .next()
        .map(|(_, blame)| &blame.application);
    let name = origin.unwrap_or(&incident.application);
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    match (document.unresolved, incident.class) {
        _ if outcome == Some(OutcomeKind::Escalated) => String::new(),
        (Some(Unresolved::Failing), Class::Failure(_) | Class::Request(_)) => {
            format!("; {name} is still failing")
        }
        (Some(Unresolved::Failing), Class::Signal(_)) => "; the symptom continues".to_owned(),
        (Some(Unresolved::Unknown), _) => format!("; {name} may still be failing"),
        (None, _) => String::new(),
    }
}

pub(super) fn waits(incident: &Incident) -> String {
    match incident.waits_for.as_str() {
        "" if incident.is_open() => String::new(),
        // Only the view of one attempt has ended without an outcome.
        "" => incident
            .attempts
            .last()
            .map(|attempt| quoted(&attempt.result))
            .unwrap_or_default(),
        _ => format!("waits for {}", waiting(incident)),
    }
}

pub(super) fn decided_by(document: &IncidentDocument, plan: &Plan) -> String {
    let incident = &document.incident;
    let pull = document.pull_request.as_ref();
    match (&incident.approval, plan.delivery, &incident.committed) {
        (Some(approval), ..)
            if incident
                .request
                .as_ref()
                .is_some_and(|request| request.actor == approval.actor) =>
        {
            format!("{} asked for it.", quoted(&approval.actor))
        }
        (Some(approval), ..)
            if approval.actor == Approval::TIMEOUT && approval.diff_hash == plan.diff_hash =>
        {
            "Nobody answered the proposal in time, so the policy allowed regraft to commit it."
                .to_owned()
        }
        (Some(approval), ..) if incident.is_approved() && !approval.is_by_merge() => {
            match incident.is_open() || incident.committed.is_some() {
                true => format!("{} approved it.", quoted(&approval.actor)),
                false => format!(
                    "{} approved it, but regraft did not commit it.",
                    quoted(&approval.actor)
                ),
            }
        }
        (_, Delivery::Propose, Some(_)) => match pull.and_then(|pull| pull.merged_by.as_deref()) {
            Some(merger) => format!("{} merged the proposal.", quoted(merger)),
            // The files cannot tell a squashed proposal from somebody's own fix.
            None => "Someone merged the proposal, or committed the same change.".to_owned(),
        },
        (_, Delivery::Propose, None) => "regraft asked for approval.".to_owned(),
        (_, Delivery::Observe, _) => "regraft commits nothing in `observe` mode.".to_owned(),
        (_, Delivery::Push, _) => format!(
            "regraft (member {}) decided by itself, in `{}` mode.",
            incident.executor, plan.mode
        ),
    }
}

/// How to reject a repair. Reverting a repair that works brings the failure back, so the sentence says so.
pub(super) fn forbid(document: &IncidentDocument) -> String {
    let veto = format!("`regraft veto {} --reason WHY`", document.incident.id);
    match (&document.veto, &document.incident.committed) {
        (Some(veto), _) => format!("{} vetoed this repair.", quoted(&veto.by)),
        (None, Some(commit)) => format!(
            "{veto} keeps commit {}, and stops regraft from making this repair again. Reverting the commit is a veto too, \
             but may bring the problem back.",
            commit.short()
        ),
        (None, None) => format!("{veto} rejects this repair."),
    }
}
