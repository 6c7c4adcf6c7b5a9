//! Opens incidents for workloads that fail.
//!
//! Guarantees: one fault is one incident. A fault that was left to people opens none until it has ended or changed.

use super::{Healer, open_timeout};
use crate::deployed::Deployed;
use crate::{Facts, Intent, MemberState, Outbox};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::{Finding, Incident, Phase, Timestamp, TreeId};
use regraft_state::command::{Command, Fault};

impl Healer {
    /// Opens an incident, or joins one, for what a target's report confirms.
    pub(crate) fn open_incident(
        &mut self,
        facts: Facts<'_>,
        status: &TargetStatus,
        out: &mut Outbox,
    ) {
        let (Some(first), Some(applied)) = (status.findings.first(), Deployed::of(status).inputs)
        else {
            return;
        };
        let Some(application) = facts.sources.application(&status.key.application) else {
            return;
        };
        let name = &status.key.application;
        if is_known_fault(facts.state, status, &applied.tree) {
            return;
        }
        let is_in_hand = |open: &Incident| {
            let known = open.targets.get(&status.key.cluster);
            let known =
                known.is_some_and(|it| open.phase != Phase::Open || !adds_culprit(it, status));
            let ours = open.phase == Phase::Committed || open.suspect_tree != applied.tree;
            open.class.signal().is_none() && (known || ours)
        };
        if facts.state.open_incidents(name).any(is_in_hand) {
            return;
        }
        let Some(head) = facts.state.heads.get(&application.repository) else {
            return;
        };
        let patience = open_timeout(&application.policy);
        let mut fault = Fault {
            application: name.clone(),
            repository: application.repository.clone(),
            branch: head.branch.clone(),
            class: first.symptom.class.into(),
            seen_at: applied.revision.clone(),
            suspect_tree: applied.tree.clone(),
            cluster: status.key.cluster.clone(),
            findings: status.findings.clone(),
            signals: vec![],
            member: status.member,
            fence: status.fence,
            deadline: facts.now.plus(patience),
        };
        self.add_alerts(facts.now, &mut fault);
        let command = Command::OpenIncident(fault);
        out.propose(facts.now, Intent::Open(status.key.clone()), command);
    }
}

/// Whether people were notified of what fails, and it neither worked nor changed since: one fault is one incident.
fn is_known_fault(state: &MemberState, status: &TargetStatus, tree: &TreeId) -> bool {
    let name = &status.key.application;
    let closed = state.closed.get(&(name.clone(), tree.clone()));
    let verified = status.verified.as_ref();
    if closed.is_some_and(|closed| !closed.is_over(&status.findings, verified)) {
        return true;
    }
    let is_over = |finding: &Finding, at: Timestamp| {
        let trouble = finding.trouble.as_ref();
        trouble.is_some_and(|trouble| trouble.since > at)
    };
    let ended = state.incidents.values().filter(|incident| {
        let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
        let is_left_to_people = matches!(
            outcome,
            Some(OutcomeKind::Escalated | OutcomeKind::Vetoed | OutcomeKind::Expired)
        );
        incident.application == *name && is_left_to_people
    });
    let ended: Vec<&Incident> = ended.collect();
    status.findings.iter().all(|finding| {
        ended.iter().any(|incident| {
            let at = incident.ended_at.unwrap_or_default();
            !is_over(finding, at) && was_about(incident, finding)
        })
    })
}

/// Whether an incident knows only of failures that no commit explains, and the status has one that a commit may. Callers
/// can fail before the broken release that they call does.
fn adds_culprit(known: &[Finding], status: &TargetStatus) -> bool {
    let is_new = |it: &Finding| {
        known
            .iter()
            .all(|old| old.symptom.workload != it.symptom.workload)
    };
    let mut blamed = status
        .findings
        .iter()
        .filter(|it| it.change == Change::Changed && it.outside.is_empty());
    !known.is_empty() && known.iter().all(|it| !it.outside.is_empty()) && blamed.any(is_new)
}

/// Whether an incident was about a workload on the inputs that it fails with now, or has given it those.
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
            || reported.any(|it| it.symptom.workload == *workload && it.inputs == finding.inputs))
}
