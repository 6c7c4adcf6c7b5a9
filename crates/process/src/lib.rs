//! The clock, the tasks, the signals, the exit codes and the output formats of a `regraft` process.
//!
//! The command line, the member and the crates between them share these, so that one process has one time and reports
//! every failure in one form. This crate never prints and decides nothing.

pub mod clock;
pub mod failure;
pub mod output;
pub mod signals;
