//! The types that all parts of regraft share: identifiers, objects, revisions, configuration, health, findings,
//! plans, incidents and the invariants.
//!
//! ```text
//! source (Git)  ->  config + Object  ->  Health + Finding  ->  Plan  ->  Incident
//! ```
//!
//! This crate holds only data, accessors and the sanitising of untrusted text. It makes no decisions and performs
//! no I/O.

pub mod ability;
pub mod access;
pub mod admission;
pub mod alerts;
pub mod apply;
pub mod boundary;
pub mod build_options;
pub mod checks;
pub mod confidential;
pub mod config;
pub mod consent;
pub mod deployer;
pub mod details;
pub mod diagnosis;
pub mod drill;
pub mod facts;
pub mod field;
pub mod figures;
pub mod finding;
pub mod git;
pub mod hash;
pub mod health;
pub mod health_check;
pub mod history;
pub mod id;
pub mod impact;
pub mod incident;
pub mod invariant;
pub mod inventory;
pub mod link;
pub mod measure;
pub mod network;
pub mod node;
pub mod object;
pub mod observation;
pub mod operation;
pub mod order;
pub mod overrides;
pub mod owner;
pub mod ownership;
pub mod packed;
pub mod parked;
pub mod plan;
pub mod playbook;
pub mod probes;
pub mod problem;
pub mod proposal;
pub mod quantity;
pub mod ratio;
pub mod references;
pub mod release;
mod released;
pub mod report;
pub mod restart;
pub mod same_files;
pub mod selector;
pub mod sight;
pub mod signal;
pub mod source;
pub mod sources;
#[cfg(test)]
mod tests;
pub mod text;
pub mod time;
pub mod timeline;
pub mod version;
pub mod waiting;
mod words;
pub mod workload;

#[doc(hidden)]
pub use build_options as build;
pub use config::{Application, ClusterSpec, Fleet, Mode, Policy};
pub use diagnosis::{Cause, Clue, Diagnosis};
pub use field::FieldPath;
pub use finding::{Evidence, FailureClass, Finding, Symptom, SyncReason, Trouble};
pub use health::{Health, Verdict};
pub use health_check::HealthCheck;
pub use id::{
    ApplicationName, BranchName, ClusterName, Fence, IncidentId, LockScope, MemberId, PlanId,
    RepositoryName, TargetKey,
};
pub use incident::{Class, Incident, Outcome, Phase, Step};
pub use invariant::InvariantId;
pub use object::{Object, ObjectKey};
pub use observation::Observation;
pub use plan::{Edit, Guard, GuardResult, Plan};
pub use playbook::{Issue, Remedy};
pub use problem::{Location, Problem, Severity};
pub use ratio::Ratio;
#[doc(hidden)]
pub use schemars;
pub use signal::{Signal, SignalClass};
pub use source::{BlobId, Commit, Revision, SourceFile, SourceTree, TreeId};
pub use time::{Seconds, Timestamp};
pub use timeline::StepReason;
pub use workload::WorkloadKind;
