//! Incidents that signals open, such as a load surge, its end, or nearly full memory.

use super::{Healer, Remediation, Step, end, failover};
use crate::deployed::{DeployPhase, Deployed};
use crate::{Facts, Intent, MemberState, Outbox};
use regraft_model::boundary::Duty;
use regraft_model::finding::TargetStatus;
use regraft_model::incident::OutcomeKind;
use regraft_model::{
    Class, ClusterName, Incident, Plan, Revision, Seconds, Signal, SignalClass, TargetKey,
    Timestamp,
};
use regraft_remedy::{Told, before_leak, bottleneck, has_floor, is_due, people_know};
use regraft_state::command::{Command, Fault, Transition};

/// How long a schedule or a forecast waits for the files of an application that regraft has just found.
const FIRST_READING: Seconds = Seconds(120);
/// Most open proposals of limits before a policy report gets another: a cluster may have hundreds of such reports.
const MAX_REPORTED: usize = 10;
/// The time between two of them, in which the state learns of the first.
const REPORTED_PAUSE: Seconds = Seconds(10);

impl Healer {
    /// Opens or joins an incident for each class of signals in a target's status.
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
        let Some(branch) = facts.state.branch_of(application) else {
            return;
        };
        let read = status
            .deployer
            .as_ref()
            .and_then(|deployer| deployer.repository.as_ref());
        let awaits_git = application.deployer.is_some()
            && read != Some(&application.repository)
            && facts.now < applied.at.plus(FIRST_READING);
        for &class in SignalClass::ALL {
            let reported = status.signals_of(class).into_iter().flatten();
            let reported = reported.filter(|signal| {
                is_due(facts.now, signal)
                    && !is_symptom(facts.state, status, signal)
                    && !is_needed_elsewhere(facts.state, status, signal)
            });
            let signals: Vec<Signal> = reported.cloned().collect();
            let scaling = &application.policy.scaling;
            let is_ignored = match class {
                SignalClass::Surge
                | SignalClass::AtMaximum
                | SignalClass::LoadAhead
                | SignalClass::Scheduled => scaling.limit <= 1,
                SignalClass::OutOfMemory => scaling.memory <= 1,
                _ => false,
            };
            if signals.is_empty()
                || is_ignored
                || (class.is_ahead() && awaits_git)
                || is_known(
                    facts.state,
                    (status, &application.repository),
                    class,
                    &signals,
                )
                || (class.is_failover()
                    && !failover::needs_incident(
                        facts,
                        (status, application),
                        (class, &signals),
                        out,
                    ))
            {
                continue;
            }
            let is_reported = class == SignalClass::MissingResources
                && !application.policy.duties.contains(&Duty::Resources);
            if is_reported && !self.take_turn_of_report(facts) {
                continue;
            }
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
                deadline: facts.now.plus(super::open_timeout(&application.policy)),
            };
            self.add_alerts(facts, &mut fault);
            let command = Command::OpenIncident(fault);
            out.propose(facts.now, Intent::Open(status.key.clone()), command);
        }
    }

    fn take_turn_of_report(&mut self, facts: Facts<'_>) -> bool {
        let class = Class::Signal(SignalClass::MissingResources);
        let all = facts.state.incidents.values();
        let open = all.filter(|incident| incident.is_open() && incident.class == class);
        let is_free = facts.now >= self.next_reported_at && open.count() < MAX_REPORTED;
        if is_free {
            self.next_reported_at = facts.now.plus(REPORTED_PAUSE);
        }
        is_free
    }
}

impl Remediation {
    /// The last verified revision before a leak; none if no commit introduced it, or if that is too far back.
    pub(super) fn before_leak(&self, step: &Step<'_>) -> Option<Revision> {
        let (incident, application) = (step.incident, step.application);

        let is_leak = incident.class.signal() == Some(SignalClass::Leak);
        if !is_leak || self.reader.is_too_long {
            return None;
        }
        let fleet = step.fleet()?;
        let clusters = fleet.active_clusters(application);
        let statuses = clusters.map(|cluster| step.status_in(cluster));
        let before = before_leak(step.now, statuses)?;
        Some(before.verified.revision)
    }

    /// Ends the incident if its signal has stopped firing for `confirmFor` before any repair.
    pub(super) fn signal_resolved(
        &mut self,
        step: &Step<'_>,
        class: SignalClass,
    ) -> Option<Transition> {
        let Step { now, incident, .. } = *step;
        // Without metrics, the signal may still be firing.
        let may_be_firing = is_still_firing(step.state, now, incident, class) != Some(false);
        if may_be_firing {
            self.resolved_since = None;
            return None;
        }
        let since = *self.resolved_since.get_or_insert(now);
        if now < since.plus(step.application.policy.confirm_for) {
            return None;
        }
        let message = match class {
            _ if step.has_load_test() => "a load test is running",
            SignalClass::Surge => "the load is back to normal",
            SignalClass::AtMaximum => "the autoscaler has enough pods again",
            SignalClass::SurgeOver => "the load came back",
            SignalClass::LoadAhead => "the forecast no longer expects extra load",
            SignalClass::Scheduled => "no schedule requires extra pods any more",
            SignalClass::Failover => "no cluster needs more pods for a lost one any more",
            SignalClass::AheadOver | SignalClass::FailoverOver => "the extra pods are needed again",
            SignalClass::Security => "its security events no longer apply",
            SignalClass::Leak => "its memory has stopped growing",
            SignalClass::OutOfMemory => "its containers are no longer OOM-killed",
            SignalClass::FailingBackend => {
                "the route no longer has both a failing and a healthy backend"
            }
            _ => "no cluster shows the symptom any more",
        };
        Some(end(OutcomeKind::Recovered, message.to_owned(), vec![]))
    }
}

impl Step<'_> {
    /// Withdraws the proposal for one node once another fails too. The open incident would hide that one until the review.
    pub(super) fn further_node(&self, plan: &Plan) -> Option<Transition> {
        let operation = plan.action.operation()?;
        let (own, cluster) = (operation.task.node()?, operation.clusters.first()?);
        let class = self.incident.class.signal()?;
        let known = self.incident.signals.get(cluster)?;
        let is_new = |signal: &&Signal| known.iter().all(|known| known.node != signal.node);
        let further = self.status_in(cluster)?.signals_of(class)?.find(is_new)?;
        let message = format!(
            "node {} in {cluster} fails too, so regraft withdraws its proposal for node {}; a new incident covers both nodes",
            further.node.as_ref()?.name,
            own.name
        );
        Some(end(OutcomeKind::Escalated, message, vec![]))
    }

    /// Whether a workload of an incident has a load test that a person announced.
    fn has_load_test(&self) -> bool {
        let mut signals = self.incident.signals.iter();
        signals.any(|(cluster, all)| {
            let observed = self.cache.observed.get(cluster);
            let tested = |signal: &Signal| observed?.load_test(self.now, &signal.workload);
            all.iter().any(|signal| tested(signal).is_some())
        })
    }
}

/// Whether a workload is strained only because of its callee or of a commit. Their repair helps it too, and more pods would not.
fn is_symptom(state: &MemberState, status: &TargetStatus, signal: &Signal) -> bool {
    let cluster = &status.key.cluster;
    let outages = state.outages.iter();
    let outages = Vec::from_iter(outages.filter(|outage| outage.cluster == *cluster));
    let mut explaining = outages.iter();
    let is_explained = signal.class == SignalClass::Slow
        && (explaining.any(|outage| outage.explains_strain_of(&signal.workload))
            || is_being_reverted(state, cluster, signal));
    is_explained || (!outages.is_empty() && bottleneck(&state.statuses, cluster, signal).is_some())
}

/// A revert ends its suspect at once, and the slow answers only later. Its own incident judges them.
fn is_being_reverted(state: &MemberState, cluster: &ClusterName, signal: &Signal) -> bool {
    let all = state.incidents.values();
    let mut repairs = all.filter(|incident| incident.is_open() && incident.committed.is_some());
    repairs.any(|incident| {
        let mut outages = incident.outages();
        outages.any(|(other, blame)| other == cluster && blame.origin == signal.workload)
    })
}

/// Whether a signal asks for fewer pods while another cluster is suspended, or still needs those of this workload: without a floor, all share the
/// replica count, and the weights of a route. If a cluster has no metrics, the guards wait and then escalate.
fn is_needed_elsewhere(state: &MemberState, status: &TargetStatus, signal: &Signal) -> bool {
    let agrees = |other: &Signal| other.workload == signal.workload && other.says(signal.class);
    let all = state
        .assignments_of(&status.key.application)
        .map(|assignment| &assignment.target);
    let mut others = all.filter(|target| **target != status.key);
    let application = || state.application(&status.key.application);
    (signal.class.is_over() || signal.class == SignalClass::BackendRecovered)
        && !application()
            .is_some_and(|application| has_floor(application, &status.key.cluster, signal))
        && others.any(|target| {
            state.statuses.get(target).is_none_or(|reported| {
                let signals = if signal.class.is_measured() {
                    reported.signals.as_ref()
                } else {
                    Some(&reported.notices)
                };
                Deployed::of(reported).phase == DeployPhase::Suspended
                    || signals.is_some_and(|signals| !signals.iter().any(agrees))
            })
        })
}

/// Whether an open incident covers the signals, or they were escalated and have fired ever since.
fn is_known(
    state: &MemberState,
    (status, repository): (&TargetStatus, &regraft_model::RepositoryName),
    class: SignalClass,
    signals: &[Signal],
) -> bool {
    let all = state.incidents.values();
    let same = all.filter(|incident| {
        incident.application == status.key.application && incident.class == Class::Signal(class)
    });
    let (open, ended): (Vec<&Incident>, Vec<&Incident>) =
        same.partition(|incident| incident.is_open());
    let covers_cluster = |incident: &&Incident| {
        incident.signals.contains_key(&status.key.cluster) || incident.committed.is_some()
    };
    // The target itself tracks which operations were escalated.
    let may_be_reported = class != SignalClass::OperationOver;
    let is_reported = |signal: &Signal| {
        may_be_reported
            && ended.iter().any(|incident| {
                incident.repository == *repository
                    && was_escalated(incident, signal)
                    && !ended
                        .iter()
                        .any(|later| was_retried(incident, later, signal))
            })
    };
    open.iter().any(covers_cluster) || signals.iter().all(is_reported)
}

/// Whether the signal that opened an incident still fires; none if a cluster has no fresh evidence.
pub(super) fn is_still_firing(
    state: &MemberState,
    now: Timestamp,
    incident: &Incident,
    class: SignalClass,
) -> Option<bool> {
    if class.is_failover() {
        return Some(failover::is_needed(state, incident, class));
    }
    let mut is_known = true;
    for cluster in incident.signals.keys() {
        let key = TargetKey::new(&incident.application, cluster);
        let status = state.statuses.get(&key);
        let fires =
            |status: &TargetStatus| {
                let mut all = status.signals_of(class)?;
                Some(all.any(|signal| {
                    is_due(now, signal) && !is_needed_elsewhere(state, status, signal)
                }))
            };
        match status.and_then(fires) {
            Some(true) => return Some(true),
            Some(false) => {}
            None => is_known = false,
        }
    }
    is_known.then_some(false)
}

/// Whether an ended incident escalated a signal. An incident with a plan covers only the workload of that plan.
fn was_escalated(ended: &Incident, signal: &Signal) -> bool {
    let plan = ended.plan.as_ref();
    let planned = plan.filter(|plan| plan.action.subject().is_some());
    // Missing resources are a permanent condition, and each member gives it a new start time.
    let is_permanent = signal.class == SignalClass::MissingResources
        && ended
            .signals
            .values()
            .flatten()
            .any(|known| known.workload == signal.workload);
    let since = if is_permanent {
        Timestamp::default()
    } else {
        signal.since
    };
    // A person's fix takes a moment to show.
    let is_being_fixed = ended.ended_at >= Some(since)
        && ended
            .outcome
            .as_ref()
            .is_some_and(|outcome| outcome.kind == OutcomeKind::Superseded);
    (is_being_fixed || people_know(ended, since) == Some(Told::HandedOver))
        && planned.is_none_or(|plan| plan.action.answers(signal))
}

/// Whether a later incident has committed a repair for an escalated signal. The next step of the ladder may then follow.
fn was_retried(escalated: &Incident, later: &Incident, signal: &Signal) -> bool {
    let plan = later.plan.as_ref().filter(|_| later.committed.is_some());
    later.id != escalated.id
        && Some(later.opened_at) >= escalated.ended_at
        && plan.is_some_and(|plan| plan.action.answers(signal))
}
