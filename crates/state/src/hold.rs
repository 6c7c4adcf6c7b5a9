//! Locks of sessions: grants, releases and conflicts.
//!
//! Expected flow: a session acquires, acts under the fence, and releases. On request, it waits in the queue.
//! Guarantees: at most one of two overlapping scopes is held, by a session or a repair, except for the permits of a counted
//! scope. A grant exceeds none of its budgets, and overtakes no overlapping waiter ([`crate::queue`]). A fence is the index
//! of the granting command: later holders of an overlapping scope have greater ones, and only holders of one counted scope
//! that one command granted share a fence.
//! Assumptions: a holder shows its fence to the resource, in case it acts late. A lock ends with its session, not by a
//! clock.
//! Errors: a refusal names the holder, the scope and the expiry.

use crate::Halt;
use crate::operation::{
    Acquire, BUDGETS_MAX, Budget, Done, Granted, LOCKS_PER_SESSION_MAX, Outcome, PERMITS_MAX,
    RefusalReason, Release, Wait,
};
use crate::queue::{self, Claim};
use crate::record::Lock;
use crate::scope;
use crate::session::{self, refused};
use crate::stored::{Held, Holder, Session};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::id::{ClusterName, IncidentId, LockScope};
use regraft_model::time::Timestamp;
use std::fmt;

/// A parsed request for a lock.
#[derive(Clone, Debug)]
pub(crate) struct Demand {
    pub(crate) scope: LockScope,
    pub(crate) permits: u32,
    /// Levels, and the most live locks below each.
    pub(crate) budgets: Vec<(LockScope, u32)>,
}

/// Why a lock is not free.
pub(crate) enum Obstacle {
    /// A repair holds an overlapping scope.
    Repair(Lock),
    /// Sessions hold an overlapping scope.
    Held(Held),
    /// Sessions hold the scope with another number of permits.
    Permits(Held),
    /// A budget is used up.
    Budget {
        /// The budget's level.
        level: LockScope,
        /// The budget.
        most: u32,
    },
}

pub(crate) fn acquire(
    transaction: &mut Transaction<'_>,
    id: u64,
    request: &Acquire,
    wait: Wait,
) -> Result<Outcome, Halt> {
    let demand = match Demand::read(transaction, request)? {
        Ok(demand) => demand,
        Err(problem) => return Ok(refused(RefusalReason::OutOfBounds, problem)),
    };
    let mut session = match session::known(transaction, id)? {
        Ok(session) => session,
        Err(refusal) => return Ok(refusal),
    };
    if let Some(refusal) = check_own_locks(transaction, &session, &demand)? {
        return Ok(refusal);
    }
    let obstacle = obstacle(transaction, &demand, None)?;
    if let Some(differs @ Obstacle::Permits(_)) = &obstacle {
        return Ok(refused(RefusalReason::PermitsDiffer, differs.to_string()));
    }
    let in_front = queue::in_front(transaction, &demand.scope)?;
    let message = match (&obstacle, &in_front.first) {
        (None, None) => {
            grant(transaction, id, &mut session, &demand)?;
            transaction.put_message(table::open_session(id), &session);
            let fence = transaction.index;
            return Ok(Outcome::Granted(Granted { fence }));
        }
        (Some(obstacle), _) => obstacle.to_string(),
        (None, Some(waiter)) => queue::describe(waiter),
    };
    match wait {
        Wait::Try => Ok(refused(RefusalReason::Busy, message)),
        Wait::Queue => queue::join(transaction, id, session, &demand, in_front.count),
    }
}

pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    id: u64,
    request: &Release,
) -> Result<Outcome, Halt> {
    let scope: LockScope = match request.scope.parse() {
        Ok(scope) => scope,
        Err(problem) => return Ok(refused(RefusalReason::OutOfBounds, format!("{problem}"))),
    };
    let mut session = match session::known(transaction, id)? {
        Ok(session) => session,
        Err(refusal) => return Ok(refusal),
    };
    let freed = if let Some(at) = session.held.iter().position(|held| *held == request.scope) {
        session.held.remove(at);
        remove_holder(transaction, id, &scope)?
    } else if let Some(at) = session
        .places
        .iter()
        .position(|place| place.scope == request.scope)
    {
        let place = session.places.remove(at);
        queue::leave(transaction, place.ticket)?
    } else {
        let message = format!("session {id} neither holds {scope} nor waits for it");
        return Ok(refused(RefusalReason::NotHeld, message));
    };
    transaction.put_message(table::open_session(id), &session);
    queue::grant(transaction, vec![freed])?;
    Ok(Outcome::Done(Done {}))
}

/// Makes a session a holder. The caller writes the session's record.
pub(crate) fn grant(
    transaction: &mut Transaction<'_>,
    id: u64,
    session: &mut Session,
    demand: &Demand,
) -> Result<(), Halt> {
    let (key, scope) = (table::held(&demand.scope), demand.scope.to_string());
    let mut held = transaction
        .message::<Held>(key.as_bytes())?
        .unwrap_or_else(|| Held {
            scope: scope.clone(),
            permits: demand.permits,
            holders: Vec::with_capacity(1),
        });
    held.holders.push(Holder {
        session: id,
        actor: session.actor.clone(),
        fence: transaction.index,
        granted_ms: transaction.now.0,
    });
    transaction.put_message(key, &held);
    session.held.push(scope);
    Ok(())
}

/// Removes a session from the holders. The caller writes the session's record, and grants the freed scope.
pub(crate) fn remove_holder(
    transaction: &mut Transaction<'_>,
    id: u64,
    scope: &LockScope,
) -> Result<Claim, Halt> {
    let key = table::held(scope);
    if let Some(mut held) = transaction.message::<Held>(key.as_bytes())? {
        held.holders.retain(|holder| holder.session != id);
        if held.holders.is_empty() {
            transaction.delete(key)
        } else {
            transaction.put_message(key, &held)
        }
    }
    Ok(Claim::of_lock(scope.clone()))
}

/// The first conflict with a holder or a budget. Ignores waiters, and the repair of `except`.
pub(crate) fn obstacle(
    transaction: &Transaction<'_>,
    demand: &Demand,
    except: Option<&IncidentId>,
) -> Result<Option<Obstacle>, Halt> {
    let repairs = live_repairs(transaction, &demand.scope, except)?;
    for lock in &repairs {
        if scope::overlap(transaction, &lock.scope, &demand.scope)? {
            return Ok(Some(Obstacle::Repair(lock.clone())));
        }
        // A failover excludes sessions from its applications, and no other repair.
        for scaled in crate::lock::scaled_by(transaction, &lock.incident, &lock.scope)? {
            if except.is_none() && scope::overlap(transaction, &scaled, &demand.scope)? {
                return Ok(Some(Obstacle::Repair(lock.clone())));
            }
        }
    }
    if let Some(obstacle) = held_by_sessions(transaction, demand)? {
        return Ok(Some(obstacle));
    }
    for (level, most) in &demand.budgets {
        if live_below(transaction, level, &repairs, *most)? >= *most {
            return Ok(Some(Obstacle::Budget {
                level: level.clone(),
                most: *most,
            }));
        }
    }
    Ok(None)
}

/// The lock of a session that keeps a demand from being granted.
pub(crate) fn held_by_sessions(
    transaction: &Transaction<'_>,
    demand: &Demand,
) -> Result<Option<Obstacle>, Halt> {
    if let Some(held) = transaction.message::<Held>(table::held(&demand.scope).as_bytes())? {
        if held.permits != demand.permits {
            return Ok(Some(Obstacle::Permits(held)));
        }
        if held.holders.len() >= usize::try_from(held.permits).unwrap_or(usize::MAX) {
            return Ok(Some(Obstacle::Held(held)));
        }
    }
    Ok(held_elsewhere(transaction, &demand.scope)?.map(Obstacle::Held))
}

/// The repairs with a live lease. A named scope never overlaps a repair, so it skips the read.
fn live_repairs(
    transaction: &Transaction<'_>,
    scope: &LockScope,
    except: Option<&IncidentId>,
) -> Result<Vec<Lock>, Halt> {
    if matches!(scope, LockScope::Named(_)) && except.is_none() {
        return Ok(vec![]);
    }
    let locks = transaction.all::<Lock>(prefix::LOCKS)?.into_iter();
    let live = locks.filter_map(|(_, lock)| {
        let counts = lock.expires_at > transaction.now && Some(&lock.incident) != except;
        counts.then_some(lock)
    });
    Ok(live.collect())
}

/// Another scope that sessions hold and that overlaps this one.
fn held_elsewhere(transaction: &Transaction<'_>, scope: &LockScope) -> Result<Option<Held>, Halt> {
    for level in scope::above(scope) {
        if let Some(held) = transaction.message(table::held(&level).as_bytes())? {
            return Ok(Some(held));
        }
    }
    match scope {
        LockScope::Fleet => match held_below(transaction, scope)? {
            Some(held) => Ok(Some(held)),
            None => first_held(transaction, prefix::HELD_APPLICATIONS),
        },
        LockScope::Cluster(cluster) | LockScope::Namespace { cluster, .. } => {
            match held_below(transaction, scope)? {
                Some(held) => Ok(Some(held)),
                None => application_held_in(transaction, cluster),
            }
        }
        LockScope::Service { cluster, .. } => application_held_in(transaction, cluster),
        LockScope::Application(name) => {
            let clusters = scope::clusters_of(transaction, name)?;
            if clusters.is_empty() {
                return held_below(transaction, &LockScope::Fleet);
            }
            for cluster in clusters {
                let cluster = LockScope::Cluster(cluster);
                if let Some(held) = transaction.message(table::held(&cluster).as_bytes())? {
                    return Ok(Some(held));
                }
                if let Some(held) = held_below(transaction, &cluster)? {
                    return Ok(Some(held));
                }
            }
            Ok(None)
        }
        LockScope::Named(_) => Ok(None),
    }
}

fn held_below(transaction: &Transaction<'_>, scope: &LockScope) -> Result<Option<Held>, Halt> {
    first_held(transaction, &format!("{}/", table::held(scope)))
}

fn first_held(transaction: &Transaction<'_>, prefix: &str) -> Result<Option<Held>, Halt> {
    let first = transaction.messages::<Held>(prefix.as_bytes(), 1)?;
    Ok(first.into_iter().next().map(|(_, held)| held))
}

fn application_held_in(
    transaction: &Transaction<'_>,
    cluster: &ClusterName,
) -> Result<Option<Held>, Halt> {
    let prefix = prefix::HELD_APPLICATIONS.as_bytes();
    for (key, held) in transaction.messages::<Held>(prefix, usize::MAX)? {
        let name = String::from_utf8_lossy(key.strip_prefix(prefix).unwrap_or_default());
        if scope::runs_in(transaction, &name.as_ref().into(), cluster)? {
            return Ok(Some(held));
        }
    }
    Ok(None)
}

/// Live locks below a level or on it, repairs included; counts no further than `most` scopes of sessions.
fn live_below(
    transaction: &Transaction<'_>,
    level: &LockScope,
    repairs: &[Lock],
    most: u32,
) -> Result<u32, Halt> {
    let mut holders = 0;
    let on_it: Option<Held> = transaction.message(table::held(level).as_bytes())?;
    holders += on_it.map_or(0, |held| held.holders.len());
    // Each scope has at least one holder, so `most` scopes decide.
    let limit = usize::try_from(most).unwrap_or(usize::MAX);
    if scope::has_levels_below(level) {
        let below = format!("{}/", table::held(level));
        let below = transaction.messages::<Held>(below.as_bytes(), limit)?;
        holders += below
            .iter()
            .map(|(_, held)| held.holders.len())
            .sum::<usize>();
    }
    if matches!(level, LockScope::Fleet | LockScope::Cluster(_)) {
        let prefix = prefix::HELD_APPLICATIONS.as_bytes();
        for (key, held) in transaction.messages::<Held>(prefix, usize::MAX)? {
            let name = String::from_utf8_lossy(key.strip_prefix(prefix).unwrap_or_default());
            let scope = LockScope::Application(name.as_ref().into());
            if scope::lies_below(transaction, &scope, level)? {
                holders += held.holders.len();
            }
        }
    }
    for lock in repairs {
        holders += usize::from(scope::lies_below(transaction, &lock.scope, level)?);
    }
    Ok(u32::try_from(holders).unwrap_or(u32::MAX))
}

/// Refuses a request that conflicts with the session's own locks, and so would wait for ever, or that exceeds their limit.
fn check_own_locks(
    transaction: &Transaction<'_>,
    session: &Session,
    demand: &Demand,
) -> Result<Option<Outcome>, Halt> {
    let places = session
        .places
        .iter()
        .map(|place| (&place.scope, "waits for"));
    let held = session.held.iter().map(|scope| (scope, "holds"));
    for (other, does) in held.chain(places) {
        let overlaps = match other.parse() {
            Ok(other) => scope::overlap(transaction, &other, &demand.scope)?,
            Err(_) => false,
        };
        if overlaps {
            let message = format!("the session itself {does} {other}");
            return Ok(Some(refused(RefusalReason::AlreadyHeld, message)));
        }
    }
    let count = session.held.len() + session.places.len();
    Ok((count >= LOCKS_PER_SESSION_MAX).then(|| {
        let message =
            format!("the session holds and waits for {count}, at most {LOCKS_PER_SESSION_MAX}");
        refused(RefusalReason::TooManyLocks, message)
    }))
}

impl Demand {
    /// Parses and validates a request.
    fn read(
        transaction: &Transaction<'_>,
        request: &Acquire,
    ) -> Result<Result<Self, String>, Halt> {
        let demand = match Self::parse(&request.scope, request.permits, &request.budgets) {
            Ok(demand) => demand,
            Err(problem) => return Ok(Err(problem)),
        };
        for (level, _) in &demand.budgets {
            if !scope::lies_below(transaction, &demand.scope, level)? {
                let scope = &demand.scope;
                return Ok(Err(format!("{scope} does not lie below {level}")));
            }
        }
        Ok(Ok(demand))
    }

    pub(crate) fn parse(scope: &str, permits: u32, budgets: &[Budget]) -> Result<Self, String> {
        if budgets.len() > BUDGETS_MAX {
            let count = budgets.len();
            return Err(format!("{count} budgets, at most {BUDGETS_MAX}"));
        }
        if permits > PERMITS_MAX {
            return Err(format!("{permits} permits, at most {PERMITS_MAX}"));
        }
        let budgets = budgets.iter().map(|budget| match budget.most {
            0 => Err(format!(
                "a budget of 0 below {} lets nobody in",
                budget.level
            )),
            most => match budget.level.parse() {
                Ok(level) => Ok((level, most)),
                Err(problem) => Err(format!("{problem}")),
            },
        });
        Ok(Self {
            scope: scope.parse().map_err(|problem| format!("{problem}"))?,
            permits: permits.max(1),
            budgets: budgets.collect::<Result<_, _>>()?,
        })
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Repair(lock) => write!(
                f,
                "{} holds {} until {}",
                lock.incident, lock.scope, lock.expires_at
            ),
            Obstacle::Held(held) => {
                let Some(first) = held.holders.first() else {
                    return write!(f, "{} is held", held.scope);
                };
                let others = match held.holders.len() {
                    1 => String::new(),
                    count => format!(" and {} more", count - 1),
                };
                write!(
                    f,
                    "{} holds {} since {} with fence {}, until session {} ends{others}",
                    first.actor,
                    held.scope,
                    Timestamp(first.granted_ms),
                    first.fence,
                    first.session
                )
            }
            Obstacle::Permits(held) => write!(
                f,
                "{} is held with {} permits by {}",
                held.scope,
                held.permits,
                held.holders
                    .first()
                    .map_or("", |holder| holder.actor.as_str())
            ),
            Obstacle::Budget { level, most } => {
                write!(
                    f,
                    "{most} locks, as many as there may be, are held below {level}"
                )
            }
        }
    }
}
