//! The clock, the tasks and the exit codes of a `regraft` process.
//!
//! The command line, the member and the crates between them share these, so that one process has one time and reports
//! every failure in one form. This crate never prints and never ends the process.

pub mod clock;
pub mod failure;
