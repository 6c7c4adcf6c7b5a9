//! The sentences of a story.

use super::actions::deed;
use super::{Causes, Observation};
use crate::incident::{CommitDocument, IncidentDocument};
use crate::score::is_verified;
use crate::unresolved::Unresolved;
use crate::words::waiting;
use regraft_model::Cause;
use regraft_model::FailureClass;
use regraft_model::id::ClusterName;
use regraft_model::incident::{Approval, Class, Incident, OutcomeKind, Phase};
use regraft_model::plan::{Answer, Guard};
use regraft_model::plan::{Delivery, Plan};
use regraft_model::text::quoted;
use regraft_model::waiting::{awaits_effect, is_blocked, is_silenced};
use std::collections::BTreeSet;

/// Most names in a sentence.
const NAMES_MAX: usize = 3;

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
        class => format!("{place}: {class}"),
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
    let is_step_back = has_tried && plan.is_some_and(|it| it.action.remedy().is_none());
    match (incident.phase, outcome) {
        (_, Some(OutcomeKind::Verified | OutcomeKind::Unverified)) if incident.is_vetoed() => {
            format!("regraft {done}, and a person vetoed that")
        }
        _ if is_verified(incident) => format!("regraft {done}, and verified it"),
        (_, Some(OutcomeKind::Verified | OutcomeKind::Unverified)) => {
            format!("regraft {done}, but did not see the symptom end")
        }
        (_, Some(OutcomeKind::Recovered)) => format!("{name} needs no repair any more"),
        (_, Some(OutcomeKind::Superseded)) if has_tried && incident.is_outage() => {
            format!("The rollback of {name} did not help, and regraft went on to the next suspect")
        }
        (_, Some(OutcomeKind::Superseded)) if incident.committed.is_some() => {
            format!("regraft {done}, and a later change took its place")
        }
        (_, Some(OutcomeKind::Superseded)) => {
            format!("A newer commit or incident took the place of the repair of {name}")
        }
        (_, Some(OutcomeKind::Vetoed)) => format!("A person vetoed the repair of {name}"),
        (_, Some(OutcomeKind::Escalated)) if is_over => {
            format!("{name} needed a person, and that failure is over")
        }
        _ if incident.was_made_worse() => {
            match (is_step_back && incident.committed.is_some(), incident.phase) {
                (true, Phase::Ended) => {
                    format!("A repair made {name} worse, and regraft took it back")
                }
                (_, Phase::Proposed | Phase::Ended) => {
                    format!("A repair made {name} worse, and its take-back needs a person")
                }
                _ => format!("A repair made {name} worse, and regraft is taking it back"),
            }
        }
        _ if awaits_effect(incident) => format!("regraft {done}, but that is not in effect yet"),
        (_, Some(OutcomeKind::Escalated)) if incident.committed.is_some() => {
            format!("regraft {done}, but it needs a person")
        }
        (_, Some(OutcomeKind::Escalated)) if has_tried => {
            format!("No repair helped {name}, and it needs a person")
        }
        (_, Some(OutcomeKind::Escalated)) => format!("{name} needs a person"),
        (_, Some(OutcomeKind::Expired)) if is_victim => {
            format!("{name} is affected by another incident, which has already paged")
        }
        (_, Some(OutcomeKind::Expired)) if is_shadow => {
            format!("regraft would {to_do}, and nobody acted in time")
        }
        (_, Some(OutcomeKind::Expired)) => format!("regraft found no repair for {name} in time"),
        (Phase::Committed, None) if is_step_back => format!("regraft {done}, which did not help"),
        (Phase::Committed, None) if is_blocked(incident) => {
            format!("regraft {done}, but {name} is not well yet")
        }
        (Phase::Committed, None) => format!("regraft {done}, and is checking the result"),
        (_, None)
            if regraft_model::waiting::is_held_by_storm(incident) && !is_silenced(incident) =>
        {
            format!("The repair of {name} is paused, because many workloads fail at once")
        }
        (Phase::Proposed, None) => format!("regraft proposes to {to_do}"),
        (_, None) if is_silenced(incident) => {
            format!("An Alertmanager silence pauses the repair of {name}")
        }
        (_, None) if is_shadow && !incident.is_approved() => {
            format!("regraft would {to_do}, but only observes")
        }
        (Phase::Planned | Phase::Locked, None) => format!("regraft is about to {to_do}"),
        (Phase::Open, None) if incident.request.is_some() => {
            format!("regraft is about to roll back {name}")
        }
        (Phase::Open, None) if is_blocked(incident) => {
            format!("{name} fails, and regraft cannot repair it now")
        }
        (Phase::Open | Phase::Ended, None) if has_tried => {
            format!("regraft goes on to the next step for {name}")
        }
        (Phase::Open | Phase::Ended, None) => format!("regraft investigates {name}"),
    }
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
            format!("; {name} still fails")
        }
        (Some(Unresolved::Failing), Class::Signal(_)) => "; the symptom goes on".to_owned(),
        (Some(Unresolved::Unknown), _) => format!("; {name} may still fail"),
        (None, _) => String::new(),
    }
}

pub(super) fn why(
    seen: &[Observation],
    suspects: &[CommitDocument],
    causes: Option<&Causes>,
    incident: &Incident,
) -> String {
    let plan = incident.plan.as_ref();
    let measured = incident
        .outages()
        .find(|(_, blame)| blame.impact.size.0 > 0);
    let impact = measured
        .map(|(_, blame)| format!("{}: {}. ", blame.origin.name, blame.impact.evidence))
        .or_else(|| lost_pods(incident))
        .unwrap_or_default();
    let is_hook = incident.ended_for(regraft_remedy::HOOK_FAILED);
    let fault = seen.first().map(|first| {
        let alike = || seen.iter().filter(|it| it.class == first.class);
        let workloads: BTreeSet<_> = alike().map(|it| it.workload.name.clone()).collect();
        let clusters: BTreeSet<_> = alike().map(|it| it.cluster.to_string()).collect();
        match (first.class, first.evidence.first()) {
            (Class::Signal(_), Some(evidence)) => {
                let evidence = evidence.trim_end_matches('.');
                let others = alike().filter(|other| other.workload == first.workload);
                let others = others
                    .map(|other| &other.cluster)
                    .filter(|cluster| **cluster != first.cluster);
                let others = BTreeSet::from_iter(others.map(ToString::to_string));
                let also = if others.is_empty() {
                    String::new()
                } else {
                    format!(
                        " It has the same symptom in {}.",
                        listed(others.into_iter())
                    )
                };
                format!(
                    "{} in {}: {evidence}.{also}",
                    first.workload.name, first.cluster
                )
            }
            // It may still be running.
            _ if is_hook => format!(
                "A hook of {} holds the release up in {}.",
                incident.application,
                listed(clusters.into_iter())
            ),
            // The workload may only be the queue's exporter.
            (Class::Failure(FailureClass::StalledWork), _) => format!(
                "{} showed stalled work in {}.",
                listed(workloads.into_iter()),
                listed(clusters.into_iter())
            ),
            (class, _) => format!(
                "{impact}{} failed with {class} in {}.",
                listed(workloads.into_iter()),
                listed(clusters.into_iter())
            ),
        }
    });
    let blame = match suspects {
        [] => None,
        [one] => Some(format!("The suspect is commit {}.", commit(one))),
        _ => Some(format!(
            "The suspects are the commits {}.",
            listed(suspects.iter().map(commit))
        )),
    };
    // The suspects say more than the word `change`.
    let cause = causes.filter(|it| it.cause != Cause::Change && blame.is_none());
    let cause = cause.filter(|causes| !is_hook || causes.cause != Cause::Unknown);
    let cause = cause.map(|it| it.summary.clone());
    let hooks = plan.and_then(regraft_remedy::hooks_not_undone);
    let notes = plan.and_then(regraft_remedy::notes);
    let mut guards = plan.into_iter().flat_map(|plan| &plan.guards);
    let held =
        guards.find(|result| result.guard != Guard::Mode && result.answer == Answer::Propose);
    let held = held.map(|result| {
        let is_pending = incident.is_open() && incident.committed.is_none();
        let need = match (result.guard.is_limit(), is_pending) {
            (true, true) => "waits for its turn, or for an approval",
            (true, false) => "had to wait",
            (false, true) => "needs a person",
            (false, false) => "needed a person",
        };
        format!("The repair {need}: {}.", result.message)
    });
    let sentences = [fault, blame, cause, hooks, notes, held]
        .into_iter()
        .flatten();
    sentences.collect::<Vec<_>>().join(" ")
}

/// The impact of failing pods without a measure of their requests.
fn lost_pods(incident: &Incident) -> Option<String> {
    let findings = incident.targets.values().flatten();
    let down = findings.filter(|finding| finding.availability.is_down);
    let names = BTreeSet::from_iter(down.map(|finding| finding.symptom.workload.name.clone()));
    (!names.is_empty()).then(|| format!("No pod of {} served. ", listed(names.into_iter())))
}

fn commit(commit: &CommitDocument) -> String {
    let id = commit.revision.short();
    match commit.author.split(" <").next().unwrap_or_default() {
        "" => id.to_owned(),
        name => format!("{id} (\"{}\") by {name}", commit.subject),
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
            "Nobody answered the proposal in time, and the policy lets it proceed.".to_owned()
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
            None => "A person merged the proposal, or committed the same change.".to_owned(),
        },
        (_, Delivery::Propose, None) => "regraft left the decision to a person.".to_owned(),
        (_, Delivery::Observe, _) => "regraft commits nothing in the mode `observe`.".to_owned(),
        (_, Delivery::Push, _) => format!(
            "regraft (member {}) decided by itself, in the mode `{}`.",
            incident.executor, plan.mode
        ),
    }
}

pub(super) fn forbid(document: &IncidentDocument) -> String {
    let veto = format!("`regraft veto {} --reason WHY`", document.incident.id);
    match (&document.veto, &document.incident.committed) {
        (Some(veto), _) => format!("{} vetoed this repair.", quoted(&veto.by)),
        (None, Some(commit)) => format!(
            "`git revert {}` undoes this repair, and is a veto. {veto} keeps the commit, but forbids the same repair later.",
            commit.short()
        ),
        (None, None) => format!("{veto} forbids this repair."),
    }
}

/// `a`, `a and b`, `a, b, c and 2 more`.
pub(super) fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(NAMES_MAX);
    let mut names: Vec<String> = names.take(NAMES_MAX).collect();
    names.extend((more > 0).then(|| format!("{more} more")));
    match names.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.concat(),
    }
}
