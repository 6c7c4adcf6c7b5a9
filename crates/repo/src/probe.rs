//! Shows whether this member could push, and whether a slow fetch makes progress.

use crate::error::{Error, Failure, Operation};
use crate::push::{Kind, Order, Permit, Pushed};
use crate::repository::Repository;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Repository {
    /// Begins a push of the tracked branch's own tip, and ends it once the server has listed its branches. Servers check the
    /// permission to write before that. Nothing is sent, so no hook runs, and no rule of a branch is tested.
    ///
    /// # Errors
    /// As [`Repository::fetch`].
    pub fn probe_push(&mut self) -> Result<(), Error> {
        let heads = self.sync(&[])?;
        let tip = self.tip(&heads)?;
        let order = Order {
            commit: tip,
            branch: self.config().branch.to_string(),
            expected: Some(tip),
            kind: Kind::Forward,
        };
        let never: Permit = Arc::new(|| Err("this push is only a probe".to_owned()));
        let failure = match self.connection.push(self.store.folder(), &order, &never) {
            Ok(Pushed::Denied(_) | Pushed::Moved(_) | Pushed::Accepted) => return Ok(()),
            Ok(Pushed::Refused(refusal)) => Failure::Rejected(refusal.to_string()),
            Ok(Pushed::Unknown(failure)) | Err(failure) => failure,
        };
        Err(self.remote(Operation::Push, failure))
    }

    /// A number that grows while objects arrive, also through copies of this. A large clone takes minutes without being stuck.
    pub fn progress(&self) -> u64 {
        self.connection.progress.load(Ordering::Relaxed)
    }
}
