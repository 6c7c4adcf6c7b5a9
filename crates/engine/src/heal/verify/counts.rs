//! Judges a commit that changed the replica counts of single clusters. Each of those reports when it has them.

use super::Verifier;
use super::result::RepairResult;
use crate::heal::ladder::reverts_rung;
use crate::heal::veto::CountState;
use regraft_model::Seconds;
use regraft_model::plan::Count;

impl Verifier<'_> {
    pub(super) fn result_of_counts(&self) -> RepairResult {
        let (incident, plan, at_head) = (self.incident, self.plan, self.step.at_head());
        let commit = self.committed.short();
        if self.step.head().as_ref() == Some(&plan.parent)
            || at_head.has_undone(plan, incident.phase_since)
        {
            // `detect_vetoes` ends the incident of an undone repair.
            return RepairResult::TooEarly(None);
        }
        let counts = plan.action.counts().iter();
        // A count that is back without a veto was taken back by a later incident.
        let standing = counts
            .filter(|count| matches!(at_head.state_of(count), None | Some(CountState::Changed)));
        let standing = Vec::from_iter(standing);
        if standing.is_empty() {
            return RepairResult::Lifted(format!(
                "a commit after {commit} changed these replicas again"
            ));
        }
        let status = |count: &Count| self.state.statuses.get(&count.target);
        let is_away = |count: &Count| incident.goes_on_without(status(count), self.now);
        let has_it = |count: &Count| {
            status(count)
                .is_some_and(|status| status.is_seen() && status.rescaled.contains(&plan.id))
        };
        let awaited = standing
            .iter()
            .find(|count| !has_it(count) && !is_away(count));
        let awaited = awaited.or(standing
            .first()
            .filter(|_| standing.iter().all(|count| is_away(count))));
        if let Some(count) = awaited {
            let wait = self
                .step
                .wait_for(format!("{commit} to scale {}", count.in_words()), "");
            let way_out = format!(
                "see `regraft describe application {}`",
                count.target.application
            );
            return RepairResult::TooEarly(Some(wait.way_out(way_out)));
        }
        if reverts_rung(incident, plan) {
            return RepairResult::Undone;
        }
        let applied = match plan.action.remedy() {
            Some(_) => format!("{commit} is applied, and its pods are ready"),
            None => format!("{commit} is applied"),
        };
        let verified_at = incident
            .phase_since
            .plus(self.application.policy.verify_for);
        // Rates go on showing the load of the old pods for a few readings.
        let lags = standing
            .iter()
            .map(|count| self.sources.patience(&count.target.cluster));
        let shown_at = verified_at.max(
            incident
                .phase_since
                .plus(Seconds(2 * lags.max().unwrap_or_default().0)),
        );
        match self.result_of_signal(&applied) {
            Some(RepairResult::Same(_)) if self.now < shown_at => RepairResult::TooEarly(None),
            Some(_) if self.now < verified_at => RepairResult::TooEarly(None),
            result => result.unwrap_or(RepairResult::Better(applied)),
        }
    }
}
