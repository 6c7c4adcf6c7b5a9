//! A repair whose result regraft cannot see.
//!
//! Guarantees: a blind spot neither verifies a repair nor takes it back. The incident says which source it waits for.

use super::{Step, end};
use crate::assess::well_since_for;
use crate::planted;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::sight::{BlindSpot, EvidenceSource, Sight};
use regraft_model::waiting::awaits_effect;
use regraft_model::{Class, Phase, Plan};
use regraft_remedy::Wait;
use regraft_state::command::Transition;

impl Step<'_> {
    /// What the evidence says about a repair in one target. A signal has its own evidence, which [`super::ladder`] asks for.
    pub(super) fn sight_of_repair<'s>(&self, plan: &Plan, status: &'s TargetStatus) -> Sight<'s> {
        let sources: &[EvidenceSource] = match self.incident.class {
            Class::Signal(_) => &[EvidenceSource::Cluster],
            Class::Failure(_) | Class::Request(_) => planted::needed_sources(self.state),
        };
        status.sight_by(sources, well_since_for(plan, status))
    }

    /// The sources that must show the end of the incident's failure.
    pub(super) fn sources_of_failure(&self) -> &'static [EvidenceSource] {
        let mut findings = self.incident.targets.values().flatten();
        let is_measured = findings.any(|finding| match &finding.outage {
            Some(blame) => blame.impact.kind.needs_metrics(),
            None => finding.symptom.class.is_measured(),
        });
        if is_measured {
            &[EvidenceSource::Cluster, EvidenceSource::Metrics]
        } else {
            &[EvidenceSource::Cluster]
        }
    }

    pub(super) fn wait_for_sight(&self, spot: &BlindSpot) -> Wait {
        self.wait_for("evidence that its repair has helped", &*spot.message)
            .way_out("run `regraft doctor`, which says how to restore the missing data")
    }

    /// The end of a repair that has healed the pods, and that only a blind spot has kept from its verdict. If users suffered,
    /// the deadline pages instead: they may still do.
    pub(super) fn unseen_timed_out(&self) -> Option<Transition> {
        let incident = self.incident;
        let (plan, committed) = (incident.plan.as_ref()?, incident.committed.as_ref()?);
        let is_about_pods = match incident.class {
            Class::Failure(class) => !class.is_measured() && !incident.is_outage(),
            Class::Request(_) => true,
            Class::Signal(_) => false,
        };
        if !is_about_pods
            || incident.phase != Phase::Committed
            || awaits_effect(incident)
            || incident.was_made_worse()
        {
            return None;
        }
        let (head, mut blind_spot) = (self.head_tree()?, None);
        for cluster in self.clusters_in_sight() {
            let status = self.status_in(cluster)?;
            match self.sight_of_repair(plan, status) {
                _ if status.applied.as_ref()?.tree != head => return None,
                Sight::Well(_) => {}
                Sight::NotSeen(Some(spot)) if status.is_seen() => blind_spot = Some(spot),
                Sight::Failing | Sight::NotSeen(_) => return None,
            }
        }
        let message = format!(
            "{} is applied and its pods are ready, but regraft cannot verify it: {}",
            committed.short(),
            blind_spot?.message
        );
        Some(end(OutcomeKind::Unverified, message, vec![]))
    }
}
