//! Judges an operation by its progress in each cluster, and then by its signal or impact.

use super::Verifier;
use super::result::{Lasting, RepairResult};
use crate::heal::ladder::reverts_rung;
use crate::heal::waiting_step;
use regraft_model::operation::{Operation, Progress, Stage};
use regraft_model::{ClusterName, Seconds, SignalClass, StepReason};
use regraft_state::command::Transition;

/// Shortest pause between two progress steps: an incident keeps only a hundred steps.
const PROGRESS_INTERVAL: Seconds = Seconds(30);
/// By default a kubelet reports pressure for five minutes after its end (`evictionPressureTransitionPeriod`). One more minute
/// covers its measurements and its status updates.
const PRESSURE_LINGERS: Seconds = Seconds(6 * 60);

impl Verifier<'_> {
    pub(in crate::heal) fn result_of_operation(&self, operation: &Operation) -> RepairResult {
        let name = &operation.name;
        let (mut done_at, mut results, mut awaited) = (None, Vec::new(), None);
        for (cluster, progress) in self.progress_of(name) {
            let Some(progress) = progress else {
                if operation.clusters.contains(cluster) {
                    awaited = Some(format!("{cluster} to begin operation {name}"));
                }
                continue;
            };
            let message = format!("{cluster}: {}", progress.message);
            match progress.stage {
                Stage::Failed | Stage::Expired => {
                    return RepairResult::Same(Lasting::FailedOperation(message));
                }
                Stage::Lifted => return RepairResult::Lifted(message),
                Stage::Waiting | Stage::Begun | Stage::Undone => {
                    awaited = Some(format!(
                        "operation {name} in {cluster} ({})",
                        progress.message
                    ));
                }
                Stage::Done => {
                    done_at = done_at.max(Some(progress.since));
                    results.push(message);
                }
            }
        }
        let done_at = match (awaited, done_at) {
            (Some(awaited), _) => return RepairResult::InProgress(awaited),
            (None, None) => return RepairResult::TooEarly(None),
            (None, Some(done_at)) => done_at,
        };
        if self.now < done_at.plus(self.application.policy.verify_for) {
            return RepairResult::InProgress(format!("`verifyFor` to pass after operation {name}"));
        }
        let done = format!("operation {name} is done; {}", results.join("; "));
        let may_linger = self.incident.class.signal() == Some(SignalClass::NodePressure)
            && !self.only_contains()
            && self.now < done_at.plus(PRESSURE_LINGERS);
        match self.result_of_symptom(done_at, &done) {
            RepairResult::TooEarly(None) => {
                RepairResult::InProgress(format!("the impact to end ({done})"))
            }
            RepairResult::Same(_) if may_linger => {
                RepairResult::InProgress("the kubelet to report the end of the pressure".to_owned())
            }
            result => result,
        }
    }

    pub(in crate::heal) fn result_of_removal(&self, name: &str) -> RepairResult {
        let pending = self.progress_of(name).find_map(|(cluster, progress)| {
            let progress = progress.filter(|progress| progress.stage != Stage::Undone)?;
            Some((cluster, &progress.message))
        });
        match pending {
            Some((cluster, message)) => {
                RepairResult::InProgress(format!("{cluster} to undo operation {name} ({message})"))
            }
            None if reverts_rung(self.incident, self.plan) => RepairResult::Undone,
            None => RepairResult::Better(format!(
                "operation {name} was removed from Git, and has no effect any more"
            )),
        }
    }

    pub(super) fn report_progress(&self, awaited: String) -> Option<Transition> {
        let incident = self.incident;
        let reported_at = incident.steps.last().map(|last| last.at);
        let is_due = incident.waits_for.is_empty()
            || self.now >= reported_at.unwrap_or_default().plus(PROGRESS_INTERVAL);
        let wait = self
            .step
            .wait_for(awaited, "the operation is not verified yet");
        let wait = wait.way_out(format!(
            "cancel the operation with `git revert {}`, which leaves the problem unrepaired",
            self.committed.short()
        ));
        (is_due && !self.step.shows(&wait)).then(|| waiting_step(StepReason::Waiting, wait, vec![]))
    }

    /// The progress of an operation in each active cluster of the application.
    fn progress_of<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a ClusterName, Option<&'a Progress>)> {
        let fleet = self.step.fleet().into_iter();
        let clusters = fleet.flat_map(|fleet| fleet.active_clusters(self.application));
        clusters
            .filter(|cluster| !self.step.skips(cluster))
            .map(move |cluster| {
                let status = self.step.status_in(cluster);
                let progress = status.and_then(|status| status.operations.get(name));
                (cluster, progress)
            })
    }
}
