//! The C and C++ libraries that crates compile from their own copies. Their licences differ from those of the crates.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use super::crates::Crate;
use super::{Part, url};
use crate::run;

struct Library {
    /// The crate that holds it.
    inside: &'static str,
    name: &'static str,
    licence: &'static str,
    version: Version,
    /// From the crate's folder.
    notices: &'static [&'static str],
}

enum Version {
    /// The crate's version ends with it, as in `0.18.8+1.9.7`.
    AfterPlus,
    /// A header, and the macro in it.
    Defined(&'static str, &'static str),
}

const LIBRARIES: [Library; 7] = [
    Library {
        inside: "aws-lc-sys",
        name: "aws-lc",
        licence: "ISC AND Apache-2.0 AND MIT AND BSD-3-Clause",
        version: Version::Defined(
            "aws-lc/include/openssl/base.h",
            "AWSLC_VERSION_NUMBER_STRING",
        ),
        notices: &["aws-lc/LICENSE"],
    },
    Library {
        inside: "libgit2-sys",
        name: "libgit2",
        // SPDX has no name for its linking exception. COPYING also covers its copies of PCRE2, llhttp and xdiff.
        licence: "LicenseRef-GPL-2.0-only-with-libgit2-linking-exception",
        version: Version::AfterPlus,
        notices: &["libgit2/COPYING"],
    },
    Library {
        inside: "librocksdb-sys",
        name: "rocksdb",
        licence: "(Apache-2.0 OR GPL-2.0-only) AND BSD-3-Clause",
        version: Version::AfterPlus,
        notices: &["rocksdb/LICENSE.Apache", "rocksdb/LICENSE.leveldb"],
    },
    Library {
        inside: "libssh2-sys",
        name: "libssh2",
        licence: "BSD-3-Clause",
        version: Version::Defined("libssh2/include/libssh2.h", "LIBSSH2_VERSION"),
        notices: &["libssh2/COPYING"],
    },
    Library {
        inside: "lz4-sys",
        name: "lz4",
        licence: "BSD-2-Clause",
        version: Version::AfterPlus,
        notices: &["liblz4/lib/LICENSE"],
    },
    Library {
        inside: "tikv-jemalloc-sys",
        name: "jemalloc",
        licence: "BSD-2-Clause",
        version: Version::AfterPlus,
        notices: &["jemalloc/COPYING"],
    },
    Library {
        inside: "zstd-sys",
        name: "zstd",
        licence: "BSD-3-Clause OR GPL-2.0-only",
        version: Version::AfterPlus,
        notices: &["zstd/LICENSE"],
    },
];

/// These declare a native library but compile no copy of another project. They link Debian's, compile code of their own, or only
/// pass values between build scripts.
const WITHOUT_COPY: [&str; 5] = [
    "aws-lc-rs",
    "k8s-openapi",
    "libz-sys",
    "openssl-sys",
    "ring",
];

/// Fails for a crate with an unknown native library, so that the SBOM cannot miss it.
pub(super) fn inside(it: &Crate, folder: &Path) -> Result<Option<Part>> {
    let Some(library) = LIBRARIES.iter().find(|library| library.inside == it.name) else {
        ensure!(
            it.links.is_none() || WITHOUT_COPY.contains(&it.name.as_str()),
            "{} links a native library: add it to {}",
            it.name,
            file!()
        );
        return Ok(None);
    };
    let version = match library.version {
        Version::AfterPlus => after_plus(&it.version, library.name),
        Version::Defined(header, name) => defined(&run::read_text(&folder.join(header))?, name),
    };
    let version = version.with_context(|| format!("find the version of {}", library.name))?;
    Ok(Some(Part {
        url: url("generic", library.name, &version),
        name: library.name.to_owned(),
        version,
        licence: Some(library.licence.to_owned()),
        notices: library.notices.iter().map(|it| folder.join(it)).collect(),
    }))
}

fn after_plus(version: &str, library: &str) -> Option<String> {
    let (_, rest) = version.split_once('+')?;
    let rest = rest.trim_start_matches(library);
    Some(rest.trim_start_matches(['.', '-']).to_owned())
}

fn defined(header: &str, name: &str) -> Option<String> {
    header.lines().find_map(
        |line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["#define", found, value] if found == name => Some(value.trim_matches('"').to_owned()),
            _ => None,
        },
    )
}
