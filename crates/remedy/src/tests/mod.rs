//! Decisions on small worlds, driven through the public functions.

mod attempted_fixes;
mod bottlenecks;
mod built;
mod built_values;
mod chart_version;
mod checker;
mod decision;
mod edits;
mod failover;
mod guards;
mod intent;
mod later_commits;
mod messages;
mod outcomes;
mod partial;
mod properties;
mod repository;
mod scale;
mod scenario;
mod set;
mod set_any;
mod shared;
mod storms;
mod vetoes;
mod waves;
