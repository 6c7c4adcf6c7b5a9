//! Follows an operation for its incident. The file lies outside the application's tree, so the configuration at the head shows
//! whether its commit is in effect.
//!
//! Guarantees: a file is committed once, whatever crashes (I11). A configuration with errors proves no commit.

use super::ladder::{climb, reverts_rung};
use super::{Remediation, Step, end, waiting_step};
use crate::fleet::InGit;
use crate::operate::is_only_tidying;
use crate::{MemberState, Sources};
use regraft_model::build_options::Options;
use regraft_model::git::History;
use regraft_model::incident::OutcomeKind;
use regraft_model::operation::{OPERATIONS_FOLDER, Operation, Progress, Stage};
use regraft_model::plan::{Delivery, Footprint};
use regraft_model::{
    Application, ClusterName, Incident, Phase, Plan, Revision, Seconds, SignalClass, StepReason,
};
use regraft_state::command::Transition;
use std::ops::ControlFlow;

/// Shortest pause between two progress steps: an incident keeps only a hundred steps.
const PROGRESS_INTERVAL: Seconds = Seconds(30);
/// By default a kubelet reports pressure for five minutes after its end (`evictionPressureTransitionPeriod`). One more minute
/// covers its measurements and its status updates.
const PRESSURE_LINGERS: Seconds = Seconds(6 * 60);

/// The name of the operation that a plan adds or removes.
pub(super) fn operation_of(plan: &Plan) -> Option<&str> {
    match plan.action.footprint() {
        Footprint::Operation(name) => Some(name),
        Footprint::Files(_) | Footprint::Value(_) => None,
    }
}

/// Keeps the cleanup of a spent operation's file from paging anybody, and from becoming a proposal.
pub(super) fn mute_cleanup(incident: &Incident, transition: Transition) -> Transition {
    let why = match &transition {
        _ if !is_only_tidying(incident) => return transition,
        Transition::End {
            outcome: OutcomeKind::Escalated,
            message,
            ..
        } => message.as_str(),
        Transition::Wait {
            plan: Some(plan), ..
        } if plan.delivery == Delivery::Propose => {
            "removing the operation's file from Git would require approval"
        }
        _ => return transition,
    };
    let message = format!(
        "the file has no effect, and stays in {OPERATIONS_FOLDER}/ until someone deletes it: {why}"
    );
    end(OutcomeKind::Expired, message, vec![])
}

impl Remediation {
    /// Adopts a commit that nobody recorded: a person merged the proposal, or a member died after its push.
    pub(super) fn adopt_operation(
        &mut self,
        step: &mut Step<'_>,
    ) -> ControlFlow<Option<Transition>> {
        let incident = step.incident;
        let plan = incident.plan.as_ref().filter(|plan| {
            matches!(incident.phase, Phase::Open | Phase::Proposed)
                && plan.delivery != Delivery::Observe
                && is_at_head(step.state, step.sources, plan) == Some(true)
        });
        let (Some(plan), Some(head)) = (plan, step.head()) else {
            return ControlFlow::Continue(());
        };
        let history = match self.history_of_operations(step, incident.seen_at.clone()) {
            Ok(None) => return ControlFlow::Break(None),
            Ok(history) => history,
            Err(Unrelated) => None,
        };
        let revision = history
            .and_then(|history| commit_of(plan, &history))
            .unwrap_or(head);
        ControlFlow::Break(Some(step.adopt(revision)))
    }

    /// The commits that changed the folder of operations since a revision; none while they are being read.
    pub(super) fn history_of_operations(
        &mut self,
        step: &mut Step<'_>,
        from: Revision,
    ) -> Result<Option<History>, Unrelated> {
        let folder = Application {
            path: OPERATIONS_FOLDER.to_owned(),
            build: Options::default(),
            ..step.application.clone()
        };
        let step = &mut Step {
            detail: None,
            application: &folder,
            out: step.out,
            ..*step
        };
        self.related_history(step, from)
    }

    /// The commits that changed the step's application since a revision; none while they are being read.
    pub(super) fn related_history(
        &mut self,
        step: &mut Step<'_>,
        from: Revision,
    ) -> Result<Option<History>, Unrelated> {
        if self.reader.error.take().is_some() {
            return Err(Unrelated);
        }
        Ok(self.history_since(step, from))
    }

    /// Phase Committed of a plan that adds or removes an operation.
    pub(super) fn step_operation(
        &mut self,
        step: &mut Step<'_>,
        plan: &Plan,
        committed: &Revision,
    ) -> Option<Transition> {
        if !is_at_head(step.state, step.sources, plan)? {
            self.undone_before_recorded(step, plan, committed);
            return None;
        }
        let name = operation_of(plan)?;
        match step
            .sources
            .at_head(step.state, &plan.repository)?
            .operation(name)
        {
            InGit::Yes(operation) => step.verify_operation(plan, operation),
            InGit::No | InGit::Unclear => step.verify_removal(plan, name),
        }
    }
}

impl Step<'_> {
    fn verify_operation(&self, plan: &Plan, operation: &Operation) -> Option<Transition> {
        let (mut done_at, mut results) = (None, Vec::new());
        let mut waits_for = None;
        for (cluster, progress) in self.progress_of(&operation.name) {
            let Some(progress) = progress else {
                if operation.clusters.contains(cluster) {
                    waits_for = Some(format!("{cluster} to begin operation {}", operation.name));
                }
                continue;
            };
            let message = format!("{cluster}: {}", progress.message);
            match progress.stage {
                Stage::Failed | Stage::Expired => return Some(climb(self, &message)),
                Stage::Lifted => return Some(end(OutcomeKind::Superseded, message, vec![])),
                Stage::Waiting | Stage::Begun | Stage::Undone => {
                    waits_for = Some(format!(
                        "operation {} in {cluster} ({})",
                        operation.name, progress.message
                    ));
                }
                Stage::Done => {
                    done_at = done_at.max(Some(progress.since));
                    results.push(message);
                }
            }
        }
        if let Some(message) = waits_for {
            return report_progress(self, message);
        }
        let verify_for = self.application.policy.verify_for;
        if self.now < done_at?.plus(verify_for) {
            return report_progress(
                self,
                format!("`verifyFor` to pass after operation {}", operation.name),
            );
        }
        let verified = format!(
            "operation {} is done; {}",
            operation.name,
            results.join("; ")
        );
        if !self.is_impact_over() {
            let judged = self.judge_by_impact(done_at?, &verified);
            return judged
                .or_else(|| report_progress(self, format!("the impact to end ({verified})")));
        }
        let next = self.after_repair(plan, verified + &self.describe_recovery())?;
        let may_linger = self.incident.class.signal() == Some(SignalClass::NodePressure)
            && self.now < done_at?.plus(PRESSURE_LINGERS);
        match next {
            Transition::Climb { .. } if may_linger => report_progress(
                self,
                "the kubelet to report the end of the pressure".to_owned(),
            ),
            next => Some(next),
        }
    }

    fn verify_removal(&self, plan: &Plan, name: &str) -> Option<Transition> {
        let mut all = self.progress_of(name);
        let pending = all
            .find(|(_, progress)| progress.is_some_and(|progress| progress.stage != Stage::Undone));
        if let Some((cluster, Some(progress))) = pending {
            return report_progress(
                self,
                format!("{cluster} to undo operation {name} ({})", progress.message),
            );
        }
        Some(if reverts_rung(self.incident, plan) {
            climb(self, "")
        } else {
            end(
                OutcomeKind::Verified,
                format!("operation {name} was removed from Git, and has no effect any more"),
                vec![],
            )
        })
    }

    /// The progress of an operation in each active cluster of the application.
    fn progress_of<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a ClusterName, Option<&'a Progress>)> {
        let fleet = self.fleet().into_iter();
        let clusters = fleet.flat_map(|fleet| fleet.active_clusters(self.application));
        clusters
            .filter(|cluster| !self.skips(cluster))
            .map(move |cluster| {
                let status = self.status_in(cluster);
                let progress = status.and_then(|status| status.operations.get(name));
                (cluster, progress)
            })
    }
}

/// Whether the head has the plan's change to an operation's file; none while that is unknown.
pub(super) fn is_at_head(state: &MemberState, sources: &Sources, plan: &Plan) -> Option<bool> {
    let adds = plan.action.operation().is_some();
    match sources
        .at_head(state, &plan.repository)?
        .operation(operation_of(plan)?)
    {
        InGit::Yes(_) => Some(adds),
        InGit::No => Some(!adds),
        InGit::Unclear => None,
    }
}

/// The head does not descend from a revision, or is too far from it.
pub(super) struct Unrelated;

/// The commit that added or removed the file of a plan.
fn commit_of(plan: &Plan, history: &History) -> Option<Revision> {
    let edit = plan.edits.first()?;
    let commits = history.commits.iter().rev();
    let since =
        commits.take_while(|commit| commit.tree.file(&edit.path).is_some() == edit.after.is_some());
    since.last().map(|commit| commit.revision.clone())
}

fn report_progress(step: &Step<'_>, awaited: String) -> Option<Transition> {
    let incident = step.incident;
    let last_step = incident.steps.last();
    let reported_at = last_step.map(|last| last.at).unwrap_or_default();
    let is_due = incident.waits_for.is_empty() || step.now >= reported_at.plus(PROGRESS_INTERVAL);
    let wait = step.wait_for(awaited, "the operation is not verified yet");
    let wait = wait.way_out(format!(
        "cancel the operation with `git revert {}`, which leaves the problem unrepaired",
        incident.committed.as_ref()?.short()
    ));
    (is_due && !step.shows(&wait)).then(|| waiting_step(StepReason::Waiting, wait, vec![]))
}
