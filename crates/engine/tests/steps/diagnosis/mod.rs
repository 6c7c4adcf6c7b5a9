//! The cause of a failure decides what regraft does about it.

mod callers;
mod causes;
mod notices;
mod storms;
