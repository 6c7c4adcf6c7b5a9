//! Turns evidence and history into a diagnosis, a plan and a commit message.
//!
//! ```text
//!       ┌─ a failure ── Assessment ── disposition ── revert, trial build ─┐
//! Case ─┤                                                                 ├─> pipeline: guards, plan, check ──> Decision
//!       └─ a signal ── ladder: the playbook's rules ── actions ───────────┘
//! ```
//!
//! It restores bytes that Git already holds, and writes others only as the value of a field or as an operation's file. It never
//! destroys a later change by somebody else, never plans from unknown or stale evidence (I7), never repeats what a person undid (I9),
//! and carries nothing out.

pub mod account;
mod actions;
mod admission;
mod bots;
mod case;
mod chart_version;
mod check;
mod decide;
mod difference;
mod directives;
mod disposition;
mod downgrade;
mod edit;
mod explain;
mod failover;
mod git_host;
mod guards;
mod hindsight;
mod history;
mod hooks;
mod hunks;
mod intent;
mod ladder;
mod later_commits;
mod message;
mod migration;
mod nodes;
pub mod operation;
mod options;
mod parked;
mod partial;
mod pipeline;
mod reasons;
mod record;
mod released;
mod requested;
mod revert;
mod revisions;
mod set;
mod settings_fields;
mod splice;
mod storm;
#[cfg(test)]
mod tests;
mod trial;
mod version_marks;
mod wait;

pub use actions::counts::{floor_of, has_floor, in_cluster};
pub use actions::leak::before_leak;
pub use actions::raised::{Raised, before_failover, raised, raised_in};
pub use actions::scale::most;
pub use actions::{IfSignalLasts, Spec, Verb, advice, is_due, spec};
pub use admission::{Admission, Admissions, admission_request};
pub use bots::{BOT_REPEATS, BotSearch, UNDONE_BY_BOT, bot_page, named_versions, undone_by_bot};
pub use case::{Basis, Case, Decision};
pub use check::{Violation, check};
pub use decide::decide;
pub use difference::{has_same_message, hide_rendered_values, rendered_difference};
pub use disposition::{Assessment, Culprit, Disposition, Owner, Suspect, disposition};
pub use edit::{diff_hash, fingerprint, identity, inputs_are_back, restored, undone};
pub use explain::bottleneck::bottleneck;
pub use explain::{
    Failing, Graph, MANY_IN_CLUSTER, Outage, PrimeSuspect, Recovery, Slow, Told, diagnose,
    evidence_against_proposal, is_covered, is_failure_over, is_repaired_by, last_working,
    may_start_outage, next_action, outages, outages_in, people_know, recovery, suspects,
};
pub use failover::{Part, has_considered, join};
pub use git_host::{ChangeLink, GitHost, HostProduct, change_title};
pub use guards::{
    CHANGED_OUTSIDE_GIT, HOOK_FAILED, boundaries_around, boundary_against, dangers, is_unwanted,
    limit_ends_at, unwanted_since,
};
pub use hindsight::{done_by_hand, grade, is_verified};
pub use hooks::hooks_not_undone;
pub use intent::{intended_effect, intended_for};
pub use ladder::{left_standing, owed};
pub use message::notes::notes;
pub use message::rollback::suspect_url;
pub use message::subject::version_changes;
pub use migration::{Migration, migrations};
pub use nodes::{Objection, Standing, storm_against, storm_for};
pub use reasons::{ALREADY_PAGED, Doubt, PageReason, Pending, WaitReason};
pub use record::{Decided, Record};
pub use regraft_model::git::{INCIDENT_TRAILER, PLAN_TRAILER};
/// Ranking has a crate of its own; this name was here first.
pub use regraft_signals::rank;
#[doc(hidden)]
pub use released::{deadline, facts};
pub use requested::last_good_revision;
pub use revisions::{Reads, Revisions, built_history, try_out};
pub use set::{Obstacle, Refusal, candidates, differs_only_in, set, set_all};
pub use splice::blob_id;
pub use storm::{Storm, storm, storm_beside, storm_may_last};
pub use trial::{Trial, TrialRequest, Trials};
pub use wait::Wait;
