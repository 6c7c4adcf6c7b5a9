//! The queue of waiters for locks.
//!
//! Expected flow: a request joins the queue, and leaves it when it is granted or released, or when its session ends.
//! Guarantees: conflicting requests are granted in order of arrival; others may pass each other. A request conflicts with
//! every overlapping scope, and with every scope below a level for which it has a budget. So a stream of small locks cannot
//! starve a lock of the fleet, or the last place in a budget. Releasing a lock grants it to the next waiter in the same
//! command. When a repair's lease expires, the next command of format 1 or on a lock does the granting.
//! Assumptions: sessions do not wait for each other in a cycle. Nothing here detects a deadlock: it lasts until one of them
//! releases or ends.

use crate::Halt;
use crate::hold::{self, Demand};
use crate::operation::{Budget, Outcome, Queued, RefusalReason, WAITING_MAX};
use crate::record::Lock;
use crate::scope;
use crate::session::refused;
use crate::store::ReadError;
use crate::stored::{Place, Queue, Session, Waiter};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::id::LockScope;
use regraft_model::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};

/// The scope and the budget levels that a lock or a request blocked.
pub(crate) struct Claim {
    scope: LockScope,
    levels: Vec<LockScope>,
}

impl Claim {
    pub(crate) fn of_lock(scope: LockScope) -> Self {
        let levels = Vec::new();
        Self { scope, levels }
    }

    fn of_request(demand: Demand) -> Self {
        let levels = demand.budgets.into_iter().map(|(level, _)| level);
        Self {
            scope: demand.scope,
            levels: levels.collect(),
        }
    }

    /// Whether this claim may have blocked `demand`.
    fn may_block(&self, demand: &Demand) -> bool {
        let mut own = self.levels.iter();
        let mut theirs = demand.budgets.iter();
        scope::may_overlap(&self.scope, &demand.scope)
            || own.any(|level| scope::may_lie_below(&demand.scope, level))
            || theirs.any(|(level, _)| scope::may_lie_below(&self.scope, level))
    }
}

/// The earlier waiters during a pass over the queue.
#[derive(Default)]
struct Ahead {
    /// Scopes by their text: many wait for the same one.
    scopes: BTreeMap<String, LockScope>,
    levels: BTreeSet<LockScope>,
}

impl Ahead {
    fn add(&mut self, waiter: Waiter, demand: Demand) {
        self.scopes.insert(waiter.scope, demand.scope);
        self.levels
            .extend(demand.budgets.into_iter().map(|(level, _)| level));
    }

    fn blocks(&self, transaction: &Transaction<'_>, demand: &Demand) -> Result<bool, Halt> {
        for other in self.scopes.values() {
            if scope::overlap(transaction, other, &demand.scope)? {
                return Ok(true);
            }
        }
        for level in &self.levels {
            if scope::lies_below(transaction, &demand.scope, level)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether an earlier waiter has the same scope. Then this one cannot be granted, and blocks nothing new.
    fn has_same_scope(&self, waiter: &Waiter) -> bool {
        waiter.budgets.is_empty() && self.scopes.contains_key(&waiter.scope)
    }
}

/// The waiters that a grant of `scope` would overtake.
#[derive(Default)]
pub(crate) struct InFront {
    /// The first.
    pub(crate) first: Option<Waiter>,
    pub(crate) count: u64,
}

pub(crate) fn in_front(transaction: &Transaction<'_>, scope: &LockScope) -> Result<InFront, Halt> {
    let mut in_front = InFront::default();
    if queue(transaction)?.count == 0 {
        return Ok(in_front);
    }
    let text = scope.to_string();
    for (_, waiter) in waiters(transaction)? {
        if waiter.scope != text && !conflicts(transaction, &waiter, scope)? {
            continue;
        }
        in_front.count += 1;
        in_front.first.get_or_insert(waiter);
    }
    Ok(in_front)
}

fn conflicts(
    transaction: &Transaction<'_>,
    waiter: &Waiter,
    scope: &LockScope,
) -> Result<bool, Halt> {
    let demand = demand_of(waiter)?;
    if scope::overlap(transaction, &demand.scope, scope)? {
        return Ok(true);
    }
    for (level, _) in &demand.budgets {
        if scope::lies_below(transaction, scope, level)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Appends a request to the queue. `ahead` counts the overlapping waiters before it.
pub(crate) fn join(
    transaction: &mut Transaction<'_>,
    id: u64,
    mut session: Session,
    demand: &Demand,
    ahead: u64,
) -> Result<Outcome, Halt> {
    let mut queue = queue(transaction)?;
    if queue.count >= WAITING_MAX {
        let message = format!("{WAITING_MAX} requests wait, as many as may");
        return Ok(refused(RefusalReason::QueueFull, message));
    }
    let (ticket, scope) = (transaction.index, demand.scope.to_string());
    let budgets = demand.budgets.iter().map(|(level, most)| Budget {
        level: level.to_string(),
        most: *most,
    });
    let waiter = Waiter {
        session: id,
        actor: session.actor.clone(),
        scope: scope.clone(),
        permits: demand.permits,
        budgets: budgets.collect(),
        since_ms: transaction.now.0,
    };
    transaction.put_message(table::waiting(ticket), &waiter);
    session.places.push(Place { scope, ticket });
    transaction.put_message(table::open_session(id), &session);
    queue.count += 1;
    queue.lapses_ms = next_expiry(transaction)?;
    put(transaction, queue);
    Ok(Outcome::Queued(Queued { ticket, ahead }))
}

/// Removes a request from the queue. The caller writes the session's record, and grants the freed scope.
pub(crate) fn leave(transaction: &mut Transaction<'_>, ticket: u64) -> Result<Claim, Halt> {
    let key = table::waiting(ticket);
    let waiter: Option<Waiter> = transaction.message(key.as_bytes())?;
    let Some(waiter) = waiter else {
        return Err(ReadError(format!("no request waits with ticket {ticket}")).into());
    };
    transaction.delete(key);
    let mut queue = queue(transaction)?;
    queue.count = queue.count.saturating_sub(1);
    put(transaction, queue);
    Ok(Claim::of_request(demand_of(&waiter)?))
}

/// Grants, in order, the requests that `freed` no longer blocks.
pub(crate) fn grant(transaction: &mut Transaction<'_>, mut freed: Vec<Claim>) -> Result<(), Halt> {
    let before = queue(transaction)?;
    if before.count == 0 {
        return Ok(());
    }
    let (mut after, mut ahead) = (before, Ahead::default());
    for (key, waiter) in waiters(transaction)? {
        if ahead.has_same_scope(&waiter) {
            continue;
        }
        let demand = demand_of(&waiter)?;
        let is_granted = freed.iter().any(|claim| claim.may_block(&demand))
            && !ahead.blocks(transaction, &demand)?
            && hold::obstacle(transaction, &demand, None)?.is_none();
        if !is_granted {
            ahead.add(waiter, demand);
            continue;
        }
        transaction.delete(key);
        after.count = after.count.saturating_sub(1);
        let session = table::open_session(waiter.session);
        let Some(mut owner) = transaction.message::<Session>(session.as_bytes())? else {
            let id = waiter.session;
            return Err(ReadError(format!("session {id} waits and is not open")).into());
        };
        owner.places.retain(|place| place.scope != waiter.scope);
        hold::grant(transaction, waiter.session, &mut owner, &demand)?;
        transaction.put_message(session, &owner);
        if !demand.budgets.is_empty() {
            // Its budgets no longer block the scopes below their levels.
            freed.push(Claim::of_request(demand));
        }
    }
    after.lapses_ms = next_expiry(transaction)?;
    if after != before {
        put(transaction, after);
    }
    Ok(())
}

/// Grants the requests that expired leases of repairs had blocked. The grants stay even if the command is rejected.
pub(crate) fn expire_leases(transaction: &mut Transaction<'_>) -> Result<(), Halt> {
    let queue = queue(transaction)?;
    let is_over = |at: i64| Timestamp(at) <= transaction.now;
    if queue.count == 0 || !queue.lapses_ms.is_some_and(is_over) {
        return Ok(());
    }
    let locks = transaction.all::<Lock>(prefix::LOCKS)?.into_iter();
    let lapsed = locks.filter(|(_, lock)| lock.expires_at <= transaction.now);
    let freed = lapsed.map(|(_, lock)| Claim::of_lock(lock.scope)).collect();
    grant(transaction, freed)?;
    transaction.keep();
    Ok(())
}

/// Describes a waiter for a message.
pub(crate) fn describe(waiter: &Waiter) -> String {
    format!(
        "{} waits for {} since {} and comes first",
        waiter.actor,
        waiter.scope,
        Timestamp(waiter.since_ms)
    )
}

/// The next expiry of a repair's lease. A lease that is granted later blocks no current waiter, or it would not be granted.
/// A renewed one only causes an early check.
fn next_expiry(transaction: &Transaction<'_>) -> Result<Option<i64>, Halt> {
    let locks = transaction.all::<Lock>(prefix::LOCKS)?.into_iter();
    let live = locks.map(|(_, lock)| lock.expires_at);
    Ok(live
        .filter(|expires_at| *expires_at > transaction.now)
        .min()
        .map(|expires_at| expires_at.0))
}

fn queue(transaction: &Transaction<'_>) -> Result<Queue, Halt> {
    let queue = transaction.message(table::QUEUE.as_bytes())?;
    Ok(queue.unwrap_or_default())
}

fn put(transaction: &mut Transaction<'_>, queue: Queue) {
    match queue.count {
        0 => transaction.delete(table::QUEUE),
        _ => transaction.put_message(table::QUEUE, &queue),
    }
}

fn waiters(transaction: &Transaction<'_>) -> Result<Vec<(Vec<u8>, Waiter)>, Halt> {
    transaction.messages(prefix::WAITING.as_bytes(), usize::MAX)
}

fn demand_of(waiter: &Waiter) -> Result<Demand, Halt> {
    Demand::parse(&waiter.scope, waiter.permits, &waiter.budgets)
        .map_err(|problem| ReadError(format!("a request that waits: {problem}")).into())
}
