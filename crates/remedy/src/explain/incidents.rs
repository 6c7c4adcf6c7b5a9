//! Ties outages to incidents: which application opens one, which incident already deals with an outage, and whether it is over.
//!
//! Guarantees: only an incident keeps an outage from opening its own, and it does so only while it is open, after it has paged,
//! or until metrics can show its end. A wait for such an incident is bounded, so no outage stays silent.

use super::Outage;
use super::graph::failing_pods;
use super::ownership::{Told, people_know};
use crate::ladder::owed;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::impact::{Blame, Impact, ImpactKind, ImpactStage};
use regraft_model::incident::OutcomeKind;
use regraft_model::waiting::was_intended;
use regraft_model::{
    ApplicationName, ClusterName, Finding, Incident, ObjectKey, Observation, Phase, Ratio, Seconds,
    SignalClass, TargetKey, Timestamp, restart,
};
use std::collections::BTreeMap;

/// A repair has helped if the impact has shrunk to this share of its size at the decision. The rest has another cause.
const SHRUNK: Ratio = Ratio::percent(65);

/// The state of the impact behind an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// Fresh evidence shows no impact.
    Over,
    /// It fades, or nothing measures it now.
    Unknown,
    /// A smaller part of it goes on, with this evidence.
    Partial(String),
    /// It goes on, with this evidence.
    None(String),
}

impl Recovery {
    /// Whether fresh evidence shows the impact, or a part of it.
    #[must_use]
    pub fn goes_on(&self) -> bool {
        matches!(self, Self::Partial(_) | Self::None(_))
    }
}

/// The state of the impact that a finding blames, in one cluster.
#[must_use]
pub fn recovery(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    cluster: &ClusterName,
    blame: &Blame,
) -> Recovery {
    let Some(status) = statuses.get(&TargetKey::new(&blame.application, cluster)) else {
        return Recovery::Unknown;
    };
    let Some(service) = status.traffic.service(&blame.origin) else {
        // A workload that left Git harms nobody any more.
        let is_gone = status.is_judged()
            && !status.has_lost_metrics_of(&blame.origin)
            && !status
                .verified_inputs
                .contains_key(&blame.origin.to_string());
        return if is_gone {
            Recovery::Over
        } else {
            Recovery::Unknown
        };
    };
    let kind = blame.impact.kind;
    let (impact, is_seen) = match kind {
        ImpactKind::Pods => {
            let has_trouble = status.troubles.contains_key(&blame.origin.to_string());
            (
                failing_pods(status, service),
                status.is_judged() && !has_trouble,
            )
        }
        _ => {
            // A kind stays watched for a few intervals after its last sample.
            let is_lost = kind.needs_metrics() && status.has_lost_metrics_of(&blame.origin);
            (
                service.impact.clone(),
                service.watched.contains(&kind) && !is_lost,
            )
        }
    };
    let Some(impact) = impact else {
        return if is_seen {
            Recovery::Over
        } else {
            Recovery::Unknown
        };
    };
    let evidence = format!(
        "{} in {cluster}: {}",
        blame.origin.qualified_name(),
        impact.evidence
    );
    let is_same = impact.kind == kind && impact.since <= blame.impact.since.plus(impact.lag);
    let is_worse = impact.kind == ImpactKind::Errors && kind != ImpactKind::Errors;
    match impact.stage {
        ImpactStage::Beginning | ImpactStage::Lasting | ImpactStage::Ending => Recovery::Unknown,
        // A crawler may have come meanwhile.
        ImpactStage::Confirmed if impact.is_uncertain => Recovery::Unknown,
        ImpactStage::Confirmed if is_worse => Recovery::None(evidence),
        // The rates of the whole service are well, and those of its removed pods fade.
        ImpactStage::Confirmed if is_same && impact.size.0 == 0 && blame.impact.size.0 > 0 => {
            Recovery::Unknown
        }
        ImpactStage::Confirmed if !is_same || impact.size < blame.impact.size.times(SHRUNK) => {
            Recovery::Partial(evidence)
        }
        ImpactStage::Confirmed => Recovery::None(evidence),
    }
}

/// Whether fresh evidence shows that all failures of an incident are over, in all of its clusters.
#[must_use]
pub fn is_failure_over(statuses: &BTreeMap<TargetKey, TargetStatus>, incident: &Incident) -> bool {
    let is_over = |cluster: &ClusterName, finding: &Finding| match &finding.outage {
        Some(blame) => recovery(statuses, cluster, blame) == Recovery::Over,
        None => {
            let workload = finding.symptom.workload.to_string();
            let status = statuses.get(&TargetKey::new(&incident.application, cluster));
            status.is_some_and(|it| it.is_judged() && !it.troubles.contains_key(&workload))
        }
    };
    let mut targets = incident.targets.iter();
    targets.all(|(cluster, findings)| findings.iter().all(|finding| is_over(cluster, finding)))
}

impl Outage {
    /// The applications that should have an incident for it now: that of the prime suspect, or else the origin's. An application
    /// that never `pages` cannot speak for the origin's users.
    pub fn owners<'a>(
        &self,
        now: Timestamp,
        incidents: impl Iterator<Item = &'a Incident>,
        pages: impl Fn(&ApplicationName) -> bool,
    ) -> Vec<&ApplicationName> {
        let origin = &self.origin.application;
        let suspect = self.prime_suspect().map(|suspect| &suspect.application);
        let is_due = matches!(self.stage(), ImpactStage::Lasting | ImpactStage::Confirmed);
        let incidents =
            Vec::from_iter(incidents.filter(|incident| !self.came_after_page(incident)));
        // Only an open incident can page, so no wait for metrics may outlast that moment.
        let is_known = |incident: &&Incident| {
            self.was_paged_by(incident)
                || (was_intended(incident) && self.has_just_ended(incident, now))
        };
        let may_wait = !self.is_overdue(now) || incidents.iter().any(is_known);
        if !is_due
            || (may_wait && (self.awaits_evidence(now) || self.restarting(now).is_some()))
            || (may_wait && (self.awaits_other_incident(now) || self.pending_fix(now).is_some()))
        {
            return Vec::new();
        }
        let handlers = incidents.into_iter().filter(|incident| {
            self.is_handled_by(incident) || (may_wait && self.has_just_ended(incident, now))
        });
        let handlers = Vec::from_iter(handlers.map(|incident| &incident.application));
        let mut owners =
            Vec::from_iter(Some(suspect.unwrap_or(origin)).filter(|_| handlers.is_empty()));
        let is_heard = handlers.iter().chain(&owners).any(|name| pages(name));
        owners.extend(Some(origin).filter(|_| pages(origin) && !is_heard && self.hurts_users()));
        owners
    }

    /// Whether an incident has paged for it.
    #[must_use]
    pub fn was_paged_by(&self, incident: &Incident) -> bool {
        people_know(incident, self.origin.impact.since).is_some() && self.concerns(incident)
    }

    /// Whether an incident has only paged, and for another impact, while this one has a suspect. A slow service can still break,
    /// and another cluster may lack the suspect.
    fn came_after_page(&self, incident: &Incident) -> bool {
        let has_only_paged =
            incident.is_outage() && !incident.is_open() && incident.repairs().next().is_none();
        has_only_paged
            && self.prime_suspect().is_some()
            && incident.outages().all(|(cluster, blame)| {
                let is_same = *cluster == self.cluster
                    && blame.origin == self.origin.workload
                    && blame.impact.kind == self.origin.impact.kind;
                blame.objects.is_empty() && !is_same
            })
    }

    /// Whether an incident about pods or load may still come. It knows more of the cause, and has other repairs.
    pub(super) fn awaits_other_incident(&self, now: Timestamp) -> bool {
        let impact = &self.origin.impact;
        let may_be_strain = impact.kind == ImpactKind::Latency || impact.is_overloaded;
        let may_come = match self.prime_suspect() {
            None => may_be_strain || !self.unhealthy.is_empty(),
            Some(suspect) => self.unhealthy.contains(&suspect.change.object),
        };
        // Counts confirm failures as soon as pods do.
        let counted = self
            .failing()
            .map(|failing| &failing.impact)
            .find(|other| other.has_dated_errors() && other.stage == ImpactStage::Confirmed);
        let counted = counted.filter(|_| !impact.is_overloaded && self.prime_suspect().is_none());
        let after = |impact: &Impact, quarters: u64| {
            impact.since.plus(Seconds(impact.lag.0 * quarters / 4))
        };
        may_come && now < after(impact, 5) && counted.is_none_or(|errors| now < after(errors, 3))
    }

    /// Whether an incident works on this outage, or has paged for it.
    pub(super) fn is_handled_by(&self, incident: &Incident) -> bool {
        let has_paged = people_know(incident, self.origin.impact.since) == Some(Told::HandedOver);
        if !has_paged && (!incident.is_open() || self.is_newer_than_repair_of(incident)) {
            return false;
        }
        // A rollback by hand has no findings. The page for its harm speaks for the whole application.
        if incident.request.is_some() && incident.was_made_worse() {
            return incident.application == self.origin.application;
        }
        // A page for the same root counts in each cluster in which the outage had begun. An open incident is joined by each.
        let findings = incident.targets.iter().flat_map(|(cluster, findings)| {
            findings.iter().filter(move |finding| {
                let blame = finding.outage.as_ref();
                let subject = blame.map_or(&finding.symptom.workload, |blame| &blame.origin);
                *cluster == self.cluster || (has_paged && self.is_at_root(subject))
            })
        });
        let accused = self.prime_suspect().map(|suspect| &suspect.application);
        if incident.is_outage() {
            // An undecided incident gives way to the application of the prime suspect.
            let is_undecided = incident.phase == Phase::Open && owed(incident).is_none();
            let gives_way =
                is_undecided && accused.is_some_and(|name| *name != incident.application);
            // A proposal may wait for days, and must not hide the next outage.
            let is_outdated = incident.phase == Phase::Proposed
                && incident.phase_since < self.origin.impact.since
                && !self.belongs_to(&incident.application);
            let is_repairing = matches!(incident.phase, Phase::Locked | Phase::Committed);
            let is_about = |key: &ObjectKey| self.has(key) || (is_repairing && self.is_below(key));
            let mut origins = findings.filter_map(|finding| Some(&finding.outage.as_ref()?.origin));
            return self.is_rest_of_proposal(incident)
                || (!gives_way && !is_outdated && origins.any(is_about));
        }
        let mut findings = findings.filter(|finding| {
            let workload = &finding.symptom.workload;
            self.is_at_root(workload) || (incident.committed.is_some() && self.is_below(workload))
        });
        match accused {
            // Only a release at the root is a better suspect than the graph's, until its revert has failed.
            Some(_) if !incident.attempts.is_empty() => false,
            Some(_) => findings
                .any(|finding| finding.change == Change::Changed && finding.outside.is_empty()),
            None => {
                findings.next().is_some()
                    || self.has_lasted_since_page_of(incident)
                    || self.strained_by(incident).any(|key| self.is_at_root(key))
            }
        }
    }

    /// Whether a proposal named its origin as a victim, whose requests have failed ever since. The first origin may only have
    /// stopped logging errors.
    #[must_use]
    pub fn is_rest_of_proposal(&self, incident: &Incident) -> bool {
        let (origin, impact) = (&self.origin.workload, &self.origin.impact);
        let mut findings = incident.targets.get(&self.cluster).into_iter().flatten();
        incident.phase == Phase::Proposed
            && impact.has_dated_errors()
            && impact.since <= incident.phase_since
            && (self.prime_suspect().is_none() || self.accuses(&incident.application))
            && findings.any(|finding| finding.outage_has(origin))
    }

    /// Whether an incident on the failing path ended so recently that metrics still show its symptom.
    pub(super) fn has_just_ended(&self, incident: &Incident, now: Timestamp) -> bool {
        let impact = &self.origin.impact;
        let is_recent = incident
            .ended_at
            .is_some_and(|at| impact.since <= at && now < at.plus(impact.lag));
        let findings = incident.targets.get(&self.cluster).into_iter().flatten();
        let failed = findings.map(|finding| &finding.symptom.workload);
        let mut subjects = failed
            .chain(self.origins_of(incident))
            .chain(self.strained_by(incident));
        let helped_in_part = incident
            .outcome
            .as_ref()
            .is_some_and(|outcome| outcome.kind == OutcomeKind::Unverified);
        is_recent
            && !self.is_newer_than_repair_of(incident)
            && !(helped_in_part && incident.is_outage())
            && subjects.any(|key| self.is_at_root(key) || self.is_below(key))
    }

    /// Whether evidence that is still on its way may clear its prime suspect, or prove it guilty.
    pub(super) fn awaits_evidence(&self, now: Timestamp) -> bool {
        let prime = self.prime_suspect();
        prime.is_some_and(|suspect| Some(now) < suspect.provable_from) || self.awaits_onset(now)
    }

    /// Whether a doubtful suspect rests on a first estimate of the onset. Pods or a queue can confirm an outage a scrape or two
    /// before the counts do, which have dated it better by then.
    fn awaits_onset(&self, now: Timestamp) -> bool {
        let onset = self.onset();
        onset.has_dated_errors()
            && matches!(onset.stage, ImpactStage::Beginning | ImpactStage::Lasting)
            && now < onset.since.plus(onset.lag)
            && self.accusation().is_some_and(|found| !found.is_certain())
    }

    /// The service whose restart may still be all that there is to it.
    pub(super) fn restarting(&self, now: Timestamp) -> Option<&str> {
        let (settles_at, service) = self.restart.as_ref()?;
        let latest = self.onset().since.plus(restart::LONGEST);
        (now < latest.min(*settles_at)).then_some(service)
    }

    /// Whether it is a second fault: its prime suspect came during or after the repair of a service below its origin. If that
    /// service has no metrics, both faults have the same origin, and only counts tell them apart.
    fn is_newer_than_repair_of(&self, incident: &Incident) -> bool {
        let Some((suspect, committed_at)) = self.prime_suspect().zip(incident.committed_at) else {
            return false;
        };
        let mut repaired = incident.targets.values().flatten().map(Finding::failing);
        let has_own_onset = suspect.application != incident.application
            && self.onset().has_dated_errors()
            && self.onset().since > committed_at;
        (suspect.change.at > committed_at || suspect.odds.has(Observation::DuringRepair))
            && (has_own_onset || repaired.all(|workload| !self.is_at_root(workload)))
    }

    fn origins_of<'a>(&'a self, incident: &'a Incident) -> impl Iterator<Item = &'a ObjectKey> {
        let here = incident
            .outages()
            .filter(|(cluster, _)| **cluster == self.cluster);
        here.map(|(_, blame)| &blame.origin)
    }

    /// The workloads of an incident about a signal that users feel.
    fn strained_by<'a>(
        &self,
        incident: &'a Incident,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        use SignalClass::*;
        let impact = &self.origin.impact;
        let (since, lag) = (impact.since, impact.lag);
        let signals = incident.signals.get(&self.cluster).into_iter().flatten();
        // A proposal for more memory may be days old.
        let is_related = incident.opened_at.plus(lag) >= since;
        let felt = signals.filter(move |signal| {
            is_related
                && matches!(
                    signal.class,
                    Unavailable
                        | Evicted
                        | Surge
                        | AtMaximum
                        | Slow
                        | Throttled
                        | OutOfMemory
                        | HighMemory
                )
        });
        felt.map(|signal| &signal.workload)
    }

    fn is_at_root(&self, workload: &ObjectKey) -> bool {
        let name = workload.qualified_name();
        name == self.origin.workload.qualified_name()
            || self.broken_callees.contains(&name)
            || self.siblings.contains(workload)
    }

    pub(super) fn is_below(&self, workload: &ObjectKey) -> bool {
        self.callees.contains(&workload.qualified_name())
    }
}
