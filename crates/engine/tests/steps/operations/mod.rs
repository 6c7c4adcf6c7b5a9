//! Operations: how a target carries them out, and how incidents commit, verify and remove them.

mod drains;
mod files;
mod incidents;
mod machines;
mod quarantine;
mod workloads;

use crate::scenarios::operations::Operations;

/// The ways in which a member loses what it remembers.
const MISHAPS: [fn(&mut Operations); 2] = [Operations::restart, Operations::take_over];
