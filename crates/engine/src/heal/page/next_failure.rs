//! Pages for a failure that has to wait: an application has one incident about its workloads at a time.
//!
//! Guarantees: each such failure pages once, within a minute. A caller of a workload that the incident is about is no new failure.

use super::{MAX_IDLE, Pager};
use crate::heal::waiting_step;
use regraft_model::finding::Change;
use regraft_model::waiting::{intended_until, is_held_by_storm, standing_page};
use regraft_model::{Class, ClusterName, Finding, Incident, ObjectKey, Phase, StepReason, restart};
use regraft_remedy::Graph;
use regraft_state::command::Transition;

impl Pager<'_> {
    /// The page for a workload that began to fail after the incident had opened.
    pub(super) fn page_for_next_failure(&self) -> Option<Transition> {
        let incident = self.step.incident;
        // Before its first page, a waiting incident pages by its own clock.
        let is_occupied = matches!(incident.phase, Phase::Proposed | Phase::Committed)
            || incident.has_paged_since(incident.opened_at)
            || intended_until(incident).is_some();
        if !is_occupied || incident.class.signal().is_some() || is_held_by_storm(incident) {
            return None;
        }
        let (cluster, finding) = self.step.application.clusters.iter().find_map(|cluster| {
            let mut findings = self.step.status_in(cluster)?.findings.iter();
            Some((
                cluster,
                findings.find(|finding| self.is_unannounced(cluster, finding))?,
            ))
        })?;
        let (workload, class) = (finding.failing(), finding.symptom.class);
        let reason = format!(
            "{workload} also fails with {class} in {cluster}, and regraft handles that failure only after the current one"
        );
        let wait = self
            .step
            .wait_for("the end of this incident", reason)
            .way_out(format!("commit a fix for {}", workload.name));
        Some(waiting_step(StepReason::AlsoFails, wait, vec![]))
    }

    /// The page for a later outage that no commit explains. It gets no incident if it shares a caller with an intended one.
    pub(super) fn page_for_unintended_outage(&self) -> Option<Transition> {
        let incident = self.step.incident;
        intended_until(incident)?;
        let outage = self.outages().find(|outage| {
            let mut incidents = self.step.state.incidents.values();
            outage.is_confirmed()
                && outage.origin.impact.since > incident.opened_at
                && outage.accused().is_none()
                && !incidents.any(|other| {
                    let handles_it = other.id != incident.id
                        && other.is_open()
                        && intended_until(other).is_none()
                        && outage.concerns(other);
                    handles_it || outage.was_paged_by(other)
                })
        })?;
        let reason = format!(
            "{} also fails in {} ({}), and the intended change does not explain that",
            outage.origin.workload.qualified_name(),
            outage.cluster,
            outage.origin.impact.evidence
        );
        let way_out = format!("start with the logs of {}", outage.origin.workload.name);
        let wait = self.step.wait_for("a person", reason).way_out(way_out);
        Some(waiting_step(StepReason::AlsoFails, wait, vec![]))
    }

    /// The page for requests that began to fail after a proposal. Whoever read its page had no reason to hurry.
    pub(super) fn page_for_first_failed_requests(&self) -> Option<Transition> {
        let incident = self.step.incident;
        let mut findings = incident.targets.values().flatten();
        let is_waiting = incident.phase == Phase::Proposed
            && matches!(incident.class, Class::Failure(_))
            && !findings.any(is_felt)
            && standing_page(incident).is_none();
        let mut steps = incident.steps.iter().filter(|_| is_waiting);
        let paged_at = steps.find(|step| step.is_page())?.at;
        let (outage, failing) = self.outages().find_map(|outage| {
            let mut failing = outage.failing().filter(|_| outage.is_confirmed());
            let first = failing.find(|failing| failing.impact.kind.fails_requests())?;
            (first.impact.since > paged_at).then_some((outage, first))
        })?;
        let reason = format!(
            "users have begun to suffer ({} in {}: {}), and regraft has not pushed the revert",
            failing.workload.qualified_name(),
            outage.cluster,
            failing.impact.evidence
        );
        let wait = self.step.wait_for("a person", reason);
        let wait = wait.way_out("merge the proposal, or commit a fix");
        Some(waiting_step(StepReason::AlsoFails, wait, vec![]))
    }

    fn is_unannounced(&self, cluster: &ClusterName, finding: &Finding) -> bool {
        let (incident, confirm_for) =
            (self.step.incident, self.step.application.policy.confirm_for);
        let began = finding
            .trouble
            .as_ref()
            .map_or(finding.since, |trouble| trouble.since);
        let confirm_for =
            restart::confirmation_time(finding.symptom.class, confirm_for).max(confirm_for);
        let confirmed_at = began.plus(confirm_for);
        let mut open = self.step.state.open_incidents(&incident.application);
        // An impact gets the incident of its outage.
        !finding.symptom.class.is_measured()
            && confirmed_at > incident.opened_at
            && self.step.now >= finding.since.max(began).plus(confirm_for).plus(MAX_IDLE)
            && !incident.has_paged_since(confirmed_at)
            && !open.any(|other| covers(other, finding))
            && !self.may_recover_with_callee(cluster, finding)
    }

    /// Whether an unchanged workload calls a service that regraft has just repaired. Its pods may only await their restart.
    fn may_recover_with_callee(&self, cluster: &ClusterName, finding: &Finding) -> bool {
        let (incident, policy) = (self.step.incident, &self.step.application.policy);
        let is_recent = incident
            .committed_at
            .is_some_and(|at| self.step.now < restart::recovery_deadline(at, policy.confirm_for));
        if !is_recent || finding.change != Change::Unchanged {
            return false;
        }
        let graph = Graph::of(self.step.state.statuses_in(cluster));
        let callees = graph.callees(&finding.failing().qualified_name());
        let known = incident.targets.get(cluster).into_iter().flatten();
        let mut repaired = known.flat_map(Finding::affected);
        repaired.any(|workload| callees.contains(&workload.qualified_name()))
    }
}

/// Whether a finding says that requests fail, or that no pod can answer them.
fn is_felt(finding: &Finding) -> bool {
    let mut impacts = finding.outage.iter().map(|blame| &blame.impact);
    finding.availability.is_down || impacts.any(|impact| impact.kind.fails_requests())
}

/// Whether an incident is about a failure or its callee, or repairs it.
fn covers(incident: &Incident, finding: &Finding) -> bool {
    let workload = finding.failing();
    let is_callee = |known: &ObjectKey| {
        let mut clues = finding.clues.iter().filter(|clue| !clue.against);
        clues.any(|clue| clue.subject == known.qualified_name())
    };
    let mut known = incident.targets.values().flatten();
    let mut reverts = incident.plan.iter().map(|plan| plan.undoes());
    // The finding of an outage names the object that the intended change has stopped.
    let mut stopped = incident.targets.values().flatten();
    known.any(|known| {
        known.failing() == workload || known.outage_has(workload) || is_callee(known.failing())
    }) || (intended_until(incident).is_some()
        && stopped.any(|known| is_callee(&known.symptom.workload)))
        || reverts.any(|revert| revert.suspect_inputs.contains_key(&workload.to_string()))
}
