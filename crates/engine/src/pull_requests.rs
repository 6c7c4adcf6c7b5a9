//! The pull requests of proposals. The leader polls the forge, and writes a memo for each.

use regraft_model::{PlanId, Timestamp};
use regraft_state::memo::Memo;
use regraft_state::table::prefix;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The start of the keys of these memos.
pub const PULL_MEMOS: &str = "forge/pull/";

/// The part of a memo that decisions need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PullRequest {
    /// Its number in the project.
    pub number: u64,
    /// When the forge showed, after the proposal's deadline, that no person has closed or merged it.
    pub unanswered_at: Option<Timestamp>,
    /// Whether it is closed, and not merged.
    pub is_closed: bool,
    /// Whether a bot closed it. Any other closing may be a refusal.
    pub is_closed_by_bot: bool,
    /// Its page.
    pub url: String,
    /// Why regraft cannot merge it, after the start of the phase in which it tried; since format 5.
    pub merge_refusal: Option<(Timestamp, String)>,
    /// Whether a new commit on the head of the tracked branch would end that refusal; since format 6.
    pub needs_rebuild: bool,
    /// Whether required checks have held up regraft's merge; since format 6.
    pub has_checks: bool,
}

/// The pull requests by the keys of their memos.
#[derive(Debug, Default)]
pub(crate) struct PullRequests(BTreeMap<String, PullRequest>);

/// The key of a plan's memo. That of the first plan has the incident's id.
#[must_use]
pub fn pull_memo(plan: &PlanId) -> String {
    let plan = plan.as_str();
    format!("{PULL_MEMOS}{}", plan.strip_suffix(".1").unwrap_or(plan))
}

impl PullRequests {
    /// Follows one write of the state; `value` is none for a deletion.
    pub(crate) fn follow(&mut self, key: &[u8], value: Option<&[u8]>) {
        let key = key.strip_prefix(prefix::MEMOS.as_bytes());
        let key = key.and_then(|key| str::from_utf8(key).ok());
        let Some(key) = key.filter(|key| key.starts_with(PULL_MEMOS)) else {
            return;
        };
        let memo = value.and_then(|value| serde_json::from_slice::<Memo>(value).ok());
        match memo.and_then(|memo| serde_json::from_str(&memo.text).ok()) {
            Some(pull) => self.0.insert(key.to_owned(), pull),
            None => self.0.remove(key),
        };
    }

    pub(crate) fn of(&self, plan: &PlanId) -> Option<PullRequest> {
        self.0.get(&pull_memo(plan)).cloned()
    }
}
