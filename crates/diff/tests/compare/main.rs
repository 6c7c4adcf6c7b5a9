//! Whole comparisons: what is written, what is pruned, what waits for a person.

mod bench;
mod generated;
mod leaving;
mod neighbours;
mod properties;
mod readers;
mod unread;
mod writing;
