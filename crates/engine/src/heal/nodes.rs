//! Checks the guards HandsOff and Nodes again, right before a commit.

use super::Step;
use regraft_model::Incident;
use regraft_remedy::Standing;

impl Step<'_> {
    /// Why the plan would now conflict with another controller, or take a node that its cluster cannot spare.
    pub(super) fn objection(&self) -> Option<String> {
        let action = &self.incident.plan.as_ref()?.action;
        let incidents: Vec<&Incident> = self.state.incidents.values().collect();
        let context = Standing {
            incident: self.incident,
            incidents: &incidents,
            fleet: self.fleet()?,
            statuses: &self.state.statuses,
        };
        let objection = context
            .claim(action)
            .or_else(|| context.node_objection(action.operation()?));
        objection.map(|objection| objection.message)
    }
}
