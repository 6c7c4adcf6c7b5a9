//! The pull request of one proposal, from its opening to the end of its incident.
//!
//! Expected flow: [`next`] names one step from the story, the record and what the forge says; [`Tending`] carries it out;
//! and so on until nothing is left. The next round begins by asking the forge again.
//! Guarantees: a crash after any step doubles nothing, even if the record is lost: a search by branch comes before each
//! opening, and a search for its marker before each comment. Only a person's closing of an unmerged pull request is a veto.
//! Assumptions: one member tends at a time.

mod attempts;
mod tending;

pub use attempts::{as_of, plans, was_proposed};
pub use tending::{Case, Files, Progress, Tending};

use crate::text::{self, Note};
use crate::{Account, Pull, PullState};
use regraft_api::{Repair, Story};
use regraft_model::incident::Phase;
use regraft_model::plan::Delivery;
use regraft_model::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A closed pull request must stay closed this long to be a veto. People close and reopen one to run its checks again.
pub const GRACE_MS: i64 = 10_000;
/// The same if the tracked branch has changed the repair's files. That may be a merge, and the engine needs time to see it.
pub const GRACE_AFTER_COMMIT_MS: i64 = 300_000;

/// What one member leaves to the next. Pages and messages read `url`, `number` and `merged_by`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Record {
    /// The pull request's page.
    pub url: String,
    /// Its number.
    pub number: u64,
    /// The login of the user who merged it.
    pub merged_by: Option<String>,
    /// Whether regraft has set its labels, or was refused.
    pub is_labelled: bool,
    /// The planning for whose files regraft has asked for reviews.
    pub asked: String,
    /// The key of the newest note.
    pub told: String,
    /// The planning during which it was closed without a veto.
    pub left: Option<String>,
    /// Whether it is closed, and not merged.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_closed: bool,
    /// Whether a bot closed it. Any other closing may be a person's refusal, even if it is no veto.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_closed_by_bot: bool,
    /// When the forge showed, after the proposal's deadline, that no person has closed or merged it. The engine waits for this
    /// before `onApprovalTimeout: Proceed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unanswered_at: Option<Timestamp>,
    /// Why regraft cannot merge it, after the start of the phase in which it tried; since format 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub merge_refusal: Option<(Timestamp, String)>,
    /// Whether a new commit on the head of the tracked branch would end that refusal; since format 6.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_rebuild: bool,
    /// Whether required checks have held up regraft's merge; since format 6.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_checks: bool,
    /// Whether its incident has ended, and it says so.
    pub is_done: bool,
}

/// What the forge has said in this round.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every value is a pull request"
)]
pub enum Seen {
    /// Nobody has asked yet.
    #[default]
    Unknown,
    /// The branch has no pull request.
    Nothing,
    /// Its pull request, and how it was closed, once that was asked.
    Pull(Pull, Option<Closing>),
}

/// How a pull request was closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closing {
    /// Who closed it, if the forge says.
    pub by: Option<Account>,
    /// Whether that is the user of regraft's token.
    pub is_own: bool,
    /// Whether the proposal's branch has existed at every look since the closing.
    pub has_branch: bool,
    /// Whether the tracked branch is known to have the repair's files as the plan found them.
    pub is_untouched: bool,
    /// How long regraft has seen it closed. Time does not count while the tracked branch may hold an unread merge.
    pub for_ms: i64,
}

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Ask the forge for the pull request.
    Find,
    /// Open one.
    Open,
    /// Write its title and description again.
    Describe,
    /// Set its labels.
    Label,
    /// Ask for reviews.
    Ask,
    /// Ask how it was closed.
    Inquire,
    /// Write a comment, unless it is there.
    Tell(Note),
    /// Say why its closing is no veto, and leave it closed.
    Leave(Note),
    /// Close it.
    Close,
    /// Have the engine fetch the tracked branch now.
    Fetch,
    /// Record a veto by this user of the forge.
    Veto(String),
    /// Nothing until the next round.
    Rest,
    /// Nothing ever again.
    Finish,
}

/// The next step.
#[must_use]
pub fn next(story: &Story, record: &Record, seen: &Seen) -> Step {
    let Some(repair) = story.repair.as_ref().filter(|_| !record.is_done) else {
        return Step::Finish;
    };
    let (pull, closing) = match (seen, story.phase) {
        (Seen::Unknown, _) => return Step::Find,
        (Seen::Nothing, Phase::Proposed) => return Step::Open,
        (Seen::Nothing, Phase::Ended) => return Step::Finish,
        (Seen::Nothing, _) => return Step::Rest,
        (Seen::Pull(pull, closing), _) => (pull, closing.as_ref()),
    };
    let untold = text::note(story, repair).filter(|it| it.key != record.told);
    let tell_or = |step| untold.map_or(step, Step::Tell);
    match (story.phase, pull.state) {
        // Closing comes first, so that a refused comment leaves nothing open.
        (Phase::Ended, PullState::Open) => Step::Close,
        (Phase::Ended, _) => tell_or(Step::Finish),
        (Phase::Committed, _) => tell_or(Step::Rest),
        (_, PullState::Merged) => Step::Fetch,
        (Phase::Proposed, PullState::Closed) => closed(story, repair, record, pull, closing),
        // An approved repair that was stopped on its way to the branch may wait for long.
        (Phase::Open, PullState::Closed)
            if repair.delivery == Delivery::Push && record.left.is_none() =>
        {
            judge_closing(story, repair, closing)
        }
        // While its files are untouched, the new planning will have the diff that the person has closed.
        (Phase::Open, PullState::Closed)
            if record.left.is_none()
                && !shows_other_diff(story, repair, pull)
                && closing.is_none_or(|closing| closing.is_untouched) =>
        {
            judge_closing(story, repair, closing)
        }
        (Phase::Proposed, PullState::Open) if is_outdated(story, repair, pull) => Step::Describe,
        (Phase::Proposed, PullState::Open) if !record.is_labelled => Step::Label,
        (Phase::Proposed, PullState::Open) if record.asked != text::version(repair) => Step::Ask,
        _ => tell_or(Step::Rest),
    }
}

/// A description without our marker is a person's, and stays.
fn is_outdated(story: &Story, repair: &Repair, pull: &Pull) -> bool {
    let whole = text::marker(story, &text::version(repair));
    let begins = |start: &str| pull.body.starts_with(start);
    begins(&text::marker_start(story)) && !begins(&whole) && !begins(&text::mark(story, repair))
}

/// A veto is bound to the diff, like an approval, so the parent of the planning plays no part.
fn shows_other_diff(story: &Story, repair: &Repair, pull: &Pull) -> bool {
    let version = pull.body.strip_prefix(&text::marker_start(story));
    let parts = version.and_then(|version| version.split_once('/'));
    parts.is_some_and(|(_parent, rest)| !rest.starts_with(text::hash(repair)))
}

/// A new planning gets a new pull request, unless a person has closed the same diff.
fn closed(
    story: &Story,
    repair: &Repair,
    record: &Record,
    pull: &Pull,
    closing: Option<&Closing>,
) -> Step {
    match &record.left {
        Some(version) if *version == text::version(repair) => return Step::Rest,
        Some(_) => return Step::Open,
        // Nobody has seen this diff, and no approval covers it.
        None if shows_other_diff(story, repair, pull) => return Step::Open,
        None => {}
    }
    judge_closing(story, repair, closing)
}

/// A veto cannot be taken back, so any doubt means no veto.
fn judge_closing(story: &Story, repair: &Repair, closing: Option<&Closing>) -> Step {
    let Some(closing) = closing else {
        return Step::Inquire;
    };
    if !closing.is_untouched && closing.for_ms < GRACE_AFTER_COMMIT_MS {
        return Step::Fetch;
    }
    if closing.for_ms < GRACE_MS {
        return Step::Rest;
    }
    let why = match &closing.by {
        _ if !closing.has_branch => {
            "its branch was deleted, which closes a pull request automatically"
        }
        _ if closing.is_own => "regraft's own account closed it",
        Some(account) if !account.is_bot => return Step::Veto(account.name.clone()),
        Some(_) => "a bot closed it",
        None => "the Git host does not report who closed it",
    };
    Step::Leave(text::no_veto(story, repair, why))
}
