//! An outage as the finding of an incident, and in words.

use super::accusation::Accusation;
use super::suspects::elapsed;
use super::{Failing, Outage};
use crate::message::in_words;
use regraft_model::finding::{Change, TargetStatus, Template};
use regraft_model::impact::{Blame, ImpactKind};
use regraft_model::text::truncate;
use regraft_model::{Cause, Clue, Evidence, Finding, Observation, Symptom, Trouble};
use std::collections::BTreeSet;

/// Most services that a message or the evidence names beside the origin.
const MAX_NAMED: usize = 4;
/// Most joined outages that a page names. It is the only page for them.
const MAX_JOINED: usize = 12;

impl Outage {
    /// The finding with which one of its [owners](Self::owners) opens an incident.
    #[must_use]
    pub fn finding(&self, owner: &TargetStatus) -> Finding {
        let (origin, impact) = (&self.origin, &self.origin.impact);
        let accusation = self.accusation();
        let accusation =
            accusation.filter(|found| found.suspect.application == owner.key.application);
        let applied = accusation.as_ref().and_then(|_| self.ran_before_fix());
        let restores = accusation.as_ref();
        let restores = restores.and_then(|found| found.suspect.restores.clone());
        let (workload, change, clues, objects) = match accusation {
            Some(found) => (
                &found.suspect.change.object,
                Change::Changed,
                clues_for(&found),
                found.objects,
            ),
            None => (
                &origin.workload,
                Change::Unchanged,
                self.clues_without_suspect(),
                BTreeSet::new(),
            ),
        };
        let evidence = |failing: &Failing| Evidence {
            object: failing.workload.clone(),
            at: failing.impact.since,
            field: source_of(failing.impact.kind).to_owned(),
            text: truncate(&failing.impact.evidence, Evidence::MAX_TEXT_BYTES),
        };
        Finding {
            symptom: Symptom {
                workload: workload.clone(),
                class: impact.kind.class(),
                template: Template::Newest,
                newest_template: None,
                evidence: self.failing().take(1 + MAX_NAMED).map(evidence).collect(),
            },
            since: impact.since,
            change,
            inputs: String::new(),
            trouble: Some(Trouble {
                since: impact.since,
                inputs: String::new(),
                applied: applied.or_else(|| owner.applied.clone()),
            }),
            outside: String::new(),
            clues,
            availability: Default::default(),
            alerts: Vec::new(),
            outage: Some(Box::new(Blame {
                application: origin.application.clone(),
                origin: origin.workload.clone(),
                impact: impact.clone(),
                objects,
                restores,
            })),
        }
    }

    /// The workloads whose logs a person should read first.
    pub(super) fn first_to_check(&self) -> String {
        let origin = self.origin.workload.qualified_name();
        let impact = &self.origin.impact;
        if impact.is_unrouted && !impact.proxies.is_empty() {
            let proxies = some_of(impact.proxies.iter().cloned().collect(), MAX_NAMED);
            return format!("{proxies}: most of these requests never reach {origin}");
        }
        let others = self.queue_users.iter().filter(|name| **name != origin);
        match some_of(others.cloned().collect(), MAX_NAMED).as_str() {
            "" => origin,
            others => format!("{origin}, and of the queue's other users: {others}"),
        }
    }

    pub(super) fn clues_without_suspect(&self) -> Vec<Clue> {
        let origin = self.origin.workload.qualified_name();
        // A callee is not at fault if the calls go to the address of its old pod.
        let has_moved = |callee: &String| {
            self.suspects.iter().any(|suspect| {
                suspect.odds.has(Observation::KeepsAddress)
                    && suspect.change.object.qualified_name() == *callee
            })
        };
        let broken = self.broken_callees.iter().filter(|it| !has_moved(it));
        let clue = |callee: &String| {
            Observation::CallsFail.clue(
                Cause::Dependency,
                callee,
                format!("the calls of {origin} to {callee} fail"),
            )
        };
        broken.take(MAX_NAMED).map(clue).collect()
    }

    /// The impact, the deepest cause, and the nearest commit, for a page.
    #[must_use]
    pub fn describe(&self) -> String {
        let origin = self.origin.workload.qualified_name();
        let mut parts = vec![format!(
            "{origin} in {}: {}",
            self.cluster, self.origin.impact.evidence
        )];
        if !self.joined.is_empty() {
            let joined = some_of(self.joined.clone(), MAX_JOINED);
            parts.push(format!("{joined} began to fail at the same time"));
        }
        let victims = self.victims.iter();
        let victims = victims.map(|victim| victim.workload.qualified_name());
        let victims = Vec::from_iter(victims.filter(|name| !self.joined.contains(name)));
        if !victims.is_empty() {
            parts.push(format!(
                "the failure also affects {}",
                some_of(victims, MAX_NAMED)
            ));
        }
        let (dependant, dependencies) = if self.broken_callees.is_empty() {
            (origin.as_str(), &self.callees)
        } else {
            ("the failing path", &self.beyond_broken)
        };
        if !dependencies.is_empty() {
            let names = some_of(dependencies.iter().cloned().collect(), MAX_NAMED);
            parts.push(format!("{dependant} depends on {names}"));
        }
        // In a busy cluster, some commit is always close to the onset.
        let nearest = self.suspects.iter().find(|suspect| {
            !suspect.odds.has(Observation::InCluster) || suspect.odds.has(Observation::OnlyChange)
        });
        parts.push(match nearest {
            Some(suspect) => {
                let before = elapsed(suspect.change.at, self.origin.impact.since);
                let against = suspect.odds.evidence_against().next();
                let against = against
                    .map(|text| format!(", but {text}"))
                    .unwrap_or_default();
                format!(
                    "{} of {} was deployed {before} before the failure{against}",
                    suspect.named(),
                    suspect.application
                )
            }
            None if self.is_first_release => "this is the first release that regraft has seen, so it knows no healthy one to return to".to_owned(),
            None => "no recent commit explains it".to_owned(),
        });
        parts.join("; ")
    }
}

/// The first clue has the whole confidence, which the playbook's rule reads. Those against it only tell people why.
pub(super) fn clues_for(accusation: &Accusation<'_>) -> Vec<Clue> {
    let text = format!("{}: {}", accusation.suspect.named(), accusation.reasons);
    let clue = Clue {
        weight: accusation.confidence(),
        ..Clue::of(Cause::Change, "", 0, text)
    };
    let against = Vec::from_iter(accusation.odds.evidence_against()).join("; ");
    let against = (!against.is_empty()).then(|| Clue::against(Cause::Change, 0, against));
    [clue].into_iter().chain(against).collect()
}

fn source_of(kind: ImpactKind) -> &'static str {
    match kind {
        ImpactKind::Errors | ImpactKind::Latency | ImpactKind::LostTraffic => "metrics",
        ImpactKind::Alert => "alerts",
        ImpactKind::ErrorLines => "logs",
        ImpactKind::Pods => "pods",
        ImpactKind::StalledWork => "work",
        ImpactKind::FailedChecks => "checks",
    }
}

fn some_of(mut names: Vec<String>, most: usize) -> String {
    let more = names.len().saturating_sub(most);
    names.truncate(most);
    names.extend((more > 0).then(|| format!("{more} more")));
    in_words(&names)
}
