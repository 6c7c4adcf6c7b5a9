//! Charts of Helm repositories and OCI registries.

pub(crate) mod archive;
pub(crate) mod entries;
pub(crate) mod folder;
pub(crate) mod index;
pub(crate) mod oci;

use crate::access::Access;
use crate::error::Error;
use crate::http::{Get, parsed};
use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

/// Bytes of a packed chart: large public ones have 2 MiB.
const MAX_ARCHIVE_BYTES: u64 = 16 * 1024 * 1024;

/// One version of a chart on its server.
pub(crate) struct Release {
    pub(crate) version: String,
    /// The archive, or `oci://HOST/PATH/CHART`.
    pub(crate) url: String,
    /// Of the archive. Only a registry has to know it.
    pub(crate) digest: Option<String>,
}

/// Downloads an archive, and compares it with the digest.
pub(crate) fn download(
    access: &[Access],
    url: &str,
    digest: Option<&str>,
) -> Result<Vec<u8>, Error> {
    let bytes = match digest.filter(|_| url.starts_with(oci::SCHEME)) {
        Some(digest) => oci::Repository::new(access, url)?.blob(digest)?,
        None => {
            let get = Get {
                access,
                accept: "application/gzip, application/octet-stream, */*",
                limit_bytes: MAX_ARCHIVE_BYTES,
                session: None,
            };
            get.send(&parsed(url)?)?.body()?
        }
    };
    digest.map(|it| verify(&bytes, it)).transpose()?;
    Ok(bytes)
}

pub(crate) fn verify(bytes: &[u8], expected: &str) -> Result<(), Error> {
    match digest_of(bytes) {
        found if found == expected => Ok(()),
        found => Err(Error::Changed {
            expected: expected.to_owned(),
            found,
        }),
    }
}

pub(crate) fn digest_of(bytes: &[u8]) -> String {
    format!("sha256:{}", HEXLOWER.encode(&Sha256::digest(bytes)))
}

pub(crate) fn is_digest(text: &str) -> bool {
    let hex = text.strip_prefix("sha256:").unwrap_or_default();
    hex.len() == 64 && HEXLOWER.decode(hex.as_bytes()).is_ok()
}
