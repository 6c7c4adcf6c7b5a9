//! Opens incidents for workloads that fail.
//!
//! Guarantees: one fault is one incident. An escalated fault opens no new one until it has ended or changed.

use super::{Healer, RETRY_MS, open_timeout};
use crate::assess::recovered_since;
use crate::deployed::Deployed;
use crate::{Facts, Feature, Intent, MemberState, Outbox};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::{Finding, Incident, IncidentId, Phase, Timestamp, TreeId};
use regraft_remedy::{Told, people_know};
use regraft_state::command::{Command, Fault};

impl Healer {
    /// Opens or joins an incident for the findings in a target's status.
    pub(crate) fn open_incident(
        &mut self,
        facts: Facts<'_>,
        status: &TargetStatus,
        out: &mut Outbox,
    ) {
        // A regression is also an impact, and its outage knows the other suspects.
        let is_impact = |finding: &Finding| {
            finding.symptom.class.is_measured() && facts.state.supports(Feature::Impact)
        };
        let first = status.findings.iter().find(|finding| !is_impact(finding));
        let (Some(first), Some(applied)) = (first, Deployed::of(status).inputs) else {
            return;
        };
        let Some(application) = facts.sources.application(&status.key.application) else {
            return;
        };
        let name = &status.key.application;
        let has_lapsed = |id: &IncidentId| self.stand_ins.has_lapsed(id, facts.now);
        if is_known_fault(facts.state, status, &applied.tree, has_lapsed) {
            return;
        }
        let covers_fault = |open: &Incident| {
            let known = open.targets.get(&status.key.cluster);
            let known = known.is_some_and(|findings| {
                // Failing pods say more than the outage that they cause.
                let says_more = adds_culprit(findings, status)
                    || (findings.iter().any(|finding| finding.outage.is_some())
                        && open.attempts.is_empty()
                        && first.change == Change::Changed);
                open.phase != Phase::Open || !says_more
            });
            let ours = open.phase == Phase::Committed || open.suspect_tree != applied.tree;
            open.class.signal().is_none() && (known || ours)
        };
        if facts.state.open_incidents(name).any(covers_fault) {
            return;
        }
        // The failure has to reach the state first. Its incident would take the healthy status before it for a recovery.
        let reported = facts.state.statuses.get(&status.key);
        if reported.is_some_and(|reported| recovered_since(&status.findings, reported).is_some()) {
            let retry_at = Timestamp(facts.now.0 + RETRY_MS);
            return out.queue.add_at(&status.key, retry_at);
        }
        let Some(branch) = facts.state.branch_of(application) else {
            return;
        };
        let mut fault = Fault {
            application: name.clone(),
            repository: application.repository.clone(),
            branch,
            class: first.symptom.class.into(),
            seen_at: applied.revision.clone(),
            suspect_tree: applied.tree.clone(),
            cluster: status.key.cluster.clone(),
            findings: status.findings.clone(),
            signals: vec![],
            member: status.member,
            fence: status.fence,
            deadline: facts.now.plus(open_timeout(&application.policy)),
        };
        self.add_alerts(facts, &mut fault);
        let command = Command::OpenIncident(fault);
        out.propose(facts.now, Intent::Open(status.key.clone()), command);
    }
}

/// Whether people already know of this fault, and it has neither recovered nor changed since.
fn is_known_fault(
    state: &MemberState,
    status: &TargetStatus,
    tree: &TreeId,
    has_lapsed: impl Fn(&IncidentId) -> bool,
) -> bool {
    let name = &status.key.application;
    let closed = state.closed.get(&(name.clone(), tree.clone()));
    let closed = closed.filter(|closed| !has_lapsed(&closed.incident));
    let verified = status.verified.as_ref();
    if closed.is_some_and(|closed| !closed.is_over(&status.findings, verified)) {
        return true;
    }
    let all = state.incidents.values();
    let own: Vec<&Incident> = all
        .filter(|incident| incident.application == *name && !has_lapsed(&incident.id))
        .collect();
    status.findings.iter().all(|finding| {
        let since = finding.trouble.as_ref().map(|trouble| trouble.since);
        own.iter().any(|incident| {
            people_know(incident, since.unwrap_or_default()) == Some(Told::HandedOver)
                && was_about(incident, finding)
        })
    })
}

/// Whether all known findings have external causes, and the status adds one that a commit may explain. Callers can fail before
/// the broken release that they call does.
fn adds_culprit(known: &[Finding], status: &TargetStatus) -> bool {
    let is_new = |finding: &Finding| {
        known
            .iter()
            .all(|old| old.symptom.workload != finding.symptom.workload)
    };
    let mut blamed = status
        .findings
        .iter()
        .filter(|finding| finding.change == Change::Changed && finding.outside.is_empty());
    !known.is_empty()
        && known.iter().all(|finding| !finding.outside.is_empty())
        && blamed.any(is_new)
}

/// Whether an incident reported or restored the inputs with which the workload fails now.
fn was_about(incident: &Incident, finding: &Finding) -> bool {
    let workload = &finding.symptom.workload;
    let restored = incident
        .plan
        .as_ref()
        .filter(|_| incident.committed.is_some());
    let restored =
        restored.and_then(|plan| plan.undoes().restored_inputs.get(&workload.to_string()));
    let mut reported = incident.targets.values().flatten();
    !finding.inputs.is_empty()
        && (restored == Some(&finding.inputs)
            || reported
                .any(|known| known.symptom.workload == *workload && known.inputs == finding.inputs))
}
