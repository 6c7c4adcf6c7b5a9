//! All repositories of a member: the configured ones, and those that Flux or Argo CD follows.
//!
//! Guarantees: a found repository is fetched only if this member's own configuration covers its URL. Its `.regraft/` is never
//! read, so it cannot make regraft deploy anything.

use super::{BUSY, Git, Shared, Trusted, open, start, thread};
use regraft_alongside::Origin;
use regraft_config::{Alongside, MemberConfig, Repository};
use regraft_engine::Event;
use regraft_model::deployer::Remote;
use regraft_model::{BranchName, RepositoryName};
use regraft_process::failure::{Failure, chain};
use regraft_repo::Error;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};

/// Questions for a branch that wait. The engine repeats one that finds no room.
const QUEUE_ORIGINS: usize = 64;
/// The folder of the empty clone through which remotes are listed.
const LISTING_CLONES: &str = "git/.listing";

pub(in crate::serve) struct Repositories {
    configured: Vec<Git>,
    found: Mutex<BTreeMap<RepositoryName, Git>>,
    alongside: Alongside,
    shared: Shared,
    origins: mpsc::SyncSender<Origin>,
}

impl Repositories {
    pub(in crate::serve) fn builds(&self) -> &regraft_manifests::Builds {
        &self.shared.builds
    }

    pub(in crate::serve) fn start(config: &MemberConfig, shared: Shared) -> Result<Self, Failure> {
        let configured = config
            .repositories
            .iter()
            .map(|repository| start(repository, Trusted::Configuration, &shared));
        let (origins, asked) = mpsc::sync_channel::<Origin>(QUEUE_ORIGINS);
        let (alongside, engine, folder) = (
            config.alongside.clone(),
            shared.engine.clone(),
            config.data_dir.join(LISTING_CLONES),
        );
        thread("branches".to_owned(), move || {
            for origin in asked {
                let outcome = find_branch(&alongside, &origin, &folder);
                let outcome = outcome
                    .map_err(|error| format!("{}; next: {}", chain(&error), error.next_action()));
                engine.tell_blocking(Event::BranchFound { origin, outcome });
            }
        })?;
        Ok(Self {
            configured: configured.collect::<Result<_, _>>()?,
            found: Mutex::default(),
            alongside: config.alongside.clone(),
            shared,
            origins,
        })
    }

    pub(in crate::serve) fn get(&self, name: &RepositoryName) -> Option<Git> {
        let configured = self.configured.iter().find(|git| git.config.name == *name);
        configured
            .cloned()
            .or_else(|| self.found().get(name).cloned())
    }

    /// The configured ones first.
    pub(in crate::serve) fn all(&self) -> Vec<Git> {
        self.configured
            .iter()
            .chain(self.found().values())
            .cloned()
            .collect()
    }

    /// Keeps exactly these found repositories. The threads of the others end with their queues.
    pub(in crate::serve) fn track(&self, remotes: &[Remote]) {
        let wanted: Vec<Repository> = remotes
            .iter()
            .filter_map(|remote| self.alongside.repository(remote))
            .collect();
        let mut found = self.found();
        found.retain(|name, _| wanted.iter().any(|repository| repository.name == *name));
        for repository in wanted {
            if found.contains_key(&repository.name) {
                continue;
            }
            match start(&repository, Trusted::Nothing, &self.shared) {
                Ok(git) => drop(found.insert(repository.name, git)),
                Err(failure) => {
                    let (error, next) = failure.first().unwrap_or_default();
                    tracing::warn!(
                        url = repository.url,
                        error,
                        next,
                        "repository cannot be read"
                    );
                }
            }
        }
    }

    /// Answers with [`Event::BranchFound`].
    pub(in crate::serve) fn find_branch(&self, origin: Origin) {
        if self.origins.try_send(origin).is_err() {
            tracing::debug!("{BUSY}");
        }
    }

    fn found(&self) -> MutexGuard<'_, BTreeMap<RepositoryName, Git>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn find_branch(
    alongside: &Alongside,
    origin: &Origin,
    folder: &Path,
) -> Result<Option<BranchName>, Error> {
    let remote = Remote {
        name: "remote".into(),
        url: origin.url.clone(),
        branch: "main".into(),
    };
    let is_name = origin.reference == "HEAD" || regraft_repo::is_branch(&origin.reference);
    let Some(config) = alongside.repository(&remote).filter(|_| is_name) else {
        return Ok(None);
    };
    let repository = open(&config, folder)?;
    let missing = || Error::Request {
        problem: format!("the remote has no branch or tag `{}`", origin.reference),
    };
    if origin.reference == "HEAD" {
        return repository.default_branch()?.ok_or_else(missing).map(Some);
    }
    let refs =
        regraft_repo::Remote::open(repository.config().clone(), &Default::default())?.refs()?;
    match ["heads", "tags"]
        .map(|kind| refs.contains_key(&format!("refs/{kind}/{}", origin.reference)))
    {
        [true, _] => Ok(Some(origin.reference.as_str().into())),
        [_, true] => Ok(None),
        _ => Err(missing()),
    }
}
