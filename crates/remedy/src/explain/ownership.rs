//! Finds the incident that deals with a fault, and says whether people already know of it.
//!
//! Guarantees: one fault pages once. An incident stays silent only while another one is open for the same fault, or after
//! another one has paged for it. Of incidents that wait for each other, the oldest pages.

use super::victims::{is_callee, is_outside};
use super::{Outage, diagnose, outages};
use crate::case::Case;
use crate::disposition::Owner;
use crate::reasons::{Pending, WaitReason};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::waiting::{can_page, is_silenced};
use regraft_model::{
    ApplicationName, Cause, ClusterName, Incident, Mode, ObjectKey, Phase, SignalClass, TargetKey,
    Timestamp, restart,
};

/// Longest chain of incidents that is followed.
const MAX_HOPS: usize = 8;

/// How people have heard of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Told {
    /// An incident has paged, and regraft may still repair the fault.
    Paged,
    /// An incident has ended, and left the fault to them.
    HandedOver,
}

/// Whether an incident has told people of a fault that has lasted since a time. The caller knows that it is about this fault.
#[must_use]
pub fn people_know(incident: &Incident, since: Timestamp) -> Option<Told> {
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    let is_handed_over = matches!(
        outcome,
        Some(OutcomeKind::Escalated | OutcomeKind::Vetoed | OutcomeKind::Expired)
    );
    if is_handed_over && incident.ended_at >= Some(since) {
        Some(Told::HandedOver)
    } else {
        incident.has_paged_since(since).then_some(Told::Paged)
    }
}

/// The incident that deals with a confirmed outage of this one.
pub(super) fn owner_of_outage(case: &Case<'_>, outage: &Outage) -> Owner {
    let (incident, now) = (case.incident, case.now);
    if outage.accuses(&incident.application) {
        let open = handlers(case, outage).find(|other| other.is_open());
        return open.map_or(Owner::This, |other| owned_by(case, other));
    }
    let goes_first = |other: &&Incident| {
        !other.is_outage() || !outage.is_handled_by(incident) || is_ahead(other, incident)
    };
    let has_just_ended =
        |other: &&Incident| other.committed.is_none() && outage.has_just_ended(other, now);
    let awaiting = |reason| Owner::Other(Pending::open_ended(case, reason));
    match handlers(case, outage).find(goes_first) {
        Some(other) if other.is_open() && other.is_outage() => Owner::TakenOver(other.id.clone()),
        Some(other) => owned_by(case, other),
        None if outage.awaits_other_incident(now) => awaiting(WaitReason::IncidentOfCause),
        None if outage.is_overdue(now) && case.incidents.iter().any(has_just_ended) => {
            awaiting(WaitReason::PossibleFix(None))
        }
        None => suspects_incident(case, outage).unwrap_or(Owner::This),
    }
}

/// The owner of failing pods that need no page, because they fail for an outage with its own incident.
pub(super) fn owner_of_outage_behind(case: &Case<'_>) -> Option<Owner> {
    let incident = case.incident;
    if incident.is_outage() {
        return None;
    }
    // A revert takes the suspect away before the pods are back.
    let repairs_ours =
        |other: &&&Incident| other.phase == Phase::Committed && is_repaired_by(incident, other);
    if let Some(other) = case.incidents.iter().find(repairs_ours) {
        return Some(owned_by(case, other));
    }
    if let Some(pending) = recovery_after_repair(case) {
        return Some(Owner::Other(pending));
    }
    let is_ours =
        |outage: &&Outage| subjects_in(incident, &outage.cluster).any(|key| outage.has(key));
    let all = outages(case.statuses, case.incidents.iter().copied());
    let mut ours = all.iter().filter(is_ours);
    ours.find_map(|outage| owner_behind(case, outage))
}

/// The incident that deals with an outage that a release has met. Once that one has decided, the release's incident ends: if it
/// waited, it would take pods in their back-off for a bad release as soon as the outage is over.
pub(super) fn owner_of_older_outage(case: &Case<'_>, outage: &Outage) -> Option<Owner> {
    let has_decided = |other: &&Incident| other.phase != Phase::Open && other.paged_in().is_none();
    let decided = handlers(case, outage).find(has_decided);
    let owner = decided.map(|other| Owner::AlreadyPaged(other.id.clone()));
    owner.or_else(|| owner_behind(case, outage))
}

/// The incident that deals with an outage for which the pods of this one fail.
fn owner_behind(case: &Case<'_>, outage: &Outage) -> Option<Owner> {
    match handlers(case, outage).find(|other| other.is_outage()) {
        // An undecided one without a suspect waits for this incident.
        Some(other) if other.phase != Phase::Open || outage.prime_suspect().is_some() => {
            Some(owned_by(case, other))
        }
        _ => suspects_incident(case, outage).or_else(|| earlier_page(case, outage)),
    }
}

/// The page for the same workloads in the same outage. Pods that hang first, and crash later, are one fault.
fn earlier_page(case: &Case<'_>, outage: &Outage) -> Option<Owner> {
    let cluster = &outage.cluster;
    let paged = case.incidents.iter().find(|other| {
        let is_named = |key| subjects_in(other, cluster).any(|named| named == key);
        is_heard(case, &other.application)
            && !other.is_retried()
            && outage.has_lasted_since_page_of(other)
            && subjects_in(case.incident, cluster).all(is_named)
    })?;
    Some(Owner::AlreadyPaged(paged.id.clone()))
}

/// The time that an incident's pods get after another incident has verified the repair of their outage.
fn recovery_after_repair(case: &Case<'_>) -> Option<Pending> {
    case.incidents.iter().find_map(|other| {
        let is_verified = other.outcome.as_ref()?.kind == OutcomeKind::Verified;
        let confirm_for = case.application.policy.confirm_for;
        let until = restart::recovery_deadline(other.committed_at?, confirm_for);
        (is_verified && case.now < until && is_repaired_by(case.incident, other))
            .then(|| Pending::until(until, WaitReason::Repaired(other.id.clone())))
    })
}

fn owned_by(case: &Case<'_>, other: &Incident) -> Owner {
    let id = other.id.clone();
    if other.is_open() {
        Owner::Other(Pending::open_ended(case, WaitReason::OtherIncident(id)))
    } else {
        Owner::AlreadyPaged(id)
    }
}

/// The incident that the application of the prime suspect should open any moment.
fn suspects_incident(case: &Case<'_>, outage: &Outage) -> Option<Owner> {
    let (suspect, lag) = (outage.prime_suspect()?, outage.origin.impact.lag);
    let is_awaited = suspect.application != case.incident.application
        && is_heard(case, &suspect.application)
        && case.now < case.incident.phase_since.plus(lag).plus(lag);
    let reason = WaitReason::SuspectsIncident(suspect.named(), suspect.application.clone());
    is_awaited.then(|| Owner::Other(Pending::open_ended(case, reason)))
}

/// Whether another incident is ahead of this one with one of its outages.
fn is_left_to_other(case: &Case<'_>) -> bool {
    let (own, all) = (
        case.incident,
        outages(case.statuses, case.incidents.iter().copied()),
    );
    let mut ours = all.iter().filter(|outage| outage.concerns(own));
    ours.any(|outage| {
        handlers(case, outage).any(|other| is_ahead(other, own) || !outage.is_handled_by(own))
    })
}

impl Outage {
    /// Whether an incident about one of its services has handed over to people, and requests have failed ever since.
    pub(super) fn has_lasted_since_page_of(&self, incident: &Incident) -> bool {
        let mut counted = self.failing().map(|failing| &failing.impact);
        counted.any(|impact| {
            impact.has_dated_errors()
                && people_know(incident, impact.since) == Some(Told::HandedOver)
        }) && subjects_in(incident, &self.cluster).any(|key| self.has(key))
    }

    /// Whether such an incident has blamed no commit.
    pub(super) fn was_left_unexplained(&self, incident: &Incident) -> bool {
        let mut findings = incident.targets.values().flatten();
        self.has_lasted_since_page_of(incident)
            && findings.all(|finding| finding.change != Change::Changed)
    }

    /// Whether an incident is about one of its failing services.
    #[must_use]
    pub fn concerns(&self, incident: &Incident) -> bool {
        is_about(incident, self)
            || self.is_handled_by(incident)
            || (incident.class.signal().is_none()
                && subjects_in(incident, &self.cluster).any(|key| self.has(key)))
    }
}

/// Whether the pods of an incident failed in an outage for which another one has committed a repair. They may still be in their
/// back-off when users are well again.
#[must_use]
pub fn is_repaired_by(incident: &Incident, other: &Incident) -> bool {
    !incident.is_outage()
        && other.committed.is_some()
        && other.targets.iter().any(|(cluster, findings)| {
            subjects_in(incident, cluster)
                .any(|key| findings.iter().any(|finding| finding.outage_has(key)))
        })
}

/// An incident that has paged for an outage in which the workloads of this one are slow.
pub(crate) fn page_for_same_outage<'a>(case: &Case<'a>) -> Option<&'a Incident> {
    let own = case.incident;
    let mut all = outages(case.statuses, case.incidents.iter().copied());
    all.retain(|outage| subjects_in(own, &outage.cluster).any(|key| outage.has(key)));
    case.incidents.iter().copied().find(|other| {
        other.id != own.id
            && other.class.signal().is_none()
            && is_heard(case, &other.application)
            && all.iter().any(|outage| outage.was_paged_by(other))
    })
}

/// The workloads that an incident is about in one cluster.
fn subjects_in<'a>(
    incident: &'a Incident,
    cluster: &ClusterName,
) -> impl Iterator<Item = &'a ObjectKey> {
    let findings = incident.targets.get(cluster).into_iter().flatten();
    let signals = incident.signals.get(cluster).into_iter().flatten();
    let failing = findings.map(|finding| &finding.symptom.workload);
    failing.chain(signals.map(|signal| &signal.workload))
}

/// The other incidents that deal with an outage, and page if this one would.
fn handlers<'a>(case: &'a Case<'_>, outage: &'a Outage) -> impl Iterator<Item = &'a Incident> {
    let others = case
        .incidents
        .iter()
        .copied()
        .filter(|other| other.id != case.incident.id && !other.is_retried());
    others.filter(|other| is_heard(case, &other.application) && outage.is_handled_by(other))
}

/// Whether an outage is one that the incident opened for. Its origin may have become the victim of a deeper one since.
pub(super) fn is_about(incident: &Incident, outage: &Outage) -> bool {
    let mut known = incident.outages();
    known.any(|(cluster, blame)| *cluster == outage.cluster && outage.has(&blame.origin))
}

/// Of two incidents about one outage, the one goes on that has acted or is older.
fn is_ahead(other: &Incident, own: &Incident) -> bool {
    let has_acted = other.phase != Phase::Open;
    has_acted || is_older(other, own)
}

/// Whether another application's incident pages if this one would. That of another repository is taken to.
fn is_heard(case: &Case<'_>, name: &ApplicationName) -> bool {
    let other = case.fleet.applications.get(name);
    case.application.mode == Mode::Observe || other.is_none_or(|other| other.mode != Mode::Observe)
}

/// Whether another incident speaks for the fault of one that waits: it repairs it, or pages for it.
#[must_use]
pub fn is_covered(case: &Case<'_>) -> bool {
    let (own, diagnosis) = (case.incident, diagnose(case));
    let cause = diagnosis
        .likeliest()
        .filter(|likeliest| likeliest.cause != Cause::Change);
    let repairs_ours = |other: &&Incident| {
        let plan = other
            .plan
            .as_ref()
            .filter(|_| other.is_open() && other.phase != Phase::Open);
        plan.is_some_and(|plan| {
            plan.undoes().also_restores.contains_key(&own.application)
                || is_repaired_by(own, other)
                || (can_page(other)
                    && subjects(own).any(|(_, key)| plan.action.subject().as_ref() == Some(key)))
        })
    };
    covering_incident(case, cause).is_some()
        || is_left_to_other(case)
        || recovery_after_repair(case).is_some()
        || case
            .incidents
            .iter()
            .filter(|other| other.id != own.id)
            .any(repairs_ours)
}

/// Another incident that is open for the same fault, or has paged for it.
pub(super) fn covering_incident<'a>(
    case: &Case<'a>,
    cause: Option<&Hypothesis>,
) -> Option<&'a Incident> {
    let own = case.incident;
    let others = case
        .incidents
        .iter()
        .copied()
        .filter(|other| other.id != own.id && !other.is_retried() && can_cover(case, other));
    let others: Vec<&Incident> = others
        .filter(|other| other.is_open() || is_with_people(case, other))
        .collect();
    // The page for a caller in the same application has named this workload already.
    let caller = others.iter().copied().find(|other| {
        other.application == own.application
            && !other.is_open()
            && likeliest(other).is_some_and(|named| is_about_callee(own, named))
    });
    let Some(cause) = cause.filter(|cause| is_outside(cause.cause)) else {
        return caller;
    };
    let same = others.iter().copied().filter(|other| {
        let is_same = likeliest(other)
            .is_some_and(|named| (named.cause, &named.subject) == (cause.cause, &cause.subject));
        // Callers wait for the callee, so the callee must not wait for them.
        is_same && (!other.is_open() || (is_older(other, own) && !is_about_callee(own, cause)))
    });
    let same = same.min_by_key(|other| (other.is_open(), other.opened_at));
    caller.or_else(|| callee(own, &others, cause)).or(same)
}

/// The incident of the callee, or of the callee's callee. In a cycle of calls, the oldest incident has none.
fn callee<'a>(own: &Incident, others: &[&'a Incident], cause: &Hypothesis) -> Option<&'a Incident> {
    let mut chain: Vec<&Incident> = Vec::new();
    let mut cause = Some(cause);
    while let Some(named) = cause.filter(|_| chain.len() < MAX_HOPS) {
        if is_about_callee(own, named) {
            return chain
                .into_iter()
                .find(|other| !other.is_open() || is_older(other, own));
        }
        let Some(next) = others
            .iter()
            .copied()
            .find(|other| is_about_callee(other, named))
        else {
            break;
        };
        chain.push(next);
        cause = likeliest(next);
    }
    chain.pop()
}

/// Whether an incident is about the outage of the callee that a hypothesis names.
fn is_about_callee(incident: &Incident, cause: &Hypothesis) -> bool {
    let is_outage = incident
        .class
        .signal()
        .is_none_or(|class| class == SignalClass::Unavailable);
    is_outage
        && is_callee(cause.cause)
        && subjects(incident).any(|(_, key)| key.qualified_name() == cause.subject)
}

fn is_older(one: &Incident, other: &Incident) -> bool {
    (one.opened_at, &one.id) < (other.opened_at, &other.id)
}

/// Whether an incident covers all of this one's clusters, and pages if this one would.
fn can_cover(case: &Case<'_>, other: &Incident) -> bool {
    let mode = case
        .fleet
        .applications
        .get(&other.application)
        .map(|application| application.mode);
    let pages =
        case.application.mode == Mode::Observe || mode.is_some_and(|mode| mode != Mode::Observe);
    pages
        && !is_silenced(other)
        && case
            .incident
            .targets
            .keys()
            .all(|cluster| other.targets.contains_key(cluster))
}

/// Whether an incident has left its trouble to people, and that trouble has lasted since.
fn is_with_people(case: &Case<'_>, other: &Incident) -> bool {
    subjects(other).any(|(target, key)| {
        case.statuses.get(&target).is_some_and(|status| {
            let trouble = status.troubles.get(&key.to_string());
            let notices = status.notices.iter();
            notices
                .filter(|notice| notice.workload == *key)
                .map(|notice| notice.since)
                .chain(trouble.map(|trouble| trouble.since))
                .any(|since| people_know(other, since) == Some(Told::HandedOver))
        })
    })
}

/// A callee's failure may be confirmed a little later than its callers'. Then its incident should be the one that pages.
pub(super) fn awaits_callee(case: &Case<'_>, cause: &Hypothesis) -> bool {
    let own = case.incident;
    let confirm_for = case.application.policy.confirm_for;
    let confirmed_at = own.opened_at.plus(restart::start_time(confirm_for));
    let until = confirmed_at.plus(confirm_for);
    let suffix = format!(" {}", cause.subject);
    let mut neighbours = case
        .statuses
        .values()
        .filter(|status| own.targets.contains_key(&status.key.cluster));
    let may_follow = |status: &TargetStatus| {
        if status.key.application == own.application {
            // The failing callers already make their own application unhealthy.
            status.applied != status.verified
        } else {
            status.is_well_since().is_none()
        }
    };
    is_callee(cause.cause)
        && case.now < until
        && !is_about_callee(own, cause)
        && neighbours.any(|status| {
            let mut workloads = status.verified_inputs.keys();
            may_follow(status) && workloads.any(|key| key.ends_with(&suffix))
        })
}

fn likeliest(incident: &Incident) -> Option<&Hypothesis> {
    incident.diagnosis.as_ref()?.likeliest()
}

/// The workloads and other objects of an incident, with their targets.
fn subjects(incident: &Incident) -> impl Iterator<Item = (TargetKey, &ObjectKey)> {
    let failing = incident.targets.iter();
    let failing = failing.flat_map(|(cluster, all)| {
        all.iter()
            .map(move |finding| (cluster, &finding.symptom.workload))
    });
    let noticed = incident.signals.iter();
    let noticed = noticed
        .flat_map(|(cluster, all)| all.iter().map(move |signal| (cluster, &signal.workload)));
    failing
        .chain(noticed)
        .map(|(cluster, key)| (TargetKey::new(&incident.application, cluster), key))
}
