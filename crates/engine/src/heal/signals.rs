//! Incidents that metrics open: a surge of load and its end, memory that is nearly full.

use super::{Healer, Remediation, Step, end};
use crate::deployed::{DeployPhase, Deployed};
use crate::{Facts, Intent, MemberState, Outbox};
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::{Class, Incident, Revision, Signal, SignalClass, TargetKey, Timestamp};
use regraft_remedy::{before_leak, is_due};
use regraft_state::command::{Command, Fault, Transition};

impl Healer {
    /// Opens an incident, or joins one, for what the metrics of a target say.
    pub(crate) fn open_for_signals(
        &mut self,
        facts: Facts<'_>,
        status: &TargetStatus,
        out: &mut Outbox,
    ) {
        if status.signals.as_ref().is_none_or(Vec::is_empty) && status.notices.is_empty() {
            return;
        }
        let name = &status.key.application;
        let parts = (Deployed::of(status).inputs, facts.sources.application(name));
        let (Some(applied), Some(application)) = parts else {
            return;
        };
        let Some(head) = facts.state.heads.get(&application.repository) else {
            return;
        };
        let branch = head.branch.clone();
        for &class in SignalClass::ALL {
            let reported = status.signals_of(class).into_iter().flatten();
            let reported = reported.filter(|signal| is_due(facts.now, signal));
            let signals: Vec<Signal> = reported.cloned().collect();
            let scaling = &application.policy.scaling;
            let can_wait = match class {
                SignalClass::Surge
                | SignalClass::AtMaximum
                | SignalClass::LoadAhead
                | SignalClass::Scheduled => scaling.limit <= 1,
                SignalClass::SurgeOver | SignalClass::AheadOver => {
                    !is_over_everywhere(facts.state, status, class)
                }
                SignalClass::OutOfMemory => scaling.memory <= 1,
                _ => false,
            };
            if signals.is_empty() || can_wait || is_known(facts.state, status, class, &signals) {
                continue;
            }
            let patience = super::open_timeout(&application.policy);
            let mut fault = Fault {
                application: name.clone(),
                repository: application.repository.clone(),
                branch: branch.clone(),
                class: Class::Signal(class),
                seen_at: applied.revision.clone(),
                suspect_tree: applied.tree.clone(),
                cluster: status.key.cluster.clone(),
                findings: vec![],
                signals,
                member: status.member,
                fence: status.fence,
                deadline: facts.now.plus(patience),
            };
            self.add_alerts(facts.now, &mut fault);
            let command = Command::OpenIncident(fault);
            out.propose(facts.now, Intent::Open(status.key.clone()), command);
        }
    }
}

impl Remediation {
    /// The revision to look for what brought a leak from; none where no commit did, or where that is too far away.
    pub(super) fn before_leak(&self, step: &Step<'_>) -> Option<Revision> {
        let (incident, application) = (step.incident, step.application);

        let is_leak = incident.class.signal() == Some(SignalClass::Leak);
        if !is_leak || self.history_too_long {
            return None;
        }
        let fleet = step.fleet()?;
        let clusters = fleet.active_clusters(application);
        let statuses = clusters.map(|cluster| step.status_in(cluster));
        let before = before_leak(step.now, statuses)?;
        Some(before.verified.revision)
    }

    /// Whether what metrics said is over before anything was done about it.
    pub(super) fn passed(&mut self, step: &Step<'_>, class: SignalClass) -> Option<Transition> {
        let Step { now, incident, .. } = *step;
        // Where nobody can tell, it may hold.
        let holds = is_still_firing(step.state, now, incident, class) != Some(false);
        if holds {
            self.calm_since = None;
            return None;
        }
        let since = *self.calm_since.get_or_insert(now);
        if now < since.plus(step.application.policy.confirm_for) {
            return None;
        }
        let message = match class {
            _ if step.is_tested() => "somebody runs a load test",
            SignalClass::Surge => "the load is as usual again",
            SignalClass::AtMaximum => "the autoscaler has pods enough again",
            SignalClass::SurgeOver => "the load came back",
            SignalClass::LoadAhead => "no more load than usual is expected any more",
            SignalClass::Scheduled => "no schedule asks for more pods any more",
            SignalClass::AheadOver => "its pods are needed again",
            SignalClass::Security => "its security events count no more",
            SignalClass::Leak => "its memory does not grow any more",
            SignalClass::OutOfMemory => "no container is killed for its memory any more",
            _ => "no cluster shows it any more",
        };
        Some(end(OutcomeKind::Recovered, message.to_owned(), vec![]))
    }
}

impl Step<'_> {
    /// Whether a workload of an incident has a load test that a person announced.
    fn is_tested(&self) -> bool {
        let mut signals = self.incident.signals.iter();
        signals.any(|(cluster, all)| {
            let observed = self.cache.observed.get(cluster);
            let tested = |it: &Signal| observed?.load_test(self.now, &it.workload);
            all.iter().any(|it| tested(it).is_some())
        })
    }
}

/// Whether no other cluster of an application is paused or says that its surge goes on: the replicas are for all of them.
/// Where nobody can tell, the guards wait, and then a person is asked.
fn is_over_everywhere(state: &MemberState, status: &TargetStatus, class: SignalClass) -> bool {
    let all = state
        .assignments_of(&status.key.application)
        .map(|it| &it.target);
    let mut others = all.filter(|it| **it != status.key);
    others.all(|target| {
        let reported = state.statuses.get(target);
        reported.is_some_and(|reported| {
            let mut signals = reported.signals.iter().flatten();
            Deployed::of(reported).phase != DeployPhase::Suspended
                && (reported.signals.is_none() || signals.any(|it| it.says(class)))
        })
    })
}

/// Whether an incident is open for it here, or people were notified and it never stopped since.
fn is_known(
    state: &MemberState,
    status: &TargetStatus,
    class: SignalClass,
    signals: &[Signal],
) -> bool {
    let all = state.incidents.values();
    let same = all.filter(|incident| {
        incident.application == status.key.application && incident.class == Class::Signal(class)
    });
    let (open, ended): (Vec<&Incident>, Vec<&Incident>) = same.partition(|it| it.is_open());
    let is_in_hand = |incident: &&Incident| {
        incident.signals.contains_key(&status.key.cluster) || incident.committed.is_some()
    };
    // The target itself knows which operations regraft has left to people.
    let may_be_reported = class != SignalClass::OperationOver;
    let is_reported =
        |signal: &Signal| may_be_reported && ended.iter().any(|it| was_escalated(it, signal));
    open.iter().any(is_in_hand) || signals.iter().all(is_reported)
}

/// Whether metrics still say what opened an incident; none where nobody can tell.
pub(super) fn is_still_firing(
    state: &MemberState,
    now: Timestamp,
    incident: &Incident,
    class: SignalClass,
) -> Option<bool> {
    let mut is_known = true;
    for cluster in incident.signals.keys() {
        let key = TargetKey::new(&incident.application, cluster);
        let status = state.statuses.get(&key);
        let signals = status.and_then(|it| it.signals_of(class));
        match signals.map(|mut all| all.any(|it| is_due(now, it))) {
            Some(true) => return Some(true),
            Some(false) => {}
            None => is_known = false,
        }
    }
    is_known.then_some(false)
}

/// Whether an incident that ended left a signal to people. One with a plan was about the workload of that plan.
fn was_escalated(ended: &Incident, signal: &Signal) -> bool {
    let outcome = ended.outcome.as_ref().map(|outcome| outcome.kind);
    // A person's commit that answers it takes a moment to show.
    let is_left = matches!(
        outcome,
        Some(
            OutcomeKind::Escalated
                | OutcomeKind::Vetoed
                | OutcomeKind::Expired
                | OutcomeKind::Superseded
        )
    );
    let plan = ended.plan.as_ref();
    let planned = plan.filter(|plan| plan.action.subject().is_some());
    // Missing resources are a standing fact, and each member dates it anew.
    let is_standing = signal.class == SignalClass::MissingResources
        && ended
            .signals
            .values()
            .flatten()
            .any(|it| it.workload == signal.workload);
    is_left
        && (is_standing || signal.since <= ended.ended_at.unwrap_or_default())
        && planned.is_none_or(|it| it.action.answers(signal))
}
