//! Whole operations against real repositories, made and judged by the `git` command: over `file://`, and over http and
//! ssh with the servers of the testbed.

mod branch;
mod commit;
mod default_config;
mod history;
mod http;
mod probe;
mod read;
mod read_links;
mod refused;
mod remote;
mod removal;
mod signature;
mod ssh;
mod ssh_poll;
mod store;
mod working_copy;
mod world;
