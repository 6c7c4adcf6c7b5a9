//! What is done for metrics alone: only while they are as bad in truth.

use crate::content::{Content, Flavour};
use crate::git::Push;
use crate::past::Near;
use crate::world::World;
use regraft_model::plan::{Action, Delivery, Plan};
use regraft_model::source::Revision;
use regraft_model::{ObjectKey, SignalClass};

/// Promised beside the invariants.
const MEMORY: &str =
    "memory: a workload is changed for its memory only when that is nearly full, and leaks";
const VERSIONS: &str = "versions: a version is reverted for its metrics only while it is worse, or on the path of failing calls";

impl World {
    /// A commit of ours that was for no person to decide: others are a matter of consent.
    pub(crate) fn check_measured(&mut self, push: &Push, plan: &Plan) {
        let incident = self.raft.view.incidents.get(&plan.incident);
        let Some(incident) =
            incident.filter(|it| it.approval.is_none() && plan.delivery == Delivery::Push)
        else {
            return;
        };
        let is_leak = incident.class.signal() == Some(SignalClass::Leak);
        let is_for_caller = incident
            .outages()
            .any(|(_, blame)| blame.application != plan.application);
        let findings = incident.targets.values().flatten();
        let measured = findings.filter(|it| it.symptom.class.is_measured());
        let measured: Vec<ObjectKey> = measured.map(|it| it.symptom.workload.clone()).collect();
        match &plan.action {
            Action::Scale(_)
            | Action::Rescale(_)
            | Action::Set(_)
            | Action::Operate(_)
            | Action::TakeBack(_) => {}
            Action::MemoryLimit(limit) => {
                // No container is ever killed for flat memory here.
                let message = format!("{} raises the limit of {}", plan.id, limit.workload);
                self.fail_promise(None, MEMORY, message);
            }
            Action::Restart(restart) => {
                self.checks.tally.restarted += 1;
                let near = if is_leak { Near::InTime } else { Near::InShare };
                self.check_full(plan, &restart.workload.name.clone(), near);
            }
            Action::Rollback(rollback) if is_leak => {
                self.checks.tally.leaks_reverted += 1;
                let workloads = rollback.suspect_inputs.keys();
                let names = workloads.filter_map(|key| key.rsplit('/').next());
                for name in names.map(str::to_owned).collect::<Vec<_>>() {
                    self.check_full(plan, &name, Near::InTime);
                }
            }
            Action::Rollback(_) => {
                self.checks.tally.callees_reverted += u64::from(is_for_caller);
                self.checks.tally.answers_reverted += u64::from(!measured.is_empty());
                for workload in measured {
                    let is_bad = [Flavour::Faulty, Flavour::Strict]
                        .into_iter()
                        .any(|flavour| self.is_at(&push.request.parent, &workload, flavour));
                    // Any pod of its namespace may read a ConfigMap.
                    let service = if workload.holds_settings() {
                        &workload.namespace
                    } else {
                        &workload.name
                    };
                    if !is_bad && !self.traffic.calls.is_on_failing_path(service, self.now) {
                        let message = format!("{} reverts a good version of {workload}", plan.id);
                        self.fail_promise(None, VERSIONS, message);
                    }
                }
            }
        }
    }

    fn check_full(&mut self, plan: &Plan, workload: &str, near: Near) {
        if !self.was_nearly_full(workload, near) {
            let message = format!("{} does {} for {workload}", plan.id, plan.action);
            self.fail_promise(None, MEMORY, message);
        }
    }

    /// Whether a revision has a workload with such an image.
    fn is_at(&self, revision: &Revision, workload: &ObjectKey, flavour: Flavour) -> bool {
        let commit = self.remote.store.get(revision);
        let mut files = commit.into_iter().flat_map(|commit| commit.files.values());
        files.any(|blob| match self.remote.store.content(blob) {
            Some(Content::Deployment(found)) => {
                found.name == workload.name && found.image.flavour == flavour
            }
            _ => false,
        })
    }
}
