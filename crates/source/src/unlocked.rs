//! Pins for the applications of Flux and Argo CD, which have no lock file.
//!
//! Guarantees: a member asks only the servers that `sources` names. It downloads each version of a chart once.
//! Assumptions: the caller compares the build with the cluster, because a branch or a range may have moved.

use crate::access::access_to;
use crate::chart::{digest_of, is_digest};
use crate::downloads::{Download, Kind};
use crate::error::Error;
use crate::fetcher::Fetcher;
use crate::lock::Pin;
use crate::range::{best, is_exact};
use crate::resolver::Resolver;
use crate::upstream::Upstream;
use regraft_model::sources::{GitRef, Source};
use regraft_model::{Seconds, Timestamp};

/// A build asks again for a pin that can move once it is this old.
const REFRESH_AFTER: Seconds = Seconds(300);

/// The version that runs if it is in the wanted range; otherwise that range.
#[must_use]
pub fn running_version<'a>(wanted: &'a str, running: &'a str) -> &'a str {
    best(wanted, &[running]).unwrap_or(wanted)
}

impl Fetcher {
    /// Downloads a source now.
    ///
    /// # Errors
    /// The cause and the next action.
    pub fn try_source(&self, source: &Source) -> Result<(), regraft_model::Problem> {
        let upstream = Upstream::Source(source.clone());
        let pinned = self
            .check_allowed(&upstream)
            .and_then(|()| Resolver::new(self).pin(&upstream));
        pinned
            .map(drop)
            .map_err(|error| error.of(source, Default::default()))
    }

    pub(crate) fn check_allowed(&self, source: &Upstream) -> Result<(), Error> {
        let entry = access_to(&self.config().access, &source.url());
        entry.map(drop).ok_or(Error::NotAllowed)
    }

    /// The stored pin of a source. An old one holds until its server has answered again.
    pub(crate) fn unlocked_pin(&self, source: &Upstream) -> Result<Pin, Error> {
        if let Upstream::Source(source) = source {
            self.note_asked(source);
        }
        self.check_allowed(source)?;
        let download = Download {
            url: source.url(),
            id: pin_id(source),
            kind: Kind::Pin(source.clone()),
        };
        let stored = || self.stored_pin(&download.id);
        let is_fresh =
            |(at, _): &(Timestamp, Pin)| is_fixed(source) || self.now() < at.plus(REFRESH_AFTER);
        let fresh = self.get(&download, || stored().filter(is_fresh));
        Ok(fresh.or_else(|error| stored().ok_or(error))?.1)
    }

    pub(crate) fn stored_pin(&self, id: &str) -> Option<(Timestamp, Pin)> {
        serde_json::from_slice(&std::fs::read(self.store().find(id)?).ok()?).ok()
    }

    pub(crate) fn store_pin(&self, id: &str, pin: &Pin) -> Result<(), Error> {
        let text = serde_json::json!([self.now(), pin]).to_string();
        self.store().add_archive(id, text.as_bytes())
    }
}

pub(crate) fn pin_id(source: &Upstream) -> String {
    format!("pin-{}", digest_of(source.to_string().as_bytes()))
}

fn is_fixed(source: &Upstream) -> bool {
    match source {
        Upstream::Source(Source::Chart { version, .. }) => is_exact(version) || is_digest(version),
        Upstream::Source(Source::Git { at, .. }) => {
            matches!(at, GitRef::Commit(_) | GitRef::Tag(_))
        }
        Upstream::File(_) => false,
    }
}
