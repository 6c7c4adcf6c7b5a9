//! A repair whose result regraft cannot see.
//!
//! Guarantees: a blind spot neither verifies a repair nor takes it back. The incident says which source it waits for.

use super::Verifier;
use crate::assess::well_since_for;
use crate::heal::end;
use crate::planted;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::sight::{BlindSpot, EvidenceSource, Sight};
use regraft_model::waiting::awaits_effect;
use regraft_model::{Class, Phase};
use regraft_remedy::Wait;
use regraft_state::command::Transition;

impl Verifier<'_> {
    /// What the evidence says about a repair in one target. A signal has its own evidence, which [`super::signal`] asks for.
    pub(super) fn sight_of_repair<'s>(&self, status: &'s TargetStatus) -> Sight<'s> {
        let sources: &[EvidenceSource] = match self.incident.class {
            Class::Signal(_) => &[EvidenceSource::Cluster],
            Class::Failure(_) | Class::Request(_) => planted::needed_sources(self.state),
        };
        status.sight_by(sources, well_since_for(self.plan, status))
    }

    pub(super) fn wait_for_sight(&self, spot: &BlindSpot) -> Wait {
        self.step
            .wait_for("evidence that its repair has helped", &*spot.message)
            .way_out("run `regraft doctor`, which says how to restore the missing data")
    }

    /// The end of a repair that has healed the pods, and that only a blind spot has kept from its verdict. If users suffered,
    /// the deadline pages instead: they may still do.
    pub(super) fn unseen_timed_out(&self) -> Option<Transition> {
        let incident = self.incident;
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
        let (head, mut blind_spot) = (self.step.head_tree()?, None);
        for cluster in self.step.clusters_in_sight() {
            let status = self.step.status_in(cluster)?;
            match self.sight_of_repair(status) {
                _ if status.applied.as_ref()?.tree != head => return None,
                Sight::Well(_) => {}
                Sight::NotSeen(Some(spot)) if status.is_seen() => blind_spot = Some(spot),
                Sight::Failing | Sight::NotSeen(_) => return None,
            }
        }
        let message = format!(
            "{} is applied and its pods are ready, but regraft cannot verify it: {}",
            self.committed.short(),
            blind_spot?.message
        );
        Some(end(OutcomeKind::Unverified, message, vec![]))
    }
}
