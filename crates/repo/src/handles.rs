//! Open handles of one clone. To open one takes longer than to read a small application.
//!
//! Guarantees: handles are reused only while somebody holds a [`KeptOpen`]. An idle process keeps none, nor the packs that they
//! have mapped.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Reads reuse the handles of the clone until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct KeptOpen(Arc<Handles>);

/// The handles that wait for the next read: at most one for each thread that reads.
#[derive(Default)]
pub(crate) struct Handles(Mutex<Pool>);

#[derive(Default)]
struct Pool {
    keepers: usize,
    idle: Vec<git2::Repository>,
}

/// A handle in use.
pub(crate) struct Handle {
    git: Option<git2::Repository>,
    /// It returns there.
    home: Option<Arc<Handles>>,
}

impl Handles {
    pub(crate) fn keep_open(self: &Arc<Self>) -> KeptOpen {
        self.pool().keepers += 1;
        KeptOpen(Arc::clone(self))
    }

    /// An idle handle, or a new one.
    pub(crate) fn take<E>(
        self: &Arc<Self>,
        open: impl FnOnce() -> Result<git2::Repository, E>,
    ) -> Result<Handle, E> {
        let idle = self.pool().idle.pop();
        Ok(Handle {
            git: Some(idle.map_or_else(open, Ok)?),
            home: Some(Arc::clone(self)),
        })
    }

    /// Closes the idle handles: another clone takes the place of theirs.
    pub(crate) fn close(&self) {
        self.pool().idle.clear();
    }

    fn pool(&self) -> MutexGuard<'_, Pool> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Handles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handles")
    }
}

impl Drop for KeptOpen {
    fn drop(&mut self) {
        let mut pool = self.0.pool();
        pool.keepers -= 1;
        if pool.keepers == 0 {
            pool.idle.clear();
        }
    }
}

impl From<git2::Repository> for Handle {
    fn from(git: git2::Repository) -> Self {
        Self {
            git: Some(git),
            home: None,
        }
    }
}

impl Deref for Handle {
    type Target = git2::Repository;

    fn deref(&self) -> &git2::Repository {
        self.git.as_ref().expect("only `drop` takes it")
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        if let Some(mut pool) = self.home.as_deref().map(Handles::pool)
            && pool.keepers > 0
        {
            pool.idle.extend(self.git.take());
        }
    }
}
