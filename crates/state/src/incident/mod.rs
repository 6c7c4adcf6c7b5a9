//! Incidents: opened by evidence, advanced by their executor, and ended once.
//!
//! Expected flow: Open -> Planned -> Locked -> Committed -> Ended, with Proposed for reviews. Since [`TROUBLE_FORMAT`],
//! Proposed goes to Committed after a merge, or back to Open if it no longer merges; and Committed goes back to Open for the
//! playbook's next rule.
//! Guarantees: one open incident per application and cause, and one for each outage. Only the executor with the
//! newest fence advances it (I2). Ending releases the lock. At most [`MAX_ENDED_INCIDENTS`] ended ones are kept.
//! Errors: a rejection names the conflicting phase or fence.

mod ladder;
mod released_again;
mod requests;

pub(crate) use requests::{acknowledge, request_rollback, retry};

use crate::audit;
use crate::command::{Fault, RejectionReason, Response, Transition};
use crate::compat::Feature;
use crate::lock;
use crate::machine::{Halt, rejected};
use crate::record::Closed;
use crate::table::{self, prefix};
use crate::targets;
use crate::transaction::Transaction;
use regraft_model::StepReason::{
    ClusterJoined, Committed, ExecutorChanged, Opened, Planned, Proposed, Replanned,
};
use regraft_model::details::{ALREADY_PAGED, Detail, Details, FailingRequests};
use regraft_model::finding::{Finding, TargetStatus};
use regraft_model::id::{ApplicationName, Fence, IncidentId, MemberId, TargetKey};
use regraft_model::impact::Blame;
use regraft_model::incident::{Approval, Incident, Outcome, OutcomeKind, Phase, Step};
use regraft_model::plan::{GuardResult, Plan, Rejected};
use regraft_model::signal::Signal;
use regraft_model::source::{Revision, TreeId};
use regraft_model::text::counted;
use regraft_model::time::{Seconds, Timestamp};
use std::collections::BTreeMap;

/// Ended incidents kept; the one that ended first goes first.
pub const MAX_ENDED_INCIDENTS: usize = 500;
/// For this time, other ended incidents go before one that has committed a failover.
const FAILOVER_KEPT: Seconds = Seconds(30 * 24 * 3600);
/// Closed inputs kept; the oldest goes first.
pub(crate) const MAX_CLOSED: usize = 1000;

pub(crate) fn open(transaction: &mut Transaction<'_>, fault: Fault) -> Result<Response, Halt> {
    let target = TargetKey::new(&fault.application, &fault.cluster);
    if let Some(refusal) = targets::stale(transaction, &target, fault.member, fault.fence)? {
        return Ok(refusal);
    }
    if fault.class.is_failover() {
        // The targets of all members see a lost cluster at the same moment.
        let mut all = transaction.all::<Incident>(prefix::INCIDENTS)?.into_iter();
        let now = transaction.now;
        if let Some((_, first)) =
            all.find(|(_, other)| other.gathers(&fault.repository, fault.class, now))
        {
            let message = format!(
                "{} scales the applications of {}",
                first.id, fault.repository
            );
            return Ok(rejected(RejectionReason::OtherIncidentOpen, message));
        }
    }
    if fault.class.signal().is_some() {
        // Closed inputs block incidents about failures, not about signals.
        return join_or_create(transaction, fault);
    }
    let closed = table::closed(&fault.application, &fault.suspect_tree);
    if let Some(known) = transaction.get::<Closed>(&closed)? {
        let status: Option<TargetStatus> =
            transaction.get(&table::target(prefix::STATUSES, &target))?;
        let verified = status.and_then(|status| status.verified);
        if known.is_over(&fault.findings, verified.as_ref()) {
            // The workloads have recovered since, so this is a new failure.
            transaction.delete(closed);
            return join_or_create(transaction, fault);
        }
        // People must hear of each outage. A guard still refuses to repair closed inputs.
        if !Finding::are_outages(&fault.findings) {
            let closer: Option<Incident> =
                transaction.get(&table::incident(prefix::INCIDENTS, &known.incident))?;
            if closer.is_some_and(|closer| closer.paged_in().is_some()) {
                // Nobody has decided about these inputs, and they have outlasted the failure that seemed to explain them.
                transaction.delete(closed);
                return join_or_create(transaction, fault);
            }
            let message = format!(
                "these inputs were closed by {}: commit a change first",
                known.incident
            );
            return Ok(rejected(RejectionReason::Closed, message));
        }
    }
    join_or_create(transaction, fault)
}

fn join_or_create(transaction: &mut Transaction<'_>, fault: Fault) -> Result<Response, Halt> {
    let all = transaction.all::<Incident>(prefix::INCIDENTS)?.into_iter();
    let alike = all.map(|(_, incident)| incident).filter(|incident| {
        incident.application == fault.application && incident.class.shares_cause(fault.class)
    });
    let (open, ended): (Vec<_>, Vec<_>) = alike.partition(Incident::is_open);
    let Some(mut incident) = Incident::joined_by(open.into_iter(), &fault.findings) else {
        // The report of an outage may have been on its way while its incident ended.
        if let Some(paged) = ended.iter().find(|ended| has_paged_for(ended, &fault)) {
            let message = format!("{} has paged for this outage", paged.id);
            return Ok(rejected(RejectionReason::Closed, message));
        }
        return create(transaction, fault);
    };
    if incident.suspect_tree != fault.suspect_tree && fault.class.signal().is_none() {
        return Ok(rejected(
            RejectionReason::OtherIncidentOpen,
            format!(
                "{} is open for other inputs of {}",
                incident.id, fault.application
            ),
        ));
    }
    let message = describe(&fault);
    if !fault.signals.is_empty() {
        let cluster = fault.cluster.clone();
        incident.signals.insert(cluster, fault.signals);
    }
    let joined = incident
        .targets
        .insert(fault.cluster.clone(), fault.findings)
        .is_none();
    if joined {
        if let Some(details) = &mut incident.details {
            details.joined.insert(fault.cluster, transaction.now);
        }
        step(transaction, &mut incident, ClusterJoined, message)?;
    }
    save(transaction, &incident)?;
    Ok(Response::Opened {
        incident: incident.id,
    })
}

/// Whether an incident escalated during each outage of a fault, with the same origin and suspects.
fn has_paged_for(incident: &Incident, fault: &Fault) -> bool {
    let is_known = |new: &Blame| {
        incident.ended_at >= Some(new.impact.since)
            && incident
                .outages()
                .any(|(_, known)| (&known.origin, &known.objects) == (&new.origin, &new.objects))
    };
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    let mut blames = fault.findings.iter().flat_map(|finding| &finding.outage);
    outcome == Some(OutcomeKind::Escalated)
        && !incident.is_retried()
        && Finding::are_outages(&fault.findings)
        && blames.all(|blame| is_known(blame))
}

pub(crate) fn assign_executor(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    member: MemberId,
) -> Result<Response, Halt> {
    let mut incident = match known(transaction, id)? {
        Ok(incident) => incident,
        Err(refusal) => return Ok(refusal),
    };
    if !incident.is_open() || incident.executor == member {
        return Ok(rejected(
            RejectionReason::AlreadyDone,
            format!("{id} needs no new executor"),
        ));
    }
    let message = format!(
        "member {member} takes over from member {}",
        incident.executor
    );
    incident.executor = member;
    incident.executor_fence = transaction.fence();
    record(transaction, &mut incident, ExecutorChanged, message)?;
    save(transaction, &incident)?;
    Ok(Response::Done)
}

pub(crate) fn advance(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    fence: Fence,
    transition: Transition,
    detail: Option<Detail>,
    failing: Option<FailingRequests>,
) -> Result<Response, Halt> {
    let mut incident = match held(transaction, id, fence)? {
        Ok(incident) => incident,
        Err(refusal) => return Ok(refusal),
    };
    if let Some(refusal) = check_transition(transaction, &incident, &transition)? {
        return Ok(refusal);
    }
    if let Some(details) = &mut incident.details {
        note_detail(details, &transition, detail);
        details.failing_requests = FailingRequests::worse(details.failing_requests.take(), failing);
    }
    apply_transition(transaction, &mut incident, transition)?;

    Ok(Response::Done)
}

/// A detail counts only with its own kind of transition: the executor may have sent a note instead.
fn note_detail(details: &mut Details, transition: &Transition, detail: Option<Detail>) {
    use Transition::{End, Propose, Replan, Wait};
    if !matches!(transition, Transition::Note(_)) {
        details.no_relief = matches!((transition, &detail), (Wait { .. }, Some(Detail::NoRelief)));
    }
    match (transition, detail) {
        (Replan { .. }, detail) => details.withdrawn = detail == Some(Detail::Withdrawn),
        (Propose { pushed_to, .. }, _) => details.proposed_on = Some(pushed_to.clone()),
        (Wait { .. }, Some(Detail::ProposingOn(branch))) => details.proposing_on = Some(branch),
        (Wait { .. }, Some(Detail::SilencedIn(name))) => details.silenced_in = Some(name),
        (End { .. }, Some(Detail::EndReason(reason))) => details.end_reason = Some(reason),
        (End { .. }, Some(Detail::PagedIn(other))) => {
            details.end_reason = Some(ALREADY_PAGED.to_owned());
            details.paged_in = Some(other);
        }
        _ => {}
    }
}

/// Rejects a transition that the incident's phase does not allow.
fn check_transition(
    transaction: &Transaction<'_>,
    incident: &Incident,
    transition: &Transition,
) -> Result<Option<Response>, Halt> {
    let (id, phase) = (&incident.id, incident.phase);
    let in_review = phase == Phase::Proposed && transaction.supports(Feature::Reviews)?;
    let is_allowed = match transition {
        Transition::End { .. } | Transition::Wait { .. } => true,
        Transition::Plan { .. } => matches!(phase, Phase::Open | Phase::Proposed),
        Transition::Replan { .. } => in_review || matches!(phase, Phase::Planned | Phase::Locked),
        Transition::Commit { .. } => phase == Phase::Locked,
        Transition::Propose { .. } => phase == Phase::Open,
        Transition::Adopt { .. } => {
            in_review || matches!(phase, Phase::Open | Phase::Planned | Phase::Locked)
        }
        Transition::Climb { revision, .. } => {
            transaction.supports(Feature::Signals)?
                && phase == Phase::Committed
                && incident.committed.as_ref() == Some(revision)
                && incident.attempts.len() < Incident::MAX_ATTEMPTS
        }
        Transition::Note(_) => transaction.supports(Feature::Notes)?,
    };
    Ok(match transition {
        _ if !is_allowed => Some(rejected(
            RejectionReason::WrongPhase,
            format!("{id} is {phase}"),
        )),
        Transition::Plan { plan, .. } if plan.incident != *id => Some(rejected(
            RejectionReason::WrongPhase,
            format!("{} is not a plan for {id}", plan.id),
        )),
        Transition::Commit { lock, .. } if incident.lock != Some(*lock) => Some(rejected(
            RejectionReason::StaleFence,
            format!("{id} holds the lock under another fence than {lock}"),
        )),
        _ => None,
    })
}

fn apply_transition(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    transition: Transition,
) -> Result<(), Halt> {
    match transition {
        Transition::End {
            outcome,
            message,
            closed,
            guards,
            rejected,
        } => {
            note_decision(incident, guards, rejected);
            released_again::note(transaction, incident)?;
            return end(transaction, incident, outcome, message, closed);
        }
        Transition::Wait {
            reason,
            message,
            plan,
            guards,
            rejected,
        } => {
            note_decision(incident, guards, rejected);
            if let (Phase::Open, Some(plan)) = (incident.phase, plan) {
                incident.plan = Some(*plan);
            }
            incident.waits_for.clone_from(&message);
            step(transaction, incident, &reason, message)?;
        }
        Transition::Plan { plan, deadline } => {
            planned(transaction, incident, *plan, deadline)?;
        }
        Transition::Replan { message } => replanned(transaction, incident, message)?,
        Transition::Commit {
            revision, deadline, ..
        } => {
            let message = format!("committed {revision}");
            committed(transaction, incident, revision, deadline, message)?;
        }
        Transition::Propose {
            plan,
            pushed_to,
            revision,
            deadline,
        } => {
            let summary = format!("proposed as {} on branch {pushed_to}", revision.short());
            incident.proposed = transaction.supports(Feature::Serving)?.then_some(revision);
            proposed(transaction, incident, *plan, deadline, &summary)?;
        }
        Transition::Adopt { revision, deadline } => {
            let message = match incident.phase {
                Phase::Proposed => merged(transaction, incident, &revision)?,
                _ => format!("found our commit {revision} on the branch"),
            };
            committed(transaction, incident, revision, deadline, message)?;
        }
        Transition::Climb {
            result, deadline, ..
        } => ladder::climb(transaction, incident, result, deadline)?,
        Transition::Note(note) => ladder::note(transaction, incident, note)?,
    }
    if incident.is_approved() && !incident.awaited_applications().is_empty() {
        // The new plan goes beyond the approvers' rights. Their consent stays.
        incident.approval = None;
    }
    save(transaction, incident)
}

fn planned(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    plan: Plan,
    deadline: Timestamp,
) -> Result<(), Halt> {
    let message = format!(
        "{} of {} on {}",
        plan.action,
        counted(plan.commit_edits().len(), "file"),
        plan.parent
    );
    note_decision(incident, plan.guards.clone(), plan.rejected.clone());
    incident.plan = Some(plan);
    enter(incident, Phase::Planned, transaction.now);
    // Replanning must end (I8): a new plan never extends the deadline.
    incident.deadline = incident.deadline.min(deadline);
    record(transaction, incident, Planned, message)
}

fn replanned(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    message: String,
) -> Result<(), Halt> {
    lock::release(transaction, &incident.id)?;
    incident.lock = None;
    enter(incident, Phase::Open, transaction.now);
    record(transaction, incident, Replanned, message)
}

/// A person who merges a proposal has approved its diff.
fn merged(
    transaction: &Transaction<'_>,
    incident: &mut Incident,
    revision: &Revision,
) -> Result<String, Halt> {
    let diff_hash = incident.plan.as_ref().map(|plan| plan.diff_hash.clone());
    if let (Some(diff_hash), false) = (diff_hash, incident.is_approved()) {
        incident.approval = Some(Approval::by_merge(revision, diff_hash, transaction.now));
    }
    // The files cannot tell a merge from somebody's own fix. Older members must store the same text.
    Ok(if transaction.supports(Feature::Onsets)? {
        format!("the proposal was merged, or the same change committed, as {revision}")
    } else {
        format!("the proposal was merged as {revision}")
    })
}

fn committed(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    revision: Revision,
    deadline: Timestamp,
    message: String,
) -> Result<(), Halt> {
    let plan = incident.plan.as_ref();
    if plan.is_some_and(|plan| plan.action.subject().is_some()) {
        // Other repairs need not wait while the new pods of one workload start.
        lock::release(transaction, &incident.id)?;
        incident.lock = None;
    }
    incident.committed = Some(revision);
    incident.committed_at = Some(transaction.now);
    enter(incident, Phase::Committed, transaction.now);
    incident.deadline = deadline;
    record(transaction, incident, Committed, message)
}

fn proposed(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    plan: Plan,
    deadline: Timestamp,
    summary: &str,
) -> Result<(), Halt> {
    let message = format!("{summary}; approve with diff {}", plan.diff_hash);
    note_decision(incident, plan.guards.clone(), plan.rejected.clone());
    incident.plan = Some(plan);
    enter(incident, Phase::Proposed, transaction.now);
    incident.deadline = deadline;
    record(transaction, incident, Proposed, message)
}

/// The incident, or a `NotFound` rejection.
pub(crate) fn known(
    transaction: &Transaction<'_>,
    id: &IncidentId,
) -> Result<Result<Incident, Response>, Halt> {
    let incident = transaction.get(&table::incident(prefix::INCIDENTS, id))?;
    let none = || rejected(RejectionReason::NotFound, format!("no incident {id}"));
    Ok(incident.ok_or_else(none))
}

/// The open incident, when `fence` is its executor's newest.
pub(crate) fn held(
    transaction: &Transaction<'_>,
    id: &IncidentId,
    fence: Fence,
) -> Result<Result<Incident, Response>, Halt> {
    Ok(match known(transaction, id)? {
        Ok(incident) if incident.executor_fence != fence => Err(rejected(
            RejectionReason::StaleFence,
            format!(
                "{id} is executed under fence {}, not {fence}",
                incident.executor_fence
            ),
        )),
        Ok(incident) if !incident.is_open() => Err(rejected(
            RejectionReason::WrongPhase,
            format!("{id} has ended"),
        )),
        known => known,
    })
}

pub(crate) fn end(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    outcome: OutcomeKind,
    message: String,
    closed: Vec<TreeId>,
) -> Result<(), Halt> {
    lock::release(transaction, &incident.id)?;
    incident.lock = None;
    enter(incident, Phase::Ended, transaction.now);
    incident.ended_at = Some(transaction.now);
    record(transaction, incident, outcome, message.clone())?;
    incident.outcome = Some(Outcome {
        kind: outcome,
        message,
    });
    if outcome == OutcomeKind::Verified {
        crate::bad_versions::mark(transaction, incident)?;
    }
    for tree in closed {
        close(transaction, incident, tree)?;
    }
    save(transaction, incident)?;
    drop_oldest_ended(transaction)
}

/// Stores the guards and alternatives of the newest decision. A transition without a decision keeps the old ones.
fn note_decision(
    incident: &mut Incident,
    mut guards: Vec<GuardResult>,
    mut rejected: Vec<Rejected>,
) {
    if guards.is_empty() && rejected.is_empty() {
        return;
    }
    guards.truncate(Incident::MAX_GUARDS);
    rejected.truncate(Incident::MAX_REJECTED);
    (incident.guards, incident.rejected) = (guards, rejected);
}

pub(crate) fn enter(incident: &mut Incident, phase: Phase, now: Timestamp) {
    incident.phase = phase;
    incident.phase_since = now;
    incident.waits_for.clear();
}

pub(crate) fn step(
    transaction: &Transaction<'_>,
    incident: &mut Incident,
    reason: impl ToString,
    message: String,
) -> Result<(), Halt> {
    if incident.steps.len() >= Incident::MAX_STEPS {
        if transaction.supports(Feature::LastingSteps)? {
            incident.drop_repeated_step();
        } else {
            incident.steps.remove(1);
        }
    }
    incident.steps.push(Step {
        at: transaction.now,
        actor: transaction.actor.clone(),
        reason: reason.to_string(),
        message,
    });
    Ok(())
}

/// A step that the audit chain keeps too.
pub(crate) fn record(
    transaction: &mut Transaction<'_>,
    incident: &mut Incident,
    reason: impl ToString,
    message: String,
) -> Result<(), Halt> {
    let reason = reason.to_string();
    step(transaction, incident, &reason, message.clone())?;
    audit::append(transaction, &reason, incident.id.as_str(), message)
}

pub(crate) fn save(transaction: &mut Transaction<'_>, incident: &Incident) -> Result<(), Halt> {
    crate::history::blame(transaction, incident)?;
    transaction.put(table::incident(prefix::INCIDENTS, &incident.id), incident)
}

fn create(transaction: &mut Transaction<'_>, fault: Fault) -> Result<Response, Halt> {
    let message = describe(&fault);
    let id = next_id(transaction, &fault.application);
    let incident = new(id, fault, transaction.now, transaction.fence());
    insert(transaction, incident, message)
}

fn next_id(transaction: &Transaction<'_>, application: &ApplicationName) -> IncidentId {
    IncidentId(format!("{application}-{}", transaction.index))
}

fn new(id: IncidentId, fault: Fault, now: Timestamp, fence: Fence) -> Incident {
    let mut signals = BTreeMap::new();
    if !fault.signals.is_empty() {
        signals.insert(fault.cluster.clone(), fault.signals);
    }
    Incident {
        id,
        application: fault.application,
        repository: fault.repository,
        branch: fault.branch,
        class: fault.class,
        seen_at: fault.seen_at,
        suspect_tree: fault.suspect_tree,
        targets: BTreeMap::from([(fault.cluster, fault.findings)]),
        signals,
        opened_at: now,
        executor: fault.member,
        executor_fence: fence,
        phase: Phase::Open,
        phase_since: now,
        deadline: fault.deadline,
        waits_for: String::new(),
        plan: None,
        guards: Vec::new(),
        rejected: Vec::new(),
        lock: None,
        committed: None,
        committed_at: None,
        approval: None,
        steps: Vec::new(),
        outcome: None,
        ended_at: None,
        diagnosis: None,
        attempts: Vec::new(),
        experiment: String::new(),
        hindsight: None,
        details: None,
        consent: None,
        request: None,
        proposed: None,
    }
}

fn insert(
    transaction: &mut Transaction<'_>,
    mut incident: Incident,
    message: String,
) -> Result<Response, Halt> {
    let id = incident.id.clone();
    incident.details = transaction
        .supports(Feature::Details)?
        .then(Details::default);
    step(transaction, &mut incident, Opened, message.clone())?;
    save(transaction, &incident)?;
    audit::append(transaction, "IncidentOpened", id.as_str(), message)?;
    Ok(Response::Opened { incident: id })
}

fn describe(fault: &Fault) -> String {
    let of_finding = |finding: &Finding| {
        let failing = finding.outage.as_ref();
        let failing = failing.map_or(&finding.symptom.workload, |blame| &blame.origin);
        format!("{failing} {}", finding.symptom.class)
    };
    let of_signal =
        |signal: &Signal| format!("{} {}: {}", signal.workload, signal.class, signal.evidence);
    let findings = fault.findings.iter().map(of_finding);
    let parts: Vec<_> = findings
        .chain(fault.signals.iter().map(of_signal))
        .collect();
    format!("{}: {}", fault.cluster, parts.join("; "))
}

fn close(transaction: &mut Transaction<'_>, incident: &Incident, tree: TreeId) -> Result<(), Halt> {
    let closed = Closed {
        application: incident.application.clone(),
        tree,
        incident: incident.id.clone(),
        at: transaction.now,
        knows_troubles: transaction.supports(Feature::Troubles)?,
    };
    transaction.put(table::closed(&closed.application, &closed.tree), &closed)?;
    let all = transaction.all::<Closed>(prefix::CLOSED)?;
    if all.len() > MAX_CLOSED
        && let Some((key, _)) = all.into_iter().min_by_key(|(_, closed)| closed.at)
    {
        transaction.delete(key);
    }
    Ok(())
}

fn drop_oldest_ended(transaction: &mut Transaction<'_>) -> Result<(), Halt> {
    let mut ended = transaction.all::<Incident>(prefix::INCIDENTS)?;
    ended.retain(|(_, incident)| !incident.is_open());
    // Only its incident knows the counts that a failover has to return to, and an outage brings many other incidents.
    let is_needed = |incident: &Incident| {
        let committed_at = incident
            .committed_at
            .filter(|_| incident.class.is_failover());
        committed_at.is_some_and(|at| transaction.now < at.plus(FAILOVER_KEPT))
    };
    if ended.len() > MAX_ENDED_INCIDENTS
        && let Some((key, _)) = ended
            .into_iter()
            .min_by_key(|(_, incident)| (is_needed(incident), incident.ended_at))
    {
        transaction.delete(key);
    }
    Ok(())
}
