//! The next step after an incident has ended.

use regraft_model::diagnosis::Cause;
use regraft_model::incident::{Class, Incident};
use regraft_model::plan::{Action, Guard};
use regraft_model::workload::Pods;
use regraft_model::{Remedy, SignalClass};

/// After a repair that stays.
pub(crate) fn verified(incident: &Incident) -> String {
    if let Some(advice) = for_bot(incident) {
        return advice;
    }
    let action = incident.plan.as_ref().map(|it| &it.action);
    match action.map_or(Some(Remedy::RollbackDeployment), Action::remedy) {
        Some(remedy) => regraft_remedy::advice(remedy, incident),
        None => "nothing.".to_owned(),
    }
}

/// The step that keeps a bot from pushing a reverted release again.
fn for_bot(incident: &Incident) -> Option<String> {
    Some(format!(
        "someone must {}.",
        incident
            .plan
            .as_ref()?
            .action
            .bot_release()?
            .advice
            .as_ref()?
    ))
}

/// What to do about a push that a veto may not have stopped.
#[must_use]
pub fn late_push(incident: &Incident) -> String {
    format!(
        "regraft may already be pushing the repair. If a commit with the trailer `{}: {}` reaches {}, the veto does not remove it; reverting that commit also brings back the problem that it repaired.",
        regraft_remedy::INCIDENT_TRAILER,
        incident.id,
        incident.branch
    )
}

/// After regraft has left it to people.
pub(crate) fn left_to_people(incident: &Incident) -> String {
    if let Some(other) = incident.paged_in() {
        return format!(
            "see incident {other}. If the pods still fail some minutes after its failure is over, regraft opens a new incident."
        );
    }
    if incident.was_made_worse() && incident.request.is_some() {
        return "the older revision fails too. Find out why before you roll back again.".to_owned();
    }
    if incident.was_made_worse() {
        return "commit a fix; regraft will not try another repair.".to_owned();
    }
    if is_changed_outside_git(incident) {
        return "undo the change that was made outside Git; regraft cannot revert it.".to_owned();
    }
    if do_callers_keep_address(incident) {
        return "restart the callers, so that they look up the address of the new pod.".to_owned();
    }
    if incident.ended_for(regraft_remedy::HOOK_FAILED) {
        let mut hooks = incident
            .targets
            .values()
            .flatten()
            .map(|finding| &finding.symptom.workload);
        let command = hooks
            .find(|hook| hook.workload_kind().pods == Pods::RunToCompletion)
            .map(|job| {
                format!(
                    " (`kubectl -n {} logs {}/{}`)",
                    job.namespace,
                    job.kind.to_lowercase(),
                    job.name
                )
            });
        return format!(
            "read the hook's logs{}, then fix the hook or revert the release.",
            command.unwrap_or_default()
        );
    }
    if incident.ended_for(regraft_remedy::BOT_REPEATS) {
        if let Some(advice) = for_bot(incident) {
            return format!("{advice} regraft will not revert it again.");
        }
        return "configure the bot to skip this version. regraft will not revert it again."
            .to_owned();
    }
    if matches!(incident.class, Class::Failure(_)) && incident.ended_for(Guard::Veto.as_str()) {
        return format!(
            "regraft does not repeat this revert by itself. {}",
            way_back(incident)
        );
    }
    let cause = incident.diagnosis.as_ref().map(|it| it.cause);
    if cause == Some(Cause::Change)
        && incident.committed.is_none()
        && incident.ended_for(Guard::Boundaries.as_str())
    {
        let newest_first = incident.suspects().iter().rev();
        let commits = String::from_iter(newest_first.flat_map(|commit| [" ", commit.short()]));
        return format!(
            "revert the suspect change yourself with `git revert{commits}`, because a Boundary forbids regraft's repair."
        );
    }
    let by_class = || incident.class.signal().and_then(for_class);
    let step = cause.and_then(for_cause).or_else(by_class);
    format!(
        "someone must {}.",
        step.unwrap_or(match incident.committed {
            Some(_) => "find out why the repair in Git has not taken effect",
            None => "read the evidence and commit a fix",
        })
    )
}

/// After a veto, while the service is still failing.
pub(crate) fn vetoed(incident: &Incident) -> String {
    let action = incident.plan.as_ref().map(|plan| &plan.action);
    if incident.committed.is_some() && matches!(action, Some(Action::Rollback(_))) {
        return format!(
            "the service is still failing, and regraft will not retry. {}",
            way_back(incident)
        );
    }
    "the service is still failing. Push your own fix; regraft will not retry.".to_owned()
}

fn way_back(incident: &Incident) -> String {
    format!(
        "Commit a fix, or roll back with `regraft rollback {}`.",
        incident.application
    )
}

/// Whether the failure followed a change that came from no commit.
pub(crate) fn is_changed_outside_git(incident: &Incident) -> bool {
    incident.ended_for(regraft_remedy::CHANGED_OUTSIDE_GIT)
}

/// Whether the incident has ended with a release as its best suspect, whose new pods no request reaches.
pub(crate) fn do_callers_keep_address(incident: &Incident) -> bool {
    let outcome = incident.outcome.as_ref();
    outcome.is_some_and(|outcome| regraft_model::Observation::KeepsAddress.is_in(&outcome.message))
}

const fn for_cause(cause: Cause) -> Option<&'static str> {
    Some(match cause {
        Cause::Load => "give the workload more pods, or limit its load",
        Cause::Autoscaler => "check the target and the stabilisation window of the autoscaler",
        Cause::Resources => "commit requests and limits that fit the workload's usage",
        Cause::Security => "examine the report, and isolate the workload if it is an attack",
        Cause::Leak => "restart the pods, and find the memory leak",
        Cause::MemoryLimit => "commit a higher memory limit, or make the workload need less",
        Cause::CpuLimit => "commit a higher CPU limit, or remove it",
        Cause::Process => "check the connection pools and queues of the process, and restart it",
        Cause::Probe => "commit a liveness probe that gives the container more time",
        Cause::Finalizer => {
            "repair the controller that owns the finalizer, or remove the finalizer"
        }
        Cause::Node => "repair, drain or replace the node",
        Cause::Neighbour => "move or limit the pod that overloads the node",
        Cause::Zone => {
            "check the zone with your provider, and do not drain any node until the zone recovers"
        }
        Cause::Capacity => {
            "read the scheduler's reason in the evidence, and add nodes or lower the requests"
        }
        Cause::Taint => "remove the taint from the nodes, or uncordon them",
        Cause::Clock => "repair the time synchronisation of the node",
        Cause::Dependency => "repair the dependency first, not its callers",
        Cause::Registry => "check the registry and its credentials",
        Cause::Dns => "check the cluster's DNS service",
        Cause::Quota => "raise the ResourceQuota, or lower the requests",
        Cause::Certificate => "renew the certificate, and check why its renewal failed",
        Cause::Volume => "check the volume, and free space or enlarge it",
        Cause::Metrics => "repair the metrics server or adapter that the autoscaler reads",
        Cause::Change | Cause::Unknown => return None,
    })
}

/// For a signal without a known cause.
const fn for_class(class: SignalClass) -> Option<&'static str> {
    use SignalClass as S;
    for_cause(match class {
        S::Throttled => Cause::CpuLimit,
        S::MissingResources | S::Evicted => Cause::Resources,
        S::VolumeFull => Cause::Volume,
        S::ClockSkew => Cause::Clock,
        S::NodePressure | S::NodeNotReady | S::BadNode => Cause::Node,
        S::NoCapacity => Cause::Capacity,
        S::Security => Cause::Security,
        S::AutoscalerThrash => Cause::Autoscaler,
        S::MetricsMissing => Cause::Metrics,
        S::StuckTerminating => Cause::Finalizer,
        S::CertificateExpiry => Cause::Certificate,
        S::FailingBackend => {
            return Some("repair the backend, or shift its weight in the route to another backend");
        }
        S::Failover => {
            return Some(
                "add pods in the remaining clusters; `regraft get failover` shows how many",
            );
        }
        S::FailoverOver => return Some("remove the pods that were added for the lost cluster"),
        S::BackendRecovered => return Some("restore the backend's weight in the route"),
        S::OperationOver => return Some("delete the operation's file from `.regraft/operations/`"),
        _ => Cause::Unknown,
    })
}
