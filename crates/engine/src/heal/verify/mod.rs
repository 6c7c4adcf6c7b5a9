//! Phase Committed: judges a repair once it is in effect.
//!
//! ```text
//! workloads | operation ── effect, harm, impact, signal ──> RepairResult ── next_step ──> keep | take back | page
//! ```

mod counts;
mod effect;
mod harm;
mod impact;
mod operation;
mod result;
mod signal;
mod unseen;
mod workloads;

use super::operation::operation_of;
use super::{Remediation, Step, end};
use crate::deployed::has_effect;
use crate::{MemberState, Sources};
use regraft_model::incident::OutcomeKind;
use regraft_model::{
    Application, ClusterName, Finding, Incident, ObjectKey, Plan, Ratio, Revision, SourceTree,
    Timestamp, TreeId,
};
use regraft_state::command::Transition;
use std::collections::BTreeMap;

/// Judges the committed repair of an incident. It only reads.
pub(super) struct Verifier<'a> {
    step: &'a Step<'a>,
    now: Timestamp,
    incident: &'a Incident,
    application: &'a Application,
    state: &'a MemberState,
    sources: &'a Sources,
    plan: &'a Plan,
    committed: &'a Revision,
}

impl<'a> Verifier<'a> {
    /// None if the incident has no committed repair.
    pub(super) fn new(step: &'a Step<'a>) -> Option<Self> {
        Some(Self {
            step,
            now: step.now,
            incident: step.incident,
            application: step.application,
            state: step.state,
            sources: step.sources,
            plan: step.incident.plan.as_ref()?,
            committed: step.incident.committed.as_ref()?,
        })
    }

    /// The step at the incident's deadline, if the repair's result says more than that time has run out.
    pub(super) fn timed_out(&self) -> Option<Transition> {
        self.unseen_timed_out().or_else(|| self.rung_timed_out())
    }
}

/// What the executor has seen since a commit.
#[derive(Debug, Default)]
pub(super) struct Verification {
    /// The application's tree after the commit.
    repaired: Option<TreeId>,
    /// Since when the repair is not in effect, and since when that needs a person.
    held_since: Option<Timestamp>,
    blocked_since: Option<Timestamp>,
    /// Whether the repair is in effect, and users fail as before.
    pub(super) is_unrelieved: bool,
    /// When a repaired workload last failed while another one was held up.
    excused_at: Option<Timestamp>,
    /// The largest share of failing requests before the repair was in effect, if this member saw it.
    errors_before: Option<Ratio>,
    /// The share of each origin once its rates had stopped showing new errors of the replaced pods.
    settled_errors: BTreeMap<(ClusterName, ObjectKey), Ratio>,
}

impl Remediation {
    /// Verifies the repair for as long as the head has it.
    pub(super) fn step_committed(
        &mut self,
        step: &mut Step<'_>,
        verification: &mut Verification,
    ) -> Option<Transition> {
        let (incident, application) = (step.incident, step.application);
        let (plan, committed) = (incident.plan.as_ref()?, incident.committed.as_ref()?);
        // A failover lets its lock lapse, because the next one must not wait for its pods.
        if let Some(lock) = step
            .state
            .locks
            .get(&incident.id)
            .filter(|_| !incident.class.is_failover())
            .cloned()
        {
            self.renew_lease(step, &lock);
        }
        if operation_of(plan).is_some() {
            return self.step_operation(step, verification, plan, committed);
        }
        if !plan.action.counts().is_empty() {
            let verifier = Verifier::new(step)?;
            return verifier.next_step(verification, verifier.result_of_counts());
        }
        if step.head()? == plan.parent {
            verification.errors_before = Verifier::new(step)?.peak_errors();
            return None;
        }
        let tree = step.head_tree()?;
        let rendered = step.sources.rendered.get(&application.name);
        let is_undone = step.at_head().has_undone(plan, incident.phase_since);
        if (tree == incident.suspect_tree && incident.attempts.is_empty()) || is_undone {
            // A person or a bot undid the repair. `detect_vetoes` ends the incident; the repair has not failed.
            return None;
        }
        // Other commits to the application's folder do not matter while the repaired workloads keep the restored inputs.
        let as_restored = rendered
            .filter(|rendered| rendered.tree == tree)
            .is_some_and(|rendered| has_effect(plan, rendered));
        if as_restored || self.is_repair_at_head(step, verification, &tree)? {
            let verifier = Verifier::new(step)?;
            let result = verifier.result_of_edits(verification, tree);
            return verifier.next_step(verification, result);
        }
        if is_being_read(step.sources, application, &tree) {
            // The files will show whether this commit reverts the repair.
            return None;
        }
        let message = format!(
            "a commit after {} changed the application's files: regraft now checks that commit instead of the repair",
            committed.short()
        );
        Some(end(OutcomeKind::Superseded, message, vec![]))
    }

    /// Whether the application's files at the head are those of the repair's commit; none while that is unknown.
    fn is_repair_at_head(
        &mut self,
        step: &mut Step<'_>,
        verification: &mut Verification,
        tree: &TreeId,
    ) -> Option<bool> {
        let incident = step.incident;
        let committed = incident.committed.clone()?;
        let is_ours = step.head()? == committed;
        if is_ours {
            verification.repaired = Some(tree.clone());
        }
        if let Some(repaired) = &verification.repaired {
            return Some(repaired == tree);
        }
        if self.reader.error.take().is_some() {
            // The head does not descend from the repair's commit, or is too far from it.
            return Some(false);
        }
        let history = self.history_since(step, committed)?;
        let is_unchanged = have_same_files(&history.base, &history.tip);
        if is_unchanged {
            verification.repaired = Some(tree.clone());
        }
        Some(is_unchanged)
    }
}

/// Whether this member has yet to read this tree of the application.
fn is_being_read(sources: &Sources, application: &Application, tree: &TreeId) -> bool {
    let known = sources.rendered.get(&application.name);
    known.is_some_and(|rendered| rendered.tree != *tree)
        && !sources.unreadable_files.contains_key(&application.name)
}

/// Whether a finding concerns a workload that the plan repaired. An older plan names none, and covers all.
fn is_repaired(plan: &Plan, finding: &Finding) -> bool {
    let workload = finding.symptom.workload.to_string();
    if let Some(adjusted) = plan.action.subject() {
        return adjusted == finding.symptom.workload;
    }
    let failed = &plan.undoes().suspect_inputs;
    failed.is_empty() || failed.contains_key(&workload)
}

fn have_same_files(one: &SourceTree, other: &SourceTree) -> bool {
    let listed = |tree: &SourceTree| -> Vec<_> {
        let files = tree.files.iter();
        files
            .map(|(path, file)| (path.clone(), file.blob.clone(), file.mode))
            .collect()
    };
    let options = [one, other].map(|tree| Some(&tree.definition.as_ref()?.options));
    listed(one) == listed(other) && options[0] == options[1]
}
