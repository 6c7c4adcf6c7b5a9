//! Follows an operation for its incident. The file lies outside the application's tree, so the configuration at the head shows
//! whether its commit is in effect.
//!
//! Guarantees: a file is committed once, whatever crashes (I11). A configuration with errors proves no commit.

use super::verify::{Verification, Verifier};
use super::{Remediation, Step, end};
use crate::fleet::InGit;
use crate::operate::is_only_tidying;
use crate::{MemberState, Sources};
use regraft_model::build_options::Options;
use regraft_model::git::History;
use regraft_model::incident::OutcomeKind;
use regraft_model::operation::OPERATIONS_FOLDER;
use regraft_model::plan::{Delivery, Footprint};
use regraft_model::{Application, Incident, Phase, Plan, Revision};
use regraft_state::command::Transition;
use std::ops::ControlFlow;

/// The name of the operation that a plan adds or removes.
pub(super) fn operation_of(plan: &Plan) -> Option<&str> {
    match plan.action.footprint() {
        Footprint::Operation(name) => Some(name),
        Footprint::Files(_) | Footprint::Value(_) | Footprint::Counts(_) => None,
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
        verification: &mut Verification,
        plan: &Plan,
        committed: &Revision,
    ) -> Option<Transition> {
        if !is_at_head(step.state, step.sources, plan)? {
            self.undone_before_recorded(step, plan, committed);
            return None;
        }
        let name = operation_of(plan)?;
        let in_git = step
            .sources
            .at_head(step.state, &plan.repository)?
            .operation(name);
        let verifier = Verifier::new(step)?;
        let result = match in_git {
            InGit::Yes(operation) => verifier.result_of_operation(operation),
            InGit::No | InGit::Unclear => verifier.result_of_removal(name),
        };
        verifier.next_step(verification, result)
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
