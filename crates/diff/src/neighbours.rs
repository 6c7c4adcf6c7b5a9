//! The claims of other applications in the same cluster. An object that moves between applications is handed over.
//!
//! Guarantees: an object that another application declares, or may declare, is never deleted. An object that its application
//! still declares is never taken over. Both hold whichever application is reconciled first.

use regraft_model::ObjectKey;

/// The other applications of this installation that target the same cluster.
pub trait Neighbours {
    /// Which of them declares an object.
    fn claim(&self, key: &ObjectKey) -> Claim;
    /// Whether the named application declares an object. One that left Git declares nothing.
    fn asks(&self, application: &str, key: &ObjectKey) -> Claim;
}

/// Whether another application declares an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// None does.
    Nobody,
    /// This application does.
    By(String),
    /// This application may: some of its files cannot be read.
    Maybe {
        /// Its name.
        by: String,
        /// Why its claim is unknown.
        why: String,
    },
    /// The files of other applications are not read yet.
    NotRead,
}
