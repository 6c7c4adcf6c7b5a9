//! The result of a repair, and the step that follows from it. Reverts, changed values and operations share both.

use super::{Verification, Verifier, is_repaired};
use crate::heal::ladder::{climb, has_next_rung};
use crate::heal::{end, waiting_step};
use crate::{Feature, compat};
use regraft_model::finding::{Holdup, TargetStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::{
    Class, ClusterName, Finding, Incident, Revision, StepReason, Timestamp, TreeId,
};
use regraft_remedy::Wait;
use regraft_state::command::Transition;

/// What the evidence says about a committed repair. A `String` is the text for people.
pub(in crate::heal) enum RepairResult {
    /// Something keeps it from the users of a cluster.
    NotInEffect(ClusterName, Holdup),
    /// It was late, and is in effect from now on.
    Arrived,
    /// Its operation waits for this.
    InProgress(String),
    /// It is in effect, but not for long enough.
    TooEarly(Option<Wait>),
    /// regraft lacks the evidence to judge it.
    NotSeen(Unseen),
    Better(String),
    /// The rest is another outage, and gets its own incident.
    PartlyBetter(String),
    /// It has cured its symptom and stays, but requests fail as before.
    NoRelief(String),
    Same(Lasting),
    Worse(String),
    /// It is a take-back, and has done its work.
    Undone,
    /// A person has lifted its operation.
    Lifted(String),
}

/// The symptom that has outlasted a repair.
pub(in crate::heal) enum Lasting {
    Pods {
        cluster: ClusterName,
        finding: Box<Finding>,
        /// The application's files with the repair.
        tree: TreeId,
    },
    Impact(String),
    Signal {
        applied: String,
        evidence: String,
    },
    FailedOperation(String),
}

/// Why a repair cannot be judged.
pub(in crate::heal) enum Unseen {
    /// A source has stopped giving evidence.
    BlindSpot(Wait),
    /// A cluster has no fresh word on the signal.
    StaleSignal { applied: String },
    /// The signal is absent, but the repair keeps its detector from showing it until this time.
    MutedSignal { applied: String, until: Timestamp },
}

impl Verifier<'_> {
    /// The step that follows from a result; none while there is nothing new to record.
    pub(in crate::heal) fn next_step(
        &self,
        verification: &mut Verification,
        result: RepairResult,
    ) -> Option<Transition> {
        use RepairResult::*;
        match result {
            NotInEffect(cluster, holdup) => self.await_effect(verification, &cluster, holdup),
            Arrived => Some(self.arrival()),
            InProgress(awaited) => self.report_progress(awaited),
            TooEarly(None) => None,
            TooEarly(Some(wait)) | NotSeen(Unseen::BlindSpot(wait)) => {
                (!self.step.shows(&wait)).then(|| waiting_step(StepReason::Waiting, wait, vec![]))
            }
            Better(message) => Some(end(OutcomeKind::Verified, message, vec![])),
            PartlyBetter(message) => Some(end(OutcomeKind::Unverified, message, vec![])),
            NoRelief(message) => Some(end(OutcomeKind::Escalated, message, vec![])),
            result @ (Same(Lasting::Signal { .. }) | NotSeen(_)) => self.after_signal(&result),
            Same(Lasting::Impact(why) | Lasting::FailedOperation(why)) => {
                Some(climb(self.step, &why))
            }
            Same(Lasting::Pods {
                cluster,
                finding,
                tree,
            }) => Some(self.after_failing_pods(&cluster, &finding, tree)),
            Worse(harm) => Some(self.answer_harm(&harm)),
            Undone => Some(self.after_take_back()),
            Lifted(message) => Some(end(OutcomeKind::Superseded, message, vec![])),
        }
    }

    /// The result of a repair that has been `applied` and healthy since a time, by the symptom that opened its incident.
    pub(super) fn result_of_symptom(
        &self,
        healthy_since: Timestamp,
        applied: &str,
    ) -> RepairResult {
        if !self.step.is_impact_over() {
            return self.result_of_impact(healthy_since, applied);
        }
        if let Some(outage) = self.outage_outlasting(healthy_since) {
            let rest = outage.describe();
            return RepairResult::NoRelief(format!("{applied}, but requests still fail: {rest}"));
        }
        let applied = format!("{applied}{}", self.describe_recovery());
        self.result_of_signal(&applied)
            .unwrap_or(RepairResult::Better(applied))
    }

    /// The next rule follows the take-back of a repair that did not help. A harmful one leaves the failure to a person.
    fn after_take_back(&self) -> Transition {
        let incident = self.incident;
        let Some(harmful) = incident
            .attempts
            .last()
            .filter(|_| incident.was_made_worse())
        else {
            return climb(self.step, "");
        };
        let mut message = format!("{}; {} undid it", harmful.result, self.committed.short());
        if incident.request.is_none() {
            message += ", and the original failure still needs a fix";
        }
        end(OutcomeKind::Escalated, message, incident.blamed())
    }

    fn after_failing_pods(
        &self,
        cluster: &ClusterName,
        finding: &Finding,
        tree: TreeId,
    ) -> Transition {
        let incident = self.incident;
        let goes_on = has_next_rung(incident) || self.fails_as_before();
        if let Some(harm) = self.failed_start(cluster, finding)
            && !goes_on
        {
            return self.answer_harm(&harm);
        }
        if goes_on || incident.was_made_worse() {
            let (workload, class) = (&finding.symptom.workload, finding.symptom.class);
            return climb(
                self.step,
                &format!("{workload} fails with {class} in {cluster}"),
            );
        }
        let message = why_not_helped(self.committed, cluster, incident, finding);
        let closed = compat::closed_trees(self.state, incident, tree);
        end(OutcomeKind::Escalated, message, closed)
    }

    /// Whether a revert has changed nothing for the failing pods of any cluster. The reverted commits are then not their cause.
    fn fails_as_before(&self) -> bool {
        let (incident, rollback) = (self.incident, self.plan.undoes());
        let is_unchanged = |status: &TargetStatus, before: &Finding| {
            let workload = before.symptom.workload.to_string();
            let mut findings = status.findings.iter();
            match findings.find(|now| now.symptom.workload == before.symptom.workload) {
                Some(now) => {
                    // The verdict of another controller may outlast its cause.
                    now.symptom.class == before.symptom.class
                        && !now.symptom.class.is_verdict()
                        && rollback.restored_inputs.get(&workload) == Some(&now.inputs)
                }
                // This cluster confirms the failure a moment later.
                None => status.troubles.contains_key(&workload),
            }
        };
        // Older members do not say whether the revert has reached the pods.
        self.state.supports(Feature::Serving)
            && matches!(incident.class, Class::Failure(_))
            && !incident.is_outage()
            && rollback.also_restores.is_empty()
            && incident.targets.iter().all(|(cluster, findings)| {
                let status = self.step.status_in(cluster);
                let mut repaired = findings
                    .iter()
                    .filter(|before| is_repaired(self.plan, before));
                self.step.skips(cluster)
                    || repaired
                        .all(|before| status.is_some_and(|status| is_unchanged(status, before)))
            })
    }
}

fn why_not_helped(
    committed: &Revision,
    cluster: &ClusterName,
    incident: &Incident,
    finding: &Finding,
) -> String {
    let workload = &finding.symptom.workload;
    let (committed, class) = (committed.short(), finding.symptom.class);
    let scaled = incident.plan.as_ref().and_then(|plan| plan.action.scale());
    match (incident.class.signal(), scaled) {
        _ if incident.request.is_some() => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the rollback stays"
        ),
        (None, _) => format!(
            "{committed} is applied in {cluster}, and {workload} still fails with {class}; the commit stays, because the reverted version failed too"
        ),
        (Some(_), Some(_)) => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the added replicas stay until the load drops"
        ),
        (Some(_), None) => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the commit stays"
        ),
    }
}
