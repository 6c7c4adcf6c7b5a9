//! Looks at the evidence behind a proposal again. Its incident keeps the findings of the moment at which it proposed.

use super::accusation::Accusation;
use super::finding::clues_for;
use super::ownership::is_about;
use super::{Outage, assess, blame, current, only_release_fails};
use crate::case::Case;
use crate::disposition::Culprit;
use crate::reasons::PageReason;
use regraft_model::impact::Blame;
use regraft_model::{ApplicationName, Incident, Phase};
use std::borrow::Cow;

/// The incident with today's confidence in the changes that it has proposed to revert.
pub(crate) fn with_current_clues<'a>(case: &Case<'a>) -> Cow<'a, Incident> {
    let mut incident = Cow::Borrowed(case.incident);
    if incident.phase != Phase::Proposed || incident.approval.is_some() {
        return incident;
    }
    for outage in own_outages(case) {
        let Some(accusation) = outage.accusation() else {
            continue;
        };
        let findings = incident.to_mut().targets.get_mut(&outage.cluster);
        for finding in findings.into_iter().flatten() {
            let is_same = finding.outage.as_ref().is_some_and(|blame| {
                blame.objects == accusation.objects && blame.restores == accusation.suspect.restores
            });
            if is_same {
                finding.clues = clues_for(&accusation);
            }
        }
    }
    incident
}

/// The evidence that has cleared the commits of a proposal. Missing evidence clears nothing.
#[must_use]
pub fn evidence_against_proposal(case: &Case<'_>) -> Option<String> {
    let own = own_outages(case);
    let mut against = case.incident.outages().map(|(cluster, blame)| {
        let mut here = own.iter().filter(|outage| outage.cluster == *cluster);
        let outage = here.find(|outage| outage.has(&blame.origin))?;
        outage.clears(&case.application.name, blame)
    });
    match against.next() {
        Some(first) => first.filter(|_| against.all(|other| other.is_some())),
        None => cause_outside_git(case),
    }
}

/// A lasting cause outside Git, unless the release fails beside healthy older pods.
fn cause_outside_git(case: &Case<'_>) -> Option<String> {
    let mut findings = blame::findings(case);
    if findings.any(|(cluster, finding)| only_release_fails(current(case, cluster, finding))) {
        return None;
    }
    match assess(case).culprit {
        Culprit::NoCommit(PageReason::ExternalCause(cause)) => Some(cause),
        _ => None,
    }
}

fn own_outages(case: &Case<'_>) -> Vec<Outage> {
    let clusters = case.incident.outages().map(|(cluster, _)| cluster);
    let mut all = super::outages_in(
        &clusters.collect(),
        case.statuses,
        case.incidents.iter().copied(),
    );
    all.retain(|outage| is_about(case.incident, outage));
    all
}

impl Outage {
    /// Why the changes that an application's incident has blamed are not its cause.
    fn clears(&self, application: &ApplicationName, blame: &Blame) -> Option<String> {
        // A new onset, as after a pause of the failure, makes every earlier commit look innocent.
        let has_same_onset = self.origin.impact.since <= blame.impact.since.plus(blame.impact.lag);
        if !self.is_confirmed() || !has_same_onset {
            return None;
        }
        let is_blamed = |suspect: &&super::RankedChange| {
            let mut objects = suspect.changes.iter().map(|change| &change.object);
            suspect.application == *application && objects.any(|key| blame.objects.contains(key))
        };
        let spares_commit = |accusation: &Accusation<'_>| {
            let mut changes = self
                .suspects
                .iter()
                .filter(is_blamed)
                .flat_map(|suspect| &suspect.changes);
            changes.any(|change| {
                blame.objects.contains(&change.object)
                    && !accusation.objects.contains(&change.object)
                    && change.revision != accusation.suspect.change.revision
            })
        };
        match self.accusation() {
            // The next decision reverts that commit alone.
            Some(own) if own.is_certain() && is_blamed(&own.suspect) && spares_commit(&own) => {
                Some(format!(
                    "only {} is the likely cause now",
                    own.suspect.named()
                ))
            }
            Some(other) if other.is_certain() && !is_blamed(&other.suspect) => {
                let is_included = other.suspect.application == *application
                    && !other.objects.is_disjoint(&blame.objects);
                (!is_included).then(|| {
                    let (name, application) = (other.suspect.named(), &other.suspect.application);
                    format!("{name} of {application} is the likely cause now")
                })
            }
            _ if self.possible_suspects().any(|suspect| is_blamed(&suspect)) => None,
            _ => {
                let cleared = self.suspects.iter().find(is_blamed)?;
                let against: Vec<&str> = cleared.odds.evidence_against().collect();
                (!against.is_empty()).then(|| against.join("; "))
            }
        }
    }
}
