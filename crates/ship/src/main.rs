//! Packs.

fn main() {}
