//! Memos: small replicated records with which one member continues where another stopped.
//!
//! They hold sent notifications, the pull requests of incidents, sign-ins and recent security events. The part that writes a
//! memo also deletes it. Since format 3.

use crate::command::{RejectionReason, Response};
use crate::machine::{Halt, rejected};
use crate::store::{Read, ReadError, Walk};
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::id::Fence;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Longest key: a few names.
pub const KEY_BYTES_MAX: usize = 512;
/// Longest text: Raft carries little.
pub const TEXT_BYTES_MAX: usize = 8 * 1024;
/// Most memos: forty for each incident that is kept.
pub const COUNT_MAX: u64 = 20_000;

/// One memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Memo {
    /// Log index of its last write.
    pub revision: Fence,
    /// In the format of its writer.
    pub text: String,
}

/// A compare-and-swap of one memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MemoWrite {
    /// Its first segment names the part that owns it: `notify/`.
    pub key: String,
    /// The revision that the writer read; absent if there was no memo.
    pub expected: Option<Fence>,
    /// Absent to delete the memo.
    pub text: Option<String>,
}

/// One memo. Errors: the store, or the record, cannot be read.
pub fn get(read: &dyn Read, key: &str) -> Result<Option<Memo>, ReadError> {
    let value = read.get(table::memo(key).as_bytes())?;
    value.map(|value| decode(key, &value)).transpose()
}

/// The memos whose keys begin with `start`. Errors: the store, or a record, cannot be read.
pub fn list(read: &dyn Read, start: &str) -> Result<BTreeMap<String, Memo>, ReadError> {
    let mut found = Vec::new();
    read.scan(table::memo(start).as_bytes(), &mut |key, value| {
        let key = String::from_utf8_lossy(key.get(prefix::MEMOS.len()..).unwrap_or_default());
        found.push(decode(&key, value).map(|memo| (key.to_string(), memo)));
        Walk::Continue
    })?;
    found.into_iter().collect()
}

fn decode(key: &str, value: &[u8]) -> Result<Memo, ReadError> {
    serde_json::from_slice(value)
        .map_err(|error| ReadError(format!("the memo {key} cannot be read: {error}")))
}

/// Answers with the new revision.
pub(crate) fn write(transaction: &mut Transaction<'_>, write: MemoWrite) -> Result<Response, Halt> {
    let text_bytes = write.text.as_ref().map_or(0, String::len);
    if write.key.len() > KEY_BYTES_MAX || text_bytes > TEXT_BYTES_MAX {
        let message =
            format!("a memo has at most {KEY_BYTES_MAX} bytes of key and {TEXT_BYTES_MAX} of text");
        return Ok(rejected(RejectionReason::OutOfBounds, message));
    }
    let key = table::memo(&write.key);
    let known = transaction.get::<Memo>(&key)?.map(|memo| memo.revision);
    if known != write.expected {
        let message = format!("the memo {} has changed", write.key);
        return Ok(rejected(RejectionReason::StaleFence, message));
    }
    let count: u64 = transaction.get(table::MEMO_COUNT)?.unwrap_or_default();
    let count = count.saturating_sub(u64::from(known.is_some())) + u64::from(write.text.is_some());
    if count > COUNT_MAX {
        let message = format!("the state holds {COUNT_MAX} memos already");
        return Ok(rejected(RejectionReason::OutOfBounds, message));
    }
    transaction.put(table::MEMO_COUNT.to_owned(), &count)?;
    let revision = transaction.fence();
    match write.text {
        Some(text) => transaction.put(key, &Memo { revision, text })?,
        None => transaction.delete(key),
    }
    Ok(Response::Granted { fence: revision })
}
