//! A quick hash of any value.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

/// The same number for the same value. Another release may give another number, so nothing stores it.
#[must_use]
pub fn hash_of(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}
