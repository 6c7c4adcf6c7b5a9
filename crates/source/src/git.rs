//! Other Git repositories.

use crate::access::{Access, access_to, verifying};
use crate::error::Error;
use crate::range::{best, none_fits};
use crate::redirects::Destinations;
use regraft_model::sources::GitRef;
use regraft_repo::{Config, Credentials, Hanging, Refs, Remote};
use std::path::Path;

/// Prepares a connection, with an empty clone in a new folder.
pub(crate) fn remote(
    access: &[Access],
    url: &str,
    folder: &Path,
    hanging: &Hanging,
) -> Result<Remote, Error> {
    let mut config = Config::new("source", url, "main", folder);
    config.verifier = verifying(access, url).and_then(|it| it.verifier.clone());
    config.stays_on_host = matches!(
        Destinations::for_source(access, url),
        Destinations::Listed(_)
    );
    match access_to(access, url) {
        Some(access) => {
            config.credentials = Credentials::load(&access.credentials)?;
            config.certificate_authority.clone_from(&access.ca);
        }
        // Otherwise a commit could read any repository on this machine.
        None if url.starts_with("file://") => {
            return Err(Error::Refused(
                "regraft reads a file:// URL only if it is listed under `sources`".to_owned(),
            ));
        }
        None => {}
    }
    Ok(Remote::open(config, hanging)?)
}

/// The name and the commit that a reference selects.
pub(crate) fn select(refs: &Refs, at: &GitRef) -> Result<(String, String), Error> {
    let (name, folders): (&str, &[&str]) = match at {
        GitRef::Commit(id) => return Ok((id.clone(), id.clone())),
        GitRef::Head => ("HEAD", &[""]),
        GitRef::Branch(name) => (name, &["refs/heads/"]),
        GitRef::Tag(name) => (name, &["refs/tags/"]),
        GitRef::Name(name) => (name, &["", "refs/tags/", "refs/heads/"]),
        GitRef::Semver(range) => {
            let tags: Vec<&str> = refs
                .keys()
                .filter_map(|it| it.strip_prefix("refs/tags/"))
                .collect();
            let tag = best(range, &tags).ok_or_else(|| Error::Missing(none_fits(range, &tags)))?;
            (tag, &["refs/tags/"])
        }
    };
    let commit = folders
        .iter()
        .find_map(|it| refs.get(&format!("{it}{name}")));
    let commit = commit.ok_or_else(|| Error::Missing(format!("the repository has no {at}")))?;
    Ok((name.to_owned(), commit.0.clone()))
}
