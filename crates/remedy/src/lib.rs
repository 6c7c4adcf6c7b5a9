//! Symptoms and history to diagnosis, plan, guards and the commit message.
//!
//! ```text
//! Case { incident, history, statuses, ... }
//!   ── blame ──> failing workloads that a commit changed
//!   ── line ───> what each commit made of their inputs
//!   ── draft ──> suspects, edits that revert their hunks, objects touched
//!   ── trial ──> the real build of those edits, which the caller makes on request
//!   ── guards ─> Passed | Wait | Propose | Refused, each with its figures
//!   ── check ──> every promise of a plan, derived again
//!   ──> Decision
//!
//! object, field, value ── set ──> the edit of one value, or a refusal
//! ```
//!
//! It restores bytes that Git already holds, and writes others only as the value of a field. It never destroys a later
//! change by somebody else, never plans from unknown or stale evidence (I7), never repeats what a person undid (I9), and
//! carries nothing out.

mod adjust;
mod admission;
mod blame;
mod case;
mod check;
mod decide;
mod diagnosis;
mod difference;
mod directives;
mod draft;
mod edit;
mod guards;
mod hindsight;
mod hooks;
mod hunks;
mod isolate;
mod ladder;
mod line;
mod message;
mod nodes;
pub mod operation;
mod options;
mod partial;
mod record;
mod released;
mod revisions;
mod set;
mod splice;
mod storm;
#[cfg(test)]
mod tests;
mod trial;
mod version_marks;

pub use adjust::{Raised, before_leak, is_due, is_unwanted, most, raised, unwanted_since};
pub use admission::{Admission, Admissions, admission_request};
pub use case::{Basis, Case, Decision};
pub use check::{Violation, check};
pub use decide::decide;
pub use diagnosis::{ALREADY_PAGED, diagnose};
pub use difference::rendered_difference;
pub use edit::{diff_hash, fingerprint, identity, inputs_are_back, restored, undone};
pub use hindsight::done_by_hand;
pub use hooks::hooks_not_undone;
pub use ladder::{left_standing, owed};
pub use nodes::{Objection, Standing, storm_against, storm_for};
pub use record::{Decided, Record};
pub use regraft_model::git::{INCIDENT_TRAILER, PLAN_TRAILER};
/// Ranking has a crate of its own; this name was here first.
pub use regraft_signals::rank;
#[doc(hidden)]
pub use released::facts;
pub use revisions::{Reads, Revisions, built_history, try_out};
pub use set::{Obstacle, Refusal, candidates, differs_only_in, set, set_all};
pub use splice::blob_id;
pub use storm::{Storm, storm, storm_beside, storm_may_last};
pub use trial::{Trial, TrialRequest, Trials};
