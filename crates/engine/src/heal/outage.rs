//! Opens an incident for each outage, and follows its impact.
//!
//! Expected flow: the member that works on the prime suspect's target opens the incident. Without a suspect, the one that works on
//! the deepest failing service does.

use super::{Healer, Step, open_timeout};
use crate::{Facts, Intent, Outbox};
use regraft_model::finding::TargetStatus;
use regraft_model::{ApplicationName, Finding, Incident, Mode, Phase, TargetKey};
use regraft_remedy::{Outage, Recovery, is_repaired_by, recovery};
use regraft_state::command::{Command, Fault};
use std::collections::BTreeMap;

impl Healer {
    /// Opens, joins or updates the incidents that the outages ask of this member's targets.
    pub(crate) fn open_for_outages(&self, facts: Facts<'_>, out: &mut Outbox) {
        let state = facts.state;
        // In a stale state an ended incident seems open, and the command would open another one.
        if state.outages.is_empty() || !state.is_confirmed(facts.now) {
            return;
        }
        let pages = |name: &ApplicationName| {
            let application = facts.sources.application(name);
            application.is_some_and(|application| application.mode != Mode::Observe)
        };
        let mut owned: BTreeMap<TargetKey, Vec<&Outage>> = BTreeMap::new();
        for outage in &state.outages {
            // An incident that has not decided yet follows its outage.
            let incidents = state.incidents.values();
            let incidents = incidents.filter(|incident| {
                !(is_undecided(incident) && outage.belongs_to(&incident.application))
            });
            for owner in outage.owners(facts.now, incidents, pages) {
                let target = TargetKey::new(owner, &outage.cluster);
                owned.entry(target).or_default().push(outage);
            }
        }
        for (target, outages) in owned.into_iter().filter(|(target, _)| state.owns(target)) {
            let status = state.statuses.get(&target);
            if let Some(mut fault) = status.and_then(|status| next_fault(facts, status, &outages)) {
                self.add_alerts(facts, &mut fault);
                out.propose(
                    facts.now,
                    Intent::Open(target),
                    Command::OpenIncident(fault),
                );
            }
        }
    }
}

fn is_undecided(incident: &Incident) -> bool {
    incident.is_outage()
        && incident.phase == Phase::Open
        && regraft_remedy::owed(incident).is_none()
}

/// The first fault that a target has to report for its outages. Those that belong to one incident are one fault.
fn next_fault(facts: Facts<'_>, status: &TargetStatus, outages: &[&Outage]) -> Option<Fault> {
    let incident_of = |finding: &Finding| {
        let open = facts.state.open_incidents(&status.key.application);
        let open = open.filter(|incident| incident.class.signal().is_none());
        Incident::joined_by(open, std::slice::from_ref(finding))
    };
    let findings = outages.iter().map(|outage| outage.finding(status));
    let mut faults: Vec<(Option<&Incident>, Vec<Finding>)> = Vec::new();
    for finding in findings {
        let open = incident_of(&finding);
        let id = open.map(|open| &open.id);
        let mut known = faults.iter_mut();
        match known.find(|(other, _)| other.is_some_and(|other| Some(&other.id) == id)) {
            Some((_, findings)) => findings.push(finding),
            None => faults.push((open, vec![finding])),
        }
    }
    let mut faults = faults.into_iter();
    faults.find_map(|(open, findings)| fault(facts, status, open, findings))
}

/// The fault with these findings; none if their `open` incident has it already, or has decided.
fn fault(
    facts: Facts<'_>,
    status: &TargetStatus,
    open: Option<&Incident>,
    mut findings: Vec<Finding>,
) -> Option<Fault> {
    let (state, name) = (facts.state, &status.key.application);
    let (application, applied) = (facts.sources.application(name)?, status.applied.as_ref()?);
    if findings.iter().any(blames_commit) {
        findings.retain(blames_commit);
    }
    let is_known = open.is_some_and(|open| {
        let known = open.targets.get(&status.key.cluster);
        known.is_some_and(|known| {
            let has_failing_pods = known.iter().any(|finding| finding.outage.is_none());
            !is_undecided(open) || has_failing_pods || accusations(known) == accusations(&findings)
        }) || !open.is_outage()
            || open.phase == Phase::Committed
    });
    (!is_known).then_some(())?;
    Some(Fault {
        application: name.clone(),
        repository: application.repository.clone(),
        branch: state.branch_of(application)?,
        class: findings.first()?.symptom.class.into(),
        seen_at: applied.revision.clone(),
        // Commits to other files of the application do not end an incident.
        suspect_tree: open
            .map_or(&applied.tree, |open| &open.suspect_tree)
            .clone(),
        cluster: status.key.cluster.clone(),
        findings,
        signals: vec![],
        member: status.member,
        fence: status.fence,
        deadline: facts.now.plus(open_timeout(&application.policy)),
    })
}

fn blames_commit(finding: &Finding) -> bool {
    finding
        .outage
        .as_ref()
        .is_some_and(|blame| !blame.objects.is_empty())
}

/// What findings ask for: their origins, the objects to restore, how far the impact is proven, and their confidence.
fn accusations(findings: &[Finding]) -> Vec<impl PartialEq> {
    let blames = findings.iter().filter_map(|finding| {
        Some((
            finding.outage.as_deref()?,
            Vec::from_iter(finding.clues.iter().map(|clue| clue.weight)),
        ))
    });
    blames
        .map(|(blame, clues)| {
            let revert = (&blame.objects, &blame.restores);
            (&blame.origin, revert, blame.impact.stage, clues)
        })
        .collect()
}

impl Step<'_> {
    /// Whether fresh evidence shows the end of each impact that the incident is about.
    pub(super) fn is_impact_over(&self) -> bool {
        let mut outages = self.state.outages.iter();
        self.recoveries().all(|recovery| recovery == Recovery::Over)
            && !outages.any(|outage| outage.is_rest_of_proposal(self.incident))
    }

    /// Whether another incident repairs the failing pods, or has just ended. That one pages if its repair fails.
    pub(super) fn awaits_other_repair(&self) -> bool {
        let is_current = |other: &Incident| match other.ended_at {
            Some(at) => self.now < at.plus(self.application.policy.verify_for),
            None => other.phase == Phase::Committed,
        };
        let mut others = self.state.incidents.values();
        self.incident.phase == Phase::Open
            && others.any(|other| is_current(other) && is_repaired_by(self.incident, other))
    }

    /// Why a revert that has passed its guards must not be committed any more.
    pub(super) fn impact_has_ended(&self) -> Option<String> {
        let incident = self.incident;
        let needs_impact = incident.is_outage() && regraft_remedy::owed(incident).is_none();
        let mut outages = self.state.outages.iter();
        let is_shown = self.recoveries().any(|recovery| recovery.goes_on())
            || outages.any(|outage| outage.accuses(&incident.application) && outage.is_confirmed());
        (needs_impact && !is_shown).then(|| "the failure no longer shows in the metrics".to_owned())
    }

    pub(super) fn recoveries(&self) -> impl Iterator<Item = Recovery> {
        let outages = self
            .incident
            .outages()
            .filter(|(cluster, _)| !self.skips(cluster));
        outages.map(|(cluster, blame)| recovery(&self.state.statuses, cluster, blame))
    }
}
