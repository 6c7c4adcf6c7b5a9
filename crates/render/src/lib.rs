//! File tree to objects, configuration and problems.
//!
//! ```text
//! SourceTree --yaml--> located documents --manifests--> Rendered { objects, problems }
//!                                      \--config-----> Fleet, problems
//! workload + what its pods read --inputs--> digest
//! objects of all applications, now and before --wiring--> warnings
//! file + the place of an object --written--> the bytes of its values
//! schedule + a moment --hours--> whether it is active
//! ```
//!
//! It follows links only within the files that were read, and never guesses what an invalid file meant. One bad object never
//! blocks its siblings: it becomes a [`regraft_model::Problem`] with file, line, column and one next action.

mod access;
mod alerts;
mod boundary;
mod build_method;
mod closest;
mod config;
mod cron;
mod deployable;
mod duplicates;
mod duties;
mod empty_lists;
mod encrypted;
mod entrances;
mod excludes;
mod fields;
mod files;
mod foreign;
mod generated;
mod hands_off;
mod health_check;
mod inputs;
mod kubernetes;
mod links;
mod list;
mod manifests;
mod metrics;
mod object;
mod operation;
mod options;
mod order;
mod overrides;
mod playbook;
mod policy;
pub mod reference;
mod routes;
mod runbook;
mod schedule;
mod scopes;
mod services;
mod skipped;
mod sources;
mod spec;
mod splits;
mod strip;
mod texts;
mod wiring;
mod yaml;

pub use boundary::HEALING_STOPPED;
pub use build_method::{KUSTOMIZATIONS, note_build_method};
pub use closest::{closest, did_you_mean};
pub use config::{Policies, configuration, with_policies};
pub use deployable::{Deployable, FolderType, base_folders, deployable_at, deployable_folders};
pub use empty_lists::{EMPTY_LIST, EmptyKey, Lists, WhenEmpty};
pub use encrypted::{encrypted_files, is_encrypted};
pub use excludes::leaves_out;
pub use inputs::{config_maps_of, digests_of, inputs_of, references, scale_of};
pub use manifests::{MAX_OBJECTS, Rendered, RenderedObject, checked_manifests, manifests};
pub use order::{Closed, closed};
pub use routes::route_of;
pub use schedule::{Hours, hours};
pub use scopes::KindScopes;
pub use services::{selects, unmatched_ports};
pub use sources::{Dependency, Kustomization, dependencies, kustomization, source_location};
pub use splits::{Backend, Split, may_split, splits};
pub use wiring::{Wiring, wiring_problems};
pub use yaml::{
    Entry, Form, Hint, Layout, Style, Written, YamlBudget, hint, is_json, is_over_budget,
    memory_bytes, spelled, text_of, values, values_of, written,
};
