//! Tries what is shipped.
