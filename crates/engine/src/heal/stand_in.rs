//! Follows the pages that stand in for other incidents.
//!
//! Pods that fail during an outage end their incident as `AlreadyPaged`. If they still fail when that outage is over, they have
//! a fault of their own, and nobody knows of it.
//!
//! Guarantees: a page stands in until Kubernetes has restarted every crashed pod after the outage, so regraft does not revert a
//! good release for its back-off. A member that restarts only waits longer.

use super::Step;
use crate::compat::knows_detail;
use crate::{Facts, MemberState};
use regraft_model::details::Detail;
use regraft_model::{Incident, IncidentId, Timestamp, restart};
use regraft_remedy::is_failure_over;
use std::collections::BTreeMap;

/// The incidents that ended as `AlreadyPaged`, and whose paged failure is over.
#[derive(Debug, Default)]
pub(super) struct StandIns {
    /// When their pods must be well.
    due_at: BTreeMap<IncidentId, Timestamp>,
}

impl StandIns {
    /// Notices which paged failures have ended or come back.
    pub(super) fn follow(&mut self, facts: Facts<'_>) {
        let state = facts.state;
        let known = std::mem::take(&mut self.due_at);
        for incident in state.incidents.values() {
            if !is_paged_failure_over(state, incident) {
                continue;
            }
            let Some(application) = facts.sources.application(&incident.application) else {
                continue;
            };
            let from_now = restart::recovery_deadline(facts.now, application.policy.confirm_for);
            let due_at = known.get(&incident.id).copied().unwrap_or(from_now);
            self.due_at.insert(incident.id.clone(), due_at);
        }
    }

    /// Whether the page that stood in for an incident no longer explains its failing pods.
    pub(super) fn has_lapsed(&self, incident: &IncidentId, now: Timestamp) -> bool {
        self.due_at.get(incident).is_some_and(|at| now >= *at)
    }
}

impl Step<'_> {
    /// The record that another incident's page stands in for this one's. A failure that is over already leaves nothing to wait
    /// for: the next incident would end in the same way, again and again.
    pub(super) fn stand_in(&self, other: IncidentId) -> Option<Detail> {
        let goes_on = |paged: &Incident| !is_failure_over(&self.state.statuses, paged);
        let is_awaited = self.state.incidents.get(&other).is_some_and(goes_on);
        let detail = Detail::PagedIn(other);
        let is_untouched = self.incident.attempts.is_empty();
        (is_awaited && is_untouched && knows_detail(self.state, self.incident, &detail))
            .then_some(detail)
    }

    /// Whether another incident of the application relied on the page for a failure that is over. It has told nobody itself.
    pub(super) fn replaces(&self, other: &Incident) -> bool {
        other.application == self.incident.application && is_paged_failure_over(self.state, other)
    }
}

fn is_paged_failure_over(state: &MemberState, incident: &Incident) -> bool {
    let paged = incident.paged_in().and_then(|id| state.incidents.get(id));
    paged.is_some_and(|paged| is_failure_over(&state.statuses, paged))
}
