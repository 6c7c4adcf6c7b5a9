//! Where members and commands keep the sources that they download.

use super::Builds;
use crate::clock;
use crate::config::MemberConfig;
use regraft_source::{Config, Fetcher, Waiting};
use std::path::PathBuf;

const FOLDER: &str = "sources";

impl Builds {
    /// The builds of a member, which never wait for a server.
    pub(crate) fn of_member(config: &MemberConfig) -> Self {
        let tracked = config.repositories.iter();
        let sources = Config {
            folder: config.data_dir.join(FOLDER),
            access: config.sources.clone(),
            tracked: tracked
                .map(|it| (it.name.clone(), it.url.clone()))
                .collect(),
            waiting: Waiting::Never,
            clock: clock::now,
        };
        Self::new(sources).with_keys(&config.decryption)
    }

    /// Builds with helpers of their own and placeholders for encrypted values, from the same downloads.
    pub(crate) fn without_keys(&self) -> Self {
        Self {
            fetcher: self.fetcher.clone(),
            builder: Default::default(),
            keys: None,
            late: Default::default(),
        }
    }

    pub(crate) fn new(sources: Config) -> Self {
        Self {
            fetcher: Fetcher::new(sources),
            builder: Default::default(),
            keys: None,
            late: Default::default(),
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
