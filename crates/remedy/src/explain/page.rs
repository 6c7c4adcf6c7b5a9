//! Words the page for a fault, with its cause and the next action, unless another incident speaks for that fault.

use super::diagnosis::named;
use super::intended::wait_of_victim;
use super::ownership::{awaits_callee, covering_incident, owner_of_outage_behind};
use super::{diagnose, in_words};
use crate::actions::runbook;
use crate::case::{Case, Decision, Stop};
use crate::disposition::Owner;
use crate::guards;
use crate::pipeline::{held_back, stopped};
use crate::reasons::{ALREADY_PAGED, PageReason, Pending, WaitReason};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::plan::Answer;
use regraft_model::{Cause, Guard, GuardResult};

/// The decision to hand a failure to a person. `results` are those of the guards so far.
pub(crate) fn page(
    case: &Case<'_>,
    reason: &PageReason,
    mut results: Vec<GuardResult>,
) -> Decision {
    let (word, message) = (reason.word(case), reason.to_string());
    let escalation = |results| Decision::Escalate {
        reason: word.to_owned(),
        message: message.clone(),
        guards: results,
        rejected: Vec::new(),
        paged_in: None,
    };
    let refusal = guards::result(Guard::Evidence, Answer::Refused, &message);
    match reason {
        PageReason::AlreadyPaged(other) => {
            let is_open = case
                .incidents
                .iter()
                .any(|it| it.id == *other && it.is_open());
            let message = match is_open {
                true => WaitReason::OtherIncident(other.clone()).to_string(),
                false => message.clone(),
            };
            let mut decision = stopped(Stop::escalate(word, message), results);
            if let Decision::Escalate { paged_in, .. } = &mut decision {
                *paged_in = Some(other.clone());
            }
            decision
        }
        PageReason::ExternalCause(_) | PageReason::TimedOut(WaitReason::ExternalCause(_)) => {
            results.push(refusal);
            let mut decision = held_back(results);
            if let Decision::Escalate { reason, .. } = &mut decision {
                word.clone_into(reason);
            }
            page_once(case, decision, Explained::Evidence)
        }
        PageReason::TimedOut(_) | PageReason::Contested(_) | PageReason::NoRule => {
            results.push(refusal);
            held_back(results)
        }
        PageReason::UnexplainedOutage {
            cluster, origin, ..
        } => {
            let mut page = page_once(case, escalation(results.clone()), Explained::Evidence);
            if let Decision::Escalate {
                reason, message, ..
            } = &mut page
                && reason != ALREADY_PAGED
                && let Some(origin) = origin
            {
                match runbook::for_outage(case, (cluster, origin), results) {
                    Ok(decision) => return decision,
                    Err(why) => {
                        message.extend(why.map(|why| format!("; its runbook did not start: {why}")))
                    }
                }
            }
            page
        }
        PageReason::NothingHelped(_) => page_once(case, escalation(results), Explained::Nothing),
        PageReason::NoCommitToBlame(_)
        | PageReason::NoVerifiedRevision(_)
        | PageReason::ChangedOutsideGit(_)
        | PageReason::CommitNotFound(_)
        | PageReason::NoRepository(_)
        | PageReason::HookFailed(_) => {
            let decision = stopped(Stop::escalate(word, &message), results);
            page_once(case, decision, Explained::Nothing)
        }
    }
}

/// What the message of an escalation says of its cause already.
#[derive(Clone, Copy)]
pub(crate) enum Explained {
    Nothing,
    Evidence,
    Cause,
}

/// Completes an escalation with the cause and the next action, unless another incident covers the same fault.
pub(crate) fn page_once(case: &Case<'_>, decision: Decision, explained: Explained) -> Decision {
    let Decision::Escalate {
        reason,
        message,
        guards,
        rejected,
        paged_in,
    } = decision
    else {
        return decision;
    };
    if let Some(pending) = wait_of_victim(case) {
        let mut guards = guards;
        guards.retain(|result| result.answer == Answer::Passed && result.guard != Guard::Veto);
        guards.push(pending.guard_result());
        return held_back(guards);
    }
    match owner_of_outage_behind(case) {
        Some(Owner::Other(Pending { reason, .. })) => {
            return wait(case, reason.to_string(), guards);
        }
        Some(Owner::AlreadyPaged(other)) => {
            return page(case, &PageReason::AlreadyPaged(other), guards);
        }
        Some(Owner::This | Owner::TakenOver(_)) | None => {}
    }
    let diagnosis = diagnose(case);
    let cause = diagnosis
        .likeliest()
        .filter(|likeliest| likeliest.cause != Cause::Change);
    let covering = covering_incident(case, cause);
    let (reason, message) = match (covering, cause) {
        (Some(other), _) if other.is_open() => {
            let reason = WaitReason::OtherIncident(other.id.clone());
            return wait(case, format!("{reason}, and {}", named(&diagnosis)), guards);
        }
        (Some(other), _) => (
            ALREADY_PAGED.to_owned(),
            format!(
                "{}; {}",
                PageReason::AlreadyPaged(other.id.clone()),
                in_words(&diagnosis)
            ),
        ),
        (None, Some(cause)) if awaits_callee(case, cause) => {
            let message = format!(
                "{}, which may soon have an incident of its own",
                named(&diagnosis)
            );
            return wait(case, message, guards);
        }
        (None, Some(cause)) => {
            let explained = match explained {
                Explained::Cause => message,
                Explained::Evidence => format!("{message}; {}", named(&diagnosis)),
                Explained::Nothing => format!("{message}; {}", in_words(&diagnosis)),
            };
            (reason, format!("{explained}; {}", next_action(cause)))
        }
        (None, None) => (reason, message),
    };
    Decision::Escalate {
        reason,
        message,
        guards,
        rejected,
        paged_in: covering.map(|other| other.id.clone()).or(paged_in),
    }
}

fn wait(case: &Case<'_>, message: String, mut guards: Vec<GuardResult>) -> Decision {
    let until = case.incident.deadline;
    guards.retain(|result| result.answer == Answer::Passed && result.guard != Guard::Evidence);
    guards.push(guards::result(
        Guard::Evidence,
        Answer::Wait(until),
        message.clone(),
    ));
    Decision::Wait {
        until,
        message,
        guards,
    }
}

/// The first step for a person, as an imperative.
#[must_use]
pub fn next_action(cause: &Hypothesis) -> String {
    let subject = &cause.subject;
    match cause.cause {
        Cause::Node if subject.is_empty() => "check the disks and the network of its nodes".to_owned(),
        Cause::Node => {
            format!("run `kubectl describe node {subject}`, and repair or cordon the node")
        }
        Cause::Zone => {
            "check the network and the provider of these nodes, and drain none of them".to_owned()
        }
        Cause::Capacity => "add nodes, or lower requests or replicas".to_owned(),
        Cause::Taint => {
            "find out who tainted or cordoned the nodes, and undo that with `kubectl taint` or `kubectl uncordon`".to_owned()
        }
        Cause::Dependency => {
            format!("check that {subject} is running and accepts connections; its callers do not need a restart")
        }
        Cause::Registry => format!("check that the nodes can pull the image from {subject}"),
        Cause::Dns => "check CoreDNS, and that the pods can reach it on port 53".to_owned(),
        Cause::Quota => format!("raise ResourceQuota {subject}, or free some of it"),
        Cause::Certificate => "renew the certificate".to_owned(),
        Cause::Volume => {
            "run `kubectl describe pod`, and restore or enlarge the volume that the pod's events mention".to_owned()
        }
        Cause::Metrics => {
            "check the metrics server or adapter with `kubectl get apiservices`".to_owned()
        }
        Cause::MemoryLimit => {
            format!("raise the memory limit of container {subject}, or add replicas")
        }
        Cause::Probe => {
            "check whether the container hangs or lacks CPU, and then the probe's timeouts"
                .to_owned()
        }
        Cause::Resources => "set requests and limits that fit the pods' usage".to_owned(),
        Cause::Finalizer => {
            format!("repair the controller that owns {subject}; do not just remove the finalizer")
        }
        Cause::Clock => "check the time synchronisation of the node".to_owned(),
        Cause::Load
        | Cause::Autoscaler
        | Cause::Security
        | Cause::Leak
        | Cause::CpuLimit
        | Cause::Process
        | Cause::Neighbour
        | Cause::Change
        | Cause::Unknown => "read the evidence with `regraft describe incident`".to_owned(),
    }
}
