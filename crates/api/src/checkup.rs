//! The findings of `regraft doctor`.

use regraft_model::words;
use serde::{Deserialize, Serialize};

words! {
    /// How one part of an installation stands.
    pub enum CheckResult {
        /// It works.
        Ok => "ok",
        /// regraft works without it, but can do less.
        Warning => "warning",
        /// It would fail in an incident.
        Failed => "failed",
    }
}

/// One thing that was tried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The kind of thing: `network`, `placement`, `cluster`, `rights`, `metrics`, `sight`, `applications`, `git`, `forge`, `receiver`, `source` or `coverage`.
    pub area: String,
    /// Its name.
    pub subject: String,
    /// The result.
    pub result: CheckResult,
    /// What was found.
    pub message: String,
    /// What to do about it; empty if nothing would help.
    pub next: String,
}

impl Check {
    /// Something that works.
    pub fn ok(area: &str, subject: impl ToString, message: impl Into<String>) -> Self {
        Self::problem(CheckResult::Ok, (area, subject), message, "")
    }

    /// Something that does not.
    pub fn problem(
        result: CheckResult,
        (area, subject): (&str, impl ToString),
        message: impl Into<String>,
        next: impl Into<String>,
    ) -> Self {
        Self {
            area: area.to_owned(),
            subject: subject.to_string(),
            result,
            message: message.into(),
            next: next.into(),
        }
    }
}
