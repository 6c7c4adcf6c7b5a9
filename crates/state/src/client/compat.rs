//! Before format 2, a client had one record with its newest responses (`sessions/C`), which every command rewrote. That
//! layout stays, byte for byte, until the first session is opened, because an older member applies the same log. After that,
//! a client's record is migrated to slots at its next use.

use super::{Dedup, Layout, MAX_CLIENTS, SLOTS, json, stale};
use crate::Halt;
use crate::command::Response;
use crate::stored::{Client, Slot};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Answers of a client in one record.
const ANSWERS_TOGETHER: usize = 64;

/// A client as it was kept before format 2.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Together {
    pub(super) at: Timestamp,
    answers: BTreeMap<u64, Response>,
    /// Highest sequence whose answer was dropped.
    forgotten: u64,
}

/// Whether the state is still older than format 2.
pub(super) fn is_in_use(transaction: &Transaction<'_>) -> Result<bool, Halt> {
    Ok(transaction.get::<u32>(table::FORMAT)?.is_none())
}

pub(super) fn deduplicate(
    transaction: &Transaction<'_>,
    client: &str,
    sequence: u64,
) -> Result<Dedup, Halt> {
    let Some(session) = transaction.get::<Together>(&table::client_together(client))? else {
        return Ok(Dedup::New(Layout::Together(None)));
    };
    if let Some(answer) = session.answers.get(&sequence) {
        return Ok(Dedup::Answered(json(answer)?.into()));
    }
    if sequence <= session.forgotten {
        stale(client, sequence)
    } else {
        Ok(Dedup::New(Layout::Together(Some(session))))
    }
}

pub(super) fn remember(
    transaction: &mut Transaction<'_>,
    client: &str,
    sequence: u64,
    session: Option<Together>,
    answer: Response,
) -> Result<(), Halt> {
    let mut session = match session {
        Some(session) => session,
        None => {
            drop_oldest(transaction)?;
            Together::default()
        }
    };
    session.at = transaction.now;
    session.answers.insert(sequence, answer);
    while session.answers.len() > ANSWERS_TOGETHER {
        if let Some((dropped, _)) = session.answers.pop_first() {
            session.forgotten = session.forgotten.max(dropped);
        }
    }
    transaction.put(table::client_together(client), &session)
}

fn drop_oldest(transaction: &mut Transaction<'_>) -> Result<(), Halt> {
    let sessions = transaction.all::<Together>(prefix::SESSIONS)?;
    if sessions.len() >= MAX_CLIENTS
        && let Some((key, _)) = sessions.into_iter().min_by_key(|(_, session)| session.at)
    {
        transaction.delete(key);
    }
    Ok(())
}

/// Migrates a record from before format 2 to slots.
pub(super) fn migrate(
    transaction: &mut Transaction<'_>,
    client: &str,
    session: Together,
) -> Result<(), Halt> {
    // Sequences may have gaps: of two in one slot the later one stays.
    for (sequence, answer) in session.answers {
        let slot = Slot {
            sequence,
            index: transaction.index,
            actor: String::new(),
            answer: json(&answer)?.into(),
        };
        transaction.put_message(table::client_slot(client, sequence % SLOTS), &slot);
    }
    let known = Client {
        floor: session.forgotten,
        used: transaction.index,
    };
    transaction.put_message(table::client(client), &known);
    transaction.delete(table::client_together(client));
    transaction.keep();
    Ok(())
}
