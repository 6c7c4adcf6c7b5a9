//! The dashboard's HTTP interface, served by real members.

mod dex;
mod listener;
mod single;
mod trio;
