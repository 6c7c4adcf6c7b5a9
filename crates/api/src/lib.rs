//! What people and programs are answered, wherever they ask: the command line, a dashboard, a chat, `-o json`.
//!
//! ```text
//! replicated state (View) ──┬─> documents ──> JSON (moments as RFC 3339), tables, pages
//! what a member knows ──────┘       ├───────> words: what an incident waits for, who suspended an application
//!                                   ├───────> target_state: whether an application is failing, not seen or healthy
//!                                   └───────> Story: one incident for pages, messages, pull requests and kubectl
//! ```
//!
//! Documents are stable: fields are added, never renamed. Between members a moment is a number of milliseconds since
//! the epoch, `null` or 0 when it never was; [`for_people`] turns it into text.
//!
//! Never: asks a member, a cluster or a repository. What has to be known is an argument.
#![forbid(unsafe_code)]

mod advice;
mod application;
pub mod backtest;
mod backup;
mod bad_versions;
mod baseline;
mod board;
mod checkup;
mod cluster;
mod coverage;
mod diff;
mod failed_versions;
mod failover;
mod gate;
mod history;
mod incident;
mod live;
mod member;
mod moment;
mod object;
mod operation;
mod path;
mod placement;
mod release_changes;
mod replay;
mod repository;
mod rollback;
mod score;
mod service;
mod situation;
mod spread;
mod state;
mod status;
mod story;
mod targets;
#[cfg(test)]
mod tests;
mod unresolved;
mod validation;
mod waits;
mod words;

pub use advice::late_push;
#[doc(hidden)]
pub use application::message_names_owner as is_held_by;
pub use application::{
    ApplicationDocument, ApplicationStory, DeployerDocument, applications, escalated,
    message_names_owner, refused, targets_of,
};
pub use backup::{AuditVerdictDocument, BackupDocument, BackupMemberDocument, RestoreDocument};
pub use bad_versions::{BadVersionRow, RunningIn, bad_versions};
pub use baseline::BaselineDocument;
pub use board::{
    AuditFilter, AuditPage, Board, Counts, Grid, GridCell, GridRow, GridVersion, IncidentFilter,
    IncidentRow, IncidentState, Overview, Page, Period, RevisionRow, Search, TargetFilter,
    TargetRow, Window, revisions,
};
pub use checkup::{Check, CheckResult};
pub use cluster::{
    ClusterDocument, ClusterStory, ConnectionState, MetricsSource, Standing, clusters,
};
pub use coverage::{Coverage, RepairLevel};
pub use diff::{DiffDocument, DiffOutcome, ObjectChange, ObjectDiffDocument};
pub use failed_versions::{FailedVersion, failed_versions, targets_with_failures};
pub use failover::{FailoverAnswer, FailoverDocument, FailoverPeak};
pub use gate::{Awaited, ClusterGate, GateDocument, GateQuery, GateResult};
pub use history::{Arrival, FigureRow, HistoryDocument, ReleaseDocument, Releases};
pub use incident::{
    CommitDocument, CommitLink, HASH_CHARS_MIN, HASH_CHARS_SHOWN, IncidentDocument, ListedIncident,
    PullRequestDocument, incident, incidents, listed_incidents, newest_first, vetoable,
};
pub use live::{
    ContainerDocument, EventDocument, EventsDocument, LogLine, LogsDocument, ManifestDocument,
    NodeDocument, Ready, TreeDocument, hide_settings, shown_object,
};
pub use member::{Contact, MemberDocument, MemberRole, RoundTrip, SicknessDocument};
pub use moment::for_people;
pub use object::{ObjectDocument, ObjectsDocument};
pub use operation::OperationDocument;
pub use path::{Entrance, FailurePath};
pub use placement::placement_checks;
pub use regraft_model::waiting::is_blocked;
pub use regraft_remedy::account::{class_name, sentence, shortened, utc};
pub use regraft_remedy::{GitHost, HostProduct};
pub use release_changes::{changed_fields, changed_objects};
pub use replay::{Difference, ReplayDocument, ReplayResult, Replayed};
pub use repository::{ProblemDocument, RepositoryDocument};
pub use rollback::RollbackDocument;
pub use score::{
    GroupVerdict, ModeChange, Reach, Score, ScoreFilter, ScoreKey, ScoreRow, Sheet, Tally, Trust,
    Verdict,
};
pub use service::{
    Experience, MetricDocument, OwnDocument, PointDocument, ServiceDocument, ServiceState,
    ServicesDocument,
};
pub use situation::{Call, ImpactRow, Situation, links};
pub use state::{
    ExplainedState, TargetState, TargetStates, application_state, is_changing_member, target_state,
};
pub use status::{ReportDocument, StatusDocument};
pub use story::{
    Account, Causes, EarlierRepair, Figure, LayerCauses, Observation, Repair, Severity, Story,
    failover_title, severity,
};
pub use unresolved::{Unresolved, remaining_fault, statuses_of, unresolved};
pub use validation::ValidationDocument;
pub use waits::{Suspended, suspended};
pub use words::{
    after_colon, age, answered, delivered, next, span, standing, waiting, waiting_briefly,
};
