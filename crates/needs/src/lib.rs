//! Has only a build script, which names everything that a machine lacks to build regraft. Without it, `cargo install`
//! fails minutes later, once for each missing part, in the words of another crate.
