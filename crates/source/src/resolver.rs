//! Asks servers which content a version, range, branch or tag stands for now.

use crate::chart::index::Index;
use crate::chart::{self, archive::unpack, digest_of, oci};
use crate::error::Error;
use crate::fetcher::Fetcher;
use crate::git::select;
use crate::lock::{Lock, Pin};
use crate::mount::Mounted;
use crate::revision::Revision;
use crate::unlocked::pin_id;
use crate::upstream::Upstream;
use regraft_model::Problem;
use regraft_model::config::Application;
use regraft_model::sources::Source;
use std::collections::BTreeMap;

/// Resolves each source once, so that the applications of one run agree.
pub struct Resolver<'a> {
    fetcher: &'a Fetcher,
    indexes: BTreeMap<String, Result<Index, Error>>,
    resolved: BTreeMap<Upstream, Result<Pin, Error>>,
    /// Whether all ranges that lead to a version share its stored pin, so that it needs no second download.
    pub(crate) shares_versions: bool,
}

/// What happens to the pins that a lock file has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pins {
    /// They stay while the application asks for the same.
    Keep,
    /// They move to the newest content that the application allows.
    Update,
}

/// The lock file that an application needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Locked {
    /// None if the application has nothing to pin.
    pub text: Option<String>,
    /// A line for each pin that differs from the revision's.
    pub changes: Vec<String>,
}

impl<'a> Resolver<'a> {
    /// The fetcher has to wait for downloads.
    #[must_use]
    pub fn new(fetcher: &'a Fetcher) -> Self {
        Self {
            fetcher,
            indexes: BTreeMap::new(),
            resolved: BTreeMap::new(),
            shares_versions: false,
        }
    }

    /// Pins and downloads the sources of an application, the dependencies of its chart, and the addresses in its kustomizations.
    ///
    /// # Errors
    /// A problem for each source that cannot be resolved or downloaded.
    pub fn lock(
        &mut self,
        tracked: &Revision<'_>,
        application: &Application,
        pins: Pins,
    ) -> Result<Locked, Vec<Problem>> {
        let mounted = Mounted::new(self.fetcher, tracked, application);
        let old = match (mounted.read_lock(), pins) {
            (Err(problem), Pins::Keep) => return Err(vec![problem]),
            (old, _) => old.unwrap_or_default(),
        };
        let mut new = Lock::default();
        mounted.mount_all(&mut |source, asker| {
            let kept = old.pin(source).filter(|_| pins == Pins::Keep).cloned();
            let pin = kept.map_or_else(|| self.pin(source), Ok);
            let pin = pin.map_err(|error| error.of(source, mounted.location(asker)))?;
            new.0.insert(source.to_string(), pin.clone());
            Ok(pin)
        });
        match mounted.problems() {
            problems if !problems.is_empty() => Err(problems),
            _ => Ok(Locked {
                text: (!new.0.is_empty()).then(|| new.text()),
                changes: changes(&old, &new),
            }),
        }
    }

    pub(crate) fn pin(&mut self, source: &Upstream) -> Result<Pin, Error> {
        if let Some(known) = self.resolved.get(source) {
            return known.clone();
        }
        let pin = match source {
            Upstream::Source(source) => self.resolve(source),
            Upstream::File(url) => self.resolve_file(url),
        };
        self.resolved.insert(source.clone(), pin.clone());
        pin
    }

    fn resolve_file(&self, url: &str) -> Result<Pin, Error> {
        let bytes = chart::download(&self.fetcher.config().access, url, None)?;
        let digest = digest_of(&bytes);
        self.fetcher.store().add_archive(&digest, &bytes)?;
        Ok(Pin {
            version: url.rsplit('/').next().unwrap_or_default().to_owned(),
            digest,
            ..Pin::default()
        })
    }

    fn resolve(&mut self, source: &Source) -> Result<Pin, Error> {
        let (access, store) = (&self.fetcher.config().access, self.fetcher.store());
        let release = match source {
            Source::Git { url, at } => {
                let scratch = store.scratch()?;
                let remote = self.fetcher.remote(url, &scratch.path().join("refs"))?;
                let (version, commit) = select(&remote.refs()?, at)?;
                return Ok(Pin {
                    version,
                    commit,
                    ..Pin::default()
                });
            }
            Source::Chart { url, name, version } if url.starts_with(oci::SCHEME) => {
                oci::Repository::new(access, &format!("{url}/{name}"))?.release(version)?
            }
            Source::Chart { url, name, version } => {
                let index = self.indexes.entry(url.clone());
                let index = index.or_insert_with(|| Index::download(access, url));
                index
                    .as_ref()
                    .map_err(Error::clone)?
                    .release(access, name, version)?
            }
        };
        let mut exact = source.clone();
        if let Source::Chart { version, .. } = &mut exact {
            version.clone_from(&release.version);
        }
        let id = self
            .shares_versions
            .then(|| pin_id(&Upstream::Source(exact)));
        if let Some((_, pin)) = id.as_ref().and_then(|id| self.fetcher.stored_pin(id))
            && pin.url == release.url
        {
            return Ok(pin);
        }
        // The digests in an index are often stale, and Helm ignores them too.
        let bytes = chart::download(access, &release.url, release.digest.as_deref())?;
        let digest = digest_of(&bytes);
        unpack(&bytes)?;
        store.add_archive(&digest, &bytes)?;
        let pin = Pin {
            version: release.version,
            url: release.url,
            digest,
            ..Pin::default()
        };
        id.map_or(Ok(()), |id| self.fetcher.store_pin(&id, &pin))?;
        Ok(pin)
    }
}

fn changes(old: &Lock, new: &Lock) -> Vec<String> {
    let gone = old.0.keys().filter(|it| !new.0.contains_key(*it));
    let gone = gone.map(|source| format!("{source}: no longer needed"));
    let pinned = new
        .0
        .iter()
        .filter_map(|(source, pin)| match old.0.get(source) {
            Some(before) if before == pin => None,
            Some(before) => Some(format!("{source}: {before} -> {pin}")),
            None => Some(format!("{source}: {pin}")),
        });
    gone.chain(pinned).collect()
}
