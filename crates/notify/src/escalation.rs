//! How long an ended incident stays firing.
//!
//! Guarantees: an alert stands until its service is well, however the incident ended, and whatever incident follows it. Missing
//! evidence resolves nothing. A later fault or rollout brings no old alert back.

use crate::message::Words;
use crate::pages::page;
use crate::subject::{About, Kind, Standing, Subject};
use regraft_api::{TargetState, TargetStates, Unresolved, remaining_fault, statuses_of};
use regraft_model::finding::TargetStatus;
use regraft_model::id::IncidentId;
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{Health, SignalClass};
use regraft_state::view::View;

/// Some escalations leave the application healthy, such as a schedule beyond `scaleLimit`. Such a page stands this long.
pub(crate) const ESCALATION_HOLD: Seconds = Seconds(3600);
/// A person's fix ends an incident before it has rolled out. If it works within this time, one message says both.
const SETTLING: Seconds = Seconds(60);

/// How an ended incident stands.
pub(crate) fn standing(view: &View, incident: &Incident, now: Timestamp) -> Standing {
    let ended_at = incident.ended_at.unwrap_or(incident.phase_since);
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    let fault = remaining_fault(view, incident);
    if outcome == Some(OutcomeKind::Escalated) {
        let is_recent = now < ended_at.plus(ESCALATION_HOLD);
        return match fault {
            Some(Unresolved::Failing) => Standing::Firing,
            Some(Unresolved::Unknown) if is_recent => Standing::Firing,
            Some(Unresolved::Unknown) => Standing::Unsure,
            None if is_recent && is_unchanged_since(view, incident, ended_at) => Standing::Firing,
            None => Standing::Over,
        };
    }
    let is_planned_work = |class: SignalClass| class.is_routine() || class.is_quiet();
    let may_settle = matches!(
        outcome,
        Some(OutcomeKind::Superseded | OutcomeKind::Recovered | OutcomeKind::Verified)
    );
    match fault.filter(|_| !incident.class.signal().is_some_and(is_planned_work)) {
        None => Standing::Over,
        Some(_) if may_settle && now < ended_at.plus(SETTLING) => Standing::Settling,
        Some(Unresolved::Failing) => Standing::Firing,
        Some(Unresolved::Unknown) => Standing::Unsure,
    }
}

/// The state keeps only the newest ended incidents. The alert of a dropped one stays while its application is not well.
pub(crate) fn of_dropped(view: &View, about: &About) -> Option<Subject> {
    if about.kind != Kind::Incident || view.incidents.contains_key(&IncidentId(about.key.clone())) {
        return None;
    }
    let name = &view
        .application(&about.application.as_deref()?.into())?
        .name;
    let states = TargetStates::new(view);
    let is_faulty = |status: &TargetStatus| {
        // An application that waits for a load balancer is never healthy, so the state alone cannot decide.
        let is_well = (status.health == Health::Healthy || status.well_since.is_some())
            && status.blind_spots.is_empty()
            && states.of(&status.key).state != TargetState::Failing;
        !status.findings.is_empty()
            || !status.troubles.is_empty()
            || (!is_well && about.clusters.contains(status.key.cluster.as_str()))
    };
    if !statuses_of(view, name).any(is_faulty) {
        return None;
    }
    let words = Words {
        headline: format!("{name} needs attention"),
        why: "The incident is no longer in regraft's records, but the application is still unhealthy."
            .to_owned(),
        next: format!("someone must run `regraft describe application {name}`, and commit a fix."),
        ..Words::default()
    };
    Some(Subject {
        about: about.clone(),
        standing: Standing::Unsure,
        ..page(about.kind, about.key.clone(), words)
    })
}

/// Whether the application is still configured, and no cluster of the incident has changed its health since.
fn is_unchanged_since(view: &View, incident: &Incident, ended_at: Timestamp) -> bool {
    let statuses = statuses_of(view, &incident.application);
    let mut own = statuses.filter(|status| {
        let cluster = &status.key.cluster;
        incident.targets.contains_key(cluster) || incident.signals.contains_key(cluster)
    });
    view.application(&incident.application).is_some()
        && own.all(|status| status.health_since <= ended_at)
}
