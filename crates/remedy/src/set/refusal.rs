//! Why a value is not set, and what a person can do about it.

use regraft_model::{Location, words};
use std::fmt;

words! {
    /// Why a field cannot be set.
    pub enum Obstacle {
        /// No file of the application gives the object.
        NotInFiles => "NotInFiles",
        /// The path leads to no single value.
        NotOneValue => "NotOneValue",
        /// The field has the value already.
        Unchanged => "Unchanged",
        /// An anchor, an alias or a merge key gives the value to others as well.
        Shared => "Shared",
        /// Only a link leads to the file.
        Linked => "Linked",
        /// A program writes the file.
        Generated => "Generated",
        /// The file cannot get the value without another change.
        NotSpliced => "NotSpliced",
    }
}

/// A value that is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The location of the value, or of the application if no file has the object.
    pub location: Location,
    /// The reason.
    pub obstacle: Obstacle,
    /// The reason, for people.
    pub message: String,
    /// Advice for a person.
    pub action: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.location, self.message, self.action)
    }
}

impl std::error::Error for Refusal {}
