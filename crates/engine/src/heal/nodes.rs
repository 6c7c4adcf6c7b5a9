//! Asks the guards HandsOff and Nodes again, right before a commit.

use super::Step;
use regraft_model::Incident;
use regraft_remedy::Standing;

impl Step<'_> {
    /// Why the plan would get in another controller's way now, or take a node that its cluster cannot spare.
    pub(super) fn objection(&self) -> Option<String> {
        let action = &self.incident.plan.as_ref()?.action;
        let incidents: Vec<&Incident> = self.state.incidents.values().collect();
        let standing = Standing {
            incident: self.incident,
            incidents: &incidents,
            fleet: self.fleet()?,
            statuses: &self.state.statuses,
        };
        let objection = standing
            .claim(action)
            .or_else(|| standing.node_objection(action.operation()?));
        objection.map(|it| it.message)
    }
}
