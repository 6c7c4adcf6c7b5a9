//! Incidents that a test opens and moves itself.

use super::{FIRST, INSTALLATION, REPOSITORY, World, target};
use regraft_engine::Effect;
use regraft_model::config::Mode;
use regraft_model::finding::FailureClass;
use regraft_model::id::IncidentId;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::{Action, Delivery, Edit, Plan, Rollback};
use regraft_model::{MemberId, Seconds, Timestamp, TreeId};
use regraft_state::command::{Command, Fault, Transition};

impl World {
    /// The branch that an incident pushes to in its phase.
    pub(crate) fn push_target(&self, id: &IncidentId) -> regraft_model::BranchName {
        let incident = &self.view().incidents[id];
        match &incident.plan {
            Some(plan) if incident.lock.is_none() => incident.proposal_branch(&plan.id),
            _ => incident.branch.clone(),
        }
    }

    /// Starts the world, and opens an incident that this member executes. It suspects a tree, and times out after `lasts`.
    pub(crate) fn with_incident(&mut self, tree: &str, lasts: Seconds) -> IncidentId {
        self.start();
        self.apply_succeeds();
        let command = Command::OpenIncident(Fault {
            application: "web".into(),
            repository: REPOSITORY.into(),
            branch: "main".into(),
            class: FailureClass::CrashLoopBackOff.into(),
            signals: vec![],
            seen_at: FIRST.into(),
            suspect_tree: TreeId(tree.to_owned()),
            cluster: "eu".into(),
            findings: vec![],
            member: MemberId(1),
            fence: self.view().assignments[&target()].fence,
            deadline: Timestamp(self.now).plus(lasts),
        });
        self.replicate(&command);
        self.view().incidents.keys().next().unwrap().clone()
    }

    /// A plan for an incident.
    pub(crate) fn plan(&self, incident: &IncidentId, edits: Vec<Edit>) -> Plan {
        Plan {
            id: format!("{incident}.1").as_str().into(),
            installation: INSTALLATION.to_owned(),
            incident: incident.clone(),
            application: "web".into(),
            repository: REPOSITORY.into(),
            branch: "main".into(),
            action: Action::Rollback(Rollback {
                also_restores: Default::default(),
                bot: None,
                versions: Vec::new(),
                restores: FIRST.into(),
                suspects: vec![FIRST.into()],
                suspect_inputs: Default::default(),
                restored_inputs: Default::default(),
            }),
            parent: FIRST.into(),
            edits,
            message: String::new(),
            diff_hash: "diff".to_owned(),
            mode: Mode::Auto,
            delivery: Delivery::Push,
            guards: vec![],
            rejected: vec![],
            choice: None,
            also_changes: Default::default(),
            chart_version: None,
        }
    }

    /// The incident has this plan.
    pub(crate) fn planned(&mut self, incident: &IncidentId, edits: Vec<Edit>) -> Vec<Effect> {
        let plan = self.plan(incident, edits);
        let deadline = Timestamp(self.now).plus(Seconds(900));
        let plan = Box::new(plan);
        self.transition(incident, Transition::Plan { plan, deadline })
    }

    /// The incident's plan is committed as this revision, and the head is that commit.
    pub(crate) fn committed(&mut self, incident: &IncidentId, revision: &str) {
        let lock = self.view().incidents[incident].lock.unwrap();
        let transition = Transition::Commit {
            revision: revision.into(),
            lock,
            deadline: Timestamp(self.now).plus(Seconds(900)),
        };
        self.transition(incident, transition);
    }

    /// The incident's executor moves it on.
    pub(crate) fn transition(
        &mut self,
        incident: &IncidentId,
        transition: Transition,
    ) -> Vec<Effect> {
        self.replicate(&Command::Advance {
            incident: incident.clone(),
            fence: self.view().incidents[incident].executor_fence,
            detail: None,
            failing_requests: None,
            transition: Box::new(transition),
        })
    }

    /// An incident is handed to a person.
    pub(crate) fn escalate(&mut self, incident: &IncidentId) {
        let tree = self.view().incidents[incident].suspect_tree.clone();
        self.transition(
            incident,
            Transition::End {
                outcome: OutcomeKind::Escalated,
                message: "look at it".to_owned(),
                closed: vec![tree],
                guards: vec![],
                rejected: vec![],
            },
        );
    }
}
