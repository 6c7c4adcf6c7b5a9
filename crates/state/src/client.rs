//! Deduplicates commands (format 1): each (client, sequence) is applied once, and a repeat gets the same response.
//!
//! ```text
//! clients/C        floor, about when it was used           slot = sequence % SLOTS
//! clientslots/C/S  newest sequence of the slot, its answer
//! ```
//!
//! Guarantees: a slot keeps its newest response. An older sequence of the slot is rejected as stale, even if it is no
//! repeat. So a client has at most [`SLOTS`] commands in flight. A command reads and writes one small record.

mod compat;

use crate::Halt;
use crate::command::{Rejection, RejectionReason, Response};
use crate::stored::{Client, Slot};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use bytes::Bytes;
use compat::Together;
use std::cmp::Ordering;

/// Slots of a client: more commands than it may have in flight.
const SLOTS: u64 = 64;
/// Most clients; the least recently used is evicted first.
const MAX_CLIENTS: usize = 512;

/// The result of the duplicate check.
pub(crate) enum Dedup {
    /// It was applied, or never will be: the response, as JSON.
    Answered(Bytes),
    /// It is new.
    New(Layout),
}

/// How the client's responses are stored.
pub(crate) enum Layout {
    /// In one record; none yet when this is its first command.
    Together(Option<Together>),
    /// In slots.
    Slots,
    /// In slots, from this command on.
    NewSlots,
}

pub(crate) fn deduplicate(
    transaction: &mut Transaction<'_>,
    client: &str,
    sequence: u64,
) -> Result<Dedup, Halt> {
    let key = table::client_slot(client, sequence % SLOTS);
    if let Some(slot) = transaction.message::<Slot>(key.as_bytes())? {
        return match slot.sequence.cmp(&sequence) {
            Ordering::Equal => Ok(Dedup::Answered(slot.answer)),
            Ordering::Greater => stale(client, sequence),
            Ordering::Less => Ok(Dedup::New(Layout::Slots)),
        };
    }
    if compat::is_in_use(transaction)? {
        return compat::deduplicate(transaction, client, sequence);
    }
    let known: Option<Client> = transaction.message(table::client(client).as_bytes())?;
    match known {
        Some(known) if sequence <= known.floor => stale(client, sequence),
        Some(_) => Ok(Dedup::New(Layout::Slots)),
        None => match transaction.get(&table::client_together(client))? {
            Some(session) => {
                compat::migrate(transaction, client, session)?;
                deduplicate(transaction, client, sequence)
            }
            None => Ok(Dedup::New(Layout::NewSlots)),
        },
    }
}

/// Stores a response. `json` is its encoding.
pub(crate) fn remember(
    transaction: &mut Transaction<'_>,
    (client, sequence): (&str, u64),
    kept: Layout,
    answer: Response,
    json: &[u8],
) -> Result<(), Halt> {
    let number = sequence % SLOTS;
    match kept {
        Layout::Together(session) => {
            return compat::remember(transaction, client, sequence, session, answer);
        }
        Layout::NewSlots => evict_if_full(transaction)?,
        Layout::Slots => {}
    }
    // Not with every command: the slots have the exact index.
    if matches!(kept, Layout::NewSlots) || number == 0 {
        let key = table::client(client);
        let mut known: Client = transaction.message(key.as_bytes())?.unwrap_or_default();
        known.used = transaction.index;
        transaction.put_message(key, &known);
    }
    let slot = Slot {
        sequence,
        index: transaction.index,
        actor: String::new(),
        answer: Bytes::copy_from_slice(json),
    };
    transaction.put_message(table::client_slot(client, number), &slot);
    Ok(())
}

/// At the limit, evicts the least recently used client.
fn evict_if_full(transaction: &mut Transaction<'_>) -> Result<(), Halt> {
    let mut clients: Vec<(Vec<u8>, Client)> =
        transaction.messages(prefix::CLIENTS.as_bytes(), usize::MAX)?;
    let old = transaction.all::<Together>(prefix::SESSIONS)?;
    if clients.len() + old.len() < MAX_CLIENTS {
        return Ok(());
    }
    // An unmigrated record has not been used since the first session was opened.
    if let Some((key, _)) = old.into_iter().min_by_key(|(_, session)| session.at) {
        transaction.delete(key);
        return Ok(());
    }
    clients.sort_by_key(|(_, known)| known.used);
    let mut oldest: Option<(u64, String)> = None;
    for (key, known) in clients {
        // A client's record is never newer than its slots.
        if oldest.as_ref().is_some_and(|(used, _)| *used <= known.used) {
            break;
        }
        let key = String::from_utf8_lossy(&key);
        let client = key.strip_prefix(prefix::CLIENTS).unwrap_or_default();
        let mut used = known.used;
        for number in 0..SLOTS {
            let key = table::client_slot(client, number);
            let slot: Option<Slot> = transaction.message(key.as_bytes())?;
            used = slot.map_or(used, |slot| used.max(slot.index));
        }
        if oldest.as_ref().is_none_or(|(oldest, _)| used < *oldest) {
            oldest = Some((used, client.to_owned()));
        }
    }
    let Some((_, client)) = oldest else {
        return Ok(());
    };
    for number in 0..SLOTS {
        transaction.delete(table::client_slot(&client, number));
    }
    transaction.delete(table::client(&client));
    Ok(())
}

fn stale(client: &str, sequence: u64) -> Result<Dedup, Halt> {
    let stale = Response::Rejected(Rejection {
        reason: RejectionReason::StaleSequence,
        message: format!("sequence {sequence} of {client} is older than the answers kept"),
    });
    Ok(Dedup::Answered(json(&stale)?.into()))
}

fn json(answer: &Response) -> Result<Vec<u8>, Halt> {
    serde_json::to_vec(answer).map_err(|error| Halt::Unwritable {
        what: "an answer".to_owned(),
        reason: error.to_string(),
    })
}
