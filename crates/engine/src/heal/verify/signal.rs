//! Judges the repair of a signal.
//!
//! Guarantees: an incident ends as Verified only on fresh evidence that its signal is gone. A value is reverted only on fresh
//! evidence too.

use super::Verifier;
use super::result::{Lasting, RepairResult, Unseen};
use crate::assess::well_since_for;
use crate::deployed::Deployed;
use crate::heal::end;
use crate::heal::ladder::{climb, has_next_rung};
use regraft_model::finding::TargetStatus;
use regraft_model::incident::{Grade, Hindsight, OutcomeKind};
use regraft_model::sight::{EvidenceSource, Sight};
use regraft_model::waiting::{PUSH_DEADLINE, awaits_effect};
use regraft_model::{ClusterName, Remedy, Signal, SignalClass};
use regraft_remedy::{IfSignalLasts, is_due, spec};
use regraft_state::command::Transition;

const CANNOT_TELL: &str = "regraft cannot tell whether the symptom ended";

impl Verifier<'_> {
    /// The next step after a repair whose signal lasts, or is not seen to end; none while more evidence may come.
    pub(super) fn after_signal(&self, result: &RepairResult) -> Option<Transition> {
        let incident = self.incident;
        let if_lasts = spec(self.plan.action.remedy()?).if_signal_lasts;
        match result {
            // Containment stays in place, whatever the signal does.
            _ if self.only_contains() => self.keep_unverified(result),
            RepairResult::Same(Lasting::Signal { evidence, .. }) => match if_lasts {
                _ if has_next_rung(incident) => Some(climb(self.step, evidence)),
                IfSignalLasts::NextRule => Some(climb(self.step, evidence)),
                IfSignalLasts::Wait => None,
                // A revert would make it worse. A lasting signal opens the next incident, which adds more or pages.
                IfSignalLasts::Judge => self.keep_unverified(result),
            },
            RepairResult::NotSeen(Unseen::MutedSignal { until, .. })
                if *until >= incident.deadline =>
            {
                self.keep_unverified(result)
            }
            _ => None,
        }
    }

    /// Handles the deadline of a committed repair of a signal; none for all other deadlines.
    pub(super) fn rung_timed_out(&self) -> Option<Transition> {
        let (incident, commit) = (self.incident, self.committed.short());
        // Long after the deadline, regraft itself was away, and the statuses are from before that (I7).
        if awaits_effect(incident) || self.now >= self.step.deadline().plus(PUSH_DEADLINE) {
            return None;
        }
        let result = self.result_of_signal(&format!("{commit} is applied and healthy"))?;
        let is_operation = self.plan.action.operation().is_some();
        if !has_next_rung(incident) {
            let lacks_only_proof = !is_operation && self.is_head_healthy();
            return lacks_only_proof.then(|| self.keep_unverified(&result))?;
        }
        if is_operation || !matches!(result, RepairResult::NotSeen(Unseen::StaleSignal { .. })) {
            let why = "regraft could not verify the repair before the deadline";
            return Some(climb(self.step, why));
        }
        // The service may depend on the new pods, so keep them.
        let message = format!(
            "regraft has no fresh metrics, and cannot tell whether {commit} ({}) helped; the commit stays",
            self.plan.action
        );
        Some(end(OutcomeKind::Escalated, message, vec![]))
    }

    /// The grade of a committed repair of a signal whose incident ends this way; none if the outcome alone gives it.
    pub(in crate::heal) fn grade(&self, outcome: OutcomeKind) -> Option<Hindsight> {
        let (grade, message) = match (outcome, self.result_of_signal("")?) {
            (OutcomeKind::Verified, _) => (Grade::Right, "regraft verified it"),
            (OutcomeKind::Unverified, RepairResult::Same(_)) if !self.only_contains() => {
                (Grade::Wrong, "the symptom continued after the repair")
            }
            (OutcomeKind::Unverified, _) => (Grade::Unknown, CANNOT_TELL),
            (OutcomeKind::Escalated, RepairResult::NotSeen(Unseen::StaleSignal { .. }))
                if self.is_head_healthy() =>
            {
                (Grade::Unknown, CANNOT_TELL)
            }
            _ => return None,
        };
        let message = message.to_owned();
        Some(Hindsight { grade, message })
    }

    /// Ends the incident, and keeps a repair that was not seen to end its signal; none for all other results.
    fn keep_unverified(&self, result: &RepairResult) -> Option<Transition> {
        let (applied, mut why) = match result {
            RepairResult::Same(Lasting::Signal { applied, evidence }) => {
                (applied, format!("the symptom continues in {evidence}"))
            }
            RepairResult::NotSeen(Unseen::MutedSignal { applied, until }) => (
                applied,
                format!("{CANNOT_TELL}: the symptom would not show again before {until}"),
            ),
            RepairResult::NotSeen(Unseen::StaleSignal { applied }) => {
                (applied, format!("{CANNOT_TELL}: it has no fresh evidence"))
            }
            _ => return None,
        };
        if self.only_contains() {
            why = format!("the repair only limits the harm, and {CANNOT_TELL}");
        }
        let message = format!("{applied}, but {why}");
        Some(end(OutcomeKind::Unverified, message, vec![]))
    }

    pub(super) fn only_contains(&self) -> bool {
        self.plan.action.remedy().is_some_and(Remedy::only_contains)
    }

    /// The result of a repair that has been `applied` and healthy for `verifyFor`; none if it does not treat a signal.
    pub(super) fn result_of_signal(&self, applied: &str) -> Option<RepairResult> {
        let (incident, plan) = (self.incident, self.plan);
        let applied = applied.to_owned();
        let issue = incident.class.signal()?.issue()?;
        let remedy = plan.action.remedy()?;
        let is_repaired = |signal: &&Signal| {
            // A rollback has no subject: it covers every workload of its incident.
            let mut reported = incident.signals.values().flatten();
            let is_reverted = plan.action.subject().is_none()
                && reported.any(|known| known.workload == signal.workload);
            is_due(self.now, signal) && (plan.action.answers(signal) || is_reverted)
        };
        // A cluster that needs pods of its own later gets the next incident.
        let counts = plan.action.counts();
        let is_scaled = |cluster: &ClusterName| {
            counts.is_empty() || counts.iter().any(|count| count.target.cluster == *cluster)
        };
        let mut is_known = true;
        for cluster in incident
            .signals
            .keys()
            .filter(|cluster| !self.step.skips(cluster) && is_scaled(cluster))
        {
            let status = self.step.status_in(cluster);
            // A leak that has become an OOM kill is the same issue.
            let classes = SignalClass::ALL.iter();
            for &class in classes.filter(|class| class.issue() == Some(issue)) {
                let signals = status.and_then(|status| status.signals_of(class));
                is_known &=
                    signals.is_some() && status.is_some_and(|status| can_show(status, class));
                if let Some(signal) = signals.into_iter().flatten().find(is_repaired) {
                    let evidence = format!("{cluster}: {}", signal.evidence);
                    return Some(RepairResult::Same(Lasting::Signal { applied, evidence }));
                }
            }
        }
        let provable_from = spec(remedy).provable_from;
        let muted_until = provable_from.map(|time| time(incident, &self.application.policy));
        Some(match muted_until {
            _ if !is_known => RepairResult::NotSeen(Unseen::StaleSignal { applied }),
            Some(until) if self.now < until => {
                RepairResult::NotSeen(Unseen::MutedSignal { applied, until })
            }
            _ => RepairResult::Better(applied),
        })
    }

    /// Whether each cluster of an incident runs the head, and is healthy.
    fn is_head_healthy(&self) -> bool {
        let head = self.step.head_tree();
        let is_healthy = |status: &TargetStatus| {
            let deployed = Deployed::of(status);
            deployed.is_complete()
                && well_since_for(self.plan, status).is_some()
                && deployed.inputs.map(|applied| &applied.tree) == head.as_ref()
        };
        self.incident.signals.keys().all(|cluster| {
            self.step.skips(cluster) || self.step.status_in(cluster).is_some_and(is_healthy)
        })
    }
}

/// Whether the absence of a signal is evidence. Metrics count for a few intervals after their source has ended.
fn can_show(status: &TargetStatus, class: SignalClass) -> bool {
    let source = if class.is_measured() {
        EvidenceSource::Metrics
    } else {
        EvidenceSource::Cluster
    };
    match status.sight_by(&[source], Some(status.health_since)) {
        Sight::Well(_) | Sight::Failing => true,
        Sight::NotSeen(_) => false,
    }
}
