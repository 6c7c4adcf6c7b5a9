//! Files to objects, configuration and problems.

mod access;
mod bad_input;
mod beside;
mod decrypted;
mod documented;
mod empty_lists;
mod exported;
mod good_input;
mod healing;
mod health_checks;
mod operations;
mod order;
mod refused;
mod shop;
mod sizes;
mod wiring;
