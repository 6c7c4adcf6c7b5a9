//! Locks of repairs: which plan may act, and for how long.
//!
//! Expected flow: an incident in phase Planned acquires, and its executor renews until the incident ends.
//! Guarantees: the fleet has at most `budget` live locks of repairs. None overlaps another lock, of a repair or of a
//! session, and none overtakes an overlapping waiter. A repair never queues: the engine retries. A grant's fence is the
//! index of the granting entry, so fences only rise (I2). Expiry compares the timestamps of entries, never a clock.
//! Assumptions: a holder checks its fence and lease by a linearizable read before it acts.
//! Errors: a rejection names the holder and the scope.

use crate::command::{LockRequest, RejectionReason, Response};
use crate::compat::Feature;
use crate::hold::{self, Demand};
use crate::incident;
use crate::machine::{Halt, rejected};
use crate::queue::{self, Claim};
use crate::record::Lock;
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::StepReason;
use regraft_model::id::{Fence, IncidentId, LockScope};
use regraft_model::incident::Phase;
use regraft_model::plan::Rescale;
use regraft_model::time::Seconds;
use regraft_model::waiting::is_stalled;

pub(crate) fn acquire(
    transaction: &mut Transaction<'_>,
    request: LockRequest,
) -> Result<Response, Halt> {
    let mut incident = match incident::held(transaction, &request.incident, request.fence)? {
        Ok(incident) => incident,
        Err(refusal) => return Ok(refusal),
    };
    let id = &request.incident;
    let planned = incident
        .plan
        .as_ref()
        .is_some_and(|plan| plan.id == request.plan);
    if incident.phase != Phase::Planned || !planned {
        return Ok(rejected(
            RejectionReason::WrongPhase,
            format!(
                "{id} is {} and does not wait for a lock of {}",
                incident.phase, request.plan
            ),
        ));
    }
    let is_failover = request.scope == Rescale::failover_scope(&incident.repository)
        && incident.class.is_failover();
    if let Some(refusal) = check_scope(&request.scope).filter(|_| !is_failover) {
        return Ok(refusal);
    }
    if let Some(refusal) = check_free(transaction, id, &request.scope, request.budget)? {
        return Ok(refusal);
    }
    let granted = transaction.fence();
    let lock = Lock {
        scope: request.scope,
        incident: id.clone(),
        plan: request.plan,
        budget: request.budget,
        fence: granted,
        granted_at: transaction.now,
        expires_at: transaction.now.plus(request.lease),
    };
    let message = format!(
        "lock on {} with fence {granted}, until {}",
        lock.scope, lock.expires_at
    );
    transaction.put(table::incident(prefix::LOCKS, id), &lock)?;
    incident.lock = Some(granted);
    incident::enter(&mut incident, Phase::Locked, transaction.now);
    incident::record(transaction, &mut incident, StepReason::LockGranted, message)?;
    incident::save(transaction, &incident)?;
    Ok(Response::Granted { fence: granted })
}

pub(crate) fn renew(
    transaction: &mut Transaction<'_>,
    id: &IncidentId,
    fence: Fence,
    lease: Seconds,
) -> Result<Response, Halt> {
    if let Err(refusal) = incident::held(transaction, id, fence)? {
        return Ok(refusal);
    }
    let key = table::incident(prefix::LOCKS, id);
    let Some(mut lock) = transaction.get::<Lock>(&key)? else {
        return Ok(rejected(
            RejectionReason::LockExpired,
            format!("{id} holds no lock"),
        ));
    };
    // An expired lease is renewed only if the scope is still free.
    if lock.expires_at <= transaction.now
        && let Some(refusal) = check_free(transaction, id, &lock.scope, lock.budget)?
    {
        return Ok(refusal);
    }
    lock.expires_at = lock.expires_at.max(transaction.now.plus(lease));
    transaction.put(key, &lock)?;
    Ok(Response::Done)
}

/// Rejects a scope that a repair cannot lock.
fn check_scope(scope: &LockScope) -> Option<Response> {
    let problem = match scope {
        // Names of applications come from configurations, which have stricter rules.
        LockScope::Application(_) => None,
        LockScope::Named(_) => Some(format!("{scope} is nothing that is repaired")),
        scope => scope.problem().map(|problem| problem.to_string()),
    };
    problem.map(|problem| rejected(RejectionReason::OutOfBounds, problem))
}

/// Releases an incident's lock, if it holds one, and grants it to the next waiters.
pub(crate) fn release(transaction: &mut Transaction<'_>, id: &IncidentId) -> Result<(), Halt> {
    let key = table::incident(prefix::LOCKS, id);
    let held: Option<Lock> = transaction.get(&key)?;
    transaction.delete(key);
    match held {
        Some(lock) => {
            let scopes = scaled_by(transaction, id, &lock.scope)?
                .into_iter()
                .chain([lock.scope]);
            queue::grant(transaction, scopes.map(Claim::of_lock).collect())
        }
        None => Ok(()),
    }
}

/// The applications that the lock of a failover stands for; none for any other lock.
pub(crate) fn scaled_by(
    transaction: &Transaction<'_>,
    id: &IncidentId,
    scope: &LockScope,
) -> Result<Vec<LockScope>, Halt> {
    let incident = match scope {
        LockScope::Named(_) => incident::known(transaction, id)?.ok(),
        _ => None,
    };
    let plans = incident
        .iter()
        .filter_map(|incident| incident.plan.as_ref());
    let counts = plans.flat_map(|plan| plan.action.counts());
    let mut scopes = Vec::from_iter(
        counts.map(|count| LockScope::Application(count.target.application.clone())),
    );
    scopes.dedup();
    Ok(scopes)
}

/// Rejects a request if `scope` overlaps a holder or a waiter, or if live repairs use up the budget. Stalled ones do not count.
fn check_free(
    transaction: &Transaction<'_>,
    id: &IncidentId,
    scope: &LockScope,
    budget: u32,
) -> Result<Option<Response>, Halt> {
    for wanted in scaled_by(transaction, id, scope)?
        .into_iter()
        .chain([scope.clone()])
    {
        let demand = Demand {
            scope: wanted,
            permits: 1,
            budgets: vec![],
        };
        let obstacle = if demand.scope == *scope {
            hold::obstacle(transaction, &demand, Some(id))?
        } else {
            hold::held_by_sessions(transaction, &demand)?
        };
        if let Some(obstacle) = obstacle {
            return Ok(Some(rejected(RejectionReason::Busy, obstacle.to_string())));
        }
        if let Some(waiter) = queue::in_front(transaction, &demand.scope)?.first {
            let message = queue::describe(&waiter);
            return Ok(Some(rejected(RejectionReason::Busy, message)));
        }
    }
    let mut live = Vec::new();
    for (_, lock) in transaction.all::<Lock>(prefix::LOCKS)? {
        let is_stalled = transaction.supports(Feature::Serving)?
            && incident::known(transaction, &lock.incident)?
                .is_ok_and(|holder| is_stalled(&holder));
        // The pods of a failover may take long to start, and hold no other repair up.
        let is_failover = matches!(lock.scope, LockScope::Named(_))
            && incident::known(transaction, &lock.incident)?
                .is_ok_and(|holder| holder.class.is_failover());
        if lock.incident != *id && lock.expires_at > transaction.now && !is_stalled && !is_failover
        {
            live.push(lock);
        }
    }
    let used = u32::try_from(live.len()).unwrap_or(u32::MAX);
    Ok((used >= budget).then(|| {
        let holders: Vec<_> = live.iter().map(|lock| lock.incident.to_string()).collect();
        rejected(
            RejectionReason::Busy,
            format!(
                "{used} of {budget} repairs are under way: {}",
                holders.join(", ")
            ),
        )
    }))
}
