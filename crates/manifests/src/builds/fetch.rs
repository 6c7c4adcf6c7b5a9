//! Where members and commands keep the sources that they download.

use super::{Builds, DecryptionKey};
use regraft_model::id::RepositoryName;
use regraft_process::clock;
use regraft_source::{Access, Config, Fetcher, Waiting};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const FOLDER: &str = "sources";

impl Builds {
    /// The builds of a member. They never wait for a server, and they decrypt or fail.
    pub fn of_member(
        data_dir: &Path,
        access: &[Access],
        tracked: BTreeMap<RepositoryName, String>,
        keys: &[DecryptionKey],
    ) -> Self {
        let sources = Config {
            folder: data_dir.join(FOLDER),
            access: access.to_vec(),
            tracked,
            waiting: Waiting::Never,
            clock: clock::now,
        };
        Self {
            keys: Some(keys.to_vec()),
            ..Self::new(sources)
        }
    }

    /// Builds with helpers of their own and placeholders for encrypted values, from the same downloads.
    pub fn without_keys(&self) -> Self {
        Self {
            fetcher: self.fetcher.clone(),
            builder: Default::default(),
            keys: None,
            late: Default::default(),
            parents: Default::default(),
        }
    }

    /// Builds of old revisions. They have helpers of their own, so they delay no repair, and they wait for downloads.
    pub fn of_the_past(&self) -> Self {
        Self {
            fetcher: self.fetcher.patient(),
            keys: self.keys.clone(),
            ..self.without_keys()
        }
    }

    pub(crate) fn new(sources: Config) -> Self {
        Self {
            fetcher: Fetcher::new(sources),
            builder: Default::default(),
            keys: None,
            late: Default::default(),
            parents: Default::default(),
        }
    }
}

impl Default for Builds {
    fn default() -> Self {
        Self::new(for_commands())
    }
}

/// Commands wait for downloads, and keep them in the user's cache.
pub(crate) fn for_commands() -> Config {
    let folder = |name| {
        std::env::var_os(name)
            .filter(|it| !it.is_empty())
            .map(PathBuf::from)
    };
    let cache = folder("XDG_CACHE_HOME");
    let cache = cache.unwrap_or_else(|| folder("HOME").unwrap_or_default().join(".cache"));
    Config {
        folder: cache.join("regraft").join(FOLDER),
        access: Vec::new(),
        tracked: [].into(),
        waiting: Waiting::ForDownloads,
        clock: clock::now,
    }
}
